//! Finds the tables of a service that a dry run need not compare with their indexes.
//!
//! That comparison reads each row and each index key. Its result depends only on the stored bytes
//! of the table and its indexes, and on the way from a row to its index keys. A table is left out
//! while both are as with the active version, so the tested one cannot be the cause of a finding:
//!
//! - The review has found no change of the layout, and no encoding by hand. All indexes are
//!   complete, and consist of columns. A function of the author can change in an equal layout.
//! - The activation has written no key of the table or of its indexes.
//! - Each such key that either version has written in the replay has the same value with both.
//!
//! A dry run of the active version leaves nothing out, and so finds faults that the rows have
//! already. The author's own check always runs.

use std::collections::BTreeSet;
use std::iter::once;

use bytes::Bytes;
use quorate_wire::layout::TableLayout;

use super::Shadow;
use crate::state_machine::WriteWatch;
use crate::types::ViewError;
use crate::wasm::Overlay;

impl Shadow {
    /// Returns the tables with indexes on which the tested and the active version still agree.
    pub(crate) fn unchanged_tables(&self) -> &[TableLayout] {
        &self.unchanged_tables
    }

    /// Begins with the tables whose layout stays. Must be called before the activation.
    pub(super) fn find_unchanged_tables(&mut self) -> Result<(), ViewError> {
        let is_other_version = self.replaced.is_some_and(|active| active != self.module.digest());
        if !is_other_version || self.place().migration.is_some() {
            return Ok(());
        }

        let state = Overlay::new(self.state.view());
        let unchanged = self.registry.review_rows(&state, &self.target, false)?.unchanged;
        let layout = self.module.api().and_then(|api| api.layout.as_ref());
        let tables = layout.into_iter().flat_map(|layout| &layout.tables);
        let tables = tables.filter(|it| unchanged.contains(&it.tag) && !it.indexes.is_empty());
        self.unchanged_tables = tables.cloned().collect();
        Ok(())
    }

    /// Takes the tables to which these keys of the state belong for changed.
    pub(super) fn note_changed_keys<'k>(&mut self, keys: impl Iterator<Item = &'k Bytes>) {
        let space = self.space();
        for tag in keys.filter_map(|key| key.strip_prefix(&space[..])?.first().copied()) {
            self.unchanged_tables.retain(|table| tags_of(table).all(|own| own != tag));
        }
    }

    /// Compares the keys that the last entries have written here, or on the active version's copy,
    /// which `active` watches. Both copies must have applied these entries.
    pub(crate) fn compare_writes(&mut self, active: &WriteWatch) -> Result<(), ViewError> {
        let own_keys = std::mem::take(&mut self.replayed_keys);
        let (active_view, Some(active_keys)) = active.take() else {
            self.unchanged_tables.clear();
            return Ok(());
        };
        if self.unchanged_tables.is_empty() {
            return Ok(());
        }

        let (own_view, mut differing) = (self.state.view(), Vec::new());
        for key in BTreeSet::from_iter(own_keys.iter().chain(&active_keys)) {
            if own_view.get(key)? != active_view.store().get(key)? {
                differing.push(key);
            }
        }
        self.note_changed_keys(differing.into_iter());
        Ok(())
    }

    /// Returns the value of [`UNCHANGED_TAGS`](quorate_wire::layout::UNCHANGED_TAGS).
    pub(crate) fn unchanged_tags(&self) -> Bytes {
        self.unchanged_tables.iter().flat_map(tags_of).collect()
    }
}

/// Returns the tags of a table and of its indexes.
fn tags_of(table: &TableLayout) -> impl Iterator<Item = u8> {
    once(table.tag).chain(table.indexes.iter().map(|index| index.tag))
}
