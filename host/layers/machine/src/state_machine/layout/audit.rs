//! Compares the types with which the author's migration has read and written rows with the types
//! that these rows have.
//!
//! A migration may read a row that it has written itself, so the audit remembers the writer of each
//! key. A read is compared with that writer, or else with the record. At the end, the last writer
//! of each row is compared with the layout that will read the row.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_wire::Codec;
use quorate_wire::layout::Node;
use quorate_wire::migration::{ACCESS_REPORT, AccessKind, AccessReport, TableUse};

use super::merge::{Merge, Pair, Rigour};
use super::record::{Record, RecordedTable};
use super::review::{Entry, Review};
use super::stored::{StoredRows, Values};
use super::{RowChange, Weight};
use crate::state_machine::keys;
use crate::state_machine::registry::Registry;
use crate::types::{Feature, Range, ViewError};
use crate::wasm::Overlay;

/// The number of different uses in one migration: each kind of access to each tag, with four types.
const USES_MAX: usize = 4096;

pub struct Audit {
    module: String,
    /// The record from before the migration.
    record: Record,
    /// The tags in that record that had rows then.
    filled: BTreeSet<u8>,
    /// The tags of the tables that have the version's layout, because a conversion has run first.
    converted: BTreeSet<u8>,
    /// True if an unrecorded table is a reason to ask.
    doubts_unrecorded: bool,
    /// The weight of an unknown encoding in the stored rows, unless its fingerprint is unchanged.
    doubt: Weight,
    uses: Vec<TableUse>,
    /// The position in `uses` of the last writer of each key.
    writers: BTreeMap<Vec<u8>, usize>,
    /// The writer and the reader of the rows that were read. Stored rows have no writer.
    reads: BTreeSet<(Option<usize>, usize)>,
    /// True if a report was missing, unreadable or too large.
    is_incomplete: bool,
    /// The bytes that the reports have added to the writes of the migration.
    pub report_bytes: u64,
}

/// A layout of rows. `None` stands for bytes without a type.
type Side<'a> = Option<(&'a [Node], Entry)>;

fn side_of(table_use: &TableUse) -> Side<'_> {
    table_use.types.as_ref().map(|it| (&it.nodes[..], Entry { key: it.key, row: it.row }))
}

/// Returns the serious changes between two layouts, and whether the new one has new parts.
fn compare(old: Side<'_>, new: Side<'_>, rigour: Rigour, doubt: Weight) -> (Vec<RowChange>, bool) {
    let (Some((old_nodes, old)), Some((new_nodes, new))) = (old, new) else {
        return (vec![RowChange::unproven("the bytes of its rows pass without a table")], false);
    };
    let mut joined = Vec::new();
    let mut merge = Merge::new(old_nodes, new_nodes, rigour, &mut joined);
    merge.doubt = doubt;
    merge.entries(Some(old), Some(new), "row");
    merge.changes.retain(|change| change.weight.is_serious());
    (merge.changes, merge.has_new_parts)
}

impl Registry {
    /// Begins the audit of a migration, before its first step.
    pub fn audit(
        &self,
        state: &Overlay,
        module: &str,
        converted: BTreeSet<u8>,
    ) -> Result<Audit, ViewError> {
        let (record, rows) = (self.record_of(state, module)?, StoredRows::new(state, module)?);
        let mut filled = BTreeSet::new();
        for tag in record.tables.iter().map(|table| table.layout.tag) {
            if rows.first(Values::Table(tag))?.is_some() {
                filled.insert(tag);
            }
        }
        let is_cautious = self.level.has(Feature::CautiousSwaps);
        let doubts_unrecorded = is_cautious || !self.follows_assumed_service(state, module)?;
        Ok(Audit {
            module: module.to_owned(),
            record,
            filled,
            converted,
            doubts_unrecorded,
            doubt: if is_cautious { Weight::Unproven } else { Weight::NotChecked },
            uses: Vec::new(),
            writers: BTreeMap::new(),
            reads: BTreeSet::new(),
            is_incomplete: false,
            report_bytes: 0,
        })
    }
}

