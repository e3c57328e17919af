//! The relations of the internal catalog for `SELECT`: information_schema.
//!
//! Each relation has a function that returns the rows for one subject, such as a database or a
//! table. [`Walk`] visits the subjects, page by page.

use quorate_guest::{Constraint, Failure, Relation, RelationName, RelationPage, errors};

use super::list;
use super::walk::{Rows, Walk};
use crate::shared::grants::Access;
use crate::shared::names::{INFORMATION_SCHEMA, Name};
use crate::shared::refusal;
use crate::shared::sql::list::SHOW;
use crate::shared::sql::page::Page;
use crate::shared::sql::relations;

mod columns;
mod definitions;
mod partitions;
mod tables;

/// The `TABLE_CATALOG` of all objects.
pub(super) const DEF: &str = "def";

/// The relation about dropped objects, which a [`Walk`] does not visit.
const RECYCLE_BIN: &str = "recyclebin_catalogs";

/// The system tables of StarRocks that would have rows here, but do not exist.
const MISSING: [(&str, &str); 5] = [
    (INFORMATION_SCHEMA, "fe_metrics"),
    (INFORMATION_SCHEMA, "fe_threads"),
    ("sys", "fe_locks"),
    ("sys", "fe_memory_usage"),
    ("sys", "object_dependencies"),
];

/// Describes a table or view that a client created. The description of the module lists all other
/// relations.
///
/// # Errors
/// Fails if the caller may not read it, and for the system tables of StarRocks that are missing.
pub fn relation(access: &Access<'_>, name: &RelationName) -> Result<Option<Relation>, Failure> {
    let is_missing =
        MISSING.iter().any(|(schema, own)| RelationName::new(schema, own).matches(name));
    if is_missing || name.schema.eq_ignore_ascii_case("_statistics_") {
        return Err(refusal::unsupported(&format!("the system table {name}")));
    }
    definitions::relation(access, name)
}

/// Returns one page of a relation of information_schema, of a table, or of a listing.
///
/// # Errors
/// Fails if the relation is unknown or the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    name: &RelationName,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    if name.catalog.is_some() {
        return definitions::scan(access, name);
    }
    if name.schema == SHOW {
        return list::scan(access, &name.name, cursor);
    }
    let unknown = || {
        let message = format!("Unknown table '{INFORMATION_SCHEMA}.{}'", name.name);
        Failure::of(errors::UNKNOWN_SYSTEM_TABLE, message)
    };
    let relation = relations::find(&name.name).ok_or_else(unknown)?;
    if relation.name == RECYCLE_BIN {
        return Ok(super::recycled::relation(access, cursor));
    }
    let (schema, table, column) = relation.wanted(constraints);
    let rows = match (relation.name, &table) {
        ("views", Name::Folded(_)) => Rows::Objects(tables::named_view),
        (name, _) => rows(name),
    };
    let walk = Walk { access, rows, schema, table, column };
    Page::build(cursor, &|_| true, |page| walk.fill(page))
}

/// Returns the source of the rows of a relation in information_schema.
fn rows(relation: &str) -> Rows {
    match relation {
        "columns" => Rows::Columns,
        "key_column_usage" => Rows::Objects(columns::key_column_usage),
        "materialized_views" => Rows::Materialized,
        "partitions" => Rows::Partitions(partitions::partitions, &[false]),
        "partitions_meta" => Rows::Partitions(partitions::partitions_meta, &[false, true]),
        "schemata" => Rows::Databases(tables::schemata),
        "statistics" => Rows::Objects(columns::statistics),
        "table_constraints" => Rows::Objects(columns::table_constraints),
        "table_summary" => Rows::Objects(tables::table_summary),
        "tables" => Rows::Names(tables::tables),
        "tables_config" => Rows::Objects(tables::tables_config),
        "views" => Rows::Objects(tables::views),
        _ => Rows::None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_relations_with_rows_have_a_source() {
        for relation in relations::all() {
            let has_source = !matches!(rows(relation.name), Rows::None);
            assert_eq!(
                has_source || relation.name == RECYCLE_BIN,
                relation.has_rows,
                "{}",
                relation.name
            );
        }
    }
}
