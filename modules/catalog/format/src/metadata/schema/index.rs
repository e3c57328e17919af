//! Finds the fields of a schema by number and by name, also nested ones.

use std::collections::BTreeMap;

use super::{Error, Field, Part, Primitive, Result, Schema, Type, ensure, invalid};

/// The total length of the full names in a schema, in bytes. Names of deeply nested fields repeat
/// those of their parents, so they can be much longer than the schema's text.
const NAMES_BYTES_MAX: usize = 16 << 20;
/// The length of one full name, in bytes.
const NAME_BYTES_MAX: usize = 500_000;

/// All fields of a schema, and the parts of lists and maps.
#[derive(Debug, Default)]
pub(in super::super) struct Index<'s> {
    entries: BTreeMap<i32, Entry<'s>>,
    /// The numbers of the fields by their full names, for example `points.element.x`.
    names: BTreeMap<String, i32>,
    /// The numbers of the fields by the names that leave out the elements of lists and the values
    /// of maps, for example `points.x`.
    short_names: BTreeMap<String, i32>,
    name_bytes: usize,
}

/// A field of a schema, or a part of a list or map.
#[derive(Debug)]
pub(in super::super) struct Entry<'s> {
    /// The full name.
    pub(in super::super) name: String,
    /// The type.
    pub(in super::super) kind: &'s Type,
    required: bool,
    /// The field or part that contains this one.
    parent: Option<i32>,
    /// True if the field has an initial default, which the rows of older files get.
    pub(in super::super) has_default: bool,
}

/// The names of the field that contains those that are added next.
#[derive(Clone, Default)]
struct Path {
    parent: Option<i32>,
    full: String,
    short: String,
}

impl Path {
    fn name(&self, last: &str) -> (String, String) {
        let join = |path: &str| match path {
            "" => last.to_owned(),
            path => format!("{path}.{last}"),
        };
        (join(&self.full), join(&self.short))
    }
}

impl<'s> Index<'s> {
    /// Fails if two fields have the same number or name.
    pub(in super::super) fn new(schema: &'s Schema) -> Result<Self> {
        let mut index = Self::default();
        index.add_fields(&schema.fields, &Path::default())?;
        Ok(index)
    }

