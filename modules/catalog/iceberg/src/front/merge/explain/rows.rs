//! Formats the rows of `EXPLAIN MERGE BRANCH`, with the [`columns`] below.
//!
//! `explain.rs` tries the steps of a merge and passes their [`StepFindings`]. There are three kinds
//! of rows: for an object that the branch has changed, for a refusal of the whole merge, and for an
//! object that only the main catalog has changed. An object has up to three versions: `base` when
//! the branch began, `lake` in the main catalog now, and `fork` on the branch now.
//!
//! `Placed` is the record of an object with the levels of its namespace. `self.fork` is the store
//! of the branch, and `self.fork.past` the main catalog when the branch began. A *definition* is
//! the state's summary of an object's columns and properties.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Column, ReadStore, Value};
use quorate_sql::ObjectPrivilege;

use crate::format::metadata::columns::differences;
use crate::format::metadata::properties::{is_guard, may_delete_files};
use crate::format::names::dotted;
use crate::format::rows::short;
use crate::prepare::table_merge::Renamed;
use crate::shared::grants::Access;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;
use crate::shared::sql::table_rows::number;
use crate::state::access_of;
use crate::state::branches::{Branch, Branched};
use crate::state::history::rows::TableTotals;
use crate::state::keys::DEFINITIONS;
use crate::state::merge::keys::OpenKeys;
use crate::state::merge::plan::{ChangedObject, MergeStep, MergeSubject, is_only_maintained};
use crate::state::model::Properties;
use crate::state::publication::lease::Covers;
use crate::state::removal;
use crate::state::restore::model::{Reach, Restore};
use crate::state::restore::plan::parts::{Cursor, RestorePass};
use crate::state::restore::plan::{self, Placed};

/// The maximum number of columns or properties that a row names for each kind of change.
const NAMES_MAX: usize = 20;

/// The results of trying the steps of one object.
#[derive(Default)]
pub struct StepFindings {
    /// The reason why the two sides cannot be merged.
    pub conflict: Option<String>,
    /// True if all steps were tried, so that privileges and rules have given their verdict.
    pub is_judged: bool,
    /// The reason for which a privilege, a rule or a limit refuses the change.
    pub refusal: Option<String>,
    /// The warnings of rules.
    pub warnings: Vec<String>,
    /// The warnings of the merge itself.
    pub notes: Vec<String>,
    /// The note on credentials of the branch that outlast the merge.
    pub keys: Option<OpenKeys>,
    /// True if the merge changes the object in the main catalog.
    pub has_edits: bool,
    /// The names of the parts of the metadata that change.
    pub parts: Vec<&'static str>,
    pub renamed: Vec<Renamed>,
}

/// Makes the rows for one branch and one caller.
pub struct ExplainedRows<'a> {
    access: &'a Access<'a>,
    branch: &'a Branch,
    fork: Branched<'a>,
}

/// Returns the columns of the answer.
pub fn columns() -> Vec<Column> {
    let names = [
        "Database",
        "Name",
        "Kind",
        "Change",
        "RowsInLake",
        "RowsOnBranch",
        "Conflict",
        "Rules",
        "Details",
        "Finding",
        "Note",
        "Version",
    ];
    Columns::new(names).integers(&["RowsInLake", "RowsOnBranch"]).0
}

/// Describes how `new` differs from `old`, as in `sets a, b` and `removes c`.
fn changes(old: &Properties, new: &Properties) -> Vec<String> {
    let set = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
    let removed = old.keys().filter(|name| !new.contains_key(*name));
    let set = listed(set.map(|(name, _)| name.as_str())).map(|names| format!("sets {names}"));
    let removed = listed(removed.map(String::as_str)).map(|names| format!("removes {names}"));
    set.into_iter().chain(removed).collect()
}

/// Joins up to `NAMES_MAX` names and counts the rest, as in `a, b, 3 more`. Returns `None` if there
/// are no names.
fn listed<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<String> {
    let mut shown = Vec::from_iter(names.by_ref().take(NAMES_MAX).map(short));
    let more = names.count();
    if more > 0 {
        shown.push(format!("{more} more"));
    }
    (!shown.is_empty()).then(|| shown.join(", "))
}

