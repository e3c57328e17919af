//! Decides whether a start that has failed may be repeated.
//!
//! After exit code 2 a supervisor waits for an operator, so that code is only for a wrong setting.
//! A passing state of the machine gets another code: a shortage, or an address, port, file or lock
//! that is missing although the frontend has run with the settings that name it.

mod watch;

use std::{fs, io};

use quorate::config::{Config, ConfigError};
use quorate::server::{RequiredAction, StartError};
use rustix::io::Errno;
pub use watch::SettingsWatch;

use crate::{Exit, exit};

/// The file in the data directory by which the holder of its lock says that it is about to end.
const STOPPING: &str = "stopping";
/// The errors of the system that no setting causes: shortages, and file servers that are away.
const PASSING: [Errno; 10] = [
    Errno::MFILE,
    Errno::NFILE,
    Errno::NOMEM,
    Errno::NOBUFS,
    Errno::AGAIN,
    Errno::NOLCK,
    Errno::STALE,
    Errno::TIMEDOUT,
    Errno::NOTCONN,
    Errno::HOSTDOWN,
];

/// Records that the frontend runs with this configuration. Blocks.
pub fn note_running(config: &Config) {
    // The file is absent after a crash.
    let _ = fs::remove_file(config.meta_dir.join(STOPPING));
    if let Err(error) = config.record_run() {
        tracing::warn!("cannot record the settings of this start in meta_dir: {error}");
    }
}

/// Tells a start that finds the data directory locked that the lock will be free soon. Does not
/// wait, because the disk may hang. Needs a tokio runtime.
pub fn note_stopping(config: &Config) {
    let file = config.meta_dir.join(STOPPING);
    drop(tokio::task::spawn_blocking(move || fs::write(file, "")));
}

/// Returns the exit for an error about which only the system's reason can tell.
pub fn after_error(error: anyhow::Error) -> Exit {
    judge(error, false)
}

pub fn after_config_error(error: ConfigError) -> Exit {
    let may_pass = error.transient;
    judge(error.into(), may_pass)
}

/// Returns the exit of a start that cannot open its logs.
pub fn after_log_error(error: anyhow::Error, config: &Config) -> Exit {
    judge(error, config.has_run_with(&["sys_log_dir"]))
}

/// Returns the exit of a start that cannot use the file of its worker. A file that cannot be read
/// may come later, but a wrong line stays wrong.
pub fn after_worker_error(error: anyhow::Error, config: &Config) -> Exit {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
    let is_unread = causes.any(|cause| cause.kind() != io::ErrorKind::InvalidData);
    judge(error, is_unread && config.has_run_with(&["lake_engines_file"]))
}

/// Returns the exit of a start whose data directory is locked by another frontend.
pub fn beside_process(error: anyhow::Error, process: u32, config: &Config) -> Exit {
    // A process that was killed loses its arguments first, and its locks last.
    let arguments = fs::read(format!("/proc/{process}/cmdline"));
    let is_ending = arguments.is_ok_and(|arguments| arguments.is_empty())
        || config.meta_dir.join(STOPPING).exists()
        || matches!(quorate::server::user(&config.meta_dir), Ok(None));
    judge(error, is_ending)
}

pub fn after_start_error(error: StartError, config: &Config) -> Exit {
    if error.ending() != RequiredAction::Usage {
        return Exit::new(exit::code(error.ending()), error);
    }
    if let StartError::Running { process, .. } = error {
        return beside_process(error.into(), process, config);
    }
    let may_pass = error.may_pass(config);
    judge(error.into(), may_pass)
}

fn judge(error: anyhow::Error, may_pass: bool) -> Exit {
    let of_system = error.chain().find_map(|cause| cause.downcast_ref::<io::Error>());
    let code = match of_system.and_then(Errno::from_io_error) {
        Some(Errno::NOSPC | Errno::DQUOT) => exit::FULL,
        Some(Errno::IO) => exit::DISK,
        Some(errno) if PASSING.contains(&errno) => exit::FAILED,
        _ if may_pass => exit::FAILED,
        _ => exit::USAGE,
    };
    Exit::new(code, error)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate::config::Settings;

    use super::*;

    #[test]
    fn a_shortage_is_no_wrong_setting_even_at_a_first_start() {
        let config = Config::from_settings(&Settings::new()).unwrap();
        for (errno, code) in [
            (Errno::MFILE, exit::FAILED),
            (Errno::STALE, exit::FAILED),
            (Errno::NOSPC, exit::FULL),
            (Errno::DQUOT, exit::FULL),
            (Errno::IO, exit::DISK),
            (Errno::ACCESS, exit::USAGE),
            (Errno::ROFS, exit::USAGE),
        ] {
            let of_module = StartError::ModuleFile { path: "m.wasm".into(), source: errno.into() };
            assert_eq!(after_start_error(of_module, &config).code, code, "{errno}");
            let of_log =
                anyhow::Error::from(io::Error::from(errno)).context("cannot use sys_log_dir");
            assert_eq!(after_log_error(of_log, &config).code, code, "{errno}");
        }
    }
}
