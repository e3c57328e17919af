//! The rule `rule.append-only=on`: a table loses no rows. Its files may be compacted, and its
//! snapshots may expire.
//!
//! A table can lose rows in three ways, which [`check`] tests in turn: it is dropped or replaced, a
//! new snapshot deletes rows, or a branch is moved to a snapshot that lacks rows.
//!
//! A *case* is the change as a rule sees it. Its `before` is `None` for a new table, its `after`
//! for a drop, and its `summary` if the metadata stays. A *history* is the table's list of
//! snapshots in the state, with the id `history.0`. `current` is the head of `main`.

use std::collections::BTreeMap;

use super::{FullCase, FullRule, RuleFunction, SwitchValues};
use crate::format::metadata::summary_extension::Deletes;
use crate::format::metadata::{Need, SnapshotSummary, Summary};
use crate::state::history;
use crate::state::history::notes::{NOTES, have_same_rows};
use crate::state::model::Kind;

/// The number of stored snapshots over which `main` can advance at once.
const ADVANCE_MAX: usize = 1000;

pub(super) const RULE: FullRule = FullRule {
    property: "rule.append-only",
    values: SwitchValues::One("on"),
    by_default: || false,
    is_guard: true,
    check: RuleFunction::Full(check),
};

fn check(case: &FullCase<'_>, _: &str) -> Result<(), String> {
    if case.object.kind != Kind::Table || case.before.is_none() {
        return Ok(());
    }
    if case.after.is_none() {
        return Err("the rows of the table must stay".to_owned());
    }

    let Some(summary) = case.summary else { return Ok(()) };
    if case.is_replaced {
        if case.object.current.is_some() {
            return Err("another history would replace the rows".to_owned());
        }
        return Ok(());
    }

    let deletes = BTreeMap::from_iter(summary.summary_extension().deletes);
    for snapshot in &summary.added {
        keeps_rows(snapshot, deletes.get(&snapshot.id).copied())?;
    }

    match case.object.current {
        // `main` stays where it is, so another branch jumps.
        old if old == summary.current && jumps(summary) => {
            Err("a branch cannot go back or to another line".to_owned())
        }
        Some(old) => descends(case, summary, old),
        None => Ok(()),
    }
}

/// Returns whether a branch moves to a snapshot that is not its new child.
pub(super) fn jumps(summary: &Summary) -> bool {
    // `needs` has the privileges that the commit's updates require. Such a move requires `UPDATE`.
    let updates = summary.effects.as_ref().is_some_and(|it| it.needs.contains(&Need::Update));
    // A snapshot that overwrites has the same need.
    let is_plain =
        |one: &SnapshotSummary| matches!(&*one.operation, "append" | "replace" | "delete");
    updates && summary.added.iter().all(is_plain)
}

/// Checks that a snapshot is an append without deletes, or a compaction.
fn keeps_rows(snapshot: &SnapshotSummary, deletes: Option<Deletes>) -> Result<(), String> {
    let SnapshotSummary { id, operation, deleted_records, .. } = snapshot;
    let by_files = deletes.map_or(0, |it| it.added_positions.saturating_add(it.added_equalities));
    match (operation.as_str(), deleted_records.unwrap_or(0).saturating_add(by_files)) {
        ("append", 0) | ("replace", _) => Ok(()),
        ("append", rows) => Err(format!("snapshot {id} deletes {rows} rows")),
        _ => Err(format!("snapshot {id} has the operation {operation}, and may remove rows")),
    }
}

/// Checks that the new snapshot of `main` has all rows of the `old` one.
fn descends(case: &FullCase<'_>, summary: &Summary, old: i64) -> Result<(), String> {
    let added: BTreeMap<_, _> = summary.added.iter().map(|one| (one.id, one.parent_id)).collect();

    // Walk back from the new head until the old one is found.
    let mut at = summary.current;
    for _ in 0..=added.len() + ADVANCE_MAX {
        let Some(id) = at else { break };
        if id == old {
            return Ok(());
        }
        at = match added.get(&id) {
            Some(parent) => *parent,
            // If `main` was compacted after a catalog branch began, the snapshots that the branch's
            // merge adds descend from the snapshot before that compaction, which has the same rows.
            None if at != summary.current
                && !jumps(summary)
                && have_same_rows(case.store, case.object.history.0, at, Some(old)) =>
            {
                return Ok(());
            }
            // A stored snapshot may be older than the rule, so it is checked here.
            None => {
                let Some(found) = history::find(case.store, case.object.history.0, id) else {
                    break;
                };
                // The note of a snapshot has the counts of deletes that its writer has stated.
                let note = NOTES.get(case.store, &(case.object.history.0, id));
                keeps_rows(&found.snapshot, note.map(|note| note.deleted.stated))?;
                found.snapshot.parent_id
            }
        };
    }
    Err(format!("main must stay at snapshot {old}, or advance from it"))
}
