//! Rewrites each row of a table with a function that has the attribute `convert`: in its place, or
//! into the [copy](quorate_wire::migration).

use quorate_wire::layout::{ConversionLayout, Nodes};
use quorate_wire::migration::{COPY, CopyStep};
use quorate_wire::{Codec, Failure, errors};

use super::declared::Stepped;
use crate::index::IndexedTable;
use crate::key::Key;
use crate::row_access::EntryTypes;
use crate::store::{WriteStore, prefix_end};
use crate::table::Table;

/// The number of rows in one step.
const STEP_ROWS: u32 = 512;
/// The beginning of the keys under which rows wait for their new keys. In their own table, the
/// conversion could meet them again.
const WAITING: &[u8] = b"\xff\xfe";

/// A row in the new layout, as it is stored.
struct NewRow {
    key: Vec<u8>,
    value: Vec<u8>,
    index_keys: Vec<Vec<u8>>,
}

/// Converts a stored key and row. The flag asks for the index keys too.
type Convert = Box<dyn Fn(&[u8], &[u8], bool) -> NewRow>;

/// The conversion of one table from one schema.
pub struct Conversion {
    pub(super) from_schema: u32,
    pub(super) tag: u8,
    changes_keys: bool,
    old_types: EntryTypes,
    convert: Convert,
}

impl Conversion {
    /// Converts rows, which keep their keys.
    pub fn of_rows<K: Key, V: Codec, Old: Codec + 'static>(
        table: IndexedTable<K, V>,
        from_schema: u32,
        convert: fn(Old) -> V,
    ) -> Self {
        let with_key = move |key: K, old: Old| (key, convert(old));
        Self { changes_keys: false, ..Self::of_entries(table, from_schema, with_key) }
    }

    /// Converts keys and rows.
    pub fn of_entries<K: Key, V: Codec, OldKey: Key + 'static, Old: Codec + 'static>(
        table: IndexedTable<K, V>,
        from_schema: u32,
        convert: impl Fn(OldKey, Old) -> (K, V) + 'static,
    ) -> Self {
        let tag = table.table.tag;
        let convert: Convert = Box::new(move |old_key, old_value, has_indexes| {
            let (old_key, old_row) = Table::<OldKey, Old>::new(tag).entry(old_key, old_value);
            let (key, row) = convert(old_key, old_row);
            let indexes = table.indexes.iter().filter(|it| has_indexes && it.index_tag().is_some());
            NewRow {
                index_keys: indexes.filter_map(|index| index.stored(&key, &row)).collect(),
                key: table.table.stored_key(&key),
                value: row.pack(),
            }
        });
        let old_types = EntryTypes::of::<OldKey, Old>();
        Self { from_schema, tag, changes_keys: true, old_types, convert }
    }

    /// Names the old types of a conversion that sees only bytes.
    #[must_use]
    pub fn described(self, old_types: EntryTypes, changes_keys: bool) -> Self {
        Self { old_types, changes_keys, ..self }
    }

    pub(super) fn layout(&self, nodes: &mut Nodes) -> ConversionLayout {
        let (key, row) = self.old_types.nodes(&[], nodes);
        ConversionLayout { tag: self.tag, from_schema: self.from_schema, key, row }
    }

    /// Converts some rows in their table, whose indexes the host builds afterwards. The cursor is a
    /// key of the table, and then one of a waiting row.
    pub(super) fn step(&self, store: &mut dyn WriteStore, cursor: Option<&[u8]>) -> Stepped {
        let low = cursor.unwrap_or(std::slice::from_ref(&self.tag));
        if low.starts_with(WAITING) {
            return Ok(bring_back(store, low));
        }

        let page = store.scan(low, &prefix_end(&[self.tag]), false, STEP_ROWS);
        for (old_key, old_value) in &page.pairs {
            let row = (self.convert)(old_key, old_value, false);
            if self.changes_keys {
                store.delete(old_key);
                self.put_aside(store, WAITING, &row)?;
            } else {
                store.put(&row.key, &row.value);
            }
        }
        Ok(page.next.or_else(|| self.changes_keys.then(|| [WAITING, &[self.tag]].concat())))
    }

    /// Adds rows and their index keys to the copy, or takes them out.
    pub(super) fn copy(&self, store: &mut dyn WriteStore, step: &CopyStep) -> Result<(), Failure> {
        for (old_key, old_value) in &step.rows {
            let row = (self.convert)(old_key, old_value, true);
            if step.is_removal {
                let keys = row.index_keys.iter().chain([&row.key]);
                keys.for_each(|key| store.delete(&[COPY, key].concat()));
            } else {
                self.put_aside(store, COPY, &row)?;
                row.index_keys.iter().for_each(|key| store.put(&[COPY, key].concat(), &[]));
            }
        }
        Ok(())
    }

    fn put_aside(
        &self,
        store: &mut dyn WriteStore,
        prefix: &[u8],
        row: &NewRow,
    ) -> Result<(), Failure> {
        let key = [prefix, &row.key].concat();
        if self.changes_keys && store.get(&key).is_some() {
            let message = format!("the conversion gives two rows of table {} one key", self.tag);
            return Err(Failure::of(errors::DUPLICATE, message));
        }
        store.put(&key, &row.value);
        Ok(())
    }
}

/// Moves some waiting rows into their table, and returns the key of the next one.
fn bring_back(store: &mut dyn WriteStore, from: &[u8]) -> Option<Vec<u8>> {
    let page = store.scan(from, &prefix_end(&from[..=WAITING.len()]), false, STEP_ROWS);
    for (key, row) in &page.pairs {
        store.delete(key);
        store.put(&key[WAITING.len()..], row);
    }
    page.next
}
