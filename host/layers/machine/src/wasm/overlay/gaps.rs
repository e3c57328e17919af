//! Ranges of keys that have no rows.
//!
//! A deleted row stays in the layers of an overlay, and in the files of the database until they are
//! compacted. A scan has to pass it. A module that takes the first row of a queue again and again
//! would pass more deleted rows each time. So scans remember where they found no rows, and later
//! scans skip these ranges. This changes the speed of a scan and never its result.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use super::successor;

/// Maximum number of ranges in memory. When there are more, all are forgotten. Scans find them
/// again.
const GAPS_MAX: usize = 4096;

/// Disjoint ranges of keys without rows.
#[derive(Debug, Default)]
pub struct Gaps {
    /// The exclusive end of each range by its first key.
    ends: BTreeMap<Bytes, Bytes>,
}

impl Gaps {
    /// Returns the first key and the exclusive end of the range without rows that contains `key`.
    pub fn around(&self, key: &[u8]) -> Option<(&Bytes, &Bytes)> {
        let until_key = (Bound::Unbounded, Bound::Included(key));
        let last = self.ends.range::<[u8], _>(until_key).next_back();
        last.filter(|(_, end)| key < &end[..])
    }

    /// Shortens the range from `low` to `high` on the side where a scan begins, if it is known that
    /// there are no rows on that side.
    pub fn skip(&self, low: &mut Bytes, high: &mut Bytes, reverse: bool) {
        if !reverse {
            if let Some((_, end)) = self.around(low) {
                *low = end.clone();
            }
            return;
        }
        let below_high = (Bound::Unbounded, Bound::Excluded(&high[..]));
        let last = self.ends.range::<[u8], _>(below_high).next_back();
        if let Some((begin, _)) = last.filter(|(_, end)| end[..] >= high[..]) {
            *high = begin.clone();
        }
    }

    /// Remembers that there are no rows from `low` to `high`.
    pub fn add(&mut self, mut low: Bytes, mut high: Bytes) {
        if low >= high || self.around(&low).is_some_and(|(_, end)| *end >= high) {
            return;
        }
        // Unites the range with all ranges that overlap or touch it.
        loop {
            let until_high = (Bound::Unbounded, Bound::Included(&high[..]));
            let last = self.ends.range::<[u8], _>(until_high).next_back();
            let Some((begin, end)) = last.filter(|(_, end)| **end >= low) else { break };
            let (begin, end) = (begin.clone(), end.clone());
            self.ends.remove(&begin);
            low = low.min(begin);
            high = high.max(end);
        }
        self.insert(low, high);
    }

    /// Remembers that `key` may have a row.
    pub fn fill(&mut self, key: &Bytes) {
        let Some((begin, end)) = self.around(key) else { return };
        let (begin, end, next) = (begin.clone(), end.clone(), successor(key));
        self.ends.remove(&begin);
        if begin < *key {
            self.insert(begin, key.clone());
        }
        if next < end {
            self.insert(next, end);
        }
    }

    fn insert(&mut self, low: Bytes, high: Bytes) {
        if self.ends.len() >= GAPS_MAX {
            self.ends.clear();
        }
        self.ends.insert(low, high);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn gaps(ranges: &[(&'static str, &'static str)]) -> Gaps {
        let mut gaps = Gaps::default();
        ranges.iter().for_each(|(low, high)| gaps.add(text(low), text(high)));
        gaps
    }

    fn text(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    fn ranges(gaps: &Gaps) -> Vec<(&str, &str)> {
        let text = |key| std::str::from_utf8(key).unwrap();
        gaps.ends.iter().map(|(low, high)| (text(low), text(high))).collect()
    }

    #[test]
    fn ranges_that_touch_or_overlap_become_one() {
        let gaps = gaps(&[("b", "c"), ("e", "f"), ("h", "i"), ("c", "e"), ("a", "b1"), ("x", "x")]);
        assert_eq!(ranges(&gaps), [("a", "f"), ("h", "i")]);
    }

    #[test]
    fn a_range_is_divided_at_a_key_that_is_written() {
        let mut gaps = gaps(&[("a", "d")]);
        for key in ["b", "a", "x"] {
            gaps.fill(&text(key));
        }
        assert_eq!(ranges(&gaps), [("a\0", "b"), ("b\0", "d")]);
        assert!(gaps.around(b"b").is_none() && gaps.around(b"d").is_none());
        assert!(gaps.around(b"c").is_some());
    }

    #[test]
    fn a_scan_begins_behind_a_range_on_its_own_side() {
        let gaps = gaps(&[("b", "d"), ("f", "h")]);
        let skipped = |low, high, reverse| {
            let (mut low, mut high) = (text(low), text(high));
            gaps.skip(&mut low, &mut high, reverse);
            (low, high)
        };
        assert_eq!(skipped("b", "g", false), (text("d"), text("g")));
        assert_eq!(skipped("b", "g", true), (text("b"), text("f")));
        assert_eq!(skipped("a", "h", false), (text("a"), text("h")));
        assert_eq!(skipped("a", "h1", true), (text("a"), text("h1")));
        assert_eq!(skipped("a", "h", true), (text("a"), text("f")));
    }

    #[test]
    fn too_many_ranges_are_forgotten() {
        let mut gaps = Gaps::default();
        for number in 0..=GAPS_MAX {
            gaps.add(format!("{number:05}a").into(), format!("{number:05}b").into());
        }
        assert_eq!(gaps.ends.len(), 1);
    }
}
