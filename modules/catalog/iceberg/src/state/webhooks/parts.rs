//! Marks the changes that are parts of a restore or a merge.
//!
//! A merge of 50 tables gives 50 changes (its *parts*) and one change `merge branch` (the *whole*).
//! A webhook that sends the whole skips the parts. `apply` calls [`begin`] before it makes the
//! parts, and [`end`] after them, which stores one *run* for these consecutive numbers. Without a
//! webhook, nothing is stored.
//!
//! A *change* is a numbered row of `quorate.changes`, of which the last `CHANGES_MAX` are kept. A
//! *publication* is a large merge or restore, whose whole comes before its parts.

use quorate_guest::{ReadStore, Table, WriteStore, codec};

use super::{WEBHOOKS, next_change};
use crate::shared::changes::CHANGES_MAX;
use crate::shared::keys::tag;

/// The runs of parts, each by the number of its last change.
pub const PARTS: Table<u64, PartRange> = Table::new(tag::CHANGE_PARTS);
/// For each publication, the number of its whole, such as its change `merge branch`. Later commands
/// make the parts of a publication, and look up here which whole they belong to.
pub const WHOLES: Table<u64, u64> = Table::new(tag::CHANGE_WHOLES);
/// The number of outdated runs that a new run removes. It is more than the one run that is added,
/// so outdated runs do not pile up.
const REMOVED_MAX: usize = 2;

/// A run: the parts from the number `first` up to the number in the row's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartRange {
    pub first: u64,
    /// The number of the whole to which these parts belong. `None` makes every webhook skip the
    /// parts. It marks the creation and the drop of the tags that a restore or merge makes for
    /// itself, such as `before_restore_7`.
    pub whole: Option<u64>,
}
codec!(struct PartRange { first, whole });

/// Notes the last change as the whole of a publication, whose parts follow.
pub fn publish(store: &mut dyn WriteStore, publication: u64) {
    if WEBHOOKS.iter(store).next().is_some() {
        let last = next_change(store).saturating_sub(1);
        WHOLES.put(store, &publication, &last);
    }
}

/// Returns the number of the first part, which [`end`] needs.
pub fn begin(store: &dyn ReadStore) -> u64 {
    next_change(store)
}

/// Stores the changes from the number `first`, which [`begin`] has returned, as one run.
pub fn end(store: &mut dyn WriteStore, first: u64, whole: Option<u64>) {
    let next = next_change(store);
    if next == first || WEBHOOKS.iter(store).next().is_none() {
        return;
    }

    // Remove a few runs whose changes are no longer kept, and the runs that this one contains.
    let oldest = PARTS.iter(store).take(REMOVED_MAX).map(|(last, _)| last);
    let outdated = oldest.filter(|last| last + CHANGES_MAX < next);
    let nested = PARTS.scan_from(store, &first, &[tag::CHANGE_PARTS]).map(|(last, _)| last);
    for last in Vec::from_iter(outdated.chain(nested)) {
        PARTS.delete(store, &last);
    }

    PARTS.put(store, &(next - 1), &PartRange { first, whole });
}
