//! Remembers the settings with which a frontend has run.
//!
//! An address, a port or a file that is missing at a start can be a wrong setting, or a passing
//! state of the machine. If the frontend has run with that setting, it is not wrong, and a
//! supervisor must go on starting the frontend.

use std::path::Path;
use std::{fs, io};

use sha2::{Digest, Sha256};

use super::{Config, KEYS, Settings, has_data, text};

/// The file in the data directory. Each line has a key and a digest of its value, because a value
/// can be a misplaced secret.
const FILE: &str = "last-run";
/// A note that each running frontend writes, also one of a release without [`FILE`].
const HOST_NOTE: &str = "host";

/// The keys that choose the address of a frontend.
pub const ADDRESS_KEYS: [&str; 4] =
    ["bind_address", "frontend_address", "host_type", "priority_networks"];
/// The source of a value that a start has put in place of the operator's, to keep its address.
pub const REGISTRY_SOURCE: &str = "the registry";

/// Returns whether the frontend has run before, and none of these keys has changed since. In doubt
/// a key has not changed: a needless restart costs less than a frontend that stays down.
pub fn has_run_with(settings: &Settings, keys: &[&str]) -> bool {
    let meta_dir = Path::new(text(settings, "meta_dir"));
    if !has_data(meta_dir) {
        return false;
    }
    let Ok(record) = fs::read_to_string(meta_dir.join(FILE)) else {
        return meta_dir.join(HOST_NOTE).exists();
    };

    // A crash can cut off the last line.
    let lines = record.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
    let mut recorded = lines.filter_map(|line| line.split_once('='));
    let has_changed = |(key, old): (&str, &str)| {
        keys.contains(&key) && digest(settings, key).is_some_and(|new| new != old)
    };
    !recorded.any(has_changed)
}

/// Returns the digest of the operator's value, or `None` if another value is in its place.
fn digest(settings: &Settings, key: &str) -> Option<String> {
    if settings.get(key).is_some_and(|setting| setting.source_name == REGISTRY_SOURCE) {
        return None;
    }
    let hash = Sha256::digest(text(settings, key));
    Some(hex::encode(&hash[..8]))
}

impl Config {
    /// Returns whether this frontend has run before, with the same values of these keys.
    pub fn has_run_with(&self, keys: &[&str]) -> bool {
        has_run_with(&self.settings, keys)
    }

    /// Returns whether the program that has last run on the data directory has known a key.
    pub fn has_run_knowing(&self, key: &str) -> bool {
        let record = fs::read_to_string(self.meta_dir.join(FILE)).unwrap_or_default();
        record.lines().any(|line| line.split_once('=').is_some_and(|(name, _)| name == key))
    }

    /// Records that this frontend runs with these settings. Blocks.
    ///
    /// # Errors
    /// If the data directory cannot be written.
    pub fn record_run(&self) -> io::Result<()> {
        let line = |key: &str| Some(format!("{key}={}\n", digest(&self.settings, key)?));
        let record: String = KEYS.iter().filter_map(|key| line(key.name)).collect();
        let file = self.meta_dir.join(FILE);
        if fs::read_to_string(&file).is_ok_and(|old| old == record) {
            return Ok(());
        }

        // The old file may belong to root. If it cannot be removed, the write reports why.
        let _ = fs::remove_file(&file);
        fs::write(file, record)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::testing::settings;

    #[test]
    fn a_missing_address_may_come_only_if_the_frontend_has_run_with_its_setting() {
        let folder = tempfile::tempdir().unwrap();
        let with = |network, level| {
            let meta_dir = ("meta_dir", folder.path().to_str().unwrap());
            settings(&[meta_dir, ("priority_networks", network), ("sys_log_level", level)])
        };
        let is_transient = |settings| Config::from_settings(&settings).unwrap_err().transient;
        let (gone, other) = ("192.0.2.255/32", "192.0.2.254/32");
        assert!(!is_transient(with(gone, "info")), "a first start");
        fs::write(folder.path().join("identity"), "").unwrap();
        assert!(!is_transient(with(gone, "info")), "a restored backup");
        fs::write(folder.path().join(HOST_NOTE), "").unwrap();
        assert!(is_transient(with(gone, "info")), "the data of an earlier release");

        let mut config = Config::from_settings(&with("127.0.0.1/32", "info")).unwrap();
        config.settings = with(gone, "info");
        config.record_run().unwrap();
        assert!(is_transient(with(gone, "info")));
        assert!(is_transient(with(gone, "debug")), "another key has changed");
        assert!(!is_transient(with(other, "info")));
    }
}
