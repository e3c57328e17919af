//! Ranges of keys in which scans have found no row.
//!
//! Modules often scan to learn that something is absent: a rule, a grant, the owner of a folder. No
//! Bloom filter helps with that, so RocksDB searches each write buffer and many table files.
//! [`row_cache`](super::row_cache) has the rules by which views share these ranges.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

/// Maximum size of the ranges, in bytes. When there are more, all are forgotten.
const BYTES_MAX: usize = 2 << 20;
/// Estimate of the bytes that a range takes up beside its two keys.
const FIXED_BYTES: usize = 120;

/// Disjoint ranges without rows.
#[derive(Default)]
pub(super) struct EmptyRanges {
    /// By first key: the exclusive end, and the commit since which the range is empty.
    ranges: BTreeMap<Vec<u8>, (Vec<u8>, u64)>,
    bytes: usize,
}

impl EmptyRanges {
    /// Returns whether it is known that `low..high` had no row after `commit`.
    pub fn covers(&self, low: &[u8], high: &[u8], commit: u64) -> bool {
        let last = self.ranges.range::<[u8], _>((Unbounded, Included(low))).next_back();
        last.is_some_and(|(_, (end, since))| high <= &end[..] && *since <= commit)
    }

    /// Remembers a range instead of those that overlap with it.
    pub fn add(&mut self, low: &[u8], high: &[u8], since: u64) {
        while let Some((begin, (end, _))) =
            self.ranges.range::<[u8], _>((Unbounded, Excluded(high))).next_back()
            && low < &end[..]
        {
            self.forget(&begin.clone());
        }
        if self.bytes > BYTES_MAX {
            *self = Self::default();
        }
        self.bytes += FIXED_BYTES + low.len() + high.len();
        self.ranges.insert(low.to_vec(), (high.to_vec(), since));
    }

    /// Forgets the range around a key that gets a row.
    pub fn fill(&mut self, key: &[u8]) {
        let last = self.ranges.range::<[u8], _>((Unbounded, Included(key))).next_back();
        if let Some((begin, _)) = last.filter(|(_, (end, _))| key < &end[..]) {
            self.forget(&begin.clone());
        }
    }

    fn forget(&mut self, low: &[u8]) {
        if let Some((high, _)) = self.ranges.remove(low) {
            self.bytes -= FIXED_BYTES + low.len() + high.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_range_covers_a_row_however_the_ranges_overlap() {
        let all = || (0..5).flat_map(|low| (low + 1..6).map(move |high| (low, high)));
        for (first, second) in all().flat_map(|first| all().map(move |second| (first, second))) {
            for key in 0..6 {
                let mut empty = EmptyRanges::default();
                empty.add(&[first.0], &[first.1], 0);
                empty.add(&[second.0], &[second.1], 0);
                empty.fill(&[key]);
                let is_hit = (second.0..second.1).contains(&key);
                assert_eq!(empty.covers(&[second.0], &[second.1], 0), !is_hit);
                for (low, high) in all().filter(|(low, high)| (*low..*high).contains(&key)) {
                    assert!(!empty.covers(&[low], &[high], 0), "{first:?} {second:?} {key}");
                }
                assert_eq!(empty.bytes, empty.ranges.len() * (FIXED_BYTES + 2));
            }
        }
    }

    #[test]
    fn too_many_ranges_are_forgotten() {
        let mut empty = EmptyRanges::default();
        (0..5).for_each(|first| empty.add(&[first], &vec![first; BYTES_MAX / 4], 0));
        assert_eq!(empty.ranges.len(), 1);
    }
}
