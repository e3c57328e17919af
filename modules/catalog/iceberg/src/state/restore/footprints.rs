//! Records which tables, views and databases one merge or restore has changed, for its undo.
//!
//! A log entry can have many commands, and undo rows know only the entry. So a merge or restore
//! leaves a *footprint* for each object that it changes. Its undo restores only these objects, and
//! learns from the footprints whether it would also take back the change of another command.
//!
//! An *undo row* has the value of a key before a log entry. A footprint's `after` is a digest (the
//! *fingerprint*) of the object after the command, or `None` if an earlier command of the entry has
//! changed the object too. An *edit* is one change of the merge or restore.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{ReadStore, WriteStore};

use super::fingerprint;
use super::plan::Placed;
use crate::shared::keys::{FIRST_ID, ID_COUNTER, NEXT_ID, tag};
use crate::state::branches::reverted::{self, ChangeSource};
use crate::state::command::{Action, Target};
use crate::state::keys::{self, NAMESPACES, OBJECTS};
use crate::state::moments::{UNDO, undo};
use crate::state::publication::{PortableChange, PublicationEdit};
pub use crate::state::records::footprints::{CommandId, FOOTPRINTS, Footprint, MERGED_OBJECTS};

/// The objects that some edits are about to change.
pub(crate) struct Recording {
    command: CommandId,
    /// The stored keys of those that exist or are dropped, each with true if an earlier command of
    /// the entry has changed the object.
    known: BTreeMap<Vec<u8>, bool>,
    /// The lowest id that a new object can get.
    first_new: u64,
}

impl Recording {
    /// Looks at the state before the edits run.
    pub fn begin(store: &dyn ReadStore, command: CommandId, edits: &[PublicationEdit]) -> Self {
        let keys = edits.iter().filter_map(|edit| changed_key(&edit.portable));
        let known = BTreeSet::from_iter(keys).into_iter().map(|key| {
            // An undo row at this LSN shows that the log entry has changed the object already. That
            // was another command, unless an earlier batch of this large merge or restore has left
            // a footprint with a fingerprint on the object.
            let is_preceded = UNDO.contains(store, &undo::key(&key, command.lsn))
                && command
                    .footprint(store, undo::id_in(&key))
                    .is_none_or(|own| own.after.is_none());
            (key, is_preceded)
        });
        Self { command, known: known.collect(), first_new: next_id(store) }
    }

    /// Stores the footprints after the edits have run.
    pub fn finish(self, store: &mut dyn WriteStore, warehouse: u64, source: &ChangeSource) {
        let Self { command, mut known, first_new } = self;

        // The same counter also numbers other things, such as the histories of tables.
        for id in first_new..next_id(store) {
            let keys = [OBJECTS.stored_key(&id), NAMESPACES.stored_key(&id)];
            if let Some(key) = keys.into_iter().find(|key| store.get(key).is_some()) {
                known.insert(key, false);
            }
        }

        // A database that comes back gets a new id, so only tables and views can be followed.
        let objects = known.keys().filter(|key| key[0] == tag::LAKE_OBJECTS);
        let objects = Vec::from_iter(objects.map(|key| undo::id_in(key)));
        reverted::record(store, (warehouse, command.lsn), source, &objects);

        for (key, is_preceded) in known {
            let id = undo::id_in(&key);
            let after = if is_preceded {
                None
            } else if key[0] == tag::NAMESPACES {
                Some(fingerprint::of_database(keys::live_namespace(store, id).as_ref()))
            } else {
                Some(fingerprint::of_object(store, Placed::live(store, warehouse, id).as_ref()))
            };
            FOOTPRINTS.put(store, &(command.lsn, command.number, id), &Footprint { after });
        }
    }
}

fn next_id(store: &dyn ReadStore) -> u64 {
    NEXT_ID.get(store, &ID_COUNTER).unwrap_or(FIRST_ID)
}

/// Returns the stored key of the record that an edit changes, unless the edit creates the record.
fn changed_key(change: &PortableChange) -> Option<Vec<u8>> {
    let of_target = |target: &Target| match target {
        Target::Existing { id, .. } | Target::Replaced { id, .. } => Some(OBJECTS.stored_key(id)),
        Target::New { .. } => None,
    };
    match change {
        PortableChange::Commit(swap) => of_target(&swap.target),
        PortableChange::Merge(merged) => of_target(&merged.swap.target),
        PortableChange::Vacate(object) => Some(OBJECTS.stored_key(&object.id)),
        // These only give facts to commit rules.
        PortableChange::Compare(_) | PortableChange::Inspected(_) => None,
        PortableChange::Run(action) | PortableChange::Enter { action, .. } => match action {
            Action::Rename { object, .. } | Action::Drop { object, .. } => {
                Some(OBJECTS.stored_key(&object.id))
            }
            Action::Recover { id, .. } => Some(OBJECTS.stored_key(id)),
            Action::SetProperties { namespace, .. } | Action::DropNamespace { namespace } => {
                Some(NAMESPACES.stored_key(namespace))
            }
            Action::CreateNamespace { .. } => None,
            other => unreachable!("no merge or restore has the edit {other:?}"),
        },
    }
}
