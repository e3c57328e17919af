//! Reads and writes the objects of JSON, with errors that name the wrong member.

use std::collections::BTreeMap;

use quorate_wire::api::write_json_text;
use quorate_wire::{ColumnType, Failure, errors};
pub use serde_json::Value as Json;

use super::Data;
use super::number::whole;

/// The number of characters of a client's text that an error repeats.
const SHOWN_CHARS_MAX: usize = 40;

/// The reason why JSON is no value of a type.
#[derive(Debug)]
pub struct Mismatch {
    /// The way to the wrong value, such as `.seats[2].row`.
    path: String,
    problem: String,
}

impl Mismatch {
    pub fn expected(what: &str, found: &Json) -> Self {
        let found = match found {
            Json::Array(_) => "a list".to_owned(),
            Json::Object(_) => "an object".to_owned(),
            Json::String(text) => format!("the text '{}'", shown(text)),
            plain => plain.to_string(),
        };
        Self { path: String::new(), problem: format!("must be {what}, not {found}") }
    }

    #[must_use]
    pub fn in_member(self, name: &str) -> Self {
        Self { path: format!(".{}{}", shown(name), self.path), ..self }
    }

    #[must_use]
    pub fn in_item(self, index: usize) -> Self {
        Self { path: format!("[{index}]{}", self.path), ..self }
    }
}

impl From<Mismatch> for Failure {
    fn from(Mismatch { path, problem }: Mismatch) -> Self {
        let subject = match path.strip_prefix('.') {
            Some(path) => format!("the argument '{path}'"),
            None => "the body".to_owned(),
        };
        Self::of(errors::INVALID_ARGUMENT, format!("{subject} {problem}"))
    }
}

/// Parses JSON. Refuses a name that is twice in an object, because the first would have no effect.
/// A whole number is an integer in the result, also if it is written as `7.0`.
pub(super) fn parse(text: &[u8]) -> Result<Json, String> {
    let read = |text: &[u8]| {
        serde_json::from_slice::<Json>(text).map_err(|error| format!("is no JSON: {error}"))
    };
    let json = read(text)?;
    // Outside of strings, each member has one colon.
    let mut colons = 0;
    let mut plain = Vec::new();
    let mut copied = 0;
    let mut is_in_string = false;
    let mut at = 0;
    while let Some(byte) = text.get(at) {
        let mut length = 1;
        match byte {
            b'\\' => length = 2,
            b'"' => is_in_string = !is_in_string,
            b':' if !is_in_string => colons += 1,
            b'-' | b'0'..=b'9' if !is_in_string => {
                length = text[at..].iter().take_while(|it| b"+-.eE0123456789".contains(it)).count();
                let number = String::from_utf8_lossy(&text[at..at + length]);
                let is_plain = !number.contains(['.', 'e', 'E']) && number != "-0";
                if !is_plain && let Some(value) = whole(&number) {
                    plain.extend([&text[copied..at], value.to_string().as_bytes()].concat());
                    copied = at + length;
                }
            }
            _ => {}
        }
        at += length;
    }
    if colons != count_members(&json) {
        return Err("has a name twice in one object; give each name once".to_owned());
    }
    if copied == 0 { Ok(json) } else { read(&[&plain, &text[copied..]].concat()) }
}

/// Counts the members of all objects. The parser limits the depth.
fn count_members(json: &Json) -> usize {
    match json {
        Json::Object(members) => members.values().map(|value| 1 + count_members(value)).sum(),
        Json::Array(items) => items.iter().map(count_members).sum(),
        _ => 0,
    }
}

/// Returns the start of a client's text, for an error.
pub(super) fn shown(text: &str) -> String {
    match text.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}..", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns the position of a text among the names of an enum's variants.
pub fn choice(json: &Json, names: &[&str]) -> Result<usize, Mismatch> {
    let found = names.iter().position(|name| json.as_str() == Some(name));
    found.ok_or_else(|| Mismatch::expected(&format!("one of {}", names.join(", ")), json))
}

