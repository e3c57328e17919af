//! Records all that a live query has read, so that the query runs again only if its result may have
//! changed.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::view::{Range, Scan, View, ViewError};
use crate::faults::is_unrecorded;

/// Maximum number of ranges in a [`ReadSet`]. Beyond it, neighbours are joined with the keys
/// between them. The query then runs more often than it must, but never less often.
pub const READ_RANGES_MAX: usize = 1024;

/// The keys with `low <= key < high`, whether they have a row or not.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyRange {
    /// The first key within the range.
    pub low: Bytes,
    /// The first key after the range.
    pub high: Bytes,
}

impl KeyRange {
    fn of_key(key: &[u8]) -> Self {
        let high = successor(key);
        Self { low: high.slice(..key.len()), high }
    }

    /// Returns the part of a range that a page covers. "The first ten rows" must not depend on the
    /// whole table.
    fn of_page(range: Range<'_>, page: &Scan) -> Self {
        let copy = Bytes::copy_from_slice;
        // The last page also tells that no row follows, so it covers the whole range.
        let last_of_part = if page.done { None } else { page.pairs.last() };
        match last_of_part {
            None => Self { low: copy(range.low), high: copy(range.high) },
            Some((last, _)) if range.reverse => Self { low: copy(last), high: copy(range.high) },
            Some((last, _)) => Self { low: copy(range.low), high: successor(last) },
        }
    }

    /// Returns whether `low` is the only key of the range.
    pub fn is_one_key(&self) -> bool {
        self.high.split_last() == Some((&0, &self.low[..]))
    }
}

/// Returns the first key after this one.
fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// The keys that a query has read, as sorted ranges that do not touch each other.
#[derive(Debug, Clone, Default)]
pub struct ReadSet(Vec<KeyRange>);

impl ReadSet {
    fn of(mut ranges: Vec<KeyRange>) -> Self {
        ranges.sort_unstable();
        ranges.dedup_by(|next, earlier| {
            let touches = next.low <= earlier.high;
            if touches && next.high > earlier.high {
                earlier.high = next.high.clone();
            }
            touches
        });

        while ranges.len() > READ_RANGES_MAX {
            let joined = |pair: &[KeyRange]| KeyRange {
                low: pair[0].low.clone(),
                high: pair[pair.len() - 1].high.clone(),
            };
            ranges = ranges.chunks(2).map(joined).collect();
        }
        ranges.shrink_to_fit();
        Self(ranges)
    }

    /// Returns the ranges in ascending order, at most [`READ_RANGES_MAX`] of them.
    pub fn ranges(&self) -> &[KeyRange] {
        &self.0
    }

    /// Returns whether a write to this key may change the result of the query.
    pub fn contains(&self, key: &[u8]) -> bool {
        let at = self.0.partition_point(|range| range.high <= key);
        self.0.get(at).is_some_and(|range| range.low <= key)
    }
}

/// All that the result of a query depends on, besides its arguments and the module's code.
#[derive(Debug, Clone, Default)]
pub struct Reads {
    /// The keys that it has looked up or scanned, including those without a row.
    pub keys: ReadSet,
    /// True if the query could see who has called it. Otherwise all callers get the same result.
    pub has_caller: bool,
    /// True if the query has asked about users, roles or privileges, which are no keys.
    pub has_accounts: bool,
    /// True if the query has fetched its context, which has the time.
    pub has_clock: bool,
    /// The time at which the result may change without a write, in microseconds since 1970.
    /// `u64::MAX` says that the result does not depend on the time.
    pub valid_until_us: Option<u64>,
}

/// Collects the [`Reads`] of one run. It outlives the module's instance, so it also has the reads
/// of a query that has trapped.
#[derive(Debug, Default)]
pub struct ReadRecorder(Mutex<(Vec<KeyRange>, Reads)>);

impl ReadRecorder {
    fn note_range(&self, range: KeyRange) {
        let ranges = &mut self.0.lock().0;
        ranges.push(range);
        if ranges.len() >= 2 * READ_RANGES_MAX {
            *ranges = ReadSet::of(std::mem::take(ranges)).0;
        }
    }

