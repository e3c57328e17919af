//! The recycle bin: databases, tables and partitions that were dropped without `FORCE`.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 70 | [`Slot`] | [`Dropped`]: name, time and user |
//! | 71 | [`Parent`], name, rank, [`Slot`] | index of tag 70 |
//! | 72 | time of the drop, [`Slot`] | index of tag 70 |
//! | 73 | [`Slot`] | [`Kept`]: the record |
//! | 74 | `0` | the time of the drop for which the job waits |
//!
//! Only the record of the dropped object moves here. The tables of a database and the partitions of
//! a table stay under their ids, where no name leads to them. So a drop and a recovery cost the
//! same for objects of any size.
//!
//! Each entry ends a day after its own drop, whatever became of its parent. One job serves all
//! entries, because a command may drop more partitions than it may add jobs.

use quorate_guest::{
    Index, IndexedTable, Indexing, Job, Key, ReadStore, Table, WriteStore, codec, store, versioned,
};

use super::model::{Database, Object, Partition};
use super::removal;
use crate::shared::grants::{self, INTERNAL, ObjectType, Securable};
use crate::shared::keys::tag;
use crate::shared::model::{RECOVERABLE_US, Stamp};
use crate::shared::names::fold;

/// The number of entries that one step of the job ends, if all are partitions.
const STEP_ENTRIES: usize = 128;
/// The number of entries as which a database or table counts, because its rows go with it.
const CONTAINER_ENTRIES: usize = 16;
/// The key of the job.
const JOB: [u8; 1] = [tag::BIN_JOB];

/// The ids of the database and the table that contain an object. 0 stands for none.
pub type Parent = (u64, u64);
/// The parent of all databases.
pub const TOP: Parent = (0, 0);
/// The parent and the id of a dropped object.
pub type Slot = (Parent, u64);

/// An entry of the bin. Lists and the job read only these, because records may be large.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dropped {
    /// The name as written.
    pub name: String,
    /// The order among the entries with this parent and name. The last dropped has the lowest.
    pub rank: u64,
    /// The time of the drop.
    pub at: Stamp,
    /// The name of the user who dropped it.
    pub user: String,
}
versioned!(struct Dropped { 1 = { name, rank, at, user } });

/// The record of a dropped object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kept {
    /// A database.
    Database(Database),
    /// A table.
    Object(Object),
    /// A partition that is not temporary.
    Partition(Partition),
}
codec!(enum Kept { 0 = Database(database), 1 = Object(object), 2 = Partition(partition) });

impl Kept {
    /// Returns the id and the name.
    pub fn identity(&self) -> (u64, &str) {
        match self {
            Kept::Database(database) => (database.id, &database.name),
            Kept::Object(object) => (object.id(), object.name()),
            Kept::Partition(partition) => (partition.id, &partition.name),
        }
    }
}

/// The entries.
pub const BIN: IndexedTable<Slot, Dropped> = IndexedTable::new(tag::BIN, &[&NAMES, &TIMES]);
/// The entries without their indexes, for stored keys.
pub const ENTRIES: Table<Slot, Dropped> = Table::new(tag::BIN);
/// The entries by parent and name, the last dropped first.
pub const NAMES: Index<Slot, Dropped, (Parent, String, u64)> =
    Index::new(tag::BIN_NAMES, |(parent, _), dropped| {
        Some((*parent, indexed(*parent, &dropped.name), dropped.rank))
    });
/// The entries by the time of their drop.
pub const TIMES: Index<Slot, Dropped, u64> =
    Index::new(tag::BIN_TIMES, |_, dropped| Some(dropped.at.time_us));
/// The records of the entries.
pub const KEPT: Table<Slot, Kept> = Table::new(tag::KEPT);
/// The time of the drop for which the job waits, under the key 0. No entry is older. Without this
/// row there is no job.
pub const AWAITED: Table<u8, u64> = Table::new(tag::BIN_JOB);

