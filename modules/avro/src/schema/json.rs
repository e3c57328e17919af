//! The JSON of a schema, with only the members that describe types.
//!
//! Each file repeats its schema, and most of that text is documentation. In a small file, a
//! complete `serde_json::Value` of the schema would take more time than all records.

use std::borrow::Cow;
use std::fmt;

use serde_core::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

/// A value, which borrows its texts if they have no escapes.
pub enum Json<'a> {
    Text(Cow<'a, str>),
    Integer(i128),
    Array(Vec<Self>),
    Object(Vec<(Key, Self)>),
    /// `null`, a boolean or a fraction.
    Other,
}

/// A member that is kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Key {
    Type,
    Name,
    FieldId,
    Fields,
    Items,
    Values,
    Size,
    Namespace,
}

/// The names of the members, in the order of [`Key`].
const KEYS: [(&str, Key); 8] = [
    ("type", Key::Type),
    ("name", Key::Name),
    ("field-id", Key::FieldId),
    ("fields", Key::Fields),
    ("items", Key::Items),
    ("values", Key::Values),
    ("size", Key::Size),
    ("namespace", Key::Namespace),
];

impl Key {
    pub fn name(self) -> &'static str {
        KEYS[self as usize].0
    }
}

impl Json<'_> {
    /// Returns a member of an object. Of two members with the same name, the last one counts.
    pub fn get(&self, wanted: Key) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        members.iter().rev().find(|(key, _)| *key == wanted).map(|(_, value)| value)
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    pub fn as_array(&self) -> Option<&[Self]> {
        if let Self::Array(items) = self { Some(items) } else { None }
    }

    pub fn as_i64(&self) -> Option<i64> {
        if let Self::Integer(number) = *self { number.try_into().ok() } else { None }
    }

    pub fn as_u64(&self) -> Option<u64> {
        if let Self::Integer(number) = *self { number.try_into().ok() } else { None }
    }
}

impl<'a> Deserialize<'a> for Json<'a> {
    fn deserialize<D: Deserializer<'a>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_any(AnyValue)
    }
}

struct AnyValue;

impl<'a> Visitor<'a> for AnyValue {
    type Value = Json<'a>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("any value")
    }

    fn visit_borrowed_str<E>(self, text: &'a str) -> Result<Json<'a>, E> {
        Ok(Json::Text(text.into()))
    }

    fn visit_str<E>(self, text: &str) -> Result<Json<'a>, E> {
        Ok(Json::Text(text.to_owned().into()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Json<'a>, E> {
        Ok(Json::Integer(number.into()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Json<'a>, E> {
        Ok(Json::Integer(number.into()))
    }

    fn visit_f64<E>(self, _: f64) -> Result<Json<'a>, E> {
        Ok(Json::Other)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Json<'a>, E> {
        Ok(Json::Other)
    }

    fn visit_unit<E>(self) -> Result<Json<'a>, E> {
        Ok(Json::Other)
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut input: A) -> Result<Json<'a>, A::Error> {
        let items = std::iter::from_fn(|| input.next_element().transpose());
        items.collect::<Result<_, _>>().map(Json::Array)
    }

    fn visit_map<A: MapAccess<'a>>(self, mut input: A) -> Result<Json<'a>, A::Error> {
        let mut members = Vec::new();
        while let Some(name) = input.next_key::<Json<'_>>()? {
            match KEYS.iter().find(|(known, _)| name.as_str() == Some(known)) {
                Some((_, key)) => members.push((*key, input.next_value()?)),
                None => _ = input.next_value::<IgnoredAny>()?,
            }
        }
        Ok(Json::Object(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_found_with_escapes_and_repetitions_among_values_of_each_kind() {
        let text = r#"{"doc": {"type": [1.5]}, "type": "int", "t\u0079pe": "l\u006fng",
            "field-id": -3, "size": 18446744073709551615, "fields": [null, true, 0.5, "a"]}"#;
        let json: Json<'_> = serde_json::from_str(text).expect("the text is JSON");
        assert_eq!(json.get(Key::Type).and_then(Json::as_str), Some("long"));
        let numbers = |key| json.get(key).map(|number| (number.as_i64(), number.as_u64()));
        assert_eq!(numbers(Key::FieldId), Some((Some(-3), None)));
        assert_eq!(numbers(Key::Size), Some((None, Some(u64::MAX))));
        assert_eq!(numbers(Key::Name), None);
        let fields = json.get(Key::Fields).and_then(Json::as_array).expect("it is an array");
        assert_eq!(Vec::from_iter(fields.iter().map(Json::as_str)), [None, None, None, Some("a")]);
        assert!(KEYS.iter().all(|(name, key)| key.name() == *name));
    }
}
