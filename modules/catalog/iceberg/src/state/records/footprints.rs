//! The rows that say which objects a merge or restore has changed, and the ways in which an undo
//! names those objects. `restore::footprints` writes the rows.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 146 | LSN, number of the command, id of the object | [`Footprint`] |
//!
//! A footprint is deleted together with the undo row that its object has at that LSN. One log
//! *entry* has one LSN, and can contain many commands.
//!
//! An *undo* is a restore that takes back one merge or restore. An *undo row* has an object's value
//! from before a change. A *fingerprint* is a digest of what a restore would set back. A
//! *publication* is an atomic publish, and a *moment* is a point in time.

use quorate_guest::store::prefix_end;
use quorate_guest::{Key, ReadStore, Table, WriteStore, codec, versioned};

use crate::shared::keys::tag;

/// The footprints by LSN, number of the command, and id of the table, view or database.
pub const FOOTPRINTS: Table<(u64, u64, u64), Footprint> = Table::new(tag::FOOTPRINTS);

/// The ids of merged branches, by the id of a changed table or view and the LSN of the merge. Such
/// a row lasts as long as the footprint of that merge.
pub const MERGED_OBJECTS: Table<(u64, u64), u64> = Table::new(tag::MERGED_OBJECTS);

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
    /// Tells apart the merges and restores of one log entry. A large merge or restore has the
    /// number of its publication, which is an earlier LSN. Those that fit into one command count up
    /// from the LSN of the entry, so no two in an entry have the same number.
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

    /// Returns false for a command of release 0.5.0 or earlier, and for a command whose footprints
    /// have been deleted.
    pub(crate) fn has_footprints(self, store: &dyn ReadStore) -> bool {
        let low = FOOTPRINTS.prefix(&(self.lsn, self.number));
        !store.scan(&low, &prefix_end(&low), false, 1).pairs.is_empty()
    }

    /// Returns the footprint on an object, if the command has changed the object.
    pub(crate) fn footprint(self, store: &dyn ReadStore, id: u64) -> Option<Footprint> {
        FOOTPRINTS.get(store, &(self.lsn, self.number, id))
    }
}

/// The limit that makes a restore an undo. It comes from the two clauses at the end of the
/// `RESTORE` statement, which name an LSN and the number of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoLimit {
    /// Only the objects that have changed up to this LSN. Release 0.5.0 has written such a limit.
    Until(u64),
    /// Only the objects that this command has changed, and only if no other one has.
    Command(CommandId),
}

impl UndoLimit {
    /// Returns the limit for the numbers in the two clauses.
    pub fn of(until: u64, command: Option<u64>) -> Self {
        command.map_or(Self::Until(until), |number| Self::Command(CommandId { lsn: until, number }))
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
    if MERGED_OBJECTS.contains(store, &(id, lsn)) {
        MERGED_OBJECTS.delete(store, &(id, lsn));
    }
}
