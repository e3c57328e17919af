//! Holds writes that are not in the state yet, on top of a view of the state.
//!
//! An overlay is a stack of layers. The lowest layer belongs to the whole run of entries, and each
//! savepoint adds a layer. A read returns the topmost write of a key, or else the value from the
//! view. Committing a savepoint merges its layer into the one below. A rollback drops the layer, so
//! the writes of a failed command never reach another place. Maps are ordered, so the order of
//! writes, and thus the digest, never depends on a hash seed.

mod gaps;

use std::collections::btree_map;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::types::{Pages, Pairs, Range, Scan, View, ViewError, Writes};

/// The maximum number of keys that a range deletion removes in one step. This bounds its memory.
pub(super) const DELETE_STEP_ROWS: usize = 1024;
const DELETE_STEP_BYTES: usize = 1 << 20;

/// The number of consecutive deleted rows that a scan passes one by one. If there are more, it
/// remembers their range. Tests have few rows, so they use a lower number.
const PASSED_MAX: usize = if cfg!(test) { 2 } else { 16 };
/// A deleted row with a large value takes longer to pass. It counts once more for each of these
/// bytes.
const PASSED_BYTES: usize = 4 << 10;

pub use gaps::Gaps;

/// Pending writes over a view. The default overlay has no view.
#[derive(Default)]
pub struct Overlay {
    base: Option<Arc<dyn View>>,
    lowest: Layer,
    saved: Vec<Layer>,
    /// Ranges in which neither the layers nor the view have a row.
    gaps: Mutex<Gaps>,
}

#[derive(Default)]
struct Layer {
    writes: Writes,
    bytes: u64,
}

impl Overlay {
    /// Creates an overlay without writes over `base`.
    pub fn new(base: Arc<dyn View>) -> Self {
        Self::with_gaps(base, Gaps::default())
    }

    /// Creates an overlay without writes over `base`. `gaps` must come from an overlay whose writes
    /// led to this state.
    pub fn with_gaps(base: Arc<dyn View>, gaps: Gaps) -> Self {
        Self { base: Some(base), gaps: Mutex::new(gaps), ..Self::default() }
    }

    /// Returns the ranges without rows that scans have found, and forgets them. They hold for the
    /// state with all writes.
    pub fn take_gaps(&mut self) -> Gaps {
        std::mem::take(self.gaps.get_mut())
    }

