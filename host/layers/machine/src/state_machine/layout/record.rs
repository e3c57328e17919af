//! The row of the state that says how the rows of a module are laid out.

use std::collections::BTreeSet;

use quorate_wire::layout::{INCOMPLETE_INDEXES, Layout, Node, TableLayout};
use quorate_wire::{Codec, codec, versioned};

use super::review::Version;
use crate::state_machine::registry::{Activation, Registry};
use crate::state_machine::{MachineView, keys, rows};
use crate::types::{ModuleDigest, Range, ViewError};
use crate::wasm::Overlay;

/// The layout that reads all stored rows: that of the last version, with the tables and fields that
/// only earlier versions had.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    pub nodes: Vec<Node>,
    /// Each table has only the indexes that the last version keeps up to date.
    pub tables: Vec<RecordedTable>,
    /// The tags of those indexes that are still to be built.
    pub incomplete: BTreeSet<u8>,
    /// The tags of former indexes whose keys are still to be removed.
    pub abandoned: BTreeSet<u8>,
}
versioned!(struct Record { 1 = { nodes, tables, incomplete, abandoned } });

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedTable {
    pub layout: TableLayout,
    /// True if the layout is [assumed](super::assumed).
    pub is_assumed: bool,
}
codec!(struct RecordedTable { layout, is_assumed });

impl Record {
    pub fn find(state: &Overlay, module: &str) -> Result<Option<Self>, ViewError> {
        let key = keys::layout(module);
        state.get(&key)?.map(|row| rows::unpack(&key, &row)).transpose()
    }

    /// Writes the record, and tells the module which indexes it must not read. A module of whose
    /// rows nothing was ever known gets no row.
    pub fn keep(&self, state: &mut Overlay, module: &str) -> Result<(), ViewError> {
        let key = keys::layout(module);
        if *self != Self::default() || state.get(&key)?.is_some() {
            state.put(key, self.pack().into());
        }
        let list = [&keys::space(module), INCOMPLETE_INDEXES].concat();
        if !self.incomplete.is_empty() {
            state.put(list.into(), self.incomplete.iter().copied().collect());
        } else if state.get(&list)?.is_some() {
            state.delete(list.into());
        }
        Ok(())
    }

    pub fn table(&self, tag: u8) -> Option<&RecordedTable> {
        self.tables.iter().find(|table| table.layout.tag == tag)
    }
}

impl MachineView {
    /// Returns whether steps are under way that complete an index of a module. Blocks.
    #[doc(hidden)]
    pub fn builds_index(&self, module: Option<&str>) -> bool {
        let Some(active) = self.module(module) else { return false };
        let steps = self.place(active.place()).migration.as_ref();
        let list = || [&keys::space(active.name()), INCOMPLETE_INDEXES].concat();
        steps.is_some_and(|steps| steps.stopped.is_none())
            && matches!(self.store().get(&list()), Ok(Some(_)))
    }
}

impl Registry {
    /// Returns the record of a module's name. Rows from before level 8 have none, so the last
    /// version that was active stands for it.
    pub(super) fn record_of(&self, state: &Overlay, name: &str) -> Result<Record, ViewError> {
        if let Some(record) = Record::find(state, name)? {
            return Ok(record);
        }
        let last = self.last_active(state, name)?.and_then(|digest| self.modules.get(&digest));
        let Some(last) = last.filter(|_| self.schemas.contains_key(name)) else {
            return Ok(Record::default());
        };
        let Version { layout: Layout { nodes, tables, .. }, is_assumed, .. } =
            Version::of(last, None);
        let tables = tables.into_iter().map(|layout| RecordedTable { layout, is_assumed });
        Ok(Record { nodes, tables: tables.collect(), ..Record::default() })
    }

    fn last_active(&self, state: &Overlay, name: &str) -> Result<Option<ModuleDigest>, ViewError> {
        let mut switches = Vec::new();
        for place in [None, Some(name)] {
            let low = keys::at(place, keys::HISTORY);
            let range = Range { low: &low, high: &keys::end(&low), reverse: false };
            for (key, row) in state.scan(range, usize::MAX, usize::MAX)?.pairs {
                let attempt: Activation = rows::unpack(&key, &row)?;
                let module = self.modules.get(&attempt.to);
                if attempt.has_switched() && module.is_some_and(|it| it.description.name == name) {
                    switches.push(attempt);
                }
            }
        }
        Ok(switches.into_iter().max_by_key(|attempt| attempt.lsn).map(|attempt| attempt.to))
    }
}
