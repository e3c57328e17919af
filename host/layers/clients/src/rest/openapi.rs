//! Describes the interface of a module in OpenAPI 3.1, from which generators make clients.

use quorate_wire::api::{Call, EXACT_MAX, Field, NamedType, Shape, TypeKind};
use serde_json::{Map, Value, json};

use crate::config::{Config, Port};
use crate::session::{
    Application, BATCH_CALLS_MAX, BATCH_PATH, ERROR_EVENT, POSITION_EVENT, types_in,
};

/// The end of the name of a type as a request has it: without unknown members.
const CLOSED: &str = ".InRequest";

pub(super) fn document(
    Application { name, version, api, .. }: &Application,
    config: &Config,
) -> Value {
    let mut paths = json!({ "/events": { "get": events(&api.topics) } });
    for call in &api.calls {
        paths[format!("/{}", call.name)]["post"] = operation(call, api.has_idempotency_keys);
    }
    if api.has_idempotency_keys && api.calls.iter().any(|call| call.is_command) {
        paths[BATCH_PATH]["post"] = batch(&api.calls);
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
        "QuorateEvents": described(object(&api.topics, false), "The data of each topic's events."),
    });
    // A later version may add fields to the types in results and events.
    let results = api.calls.iter().map(|call| &call.result);
    let received = types_in(api, results.chain(api.topics.iter().map(|topic| &topic.shape)));
    for named in &api.types {
        let is_closed = !received.contains(named.name.as_str());
        schemas[&named.name] = described(definition(named, is_closed), &named.doc);
    }
    for call in &api.calls {
        let sent = types_in(api, call.arguments.iter().map(|argument| &argument.shape));
        if !sent.is_disjoint(&received) {
            let body = &mut paths[format!("/{}", call.name)]["post"]["requestBody"];
            let body = &mut body["content"]["application/json"]["schema"];
            // Validators obey a condition, and generators still make one class for each type.
            body["then"] = with_closed_types(body.clone());
            body["if"] = true.into();
            for named in sent.iter().filter_map(|name| api.named(name)) {
                let name = format!("{}{CLOSED}", named.name);
                let closed = NamedType { name, ..named.clone() };
                schemas[&closed.name] = with_closed_types(definition(&closed, true));
            }
        }
    }
    if api.layout.is_some() {
        [&mut paths, &mut schemas].into_iter().for_each(allow_digits);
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

fn key_parameter() -> Value {
    json!({
        "name": "Idempotency-Key",
        "in": "header",
        "description": "A request that is repeated with the same key gets the first answer.",
        "schema": { "type": "string", "minLength": 1, "maxLength": 255, "pattern": "^[!-~]([ -~]*[!-~])?$" },
    })
}

fn batch(calls: &[Call]) -> Value {
    const ARGUMENTS: &str = "The body of the same call alone. A wrong call gets its own error \
                             among the results, or gives its status to an atomic batch.";
    let commands = calls.iter().filter(|call| call.is_command).map(|call| call.name.as_str());
    let call = json!({
        "type": "object",
        "required": ["call"],
        "additionalProperties": false,
        "properties": {
            "call": { "type": "string", "enum": commands.collect::<Vec<_>>() },
            "arguments": { "type": "object", "description": ARGUMENTS },
        },
    });
    let request = json!({
        "type": "object",
        "required": ["calls"],
        "additionalProperties": false,
        "properties": {
            "atomic": { "type": "boolean", "description": "Whether all calls take effect or none." },
            "calls": { "type": "array", "items": call, "minItems": 1, "maxItems": BATCH_CALLS_MAX },
        },
    });
    let result = json!({
        "type": "object",
        "description": "Either the member `result`, or the members of a `QuorateError`.",
    });
    let results = json!({
        "type": "object",
        "required": ["results"],
        "properties": { "results": { "type": "array", "items": result } },
    });
    json!({
        "operationId": "run_batch_of_commands",
        "description": "Runs many commands in order, with one request and one idempotency key.",
        "parameters": [key_parameter()],
        "requestBody": { "required": true, "content": content(request) },
        "responses": {
            "200": { "description": "One result for each call.", "content": content(results) },
            "default": error(),
        },
    })
}

fn operation(call: &Call, has_keys: bool) -> Value {
    let position = json!({
        "description": "The position from which `/events` has all later events.",
        "required": true,
        "schema": { "type": "string" },
    });
    let operation = json!({
        "operationId": call.name,
        "parameters": if call.is_command && has_keys { vec![key_parameter()] } else { Vec::new() },
        "requestBody": {
            "required": call.arguments.iter().any(|argument| !argument.shape.is_optional()),
            "content": content(object(&call.arguments, true)),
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

fn with_closed_types(mut schema: Value) -> Value {
    let mut waiting = vec![&mut schema];
    while let Some(part) = waiting.pop() {
        if let Some(Value::String(target)) = part.get_mut("$ref") {
            target.push_str(CLOSED);
        }
        match part {
            Value::Object(members) => waiting.extend(members.values_mut()),
            Value::Array(items) => waiting.extend(items),
            _ => {}
        }
    }
    schema
}

/// Gives each wide integer its second form: the digits in a string.
fn allow_digits(schema: &mut Value) {
    const DIGITS: &str = "Beyond 2^53, which JavaScript would round, a string has the digits.";
    if let Some(max) = schema["maximum"].as_u64().filter(|max| *max > EXACT_MAX) {
        let own = schema["description"].as_str();
        schema["description"] =
            own.map_or(DIGITS.to_owned(), |it| format!("{it}\n\n{DIGITS}")).into();
        let min = schema["minimum"].as_i64().filter(|min| *min < 0);
        let negative = min.map(|min| format!("|-({})", digits_up_to(min.unsigned_abs())));
        let pattern = format!("^(0|{}{})$", digits_up_to(max), negative.unwrap_or_default());
        schema["pattern"] = pattern.into();
        schema["type"] = json!(["integer", "string"]);
    }
    match schema {
        Value::Object(members) => members.values_mut().for_each(allow_digits),
        Value::Array(items) => items.iter_mut().for_each(allow_digits),
        _ => {}
    }
}

/// Returns a regular expression for the numbers from 1 to `max`, which has several digits.
fn digits_up_to(max: u64) -> String {
    let digits = max.to_string();
    let mut forms = vec![format!("[1-9][0-9]{{0,{}}}", digits.len() - 2)];
    for (at, digit) in digits.bytes().map(|digit| digit - b'0').enumerate() {
        let lowest = u8::from(at == 0);
        if digit > lowest {
            let rest = digits.len() - at - 1;
            forms.push(format!("{}[{lowest}-{}][0-9]{{{rest}}}", &digits[..at], digit - 1));
        }
    }
    forms.push(digits);
    forms.join("|")
}

fn definition(NamedType { name, kind, .. }: &NamedType, is_closed: bool) -> Value {
    let variant = |(variant, fields): &(String, Vec<Field>)| {
        let mut schema = object(fields, is_closed);
        schema["title"] = format!("{name}{variant}").into();
        schema["properties"]["type"] = json!({ "type": "string", "const": variant });
        if let Value::Array(required) = &mut schema["required"] {
            required.push("type".into());
        }
        schema
    };
    match kind {
        TypeKind::Struct(fields) => object(fields, is_closed),
        TypeKind::Choice(names) => json!({ "type": "string", "enum": names }),
        TypeKind::Variants(all) => json!({ "oneOf": all.iter().map(variant).collect::<Vec<_>>() }),
    }
}

/// Returns the schema of an object. A closed one has no other members.
fn object(fields: &[Field], is_closed: bool) -> Value {
    let property = |it: &Field| (it.name.clone(), described(schema(&it.shape), &it.doc));
    let required = fields.iter().filter(|it| !it.shape.is_optional()).map(|it| &it.name);
    json!({
        "type": "object",
        "properties": fields.iter().map(property).collect::<Map<_, _>>(),
        "required": required.collect::<Vec<_>>(),
        "additionalProperties": !is_closed,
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
