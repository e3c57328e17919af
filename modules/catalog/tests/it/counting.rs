//! A helper for tests of costs.

use std::cell::Cell;

use quorate_guest::{Page, ReadStore};

/// A store that counts the rows that are read from it. A key that is looked up counts as one row,
/// even if it does not exist. A scan counts as one row more than it returns.
pub struct Counting<'a> {
    store: &'a dyn ReadStore,
    rows: Cell<usize>,
}

impl<'a> Counting<'a> {
    pub fn new(store: &'a dyn ReadStore) -> Self {
        Self { store, rows: Cell::new(0) }
    }

    /// Returns the number of rows that were read.
    pub fn rows(&self) -> usize {
        self.rows.get()
    }
}

impl ReadStore for Counting<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.set(self.rows.get() + 1);
        self.store.get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.store.scan(low, high, reverse, max_rows);
        self.rows.set(self.rows.get() + 1 + page.pairs.len());
        page
    }
}
