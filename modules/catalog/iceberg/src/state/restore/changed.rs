//! Finds the ids of the tables, views and databases that may have changed since a point in time (a
//! *moment*), so that the plan of a small restore need not compare the whole catalog.
//!
//! There are three searches:
//!
//! 1. The changes since the moment. These are few if the moment is recent.
//! 2. The objects with *undo rows*, the stored earlier values. These are few if many commits went
//!    to few tables.
//! 3. All content of the restored database, which may be small in a busy catalog.
//!
//! Search 2 runs only if search 1 has more pages to read than `PAGES_MAX`. If search 1 reaches its
//! end with more than `COMPARED_MAX` ids, search 2 is skipped. Search 3 runs if neither search
//! reaches its end, or if the search that does has found more than `COMPARED_MAX` ids.
//!
//! `past` reads the state at the moment, and `past.present` that of today. The key of an undo row
//! is the changed key, which begins with a *tag* for its kind, and then the LSN of the change.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;

use super::COMPARED_MAX;
use crate::shared::keys::{Tail, tag};
use crate::state::keys::{self, NAMESPACE_NAMES, OBJECT_NAMES};
use crate::state::moments::{self, Past, UNDO, undo};

/// The number of pages of changes that are read. A page has about 200 commits.
const PAGES_MAX: usize = 16;
/// The number of scans among the undo rows. An object takes up to two.
const SCANS_MAX: usize = 6000;

/// Returns a superset of the ids that have changed in or below the namespace with the levels `top`.
/// Returns `None` if they are too many.
pub fn ids(past: &Past<'_>, top: &[String]) -> Option<BTreeSet<u64>> {
    let known = in_changes(past).or_else(|| with_undo_rows(past));
    known.filter(|ids| ids.len() <= COMPARED_MAX).or_else(|| content(past, top))
}

fn in_changes(past: &Past<'_>) -> Option<BTreeSet<u64>> {
    let mut ids = BTreeSet::new();
    let mut cursor: Option<Vec<u8>> = None;
    for _ in 0..PAGES_MAX {
        let part = moments::changed(past, cursor.as_deref());
        ids.extend(part.namespaces.into_iter().chain(part.objects));
        if part.is_last {
            return Some(ids);
        }
        cursor = Some(part.cursor);
    }
    None
}

/// Returns the ids of the objects that have an undo row after the moment, or `None` after
/// `SCANS_MAX` scans. The search jumps from object to object, however many undo rows each has. The
/// keys do not name the catalog, so the result also has ids of other catalogs.
fn with_undo_rows(past: &Past<'_>) -> Option<BTreeSet<u64>> {
    let mut ids = BTreeSet::new();
    let mut scans_left = 0..SCANS_MAX;
    for tag in [tag::NAMESPACES, tag::LAKE_OBJECTS] {
        let end = UNDO.stored_key(&Tail(vec![tag + 1]));
        let mut from = UNDO.stored_key(&Tail(vec![tag]));
        while let Some((stored, _)) = past.present.scan(&from, &end, false, 1).pairs.pop() {
            scans_left.next()?;
            let (key, lsn) = undo::split(&stored)?;

            // One row after the moment proves a change, so skip the object's other rows. After an
            // earlier row, jump to the object's first row after the moment.
            let next = if lsn > past.lsn {
                ids.insert(undo::id_in(key));
                u64::MAX
            } else {
                past.lsn + 1
            };
            from = UNDO.stored_key(&undo::key(key, next));
        }
    }
    Some(ids)
}

/// Returns the ids of all that is in or below `top`, now or at the moment.
fn content(past: &Past<'_>, top: &[String]) -> Option<BTreeSet<u64>> {
    let (mut ids, warehouse) = (BTreeSet::new(), past.warehouse);
    for store in [past.present, past as &dyn ReadStore] {
        let mut parents = Vec::from_iter(keys::below(store, (warehouse, warehouse), top));
        while let Some(parent) = parents.pop() {
            let nested = NAMESPACE_NAMES.scan_prefix(store, &(warehouse, parent));
            parents.extend(nested.take(COMPARED_MAX).map(|(_, id)| id));
            let objects = OBJECT_NAMES.scan_prefix(store, &parent).take(COMPARED_MAX);
            ids.extend(objects.map(|(_, entry)| entry.id).chain([parent]));
            if ids.len() > COMPARED_MAX {
                return None;
            }
        }
    }
    Some(ids)
}
