//! Weighs the stored rows that a version does not declare.

use quorate_wire::layout::{OtherRows, TableLayout};

use super::merge::{Merge, Rigour};
use super::record::RecordedTable;
use super::review::{Entry, Reviewer, SchemaChange};
use super::{RowChange, Weight};
use crate::types::ViewError;

impl Reviewer<'_> {
    /// Weighs a recorded table whose tag the version does not use, and keeps its layout.
    pub(super) fn left_out(&mut self, recorded: &RecordedTable) -> Result<(), ViewError> {
        let old = &recorded.layout;
        if !self.has_keys(old.tag)? {
            return Ok(());
        }
        if !self.recorded.unused_tables.contains(&old.tag)
            && let Some(change) = self.loss(recorded)?
        {
            self.add(old, change);
        }

        // Such a module may have tables that it does not describe, and may have migrated them.
        if self.version.is_assumed && self.version.migrates_by_hand() {
            return Ok(());
        }
        let mut copy = Merge::new(&self.record.nodes, &[], Rigour::Lenient, &mut self.next.nodes);
        let Entry { key, row } = copy.entries(Some(Entry::of(old)), None, "");
        let layout = TableLayout { key, row, indexes: Vec::new(), ..old.clone() };
        self.next.tables.push(RecordedTable { layout, is_assumed: recorded.is_assumed });
        self.next_extension.unused_tables.insert(old.tag);
        Ok(())
    }

    fn loss(&self, recorded: &RecordedTable) -> Result<Option<RowChange>, ViewError> {
        let old = &recorded.layout;
        let is_served = matches!(self.version.change, SchemaChange::InSteps { .. });
        let (weight, text) = match self.successor(old) {
            Some(_) if is_served && !self.version.is_assumed => (
                Weight::Misread,
                format!("no constant in the `mod` serves its rows, which have number {}", old.tag),
            ),
            Some(new) if self.is_filled_by_hand(new)? => {
                (self.doubt(), format!("the migration moves it to number {}", new.tag))
            }
            Some(new) => {
                (Weight::Misread, format!("its rows have number {}, not {}", old.tag, new.tag))
            }
            None if self.version.is_assumed => {
                let is_new_doubt = self.circumstances.is_strict && !recorded.is_assumed;
                let text = "this version does not say how it reads these rows";
                return Ok(is_new_doubt.then(|| RowChange::new(self.doubt(), text)));
            }
            None => (Weight::Unused, "it is gone, and its rows stay stored".to_owned()),
        };
        Ok(Some(RowChange::new(weight, text)))
    }

    /// Names the rows that belong to no known table, such as one outside the `mod`.
    pub(super) fn other_tags(&mut self) -> Result<(), ViewError> {
        if self.version.is_assumed {
            return Ok(());
        }
        let extension = self.version.layout.extension.as_ref();
        let used = extension.map(|it| it.other_rows.clone()).unwrap_or_default();
        let recorded = self.recorded.other_rows.clone();
        self.next_extension.other_rows = used.clone();
        if used.rest.is_none() {
            // Rows that this version does not use keep the fingerprint of their last user.
            let tables = recorded.tables.clone().into_iter().chain(used.tables.clone()).collect();
            self.next_extension.other_rows = OtherRows { tables, rest: recorded.rest };
        }

        for tag in 0..u8::MAX {
            // Code outside the `mod` may take over the rows of a table that is gone. Any other rows
            // without a fingerprint are from a version whose SDK made none.
            let was_declared = self.record.table(tag).is_some();
            let has_changed = match (recorded.of_tag(tag), used.of_tag(tag)) {
                (Some(old), Some(new)) => old != new,
                (None, Some(_)) => was_declared,
                (_, None) => false,
            };
            if self.is_declared(tag) || was_declared && !has_changed {
                continue;
            }
            if self.record.abandoned.contains(&tag) {
                self.next.abandoned.insert(tag);
            } else if self.has_rows(tag)? {
                let text = format!("the rows with number {tag} belong to no constant in the `mod`");
                // Only a version with an extension shows that none of its code uses the rows.
                let is_proven = match used.of_tag(tag) {
                    Some(_) => recorded.of_tag(tag).is_some(),
                    None => extension.is_some(),
                };
                self.review.changes.push(if has_changed {
                    RowChange::unproven(text + ", and the source that may use them has changed")
                } else {
                    RowChange::new(if is_proven { Weight::NotChecked } else { self.doubt() }, text)
                });
            }
        }
        Ok(())
    }
}
