//! Plans a *replay*: the rebase that turns the appends of a branch into one append to the lake's
//! table. A table merge tries this if `main` has advanced on both sides.
//!
//! [`MergeDocuments::replay`] checks from the metadata that a replay is safe. The catalog then
//! writes the manifests and the list, and [`MergeDocuments::replayed`] makes the snapshot.
//!
//! The append has a new id. A writer that still works on the branch would take an old id for the
//! snapshot that the writer has read, and would commit a list without the rows of the lake.

use std::collections::{BTreeMap, BTreeSet};

use super::{MergeDocuments, MergeRoute, PICKED, STAGED, conflict, either};
use crate::metadata::append::{MERGED_FROM, add_totals, is_count, is_kept};
use crate::metadata::json::Output;
use crate::metadata::snapshot::{MAIN, NUMBER_MAX};
use crate::metadata::streaming::writer;
use crate::metadata::{Result, Snapshot, SnapshotFacts, Table};

/// The counts that are 0 in an append.
const REMOVALS: [&str; 4] =
    ["deleted-data-files", "deleted-records", "added-position-deletes", "added-equality-deletes"];

/// The appends of a branch.
pub struct Replay {
    /// Their snapshots.
    pub sources: BTreeSet<i64>,
    /// The rows that they add, if all summaries state that.
    pub rows: Option<u64>,
    /// The manifest lists of the lake, the base and the fork. An empty table has none.
    pub lists: [Option<String>; 3],
    /// The sequence number of the new snapshot.
    pub sequence: i64,
    /// The part of the new summary that the manifests do not tell.
    summary: BTreeMap<String, String>,
}

/// The facts about the files of a replay.
pub struct Added {
    /// The id of the new snapshot.
    pub id: i64,
    /// The location of its manifest list.
    pub list: String,
    pub files: i64,
    pub rows: i64,
    /// The number of row ids that the list assigns.
    pub row_ids: i64,
}

/// Returns whether a snapshot only adds files, or only rewrites manifests.
fn keeps_files(one: &SnapshotFacts) -> bool {
    let lacks = |name: &str| one.count(name).unwrap_or(0) == 0;
    REMOVALS.into_iter().all(lacks)
        && (one.operation() == "append" || one.operation() == "replace" && lacks("added-records"))
}

