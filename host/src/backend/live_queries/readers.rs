//! Finds the runs that have read a key, at a cost that is logarithmic in the other runs.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::intervals::IntervalTree;
use super::run::RunKey;
use crate::types::KeyRange;

/// An index from keys to the runs that have read them.
#[derive(Default)]
pub(super) struct ReaderIndex {
    single_keys: BTreeSet<(Bytes, RunKey)>,
    ranges: IntervalTree<Bytes, RunKey>,
}

impl ReaderIndex {
    pub fn insert(&mut self, run: RunKey, ranges: &[KeyRange]) {
        for range in ranges {
            if range.is_one_key() {
                self.single_keys.insert((range.low.clone(), run));
            } else {
                self.ranges.insert(range.low.clone()..range.high.clone(), run);
            }
        }
    }

    pub fn remove(&mut self, run: RunKey, ranges: &[KeyRange]) {
        for range in ranges {
            let was_known = if range.is_one_key() {
                self.single_keys.remove(&(range.low.clone(), run))
            } else {
                self.ranges.remove(range.low.clone(), run)
            };
            assert!(was_known, "a run is removed with the ranges with which it was inserted");
        }
    }

    /// Returns the runs that have read a key.
    pub fn readers(&self, key: &Bytes) -> Vec<RunKey> {
        let of_key =
            self.single_keys.range((key.clone(), RunKey::MIN)..=(key.clone(), RunKey::MAX));
        let mut runs: Vec<_> = of_key.map(|(_, run)| *run).collect();
        self.ranges.find(key, &mut runs);
        runs
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn random_key(random: &mut StdRng) -> Bytes {
        (0..random.random_range(0..4)).map(|_| [0, 1, 2, 255][random.random_range(0..4)]).collect()
    }

    #[test]
    fn the_index_finds_exactly_the_ranges_that_have_a_key() {
        let mut random = StdRng::seed_from_u64(1);
        let (mut index, mut all) = (ReaderIndex::default(), BTreeMap::<RunKey, KeyRange>::new());
        for _ in 0..5000 {
            let run = RunKey(random.random_range(0..60));
            let (low, high) = (random_key(&mut random), random_key(&mut random));
            if let Some(range) = all.remove(&run) {
                index.remove(run, &[range]);
            } else if low < high {
                let range = KeyRange { low, high };
                index.insert(run, std::slice::from_ref(&range));
                all.insert(run, range);
            }

            let key = random_key(&mut random);
            let having = all.iter().filter(|(_, range)| range.low <= key && key < range.high);
            let mut found = index.readers(&key);
            found.sort();
            assert_eq!(found, having.map(|(run, _)| *run).collect::<Vec<_>>(), "{key:?}");
        }
    }
}
