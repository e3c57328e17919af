//! The relations of information_schema, for the host's `SELECT`.
//!
//! A relation has a list of columns, and a function that returns the rows for one subject, such as
//! a database or a table. [`Walk`] visits the subjects, page by page. If the query compares the
//! name of the database or table with `=`, only subjects with that name are visited.
//!
//! Some relations are always empty (routines, triggers, ..). They exist because clients read them.

use quorate_guest::{
    ColumnType, Constraint, Failure, Operator, RelationColumn, RelationName, RelationPage, Value,
    errors,
};
use quorate_sql::DataType;

use super::INFORMATION_SCHEMA;
use super::page::Page;
use super::walk::{Name, Rows, Walk};
use crate::shared::grants::Access;
use crate::starrocks::keys::fold;

mod columns;
mod layout;
mod partitions;
mod tables;

pub use columns::external_column;
pub use layout::RELATIONS;

/// The `TABLE_TYPE` of these relations.
pub const SYSTEM_VIEW: &str = "SYSTEM VIEW";

/// The type shown for columns of a view whose type could not be derived.
pub const UNKNOWN_TYPE: &str = "unknown";

/// The `TABLE_CATALOG` of all objects.
const DEF: &str = "def";

/// The maximum length of the name of a database, table or view in any catalog, in bytes.
const NAME_BYTES_MAX: usize = 2000;

/// A relation that `SELECT` can read.
pub struct Relation {
    /// The name in information_schema.
    pub name: &'static str,
    /// The names and types of the columns.
    pub columns: &'static [(&'static str, ColumnType)],
    rows: Rows,
}

impl Relation {
    /// Returns the description for the host.
    pub fn describe(&self) -> quorate_guest::Relation {
        let column = |(at, (name, column_type)): (usize, &(&'static str, ColumnType))| {
            let narrows = Some(at) == self.schema_column() || Some(at) == self.table_column();
            RelationColumn {
                name: (*name).to_owned(),
                column_type: *column_type,
                constrainable: narrows,
            }
        };
        quorate_guest::Relation {
            name: RelationName::new(INFORMATION_SCHEMA, self.name),
            columns: self.columns.iter().enumerate().map(column).collect(),
        }
    }

    /// Returns the position of the column with the database name.
    fn schema_column(&self) -> Option<usize> {
        match self.rows {
            Rows::None => None,
            Rows::Databases(_) => self.position("SCHEMA_NAME"),
            Rows::Names(_) | Rows::Objects(_) | Rows::Partitions(..) => {
                self.position("TABLE_SCHEMA").or_else(|| self.position("DB_NAME"))
            }
        }
    }

    /// Returns the position of the column with the table name.
    fn table_column(&self) -> Option<usize> {
        match self.rows {
            Rows::None | Rows::Databases(_) => None,
            Rows::Names(_) | Rows::Objects(_) | Rows::Partitions(..) => self.position("TABLE_NAME"),
        }
    }

    /// Returns the names of databases and tables to which the constraints narrow a scan.
    pub fn wanted(&self, constraints: &[Constraint]) -> (Name, Name) {
        let wanted = |column: Option<usize>| {
            let column = column.and_then(|column| u32::try_from(column).ok());
            let equal = constraints.iter().find_map(|constraint| match &constraint.value {
                Value::Text(name)
                    if Some(constraint.column) == column && constraint.operator == Operator::Eq =>
                {
                    // No object has the empty name, nor one that is too long for a key.
                    let possible: &str = if name.len() > NAME_BYTES_MAX { "" } else { name };
                    Some(Name::Folded(fold(possible)))
                }
                _ => None,
            });
            equal.unwrap_or_default()
        };
        (wanted(self.schema_column()), wanted(self.table_column()))
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|(column, _)| *column == name)
    }
}

/// Returns the relation with this name. Case does not matter.
pub fn find(name: &str) -> Option<&'static Relation> {
    RELATIONS.iter().find(|relation| relation.name.eq_ignore_ascii_case(name))
}

/// Returns one page of a relation.
///
/// # Errors
/// Fails if the relation is unknown or the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    relation: &str,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    let unknown = || {
        let message = format!("Unknown table '{INFORMATION_SCHEMA}.{relation}'");
        Failure::of(errors::UNKNOWN_SYSTEM_TABLE, message)
    };
    let relation = find(relation).ok_or_else(unknown)?;
    let (schema, table) = relation.wanted(constraints);
    let walk = Walk { access, rows: relation.rows, schema, table };
    Page::build(cursor, &|_| true, |page| walk.fill(page))
}

/// Returns the SQL type that a client sees for a column of a relation.
pub fn data_type(column_type: ColumnType) -> DataType {
    match column_type {
        ColumnType::Int | ColumnType::UInt => DataType::BigInt,
        ColumnType::Double => DataType::Double,
        ColumnType::Decimal => DataType::Decimal { precision: 38, scale: 0 },
        ColumnType::Bytes => DataType::Varbinary(None),
        ColumnType::Date => DataType::Date,
        ColumnType::DateTime | ColumnType::Timestamp => DataType::Datetime,
        ColumnType::Text | ColumnType::Json => DataType::STRING,
    }
}
