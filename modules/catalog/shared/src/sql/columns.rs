//! The columns of tables and views, as `DESC`, `SHOW COLUMNS`, `SHOW INDEX` and
//! `information_schema.columns` show them.

use std::ops::ControlFlow;

use quorate_guest::{Failure, Reply, Value, errors};
use quorate_sql::{DataType, Describe, IndexDef, KeyKind, Rollup, ShowColumns, ShowFilter};

use super::answer::{Answer, Columns};
use super::page::{Page, Position, Row};
use super::{CHARSET, COLLATION};
use crate::names::Name;

/// The columns of `DESC` and `SHOW COLUMNS`.
const COLUMNS: &str = "Field, Type, Null, Key, Default, Extra";
/// The name that is shown for [`Type::Unknown`].
const UNKNOWN_TYPE: &str = "unknown";

/// The description of a table, view or relation.
#[derive(Default)]
pub struct Described {
    /// The columns.
    pub columns: Vec<Line>,
    /// The table model, which only StarRocks' own tables have.
    pub model: Option<KeyKind>,
    /// The rollups.
    pub rollups: Vec<Rollup>,
    /// The indexes.
    pub indexes: Vec<IndexDef>,
    /// The warning that says what the description lacks.
    pub gap: Option<String>,
    /// The document with which the catalog can close the gap, if the host has not read it yet.
    pub unread: Option<String>,
}

/// The description of a column of a table, view or relation.
pub struct Line {
    /// The name.
    pub name: String,
    /// The type.
    pub data_type: Type,
    /// True if the column can be NULL.
    pub nullable: bool,
    /// The kind of the key to which the column belongs.
    pub key: Option<KeyKind>,
    /// The value of rows that give none.
    pub default: Option<String>,
    /// The aggregation, or another remark on the values.
    pub extra: String,
    /// The expression of a generated column.
    pub generated: Option<String>,
    /// The comment; empty if there is none.
    pub comment: String,
}

/// The type of a column.
pub enum Type {
    /// A type of StarRocks.
    Known(DataType),
    /// The name of a type that StarRocks may not have.
    Named(String),
    /// The type of a view's column that could not be derived.
    Unknown,
}

impl Type {
    fn text(&self) -> String {
        match self {
            Type::Known(data_type) => data_type.to_string(),
            Type::Named(name) => name.clone(),
            Type::Unknown => UNKNOWN_TYPE.to_owned(),
        }
    }
}

impl Line {
    /// Returns a column that can be NULL and has no other attribute.
    pub fn new(name: String, data_type: Type) -> Self {
        Self {
            name,
            data_type,
            nullable: true,
            key: None,
            default: None,
            extra: String::new(),
            generated: None,
            comment: String::new(),
        }
    }

    /// Returns the values for [`COLUMNS`]. The statements differ in their words for `key`.
    fn cells(&self, key: Value) -> Row {
        vec![
            self.name.as_str().into(),
            self.data_type.text().into(),
            yes(self.nullable),
            key,
            self.default.clone().into(),
            self.extra.as_str().into(),
        ]
    }

    /// Returns the row in `information_schema.columns`. `position` counts from 1.
    fn row(self, (catalog, schema, table): (&str, &str, &str), position: i64) -> Row {
        let column_type = self.data_type.text();
        let (family, data_type): (Value, _) = match self.data_type {
            Type::Known(data_type) => (data_type.data_type().into(), Some(data_type)),
            Type::Named(name) => {
                (name.split(['(', '<']).next().into(), quorate_sql::data_type(&name).ok())
            }
            Type::Unknown => (UNKNOWN_TYPE.into(), None),
        };
        let data_type = data_type.as_ref();
        let number = |number: Option<u32>| number.map(i64::from).into();
        let length = data_type.and_then(DataType::character_length);
        let precision = data_type.and_then(DataType::numeric_precision);
        let scale = data_type.and_then(DataType::numeric_scale);
        let textual = matches!(data_type, Some(DataType::Char(_) | DataType::Varchar(_)));
        let charset = |name: &str| if textual { Value::from(name) } else { Value::Null };
        let key = match self.key {
            None => "",
            Some(KeyKind::Primary) => "PRI",
            Some(KeyKind::Unique) => "UNI",
            Some(KeyKind::Aggregate) => "AGG",
            Some(KeyKind::Duplicate) => "DUP",
        };
        vec![
            catalog.into(),
            schema.into(),
            table.into(),
            self.name.into(),
            Value::Int(position),
            self.default.into(),
            yes(self.nullable),
            family,
            number(length),
            number(length),
            number(precision),
            number(scale),
            number(data_type.and_then(DataType::datetime_precision)),
            charset(CHARSET),
            charset(COLLATION),
            column_type.into(),
            key.into(),
            self.extra.into(),
            "".into(),
            self.comment.into(),
            number(precision.or(length)),
            number(scale),
            self.generated.into(),
            Value::Null,
        ]
    }
}

