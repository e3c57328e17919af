//! Reads a schema in one pass. `serde_json` limits the depth to 128 objects and arrays.

use std::fmt;

use serde_core::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::{Error, Field, Part, Primitive, Result, Schema, Type};

/// Reads a schema.
pub(super) fn schema(text: &str) -> Result<Schema> {
    let Node(parts) = serde_json::from_str(text)
        .map_err(|error| Error::Invalid(format!("Cannot parse schema: {error}")))?;
    let (id, identifier_field_ids) = (parts.schema_id, parts.identifier_field_ids.clone());
    match parts.nested::<serde_json::Error>() {
        Ok(Type::Struct(fields)) => Ok(Schema {
            id: id.unwrap_or(0),
            identifier_field_ids: identifier_field_ids.unwrap_or_default(),
            fields,
        }),
        Ok(_) => Err(Error::Invalid("Cannot create schema, not a struct type".to_owned())),
        Err(error) => Err(Error::Invalid(format!("Cannot parse schema: {error}"))),
    }
}

/// A type in JSON: the name of a primitive, or an object.
struct Kind(Type);

/// An object in a schema: a field, a nested type or the schema itself.
struct Node(Box<Parts>);

/// The fields that an object in a schema may have.
#[derive(Default)]
struct Parts {
    /// In a field its type. In a type its name, which is read as if it were a primitive.
    kind: Option<Word>,
    id: Option<i32>,
    name: Option<String>,
    required: Option<bool>,
    doc: Option<String>,
    fields: Option<Vec<Node>>,
    element_id: Option<i32>,
    element: Option<Kind>,
    element_required: Option<bool>,
    key_id: Option<i32>,
    key: Option<Kind>,
    value_id: Option<i32>,
    value: Option<Kind>,
    value_required: Option<bool>,
    schema_id: Option<i32>,
    identifier_field_ids: Option<Vec<i32>>,
    others: Vec<(String, String)>,
}

/// The value of `type`.
enum Word {
    /// The name of a primitive, or `struct`, `list` or `map`.
    Name(String),
    /// A nested type.
    Nested(Type),
}

impl Parts {
    fn read<'de, A: MapAccess<'de>>(mut map: A) -> Result<Box<Self>, A::Error> {
        let mut parts = Box::<Self>::default();
        while let Some(name) = map.next_key::<String>()? {
            match name.as_str() {
                "type" => parts.kind = Some(map.next_value()?),
                "id" => parts.id = map.next_value()?,
                "name" => parts.name = map.next_value()?,
                "required" => parts.required = map.next_value()?,
                "doc" => parts.doc = map.next_value()?,
                "fields" => parts.fields = map.next_value()?,
                "element-id" => parts.element_id = map.next_value()?,
                "element" => parts.element = map.next_value()?,
                "element-required" => parts.element_required = map.next_value()?,
                "key-id" => parts.key_id = map.next_value()?,
                "key" => parts.key = map.next_value()?,
                "value-id" => parts.value_id = map.next_value()?,
                "value" => parts.value = map.next_value()?,
                "value-required" => parts.value_required = map.next_value()?,
                "schema-id" => parts.schema_id = map.next_value()?,
                "identifier-field-ids" => parts.identifier_field_ids = map.next_value()?,
                _ => parts.others.push((name, map.next_value::<&RawValue>()?.get().to_owned())),
            }
        }
        Ok(parts)
    }

    /// Returns the object as a nested type.
    fn nested<E: serde_core::de::Error>(self) -> Result<Type, E> {
        let part = |id: Option<i32>, kind: Option<Kind>, required, name: &'static str| match kind {
            Some(Kind(kind)) => {
                let id = id.ok_or_else(|| E::custom(format!("missing field {name}-id")))?;
                Ok::<_, E>(Box::new(Part { id, required, kind }))
            }
            None => Err(E::missing_field(name)),
        };
        let Some(Word::Name(name)) = &self.kind else { return Err(E::missing_field("type")) };
        match name.as_str() {
            "struct" => {
                let fields = self.fields.ok_or_else(|| E::missing_field("fields"))?;
                let fields = fields.into_iter().map(|Node(parts)| parts.field());
                fields.collect::<Result<_, E>>().map(Type::Struct)
            }
            "list" => {
                let required = self.element_required;
                let required = required.ok_or_else(|| E::missing_field("element-required"))?;
                part(self.element_id, self.element, required, "element").map(Type::List)
            }
            "map" => {
                let required = self.value_required;
                let required = required.ok_or_else(|| E::missing_field("value-required"))?;
                let key = part(self.key_id, self.key, true, "key")?;
                let value = part(self.value_id, self.value, required, "value")?;
                Ok(Type::Map(key, value))
            }
            other => Err(E::custom(format!("Cannot parse type from json: {other}"))),
        }
    }

    /// Returns the object as a field.
    fn field<E: serde_core::de::Error>(self) -> Result<Field, E> {
        let kind = match self.kind.ok_or_else(|| E::missing_field("type"))? {
            Word::Nested(kind) => kind,
            Word::Name(name) => Type::Primitive(Primitive::parse(&name).map_err(E::custom)?),
        };
        Ok(Field {
            id: self.id.ok_or_else(|| E::missing_field("id"))?,
            name: self.name.ok_or_else(|| E::missing_field("name"))?,
            required: self.required.ok_or_else(|| E::missing_field("required"))?,
            kind,
            doc: self.doc,
            others: self.others,
        })
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NodeVisitor;

        impl<'de> Visitor<'de> for NodeVisitor {
            type Value = Node;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Node, A::Error> {
                Parts::read(map).map(Node)
            }
        }

        deserializer.deserialize_map(NodeVisitor)
    }
}

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct WordVisitor;

        impl<'de> Visitor<'de> for WordVisitor {
            type Value = Word;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the name of a type, or an object")
            }

            fn visit_str<E>(self, name: &str) -> Result<Word, E> {
                Ok(Word::Name(name.to_owned()))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Word, A::Error> {
                Parts::read(map)?.nested().map(Word::Nested)
            }
        }

        deserializer.deserialize_any(WordVisitor)
    }
}

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Word::deserialize(deserializer)? {
            Word::Nested(kind) => Ok(Self(kind)),
            Word::Name(name) => {
                Primitive::parse(&name).map(|p| Self(Type::Primitive(p))).map_err(D::Error::custom)
            }
        }
    }
}
