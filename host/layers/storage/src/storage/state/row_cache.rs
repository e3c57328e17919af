//! Rows of the state that were read or changed lately.
//!
//! Most statements read a few rows that the last ones have read too: the user, the database, the
//! table. Finding them here is much faster than in RocksDB, which searches several tables and
//! checks each row's checksum.
//!
//! A view shows the state as of one commit, so each row here has the number of the commit since
//! which it is valid. The rules below keep a view from getting a row of another commit:
//! - A commit changes the remembered rows first, then the database. Only then can a view have the
//!   commit's number.
//! - A view takes no row that is valid since a later commit.
//! - A view adds what it has read from the database only while no later commit has begun.
//!
//! The same rules hold for the small ranges that scans have read.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};

use super::compact_bytes::CompactBytes;
use super::known_ranges::{KnownRanges, Sample};
use crate::types::{Range, Scan, Writes};

/// The number of parts, each with a lock. So readers rarely wait for each other.
const PARTS: usize = 16;
/// Maximum size of the rows in one part, in bytes, unless [`RowCache::limit_to`] sets another. When
/// there are more, the oldest are forgotten.
const PART_BYTES_MAX: usize = 1 << 20;
/// Maximum size of one row. Few larger ones would take the place of very many others.
const ROW_BYTES_MAX: usize = PART_BYTES_MAX / 16;
/// Estimate of the bytes that a remembered row takes up beside its key and value.
const FIXED_BYTES: usize = 200;

/// The rows, and the numbers of the last commits.
#[derive(Default)]
pub(super) struct RowCache {
    parts: [Mutex<Part>; PARTS],
    ranges: Mutex<KnownRanges>,
    /// Allows one commit at a time.
    commit: Mutex<()>,
    /// The last commit that has begun.
    begun: AtomicU64,
    /// The last commit that the database has.
    ended: AtomicU64,
}

/// A commit in progress. Drop this only when the database has the commit.
pub(super) struct Committing<'a> {
    cache: &'a RowCache,
    _alone: MutexGuard<'a, ()>,
}

struct Part {
    rows: HashMap<CompactBytes, Row>,
    /// The keys in the order in which they were added.
    order: VecDeque<CompactBytes>,
    bytes: usize,
    bytes_max: usize,
}

impl Default for Part {
    fn default() -> Self {
        Self { rows: HashMap::new(), order: VecDeque::new(), bytes: 0, bytes_max: PART_BYTES_MAX }
    }
}

struct Row {
    /// `None` if the state does not have the key.
    value: Option<CompactBytes>,
    /// The row has had this value since this commit or an earlier one.
    since: u64,
}

impl Row {
    fn new(value: Option<&Bytes>, since: u64) -> Self {
        Self { value: value.map(CompactBytes::of), since }
    }

    fn bytes(&self, key: &[u8]) -> usize {
        FIXED_BYTES + key.len() + self.value.as_ref().map_or(0, |value| value.len())
    }
}

impl RowCache {
    /// Sets the maximum size of all rows, in bytes.
    pub fn limit_to(&self, bytes: usize) {
        for part in &self.parts {
            let mut part = part.lock();
            part.bytes_max = bytes / PARTS;
            part.forget_oldest();
        }
    }

    /// Returns the maximum size of all rows, in bytes.
    pub fn bytes_max(&self) -> usize {
        self.parts.iter().map(|part| part.lock().bytes_max).sum()
    }

    /// Returns the number of the last commit that the database has. Ask before taking a snapshot.
    pub fn last_commit(&self) -> u64 {
        self.ended.load(Ordering::Acquire)
    }