/// Returns a name as the index has it. Case does not matter for partitions.
fn indexed((_, table): Parent, name: &str) -> String {
    if table == 0 { name.to_owned() } else { fold(name) }
}

/// Returns the entry with this name that was dropped last.
fn last(store: &dyn ReadStore, parent: Parent, name: &str) -> Option<Slot> {
    NAMES.keys_prefix(store, &(parent, indexed(parent, name))).next()
}

/// Returns a table as the object of privileges.
pub fn table_on(database: u64, table: u64) -> Securable {
    Securable::object(INTERNAL, database, ObjectType::Table, table)
}

/// Returns the place of the grants on a dropped table. It is in no database, because a grant on a
/// table would let its owner see the database.
pub fn parked(table: u64) -> Securable {
    table_on(table, table)
}

/// Keeps a record for a day. The caller has removed it and its name from the catalog.
pub fn keep(store: &mut dyn WriteStore, parent: Parent, kept: &Kept, at: Stamp, user: &str) {
    let (id, name) = kept.identity();
    let earlier = last(store, parent, name).and_then(|slot| BIN.get(store, &slot));
    let rank = earlier.map_or(u64::MAX, |earlier| earlier.rank - 1);
    let dropped = Dropped { name: name.to_owned(), rank, at, user: user.to_owned() };
    BIN.put(store, &(parent, id), &dropped);
    KEPT.put(store, &(parent, id), kept);
    if let Kept::Object(_) = kept {
        grants::relocate(store, table_on(parent.0, id), parked(id));
    }
    if AWAITED.get(store, &0).is_none_or(|awaited| at.time_us < awaited) {
        wait_for(store, at.time_us);
    }
}

/// Takes out the record with this name that was dropped last. The caller adds it to the catalog.
pub fn take(store: &mut dyn WriteStore, parent: Parent, name: &str) -> Option<Kept> {
    let slot @ (_, id) = last(store, parent, name)?;
    let kept = KEPT.get(store, &slot)?;
    BIN.delete(store, &slot);
    KEPT.delete(store, &slot);
    if let Kept::Object(_) = kept {
        grants::relocate(store, parked(id), table_on(parent.0, id));
    }
    Some(kept)
}

pub(super) fn wait_for(store: &mut dyn WriteStore, dropped_us: u64) {
    AWAITED.put(store, &0, &dropped_us);
    let due_us = dropped_us + RECOVERABLE_US;
    store.put_job(&Job { key: JOB.to_vec(), due_us, payload: Vec::new() });
}

/// Ends some entries whose day is over, and waits for the next one. Returns false if the job is
/// another one.
pub fn run_job(store: &mut dyn WriteStore, now_us: u64, key: &[u8]) -> bool {
    if key != JOB {
        return false;
    }
    // A scan from the beginning would pass the traces of all entries that ended lately.
    let mut low = vec![tag::BIN_TIMES];
    AWAITED.get(store, &0).unwrap_or(0).encode_key(&mut low);
    let oldest = store::range(store, &low, &TIMES.range().1).take(STEP_ENTRIES + 1);
    let oldest: Vec<_> = oldest.filter_map(|(key, _)| TIMES.key(&key)).collect();
    let mut ended = 0;
    for slot in oldest {
        let Some(Dropped { at, .. }) = BIN.get(store, &slot) else { continue };
        if ended >= STEP_ENTRIES || now_us < at.time_us + RECOVERABLE_US {
            wait_for(store, at.time_us);
            return true;
        }
        ended += end(store, slot);
    }
    AWAITED.delete(store, &0);
    true
}

/// Removes a dropped object for good. Returns the number of entries as which it counts.
fn end(store: &mut dyn WriteStore, slot: Slot) -> usize {
    BIN.delete(store, &slot);
    KEPT.delete(store, &slot);
    match slot {
        (TOP, database) => removal::remove_database(store, database),
        ((database, 0), table) => {
            removal::remove_partitions(store, (database, table));
            grants::removal::begin(store, &parked(table).content());
        }
        _ => return 1,
    }
    CONTAINER_ENTRIES
}
