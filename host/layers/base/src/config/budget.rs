//! The budgets of a frontend for disk and memory, and the defaults that follow from them.
//!
//! A disk of 1 GiB makes the default of `log_retention_bytes` 64 MiB. Each such key gets a share of
//! its budget, but never more than its default in the table of keys.

use super::{Config, Setting, Settings, Value, forms, keys};

const MIB: u64 = 1 << 20;
/// The source of a derived setting, for messages.
const SOURCE: &str = "the budget of this machine";
/// The memory that no key limits: the program, its modules, their compilation, and RocksDB.
const OWN_MEMORY_BYTES: u64 = 512 * MIB;
/// The least memory that is shared out. It gives the worker its minimum.
const SHARED_MEMORY_BYTES_MIN: u64 = 384 * MIB;
/// The state's block cache gets the shared memory divided by this number.
const BLOCK_CACHE_DIVISOR: u64 = 16;
/// The smallest block cache, which is a part of [`OWN_MEMORY_BYTES`], and the largest one.
const BLOCK_CACHE_BYTES_MIN: u64 = 32 * MIB;
const BLOCK_CACHE_BYTES_MAX: u64 = 256 * MIB;
/// The least disk space that is shared out. A merge of RocksDB needs a quarter of it.
const SHARED_DISK_BYTES_MIN: u64 = 512 * MIB;
/// The disk space that no key limits: the WAL of the log, and the files of the active module.
const OWN_DISK_BYTES: u64 = 128 * MIB;
/// The copies of a retained entry: in the log, in the change feed, and once more until a merge.
const LOG_COPIES: u64 = 3;
/// Log files on the disk of the data directory get its budget divided by this number.
const LOG_FILES_DIVISOR: u64 = 16;
/// Log files keep their default size, as in release 0.5.0, if they then take at most the budget
/// divided by this number. They cannot fill such a disk, and smaller files keep fewer audit events.
const DEFAULT_LOG_FILES_DIVISOR: u64 = 2;
const ROLL_SIZE: &str = "log_roll_size_mb";
const AUDIT_FILES: &str = "audit_log_roll_num";
const PROGRAM_FILES: &str = "sys_log_roll_num";

/// The default of `key` is its budget divided by `divisor`.
struct Share {
    key: &'static str,
    divisor: u64,
}

const DISK_SHARES: [Share; 4] = [
    Share { key: "min_free_disk_bytes", divisor: 4 },
    Share { key: "log_retention_bytes", divisor: 16 },
    Share { key: "snapshot_log_bytes", divisor: 32 },
    Share { key: "ballast_bytes", divisor: 32 },
];
const MEMORY_SHARES: [Share; 5] = [
    Share { key: "client_mem_limit", divisor: 2 },
    Share { key: "query_mem_limit", divisor: 4 },
    Share { key: "lake_worker_mem_limit", divisor: 4 },
    Share { key: "document_cache_bytes", divisor: 16 },
    Share { key: "row_cache_bytes", divisor: 16 },
];

/// A limit of the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Limit {
    /// The number of bytes or threads.
    pub value: u64,
    /// The name under which an operator can raise the limit.
    pub name: &'static str,
}

/// The limits of the machine at the start of a frontend. `None` stands for an unknown limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Budget {
    /// The free space of the disk plus the size of the data directory and of the log files on it.
    pub disk_bytes: Option<u64>,
    /// True if the log files are on the disk of the data directory.
    pub has_log_files: bool,
    /// The memory, in bytes.
    pub memory: Option<Limit>,
    /// The number of threads.
    pub threads: Option<Limit>,
}

impl Budget {
    /// Returns the settings with a value for each key that is not set and whose default is too
    /// large for this budget.
    pub fn fit(self, settings: &Settings) -> Settings {
        let disk = self.disk_bytes.map(|bytes| bytes.max(SHARED_DISK_BYTES_MIN));
        let memory = self.shared_memory_bytes();
        let mut fitted = settings.clone();
        for (bytes, shares) in [(disk, &DISK_SHARES[..]), (memory, &MEMORY_SHARES[..])] {
            let Some(bytes) = bytes else { continue };
            for &Share { key, divisor } in shares {
                let default: u64 = keys::find(key).default.parse().expect("it is a size");
                let share = bytes / divisor / MIB * MIB;
                if !is_set(settings, key) && share < default {
                    let setting = Setting { value: share.to_string(), source_name: SOURCE.into() };
                    fitted.insert(key.to_owned(), setting);
                }
            }
        }

        // Smaller files would delete audit events sooner than an operator has asked for.
        if let Some(mebibytes) = self.log_file_mebibytes(settings)
            && !is_set(settings, AUDIT_FILES)
        {
            let setting = Setting { value: mebibytes.to_string(), source_name: SOURCE.into() };
            fitted.insert(ROLL_SIZE.to_owned(), setting);
        }
        fitted
    }

