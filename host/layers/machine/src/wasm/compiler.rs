//! Threads that compile modules while the frontend works. They run at a lower priority than all
//! other threads, so that heartbeats and clients do not wait for a compilation.

use std::thread::available_parallelism;

use rayon::{ThreadPool, ThreadPoolBuilder};

use super::call_error::Fault;
use super::engine::STACK_BYTES;
use super::priority::lower_priority;

/// The niceness of these threads: the higher, the less processor time they get while other threads
/// are busy.
const NICENESS: i32 = 5;

/// Starts one thread per processor. The engine's own parallel compilation runs on them, too.
pub(super) fn start_compiler() -> Result<ThreadPool, Fault> {
    let processors = available_parallelism().map_or(1, usize::from);
    ThreadPoolBuilder::new()
        .num_threads(processors)
        .thread_name(|number| format!("compile-{number}"))
        // These threads also run `describe` of the module that they compiled.
        .stack_size(4 * STACK_BYTES)
        .start_handler(|_| lower_priority(NICENESS))
        .build()
        .map_err(|error| Fault(format!("cannot start the threads that compile modules: {error}")))
}
