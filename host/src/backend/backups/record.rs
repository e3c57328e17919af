//! The memory of the schedule. It is a replicated setting, so a new leader continues where the old
//! one stopped, and every frontend can show it without asking the store.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::config::BackupConfig;
use crate::maintenance::backup::{Name, Series};
use crate::session::{BackupHold, BackupStatus};
use crate::state_machine::MachineView;

/// The name of the setting. It is no configuration key, so no statement can change it.
pub(crate) const SETTING: &str = "backup_record";
/// The setting with the last generation that an operator has called the real one.
const CONFIRMED: &str = "backup_generation";
/// Maximum size of the setting in bytes, as for all settings.
const BYTES_MAX: usize = 4 << 10;
/// Maximum number of backups that are remembered.
const SAVED_MAX: usize = 100;
/// Maximum length of the reason of a failure, in bytes.
const REASON_BYTES_MAX: usize = 600;
/// The same for a missing hold.
const HOLD_REASON_BYTES_MAX: usize = 200;
/// Pause after the first failure. It doubles with each further one.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(15 * 60);

/// The backups of this generation, and the failure since the last one. Times are in seconds since
/// 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    cluster: u64,
    generation: u64,
    /// The tag of the series, once it is chosen.
    pub tag: Option<u32>,
    /// The folder of `saved`.
    pub folder: String,
    /// Time, last LSN and bytes of the backups, the newest first.
    pub saved: Vec<(i64, u64, u64)>,
    pub failure: Option<Failed>,
    /// The number of all failures.
    failures: u64,
    /// The LSNs in `saved` that got a hold, or needed none.
    held: Vec<u64>,
    /// The LSN of the last backup that got no hold, and the reason.
    unheld: Option<(u64, String)>,
    /// True after a restore or a recovery, until an operator says that this is no copy for a test.
    #[serde(skip)]
    pub waits: bool,
}

/// The last of some failures in a row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Failed {
    pub folder: String,
    pub time: i64,
    pub reason: String,
    in_a_row: u32,
}

impl Record {
    /// Reads the record. That of an earlier generation does not count.
    pub fn of(view: &MachineView) -> Self {
        let (cluster, generation) = view.cluster().unwrap_or_default();
        let (cluster, generation) = (cluster.0, generation.0);
        let found = view.setting(SETTING).and_then(|text| serde_json::from_str::<Self>(text).ok());
        let own = found.filter(|found| (found.cluster, found.generation) == (cluster, generation));
        // A generation with a record takes backups already, perhaps since an earlier release.
        own.unwrap_or_else(|| {
            let confirmed = view.setting(CONFIRMED).and_then(|text| text.parse::<u64>().ok());
            let waits = generation > 1 && confirmed != Some(generation);
            Self { cluster, generation, waits, ..Self::default() }
        })
    }

    /// Returns the setting that lets the schedule begin, if it waits.
    pub fn confirmation(&self) -> Option<(String, String)> {
        self.waits.then(|| (CONFIRMED.to_owned(), self.generation.to_string()))
    }

    /// Returns the text of the setting. Leaves out the oldest backups if they do not fit.
    pub fn pack(mut self) -> String {
        self.saved.truncate(SAVED_MAX);
        loop {
            self.held.retain(|held| self.saved.iter().any(|(_, lsn, _)| lsn == held));
            let text = serde_json::to_string(&self).expect("numbers and texts are valid JSON");
            if text.len() <= BYTES_MAX || self.saved.pop().is_none() {
                return text;
            }
        }
    }

    /// Returns the name of a backup of this series.
    pub fn name(&self, time: i64, lsn: u64) -> Name {
        let tag = self.tag.unwrap_or_default();
        Name {
            series: Series { cluster: self.cluster, generation: self.generation, tag },
            time,
            lsn,
        }
    }

    /// Adds a backup.
    pub fn succeed(&mut self, folder: &str, saved: (i64, u64, u64)) {
        if self.folder != folder {
            (self.folder, self.saved) = (folder.to_owned(), Vec::new());
        }
        self.saved.insert(0, saved);
        self.failure = None;
    }