    /// Begins a commit with these changes. Waits for the end of another one.
    pub fn begin(&self, writes: &Writes) -> Committing<'_> {
        let committing = self.enter();
        let since = self.begun.load(Ordering::Relaxed);
        // Without a lock between two rows, the processor can fetch both from memory at once.
        let mut by_part: [Vec<_>; PARTS] = Default::default();
        writes.iter().for_each(|row| by_part[part_of(row.0)].push(row));
        for (part, rows) in self.parts.iter().zip(by_part).filter(|(_, rows)| !rows.is_empty()) {
            let mut part = part.lock();
            rows.into_iter().for_each(|(key, value)| part.change(key, value.as_ref(), since));
        }
        let mut ranges = self.ranges.lock();
        writes.iter().for_each(|(key, value)| ranges.change(key, value.is_none()));
        committing
    }

    /// Begins a commit that removes all keys with `low <= key < high`.
    pub fn begin_removal(&self, low: &[u8], high: &[u8]) -> Committing<'_> {
        let committing = self.enter();
        let since = self.begun.load(Ordering::Relaxed);
        self.parts.iter().for_each(|part| part.lock().remove(low, high, since));
        self.ranges.lock().forget_all_in(low, high);
        committing
    }

    fn enter(&self) -> Committing<'_> {
        let alone = self.commit.lock();
        // Before any change of a part: see `add`.
        self.begun.fetch_add(1, Ordering::SeqCst);
        Committing { cache: self, _alone: alone }
    }

    /// Returns the value that a key had after `commit`, if it is remembered.
    pub fn get(&self, key: &[u8], commit: u64) -> Option<Option<Bytes>> {
        if let Some(row) = self.part(key).rows.get(key).filter(|row| row.since <= commit) {
            return Some(row.value.as_ref().map(CompactBytes::to_bytes));
        }
        self.ranges.lock().get(key, commit)
    }

    /// Remembers the value that a key had after `commit`, unless a later commit has begun.
    pub fn add(&self, key: &[u8], value: Option<&Bytes>, commit: u64) {
        let row = Row::new(value, commit);
        if row.bytes(key) > ROW_BYTES_MAX {
            return;
        }
        let mut part = self.part(key);
        // A commit that begins after this check waits for this part before it changes the row.
        if self.begun.load(Ordering::SeqCst) == commit {
            part.add(CompactBytes::copy_of(key), row);
        }
    }

    /// Returns the result that a scan had after `commit`, if its rows are remembered.
    pub fn scan(
        &self,
        range: &Range<'_>,
        rows_max: usize,
        bytes_max: usize,
        commit: u64,
    ) -> Option<Scan> {
        self.ranges.lock().scan(range, rows_max, bytes_max, commit)
    }

    /// Returns whether a remembered range covers a key after `commit`.
    pub fn is_in_range(&self, key: &[u8], commit: u64) -> bool {
        self.ranges.lock().get(key, commit).is_some()
    }

    /// Remembers the rows that a scan has read after `commit`, unless a later commit has begun.
    pub fn add_scan(&self, range: &Range<'_>, sample: Sample, done: bool, commit: u64) {
        let mut ranges = self.ranges.lock();
        if sample.is_small() && self.begun.load(Ordering::SeqCst) == commit {
            ranges.add(range, sample, done, commit);
        }
    }

    fn part(&self, key: &[u8]) -> MutexGuard<'_, Part> {
        self.parts[part_of(key)].lock()
    }
}

/// Returns the part for a key, which the sum of its bytes chooses.
fn part_of(key: &[u8]) -> usize {
    usize::from(key.iter().copied().fold(0, u8::wrapping_add)) % PARTS
}

impl Drop for Committing<'_> {
    fn drop(&mut self) {
        self.cache.ended.store(self.cache.begun.load(Ordering::Relaxed), Ordering::Release);
    }
}

impl Part {
    fn add(&mut self, key: CompactBytes, row: Row) {
        self.bytes += row.bytes(&key);
        match self.rows.insert(key.clone(), row) {
            Some(replaced) => self.bytes -= replaced.bytes(&key),
            None => self.order.push_back(key),
        }
        self.forget_oldest();
    }

    /// Changes the value of a key, if it is remembered.
    fn change(&mut self, key: &[u8], value: Option<&Bytes>, since: u64) {
        let Some(row) = self.rows.get_mut(key) else { return };
        self.bytes -= row.bytes(key);
        *row = Row::new(value, since);
        if row.bytes(key) > ROW_BYTES_MAX {
            self.rows.remove(key);
            self.order.retain(|remembered| **remembered != *key);
            return;
        }
        self.bytes += row.bytes(key);
        self.forget_oldest();
    }

    fn remove(&mut self, low: &[u8], high: &[u8], since: u64) {
        for (key, row) in self.rows.iter_mut().filter(|(key, _)| (low..high).contains(&&key[..])) {
            self.bytes -= row.bytes(key);
            *row = Row { value: None, since };
            self.bytes += row.bytes(key);
        }
    }

