//! Widens an earlier schema, so that it also reads the files that are written with a later one.

use std::collections::{BTreeMap, BTreeSet};

use super::{Field, Index, Part, Primitive, Result, Schema, Type};

/// The ids of the fields in which an earlier schema was narrower than later ones.
#[derive(Debug, Default)]
pub(in super::super) struct Narrower {
    /// The fields that have got a wider type.
    pub widened: BTreeSet<i32>,
    /// The fields that have become optional.
    pub optional: BTreeSet<i32>,
    /// The fields for which no type reads both. They keep the earlier one.
    pub incompatible: BTreeSet<i32>,
}

impl Schema {
    /// Takes over the wider types of `later`. A field becomes optional unless `later` requires it.
    pub(in super::super) fn widen(&mut self, later: &Self, narrower: &mut Narrower) {
        narrower.fields(&mut self.fields, &later.fields);
    }

    /// Returns whether all identifier fields can identify a row.
    pub(in super::super) fn has_valid_identifier(&self) -> Result<bool> {
        let index = Index::new(self)?;
        Ok(self.identifier_field_ids.iter().all(|id| index.check_identifier(*id).is_ok()))
    }
}

impl Narrower {
    fn fields(&mut self, own: &mut [Field], later: &[Field]) {
        let later: BTreeMap<_, _> = later.iter().map(|field| (field.id, field)).collect();
        for Field { id, required, kind, .. } in own {
            let later = later.get(id);
            self.relax(*id, required, later.is_some_and(|later| later.required));
            if let Some(later) = later {
                self.kind(*id, kind, &later.kind);
            }
        }
    }

    fn part(&mut self, own: &mut Part, later: &Part) {
        self.relax(own.id, &mut own.required, later.required);
        self.kind(own.id, &mut own.kind, &later.kind);
    }

    fn relax(&mut self, id: i32, required: &mut bool, is_required_later: bool) {
        if *required && !is_required_later {
            *required = false;
            self.optional.insert(id);
        }
    }

    fn kind(&mut self, id: i32, own: &mut Type, later: &Type) {
        match (own, later) {
            (Type::Struct(own), Type::Struct(later)) => self.fields(own, later),
            (Type::List(own), Type::List(later)) => self.part(own, later),
            (Type::Map(key, value), Type::Map(later_key, later_value)) => {
                self.part(key, later_key);
                self.part(value, later_value);
            }
            (_, Type::Primitive(Primitive::Unknown)) => {}
            (Type::Primitive(own), Type::Primitive(later)) if later.may_become(own) => {}
            (Type::Primitive(own), Type::Primitive(later))
                if own.may_become(later) || *own == Primitive::Unknown =>
            {
                own.clone_from(later);
                self.widened.insert(id);
            }
            _ => _ = self.incompatible.insert(id),
        }
    }
}
