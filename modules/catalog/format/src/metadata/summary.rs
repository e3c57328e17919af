//! Describes a change of a table or view in a few hundred bytes, for the log and the state. The
//! document itself is never logged.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Codec as _, versioned};

use super::columns::{self, Column, Extent};
use super::effects::Effects;
use super::error::Result;
use super::facts::Fact;
use super::properties::{CONDITION_CHARS_MAX, ROW_CONDITION, is_essential, is_setting};
use super::schema::{Index, Schema};
use super::snapshot::Snapshot;
use super::table::{Table, find};
use super::view::View;
use crate::names::is_snake_case;

mod format;

/// The number of added snapshots that a summary describes: the newest ones. Only a table that comes
/// from another catalog can have more.
const SNAPSHOTS_MAX: usize = 10_000;
/// The same beside a long list of columns, which needs much of the fuel of `apply`.
const SNAPSHOTS_WIDE_MAX: usize = 1000;
/// The size of a summary, in bytes, above which it leaves out more of them, but not the newest.
const BYTES_MAX: usize = 800_000;
/// The number of changed properties that a summary names.
const PROPERTIES_MAX: usize = 1000;
/// The length of a name or value in a summary, in characters. The rest is left out.
pub const TEXT_MAX: usize = 256;
/// The length of the names and values of these properties together, in bytes. Those that the state
/// needs do not count.
const PROPERTIES_BYTES_MAX: usize = 200_000;
/// The number of dropped, of renamed and of irregular names in a summary.
pub const NAMES_MAX: usize = 100;

/// A change of a table or view, in comparison with its previous document.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Summary {
    /// The kind of change: `create`, the operation of all new snapshots together (`append`,
    /// `overwrite`, `delete` or `replace`), `rollback`, `expire`, or `alter` for everything else.
    pub operation: String,
    /// The version of the format.
    pub format_version: u64,
    /// The current snapshot of a table, or the current version of a view.
    pub current: Option<i64>,
    /// The snapshots that were added, the oldest first. A very long list lacks its beginning.
    pub added: Vec<SnapshotSummary>,
    /// The ids of the snapshots that were removed.
    pub removed: Vec<i64>,
    /// The columns, if the schema changed.
    pub columns: Option<Vec<Column>>,
    /// The part of the schema that these columns have.
    pub extent: Extent,
    /// The full names of columns and nested fields that no longer exist. At most 100.
    pub dropped: Vec<String>,
    /// The old and new full names of columns and nested fields. At most 100.
    pub renamed: Vec<(String, String)>,
    /// The properties that were set or removed, sorted by name. At most 1000.
    pub properties: Vec<PropertyChange>,
    /// The partition spec, which only the catalog 1.0.0 has logged.
    pub partition: Option<String>,
    /// The sort order, which only the catalog 1.0.0 has logged. Such a summary has no effects.
    pub sort: Option<String>,
    /// The dialects in which a view has its query. Empty for tables.
    pub dialects: Vec<String>,
    /// The facts on which `apply` decides. Commands of the catalog 1.0.0 have none.
    pub effects: Option<Effects>,
    /// Further facts, the last added one first. Commands of release 0.2.3 and earlier have none.
    pub facts: Option<Vec<Fact>>,
}

/// A snapshot. Counts are missing if the client did not give them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SnapshotSummary {
    /// The id.
    pub id: i64,
    /// The snapshot on which this one is based.
    pub parent_id: Option<i64>,
    /// The position in the order of changes; 0 in format version 1.
    pub sequence_number: i64,
    /// The client's clock, in milliseconds since 1970.
    pub timestamp_ms: i64,
    /// `append`, `overwrite`, `delete` or `replace`.
    pub operation: String,
    /// The number of rows that were added.
    pub added_records: Option<u64>,
    /// The number of rows that were deleted.
    pub deleted_records: Option<u64>,
    /// The number of rows in the table.
    pub total_records: Option<u64>,
    /// The number of data files that were added.
    pub added_files: Option<u64>,
    /// The number of data files that were deleted.
    pub deleted_files: Option<u64>,
    /// The number of data files in the table.
    pub total_files: Option<u64>,
    /// The size of all files of the table, in bytes.
    pub total_bytes: Option<u64>,
}
versioned!(struct SnapshotSummary { 1 = {
    id, parent_id, sequence_number, timestamp_ms, operation, added_records, deleted_records,
    total_records, added_files, deleted_files, total_files, total_bytes,
} });

/// A property that was set or removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PropertyChange {
    /// The name.
    pub name: String,
    /// The new value, up to 256 characters; `None` if the property was removed.
    pub value: Option<String>,
}
versioned!(struct PropertyChange { 1 = { name, value } });

