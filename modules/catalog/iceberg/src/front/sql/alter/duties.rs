//! The work that an engine does before it commits a new schema. The REST protocol leaves it to the
//! client: other parts of the table refer to columns, and must follow them or forbid the change.
//!
//! In `ALTER TABLE`, the catalog is that client, so `alter.rs` calls [`fulfil`] after changes of
//! columns. For example, a column that the partition spec uses cannot be dropped, and
//! `write.metadata.metrics.column.a` gets a new name when the column `a` does.
//!
//! A *path* is a column or nested field. Its `column` is the top-level column around it, `full` its
//! name with dots, and `short` that name without the `element` or `value` before a struct. `broken`
//! turns an error in metadata into a refusal.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::Failure;

use crate::format::metadata::mapping::{MAPPING, Mapping};
use crate::format::metadata::properties::{COLUMN_LISTS, COLUMN_METRICS, OF_COLUMN};
use crate::format::metadata::{self, Field, PartitionSpec, Schema, Table};
use crate::front::sql::paths::{self, FieldPath};
use crate::front::sql::{broken, layout, types};
use crate::shared::refusal;
use crate::state::model::Properties;

/// Checks the change from the schema `old` to `new`, and changes the properties with it.
///
/// # Errors
/// Fails if an engine would then read wrong rows or none.
pub fn fulfil(
    table: &Table<'_>,
    old: &Schema,
    new: &Schema,
    properties: &mut Properties,
) -> Result<(), Failure> {
    types::check_depth(new)?;
    let before = paths::all(&old.fields);
    let after = paths::all(&new.fields);
    let columns: BTreeMap<_, _> = new.fields.iter().map(|column| (column.id, column)).collect();
    let dropped = before.iter().filter(|path| !columns.contains_key(&path.column.id));
    check_dropped(table, old, &dropped.map(|path| (path.id, path.column)).collect())?;

    let names: BTreeMap<_, _> = before.iter().map(|path| (path.id, &path.full)).collect();
    let newly_named: Vec<_> =
        after.iter().filter(|path| names.get(&path.id) != Some(&&path.full)).collect();
    check_named(table, &newly_named)?;

    // The name mapping finds the columns in files without field ids, so it must know the new names.
    // Only top-level columns are passed on.
    let newly_named = newly_named.iter().filter(|path| path.id == path.column.id);
    let newly_named: Vec<_> = newly_named.map(|path| path.column).collect();
    if !newly_named.is_empty()
        && let Some(text) = properties.get_mut(MAPPING)
    {
        let mut mapping = Mapping::parse(text).map_err(broken)?;
        mapping.extend(&newly_named, !table.snapshots.is_empty()).map_err(broken)?;
        *text = mapping.to_json();
    }

    follow(properties, &before, &columns);
    Ok(())
}

/// Checks that nothing needs the dropped fields. `dropped` has the column of each.
fn check_dropped(
    table: &Table<'_>,
    schema: &Schema,
    dropped: &BTreeMap<i32, &Field>,
) -> Result<(), Failure> {
    let Some(first) = dropped.keys().next() else { return Ok(()) };
    let refuse = |ids: &[i32], why: &str| match ids.iter().find_map(|id| dropped.get(id)) {
        Some(column) => {
            Err(refusal::invalid(format!("Can not drop column[{}]: {why}", column.name)))
        }
        None => Ok(()),
    };
    // The ids of the fields that a partition spec or sort order uses. `layout` returns the JSON of
    // the current two.
    let sources = |json: &str| metadata::sources(json).map(|ids| ids.concat()).map_err(broken);

    let (spec, order) = table.layout().map_err(broken)?;
    refuse(&schema.identifier_field_ids, "it belongs to the primary key")?;
    refuse(&sources(spec)?, "the partition spec uses it")?;
    for spec in &table.partition_specs {
        refuse(
            &sources(&spec.json)?,
            "an earlier partition spec uses it, without which engines cannot read the table. Let \
             an engine rewrite the old files. From 3 days after the last change of the \
             partitioning on, it can expire all older snapshots together with unused specs",
        )?;
    }
    refuse(&sources(order)?, "the sort order uses it. Let an engine change the order first")?;

    // The catalog does not read which columns the equality deletes compare. So it refuses to drop
    // any column, and the message names the first dropped one.
    match has_equality_deletes(table)? {
        true => refuse(
            &[*first],
            "the table has equality deletes, which may compare it. Let an engine rewrite the \
             data files and remove these deletes first",
        ),
        false => Ok(()),
    }
}

