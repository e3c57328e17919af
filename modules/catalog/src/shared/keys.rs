//! The tags of all keys, and the rows that belong to both catalogs.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 1 | `0`, `1` or `2` | the next id; the number of the next change; how many are spared |
//! | 21 | number of the change | [`Change`] |
//! | 24 | [`Securable`], id of a user or role | [`Grant`] |
//! | 25 | id of a user or role, the same again | index of tag 24 |
//! | 110 | name of a user | its queue of [spared](super::changes::spared) changes |
//! | 111 | name of a user, place in the queue | the numbers of some changes |
//!
//! Each catalog describes its own rows in its `keys.rs`.

use quorate_guest::{DecodeError, Index, IndexedTable, Key, Table};

use super::changes::Change;
use super::grants::{Grant, Securable};

/// The first byte of every key, which identifies the table. Never change or reuse a tag.
/// `route/check.rs` passes each tag to the check of its owner.
pub mod tag {
    // The tables in this file.
    pub const NEXT_ID: u8 = 1;
    pub const CHANGES: u8 = 21;
    pub const GRANTS: u8 = 24;
    pub const GRANTS_OF: u8 = 25;

    // The tables in `changes/spared.rs`.
    pub const SPARED_QUEUES: u8 = 110;
    pub const SPARED: u8 = 111;

    // The tables in `starrocks/keys.rs`.
    pub const DATABASES: u8 = 2;
    pub const DATABASE_NAMES: u8 = 3;
    pub const OBJECTS: u8 = 4;
    pub const OBJECT_NAMES: u8 = 5;
    pub const PARTITIONS: u8 = 6;
    pub const SPANS: u8 = 7;
    pub const ROWS: u8 = 8;
    pub const REMOVALS: u8 = 9;
    pub const SYNCHRONOUS: u8 = 86;
    pub const SCHEDULES: u8 = 78;

    // The tables in `starrocks/bin.rs`.
    pub const BIN: u8 = 70;
    pub const BIN_NAMES: u8 = 71;
    pub const BIN_TIMES: u8 = 72;
    pub const KEPT: u8 = 73;
    pub const BIN_JOB: u8 = 74;

    // The tables of `starrocks/colocation.rs`.
    pub const MEMBERS: u8 = 94;
    pub const GROUPS: u8 = 95;

    // The tables in `iceberg/state/keys.rs`.
    pub const WAREHOUSES: u8 = 10;
    pub const WAREHOUSE_NAMES: u8 = 11;
    pub const NAMESPACES: u8 = 12;
    pub const NAMESPACE_NAMES: u8 = 13;
    pub const LAKE_OBJECTS: u8 = 14;
    pub const LAKE_OBJECT_NAMES: u8 = 15;
    pub const DEFINITIONS: u8 = 16;
    pub const HISTORY: u8 = 17;
    pub const SNAPSHOTS: u8 = 18;
    pub const FOLDERS: u8 = 19;
    pub const DROPPED: u8 = 20;
    pub const OUTCOMES: u8 = 22;
    pub const OUTCOME_TIMES: u8 = 23;
    pub const DROPPED_PLACES: u8 = 26;
    pub const OWNERS: u8 = 27;
    pub const FOLDER_OWNERS: u8 = 28;
    pub const STAGED: u8 = 29;
    pub const RECENT: u8 = 30;
    pub const MIGRATION: u8 = 31;

    // The tables in `iceberg/state/moments.rs`.
    pub const JOURNALS: u8 = 32;
    pub const TAGS: u8 = 33;
    pub const TAG_ORDER: u8 = 34;
    pub const UNDO: u8 = 35;
    pub const UNDO_ORDER: u8 = 36;
    pub const HELD: u8 = 37;
    pub const ERASED: u8 = 38;
    pub const DOCUMENT_PARTS: u8 = 39;

    // The tables in `iceberg/state/rules/`.
    pub const BINDINGS: u8 = 60;
    pub const BINDING_PLACES: u8 = 61;
    pub const BINDING_RULES: u8 = 62;
    pub const GUARDS: u8 = 63;
    pub const OBJECTIONS: u8 = 64;
    pub const INHERITED_BINDINGS: u8 = 65;
    pub const PROVENANCE: u8 = 66;
    pub const DEPARTURES: u8 = 67;
    pub const STRUCTURES: u8 = 68;

    // The table in `iceberg/state/steering.rs`.
    pub(crate) const CHECKED: u8 = 69;

