//! The relations of `information_schema` about variables, character sets, engines and keywords.
//! They have the rows of the `SHOW` statements, under MySQL's names of columns.

use std::sync::Arc;

use quorate_sql::{RESERVED, Scope};
use quorate_wire::{Body, Column, ColumnType, Failure, RelationName, Reply, Rows, Value};

use crate::query;
use crate::session::{show, variables};

/// Reads the rows of a relation for a session.
type Read = fn(&query::Scope) -> Result<Rows, Failure>;

const VARIABLE_COLUMNS: &str = "VARIABLE_NAME VARIABLE_VALUE";

const RELATIONS: [(&str, Read); 7] = [
    ("character_sets", |_| character_sets()),
    ("collations", |_| {
        let names =
            "COLLATION_NAME CHARACTER_SET_NAME ID IS_DEFAULT IS_COMPILED SORTLEN PAD_ATTRIBUTE";
        Ok(renamed(show::collations(None)?, names))
    }),
    ("engines", |_| {
        Ok(renamed(show::engines(), "ENGINE SUPPORT COMMENT TRANSACTIONS XA SAVEPOINTS"))
    }),
    ("global_variables", |scope| values(Scope::Global, &scope.global_variables)),
    ("keywords", |_| {
        let columns = vec![Column::text("WORD"), Column::new("RESERVED", ColumnType::Int)];
        let rows = RESERVED.iter().map(|word| vec![Value::from(*word), Value::Int(1)]);
        Ok(Rows { columns, rows: rows.collect() })
    }),
    ("session_variables", |scope| values(Scope::Session, &scope.system_variables)),
    ("verbose_session_variables", verbose_variables),
];

/// Returns the relations whose names occur in a query, each in the default catalog and in the
/// session's current one.
pub fn relations(scope: &query::Scope, sql: &str) -> Vec<(RelationName, Result<Rows, Failure>)> {
    let sql = sql.to_ascii_lowercase();
    let current = scope.place().catalog;
    let mut found = Vec::new();
    for (name, read) in RELATIONS.into_iter().filter(|(name, _)| sql.contains(name)) {
        let name = RelationName::new("information_schema", name);
        if let Some(catalog) = current {
            let name = RelationName { catalog: Some(catalog.to_owned()), ..name.clone() };
            found.push((name, read(scope)));
        }
        found.push((name, read(scope)));
    }
    found
}

fn character_sets() -> Result<Rows, Failure> {
    let names = "CHARACTER_SET_NAME DESCRIPTION DEFAULT_COLLATE_NAME MAXLEN";
    let mut sets = renamed(show::charsets(None)?, names);
    sets.columns.swap(1, 2);
    sets.rows.iter_mut().for_each(|row| row.swap(1, 2));
    Ok(sets)
}

fn values(scope: Scope, values: &variables::Values) -> Result<Rows, Failure> {
    Ok(renamed(show::variables(scope, values, values, None)?, VARIABLE_COLUMNS))
}

fn verbose_variables(scope: &query::Scope) -> Result<Rows, Failure> {
    let defaults = values(Scope::Session, &Arc::new(variables::defaults()))?.rows;
    let mut own = values(Scope::Session, &scope.system_variables)?;
    own.columns.extend([Column::text("DEFAULT_VALUE"), Column::new("IS_CHANGED", ColumnType::Int)]);
    for row in &mut own.rows {
        let default = defaults.iter().find(|default| default[0] == row[0]);
        let default = default.map_or(Value::Null, |default| default[1].clone());
        let is_changed = Value::Int(i64::from(default != row[1]));
        row.extend([default, is_changed]);
    }
    Ok(own)
}

/// Returns the rows of a reply under other names of columns, which blanks separate.
fn renamed(reply: Reply, names: &str) -> Rows {
    let Body::Rows(mut rows) = reply.body else {
        return Rows { columns: names.split(' ').map(Column::text).collect(), rows: Vec::new() };
    };
    for (column, name) in rows.columns.iter_mut().zip(names.split(' ')) {
        name.clone_into(&mut column.name);
    }
    rows
}