/// Returns whether a snapshot that is read with the current schema has equality deletes. Only their
/// manifests say which columns they compare.
fn has_equality_deletes(table: &Table<'_>) -> Result<bool, Failure> {
    let branches = table.refs.values().filter(|found| found.is_branch);
    let heads = branches.map(|branch| branch.snapshot_id).chain(table.current_snapshot_id);
    let heads: BTreeSet<_> = heads.collect();
    for snapshot in table.snapshots.iter().filter(|snapshot| heads.contains(&snapshot.id)) {
        let summary = snapshot.facts().map_err(broken)?.summary;
        let count = summary.get("total-equality-deletes").or(summary.get("added-equality-deletes"));
        if count.is_some_and(|count| count != "0") {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Checks that no partition field, of any spec, has one of the new names.
fn check_named(table: &Table<'_>, newly_named: &[&FieldPath<'_>]) -> Result<(), Failure> {
    let newly_named: BTreeMap<_, _> =
        newly_named.iter().map(|path| (path.full.to_lowercase(), path)).collect();
    for spec in &table.partition_specs {
        for field in PartitionSpec::parse(&spec.json).map_err(broken)?.fields {
            if let Some(path) = newly_named.get(&field.name.to_lowercase()) {
                // The name is allowed only if the partition field is that very column.
                layout::check_namesake(&field, path)?;
            }
        }
    }
    Ok(())
}

/// Lets the properties that name columns follow a rename or a drop. `before` has the old fields,
/// and `columns` the new columns by id.
fn follow(properties: &mut Properties, before: &[FieldPath<'_>], columns: &BTreeMap<i32, &Field>) {
    let names =
        before.iter().flat_map(|path| [(&*path.short, path.column), (&*path.full, path.column)]);
    let names: BTreeMap<&str, &Field> = names.collect();

    // Returns the new form of a name, or `None` if its column is dropped. Some writers have their
    // own names for nested fields, so an unknown name is looked up by its part before the first
    // dot.
    let new_name = |name: &str| {
        let outer = || names.get(name.split('.').next()?);
        let Some(old) = names.get(name).or_else(outer) else { return Some(name.to_owned()) };
        Some(format!("{}{}", columns.get(&old.id)?.name, name.strip_prefix(&old.name)?))
    };

    // Some properties have the column in their key.
    let mut moved = Properties::new();
    properties.retain(|key, value| {
        // The beginnings of such keys, as in `write.metadata.metrics.column.`.
        let mut prefixes = OF_COLUMN.iter();
        let found = prefixes.find_map(|prefix| Some((*prefix, key.strip_prefix(*prefix)?)));
        let Some((prefix, name)) = found else { return true };
        // Java's library refuses each change of properties while metrics name a missing column.
        if prefix == COLUMN_METRICS && !names.contains_key(name) {
            return false;
        }
        let new = new_name(name);
        let stays = new.as_deref() == Some(name);
        if !stays && let Some(new) = new {
            moved.insert(format!("{prefix}{new}"), value.clone());
        }
        stays
    });
    properties.extend(moved);

    // Others have a list of columns as their value.
    for key in COLUMN_LISTS {
        let Some(list) = properties.remove(key) else { continue };
        let new: Vec<_> = list.split(',').filter_map(|name| new_name(name.trim())).collect();
        if !new.is_empty() {
            properties.insert(key.to_owned(), new.join(","));
        }
    }
}
