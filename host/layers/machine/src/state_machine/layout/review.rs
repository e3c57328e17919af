//! Weighs each difference between the record of a module's rows and a version, table by table.

use std::collections::BTreeSet;

use quorate_wire::Description;
use quorate_wire::layout::{Layout, Node, NodeId, TableLayout};

use super::fit::Unfit;
use super::merge::{Merge, Pair, Rigour};
use super::record::{Record, RecordExtension, RecordedTable};
use super::stored::{PROOF_ROWS_MAX, StoredRows, Values};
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

    pub(super) fn source(self) -> Option<u32> {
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
    /// False for a module that is written by hand, which answers for its rows by its schema.
    is_service: bool,
    pub schema: u32,
    pub change: SchemaChange,
}

impl Version {
    pub fn of(module: &Installed, stored: Option<u32>) -> Self {
        let api = module.api.as_deref();
        let declared = api.and_then(|api| api.layout.clone());
        Self {
            is_assumed: declared.is_none(),
            is_service: api.is_some_and(|api| !api.calls.is_empty()),
            layout: declared.unwrap_or_else(|| assumed::layout(&module.description, api)),
            schema: module.description.schema,
            change: SchemaChange::of(stored, &module.description),
        }
    }

    /// Returns whether release 0.5.0 could run this version. At level 9, such a version needs the
    /// token only for a change that the host has seen, and not for a mere doubt.
    pub fn predates_extension(&self) -> bool {
        self.layout.extension.is_none()
    }

    /// Returns whether a function of the author may change any row.
    pub fn migrates_by_hand(&self) -> bool {
        self.layout.migrates_by_hand && self.change.source().is_some()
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
    /// The tags of the tables whose rows and index keys the version reads as the last one did.
    pub unchanged: BTreeSet<u8>,
    /// The tags of the tables that the activation converts.
    pub converted: BTreeSet<u8>,
    /// True if the host converts these tables into a copy, before the version becomes active.
    pub needs_copy: bool,
    /// True if the host will compare the accesses of the author's migration.
    pub is_audited: bool,
}

/// The facts besides record, version and rows on which a review depends.
#[derive(Clone, Copy, Default)]
pub(super) struct Circumstances {
    /// True from level 9 on.
    pub is_strict: bool,
    /// True from level 10 on, if other code has written the rows.
    pub is_cautious: bool,
    /// True if the newest savepoint has the writes of the version's migration.
    pub is_migrated: bool,
    /// True if a version of the module is active.
    pub is_served: bool,
    /// True if a migration in steps has begun, and is not complete.
    pub is_under_way: bool,
    /// True if the last version was a service that could not declare its layout.
    pub follows_assumed_service: bool,
}

pub(super) struct Reviewer<'a> {
    pub record: &'a Record,
    /// The extension of that record, or an empty one.
    pub recorded: RecordExtension,
    pub version: &'a Version,
    /// `None` stands for any rows that the record allows.
    pub rows: Option<&'a StoredRows<'a>>,
    pub circumstances: Circumstances,
    pub next: Record,
    pub next_extension: RecordExtension,
    pub review: Review,
}

/// The key and the row of a table, or the key and the payload of a job.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    pub key: NodeId,
    pub row: NodeId,
}

impl Entry {
    pub fn of(table: &TableLayout) -> Self {
        Self { key: table.key, row: table.row }
    }
}

impl Merge<'_> {
    /// Compares two keys and two values, and returns the joined types. `value` names the latter.
    pub fn entries(&mut self, old: Option<Entry>, new: Option<Entry>, value: &str) -> Entry {
        let pair = |of: fn(Entry) -> NodeId| Pair { old: old.map(of), new: new.map(of) };
        let key = self.run(pair(|entry| entry.key), "key");
        // Only the values of rows can be proven readable.
        for change in self.changes.iter_mut().filter(|it| it.weight == Weight::Unreadable) {
            change.weight = Weight::Misread;
        }
        Entry { key, row: self.run(pair(|entry| entry.row), value) }
    }
}

impl<'a> Reviewer<'a> {
    pub fn new(
        record: &'a Record,
        version: &'a Version,
        rows: Option<&'a StoredRows<'a>>,
        circumstances: Circumstances,
    ) -> Self {
        let recorded = record.extension.clone().unwrap_or_default();
        let (next, next_extension, review) = Default::default();
        Self { record, recorded, version, rows, circumstances, next, next_extension, review }
    }