impl MergeDocuments<'_, '_> {
    /// Returns the appends of the branch. Fails for a summary key that the catalog does not know,
    /// unless `takes_marks` is set (`WITH APPENDS`). The last value of each such key then stays.
    ///
    /// # Errors
    /// Fails with the reason why no replay is possible.
    pub fn replay(&self, takes_marks: bool) -> Result<Replay> {
        let Self { lake, fork, .. } = *self;
        let Some(mut line) = self.line()?.filter(|line| line.iter().all(keeps_files)) else {
            return conflict("the branch has done more than to append");
        };
        line.retain(|snapshot| snapshot.operation() == "append");

        // A replay shares its data files with the fork's snapshots. If the lake had one of those
        // too, or the source of a cherry-pick, its expiry would delete files that the replay needs.
        let present = lake.snapshot_ids();
        let mut picked =
            line.iter().filter_map(|snapshot| snapshot.summary.get(PICKED)?.parse::<i64>().ok());
        if !self.taken(None)?.is_empty() || picked.any(|id| present.contains(&id)) {
            return conflict(
                "the branch has new snapshots that are tagged, staged or outside of main",
            );
        }

        if lake.format_version != fork.format_version {
            return conflict("the branch has another format version");
        }

        let sources = line.iter().map(|snapshot| snapshot.id).collect();
        self.check_writers(&sources, &self.since_base()?)?;

        // One summary stands for all appends. Their counts do not hold for it, so the sizes are
        // added up here, and `replayed` sets the other counts.
        let sum = |name| {
            line.iter().try_fold(0_u64, |sum, snapshot| sum.checked_add(snapshot.count(name)?))
        };
        let mut summary: BTreeMap<_, _> =
            line.iter().flat_map(|snapshot| snapshot.summary.clone()).collect();
        summary.retain(|key, _| !is_count(key) && ![MERGED_FROM, PICKED, STAGED].contains(&&**key));
        if let Some(key) = summary.keys().find(|key| !takes_marks && !is_kept(key)) {
            return conflict(format!(
                "an append has the summary key {key}, with which its writer may note its progress. \
                 If main does not have the same rows, merge WITH APPENDS"
            ));
        }
        let size = "added-files-size";
        summary.extend(sum(size).map(|bytes| (size.to_owned(), bytes.to_string())));

        let list = |table: &Table<'_>| match table.current_snapshot_id.map(|id| table.list_of(id)) {
            Some(None) => conflict("a snapshot is encrypted, or has no manifest list"),
            found => Ok(found.flatten()),
        };
        let lists = [list(lake)?, list(self.base)?, list(fork)?];
        let sequence = if lake.format_version > 1 { lake.last_sequence_number + 1 } else { 0 };
        Ok(Replay { sources, rows: sum("added-records"), lists, sequence, summary })
    }

    /// Returns the snapshots that `main` has got in the lake since the base, up to the first that
    /// has expired. Fails if `main` has provably left the base, on whose rows appends may depend.
    fn since_base(&self) -> Result<BTreeSet<i64>> {
        let Self { lake, base, .. } = *self;
        let line: Vec<_> = lake.ancestry(MAIN).filter(|id| *id >= 0).collect();
        let at = line.iter().position(|id| Some(*id) == base.current_snapshot_id);

        // The base is not among the known ancestors. That proves nothing if the chain merely ends
        // at an expired snapshot, unless the chain has reached a snapshot from before the base.
        if at.is_none() && base.current_snapshot_id.is_some() {
            let older: BTreeSet<_> = lake.lineage(base.current_snapshot_id).collect();
            let is_whole = line.last().is_none_or(|first| lake.snapshot_ids().contains(first));
            if is_whole || line.iter().any(|id| older.contains(id)) {
                return conflict("the table in main was rolled back, restored or replaced");
            }
        }

        Ok(line.into_iter().take(at.unwrap_or(usize::MAX)).collect())
    }

    /// Fails unless one snapshot can tell each streaming writer where the writer must go on. Such a
    /// writer looks up its progress in the summaries. `sources` are the appends of the branch, and
    /// `later` the snapshots that the lake has got since the base.
    fn check_writers(&self, sources: &BTreeSet<i64>, later: &BTreeSet<i64>) -> Result<()> {
        let writers = |table: &Table<'_>, ids: &BTreeSet<i64>| -> Result<BTreeSet<String>> {
            let snapshots = table.snapshots.iter().filter(|one| ids.contains(&one.id));
            snapshots.filter_map(|one| writer(&one.json).transpose()).collect()
        };

        let on_branch = writers(self.fork, sources)?;
        match on_branch.first() {
            Some(_) if on_branch.len() > 1 => {
                conflict("several streaming writers have used the branch")
            }
            Some(name) if writers(self.lake, later)?.contains(name) => {
                conflict(format!("the streaming writer {name} has written to both sides"))
            }
            _ => Ok(()),
        }
    }

    /// Returns the route with the new snapshot, once the manifests and the list are made.
    ///
    /// # Errors
    /// Fails if the table has used up its numbers.
    pub fn replayed(&self, replay: Replay, added: &Added) -> Result<MergeRoute> {
        let lake = self.lake;
        let Replay { mut summary, sequence, .. } = replay;
        if sequence.max(lake.next_row_id.saturating_add(added.row_ids)) > NUMBER_MAX {
            return conflict("the table has used up its sequence numbers or row ids");
        }

        let head = lake.snapshots.iter().find(|one| Some(one.id) == lake.current_snapshot_id);
        let before = head.map(Snapshot::facts).transpose()?.map(|head| head.summary);
        summary.insert("added-records".to_owned(), added.rows.to_string());
        summary.insert("added-data-files".to_owned(), added.files.to_string());
        add_totals(&mut summary, before.as_ref());

        let schema = either(self.each(|it| it.current_schema_id), "the columns")?;
        let has_row_ids = lake.format_version > 2;
        let mut out = Output::default();
        out.open('{');
        for (name, number) in [
            ("snapshot-id", Some(added.id)),
            ("parent-snapshot-id", lake.current_snapshot_id),
            ("sequence-number", (sequence > 0).then_some(sequence)),
            ("timestamp-ms", Some(self.now_ms)),
            ("schema-id", Some(schema.into())),
            ("first-row-id", has_row_ids.then_some(lake.next_row_id)),
            ("added-rows", has_row_ids.then_some(added.row_ids)),
        ] {
            if let Some(number) = number {
                out.field(name).number(number);
            }
        }
        out.field("manifest-list").string(&added.list);
        out.field("summary").map(&summary);
        out.close('}');
        Ok(MergeRoute::Replays(Snapshot { id: added.id, json: out.finish().into() }))
    }
}
