//! Lets the requests that change one object take turns, and serves several with one command. A
//! module that calls one of these functions needs release 0.2.2 and level 4; other modules do not
//! import them.
//!
//! A turn only saves work: `apply` must still refuse a command that is based on an old state.
//!
//! In each function, `store` is the store of a call of [`evaluate`](crate::Machine::evaluate). They
//! trap in all other calls.

use quorate_wire::HttpRequest;

#[cfg(target_family = "wasm")]
use crate::glue::bindings::quorate::turns::turns as host;
use crate::store::ReadStore;

/// The maximum length of a key, in bytes. A longer one traps.
pub const KEY_BYTES_MAX: usize = 256;
/// The maximum number of requests that [`waiting`] returns.
pub const WAITING_MAX: usize = 64;

/// Returns whether the request has the turn of a key. If not, the host drops the result of this
/// call, waits for the turn, and evaluates the request from its beginning on a state that has the
/// commands of earlier turns. The turn ends with the outcome of the request.
///
/// A request has one turn at a time. A second key in one call traps. If a later evaluation names
/// another key, the request gives up its turn and waits for that one.
pub fn take(store: &dyn ReadStore, key: &[u8]) -> bool {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        host::take(key)
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().take(key)
}

/// Returns the HTTP requests of the same user with the same roles that wait on this frontend for
/// the turn that this request has, the oldest first. The list is the same in all rounds of one
/// evaluation. It is empty without a turn, and for a request that is not HTTP.
///
/// # Panics
/// Panics if the host passes a request that cannot be decoded.
pub fn waiting(store: &dyn ReadStore) -> Vec<HttpRequest> {
    #[cfg(target_family = "wasm")]
    {
        use quorate_wire::Codec;
        let _ = store;
        let unpack = |packed: Vec<u8>| match HttpRequest::unpack(&packed) {
            Ok(request) => request,
            Err(error) => panic!("a waiting request cannot be read: {error}"),
        };
        host::waiting().into_iter().map(unpack).collect()
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().waiting()
}

/// Says that the command of this call also does the work of the request with this index in
/// [`waiting`]. If the command is applied, or if its outcome is unknown, that request gets the same
/// answer. Otherwise it goes on waiting, and unless the error is
/// [`CONFLICT`](crate::errors::CONFLICT), the host evaluates this request again, alone. Traps if
/// there is no such request.
pub fn serve(store: &dyn ReadStore, index: usize) {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::serve(index as u32);
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_round().serve(index);
}