    /// Returns the size of the cache for the blocks of the state's table files.
    pub fn block_cache_bytes(self) -> u64 {
        let share = self.shared_memory_bytes().unwrap_or_default() / BLOCK_CACHE_DIVISOR;
        share.clamp(BLOCK_CACHE_BYTES_MIN, BLOCK_CACHE_BYTES_MAX)
    }

    fn shared_memory_bytes(self) -> Option<u64> {
        Some(self.memory?.value.saturating_sub(OWN_MEMORY_BYTES).max(SHARED_MEMORY_BYTES_MIN))
    }

    /// Returns the size at which all log files fit their share, unless the size is set or the
    /// default fits.
    fn log_file_mebibytes(self, settings: &Settings) -> Option<u64> {
        if !self.has_log_files || is_set(settings, ROLL_SIZE) {
            return None;
        }
        let default = |key| keys::find(key).default.parse::<u16>().expect("it is a number");
        let number = |key| Value::of(settings, key).text().parse().unwrap_or_else(|_| default(key));

        // Each log has the file that is being written, and its old ones.
        let files = u64::from(number(PROGRAM_FILES)) + u64::from(number(AUDIT_FILES)) + 2;
        let disk_bytes = self.disk_bytes?.max(SHARED_DISK_BYTES_MIN);
        if files * u64::from(default(ROLL_SIZE)) * MIB <= disk_bytes / DEFAULT_LOG_FILES_DIVISOR {
            return None;
        }
        Some((disk_bytes / LOG_FILES_DIVISOR / files / MIB).max(1))
    }
}

fn is_set(settings: &Settings, key: &str) -> bool {
    settings.get(key).is_some_and(|it| !forms::is_unset(key, &it.value))
}

impl Config {
    /// Returns the size of a file of `fe.log`. It follows the budget also if the audit log does
    /// not.
    pub fn program_log_file_bytes(&self) -> u64 {
        let mebibytes = self.budget.log_file_mebibytes(&self.settings);
        mebibytes.map_or(self.logs.file_bytes, |mebibytes| mebibytes * MIB)
    }

    /// Returns the size that the log files can reach on the disk of the data directory.
    fn log_files_bytes(&self) -> u64 {
        if !self.budget.has_log_files {
            return 0;
        }
        let all = |file_bytes: u64, old: u16| file_bytes.saturating_mul(u64::from(old) + 1);
        let program_bytes = all(self.program_log_file_bytes(), self.logs.program_files);
        program_bytes.saturating_add(all(self.logs.file_bytes, self.logs.audit_files))
    }

    /// Returns a warning if the settings need more than the budget for the disk.
    pub fn disk_excess(&self) -> Option<String> {
        let budget = self.budget.disk_bytes?;
        let log = self.snapshots.keep_bytes.max(self.snapshots.log_bytes);
        let log_files_bytes = self.log_files_bytes();
        let parts = [
            log_files_bytes,
            OWN_DISK_BYTES,
            self.min_free_disk_bytes,
            self.ballast_bytes,
            log.saturating_mul(LOG_COPIES),
        ];
        let needed = parts.into_iter().fold(0, u64::saturating_add);
        if needed <= budget {
            return None;
        }

        let mut keys = Vec::from(DISK_SHARES.map(|share| share.key));
        let mut of_logs = String::new();
        if log_files_bytes > 0 {
            keys.extend([ROLL_SIZE, PROGRAM_FILES, AUDIT_FILES]);
            of_logs = format!(", {} MiB of it for the logs in sys_log_dir", log_files_bytes / MIB);
        }
        Some(format!(
            "the settings need {} MiB of disk besides the state{of_logs}, but meta_dir can have \
             only {} MiB; make room{}",
            needed / MIB,
            budget / MIB,
            self.or_lower(&keys)
        ))
    }

    /// Returns a warning if the settings need more than the budget for memory.
    pub fn memory_excess(&self) -> Option<String> {
        let Limit { value, name } = self.budget.memory?;
        let worker = if self.lake_worker.is_on { self.lake_worker.mem_limit } else { 0 };
        let (clients, rows) = (self.client_mem_limit as u64, self.row_cache_bytes as u64);
        let own = OWN_MEMORY_BYTES - BLOCK_CACHE_BYTES_MIN + self.budget.block_cache_bytes();
        let parts = [own, clients, self.document_cache_bytes, rows, worker];
        let needed = parts.into_iter().fold(0, u64::saturating_add);
        (needed > value).then(|| {
            format!(
                "the settings need {} MiB of memory, but {name} is {} MiB; give the frontend \
                 more{}",
                needed / MIB,
                value / MIB,
                self.or_lower(&MEMORY_SHARES.map(|share| share.key))
            )
        })
    }

