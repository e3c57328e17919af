//! The budgets of a frontend for disk and memory, and the defaults that follow from them.
//!
//! A disk of 1 GiB makes the default of `log_retention_bytes` 64 MiB. Each such key gets a share of
//! its budget, but never more than its default in the table of keys.

use super::{Config, Setting, Settings, forms, keys};

const MIB: u64 = 1 << 20;
/// The source of a derived setting, for messages.
const SOURCE: &str = "the budget of this machine";
/// The memory that no key limits: the program, its modules, their compilation, and RocksDB.
const OWN_MEMORY_BYTES: u64 = 512 * MIB;
/// The least memory that is shared out. It gives the worker its minimum.
const SHARED_MEMORY_BYTES_MIN: u64 = 384 * MIB;
/// The least disk space that is shared out. A merge of RocksDB needs a quarter of it.
const SHARED_DISK_BYTES_MIN: u64 = 512 * MIB;
/// The disk space that no key limits: the WAL of the log, and the files of the active module.
const OWN_DISK_BYTES: u64 = 128 * MIB;
/// The copies of a retained entry: in the log, in the change feed, and once more until a merge.
const LOG_COPIES: u64 = 3;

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
const MEMORY_SHARES: [Share; 4] = [
    Share { key: "client_mem_limit", divisor: 2 },
    Share { key: "query_mem_limit", divisor: 4 },
    Share { key: "lake_worker_mem_limit", divisor: 4 },
    Share { key: "document_cache_bytes", divisor: 16 },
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
    /// The free space of the disk plus the size of the data directory.
    pub disk_bytes: Option<u64>,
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
        let memory = self
            .memory
            .map(|limit| limit.value.saturating_sub(OWN_MEMORY_BYTES).max(SHARED_MEMORY_BYTES_MIN));
        let mut fitted = settings.clone();
        for (bytes, shares) in [(disk, DISK_SHARES), (memory, MEMORY_SHARES)] {
            let Some(bytes) = bytes else { continue };
            for Share { key, divisor } in shares {
                let is_set = settings.get(key).is_some_and(|it| !forms::is_unset(key, &it.value));
                let default: u64 = keys::find(key).default.parse().expect("it is a size");
                let share = bytes / divisor / MIB * MIB;
                if !is_set && share < default {
                    let setting = Setting { value: share.to_string(), source_name: SOURCE.into() };
                    fitted.insert(key.to_owned(), setting);
                }
            }
        }
        fitted
    }
}

#[doc(hidden)]
impl Config {
    /// Returns a warning if the settings need more than the budget for the disk.
    pub fn disk_excess(&self) -> Option<String> {
        let budget = self.budget.disk_bytes?;
        let log = self.snapshots.keep_bytes.max(self.snapshots.log_bytes);
        let parts = [
            OWN_DISK_BYTES,
            self.min_free_disk_bytes,
            self.ballast_bytes,
            log.saturating_mul(LOG_COPIES),
        ];
        let needed = parts.into_iter().fold(0, u64::saturating_add);
        (needed > budget).then(|| {
            format!(
                "the settings need {} MiB of disk besides the state, but meta_dir can have only {} \
                 MiB; make room{}",
                needed / MIB,
                budget / MIB,
                self.or_lower(&DISK_SHARES)
            )
        })
    }

    /// Returns a warning if the settings need more than the budget for memory.
    pub fn memory_excess(&self) -> Option<String> {
        let Limit { value, name } = self.budget.memory?;
        let worker = if self.lake_worker.is_on { self.lake_worker.mem_limit } else { 0 };
        let parts =
            [OWN_MEMORY_BYTES, self.client_mem_limit as u64, self.document_cache_bytes, worker];
        let needed = parts.into_iter().fold(0, u64::saturating_add);
        (needed > value).then(|| {
            format!(
                "the settings need {} MiB of memory, but {name} is {} MiB; give the frontend \
                 more{}",
                needed / MIB,
                value / MIB,
                self.or_lower(&MEMORY_SHARES)
            )
        })
    }

    /// Names the keys that an operator has set.
    fn or_lower(&self, shares: &[Share]) -> String {
        let keys = shares.iter().map(|share| share.key);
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
        let budget = Budget { disk_bytes: Some(mebibytes * MIB), memory, threads: None };
        Config { budget, ..Config::from_settings(&budget.fit(&settings(pairs))).unwrap() }
    }

    #[test]
    fn the_defaults_fit_each_machine_from_the_documented_size_on() {
        for mebibytes in (900..10_000).step_by(137) {
            let config = on(mebibytes, &[]);
            assert_eq!([config.disk_excess(), config.memory_excess()], [None, None]);
        }
        assert_eq!(on(8192, &[]).settings, Settings::new());
        assert!(on(256, &[]).memory_excess().unwrap().ends_with("256 MiB; give the frontend more"));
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
