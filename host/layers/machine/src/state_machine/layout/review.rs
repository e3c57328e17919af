//! Weighs each difference between the record of a module's rows and a version, table by table.

use std::collections::BTreeSet;

use quorate_wire::Description;
use quorate_wire::layout::{ConversionLayout, Layout, Node, NodeId, TableLayout};

use super::fit::Unfit;
use super::merge::{Merge, Pair};
use super::record::{Record, RecordedTable};
use super::stored::{PROOF_ROWS_MAX, StoredRows};
use super::{RowChange, Weight, assumed};
use crate::state_machine::registry::Installed;
use crate::types::ViewError;

/// The way from the schema of the stored rows to that of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SchemaChange {
    /// The module's name has no rows yet.
    First,
    Same,
    /// The version serves the rows while steps migrate them.
    InSteps {
        from: u32,
    },
    /// The rows are migrated within the activation.
    Whole {
        from: u32,
    },
}

impl SchemaChange {
    pub fn of(stored: Option<u32>, description: &Description) -> Self {
        match stored {
            None => Self::First,
            Some(from) if from == description.schema => Self::Same,
            Some(from) if description.serves.contains(&from) => Self::InSteps { from },
            Some(from) => Self::Whole { from },
        }
    }

    fn source(self) -> Option<u32> {
        match self {
            Self::First | Self::Same => None,
            Self::InSteps { from } | Self::Whole { from } => Some(from),
        }
    }
}

/// The layout that a version declares, or is assumed to have.
pub(super) struct Version {
    pub layout: Layout,
    pub is_assumed: bool,
    pub change: SchemaChange,
}

impl Version {
    pub fn of(module: &Installed, stored: Option<u32>) -> Self {
        let api = module.api.as_deref();
        let declared = api.and_then(|api| api.layout.clone());
        Self {
            is_assumed: declared.is_none(),
            layout: declared.unwrap_or_else(|| assumed::layout(&module.description, api)),
            change: SchemaChange::of(stored, &module.description),
        }
    }

    /// Returns whether a function of the author may change any row.
    pub fn migrates_by_hand(&self) -> bool {
        self.layout.migrates_by_hand && self.change.source().is_some()
    }

    fn conversions(&self, tag: u8) -> Vec<&ConversionLayout> {
        let runs = |it: &&ConversionLayout| Some(it.from_schema) == self.change.source();
        self.layout.conversions.iter().filter(runs).filter(|it| it.tag == tag).collect()
    }
}

/// The result of comparing a version with the stored rows.
#[derive(Debug, Default)]
pub struct Review {
    pub changes: Vec<RowChange>,
    /// The record after the activation. `None` below level 8.
    pub next: Option<Record>,
    /// The tags of the tables about which the changes say everything.
    pub checked: BTreeSet<u8>,
}

pub(super) struct Reviewer<'a> {
    pub record: &'a Record,
    pub version: &'a Version,
    /// `None` stands for any rows that the record allows.
    rows: Option<&'a StoredRows<'a>>,
    is_migrated: bool,
    pub next: Record,
    changes: Vec<RowChange>,
    checked: BTreeSet<u8>,
}

/// The key and the row of a table.
#[derive(Clone, Copy)]
struct Entry {
    key: NodeId,
    row: NodeId,
}

impl Entry {
    fn of(table: &TableLayout) -> Self {
        Self { key: table.key, row: table.row }
    }
}

impl<'a> Reviewer<'a> {
    pub fn new(
        record: &'a Record,
        version: &'a Version,
        rows: Option<&'a StoredRows<'a>>,
        is_migrated: bool,
    ) -> Self {
        let (next, changes, checked) = Default::default();
        Self { record, version, rows, is_migrated, next, changes, checked }
    }

    pub fn run(mut self) -> Result<Review, ViewError> {
        if self.version.is_assumed {
            let text = "the module declares no layout, because it is written by hand or built with \
                        the SDK of an earlier release";
            self.changes.push(RowChange::new(Weight::NotChecked, text));
        }
        for table in &self.version.layout.tables {
            self.table(table)?;
        }
        for table in &self.record.tables {
            if !self.is_declared(table.layout.tag) {
                self.left_out(table)?;
            }
        }
        self.other_tags()?;
        Ok(Review { changes: self.changes, next: Some(self.next), checked: self.checked })
    }