    fn forget_oldest(&mut self) {
        while self.bytes > self.bytes_max
            && let Some(oldest) = self.order.pop_front()
        {
            self.bytes -= self.rows.remove(&oldest).map_or(0, |row| row.bytes(&oldest));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALUE: Bytes = Bytes::from_static(b"value");

    fn change(key: &'static [u8], value: Option<Bytes>) -> Writes {
        [(Bytes::from_static(key), value)].into()
    }

    #[test]
    fn a_view_gets_no_row_of_a_later_commit() {
        let cache = RowCache::default();
        cache.add(b"k", None, 0);
        let committing = cache.begin(&change(b"k", Some(VALUE)));
        assert_eq!((cache.last_commit(), cache.get(b"k", 0)), (0, None));
        drop(committing);
        assert_eq!((cache.last_commit(), cache.get(b"k", 0)), (1, None));
        assert_eq!(cache.get(b"k", 1), Some(Some(VALUE)));
    }

    #[test]
    fn what_an_old_view_reads_is_not_remembered() {
        let cache = RowCache::default();
        let committing = cache.begin(&change(b"k", Some(VALUE)));
        cache.add(b"k", None, 0);
        drop(committing);
        cache.add(b"k", None, 0);
        assert_eq!(cache.get(b"k", 1), None);
        cache.add(b"k", Some(&VALUE), 1);
        assert_eq!(cache.get(b"k", 1), Some(Some(VALUE)));
        drop(cache.begin_removal(b"l", b"m"));
        assert_eq!(cache.get(b"k", 2), Some(Some(VALUE)));
        drop(cache.begin_removal(b"k", b"l"));
        assert_eq!((cache.get(b"k", 2), cache.get(b"k", 3)), (None, Some(None)));
    }

    #[test]
    fn a_range_counts_as_empty_from_the_commit_of_its_scan_until_it_gets_a_row() {
        let (cache, range) = (RowCache::default(), Range { low: b"k", high: b"l", reverse: false });
        drop(cache.begin(&change(b"k", None)));
        cache.add_scan(&range, Sample::default(), true, 1);
        drop(cache.begin(&change(b"l", Some(VALUE))));
        let is_known = |commit| cache.scan(&range, 1, 1, commit).is_some();
        assert_eq!([0, 1, 2].map(is_known), [false, true, true]);
        let committing = cache.begin(&change(b"k", Some(VALUE)));
        cache.add_scan(&range, Sample::default(), true, 2);
        drop(committing);
        cache.add_scan(&range, Sample::default(), true, 2);
        assert!(!is_known(3));
    }

    #[test]
    fn a_range_is_forgotten_with_a_removal_and_a_long_one_is_not_remembered() {
        let (cache, range) = (RowCache::default(), Range { low: b"k", high: b"m", reverse: false });
        let is_known_with = |value: Bytes, commit| {
            let mut sample = Sample::default();
            sample.push(&(Bytes::from_static(b"l"), value));
            cache.add_scan(&range, sample, true, commit);
            cache.scan(&range, 9, usize::MAX, commit).is_some()
        };
        assert!(is_known_with(VALUE, 0));
        drop(cache.begin_removal(b"l", b"z"));
        assert_eq!(cache.scan(&range, 9, usize::MAX, 1), None);
        assert!(!is_known_with(vec![0; ROW_BYTES_MAX].into(), 1));
    }

    #[test]
    fn a_larger_cache_keeps_a_hundred_thousand_small_rows_and_an_empty_one_none() {
        let kept = |cache: &RowCache| {
            let keys = || (0..100_000_u32).map(u32::to_be_bytes);
            keys().for_each(|key| cache.add(&key, Some(&VALUE), 0));
            keys().filter(|key| cache.get(key, 0).is_some()).count()
        };
        let cache = RowCache::default();
        assert!(kept(&cache) < 90_000);
        cache.limit_to(32 << 20);
        assert_eq!(kept(&cache), 100_000);
        cache.limit_to(0);
        assert_eq!(kept(&cache), 0);
    }

    #[test]
    fn the_oldest_rows_are_forgotten_when_there_are_too_many() {
        const ROWS: usize = 1000;
        let (cache, value) = (RowCache::default(), Bytes::from(vec![0; ROW_BYTES_MAX / 2]));
        let key = |number: usize| number.to_be_bytes();
        for number in (0..ROWS).flat_map(|number| [number, number]) {
            cache.add(&key(number), Some(&value), 0);
        }
        assert_eq!(cache.get(&key(0), 0), None);
        assert!(cache.get(&key(ROWS - 1), 0).is_some());
        cache.add(b"large", Some(&vec![0; ROW_BYTES_MAX].into()), 0);
        assert_eq!(cache.get(b"large", 0), None);

        let larger = vec![0; ROW_BYTES_MAX].into();
        let grown = Bytes::copy_from_slice(&key(ROWS - 1));
        drop(cache.begin(&[(grown, Some(larger))].into()));
        assert_eq!(cache.get(&key(ROWS - 1), 1), None);
        for part in &cache.parts {
            let part = part.lock();
            let bytes: usize = part.rows.iter().map(|(key, row)| row.bytes(key)).sum();
            assert!(part.bytes == bytes && bytes <= PART_BYTES_MAX);
            assert_eq!(part.rows.len(), part.order.len());
        }
    }
}
