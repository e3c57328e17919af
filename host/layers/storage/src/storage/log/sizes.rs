//! Estimates the total size of the log entries in a range, without reading them.
//!
//! For every few megabytes of entries, memory holds one mark: an index, and the number of bytes
//! before that entry. Sizes between two marks are interpolated linearly. Of the entries that
//! existed when the log was opened, only the total size is known. The estimates are good enough to
//! decide how many entries to keep when the log is purged.

use std::collections::VecDeque;

/// Initial distance between two marks in bytes.
const MARK_BYTES: u64 = 4 << 20;
/// Maximum number of marks. Above this number, every other mark is removed and the distance is
/// doubled.
const MARKS_MAX: usize = 1024;

/// Estimated sizes of the log's entries.
#[derive(Debug)]
pub(super) struct Sizes {
    /// Never empty. Sorted by index, and so also by bytes.
    marks: VecDeque<Mark>,
    /// Index of the next entry, and the number of bytes before it.
    end: Mark,
    mark_bytes: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Mark {
    index: u64,
    bytes: u64,
}

impl Sizes {
    /// Creates the estimate for the entries `first..next`, which have about `bytes` in total.
    pub fn new(first: u64, next: u64, bytes: u64) -> Self {
        let marks = VecDeque::from([Mark { index: first.min(next), bytes: 0 }]);
        Self { marks, end: Mark { index: next, bytes }, mark_bytes: MARK_BYTES }
    }

    /// Adds the size of a new entry.
    pub fn push(&mut self, index: u64, bytes: u64) {
        let last = self.marks.back().map_or(0, |mark| mark.bytes);
        if self.end.bytes - last >= self.mark_bytes {
            self.marks.push_back(Mark { index, bytes: self.end.bytes });
        }
        if self.marks.len() > MARKS_MAX {
            let mut number = 0;
            self.marks.retain(|_| {
                number += 1;
                number % 2 == 1
            });
            self.mark_bytes *= 2;
        }
        self.end = Mark { index: index + 1, bytes: self.end.bytes + bytes };
    }

    /// Removes the entries from `next` on.
    pub fn truncate(&mut self, next: u64) {
        if next < self.end.index {
            self.end = Mark { index: next, bytes: self.before(next) };
        }
        while self.marks.len() > 1 && self.marks.back().is_some_and(|mark| mark.index >= next) {
            self.marks.pop_back();
        }
        // A new mark separates the old entries from those that follow, which may be larger or
        // smaller.
        self.marks.push_back(self.end);
    }

    /// Removes the entries before `first`.
    pub fn purge(&mut self, first: u64) {
        if first >= self.end.index {
            self.end.index = first;
            self.marks = VecDeque::from([Mark { index: first, bytes: self.end.bytes }]);
            return;
        }
        let front = Mark { index: first, bytes: self.before(first) };
        while self.marks.front().is_some_and(|mark| mark.index <= first) {
            self.marks.pop_front();
        }
        self.marks.push_front(front);
    }

    /// Estimates how many bytes the entries from `index` on have.
    pub fn since(&self, index: u64) -> u64 {
        self.end.bytes - self.before(index)
    }

    /// Returns the lowest index from which on the entries have at most about `bytes` in total.
    pub fn start_of_tail(&self, bytes: u64) -> u64 {
        let beyond = self.end.bytes.saturating_sub(bytes);
        let at = self.marks.partition_point(|mark| mark.bytes < beyond);
        let to = self.marks.get(at).copied().unwrap_or(self.end);
        let Some(from) = at.checked_sub(1).map(|at| self.marks[at]) else { return to.index };
        from.index + share(beyond - from.bytes, to.bytes - from.bytes, to.index - from.index, true)
    }

    fn before(&self, index: u64) -> u64 {
        let at = self.marks.partition_point(|mark| mark.index <= index);
        let Some(from) = at.checked_sub(1).map(|at| self.marks[at]) else {
            return self.marks.front().map_or(0, |mark| mark.bytes);
        };
        let to = self.marks.get(at).copied().unwrap_or(self.end);
        let within = (index - from.index).min(to.index.saturating_sub(from.index));
        from.bytes
            + share(within, to.index.saturating_sub(from.index), to.bytes - from.bytes, false)
    }
}

/// Returns `of * part / whole`, rounded up or down.
fn share(part: u64, whole: u64, of: u64, up: bool) -> u64 {
    if whole == 0 {
        return 0;
    }
    let product = u128::from(part) * u128::from(of);
    let share = if up { product.div_ceil(whole.into()) } else { product / u128::from(whole) };
    u64::try_from(share).unwrap_or(of)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the sizes of the entries 1 to `count`, of 1 KiB each.
    fn of(count: u64) -> Sizes {
        let mut sizes = Sizes::new(1, 1, 0);
        (1..=count).for_each(|index| sizes.push(index, 1024));
        sizes
    }

    #[test]
    fn sizes_follow_entries_that_come_and_go() {
        let mut sizes = of(100_000);
        assert_eq!((sizes.since(1), sizes.since(100_000)), (100_000 << 10, 1 << 10));
        assert_eq!((sizes.since(100_001), sizes.since(u64::MAX)), (0, 0));
        assert_eq!(sizes.start_of_tail(10_000 << 10), 90_001);
        assert_eq!((sizes.start_of_tail(u64::MAX), sizes.start_of_tail(0)), (1, 100_001));
        sizes.purge(50_001);
        assert_eq!((sizes.since(1), sizes.since(50_001)), (50_000 << 10, 50_000 << 10));
        assert_eq!(sizes.start_of_tail(u64::MAX), 50_001);
        sizes.truncate(60_001);
        assert_eq!(sizes.since(1), 10_000 << 10);
        (60_001..=70_000).for_each(|index| sizes.push(index, 2048));
        assert_eq!(sizes.since(60_001), 20_000 << 10);
        assert_eq!(sizes.start_of_tail(2_000 << 10), 69_001);
        sizes.purge(90_000);
        assert_eq!((sizes.since(1), sizes.start_of_tail(1)), (0, 90_000));
        sizes.push(90_000, 5);
        assert_eq!(sizes.since(90_000), 5);
        sizes.truncate(90_000);
        assert_eq!(sizes.since(0), 0);
    }

    #[test]
    fn what_was_there_at_open_counts_evenly() {
        let mut sizes = Sizes::new(101, 201, 1000);
        assert_eq!((sizes.since(101), sizes.since(151), sizes.since(201)), (1000, 500, 0));
        sizes.push(201, 10);
        assert_eq!((sizes.since(101), sizes.since(151)), (1010, 510));
        assert_eq!(Sizes::new(0, 0, 0).since(0), 0);
    }

    #[test]
    fn marks_are_bounded() {
        let mut sizes = Sizes::new(1, 1, 0);
        (1..=20_000).for_each(|index| sizes.push(index, 1 << 20));
        assert!(sizes.marks.len() <= MARKS_MAX, "{}", sizes.marks.len());
        let half = sizes.since(10_001);
        assert_eq!(half, 10_000 << 20);
    }
}
