//! Secondary indexes, which the SDK updates together with their table.

use std::marker::PhantomData;
use std::ops::RangeBounds;

use quorate_wire::layout::{NodeId, Nodes};
use quorate_wire::migration::AccessKind;
use quorate_wire::{Codec, Finding, Severity};

use crate::key::{Key, StartsWith, encode_prefix};
use crate::machine::CheckPage;
use crate::store::{self, Range, ReadStore, WriteStore};
use crate::table::{Entries, Table, TablePage};

/// An index of a table with keys `K` and values `V`. A function computes the indexed value `I` of
/// each entry from its key and value.
///
/// A stored key of the index consists of a tag byte that only this index uses, then `I`, then `K`.
/// So several entries may have the same `I`, and a scan returns them ordered by `I` and then by
/// `K`.
pub struct Index<K, V, I> {
    tag: u8,
    of: fn(&K, &V) -> Option<I>,
}

/// A [`Table`] with indexes. All writes must go through it, so that table and indexes stay
/// consistent.
///
/// ```
/// # use quorate_guest::{Index, IndexedTable, codec, testing::MemoryStore};
/// struct Account { owner: String, cents: i64 }
/// codec!(struct Account { owner, cents });
///
/// const BY_OWNER: Index<u64, Account, String> =
///     Index::new(2, |_, account| Some(account.owner.clone()));
/// const ACCOUNTS: IndexedTable<u64, Account> = IndexedTable::new(1, &[&BY_OWNER]);
///
/// let mut store = MemoryStore::default();
/// ACCOUNTS.put(&mut store, &7, &Account { owner: "ann".into(), cents: 5 });
/// ACCOUNTS.put(&mut store, &8, &Account { owner: "bob".into(), cents: 6 });
/// let found: Vec<u64> = BY_OWNER.keys(&store, &String::from("ann")).collect();
/// assert_eq!(found, [7]);
/// ACCOUNTS.put(&mut store, &7, &Account { owner: "bob".into(), cents: 5 });
/// assert_eq!(BY_OWNER.keys(&store, &String::from("bob")).count(), 2);
/// ```
pub struct IndexedTable<K: 'static, V: 'static> {
    pub(crate) table: Table<K, V>,
    pub(crate) indexes: &'static [&'static dyn Indexing<K, V>],
}

/// An index over any type. Implemented by [`Index`].
pub trait Indexing<K, V>: Sync {
    /// Returns the key under which the index stores an entry of the table, or `None` if the entry
    /// is not in the index.
    fn stored(&self, key: &K, value: &V) -> Option<Vec<u8>>;

    /// Returns the range of all stored keys of the index.
    fn range(&self) -> (Vec<u8>, Vec<u8>);

    /// Decodes a stored key of the index and returns the key of the table's entry, or `None` if the
    /// bytes are invalid.
    fn key(&self, stored: &[u8]) -> Option<K>;

    /// Returns the tag, if the host can build the index.
    #[doc(hidden)]
    fn index_tag(&self) -> Option<u8> {
        None
    }

    /// Describes the parts of the indexed value, if the index has a tag.
    #[doc(hidden)]
    fn indexed_parts(&self, _nodes: &mut Nodes) -> Vec<NodeId> {
        Vec::new()
    }
}

impl<K: Key, V, I: Key> Index<K, V, I> {
    /// Creates an index. `tag` must not be 255 and must differ from the tags of all other tables
    /// and indexes. Entries for which `of` returns `None` are not in the index. For the same entry,
    /// `of` must return the same result in all versions of the module that have the same schema.
    pub const fn new(tag: u8, of: fn(&K, &V) -> Option<I>) -> Self {
        assert!(tag < u8::MAX, "tag 255 has no end key");
        Self { tag, of }
    }

