//! Checks the interface that a module offers to applications. Its names stand in URLs, in the lines
//! of event streams and in generated clients.

use std::collections::BTreeSet;

use quorate_wire::Api;
use quorate_wire::api::{Field, Shape, TypeKind};
use quorate_wire::outbound::REPEAT_HOURS_MAX;
use wasmparser::{Parser, Payload};

use super::interfaces::Needs;
use crate::types::Level;

/// The maximum length of a name, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The maximum number of names in one list: calls, topics, types, or the fields of a type.
const NAMES_MAX: usize = 256;
/// The maximum length of a schedule's expression and time zone, which are in the key of its job.
const TIMES_BYTES_MAX: usize = 512;
/// The beginning of the names of the host's own types in an OpenAPI document.
const RESERVED: &str = "Quorate";
/// The beginning of the interface by which one command serves several requests.
const TURNS: &str = "quorate:turns/";
/// The custom section in which a service in TypeScript has its declarations, as JSON.
const SCRIPT_SECTION: &str = "quorate:description";

impl Needs {
    /// Returns the needs of a module with an [`Api`].
    pub(crate) fn of_api(api: &Api) -> Self {
        let (level, release, interface) = match api.layout.as_ref().map(|it| &it.extension) {
            _ if !api.schedules.is_empty() => (Level::TENTH, "0.7.0", "a schedule"),
            _ if api.declares_callers() => (Level::TENTH, "0.7.0", "marks of access, or claims"),
            _ if !api.receivers().is_empty() => (Level::TENTH, "0.7.0", "an outbox or a hook"),
            _ if api.has_policies() => (Level::TENTH, "0.7.0", "a policy of a table or queue"),
            _ if api.own_paths.is_some() => (Level::TENTH, "0.7.0", "a list of its own paths"),
            None => (Level::SEVENTH, "0.4.0", "an interface for applications"),
            Some(None) => (Level::EIGHTH, "0.5.0", "the layout of its store"),
            Some(Some(_)) => (Level::NINTH, "0.6.0", "the layout of its jobs, migrations or types"),
        };
        Self { level, release: release.to_owned(), interface: interface.to_owned() }
    }
}

/// Returns the names of the tables with a function `visible`, if this is a service in TypeScript.
/// The SDK of release 0.6.0 has them only in the section for its test harness.
pub(super) fn visible_script_tables(component: &[u8]) -> Option<BTreeSet<String>> {
    let mut payloads = Parser::new(0).parse_all(component).map_while(Result::ok);
    let description = payloads.find_map(|payload| match payload {
        Payload::CustomSection(section) if section.name() == SCRIPT_SECTION => {
            serde_json::from_slice::<serde_json::Value>(section.data()).ok()
        }
        _ => None,
    })?;

    let tables = description["tables"].as_array().into_iter().flatten();
    let visible = tables.filter(|table| table["visible"].is_number());
    Some(visible.filter_map(|table| table["name"].as_str().map(str::to_owned)).collect())
}

/// Checks the interface of a module with these imports. The error is the reason why it cannot be
/// used.
pub(super) fn check(api: &Api, imports: &[&str]) -> Result<(), String> {
    if api.has_idempotency_keys && imports.iter().any(|name| name.starts_with(TURNS)) {
        return Err(
            "a module that takes turns must handle Idempotency-Key itself, because one of \
                    its commands can serve requests with several keys"
                .to_owned(),
        );
    }
    check_names("calls", api.calls.iter().map(|call| &call.name))?;
    check_names("types", api.types.iter().map(|named| &named.name))?;
    check_names("tables", api.tables.iter().map(|table| &table.name))?;
    check_fields(api, "live topics", &api.topics)?;
    check_receivers(api)?;
    check_schedules(api)?;
    api.check_caller_declarations()?;
    for call in &api.calls {
        check_fields(api, "arguments", &call.arguments)?;
        check_shape(api, &call.result)?;
    }
    api.tables.iter().try_for_each(|table| check_shape(api, &table.row))?;
    for named in &api.types {
        if named.name.starts_with(RESERVED) {
            return Err(format!("rename the type {}: only the host's begin so", named.name));
        }
        match &named.kind {
            TypeKind::Struct(fields) => check_fields(api, "fields", fields)?,
            TypeKind::Choice(names) => check_names("variants", names.iter())?,
            TypeKind::Variants(variants) => {
                check_names("variants", variants.iter().map(|(name, _)| name))?;
                variants.iter().try_for_each(|(_, fields)| check_fields(api, "fields", fields))?;
            }
        }
    }
    Ok(())
}