impl StepFindings {
    /// Returns the cell of the column `Finding`: the gravest kind of finding for this object.
    fn kind(&self) -> Option<&'static str> {
        // `are_own` says that only the caller and administrators can hold these credentials.
        let others_have_keys = self.keys.as_ref().is_some_and(|keys| !keys.are_own);
        let kinds = [
            ("conflict", self.conflict.is_some()),
            ("refusal", self.refusal.is_some()),
            ("unchecked", !self.is_judged),
            ("warning", !self.warnings.is_empty() || !self.notes.is_empty() || others_have_keys),
            ("remark", self.keys.is_some()),
        ];
        kinds.into_iter().find(|(_, holds)| *holds).map(|(kind, _)| kind)
    }

    /// Returns the cell of the column `Rules`.
    fn verdict(&self) -> Option<String> {
        match &self.refusal {
            Some(why) => Some(format!("refused: {why}")),
            None if !self.is_judged || self.conflict.is_some() => None,
            None if self.warnings.is_empty() => Some("passed".to_owned()),
            None => Some(format!("warning: {}", self.warnings.join("; "))),
        }
    }
}

impl<'a> ExplainedRows<'a> {
    pub fn new(access: &'a Access<'a>, branch: &'a Branch) -> Self {
        Self {
            access,
            branch,
            fork: Branched::new(access.store, branch).for_caller(access.context),
        }
    }

    /// Returns the row for a refusal of the merge as a whole.
    pub fn of_branch(&self, why: &str) -> Row {
        let found = StepFindings { refusal: Some(why.to_owned()), ..StepFindings::default() };
        let mut row = Vec::from(["", &self.branch.name, "branch", "merge"].map(Value::from));
        // `RowsInLake`, `RowsOnBranch`, `Conflict`, `Rules` and `Details`.
        row.extend([None, None, None, found.verdict(), Some(String::new())].map(Value::from));
        row.extend(self.ending(Some(&found)));
        row
    }

    /// Returns the cells `Finding`, `Note` and `Version`. A change of the lake alone has no
    /// findings.
    fn ending(&self, found: Option<&StepFindings>) -> [Value; 3] {
        let keys = found.and_then(|it| Some(&it.keys.as_ref()?.text));
        let notes: Vec<_> =
            found.into_iter().flat_map(|it| &it.notes).chain(keys).cloned().collect();
        let kind = found.and_then(StepFindings::kind).map(str::to_owned);
        let note = (!notes.is_empty()).then(|| notes.join("; "));
        [kind, note, Some(self.branch.state().to_string())].map(Value::from)
    }

    /// Returns the row for the last step of an object, unless the object stays as it is.
    pub fn of_step(&self, step: &MergeStep, found: &StepFindings) -> Option<Row> {
        if found.is_judged
            && !found.has_edits
            && found.conflict.is_none()
            && found.refusal.is_none()
        {
            return None;
        }

        let database = match &step.subject {
            MergeSubject::Object(item) => return Some(self.of_item(item, found)),
            MergeSubject::Database(database) => database,
        };
        // `now` is the database in the main catalog, and `wanted` the properties that it gets.
        let (change, details) = match (&database.now, &database.wanted) {
            (None, _) => ("create", ""),
            (_, None) => ("drop", ""),
            _ => ("change", "properties"),
        };
        let sides = database.now.as_ref().zip(database.wanted.as_ref());
        let names = sides.into_iter().flat_map(|(now, wanted)| changes(&now.properties, wanted));
        let details = Vec::from_iter([details.to_owned()].into_iter().chain(names)).join("; ");

        let mut row = vec![step.name().into(), Value::Null, "database".into(), change.into()];
        row.extend([None, None, found.conflict.clone(), found.verdict()].map(Value::from));
        row.push(details.into());
        row.extend(self.ending(Some(found)));
        Some(row)
    }

