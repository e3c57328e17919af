//! The change that a rule judges.

use std::collections::BTreeMap;

use crate::json::{object, word};
use crate::{Field, NewRows, PartitionField, Ref, SortField, Totals};

/// A change of one table or view. Each `omitted_` field counts items that did not fit; a rule that
/// must see all of them can refuse if it is not 0.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// The operation.
    pub operation: Operation,
    /// The kind of the object: table or view.
    pub kind: Kind,
    /// The name of the user who makes the change.
    pub user: String,
    /// The login that acts for the user, such as that of a shared Trino. Empty if there is none.
    pub via: String,
    /// True if the change is a part of the merge of a branch.
    pub merge: bool,
    /// The names of the user's active roles.
    pub roles: Vec<String>,
    /// The name of the catalog.
    pub catalog: String,
    /// The names of the database and of those around it, the outermost first.
    pub database: Vec<String>,
    /// The name of the table or view.
    pub name: String,
    /// The definition before the change. `None` for a new, recovered or checked object.
    pub before: Option<Definition>,
    /// The definition after the change. `None` for a drop or an erasure.
    pub after: Option<Definition>,
    /// The columns and nested fields that the change drops.
    pub dropped_columns: Vec<String>,
    /// The columns and nested fields that the change renames.
    pub renamed_columns: Vec<Renamed>,
    /// True if a branch moves to a snapshot that is not its new child.
    pub rollback: bool,
    /// The snapshots that the change adds, the oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The number of older snapshots that are left out.
    pub omitted_snapshots: u64,
    /// The number of snapshots that the change removes.
    pub removed_snapshots: u64,
    /// The time of the log entry in UTC, as in `2026-01-15T12:00:00Z`.
    pub time: String,
    /// The parts of the definition that change: see [`changes`](Self::changes).
    pub changed: Vec<String>,
    /// The names of the updates of a commit, such as `add-snapshot`, each once.
    pub updates: Vec<String>,
    /// The sizes of `main`.
    pub totals: Totals,
    /// True if the catalog has left out fields, partitioning, order, refs or keys of a summary.
    pub partial: bool,
    /// The statistics of the rows that `main` gains, if `rule.row-statistics` is on.
    pub new_rows: Option<NewRows>,
    pub(crate) refs: Option<Vec<Ref>>,
    lost_rows: Option<u64>,
}
object!(Change {
    "operation": operation, "kind": kind, "user": user, "roles": roles, "catalog": catalog,
    "database": database, "name": name, "before": before, "after": after,
    "dropped-columns": dropped_columns, "renamed-columns": renamed_columns, "rollback": rollback,
    "snapshots": snapshots, "omitted-snapshots": omitted_snapshots,
    "removed-snapshots": removed_snapshots, "time": time, "changed": changed, "updates": updates,
    "totals": totals, "partial": partial, "refs": refs, "lost-rows": lost_rows,
    "new-rows": new_rows, "via": via, "merge": merge,
});

/// The operation of a change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operation {
    /// Creates or stages the object.
    Create,
    /// Changes its definition or its data.
    Commit,
    /// Gives it another name or database.
    Rename,
    /// Drops it.
    Drop,
    /// Erases a dropped table for good.
    Erase,
    /// Registers an existing metadata file.
    Register,
    /// Restores the content of an earlier moment.
    Restore,
    /// Brings a dropped object back.
    Recover,
    /// Changes nothing: `CHECK COMMIT RULE` asks about the object as it is.
    Check,
    /// An operation of a later release.
    #[default]
    Other,
}
word!(Operation {
    "create": Create, "commit": Commit, "rename": Rename, "drop": Drop, "erase": Erase,
    "register": Register, "restore": Restore, "recover": Recover, "check": Check,
});

/// The kind of the changed object.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A table.
    Table,
    /// A view.
    View,
    /// A kind of a later release.
    #[default]
    Other,
}
word!(Kind { "table": Table, "view": View, });

/// A table or view, before or after a change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Definition {
    /// The names of the database and of those around it, the outermost first.
    pub database: Vec<String>,
    /// The name of the table or view.
    pub name: String,
    /// The version of Iceberg's format.
    pub format_version: u32,
    /// The folder of the files.
    pub location: String,
    /// The properties. Long values are cut.
    pub properties: BTreeMap<String, String>,
    /// The top-level columns.
    pub columns: Vec<Column>,
    /// The number of properties that are left out, or more than 0 if some may be out of date.
    pub omitted_properties: u64,
    /// The number of last columns that are left out.
    pub omitted_columns: u64,
    pub(crate) fields: Option<Vec<Field>>,
    pub(crate) partition: Option<Vec<PartitionField>>,
    pub(crate) order: Option<Vec<SortField>>,
}
object!(Definition {
    "database": database, "name": name, "format-version": format_version, "location": location,
    "properties": properties, "columns": columns, "omitted-properties": omitted_properties,
    "omitted-columns": omitted_columns, "fields": fields, "partition": partition, "order": order,
});

