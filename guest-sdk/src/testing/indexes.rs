//! Builds the indexes of a service, as the host does when a version becomes active.

use quorate_wire::layout::{INCOMPLETE_INDEXES, IndexStep};
use quorate_wire::{Codec, Failure};

use super::harness::follow;
use super::memory::MemoryStore;
use crate::machine::Machine;
use crate::store::{PAGE_ROWS_MAX, WriteStore};

/// Lets a migration find the keys of each index in its table, as they are not built yet.
pub(super) fn distrust_indexes<M: Machine>(store: &mut MemoryStore) {
    let Some(layout) = M::api().and_then(|api| api.layout) else { return };
    let indexes = layout.tables.iter().flat_map(|table| &table.indexes);
    store.put(INCOMPLETE_INDEXES, &Vec::from_iter(indexes.map(|index| index.tag)));
}

pub(super) fn build_indexes<M: Machine>(store: &mut MemoryStore) -> Result<(), Failure> {
    let Some(layout) = M::api().and_then(|api| api.layout) else { return Ok(()) };
    let schema = M::describe().schema;
    store.delete(INCOMPLETE_INDEXES);
    for index in layout.tables.iter().flat_map(|table| &table.indexes) {
        store.delete_range(&[index.tag], &[index.tag + 1]);
        follow(|from| {
            let from = from.map(<[u8]>::to_vec);
            let step = IndexStep { tag: index.tag, from, rows_max: PAGE_ROWS_MAX };
            M::migrate(store, schema, Some(&step.pack()))
        })?;
    }
    store.savepoint();
    Ok(())
}
