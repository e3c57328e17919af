//! The records of the merge of a branch.
//!
//! `state/merge.rs` has the behaviour. A *publication* makes many changes visible at one LSN, for a
//! large merge or restore. A *document* is a metadata file. To *replay* appends is to rebase them
//! onto the main catalog's table. An *incarnation* is a branch from one merge to the next.
//!
//! A `Swap` points a table to a new document. A *binding* attaches a commit rule to an object.

use quorate_guest::{Codec, DecodeError, ReadStore, Reader, Table, Writer, codec};

use super::command::Swap;
use crate::shared::keys::tag;

/// The publications that are merges, by number.
pub const MERGES: Table<u64, Merge> = Table::new(tag::MERGES);

/// The branch of a merge, as the statement has found the branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merge {
    pub warehouse: u64,
    pub name: String,
    /// The number of the branch's incarnation, and the version within that incarnation.
    pub state: (u64, u64),
    /// True if appends are replayed also where the table does not allow that.
    pub with_appends: bool,
    /// The demand of the statement's `IF VERSION` on the main catalog.
    pub review: Option<Review>,
}

/// A merge without a review is encoded as version 1. Version 2 adds the review at the end.
impl Codec for Merge {
    fn encode(&self, out: &mut Writer) {
        out.byte(if self.review.is_some() { 2 } else { 1 });
        self.warehouse.encode(out);
        self.name.encode(out);
        self.state.encode(out);
        self.with_appends.encode(out);
        if let Some(review) = self.review {
            review.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let has_review = match input.byte()? {
            1 => false,
            2 => true,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            warehouse: Codec::decode(input)?,
            name: Codec::decode(input)?,
            state: Codec::decode(input)?,
            with_appends: Codec::decode(input)?,
            review: if has_review { Some(Codec::decode(input)?) } else { None },
        })
    }
}

/// The part of a branch's diff that a reviewer has seen and relies on. The merge must have exactly
/// that effect on the main catalog. The variants are ordered from the weaker demand to the
/// stricter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Review {
    /// The changes: the added and deleted rows, the columns and the names.
    Changes,
    /// Also the total numbers of rows, which appends in the main catalog outdate.
    ChangesAndRows,
}
codec!(enum Review { 0 = Changes, 1 = ChangesAndRows });

/// The commit of a document with the content of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergedDocument {
    pub swap: Swap,
    /// The levels of the namespace, for a new object.
    pub levels: Vec<String>,
    /// The folders of the branch in which the table has files.
    pub folders: Vec<String>,
    /// The object whose name, grants and bindings a new object takes.
    pub predecessor: Option<u64>,
}
codec!(struct MergedDocument { swap, levels, folders, predecessor });

/// Returns the word for a publication in messages.
pub fn noun(store: &dyn ReadStore, number: u64) -> &'static str {
    if MERGES.contains(store, &number) { "merge" } else { "restore" }
}
