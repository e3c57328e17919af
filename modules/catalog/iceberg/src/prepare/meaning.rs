//! Finds the commits that change stored rows without a new file: by another initial default, or by
//! another name mapping.
//!
//! A reader fills a column that an older file lacks with the column's *initial default*. In a file
//! without field ids, it finds the columns by the table's *name mapping*. Each commit calls
//! [`check_defaults`], and the checks of rows call [`remaps`].

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::appends::Halt;
use crate::format::metadata::Table;
use crate::format::metadata::mapping::MAPPING;
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::short;

/// Fails if a column of a table with rows gets another initial default. Iceberg forbids that.
pub(super) fn check_defaults(old: &Table<'_>, new: &Table<'_>) -> Result<(), Halt> {
    let (Some(_), Some(head)) = (old.current_snapshot_id, new.current_snapshot_id) else {
        return Ok(());
    };
    if new.format_version < 3 || old.current_schema_id == new.current_schema_id {
        return Ok(());
    }

    // True if the new head has no parent. `snapshot` stops the commit if a thin table cannot tell.
    let is_first = new
        .snapshot(head)?
        .is_some_and(|snapshot| snapshot.facts().is_ok_and(|facts| facts.parent().is_none()));
    // `CREATE OR REPLACE TABLE` keeps the numbers of the columns, and none of the rows.
    if is_first && old.snapshot(head)?.is_none() {
        return Ok(());
    }

    let schemas = [old, new].map(current_schema);
    let [before, after] = schemas.each_ref().map(fields);
    let changed = after.iter().find(|(id, field)| {
        before.get(id).is_some_and(|earlier| {
            let kind = earlier["type"].as_str().unwrap_or_default();
            default_of(earlier, kind) != default_of(field, kind)
        })
    });
    let Some((_, field)) = changed else { return Ok(()) };
    let message = format!(
        "Cannot change the initial default of column {}: older rows would get another value. Keep \
         it, and change the write default instead",
        short(field["name"].as_str().unwrap_or_default())
    );
    Err(Halt::Refused(Refusal::new(Reason::Argument, message)))
}

/// Returns whether a column loses a name under which files without field ids have its values.
pub(super) fn remaps(old: &Table<'_>, new: &Table<'_>) -> bool {
    // `MAPPING` is the property `schema.name-mapping.default`.
    let texts = [old, new].map(|table| table.properties.get(MAPPING));
    let have_rows = old.current_snapshot_id.is_some() && new.current_snapshot_id.is_some();
    if texts[0] == texts[1] || !have_rows {
        return false;
    }

    let mappings = texts.map(|text| text.map_or(Value::Null, |it| parsed(it)));
    let [before, after] = mappings.each_ref().map(names);
    let schema = current_schema(new);
    let kept = fields(&schema);
    before.difference(&after).any(|lost| kept.contains_key(&lost.id))
}

fn parsed(json: &str) -> Value {
    serde_json::from_str(json).unwrap_or_default()
}

fn current_schema(table: &Table<'_>) -> Value {
    let current = table.schemas.iter().find(|schema| schema.id == table.current_schema_id);
    current.map_or(Value::Null, |schema| parsed(&schema.json))
}

/// Returns the fields of a schema by id, at any depth.
fn fields(schema: &Value) -> BTreeMap<i64, &Value> {
    let mut found = BTreeMap::new();
    let mut types = vec![schema];
    while let Some(kind) = types.pop() {
        types.extend(["element", "key", "value"].iter().filter_map(|part| kind.get(part)));
        for field in kind["fields"].as_array().into_iter().flatten() {
            found.extend(field["id"].as_i64().map(|id| (id, field)));
            types.push(&field["type"]);
        }
    }
    found
}

/// A name under which a name mapping finds the column `id`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MappedName<'a> {
    id: i64,
    parent: Option<i64>,
    name: &'a str,
}

/// Returns all names in a name mapping, at any depth.
fn names(mapping: &Value) -> BTreeSet<MappedName<'_>> {
    let mut found = BTreeSet::new();
    let mut lists = vec![(None, mapping)];
    while let Some((parent, list)) = lists.pop() {
        for field in list.as_array().into_iter().flatten() {
            let Some(id) = field["field-id"].as_i64() else { continue };
            let own = field["names"].as_array().into_iter().flatten().filter_map(Value::as_str);
            found.extend(own.map(|name| MappedName { id, parent, name }));
            lists.push((Some(id), &field["fields"]));
        }
    }
    found
}

/// Returns the initial default of a field as a text that can be compared. Clients write the same
/// value differently, such as `1.5` and `1.50` for a decimal. `kind` is the field's type in the old
/// schema, so that both defaults are read alike if the commit widens the type.
fn default_of(field: &Value, kind: &str) -> Option<String> {
    let text = match &field["initial-default"] {
        Value::Null => return None,
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    Some(match kind {
        "string" | "" => text,
        "float" => text.parse::<f32>().map_or(text, |number| number.to_string()),
        "double" => text.parse::<f64>().map_or(text, |number| number.to_string()),
        _ if kind.starts_with("decimal") && text.contains('.') => {
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
        // The digits of a time have fixed places, so zeros at the end say nothing.
        _ if kind == "date" || kind.starts_with("time") => {
            text.replace(' ', "T").trim_end_matches(['0', ':', '.', '+', 'T', 'Z']).to_owned()
        }
        _ => text.to_ascii_lowercase(),
    })
}
