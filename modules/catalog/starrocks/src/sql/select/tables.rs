//! Rows of the relations about databases, tables and views.

use quorate_guest::ReadStore;
use quorate_sql::{DistributionMethod, KeyKind, Property, quote_ident};

use super::DEF;
use crate::keys;
use crate::model::{Kind, Object, Table, View};
use crate::shared::sql::page::Row;
use crate::shared::sql::relations::SYSTEM_VIEW;
use crate::shared::sql::table_rows::{TableRow, schema_row, view_row};
use crate::sql::partitions::{distribution_key, partition_key};
use crate::sql::walk::{Item, Named, Subject};

pub(super) fn schemata(store: &dyn ReadStore, name: &str) -> Row {
    let quotas = keys::database(store, name).map(|database| database.quotas());
    schema_row(DEF, name, quotas.unwrap_or_default())
}

pub(super) fn tables(named: &Named<'_>) -> Option<Row> {
    let (table_type, engine) = match named.entry.map(|entry| entry.kind) {
        None => (SYSTEM_VIEW, "MEMORY"),
        Some(kind @ Kind::Table) => (kind.table_type(), "StarRocks"),
        Some(kind @ (Kind::View | Kind::Materialized)) => (kind.table_type(), ""),
    };
    let nothing = (table_type == Kind::Table.table_type()).then_some(0);
    let table = TableRow {
        catalog: DEF,
        schema: named.schema,
        name: named.name,
        table_type,
        engine,
        version: None,
        row_format: nothing.map(|_| ""),
        rows: nothing,
        row_bytes: nothing,
        data_bytes: nothing,
        created_us: named.entry.map(|entry| entry.created_us),
        changed_us: named.entry.map(|entry| entry.changed_us),
        comment: named.entry.map_or("", |entry| &entry.comment),
    };
    Some(table.values())
}

pub(super) fn views(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    if matches!(subject.item, Item::Object(_, object) if object.kind() == Kind::View) {
        named_view(subject, rows);
    }
}

/// Adds the row of a view, also of a materialized one. StarRocks does not list those among the
/// views, but `mysqldump` stops if it asks for one by name and gets no row.
pub(super) fn named_view(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    let Item::Object(_, Object::View(view)) = subject.item else { return };
    rows.push(view_row((DEF, subject.schema, &view.name), Some(&view.query)));
}

pub(super) fn tables_config(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    if let Item::Object(_, Object::View(view)) = subject.item {
        rows.extend(materialized_config(subject.schema, view));
    }
    let Item::Object(_, Object::Table(table)) = subject.item else { return };
    let keys = quoted(table.key_columns().map(|column| column.name.as_str()));
    let primary = matches!(table.key, KeyKind::Primary | KeyKind::Unique);
    let sort_key = match table.order_by.is_empty() {
        false => quoted(table.order_by.iter().map(String::as_str)),
        true if primary => String::new(),
        true => keys.clone(),
    };
    let (kind, key) = match &table.distribution.method {
        DistributionMethod::Hash(_) => ("HASH", distribution_key(table)),
        DistributionMethod::Random => ("RANDOM", String::new()),
    };
    rows.push(vec![
        subject.schema.into(),
        table.name.as_str().into(),
        "OLAP".into(),
        table.key.table_model().into(),
        if primary { keys.into() } else { "".into() },
        partition_columns(table).into(),
        key.into(),
        kind.into(),
        table.distribution.buckets.map_or(0, i64::from).into(),
        sort_key.into(),
        json(&table.properties).into(),
        table.id.cast_signed().into(),
    ]);
}

/// Returns the row of a materialized view in `tables_config`.
fn materialized_config(schema: &str, view: &View) -> Option<Row> {
    let layout = &view.materialized.as_ref()?.layout;
    let distribution = layout.distribution.as_ref()?;
    let (kind, key) = match &distribution.method {
        DistributionMethod::Hash(names) => ("HASH", quoted(names.iter().map(String::as_str))),
        DistributionMethod::Random => ("RANDOM", String::new()),
    };
    Some(vec![
        schema.into(),
        view.name.as_str().into(),
        "MATERIALIZED_VIEW".into(),
        KeyKind::Duplicate.table_model().into(),
        "".into(),
        quoted(layout.partition.iter().flat_map(quorate_sql::PartitionTerm::columns)).into(),
        key.into(),
        kind.into(),
        distribution.buckets.map_or(0, i64::from).into(),
        quoted(layout.order_by.iter().map(String::as_str)).into(),
        json(&layout.properties).into(),
        view.id.cast_signed().into(),
    ])
}

fn partition_columns(table: &Table) -> String {
    let columns = table.partitioning.iter().all(|partitioning| {
        let plain = |key| matches!(key, &quorate_sql::PartitionTerm::Column(_));
        partitioning.keys.iter().all(plain)
    });
    match columns {
        true => quoted(partition_key(table).split(", ").filter(|name| !name.is_empty())),
        false => partition_key(table),
    }
}

fn quoted<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.map(quote_ident).collect::<Vec<_>>().join(", ")
}

/// Returns the properties as a JSON object.
fn json(properties: &[Property]) -> String {
    let mut out = String::from("{");
    for (at, property) in properties.iter().enumerate() {
        out.push_str(if at == 0 { "" } else { "," });
        json_string(&property.key, &mut out);
        out.push(':');
        json_string(&property.value, &mut out);
    }
    out.push('}');
    out
}

fn json_string(text: &str, out: &mut String) {
    out.push('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            '\n' => out.push_str("\\n"),
            c if c < ' ' => out.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => out.push(c),
        }
    }
    out.push('"');
}

/// Adds the row of a table or view in `table_summary`, which exists only in version 2.
pub(super) fn table_summary(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    let Item::Object(database, object) = subject.item else { return };
    let columns = match object {
        Object::Table(table) => table.columns.len(),
        Object::View(view) => crate::views::analysis(subject.store, database, view).columns.len(),
    };
    let (created, _) = object.stamps();
    rows.push(vec![
        subject.schema.into(),
        object.name().into(),
        (columns as i64).into(),
        created.lsn.cast_signed().into(),
    ]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_text_escapes_what_would_break_it() {
        let property = Property { key: "a\"b".into(), value: "c\\d\n\u{1}ü".into() };
        assert_eq!(json(&[property]), r#"{"a\"b":"c\\d\n\u0001ü"}"#);
        assert_eq!(json(&[]), "{}");
    }
}
