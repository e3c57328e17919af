//! Deletes documents that a command makes needless. A module that calls this needs release 0.2.0
//! and level 2; other modules do not import it.

use crate::store::ReadStore;

/// The maximum number of documents that one call of `evaluate` can name. More trap.
pub const DELETIONS_MAX: usize = 256;
/// The maximum length of a location, in bytes. A longer one traps.
pub const LOCATION_BYTES_MAX: usize = 4 << 10;

/// Names a document that the host deletes after the command that this call of
/// [`evaluate`](crate::Machine::evaluate) returns was applied. `store` is the store of that call.
/// Traps in all other functions.
///
/// The document stays if the call returns no command, if the command is refused, or if its outcome
/// is unknown. Each call of `evaluate` begins without names. With a name,
/// [`Evaluation::Command`](crate::Evaluation::Command) counts as a [`Writing`](crate::Writing)
/// without documents, so a conflict makes the host evaluate again.
///
/// The host deletes in the background, only in claimed folders, and never a document that the same
/// call writes. If that fails, the document stays and the request succeeds.
pub fn delete_after_command(store: &dyn ReadStore, location: &str) {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        crate::glue::bindings::quorate::documents::cleanup::delete_after_command(location);
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_delete_after_command(location);
}
