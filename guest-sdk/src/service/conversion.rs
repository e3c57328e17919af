//! Rewrites each row of a table with a function that has the attribute `convert`.

use quorate_wire::layout::{ConversionLayout, NodeId, Nodes};
use quorate_wire::{Codec, Failure, errors};

use super::declared::{Stepped, named_parts};
use crate::index::IndexedTable;
use crate::key::Key;
use crate::store::{WriteStore, prefix_end};
use crate::table::Table;

/// The number of rows in one step.
const STEP_ROWS: u32 = 512;
/// The beginning of the keys under which rows wait for their new keys. In their own table, the
/// conversion could meet them again.
const WAITING: &[u8] = b"\xff\xfe";

type Step = Box<dyn Fn(&mut dyn WriteStore, Option<&[u8]>) -> Stepped>;

/// The conversion of one table from one schema. The host builds the table's indexes afterwards.
pub struct Conversion {
    pub(super) from_schema: u32,
    tag: u8,
    old_key: fn(&mut Nodes) -> Vec<NodeId>,
    old_row: fn(&mut Nodes) -> NodeId,
    step: Step,
}

impl Conversion {
    /// Converts rows, which keep their keys.
    pub fn of_rows<K: Key, V: Codec, Old: Codec + 'static>(
        table: IndexedTable<K, V>,
        from_schema: u32,
        convert: fn(Old) -> V,
    ) -> Self {
        let tag = table.table.tag;
        let step = move |store: &mut dyn WriteStore, cursor: Option<&[u8]>| {
            let page = Table::<K, Old>::new(tag).page(store, cursor, STEP_ROWS);
            for (key, old) in page.entries {
                table.table.put(store, &key, &convert(old));
            }
            Ok(page.next)
        };
        let step = Box::new(step);
        Self { from_schema, tag, old_key: K::stored_parts, old_row: Old::stored_as, step }
    }

    /// Converts keys and rows. The cursor is a key of the table, and then one of a waiting row.
    pub fn of_entries<K: Key, V: Codec, OldKey: Key + 'static, Old: Codec + 'static>(
        table: IndexedTable<K, V>,
        from_schema: u32,
        convert: fn(OldKey, Old) -> (K, V),
    ) -> Self {
        let tag = table.table.tag;
        let step = move |store: &mut dyn WriteStore, cursor: Option<&[u8]>| {
            if let Some(from) = cursor.filter(|from| from.starts_with(WAITING)) {
                return Ok(bring_back(store, from));
            }
            let old_table = Table::<OldKey, Old>::new(tag);
            let page = old_table.page(store, cursor, STEP_ROWS);
            for (old_key, old) in page.entries {
                old_table.delete(store, &old_key);
                let (key, row) = convert(old_key, old);
                let waiting = [WAITING, &table.table.stored_key(&key)].concat();
                if store.get(&waiting).is_some() {
                    let message = format!("the conversion gives two rows of table {tag} one key");
                    return Err(Failure::of(errors::DUPLICATE, message));
                }
                store.put(&waiting, &row.pack());
            }
            Ok(page.next.or_else(|| Some([WAITING, &[tag]].concat())))
        };
        let step = Box::new(step);
        Self { from_schema, tag, old_key: OldKey::stored_parts, old_row: Old::stored_as, step }
    }

    pub(super) fn layout(&self, nodes: &mut Nodes) -> ConversionLayout {
        let key = named_parts((self.old_key)(nodes), &[], nodes);
        let row = (self.old_row)(nodes);
        ConversionLayout { tag: self.tag, from_schema: self.from_schema, key, row }
    }

    pub(super) fn step(&self, store: &mut dyn WriteStore, cursor: Option<&[u8]>) -> Stepped {
        (self.step)(store, cursor)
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
