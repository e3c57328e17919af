//! The relations of information_schema, for the host's `SELECT`.
//!
//! Each catalog has the same relations, and makes their rows itself. If the query compares the name
//! of the database or table with `=`, it visits only objects with that name.
//!
//! Some relations are always empty (routines, triggers, ..). They exist because clients read them.

use quorate_guest::{ColumnType, Constraint, Failure, RelationColumn, RelationName};

use super::columns::{Described, Line, Type};
use super::filter;
use crate::names::{INFORMATION_SCHEMA, Name};
use crate::{edition, refusal};

mod layout;

/// The `TABLE_TYPE` of these relations.
pub const SYSTEM_VIEW: &str = "SYSTEM VIEW";

/// Returns all relations, sorted by name.
pub fn all() -> impl Iterator<Item = &'static Relation> {
    layout::RELATIONS.iter().filter(|it| it.name != layout::ADDITION || edition::is_second())
}

/// A relation that `SELECT` can read.
pub struct Relation {
    /// The name in information_schema.
    pub name: &'static str,
    /// The columns, separated by blanks: `NAME` for text, or else `NAME:type`.
    layout: &'static str,
    /// False if no catalog has rows for the relation.
    pub has_rows: bool,
}

impl Relation {
    /// Returns the names and types of the columns.
    pub fn columns(&self) -> impl Iterator<Item = (&'static str, ColumnType)> {
        self.layout.split(' ').map(|column| match column.split_once(':') {
            None => (column, ColumnType::Text),
            Some((name, "int")) => (name, ColumnType::Int),
            Some((name, "double")) => (name, ColumnType::Double),
            Some((name, "datetime")) => (name, ColumnType::DateTime),
            Some((name, _)) => (name, ColumnType::Timestamp),
        })
    }

    /// Returns the description for the host.
    pub fn describe(&self) -> quorate_guest::Relation {
        let narrowing = [self.schema_column(), self.table_column(), self.name_column()];
        let column = |(at, (name, column_type)): (usize, (&str, ColumnType))| {
            let constrainable = narrowing.contains(&Some(at));
            RelationColumn { name: name.to_owned(), column_type, constrainable }
        };
        quorate_guest::Relation {
            name: RelationName::new(INFORMATION_SCHEMA, self.name),
            columns: self.columns().enumerate().map(column).collect(),
        }
    }

    /// Returns the description for `DESC` and `information_schema.columns`.
    pub fn described(&self) -> Described {
        Described::of(
            self.columns().map(|(name, column_type)| {
                Line::new(name.to_owned(), Type::Known(column_type.into()))
            }),
        )
    }

    /// Returns the position of the column with the database name.
    fn schema_column(&self) -> Option<usize> {
        self.position(&["SCHEMA_NAME", "TABLE_SCHEMA", "DB_NAME"])
    }

    /// Returns the position of the column with the table name.
    fn table_column(&self) -> Option<usize> {
        self.position(&["TABLE_NAME"])
    }

    /// Returns the position of the column with the column name, in `columns`.
    fn name_column(&self) -> Option<usize> {
        self.position(&["COLUMN_NAME"]).filter(|_| self.name == "columns")
    }

    /// Returns the names of databases, tables and columns to which the constraints narrow a scan.
    pub fn wanted(&self, constraints: &[Constraint]) -> (Name, Name, Name) {
        let name = |at| filter::name(constraints, at);
        let column = filter::text(constraints, self.name_column());
        (name(self.schema_column()), name(self.table_column()), column)
    }

    /// Returns the position of the column with one of these names, if it can narrow a scan.
    fn position(&self, names: &[&str]) -> Option<usize> {
        self.columns().position(|(name, _)| self.has_rows && names.contains(&name))
    }
}

/// Returns the relation with this name. Case does not matter.
pub fn find(name: &str) -> Option<&'static Relation> {
    all().find(|relation| relation.name.eq_ignore_ascii_case(name))
}

/// Returns the relation that a statement names. `schema` is information_schema, for the message.
///
/// # Errors
/// Fails if there is no such relation.
pub fn existing(schema: &str, name: &str) -> Result<&'static Relation, Failure> {
    find(name).ok_or_else(|| refusal::no_table(&format!("{schema}.{name}")))
}
