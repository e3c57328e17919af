//! The row of the state that says how the rows of a module are laid out.

use std::collections::BTreeSet;

use quorate_wire::layout::{
    Fingerprint, INCOMPLETE_INDEXES, Layout, Node, OtherRows, QueueLayout, TableLayout,
};
use quorate_wire::{Codec, DecodeError, Reader, Writer, codec};

use super::review::Version;
use crate::state_machine::registry::{Activation, Installed, Registry};
use crate::state_machine::{MachineView, keys, rows};
use crate::types::{Feature, Range, ViewError};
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
    /// `None` in a record that was written below level 9.
    pub extension: Option<RecordExtension>,
}

impl Codec for Record {
    fn encode(&self, out: &mut Writer) {
        let Self { nodes, tables, incomplete, abandoned, extension } = self;
        out.byte(if extension.is_some() { 2 } else { 1 });
        nodes.encode(out);
        tables.encode(out);
        incomplete.encode(out);
        abandoned.encode(out);
        extension.iter().for_each(|extension| extension.encode(out));
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let is_extended = match input.byte()? {
            known @ (1 | 2) => known == 2,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            nodes: Codec::decode(input)?,
            tables: Codec::decode(input)?,
            incomplete: Codec::decode(input)?,
            abandoned: Codec::decode(input)?,
            extension: is_extended.then(|| Codec::decode(input)).transpose()?,
        })
    }
}

/// The part of a record that only strict reviews use.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordExtension {
    /// The tags of the tables that the last version lacks too, so that their loss is approved.
    pub unused_tables: BTreeSet<u8>,
    pub queues: Vec<QueueLayout>,
    /// The same for queues, by their names.
    pub unused_queues: BTreeSet<String>,
    /// The same for jobs without a queue.
    pub has_unused_jobs: bool,
    /// The fingerprints of the last versions that could use such rows.
    pub other_rows: OtherRows,
    pub job_decoder: Option<Fingerprint>,
    /// The tags of the tables that were converted before the latest migration in steps began.
    pub converted: BTreeSet<u8>,
    /// True if the steps of that migration may do what the host cannot check.
    pub accepts_unproven: bool,
}
codec!(struct RecordExtension {
    unused_tables, queues, unused_queues, has_unused_jobs, other_rows, job_decoder, converted,
    accepts_unproven,
});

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
        self.list_incomplete(state, module)
    }

    /// Tells the module which indexes it must not read.
    pub fn list_incomplete(&self, state: &mut Overlay, module: &str) -> Result<(), ViewError> {
        let list = [&keys::space(module), INCOMPLETE_INDEXES].concat();
        if !self.incomplete.is_empty() {
            state.put(list.into(), self.incomplete.iter().copied().collect());
        } else if state.get(&list)?.is_some() {
            state.delete(list.into());
        }
        Ok(())
    }

    /// Notes that the indexes of some tables must be built again.
    pub fn distrust_indexes(&mut self, tags: &BTreeSet<u8>) {
        let tables = self.tables.iter().filter(|table| tags.contains(&table.layout.tag));
        self.incomplete.extend(tables.flat_map(|it| &it.layout.indexes).map(|index| index.tag));
    }

    pub fn table(&self, tag: u8) -> Option<&RecordedTable> {
        self.tables.iter().find(|table| table.layout.tag == tag)
    }
}

impl MachineView {
    /// Returns whether steps are under way that complete an index of a module. Blocks.
    pub fn builds_index(&self, module: Option<&str>) -> bool {
        let Some(active) = self.module(module) else { return false };
        let steps = self.place(active.place()).migration.as_ref();
        let list = || [&keys::space(active.name()), INCOMPLETE_INDEXES].concat();
        steps.is_some_and(|steps| steps.stopped.is_none())
            && matches!(self.store().get(&list()), Ok(Some(_)))
    }
}

impl Registry {
    /// Returns the record of a module's name. The last version that was active stands for a record
    /// or an extension that an earlier level has not written.
    pub(super) fn record_of(&self, state: &Overlay, name: &str) -> Result<Record, ViewError> {
        let stored = Record::find(state, name)?;
        let needs_extension = self.level.has(Feature::StrictLayouts);
        if let Some(record) = stored.as_ref()
            && (record.extension.is_some() || !needs_extension)
        {
            return Ok(record.clone());
        }
        let last = match self.last_active(state, name)? {
            Some(last) if self.schemas.contains_key(name) => Version::of(last, None),
            _ => return Ok(stored.unwrap_or_default()),
        };

        let Version { layout: Layout { nodes, tables, runs_jobs, .. }, is_assumed, .. } = last;
        let used: BTreeSet<_> = tables.iter().map(|table| table.tag).collect();
        let tables = tables.into_iter().map(|layout| RecordedTable { layout, is_assumed });
        let mut record = stored.unwrap_or_else(|| Record {
            nodes,
            tables: tables.collect(),
            ..Record::default()
        });
        let tags = record.tables.iter().map(|table| table.layout.tag);
        record.extension = needs_extension.then(|| RecordExtension {
            unused_tables: tags.filter(|tag| !used.contains(tag)).collect(),
            has_unused_jobs: !runs_jobs,
            ..RecordExtension::default()
        });
        Ok(record)
    }

    /// Returns whether the last version was a service of release 0.4.0, which declares no layout.
    pub(super) fn follows_assumed_service(
        &self,
        state: &Overlay,
        name: &str,
    ) -> Result<bool, ViewError> {
        let api = self.last_active(state, name)?.and_then(|last| last.api.as_deref());
        Ok(api.is_some_and(|api| api.layout.is_none() && !api.calls.is_empty()))
    }

    pub(super) fn last_active(
        &self,
        state: &Overlay,
        name: &str,
    ) -> Result<Option<&Installed>, ViewError> {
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
        let last = switches.into_iter().max_by_key(|attempt| attempt.lsn);
        Ok(last.and_then(|attempt| self.modules.get(&attempt.to)))
    }
}