    /// Returns the value of a key.
    ///
    /// # Errors
    /// Fails if the view could not be read.
    pub fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        if let Some(written) = self.layers().find_map(|layer| layer.writes.get(key)) {
            return Ok(written.clone());
        }
        self.in_view(key)
    }

    /// Returns the value that a key had when the latest open savepoint was set.
    ///
    /// # Errors
    /// Fails if the view could not be read.
    pub fn before(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        match self.layers().skip(1).find_map(|layer| layer.writes.get(key)) {
            Some(written) => Ok(written.clone()),
            None => self.in_view(key),
        }
    }

    fn in_view(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.base.as_ref().map_or(Ok(None), |base| base.get(key))
    }

    /// Sets a key.
    pub fn put(&mut self, key: Bytes, value: Bytes) {
        self.write(key, Some(value));
    }

    /// Removes a key, whether it exists or not.
    pub fn delete(&mut self, key: Bytes) {
        self.write(key, None);
    }

    /// Removes the first keys of a range, at most `rows_max`. It may remove fewer keys although
    /// there are more.
    ///
    /// # Errors
    /// Fails if the view could not be read. Then nothing is removed.
    pub fn delete_step(
        &mut self,
        low: &[u8],
        high: &[u8],
        rows_max: usize,
    ) -> Result<Deleted, ViewError> {
        let range = Range { low, high, reverse: false };
        let rows_max = rows_max.min(DELETE_STEP_ROWS);
        let (Scan { pairs, done }, bytes) = self.read(range, rows_max, DELETE_STEP_BYTES)?;
        let rest = || pairs.last().map_or_else(|| low.to_vec().into(), |(key, _)| successor(key));
        let next = (!done).then(rest);
        let rows = pairs.len() as u64;
        for (key, _) in pairs {
            self.delete(key);
        }
        // The ranges of consecutive steps touch, so a large removal needs only one gap.
        let emptied_end = next.clone().unwrap_or_else(|| Bytes::copy_from_slice(high));
        self.gaps.get_mut().add(Bytes::copy_from_slice(low), emptied_end);
        Ok(Deleted { rows, bytes, next })
    }

    /// Returns the pairs in a range, in the order of the range: at most `rows_max` pairs and at
    /// most `bytes_max` bytes of keys and values. A larger first pair is returned alone. The result
    /// ends early for no other reason, and `done` is true exactly if the range holds no more pairs.
    /// It does not depend on the pages of the view, because a module must get the same result on
    /// every frontend.
    ///
    /// # Errors
    /// Fails if the view could not be read.
    pub fn scan(
        &self,
        range: Range<'_>,
        rows_max: usize,
        bytes_max: usize,
    ) -> Result<Scan, ViewError> {
        self.read(range, rows_max, bytes_max).map(|(scan, _)| scan)
    }

    /// Returns the result of [`scan`](Self::scan), and the bytes of the pairs that had to be read
    /// for it: those returned, and the next one if there is one.
    ///
    /// # Errors
    /// Fails if the view could not be read.
    pub(super) fn read(
        &self,
        range: Range<'_>,
        rows_max: usize,
        bytes_max: usize,
    ) -> Result<(Scan, usize), ViewError> {
        let reverse = range.reverse;
        let [range_low, range_high] = [range.low, range.high].map(Bytes::copy_from_slice);
        let (mut low, mut high) = (range_low.clone(), range_high.clone());
        let mut gaps = self.gaps.lock();
        let (mut pairs, mut bytes, mut passed) = (Pairs::new(), 0, 0);
        loop {
            gaps.skip(&mut low, &mut high, reverse);
            if low >= high {
                return Ok((Scan { pairs, done: true }, bytes));
            }
            let rest = Range { low: &low, high: &high, reverse };
            let mut merged =
                Merge::new(self, rest, rows_max.saturating_sub(pairs.len()), bytes_max);
            let (begin, end) = loop {
                let pair = match merged.next()? {
                    Some(Row::Deleted(key, stored_bytes)) => {
                        passed += 1 + stored_bytes / PASSED_BYTES;
                        match gaps.around(&key).filter(|_| passed > PASSED_MAX) {
                            Some((begin, end)) => break (begin.clone(), end.clone()),
                            None => continue,
                        }
                    }
                    Some(Row::Pair(key, value)) => Some((key, value)),
                    None => None,
                };
                if pairs.is_empty() || passed > PASSED_MAX {
                    let (before, after) = match reverse {
                        true => (pair.as_ref(), pairs.last()),
                        false => (pairs.last(), pair.as_ref()),
                    };
                    let low = before.map_or_else(|| range_low.clone(), |(key, _)| successor(key));
                    gaps.add(low, after.map_or_else(|| range_high.clone(), |(key, _)| key.clone()));
                }
                passed = 0;
                let Some((key, value)) = pair else {
                    return Ok((Scan { pairs, done: true }, bytes));
                };
                bytes += key.len() + value.len();
                if pairs.len() >= rows_max || (bytes > bytes_max && !pairs.is_empty()) {
                    return Ok((Scan { pairs, done: false }, bytes));
                }
                pairs.push((key, value));
            };
            // Continues after the gap.
            if reverse { high = begin } else { low = end }
        }
    }

    /// Starts a new layer, which can be committed or rolled back.
    pub fn savepoint(&mut self) {
        self.saved.push(Layer::default());
    }

    /// Ends the latest savepoint and keeps its writes.
    pub fn commit(&mut self) {
        let layer = self.saved.pop().expect("a commit needs a savepoint");
        let below = self.top_layer();
        below.bytes += layer.bytes;
        if below.writes.is_empty() {
            below.writes = layer.writes;
        } else {
            // Not `append`, which walks the whole lower map. The upper map is short.
            below.writes.extend(layer.writes);
        }
    }

    /// Ends the latest savepoint and drops its writes.
    pub fn rollback(&mut self) {
        let dropped = self.saved.pop().expect("a rollback needs a savepoint");
        // The rows that the layer had deleted are back.
        let deleted = dropped.writes.iter().filter(|(_, value)| value.is_none());
        deleted.for_each(|(key, _)| self.gaps.get_mut().fill(key));
    }

    /// Returns the writes since the latest open savepoint, or all writes if none is open.
    pub fn top(&self) -> &Writes {
        &self.saved.last().unwrap_or(&self.lowest).writes
    }

    /// Returns the bytes of keys and values written since the latest open savepoint, or of all
    /// writes if none is open. A key that was written twice counts twice.
    pub fn written_bytes(&self) -> u64 {
        self.saved.last().unwrap_or(&self.lowest).bytes
    }

    /// Returns all writes and commits open savepoints.
    pub fn into_writes(mut self) -> Writes {
        while !self.saved.is_empty() {
            self.commit();
        }
        self.lowest.writes
    }

    fn write(&mut self, key: Bytes, value: Option<Bytes>) {
        if value.is_some() {
            self.gaps.get_mut().fill(&key);
        }
        let top = self.top_layer();
        top.bytes += (key.len() + value.as_ref().map_or(0, Bytes::len)) as u64;
        top.writes.insert(key, value);
    }

    fn top_layer(&mut self) -> &mut Layer {
        self.saved.last_mut().unwrap_or(&mut self.lowest)
    }

    /// Returns the layers from the topmost down.
    fn layers(&self) -> impl Iterator<Item = &Layer> {
        self.saved.iter().rev().chain([&self.lowest])
    }
}

