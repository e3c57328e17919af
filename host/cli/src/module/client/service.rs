//! The part of a service's interface that clients see, and the names of its types in their code.

use std::collections::{BTreeMap, BTreeSet};

use quorate::session::types_in;
use quorate_wire::Api;
use quorate_wire::api::{Call, Field, NamedType, Shape, TypeKind};

use crate::module::template::pascal_case;

/// An interface without the types that only tables have. Calls, types and fields are sorted by
/// name, as in an OpenAPI document, so that a file and a cluster give the same code.
pub(super) struct Service {
    pub name: String,
    pub doc: String,
    pub calls: Vec<Call>,
    pub topics: Vec<Field>,
    pub types: Vec<NamedType>,
    /// The names of the types that occur in arguments.
    sent: BTreeSet<String>,
}

impl Service {
    pub fn new(name: &str, api: &Api) -> Self {
        let arguments = api.calls.iter().flat_map(|call| &call.arguments);
        let sent = types_in(api, arguments.map(|argument| &argument.shape));
        let results = api.calls.iter().map(|call| &call.result);
        let received = types_in(api, results.chain(api.topics.iter().map(|topic| &topic.shape)));

        let sort = |fields: &mut Vec<Field>| fields.sort_by(|a, b| a.name.cmp(&b.name));
        let (mut calls, mut topics) = (api.calls.clone(), api.topics.clone());
        calls.sort_by(|a, b| a.name.cmp(&b.name));
        calls.iter_mut().for_each(|call| sort(&mut call.arguments));
        sort(&mut topics);
        let mut types: Vec<_> =
            sent.union(&received).filter_map(|name| api.named(name)).cloned().collect();
        for named in &mut types {
            match &mut named.kind {
                TypeKind::Struct(fields) => sort(fields),
                TypeKind::Variants(all) => all.iter_mut().for_each(|(_, fields)| sort(fields)),
                TypeKind::Choice(_) => {}
            }
        }
        let sent = sent.into_iter().map(str::to_owned).collect();
        Self { name: name.to_owned(), doc: api.doc.clone(), calls, topics, types, sent }
    }

    pub fn commands(&self) -> impl Iterator<Item = &Call> {
        self.calls.iter().filter(|call| call.is_command)
    }

    pub fn queries(&self) -> impl Iterator<Item = &Call> {
        self.calls.iter().filter(|call| !call.is_command)
    }

    pub fn is_sent(&self, named: &NamedType) -> bool {
        self.sent.contains(&named.name)
    }
}

/// Returns whether an object may lack a field. A client may leave out each option, and a service
/// leaves out only an option of an option.
pub(super) fn may_be_absent(field: &Field, is_sent: bool) -> bool {
    matches!(&field.shape, Shape::Optional(inner) if is_sent || inner.is_optional())
}

/// The identifiers of one generated file. Each begins with a capital letter, which keeps it apart
/// from nearly all keywords.
pub(super) struct Identifiers {
    /// The identifier of the service itself.
    pub service: String,
    of_types: BTreeMap<String, String>,
    taken: BTreeSet<String>,
}

impl Identifiers {
    /// Names a service and its types. `reserved` has the names that the language needs itself.
    pub fn new(service: &Service, reserved: &[&str]) -> Self {
        let taken = reserved.iter().map(|name| (*name).to_owned()).collect();
        let mut all = Self { service: String::new(), of_types: BTreeMap::new(), taken };
        all.service = all.add(&service.name);
        for named in &service.types {
            let identifier = all.add(&named.name);
            all.of_types.insert(named.name.clone(), identifier);
        }
        all
    }

    /// Returns a new identifier, such as `SeatMap` for `seat-map`. One that is taken gets a `_`.
    pub fn add(&mut self, name: &str) -> String {
        let mut identifier = pascal_case(name);
        if !identifier.starts_with(|first: char| first.is_ascii_alphabetic()) {
            identifier.insert(0, 'T');
        }
        while !self.taken.insert(identifier.clone()) {
            identifier.push('_');
        }
        identifier
    }

    /// Returns the identifier of a type. Each source of a service has checked that it exists.
    pub fn of_type(&self, name: &str) -> &str {
        &self.of_types[name]
    }
}

/// Returns whether a name has only the letters of an identifier.
pub(super) fn is_word(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

/// Returns a string literal that TypeScript and Python read alike.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Returns the lines of a doc comment, without other characters that a compiler takes as an end.
pub(super) fn doc_lines(doc: &str) -> Vec<String> {
    let is_end = |letter: char| letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}');
    doc.trim().lines().map(|line| line.replace(is_end, " ").trim_end().to_owned()).collect()
}
