//! Threads on which entries of the log are applied again.

use std::panic::resume_unwind;
use std::thread;

use crate::maintenance::error::MaintenanceError;

/// Stack size of these threads, in bytes. Modules need as much; the apply thread of a frontend has
/// the same.
pub const STACK_BYTES: usize = crate::types::APPLY_THREAD_STACK_BYTES;

/// Runs `work` on a thread with [`STACK_BYTES`] of stack and waits for its result.
pub fn run_on_apply_thread<T: Send>(
    work: impl FnOnce() -> Result<T, MaintenanceError> + Send,
) -> Result<T, MaintenanceError> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("apply".to_owned()).stack_size(STACK_BYTES);
        let thread = thread.spawn_scoped(scope, work).map_err(MaintenanceError::Thread)?;
        thread.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}