impl Audit {
    fn report_key(&self) -> Bytes {
        [&keys::space(&self.module), ACCESS_REPORT].concat().into()
    }

    /// Asks the module for a report of its next step.
    pub fn ask(&mut self, state: &mut Overlay) {
        let before = state.written_bytes();
        state.put(self.report_key(), Bytes::new());
        self.report_bytes += state.written_bytes() - before;
    }

    /// Takes the report of a step out of the store. A step of a conversion has none.
    pub fn collect(&mut self, state: &mut Overlay) -> Result<(), ViewError> {
        let (low, before) = (self.report_key(), state.written_bytes());
        let range = Range { low: &low, high: &keys::end(&low), reverse: false };
        let mut packed = Vec::new();
        for (key, piece) in state.scan(range, usize::MAX, usize::MAX)?.pairs {
            packed.extend_from_slice(&piece);
            state.delete(key);
        }
        self.report_bytes += 2 * (state.written_bytes() - before) + packed.len() as u64;

        if !packed.is_empty() {
            let added = AccessReport::unpack(&packed).ok().and_then(|report| self.add(report));
            self.is_incomplete |= added.is_none();
        }
        Ok(())
    }

    /// Returns `None` if a part of the report cannot be followed.
    fn add(&mut self, AccessReport { uses, accesses }: AccessReport) -> Option<()> {
        let mut positions = Vec::new();
        for table_use in uses {
            if positions.len().max(self.uses.len()) == USES_MAX {
                return None;
            }
            let known = self.uses.iter().position(|known| *known == table_use);
            positions.push(known.unwrap_or(self.uses.len()));
            if known.is_none() {
                self.uses.push(table_use);
            }
        }
        for (position, key) in accesses {
            let position = *positions.get(position as usize)?;
            if self.uses[position].kind == AccessKind::Write {
                self.writers.insert(key, position);
            } else {
                self.reads.insert((self.writers.get(&key).copied(), position));
            }
        }
        Some(())
    }

    fn changing_uses(&self) -> impl Iterator<Item = &TableUse> {
        self.uses.iter().filter(|it| matches!(it.kind, AccessKind::Write | AccessKind::Delete))
    }

    /// Returns the tags of the tables that were changed behind the back of their indexes.
    pub fn unindexed_tables(&self) -> BTreeSet<u8> {
        self.changing_uses().filter(|it| !it.keeps_indexes).map(|it| it.tag).collect()
    }

    /// Weighs all accesses. `next` is the record after the migration.
    pub fn judge(&self, state: &Overlay, next: &Record) -> Result<Review, ViewError> {
        let mut changes = Vec::new();
        let mut add = |table_use: &TableUse, verb: &str, found: Vec<RowChange>| {
            let tag = table_use.tag;
            let table = next.table(tag).or(self.record.table(tag));
            let name = table.map_or_else(|| format!("number {tag}"), |it| it.layout.name.clone());
            for RowChange { weight, text } in found {
                let text = format!("table {name}, as #[migrate] {verb} it: {text}");
                let change = RowChange::new(weight, text);
                if !changes.contains(&change) {
                    changes.push(change);
                }
            }
        };

        for (writer, reader) in &self.reads {
            let (writer, reader) = (writer.map(|at| &self.uses[at]), &self.uses[*reader]);
            add(reader, "reads", self.judge_read(writer, reader, next));
        }
        for lookup in self.uses.iter().filter(|it| it.kind == AccessKind::Lookup) {
            add(lookup, "searches", self.judge_lookup(lookup, next));
        }

        // A row that a later step has deleted is never read again.
        let (space, mut last_writers) = (keys::space(&self.module), BTreeSet::new());
        for (key, writer) in &self.writers {
            if !last_writers.contains(writer) && state.get(&[&space, &key[..]].concat())?.is_some()
            {
                last_writers.insert(*writer);
            }
        }
        for writer in last_writers.into_iter().map(|at| &self.uses[at]) {
            add(writer, "writes", Self::judge_write(writer, next));
        }

        if self.is_incomplete {
            changes.push(RowChange::unproven("the host cannot follow the accesses of #[migrate]"));
        }
        Ok(Review { changes, ..Review::default() })
    }

