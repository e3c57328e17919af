//! Builds answers, and evaluates their conditions.

use std::borrow::Cow;

use quorate_guest::{Column, ColumnType, Failure, Reply, SortKey, Value};
use quorate_sql::{OrderBy, ShowFilter, like_match};

use crate::refusal;

/// Columns of information_schema that a condition can name, as in StarRocks, each with the start of
/// the name of the first column for which it stands.
const ALIASES: [(&str, &str); 4] = [
    ("SCHEMA_NAME", "Database"),
    ("TABLE_NAME", "Tables_in_"),
    ("TABLE_NAME", "Name"),
    ("COLUMN_NAME", "Field"),
];

/// The columns of an answer.
#[derive(Debug, Clone)]
pub struct Columns(pub Vec<Column>);

impl Columns {
    /// Creates text columns with these names.
    pub fn new<'n>(names: impl IntoIterator<Item = &'n str>) -> Self {
        Self(names.into_iter().map(Column::text).collect())
    }

    /// Changes the type of the named columns to integer.
    pub fn integers(self, names: &[&str]) -> Self {
        self.typed(ColumnType::Int, names)
    }

    /// Changes the type of the named columns to points in time.
    pub fn timestamps(self, names: &[&str]) -> Self {
        self.typed(ColumnType::Timestamp, names)
    }

    fn typed(mut self, column_type: ColumnType, names: &[&str]) -> Self {
        for column in self.0.iter_mut().filter(|c| names.contains(&c.name.as_str())) {
            column.column_type = column_type;
        }
        self
    }

    /// Checks that a condition only names existing columns.
    ///
    /// # Errors
    /// Fails if it names another column.
    pub fn check(&self, filter: Option<&ShowFilter>) -> Result<(), Failure> {
        if let Some(ShowFilter::Where(filter)) = filter {
            for name in filter.columns() {
                self.position(name, "where clause")?;
            }
        }
        Ok(())
    }

    /// Returns whether a row fulfils the condition of a `SHOW`. `LIKE` applies to the first column.
    pub fn fulfils(&self, row: &[Value], filter: Option<&ShowFilter>) -> bool {
        match filter {
            None => true,
            Some(ShowFilter::Like(pattern)) => {
                row.first().and_then(text).is_some_and(|name| like_match(pattern, &name, true))
            }
            Some(ShowFilter::Where(filter)) => {
                filter.matches(&|name| row.get(self.find(name)?).and_then(text))
            }
        }
    }

    /// Returns the sort columns of an `ORDER BY`.
    ///
    /// # Errors
    /// Fails if it names an unknown column.
    pub fn sort_keys(&self, order_by: &[OrderBy]) -> Result<Vec<SortKey>, Failure> {
        let key = |order: &OrderBy| {
            let column = self.position(&order.column, "order clause")?;
            Ok(SortKey { column, descending: order.descending })
        };
        order_by.iter().map(key).collect()
    }

    fn position(&self, name: &str, place: &str) -> Result<u32, Failure> {
        let found = self.find(name).and_then(|at| u32::try_from(at).ok());
        found.ok_or_else(|| refusal::unknown_column(name, place))
    }

    /// Returns the position of the column that has this name, here or in information_schema.
    fn find(&self, name: &str) -> Option<usize> {
        self.0.iter().position(|column| column.name.eq_ignore_ascii_case(name)).or_else(|| {
            let first = &self.0.first()?.name;
            let names_first = |(alias, start): &(&str, &str)| {
                alias.eq_ignore_ascii_case(name) && first.starts_with(start)
            };
            ALIASES.iter().any(names_first).then_some(0)
        })
    }
}

/// An answer that fits into the memory of one call.
pub struct Answer {
    columns: Columns,
    rows: Vec<Vec<Value>>,
}

impl From<Columns> for Answer {
    fn from(columns: Columns) -> Self {
        Self { columns, rows: Vec::new() }
    }
}

impl Answer {
    /// Creates an answer without rows, whose columns have these names and contain text.
    pub fn new<'n>(columns: impl IntoIterator<Item = &'n str>) -> Self {
        Columns::new(columns).into()
    }

    /// Adds a row, which must have a value for each column.
    pub fn push(&mut self, row: Vec<Value>) {
        self.rows.push(row);
    }

    /// Returns the reply with the rows that fulfil the condition of a `SHOW`.
    ///
    /// # Errors
    /// Fails if the condition uses an unknown column.
    pub fn reply(mut self, filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
        self.columns.check(filter)?;
        self.rows.retain(|row| self.columns.fulfils(row, filter));
        Ok(Reply::rows(self.columns.0, self.rows))
    }
}

/// Returns a value as text, to which conditions are applied, or `None` for NULL. The answers of the
/// catalog contain no bytes or floats.
fn text(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::Null | Value::Bytes(_) | Value::Double(_) => None,
        Value::Int(number) => Some(number.to_string().into()),
        Value::UInt(number) => Some(number.to_string().into()),
        Value::Text(text) => Some(text.into()),
    }
}
