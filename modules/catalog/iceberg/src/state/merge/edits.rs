//! Turns the steps of a merge plan into *edits*: the commits, renames and drops that
//! `apply::publication::edits` runs in the main catalog (the *lake*).
//!
//! A renamed table takes two steps. In the pass `InPlace` it gives up its old name, and in the pass
//! `Arrivals` it takes the new one. So two tables can exchange their names.
//!
//! A `ChangedObject` has a table or view in three states: `base` when the branch began, `lake` now,
//! and `fork` on the branch. Each is `None` if the object does not exist there. Its *predecessor*
//! has its new name in the lake now. A *swap* points a table to a new metadata file (*document*).

use super::MergedDocument;
use super::plan::{ChangedObject, MergeStep, MergeSubject};
use crate::state::command::{Action, Named, Swap};
use crate::state::publication::{PortableChange, PublicationEdit};
use crate::state::restore::edits::of_database;
use crate::state::restore::plan::Placed;
use crate::state::restore::plan::parts::RestorePass;

/// Returns the changes of a step. `swap` has the new document, if the step commits one.
pub fn of(step: &MergeStep, swap: Option<Swap>) -> Vec<PublicationEdit> {
    let changes = match &step.subject {
        MergeSubject::Database(database) => {
            [of_database(database.on.catalog, database).map(|edit| edit.portable), None]
        }
        MergeSubject::Object(item) => {
            [swap.map(|swap| commit(item, swap)), naming(item, step.at.pass)]
        }
    };

    // If the object takes the name of another one, `Compare` lets the commit rules judge the old
    // and the new object as two states of one table. Otherwise a user could get around the rules by
    // dropping a table and creating another one with its name.
    let predecessor = match step.item() {
        Some(item) if step.at.pass == RestorePass::Arrivals => {
            item.predecessor.as_ref().map(|placed| Box::new(placed.object.clone()))
        }
        _ => None,
    };
    let changes = changes.into_iter().flatten().chain(predecessor.map(PortableChange::Compare));
    changes.map(|portable| PublicationEdit { heading: step.heading(), portable }).collect()
}

fn commit(item: &ChangedObject, swap: Swap) -> PortableChange {
    // Only a new object inherits the grants and rules of its predecessor. A renamed one has its
    // own.
    let predecessor = if item.base.is_none() { item.predecessor.as_ref() } else { None };
    PortableChange::Merge(Box::new(MergedDocument {
        swap,
        levels: item.placed().levels.clone(),
        folders: item.folders.clone(),
        predecessor: predecessor.map(|at| at.object.id),
    }))
}

/// Returns the change with which an object of the lake leaves its name, or takes the new one.
fn naming(item: &ChangedObject, pass: RestorePass) -> Option<PortableChange> {
    if !item.leaves() {
        return None;
    }

    let now = &item.lake.as_ref()?.object;
    // `Vacate` frees the old name. `Enter` takes the new one, in the database with these levels.
    let object = Named { id: now.id, namespace: now.namespace, name: now.name.clone() };
    match (pass, &item.fork) {
        (RestorePass::InPlace, None) => {
            Some(PortableChange::Run(Action::Drop { object, purge: item.purge }))
        }
        (RestorePass::InPlace, Some(_)) => Some(PortableChange::Vacate(object)),
        (RestorePass::Arrivals, Some(Placed { object: new, levels })) => {
            let action =
                Action::Rename { object, namespace: new.namespace, name: new.name.clone() };
            Some(PortableChange::Enter { levels: levels.clone(), action })
        }
        _ => None,
    }
}
