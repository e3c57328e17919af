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
/// The number of the change that has told of a publication, by the number of the publication.
pub const WHOLES: Table<u64, u64> = Table::new(tag::CHANGE_WHOLES);
/// The number of outdated runs that a new run removes.
const REMOVED_MAX: usize = 2;

/// Parts with consecutive numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartRange {
    pub first: u64,
    /// The number of the change that tells of the whole. `None` for parts that no webhook sends.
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

/// Marks the changes since [`begin`].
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
