//! Finds the fields of a schema, also nested ones, by the names that statements and properties use.
//!
//! A *path* is the name of a field with the names of the fields around it, such as `address.city`.
//! `CREATE TABLE` and `ALTER TABLE` list the paths of a schema with `all`, and look up a user's
//! name with `find`.

use quorate_guest::Failure;

use crate::format::metadata::{Field, Part, Type};
use crate::shared::refusal;

/// A column, a nested field, or a part of a list or map.
pub struct FieldPath<'s> {
    /// The number of the field.
    pub id: i32,
    /// The names from the column on, joined with dots, for example `points.element.x`.
    pub full: String,
    /// The same without the elements and values that are structs, for example `points.x`.
    pub short: String,
    /// The column that is or contains the field.
    pub column: &'s Field,
}

/// Returns all fields, each before those in it.
pub fn all(columns: &[Field]) -> Vec<FieldPath<'_>> {
    let mut paths = Vec::new();
    for column in columns {
        let (full, short) = (column.name.clone(), column.name.clone());
        add(FieldPath { id: column.id, full, short, column }, &column.kind, None, &mut paths);
    }
    paths
}

/// Adds a field and the fields in it. With `skipped_to`, their short names begin with that text
/// instead of the field's own short name: so `points.element.x` is `points.x`. The parsers of SQL
/// and JSON limit the depth of this recursion.
fn add<'s>(
    path: FieldPath<'s>,
    kind: &Type,
    skipped_to: Option<&str>,
    paths: &mut Vec<FieldPath<'s>>,
) {
    if let Type::Primitive(_) = kind {
        return paths.push(path);
    }

    let full = path.full.clone();
    let column = path.column;
    let short = skipped_to.unwrap_or(&path.short).to_owned();
    paths.push(path);

    let inner = |id, name: &str| FieldPath {
        id,
        full: format!("{full}.{name}"),
        short: format!("{short}.{name}"),
        column,
    };
    // A `Part` is the element of a list, or the key or the value of a map.
    let skipped = |part: &Part| matches!(part.kind, Type::Struct(_)).then_some(short.as_str());

    match kind {
        Type::Primitive(_) => {}
        Type::Struct(fields) => {
            for field in fields {
                add(inner(field.id, &field.name), &field.kind, None, paths);
            }
        }
        Type::List(item) => add(inner(item.id, "element"), &item.kind, skipped(item), paths),
        Type::Map(key, value) => {
            add(inner(key.id, "key"), &key.kind, None, paths);
            add(inner(value.id, "value"), &value.kind, skipped(value), paths);
        }
    }
}

/// Returns whether two names are one for engines that ignore case, such as Trino and DuckDB.
pub fn is_alike(one: &str, other: &str) -> bool {
    let folded = |name| str::chars(name).flat_map(char::to_lowercase);
    folded(one).eq(folded(other))
}

/// Returns the position of a name. Case matters only if several names are alike. `place` is the
/// table or clause, for the message.
///
/// # Errors
/// Fails if there is no such name, or if it is not clear which one is meant.
pub fn position<'n>(
    names: impl Iterator<Item = &'n str> + Clone,
    name: &str,
    place: &str,
) -> Result<usize, Failure> {
    if let Some(exact) = names.clone().position(|known| known == name) {
        return Ok(exact);
    }

    let mut alike = names.enumerate().filter(|(_, known)| is_alike(known, name));
    match (alike.next(), alike.next()) {
        (None, _) => Err(refusal::unknown_column(name, place)),
        (Some((at, _)), None) => Ok(at),
        (Some((_, one)), Some((_, other))) => Err(refusal::invalid(format!(
            "Column '{name}' in '{place}' is ambiguous: write '{one}' or '{other}'"
        ))),
    }
}

/// Returns the field with this full name.
///
/// # Errors
/// As [`position`].
pub fn find<'p, 's>(
    paths: &'p [FieldPath<'s>],
    name: &str,
    clause: &str,
) -> Result<&'p FieldPath<'s>, Failure> {
    position(paths.iter().map(|path| path.full.as_str()), name, clause).map(|at| &paths[at])
}
