//! Updates of snapshots and references, and the log of current snapshots.

use super::{Change, Result, ensure};
use crate::metadata::commit::outdated;
use crate::metadata::error::Error;
use crate::metadata::json::{Object, find_number};
use crate::metadata::snapshot::{
    MAIN, NUMBER_MAX, NewSnapshot, Snapshot, SnapshotFacts, SnapshotRef,
};

/// The time by which clocks may differ. Clients refuse a document whose snapshot log runs backwards
/// by more, or whose last entry is younger than the document by more.
pub(super) const CLOCK_SKEW_MS: i64 = 60_000;

impl<'a> Change<'a> {
    /// Adds a snapshot. It is not visible before a branch or tag refers to it.
    pub(super) fn add_snapshot(&mut self, new: &NewSnapshot<'a>) -> Result<()> {
        if !self.leaving.is_empty() {
            self.remove_snapshots();
        }
        let version = self.table.format_version;
        new.check(version)?;
        let facts = &new.facts;
        let SnapshotFacts { id, sequence_number, .. } = *facts;
        ensure(!self.has_snapshot(id), || format!("Snapshot already exists for id: {id}"))?;
        // Rules and the history compare ids, so both would miss the exchange.
        ensure(!self.removed.contains(&id), || {
            format!("Cannot replace snapshot {id}: give the new snapshot another id")
        })?;
        ensure(version > 1 || sequence_number == 0, || {
            format!("Sequence number must be 0 in v1: {sequence_number}")
        })?;
        if version > 1 {
            let last = self.table.last_sequence_number;
            if sequence_number <= last && facts.parent_id.is_some() {
                return outdated(format!(
                    "Cannot add snapshot with sequence number {sequence_number} older than last \
                     sequence number {last}"
                ));
            }
            self.table.last_sequence_number = last.max(sequence_number);
        }
        if version > 2 {
            self.count_rows(facts)?;
        }
        self.check_schema(facts)?;
        self.parents.add(facts);
        self.new_snapshots.insert(id, facts.timestamp_ms);
        self.table.snapshots.push(Snapshot { id, json: new.json.into() });
        self.is_changed = true;
        Ok(())
    }

    /// Fails if a new snapshot with a parent is that of itself or an earlier one. Clients follow
    /// the parents to their end, and there might be none.
    pub(super) fn check_ancestry(&self) -> Result<()> {
        let mut later = self.new_snapshots.clone();
        later.retain(|id, _| self.parents.has_parent(*id));
        for Snapshot { id, json } in &self.table.snapshots {
            if later.is_empty() {
                break;
            }
            if let Ok(parent) = find_number(json, "parent-snapshot-id") {
                ensure(!later.contains_key(&parent), || {
                    format!("Cannot add snapshot {parent}: snapshot {id} has it as its parent")
                })?;
            }
            later.remove(id);
        }
        Ok(())
    }

    /// Reserves the numbers of the snapshot's rows, section "Row Lineage" of the specification.
    fn count_rows(&mut self, facts: &SnapshotFacts) -> Result<()> {
        let missing = |name| Error::Invalid(format!("Cannot add a snapshot: {name} is null"));
        let first = facts.first_row_id.ok_or_else(|| missing("first-row-id"))?;
        let added = facts.added_rows.ok_or_else(|| missing("added-rows"))?;
        let next = self.table.next_row_id;
        if first < next {
            return outdated(format!(
                "Cannot add a snapshot, first-row-id is behind table next-row-id: {first} < {next}"
            ));
        }
        let end = first.checked_add(added).filter(|end| added >= 0 && *end <= NUMBER_MAX);
        self.table.next_row_id =
            end.ok_or_else(|| Error::Invalid(format!("Invalid added-rows: {added}")))?;
        Ok(())
    }

    fn has_snapshot(&self, id: i64) -> bool {
        let is_stored = || self.table.snapshots.iter().any(|snapshot| snapshot.id == id);
        !self.leaving.contains(&id) && (self.new_snapshots.contains_key(&id) || is_stored())
    }

