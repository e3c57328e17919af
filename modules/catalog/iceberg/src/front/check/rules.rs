//! The part of the state's check (`check.rs`) for commit rules.
//!
//! A *binding*, made by `CREATE COMMIT RULE`, attaches a rule to a *place*: a catalog, database or
//! table. A *switch* is a property that turns a built-in rule on, such as `rule.naming`. Each row
//! must belong to a place or binding that exists, and no switch may name a rule that this build of
//! the catalog lacks.
//!
//! `tag` is the first byte of a key. `warehouse` is the id of a catalog. A `Verdict` is `Ok`, or
//! the description of a contradiction.

use quorate_guest::Table;

use super::Check;
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::tag;
use crate::state::keys::{DEFINITIONS, Levels, NAMESPACES, OBJECTS, WAREHOUSES};
use crate::state::model::{Definition, Namespace, Object, Properties, Warehouse};
use crate::state::rules::bindings::{BY_PLACE, BY_RULE, Binding};
use crate::state::rules::counts::Objections;
use crate::state::rules::object_facts::ObjectFacts;
use crate::state::rules::provenance::Provenance;
use crate::state::rules::{self, guards};

/// The bindings without their indexes, for look-ups that do not panic on damaged data.
const BINDINGS: Table<String, Binding> = Table::new(tag::BINDINGS);

impl Check<'_> {
    /// Checks a row. `stored` is its key, which begins with `tag`.
    pub(super) fn row_of_rules(&self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        match tag {
            tag::BINDINGS => self.binding(&decoded_key(&stored[1..])?, &decoded(value)?),
            tag::BINDING_PLACES => self.audit.index_key(&BY_PLACE, &BINDINGS, stored),
            tag::BINDING_RULES => self.audit.index_key(&BY_RULE, &BINDINGS, stored),
            // Bindings that pass from a dropped table to the one that a merge puts in its place.
            tag::INHERITED_BINDINGS => {
                let (id, _): (u64, Vec<String>) = (decoded_key(&stored[1..])?, decoded(value)?);
                ensure(self.properties(id)?.is_some(), || {
                    format!("the unknown id {id} is or has an heir")
                })
            }
            // The origin of an object's rules: who has set each, and when the table came under
            // them.
            tag::PROVENANCE => {
                let (id, _): (u64, Provenance) = (decoded_key(&stored[1..])?, decoded(value)?);
                ensure(self.properties(id)?.is_some(), || format!("the unknown id {id} has rules"))
            }
            // A table or view that has moved out of the reach of rules.
            tag::DEPARTURES => {
                let ((id, _), _): ((u64, u64), ObjectFacts) =
                    (decoded_key(&stored[1..])?, decoded(value)?);
                ensure(self.properties(id)?.is_some(), || format!("the unknown id {id} has moved"))
            }
            // The counts of a binding's warnings and refusals.
            tag::OBJECTIONS => {
                let (name, _): (String, Objections) = (decoded_key(&stored[1..])?, decoded(value)?);
                let binding: Option<Binding> = self.audit.read(&BINDINGS.stored_key(&name))?;
                ensure(binding.is_some(), || format!("the unknown commit rule '{name}' has counts"))
            }
            // `tag::GUARDS` lists the objects whose own properties forbid their drop. Check that
            // the properties still do.
            _ => {
                let (_, _, id): (u64, Levels, u64) = decoded_key(&stored[1..])?;
                // The key has the catalog, the levels of the namespace and the id.
                let is_guarded = self.properties(id)?.is_some_and(|own| guards::is_guarded(&own));
                ensure(is_guarded, || format!("id {id} is listed as kept by a rule, but is not"))
            }
        }
    }

    /// Checks that the place of a binding exists, and that both indexes have the binding.
    fn binding(&self, name: &String, binding: &Binding) -> Verdict {
        let Binding { warehouse, place, .. } = binding;
        let catalog: Option<Warehouse> = self.audit.read(&WAREHOUSES.stored_key(warehouse))?;
        let exists =
            catalog.is_some() && (place == warehouse || self.properties(*place)?.is_some());
        ensure(exists, || format!("commit rule '{name}' is bound to the unknown id {place}"))?;
        self.audit.indexed(&BY_PLACE, name, binding)?;
        self.audit.indexed(&BY_RULE, name, binding)
    }

    /// Returns the properties of a namespace, table or view.
    fn properties(&self, id: u64) -> Result<Option<Properties>, String> {
        if let Some(namespace) = self.audit.read::<Namespace>(&NAMESPACES.stored_key(&id))? {
            return Ok(Some(namespace.properties));
        }
        let definition: Option<Definition> = self.audit.read(&DEFINITIONS.stored_key(&id))?;
        Ok(definition.map(|definition| definition.properties))
    }

    /// Checks the switches of a table or view, unless it is dropped.
    pub(super) fn switches_of(&self, id: u64, properties: &Properties) -> Verdict {
        // `unknown` yields the switches of rules that this build lacks.
        if rules::unknown(properties).next().is_none() {
            return Ok(());
        }
        let object: Option<Object> = self.audit.read(&OBJECTS.stored_key(&id))?;
        let Some(object) = object else { return Ok(()) };
        switches(properties, &format!("{} '{}'", object.kind.name(), object.name))
    }
}

/// Checks that this catalog has the rules that the properties of an object switch on.
pub(super) fn switches(properties: &Properties, object: &str) -> Verdict {
    let Some((name, value)) = rules::unknown(properties).next() else { return Ok(()) };
    Err(format!(
        "{object} has '{name}' = '{value}', but this catalog lacks that commit rule; set the \
         property to off, or use a catalog that has the rule"
    ))
}