/// A top-level column.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Column {
    /// The name.
    pub name: String,
    /// The type as `DESC` shows it, for example `bigint(20)` or `string`.
    pub column_type: String,
    /// True if the column cannot be null.
    pub required: bool,
    /// The comment.
    pub doc: Option<String>,
}
object!(Column { "name": name, "type": column_type, "required": required, "doc": doc, });

/// A column or nested field with a new name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Renamed {
    /// The old name.
    pub from: String,
    /// The new name.
    pub to: String,
}
object!(Renamed { "from": from, "to": to, });

/// A new snapshot, as its writer describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Snapshot {
    /// `append`, `replace`, `overwrite` or `delete`.
    pub operation: String,
    /// The whole summary, with numbers such as `added-records` as text. Long values are cut.
    pub summary: BTreeMap<String, String>,
    /// The id.
    pub id: String,
    /// The id of the snapshot on which this one is based.
    pub parent: Option<String>,
}
object!(Snapshot { "operation": operation, "summary": summary, "id": id, "parent": parent, });

impl Change {
    /// Reads a change from the JSON that a rule gets. Ignores members of later releases.
    ///
    /// # Errors
    /// Returns the reason if the text is no such JSON.
    pub fn parse(json: &str) -> Result<Self, String> {
        serde_json::from_str(json).map_err(|error| format!("cannot read the change: {error}"))
    }

    /// Returns the number of rows that the snapshots [delete](Snapshot::deleted_rows), less those
    /// that they add. A compaction loses none. If `main` loses more rows, as in a rollback, a
    /// restore or a replacement, returns that number.
    pub fn lost_rows(&self) -> u64 {
        if let Some(counted) = self.lost_rows {
            return counted;
        }
        let writes = || self.snapshots.iter().filter(|one| one.operation != "replace");
        let added = writes().filter_map(|one| one.count("added-records"));
        let deleted = writes().map(Snapshot::deleted_rows).fold(0, u64::saturating_add);
        added.fold(deleted, u64::saturating_sub)
    }

    /// Returns whether a part changes: `database`, `name`, `location`, `format-version`,
    /// `properties`, `schema`, `partition` or `order`. In a new or checked table, all do.
    pub fn changes(&self, part: &str) -> bool {
        self.changed.iter().any(|one| one == part)
    }

    /// Notes that a part changes, and returns the definition after the change.
    pub(crate) fn edit(&mut self, part: &str) -> &mut Definition {
        if !self.changes(part) {
            self.changed.push(part.to_owned());
        }
        self.after.get_or_insert_default()
    }

    /// Returns a change for tests: the user `jack` creates the table `lake.shop.orders`, with the
    /// column `id` and without properties. Set its fields, or call the `with_` methods.
    pub fn example() -> Self {
        let (database, name) = (vec!["shop".to_owned()], "orders".to_owned());
        let after = Definition {
            database: database.clone(),
            name: name.clone(),
            format_version: 2,
            location: "s3://bucket/lake/shop/orders".to_owned(),
            partition: Some(Vec::new()),
            order: Some(Vec::new()),
            ..Definition::default()
        };
        let parts = "database name location format-version properties schema partition order";
        let change = Self {
            operation: Operation::Create,
            kind: Kind::Table,
            user: "jack".to_owned(),
            catalog: "lake".to_owned(),
            database,
            name,
            after: Some(after),
            time: "2026-01-15T12:00:00Z".to_owned(),
            changed: parts.split(' ').map(str::to_owned).collect(),
            refs: Some(Vec::new()),
            ..Self::default()
        };
        change.with_column("id", "bigint(20)").with_field("id", "long", "")
    }

    /// Returns the change that follows this one: it begins with the definition after this one, and
    /// keeps it unless it is a drop or an erasure.
    #[must_use]
    pub fn then(self, operation: Operation) -> Self {
        let Self { kind, user, via, roles, catalog, database, name, time, after: before, .. } =
            self;
        let ends = matches!(operation, Operation::Drop | Operation::Erase);
        let after = before.clone().filter(|_| !ends);
        let rest = Self { operation, before, after, refs: Some(Vec::new()), ..Self::default() };
        Self { kind, user, via, roles, catalog, database, name, time, ..rest }
    }