    /// Returns the keys of the entries whose indexed value is `by`, in key order.
    pub fn keys<'s>(&self, store: &'s dyn ReadStore, by: &I) -> IndexKeys<'s, K, I> {
        self.keys_prefix(store, by)
    }

    /// Returns the lowest key whose indexed value is `by`, or `None`. It is the only such key if
    /// the module allows each indexed value once.
    pub fn first(&self, store: &dyn ReadStore, by: &I) -> Option<K> {
        self.keys(store, by).next()
    }

    /// Returns the keys of the entries whose indexed value begins with the parts in `prefix`, in
    /// the order of the index.
    pub fn keys_prefix<'s, P: Key>(
        &self,
        store: &'s dyn ReadStore,
        prefix: &P,
    ) -> IndexKeys<'s, K, I> {
        self.found(store::prefix(store, &self.prefix(prefix)))
    }

    /// Returns the keys of the entries whose indexed value, or its first parts, is within a range,
    /// in the order of the index. `.rev()` begins at the end.
    ///
    /// ```
    /// # use quorate_guest::{Index, IndexedTable, testing::MemoryStore};
    /// const BY_PRIORITY: Index<u64, i32, i32> = Index::new(2, |_, priority| Some(*priority));
    /// const TASKS: IndexedTable<u64, i32> = IndexedTable::new(1, &[&BY_PRIORITY]);
    ///
    /// let mut store = MemoryStore::default();
    /// for (task, priority) in [(1, 5), (2, -3), (3, 9), (4, -8)] {
    ///     TASKS.put(&mut store, &task, &priority);
    /// }
    /// assert!(BY_PRIORITY.keys_range(&store, -3..9).rev().eq([1, 2]));
    /// ```
    pub fn keys_range<'s, P: Key>(
        &self,
        store: &'s dyn ReadStore,
        range: impl RangeBounds<P>,
    ) -> IndexKeys<'s, K, I>
    where
        I: StartsWith<P>,
    {
        self.found(store::within(store, self.tag, &range))
    }

    /// Returns the keys of all entries in the index, in the order of the index.
    pub fn all<'s>(&self, store: &'s dyn ReadStore) -> IndexKeys<'s, K, I> {
        self.found(store::prefix(store, &[self.tag]))
    }

    /// Removes all keys of the index and returns their number, as [`Table::clear`] does. The table
    /// stays as it is. Used by a migration to a schema that lacks the index or computes it anew.
    ///
    /// This migration goes back to a schema whose tasks had no urgency and no index:
    ///
    /// ```
    /// # use quorate_guest::{Failure, Index, Table, WriteStore, testing::MemoryStore, versioned};
    /// # struct Task { text: String, done: bool }
    /// # versioned!(struct Task { 1 = { text, done } });
    /// # const TASKS: Table<u64, Task> = Table::new(1);
    /// # const PAGE_ROWS: u32 = 256;
    /// struct TaskV2 { text: String, done: bool, urgency: u32 }
    /// versioned!(struct TaskV2 { 2 = { text, done, urgency } });
    /// const TASKS_V2: Table<u64, TaskV2> = Table::new(1);
    /// const OPEN: Index<u64, TaskV2, u32> = Index::new(3, |_, _| None);
    ///
    /// fn migrate(store: &mut dyn WriteStore, _: u32, cursor: Option<&[u8]>)
    /// -> Result<Option<Vec<u8>>, Failure> {
    ///     if cursor.is_none() {
    ///         OPEN.clear(store);
    ///     }
    ///     let page = TASKS_V2.page(store, cursor, PAGE_ROWS);
    ///     for (number, TaskV2 { text, done, .. }) in page.entries {
    ///         TASKS.put(store, &number, &Task { text, done });
    ///     }
    ///     Ok(page.next)
    /// }
    /// # let mut store = MemoryStore::default();
    /// # TASKS_V2.put(&mut store, &7, &TaskV2 { text: "a".into(), done: false, urgency: 5 });
    /// # store.put(&[3, 1], &[]);
    /// # assert_eq!(migrate(&mut store, 2, None), Ok(None));
    /// # assert_eq!(TASKS.get(&store, &7).unwrap().text, "a");
    /// # assert_eq!(store.pairs().count(), 1);
    /// ```
    pub fn clear(&self, store: &mut dyn WriteStore) -> u64 {
        let (low, high) = self.range();
        store.delete_range(&low, &high)
    }

    fn found<'s>(&self, range: Range<'s>) -> IndexKeys<'s, K, I> {
        IndexKeys { tag: self.tag, range, types: PhantomData }
    }

    fn prefix<P: Key>(&self, prefix: &P) -> Vec<u8> {
        let mut bytes = vec![self.tag];
        encode_prefix::<(I, K), P>(prefix, &mut bytes);
        bytes
    }
}

fn decode<K: Key, I: Key>(stored: &[u8]) -> Option<K> {
    let mut rest = stored.get(1..)?;
    let key = I::decode_key(&mut rest).and_then(|_| K::decode_key(&mut rest)).ok()?;
    rest.is_empty().then_some(key)
}

