//! Statements in several steps, and the positions that clients name. A module that calls one of
//! these functions needs release 0.2.1 and level 3; other modules do not import them.
//!
//! In each function, `store` is the store that the host has passed to the call.

#[cfg(target_family = "wasm")]
use crate::glue::bindings::quorate::session::requests as host;
use crate::store::ReadStore;

/// The maximum length of a follow-up statement, in bytes. A longer one traps.
pub const FOLLOW_UP_BYTES_MAX: usize = 4 << 10;
/// The prefix that makes a follow-up an [epilogue](end_with).
pub(crate) const EPILOGUE: &str = quorate_wire::contract::prefix::EPILOGUE;

/// Names the statement that follows the one of this call of
/// [`evaluate`](crate::Machine::evaluate). Traps in all other functions.
///
/// After the reply, or after the command was applied, the host evaluates `statement` for the same
/// caller, on a state that has the command. The client gets only the last answer, or the first
/// failure. Each call of `evaluate` begins without a follow-up, and a second one replaces the
/// first. An HTTP request has none.
///
/// The host pauses after a step without a command. If it gives up, its error names the follow-up,
/// so that the client can send it. Hence a follow-up must check privileges like any statement, and
/// must not contain secrets.
pub fn continue_with(store: &dyn ReadStore, statement: &str) {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        host::continue_with(statement);
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_continue_with(statement);
}

/// Names the *epilogue* of a request, in the place of a [follow-up](continue_with): a statement
/// that the host sends to the module after the request, also after a refused one or one by HTTP. So
/// a module can record a refusal. An empty statement withdraws the epilogue. Needs release 0.3.0.
///
/// Only the epilogue of the request's last evaluation runs, at most once, with the host as its
/// caller. The client gets its own answer, whatever becomes of the epilogue.
pub fn end_with(store: &dyn ReadStore, statement: &str) {
    #[cfg(target_family = "wasm")]
    continue_with(store, &format!("{EPILOGUE}{statement}"));
    #[cfg(not(target_family = "wasm"))]
    store.native_end_with(statement);
}

/// Returns the cluster's generation. A restore or a recovery begins a new one. Traps outside of
/// `evaluate`, `relation` and `scan`.
pub fn generation(store: &dyn ReadStore) -> u64 {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::generation()
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_history().generation
}

/// Returns `lsn` if the position `generation:lsn` is in the history that led to the state of this
/// call. Returns `None` for a later position, and if the host cannot prove it: in another
/// generation, the same LSN may be another entry. Traps outside of `evaluate`, `relation` and
/// `scan`.
pub fn lsn_of(store: &dyn ReadStore, generation: u64, lsn: u64) -> Option<u64> {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::lsn_of(generation, lsn)
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_history().ends.get(&generation).is_some_and(|end| lsn <= *end).then_some(lsn)
}
