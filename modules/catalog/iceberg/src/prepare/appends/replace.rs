//! Refuses a `replace` snapshot (a compaction) that provably changes the number of rows. This runs
//! in the stage `check` of a commit.
//!
//! A compaction that applies deletes writes fewer rows than it removes. Some writers also have
//! wrong totals, or wrong counts in their lists. So a proof needs two witnesses that agree: the
//! added and deleted rows in the summary, and the manifest lists of the snapshot and its parent,
//! neither of which may have deletes. The summary alone suffices if it states more added rows than
//! deleted ones: Iceberg's Java library never commits such a `replace`.

use quorate_avro::lists;

use super::files::{FILE_BYTES_MAX, Files};
use super::{Appends, Halt};
use crate::format::metadata::{Commit, SnapshotFacts, Table};
use crate::format::refusal::{Reason, Refusal};

/// The maximum number of lists that are read for all tables in a request, and their bytes.
const LISTS_MAX: usize = 8;
const BYTES_MAX: u64 = 2 * FILE_BYTES_MAX;

impl Appends<'_> {
    /// Checks the snapshots of the kind `replace` in a commit whose result is `new`.
    ///
    /// # Errors
    /// Refuses with status 400, so that clients do not repeat the commit.
    pub fn check_replaces(&self, commit: &Commit<'_>, new: &Table<'_>) -> Result<(), Halt> {
        let tables = self.company.tables;
        let bytes = BYTES_MAX / tables as u64;
        let mut files = None;
        for (snapshot, list) in &commit.valid_snapshots() {
            if snapshot.operation() != "replace" {
                continue;
            }
            let Some(parent) = snapshot.parent() else { continue };
            let counts = stated_rows(snapshot, "added").zip(stated_rows(snapshot, "deleted"));
            let Some((added, deleted)) = counts.filter(|(added, deleted)| added != deleted) else {
                continue;
            };

            let is_proven = if added > deleted && deleted > 0 {
                true
            } else {
                // Stops if a thin table lacks the parent, whose list is the second witness.
                new.snapshot(parent)?;
                let files = files.get_or_insert_with(|| self.files(LISTS_MAX / tables, bytes));
                let [before, after] = [new.list_of(parent).as_deref(), list.as_deref()]
                    .map(|list| rows_without_deletes(files, list?, bytes / 2));
                files.need_all()?;
                before.zip(after).is_some_and(|(before, after)| after - before == added - deleted)
            };

            if is_proven {
                let message = format!(
                    "Snapshot {} is a replace, which must keep all rows, but it removes {deleted} \
                     rows and adds {added}. Nothing was changed. To change rows, commit an \
                     overwrite",
                    snapshot.id
                );
                return Err(Halt::Refused(Refusal::new(Reason::Argument, message)));
            }
        }
        Ok(())
    }
}

/// Returns the rows in the `added` or `deleted` data files. Writers leave out counts that are zero.
fn stated_rows(snapshot: &SnapshotFacts, kind: &str) -> Option<i128> {
    let get = |name: &str| snapshot.summary.get(&format!("{kind}-{name}"));
    match get("records") {
        Some(rows) => rows.parse::<u64>().ok().map(i128::from),
        None => get("data-files").is_none_or(|files| files == "0").then_some(0),
    }
}

/// Counts the rows of a list. Returns `None` if the list is unreadable, lacks a count, or may have
/// delete files.
fn rows_without_deletes(files: &mut Files<'_>, list: &str, bytes_max: u64) -> Option<i128> {
    let file = files.get(list, bytes_max)?;
    let mut rows = Some(0);
    let read = lists::read(&file, &mut files.budget, |entry| {
        let more = if entry.is_data() { entry.live_rows() } else { None };
        rows = rows.zip(more).map(|(rows, more)| rows + i128::from(more));
        Ok(())
    });
    read.ok().and(rows)
}
