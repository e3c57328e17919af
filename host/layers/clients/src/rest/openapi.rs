//! Describes the interface of a module in OpenAPI 3.1, from which generators make clients.

use quorate_wire::api::{Call, Field, NamedType, Shape, TypeKind};
use serde_json::{Map, Value, json};

use crate::config::{Config, Port};
use crate::session::{Application, ERROR_EVENT, POSITION_EVENT};

pub(super) fn document(Application { name, version, api }: &Application, config: &Config) -> Value {
    let mut paths = json!({ "/events": { "get": events(&api.topics) } });
    for call in &api.calls {
        paths[format!("/{}", call.name)]["post"] = operation(call, api.has_idempotency_keys);
    }
    let mut schemas = json!({
        "QuorateError": {
            "type": "object",
            "required": ["error", "code", "message"],
            "properties": {
                "error": { "type": "string", "description": "The name of the error, for programs." },
                "code": { "type": "integer", "description": "The error number that SQL clients get." },
                "message": { "type": "string", "description": "The reason, for people." },
            },
        },
        "QuorateEvents": described(object(&api.topics), "The data of each topic's events."),
    });
    for named in &api.types {
        schemas[&named.name] = described(definition(named), &named.doc);
    }
    let public = config.public_url(Port::Rest).map(String::from).unwrap_or_default();
    json!({
        "openapi": "3.1.0",
        "info": described(json!({ "title": name, "version": version }), &api.doc),
        "servers": [{ "url": format!("{}/modules/{name}", public.trim_end_matches('/')) }],
        "security": [{ "token": [] }, { "password": [] }],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer" },
                "password": { "type": "http", "scheme": "basic" },
            },
        },
    })
}

fn operation(call: &Call, has_keys: bool) -> Value {
    let key = json!({
        "name": "Idempotency-Key",
        "in": "header",
        "description": "A request that is repeated with the same key gets the first answer.",
        "schema": { "type": "string", "minLength": 1, "maxLength": 255, "pattern": "^[!-~]([ -~]*[!-~])?$" },
    });
    let position = json!({
        "description": "The position from which `/events` has all later events.",
        "required": true,
        "schema": { "type": "string" },
    });
    let operation = json!({
        "operationId": call.name,
        "parameters": if call.is_command && has_keys { vec![key] } else { Vec::new() },
        "requestBody": {
            "required": call.arguments.iter().any(|argument| !argument.shape.is_optional()),
            "content": content(object(&call.arguments)),
        },
        "responses": {
            "200": {
                "description": "The result.",
                "headers": { "Quorate-Position": position },
                "content": content(schema(&call.result)),
            },
            "default": error(),
        },
    });
    described(operation, &call.doc)
}

fn events(topics: &[Field]) -> Value {
    let names: Vec<_> = topics.iter().map(|topic| topic.name.as_str()).collect();
    let text = |name: &str, place: &str, doc: &str| json!({ "name": name, "in": place, "description": doc, "schema": { "type": "string" } });
    let of_topics = format!("Topics, separated by commas. Default: all ({}).", names.join(", "));
    json!({
        "operationId": "follow_live_events",
        "description": format!(
            "Server-Sent Events. The name of an event is its topic, and `QuorateEvents` has its \
             data. `{POSITION_EVENT}` only carries an id. `{ERROR_EVENT}` ends the stream with a \
             `QuorateError`."
        ),
        "parameters": [
            text("topics", "query", &of_topics),
            text("after", "query", "The position after which the stream begins. Default: now."),
            text("Last-Event-ID", "header", "The same as `after`, and goes before it."),
        ],
        "responses": {
            "200": {
                "description": "The events, without an end.",
                "content": { "text/event-stream": { "schema": { "type": "string" } } },
            },
            "default": error(),
        },
    })
}

fn error() -> Value {
    json!({ "description": "An error.", "content": content(reference("QuorateError")) })
}

fn content(schema: Value) -> Value {
    json!({ "application/json": { "schema": schema } })
}

fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

fn described(mut item: Value, doc: &str) -> Value {
    if !doc.is_empty() {
        item["description"] = doc.into();
    }
    item
}

fn definition(NamedType { name, kind, .. }: &NamedType) -> Value {
    let variant = |(variant, fields): &(String, Vec<Field>)| {
        let mut schema = object(fields);
        schema["title"] = format!("{name}{variant}").into();
        schema["properties"]["type"] = json!({ "type": "string", "const": variant });
        if let Value::Array(required) = &mut schema["required"] {
            required.push("type".into());
        }
        schema
    };
    match kind {
        TypeKind::Struct(fields) => object(fields),
        TypeKind::Choice(names) => json!({ "type": "string", "enum": names }),
        TypeKind::Variants(all) => json!({ "oneOf": all.iter().map(variant).collect::<Vec<_>>() }),
    }
}

fn object(fields: &[Field]) -> Value {
    let property = |it: &Field| (it.name.clone(), described(schema(&it.shape), &it.doc));
    let required = fields.iter().filter(|it| !it.shape.is_optional()).map(|it| &it.name);
    json!({
        "type": "object",
        "properties": fields.iter().map(property).collect::<Map<_, _>>(),
        "required": required.collect::<Vec<_>>(),
        "additionalProperties": false,
    })
}

fn schema(shape: &Shape) -> Value {
    match shape {
        Shape::Nothing => json!({ "type": "null" }),
        Shape::Bool => json!({ "type": "boolean" }),
        Shape::Integer { min, max } => {
            let format = match (i32::try_from(*max), i64::try_from(*max)) {
                (Ok(_), _) => "int32",
                (_, Ok(_)) => "int64",
                _ => "uint64",
            };
            json!({ "type": "integer", "format": format, "minimum": min, "maximum": max })
        }
        Shape::Text => json!({ "type": "string" }),
        Shape::Named(name) => reference(name),
        Shape::Optional(inner) => json!({ "anyOf": [schema(inner), schema(&Shape::Nothing)] }),
        Shape::List(inner) => json!({ "type": "array", "items": schema(inner) }),
        Shape::Map(inner) => json!({ "type": "object", "additionalProperties": schema(inner) }),
    }
}