    /// Adds the hold of the backup that ends at `lsn`.
    pub fn note_hold(&mut self, lsn: u64, hold: &BackupHold) {
        match hold {
            BackupHold::Needless | BackupHold::Kept(_) => self.held.push(lsn),
            BackupHold::Missing(why) => self.unheld = Some((lsn, line(why, HOLD_REASON_BYTES_MAX))),
        }
    }

    /// Returns a warning if the hold of the backup that ends at `lsn` has failed, or if backups
    /// need holds and this one is not known to have any.
    pub fn warning(&self, lsn: u64, needs_hold: bool) -> Option<String> {
        let reason = match &self.unheld {
            Some((unheld, reason)) if *unheld == lsn => reason.as_str(),
            _ if needs_hold && !self.held.contains(&lsn) => "no pin is recorded",
            _ => return None,
        };
        Some(format!("maintenance keeps no files for this backup: {reason}"))
    }

    /// Adds a failure.
    pub fn fail(&mut self, folder: &str, time: i64, reason: &str) {
        let before = self.failure.take().filter(|failed| failed.folder == folder);
        let in_a_row = before.map_or(0, |failed| failed.in_a_row).saturating_add(1);
        let reason = line(reason, REASON_BYTES_MAX);
        self.failure = Some(Failed { folder: folder.to_owned(), time, reason, in_a_row });
        self.failures += 1;
    }

    /// Returns whether a backup to `folder` is due. A time far in the future is that of a wrong
    /// clock, and must not hold up backups until it comes.
    pub fn is_due(&self, folder: &str, interval: Duration, now: i64) -> bool {
        let is_within = |time: i64, pause: Duration| now.abs_diff(time) < pause.as_secs();
        let is_fresh = self.folder == folder
            && self.saved.first().is_some_and(|(time, ..)| is_within(*time, interval));
        let pauses = self.failure.as_ref().is_some_and(|failed| {
            let factor = 2_u32.saturating_pow(failed.in_a_row.saturating_sub(1));
            let pause = RETRY_PAUSE.saturating_mul(factor).min(RETRY_PAUSE_MAX).min(interval);
            failed.folder == folder && is_within(failed.time, pause)
        });
        !is_fresh && !pauses
    }

    /// Returns the numbers for monitoring.
    pub fn status(&self, config: &BackupConfig) -> BackupStatus {
        BackupStatus {
            last_success: self.saved.first().map_or(0, |(time, ..)| *time),
            interval: config.folder().map_or(Duration::ZERO, |_| config.interval),
            failures: self.failures,
        }
    }
}

fn line(text: &str, bytes_max: usize) -> String {
    let mut line = text.replace(char::is_control, " ");
    line.truncate(line.floor_char_boundary(bytes_max));
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn a_backup_is_due_after_the_interval_in_a_new_folder_and_after_a_wrong_clock() {
        let mut record = Record::default();
        assert!(record.is_due("a", HOUR, 10_000));
        record.succeed("a", (10_000, 1, 1));
        let due = [9_990, 13_599, 13_600, 100].map(|now| record.is_due("a", HOUR, now));
        assert_eq!(due, [false, false, true, true]);
        assert!(record.is_due("b", HOUR, 10_001));
    }

    #[test]
    fn the_pauses_after_failures_grow_up_to_a_limit() {
        let mut record = Record::default();
        let pauses = [(); 40].map(|()| {
            record.fail("a", 0, "no");
            (0..).find(|now| record.is_due("a", HOUR, *now)).unwrap_or_default()
        });
        assert_eq!((&pauses[..3], pauses[39]), (&[5, 10, 20][..], 900));
        assert!(record.is_due("b", HOUR, 0));
    }

    #[test]
    fn the_largest_record_fits_into_a_setting_with_its_newest_backup() {
        let (mut record, folder) = (Record::default(), "f".repeat(1024));
        for lsn in 0..500 {
            record.succeed(&folder, (i64::MAX, lsn, u64::MAX));
            record.note_hold(lsn, &BackupHold::Kept(lsn));
        }
        record.note_hold(u64::MAX, &BackupHold::Missing("\"".repeat(5000)));
        record.fail(&folder, 0, &"\"".repeat(5000));
        let text = record.pack();
        assert!(text.len() <= BYTES_MAX && text.contains(",499,"), "{text}");
    }
}
