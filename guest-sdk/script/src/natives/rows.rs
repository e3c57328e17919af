//! Reads and writes single rows and pages for the script.

use quorate_guest::service::{KeyBytes, ValueBytes};
use quorate_guest::store::PAGE_ROWS_MAX;

use super::item_at;
use crate::declared::TableRole;
use crate::engine::Value;
use crate::service::migrations::{cursor_of_script, cursor_to_script};
use crate::service::tables::ScriptTable;
use crate::service::values::{Converted, Unfit};
use crate::service::{program, scope};

pub(super) fn table_at(position: &Value) -> &'static ScriptTable {
    let table = *item_at(|| &program().tables, position);
    if table.declared.role == TableRole::Earlier {
        scope::require_migration();
    }
    table
}

fn table_and_key(arguments: &[Value]) -> Converted<(&'static ScriptTable, KeyBytes)> {
    let table = table_at(&arguments[0]);
    Ok((table, table.types.key.of_script(&arguments[1])?))
}

/// Returns `[key, row]`.
pub(super) fn entry(table: &ScriptTable, key: &KeyBytes, row: &ValueBytes) -> Converted<Value> {
    Ok(Value::of_pair(table.types.key.to_script(&key.0)?, table.types.value.to_script(&row.0)?)?)
}

pub(super) fn get(arguments: &[Value]) -> Converted<Value> {
    let (table, key) = table_and_key(arguments)?;
    let row = table.indexed.get(&table.store, &key);
    row.map_or(Ok(Value::UNDEFINED), |row| table.types.value.to_script(&row.0))
}

pub(super) fn has(arguments: &[Value]) -> Converted<Value> {
    let (table, key) = table_and_key(arguments)?;
    Ok(Value::of_bool(table.indexed.contains(&table.store, &key)))
}

pub(super) fn put(arguments: &[Value]) -> Converted<Value> {
    let (table, key) = table_and_key(arguments)?;
    let row = ValueBytes(table.types.value.of_script(&arguments[2], "the row")?);
    if table.indexes.is_empty() {
        table.plain().put(&mut { table.store }, &key, &row);
    } else {
        table.indexed.put(&mut { table.store }, &key, &row);
    }
    Ok(Value::UNDEFINED)
}

pub(super) fn delete(arguments: &[Value]) -> Converted<Value> {
    let (table, key) = table_and_key(arguments)?;
    if table.indexes.is_empty() {
        table.plain().delete(&mut { table.store }, &key);
    } else {
        table.indexed.delete(&mut { table.store }, &key);
    }
    Ok(Value::UNDEFINED)
}

pub(super) fn clear(arguments: &[Value]) -> Converted<Value> {
    let table = table_at(&arguments[0]);
    Ok(Value::of_number(table.indexed.clear(&mut { table.store }) as f64))
}

/// Returns `{entries, next}`.
pub(super) fn page(arguments: &[Value]) -> Converted<Value> {
    let [table, cursor, rows] = arguments else { unreachable!() };
    let (table, cursor) = (table_at(table), cursor_of_script(cursor)?);
    let Some(rows) = rows.number().filter(|rows| (1.0..=PAGE_ROWS_MAX.into()).contains(rows))
    else {
        return Err(Unfit::expected(&format!("from 1 to {PAGE_ROWS_MAX}"), rows).within("rows"));
    };
    if cursor.as_ref().is_some_and(|cursor| cursor.first() != Some(&table.declared.tag)) {
        return Err(Value::throw_type_error("the cursor is not from a page of this table").into());
    }

    let page = table.indexed.page(&table.store, cursor.as_deref(), rows as u32);
    let entries =
        page.entries.iter().map(|(key, row)| entry(table, key, row).map_err(Unfit::throw));
    let object = Value::object()?;
    object.insert("entries", Value::of_items(entries)?)?;
    object.insert("next", cursor_to_script(page.next.as_deref())?)?;
    Ok(object)
}
