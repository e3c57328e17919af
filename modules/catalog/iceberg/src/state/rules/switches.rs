//! Finds the value of a rule's property (its *switch*) that counts for a table or namespace, and
//! checks who may make an exception.
//!
//! The nearest value counts. If a database has `rule.no-drop = on`, then `off` on one of its tables
//! is an *exception*, and needs `ALTER` on that database. Otherwise any owner of a table could end
//! the rule. A value is *weaker* than another if it allows something that the other forbids.
//!
//! A *place* is a namespace or the warehouse, and a `Securable` is an object of privileges. A rule
//! with `is_guard` forbids drops.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;
use quorate_sql::ObjectPrivilege;

use super::rows::{NOT_NULL, ROWS, UNKNOWN};
use super::{FULL_RULES, OFF, PREFIX, is_weaker, lineage, switches_in, unknown};
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, ObjectType, Securable};
use crate::state::keys::NAMESPACES;
use crate::state::model::{Namespace, Properties, Warehouse};

/// The beginning of warehouse properties that new tables get unless the request has other values.
/// Clients get them too, and apply them as well.
pub const TABLE_DEFAULT: &str = "table-default.";

/// The beginning of warehouse properties that replace those of the request.
pub const TABLE_OVERRIDE: &str = "table-override.";

/// The namespaces around a table or namespace, the nearest first, and their warehouse.
pub struct Switches<'a> {
    warehouse: &'a Warehouse,
    namespaces: Vec<Namespace>,
}

impl<'a> Switches<'a> {
    /// Reads the switches for something in a namespace, or directly in the warehouse.
    pub fn of(store: &dyn ReadStore, warehouse: &'a Warehouse, inner: Option<Namespace>) -> Self {
        Self { warehouse, namespaces: lineage(store, inner) }
    }

    /// Reads the switches around a namespace, table or view.
    pub(crate) fn above(store: &dyn ReadStore, warehouse: &'a Warehouse, on: Securable) -> Self {
        let mut switches = Self::of(store, warehouse, NAMESPACES.get(store, &on.database));
        // A database is not around itself.
        switches.namespaces.retain(|namespace| {
            on.object_type != ObjectType::Database || namespace.id != on.database
        });
        switches
    }

    /// Returns whether a value of a rule forbids something that is allowed here.
    pub(crate) fn lacks(&self, property: &str, value: &str) -> bool {
        is_weaker(property, self.value(&Properties::new(), property), Some(value))
    }

    /// Returns the nearest namespace with the rules that it inherits among its properties.
    pub fn inherited(&self) -> Option<Namespace> {
        let (nearest, outer) = self.namespaces.split_first()?;
        let mut nearest = nearest.clone();
        let all = outer.iter().flat_map(|namespace| &namespace.properties);
        for (name, value) in all.filter(|(name, _)| name.starts_with(PREFIX)) {
            nearest.properties.entry(name.clone()).or_insert_with(|| value.clone());
        }
        Some(nearest)
    }

    /// Returns false for the switches of a warehouse alone.
    pub(crate) fn has_namespace(&self) -> bool {
        !self.namespaces.is_empty()
    }

    /// Returns the ids of the namespaces and of the warehouse.
    pub(crate) fn ids(&self) -> impl Iterator<Item = u64> {
        self.namespaces.iter().map(|one| one.id).chain([self.warehouse.id])
    }

    /// Returns the properties of the namespaces and of the warehouse, the nearest first.
    fn around(&self) -> impl Iterator<Item = &Properties> {
        self.namespaces.iter().map(|one| &one.properties).chain([&self.warehouse.properties])
    }

    /// Returns the value of a property that counts for a table with its `own` properties.
    pub(crate) fn value<'s>(&'s self, own: &'s Properties, property: &str) -> Option<&'s str> {
        [own].into_iter().chain(self.around()).find_map(|all| all.get(property)).map(String::as_str)
    }

