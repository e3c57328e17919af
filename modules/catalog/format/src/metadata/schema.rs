//! Schemas: reading, writing, numbering of their fields, and the rules that they must keep.

use std::collections::BTreeMap;

use super::error::{Error, Result, ensure, invalid};
use super::json::{Output, measure};
use super::types::{Field, Part, Primitive, Type};

mod index;
mod read;
mod widen;

pub(super) use index::Index;
pub(super) use widen::Narrower;

/// The number of columns of a table or view.
const COLUMNS_MAX: usize = 50_000;
/// The number of all fields and nested types in a schema. Each takes memory while it is read.
const PARTS_MAX: usize = 200_000;

/// The columns of a table or view.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Schema {
    /// The number of the schema in its table.
    pub id: i32,
    /// The numbers of the fields that identify a row.
    pub identifier_field_ids: Vec<i32>,
    /// The columns.
    pub fields: Vec<Field>,
}

impl Schema {
    /// Creates a schema for a new table. Gives numbers to the fields, whatever they have.
    pub fn numbered(fields: Vec<Field>) -> Self {
        let mut schema = Self { fields, ..Self::default() };
        schema.renumber();
        schema
    }

    /// Reads a schema. Its id is 0 if the text has none.
    ///
    /// # Errors
    /// Fails if the text is no schema, or if its fields are nested deeper than about 40 structs.
    pub fn parse(text: &str) -> Result<Self> {
        let parts = measure(text).objects;
        if parts > PARTS_MAX {
            return Err(Error::TooLarge(format!(
                "The schema has {parts} fields and nested types, at most {PARTS_MAX} are possible"
            )));
        }
        read::schema(text)
    }

    /// Returns the schema as JSON.
    pub fn to_json(&self) -> String {
        let mut out = Output::default();
        self.write(Some(self.id), &mut out);
        out.finish()
    }

    /// Returns a text that is equal for schemas that differ only in their ids.
    pub(super) fn fingerprint(&self) -> String {
        let mut out = Output::default();
        self.write(None, &mut out);
        out.finish()
    }

    fn write(&self, id: Option<i32>, out: &mut Output) {
        out.open('{');
        out.field("type").string("struct");
        if let Some(id) = id {
            out.field("schema-id").number(id);
        }
        if !self.identifier_field_ids.is_empty() {
            out.field("identifier-field-ids").open('[');
            self.identifier_field_ids.iter().for_each(|id| out.number(*id));
            out.close(']');
        }
        out.field("fields");
        write_fields(&self.fields, out);
        out.close('}');
    }

    /// Gives all fields new numbers from 1 on, in the order of the reference implementation: first
    /// the fields of a struct, then the parts of each of them.
    pub(super) fn renumber(&mut self) -> Numbers {
        let mut numbers = Numbers::default();
        numbers.replace_in(&mut self.fields);
        for id in &mut self.identifier_field_ids {
            *id = numbers.new.get(id).copied().unwrap_or(*id);
        }
        numbers
    }

    /// Checks the rules for schemas: unique numbers and names, identifier fields that can identify
    /// a row, and only types and defaults that the format version has.
    pub(super) fn check(&self, format_version: u8) -> Result<()> {
        let columns = self.fields.len();
        if columns > COLUMNS_MAX {
            return Err(Error::TooLarge(format!(
                "The schema has {columns} columns, at most {COLUMNS_MAX} are possible"
            )));
        }
        let index = Index::new(self)?;
        for id in &self.identifier_field_ids {
            index.check_identifier(*id)?;
        }
        let problems = index.newer_than(format_version);
        ensure(problems.is_empty(), || {
            format!("Invalid schema for v{format_version}:\n- {}", problems.join("\n- "))
        })
    }
}

fn write_fields(fields: &[Field], out: &mut Output) {
    out.objects(fields, |out, field| {
        out.field("id").number(field.id);
        out.field("name").string(&field.name);
        out.field("required").flag(field.required);
        out.field("type");
        write_type(&field.kind, out);
        if let Some(doc) = &field.doc {
            out.field("doc").string(doc);
        }
        for (name, value) in &field.others {
            out.field(name).raw(value);
        }
    });
}

fn write_type(kind: &Type, out: &mut Output) {
    if let Type::Primitive(primitive) = kind {
        return out.string(&primitive.to_string());
    }
    out.open('{');
    match kind {
        Type::Primitive(_) => {}
        Type::Struct(fields) => {
            out.field("type").string("struct");
            out.field("fields");
            write_fields(fields, out);
        }
        Type::List(element) => {
            out.field("type").string("list");
            write_part("element", element, out);
            out.field("element-required").flag(element.required);
        }
        Type::Map(key, value) => {
            out.field("type").string("map");
            write_part("key", key, out);
            write_part("value", value, out);
            out.field("value-required").flag(value.required);
        }
    }
    out.close('}');
}

fn write_part(name: &str, part: &Part, out: &mut Output) {
    out.field(&format!("{name}-id")).number(part.id);
    out.field(name);
    write_type(&part.kind, out);
}

/// The new numbers of the fields of a schema.
#[derive(Debug, Default)]
pub(super) struct Numbers {
    /// The new numbers by the old ones.
    pub(super) new: BTreeMap<i32, i32>,
    /// The highest new number.
    pub(super) last: i32,
}

impl Numbers {
    fn replace(&mut self, id: &mut i32) {
        self.last += 1;
        self.new.insert(*id, self.last);
        *id = self.last;
    }

    fn replace_in(&mut self, fields: &mut [Field]) {
        fields.iter_mut().for_each(|field| self.replace(&mut field.id));
        fields.iter_mut().for_each(|field| self.replace_in_type(&mut field.kind));
    }

    fn replace_in_type(&mut self, kind: &mut Type) {
        match kind {
            Type::Primitive(_) => {}
            Type::Struct(fields) => self.replace_in(fields),
            Type::List(element) => {
                self.replace(&mut element.id);
                self.replace_in_type(&mut element.kind);
            }
            Type::Map(key, value) => {
                self.replace(&mut key.id);
                self.replace(&mut value.id);
                self.replace_in_type(&mut key.kind);
                self.replace_in_type(&mut value.kind);
            }
        }
    }
}
