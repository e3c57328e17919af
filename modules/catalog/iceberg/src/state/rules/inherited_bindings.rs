//! Bindings that pass from a dropped table or view to the one that a merge puts in its place, and
//! back if a restore undoes the merge.
//!
//! A branch may drop `orders` and create a new `orders`. Its merge then replaces the old table (the
//! *predecessor*) by one with another id (the *successor*). Bindings of commit rules name ids, so
//! without [`pass_on`] the merge would end them.
//!
//! A *binding* attaches a commit rule to its `place`, which is the id of a catalog, database, table
//! or view. `BY_PLACE` is the index of bindings by that id.

use quorate_guest::{ReadStore, Table, WriteStore};

use super::bindings::{self, BINDINGS, BY_PLACE, Binding};
use crate::shared::keys::tag;

/// The names of the bindings that a dropped object has passed on, by the id of the object.
/// Each successor and each predecessor has a row, also without bindings.
pub const INHERITED_BINDINGS: Table<u64, Vec<String>> = Table::new(tag::INHERITED_BINDINGS);

/// Notes that a merge has put an object in the place of another one.
pub fn note_succession(store: &mut dyn WriteStore, predecessor: u64, successor: u64) {
    INHERITED_BINDINGS.put(store, &successor, &Vec::new());
    if !is_in_succession(store, predecessor) {
        INHERITED_BINDINGS.put(store, &predecessor, &Vec::new());
    }
}

/// Returns whether a merge has made an object a successor or a predecessor.
pub fn is_in_succession(store: &dyn ReadStore, id: u64) -> bool {
    INHERITED_BINDINGS.contains(store, &id)
}

/// Moves the bindings of a dropped object to another object.
pub fn pass_on(store: &mut dyn WriteStore, warehouse: u64, from: u64, to: u64) {
    let names: Vec<_> = BY_PLACE.keys(store, &(warehouse, from)).collect();
    for name in &names {
        if let Some(binding) = BINDINGS.get(store, name) {
            BINDINGS.put(store, name, &Binding { place: to, ..binding });
        }
    }
    if !names.is_empty() {
        INHERITED_BINDINGS.put(store, &from, &names);
    }
}

/// Gives a recovered object the bindings of its successor, if the successor was dropped under the
/// same name.
pub fn take_back(store: &mut dyn WriteStore, warehouse: u64, id: u64) {
    let Some(names) = INHERITED_BINDINGS.get(store, &id).filter(|names| !names.is_empty()) else {
        return;
    };
    INHERITED_BINDINGS.put(store, &id, &Vec::new());

    let own = bindings::locate(store, warehouse, id).map(|at| (at.levels, at.name));
    let bound = names.iter().filter_map(|name| BINDINGS.get(store, name));
    let places = bound.filter(|binding| binding.warehouse == warehouse);
    let successor = places.map(|binding| binding.place).find(|place| {
        let found = bindings::locate(store, warehouse, *place);
        found.is_some_and(|at| at.is_dropped && Some((at.levels, at.name)) == own)
    });
    if let Some(successor) = successor {
        pass_on(store, warehouse, successor, id);
    }
}
