//! The columns that each kind of index can have.

use quorate_guest::Failure;
use quorate_sql::{DataType, IndexDef};

use crate::model::{Column, Table};
use crate::shared::refusal;

/// The kind of index that is a Bloom filter of the parts of a text.
pub const NGRAMS: &str = "NGRAMBF";

/// The properties that a vector index must have.
const VECTOR_NEEDS: [&str; 3] = ["index_type", "dim", "metric_type"];

/// Returns whether the values of a column are merged when it is read. An index would then hold
/// values that no query sees.
pub fn is_merged(table: &Table, column: &Column) -> bool {
    !column.key && table.merges()
}

/// Checks an index of a table, which comes after the indexes `earlier`.
///
/// # Errors
/// Fails if the kind is unknown, or does not fit the column or the table.
pub fn check(table: &Table, earlier: &[IndexDef], index: &IndexDef) -> Result<(), Failure> {
    let kind = index.using.as_deref().unwrap_or_default();
    let refuse = |why: &str| Err(refusal::invalid(format!("{kind} index '{}' {why}", index.name)));
    let [name] = &index.columns[..] else { return refuse("can only apply to a single column") };
    let column = super::find(table, name)?;
    let is_text = matches!(column.data_type, DataType::Char(_) | DataType::Varchar(_));
    let is_vector = matches!(&column.data_type, DataType::Array(item) if **item == DataType::Float);
    let (fits, types) = match kind {
        "BITMAP" => (column.data_type.may_be_key(), "whole numbers, decimals, dates or text"),
        "GIN" | NGRAMS => (is_text, "CHAR, VARCHAR or STRING"),
        "VECTOR" => (is_vector && !column.nullable, "ARRAY<FLOAT> NOT NULL"),
        _ => return refuse("is of no known kind: use BITMAP, GIN, NGRAMBF or VECTOR"),
    };
    if !fits {
        return refuse(&format!("needs a column of {types}, which '{name}' is not"));
    }
    if matches!(kind, "GIN" | "VECTOR") && table.merges() {
        return refuse("needs a duplicate or primary key table");
    }
    if is_merged(table, column) {
        return refuse("needs a key column in an aggregate or unique key table");
    }
    if let Some(other) = earlier.iter().find(|other| other.columns == index.columns) {
        return refuse(&format!("is on column '{name}', which has the index '{}'", other.name));
    }
    let has = |key: &str| index.properties.iter().any(|own| own.key.eq_ignore_ascii_case(key));
    match VECTOR_NEEDS.into_iter().find(|key| kind == "VECTOR" && !has(key)) {
        Some(key) => refuse(&format!("needs the property '{key}'")),
        None => Ok(()),
    }
}
