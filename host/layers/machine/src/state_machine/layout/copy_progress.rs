//! The row of the state that says how far the [copy](quorate_wire::migration) of a module's
//! converted tables is. A module without such a copy has no row.

use std::collections::BTreeSet;

use quorate_wire::migration::{RELOCATION, Relocation};
use quorate_wire::{Codec, codec};

use crate::state_machine::{keys, rows};
use crate::types::ViewError;
use crate::wasm::Overlay;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyProgress {
    /// The keys of an earlier copy are removed.
    Clearing,
    /// The copy has the rows of these tables whose keys are below `next`.
    Filling { tags: BTreeSet<u8>, next: Vec<u8> },
    /// The new version is active, and the copy moves into the place of the tables.
    Moving(Relocation),
}
codec!(enum CopyProgress { 0 = Clearing, 1 = Filling { tags, next }, 2 = Moving(relocation) });

impl CopyProgress {
    pub fn find(state: &Overlay, module: &str) -> Result<Option<Self>, ViewError> {
        let key = keys::copy(module);
        state.get(&key)?.map(|row| rows::unpack(&key, &row)).transpose()
    }

    /// Writes the row. The module gets its own key, which the host never reads.
    pub fn keep(&self, state: &mut Overlay, module: &str) {
        state.put(keys::copy(module), self.pack().into());
        if let Self::Moving(relocation) = self {
            state.put([&keys::space(module), RELOCATION].concat().into(), relocation.pack().into());
        }
    }

    pub fn remove(&self, state: &mut Overlay, module: &str) {
        state.delete(keys::copy(module));
        if let Self::Moving(_) = self {
            state.delete([&keys::space(module), RELOCATION].concat().into());
        }
    }
}