    pub fn run(mut self) -> Result<Review, ViewError> {
        if self.version.is_assumed {
            let text = "the module declares no layout, because it is written by hand or built with \
                        the SDK of an earlier release";
            let weight = if self.version.is_service { self.doubt() } else { Weight::NotChecked };
            self.review.changes.push(RowChange::new(weight, text));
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
        self.jobs()?;
        self.undeclared_conversions()?;
        self.migration();

        // A module of which nothing is known, such as the catalog, still needs no record.
        let is_known = !self.version.is_assumed
            || !self.next.tables.is_empty()
            || self.next_extension != RecordExtension::default();
        self.next.extension =
            (self.circumstances.is_strict && is_known).then_some(self.next_extension);
        Ok(Review { next: Some(self.next), ..self.review })
    }

    /// Returns the rigour of a comparison with the version. `is_assumed` is about the other side.
    pub fn rigour(&self, is_assumed: bool) -> Rigour {
        if is_assumed || self.version.is_assumed {
            return Rigour::Assumed;
        }
        if self.circumstances.is_strict { Rigour::Strict } else { Rigour::Lenient }
    }

    /// Returns the weight of stored values of which nothing shows that they keep their meaning.
    pub fn doubt(&self) -> Weight {
        if self.circumstances.is_cautious { Weight::Unproven } else { Weight::NotChecked }
    }

    /// Returns whether the version has a table or an index with a tag.
    pub fn is_declared(&self, tag: u8) -> bool {
        let has_it = |table: &TableLayout| table.indexes.iter().any(|index| index.tag == tag);
        self.version.layout.tables.iter().any(|table| table.tag == tag || has_it(table))
    }

    pub fn has_keys(&self, tag: u8) -> Result<bool, ViewError> {
        match self.rows {
            Some(rows) => Ok(rows.first(Values::Table(tag))?.is_some()),
            None => Ok(self.record.table(tag).is_some()),
        }
    }

    /// Returns whether the keys with a tag are those of a table: an index has no values.
    pub fn has_rows(&self, tag: u8) -> Result<bool, ViewError> {
        match self.rows {
            Some(rows) => {
                Ok(rows.first(Values::Table(tag))?.is_some_and(|value| !value.is_empty()))
            }
            None => self.has_keys(tag),
        }
    }

    /// Adds a change of a table. A migration that has not run yet may still remove its cause.
    pub fn add(&mut self, table: &TableLayout, RowChange { weight, text }: RowChange) {
        let is_whole = matches!(self.version.change, SchemaChange::Whole { .. });
        // A conversion runs first, and reads the rows as they are now.
        let is_open = !self.circumstances.is_migrated && self.conversions(table.tag).is_empty();
        let may_pass = is_whole && is_open && self.version.migrates_by_hand();
        let weight = if may_pass && weight.is_serious() { Weight::Pending } else { weight };
        self.review.changes.push(RowChange::new(weight, format!("table {}: {text}", table.name)));
    }

    fn table(&mut self, table: &'a TableLayout) -> Result<(), ViewError> {
        let earlier_changes = self.review.changes.len();
        let recorded = self.record.table(table.tag);
        let is_empty = !self.has_keys(table.tag)?;
        let is_migrated = self.circumstances.is_migrated;
        let is_rewritten = match self.rows {
            Some(rows) if is_migrated => rows.are_rewritten(table.tag)?,
            _ => false,
        };
        let conversions = self.conversions(table.tag);
        let is_fresh = is_empty || is_rewritten || !conversions.is_empty();
        let mut nodes = std::mem::take(&mut self.next.nodes);
        let old = self.trusted(recorded)?;
        let (joined, mut changes) =
            self.join(if is_fresh { None } else { old }, Entry::of(table), &mut nodes);
        self.next.nodes = nodes;

        let mut read = Entry::of(table);
        if !is_migrated && let Some(conversion) = conversions.first() {
            read = Entry { key: conversion.key, row: conversion.row };
            changes.push(self.converted(table.tag, conversions.len()));
        }
        if !is_rewritten {
            if is_fresh {
                changes.extend(self.join(old, read, &mut Vec::new()).1);
            }
            if old.is_none() && !is_empty {
                changes.push(self.unrecorded(table.tag));
            }
            changes.extend(self.skipped_conversion(table));
        }
        changes.extend(self.renamed(table, if is_rewritten { None } else { recorded })?);
        if is_empty {
            changes.iter_mut().filter(|it| it.weight.is_serious()).for_each(|change| {
                *change =
                    RowChange::new(Weight::Harmless, format!("{}; it has no rows", change.text));
            });
        } else if !is_rewritten {
            self.try_values(Values::Table(table.tag), read.row, &mut changes)?;
        }
        if !changes.iter().any(|it| matches!(it.weight, Weight::NotChecked | Weight::Unproven)) {
            self.review.checked.insert(table.tag);
        }
        let mut seen = BTreeSet::new();
        for change in changes.into_iter().filter(|change| seen.insert(change.text.clone())) {
            self.add(table, change);
        }

        let is_converted = is_rewritten || !conversions.is_empty();
        let indexes = self.indexes(table, recorded, is_converted)?;
        if self.review.changes.len() == earlier_changes
            && old.is_some_and(|old| self.keeps_column_indexes(old, table))
        {
            self.review.unchanged.insert(table.tag);
        }

        let first = match recorded {
            Some(recorded) if !is_fresh => &recorded.layout,
            _ => table,
        };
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
        let is_wrong =
            rows.contradict(Values::Table(layout.tag), &self.record.nodes, layout.row)?;
        Ok(table.filter(|_| !is_wrong))
    }

    /// Compares key and row with the recorded ones, and adds the joined types to `nodes`.
    fn join(
        &self,
        old: Option<&RecordedTable>,
        new: Entry,
        nodes: &mut Vec<Node>,
    ) -> (Entry, Vec<RowChange>) {
        let rigour = self.rigour(old.is_some_and(|old| old.is_assumed));
        let mut merge = Merge::new(&self.record.nodes, &self.version.layout.nodes, rigour, nodes);
        merge.doubt = self.doubt();
        let joined = merge.entries(old.map(|old| Entry::of(&old.layout)), Some(new), "row");
        (joined, merge.changes)
    }

    /// Weighs rows that a version describes for the first time. After a service of release 0.4.0,
    /// the same source often does that, so it is only a doubt.
    fn unrecorded(&self, tag: u8) -> RowChange {
        let text = "the layout of its rows is not recorded";
        let is_strict = self.rigour(self.circumstances.follows_assumed_service) == Rigour::Strict;

        // A fingerprint shows that other source has written the rows, with the SDK of 0.6.0.
        let had_fingerprint = self.recorded.other_rows.of_tag(tag).is_some();
        if is_strict && (had_fingerprint || !self.version.predates_extension()) {
            return RowChange::unproven(text);
        }
        RowChange::new(self.doubt(), text)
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
            Some(successor) if self.is_filled_by_hand(successor)? => self.doubt(),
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
    pub fn successor(&self, old: &TableLayout) -> Option<&'a TableLayout> {
        let has_name = |table: &TableLayout| table.name == old.name || table.first_name == old.name;
        self.version.layout.tables.iter().find(|table| table.tag != old.tag && has_name(table))
    }

    /// Returns whether a table has a new tag, to which the author's migration brings rows.
    pub fn is_filled_by_hand(&self, table: &TableLayout) -> Result<bool, ViewError> {
        let is_later = matches!(self.version.change, SchemaChange::InSteps { .. });
        let is_new = self.version.migrates_by_hand() && self.record.table(table.tag).is_none();
        Ok(is_new && (is_later || self.has_keys(table.tag)?))
    }

    /// Lets the stored values decide what the layouts leave open.
    pub fn try_values(
        &self,
        values: Values<'_>,
        row: NodeId,
        changes: &mut Vec<RowChange>,
    ) -> Result<(), ViewError> {
        let Some(rows) = self.rows else { return Ok(()) };
        let nodes = &self.version.layout.nodes;
        let noun = if let Values::Table(_) = values { "row" } else { "job" };
        let has = |weight| changes.iter().any(|change: &RowChange| change.weight == weight);
        let is_unknown = has(Weight::NotChecked) || has(Weight::Unproven);
        let (is_unreadable, is_dropped) = (has(Weight::Unreadable), has(Weight::Dropped));
        let mut settle = |open: Weight, weight: Weight, proof: String| {
            for change in changes.iter_mut().filter(|it| it.weight == open) {
                *change = RowChange::new(weight, format!("{}, and {proof}", change.text));
            }
        };

        if is_dropped && self.circumstances.is_strict && rows.fit_exactly(values, nodes, row)? {
            settle(
                Weight::Dropped,
                Weight::Harmless,
                format!("no stored {noun} has a value for it"),
            );
        }
        if is_unreadable {
            let (weight, proof) = match rows.prove(values, nodes, row)? {
                None => (Weight::Harmless, format!("all stored {noun}s are readable")),
                Some(Unfit::Undecodable) => {
                    (Weight::Misread, format!("a stored {noun} is unreadable"))
                }
                Some(Unfit::Undecided) => (
                    Weight::Misread,
                    format!("the host can try only {PROOF_ROWS_MAX} {noun}s of a known layout"),
                ),
            };
            settle(Weight::Unreadable, weight, proof);
        } else if is_unknown && !self.version.is_assumed && rows.contradict(values, nodes, row)? {
            let text = match values {
                Values::Table(tag) => {
                    format!("the rows with its number {tag} have another encoding")
                }
                Values::Queue(_) => "its waiting jobs have another encoding".to_owned(),
            };
            changes.push(RowChange::new(Weight::Misread, text));
        }
        Ok(())
    }
}
