//! A store that keeps its writes in memory and discards them.
//!
//! `evaluate` runs a command on a draft before it proposes it. So a statement that would fail is
//! refused before it is logged, and a statement that changes nothing is answered at once. The rules
//! exist only in `apply`, so evaluation cannot disagree with it.

use std::collections::BTreeMap;

use quorate_guest::{Deletion, Job, Page, ReadStore, WriteStore, store};

/// New values by their keys. `None` deletes a row.
pub type Writes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// A read-only store with additional writes in memory.
pub struct Draft<'a> {
    base: &'a dyn ReadStore,
    /// Ranges that were removed from `base`. Later writes to them are in `writes`.
    gone: Vec<(Vec<u8>, Vec<u8>)>,
    writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    event_bytes: usize,
    notices: usize,
}

impl<'a> Draft<'a> {
    /// Creates a draft without changes.
    pub fn new(base: &'a dyn ReadStore) -> Self {
        Self { base, gone: Vec::new(), writes: BTreeMap::new(), event_bytes: 0, notices: 0 }
    }

    /// Returns whether no key was written or removed. Events and jobs do not count.
    pub fn is_unchanged(&self) -> bool {
        self.gone.is_empty() && self.writes.is_empty()
    }

    /// Returns the size in bytes of the largest value, or of all events if they are larger. The
    /// host rejects a command for which one of them exceeds 1 MiB.
    pub fn largest(&self) -> usize {
        let values = self.writes.values().flatten().map(Vec::len);
        values.max().unwrap_or(0).max(self.event_bytes)
    }

    /// Returns the number of events and changed jobs, and the size of the events in bytes.
    pub fn notices(&self) -> (usize, usize) {
        (self.notices, self.event_bytes)
    }

    /// Returns the size of each written value; 0 for a removed one.
    pub fn sizes(&self) -> impl Iterator<Item = usize> {
        self.writes.values().map(|value| value.as_ref().map_or(0, Vec::len))
    }

    /// Returns the new values by key; `None` for a removed one.
    pub fn into_writes(mut self) -> Writes {
        for (key, _) in self.gone.iter().flat_map(|(low, high)| store::range(self.base, low, high))
        {
            self.writes.entry(key).or_default();
        }
        self.writes
    }

    fn is_gone(&self, key: &[u8]) -> bool {
        self.gone.iter().any(|(low, high)| low.as_slice() <= key && key < high.as_slice())
    }
}

impl ReadStore for Draft<'_> {
    #[cfg(not(target_family = "wasm"))]
    fn native_clock(&self) -> (Option<u64>, Option<quorate_guest::clock::Reset>) {
        self.base.native_clock()
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_judge(
        &self,
        rule: &str,
        change: &str,
        settings: &[(String, String)],
    ) -> quorate_guest::rules::Verdict {
        self.base.native_judge(rule, change, settings)
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_round(&self) -> &quorate_guest::testing::Round<'_> {
        self.base.native_round()
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        match self.writes.get(key) {
            Some(written) => written.clone(),
            None if self.is_gone(key) => None,
            None => self.base.get(key),
        }
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        let is_changed = |key: &Vec<u8>| self.writes.contains_key(key) || self.is_gone(key);
        match keys.iter().any(is_changed) {
            true => keys.iter().map(|key| self.get(key)).collect(),
            false => self.base.get_many(keys),
        }
    }

    /// Returns a page of the base, merged with the writes. It may have more than `max_rows` rows.
    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.base.scan(low, high, reverse, max_rows);
        let (low, high) = match (&page.next, reverse) {
            (None, _) => (low, high),
            (Some(next), false) => (low, next.as_slice()),
            (Some(next), true) => (next.as_slice(), high),
        };
        let kept = page.pairs.into_iter().filter(|(key, _)| !self.is_gone(key));
        let mut merged: BTreeMap<_, _> = kept.map(|(key, value)| (key, Some(value))).collect();
        if low < high {
            let writes = self.writes.range(low.to_vec()..high.to_vec());
            merged.extend(writes.map(|(key, value)| (key.clone(), value.clone())));
        }
        let pairs = merged.into_iter().filter_map(|(key, value)| value.map(|value| (key, value)));
        let mut pairs: Vec<_> = pairs.collect();
        if reverse {
            pairs.reverse();
        }
        Page { pairs, next: page.next }
    }
}

impl WriteStore for Draft<'_> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.writes.insert(key.to_vec(), Some(value.to_vec()));
    }

    fn delete(&mut self, key: &[u8]) {
        self.writes.insert(key.to_vec(), None);
    }

    /// Removes the whole range, regardless of `rows_max`, and does not count the keys. No decision
    /// before a command is logged depends on their number.
    fn delete_some(&mut self, low: &[u8], high: &[u8], _rows_max: u32) -> Deletion {
        self.writes.retain(|key, _| key.as_slice() < low || high <= key.as_slice());
        self.gone.push((low.to_vec(), high.to_vec()));
        Deletion::default()
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.event_bytes += topic.len() + key.len() + body.len();
        self.notices += 1;
    }

    fn put_job(&mut self, _job: &Job) {
        self.notices += 1;
    }

    fn delete_job(&mut self, _key: &[u8]) {
        self.notices += 1;
    }
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;

    #[test]
    fn a_draft_reads_as_if_it_had_been_written() {
        let mut base = MemoryStore::default();
        for key in 0..100u8 {
            base.put(&[key], b"old");
        }
        let mut written = base.clone();
        let mut draft = Draft::new(&base);
        assert!(draft.is_unchanged());
        fn write(store: &mut dyn WriteStore) {
            store.put(&[5, 5], b"new");
            store.delete(&[7]);
            store.put(&[30], b"lost");
            store.delete_range(&[20], &[60]);
            store.put(&[40], b"new");
        }
        write(&mut written);
        write(&mut draft);
        assert!(!draft.is_unchanged());
        for key in 0..110u8 {
            assert_eq!(draft.get(&[key]), written.get(&[key]), "{key}");
        }
        for keys in [0..5, 0..110u8] {
            let keys: Vec<_> = keys.map(|key| vec![key]).collect();
            assert_eq!(draft.get_many(&keys), written.get_many(&keys));
        }
        for reverse in [false, true] {
            let (mut low, mut high, mut pairs) = (vec![0], vec![200], Vec::new());
            while let Page { pairs: more, next: Some(next) } = draft.scan(&low, &high, reverse, 7) {
                pairs.extend(more);
                if reverse { high = next } else { low = next }
            }
            pairs.extend(draft.scan(&low, &high, reverse, 7).pairs);
            assert_eq!(pairs, written.scan(&[0], &[200], reverse, 1000).pairs);
        }
    }
}