    /// Works as [`value`](Self::value), but passes over the places whose values do not count.
    pub(crate) fn value_but<'s>(
        &'s self,
        own: (Securable, &'s Properties),
        property: &str,
        is_void: impl Fn(Securable) -> bool,
    ) -> Option<&'s str> {
        let Warehouse { id, properties, .. } = self.warehouse;
        let around = self
            .namespaces
            .iter()
            .map(|namespace| (Securable::database(*id, namespace.id), &namespace.properties));
        let mut all = [own].into_iter().chain(around);
        let near = all.find_map(|(on, properties)| {
            let value = properties.get(property)?;
            if is_void(on) { None } else { Some(value) }
        });
        near.or_else(|| properties.get(property)).map(String::as_str)
    }

    /// Returns the id of the nearest place that has a property.
    pub(crate) fn origin(&self, property: &str) -> Option<u64> {
        self.ids().zip(self.around()).find(|(_, all)| all.contains_key(property)).map(|(id, _)| id)
    }

    /// Returns the switches that count and are on, and whose rules this catalog lacks.
    pub(crate) fn unknown<'s>(&'s self, own: &'s Properties) -> BTreeSet<(&'s str, &'s str)> {
        let all = [own].into_iter().chain(self.around()).flat_map(unknown);
        let all = all.map(|(name, value)| (name.as_str(), value.as_str()));
        all.filter(|(name, value)| self.value(own, name) == Some(*value)).collect()
    }

    /// Returns whether a rule that forbids drops is on here.
    pub(crate) fn is_guarded(&self) -> bool {
        let none = Properties::new();
        let mut guards = FULL_RULES.iter().filter(|rule| rule.is_guard);
        guards.any(|rule| rule.setting(self.value(&none, rule.property)).is_some())
    }

    /// Returns whether a rule here forbids something that those of another place allow.
    pub(crate) fn is_stricter_than(&self, other: &Switches<'_>) -> bool {
        let none = Properties::new();
        super::properties()
            .any(|rule| is_weaker(rule, other.value(&none, rule), self.value(&none, rule)))
    }

    /// Checks the change of the properties of a namespace.
    ///
    /// # Errors
    /// Fails if they weaken a rule, and the caller lacks `ALTER` wherever that is stricter.
    pub fn check_namespace(
        &self,
        access: &Access<'_>,
        before: Option<&Properties>,
        after: &Properties,
    ) -> Result<(), Refusal> {
        self.check(access, before, after, false)
    }

    /// Checks the change of the properties of a table or view. `before` is `None` if it is new in
    /// its namespace.
    ///
    /// # Errors
    /// As [`check_namespace`](Self::check_namespace). An override of the catalog counts too.
    pub fn check_object(
        &self,
        access: &Access<'_>,
        before: Option<&Properties>,
        after: &Properties,
    ) -> Result<(), Refusal> {
        self.check(access, before, after, true)
    }

    /// Checks that a table or view with its `own` properties may move from here to another place.
    ///
    /// # Errors
    /// Fails if it could be dropped there and not here, unless the caller may make that exception.
    /// A stricter value of its own does not help, because that can be removed after the move.
    pub fn check_departure(
        &self,
        access: &Access<'_>,
        own: &Properties,
        to: &Switches<'_>,
    ) -> Result<(), Refusal> {
        let none = Properties::new();
        for rule in FULL_RULES.iter().filter(|rule| rule.is_guard) {
            let new = to.value(&none, rule.property).unwrap_or(OFF);
            let old = own.get(rule.property).map(String::as_str);
            if old.is_none() || is_weaker(rule.property, Some(new), old) {
                self.check_exception(access, rule.property, new)?;
            }
        }
        Ok(())
    }

    /// Checks each switch that changes. `is_object` is true for a table or view.
    fn check(
        &self,
        access: &Access<'_>,
        before: Option<&Properties>,
        after: &Properties,
        is_object: bool,
    ) -> Result<(), Refusal> {
        let Warehouse { id, name: catalog, properties, .. } = self.warehouse;
        let mut names: BTreeSet<&str> = switches_in(after).map(|(name, _)| &**name).collect();
        names.extend(super::all().map(|rule| -> &str { rule.property }));
        for property in names {
            let old = before.and_then(|old| old.get(property)).map(String::as_str);
            let new = after.get(property).map(String::as_str);
            if old == new {
                continue;
            }

            // An exception from the catalog's `table-override.` needs `ALTER` on the catalog.
            let given = |start: &str| {
                if !is_object {
                    return None;
                }
                properties.get(&format!("{start}{property}")).map(String::as_str)
            };
            let forced = given(TABLE_OVERRIDE);
            if forced.is_some() && is_weaker(property, Some(new.unwrap_or(OFF)), forced) {
                check_alter(access, property, Securable::catalog(*id), catalog)?;
            }

            // The catalog's own value for new tables, and a value that is no weaker than the old
            // one, make no new exception.
            let is_given = new == forced.or(given(TABLE_DEFAULT)) && before.is_none();
            let is_tightened = old.is_some() && !is_weaker(property, new, old);
            if !is_given
                && !is_tightened
                && let Some(new) = new
            {
                self.check_exception(access, property, new)?;
            }
        }
        Ok(())
    }

    /// Checks that the caller may end a rule here. Other changes that have the effect of ending the
    /// rule use this check too.
    pub(crate) fn check_end(&self, access: &Access<'_>, property: &str) -> Result<(), Refusal> {
        self.check_exception(access, property, OFF)
    }

    /// Checks that the caller may let the value `new` count here. That needs `ALTER` on each
    /// stricter place, outwards up to the first place that allows as much.
    fn check_exception(
        &self,
        access: &Access<'_>,
        property: &str,
        new: &str,
    ) -> Result<(), Refusal> {
        let Warehouse { id, name: catalog, properties, .. } = self.warehouse;
        for namespace in &self.namespaces {
            let Some(value) = namespace.properties.get(property) else { continue };
            if !is_weaker(property, Some(new), Some(value)) {
                return Ok(());
            }
            let on = Securable::database(*id, namespace.id);
            check_alter(access, property, on, &dotted(&namespace.levels, None))?;
        }

        let outermost = properties.get(property).map(String::as_str);
        if !is_weaker(property, Some(new), outermost) {
            return Ok(());
        }

        // No place has set the default of `rule.unknown-rows`. But a weaker value opens a way
        // around the row checks, so it needs the privileges that would end these.
        if property == UNKNOWN.property && outermost.is_none() {
            self.check_end(access, ROWS.property)?;
            return self.check_end(access, NOT_NULL.property);
        }
        check_alter(access, property, Securable::catalog(*id), catalog)
    }
}

fn check_alter(
    access: &Access<'_>,
    property: &str,
    on: Securable,
    name: &str,
) -> Result<(), Refusal> {
    access.check(ObjectPrivilege::Alter, on, name).map_err(|denied| {
        let why = format!("Commit rule {property} is set on {}", on.called(name));
        Refusal::new(Reason::Denied, format!("{why}. {}", denied.0))
    })
}
