//! Rows of the relations about keys and indexes.

use quorate_guest::Value;
use quorate_sql::KeyKind;

use super::DEF;
use crate::model::{Object, Table};
use crate::shared::sql::page::Row;
use crate::sql::walk::{Item, Subject};

/// Returns the name and kind of a table's only constraint: its key, if it is unique.
fn constraint(table: &Table) -> Option<(&'static str, &'static str)> {
    match table.key {
        KeyKind::Primary => Some(("PRIMARY", "PRIMARY KEY")),
        KeyKind::Unique => Some(("UNIQUE", "UNIQUE")),
        KeyKind::Duplicate | KeyKind::Aggregate => None,
    }
}

pub(super) fn table_constraints(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    let Item::Object(_, Object::Table(table)) = subject.item else { return };
    if let Some((name, kind)) = constraint(table) {
        let (schema, table) = (subject.schema.into(), subject.name().into());
        rows.push(vec![DEF.into(), subject.schema.into(), name.into(), schema, table, kind.into()]);
    }
}

pub(super) fn key_column_usage(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    let Item::Object(_, Object::Table(table)) = subject.item else { return };
    let Some((name, _)) = constraint(table) else { return };
    for (at, column) in table.key_columns().enumerate() {
        rows.push(vec![
            DEF.into(),
            subject.schema.into(),
            name.into(),
            DEF.into(),
            subject.schema.into(),
            subject.name().into(),
            column.name.as_str().into(),
            Value::Int(at as i64 + 1),
            Value::Null,
            Value::Null,
            Value::Null,
            Value::Null,
        ]);
    }
}

pub(super) fn statistics(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    let Item::Object(_, Object::Table(table)) = subject.item else { return };
    let key = constraint(table).map(|(name, _)| {
        let columns: Vec<&str> = table.key_columns().map(|column| column.name.as_str()).collect();
        (name, columns, "BTREE", "")
    });
    let indexes = table.indexes.iter().map(|index| {
        let columns = index.columns.iter().map(String::as_str).collect();
        let using = index.using.as_deref().unwrap_or_default();
        (index.name.as_str(), columns, using, index.comment.as_deref().unwrap_or_default())
    });
    let unique = key.is_some();
    for (at, (name, columns, using, comment)) in key.into_iter().chain(indexes).enumerate() {
        for (position, column) in columns.into_iter().enumerate() {
            let nullable = table.column(column).is_some_and(|column| column.nullable);
            rows.push(vec![
                DEF.into(),
                subject.schema.into(),
                subject.name().into(),
                Value::Int(i64::from(!(unique && at == 0))),
                subject.schema.into(),
                name.into(),
                Value::Int(position as i64 + 1),
                column.into(),
                Value::Null,
                Value::Null,
                Value::Null,
                Value::Null,
                if nullable { "YES".into() } else { "".into() },
                using.into(),
                comment.into(),
            ]);
        }
    }
}
