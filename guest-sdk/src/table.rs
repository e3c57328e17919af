//! Typed views of the store.

use std::marker::PhantomData;
use std::ops::RangeBounds;

use quorate_wire::migration::AccessKind;
use quorate_wire::{Codec, DecodeError};

use crate::key::{Key, StartsWith, encode_prefix};
use crate::row_access::RowAccess;
use crate::store::{self, Range, ReadStore, WriteStore};

/// A map from `K` to `V` in the order of `K`. It uses all keys of the store that begin with its tag
/// byte.
///
/// A module declares its tables as constants, each with a different tag:
///
/// ```
/// # use quorate_guest::{Table, testing::MemoryStore};
/// const CENTS: Table<(String, u32), i64> = Table::new(1); // by owner and account
///
/// let mut store = MemoryStore::default();
/// CENTS.put(&mut store, &("ann".into(), 7), &1250);
/// assert_eq!(CENTS.get(&store, &("ann".into(), 7)), Some(1250));
/// assert_eq!(CENTS.scan_prefix(&store, &String::from("ann")).count(), 1);
/// ```
///
/// # Panics
/// Every reading method panics if a stored key or value cannot be decoded as `K` or `V`. The cause
/// is damaged data or a missing migration. In the host the panic is a trap, which is the same on
/// every frontend, and the command is rejected.
pub struct Table<K, V> {
    pub(crate) tag: u8,
    /// True for the table within an `IndexedTable`.
    pub(crate) is_indexed: bool,
    types: PhantomData<fn() -> (K, V)>,
}

/// The initial capacity for an encoded key.
const KEY_BYTES: usize = 64;

/// One page of a [`Table`].
pub struct TablePage<K, V> {
    /// The entries, in key order.
    pub entries: Vec<(K, V)>,
    /// The cursor of the next page; `None` after the last page.
    pub next: Option<Vec<u8>>,
}

impl<K: Key, V: Codec> Table<K, V> {
    /// Creates a table. `tag` must not be 255 and must differ from the tags of all other tables and
    /// indexes.
    pub const fn new(tag: u8) -> Self {
        assert!(tag < u8::MAX, "tag 255 has no end key");
        Self { tag, is_indexed: false, types: PhantomData }
    }

    pub(crate) const fn indexed(tag: u8) -> Self {
        Self { is_indexed: true, ..Self::new(tag) }
    }

    fn announce(&self, store: &dyn ReadStore, kind: AccessKind) {
        RowAccess::announce(RowAccess::of::<K, V>(kind, self.is_indexed), store);
    }

    /// Returns the key in the store for `key`.
    pub fn stored_key(&self, key: &K) -> Vec<u8> {
        self.prefix(key)
    }

    /// Returns the value of a key.
    pub fn get(&self, store: &dyn ReadStore, key: &K) -> Option<V> {
        self.get_as(store, key, AccessKind::Read)
    }

    /// Works as [`get`](Self::get). A value that only serves to find index keys is a lookup.
    pub(crate) fn get_as(&self, store: &dyn ReadStore, key: &K, kind: AccessKind) -> Option<V> {
        self.announce(store, kind);
        store.get(&self.stored_key(key)).map(|bytes| self.value(&bytes))
    }

    /// Returns the values of several keys, in the same order, with a single call of the host.
    pub fn get_many(
        &self,
        store: &dyn ReadStore,
        keys: impl IntoIterator<Item = K>,
    ) -> Vec<Option<V>> {
        let keys: Vec<_> = keys.into_iter().map(|key| self.stored_key(&key)).collect();
        self.announce(store, AccessKind::Read);
        let values = store.get_many(&keys).into_iter();
        values.map(|bytes| bytes.map(|bytes| self.value(&bytes))).collect()
    }

    /// Returns whether a key has a value, without decoding it.
    pub fn contains(&self, store: &dyn ReadStore, key: &K) -> bool {
        self.announce(store, AccessKind::Lookup);
        store.get(&self.stored_key(key)).is_some()
    }

    /// Sets the value of a key.
    pub fn put(&self, store: &mut dyn WriteStore, key: &K, value: &V) {
        self.announce(store, AccessKind::Write);
        store.put(&self.stored_key(key), &value.pack());
    }

    /// Removes a key, whether it exists or not.
    pub fn delete(&self, store: &mut dyn WriteStore, key: &K) {
        self.announce(store, AccessKind::Delete);
        store.delete(&self.stored_key(key));
    }

    /// Removes all keys that begin with the parts in `prefix`. Returns their number.
    pub fn delete_prefix<P: Key>(&self, store: &mut dyn WriteStore, prefix: &P) -> u64 {
        let low = self.prefix(prefix);
        store.delete_range(&low, &store::prefix_end(&low))
    }

