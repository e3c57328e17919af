//! The properties that list columns: Bloom filters and constraints. They follow renamed and dropped
//! columns.
//!
//! The tables to which foreign keys refer are not looked up. So definitions can be loaded in any
//! order.

use quorate_guest::Failure;
use quorate_sql::{DataType, Property};

use super::properties::shown;
use super::{Columns, indexes};
use crate::model::Table;
use crate::shared::names::fold;
use crate::shared::refusal;

const BLOOM: &str = "bloom_filter_columns";
const UNIQUE: &str = "unique_constraints";
const FOREIGN: &str = "foreign_key_constraints";

/// Returns the separator of the filters or constraints, if the property lists columns.
fn separator(key: &str) -> Option<&'static str> {
    match key {
        BLOOM => Some(","),
        UNIQUE | FOREIGN => Some(";"),
        _ => None,
    }
}

/// Splits a filter or constraint into the text before the columns of its own table, their list and
/// the rest. Returns `None` for a foreign key of another form than `(..) REFERENCES t(..)`.
fn split<'a>(key: &str, item: &'a str) -> Option<[&'a str; 3]> {
    if key != FOREIGN {
        return Some(["", item, ""]);
    }
    let (before, rest) = item.split_at(item.find('(')? + 1);
    let (own, rest) = rest.split_at(rest.find(')')?);
    let (parent, columns) = rest[1..].trim().strip_suffix(')')?.split_once('(')?;
    let refers =
        fold(parent).strip_prefix("references").is_some_and(|name| !name.trim().is_empty());
    (refers && columns.split(',').count() == own.split(',').count()).then_some([before, own, rest])
}

/// Returns the name of the column in an item of a list. A unique constraint may name its table too.
fn name<'a>(key: &str, written: &'a str) -> &'a str {
    let last = written.rsplit_once('.').filter(|_| key == UNIQUE).map_or(written, |(_, last)| last);
    last.trim().trim_matches('`')
}

/// Checks the columns that a property of a table lists, if it is such a property.
///
/// # Errors
/// Fails if a column is unknown or cannot have a Bloom filter.
pub fn check(table: &Table, Property { key, value }: &Property) -> Result<(), Failure> {
    let Some(separator) = separator(key) else { return Ok(()) };
    let refuse = |text: &str, why: &str| {
        refusal::invalid(format!("Invalid {key}: '{}' {why}", shown(text.trim())))
    };
    let mut columns: Columns<'_> = super::by_name(table);
    for item in value.split(separator).filter(|item| !item.trim().is_empty()) {
        let form = "must have the form (a, b) REFERENCES parent(c, d)";
        let [_, own, _] = split(key, item).ok_or_else(|| refuse(item, form))?;
        for name in own.split(',').map(|written| name(key, written)) {
            let folded = fold(name);
            let Some(&column) = columns.get(&folded) else {
                let is_known = table.column(name).is_some();
                return Err(refuse(name, if is_known { "is named twice" } else { "is no column" }));
            };
            if key != BLOOM {
                continue;
            }
            columns.remove(&folded);
            let is_small = matches!(column.data_type, DataType::Boolean | DataType::TinyInt);
            let is_decimal = matches!(column.data_type, DataType::Decimal { .. });
            if is_small || is_decimal || !column.data_type.may_be_key() {
                return Err(refuse(name, "has a type for which there are no Bloom filters"));
            }
            if indexes::is_merged(table, column) {
                return Err(refuse(
                    name,
                    "must be a key column in an aggregate or unique key table",
                ));
            }
            let mut own = table.indexes.iter().filter(|index| index.columns.contains(&column.name));
            if own.any(|index| index.using.as_deref() == Some(indexes::NGRAMS)) {
                return Err(refuse(
                    name,
                    "has an NGRAMBF index, and can have only one Bloom filter",
                ));
            }
        }
    }
    Ok(())
}

/// Gives a column its new name in the properties of a table. Without a new name, removes the
/// filters and constraints that have the column, and a property of which nothing is left.
pub fn follow(table: &mut Table, from: &str, to: Option<&str>) {
    table.properties.retain_mut(|Property { key, value }| {
        let Some(separator) = separator(key) else { return true };
        let is = |written: &str| name(key, written).eq_ignore_ascii_case(from);
        let follow = |item: &str| match split(key, item) {
            Some([before, own, rest]) if own.split(',').any(is) => {
                let to = to?;
                let renamed = |written: &str| match written.rsplit_once(name(key, written)) {
                    Some((head, tail)) if is(written) => [head, to, tail].concat(),
                    _ => written.to_owned(),
                };
                let own: Vec<String> = own.split(',').map(renamed).collect();
                Some([before, &own.join(","), rest].concat())
            }
            _ => Some(item.to_owned()),
        };
        let new = value.split(separator).filter_map(follow).collect::<Vec<_>>().join(separator);
        if new == *value {
            return true;
        }
        new.trim().clone_into(value);
        !value.is_empty()
    });
}
