//! The properties that switch rules on around a table or namespace, and the exceptions from them.

use quorate_guest::ReadStore;
use quorate_sql::ObjectPrivilege;

use super::{OFF, PREFIX, RULES};
use crate::iceberg::keys::NAMESPACES;
use crate::iceberg::model::{Namespace, Properties, Warehouse};
use crate::iceberg::names::dotted;
use crate::iceberg::prepare::{TABLE_DEFAULT, TABLE_OVERRIDE};
use crate::iceberg::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, Securable};

/// The namespaces around a table or namespace, the nearest first, and their warehouse.
pub struct Switches<'a> {
    warehouse: &'a Warehouse,
    namespaces: Vec<Namespace>,
}

impl<'a> Switches<'a> {
    /// Reads the switches for something in a namespace, or directly in the warehouse.
    pub fn of(store: &dyn ReadStore, warehouse: &'a Warehouse, inner: Option<Namespace>) -> Self {
        let parent = |one: &Namespace| {
            (one.parent != one.warehouse).then(|| NAMESPACES.get(store, &one.parent)).flatten()
        };
        Self { warehouse, namespaces: std::iter::successors(inner, parent).collect() }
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

    /// Checks the change of the properties of a namespace.
    ///
    /// # Errors
    /// Fails if they switch a rule off, and the caller lacks `ALTER` wherever that is on.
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

    fn check(
        &self,
        access: &Access<'_>,
        before: Option<&Properties>,
        after: &Properties,
        is_object: bool,
    ) -> Result<(), Refusal> {
        let Warehouse { id, name: catalog, properties, .. } = self.warehouse;
        for rule in &RULES {
            let property = rule.property;
            let (old, new) = (before.and_then(|old| old.get(property)), after.get(property));
            if old == new {
                continue;
            }
            let given =
                |start: &str| properties.get(&format!("{start}{property}")).filter(|_| is_object);
            let check = |on: Securable, name: &str| {
                access.check(ObjectPrivilege::Alter, on, name).map_err(|denied| {
                    let why = format!("Commit rule {property} is set on {}", on.called(name));
                    Refusal::new(Reason::Denied, format!("{why}. {}", denied.0))
                })
            };
            let forced = given(TABLE_OVERRIDE);
            if forced.is_some_and(|forced| forced == rule.on) && new != forced {
                check(Securable::catalog(*id), catalog)?;
            }
            let is_given = new == forced.or(given(TABLE_DEFAULT)) && before.is_none();
            if new.is_none_or(|new| new != OFF) || is_given {
                continue;
            }
            // The rule holds because of all places up to the nearest one that makes an exception.
            let mut is_excepted = false;
            for namespace in &self.namespaces {
                let Some(value) = namespace.properties.get(property) else { continue };
                is_excepted = value == OFF;
                if is_excepted {
                    break;
                }
                check(Securable::database(*id, namespace.id), &dotted(&namespace.levels, None))?;
            }
            if !is_excepted && rule.is_on(&[properties]) {
                check(Securable::catalog(*id), catalog)?;
            }
        }
        Ok(())
    }
}