    /// Records that the query could see its caller, so other callers cannot share the result.
    pub fn note_caller(&self) {
        self.0.lock().1.has_caller = !is_unrecorded("caller");
    }

    /// Records that the query has asked about users, roles or privileges.
    pub fn note_accounts(&self) {
        self.0.lock().1.has_accounts = !is_unrecorded("accounts");
    }

    /// Records that the query could read the clock.
    pub fn note_clock(&self) {
        self.0.lock().1.has_clock = true;
    }

    /// The earliest of several times counts.
    pub fn note_valid_until(&self, time_us: u64) {
        let until_us = &mut self.0.lock().1.valid_until_us;
        *until_us = Some(until_us.map_or(time_us, |earlier_us| earlier_us.min(time_us)));
    }

    /// Returns the reads so far, and forgets them.
    pub fn take(&self) -> Reads {
        let (ranges, reads) = std::mem::take(&mut *self.0.lock());
        Reads { keys: ReadSet::of(ranges), ..reads }
    }
}

/// A view that tells a recorder of each read.
pub struct RecordingView {
    /// The view that answers the reads.
    pub view: Arc<dyn View>,
    /// Gets the key of each lookup, and the range that each page of a scan covers.
    pub recorder: Arc<ReadRecorder>,
}

impl View for RecordingView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        if !is_unrecorded("key") {
            self.recorder.note_range(KeyRange::of_key(key));
        }
        self.view.get(key)
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError> {
        let page = self.view.scan(range, rows_max, bytes_max)?;
        if range.low < range.high && !is_unrecorded("range") {
            self.recorder.note_range(KeyRange::of_page(range, &page));
        }
        Ok(page)
    }

    fn recorder(&self) -> Option<Arc<ReadRecorder>> {
        Some(Arc::clone(&self.recorder))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Has rows with the keys 10, 20, .. 90.
    struct Tens;

    impl View for Tens {
        fn get(&self, _: &[u8]) -> Result<Option<Bytes>, ViewError> {
            Ok(None)
        }

        fn scan(&self, range: Range<'_>, rows_max: usize, _: usize) -> Result<Scan, ViewError> {
            let rows = (1..10).map(|tens| (Bytes::from(vec![tens * 10]), Bytes::new()));
            let mut pairs: Vec<_> =
                rows.filter(|(key, _)| (range.low..range.high).contains(&&key[..])).collect();
            if range.reverse {
                pairs.reverse();
            }
            let done = pairs.len() <= rows_max;
            pairs.truncate(rows_max);
            Ok(Scan { pairs, done })
        }
    }

    fn recorded(read: impl FnOnce(&dyn View)) -> ReadSet {
        let view = RecordingView { view: Arc::new(Tens), recorder: Arc::default() };
        read(&view);
        view.recorder.take().keys
    }

    #[test]
    fn an_unfinished_page_ends_at_its_last_row() {
        let keys = |reverse, rows_max| {
            let range = Range { low: &[5], high: &[95], reverse };
            let read = recorded(|view| drop(view.scan(range, rows_max, 0).unwrap()));
            (0..=u8::MAX).filter(|key| read.contains(&[*key])).collect::<Vec<_>>()
        };
        assert_eq!(keys(false, 2), Vec::from_iter(5..=20));
        assert_eq!(keys(true, 2), Vec::from_iter(80..95));
        assert_eq!(keys(false, 9), Vec::from_iter(5..95));
    }

    #[test]
    fn too_many_keys_are_joined_and_none_is_lost() {
        let keys = || (0..10_000_u32).map(|number| (number * 7 % 30_011).to_be_bytes());
        let read = recorded(|view| keys().for_each(|key| drop(view.get(&key).unwrap())));
        assert!(read.ranges().len() <= READ_RANGES_MAX);
        assert!(keys().all(|key| read.contains(&key)));
        assert!(!read.contains(&30_011_u32.to_be_bytes()));
    }
}