/// Reads the items of a list.
pub fn read_list<T>(
    json: Json,
    read: impl Fn(Json) -> Result<T, Mismatch>,
) -> Result<Vec<T>, Mismatch> {
    let Json::Array(items) = json else { return Err(Mismatch::expected("a list", &json)) };
    let item = |(index, item)| read(item).map_err(|wrong| wrong.in_item(index));
    items.into_iter().enumerate().map(item).collect()
}

/// Returns the JSON for which a literal of SQL stands, in the place of a column of this type.
pub fn json_of_literal(column: ColumnType, literal: Json) -> Json {
    match &literal {
        Json::String(text) if column != ColumnType::Text => {
            parse(text.as_bytes()).unwrap_or(literal)
        }
        _ => literal,
    }
}

/// The members of an object that is being read.
#[derive(Default)]
pub struct Members(pub(super) serde_json::Map<String, Json>);

impl Members {
    pub fn of(json: Json) -> Result<Self, Mismatch> {
        match json {
            Json::Object(members) => Ok(Self(members)),
            other => Err(Mismatch::expected("an object", &other)),
        }
    }

    /// Refuses members with other names: a misspelt optional member would have no effect.
    pub fn allow_only(&self, names: &[&str]) -> Result<(), Mismatch> {
        let Some(unknown) = self.0.keys().find(|name| !names.contains(&name.as_str())) else {
            return Ok(());
        };
        let problem = match names {
            [] => "is unknown; leave it out".to_owned(),
            _ => format!("is unknown; the names here are {}", names.join(", ")),
        };
        Err(Mismatch { path: String::new(), problem }.in_member(unknown))
    }

    pub fn take<T: Data>(&mut self, name: &str) -> Result<T, Mismatch> {
        self.take_with(name, T::read_json, T::absent)
    }

    /// Takes a member. `absent` returns the value of one that is left out, if it may be.
    pub fn take_with<T>(
        &mut self,
        name: &str,
        read: impl FnOnce(Json) -> Result<T, Mismatch>,
        absent: impl FnOnce() -> Option<T>,
    ) -> Result<T, Mismatch> {
        let missing = || Mismatch { path: String::new(), problem: "is missing".to_owned() };
        let read = match self.0.remove(name) {
            Some(json) => read(json),
            None => absent().ok_or_else(missing),
        };
        read.map_err(|mismatch| mismatch.in_member(name))
    }

    /// Reads all members as the entries of a map.
    pub fn into_map<T>(
        self,
        read: impl Fn(Json) -> Result<T, Mismatch>,
    ) -> Result<BTreeMap<String, T>, Mismatch> {
        let entry = |(name, value): (String, Json)| match read(value) {
            Ok(value) => Ok((name, value)),
            Err(wrong) => Err(wrong.in_member(&name)),
        };
        self.0.into_iter().map(entry).collect()
    }

    /// Takes the member `type`, and returns its position among the names of the variants.
    pub fn take_variant(&mut self, names: &[&str]) -> Result<usize, Mismatch> {
        let named = self.0.remove("type").unwrap_or_default();
        choice(&named, names).map_err(|mismatch| mismatch.in_member("type"))
    }
}

/// An object that is being written.
pub struct Object<'o> {
    out: &'o mut String,
    is_empty: bool,
}

impl<'o> Object<'o> {
    pub fn begin(out: &'o mut String) -> Self {
        out.push('{');
        Self { out, is_empty: true }
    }

    /// Begins the object of a variant of an enum.
    pub fn of_variant(out: &'o mut String, name: &str) -> Self {
        out.push_str("{\"type\":");
        write_json_text(name, out);
        Self { out, is_empty: false }
    }

    #[must_use]
    pub fn member(self, name: &str, value: &impl Data) -> Self {
        if value.is_absent() { self } else { self.entry(name, value) }
    }

    /// Writes a member whatever its value is.
    pub(super) fn entry(mut self, name: &str, value: &impl Data) -> Self {
        value.write_json(self.name(name));
        self
    }

    /// Writes the name of a member, and returns the text to which its value must be appended.
    pub fn name(&mut self, name: &str) -> &mut String {
        if !std::mem::take(&mut self.is_empty) {
            self.out.push(',');
        }
        write_json_text(name, self.out);
        self.out.push(':');
        self.out
    }

    pub fn end(self) {
        self.out.push('}');
    }
}
