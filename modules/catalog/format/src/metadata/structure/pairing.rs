//! Makes the structures of two tables comparable, each of which has numbered its own fields.

use std::collections::BTreeMap;

use super::Structure;
use crate::metadata::partition::FIRST_FIELD_ID;
use crate::metadata::schema::Index;
use crate::metadata::{Field, Part, PartitionSpec, Schema, SortOrder, Type};

/// The ids that fields get in the place of their own.
#[derive(Default)]
struct Ids {
    given: BTreeMap<i32, i32>,
    /// The highest id so far.
    last: i32,
}

impl Structure {
    /// Returns this structure and a `new` one in such a form that equal parts have equal texts.
    /// With `by_name`, each new field gets the id of the field with its path, or else a free one.
    pub fn paired(&self, new: &Self, by_name: bool) -> Option<[(Self, Schema); 2]> {
        let parse = |of: &Self| Schema::parse(of.schema.as_deref()?).ok();
        let (before, mut after, mut ids) = (parse(self)?, parse(new)?, Ids::default());
        if by_name {
            ids.last = Index::new(&before).ok()?.highest_id();
            ids.of_fields(&before.fields, &mut after.fields);
            after.identifier_field_ids.iter_mut().for_each(|id| ids.replace(id));
        }
        after.id = before.id;
        Some([self.with(before, &Ids::default()), new.with(after, &ids)])
    }

    fn with(&self, schema: Schema, ids: &Ids) -> (Self, Schema) {
        let spec = self.spec.as_deref().and_then(|text| PartitionSpec::parse(text).ok());
        let spec = spec.map(|mut spec| {
            for (field, id) in spec.fields.iter_mut().zip(FIRST_FIELD_ID..) {
                ids.replace(&mut field.source_id);
                field.field_id = Some(id);
            }
            PartitionSpec { id: 0, ..spec }.to_json()
        });
        let order = self.order.as_deref().and_then(|text| SortOrder::parse(text).ok());
        let order = order.map(|mut order| {
            order.fields.iter_mut().for_each(|field| ids.replace(&mut field.source_id));
            SortOrder { id: order.id.min(1), ..order }.to_json()
        });
        (Self { schema: Some(schema.to_json()), spec, order }, schema)
    }
}

impl Ids {
    fn replace(&self, id: &mut i32) {
        *id = self.given.get(id).copied().unwrap_or(*id);
    }

    fn of_fields(&mut self, old: &[Field], new: &mut [Field]) {
        let old: BTreeMap<_, _> = old.iter().map(|it| (&it.name, (it.id, &it.kind))).collect();
        for field in new {
            self.give(old.get(&field.name).copied(), &mut field.id, &mut field.kind);
        }
    }

    fn of_part(&mut self, old: Option<&Part>, new: &mut Part) {
        self.give(old.map(|old| (old.id, &old.kind)), &mut new.id, &mut new.kind);
    }

    fn give(&mut self, old: Option<(i32, &Type)>, id: &mut i32, kind: &mut Type) {
        self.last = self.last.saturating_add(old.is_none().into());
        let given = old.map_or(self.last, |(id, _)| id);
        self.given.insert(std::mem::replace(id, given), given);
        match (kind, old.map(|(_, kind)| kind)) {
            (Type::Primitive(_), _) => {}
            (Type::Struct(new), Some(Type::Struct(old))) => self.of_fields(old, new),
            (Type::Struct(new), _) => self.of_fields(&[], new),
            (Type::List(new), Some(Type::List(old))) => self.of_part(Some(old), new),
            (Type::List(new), _) => self.of_part(None, new),
            (Type::Map(key, value), old) => {
                let old =
                    if let Some(Type::Map(key, value)) = old { Some((key, value)) } else { None };
                self.of_part(old.map(|(key, _)| &**key), key);
                self.of_part(old.map(|(_, value)| &**value), value);
            }
        }
    }
}