    /// Returns whether the version has a table or an index with a tag.
    pub fn is_declared(&self, tag: u8) -> bool {
        let has_it = |table: &TableLayout| table.indexes.iter().any(|index| index.tag == tag);
        self.version.layout.tables.iter().any(|table| table.tag == tag || has_it(table))
    }

    pub fn has_keys(&self, tag: u8) -> Result<bool, ViewError> {
        match self.rows {
            Some(rows) => Ok(rows.first(tag)?.is_some()),
            None => Ok(self.record.table(tag).is_some()),
        }
    }

    /// Returns whether the keys with a tag are those of a table: an index has no values.
    pub fn has_rows(&self, tag: u8) -> Result<bool, ViewError> {
        match self.rows {
            Some(rows) => Ok(rows.first(tag)?.is_some_and(|value| !value.is_empty())),
            None => self.has_keys(tag),
        }
    }

    /// Adds a change of a table. A migration that has not run yet may still remove its cause.
    pub fn add(&mut self, table: &TableLayout, RowChange { weight, text }: RowChange) {
        let is_whole = matches!(self.version.change, SchemaChange::Whole { .. });
        // A conversion runs first, and reads the rows as they are now.
        let is_open = !self.is_migrated && self.version.conversions(table.tag).is_empty();
        let may_pass = is_whole && is_open && self.version.migrates_by_hand();
        let weight = if may_pass && weight >= Weight::Lost { Weight::Pending } else { weight };
        self.changes.push(RowChange::new(weight, format!("table {}: {text}", table.name)));
    }

    fn table(&mut self, table: &'a TableLayout) -> Result<(), ViewError> {
        let recorded = self.record.table(table.tag);
        let is_empty = !self.has_keys(table.tag)?;
        let is_rewritten = match self.rows.filter(|_| self.is_migrated) {
            Some(rows) => rows.are_rewritten(table.tag)?,
            None => false,
        };
        let conversions = self.version.conversions(table.tag);
        let is_fresh = is_empty || is_rewritten || !conversions.is_empty();
        let mut nodes = std::mem::take(&mut self.next.nodes);
        let old = self.trusted(recorded)?;
        let (joined, mut changes) =
            self.join(old.filter(|_| !is_fresh), Entry::of(table), &mut nodes);
        self.next.nodes = nodes;

        let mut read = Entry::of(table);
        if let Some(conversion) = conversions.first().filter(|_| !self.is_migrated) {
            read = Entry { key: conversion.key, row: conversion.row };
            changes.push(self.converted(conversions.len()));
        }
        if is_fresh && !is_rewritten {
            changes.extend(self.join(old, read, &mut Vec::new()).1);
        }
        if old.is_none() && !is_empty && !is_rewritten {
            changes
                .push(RowChange::new(Weight::NotChecked, "the layout of its rows is not recorded"));
        }
        changes.extend(self.renamed(table, recorded.filter(|_| !is_rewritten))?);
        if is_empty {
            changes.iter_mut().filter(|it| it.weight >= Weight::Lost).for_each(|change| {
                *change =
                    RowChange::new(Weight::Harmless, format!("{}; it has no rows", change.text));
            });
        } else if !is_rewritten {
            self.try_rows(table.tag, read.row, &mut changes)?;
        }
        if changes.iter().all(|change| change.weight != Weight::NotChecked) {
            self.checked.insert(table.tag);
        }
        let mut seen = BTreeSet::new();
        for change in changes.into_iter().filter(|change| seen.insert(change.text.clone())) {
            self.add(table, change);
        }

        let is_converted = is_rewritten || !conversions.is_empty();
        let indexes = self.indexes(table, recorded, is_converted)?;
        let first = recorded.filter(|_| !is_fresh).map_or(table, |recorded| &recorded.layout);
        let layout = TableLayout {
            name: table.name.clone(),
            first_name: first.first_name.clone(),
            tag: table.tag,
            key: joined.key,
            row: joined.row,
            indexes,
        };
        self.next.tables.push(RecordedTable { layout, is_assumed: self.version.is_assumed });
        Ok(())
    }