    /// Removes all entries without decoding them, and returns their number. All other commands wait
    /// meanwhile: [`WriteStore::delete_some`] removes a large table in steps.
    pub fn clear(&self, store: &mut dyn WriteStore) -> u64 {
        store.delete_range(&[self.tag], &store::prefix_end(&[self.tag]))
    }

    /// Returns all entries in key order.
    pub fn iter<'s>(&self, store: &'s dyn ReadStore) -> Entries<'s, K, V> {
        self.entries(store::prefix(store, &[self.tag]))
    }

    /// Returns the entries whose keys begin with the parts in `prefix`, in key order.
    pub fn scan_prefix<'s, P: Key>(
        &self,
        store: &'s dyn ReadStore,
        prefix: &P,
    ) -> Entries<'s, K, V> {
        self.entries(store::prefix(store, &self.prefix(prefix)))
    }

    /// Returns the entries whose keys, or their first parts, are within a range such as `100..`, in
    /// key order. `.rev()` begins at the end. The cost does not depend on the size of the table.
    pub fn scan_range<'s, P: Key>(
        &self,
        store: &'s dyn ReadStore,
        range: impl RangeBounds<P>,
    ) -> Entries<'s, K, V>
    where
        K: StartsWith<P>,
    {
        self.entries(store::within(store, self.tag, &range))
    }

    /// Returns the entries whose stored keys begin with `prefix`, in key order. Skips the entries
    /// before the key `from`. [`prefix`](Self::prefix) returns such a prefix.
    pub fn scan_from<'s>(
        &self,
        store: &'s dyn ReadStore,
        from: &K,
        prefix: &[u8],
    ) -> Entries<'s, K, V> {
        let low = self.stored_key(from);
        self.entries(store::range(store, prefix.max(&low), &store::prefix_end(prefix)))
    }

    /// Returns the entries between two stored keys, as [`store::stored_ends`] returns them.
    #[doc(hidden)]
    pub fn scan_stored<'s>(
        &self,
        store: &'s dyn ReadStore,
        low: &[u8],
        high: &[u8],
    ) -> Entries<'s, K, V> {
        self.entries(store::between(store, low, high))
    }

    /// Returns one page of all entries, for `scan`, `check` and `migrate`. `cursor` is the `next`
    /// of the previous page.
    pub fn page(
        &self,
        store: &dyn ReadStore,
        cursor: Option<&[u8]>,
        max_rows: u32,
    ) -> TablePage<K, V> {
        self.page_from(store, &[self.tag], cursor, max_rows)
    }

    /// Returns one page of the entries whose keys begin with the parts in `prefix`.
    pub fn page_prefix<P: Key>(
        &self,
        store: &dyn ReadStore,
        prefix: &P,
        cursor: Option<&[u8]>,
        max_rows: u32,
    ) -> TablePage<K, V> {
        self.page_from(store, &self.prefix(prefix), cursor, max_rows)
    }

    fn page_from(
        &self,
        store: &dyn ReadStore,
        prefix: &[u8],
        cursor: Option<&[u8]>,
        max_rows: u32,
    ) -> TablePage<K, V> {
        let low = cursor.unwrap_or(prefix);
        self.announce(store, AccessKind::Read);
        let page = store.scan(low, &store::prefix_end(prefix), false, max_rows);
        let entries = page.pairs.iter().map(|(key, value)| self.entry(key, value)).collect();
        TablePage { entries, next: page.next }
    }

    fn entries<'s>(&self, mut range: Range<'s>) -> Entries<'s, K, V> {
        range.access = RowAccess::of::<K, V>(AccessKind::Read, self.is_indexed);
        Entries { table: Self::new(self.tag), range }
    }

    /// Returns the common prefix of all stored keys that begin with the parts in `prefix`.
    pub fn prefix<P: Key>(&self, prefix: &P) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(KEY_BYTES);
        bytes.push(self.tag);
        encode_prefix::<K, P>(prefix, &mut bytes);
        bytes
    }

    pub(crate) fn entry(&self, key: &[u8], value: &[u8]) -> (K, V) {
        (self.key(key), self.value(value))
    }

    pub(crate) fn key(&self, key: &[u8]) -> K {
        let mut rest = &key[1..];
        let decoded = K::decode_key(&mut rest).and_then(|key| match rest {
            [] => Ok(key),
            _ => Err(DecodeError::Trailing),
        });
        match decoded {
            Ok(key) => key,
            Err(error) => panic!("a stored key of table {} is corrupt: {error}", self.tag),
        }
    }

    pub(crate) fn value(&self, bytes: &[u8]) -> V {
        match V::unpack(bytes) {
            Ok(value) => value,
            Err(error) => panic!("a stored value of table {} is corrupt: {error}", self.tag),
        }
    }
}

/// An iterator over entries of a [`Table`].
pub struct Entries<'s, K, V> {
    table: Table<K, V>,
    range: Range<'s>,
}