    /// Sets a property in the definition after the change.
    #[must_use]
    pub fn with_property(mut self, key: &str, value: &str) -> Self {
        self.edit("properties").properties.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Adds an optional column to the definition after the change.
    #[must_use]
    pub fn with_column(mut self, name: &str, column_type: &str) -> Self {
        let (name, column_type) = (name.to_owned(), column_type.to_owned());
        let column = Column { name, column_type, ..Column::default() };
        self.edit("schema").columns.push(column);
        self
    }

    /// Adds a snapshot with these numbers in its summary.
    #[must_use]
    pub fn with_snapshot(mut self, operation: &str, summary: &[(&str, u64)]) -> Self {
        let summary = summary.iter().map(|(key, count)| ((*key).to_owned(), count.to_string()));
        let snapshot = Snapshot {
            operation: operation.to_owned(),
            summary: summary.collect(),
            ..Snapshot::default()
        };
        self.snapshots.push(snapshot);
        self
    }
}

impl Definition {
    /// Returns the value of a property.
    pub fn property(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(String::as_str)
    }

    /// Returns the column with this name.
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }
}

impl Snapshot {
    /// Returns a number of the summary, if the writer has given it.
    pub fn count(&self, key: &str) -> Option<u64> {
        self.summary.get(key)?.parse().ok()
    }

    /// Returns the number of rows that the snapshot removes. Unlike `deleted-records`, the number
    /// includes delete files and deletion vectors. An equality delete counts as one row, although
    /// it may match none or many.
    pub fn deleted_rows(&self) -> u64 {
        let count = |key| self.count(key).unwrap_or(0);
        let stated = count("deleted-records").saturating_add(count("added-position-deletes"));
        let stated = stated.saturating_sub(count("removed-position-deletes"));
        self.count("deleted-rows").unwrap_or(stated).saturating_add(count("added-equality-deletes"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn rows_are_lost_with_data_files_and_through_delete_files() {
        let lost = |operation, summary: &[_]| {
            Change::example().with_snapshot(operation, summary).lost_rows()
        };
        let positions = ("added-position-deletes", 9);
        assert_eq!(lost("delete", &[positions, ("deleted-records", 1)]), 10);
        assert_eq!(lost("delete", &[positions, ("removed-position-deletes", 7)]), 2);
        assert_eq!(lost("delete", &[positions, ("deleted-rows", 3)]), 3);
        assert_eq!(lost("overwrite", &[positions, ("added-records", 9)]), 0);
        assert_eq!(lost("delete", &[("added-equality-deletes", 4)]), 4);
        assert_eq!(lost("replace", &[("deleted-records", 9), ("added-records", 1)]), 0);
    }

    #[test]
    fn a_change_is_read_whole_and_members_of_later_releases_are_ignored() {
        let definition = |properties: &str| {
            format!(
                r#"{{ "database": ["shop"], "name": "orders", "format-version": 2,
                "location": "s3://bucket/lake/shop/orders", "properties": {{ {properties} }},
                "columns": [{{ "name": "id", "type": "bigint(20)", "required": false, "doc": null,
                "later": [{{}}] }}], "omitted-columns": 0, "partition": [], "order": [],
                "fields": [{{ "id": 1, "path": "id", "name": "id", "type": "long" }}] }}"#
            )
        };
        let json = format!(
            r#"{{ "version": 1, "operation": "commit", "kind": "table", "user": "jack",
            "time": "2026-01-15T12:00:00Z", "changed": ["properties"], "refs": [],
            "roles": null, "catalog": "lake", "database": ["shop"], "name": "orders",
            "before": {}, "after": {}, "rollback": true, "dropped-columns": ["note"],
            "renamed-columns": [{{ "from": "a", "to": "b" }}], "omitted-snapshots": 4,
            "snapshots": [{{ "operation": "append", "summary": {{ "added-records": "3" }} }}] }}"#,
            definition(""),
            definition(r#""owner": "j\u00fcl""#)
        );
        let expected = Change {
            rollback: true,
            dropped_columns: vec!["note".into()],
            renamed_columns: vec![Renamed { from: "a".into(), to: "b".into() }],
            omitted_snapshots: 4,
            ..Change::example().then(Operation::Commit).with_property("owner", "jül")
        };
        let expected = expected.with_snapshot("append", &[("added-records", 3)]);
        assert_eq!(Change::parse(&json), Ok(expected.clone()));
        assert_eq!(expected.snapshots[0].count("added-records"), Some(3));
        let later = Change::parse(r#"{ "operation": "fold", "kind": "index" }"#).unwrap();
        assert_eq!((later.operation, later.kind), (Operation::Other, Kind::Other));
        assert!(Change::parse("[").unwrap_err().starts_with("cannot read the change"));
    }
}
