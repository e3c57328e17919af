//! The relations of the internal catalog for `SELECT`: information_schema.
//!
//! Each relation has a function that returns the rows for one subject, such as a database or a
//! table. [`Walk`] visits the subjects, page by page.

use quorate_guest::{Constraint, Failure, Relation, RelationName, RelationPage, errors};
use quorate_sql::ObjectPrivilege;

use super::list;
use super::walk::{Rows, Walk};
use crate::shared::grants::{Access, INTERNAL, Securable};
use crate::shared::names::INFORMATION_SCHEMA;
use crate::shared::refusal;
use crate::shared::sql::list::SHOW;
use crate::shared::sql::page::Page;
use crate::shared::sql::relations;
use crate::starrocks::keys;

mod columns;
mod partitions;
mod tables;

/// The `TABLE_CATALOG` of all objects.
pub(super) const DEF: &str = "def";

/// Describes no relation: the description of the module lists all that can be read.
///
/// # Errors
/// Fails for the tables and views that clients created, which have no rows here.
pub fn relation(access: &Access<'_>, name: &RelationName) -> Result<Option<Relation>, Failure> {
    let Some(database) = keys::database(access.store, &name.schema) else { return Ok(None) };
    let Some(entry) = keys::entry(access.store, database.id, &name.name) else { return Ok(None) };
    let on = Securable::object(INTERNAL, database.id, entry.kind, entry.id);
    access.check(ObjectPrivilege::Select, on, &name.name)?;
    Err(refusal::no_rows(name))
}

/// Returns one page of a relation of information_schema, or of one that a listing names.
///
/// # Errors
/// Fails if the relation is unknown or the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    name: &RelationName,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    if name.schema == SHOW {
        return list::scan(access, &name.name, cursor);
    }
    let unknown = || {
        let message = format!("Unknown table '{INFORMATION_SCHEMA}.{}'", name.name);
        Failure::of(errors::UNKNOWN_SYSTEM_TABLE, message)
    };
    let relation = relations::find(&name.name).ok_or_else(unknown)?;
    let (schema, table) = relation.wanted(constraints);
    let walk = Walk { access, rows: rows(relation.name), schema, table };
    Page::build(cursor, &|_| true, |page| walk.fill(page))
}

/// Returns the source of the rows of a relation in information_schema.
fn rows(relation: &str) -> Rows {
    match relation {
        "columns" => Rows::Columns,
        "key_column_usage" => Rows::Objects(columns::key_column_usage),
        "partitions_meta" => Rows::Partitions(partitions::partitions_meta, &[false, true]),
        "schemata" => Rows::Databases(tables::schemata),
        "statistics" => Rows::Objects(columns::statistics),
        "table_constraints" => Rows::Objects(columns::table_constraints),
        #[cfg(feature = "v2")]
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
        for relation in relations::RELATIONS {
            let has_source = !matches!(rows(relation.name), Rows::None);
            assert_eq!(has_source, relation.has_rows, "{}", relation.name);
        }
    }
}
