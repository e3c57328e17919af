//! Rebuilds an earlier change from its row of `quorate.changes`, so that the dry run of a commit
//! rule (`trial.rs`) can ask whether the rule would have refused it.
//!
//! A rule expects the full facts of a commit. The row has only an action, such as `append` or
//! `drop table`, and some details as JSON. So the result is an estimate: unknown snapshots get
//! stand-in ids, changed properties have no values, and the table has its present definition.
//!
//! A `Summary` is the description of a commit that rules judge. A *side* is the table before or
//! after a change. A `Move` is the change of one Iceberg branch or tag.

use quorate_guest::ReadStore;

use crate::format::metadata::evidence::{Evidence, Move};
use crate::format::metadata::{Effects, Need, PropertyChange, SnapshotSummary, Summary, json};
use crate::shared::changes::Change;
use crate::state::history;
use crate::state::model::{Kind, Object, Warehouse};
use crate::state::rules::{FullCase, Operation, Side};

/// The members of a row's details that show a change of the schema.
const COLUMNS: [&str; 4] =
    ["added-columns", "changed-columns", "dropped-columns", "renamed-columns"];
/// The maximum number of snapshots of one commit that `first_parent` walks through.
const STEPS_MAX: usize = 8;
/// The stand-in ids for an unknown snapshot before a change, and for one after it.
const OLD: Option<i64> = Some(-1);
const NEW: Option<i64> = Some(-2);

/// The known facts of an earlier change.
pub(super) struct PastChange {
    operation: Operation,
    summary: Option<Summary>,
    /// True if the table got a metadata file with another history, by a registration.
    is_replaced: bool,
    /// The table's present record, but with the snapshot that was current before the change.
    object: Object,
}

/// Rebuilds the change of a table or view from its row. Returns `None` if rules do not judge such a
/// change, or if the details cannot be parsed.
pub(super) fn of(store: &dyn ReadStore, change: &Change, object: &Object) -> Option<PastChange> {
    let details = json::Object::parse(&change.details).ok()?;
    let count = |name| details.get::<i64>(name).ok().flatten().map(i64::cast_unsigned);
    let snapshot = details.get::<i64>("snapshot-id").ok().flatten().map(|id| SnapshotSummary {
        id,
        parent_id: first_parent(store, object, id),
        operation: details.get("operation").ok().flatten().unwrap_or_default(),
        added_records: count("added-rows"),
        deleted_records: count("deleted-rows"),
        total_records: count("total-rows"),
        added_files: count("added-files"),
        ..SnapshotSummary::default()
    });

    let action = change.action.as_str();
    // The action of a commit with a snapshot is that snapshot's operation, such as `append`.
    let is_snapshot_action = snapshot.as_ref().is_some_and(|snapshot| snapshot.operation == action);
    let (operation, has_summary) = match action {
        "create table" | "create view" => (Operation::Create, true),
        "drop table" | "drop view" | "purge table" | "unregister table" => (Operation::Drop, false),
        "erase table" => (Operation::Erase, false),
        "rename" => (Operation::Rename, false),
        "recover" => (Operation::Recover, false),
        "alter" | "expire" | "rollback" | "replace" => (Operation::Commit, true),
        _ if is_snapshot_action => (Operation::Commit, true),
        _ => return None,
    };

    // The privileges that the change demanded: a rollback needs `UPDATE`.
    let needs = if action == "rollback" { vec![Need::Update] } else { Vec::new() };
    let id = |name| details.get::<i64>(name).ok().flatten();
    let current = id("current-id");
    // The snapshot that was current before the change.
    let previous = match &snapshot {
        _ if !has_summary => object.current,
        _ if operation == Operation::Create => None,
        _ if action == "rollback" => id("previous-id").or(OLD),
        Some(snapshot) if current == Some(snapshot.id) => snapshot.parent_id,
        _ => current,
    };

    let summary = has_summary.then(|| {
        let unvalued = |name| PropertyChange { name, value: None };
        let mut summary = Summary {
            current,
            added: snapshot.into_iter().collect(),
            // `Some` tells that the schema has changed. The columns themselves are unknown.
            columns: COLUMNS.iter().find_map(|name| details.raw(name)).map(|_| Vec::new()),
            dropped: names(&details, "dropped-columns").collect(),
            properties: names(&details, "changed-properties").map(unvalued).collect(),
            effects: Some(Effects { needs, ..Effects::default() }),
            ..Summary::default()
        };
        let has_moved = object.kind == Kind::Table && previous != current;
        let main = has_moved.then(|| Move::of_main(previous, current));
        let moves = Some(main.into_iter().chain(other_moves(&details)).collect());
        // `Evidence` has the further facts that only rules need.
        summary.carry(&Evidence { moves, ..Evidence::default() });
        summary
    });

    // The action `replace` stands both for a compaction and for a registration over a table. Only
    // the compaction has a snapshot with that operation.
    let is_replaced = action == "replace" && !is_snapshot_action && object.kind == Kind::Table;
    let operation = if is_replaced { Operation::Register } else { operation };
    let object = Object { current: previous, ..object.clone() };
    Some(PastChange { operation, summary, is_replaced, object })
}

/// Returns the names in a list of the details, or none if the list is missing.
fn names(details: &json::Object<'_>, member: &str) -> impl Iterator<Item = String> + use<> {
    details.get::<Vec<String>>(member).ok().flatten().into_iter().flatten()
}

/// Returns the snapshot on which the commit with the snapshot `id` was based. That is not always
/// the parent of `id`, because one overwrite can add several snapshots. So this walks up through
/// the parents that the same log entry has added. It stops at an append, because each append has a
/// row of its own.
fn first_parent(store: &dyn ReadStore, table: &Object, id: i64) -> Option<i64> {
    // `history.0` is the id under which the state lists the table's snapshots. `at` has the LSN of
    // a snapshot's commit.
    let find = |id| history::find(store, table.history.0, id);
    let same_commit = std::iter::successors(find(id), |child| {
        let parent = find(child.snapshot.parent_id?)?;
        (parent.at == child.at && parent.snapshot.operation != "append").then_some(parent)
    });
    same_commit.take(STEPS_MAX).last().map_or(OLD, |first| first.snapshot.parent_id)
}

/// Returns the moves of the branches and tags other than `main`. A row has only their names, so the
/// moves get stand-in ids.
fn other_moves(details: &json::Object<'_>) -> impl Iterator<Item = Move> {
    // The member of the details, whether it lists tags, and the snapshots before and after.
    let lists = [
        ("created-tags", true, None, NEW),
        ("created-branches", false, None, NEW),
        ("moved-refs", false, OLD, NEW),
        ("dropped-refs", false, OLD, None),
    ];
    lists.into_iter().flat_map(|(member, is_tag, from, to)| {
        names(details, member).map(move |name| Move { name, is_tag, from, to })
    })
}

impl PastChange {
    /// Returns the change with the present definition on both sides.
    pub fn case<'a>(
        &'a self,
        store: &'a dyn ReadStore,
        warehouse: &'a Warehouse,
        side: Side<'a>,
    ) -> FullCase<'a> {
        let case = FullCase::of(store, self.operation, (warehouse, &self.object), side);
        let is_new = matches!(self.operation, Operation::Create | Operation::Recover);
        let (summary, is_replaced) = (self.summary.as_ref(), self.is_replaced);
        FullCase { before: (!is_new).then_some(side), summary, is_replaced, ..case }
    }
}
