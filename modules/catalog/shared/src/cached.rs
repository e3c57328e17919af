//! A store that remembers the rows and the small pages which a call has used lately.
//!
//! The parts of a commit read the rows of catalog, database and table again and again. A restore
//! does so for hundreds of tables. Each call of the host takes the fuel of 6,000 instructions.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use quorate_guest::{Deletion, Job, Page, ReadStore, WriteStore};

/// The number of remembered rows, a prime. A key has one slot, and displaces the row in that slot.
const SLOTS: usize = 1021;
/// The same for work on one table.
const FEW_SLOTS: usize = 127;
/// The size of the largest remembered row or page, in bytes.
const ROW_BYTES_MAX: usize = 4096;
/// The size of the pages, with the ends of their ranges, after which all pages are forgotten.
const PAGES_BYTES_MAX: usize = 1 << 20;

/// The arguments of a scan: its two ends, its direction and its number of rows.
type Scan = (Vec<u8>, Vec<u8>, bool, u32);

/// A key with its value, if the key exists.
type Row = (Vec<u8>, Option<Vec<u8>>);

/// Gives the same answers as the wrapped store, which gets each write at once.
pub struct Cached<S> {
    store: S,
    slots: RefCell<Vec<Option<Row>>>,
    /// The pages by the first byte of their keys. A write to a table ends all its pages.
    pages: RefCell<BTreeMap<u8, BTreeMap<Scan, Page>>>,
    /// The size of all pages that were remembered since the last time that all were forgotten.
    page_bytes: Cell<usize>,
}

impl<S> Cached<S> {
    /// Wraps a store for work on many tables.
    pub fn new(store: S) -> Self {
        Self::with_slots(store, SLOTS)
    }

    /// Wraps a store for work on one table.
    pub fn small(store: S) -> Self {
        Self::with_slots(store, FEW_SLOTS)
    }

    fn with_slots(store: S, count: usize) -> Self {
        let (pages, page_bytes) = Default::default();
        Self { store, slots: RefCell::new(vec![None; count]), pages, page_bytes }
    }

    fn slot_of(&self, key: &[u8]) -> usize {
        let hash = |hash: u32, byte: &u8| hash.wrapping_mul(257).wrapping_add(u32::from(*byte));
        key.iter().fold(0, hash) as usize % self.slots.borrow().len()
    }

    fn remember(&self, slot: usize, key: &[u8], value: Option<&[u8]>) {
        let fits = key.len() + value.map_or(0, <[u8]>::len) <= ROW_BYTES_MAX;
        self.slots.borrow_mut()[slot] = fits.then(|| (key.to_vec(), value.map(<[u8]>::to_vec)));
    }

    fn note_write(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.remember(self.slot_of(key), key, value);
        if let Some(table) = key.first() {
            self.pages.get_mut().remove(table);
        }
    }
}

/// Returns the first byte of all keys in a range, if they have the same one.
fn table_of(low: &[u8], high: &[u8]) -> Option<u8> {
    let table = *low.first()?;
    (high <= &[table.checked_add(1)?][..]).then_some(table)
}

impl<S: Deref<Target: ReadStore>> ReadStore for Cached<S> {
    crate::host_of!(store);

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let slot = self.slot_of(key);
        if let Some((known, value)) = &self.slots.borrow()[slot]
            && known == key
        {
            return value.clone();
        }
        let value = self.store.get(key);
        self.remember(slot, key, value.as_deref());
        value
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        self.store.get_many(keys)
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let read = || self.store.scan(low, high, reverse, max_rows);
        let Some(table) = table_of(low, high) else { return read() };
        let mut pages = self.pages.borrow_mut();
        let scan = (low.to_vec(), high.to_vec(), reverse, max_rows);
        if let Some(page) = pages.get(&table).and_then(|pages| pages.get(&scan)) {
            return page.clone();
        }
        if self.page_bytes.get() > PAGES_BYTES_MAX {
            pages.clear();
            self.page_bytes.set(0);
        }
        let page = read();
        let rows = page.pairs.iter().map(|(key, value)| key.len() + value.len());
        let bytes = low.len() + high.len() + rows.sum::<usize>();
        if bytes <= ROW_BYTES_MAX {
            self.page_bytes.set(self.page_bytes.get() + bytes);
            pages.entry(table).or_default().insert(scan, page.clone());
        }
        page
    }
}

impl<S: DerefMut<Target: WriteStore>> WriteStore for Cached<S> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.note_write(key, Some(value));
        self.store.put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        self.note_write(key, None);
        self.store.delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        self.slots.get_mut().fill(None);
        self.pages.get_mut().clear();
        self.store.delete_some(low, high, rows_max)
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.store.emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        self.store.put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.store.delete_job(key);
    }
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;

    type Write = fn(&mut dyn WriteStore, &[u8]);

    #[test]
    fn no_write_leaves_an_outdated_row() {
        let mut store = MemoryStore::default();
        let mut cached = Cached::small(&mut store);
        let (key, rival) = ([0, 0], (FEW_SLOTS as u16).to_be_bytes());
        assert_eq!(cached.slot_of(&key), cached.slot_of(&rival));
        for value in [vec![1], vec![2], vec![3; ROW_BYTES_MAX], Vec::new()] {
            cached.put(&key, &value);
            let found = [key, rival, key].map(|key| cached.get(&key));
            assert_eq!(found, [Some(value.clone()), None, Some(value)]);
        }
        cached.delete(&key);
        assert_eq!(cached.get(&key), None);
        cached.put(&key, b"again");
        cached.delete_range(&[0], &[1]);
        assert_eq!(cached.get(&key), None);
    }

    #[test]
    fn no_write_leaves_an_outdated_page() {
        let keys: [&[u8]; 8] = [&[], &[1], &[1, 5], &[2], &[2, 0], &[3], &[255], &[255, 1]];
        let (mut store, mut plain) = (MemoryStore::default(), MemoryStore::default());
        let mut cached = Cached::small(&mut store);
        let writes: [Write; 4] = [
            |store, key| store.put(key, b"first"),
            |store, key| store.delete(key),
            |store, key| store.put(key, b"second"),
            |store, key| _ = store.delete_some(&[], key, 9),
        ];
        for (write, key) in writes.iter().flat_map(|write| keys.map(|key| (write, key))) {
            write(&mut cached, key);
            write(&mut plain, key);
            for (low, high) in keys.iter().flat_map(|low| keys.map(|high| (low, high))) {
                for (reverse, rows) in [(false, 1), (true, 1), (false, 9)] {
                    let wanted = plain.scan(low, high, reverse, rows);
                    assert_eq!(cached.scan(low, high, reverse, rows), wanted, "after {key:?}");
                }
            }
        }
    }
}
