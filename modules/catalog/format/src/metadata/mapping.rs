//! The name mapping of a table, appendix C of the table specification. With it, engines read files
//! whose columns have names but no numbers, such as those from `add_files` or from a Hive table.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::value::RawValue;

use super::error::{Error, Result};
use super::json::{self, Object, Output};
use super::types::{Field, Type};

/// The property with the mapping.
pub const MAPPING: &str = "schema.name-mapping.default";

/// The names that the columns, or the fields of one type, have in files.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Mapping(Vec<Mapped>);

/// The names of one field.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Mapped {
    id: Option<i32>,
    names: Vec<String>,
    fields: Mapping,
}

impl Mapping {
    /// Reads the value of the property.
    ///
    /// # Errors
    /// Fails if it is no mapping.
    pub fn parse(text: &str) -> Result<Self> {
        // This check of the depth limits all recursions in this file.
        json::request(text.as_bytes()).and_then(Self::read).map_err(|why| invalid(why.message()))
    }

    fn read(text: &str) -> Result<Self> {
        let mapped = |item: &RawValue| -> Result<Mapped> {
            let item = Object::parse(item.get())?;
            let fields = item.raw("fields").map(Self::read).transpose()?.unwrap_or_default();
            let names = item.get("names")?.unwrap_or_default();
            Ok(Mapped { id: item.get("field-id")?, names, fields })
        };
        json::read::<Vec<&RawValue>>(text)?
            .into_iter()
            .map(mapped)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Checks a new mapping. `last_id` is the highest number of a field so far.
    ///
    /// # Errors
    /// Fails if a name or number occurs twice, or if a number would belong to a later column.
    pub fn check(&self, last_id: i32, ids: &mut BTreeSet<i32>) -> Result<()> {
        let mut names = BTreeSet::new();
        for Mapped { id, names: own, fields } in &self.0 {
            if let Some(id) = id.filter(|id| *id > last_id || !ids.insert(*id)) {
                return Err(invalid(&format!("field-id {id} is unknown or occurs twice")));
            }
            if let Some(twice) = own.iter().find(|name| !names.insert(*name)) {
                return Err(invalid(&format!("the name '{twice}' occurs twice")));
            }
            fields.check(last_id, ids)?;
        }
        Ok(())
    }

    /// Adds the names of new and renamed columns. Old names stay, because old files have them.
    ///
    /// # Errors
    /// Fails if the table has files and a name stands for another column in them. A mapping has one
    /// meaning for each name, so either old or new files would be read into the wrong column.
    pub fn extend(&mut self, columns: &[&Field], has_files: bool) -> Result<()> {
        let owners: BTreeMap<_, _> =
            columns.iter().map(|c| (c.name.to_lowercase(), c.id)).collect();
        let mut missing: BTreeMap<_, _> = columns.iter().map(|c| (c.id, *c)).collect();
        for Mapped { id, names, .. } in &mut self.0 {
            let is_taken = |name: &String| {
                owners.get(&name.to_lowercase()).is_some_and(|owner| Some(*owner) != *id)
            };
            if let Some(name) = names.iter().find(|name| has_files && is_taken(name)) {
                return Err(Error::Invalid(format!(
                    "Can not give a column the name '{name}': files without field ids, such as \
                     those from add_files, may have another column under this name. Choose another \
                     name, or let an engine rewrite these files and then SET '{MAPPING}' without it"
                )));
            }
            names.retain(|name| !is_taken(name));
            let own = id.and_then(|id| missing.remove(&id)).map(|column| &column.name);
            names.extend(own.filter(|own| !names.contains(own)).cloned());
        }
        self.0.retain(|mapped| !mapped.names.is_empty());
        self.0.extend(missing.values().map(|new| Mapped::of(new.id, &new.name, &new.kind)));
        Ok(())
    }

    /// Works as [`extend`](Self::extend) at all depths, for a change from `old` to `new` fields.
    pub(super) fn follow(&mut self, [old, new]: [&[Field]; 2], has_files: bool) -> Result<()> {
        let [before, after] =
            [old, new].map(|all| BTreeMap::from_iter(all.iter().map(|one| (one.id, one))));
        let is_named = |one: &&Field| before.get(&one.id).is_none_or(|old| old.name != one.name);
        self.extend(&Vec::from_iter(new.iter().filter(is_named)), has_files)?;
        self.0.iter_mut().try_for_each(|mapped| {
            let both = mapped.id.and_then(|id| before.get(&id).zip(after.get(&id)));
            both.map_or(Ok(()), |(old, new)| mapped.follow([&old.kind, &new.kind], has_files))
        })
    }

    /// Returns the mapping with the present names of fields.
    pub(super) fn of(fields: &[Field]) -> Self {
        Self(fields.iter().map(|field| Mapped::of(field.id, &field.name, &field.kind)).collect())
    }

    /// Adds the names of another mapping. Returns false if it has left one out, because that means
    /// another field here.
    pub(super) fn unite(&mut self, other: &Self) -> bool {
        let names = self.0.iter().flat_map(|own| own.names.iter().map(|it| (it.clone(), own.id)));
        let owners: BTreeMap<_, _> = names.collect();
        let places: BTreeMap<_, _> = self.0.iter().map(|own| own.id).zip(0_usize..).collect();
        let mut is_whole = true;
        for Mapped { id, names, fields } in other.0.iter().filter(|one| one.id.is_some()) {
            is_whole &= names.iter().all(|name| owners.get(name).is_none_or(|owner| owner == id));
            let names =
                Vec::from_iter(names.iter().filter(|it| !owners.contains_key(*it)).cloned());
            if let Some(own) = places.get(id).map(|at| &mut self.0[*at]) {
                own.names.extend(names);
                is_whole &= own.fields.unite(fields);
            } else if !names.is_empty() {
                self.0.push(Mapped { id: *id, names, fields: fields.clone() });
            }
        }
        is_whole
    }

    /// Gives the fields other numbers, and removes those that get none.
    pub fn renumber(&mut self, numbers: &BTreeMap<i32, i32>) {
        self.0.retain(|mapped| mapped.id.is_none_or(|id| numbers.contains_key(&id)));
        for mapped in &mut self.0 {
            mapped.id = mapped.id.and_then(|id| numbers.get(&id).copied());
            mapped.fields.renumber(numbers);
        }
    }

    /// Returns the value of the property.
    pub fn to_json(&self) -> String {
        let mut out = Output::default();
        self.write(&mut out);
        out.finish()
    }

    fn write(&self, out: &mut Output) {
        out.objects(&self.0, |out, Mapped { id, names, fields }| {
            if let Some(id) = id {
                out.field("field-id").number(*id);
            }
            out.field("names").strings(names);
            if !fields.0.is_empty() {
                fields.write(out.field("fields"));
            }
        });
    }
}

impl Mapped {
    fn follow(&mut self, kinds: [&Type; 2], has_files: bool) -> Result<()> {
        let parts = match kinds {
            [Type::Struct(old), Type::Struct(new)] => {
                return self.fields.follow([old, new], has_files);
            }
            [Type::List(old), Type::List(new)] => vec![(old, new)],
            [Type::Map(key, value), Type::Map(new_key, new_value)] => {
                vec![(key, new_key), (value, new_value)]
            }
            _ => Vec::new(),
        };
        parts.into_iter().try_for_each(|(old, new)| {
            let mapped = self.fields.0.iter_mut().find(|one| one.id == Some(new.id));
            mapped.map_or(Ok(()), |mapped| mapped.follow([&old.kind, &new.kind], has_files))
        })
    }

    fn of(id: i32, name: &str, kind: &Type) -> Self {
        let fields = match kind {
            Type::Primitive(_) => Vec::new(),
            Type::Struct(fields) => Mapping::of(fields).0,
            Type::List(item) => vec![Self::of(item.id, "element", &item.kind)],
            Type::Map(key, value) => {
                vec![Self::of(key.id, "key", &key.kind), Self::of(value.id, "value", &value.kind)]
            }
        };
        Self { id: Some(id), names: vec![name.to_owned()], fields: Mapping(fields) }
    }
}

fn invalid(why: &str) -> Error {
    Error::Invalid(format!("'{MAPPING}' is no valid name mapping: {why}. Set a valid one"))
}
