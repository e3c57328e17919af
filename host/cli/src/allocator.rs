//! Returns free memory to the system after a busy time.
//!
//! The allocator returns free pages only while the program allocates. So an idle frontend would
//! keep the memory of its last load.

use std::time::Duration;
use std::{io, thread};

use rustix::time::{ClockId, clock_gettime};

/// Interval at which the program looks whether it is idle.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Longest processor time in such an interval with which the program counts as idle.
const IDLE_TIME: Duration = Duration::from_secs(1);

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