    /// Returns the row for a table or view that the branch has changed.
    fn of_item(&self, item: &ChangedObject, found: &StepFindings) -> Row {
        // `replaces` says that the branch has dropped another object that has this name in the main
        // catalog (the `predecessor`). `arrives` says that the object gets a name which it does not
        // have in the main catalog, because it is new or renamed.
        let change = match (&item.base, &item.fork) {
            (None, _) if item.replaces => "replace",
            (None, _) => "create",
            (_, None) => "drop",
            _ if item.arrives => "rename",
            _ => "change",
        };

        let mut details = Vec::new();
        if !found.parts.is_empty() {
            details.push(found.parts.join(", "));
        }
        if let Some((base, lake)) = item.base.as_ref().zip(item.lake.as_ref()) {
            if item.arrives {
                details.push(format!("is {} in main", lake.name()));
            }
            details.extend(self.in_lake(base, lake));
        }

        // A new object is compared with the one that it replaces.
        let replaced = if item.replaces { item.predecessor.as_ref() } else { None };
        let lake = item.lake.as_ref().or(replaced);
        details.extend(self.definition(item, lake, found));
        if let Some(dropped) = lake
            && (item.fork.is_none() || item.replaces)
            && self.is_purged(dropped.object.id)
        {
            details
                .push(format!("purges the {}files", if item.replaces { "earlier " } else { "" }));
        }
        self.row((item.placed(), change), [lake, item.fork.as_ref()], found, details)
    }

    /// Names the columns and properties that the branch has changed. Guards, such as `gc.enabled`
    /// or `rule.*`, are left out, because a merge does not change them.
    fn definition(
        &self,
        item: &ChangedObject,
        lake: Option<&Placed>,
        found: &StepFindings,
    ) -> Vec<String> {
        let is_changed = item.replaces || !found.parts.is_empty() || !found.is_judged;
        if !is_changed {
            return Vec::new();
        }
        let Some((old, new)) = lake.zip(item.fork.as_ref()) else { return Vec::new() };

        let definition_in = |store: &dyn ReadStore, at: &Placed| {
            let mut definition = DEFINITIONS.get(store, &at.object.id).unwrap_or_default();
            // A *guard* is a property that says what may be changed or deleted, or where files go.
            definition.properties.retain(|name, _| !is_guard(name));
            definition
        };
        let mut old = definition_in(&self.fork.past, old);
        let new = definition_in(&self.fork, new);

        // Give the old columns their new names, so that a rename is not shown as a drop and an
        // addition.
        let new_names = BTreeMap::from_iter(found.renamed.iter().map(|it| (&it.from, &it.to)));
        // Suppose that the branch drops the column `a` and renames `b` to `a`. A comparison by
        // names would miss the drop, so such `displaced` columns are taken out first and listed as
        // dropped.
        let taken = BTreeSet::from_iter(new_names.values().copied());
        let displaced = old
            .columns
            .extract_if(.., |it| taken.contains(&it.name) && !new_names.contains_key(&it.name));
        let displaced = Vec::from_iter(displaced);
        for column in &mut old.columns {
            if let Some(name) = new_names.get(&column.name) {
                column.name.clone_from(name);
            }
        }

        let renamed =
            Vec::from_iter(found.renamed.iter().map(|it| format!("{} to {}", it.from, it.to)));
        let [added, mut dropped, redefined] = differences(&old.columns, &new.columns);
        dropped.extend(displaced.iter().map(|it| &*it.name));
        let kinds = [
            ("adds", added),
            ("drops", dropped),
            ("redefines", redefined),
            ("renames", renamed.iter().map(String::as_str).collect()),
        ];
        let columns = kinds.into_iter().filter_map(|(what, names)| {
            let noun = if names.len() == 1 { "column" } else { "columns" };
            Some(format!("{what} {noun} {}", listed(names.into_iter())?))
        });

        let has_properties =
            item.replaces || found.parts.contains(&"properties") || !found.is_judged;
        let properties =
            if has_properties { changes(&old.properties, &new.properties) } else { Vec::new() };
        columns.chain(properties).collect()
    }

