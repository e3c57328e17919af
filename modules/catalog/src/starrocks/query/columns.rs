//! `DESC`, `SHOW COLUMNS` and `SHOW INDEX`.

use quorate_guest::{Failure, Reply, Value};
use quorate_sql::{AggregateType, DefaultValue, Describe, ObjectName, ShowColumns, ShowFilter};

use super::answer::{Answer, Columns};
use super::relations::{self, Relation};
use super::{INFORMATION_SCHEMA, is_information_schema, projection};
use crate::evaluate::Scope;
use crate::iceberg::{metadata, sql as external};
use crate::shared::grants::{Access, INTERNAL, Securable};
use crate::shared::refusal;
use crate::starrocks::keys;
use crate::starrocks::model::{self, Database, Object, Table};

/// The columns of `DESC` and `SHOW COLUMNS`.
const COLUMNS: &str = "Field, Type, Null, Key, Default, Extra";

/// A table or view with its database, or a relation of information_schema.
pub(super) enum Found {
    Object(Database, Object),
    /// A table or view of an external catalog.
    External(Box<external::Found>),
    Relation(&'static Relation),
}

/// Returns the table, view or relation that a statement of a session names.
pub(super) fn find_in(scope: &Scope<'_>, name: &ObjectName) -> Result<Found, Failure> {
    if let Some(lake) = scope.lake(name.catalog.as_deref())? {
        return match lake.described(name)? {
            Some(found) => Ok(Found::External(Box::new(found))),
            None => find(&scope.access(), INFORMATION_SCHEMA, &name.name),
        };
    }
    find(&scope.access(), &scope.database_of(name)?, &name.name)
}

/// Returns the table, view or relation with this name. Fails if the caller has no privilege on it.
pub(super) fn find(access: &Access<'_>, database: &str, name: &str) -> Result<Found, Failure> {
    let missing = || refusal::no_table(&format!("{database}.{name}"));
    if is_information_schema(database) {
        return relations::find(name).map(Found::Relation).ok_or_else(missing);
    }
    let found = keys::database(access.store, database);
    let found = found.ok_or_else(|| refusal::unknown_database(database))?;
    let object = keys::object(access.store, found.id, name).ok_or_else(missing)?;
    access.check_seen(Securable::object(INTERNAL, found.id, object.kind(), object.id()), name)?;
    Ok(Found::Object(found, object))
}

/// The description of a column of a table, view or relation.
struct Line {
    name: String,
    data_type: String,
    nullable: bool,
    key: bool,
    default: Value,
    extra: String,
    comment: String,
}

fn lines(scope: &Scope<'_>, found: &Found) -> Vec<Line> {
    match found {
        Found::Object(_, Object::Table(table)) => table.columns.iter().map(column_line).collect(),
        Found::Object(database, Object::View(view)) => {
            projection::columns(scope.store, database, view).into_iter().map(view_line).collect()
        }
        Found::External(found) => found.definition.columns.iter().map(external_line).collect(),
        Found::Relation(relation) => relation
            .columns
            .iter()
            .map(|(name, column_type)| Line {
                data_type: relations::data_type(*column_type).to_string(),
                ..plain_line(name)
            })
            .collect(),
    }
}

fn plain_line(name: &str) -> Line {
    Line {
        name: name.to_owned(),
        data_type: String::new(),
        nullable: true,
        key: false,
        default: Value::Null,
        extra: String::new(),
        comment: String::new(),
    }
}

fn column_line(column: &model::Column) -> Line {
    Line {
        data_type: column.data_type.to_string(),
        nullable: column.nullable,
        key: column.key,
        default: default_value(column),
        extra: extra(column),
        comment: column.comment.clone(),
        ..plain_line(&column.name)
    }
}

fn view_line(column: projection::Output) -> Line {
    let known = column.data_type.map(|data_type| data_type.to_string());
    Line {
        data_type: known.unwrap_or_else(|| relations::UNKNOWN_TYPE.to_owned()),
        comment: column.comment,
        ..plain_line(&column.name)
    }
}

fn external_line(column: &metadata::Column) -> Line {
    Line {
        data_type: column.sql_type.clone(),
        nullable: !column.required,
        comment: column.comment.clone().unwrap_or_default(),
        ..plain_line(&column.name)
    }
}

/// Returns the default of a column as `DESC` and information_schema show it.
pub(super) fn default_value(column: &model::Column) -> Value {
    match &column.default {
        None => Value::Null,
        Some(DefaultValue::Literal(literal)) => literal.text().map(str::to_owned).into(),
        Some(default) => default.to_string().into(),
    }
}

/// Returns the aggregation or the generating expression as `DESC` and information_schema show it.
pub(super) fn extra(column: &model::Column) -> String {
    match (&column.generated, column.aggregate) {
        (Some(expression), _) => format!("AS {expression}"),
        (None, Some(aggregate)) => AggregateType::keyword(aggregate).to_owned(),
        (None, None) if column.auto_increment => "auto_increment".to_owned(),
        (None, None) => String::new(),
    }
}

pub(super) fn yes(value: bool) -> Value {
    if value { "YES".into() } else { "NO".into() }
}

pub(super) fn describe(scope: &Scope<'_>, describe: &Describe) -> Result<Reply, Failure> {
    let found = find_in(scope, &describe.table)?;
    let mut lines = lines(scope, &found);
    if let Some(pattern) = &describe.column {
        lines.retain(|line| quorate_sql::like_match(pattern, &line.name, true));
    }
    let row = |line: &Line| {
        vec![
            line.name.as_str().into(),
            line.data_type.as_str().into(),
            yes(line.nullable),
            if line.key { "true".into() } else { "false".into() },
            line.default.clone(),
            line.extra.as_str().into(),
        ]
    };
    if !describe.all {
        let mut answer = Answer::new(COLUMNS.split(", "));
        lines.iter().for_each(|line| answer.push(row(line)));
        return answer.reply(None);
    }
    let mut answer =
        Answer::new(["IndexName", "IndexKeysType"].into_iter().chain(COLUMNS.split(", ")));
    let mut push = |index: &str, model: &str, line: &Line| {
        let mut cells = vec![index.into(), model.into()];
        cells.extend(row(line));
        answer.push(cells);
    };
    let model = match &found {
        Found::Object(_, Object::Table(table)) => table.key.table_model(),
        _ => "",
    };
    lines.iter().for_each(|line| push(&describe.table.name, model, line));
    if let Found::Object(_, Object::Table(table)) = &found {
        for rollup in &table.rollups {
            let columns = rollup.columns.iter().filter_map(|name| table.column(name));
            columns.for_each(|column| push(&rollup.name, model, &column_line(column)));
        }
    }
    answer.reply(None)
}

pub(super) fn show(scope: &Scope<'_>, show: &ShowColumns) -> Result<Reply, Failure> {
    let found = find_in(scope, &show.table)?;
    let full = "Field, Type, Collation, Null, Key, Default, Extra, Privileges, Comment";
    let mut answer = Answer::new(if show.full { full } else { COLUMNS }.split(", "));
    for line in lines(scope, &found) {
        let (nullable, key) = (yes(line.nullable), yes(line.key));
        let (name, data_type) = (line.name.into(), line.data_type.into());
        answer.push(match show.full {
            true => vec![
                name,
                data_type,
                "".into(),
                nullable,
                key,
                line.default,
                line.extra.into(),
                "".into(),
                line.comment.into(),
            ],
            false => vec![name, data_type, nullable, key, line.default, line.extra.into()],
        });
    }
    answer.reply(show.filter.as_ref())
}

/// Lists the indexes of a table, with one row per column. Keys are not included, as in StarRocks.
pub(super) fn index(
    scope: &Scope<'_>,
    name: &ObjectName,
    filter: Option<&ShowFilter>,
) -> Result<Reply, Failure> {
    let columns = "Table, Non_unique, Key_name, Seq_in_index, Column_name, Collation, Cardinality, \
                   Sub_part, Packed, Null, Index_type, Comment";
    let columns = Columns::new(columns.split(", "));
    let mut answer =
        Answer::from(columns.integers(&["Non_unique", "Seq_in_index", "Cardinality", "Sub_part"]));
    if let Found::Object(_, Object::Table(table)) = find_in(scope, name)? {
        index_rows(&table).into_iter().for_each(|row| answer.push(row));
    }
    answer.reply(filter)
}

fn index_rows(table: &Table) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for index in &table.indexes {
        for (at, column) in index.columns.iter().enumerate() {
            let nullable = table.column(column).is_some_and(|column| column.nullable);
            rows.push(vec![
                table.name.as_str().into(),
                Value::Int(1),
                index.name.as_str().into(),
                Value::Int(at as i64 + 1),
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
    rows
}
