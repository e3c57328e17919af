//! Reads objects whose values stay slices of the original text until somebody asks for them.
//!
//! Integers are never converted to floats, so they are exact. No function here recurses.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use serde_core::de::{Deserialize, Deserializer, Error as _, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::error::{Error, Result, ensure, invalid};

/// The text of a valid JSON value, borrowed from a document or a request, or written here.
pub type Json<'a> = Cow<'a, str>;

/// The depth of arrays and objects in a request. Some clients cannot read deeper documents, and
/// a table that they cannot read is lost to them.
const DEPTH_MAX: usize = 100;
/// The number of fields of an object. Maps, such as properties, have no such limit.
const FIELDS_MAX: usize = 100;
/// The number of values in a request. A short one takes many times its length in memory.
const VALUES_MAX: usize = 1_000_000;

/// The extent of a JSON text.
#[derive(Default)]
pub(super) struct Extent {
    /// The depth of arrays and objects.
    depth: usize,
    /// The number of values that follow another one in an array or object.
    values: usize,
    /// The number of objects.
    pub(super) objects: usize,
}

/// Measures a text without parsing it.
pub(super) fn measure(text: &str) -> Extent {
    let (mut extent, mut depth, mut quoted) = (Extent::default(), 0_usize, false);
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => quoted = !quoted,
            b'\\' if quoted => {
                bytes.next();
            }
            b'{' | b'[' if !quoted => {
                depth += 1;
                extent.depth = extent.depth.max(depth);
                extent.objects += usize::from(byte == b'{');
            }
            b'}' | b']' if !quoted => depth = depth.saturating_sub(1),
            b',' if !quoted => extent.values += 1,
            _ => {}
        }
    }
    extent
}

/// Returns the text of a request. Fails if it is not UTF-8, or exceeds [`DEPTH_MAX`] or
/// [`VALUES_MAX`].
pub fn request(body: &[u8]) -> Result<&str> {
    limited(body, VALUES_MAX)
}

/// Works as [`request`] with another limit for the number of values.
pub fn limited(bytes: &[u8], values_max: usize) -> Result<&str> {
    let text = text_of(bytes)?;
    let Extent { depth, values, .. } = measure(text);
    ensure(depth <= DEPTH_MAX, || {
        format!("Cannot parse JSON that is nested {depth} deep: at most {DEPTH_MAX} are allowed")
    })?;
    if values > values_max {
        let message = format!("The JSON has {values} values, at most {values_max} are possible");
        return Err(Error::TooLarge(message));
    }
    Ok(text)
}

/// Returns the bytes as text.
pub(crate) fn text_of(bytes: &[u8]) -> Result<&str> {
    std::str::from_utf8(bytes).map_err(|error| Error::Invalid(format!("Invalid JSON: {error}")))
}

/// Reads a value of which the text consists.
pub(crate) fn read<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T> {
    serde_json::from_str(text).map_err(|error| Error::Invalid(format!("Invalid JSON: {error}")))
}

/// An object whose values are not parsed yet. Names are unique.
#[derive(Debug, Clone, Default)]
pub struct Object<'a> {
    fields: Vec<(Cow<'a, str>, &'a str)>,
}

impl<'a> Object<'a> {
    /// Reads an object.
    pub fn parse(text: &'a str) -> Result<Self> {
        Self::parse_with(text, []).map(|(object, [])| object)
    }

    /// Reads an object, and the items of the fields that `lists` names. A missing list is empty.
    /// This passes over the text only once, which matters for the history of a table: it is most of
    /// a document.
    pub(crate) fn parse_with<const N: usize>(
        text: &'a str,
        lists: [&str; N],
    ) -> Result<(Self, [Vec<&'a str>; N])> {
        let mut reader = serde_json::Deserializer::from_str(text);
        let parts = reader.deserialize_map(ObjectVisitor { lists });
        let parts = parts.and_then(|parts| reader.end().map(|()| parts));
        parts.map_err(|error| Error::Invalid(format!("Invalid JSON: {error}")))
    }

    /// Returns the text of a field, unless it is missing or null.
    pub fn raw(&self, name: &str) -> Option<&'a str> {
        let found = self.fields.iter().find(|(field, _)| field == name);
        found.map(|(_, text)| *text).filter(|text| *text != "null")
    }

