//! A frontend that runs in the background and is started and stopped by the commands that an
//! operator uses.

use std::ops::{Deref, DerefMut};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::Signal;

use crate::program::{Ended, binary, send_signal};
use crate::{Frontend, eventually};

/// Kills the frontends that run on some data directories when it is dropped or when this process
/// ends. Daemons run in sessions of their own, so they would outlive the test otherwise.
pub struct Reaper(Child);

impl Reaper {
    /// Creates a reaper for data directories, which need not exist yet.
    ///
    /// # Panics
    /// If its process cannot be started.
    pub fn new(meta_dirs: &[PathBuf]) -> Self {
        // The script waits in `cat` until this process closes the pipe or ends. Then it kills the
        // frontend of each data directory whose lock `flock` cannot get. The lock file contains the
        // process id.
        let script = "cat; for meta in \"$@\"; do [ ! -e \"$meta/lock\" ] || \
                      flock -n \"$meta/lock\" true || kill -9 $(cat \"$meta/lock\"); done";
        let mut sh = Command::new("sh");
        sh.args(["-c", script, "reaper"]).args(meta_dirs).process_group(0).stdin(Stdio::piped());
        Self(sh.spawn().expect("there is a shell"))
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

/// A frontend in the background. Killed when dropped. Ports, clients and settings are those of the
/// [`Frontend`] that it dereferences to.
pub struct Daemon {
    _reaper: Reaper,
    frontend: Frontend,
}

impl Daemon {
    /// Prepares a frontend in a folder, on ports that were free just now. Does not start it.
    ///
    /// # Panics
    /// If the folder cannot be created.
    pub fn new(dir: &Path) -> Self {
        let mut frontend = Frontend::new(dir, None, None);
        frontend.configure("sys_log_dir", dir.display());
        frontend.configure("pid_dir", dir.join("run").display());
        Self { _reaper: Reaper::new(&[frontend.meta_dir()]), frontend }
    }

    /// Returns the command `quorate VERB` with further arguments and the settings.
    pub fn command(&self, verb: &str, more: &[&str]) -> Command {
        let mut command = Command::new(binary());
        command.arg(verb).args(more).args(self.setting_arguments());
        command
    }

    /// Runs `quorate start --daemon`.
    pub fn start(&self, more: &[&str]) -> Ended {
        Ended::of(self.command("start", more).arg("--daemon"))
    }

    /// Runs `quorate start --daemon` and returns the process id.
    ///
    /// # Panics
    /// If the command fails.
    pub fn started(&self, more: &[&str]) -> u32 {
        self.start(more).expect(0, &[]);
        self.process().expect("a frontend that serves has a process")
    }

    /// Registers the frontend through a running one, starts it with that one as its helper, and
    /// waits until it has joined. `kind` is FOLLOWER or OBSERVER.
    ///
    /// # Panics
    /// If a command fails.
    pub fn join(&self, kind: &str, helper: &Self) {
        helper.mariadb().ok(&format!("ALTER SYSTEM ADD {kind} \"{}\"", self.address()));
        self.started(&["--helper", &helper.address()]);
        eventually("the frontend has joined", || {
            let shown = helper.mariadb().run("SHOW FRONTENDS").ok()?;
            (shown.of_frontend(self, "Join")? == "true").then_some(())
        });
    }

    /// Runs `quorate stop`.
    pub fn stop(&self, more: &[&str]) -> Ended {
        Ended::of(&mut self.command("stop", more))
    }

    /// Returns the id of the process that uses the data directory, if any.
    ///
    /// # Panics
    /// If the lock file cannot be read.
    pub fn process(&self) -> Option<u32> {
        process_of(&self.meta_dir())
    }

    /// Sends a signal to the process.
    ///
    /// # Panics
    /// If the frontend does not run.
    pub fn signal(&self, signal: Signal) {
        send_signal(self.process().expect("the frontend runs"), signal);
    }
}

impl Deref for Daemon {
    type Target = Frontend;

    fn deref(&self) -> &Frontend {
        &self.frontend
    }
}

impl DerefMut for Daemon {
    fn deref_mut(&mut self) -> &mut Frontend {
        &mut self.frontend
    }
}

/// Returns the id of the process that uses a data directory, if any.
///
/// # Panics
/// If the lock file cannot be read.
pub fn process_of(meta_dir: &Path) -> Option<u32> {
    quorate::server::user(meta_dir).expect("the lock file can be read")
}