    /// Creates or moves a branch or tag.
    pub(super) fn set_ref(&mut self, name: String, fields: &Object<'a>) -> Result<()> {
        let reference = SnapshotRef::parse(fields)?.after(self.table.refs.get(&name));
        reference.check()?;
        if self.table.refs.get(&name) == Some(&reference) {
            return Ok(());
        }
        let id = reference.snapshot_id;
        if !self.has_snapshot(id) {
            let message = format!("Cannot set {name} to unknown snapshot: {id}");
            // Unless this commit removes it, it may have just expired.
            ensure(id >= 0 && !self.is_new && !self.leaving.contains(&id), || message.clone())?;
            return outdated(message);
        }
        self.check_parent(&name, id)?;
        self.placed.insert(id);
        if name == MAIN {
            ensure(reference.is_branch, || {
                format!("Cannot set {MAIN} to a tag, it must be a branch")
            })?;
            self.set_current(id);
        }
        self.table.refs.insert(name, reference);
        self.is_changed = true;
        Ok(())
    }

    /// Makes a snapshot the current one. The log has the snapshot's time if it is new. If the
    /// client's clock is wrong, it has the nearest time that clients accept.
    fn set_current(&mut self, id: i64) {
        let now = self.table.last_updated_ms;
        let earliest = self.table.snapshot_log.last().map_or(i64::MIN, |(time, _)| *time);
        let time = match self.new_snapshots.get(&id) {
            Some(time) => {
                self.new_currents.push(id);
                let latest = now.saturating_add(CLOCK_SKEW_MS);
                (*time).max(earliest.saturating_sub(CLOCK_SKEW_MS)).min(latest)
            }
            None => now,
        };
        self.table.snapshot_log.push((time, id));
        self.table.current_snapshot_id = Some(id);
    }

    pub(super) fn remove_ref(&mut self, name: &str) {
        if name == MAIN {
            self.table.current_snapshot_id = None;
        }
        let Some(removed) = self.table.refs.remove(name) else { return };
        self.is_changed = true;
        if !self.asserted.contains(name) {
            self.removed_refs.push((name.to_owned(), removed));
        }
    }

    /// Removes snapshots, with their statistics.
    fn remove_snapshots(&mut self) {
        let leaving = std::mem::take(&mut self.leaving);
        let before = self.table.snapshots.len();
        self.table.snapshots.retain(|snapshot| !leaving.contains(&snapshot.id));
        if self.table.snapshots.len() == before {
            return;
        }
        self.is_changed = true;
        self.removed.extend(&leaving);
        for id in &leaving {
            self.new_snapshots.remove(id);
        }
        self.leaving_statistics.iter_mut().for_each(|ids| ids.extend(&leaving));
    }

    /// Corrects the log of current snapshots after all updates.
    ///
    /// A transaction may add several snapshots, of which only the last one was ever visible: the
    /// others leave the log. If a snapshot was removed, the log begins after its entry. Otherwise
    /// another one would seem to have been current in its place.
    pub(super) fn finish_history(&mut self) {
        if !self.leaving.is_empty() {
            self.remove_snapshots();
        }
        let current = self.table.current_snapshot_id;
        self.new_currents.retain(|id| Some(*id) != current);
        if self.new_currents.is_empty() && self.removed.is_empty() {
            return;
        }
        let ids: std::collections::BTreeSet<_> =
            self.table.snapshots.iter().map(|snapshot| snapshot.id).collect();
        let mut log = std::mem::take(&mut self.table.snapshot_log);
        // The log of a thin table names only snapshots that the whole one has.
        let is_thin = self.table.is_thin();
        let exists = |id: &i64| ids.contains(id) || is_thin && !self.removed.contains(id);
        let gap = log.iter().rposition(|(_, id)| !exists(id));
        if let Some(gap) = gap.filter(|_| !self.removed.is_empty()) {
            log.drain(..=gap);
        }
        log.retain(|(_, id)| exists(id) && !self.new_currents.contains(id));
        self.table.snapshot_log = log;
    }
}