    /// Returns the names of the fields that are null.
    pub(crate) fn nulls(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().filter(|(_, text)| *text == "null").map(|(name, _)| &**name)
    }

    /// Returns the text of a field that must be there.
    pub fn need_raw(&self, name: &str) -> Result<&'a str> {
        self.raw(name).ok_or_else(|| missing(name))
    }

    /// Returns the value of a field, or `None` if it is missing or null.
    pub fn get<T: Deserialize<'a>>(&self, name: &str) -> Result<Option<T>> {
        let Some(text) = self.raw(name) else { return Ok(None) };
        let value = serde_json::from_str(text).map_err(|error| {
            // The position is one in this field, which the client cannot see.
            let reason = error.to_string();
            let reason = reason.split(" at line ").next().unwrap_or_default();
            Error::Invalid(format!("Cannot parse field {name}: {reason}"))
        })?;
        Ok(Some(value))
    }

    /// Returns the value of a field that must be there.
    pub fn need<T: Deserialize<'a>>(&self, name: &str) -> Result<T> {
        self.get(name)?.ok_or_else(|| missing(name))
    }

    /// Returns the names and texts of all fields except those in `known`.
    pub(crate) fn others(&self, known: &[&str]) -> Vec<(String, Json<'a>)> {
        let unknown = self.fields.iter().filter(|(name, _)| !known.contains(&&**name));
        unknown.map(|(name, text)| (name.to_string(), Cow::Borrowed(*text))).collect()
    }

    /// Returns the text of the object with other numbers in some fields.
    pub(crate) fn with_numbers(&self, numbers: &[(&str, i32)]) -> String {
        let mut out = Output::default();
        out.open('{');
        for (name, number) in numbers {
            out.field(name).number(*number);
        }
        let is_kept = |name: &str| numbers.iter().all(|(replaced, _)| *replaced != name);
        for (name, text) in self.fields.iter().filter(|(name, _)| is_kept(name)) {
            out.field(name).raw(text);
        }
        out.close('}');
        out.finish()
    }
}

/// Returns the error for a field that must be there.
fn missing(name: &str) -> Error {
    Error::Invalid(format!("Cannot parse missing field: {name}"))
}

/// Returns the number in a field of an object of which the text consists. Reads no further than to
/// this field. The text must be valid JSON.
pub(crate) fn find_number(text: &str, name: &str) -> Result<i64> {
    find_numbers(text, [name]).map(|[number]| number)
}

/// Works as [`find_number`] for several fields.
pub(crate) fn find_numbers<const N: usize>(text: &str, names: [&str; N]) -> Result<[i64; N]> {
    struct Search<'n, const N: usize>([(&'n str, Option<i64>); N]);

    impl<'de, const N: usize> Visitor<'de> for &mut Search<'_, N> {
        type Value = ();

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
            while self.0.iter().any(|(_, found)| found.is_none())
                && let Some(Name(name)) = map.next_key()?
            {
                match self.0.iter_mut().find(|(wanted, _)| name == *wanted) {
                    Some((_, found)) => *found = Some(map.next_value()?),
                    None => drop(map.next_value::<IgnoredAny>()?),
                }
            }
            Ok(())
        }
    }

    if let Some(found) = leading_numbers(text, names) {
        return Ok(found);
    }
    let mut search = Search(names.map(|name| (name, None)));
    let mut reader = serde_json::Deserializer::from_str(text);
    // The reader complains about the rest of the object, which was left unread on purpose.
    let outcome = reader.deserialize_map(&mut search);
    match (search.0.iter().find(|(_, found)| found.is_none()), outcome) {
        (None, _) => Ok(search.0.map(|(_, found)| found.unwrap_or_default())),
        (Some((name, _)), Ok(())) => Err(missing(name)),
        (Some((name, _)), Err(error)) => invalid(format!("Cannot parse field {name}: {error}")),
    }
}

