//! Small ranges of keys that scans have read, with all their rows.
//!
//! Modules often scan to learn that something is absent, or to read a few rows that rarely change:
//! rules, grants, the owner of a folder. No Bloom filter helps with a scan, so RocksDB searches
//! each write buffer and many table files. [`row_cache`](super::row_cache) has the rules by which
//! views share these ranges.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;

use super::portion;
use crate::types::{Pairs, Range, Scan, ViewError};

/// Maximum size of the ranges, in bytes. When there are more, all are forgotten.
const BYTES_MAX: usize = 4 << 20;
/// Maximum size of the rows of one range, in bytes. The pages of long scans are not remembered.
const RANGE_BYTES_MAX: usize = 16 << 10;
/// Maximum number of rows that a scan reads ahead. Together they cost about as much as one search.
const READ_AHEAD_ROWS_MAX: usize = 32;
/// Estimate of the bytes that a range or a row takes up beside its keys and its value.
const FIXED_BYTES: usize = 120;

/// Disjoint ranges, by their first keys.
#[derive(Default)]
pub(super) struct KnownRanges {
    ranges: BTreeMap<Vec<u8>, Known>,
    bytes: usize,
}

struct Known {
    /// The exclusive end.
    high: Vec<u8>,
    /// All rows of the range, in ascending order.
    rows: Pairs,
    /// The range has had these rows since this commit or an earlier one.
    since: u64,
    bytes: usize,
}

/// The rows that one scan has taken from the database, as long as they are few.
#[derive(Default)]
pub(super) struct Sample {
    rows: Pairs,
    bytes: usize,
}

impl Sample {
    /// Notes the next row of the scan.
    pub fn push(&mut self, row: &(Bytes, Bytes)) {
        self.bytes += bytes_of(row);
        if self.is_small() {
            self.rows.push(row.clone());
        }
    }

    pub fn is_small(&self) -> bool {
        self.bytes <= RANGE_BYTES_MAX
    }

    /// Notes some rows after those of the scan. Returns whether they were the last of its range.
    pub fn read_ahead(
        &mut self,
        mut rest: impl Iterator<Item = Result<(Bytes, Bytes), ViewError>>,
    ) -> Result<bool, ViewError> {
        for _ in 0..READ_AHEAD_ROWS_MAX {
            let Some(row) = rest.next().transpose()? else { return Ok(true) };
            if self.bytes + bytes_of(&row) > RANGE_BYTES_MAX {
                break;
            }
            self.push(&row);
        }
        Ok(false)
    }
}

fn bytes_of((key, value): &(Bytes, Bytes)) -> usize {
    FIXED_BYTES + key.len() + value.len()
}

impl KnownRanges {
    /// Returns the value that a key had after `commit`, if a known range covers the key.
    pub fn get(&self, key: &[u8], commit: u64) -> Option<Option<Bytes>> {
        let (_, known) = self.ranges.range::<[u8], _>((Unbounded, Included(key))).next_back()?;
        if known.since > commit || key >= &known.high[..] {
            return None;
        }
        let position = known.rows.binary_search_by(|row| row.0[..].cmp(key));
        Some(position.ok().map(|at| known.rows[at].1.clone()))
    }

    /// Returns the result that a scan had after `commit`, if the known rows suffice for it.
    pub fn scan(
        &self,
        &Range { low, high, reverse }: &Range<'_>,
        rows_max: usize,
        bytes_max: usize,
        commit: u64,
    ) -> Option<Scan> {
        let start = if reverse { Excluded(high) } else { Included(low) };
        let (begin, known) = self.ranges.range::<[u8], _>((Unbounded, start)).next_back()?;
        let (has_low, has_high) = (&begin[..] <= low, high <= &known.high[..]);
        if known.since > commit || reverse && !has_high {
            return None;
        }
        let position = |end: &[u8]| known.rows.partition_point(|(key, _)| &key[..] < end);
        let rows = known.rows[position(low)..position(high)].iter().cloned().map(Ok);
        let scan = match reverse {
            true => portion(rows.rev(), rows_max, bytes_max),
            false => portion(rows, rows_max, bytes_max),
        };
        // A scan that stops at one of its limits needs no row beyond the known ones.
        scan.ok().filter(|scan| !scan.done || has_low && has_high)
    }

    /// Remembers the part of a range that a scan has passed, instead of the ranges that overlap
    /// with that part. A scan that is not `done` has passed only the keys up to its last row.
    pub fn add(&mut self, range: &Range<'_>, sample: Sample, done: bool, since: u64) {
        assert!(sample.is_small(), "the sample has each row of the scan");
        let Sample { mut rows, bytes } = sample;
        let (mut low, mut high) = (range.low.to_vec(), range.high.to_vec());
        if !done {
            let (last, _) = rows.last().expect("a scan stops at a row that it has read");
            if range.reverse { low = last.to_vec() } else { high = [last, &[0][..]].concat() }
        }
        if range.reverse {
            rows.reverse();
        }
        self.forget_all_in(&low, &high);
        if self.bytes > BYTES_MAX {
            *self = Self::default();
        }
        let bytes = bytes + FIXED_BYTES + low.len() + high.len();
        self.bytes += bytes;
        self.ranges.insert(low, Known { high, rows, since, bytes });
    }