impl Summary {
    /// Compares two documents of a table. `old` is `None` if the table is new here.
    ///
    /// # Errors
    /// Fails if a document has an invalid schema or new snapshot.
    pub fn of_table(old: Option<&Table<'_>>, new: &Table<'_>) -> Result<Self> {
        let (added, removed) = snapshots(old.map_or(&[][..], |old| &old.snapshots), &new.snapshots);
        let from = added.len().saturating_sub(SNAPSHOTS_MAX);
        let snapshots = new.snapshot_count();
        let mut summary = Self {
            format_version: new.format_version.into(),
            current: new.current_snapshot_id,
            added: added[from..].iter().map(|found| describe(found)).collect::<Result<_>>()?,
            removed,
            properties: properties(old.map(|old| &old.properties), &new.properties),
            effects: Some(Effects { snapshots, ..Effects::default() }),
            ..Self::default()
        };
        if old.map(schema_json).transpose()? != Some(schema_json(new)?) {
            summary.set_columns(old.map(Table::schema).transpose()?.as_ref(), &new.schema()?)?;
        }
        summary.operation = operation(old, new, &summary).to_owned();
        summary.fit_snapshots();
        Ok(summary)
    }

    /// Compares two documents of a view. `old` is `None` if the view is new here.
    ///
    /// # Errors
    /// Fails if a document has an invalid schema or version.
    pub fn of_view(old: Option<&View<'_>>, new: &View<'_>) -> Result<Self> {
        let version = new.current_version()?;
        let is_replaced = old.is_some_and(|old| old.current_version_id != version.id);
        let operation = match old {
            None => "create",
            Some(_) if is_replaced => "replace",
            Some(_) => "alter",
        };
        let mut summary = Self {
            operation: operation.to_owned(),
            format_version: 1,
            current: Some(version.id.into()),
            properties: properties(old.map(|old| &old.properties), &new.properties),
            dialects: version.queries.into_keys().collect(),
            effects: Some(Effects::default()),
            ..Self::default()
        };
        summary.set_columns(old.map(View::schema).transpose()?.as_ref(), &new.schema()?)?;
        Ok(summary)
    }

    /// Leaves out the oldest snapshots until the summary fits into a command.
    pub(super) fn fit_snapshots(&mut self) {
        if self.columns.as_deref().is_some_and(columns::is_long) {
            self.added.drain(..self.added.len().saturating_sub(SNAPSHOTS_WIDE_MAX));
        }
        let [older @ .., _] = &self.added[..] else { return };
        let mut excess =
            if older.is_empty() { 0 } else { self.pack().len().saturating_sub(BYTES_MAX) };
        let is_too_much = |snapshot: &&SnapshotSummary| {
            let rest = excess.saturating_sub(snapshot.pack().len());
            std::mem::replace(&mut excess, rest) > 0
        };
        let count = older.iter().take_while(is_too_much).count();
        self.added.drain(..count);
    }

    /// Describes the columns, unless they are the old ones.
    fn set_columns(&mut self, old: Option<&Schema>, new: &Schema) -> Result<()> {
        let has_same_keys =
            old.is_some_and(|old| old.identifier_field_ids == new.identifier_field_ids);
        if has_same_keys && old.is_some_and(|old| old.fields == new.fields) {
            return Ok(());
        }
        let (columns, extent) = columns::fit(columns::of(new));
        (self.columns, self.extent) = (Some(columns), extent);
        let old = old.map(Index::new).transpose()?.unwrap_or_default();
        let new = Index::new(new)?;
        let dropped = old.names().filter(|(id, _)| new.get(*id).is_none());
        self.dropped = dropped.take(NAMES_MAX).map(|(_, name)| cut(name)).collect();
        let renamed = old.names().filter_map(|(id, name)| {
            let found = new.get(id).filter(|found| found.name != name)?;
            Some((cut(name), cut(&found.name)))
        });
        self.renamed = renamed.take(NAMES_MAX).collect();
        self.set_irregular_names(&old, &new);
        Ok(())
    }

    /// Notes the new names that are not in snake_case.
    fn set_irregular_names(&mut self, old: &Index<'_>, new: &Index<'_>) {
        let irregular = new.names().filter(|(id, name)| {
            let own = new.own_name(*id);
            !is_snake_case(own) && old.own_name(*id) != own && old.find(name).is_none()
        });
        let names = irregular.take(NAMES_MAX).map(|(_, name)| cut(name));
        self.effects.get_or_insert_default().irregular_names = names.collect();
    }

