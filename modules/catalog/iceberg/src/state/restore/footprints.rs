//! Records which tables, views and databases one merge or restore has changed, for its undo.
//!
//! A log entry can have many commands, and undo rows know only the entry. So a merge or restore
//! leaves a *footprint* for each object that it changes. Its undo restores only these objects, and
//! learns from the footprints whether it would take the change of another command along.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 146 | LSN, number of the command, id of the object | [`Footprint`] |
//!
//! A footprint ends with the undo row that its object has at that LSN.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::store::prefix_end;
use quorate_guest::{Key, ReadStore, Table, WriteStore, codec, versioned};

use super::fingerprint;
use super::plan::Placed;
use crate::shared::keys::{FIRST_ID, ID_COUNTER, NEXT_ID, tag};
use crate::state::command::{Action, Target};
use crate::state::keys::{self, NAMESPACES, OBJECTS};
use crate::state::moments::{UNDO, undo};
use crate::state::publication::{PortableChange, PublicationEdit};

/// The footprints by LSN, number of the command, and id of the table, view or database.
pub const FOOTPRINTS: Table<(u64, u64, u64), Footprint> = Table::new(tag::FOOTPRINTS);

/// The trace of one command on one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Footprint {
    /// The fingerprint of the object after the command. It is `None` if an earlier command of the
    /// entry has changed the object too: no moment has the state between the two.
    pub after: Option<[u8; 16]>,
}
versioned!(struct Footprint { 1 = { after } });

/// One merge or restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommandId {
    /// The LSN at which its changes became visible.
    pub lsn: u64,
    /// A large one has the number of its publication, which is an earlier LSN. The small ones of an
    /// entry count up from the LSN of that entry, so no two have the same number.
    pub number: u64,
}
codec!(struct CommandId { lsn, number });

impl CommandId {
    /// Returns the id for the next small merge or restore in an entry.
    pub(crate) fn next(store: &dyn ReadStore, lsn: u64) -> Self {
        let last = Self::last_below(store, lsn, None);
        Self { lsn, number: last.map_or(lsn, |last| lsn.max(last.number + 1)) }
    }

    /// Returns the command of an entry with the highest number, or the highest below `limit`.
    fn last_below(store: &dyn ReadStore, lsn: u64, limit: Option<u64>) -> Option<Self> {
        let low = FOOTPRINTS.prefix(&lsn);
        let high = limit.map_or_else(|| prefix_end(&low), |limit| FOOTPRINTS.prefix(&(lsn, limit)));
        let (key, _) = store.scan(&low, &high, true, 1).pairs.pop()?;
        let number = u64::decode_key(&mut &key[low.len()..]).expect("stored keys decode");
        Some(Self { lsn, number })
    }

    /// Returns false for a command of release 0.5.0 or earlier, and for one that is forgotten.
    pub(crate) fn has_footprints(self, store: &dyn ReadStore) -> bool {
        let low = FOOTPRINTS.prefix(&(self.lsn, self.number));
        !store.scan(&low, &prefix_end(&low), false, 1).pairs.is_empty()
    }

    /// Returns the footprint on an object, if the command has changed the object.
    pub(crate) fn footprint(self, store: &dyn ReadStore, id: u64) -> Option<Footprint> {
        FOOTPRINTS.get(store, &(self.lsn, self.number, id))
    }
}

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
            // An undo row at this LSN is the command's own if an earlier batch has left it.
            let is_preceded = UNDO.contains(store, &undo::key(&key, command.lsn))
                && command
                    .footprint(store, undo::id_in(&key))
                    .is_none_or(|own| own.after.is_none());
            (key, is_preceded)
        });
        Self { command, known: known.collect(), first_new: next_id(store) }
    }

    /// Stores the footprints after the edits have run.
    pub fn finish(self, store: &mut dyn WriteStore, warehouse: u64) {
        let Self { command, mut known, first_new } = self;

        // The same counter also numbers other things, such as the histories of tables.
        for id in first_new..next_id(store) {
            let keys = [OBJECTS.stored_key(&id), NAMESPACES.stored_key(&id)];
            if let Some(key) = keys.into_iter().find(|key| store.get(key).is_some()) {
                known.insert(key, false);
            }
        }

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

/// Removes the footprints that an object has at an LSN.
///
/// The store passes over deleted keys one by one, and footprints go in ascending order. So the
/// search for the commands of the entry begins at the end.
pub(crate) fn remove(store: &mut dyn WriteStore, lsn: u64, id: u64) {
    let mut limit = None;
    while let Some(command) = CommandId::last_below(store, lsn, limit) {
        if command.footprint(store, id).is_some() {
            FOOTPRINTS.delete(store, &(lsn, command.number, id));
        }
        limit = Some(command.number);
    }
}
