//! The tools with which the catalogs check their rows, and the check of the rows that they share.
//!
//! Each row is checked on its own, with the rows to which it refers. Checks decode the stored keys
//! and values themselves, because the functions of the SDK's `Table` panic on damaged data.

use std::cell::{Cell, RefCell};

use quorate_guest::{Codec, Finding, Indexing, Key, ReadStore, Severity, Table};

use super::changes::{Change, spared};
use super::keys::{CHANGE_COUNTER, FIRST_ID, ID_COUNTER, NEXT_ID, SPARED_COUNTER, tag};

mod grants;

/// The number of looked-up bytes after which a page ends. The rows that the page itself checks do
/// not count.
const PAGE_BYTES: usize = 2 << 20;
/// The number of bytes that each look-up counts, in addition to the value that it finds.
const LOOK_UP_BYTES: usize = 256;

/// The result of checking a row: nothing, or a note on its fault.
pub type Verdict = Result<(), String>;

/// The look-ups and the findings of one page, of all catalogs together.
pub struct Audit<'a> {
    store: &'a dyn ReadStore,
    next_id: u64,
    findings: RefCell<Vec<Finding>>,
    /// The number of bytes of all look-ups in this page: see [`PAGE_BYTES`].
    read_bytes: Cell<usize>,
}

impl<'a> Audit<'a> {
    /// Begins a page.
    pub fn new(store: &'a dyn ReadStore) -> Self {
        let next_id = store.get(&NEXT_ID.stored_key(&ID_COUNTER));
        let next_id = next_id.map_or(Ok(FIRST_ID), |bytes| u64::unpack(&bytes)).unwrap_or_default();
        Self { store, next_id, findings: RefCell::default(), read_bytes: Cell::new(0) }
    }

    /// Returns whether the page has looked up so much that it must end.
    pub fn is_spent(&self) -> bool {
        self.read_bytes.get() > PAGE_BYTES
    }

    /// Adds a finding if the row with this key has a fault.
    pub fn report(&self, key: Vec<u8>, verdict: Verdict) {
        if let Err(note) = verdict {
            self.findings.borrow_mut().push(Finding { severity: Severity::Error, key, note });
        }
    }

    /// Returns whether a range of keys has a row.
    pub fn has_row(&self, low: &[u8], high: &[u8]) -> bool {
        self.read_bytes.set(self.read_bytes.get() + LOOK_UP_BYTES);
        !self.store.scan(low, high, false, 1).pairs.is_empty()
    }

    /// Ends the page.
    pub fn findings(self) -> Vec<Finding> {
        self.findings.into_inner()
    }

    /// Checks a row of [`keys`](super::keys). `stored` is its key, which begins with `tag`.
    pub fn row(&self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        let key = &stored[1..];
        match tag {
            tag::NEXT_ID => self.counter(decoded_key(key)?, decoded(value)?),
            tag::CHANGES => self.change(decoded_key(key)?, &decoded(value)?),
            tag::GRANTS | tag::GRANTS_OF => self.grants(stored, key, value),
            tag::SPARED_QUEUES | tag::SPARED => spared::check(self, tag, key, value),
            _ => unknown_tag(tag),
        }
    }

    fn counter(&self, number: u8, next_id: u64) -> Verdict {
        if matches!(number, CHANGE_COUNTER | SPARED_COUNTER) {
            return Ok(());
        }
        ensure(number == ID_COUNTER, || format!("unknown counter {number}"))?;
        ensure(next_id >= FIRST_ID, || format!("the next id {next_id} is below {FIRST_ID}"))
    }

    fn change(&self, number: u64, Change { object, .. }: &Change) -> Verdict {
        let next: Option<u64> = self.read(&NEXT_ID.stored_key(&CHANGE_COUNTER))?;
        let given = next.is_some_and(|next| number < next);
        ensure(given, || format!("change {number} of {object} has a number that was never given"))
    }

    /// Checks that an id was assigned.
    pub fn id(&self, id: u64) -> Verdict {
        let given = (FIRST_ID..self.next_id).contains(&id);
        ensure(given, || format!("id {id} was never assigned; the next id is {}", self.next_id))
    }

    /// Returns the value of a stored key.
    pub fn read<V: Codec>(&self, key: &[u8]) -> Result<Option<V>, String> {
        self.counted(self.store.get(key)).map(|bytes| decoded(&bytes)).transpose()
    }

    /// Returns the value of the first key in `low <= key < high`.
    pub fn first(&self, low: &[u8], high: &[u8]) -> Option<Vec<u8>> {
        self.counted(self.store.scan(low, high, false, 1).pairs.pop().map(|(_, value)| value))
    }

    /// Counts a look-up, and returns the value that it found.
    fn counted(&self, found: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let bytes = LOOK_UP_BYTES + found.as_ref().map_or(0, Vec::len);
        self.read_bytes.set(self.read_bytes.get() + bytes);
        found
    }

    /// Checks that an index has the key of an entry.
    pub fn indexed<K: Key, V>(&self, index: &dyn Indexing<K, V>, key: &K, value: &V) -> Verdict {
        let Some(stored) = index.stored(key, value) else { return Ok(()) };
        let exists = self.store.get(&stored).is_some();
        ensure(exists, || format!("index {} lacks an entry of its table", stored[0]))
    }

    /// Checks that a key of an index belongs to an entry.
    pub fn index_key<K: Key, V: Codec>(
        &self,
        index: &dyn Indexing<K, V>,
        table: &Table<K, V>,
        stored: &[u8],
    ) -> Verdict {
        let key = index.key(stored).ok_or_else(|| "a corrupt key of an index".to_owned())?;
        let value: Option<V> = self.read(&table.stored_key(&key))?;
        let own = value.and_then(|value| index.stored(&key, &value));
        ensure(own.as_deref() == Some(stored), || {
            format!("index {} has a key that belongs to no entry", stored[0])
        })
    }
}

/// Returns the note unless the condition holds.
pub fn ensure(holds: bool, note: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(note()) }
}

/// Decodes a key without its tag.
pub fn decoded_key<K: Key>(mut bytes: &[u8]) -> Result<K, String> {
    let key = K::decode_key(&mut bytes).map_err(|error| format!("a corrupt key: {error}"))?;
    if bytes.is_empty() { Ok(key) } else { Err("a key with bytes left over".to_owned()) }
}

/// Decodes a value.
pub fn decoded<V: Codec>(bytes: &[u8]) -> Result<V, String> {
    V::unpack(bytes).map_err(|error| format!("a corrupt value: {error}"))
}

/// Returns the verdict on a row of no known table.
pub fn unknown_tag(tag: u8) -> Verdict {
    Err(format!("a key with unknown tag {tag}"))
}