    /// Forgets the range around a key, unless the change deletes a row that is not there.
    pub fn change(&mut self, key: &[u8], is_deletion: bool) {
        let last = self.ranges.range::<[u8], _>((Unbounded, Included(key))).next_back();
        if let Some((begin, known)) = last
            && key < &known.high[..]
            && (!is_deletion || known.rows.binary_search_by(|row| row.0[..].cmp(key)).is_ok())
        {
            self.forget(&begin.clone());
        }
    }

    /// Forgets the ranges that overlap with `low..high`.
    pub fn forget_all_in(&mut self, low: &[u8], high: &[u8]) {
        while let Some((begin, known)) =
            self.ranges.range::<[u8], _>((Unbounded, Excluded(high))).next_back()
            && low < &known.high[..]
        {
            self.forget(&begin.clone());
        }
    }

    fn forget(&mut self, low: &[u8]) {
        self.bytes -= self.ranges.remove(low).map_or(0, |known| known.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys are the numbers below this one.
    const KEYS: u8 = 4;

    #[derive(Debug, Clone, Copy)]
    struct Asked {
        low: [u8; 1],
        high: [u8; 1],
        reverse: bool,
        rows_max: usize,
    }

    impl Asked {
        fn all() -> impl Iterator<Item = Self> {
            let ends = (0..KEYS).flat_map(|low| (low + 1..=KEYS).map(move |high| ([low], [high])));
            let ways = [(false, 1), (true, 1), (false, 9), (true, 9)];
            ends.flat_map(move |(low, high)| {
                ways.map(|(reverse, rows_max)| Self { low, high, reverse, rows_max })
            })
        }

        fn range(&self) -> Range<'_> {
            Range { low: &self.low, high: &self.high, reverse: self.reverse }
        }

        /// Scans a database that has the keys whose bits are set in `state`.
        fn in_database(&self, state: u8) -> (Scan, Sample) {
            let mut keys: Vec<_> = (self.low[0]..self.high[0]).collect();
            keys.retain(|key| state >> key & 1 == 1);
            if self.reverse {
                keys.reverse();
            }
            let mut sample = Sample::default();
            let rows = keys.into_iter().map(|key| (vec![key].into(), Bytes::new()));
            let rows = rows.inspect(|row| sample.push(row)).map(Ok);
            (portion(rows, self.rows_max, usize::MAX).expect("no row fails"), sample)
        }

        fn remember(&self, state: u8, known: &mut KnownRanges) {
            let (scan, sample) = self.in_database(state);
            known.add(&self.range(), sample, scan.done, 0);
        }

        fn in_memory(&self, known: &KnownRanges) -> Option<Scan> {
            known.scan(&self.range(), self.rows_max, usize::MAX, 0)
        }
    }

    #[track_caller]
    fn assert_agrees(known: &KnownRanges, state: u8) {
        for asked in Asked::all() {
            let Some(found) = asked.in_memory(known) else { continue };
            assert_eq!(found, asked.in_database(state).0, "{asked:?} in {state:b}");
        }
        for key in 0..KEYS {
            let Some(found) = known.get(&[key], 0) else { continue };
            assert_eq!(found.is_some(), state >> key & 1 == 1, "{key} in {state:b}");
        }
        assert_eq!(known.bytes, known.ranges.values().map(|one| one.bytes).sum::<usize>());
    }

    #[test]
    fn a_repeated_scan_needs_no_database_and_overlapping_ones_leave_no_wrong_answer() {
        for (state, first) in (0..1 << KEYS).flat_map(|it| Asked::all().map(move |one| (it, one))) {
            for second in Asked::all() {
                let mut known = KnownRanges::default();
                first.remember(state, &mut known);
                second.remember(state, &mut known);
                assert!(second.in_memory(&known).is_some(), "{second:?} in {state:b}");
                assert_agrees(&known, state);
            }
        }
    }

    #[test]
    fn no_scan_misses_a_new_row_or_finds_a_deleted_one() {
        for (state, asked) in (0..1 << KEYS).flat_map(|it| Asked::all().map(move |one| (it, one))) {
            for (key, is_deletion) in (0..KEYS).flat_map(|key| [(key, false), (key, true)]) {
                let mut known = KnownRanges::default();
                asked.remember(state, &mut known);
                known.change(&[key], is_deletion);
                let state = if is_deletion { state & !(1 << key) } else { state | 1 << key };
                assert_agrees(&known, state);
            }
        }
    }

    #[test]
    fn too_many_ranges_are_forgotten() {
        let mut known = KnownRanges::default();
        for first in 0..5 {
            let range = Range { low: &[first], high: &vec![first; BYTES_MAX / 4], reverse: false };
            known.add(&range, Sample::default(), true, 0);
        }
        assert_eq!(known.ranges.len(), 1);
    }

    #[test]
    fn a_sample_reads_ahead_to_the_end_of_its_range_or_to_its_limits() {
        let read = |count: usize, bytes: usize| {
            let row = |key: usize| Ok((vec![key as u8].into(), vec![0; bytes].into()));
            let mut sample = Sample::default();
            let is_done = sample.read_ahead((0..count).map(row)).expect("no row fails");
            (sample.rows.len(), is_done, sample.is_small())
        };
        assert_eq!(read(3, 1), (3, true, true));
        assert_eq!(read(99, 1), (READ_AHEAD_ROWS_MAX, false, true));
        assert_eq!(read(3, RANGE_BYTES_MAX / 2), (1, false, true));
    }
}
