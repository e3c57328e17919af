//! Writes the members of a change about snapshots, branches, tags and rows.
//!
//! These are `snapshots`, `totals`, `lost-rows` and `refs` in the [JSON for rules](super). All
//! numbers come from the summaries of snapshots, because `apply` reads no files. A *head* is the
//! newest snapshot of a branch. Arrays of two have the values before and after the change.
//!
//! A *case* is the change as a rule sees it. A *history* is the table's list of snapshots in the
//! state, with the id `history.0`, and a replaced table gets another one. `Deleted` counts the rows
//! that a snapshot's delete files hide, and `NOTES` stores it. `Evidence` has further facts that
//! the command carries, and a `Move` is the change of one branch or tag.

use std::collections::BTreeMap;

use quorate_guest::ReadStore;

use super::{FullCase, count};
use crate::format::metadata::evidence::{Evidence, Move, SNAPSHOTS_MAX};
use crate::format::metadata::json::Output;
use crate::format::metadata::{SnapshotSummary, Summary};
use crate::state::history;
use crate::state::history::notes::{NOTES, have_same_rows};
use crate::state::history::rows::{self, Deleted, NewCounts};
use crate::state::model::{Kind, Object};

/// The names of the totals of a branch.
const TOTALS: [&str; 5] = ["rows", "files", "bytes", "position-deletes", "equality-deletes"];
/// The keys of a summary that only the catalog sets.
const COUNTED: [&str; 2] = ["deleted-rows", "total-rows"];

/// The values of [`TOTALS`].
pub(crate) type TotalValues = [Option<u64>; 5];

/// The snapshots of a change, and those before it.
pub struct Data<'a> {
    case: &'a FullCase<'a>,
    summary: &'a Summary,
    counts: NewCounts,
    added: BTreeMap<i64, &'a SnapshotSummary>,
    /// The snapshots of `main` before and after the change.
    heads: [Option<i64>; 2],
}

impl<'a> Data<'a> {
    pub fn of(case: &'a FullCase<'a>, summary: &'a Summary) -> Self {
        let table = case.object;
        let counts = rows::of_commit(case.store, (!case.is_replaced).then_some(table), summary);
        let added = summary.added.iter().map(|one| (one.id, one)).collect();
        let after = case.summary.map_or(table.current, |summary| summary.current);
        let heads = [case.before.and(table.current), case.after.and(after)];
        let heads = if table.kind == Kind::Table { heads } else { [None; 2] };
        Self { case, summary, counts, added, heads }
    }

    /// Writes the added snapshots. Returns the number of bytes that release 0.2.3 did not write.
    pub fn write_snapshots(&self, out: &mut Output, evidence: &Evidence) -> usize {
        let omitted = self.summary.added.len().saturating_sub(SNAPSHOTS_MAX);
        let mut further = 0;
        out.field("snapshots").open('[');
        for snapshot in &self.summary.added[omitted..] {
            out.open('{');
            out.field("operation").string(&snapshot.operation);
            out.field("summary").open('{');
            let numbers = numbers(snapshot, self.deleted(snapshot.id));
            numbers.iter().for_each(|(key, number)| out.field(key).string(&number.to_string()));

            // The writer's other keys follow. They cannot replace the catalog's own counts.
            let from = out.len();
            for (key, value) in evidence.summaries.get(&snapshot.id).into_iter().flatten() {
                if !COUNTED.contains(&key.as_str()) && numbers.iter().all(|(own, _)| own != key) {
                    out.field(key).string(value);
                }
            }
            out.close('}');
            id(out.field("id"), Some(snapshot.id));
            id(out.field("parent"), snapshot.parent_id);
            further += out.len() - from;
            out.close('}');
        }
        out.close(']');
        count(out.field("omitted-snapshots"), omitted as u64);
        further
    }

    /// Writes the branches and tags that change, and the numbers of rows.
    pub fn write_effects(
        &self,
        out: &mut Output,
        moves: Option<&[Move]>,
        known: Option<[TotalValues; 2]>,
    ) {
        let totals = known.unwrap_or_else(|| self.totals(self.heads));
        out.field("totals").open('{');
        for (side, totals) in ["before", "after"].into_iter().zip(totals) {
            out.field(side).open('{');
            for (name, total) in TOTALS.into_iter().zip(totals) {
                optional(out.field(name), total);
            }
            out.close('}');
        }
        out.close('}');

        count(out.field("lost-rows"), self.lost_rows(totals.map(|[rows, ..]| rows)));
        count(out.field("removed-snapshots"), self.summary.removed.len() as u64);

        let Some(moves) = moves else { return };
        out.field("refs").objects(moves, |out, &Move { ref name, is_tag, from, to }| {
            out.field("name").string(name);
            out.field("type").string(if is_tag { "tag" } else { "branch" });
            out.field("action").string(match (from, to) {
                (None, _) => "create",
                (_, None) => "drop",
                _ if from == to => "alter",
                _ if !is_tag && self.advance([from, to]).is_some() => "advance",
                _ => "move",
            });
            id(out.field("from"), from);
            id(out.field("to"), to);
            let [[before, ..], [after, ..]] =
                if [from, to] == self.heads { totals } else { self.totals([from, to]) };
            optional(out.field("rows-before"), before);
            optional(out.field("rows-after"), after);
        });
    }

