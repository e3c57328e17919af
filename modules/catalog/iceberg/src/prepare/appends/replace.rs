//! Refuses a `replace` snapshot (a compaction) that provably changes the number of rows. This runs
//! in the stage `check` of a commit.
//!
//! Unequal counts alone prove nothing. A compaction that applies deletes rightly writes fewer rows
//! than it removes, and some writers have wrong totals, or wrong counts in their lists. So a proof
//! needs two witnesses that show the same change. The first is the added and deleted rows in the
//! summary. The second is the manifest lists of the snapshot and its parent, neither of which may
//! have deletes. The summary alone suffices if it states more added rows than deleted ones, and
//! some deleted ones: Iceberg's Java library never commits such a `replace`.
//!
//! Some commit rules, such as the one for append-only tables, forbid changes of rows but let a
//! compaction pass. A writer could get around such a rule by calling its change a `replace`, with a
//! false summary. So in a table with such a rule, the lists alone suffice for a refusal. That does
//! not apply to a caller who may maintain tables, who can thus still compact a table whose lists
//! have wrong counts.

use quorate_avro::lists;

use super::files::{FILE_BYTES_MAX, Files};
use super::{Appends, Halt};
use crate::format::metadata::{Commit, SnapshotFacts, Table};
use crate::format::refusal::{Reason, Refusal};
use crate::state::keys::{DEFINITIONS, NAMESPACES};
use crate::state::rules::{Switches, merge_only};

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
            let stated = counts.filter(|(added, deleted)| added != deleted);
            if let Some((added, deleted)) = stated
                && added > deleted
                && deleted > 0
            {
                return Err(miscounted(snapshot, added, deleted));
            }
            let is_doubted = self.doubts_compactions();
            if stated.is_none() && !is_doubted {
                continue;
            }

            // Stops if a thin table lacks the parent, whose list is the second witness.
            new.snapshot(parent)?;
            let files = files.get_or_insert_with(|| self.files(LISTS_MAX / tables, bytes));
            let [before, after] = [new.list_of(parent).as_deref(), list.as_deref()]
                .map(|list| ListedRows::read(files, list?, bytes / 2));
            // Stop until the host has read both lists.
            files.need_all()?;
            let Some((before, after)) = before.zip(after) else { continue };

            let growth = after.rows - before.rows;
            if let Some((added, deleted)) = stated
                && !before.has_deletes
                && !after.has_deletes
                && growth == added - deleted
            {
                return Err(miscounted(snapshot, added, deleted));
            }

            // Only deletes that the parent has can explain fewer rows, or a delete file.
            let loses_rows = !before.has_deletes && (growth < 0 || after.has_deletes);
            if is_doubted && (growth > 0 || loses_rows) {
                let deletes = if after.has_deletes { ", and delete files" } else { "" };
                let evidence = format!(
                    "its manifest list has {} rows in place of {}{deletes}",
                    after.rows, before.rows
                );
                return Err(refuted(snapshot, &evidence));
            }
        }
        Ok(())
    }

    /// Returns whether the caller could get around a rule of the table with a false compaction.
    fn doubts_compactions(&self) -> bool {
        let store = self.scope.store;
        let namespace = NAMESPACES.get(store, &self.object.namespace);
        // The switches are the rule properties of the catalog and the databases around the table.
        let switches = Switches::of(store, self.warehouse, namespace);
        let own = DEFINITIONS.get(store, &self.object.id).unwrap_or_default().properties;
        merge_only::trusts_compactions(&switches, &own) && !self.scope.access().maintains()
    }
}

fn miscounted(snapshot: &SnapshotFacts, added: i128, deleted: i128) -> Halt {
    refuted(snapshot, &format!("it removes {deleted} rows and adds {added}"))
}

fn refuted(snapshot: &SnapshotFacts, evidence: &str) -> Halt {
    let message = format!(
        "Snapshot {} is a replace, which must keep all rows, but {evidence}. Nothing was changed. \
         To change rows, commit an overwrite",
        snapshot.id
    );
    Halt::Refused(Refusal::new(Reason::Argument, message))
}

/// Returns the rows in the `added` or `deleted` data files. Writers leave out counts that are zero.
fn stated_rows(snapshot: &SnapshotFacts, kind: &str) -> Option<i128> {
    let get = |name: &str| snapshot.summary.get(&format!("{kind}-{name}"));
    match get("records") {
        Some(rows) => rows.parse::<u64>().ok().map(i128::from),
        None => get("data-files").is_none_or(|files| files == "0").then_some(0),
    }
}

/// The counts of a manifest list.
struct ListedRows {
    /// The number of rows in live data files.
    rows: i128,
    /// True if the list has a manifest of delete files.
    has_deletes: bool,
}

impl ListedRows {
    /// Returns `None` if the list is unreadable, or lacks the count of a manifest of data files.
    fn read(files: &mut Files<'_>, list: &str, bytes_max: u64) -> Option<Self> {
        let file = files.get(list, bytes_max)?;
        let mut rows = Some(0);
        let mut has_deletes = false;
        let read = lists::read(&file, &mut files.budget, |entry| {
            if entry.is_data() {
                rows = rows.zip(entry.live_rows()).map(|(rows, more)| rows + i128::from(more));
            } else {
                has_deletes = true;
            }
            Ok(())
        });
        Some(Self { rows: read.ok().and(rows)?, has_deletes })
    }
}