    /// Returns a recorded table, unless its layout is assumed and its rows have another form.
    fn trusted(
        &self,
        table: Option<&'a RecordedTable>,
    ) -> Result<Option<&'a RecordedTable>, ViewError> {
        let (Some(RecordedTable { layout, is_assumed: true }), Some(rows)) = (table, self.rows)
        else {
            return Ok(table);
        };
        let is_wrong = rows.contradict(layout.tag, &self.record.nodes, layout.row)?;
        Ok(table.filter(|_| !is_wrong))
    }

    /// Compares key and row with the recorded ones, and adds the joined types to `nodes`.
    fn join(
        &self,
        old: Option<&RecordedTable>,
        new: Entry,
        nodes: &mut Vec<Node>,
    ) -> (Entry, Vec<RowChange>) {
        let is_assumed = self.version.is_assumed || old.is_some_and(|old| old.is_assumed);
        let old = old.map(|old| Entry::of(&old.layout));
        let mut merge =
            Merge::new(&self.record.nodes, &self.version.layout.nodes, is_assumed, nodes);
        let key = merge.run(Pair { old: old.map(|old| old.key), new: Some(new.key) }, "key");
        // Only the values of rows can be proven readable.
        for change in merge.changes.iter_mut().filter(|it| it.weight == Weight::Unreadable) {
            change.weight = Weight::Misread;
        }
        let row = merge.run(Pair { old: old.map(|old| old.row), new: Some(new.row) }, "row");
        (Entry { key, row }, merge.changes)
    }

    fn converted(&self, conversions: usize) -> RowChange {
        match self.version.change {
            SchemaChange::InSteps { from } => RowChange::new(
                Weight::Misread,
                format!("it is converted within the activation, so take {from} out of `serves`"),
            ),
            _ if conversions > 1 => RowChange::new(Weight::Misread, "two functions convert it"),
            _ => RowChange::new(Weight::Harmless, "each row is converted"),
        }
    }

    /// Weighs another name for the rows with a tag.
    fn renamed(
        &self,
        table: &TableLayout,
        recorded: Option<&RecordedTable>,
    ) -> Result<Option<RowChange>, ViewError> {
        let Some(RecordedTable { layout: old, .. }) = recorded else {
            let is_new = self.version.change != SchemaChange::First && !self.has_keys(table.tag)?;
            return Ok(is_new.then(|| RowChange::new(Weight::Harmless, "it is new")));
        };
        if old.name == table.name {
            return Ok(None);
        }
        let successor = self.successor(old);
        let is_declared = table.first_name != table.name || successor.is_none();
        let names = [&old.name, &old.first_name];
        let is_same = names.contains(&&table.first_name) || names.contains(&&table.name);
        let weight = match successor {
            _ if is_same && is_declared => {
                return Ok(Some(RowChange::new(Weight::Harmless, format!("it was {}", old.name))));
            }
            Some(successor) if self.is_filled_by_hand(successor)? => Weight::NotChecked,
            None if self.version.is_assumed => Weight::Lost,
            _ => Weight::Misread,
        };
        let text = format!(
            "its number {} has the rows of {} (write #[renamed_from({})] if they are its own)",
            table.tag,
            old.name,
            old.first_name.to_ascii_uppercase()
        );
        Ok(Some(RowChange::new(weight, text)))
    }

    /// Returns the table that has the name of a recorded one, and another tag.
    fn successor(&self, old: &TableLayout) -> Option<&'a TableLayout> {
        let has_name = |table: &TableLayout| table.name == old.name || table.first_name == old.name;
        self.version.layout.tables.iter().find(|table| table.tag != old.tag && has_name(table))
    }

    /// Returns whether a table has a new tag, to which the author's migration brings rows.
    fn is_filled_by_hand(&self, table: &TableLayout) -> Result<bool, ViewError> {
        let is_later = matches!(self.version.change, SchemaChange::InSteps { .. });
        let is_new = self.version.migrates_by_hand() && self.record.table(table.tag).is_none();
        Ok(is_new && (is_later || self.has_keys(table.tag)?))
    }

    /// Lets the stored rows decide what the layouts leave open.
    fn try_rows(
        &self,
        tag: u8,
        row: NodeId,
        changes: &mut Vec<RowChange>,
    ) -> Result<(), ViewError> {
        let Some(rows) = self.rows else { return Ok(()) };
        let nodes = &self.version.layout.nodes;
        let has = |weight| changes.iter().any(|change: &RowChange| change.weight == weight);
        if has(Weight::Unreadable) {
            let (weight, proof) = match rows.prove(tag, nodes, row)? {
                None => (Weight::Harmless, "all stored rows are readable".to_owned()),
                Some(Unfit::Undecodable) => {
                    (Weight::Misread, "a stored row is unreadable".to_owned())
                }
                Some(Unfit::Undecided) => (
                    Weight::Misread,
                    format!("the host can try only {PROOF_ROWS_MAX} rows of a known layout"),
                ),
            };
            for change in changes.iter_mut().filter(|it| it.weight == Weight::Unreadable) {
                *change = RowChange::new(weight, format!("{}, and {proof}", change.text));
            }
        } else if has(Weight::NotChecked)
            && !self.version.is_assumed
            && rows.contradict(tag, nodes, row)?
        {
            let text = format!("the rows with its number {tag} have another encoding");
            changes.push(RowChange::new(Weight::Misread, text));
        }
        Ok(())
    }

    /// Weighs a recorded table whose tag the version does not use, and keeps its layout.
    fn left_out(&mut self, recorded: &RecordedTable) -> Result<(), ViewError> {
        let old = &recorded.layout;
        if !self.has_keys(old.tag)? {
            return Ok(());
        }
        let is_served = matches!(self.version.change, SchemaChange::InSteps { .. });
        let change = match self.successor(old) {
            Some(_) if is_served && !self.version.is_assumed => Some((
                Weight::Misread,
                format!("no constant in the `mod` serves its rows, which have number {}", old.tag),
            )),
            Some(new) if self.is_filled_by_hand(new)? => {
                Some((Weight::NotChecked, format!("the migration moves it to number {}", new.tag)))
            }
            Some(new) => Some((
                Weight::Misread,
                format!("its rows have number {}, not {}", old.tag, new.tag),
            )),
            None if self.version.is_assumed => None,
            None => Some((Weight::Lost, "it is gone, and its rows stay stored".to_owned())),
        };
        if let Some((weight, text)) = change {
            self.add(old, RowChange::new(weight, text));
        }
        // Such a module may have tables that it does not describe, and may have migrated them.
        if self.version.is_assumed && self.version.migrates_by_hand() {
            return Ok(());
        }
        let mut copy = Merge::new(&self.record.nodes, &[], false, &mut self.next.nodes);
        let key = copy.run(Pair { old: Some(old.key), new: None }, "");
        let row = copy.run(Pair { old: Some(old.row), new: None }, "");
        let layout = TableLayout { key, row, indexes: Vec::new(), ..old.clone() };
        self.next.tables.push(RecordedTable { layout, is_assumed: recorded.is_assumed });
        Ok(())
    }

    /// Names the rows that belong to no known table, such as one outside the `mod`.
    fn other_tags(&mut self) -> Result<(), ViewError> {
        if self.version.is_assumed {
            return Ok(());
        }
        for tag in 0..u8::MAX {
            if self.is_declared(tag) || self.record.table(tag).is_some() {
                continue;
            }
            if self.record.abandoned.contains(&tag) {
                self.next.abandoned.insert(tag);
            } else if self.has_rows(tag)? {
                let text = format!("the rows with number {tag} belong to no constant in the `mod`");
                self.changes.push(RowChange::new(Weight::NotChecked, text));
            }
        }
        Ok(())
    }
}