/// Returns the result of [`find_numbers`] if only integers and strings come before the last of the
/// fields, without spaces and escapes. Engines write snapshots and logs that way. The general
/// reader builds an error for each object that it leaves early.
fn leading_numbers<const N: usize>(text: &str, names: [&str; N]) -> Option<[i64; N]> {
    fn string(text: &str) -> Option<(&str, &str)> {
        let text = text.strip_prefix('"')?;
        let (content, rest) =
            text.split_at(text.bytes().position(|at| matches!(at, b'"' | b'\\'))?);
        Some((content, rest.strip_prefix('"')?))
    }
    let (mut rest, mut found) = (text.strip_prefix('{')?, [None; N]);
    loop {
        let (name, value) = string(rest)?;
        let value = value.strip_prefix(':')?;
        let (digits, after) = value.split_at(value.bytes().position(|at| !at.is_ascii_digit())?);
        if let Some(at) = names.iter().position(|wanted| *wanted == name) {
            found[at] = Some(digits.parse().ok()?);
            if found.iter().all(Option::is_some) {
                return after.starts_with([',', '}']).then(|| found.map(Option::unwrap_or_default));
            }
        }
        rest = if digits.is_empty() { string(value)?.1 } else { after }.strip_prefix(',')?;
    }
}

/// The name of a field, borrowed unless it has escapes.
struct Name<'a>(Cow<'a, str>);

impl<'de: 'a, 'a> Deserialize<'de> for Name<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NameVisitor;

        impl<'de> Visitor<'de> for NameVisitor {
            type Value = Name<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a name")
            }

            fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Name<'de>, E> {
                Ok(Name(Cow::Borrowed(text)))
            }

            fn visit_str<E>(self, text: &str) -> Result<Name<'de>, E> {
                Ok(Name(Cow::Owned(text.to_owned())))
            }
        }

        deserializer.deserialize_str(NameVisitor)
    }
}

/// Reads the fields of an object, and the items of some of them.
struct ObjectVisitor<'l, const N: usize> {
    lists: [&'l str; N],
}

impl<'de, const N: usize> Visitor<'de> for ObjectVisitor<'_, N> {
    type Value = (Object<'de>, [Vec<&'de str>; N]);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::<(Cow<'de, str>, &'de str)>::new();
        let mut items = [const { None }; N];
        while let Some(Name(name)) = map.next_key()? {
            let list = self.lists.iter().position(|list| name == *list).map(|at| &mut items[at]);
            if matches!(list, Some(Some(_))) || fields.iter().any(|(field, _)| *field == name) {
                return Err(A::Error::custom(format!("duplicate field {name}")));
            }
            if fields.len() == FIELDS_MAX {
                return Err(A::Error::custom(format!("more than {FIELDS_MAX} fields")));
            }
            if let Some(list) = list {
                let found = map.next_value::<Option<Vec<&'de RawValue>>>()?.unwrap_or_default();
                *list = Some(found.into_iter().map(RawValue::get).collect());
            } else {
                fields.push((name, map.next_value::<&'de RawValue>()?.get()));
            }
        }
        Ok((Object { fields }, items.map(Option::unwrap_or_default)))
    }
}

/// Writes a JSON text. It sets the commas by itself.
#[derive(Debug, Default)]
pub struct Output {
    text: Vec<u8>,
}

impl Output {
    /// Creates an output with room for this many bytes.
    pub fn with_capacity(bytes: usize) -> Self {
        Self { text: Vec::with_capacity(bytes) }
    }

