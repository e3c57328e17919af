//! Measures a metadata document before it is parsed. Three bytes of JSON can become a hundred.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

/// Memory for an item of a list besides its texts, in bytes.
pub const ITEM_BYTES: usize = 160;

/// Returns the most memory that the parsed form of a document takes, in bytes. That form has only
/// texts, lists, and records with fixed fields.
pub fn weigh(json: &[u8]) -> serde_json::Result<usize> {
    Scales.deserialize(&mut serde_json::Deserializer::from_slice(json))
}

struct Scales;

impl<'de> DeserializeSeed<'de> for Scales {
    type Value = usize;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<usize, D::Error> {
        json.deserialize_any(self)
    }
}

/// Defines the methods of a visitor for values that are neither lists nor objects.
macro_rules! scalars {
    ($($method:ident($($value:tt: $type:ty)?) => $result:expr,)*) => {
        $(fn $method<E: Error>(self $(, $value: $type)?) -> Result<Self::Value, E> {
            Ok($result)
        })*

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a text or a number")
        }
    };
}

impl<'de> Visitor<'de> for Scales {
    type Value = usize;

    scalars! {
        visit_unit() => 0,
        visit_bool(_: bool) => 0,
        visit_i64(_: i64) => 0,
        visit_u64(_: u64) => 0,
        visit_f64(_: f64) => 0,
        visit_str(text: &str) => text.len(),
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<usize, A::Error> {
        let mut sum = 0;
        while let Some(bytes) = items.next_element_seed(Self)? {
            sum += ITEM_BYTES + bytes;
        }
        Ok(sum)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<usize, A::Error> {
        let mut sum = 0;
        while let Some(name) = fields.next_key::<Name>()? {
            sum += match name {
                Name::Schemas => fields.next_value::<IgnoredAny>().map(|_| 0)?,
                Name::Other => fields.next_value_seed(Self)?,
            };
        }
        Ok(sum)
    }
}

/// The name of a field. Nobody keeps schemas, which can be large and deep.
#[derive(serde::Deserialize)]
#[serde(field_identifier)]
enum Name {
    #[serde(rename = "schemas", alias = "schema")]
    Schemas,
    #[serde(other)]
    Other,
}

/// Parses a field that has no fixed type. Refuses lists and objects, which [`weigh`] would take for
/// much smaller than they are.
pub fn scalar<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Value>, D::Error> {
    json.deserialize_any(Scalar)
}

struct Scalar;

impl Visitor<'_> for Scalar {
    type Value = Option<Value>;

    scalars! {
        visit_unit() => None,
        visit_bool(value: bool) => Some(value.into()),
        visit_i64(value: i64) => Some(value.into()),
        visit_u64(value: u64) => Some(value.into()),
        visit_f64(value: f64) => Some(value.into()),
        visit_str(value: &str) => Some(value.into()),
    }
}
