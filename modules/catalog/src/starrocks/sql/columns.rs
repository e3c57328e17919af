//! Describes the columns of tables and views, for `DESC` and information_schema.

use quorate_guest::ReadStore;
use quorate_sql::{DefaultValue, KeyKind};

use crate::shared::sql::columns::{Described, Line, Type};
use crate::starrocks::model::{Column, Database, Object};
use crate::starrocks::projection::{self, Output};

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
            Described::of(projection::columns(store, database, view).into_iter().map(view_line))
        }
    }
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

fn view_line(Output { name, comment, data_type }: Output) -> Line {
    Line { comment, ..Line::new(name, data_type.map_or(Type::Unknown, Type::Known)) }
}
