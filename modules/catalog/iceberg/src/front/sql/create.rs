//! Turns `CREATE TABLE` into the request that clients of Iceberg send for a new table.
//!
//! `write.rs` calls [`new_table`], and passes the result to `prepare`, as for a REST request. So
//! both ways of creating a table get the same checks there. `definition.rs` is the reverse.
//!
//! *Paths* are the columns and nested fields with their full names. `broken` turns an error in
//! metadata into a refusal. The *internal catalog* has StarRocks' own tables.

use quorate_guest::Failure;
use quorate_sql::{CreateTable, IcebergTable, KeyKind, TableKey};

use super::paths::{self, FieldPath};
use super::properties;
pub use super::properties::LOCATION;
use super::types::{self, Fields};
use super::{broken, layout, unsupported};
pub use crate::format::metadata::properties::COMMENT;
use crate::format::metadata::properties::{check_columns, format_version};
use crate::format::metadata::{FORMAT_VERSION_DEFAULT, NewTable, PartitionSpec, Schema, SortOrder};
use crate::prepare::with_given;
use crate::shared::refusal;
use crate::state::model::Properties;

/// Returns the request for the table that a statement defines. `given` has the defaults and the
/// overrides of the catalog.
///
/// # Errors
/// Fails if the statement has a clause that Iceberg tables do not have, names an unknown column, or
/// would make a table that engines cannot read.
pub fn new_table(statement: &IcebergTable, given: [Properties; 2]) -> Result<NewTable, Failure> {
    let table = &statement.table;
    check_clauses(table)?;
    // `stated` gives the properties their names in Iceberg.
    let mut properties = properties::stated(&table.properties);
    let location = properties.remove(LOCATION);
    properties.extend(table.comment.clone().map(|comment| (COMMENT.to_owned(), comment)));

    // The format version decides whether columns may have defaults, and the catalog may set it.
    let version = format_version(&with_given(given, properties.clone())).map_err(broken)?;
    // `Fields` converts columns, and gives each field the id after `last`.
    let mut fields = Fields { last: 0, format_version: version.unwrap_or(FORMAT_VERSION_DEFAULT) };
    let columns = table.columns.iter().map(|column| fields.column(column));
    // Renumber the fields as the new table will. The checks below need the final ids, because a
    // name mapping among the properties refers to them.
    let mut schema = Schema::numbered(columns.collect::<Result<_, _>>()?);
    types::check_unique(&schema.fields)?;
    types::check_depth(&schema)?;

    let paths = paths::all(&schema.fields);
    // Some properties name columns, which must exist.
    check_columns(&properties, &schema, fields.last).map_err(broken)?;

    let partition = statement.partition.iter().map(|own| layout::partition_field(own, &paths));
    let partition_spec = PartitionSpec { id: 0, fields: partition.collect::<Result<_, _>>()? };
    let order = statement.order_by.iter().map(|own| layout::sort_field(own, &paths));
    let sort_order = SortOrder { id: 0, fields: order.collect::<Result<_, _>>()? };
    if let Some(key) = &table.key {
        schema.identifier_field_ids = identifier(key, &paths)?;
    }

    let name = table.name.name.clone();
    Ok(NewTable {
        name,
        location,
        is_staged: false,
        schema,
        partition_spec,
        sort_order,
        properties,
    })
}

/// Refuses the clauses that only the tables of the internal catalog have.
fn check_clauses(table: &CreateTable) -> Result<(), Failure> {
    let engine = table.engine.as_deref().unwrap_or("iceberg");
    let refused = [
        (table.external, "CREATE EXTERNAL TABLE"),
        (!engine.eq_ignore_ascii_case("iceberg"), "another ENGINE than iceberg"),
        (!table.indexes.is_empty(), "INDEX"),
        (
            table.partition.is_some(),
            "PARTITION BY RANGE or LIST; partitions follow from the rows: PARTITION BY day(column)",
        ),
        (table.distribution.is_some(), "DISTRIBUTED BY; use PARTITION BY bucket(column, number)"),
        (!table.rollups.is_empty(), "ROLLUP"),
    ];
    match refused.into_iter().find(|(is_set, _)| *is_set) {
        Some((_, what)) => Err(unsupported(what)),
        None => Ok(()),
    }
}

/// Returns the identifier fields of a table: Iceberg's primary key, which no client enforces.
fn identifier(key: &TableKey, paths: &[FieldPath<'_>]) -> Result<Vec<i32>, Failure> {
    if key.kind != KeyKind::Primary {
        return Err(unsupported(&format!("{} KEY", key.kind.keyword())));
    }
    let mut ids = Vec::new();
    for name in &key.columns {
        let id = paths::find(paths, name, "key")?.id;
        if ids.contains(&id) {
            return Err(refusal::duplicate_column(name));
        }
        ids.push(id);
    }
    Ok(ids)
}
