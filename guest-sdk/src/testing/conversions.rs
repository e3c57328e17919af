//! Converts the tables of a service through the copy, as the host does before it activates a
//! version that serves the old schema.

use quorate_wire::migration::{COPY, CopyStep, SchemaWay, after_conversions};
use quorate_wire::{Codec, Failure};

use super::memory::MemoryStore;
use crate::machine::Machine;
use crate::store::{self, WriteStore};

/// Returns the cursor with which the migration goes on.
pub(super) fn convert_tables<M: Machine>(
    store: &mut MemoryStore,
    from: u32,
) -> Result<Option<Vec<u8>>, Failure> {
    let Some(layout) = M::api().and_then(|api| api.layout) else { return Ok(None) };
    let schema = M::describe().schema;
    let conversions = layout.conversions_on(SchemaWay { from, to: schema });
    for tag in conversions.iter().map(|conversion| conversion.tag) {
        let rows = store::prefix(store, &[tag]).collect();
        let step = CopyStep { from_schema: from, tag, is_removal: false, rows };
        M::migrate(store, schema, Some(&step.pack()))?;
        store.delete_range(&[tag], &[tag + 1]);
    }

    for (key, value) in Vec::from_iter(store::prefix(store, COPY)) {
        store.delete(&key);
        store.put(&key[COPY.len()..], &value);
    }
    Ok((!conversions.is_empty()).then(after_conversions))
}