    /// Begins an object or array.
    pub fn open(&mut self, bracket: char) {
        self.raw(bracket.encode_utf8(&mut [0; 4]));
    }

    /// Ends an object or array.
    pub fn close(&mut self, bracket: char) {
        self.text.extend(bracket.encode_utf8(&mut [0; 4]).as_bytes());
    }

    /// Writes the name of a field. Its value must follow.
    pub fn field(&mut self, name: &str) -> &mut Self {
        self.string(name);
        self.text.push(b':');
        self
    }

    /// Writes a string.
    pub fn string(&mut self, text: &str) {
        self.separate();
        serde_json::to_writer(&mut self.text, text).expect("a string can be written to memory");
    }

    /// Writes an integer.
    pub fn number(&mut self, number: impl Into<i64>) {
        self.separate();
        let number: i64 = number.into();
        serde_json::to_writer(&mut self.text, &number).expect("a number can be written to memory");
    }

    /// Writes `true` or `false`.
    pub fn flag(&mut self, flag: bool) {
        self.raw(if flag { "true" } else { "false" });
    }

    /// Writes a value that is JSON already.
    pub fn raw(&mut self, text: &str) {
        self.separate();
        self.text.extend(text.as_bytes());
    }

    /// Writes an array of values that are JSON already.
    pub(crate) fn list<'t>(&mut self, texts: impl IntoIterator<Item = &'t str>) {
        self.open('[');
        texts.into_iter().for_each(|text| self.raw(text));
        self.close(']');
    }

    /// Writes an array of strings.
    pub fn strings(&mut self, texts: impl IntoIterator<Item: AsRef<str>>) {
        self.open('[');
        texts.into_iter().for_each(|text| self.string(text.as_ref()));
        self.close(']');
    }

    /// Writes an array with an object for each item.
    pub fn objects<T>(&mut self, items: &[T], fields: impl Fn(&mut Self, &T)) {
        self.open('[');
        for item in items {
            self.open('{');
            fields(self, item);
            self.close('}');
        }
        self.close(']');
    }

    /// Writes an object of strings.
    pub fn map(&mut self, pairs: &BTreeMap<String, String>) {
        self.open('{');
        for (key, value) in pairs {
            self.field(key).string(value);
        }
        self.close('}');
    }

    /// Returns the text.
    pub fn finish(self) -> String {
        String::from_utf8(self.text).expect("only UTF-8 was written")
    }

    /// Returns the number of bytes written so far.
    #[expect(clippy::len_without_is_empty, reason = "callers compare it with limits")]
    pub fn len(&self) -> usize {
        self.text.len()
    }

    /// Returns the text as bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        self.text
    }

    /// Writes a comma unless this is the first item, or the value of a field.
    fn separate(&mut self) {
        if !matches!(self.text.last(), None | Some(b'{' | b'[' | b':')) {
            self.text.push(b',');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_found_alike_with_and_without_the_general_reader() {
        let values =
            r#"0 7 -7 1.5 1e3 9223372036854775808 null "7" "ä," "\",\"a\":1," {"a":1} [1]"#;
        let field = |name| values.split(' ').map(move |value| format!(r#""{name}":{value}"#));
        let fields: Vec<_> = ["a", "b", r"\u0061"].into_iter().flat_map(field).collect();
        for (first, second) in
            fields.iter().flat_map(|one| fields.iter().map(move |two| (one, two)))
        {
            let spaced = format!(r#" {{{first},{second},"a":2,"b":3}}"#);
            let found = |text| (find_number(text, "a").ok(), find_numbers(text, ["b", "a"]).ok());
            assert_eq!(found(spaced.trim()), found(&spaced), "{spaced}");
        }
        assert_eq!(leading_numbers(r#"{"c":"x","a":1,"d":5,"b":2}"#, ["b", "a"]), Some([2, 1]));
    }
}
