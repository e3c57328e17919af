//! Decides which indexes of a version can be trusted, and which the host must build.

use quorate_wire::layout::{IndexLayout, Node, NodeId, Part, TableLayout};

use super::merge::{Merge, Pair, Rigour, encoding};
use super::record::RecordedTable;
use super::review::{Entry, Reviewer};
use super::{RowChange, Weight};
use crate::types::ViewError;

fn parts(nodes: &[Node], id: NodeId) -> &[Part] {
    match encoding(nodes, id) {
        Node::Compound { parts, .. } => parts,
        _ => &[],
    }
}

/// Returns whether the source of an index says all about its keys, as `|_,row|Some(row.a.clone())`
/// does. Any other function or constant can change while this source stays the same.
fn only_reads_fields(source: &str) -> bool {
    let [_, parameters, body] = source.split('|').collect::<Vec<_>>()[..] else { return false };
    let is_sign = |sign: char| "(),*&{}:".contains(sign);
    let is_name = |word: &str| word.chars().all(|sign| sign.is_alphanumeric() || sign == '_');
    let is_field = |path: &str| {
        let first = path.split('.').next();
        parameters.split(is_sign).any(|name| Some(name) == first) && path.split('.').all(is_name)
    };
    let body = body.replace(".clone()", "");
    body.split_inclusive(is_sign).all(|part| match part.trim_end_matches(is_sign) {
        "" | "Some" => true,
        path => !part.ends_with(['(', ':']) && is_field(path),
    })
}

impl Reviewer<'_> {
    /// Weighs the indexes of a table, and returns them for the next record.
    pub(super) fn indexes(
        &mut self,
        table: &TableLayout,
        recorded: Option<&RecordedTable>,
        is_converted: bool,
    ) -> Result<Vec<IndexLayout>, ViewError> {
        let mut kept = Vec::new();
        for index in &table.indexes {
            let is_current = recorded.is_some_and(|old| self.is_current(old, table, index));
            if let Some((weight, what)) = self.index(table, index, is_current && !is_converted)? {
                self.add(table, RowChange::new(weight, format!("index {} {what}", index.tag)));
            }
            let mut copy =
                Merge::new(&[], &self.version.layout.nodes, Rigour::Lenient, &mut self.next.nodes);
            let columns = copy.run(Pair { old: None, new: Some(index.columns) }, "");
            if index.source.is_some() && is_current
                || !copy.changes.is_empty() && !self.version.is_assumed
            {
                let text = format!("index {} has a function or an encoding by hand", index.tag);
                self.add(table, RowChange::new(Weight::NotChecked, text));
            }
            kept.push(IndexLayout { columns, ..index.clone() });
        }
        for old in recorded.iter().flat_map(|recorded| &recorded.layout.indexes) {
            if !self.is_declared(old.tag) && !self.version.is_assumed {
                self.next.abandoned.insert(old.tag);
                let text = format!("index {} is gone, and its keys are removed", old.tag);
                self.add(table, RowChange::new(Weight::Harmless, text));
            }
        }
        Ok(kept)
    }

    /// Returns whether all indexes of a table are current, and none has a function of the author.
    pub(super) fn keeps_column_indexes(&self, old: &RecordedTable, table: &TableLayout) -> bool {
        let is_kept = |it: &IndexLayout| it.source.is_none() && self.is_current(old, table, it);
        !old.is_assumed && table.indexes.iter().all(is_kept)
    }

    /// Weighs one index, and notes if it must be built.
    fn index(
        &mut self,
        table: &TableLayout,
        index: &IndexLayout,
        is_current: bool,
    ) -> Result<Option<(Weight, &'static str)>, ViewError> {
        if is_current || !self.has_keys(table.tag)? && !self.has_keys(index.tag)? {
            return Ok(None);
        }
        Ok(Some(if self.has_rows(index.tag)? {
            (Weight::Misread, "has the number of stored rows")
        } else if self.review.needs_copy && self.review.converted.contains(&table.tag) {
            (Weight::Harmless, "is built with the conversion")
        } else if !self.version.is_assumed {
            self.next.incomplete.insert(index.tag);
            (Weight::Harmless, "is built")
        } else if self.version.migrates_by_hand() || self.record.table(table.tag).is_none() {
            (self.doubt(), "is left to the module")
        } else {
            (Weight::Misread, "is not up to date (build the module with this release's SDK)")
        }))
    }

    /// Returns whether the stored keys of an index are those that the version would write.
    fn is_current(&self, old: &RecordedTable, table: &TableLayout, index: &IndexLayout) -> bool {
        let known = old.layout.indexes.iter().find(|known| known.tag == index.tag);
        let Some(known) = known.filter(|_| !self.record.incomplete.contains(&index.tag)) else {
            return false;
        };
        let old_nodes = &self.record.nodes;
        let new_nodes = &self.version.layout.nodes;
        let is_strict = self.rigour(old.is_assumed) == Rigour::Strict;
        let rigour = if is_strict { Rigour::Strict } else { Rigour::Lenient };
        let mut joined = Vec::new();
        let mut merge = Merge::new(old_nodes, new_nodes, rigour, &mut joined);
        if is_strict {
            merge.doubt = self.doubt();
        }
        merge.run(Pair { old: Some(known.columns), new: Some(index.columns) }, "");
        let has_same_parts = merge.changes.iter().all(|it| it.weight == Weight::NotChecked);

        // The same source reads another stored field after two fields have exchanged their names.
        if self.circumstances.is_strict && index.source.is_some() {
            merge.entries(Some(Entry::of(&old.layout)), Some(Entry::of(table)), "");
            if merge.has_renamed_parts {
                return false;
            }
        }

        // A column is the stored field that has its name now.
        let stored = |nodes, table: &TableLayout, index: &IndexLayout| -> Vec<String> {
            let fields = parts(nodes, table.row).iter().filter(|field| !field.is_removed);
            let of = |column: &Part| {
                let field = fields.clone().find(|field| field.name == column.name);
                let is_renamed = |field: &&Part| field.stored.parse::<u32>().is_err();
                field.filter(is_renamed).map_or(&column.name, |field| &field.stored).clone()
            };
            parts(nodes, index.columns).iter().map(of).collect()
        };
        has_same_parts
            && known.source == index.source
            && index.source.as_deref().is_none_or(only_reads_fields)
            && stored(old_nodes, &old.layout, known) == stored(new_nodes, table, index)
    }
}
