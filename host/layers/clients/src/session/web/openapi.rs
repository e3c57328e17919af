//! Describes the interface of a module in OpenAPI 3.1, from which generators make clients.
//!
//! Generators support less than the specification. So some schemas have the one of several equal
//! forms from which OpenAPI Generator makes a working client in Go.

use std::collections::BTreeSet;

use quorate_wire::Api;
use quorate_wire::access::Access;
use quorate_wire::api::{Call, EXACT_MAX, Field, NamedType, Shape, TypeKind};
use serde_json::{Map, Value, json};

use crate::config::{Config, Port};
use crate::session::{
    Application, BATCH_CALLS_MAX, BATCH_PATH, ERROR_EVENT, POSITION_EVENT, types_in,
};

/// The end of the name of a type as a request has it: without unknown members.
const CLOSED: &str = ".InRequest";
/// The beginning of a reference to a type.
const SCHEMAS: &str = "#/components/schemas/";

pub(super) fn document(
    Application { name, version, api, refusal, .. }: &Application,
    config: &Config,
) -> Value {
    let mut paths = call_paths(api);
    if refusal.is_none() {
        paths["/events"]["get"] = events(&api.topics);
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
        if let Some(constants) = own_constants(api, named) {
            schemas[&named.name]["x-enum-varnames"] = constants.into();
        }
    }
    for call in &api.calls {
        let sent = types_in(api, call.arguments.iter().map(|argument| &argument.shape));
        if !sent.is_disjoint(&received) {
            let body = &mut paths[format!("/{}", call.name)]["post"]["requestBody"];
            let body = &mut body["content"]["application/json"]["schema"];
            // Validators obey a condition, and generators still make one class for each type.
            body["then"] = with_closed_types(api, body.clone());
            body["if"] = true.into();
            for named in sent.iter().filter_map(|name| api.named(name)).filter(has_members) {
                let name = format!("{}{CLOSED}", named.name);
                let closed = NamedType { name, ..named.clone() };
                schemas[&closed.name] = with_closed_types(api, definition(&closed, true));
            }
        }
    }
    if api.layout.is_some() {
        let mut wide_types = Map::new();
        allow_digits(&mut paths, &mut wide_types);
        allow_digits(&mut schemas, &mut wide_types);
        for (name, schema) in wide_types {
            schemas[name] = schema;
        }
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

/// Returns the paths of the calls, and that of batches.
fn call_paths(api: &Api) -> Value {
    let (mut paths, mut has_public_command) = (json!({}), false);
    for call in &api.calls {
        let mut described = operation(call, api.has_idempotency_keys);
        if let Some(access) = api.access.get(&call.name) {
            described["security"] = security(access);
            has_public_command |= call.is_command && *access == Access::Public;
        }
        paths[format!("/{}", call.name)]["post"] = described;
    }

    if api.has_idempotency_keys && api.calls.iter().any(|call| call.is_command) {
        paths[BATCH_PATH]["post"] = batch(&api.calls);
        if has_public_command {
            paths[BATCH_PATH]["post"]["security"] = security(&Access::Public);
        }
    }
    paths
}

/// Returns the logins that a marked call accepts. The empty object stands for none.
fn security(access: &Access) -> Value {
    match access {
        Access::Public => json!([{}, { "token": [] }, { "password": [] }]),
        Access::Role(role) => json!([{ "token": [role] }, { "password": [role] }]),
    }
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
    json!({ "$ref": format!("{SCHEMAS}{name}") })
}

fn described(mut item: Value, doc: &str) -> Value {
    if !doc.is_empty() {
        item["description"] = doc.into();
    }
    item
}

/// Returns false for a choice among texts, which is closed already.
fn has_members(named: &&NamedType) -> bool {
    !matches!(named.kind, TypeKind::Choice(_))
}

/// Returns names for the constants of a choice, if an earlier choice has one of its texts. Go has
/// the constants of all types in one package, under their texts in capitals.
fn own_constants(api: &Api, named: &NamedType) -> Option<Vec<String>> {
    let TypeKind::Choice(texts) = &named.kind else { return None };
    let constant = |text: &String| text.replace(['_', '-'], "").to_ascii_uppercase();
    let own = BTreeSet::from_iter(texts.iter().map(constant));
    let is_shared = api.types.iter().any(|other| match &other.kind {
        TypeKind::Choice(others) if other.name < named.name => {
            others.iter().any(|text| own.contains(&constant(text)))
        }
        _ => false,
    });
    if !is_shared {
        return None;
    }
    Some(texts.iter().map(|text| format!("{}_{text}", named.name).replace('-', "_")).collect())
}

fn with_closed_types(api: &Api, mut schema: Value) -> Value {
    let mut waiting = vec![&mut schema];
    while let Some(part) = waiting.pop() {
        if let Some(Value::String(target)) = part.get_mut("$ref")
            && target.strip_prefix(SCHEMAS).and_then(|it| api.named(it)).iter().any(has_members)
        {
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

/// Replaces each wide integer by a type that has its second form too: the digits in a string.
fn allow_digits(part: &mut Value, wide_types: &mut Map<String, Value>) {
    const DIGITS: &str = "Beyond 2^53, which JavaScript would round, a string has the digits.";
    if let (Some(min), Some(max)) = (part["minimum"].as_i64(), part["maximum"].as_u64())
        && max > EXACT_MAX
    {
        let (name, negative) = match min {
            ..0 => ("QuorateInt64", format!("|-({})", digits_up_to(min.unsigned_abs()))),
            _ => ("QuorateUint64", String::new()),
        };
        let pattern = format!("^(0|{}{negative})$", digits_up_to(max));
        let text = json!({ "type": "string", "pattern": pattern });
        let forms = [schema(&Shape::Integer { min, max }), text];
        // By `maximum`, Python's client knows the digits for an integer.
        let wide_type = json!({ "description": DIGITS, "maximum": max, "anyOf": forms });
        wide_types.insert(name.to_owned(), wide_type);
        *part = described(reference(name), part["description"].as_str().unwrap_or_default());
    }
    match part {
        Value::Object(members) => members.values_mut().for_each(|it| allow_digits(it, wide_types)),
        Value::Array(items) => items.iter_mut().for_each(|it| allow_digits(it, wide_types)),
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
        // Go ignores `const`, and tells the variants apart only by the pattern.
        schema["properties"]["type"] =
            json!({ "type": "string", "const": variant, "pattern": format!("^{variant}$") });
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
        // The type `null` alone has no name in Go.
        Shape::Nothing => json!({ "const": null }),
        Shape::Optional(inner) if **inner == Shape::Nothing => {
            json!({ "const": null, "default": null })
        }
        Shape::Bool => json!({ "type": "boolean" }),
        Shape::Integer { min, max } => {
            // Generators take a format that they do not know, such as `uint64`, for 32 bits.
            let format = if i32::try_from(*max).is_ok() { "int32" } else { "int64" };
            json!({ "type": "integer", "format": format, "minimum": min, "maximum": max })
        }
        Shape::Text => json!({ "type": "string" }),
        Shape::Named(name) => reference(name),
        Shape::Optional(inner) => json!({ "anyOf": [schema(inner), { "type": "null" }] }),
        Shape::List(inner) => json!({ "type": "array", "items": schema(inner) }),
        Shape::Map(inner) => json!({ "type": "object", "additionalProperties": schema(inner) }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_choices_that_share_a_text_only_one_names_its_constants_after_its_type() {
        let choice = |name: &str, texts: [&str; 2]| NamedType {
            name: name.to_owned(),
            doc: String::new(),
            kind: TypeKind::Choice(texts.map(str::to_owned).into()),
        };
        let mut api = Api::default();
        api.types = vec![
            choice("Order", ["on-hold", "paid"]),
            choice("Door", ["OnHold", "Shut"]),
            choice("Size", ["Big", "Small"]),
        ];
        let constants = Vec::from_iter(api.types.iter().map(|named| own_constants(&api, named)));
        assert_eq!(json!(constants), json!([["Order_on_hold", "Order_paid"], null, null]));
    }
}
