//! Lowers the priority of background threads.

/// Lowers the priority of the current thread to `niceness`: 0 is the normal priority, 19 the
/// lowest. Does nothing on systems where only the whole process has a priority.
pub fn lower_priority(niceness: i32) {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::setpriority_process(None, niceness) {
        crate::logging::debug!("cannot lower the priority of a thread: {error}");
    }
    #[cfg(not(target_os = "linux"))]
    let _ = niceness;
}