    /// Returns the field with this number.
    pub(in super::super) fn get(&self, id: i32) -> Option<&Entry<'s>> {
        self.entries.get(&id)
    }

    /// Returns the number of the field with this name.
    pub(in super::super) fn find(&self, name: &str) -> Option<i32> {
        self.names.get(name).or_else(|| self.short_names.get(name)).copied()
    }

    /// Returns the number and full name of each field.
    pub(in super::super) fn names(&self) -> impl Iterator<Item = (i32, &str)> {
        self.entries.iter().map(|(id, entry)| (*id, entry.name.as_str()))
    }

    /// Returns the name of a field without those of its parents; empty if there is no such field.
    pub(in super::super) fn own_name(&self, id: i32) -> &str {
        let Some(entry) = self.get(id) else { return "" };
        let parent = self.parents(id).next().filter(|parent| !parent.name.is_empty());
        &entry.name[parent.map_or(0, |parent| parent.name.len() + 1)..]
    }

    /// Returns the highest number, or 0 if there are no fields.
    pub(in super::super) fn highest_id(&self) -> i32 {
        self.entries.keys().next_back().copied().unwrap_or(0).max(0)
    }

    /// Returns the fields that contain this one, the innermost first.
    pub(in super::super) fn parents(&self, id: i32) -> impl Iterator<Item = &Entry<'s>> {
        let parent = move |entry: &&Entry<'s>| entry.parent.and_then(|id| self.get(id));
        std::iter::successors(self.get(id), parent).skip(1)
    }

    fn add_fields(&mut self, fields: &'s [Field], path: &Path) -> Result<()> {
        for field in fields {
            let (full, short) = path.name(&field.name);
            let has_default =
                field.others.iter().any(|(n, v)| n == "initial-default" && v != "null");
            let entry = Entry {
                name: full.clone(),
                kind: &field.kind,
                required: field.required,
                parent: path.parent,
                has_default,
            };
            self.add(field.id, entry, short.clone())?;
            self.add_type(&field.kind, &Path { parent: Some(field.id), full, short })?;
        }
        Ok(())
    }

    fn add_type(&mut self, kind: &'s Type, path: &Path) -> Result<()> {
        match kind {
            Type::Primitive(_) => Ok(()),
            Type::Struct(fields) => self.add_fields(fields, path),
            Type::List(element) => self.add_part("element", element, path),
            Type::Map(key, value) => {
                self.add_part("key", key, path)?;
                self.add_part("value", value, path)
            }
        }
    }

    fn add_part(&mut self, name: &str, part: &'s Part, path: &Path) -> Result<()> {
        let (full, mut short) = path.name(name);
        let entry = Entry {
            name: full.clone(),
            kind: &part.kind,
            required: part.required,
            parent: path.parent,
            has_default: false,
        };
        self.add(part.id, entry, short.clone())?;
        if name != "key" && matches!(part.kind, Type::Struct(_)) {
            short.clone_from(&path.short);
        }
        self.add_type(&part.kind, &Path { parent: Some(part.id), full, short })
    }

    fn add(&mut self, id: i32, entry: Entry<'s>, short: String) -> Result<()> {
        let name = entry.name.clone();
        ensure(name.len() <= NAME_BYTES_MAX, || {
            format!("Invalid schema: the name of field {id} exceeds {NAME_BYTES_MAX} bytes")
        })?;
        self.name_bytes += name.len();
        ensure(self.name_bytes <= NAMES_BYTES_MAX, || {
            format!("Invalid schema: the full names of its fields exceed {NAMES_BYTES_MAX} bytes")
        })?;
        ensure(id >= 0, || format!("Invalid schema: field {name} has the negative id {id}"))?;
        if let Some(other) = self.names.insert(name.clone(), id) {
            return invalid(format!(
                "Invalid schema: multiple fields for name {name}: {other} and {id}"
            ));
        }
        if let Some(other) = self.entries.insert(id, entry) {
            let other = other.name;
            return invalid(format!(
                "Invalid schema: multiple fields for id {id}: {other}, {name}"
            ));
        }
        if short != name {
            self.short_names.entry(short).or_insert(id);
        }
        Ok(())
    }

    /// Fails if a field cannot identify a row: it must be a required primitive, not a float, and
    /// only required structs may contain it.
    pub(super) fn check_identifier(&self, id: i32) -> Result<()> {
        let Some(entry) = self.get(id) else {
            return invalid(format!(
                "Cannot add fieldId {id} as an identifier field: field does not exist"
            ));
        };
        let refuse = |why: &str| {
            let name = &entry.name;
            Err(Error::Invalid(format!("Cannot add field {name} as an identifier field: {why}")))
        };
        match entry.kind {
            Type::Primitive(Primitive::Float | Primitive::Double) => {
                return refuse("must not be float or double field");
            }
            Type::Primitive(_) => {}
            _ => return refuse("not a primitive type field"),
        }
        if !entry.required {
            return refuse("not a required field");
        }
        for parent in self.parents(id) {
            if !matches!(parent.kind, Type::Struct(_)) {
                return refuse(&format!("must not be nested in {}", parent.name));
            }
            if !parent.required {
                let name = &parent.name;
                return refuse(&format!("must not be nested in an optional field {name}"));
            }
        }
        Ok(())
    }

    /// Describes the fields that need a newer format version.
    pub(super) fn newer_than(&self, format_version: u8) -> Vec<String> {
        let problem = |entry: &Entry<'_>| {
            let name = &entry.name;
            match entry.kind {
                Type::Primitive(kind) if kind.since_version() > format_version => Some(format!(
                    "Invalid type for {name}: {kind} is not supported until v{}",
                    kind.since_version()
                )),
                _ if entry.has_default && format_version < 3 => Some(format!(
                    "Invalid initial default for {name}: non-null default is not supported until v3"
                )),
                _ => None,
            }
        };
        self.entries.values().filter_map(problem).collect()
    }
}
