//! The settings that decide where the logs go, and how much of them is kept.

use std::num::{NonZeroU16, NonZeroU32};

use super::{Config, ConfigError, Settings, Value};

/// The settings of `fe.log` and `fe.audit.log`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogSettings {
    /// True if both logs go to standard output instead of files. Default: false.
    pub to_console: bool,
    /// The size in bytes at which a file is renamed and a new one begins. Default 256 MiB.
    pub file_bytes: u64,
    /// The number of renamed files of `fe.log` that are kept. Default 8.
    pub program_files: u16,
    /// The number of renamed files of `fe.audit.log` that are kept. Default 8.
    pub audit_files: u16,
    /// True if the audit log and the process list show the arguments of calls, and the values in
    /// other statements. Default: false.
    pub shows_arguments: bool,
}

impl LogSettings {
    pub(super) fn of(settings: &Settings) -> Result<Self, ConfigError> {
        let get = |key| Value::of(settings, key);
        let files = |key| get(key).parsed("a number between 1 and 65535").map(NonZeroU16::get);
        let size: NonZeroU32 = get("log_roll_size_mb").parsed("a number of MiB above 0")?;
        Ok(Self {
            to_console: get("sys_log_to_console").parsed("true or false")?,
            file_bytes: u64::from(size.get()) << 20,
            program_files: files("sys_log_roll_num")?,
            audit_files: files("audit_log_roll_num")?,
            shows_arguments: get("log_arguments").parsed("true or false")?,
        })
    }
}

impl Config {
    /// Returns the wrong values of the keys that release 0.4.0 ignored. They stop no start.
    pub fn ignored_values(&self) -> Vec<ConfigError> {
        let slow = Value::of(&self.settings, "qe_slow_log_ms");
        let format = Value::of(&self.settings, "sys_log_format");
        let is_known = ["plaintext", "json"].contains(&format.text());
        let wrong = [
            slow.parsed::<i64>("a number of milliseconds").err(),
            (!is_known).then(|| format.wrong("plaintext or json")),
        ];
        wrong.into_iter().flatten().map(|error| error.without_secrets(&self.settings)).collect()
    }

    /// Returns whether the lines of `fe.log` are JSON objects.
    pub fn is_log_json(&self) -> bool {
        Value::of(&self.settings, "sys_log_format").text() == "json"
    }

    /// Returns the value of `qe_slow_log_ms`. With a negative one, no request is slow.
    pub fn slow_request_ms(&self) -> u64 {
        u64::try_from(self.slow_log_ms()).unwrap_or(u64::MAX)
    }

    /// Returns `qe_slow_log_ms`. A value that is ignored leaves the default in force.
    pub(super) fn slow_log_ms(&self) -> i64 {
        let of = |settings: &Settings| Value::of(settings, "qe_slow_log_ms").text().parse().ok();
        of(&self.settings).or_else(|| of(&Settings::new())).expect("the default is a number")
    }
}
