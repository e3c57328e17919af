//! Describes the columns of tables and views, for `DESC` and information_schema.

use quorate_guest::ReadStore;
use quorate_sql::{DefaultValue, KeyKind, Rollup};

use crate::model::{Column, Database, Object};
use crate::shared::sql::columns::{Described, Line, Type};
use crate::views;

/// Returns the description of a table or view.
pub(super) fn describe(store: &dyn ReadStore, database: &Database, object: &Object) -> Described {
    match object {
        Object::Table(table) => Described {
            columns: table.columns.iter().map(|column| column_line(column, table.key)).collect(),
            model: Some(table.key),
            rollups: table.rollups.clone(),
            indexes: table.indexes.clone(),
            ..Described::default()
        },
        Object::View(view) => {
            let mut comments = view.columns.iter().map(|column| column.comment.clone());
            let columns = views::completed(store, database, view).columns.into_iter();
            Described::of(columns.map(|(name, data_type)| Line {
                comment: comments.next().flatten().unwrap_or_default(),
                ..Line::new(name, data_type.map_or(Type::Unknown, Type::Known))
            }))
        }
    }
}

/// Returns the synchronous materialized views of a table, as rollups of the columns that they use.
pub(super) fn rollups(store: &dyn ReadStore, database: &Database, table: &Object) -> Vec<Rollup> {
    let rollup = |(name, columns)| Rollup {
        name,
        columns,
        duplicate_key: Vec::new(),
        from: None,
        properties: Vec::new(),
    };
    views::of_table(store, (database.id, table.id())).into_iter().map(rollup).collect()
}

fn column_line(column: &Column, key: KeyKind) -> Line {
    let default = match &column.default {
        None => None,
        Some(DefaultValue::Literal(literal)) => literal.text().map(str::to_owned),
        Some(default) => Some(default.to_string()),
    };
    let extra = match (&column.generated, column.aggregate) {
        (Some(expression), _) => format!("AS {expression}"),
        (None, Some(aggregate)) => aggregate.keyword().to_owned(),
        (None, None) if column.auto_increment => "auto_increment".to_owned(),
        (None, None) => String::new(),
    };
    Line {
        name: column.name.clone(),
        data_type: Type::Known(column.data_type.clone()),
        nullable: column.nullable,
        key: column.key.then_some(key),
        default,
        extra,
        generated: column.generated.clone(),
        comment: column.comment.clone(),
    }
}
