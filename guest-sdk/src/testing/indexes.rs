//! Builds the indexes of a service, as the host does when a version becomes active.

use quorate_wire::layout::IndexStep;
use quorate_wire::{Codec, Failure};

use super::harness::follow;
use super::memory::MemoryStore;
use crate::machine::Machine;
use crate::store::{PAGE_ROWS_MAX, WriteStore};

pub(super) fn build_indexes<M: Machine>(store: &mut MemoryStore) -> Result<(), Failure> {
    let Some(layout) = M::api().and_then(|api| api.layout) else { return Ok(()) };
    let schema = M::describe().schema;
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
