//! The index of the namespaces, tables and views whose own properties switch on a *guard*: a rule
//! that forbids drops, such as `rule.no-drop`.
//!
//! A database may have a million tables. With the index, its drop learns from a few reads that none
//! of them has to be judged.
//!
//! The *levels* of a namespace are the names of its parents and its own. `Switches` has the rule
//! properties of a place and of those around it. A *binding* attaches an installed rule or an
//! expression to a place, and may object to drops too.

use quorate_guest::store::prefix;
use quorate_guest::{ReadStore, Table, WriteStore};

use super::bindings::{self, BINDINGS};
use super::{FULL_RULES, Switches};
use crate::shared::keys::tag;
use crate::state::keys::Levels;
use crate::state::model::Properties;

/// The ids, by warehouse, levels of the namespace and id.
pub const GUARDS: Table<(u64, Levels, u64), u64> = Table::new(tag::GUARDS);

/// Returns whether properties switch on a rule that forbids drops.
pub fn is_guarded(properties: &Properties) -> bool {
    FULL_RULES.iter().filter(|rule| rule.is_guard).any(|rule| {
        properties.get(rule.property).is_some_and(|value| rule.setting(Some(value)).is_some())
    })
}

/// Records the properties that a namespace, table or view has in this place. `None` stands for one
/// that has left it.
pub fn note(
    store: &mut dyn WriteStore,
    (warehouse, levels, id): (u64, &[String], u64),
    properties: Option<&Properties>,
) {
    let key = (warehouse, Levels(levels.to_vec()), id);
    match (GUARDS.contains(store, &key), properties.is_some_and(is_guarded)) {
        (false, true) => GUARDS.put(store, &key, &id),
        (true, false) => GUARDS.delete(store, &key),
        _ => {}
    }
}

/// Returns whether a rule may object to the drop of something in the namespace with these levels,
/// or in the whole warehouse. `switches` are those of that place.
pub fn are_in(
    store: &dyn ReadStore,
    (warehouse, levels): (u64, &[String]),
    switches: &Switches<'_>,
) -> bool {
    // The encoded levels end with a byte that marks their end. Without that byte, the prefix for
    // `a` also matches the keys of nested namespaces such as `a.b`.
    let mut below = GUARDS.prefix(&(warehouse, Levels(levels.to_vec())));
    below.pop();

    // A binding applies if it is on this place, around it or inside of it.
    let applies = |name: String| {
        let Some(binding) = BINDINGS.get(store, &name) else { return false };
        switches.ids().any(|id| id == binding.place)
            || bindings::locate(store, warehouse, binding.place)
                .is_some_and(|found| !found.is_dropped && found.levels.starts_with(levels))
    };

    switches.is_guarded()
        || prefix(store, &below).next().is_some()
        || bindings::in_warehouse(store, warehouse).any(applies)
}
