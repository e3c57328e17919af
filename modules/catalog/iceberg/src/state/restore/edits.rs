//! Turns the plan of a restore into *edits*: the ordinary changes that `apply::publication::edits`
//! runs. A *swap* commits a new metadata file with the content of the restored point in time.
//!
//! A small restore takes [`all`] edits at once. A large one takes them pass by pass, from
//! [`of_database`], [`in_place`] and [`arrival`].
//!
//! In an `Item` or `Database`, `now` is the present record. `then` is the object at the *moment*
//! (the restored point in time), and `wanted` has the properties that the database gets. `None`
//! there means that the restore drops it.

use std::collections::BTreeMap;

use super::plan::{Database, Item, Placed, Plan};
use crate::format::names::dotted;
use crate::state::command::{Action, Named, Swap};
use crate::state::publication::{PortableChange, PublicationEdit};

/// Returns all changes, in an order in which each finds its name and its folder free.
pub fn all(plan: &Plan, mut swaps: BTreeMap<u64, Swap>) -> Vec<PublicationEdit> {
    // Databases come first, because the tables that return need them.
    let (kept, gone): (Vec<_>, Vec<_>) =
        plan.databases.iter().partition(|database| database.wanted.is_some());
    let of_database = |database| of_database(plan.warehouse, database);
    let mut edits: Vec<_> = kept.into_iter().filter_map(of_database).collect();

    // All names are freed before any is taken, so that two tables can exchange their names.
    for item in plan.items.iter().filter(|item| !item.is_dropped) {
        edits.extend(in_place(item, swaps.remove(&item.id())));
    }
    for item in &plan.items {
        edits.extend(arrival(plan.warehouse, item, swaps.remove(&item.id())));
    }

    // A database is empty only now. In reverse order, nested ones go before their parents.
    edits.extend(gone.into_iter().rev().filter_map(of_database));
    edits
}

/// Returns the change of a database, if it differs.
pub fn of_database(warehouse: u64, database: &Database) -> Option<PublicationEdit> {
    let levels = database.levels.clone();
    let heading = format!("Cannot restore database {}", dotted(&levels, None));
    let action = match (&database.now, database.wanted.clone()) {
        (None, wanted) => Action::CreateNamespace { warehouse, levels, properties: wanted? },
        (Some(now), None) => Action::DropNamespace { namespace: now.id },
        (Some(now), Some(mut set)) => {
            let gone = now.properties.keys().filter(|name| !set.contains_key(*name));
            let remove = gone.cloned().collect();
            set.retain(|name, value| now.properties.get(name) != Some(value));
            Action::SetProperties { namespace: now.id, set, remove }
        }
    };
    database.differs().then_some(PublicationEdit { heading, portable: PortableChange::Run(action) })
}

/// Returns the changes of an object under its present name: the commit of its content, and then its
/// drop, or the freeing of its name if the object is renamed.
pub fn in_place(item: &Item, swap: Option<Swap>) -> Vec<PublicationEdit> {
    // `Vacate` only frees the name. `arrival` gives the new one with `Enter`.
    let leaves = match item.then {
        None => Some(PortableChange::Run(Action::Drop { object: named(item), purge: false })),
        Some(_) => item.is_renamed().then(|| PortableChange::Vacate(named(item))),
    };
    headed(item, [swap.map(Box::new).map(PortableChange::Commit), leaves])
}

/// Returns the changes that give an object the name of the moment, and a dropped one its content.
pub fn arrival(warehouse: u64, item: &Item, swap: Option<Swap>) -> Vec<PublicationEdit> {
    let then = if item.changes_name() { item.then.as_ref() } else { None };
    let enters = then.map(|Placed { object, levels }| {
        let (namespace, name) = (object.namespace, object.name.clone());
        let from = (item.now.levels.clone(), item.now.object.name.clone());
        let action = match item.is_dropped {
            true => Action::Recover { id: item.id(), warehouse, from, to: (namespace, name) },
            false => Action::Rename { object: named(item), namespace, name },
        };
        PortableChange::Enter { levels: levels.clone(), action }
    });
    headed(item, [enters, swap.map(Box::new).map(PortableChange::Commit)])
}

/// Makes edits of the changes, with the heading that names the object in a refusal.
fn headed(item: &Item, changes: [Option<PortableChange>; 2]) -> Vec<PublicationEdit> {
    changes
        .into_iter()
        .flatten()
        .map(|portable| PublicationEdit { heading: item.heading(), portable })
        .collect()
}

fn named(Item { now: Placed { object, .. }, .. }: &Item) -> Named {
    Named { id: object.id, namespace: object.namespace, name: object.name.clone() }
}