/// Returns the lowest key above `key`.
pub(super) fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// The result of [`Overlay::delete_step`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deleted {
    /// The number of removed keys.
    pub rows: u64,
    /// The bytes of the pairs that had to be read.
    pub bytes: usize,
    /// The key at which the rest of the range begins. `None` if the range is empty now.
    pub next: Option<Bytes>,
}

/// A key of a range.
enum Row {
    /// A key and its value.
    Pair(Bytes, Bytes),
    /// A key that was deleted, and the length of the value that the view has for it.
    Deleted(Bytes, usize),
}

/// The rows of a range, merged from the layers and the view.
struct Merge<'a> {
    /// The layers from the topmost down, without those that have no more keys in the range.
    layers: Vec<Cursor<'a>>,
    /// The pairs of the view after `head`. `None` if there is no view.
    base: Option<Pages<'a>>,
    /// The next pair of the view.
    head: Option<(Bytes, Bytes)>,
    reverse: bool,
}

/// The position in one layer.
struct Cursor<'a> {
    head: (&'a Bytes, &'a Option<Bytes>),
    rest: btree_map::Range<'a, Bytes, Option<Bytes>>,
}

impl<'a> Merge<'a> {
    fn new(overlay: &'a Overlay, range: Range<'_>, rows: usize, bytes: usize) -> Self {
        let Range { low, high, reverse } = range;
        let bounds = (Bound::Included(low), Bound::Excluded(high));
        let layers = overlay.layers().filter_map(|layer| {
            let mut rest = layer.writes.range::<[u8], _>(bounds);
            Some(Cursor { head: step(&mut rest, reverse)?, rest })
        });
        // One more row than wanted shows whether there are more.
        let rows = rows.saturating_add(1);
        let base = overlay.base.as_deref().map(|view| Pages::new(view, range, rows, bytes));
        Self { layers: layers.collect(), base, head: None, reverse }
    }

    fn next(&mut self) -> Result<Option<Row>, ViewError> {
        if self.head.is_none() {
            self.head = self.base.as_mut().and_then(Iterator::next).transpose()?;
        }
        if self.layers.is_empty() {
            return Ok(self.head.take().map(|(key, value)| Row::Pair(key, value)));
        }

        let heads = self.layers.iter().map(|cursor| cursor.head.0);
        let heads = heads.chain(self.head.as_ref().map(|(key, _)| key));
        let next = if self.reverse { heads.max() } else { heads.min() };
        let Some(key) = next.cloned() else { return Ok(None) };

        let below = self.head.take_if(|(head, _)| *head == key).map(|(_, value)| value);
        let below_bytes = below.as_ref().map_or(0, Bytes::len);
        let (mut value, reverse) = (below, self.reverse);
        // From the lowest layer up, so that the topmost write wins.
        for at in (0..self.layers.len()).rev() {
            let cursor = &mut self.layers[at];
            if *cursor.head.0 == key {
                value.clone_from(cursor.head.1);
                match step(&mut cursor.rest, reverse) {
                    Some(head) => cursor.head = head,
                    None => drop(self.layers.remove(at)),
                }
            }
        }
        Ok(Some(match value {
            Some(value) => Row::Pair(key, value),
            None => Row::Deleted(key, below_bytes),
        }))
    }
}

fn step<'a>(
    range: &mut btree_map::Range<'a, Bytes, Option<Bytes>>,
    reverse: bool,
) -> Option<(&'a Bytes, &'a Option<Bytes>)> {
    if reverse { range.next_back() } else { range.next() }
}

#[cfg(test)]
mod tests;