fn check_receivers(api: &Api) -> Result<(), String> {
    let receivers: Vec<_> = api.receivers().into_iter().map(str::to_owned).collect();
    check_names("receivers", receivers.iter())?;
    check_names("outboxes", api.outboxes.iter().map(|outbox| &outbox.name))?;
    check_names("hooks", api.hooks.iter().map(|hook| &hook.receiver))?;
    api.hooks.iter().try_for_each(|hook| check_names("headers", hook.headers.iter()))?;
    match api.outboxes.iter().find(|outbox| outbox.repeat_hours > REPEAT_HOURS_MAX) {
        Some(outbox) => Err(format!(
            "outbox {} may repeat a request for at most {REPEAT_HOURS_MAX} hours",
            outbox.name
        )),
        None => Ok(()),
    }
}

fn check_schedules(api: &Api) -> Result<(), String> {
    check_names("schedules", api.schedules.iter().map(|schedule| &schedule.name))?;
    let mut schedules = api.schedules.iter();
    match schedules.find(|it| it.expression.len() + it.time_zone.len() > TIMES_BYTES_MAX) {
        Some(schedule) => Err(format!(
            "the expression and the zone of schedule {} may have {TIMES_BYTES_MAX} bytes; use \
             ranges or steps",
            schedule.name
        )),
        None => Ok(()),
    }
}

fn check_names<'n>(kind: &str, names: impl Iterator<Item = &'n String>) -> Result<(), String> {
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-';
    let mut seen = BTreeSet::new();
    for name in names {
        if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(is_letter) {
            return Err(format!(
                "the names of {kind} have 1 to {NAME_BYTES_MAX} letters, digits, '_' and '-', and \
                 {name:?} has not"
            ));
        }
        if !seen.insert(name) {
            return Err(format!("two {kind} have the name {name:?}"));
        }
        if seen.len() > NAMES_MAX {
            return Err(format!("there are more than {NAMES_MAX} {kind}"));
        }
    }
    Ok(())
}

fn check_fields(api: &Api, kind: &str, fields: &[Field]) -> Result<(), String> {
    check_names(kind, fields.iter().map(|field| &field.name))?;
    fields.iter().try_for_each(|field| check_shape(api, &field.shape))
}

fn check_shape(api: &Api, shape: &Shape) -> Result<(), String> {
    match shape {
        Shape::Optional(inner) | Shape::List(inner) | Shape::Map(inner) => check_shape(api, inner),
        Shape::Named(name) if api.named(name).is_none() => {
            Err(format!("the type {name:?} is not described"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use quorate_wire::access::Access;

    use super::*;

    #[test]
    fn a_mark_of_access_and_a_claim_each_need_level_10() {
        let (mut marked, mut claiming) = (Api::default(), Api::default());
        marked.access.insert("look".to_owned(), Access::Public);
        claiming.claims.push("email".to_owned());
        assert_eq!([marked, claiming].map(|api| Needs::of_api(&api).level), [Level::TENTH; 2]);
    }

    #[test]
    fn what_would_break_a_stream_a_client_or_a_key_is_refused() {
        let with_topics = |topics: &[(&str, Shape)]| {
            let field = |(name, shape): &(&str, Shape)| Field {
                name: (*name).to_owned(),
                doc: String::new(),
                shape: shape.clone(),
            };
            let mut api = Api::default().with_idempotency_keys();
            api.topics = topics.iter().map(field).collect();
            api
        };
        let good = [("seat-taken", Shape::Text)];
        assert_eq!(check(&with_topics(&good), &[]), Ok(()));
        let unknown = Shape::List(Shape::Named("Seat".into()).into());
        for (topics, imports, words) in [
            (&[("a\ndata: 1", Shape::Text)][..], &[][..], "letters, digits"),
            (&[("quorate.error", Shape::Text)], &[], "letters, digits"),
            (&[("a", Shape::Text), ("a", Shape::Bool)], &[], "two live topics"),
            (&[("a", unknown)], &[], "not described"),
            (&good, &["quorate:turns/turns@0.2.2"], "takes turns"),
        ] {
            let refusal = check(&with_topics(topics), imports).expect_err(words);
            assert!(refusal.contains(words), "{refusal}");
        }
    }
}