impl<K: Key, V: Codec> Iterator for Entries<'_, K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        self.range.next().map(|(key, value)| self.table.entry(&key, &value))
    }
}

impl<K: Key, V: Codec> DoubleEndedIterator for Entries<'_, K, V> {
    fn next_back(&mut self) -> Option<(K, V)> {
        self.range.next_back().map(|(key, value)| self.table.entry(&key, &value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::MemoryStore;

    const WORDS: Table<(u32, String), u64> = Table::new(3);
    const NEIGHBOUR: Table<u32, u64> = Table::new(4);

    fn filled() -> MemoryStore {
        let mut store = MemoryStore::default();
        for number in 0..100u64 {
            let group = if number < 90 { 1 } else { 2 };
            WORDS.put(&mut store, &(group, format!("w{number:02}")), &number);
        }
        NEIGHBOUR.put(&mut store, &1, &1000);
        store
    }

    #[test]
    fn iteration_crosses_pages_and_stays_in_its_table() {
        let store = filled();
        let values: Vec<u64> = WORDS.iter(&store).map(|(_, value)| value).collect();
        assert_eq!(values, (0..100).collect::<Vec<_>>());
        assert_eq!(WORDS.scan_prefix(&store, &2u32).count(), 10);
        assert_eq!(WORDS.scan_prefix(&store, &3u32).count(), 0);
    }

    #[test]
    fn a_range_gives_each_entry_once_from_either_end() {
        let store = filled();
        let key = |word: &str| (1, word.to_owned());
        let values = |entries: Entries<'_, _, u64>| entries.map(|it| it.1).collect::<Vec<_>>();
        assert_eq!(values(WORDS.scan_range(&store, key("w03")..=key("w05"))), [3, 4, 5]);
        assert_eq!(values(WORDS.scan_range(&store, key("w05")..key("w03"))), [0u64; 0]);
        assert_eq!(values(WORDS.scan_range(&store, 2..)), Vec::from_iter(90..100));
        for from_the_front in [0, 1, 17, 89, 90] {
            let mut entries = WORDS.scan_range(&store, ..=1u32).map(|(_, value)| value);
            let last = entries.next_back();
            let mut seen: Vec<_> = entries.by_ref().take(from_the_front).collect();
            seen.extend(entries.rev().collect::<Vec<_>>().into_iter().rev().chain(last));
            assert_eq!(seen, Vec::from_iter(0..90));
        }
    }

    #[test]
    fn several_values_come_in_the_order_of_their_keys() {
        let keys =
            [(2, "w95"), (1, "w95"), (1, "w03")].map(|(group, word)| (group, word.to_owned()));
        assert_eq!(WORDS.get_many(&filled(), keys), [Some(95), None, Some(3)]);
    }

    #[test]
    fn pages_join_without_gap_or_overlap() {
        let store = filled();
        let mut words = Vec::new();
        let mut cursor = None;
        loop {
            let page = WORDS.page_prefix(&store, &1u32, cursor.as_deref(), 7);
            assert!(page.entries.len() <= 7);
            words.extend(page.entries.into_iter().map(|((_, word), _)| word));
            cursor = page.next;
            if cursor.is_none() {
                break;
            }
        }
        assert_eq!(words, (0..90).map(|number| format!("w{number:02}")).collect::<Vec<_>>());
    }

    #[test]
    fn a_deleted_prefix_leaves_the_rest() {
        let mut store = filled();
        assert_eq!(WORDS.delete_prefix(&mut store, &1u32), 90);
        assert_eq!(WORDS.iter(&store).count(), 10);
        assert!(NEIGHBOUR.contains(&store, &1));
        NEIGHBOUR.delete(&mut store, &1);
        assert_eq!(NEIGHBOUR.get(&store, &1), None);
    }

    #[test]
    fn a_cleared_table_loses_even_damaged_entries_and_leaves_its_neighbour() {
        let mut store = filled();
        store.put(&[3], &[0x80]);
        assert_eq!(WORDS.clear(&mut store), 101);
        assert_eq!(WORDS.iter(&store).count(), 0);
        assert_eq!(NEIGHBOUR.get(&store, &1), Some(1000));
    }

    #[test]
    #[should_panic(expected = "a stored value of table 3 is corrupt")]
    fn a_value_that_does_not_decode_panics() {
        let mut store = MemoryStore::default();
        let key = (1, String::from("w"));
        store.put(&WORDS.stored_key(&key), &[0x80]);
        WORDS.get(&store, &key);
    }

    #[test]
    #[should_panic(expected = "a stored key of table 3 is corrupt")]
    fn a_key_that_does_not_decode_panics() {
        let mut store = MemoryStore::default();
        store.put(&[3, 1], &[0]);
        WORDS.iter(&store).count();
    }
}