    /// Returns the greater loss: that of all new snapshots, or that of `main`.
    fn lost_rows(&self, [before, after]: [Option<u64>; 2]) -> u64 {
        if self.case.before.is_none() || self.case.after.is_none() {
            return 0;
        }
        let of_main = match self.advance(self.heads) {
            // The totals also fall if a compaction applies earlier equality deletes.
            Some(steps) => self.lost_by(steps),
            // Without the earlier total, the loss may have any size, so no limit must let it pass.
            None => before.map_or(u64::MAX, |before| before.saturating_sub(after.unwrap_or(0))),
        };
        // The snapshots of another history have deleted no rows of this one.
        of_main.max(if self.case.is_replaced { 0 } else { self.lost_by(&self.summary.added) })
    }

    /// Returns the rows that snapshots delete, less those that they add.
    fn lost_by<'s>(&self, snapshots: impl IntoIterator<Item = &'s SnapshotSummary>) -> u64 {
        let (mut gone, mut new) = (0_u64, 0_u64);
        for snapshot in snapshots.into_iter().filter(|snapshot| snapshot.operation != "replace") {
            let deleted = self.deleted(snapshot.id);
            gone = gone.saturating_add(deleted.deleted_rows(snapshot).unwrap_or(0));
            gone = gone.saturating_add(deleted.stated.added_equalities);
            new = new.saturating_add(snapshot.added_records.unwrap_or(0));
        }
        gone.saturating_sub(new)
    }

    /// Returns the new snapshots between two heads, if new snapshots alone connect them.
    fn advance(&self, [from, mut at]: [Option<i64>; 2]) -> Option<Vec<&SnapshotSummary>> {
        let mut steps = Vec::new();
        while at != from && steps.len() < SNAPSHOTS_MAX {
            let Some(&snapshot) = self.added.get(&at?) else { break };
            steps.push(snapshot);
            at = snapshot.parent_id;
        }

        // If `main` was compacted after a catalog branch began, the snapshots that the branch's
        // merge adds descend from the snapshot before that compaction, which has the same rows.
        let (store, history) = (self.case.store, self.case.object.history.0);
        let meets = at == from || !steps.is_empty() && have_same_rows(store, history, at, from);
        (meets && !self.case.is_replaced).then_some(steps)
    }

    fn deleted(&self, id: i64) -> Deleted {
        self.counts.get(&id).copied().unwrap_or_default()
    }

    /// Returns the [`TOTALS`] at a snapshot before the change, and at one after it.
    fn totals(&self, [from, to]: [Option<i64>; 2]) -> [TotalValues; 2] {
        let (store, history) = (self.case.store, self.case.object.history.0);
        let stored = |id: i64| {
            let counted = if self.case.is_replaced { None } else { self.counts.get(&id).copied() };
            let deleted = counted.or_else(|| Some(NOTES.get(store, &(history, id))?.deleted));
            Some(totals(&history::find(store, history, id)?.snapshot, deleted.unwrap_or_default()))
        };
        let added = |id: i64| Some(totals(self.added.get(&id)?, self.deleted(id)));

        // A side without a snapshot is empty. A snapshot that is not found has unknown totals.
        [from.map(stored), to.map(|id| added(id).or_else(|| stored(id)))]
            .map(|found| found.map_or([Some(0); 5], Option::unwrap_or_default))
    }
}

/// Returns the totals of a table at its current snapshot.
pub(crate) fn totals_of(store: &dyn ReadStore, table: &Object) -> TotalValues {
    let Some(id) = table.current else { return [Some(0); 5] };
    let deleted = NOTES.get(store, &(table.history.0, id)).unwrap_or_default().deleted;
    let found = history::find(store, table.history.0, id);
    found.map(|commit| totals(&commit.snapshot, deleted)).unwrap_or_default()
}

fn totals(snapshot: &SnapshotSummary, deleted: Deleted) -> TotalValues {
    let (rows, stated) = (deleted.total_rows(snapshot), deleted.stated);
    [rows, snapshot.total_files, snapshot.total_bytes, stated.positions, stated.equalities]
}

/// Returns the counts of a summary that the catalog keeps.
fn numbers(snapshot: &SnapshotSummary, deleted: Deleted) -> Vec<(&'static str, u64)> {
    let of_data = [
        ("added-records", snapshot.added_records),
        ("deleted-records", snapshot.deleted_records),
        ("total-records", snapshot.total_records),
        ("added-data-files", snapshot.added_files),
        ("deleted-data-files", snapshot.deleted_files),
        ("total-data-files", snapshot.total_files),
        ("total-files-size", snapshot.total_bytes),
    ];
    let of_deletes = (deleted != Deleted::default()).then_some([
        ("added-position-deletes", Some(deleted.stated.added_positions)),
        ("removed-position-deletes", Some(deleted.stated.removed_positions)),
        ("total-position-deletes", deleted.stated.positions),
        ("added-equality-deletes", Some(deleted.stated.added_equalities)),
        ("total-equality-deletes", deleted.stated.equalities),
        ("deleted-rows", deleted.deleted_rows(snapshot).or(Some(0))),
        ("total-rows", deleted.total_rows(snapshot)),
    ]);
    let all = of_data.into_iter().chain(of_deletes.into_iter().flatten());
    all.filter_map(|(key, number)| Some((key, number?))).collect()
}

/// Writes an id as text, because JavaScript would round the number.
fn id(out: &mut Output, id: Option<i64>) {
    match id {
        Some(id) => out.string(&id.to_string()),
        None => out.raw("null"),
    }
}

fn optional(out: &mut Output, number: Option<u64>) {
    match number {
        Some(number) => count(out, number),
        None => out.raw("null"),
    }
}
