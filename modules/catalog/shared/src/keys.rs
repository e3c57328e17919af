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

mod behaviour;
pub mod tag;

pub use behaviour::{Behaviour, OnBranch};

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