    /// Returns the layout that the rows with a tag had when the author's migration began.
    fn stored<'a>(&'a self, tag: u8, next: &'a Record) -> Option<(&'a [Node], &'a RecordedTable)> {
        let record = if self.converted.contains(&tag) { next } else { &self.record };
        Some((&record.nodes, record.table(tag)?))
    }

    fn judge_read(
        &self,
        writer: Option<&TableUse>,
        reader: &TableUse,
        next: &Record,
    ) -> Vec<RowChange> {
        let (old, rigour) = match (writer, self.stored(reader.tag, next)) {
            (Some(TableUse { types: None, .. }), _) if reader.types.is_none() => return Vec::new(),
            (Some(writer), _) => (side_of(writer), Rigour::Strict),
            (None, Some((nodes, table))) => {
                let rigour = if table.is_assumed { Rigour::Assumed } else { Rigour::Strict };
                (Some((nodes, Entry::of(&table.layout))), rigour)
            }
            (None, None) if self.doubts_unrecorded && reader.types.is_some() => {
                return vec![RowChange::unproven("the layout of its rows is not recorded")];
            }
            (None, None) => return Vec::new(),
        };

        // This version has written a row with a writer, and each row that it has converted.
        let is_own = writer.is_some() || self.converted.contains(&reader.tag);
        let doubt = if is_own { Weight::NotChecked } else { self.doubt };

        // A type with fewer fields may only look at the rows. Their other values are at stake if
        // the table changes, or if the type has fields in their place, which would be empty.
        let (mut changes, has_new_parts) = compare(old, side_of(reader), rigour, doubt);
        let may_lose = has_new_parts || self.changing_uses().any(|it| it.tag == reader.tag);
        changes.retain(|change| match change.weight {
            // A value that cannot be decoded has ended the migration.
            Weight::Unreadable => false,
            Weight::Dropped => may_lose,
            _ => true,
        });
        changes
    }

    /// A search with another type of key finds nothing. That is meant if the migration gives the
    /// table such keys.
    fn judge_lookup(&self, lookup: &TableUse, next: &Record) -> Vec<RowChange> {
        let has_index = |record: &Record| {
            record.tables.iter().flat_map(|it| &it.layout.indexes).any(|it| it.tag == lookup.tag)
        };
        if has_index(&self.record) && !has_index(next) {
            return vec![RowChange::unproven("it is an index that this version does not declare")];
        }

        let (Some((old_nodes, table)), Some((nodes, entry))) =
            (self.stored(lookup.tag, next), side_of(lookup))
        else {
            return Vec::new();
        };
        let is_same = |it: &TableUse| (it.tag, &it.types) == (lookup.tag, &lookup.types);
        let is_written = self.uses.iter().any(|it| it.kind == AccessKind::Write && is_same(it));
        if is_written || table.is_assumed || !self.filled.contains(&lookup.tag) {
            return Vec::new();
        }

        let mut joined = Vec::new();
        let mut merge = Merge::new(old_nodes, nodes, Rigour::Strict, &mut joined);
        merge.run(Pair { old: Some(table.layout.key), new: Some(entry.key) }, "key");
        let serious = merge.changes.into_iter().filter(|change| change.weight.is_serious());
        serious.map(|change| RowChange::unproven(change.text)).collect()
    }

    fn judge_write(writer: &TableUse, next: &Record) -> Vec<RowChange> {
        let Some(table) = next.table(writer.tag) else { return Vec::new() };
        let new = Some((&next.nodes[..], Entry::of(&table.layout)));
        let (mut changes, _) = compare(side_of(writer), new, Rigour::Strict, Weight::NotChecked);
        for change in &mut changes {
            change.weight = match change.weight {
                // The record would not know the field, and so could not protect it.
                Weight::Dropped => Weight::Misread,
                Weight::Unreadable => Weight::Unproven,
                other => other,
            };
        }
        changes
    }
}
