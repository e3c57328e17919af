//! Settings of the C library's allocator, which all parts of the program share.
//!
//! With glibc's defaults, a frontend keeps much memory after a busy time. Each of its many threads
//! may get an arena of its own, with its own free memory. And glibc stops mapping large blocks one
//! by one after it has freed some, so the freed write buffers of RocksDB stay in the arenas.
//! Even with other settings, free memory between used blocks stays until the program returns it.

use std::time::Duration;
use std::{io, thread};

use rustix::time::{ClockId, clock_gettime};

/// Interval at which the program looks whether it is idle.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Longest processor time in such an interval with which the program counts as idle.
const IDLE_TIME: Duration = Duration::from_secs(1);

/// Sets the options. Must be called before the process has threads.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
pub fn configure() {
    use std::ffi::c_int;

    #[allow(unsafe_code, reason = "there is no safe binding; `mallopt` has no preconditions")]
    unsafe extern "C" {
        safe fn mallopt(option: c_int, value: c_int) -> c_int;
    }

    const M_TRIM_THRESHOLD: c_int = -1;
    const M_MMAP_THRESHOLD: c_int = -3;
    const M_ARENA_MAX: c_int = -8;
    /// Size from which on a block is mapped, and returned to the system when it is freed. RocksDB's
    /// write buffers consist of such blocks.
    const MAPPED_BYTES: c_int = 1 << 20;
    /// Free memory at the end of an arena that is kept.
    const KEPT_BYTES: c_int = 4 << 20;
    /// Lowest maximum number of arenas, for machines with few processors.
    const ARENAS_MIN: usize = 2;

    let processors = std::thread::available_parallelism().map_or(ARENAS_MIN, usize::from);
    let arenas = c_int::try_from(processors.max(ARENAS_MIN)).unwrap_or(c_int::MAX);
    // An option that is refused keeps its default.
    mallopt(M_ARENA_MAX, arenas);
    mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES);
    mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
}

/// Does nothing: other C libraries have no such options.
#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
pub fn configure() {}

/// Starts a thread that returns free memory to the system, once after each busy time. The allocator
/// blocks other threads for some milliseconds meanwhile, so a busy program keeps its memory.
pub fn release_when_idle() -> io::Result<()> {
    thread::Builder::new().name("free-memory".to_owned()).spawn(|| {
        let (mut used, mut was_idle) = (processor_time(), false);
        loop {
            thread::sleep(CHECK_INTERVAL);
            let now = processor_time();
            let is_idle = now.saturating_sub(used) <= IDLE_TIME;
            if is_idle && !was_idle {
                quorate::server::release_memory();
            }
            (used, was_idle) = (now, is_idle);
        }
    })?;
    Ok(())
}

/// Returns the processor time that all threads of this process have used.
fn processor_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}
