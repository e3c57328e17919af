//! Brings the dates of a table back from the future. Java's clients refuse to commit to a table
//! whose logs are more than a minute ahead of their clocks.

use super::history::CLOCK_SKEW_MS;
use super::{Change, Result};
use crate::metadata::json::{Object, Output, find_number};
use crate::metadata::table::Table;

const TIME: &str = "timestamp-ms";

impl<'a> Table<'a> {
    /// Returns the table with `now_ms` for all later dates, or `None` if clients accept all of
    /// them.
    ///
    /// # Errors
    /// Fails if a snapshot or an entry of the metadata log is damaged.
    pub fn redated(&self, now_ms: i64) -> Result<Option<Self>> {
        let entries = self.snapshots.iter().map(|one| &one.json).chain(&self.metadata_log);
        let times = entries.filter_map(|json| find_number(json, TIME).ok());
        let logged = self.snapshot_log.iter().map(|(time_ms, _)| *time_ms);
        let latest_ms = times.chain(logged).fold(self.last_updated_ms, i64::max);
        if latest_ms <= now_ms.saturating_add(CLOCK_SKEW_MS) {
            return Ok(None);
        }
        let mut new = self.clone();
        new.last_updated_ms = new.last_updated_ms.min(now_ms);
        new.snapshot_log.iter_mut().for_each(|(time_ms, _)| *time_ms = now_ms.min(*time_ms));
        let snapshots = new.snapshots.iter_mut().map(|one| &mut one.json);
        for json in snapshots.chain(&mut new.metadata_log) {
            if find_number(json, TIME).is_ok_and(|time_ms| time_ms > now_ms) {
                let mut out = Output::default();
                out.open('{');
                for (name, value) in Object::parse(json)?.others(&[TIME]) {
                    out.field(&name).raw(&value);
                }
                out.field(TIME).number(now_ms);
                out.close('}');
                *json = out.finish().into();
            }
        }
        Ok(Some(new))
    }

    /// Returns the next document with the same content. `location` is that of this one.
    ///
    /// # Errors
    /// Fails if the table breaks a rule of the format.
    pub fn repeated(&self, location: &str, now_ms: i64) -> Result<Self> {
        let change = Change { is_changed: true, ..Change::of(self.clone(), &[], now_ms, i64::MIN) };
        Ok(change.finish(self.last_updated_ms, location)?.expect("the table counts as changed"))
    }
}