impl Described {
    /// Returns the description of an object that has only columns.
    pub fn of(columns: impl IntoIterator<Item = Line>) -> Self {
        Self { columns: columns.into_iter().collect(), ..Self::default() }
    }

    /// Adds the wanted rows in `information_schema.columns` to a page. `place` has the names of the
    /// catalog, the database and the object.
    pub fn fill(
        self,
        place: (&str, &str, &str),
        wanted: &Name,
        here: &Position,
        page: &mut Page<'_>,
    ) -> ControlFlow<()> {
        page.pass_columns(self.columns.len());
        let lines = (1..).zip(self.columns).filter(|(_, line)| wanted.admits(&line.name));
        page.add_each(here, lines, |(position, line)| line.row(place, position))
    }

    /// Answers a `DESC`.
    pub fn describe(&self, describe: &Describe) -> Result<Reply, Failure> {
        let is_wanted = |line: &&Line| {
            let pattern = describe.column.as_ref();
            pattern.is_none_or(|pattern| quorate_sql::like_match(pattern, &line.name, true))
        };
        let lines = self.columns.iter().filter(is_wanted);
        let row = |line: &Line| line.cells(line.key.is_some().to_string().into());
        if !describe.all {
            let mut answer = Answer::new(COLUMNS.split(", "));
            lines.for_each(|line| answer.push(row(line)));
            return self.reply(answer, None);
        }
        let mut answer =
            Answer::new(["IndexName", "IndexKeysType"].into_iter().chain(COLUMNS.split(", ")));
        let model = self.model.map_or("", KeyKind::table_model);
        let mut push = |index: &str, line: &Line| {
            let mut cells = vec![index.into(), model.into()];
            cells.extend(row(line));
            answer.push(cells);
        };
        lines.for_each(|line| push(&describe.table.name, line));
        for rollup in &self.rollups {
            let lines = rollup.columns.iter().filter_map(|name| self.column(name));
            lines.for_each(|line| push(&rollup.name, line));
        }
        self.reply(answer, None)
    }

    /// Answers a `SHOW COLUMNS`.
    pub fn show_columns(&self, show: &ShowColumns) -> Result<Reply, Failure> {
        let full = "Field, Type, Collation, Null, Key, Default, Extra, Privileges, Comment";
        let mut answer = Answer::new(if show.full { full } else { COLUMNS }.split(", "));
        for line in &self.columns {
            let mut row = line.cells(yes(line.key.is_some()));
            if show.full {
                // The collation follows the type.
                row.insert(2, "".into());
                row.extend(["".into(), line.comment.as_str().into()]);
            }
            answer.push(row);
        }
        self.reply(answer, show.filter.as_ref())
    }

    fn reply(&self, answer: Answer, filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
        let warn = |reply: Reply, gap: &String| {
            reply.with_warning(errors::UNSUPPORTED.number, gap.clone())
        };
        Ok(self.gap.iter().fold(answer.reply(filter)?, warn))
    }

    /// Answers a `SHOW INDEX`, with one row per column. Keys are not included, as in StarRocks.
    pub fn show_index(&self, table: &str, filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
        let columns = "Table, Non_unique, Key_name, Seq_in_index, Column_name, Collation, \
                       Cardinality, Sub_part, Packed, Null, Index_type, Comment";
        let numbers = ["Non_unique", "Seq_in_index", "Cardinality", "Sub_part"];
        let mut answer = Answer::from(Columns::new(columns.split(", ")).integers(&numbers));
        for index in &self.indexes {
            for (column, position) in index.columns.iter().zip(1..) {
                let nullable = self.column(column).is_some_and(|line| line.nullable);
                answer.push(vec![
                    table.into(),
                    Value::Int(1),
                    index.name.as_str().into(),
                    Value::Int(position),
                    column.as_str().into(),
                    Value::Null,
                    Value::Null,
                    Value::Null,
                    Value::Null,
                    if nullable { "YES".into() } else { "".into() },
                    index.using.clone().into(),
                    index.comment.clone().unwrap_or_default().into(),
                ]);
            }
        }
        answer.reply(filter)
    }

    /// Returns the column with this name. Case does not matter.
    fn column(&self, name: &str) -> Option<&Line> {
        self.columns.iter().find(|line| line.name.eq_ignore_ascii_case(name))
    }
}

fn yes(value: bool) -> Value {
    if value { "YES".into() } else { "NO".into() }
}
