//! Looks at the rows that a module has stored, table by table.

use bytes::Bytes;
use quorate_wire::layout::{Node, NodeId};

use super::fit::{Decoder, Unfit};
use crate::state_machine::keys;
use crate::types::{Range, Scan, ViewError};
use crate::wasm::Overlay;

/// The rows of one table that an activation reads to prove that they are readable: some seconds of
/// work, for which all commands wait.
pub(super) const PROOF_ROWS_MAX: usize = 1_000_000;
/// The same in bytes.
const PROOF_BYTES_MAX: usize = 256 << 20;
/// The rows in one read.
const PAGE_ROWS: usize = 1024;
/// The same in bytes.
const PAGE_BYTES: usize = 4 << 20;

pub struct StoredRows<'a> {
    state: &'a Overlay,
    /// The prefix of the module's keys.
    space: Bytes,
}

impl<'a> StoredRows<'a> {
    pub fn new(state: &'a Overlay, space: Bytes) -> Self {
        Self { state, space }
    }

    /// Returns rows with a tag, with their keys in the state. `after` is such a key. The size of
    /// the result depends on nothing but the rows.
    pub fn page(&self, tag: u8, after: Option<&[u8]>, rows_max: usize) -> Result<Scan, ViewError> {
        let first = [&self.space[..], &[tag]].concat();
        let high = keys::end(&first);
        let low = after.map_or(first, |key| [key, &[0]].concat());
        self.state.scan(Range { low: &low, high: &high, reverse: false }, rows_max, PAGE_BYTES)
    }

    /// Returns the value of the first key with a tag.
    pub(super) fn first(&self, tag: u8) -> Result<Option<Bytes>, ViewError> {
        Ok(self.page(tag, None, 1)?.pairs.pop().map(|(_, value)| value))
    }

    /// Returns whether the newest savepoint has written every row of a table. It ends at the first
    /// other row, so the limits of a migration bound its work.
    pub(super) fn are_rewritten(&self, tag: u8) -> Result<bool, ViewError> {
        let other = self.find(tag, |key, _| (!self.state.top().contains_key(key)).then_some(()))?;
        Ok(other.is_none())
    }

    /// Decodes all rows of a table, and returns the first reason why one does not fit.
    pub(super) fn prove(
        &self,
        tag: u8,
        nodes: &[Node],
        row: NodeId,
    ) -> Result<Option<Unfit>, ViewError> {
        self.decode(tag, nodes, row, PROOF_ROWS_MAX)
    }

    /// Returns whether one of the first rows of a table cannot be decoded.
    pub(super) fn contradict(
        &self,
        tag: u8,
        nodes: &[Node],
        row: NodeId,
    ) -> Result<bool, ViewError> {
        Ok(self.decode(tag, nodes, row, PAGE_ROWS)? == Some(Unfit::Undecodable))
    }

    fn decode(
        &self,
        tag: u8,
        nodes: &[Node],
        row: NodeId,
        rows_max: usize,
    ) -> Result<Option<Unfit>, ViewError> {
        let mut decoder = Decoder::new(nodes);
        let mut rows = 0;
        let mut bytes = 0;
        self.find(tag, |key, value| {
            rows += 1;
            bytes += key.len() + value.len();
            if rows > rows_max || bytes > PROOF_BYTES_MAX {
                return Some(Unfit::Undecided);
            }
            decoder.check(row, value).err()
        })
    }

    fn find<T>(
        &self,
        tag: u8,
        mut look: impl FnMut(&Bytes, &Bytes) -> Option<T>,
    ) -> Result<Option<T>, ViewError> {
        let mut after: Option<Bytes> = None;
        loop {
            let Scan { mut pairs, done } = self.page(tag, after.as_deref(), PAGE_ROWS)?;
            let found = pairs.iter().find_map(|(key, value)| look(key, value));
            after = pairs.pop().map(|(key, _)| key);
            if found.is_some() || done || after.is_none() {
                return Ok(found);
            }
        }
    }
}
