//! Marks the changes that are parts of a restore or a merge. Webhooks send only the whole.

use quorate_guest::{ReadStore, Table, WriteStore};

use super::{WEBHOOKS, next_change};
use crate::shared::changes::CHANGES_MAX;
use crate::shared::keys::tag;

/// The number of the first change of each run of parts, by the number of its last change.
pub const PARTS: Table<u64, u64> = Table::new(tag::CHANGE_PARTS);
/// The number of outdated runs that a new run removes.
const REMOVED_MAX: usize = 2;

/// Returns the argument for [`end`].
pub fn begin(store: &dyn ReadStore) -> u64 {
    next_change(store)
}

/// Marks the changes since [`begin`].
pub fn end(store: &mut dyn WriteStore, first: u64) {
    let next = next_change(store);
    if next == first || WEBHOOKS.iter(store).next().is_none() {
        return;
    }
    let oldest = PARTS.iter(store).take(REMOVED_MAX).map(|(last, _)| last);
    let outdated = oldest.filter(|last| last + CHANGES_MAX < next);
    let nested = PARTS.scan_from(store, &first, &[tag::CHANGE_PARTS]).map(|(last, _)| last);
    for last in Vec::from_iter(outdated.chain(nested)) {
        PARTS.delete(store, &last);
    }
    PARTS.put(store, &(next - 1), &first);
}
