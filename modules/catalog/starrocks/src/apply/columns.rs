//! Changes of columns. Key columns stay first and keep their order. Columns that decide the
//! partition or bucket of a row cannot change.

use quorate_guest::Failure;
use quorate_sql::{AggregateType, ColumnDef, ColumnPosition, DataType, KeyKind};

use crate::define::{self, generated, listed, rollups};
use crate::model::{Column, Table};
use crate::shared::model::COLUMNS_MAX;
use crate::shared::refusal;

/// Returns the column with this name.
pub(super) fn find<'t>(table: &'t mut Table, name: &str) -> Result<&'t mut Column, Failure> {
    match table.position(name) {
        Some(at) => Ok(&mut table.columns[at]),
        None => Err(refusal::unknown_column(name, &table.name)),
    }
}

/// `ADD COLUMN`. Without a position, the column is added after the last column of its kind (key,
/// ordinary or generated).
pub(super) fn add(
    table: &mut Table,
    definition: &ColumnDef,
    position: Option<&ColumnPosition>,
) -> Result<(), Failure> {
    if table.column(&definition.name).is_some() {
        return Err(refusal::duplicate_column(&definition.name));
    }
    if table.columns.len() >= COLUMNS_MAX {
        return Err(refusal::too_many_columns(COLUMNS_MAX));
    }
    let merged = table.key == KeyKind::Aggregate;
    let dimension = merged && definition.aggregate.is_none() && definition.generated.is_none();
    let key = definition.key || dimension;
    if key && table.key == KeyKind::Primary {
        let message = "Can not add key column to primary key table";
        return Err(refusal::invalid(message));
    }
    let column = define::column(definition, table.key, key)?;
    if column.auto_increment {
        return Err(auto_increment(&column.name));
    }
    let end = match (&column.generated, position) {
        (Some(_), None) => table.columns.len(),
        (Some(_), Some(_)) => {
            return Err(refusal::invalid(
                "A generated column is added at the end: give no position",
            ));
        }
        (None, _) if key => table.key_columns().count(),
        (None, _) => {
            table.columns.iter().rposition(|c| c.generated.is_none()).map_or(0, |at| at + 1)
        }
    };
    let at = place(table, position)?.unwrap_or(end);
    // Such a table is sorted by all its key columns.
    if key && table.merges() && !table.order_by.is_empty() {
        table.order_by.push(column.name.clone());
    }
    table.columns.insert(at, column);
    check_order(table)
}

/// `ADD COLUMN (..)`.
pub(super) fn add_all(table: &mut Table, definitions: &[ColumnDef]) -> Result<(), Failure> {
    let generated = definitions.iter().filter(|column| column.generated.is_some()).count();
    if generated > 0 && generated < definitions.len() {
        return Err(refusal::invalid("Add ordinary and generated columns in separate lists"));
    }
    definitions.iter().try_for_each(|definition| add(table, definition, None))
}

fn auto_increment(name: &str) -> Failure {
    refusal::invalid(format!("AUTO_INCREMENT column[{name}] can be neither added nor modified"))
}

/// `DROP COLUMN`.
pub(super) fn drop(table: &mut Table, name: &str) -> Result<(), Failure> {
    let at = table.position(name).ok_or_else(|| refusal::nothing_to_drop(name))?;
    if table.columns.len() == 1 {
        return Err(refusal::last_column());
    }
    if let Some(what) = define::places_rows(table, name) {
        return Err(refusal::invalid(format!("{what} column[{name}] cannot be dropped")));
    }
    let is = |other: &String| other.eq_ignore_ascii_case(name);
    if table.order_by.iter().any(is) {
        return Err(refusal::invalid(format!("Sort key column[{name}] cannot be dropped")));
    }
    if table.columns[at].key {
        check_drop_key(table, name)?;
    }
    generated::check_unused(table, name, "dropped")?;
    listed::follow(table, name, None);
    table.columns.remove(at);
    for index in &mut table.indexes {
        index.columns.retain(|column| !is(column));
    }
    table.indexes.retain(|index| !index.columns.is_empty());
    for rollup in &mut table.rollups {
        rollup.columns.retain(|column| !is(column));
        rollup.duplicate_key.retain(|column| !is(column));
    }
    table.rollups.retain(|rollup| !rollup.columns.is_empty());
    rollups::mend_sources(table);
    Ok(())
}

/// Refuses to drop a key column if rows with different keys could then get the same key and be
/// merged. Also refuses to drop the only key column.
fn check_drop_key(table: &Table, name: &str) -> Result<(), Failure> {
    let refused = match table.key {
        KeyKind::Primary | KeyKind::Unique => true,
        KeyKind::Aggregate => table.replaces() || table.key_columns().count() == 1,
        KeyKind::Duplicate => table.key_columns().count() == 1,
    };
    match refused {
        true => {
            let model = table.key.table_model();
            let message = format!("Can not drop key column[{name}] of a {model} table");
            Err(refusal::invalid(message))
        }
        false => Ok(()),
    }
}

