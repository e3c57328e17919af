//! Removes the content of dropped catalogs and databases, in steps.
//!
//! A catalog or database may have millions of tables, and dropping them at once would stop all
//! other statements for minutes. But clients find nothing in it as soon as its own name is gone. So
//! the command removes that name and drops the first [`STEP_OBJECTS`] tables, which is enough for
//! most databases. Jobs drop the others, each as `DROP TABLE` does. A table can be recovered as
//! soon as it is dropped.

use quorate_guest::WriteStore;

use super::forget_owner;
use crate::format::names::dotted;
use crate::shared::grants::{self, Securable};
use crate::shared::model::Stamp;
use crate::state::changes::{self, Event};
use crate::state::keys::{
    DROPPED_PLACES, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, OBJECTS, namespace_key,
};
pub use crate::state::lifecycle::dropped as retire;
use crate::state::maintenance::due;
use crate::state::model::{DroppedPlace, Namespace};
use crate::state::removal::{Removal, begin};
use crate::state::rules::{bindings, guards};

/// The number of tables, views and namespaces that one step drops. Each changes about a dozen rows.
pub(crate) const STEP_OBJECTS: usize = 64;

/// Drops a part of what is in dropped warehouses and namespaces, beginning with the id `first`.
/// Adds a job for the rest. `now` is the time of the running command or job.
pub fn remove(store: &mut dyn WriteStore, now: Stamp, first: Option<u64>) {
    let (mut left, mut next) = (STEP_OBJECTS, first);
    while left > 0 {
        let place = match next.take() {
            Some(id) => DROPPED_PLACES.get(store, &id).map(|place| (id, place)),
            None => DROPPED_PLACES.iter(store).next(),
        };
        let Some((id, place)) = place else { return };
        left -= 1;
        let names: Vec<_> = OBJECT_NAMES.scan_prefix(store, &id).take(left).collect();
        left -= names.len();
        for (key, entry) in names {
            OBJECT_NAMES.delete(store, &key);
            if let Some(object) = OBJECTS.get(store, &entry.id) {
                retire(store, now, &place, object, false);
            }
        }
        let nested = NAMESPACE_NAMES.scan_prefix(store, &(place.warehouse, id)).take(left);
        let nested: Vec<_> = nested.map(|(_, child)| child).collect();
        left -= nested.len();
        for namespace in nested {
            detach(store, now, namespace, &place);
        }
        // The step has not used up its budget, so both scans have reached their ends, and the place
        // is empty.
        if left > 0 {
            DROPPED_PLACES.delete(store, &id);
        }
    }
    begin(store, &Removal::Content);
}

/// Removes the name and the record of a namespace. `dropped` describes the drop of the namespace or
/// of a parent. The caller must [`remove`] the content.
pub fn detach(store: &mut dyn WriteStore, now: Stamp, id: u64, dropped: &DroppedPlace) {
    let Some(namespace) = NAMESPACES.get(store, &id) else { return };
    NAMESPACES.delete(store, &id);
    forget_owner(store, id);
    NAMESPACE_NAMES.delete(store, &namespace_key(&namespace));
    let Namespace { warehouse, levels, .. } = namespace;
    due::forgotten(store, warehouse, id);
    bindings::forget(store, warehouse, id);
    guards::note(store, (warehouse, &levels, id), None);
    // Only the grants on the database itself are removed. The grants on its tables stay as long as
    // the tables can be recovered.
    let on = Securable::database(warehouse, id);
    grants::removal::begin(store, &on.without_content());
    let place = DroppedPlace { levels, ..dropped.clone() };
    let event = Event { action: "drop namespace", ..Event::default() };
    tell(store, now, &place, (on, None), &event);
    DROPPED_PLACES.put(store, &id, &place);
}

/// Records the event of a drop, with the user who dropped `place`. The event is about the table or
/// view `name` in `place` or, without a name, about the namespace itself.
pub(crate) fn tell(
    store: &mut dyn WriteStore,
    now: Stamp,
    place: &DroppedPlace,
    (on, name): (Securable, Option<&str>),
    event: &Event<'_>,
) {
    let full = format!("{}.{}", place.catalog, dotted(&place.levels, name));
    changes::tell(store, (now, place.user.as_str()), (on, full), event);
}
