//! Updates of statistics files and encryption keys.

use super::{Change, Json, Result, ensure};
use crate::metadata::commit::outdated;
use crate::metadata::shapes;

/// The first format version that has encryption keys.
const ENCRYPTION_VERSION: u8 = 3;

impl<'a> Change<'a> {
    /// Sets the statistics of a snapshot. `kind` is 0 for statistics and 1 for partition
    /// statistics.
    pub(super) fn set_statistics(&mut self, kind: usize, json: &'a str) -> Result<()> {
        let snapshot = shapes::statistics(json, kind == 0)?;
        self.described.insert(snapshot);
        self.leaving_statistics[kind].remove(&snapshot);
        let files = self.statistics(kind);
        files.retain(|(id, _)| *id != snapshot);
        files.push((snapshot, Json::Borrowed(json)));
        self.is_changed = true;
        Ok(())
    }

    /// Removes the statistics of a snapshot, if there are any.
    pub(super) fn remove_statistics(&mut self, kind: usize, snapshot: i64) -> Result<()> {
        self.leaving_statistics[kind].insert(snapshot);
        Ok(())
    }

    /// Removes all statistics that updates have marked. Fails if new ones have no snapshot.
    pub(super) fn finish_statistics(&mut self) -> Result<()> {
        for id in self.described.difference(&self.removed) {
            if self.table.snapshots.iter().all(|snapshot| snapshot.id != *id) {
                return outdated(format!("Cannot set statistics of unknown snapshot: {id}"));
            }
        }
        for kind in 0..self.leaving_statistics.len() {
            let leaving = std::mem::take(&mut self.leaving_statistics[kind]);
            let files = self.statistics(kind);
            let before = files.len();
            files.retain(|(id, _)| !leaving.contains(id));
            let is_changed = files.len() < before;
            self.is_changed |= is_changed;
        }
        Ok(())
    }

    fn statistics(&mut self, kind: usize) -> &mut Vec<(i64, Json<'a>)> {
        match kind {
            0 => &mut self.table.statistics,
            _ => &mut self.table.partition_statistics,
        }
    }

    /// Adds an encryption key. A key with a known id is left as it is.
    pub(super) fn add_key(&mut self, json: &'a str) -> Result<()> {
        let version = self.table.format_version;
        ensure(version >= ENCRYPTION_VERSION, || {
            format!("Cannot add an encryption key to a table of format v{version}: it needs v3")
        })?;
        let id = shapes::key(json)?;
        if !self.table.encryption_keys.iter().any(|(known, _)| *known == id) {
            self.table.encryption_keys.push((id, Json::Borrowed(json)));
            self.is_changed = true;
        }
        Ok(())
    }

    pub(super) fn remove_key(&mut self, id: &str) {
        let before = self.table.encryption_keys.len();
        self.table.encryption_keys.retain(|(known, _)| known != id);
        if self.table.encryption_keys.len() < before {
            self.is_changed = true;
            self.removed_keys.insert(id.to_owned());
        }
    }
}