    /// Names the keys that an operator has set.
    fn or_lower(&self, keys: &[&str]) -> String {
        let keys = keys.iter().copied();
        let set: Vec<_> =
            keys.filter(|key| self.is_set(key) && self.source_of(key) != SOURCE).collect();
        if set.is_empty() { String::new() } else { format!(", or lower {}", set.join(" or ")) }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::config::DynamicConfig;
    use crate::testing::settings;

    fn on(mebibytes: u64, pairs: &[(&str, &str)]) -> Config {
        let memory = Some(Limit { value: mebibytes * MIB, name: "the limit" });
        let disk_bytes = Some(mebibytes * MIB);
        let budget = Budget { disk_bytes, has_log_files: true, memory, threads: None };
        Config { budget, ..Config::from_settings(&budget.fit(&settings(pairs))).unwrap() }
    }

    #[test]
    fn the_defaults_fit_each_machine_from_the_documented_size_on() {
        for mebibytes in (900..10_000).step_by(137) {
            let config = on(mebibytes, &[]);
            assert_eq!([config.disk_excess(), config.memory_excess()], [None, None]);
        }
        assert_eq!(on(80 << 10, &[]).settings, Settings::new());
        assert!(on(256, &[]).memory_excess().unwrap().ends_with("256 MiB; give the frontend more"));
    }

    #[test]
    fn the_block_cache_grows_with_the_memory_and_counts_in_the_warning() {
        let sizes = [256, 1024, 2048, 80 << 10].map(|it| on(it, &[]).budget.block_cache_bytes());
        assert_eq!(sizes.map(|bytes| bytes / MIB), [32, 32, 96, 256]);
        assert_eq!(Budget::default().block_cache_bytes(), 32 * MIB);

        let excess = |memory: u64| {
            let mut config = on(1024, &[("client_mem_limit", "4G")]);
            config.budget = on(memory, &[]).budget;
            let warning = config.memory_excess().unwrap();
            warning.split(' ').find_map(|word| word.parse::<u64>().ok()).unwrap()
        };
        assert_eq!(excess(2048) - excess(1024), 96 - 32);
    }

    #[test]
    fn log_files_that_fit_half_of_the_disk_keep_their_size() {
        let sizes = [9215, 9216, 40 << 10].map(|disk| on(disk, &[]).logs.file_bytes / MIB);
        assert_eq!(sizes, [31, 256, 256]);
    }

    #[test]
    fn log_files_get_a_share_unless_an_operator_has_chosen_what_to_keep() {
        let sizes = |pairs: &[(&str, &str)]| {
            let config = on(1024, pairs);
            [config.program_log_file_bytes() / MIB, config.logs.file_bytes / MIB]
        };
        assert_eq!(sizes(&[]), [3, 3]);
        assert_eq!(sizes(&[("sys_log_roll_num", "20")]), [2, 2]);
        assert_eq!(sizes(&[("log_roll_size_mb", "100")]), [100, 100]);
        assert_eq!(sizes(&[("audit_log_roll_num", "8")]), [3, 256]);

        let warning = on(1024, &[("audit_log_roll_num", "8")]).disk_excess().unwrap();
        assert!(warning.contains("2331 MiB of it for the logs in sys_log_dir"), "{warning}");
        assert!(warning.ends_with("or lower audit_log_roll_num"), "{warning}");

        let elsewhere = Budget { has_log_files: false, ..on(1024, &[]).budget };
        assert_eq!(elsewhere.fit(&Settings::new()).get(ROLL_SIZE), None);
    }

    #[test]
    fn a_setting_wins_with_a_warning_and_its_removal_restores_the_share() {
        let config = on(1024, &[("client_mem_limit", "1G")]);
        assert_eq!(config.client_mem_limit, 1 << 30);
        assert!(config.memory_excess().unwrap().ends_with("or lower client_mem_limit"));

        let live = DynamicConfig::new(config);
        live.overlay(&[("log_retention_bytes".into(), (512 * MIB).to_string())]);
        assert!(live.get().disk_excess().unwrap().ends_with("or lower log_retention_bytes"));
        assert_eq!(live.get().min_free_disk_bytes, 256 * MIB);
        live.overlay(&[]);
        assert_eq!(live.get().snapshots.keep_bytes, 64 * MIB);
    }
}
