//! Writes the members `schema`, `fields`, `partition` and `order` of one side of a change.
//!
//! They are part of the [JSON for rules](super). `fields` is the schema as a flat list, in which a
//! nested field has a path such as `address.city`. `partition` and `order` name their sources by
//! these paths. A member that is unknown or too large is left out, and a source whose path is
//! unknown is empty.
//!
//! A *side* is the table before or after the change. Its `Structure` has the JSON of its schema,
//! partition spec and sort order. A `Part` is the element of a list, or the key or value of a map.

use std::collections::BTreeMap;

use crate::format::metadata::json::Output;
use crate::format::metadata::structure::Structure;
use crate::format::metadata::{Field, Part, PartitionSpec, Schema, SortOrder, Type};

/// The size of the JSON of one member, in bytes. A path repeats those of its parents, so a list can
/// be much longer than its schema.
const MEMBER_BYTES_MAX: usize = 256 << 10;
/// The names of the members.
const NAMES: [&str; 4] = ["schema", "fields", "partition", "order"];

/// The JSON of the members that are known and fit.
#[derive(Clone, Default)]
pub struct StructureMembers([Option<String>; 4]);

impl StructureMembers {
    pub fn of(Structure { schema, spec, order }: &Structure) -> Self {
        let parsed = schema.as_deref().and_then(|text| Schema::parse(text).ok());
        let mut flat = Flat::default();
        flat.out.open('[');
        let is_whole = parsed.and_then(|schema| flat.fields(None, &schema.fields)).is_some();
        flat.out.close(']');

        let source = |id: i32| flat.paths.get(&id).map_or("", String::as_str);
        let spec = spec.as_deref().and_then(|text| PartitionSpec::parse(text).ok());
        let partition = spec.and_then(|spec| {
            list(&spec.fields, |out, field| {
                out.field("name").string(&field.name);
                out.field("source").string(source(field.source_id));
                out.field("transform").string(&field.transform.to_string());
            })
        });

        let order = order.as_deref().and_then(|text| SortOrder::parse(text).ok());
        let order = order.and_then(|order| {
            list(&order.fields, |out, field| {
                out.field("source").string(source(field.source_id));
                out.field("transform").string(&field.transform.to_string());
                out.field("direction").string(field.direction());
                out.field("null-order").string(field.null_order());
            })
        });

        Self([schema.clone(), is_whole.then(|| flat.out.finish()), partition, order])
    }

    pub fn is_whole(&self) -> bool {
        self.0.iter().all(Option::is_some)
    }

    pub fn bytes(&self) -> usize {
        self.0.iter().flatten().map(String::len).sum()
    }

    pub fn write(&self, out: &mut Output) {
        for (name, json) in NAMES.into_iter().zip(&self.0) {
            if let Some(json) = json {
                out.field(name).raw(json);
            }
        }
    }
}

/// Returns a list of objects as JSON, or `None` if it is too long.
fn list<T>(items: &[T], members: impl Fn(&mut Output, &T)) -> Option<String> {
    let mut out = Output::default();
    out.objects(items, |out, item| {
        if out.len() <= MEMBER_BYTES_MAX {
            members(out, item);
        }
    });
    (out.len() <= MEMBER_BYTES_MAX).then(|| out.finish())
}

/// The list of all fields, each before those in it. Its methods return `None` if it gets too long.
#[derive(Default)]
struct Flat {
    out: Output,
    paths: BTreeMap<i32, String>,
}

impl Flat {
    fn fields(&mut self, parent: Option<&str>, fields: &[Field]) -> Option<()> {
        fields.iter().try_for_each(|Field { id, name, required, kind, doc, .. }| {
            self.add(parent, name, (*id, *required, kind), doc.as_deref().unwrap_or_default())
        })
    }

    fn part(&mut self, parent: &str, name: &str, part: &Part) -> Option<()> {
        self.add(Some(parent), name, (part.id, part.required, &part.kind), "")
    }

    fn add(
        &mut self,
        parent: Option<&str>,
        name: &str,
        (id, required, kind): (i32, bool, &Type),
        doc: &str,
    ) -> Option<()> {
        let path = parent.map_or_else(|| name.to_owned(), |parent| format!("{parent}.{name}"));
        let out = &mut self.out;
        out.open('{');
        out.field("id").number(id);
        out.field("path").string(&path);
        out.field("name").string(name);
        match kind {
            Type::Primitive(primitive) => out.field("type").string(&primitive.to_string()),
            Type::Struct(_) => out.field("type").string("struct"),
            Type::List(_) => out.field("type").string("list"),
            Type::Map(..) => out.field("type").string("map"),
        }
        out.field("required").flag(required);
        out.field("doc").string(doc);
        out.close('}');

        match kind {
            _ if out.len() > MEMBER_BYTES_MAX => return None,
            Type::Primitive(_) => {}
            Type::Struct(fields) => self.fields(Some(&path), fields)?,
            Type::List(element) => self.part(&path, "element", element)?,
            Type::Map(key, value) => {
                self.part(&path, "key", key)?;
                self.part(&path, "value", value)?;
            }
        }
        self.paths.insert(id, path);
        Some(())
    }
}