    // The tables in `iceberg/state/restore/model.rs`.
    pub const RESTORES: u8 = 42;
    pub const RESTORE_DRAFTS: u8 = 43;

    // The tables of `iceberg/state/publication.rs`.
    pub const LOCKS: u8 = 140;
    pub const PUBLICATIONS: u8 = 141;
    pub const BATCHES: u8 = 142;
    pub const LAYERS: u8 = 143;

    // The tables of `iceberg/state/merge.rs`.
    pub const MERGES: u8 = 144;
    pub const REVOKED_BRANCHES: u8 = 157;

    // The table in `iceberg/state/publication.rs`.
    pub const LOCK_LEASES: u8 = 145;

    // The tables of `iceberg/state/branches.rs`.
    pub const LAKE_BRANCHES: u8 = 150;
    pub const BRANCH_IDS: u8 = 151;
    pub const BRANCH_LAYERS: u8 = 152;
    pub const CURRENT_BRANCH: u8 = 153;
    pub const BRANCH_SIZE: u8 = 159;

    // The table in `iceberg/state/restore/ending.rs`.
    pub const RESTORE_TAGS: u8 = 44;

    // The tables in `iceberg/state/maintenance/model.rs`.
    pub const MAINTENANCE: u8 = 46;
    pub const SWITCHES: u8 = 47;
    pub const PLANS: u8 = 48;
    pub const TASKS: u8 = 49;
    pub const TASK_QUEUE: u8 = 50;
    pub const ENDED_TASKS: u8 = 51;
    pub const TALLIES: u8 = 52;
    pub const TASK_ORDERS: u8 = 58;

    // The table in `iceberg/state/maintenance/offers.rs`.
    pub const OFFERS: u8 = 59;

    // The tables in `iceberg/state/maintenance/reach.rs`.
    pub const REACH: u8 = 53;
    pub const LITTERED: u8 = 54;
    pub const ROUNDS: u8 = 55;

    // The tables of `iceberg/state/webhooks.rs`.
    pub const WEBHOOKS: u8 = 230;
    pub const CHANGE_PARTS: u8 = 231;
    pub const CHANGE_WHOLES: u8 = 232;

    // The table in `iceberg/state/appends.rs`.
    pub const APPENDS: u8 = 56;

    // The tables of `iceberg/state/holds.rs`.
    pub const BACKUPS: u8 = 100;
    pub const WAREHOUSE_HOLDS: u8 = 101;
    pub const TENURES: u8 = 102;
    pub const LEDGERS: u8 = 103;
    pub const USED: u8 = 104;
    pub const RETIRED: u8 = 105;
    pub const UNREGISTERED: u8 = 108;

    // The tables of `iceberg/state/holds/lives.rs`.
    pub const ENDED_LIVES: u8 = 155;
    pub const SAVED_LIVES: u8 = 156;

    // The tables in `iceberg/state/history/notes.rs`.
    pub const SNAPSHOT_NOTES: u8 = 106;
    pub const TABLE_REFS: u8 = 107;
}

/// The id of the first object. Lower ids are reserved, as in StarRocks.
pub const FIRST_ID: u64 = 10_001;
/// The key of the next free id in [`NEXT_ID`]; absent before the first object.
pub const ID_COUNTER: u8 = 0;
/// The key of the number of the next change in [`NEXT_ID`].
pub const CHANGE_COUNTER: u8 = 1;
/// The key of the number of spared changes in [`NEXT_ID`].
pub const SPARED_COUNTER: u8 = 2;
/// The counters.
pub const NEXT_ID: Table<u8, u64> = Table::new(tag::NEXT_ID);

/// The last changes by their numbers.
pub const CHANGES: Table<u64, Change> = Table::new(tag::CHANGES);

/// Privileges by object and by the id of the user or role that has them.
pub const GRANTS: IndexedTable<(Securable, u64), Grant> =
    IndexedTable::new(tag::GRANTS, &[&GRANTS_OF]);
/// Privileges by the id of the user or role. Those on objects of one database are neighbours.
pub const GRANTS_OF: Index<(Securable, u64), Grant, u64> =
    Index::new(tag::GRANTS_OF, |(_, grantee), _| Some(*grantee));

/// The last part of a key: bytes that are stored unchanged.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tail(pub Vec<u8>);

impl Key for Tail {
    fn encode_key(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(std::mem::take(input).to_vec()))
    }
}
