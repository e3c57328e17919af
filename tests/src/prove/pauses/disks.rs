//! Slows down the fsyncs of a running process. etcd calls the kernel without libc, so a preloaded
//! library cannot do that.

use std::process::{Child, Command};

use anyhow::{Context, Result};
use rustix::process::Signal;

use crate::send_signal;

/// The disk is slow until this is dropped.
pub(crate) struct SlowDisk(Child);

impl SlowDisk {
    pub fn of(process: u32, sync_ms: u64) -> Result<Self> {
        let mut strace = Command::new("strace");
        strace.args(["-qq", "-f", "-o", "/dev/null", "-e", "trace=fsync,fdatasync", "-e"]);
        strace.arg(format!("inject=fsync,fdatasync:delay_exit={}", sync_ms * 1000));
        strace.args(["-p", &process.to_string()]).spawn().map(Self).context("start strace")
    }

    /// Returns false if strace has ended, for example because it may not trace the process.
    pub fn is_slow(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }
}

impl Drop for SlowDisk {
    fn drop(&mut self) {
        send_signal(self.0.id(), Signal::INT);
        let _ = self.0.wait();
    }
}
