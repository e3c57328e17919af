//! The tables and views of clients, as relations that have columns but no rows.
//!
//! Their names carry [`DEFAULT_CATALOG`], by which the host knows them: it answers only plain
//! queries on them.

use std::collections::BTreeSet;

use quorate_guest::{
    ColumnType, DEFAULT_CATALOG, Failure, Relation, RelationColumn, RelationName, RelationPage,
};
use quorate_sql::{DataType, ObjectPrivilege};

use crate::keys;
use crate::model::{Database, Object};
use crate::shared::grants::{Access, INTERNAL, Securable};
use crate::shared::refusal;
use crate::shared::sql::columns::{Line, Type};
use crate::sql::columns::describe;

/// Describes a table or view. Returns `None` if there is none.
pub(super) fn relation(
    access: &Access<'_>,
    name: &RelationName,
) -> Result<Option<Relation>, Failure> {
    let Some((database, object)) = readable(access, name)? else { return Ok(None) };
    let lines = describe(access.store, &database, &object).columns;
    // An earlier release has stored views whose columns are unknown or have the same name.
    let names: BTreeSet<_> = lines.iter().map(|line| line.name.to_ascii_lowercase()).collect();
    if names.is_empty() || names.len() < lines.len() {
        return Err(refusal::no_rows(name));
    }
    let name = RelationName { catalog: Some(DEFAULT_CATALOG.to_owned()), ..name.clone() };
    Ok(Some(Relation { name, columns: lines.iter().map(column).collect() }))
}

/// Returns the empty page of a table. Fails for a view, whose query may have rows. The host does
/// not ask for them if a query wants none, as with `LIMIT 0`.
pub(super) fn scan(access: &Access<'_>, name: &RelationName) -> Result<RelationPage, Failure> {
    match readable(access, name)? {
        Some((_, Object::Table(_))) => Ok(RelationPage::default()),
        _ => Err(refusal::no_rows(name)),
    }
}

/// Returns the table or view with this name. Fails if the caller may not read it.
fn readable(
    access: &Access<'_>,
    name: &RelationName,
) -> Result<Option<(Database, Object)>, Failure> {
    let Some(database) = keys::database(access.store, &name.schema) else { return Ok(None) };
    let Some(object) = keys::object(access.store, database.id, &name.name) else { return Ok(None) };
    let on = Securable::object(INTERNAL, database.id, object.kind(), object.id());
    access.check(ObjectPrivilege::Select, on, &name.name)?;
    Ok(Some((database, object)))
}

fn column(line: &Line) -> RelationColumn {
    use DataType as T;
    let column_type = match &line.data_type {
        Type::Known(T::Boolean | T::TinyInt | T::SmallInt | T::Int | T::BigInt) => ColumnType::Int,
        Type::Known(T::Float | T::Double) => ColumnType::Double,
        Type::Known(T::LargeInt | T::Decimal { .. }) => ColumnType::Decimal,
        Type::Known(T::Date) => ColumnType::Date,
        Type::Known(T::Datetime) => ColumnType::DateTime,
        Type::Known(T::Varbinary(_)) => ColumnType::Bytes,
        Type::Known(T::Json) => ColumnType::Json,
        _ => ColumnType::Text,
    };
    RelationColumn::new(&line.name, column_type)
}
