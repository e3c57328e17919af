//! Makes a change for a rule from a row of `quorate.changes`, which has only a part of it.

use quorate_guest::ReadStore;

use crate::iceberg::format::metadata::{Effects, Need, SnapshotSummary, Summary, json};
use crate::iceberg::state::model::{Kind, Object, Warehouse};
use crate::iceberg::state::rules::{FullCase, Operation, Side};
use crate::shared::changes::Change;

/// The known facts of an earlier change.
pub(super) struct Past {
    operation: Operation,
    summary: Option<Summary>,
    is_replaced: bool,
}

/// Reads a row about a table or view. Returns `None` if it tells of no change that rules judge.
pub(super) fn of(change: &Change, object: &Object) -> Option<Past> {
    let details = json::Object::parse(&change.details).ok()?;
    let count = |name| details.get::<i64>(name).ok().flatten().map(i64::cast_unsigned);
    let snapshot = details.get::<i64>("snapshot-id").ok().flatten().map(|id| SnapshotSummary {
        id,
        operation: details.get("operation").ok().flatten().unwrap_or_default(),
        added_records: count("added-rows"),
        deleted_records: count("deleted-rows"),
        total_records: count("total-rows"),
        added_files: count("added-files"),
        ..SnapshotSummary::default()
    });
    let action = change.action.as_str();
    let is_named = snapshot.as_ref().is_some_and(|snapshot| snapshot.operation == action);
    let (operation, has_summary) = match action {
        "create table" | "create view" => (Operation::Create, true),
        "drop table" | "drop view" | "purge table" => (Operation::Drop, false),
        "erase table" => (Operation::Erase, false),
        "rename" => (Operation::Rename, false),
        "recover" => (Operation::Recover, false),
        "alter" | "expire" | "rollback" | "replace" => (Operation::Commit, true),
        _ if is_named => (Operation::Commit, true),
        _ => return None,
    };
    let needs = if action == "rollback" { vec![Need::Update] } else { Vec::new() };
    let summary = has_summary.then(|| Summary {
        current: object.current,
        added: snapshot.into_iter().collect(),
        dropped: details.get("dropped-columns").ok().flatten().unwrap_or_default(),
        effects: Some(Effects { needs, ..Effects::default() }),
        ..Summary::default()
    });
    // A registration over a table has the same action as a merge of its files.
    let is_replaced = action == "replace" && !is_named && object.kind == Kind::Table;
    let operation = if is_replaced { Operation::Register } else { operation };
    Some(Past { operation, summary, is_replaced })
}

impl Past {
    /// Returns the change with the present definition on both sides.
    pub fn case<'a>(
        &'a self,
        store: &'a dyn ReadStore,
        subject: (&'a Warehouse, &'a Object),
        side: Side<'a>,
    ) -> FullCase<'a> {
        let case = FullCase::of(store, self.operation, subject, side);
        let is_new = matches!(self.operation, Operation::Create | Operation::Recover);
        let (summary, is_replaced) = (self.summary.as_ref(), self.is_replaced);
        FullCase { before: (!is_new).then_some(side), summary, is_replaced, ..case }
    }
}
