//! Bindings: the rows that let an installed rule judge the changes in a catalog, database or table.
//!
//! `CREATE COMMIT RULE` makes a binding. Its *place* is the catalog, database, table or view, and
//! it also covers all that is inside. The judge reads the bindings of a change with [`of`].
//!
//! | tag | key | value |
//! |---|---|---|
//! | 60 | name in small letters | [`Binding`] |
//! | 61 | warehouse id, id of the place, name | index of tag 60 |
//! | 62 | rule, name | index of tag 60: the uses of a rule |
//! | 64 | name in small letters | the counts of its objections |
//!
//! An *objection* is a refusal, warning or failure of a rule. A *draft* is a trial run whose writes
//! are not stored.

use std::collections::BTreeSet;

use quorate_guest::{Index, IndexedTable, ReadStore, WriteStore, rules, versioned};

use super::counts::OBJECTIONS;
use super::provenance::PROVENANCE;
use crate::format::names::dotted;
use crate::shared::grants::Securable;
use crate::shared::keys::tag;
use crate::shared::model::Stamp;
use crate::state::keys::{NAMESPACES, OBJECTS, WAREHOUSES};
use crate::state::model::Properties;
pub use crate::state::records::rules::Edit;
use crate::state::removal::{self, Removal};

/// The bindings by name.
pub const BINDINGS: IndexedTable<String, Binding> =
    IndexedTable::new(tag::BINDINGS, &[&BY_PLACE, &BY_RULE]);
/// The bindings by warehouse and place.
pub const BY_PLACE: Index<String, Binding, (u64, u64)> =
    Index::new(tag::BINDING_PLACES, |_, binding| Some((binding.warehouse, binding.place)));
/// The bindings by rule.
pub const BY_RULE: Index<String, Binding, String> =
    Index::new(tag::BINDING_RULES, |_, binding| Some(binding.rule.clone()));

/// The use of an installed rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Binding {
    /// The rule, as `name@version`, or `cel` for an expression.
    pub rule: String,
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The id of the warehouse, namespace, table or view whose changes the rule judges.
    pub place: u64,
    /// The settings of the rule.
    pub settings: Properties,
    /// True if the rule warns and does not refuse.
    pub warns: bool,
    /// The name of the user who changed the binding last.
    pub user: String,
    /// The time of that change.
    pub changed: Stamp,
}
versioned!(struct Binding { 1 = { rule, warehouse, place, settings, warns, user, changed } });

/// The present place of a binding.
pub struct Located {
    /// The catalog, database, table or view.
    pub on: Securable,
    /// The name of the catalog.
    pub catalog: String,
    /// The levels of the namespace; empty for a catalog.
    pub levels: Vec<String>,
    /// The name of the table or view.
    pub name: Option<String>,
    /// True if the table or view is dropped.
    pub is_dropped: bool,
}

impl Located {
    /// Returns the name with that of the catalog.
    pub fn full_name(&self) -> String {
        match self.levels.is_empty() {
            true => self.catalog.clone(),
            false => format!("{}.{}", self.catalog, dotted(&self.levels, self.name.as_deref())),
        }
    }
}

/// Finds a place. Returns `None` if it is gone, or if a job is about to drop it.
pub fn locate(store: &dyn ReadStore, warehouse: u64, place: u64) -> Option<Located> {
    let catalog = WAREHOUSES.get(store, &warehouse)?.name;
    let (on, levels, name, is_dropped) = if place == warehouse {
        (Securable::catalog(warehouse), Vec::new(), None, false)
    } else if let Some(namespace) = NAMESPACES.get(store, &place) {
        (Securable::database(warehouse, place), namespace.levels, None, false)
    } else if let Some(object) = OBJECTS.get(store, &place) {
        let levels = NAMESPACES.get(store, &object.namespace)?.levels;
        (object.securable(warehouse), levels, Some(object.name), false)
    } else {
        let ((_, levels, name, _), dropped) = removal::dropped(store, place)?;
        (dropped.object.securable(warehouse), levels.0, Some(name), true)
    };
    Some(Located { on, catalog, levels, name, is_dropped })
}

/// Returns the names of all bindings in a warehouse.
pub fn in_warehouse(store: &dyn ReadStore, warehouse: u64) -> impl Iterator<Item = String> {
    BY_PLACE.keys_prefix(store, &warehouse)
}

/// Returns whether a warehouse has any binding.
pub(crate) fn exist(store: &dyn ReadStore, warehouse: u64) -> bool {
    in_warehouse(store, warehouse).next().is_some()
}

/// Returns the bindings of these places. Reads once if the warehouse has none.
pub(crate) fn of(
    store: &dyn ReadStore,
    warehouse: u64,
    places: impl Iterator<Item = u64>,
) -> Vec<(String, Binding)> {
    if !exist(store, warehouse) {
        return Vec::new();
    }

    let names = places.flat_map(|place| BY_PLACE.keys(store, &(warehouse, place)));
    let names: BTreeSet<_> = names.collect();
    names.into_iter().filter_map(|name| BINDINGS.get(store, &name).map(|one| (name, one))).collect()
}

/// Removes a binding with its counts.
pub(crate) fn remove(store: &mut dyn WriteStore, name: &String) -> Option<Binding> {
    if OBJECTIONS.contains(store, name) {
        OBJECTIONS.delete(store, name);
    }
    BINDINGS.delete(store, name)
}

/// Removes the bindings of a place that is gone for good; for a warehouse, all in it. To *release*
/// a rule is to tell the host that it may be uninstalled. A command that runs on a draft cannot do
/// that, so this function leaves it to a job.
pub fn forget(store: &mut dyn WriteStore, warehouse: u64, place: u64) {
    let names: Vec<_> = if place == warehouse {
        in_warehouse(store, warehouse).collect()
    } else {
        BY_PLACE.keys(store, &(warehouse, place)).collect()
    };

    // This row says who has set the rules of the place, and so ends with them.
    PROVENANCE.delete(store, &place);
    let gone = names.iter().filter_map(|name| remove(store, name));
    let rules: BTreeSet<_> = gone.map(|binding| binding.rule).collect();
    rules.into_iter().for_each(|rule| removal::begin(store, &Removal::Rule { rule }));
}

/// Allows to uninstall a rule, unless a binding uses it.
pub fn release(store: &mut dyn WriteStore, rule: &str) {
    if BY_RULE.first(store, &rule.to_owned()).is_none() {
        rules::release(store, rule);
    }
}