impl<K: Key, V, I: Key> Indexing<K, V> for Index<K, V, I> {
    fn stored(&self, key: &K, value: &V) -> Option<Vec<u8>> {
        let mut bytes = self.prefix(&(self.of)(key, value)?);
        key.encode_key(&mut bytes);
        Some(bytes)
    }

    fn range(&self) -> (Vec<u8>, Vec<u8>) {
        (vec![self.tag], store::prefix_end(&[self.tag]))
    }

    fn key(&self, stored: &[u8]) -> Option<K> {
        decode::<K, I>(stored)
    }

    fn index_tag(&self) -> Option<u8> {
        Some(self.tag)
    }

    fn indexed_parts(&self, nodes: &mut Nodes) -> Vec<NodeId> {
        I::stored_parts(nodes)
    }
}

/// An iterator over keys found by an [`Index`].
///
/// # Panics
/// Panics if a stored key of the index cannot be decoded: see [`Table`].
pub struct IndexKeys<'s, K, I> {
    tag: u8,
    range: Range<'s>,
    types: PhantomData<fn() -> (K, I)>,
}

impl<K: Key, I: Key> IndexKeys<'_, K, I> {
    fn key(&self, stored: &[u8]) -> K {
        match decode::<K, I>(stored) {
            Some(key) => key,
            None => panic!("a stored key of index {} is corrupt", self.tag),
        }
    }
}

impl<K: Key, I: Key> Iterator for IndexKeys<'_, K, I> {
    type Item = K;

    fn next(&mut self) -> Option<K> {
        self.range.next().map(|(stored, _)| self.key(&stored))
    }
}

impl<K: Key, I: Key> DoubleEndedIterator for IndexKeys<'_, K, I> {
    fn next_back(&mut self) -> Option<K> {
        self.range.next_back().map(|(stored, _)| self.key(&stored))
    }
}

