//! Schemas of Avro files.

mod json;

use std::collections::BTreeMap;

use anyhow::{Context, bail, ensure};

use self::json::{Json, Key};
use super::DEPTH_MAX;

/// Maximum length of the full name of a type in bytes. Each type inside repeats the namespace.
const NAME_BYTES_MAX: usize = 1024;

/// The types of a file. They refer to each other by their positions, because a named type may occur
/// again, even inside itself.
pub struct Schema(Vec<Type>);

/// A type, as far as a reader must know it to skip a value.
pub enum Type {
    /// A fixed number of bytes: also `null`, `boolean`, `float` and `double`.
    Fixed(u64),
    /// `int`, `long` and `enum`.
    Int,
    /// `bytes` and `string`.
    Bytes,
    Union(Vec<usize>),
    /// The id and the type of each field.
    Record(Vec<(Option<i64>, usize)>),
    /// An array, or a map if it has a key.
    List {
        key: Option<usize>,
        item: usize,
    },
}

impl Schema {
    /// The position of the records' type.
    pub const ROOT: usize = 0;

    pub fn parse(json: &[u8]) -> anyhow::Result<Self> {
        let json = serde_json::from_slice(json).context("its schema is no JSON")?;
        let mut parser = Parser::default();
        parser.add(&json, "", 0).context("its schema is invalid")?;
        Ok(Self(parser.types))
    }

    pub fn get(&self, at: usize) -> &Type {
        &self.0[at]
    }
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    /// The positions of named types by their full names.
    names: BTreeMap<String, usize>,
}

impl Parser {
    /// Adds a type and returns its position. `space` is the namespace of the type around it.
    fn add(&mut self, json: &Json<'_>, space: &str, depth: u32) -> anyhow::Result<usize> {
        ensure!(depth < DEPTH_MAX, "it is nested more than {DEPTH_MAX} deep");
        let depth = depth + 1;
        if let Some(name) = json.as_str() {
            return match primitive(name) {
                Some(primitive) => Ok(self.push(primitive)),
                None => self.named(name, space),
            };
        }
        if let Some(variants) = json.as_array() {
            let at = self.push(Type::Fixed(0));
            let variants = variants.iter().map(|variant| self.add(variant, space, depth));
            self.types[at] = Type::Union(variants.collect::<Result<_, _>>()?);
            return Ok(at);
        }
        let part = |key: Key| json.get(key).with_context(|| format!("'{}' is missing", key.name()));
        let kind = part(Key::Type)?;
        match kind.as_str() {
            Some("array") => {
                let at = self.push(Type::Fixed(0));
                let item = self.add(part(Key::Items)?, space, depth)?;
                self.types[at] = Type::List { key: None, item };
                Ok(at)
            }
            Some("map") => {
                let (at, key) = (self.push(Type::Fixed(0)), self.push(Type::Bytes));
                let item = self.add(part(Key::Values)?, space, depth)?;
                self.types[at] = Type::List { key: Some(key), item };
                Ok(at)
            }
            Some(kind @ ("record" | "fixed" | "enum")) => {
                let name = part(Key::Name)?.as_str().context("'name' is no text")?;
                let space = json.get(Key::Namespace).and_then(Json::as_str).unwrap_or(space);
                let name = full(name, space);
                ensure!(name.len() <= NAME_BYTES_MAX, "a name has {} bytes", name.len());
                let space = name.rsplit_once('.').map_or("", |(space, _)| space).to_owned();
                let at = self.push(Type::Int);
                self.names.insert(name, at);
                if kind == "fixed" {
                    let size = part(Key::Size)?.as_u64().context("'size' is no number")?;
                    self.types[at] = Type::Fixed(size);
                } else if kind == "record" {
                    let fields = part(Key::Fields)?.as_array().context("'fields' is no list")?;
                    let fields = fields.iter().map(|field| {
                        let of = field.get(Key::Type).context("a field has no type")?;
                        let id = field.get(Key::FieldId).and_then(Json::as_i64);
                        Ok((id, self.add(of, &space, depth)?))
                    });
                    self.types[at] = Type::Record(fields.collect::<anyhow::Result<_>>()?);
                }
                Ok(at)
            }
            // A type with attributes, such as `{"type": "long", "logicalType": ..}`.
            _ => self.add(kind, space, depth),
        }
    }

    fn push(&mut self, new: Type) -> usize {
        self.types.push(new);
        self.types.len() - 1
    }

    fn named(&self, name: &str, space: &str) -> anyhow::Result<usize> {
        let found = self.names.get(&full(name, space)).or_else(|| self.names.get(name));
        let Some(found) = found else { bail!("the type '{name}' is unknown") };
        Ok(*found)
    }
}

fn full(name: &str, space: &str) -> String {
    if space.is_empty() || name.contains('.') {
        return name.to_owned();
    }
    format!("{space}.{name}")
}

fn primitive(name: &str) -> Option<Type> {
    Some(match name {
        "null" => Type::Fixed(0),
        "boolean" => Type::Fixed(1),
        "float" => Type::Fixed(4),
        "double" => Type::Fixed(8),
        "int" | "long" => Type::Int,
        "bytes" | "string" => Type::Bytes,
        _ => return None,
    })
}