/// `MODIFY COLUMN`. Key and aggregation do not change. The comment is kept if the statement
/// gives none.
pub(super) fn modify(
    table: &mut Table,
    definition: &ColumnDef,
    position: Option<&ColumnPosition>,
) -> Result<(), Failure> {
    let name = &definition.name;
    let old = find(table, name)?.clone();
    if definition.key && !old.key {
        return Err(refusal::invalid(format!("Can not modify value column[{name}] to key")));
    }
    if definition.auto_increment || old.auto_increment {
        return Err(auto_increment(name));
    }
    if definition.generated.is_some() != old.generated.is_some() {
        let message = format!("Can not change whether column[{name}] is generated");
        return Err(refusal::invalid(message));
    }
    let present = old.aggregate.or((!old.key).then_some(AggregateType::Replace));
    if definition.aggregate.is_some() && definition.aggregate != present {
        return Err(refusal::invalid(format!("Can not change aggregation type of column[{name}]")));
    }
    let mut definition = definition.clone();
    definition.name.clone_from(&old.name);
    definition.aggregate = old.aggregate;
    definition.comment = definition.comment.or_else(|| Some(old.comment.clone()));
    let column = define::column(&definition, table.key, old.key)?;
    if old.nullable && !column.nullable {
        let message = format!("Can not change column[{name}] from nullable to non-nullable");
        return Err(refusal::invalid(message));
    }
    if column.data_type != old.data_type {
        if let Some(what) = define::places_rows(table, name) {
            return Err(refusal::invalid(format!("Can not modify {what} column[{name}]")));
        }
        generated::check_unused(table, name, "given another type")?;
        let is_text = |column: &Column| matches!(column.data_type, DataType::Varchar(_));
        let sorts = old.key || table.order_by.contains(&old.name);
        if table.key == KeyKind::Primary && sorts && !(is_text(&old) && is_text(&column)) {
            let message =
                format!("Can not modify key or sort column[{name}] of a primary key table");
            return Err(refusal::invalid(message));
        }
        if !may_become(&old.data_type, &column.data_type) {
            let (from, to) = (&old.data_type, &column.data_type);
            return Err(refusal::invalid(format!("Can not change {from} to {to}")));
        }
    }
    *find(table, name)? = column;
    if let Some(position) = position {
        if matches!(position, ColumnPosition::After(after) if after.eq_ignore_ascii_case(name)) {
            return Err(refusal::invalid(format!("Can not move column[{name}] behind itself")));
        }
        if let Some(at) = table.position(name) {
            let column = table.columns.remove(at);
            let to = place(table, Some(position))?.unwrap_or(at);
            table.columns.insert(to, column);
        }
    }
    check_order(table)
}

/// `RENAME COLUMN`. Also renames the column in keys, indexes, rollups, expressions and properties.
pub(super) fn rename(table: &mut Table, from: &str, to: &str) -> Result<(), Failure> {
    find(table, from)?;
    if !from.eq_ignore_ascii_case(to) && table.column(to).is_some() {
        return Err(refusal::duplicate_column(to));
    }
    define::rename_column(table, from, to);
    Ok(())
}

/// `ORDER BY`. Changes the order of the columns if the statement names as many as the table has.
/// Otherwise, and always in a primary key table, changes the sort key.
pub(super) fn order(table: &mut Table, names: &[String]) -> Result<(), Failure> {
    if names.len() != table.columns.len() || table.key == KeyKind::Primary {
        table.order_by = define::sort_key(table, names)?;
        return Ok(());
    }
    let names = define::resolve_all(table, names)?;
    let mut columns = Vec::with_capacity(names.len());
    for name in &names {
        columns.push(find(table, name)?.clone());
    }
    table.columns = columns;
    check_order(table)
}

fn place(table: &Table, position: Option<&ColumnPosition>) -> Result<Option<usize>, Failure> {
    match position {
        None => Ok(None),
        Some(ColumnPosition::First) => Ok(Some(0)),
        Some(ColumnPosition::After(name)) => match table.position(name) {
            Some(at) => Ok(Some(at + 1)),
            None => Err(refusal::unknown_column(name, &table.name)),
        },
    }
}

fn check_order(table: &Table) -> Result<(), Failure> {
    match table.columns.is_sorted_by_key(|column| !column.key) {
        true => Ok(()),
        false => Err(refusal::invalid("Invalid column order. value should be after key")),
    }
}

/// Returns whether `MODIFY COLUMN` can change one type to another, as in StarRocks. It can change
/// numbers to larger types and to `VARCHAR`, and `VARCHAR` to most types whose values it may hold.
fn may_become(from: &DataType, to: &DataType) -> bool {
    use DataType::{
        BigInt, Char, Date, Datetime, Decimal, Double, Float, Int, Json, LargeInt, SmallInt,
        TinyInt, Varbinary, Varchar,
    };
    let integer = |data_type: &DataType| {
        [TinyInt, SmallInt, Int, BigInt, LargeInt].iter().position(|width| width == data_type)
    };
    if let (Some(from), Some(to)) = (integer(from), integer(to)) {
        return from < to;
    }
    match (from, to) {
        (Char(a), Char(b)) | (Char(a) | Varchar(a), Varchar(b)) => a <= b,
        (Varbinary(a), Varbinary(b)) => match (a, b) {
            (_, None) => true,
            (Some(a), Some(b)) => a <= b,
            (None, Some(_)) => false,
        },
        (Decimal { precision: p, scale: s }, Decimal { precision, scale }) => {
            scale >= s && precision - scale >= p - s
        }
        (Varchar(_), other) => other.numeric_precision().is_some() || matches!(other, Date | Json),
        (other, Varchar(_)) => other.numeric_precision().is_some() || *other == Json,
        (TinyInt | SmallInt | Int | BigInt | Float, Double) => true,
        (Int, Date) | (Date, Datetime) | (Datetime, Date) => true,
        _ => false,
    }
}