impl<K: Key, V: Codec> IndexedTable<K, V> {
    /// Creates a table with this tag and these indexes.
    pub const fn new(tag: u8, indexes: &'static [&'static dyn Indexing<K, V>]) -> Self {
        Self { table: Table::indexed(tag), indexes }
    }

    /// Returns the value of a key.
    pub fn get(&self, store: &dyn ReadStore, key: &K) -> Option<V> {
        self.table.get(store, key)
    }

    /// Returns the values of several keys: see [`Table::get_many`].
    pub fn get_many(
        &self,
        store: &dyn ReadStore,
        keys: impl IntoIterator<Item = K>,
    ) -> Vec<Option<V>> {
        self.table.get_many(store, keys)
    }

    /// Returns whether a key has a value, without decoding it.
    pub fn contains(&self, store: &dyn ReadStore, key: &K) -> bool {
        self.table.contains(store, key)
    }

    /// Sets the value of a key. Reads the old value to update the indexes.
    pub fn put(&self, store: &mut dyn WriteStore, key: &K, value: &V) {
        let old = self.table.get_as(store, key, AccessKind::Lookup);
        for index in self.indexes {
            let before = old.as_ref().and_then(|old| index.stored(key, old));
            let after = index.stored(key, value);
            if before == after {
                continue;
            }
            if let Some(stored) = before {
                store.delete(&stored);
            }
            if let Some(stored) = after {
                store.put(&stored, &[]);
            }
        }
        self.table.put(store, key, value);
    }

    /// Removes a key and returns its value.
    pub fn delete(&self, store: &mut dyn WriteStore, key: &K) -> Option<V> {
        let old = self.table.get(store, key)?;
        for stored in self.indexes.iter().filter_map(|index| index.stored(key, &old)) {
            store.delete(&stored);
        }
        self.table.delete(store, key);
        Some(old)
    }

    /// Removes all entries and their indexes, as [`Table::clear`] does. Returns the number of
    /// entries.
    pub fn clear(&self, store: &mut dyn WriteStore) -> u64 {
        for (low, high) in self.indexes.iter().map(|index| index.range()) {
            store.delete_range(&low, &high);
        }
        self.table.clear(store)
    }

    /// Returns all entries in key order.
    pub fn iter<'s>(&self, store: &'s dyn ReadStore) -> Entries<'s, K, V> {
        self.table.iter(store)
    }

    /// Returns the entries whose keys begin with the parts in `prefix`, in key order.
    pub fn scan_prefix<'s, P: Key>(
        &self,
        store: &'s dyn ReadStore,
        prefix: &P,
    ) -> Entries<'s, K, V> {
        self.table.scan_prefix(store, prefix)
    }

    /// Returns the entries within a range of keys: see [`Table::scan_range`].
    pub fn scan_range<'s, P: Key>(
        &self,
        store: &'s dyn ReadStore,
        range: impl RangeBounds<P>,
    ) -> Entries<'s, K, V>
    where
        K: StartsWith<P>,
    {
        self.table.scan_range(store, range)
    }

    /// Returns one page of all entries: see [`Table::page`].
    pub fn page(
        &self,
        store: &dyn ReadStore,
        cursor: Option<&[u8]>,
        max_rows: u32,
    ) -> TablePage<K, V> {
        self.table.page(store, cursor, max_rows)
    }

    /// Builds the indexes for one page of entries and returns the cursor of the next page. Used by
    /// a migration to a schema with other indexes. Does not remove index keys that the old schema
    /// has stored: [`Index::clear`] does.
    pub fn reindex(
        &self,
        store: &mut dyn WriteStore,
        cursor: Option<&[u8]>,
        max_rows: u32,
    ) -> Option<Vec<u8>> {
        let page = self.table.page(store, cursor, max_rows);
        for (key, value) in &page.entries {
            for stored in self.indexes.iter().filter_map(|index| index.stored(key, value)) {
                store.put(&stored, &[]);
            }
        }
        page.next
    }

    /// Returns one page of contradictions between table and indexes, for a module's `check`:
    /// entries that an index lacks, and index keys without an entry. A page examines at most
    /// `max_rows` entries or index keys, so it may have no findings although more pages follow.
    ///
    /// # Panics
    /// Panics if `cursor` was not returned by this function.
    pub fn check(&self, store: &dyn ReadStore, cursor: Option<&[u8]>, max_rows: u32) -> CheckPage {
        // The first byte of a cursor is 0 for the table or the number of an index, counted from 1.
        // The other bytes are the position in that table or index.
        let (part, at) = match cursor.map(<[u8]>::split_first) {
            None => (0, None),
            Some(Some((part, []))) => (usize::from(*part), None),
            Some(Some((part, at))) => (usize::from(*part), Some(at)),
            Some(None) => panic!("the cursor is empty"),
        };
        let (findings, next) = match part.checked_sub(1).map(|index| self.indexes[index]) {
            None => self.check_table(store, at, max_rows),
            Some(index) => self.check_index(index, store, at, max_rows),
        };
        let tagged = |part: usize, at: &[u8]| {
            let part = u8::try_from(part).expect("tags are bytes, so there are few indexes");
            [&[part], at].concat()
        };
        let next = match next {
            Some(at) => Some(tagged(part, &at)),
            None => (part < self.indexes.len()).then(|| tagged(part + 1, &[])),
        };
        CheckPage { findings, next }
    }

    fn check_table(&self, store: &dyn ReadStore, at: Option<&[u8]>, max_rows: u32) -> Checked {
        let page = self.table.page(store, at, max_rows);
        let mut findings = Vec::new();
        for (key, value) in &page.entries {
            for stored in self.indexes.iter().filter_map(|index| index.stored(key, value)) {
                if store.get(&stored).is_none() && !store.is_incomplete_index(stored[0]) {
                    let tag = stored[0];
                    let note = format!("index {tag} lacks an entry of its table");
                    findings.push(finding(self.table.stored_key(key), note));
                }
            }
        }
        (findings, page.next)
    }

    fn check_index(
        &self,
        index: &dyn Indexing<K, V>,
        store: &dyn ReadStore,
        at: Option<&[u8]>,
        max_rows: u32,
    ) -> Checked {
        if index.index_tag().is_some_and(|tag| store.is_incomplete_index(tag)) {
            return Checked::default();
        }
        let (low, high) = index.range();
        let page = store.scan(at.unwrap_or(&low), &high, false, max_rows);
        let mut findings = Vec::new();
        for (stored, _) in page.pairs {
            let key = index.key(&stored);
            let entry = key.and_then(|key| self.table.get(store, &key).map(|value| (key, value)));
            let own = entry.and_then(|(key, value)| index.stored(&key, &value));
            if own.as_ref() != Some(&stored) {
                let note = format!("index {} has a key that belongs to no entry", stored[0]);
                findings.push(finding(stored, note));
            }
        }
        (findings, page.next)
    }
}

/// The findings of one page, and the cursor of the next page in the same table or index.
type Checked = (Vec<Finding>, Option<Vec<u8>>);

fn finding(key: Vec<u8>, note: String) -> Finding {
    Finding { severity: Severity::Error, key, note }
}

#[cfg(test)]
mod tests;