    /// Returns whether the merge would delete the files of a table: the branch has dropped the
    /// table with a purge, and the table's `gc.enabled` in the lake allows the deletion.
    fn is_purged(&self, id: u64) -> bool {
        removal::dropped(&self.fork, id).is_some_and(|(_, dropped)| dropped.purge)
            && DEFINITIONS
                .get(self.access.store, &id)
                .is_some_and(|it| may_delete_files(&it.properties))
    }

    /// Says how the lake has changed an object since the base, apart from maintenance.
    fn in_lake(&self, base: &Placed, lake: &Placed) -> Vec<String> {
        // `is_at` compares the full names.
        let renamed = (!lake.is_at(base)).then(|| format!("renamed from {} in main", base.name()));
        let is_same = is_only_maintained(&self.fork.past, &base.object, &lake.object);
        renamed.into_iter().chain((!is_same).then(|| "changed in main".to_owned())).collect()
    }

    /// Adds rows for tables and views that only the lake has changed. Returns the next cursor.
    pub fn of_lake(&self, from: Cursor, size: usize, rows: &mut Vec<Row>) -> Option<Cursor> {
        // To find what the lake has changed since the branch began, this plans a restore of the
        // lake to that time, and never runs it. An empty `Reach::Below` stands for the whole
        // catalog.
        let (&Branch { warehouse, at, .. }, reach) = (self.branch, Reach::Below(Vec::new()));
        let user = self.access.context.caller.id;
        let back = Restore { warehouse, reach, at, user, repeats: 0, reviewed: None };
        let (mut plan, next) = plan::Plan::part(self.access.store, &back, Covers::All, from, size);
        // `hide` removes the objects that the caller may not see. In each item, `then` is the
        // object when the branch began, and `now` is the object in the lake today.
        plan.hide(self.access);

        for plan::Item { now, is_dropped, then, .. } in &plan.items {
            let fork = Placed::live(&self.fork, warehouse, now.object.id);
            let details = match (then, &fork) {
                (None, _) => vec!["created in main".to_owned()],
                (Some(base), Some(fork))
                    if fork.is_at(base) && !self.branch.has_written(&fork.object) =>
                {
                    match is_dropped {
                        true => vec!["dropped in main".to_owned()],
                        false => self.in_lake(base, now),
                    }
                }
                _ => continue,
            };
            if !details.is_empty() {
                let lake = if *is_dropped { None } else { Some(now) };
                let sides = [lake, fork.as_ref()];
                rows.push(self.row((now, "none"), sides, &StepFindings::default(), details));
            }
        }
        // Only this first pass of the plan, which lists the tables and views, is needed.
        (next.pass == RestorePass::Survey).then_some(next)
    }

    /// Puts the cells for a table or view together.
    fn row(
        &self,
        (Placed { object, levels }, change): (&Placed, &str),
        [lake, fork]: [Option<&Placed>; 2],
        found: &StepFindings,
        mut details: Vec<String>,
    ) -> Row {
        let totals = [self.totals(self.access.store, lake), self.totals(&self.fork, fork)];
        if totals.iter().any(|one| one.is_exact == Some(false)) {
            details.push("row counts are estimates".to_owned());
        }

        let names =
            [&dotted(levels, None), &object.name, object.kind.name(), change].map(Value::from);
        let texts = [found.conflict.clone(), found.verdict(), Some(details.join("; "))];
        let counts = totals.map(|one| number(one.rows));
        let ending = self.ending(if change == "none" { None } else { Some(found) });
        names.into_iter().chain(counts).chain(texts.map(Value::from)).chain(ending).collect()
    }

    /// Returns the row count of a table, which only a caller with `SELECT` may learn.
    fn totals(&self, store: &dyn ReadStore, at: Option<&Placed>) -> TableTotals {
        let access = access_of(self.access.context, store);
        let readable = at.map(|at| &at.object).filter(|object| {
            access.may(ObjectPrivilege::Select, object.securable(self.branch.warehouse))
        });
        readable.map(|object| TableTotals::of(store, object)).unwrap_or_default()
    }
}
