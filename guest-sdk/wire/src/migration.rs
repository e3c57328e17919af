//! The agreements between the host and a service on conversions and migrations.
//!
//! A large table is converted into a *copy*, while the active version goes on with the table
//! itself. The new version becomes active when the copy is complete. The host then moves the copy
//! into the table's place, and a [`Relocation`] says meanwhile where each key is.
//!
//! ```text
//!              version 1 serves            │          version 2 serves
//! table   old rows ──────────────────────> │ new rows < next │ old rows, unused
//! copy    new rows and their index keys ─> │                 │ new rows >= next
//! ```

use std::collections::BTreeSet;

use crate::layout::{Node, NodeId};
use crate::{Codec, codec, versioned};

// No table has a key that begins with 255.

/// The beginning of each key in the copy. The key of the row or of the index follows.
pub const COPY: &[u8] = b"\xff\xfd";
/// The key of the [`Relocation`], which the host writes.
pub const RELOCATION: &[u8] = b"\xff\xffquorate:relocation";
/// The host sets this key during a step of a migration to ask for an [`AccessReport`]. The module
/// writes the report in pieces, under this key and a number of four bytes.
pub const ACCESS_REPORT: &[u8] = b"\xff\xffquorate:access-report";

/// The way from the schema of the stored rows to that of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SchemaWay {
    pub from: u32,
    pub to: u32,
}

impl SchemaWay {
    /// Returns whether the rows would have had a schema if no version had been skipped.
    pub fn passes(self, schema: u32) -> bool {
        self.from.min(self.to) < schema && schema < self.from.max(self.to)
    }

    /// Returns whether a conversion runs. `own` and `all` are tags with the schemas that they are
    /// converted from. A conversion returns the newest row type, so each table takes only its first
    /// one on the way. Without `takes_later`, only those from the stored schema run.
    pub fn runs(self, own: (u8, u32), all: &[(u8, u32)], takes_later: bool) -> bool {
        let is_on_way = |schema: u32| schema == self.from || takes_later && self.passes(schema);
        let of_table = all.iter().filter(|(tag, schema)| *tag == own.0 && is_on_way(*schema));
        of_table.map(|(_, schema)| *schema).min_by_key(|it| it.abs_diff(self.from)) == Some(own.1)
    }
}

/// The cursor of a service with conversions: the number of a function, and that function's cursor.
/// The function after the last conversion is the author's migration.
pub type FunctionCursor = (u32, Option<Vec<u8>>);

/// Returns the cursor with which a migration begins if its conversions are done.
pub fn after_conversions() -> Vec<u8> {
    let cursor: FunctionCursor = (u32::MAX, None);
    cursor.pack()
}

/// Rows of one table for the copy. The host passes them to `migrate` as it passes an
/// [`IndexStep`](crate::layout::IndexStep), which never begins with 255.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyStep {
    pub from_schema: u32,
    pub tag: u8,
    /// True if a command has replaced or deleted these rows, so that they leave the copy.
    pub is_removal: bool,
    /// The stored keys and rows, in the old layout.
    pub rows: Vec<(Vec<u8>, Vec<u8>)>,
}
versioned!(struct CopyStep { 255 = { from_schema, tag, is_removal, rows } });

/// The keys that are still in the copy, after the version that reads them has become active.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Relocation {
    /// The tags of the converted tables and of their indexes.
    pub tags: BTreeSet<u8>,
    /// The lowest key that has not been moved yet.
    pub next: Vec<u8>,
}
versioned!(struct Relocation { 1 = { tags, next } });

/// A range of keys that are all in one place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Segment {
    /// [`COPY`] or nothing: the bytes before each key.
    pub prefix: &'static [u8],
    pub low: Vec<u8>,
    pub high: Vec<u8>,
}

impl Relocation {
    /// Returns the bytes that stand before a key in the store.
    pub fn prefix_of(&self, key: &[u8]) -> &'static [u8] {
        let is_converted = key.first().is_some_and(|tag| self.tags.contains(tag));
        if is_converted && *key >= *self.next { COPY } else { &[] }
    }

    /// Splits the range `low <= key < high`, lowest keys first.
    pub fn segments(&self, low: &[u8], high: &[u8]) -> Vec<Segment> {
        let edges = self.tags.iter().flat_map(|tag| [vec![*tag], vec![tag.saturating_add(1)]]);
        let mut edges: BTreeSet<_> = edges.chain([self.next.clone(), high.to_vec()]).collect();
        edges.retain(|edge| low < &edge[..] && &edge[..] <= high);

        let mut start = low.to_vec();
        let segment = |high: Vec<u8>| {
            let low = std::mem::replace(&mut start, high.clone());
            Segment { prefix: self.prefix_of(&low), low, high }
        };
        edges.into_iter().map(segment).collect()
    }
}

/// The rows that one step of the author's migration has touched, with the types that it has used.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessReport {
    pub uses: Vec<TableUse>,
    /// The position of a use and the stored key, in the order of the accesses. Only a read and a
    /// write have entries.
    pub accesses: Vec<(u32, Vec<u8>)>,
}
versioned!(struct AccessReport { 1 = { uses, accesses } });

/// One way in which a migration uses the rows with a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableUse {
    pub tag: u8,
    pub kind: AccessKind,
    /// `None` if the migration has used the store itself, and no table.
    pub types: Option<RowTypes>,
    /// True for a change through an `IndexedTable`.
    pub keeps_indexes: bool,
}
codec!(struct TableUse { tag, kind, types, keeps_indexes });

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessKind {
    /// The migration has searched for a key, and decoded no row.
    Lookup,
    Read,
    Write,
    Delete,
}
codec!(enum AccessKind { 0 = Lookup, 1 = Read, 2 = Write, 3 = Delete });

/// The key and the row of a table, with their own nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowTypes {
    pub nodes: Vec<Node>,
    pub key: NodeId,
    pub row: NodeId,
}
codec!(struct RowTypes { nodes, key, row });

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_table_takes_its_first_conversion_on_the_way_in_either_direction() {
        let all = [(1, 1), (1, 2), (2, 2), (2, 3), (3, 4)];
        let running = |from, to, takes_later| -> Vec<_> {
            let way = SchemaWay { from, to };
            all.into_iter().filter(|own| way.runs(*own, &all, takes_later)).collect()
        };
        assert_eq!(running(1, 4, true), [(1, 1), (2, 2)]);
        assert_eq!(running(1, 4, false), [(1, 1)]);
        assert_eq!(running(4, 1, true), [(1, 2), (2, 3), (3, 4)]);
    }

    #[test]
    fn a_range_is_split_where_its_keys_change_their_place() {
        let relocation = Relocation { tags: [2, 4].into(), next: vec![2, 7] };
        let places = |low: &[u8], high: &[u8]| -> Vec<_> {
            let all = relocation.segments(low, high).into_iter();
            all.map(|it| (it.low, it.prefix == COPY, it.high)).collect()
        };
        assert_eq!(places(&[2], &[3]), [(vec![2], false, vec![2, 7]), (vec![2, 7], true, vec![3])]);
        assert_eq!(
            places(&[3, 1], &[4, 1]),
            [(vec![3, 1], false, vec![4]), (vec![4], true, vec![4, 1])]
        );
        assert_eq!(places(&[2, 9], &[2, 9]), []);
    }
}