    /// Compares the names of the fields with those of a document of another history, which the new
    /// one replaces. If the old ids are known, a field with another one counts as dropped: readers
    /// would not find its values.
    ///
    /// # Errors
    /// Fails if a schema is invalid.
    pub fn compare_names(&mut self, old: &Schema, new: &Schema, has_ids: bool) -> Result<()> {
        let (old, new) = (Index::new(old)?, Index::new(new)?);
        let dropped = old.names().filter(|(id, name)| match has_ids {
            true => new.get(*id).is_none_or(|found| found.name != *name),
            false => new.find(name).is_none(),
        });
        self.dropped = dropped.take(NAMES_MAX).map(|(_, name)| cut(name)).collect();
        self.set_irregular_names(&old, &new);
        Ok(())
    }
}

fn schema_json<'t>(table: &'t Table<'_>) -> Result<&'t str> {
    find(&table.schemas, table.current_schema_id, "schema")
}

/// Names the kind of change.
fn operation<'s>(old: Option<&Table<'_>>, new: &Table<'_>, summary: &'s Summary) -> &'s str {
    let Some(old) = old else { return "create" };

    // A compaction (`replace`) changes no row, so the other snapshots name the commit. If those
    // differ, as the `delete` and the `append` of PyIceberg's `overwrite` do, rows go and come.
    let mut writes = summary.added.iter().filter(|one| one.operation != "replace");
    if let Some(first) = writes.next() {
        let is_uniform = writes.all(|one| one.operation == first.operation);
        if is_uniform { first.operation.as_str() } else { "overwrite" }
    } else if !summary.added.is_empty() {
        "replace"
    } else if new.current_snapshot_id != old.current_snapshot_id {
        "rollback"
    } else if !summary.removed.is_empty() {
        "expire"
    } else {
        "alter"
    }
}

/// Returns the snapshots that only the new list has, and the ids that only the old one has.
fn snapshots<'t, 'a>(
    old: &[Snapshot<'_>],
    new: &'t [Snapshot<'a>],
) -> (Vec<&'t Snapshot<'a>>, Vec<i64>) {
    let same = old.iter().zip(new).take_while(|(old, new)| old.id == new.id).count();
    let (old, new) = (&old[same..], &new[same..]);
    let ids = |list: &[Snapshot<'_>]| list.iter().map(|found| found.id).collect::<BTreeSet<_>>();
    let (old_ids, new_ids) = (ids(old), ids(new));
    let added = new.iter().filter(|found| !old_ids.contains(&found.id)).collect();
    (added, old_ids.difference(&new_ids).copied().collect())
}

fn describe(snapshot: &Snapshot<'_>) -> Result<SnapshotSummary> {
    let facts = snapshot.facts()?;
    Ok(SnapshotSummary {
        id: facts.id,
        parent_id: facts.parent_id,
        sequence_number: facts.sequence_number,
        timestamp_ms: facts.timestamp_ms,
        operation: cut(facts.operation()),
        added_records: facts.count("added-records"),
        deleted_records: facts.count("deleted-records"),
        total_records: facts.count("total-records"),
        added_files: facts.count("added-data-files"),
        deleted_files: facts.count("deleted-data-files"),
        total_files: facts.count("total-data-files"),
        total_bytes: facts.count("total-files-size"),
    })
}

fn properties(
    old: Option<&BTreeMap<String, String>>,
    new: &BTreeMap<String, String>,
) -> Vec<PropertyChange> {
    let none = BTreeMap::new();
    let old = old.unwrap_or(&none);
    let set = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
    let set = set.map(|(name, value)| match name.as_str() {
        // A condition is whole, or still so long that `apply` refuses the condition.
        ROW_CONDITION => (name, Some(value.chars().take(2 * CONDITION_CHARS_MAX).collect())),
        _ => (name, Some(cut(value))),
    });
    let removed = old.keys().filter(|name| !new.contains_key(*name)).map(|name| (name, None));
    let mut changes: Vec<_> = set.chain(removed).collect();
    // No number of other properties may push out one that `apply` checks or follows.
    changes.sort_by_cached_key(|(name, _)| {
        ([is_setting(name), name.starts_with("rule."), is_essential(name)].map(|is| !is), *name)
    });
    changes.truncate(PROPERTIES_MAX);
    let mut bytes = 0;
    changes.retain(|(name, value)| {
        bytes += cut(name).len() + value.as_ref().map_or(0, String::len);
        bytes <= PROPERTIES_BYTES_MAX || is_essential(name)
    });
    changes.sort();
    changes.into_iter().map(|(name, value)| PropertyChange { name: cut(name), value }).collect()
}

/// Returns the beginning of a text.
pub(super) fn cut(text: &str) -> String {
    text.chars().take(TEXT_MAX).collect()
}
