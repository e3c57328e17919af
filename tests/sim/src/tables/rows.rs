//! The rows of snapshots that have files.
//!
//! An append must have the manifests of the snapshot before it and its own, whether its writer or
//! the catalog has made its list. So the rows of each commit in the log are in the table once, and
//! no others are.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use catalog_format::metadata::Summary;
use quorate::documents::Location;
use quorate_avro::Budget;
use quorate_avro::lists::{self, Entry};
use serde_json::Value;

use super::{Tables, parse};
use crate::snapshots::rows_in;

/// The content of the warehouse.
type Stored = BTreeMap<Location, Bytes>;

/// The numbers that a table has given out. They never go back, not even by a restore.
#[derive(Debug, Default)]
pub(super) struct Numbers {
    last_sequence: i64,
    next_row_id: i64,
    /// True if a commit leaves ranges of the present metadata file to the host.
    is_spliced: bool,
}

impl Tables {
    /// Checks the snapshots that a commit adds to the table with this UUID, and records the files
    /// of the merged ones. `document` is the new metadata file.
    pub(super) fn check_rows(
        &mut self,
        uuid: &str,
        summary: &Summary,
        document: &[u8],
        stored: &Stored,
    ) -> Result<(), String> {
        let written = &mut self.moments.written;
        let numbers = self.numbers.entry(uuid.to_owned()).or_default();
        let outline = summary.effects.as_ref().and_then(|effects| effects.outline.as_ref());
        let has_runs = outline.is_some_and(|outline| !outline.runs.is_empty());
        let was_spliced = std::mem::replace(&mut numbers.is_spliced, has_runs);
        if summary.added.iter().all(|added| written.files(added.id).next().is_none()) {
            return Ok(());
        }
        let metadata: Value = serde_json::from_slice(document).map_err(|why| why.to_string())?;
        for (at, added) in summary.added.iter().enumerate() {
            let mut all = metadata["snapshots"].as_array().into_iter().flatten();
            let snapshot = all.find(|one| one["snapshot-id"] == added.id);
            let snapshot = snapshot.ok_or_else(|| format!("the metadata lacks {added:?}"))?;
            let (wanted, is_merged) = written.place(added.id, snapshot);
            check_list(snapshot, wanted, stored)
                .and_then(|rows| numbers.take(snapshot, rows, &metadata))
                .map_err(|what| format!("the snapshot {snapshot} {what}"))?;
            if !is_merged {
                continue;
            }
            if metadata["properties"]["commit.merge-appends"] != "true" {
                return Err(format!("{snapshot} was merged into a table without merging"));
            }
            let events = [
                (metadata["format-version"] == 2, "appends: merged on format 2"),
                (metadata["format-version"] == 3, "appends: merged on format 3"),
                (self.moments.is_on, "appends: merged beside maintenance"),
                (was_spliced, "appends: merged into a spliced document"),
                (at > 0, "appends: served by the commit of another one"),
            ];
            self.events.extend(events.into_iter().filter_map(|(is, event)| is.then_some(event)));
        }
        Ok(())
    }

    /// Checks that each snapshot of a served table still has the list that was committed, and that
    /// its files exist.
    pub(super) fn check_readable(&self, answer: &Value) -> Result<(), String> {
        let (stored, metadata) = (self.stored.all(), &answer["metadata"]);
        let names: BTreeSet<_> = stored.keys().map(Location::as_str).collect();
        for snapshot in metadata["snapshots"].as_array().into_iter().flatten() {
            let id = snapshot["snapshot-id"].as_i64().unwrap_or_default();
            let mut files = self.moments.written.files(id).peekable();
            if files.peek().is_some_and(|list| snapshot["manifest-list"] != *list) {
                return Err(format!("serves {snapshot} with another list than it had"));
            }
            if let Some(file) = files.find(|file| !names.contains(file)) {
                return Err(format!("serves {snapshot}, whose file {file} is gone"));
            }
        }
        Ok(())
    }
}

impl Numbers {
    /// Gives out the numbers of a snapshot that adds so many rows.
    fn take(&mut self, snapshot: &Value, rows: i64, metadata: &Value) -> Result<(), String> {
        let sequence = snapshot["sequence-number"].as_i64().unwrap_or_default();
        // Iceberg's library accepts an old number for a snapshot without a parent. So does the
        // catalog, after a restore has emptied the table.
        let is_first = snapshot["parent-snapshot-id"].is_null();
        let mut is_new = (is_first || sequence > self.last_sequence)
            && metadata["last-sequence-number"].as_i64() >= Some(sequence);
        let mut next_row_id = 0;
        if metadata["format-version"] == 3 {
            let first = snapshot["first-row-id"].as_i64().ok_or("has no row ids")?;
            next_row_id = first + rows;
            is_new &= first >= self.next_row_id
                && snapshot["added-rows"] == rows
                && metadata["next-row-id"].as_i64() >= Some(next_row_id);
        }
        if !is_new {
            return Err(format!("has no sequence number or row ids of its own after {self:?}"));
        }
        (self.last_sequence, self.next_row_id) = (self.last_sequence.max(sequence), next_row_id);
        Ok(())
    }
}

/// Compares the list and the summary of a snapshot with the entries that it must have. Returns the
/// number of rows that it adds.
fn check_list(snapshot: &Value, mut wanted: Vec<Entry>, stored: &Stored) -> Result<i64, String> {
    let list = parse(snapshot["manifest-list"].as_str().unwrap_or_default())?;
    let file = stored.get(&list).ok_or("has a list that does not exist")?;
    let mut found = Vec::new();
    let read = lists::read(file, &mut Budget::small(u64::MAX), |entry| {
        found.push(entry.clone());
        Ok(())
    });
    read.map_err(|why| format!("has a list that cannot be read: {why:#}"))?;
    for entries in [&mut found, &mut wanted] {
        entries.sort_by(|one, other| one.path.cmp(&other.path));
    }
    if found != wanted {
        return Err(format!("lists {found:?} instead of {wanted:?}"));
    }
    let rows = rows_in(&found).to_string();
    if snapshot["summary"]["total-records"] != rows {
        return Err(format!("has {rows} rows"));
    }
    Ok(rows_in(found.iter().filter(|entry| entry.snapshot == snapshot["snapshot-id"].as_i64())))
}
