//! Warnings for an `ALTER TABLE` that Iceberg allows, but after which a known engine fails or loses
//! rows until the table is written again.
//!
//! An example is a change from `FLOAT` to `DOUBLE`, after which Trino cannot filter older files.
//! `alter.rs` adds the warnings to the answer, and the change still happens. A table without
//! snapshots has no older files, and gets no warning.

use std::collections::BTreeMap;

use quorate_guest::Failure;

use crate::format::metadata::{Field, Primitive, Schema, Table, Type};
use crate::front::sql::broken;

/// The most digits of a decimal that Parquet stores as an integer.
const SHORT_DIGITS_MAX: u8 = 18;

/// Returns the warnings for a table that gets the schema `new` and this version of the format.
pub fn of(table: &Table<'_>, old: &Schema, new: &Schema, format_version: u8) -> Vec<String> {
    let mut warnings = Vec::new();
    if table.snapshots.is_empty() {
        return warnings;
    }

    let kinds: BTreeMap<_, _> = old.fields.iter().map(|field| (field.id, &field.kind)).collect();
    // The widenings after which Parquet stores a column in another physical type. The first number
    // of a decimal is its count of digits.
    let is_stored_otherwise = |field: &&Field| match (kinds.get(&field.id), &field.kind) {
        (Some(Type::Primitive(Primitive::Float)), Type::Primitive(Primitive::Double)) => true,
        (
            Some(Type::Primitive(Primitive::Decimal(from, _))),
            Type::Primitive(Primitive::Decimal(to, _)),
        ) => *from <= SHORT_DIGITS_MAX && *to > SHORT_DIGITS_MAX,
        _ => false,
    };
    let widened = new.fields.iter().filter(is_stored_otherwise);
    let names: Vec<_> = widened.map(|field| field.name.as_str()).collect();
    if !names.is_empty() {
        warnings.push(format!(
            "Trino 434 fails with 'Corrupted statistics' when it filters older files by column[{}]. \
             Let an engine rewrite these files",
            names.join(", ")
        ));
    }

    if table.format_version == 1 && format_version > 1 {
        warnings.push(format!(
            "DuckDB cannot read the table until it has a snapshot of format version \
             {format_version}. Let another engine write to it"
        ));
    }
    warnings
}

/// Returns a warning if a column gets a name that another one had before. Trino takes statistics
/// of old files by name, and skips rows.
///
/// # Errors
/// Fails if an earlier schema is damaged.
pub fn of_names(table: &Table<'_>, old: &Schema, new: &Schema) -> Result<Option<String>, Failure> {
    let before: BTreeMap<_, _> = old.fields.iter().map(|field| (field.id, &field.name)).collect();
    let newly_named = new.fields.iter().filter(|field| before.get(&field.id) != Some(&&field.name));
    let newly_named: BTreeMap<_, _> =
        newly_named.map(|field| (field.name.to_lowercase(), field)).collect();
    if newly_named.is_empty() || table.snapshots.is_empty() {
        return Ok(None);
    }

    // The search is for a column that still exists, and once had one of the new names.
    let columns: BTreeMap<_, _> = new.fields.iter().map(|field| (field.id, field)).collect();
    for schema in &table.schemas {
        for former in Schema::parse(&schema.json).map_err(broken)?.fields {
            let successor =
                newly_named.get(&former.name.to_lowercase()).filter(|field| field.id != former.id);
            if let Some((successor, other)) = successor.zip(columns.get(&former.id)) {
                return Ok(Some(format!(
                    "Trino 434 can lose rows when it filters by the name '{}': older files may \
                     have it for column[{}]. Let an engine rewrite these files",
                    successor.name, other.name
                )));
            }
        }
    }
    Ok(None)
}
