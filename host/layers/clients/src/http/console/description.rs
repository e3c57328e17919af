//! Writes the description of a module as JSON. `host/console/web/core/offer.js` has its types.

use quorate_wire::access::Access;
use quorate_wire::api::{Call, Field, NamedType, Shape, TypeKind};
use quorate_wire::{Api, ColumnType, Description, Relation, RelationColumn, StatementKind};
use serde_json::{Value, json};

use crate::session::ActiveModule;

pub(super) fn of_module(module: &ActiveModule) -> Value {
    let Description { name, version, relations, statements, .. } = &module.description;
    // A module that is written by hand has no interface: only its statements describe it.
    let no_interface = Api::default();
    let api = module.api.as_deref().unwrap_or(&no_interface);
    let statement = |kind: &StatementKind| json!({ "syntax": kind.syntax, "writes": kind.writes });

    json!({
        "name": name,
        "version": version,
        "is_beside": module.is_beside,
        "doc": api.doc,
        "tables": relations.iter().map(|relation| table(relation, api)).collect::<Value>(),
        "calls": api.calls.iter().map(|it| call(it, api)).collect::<Value>(),
        "types": api.types.iter().map(named_type).collect::<Value>(),
        "statements": statements.iter().map(statement).collect::<Value>(),
    })
}

fn table(Relation { name, columns }: &Relation, api: &Api) -> Value {
    let stored = api.tables.iter().find(|table| table.name == name.name);
    let path: Vec<_> = name.catalog.iter().chain([&name.schema, &name.name]).collect();
    let column = |(at, column): (usize, &RelationColumn)| {
        json!({
            "name": column.name,
            "is_integer": matches!(column.column_type, ColumnType::Int | ColumnType::UInt),
            "is_bytes": column.column_type == ColumnType::Bytes,
            "is_constrainable": column.constrainable,
            "key_type": stored.and_then(|table| table.key.get(at)),
        })
    };

    json!({
        "path": path,
        "columns": columns.iter().enumerate().map(column).collect::<Value>(),
        "row": stored.map(|table| shape(&table.row)),
    })
}

fn call(call: &Call, api: &Api) -> Value {
    let access = api.access.get(&call.name).map(|access| match access {
        Access::Public => json!("public"),
        Access::Role(role) => json!({ "role": role }),
    });
    json!({
        "name": call.name,
        "doc": call.doc,
        "is_command": call.is_command,
        "access": access,
        "arguments": fields(&call.arguments),
        "result": shape(&call.result),
    })
}

fn fields(all: &[Field]) -> Value {
    let field = |it: &Field| json!({ "name": it.name, "doc": it.doc, "shape": shape(&it.shape) });
    all.iter().map(field).collect()
}

fn named_type(NamedType { name, doc, kind }: &NamedType) -> Value {
    let mut described = json!({ "name": name, "doc": doc });
    match kind {
        TypeKind::Struct(members) => described["fields"] = fields(members),
        TypeKind::Choice(names) => described["choices"] = json!(names),
        TypeKind::Variants(all) => {
            let variants =
                all.iter().map(|(name, own)| json!({ "name": name, "fields": fields(own) }));
            described["variants"] = variants.collect();
        }
    }
    described
}

/// The decoder of a shape has limited its depth.
fn shape(described: &Shape) -> Value {
    match described {
        Shape::Nothing => json!({ "kind": "nothing" }),
        Shape::Bool => json!({ "kind": "bool" }),
        // JavaScript would round the bounds of wide integers.
        Shape::Integer { min, max } => {
            json!({ "kind": "integer", "min": min.to_string(), "max": max.to_string() })
        }
        Shape::Text => json!({ "kind": "text" }),
        Shape::Named(name) => json!({ "kind": "named", "name": name }),
        Shape::Optional(inner) => json!({ "kind": "optional", "inner": shape(inner) }),
        Shape::List(inner) => json!({ "kind": "list", "inner": shape(inner) }),
        Shape::Map(inner) => json!({ "kind": "map", "inner": shape(inner) }),
    }
}
