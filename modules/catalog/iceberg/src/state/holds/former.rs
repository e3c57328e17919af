//! Finds the earlier metadata files (*documents*) of a table that backups and points in time
//! (*moments*) still read.
//!
//! Code in `prepare` that writes a new document asks [`pinned`], and leaves these files in the
//! metadata log. Otherwise `write.metadata.delete-after-commit.enabled` or an engine's removal of
//! orphans would delete them.
//!
//! A table that is dropped and registered again gets a new id, but its metadata log still names the
//! documents of its *former* id. [`Former`] remembers those ids.
//!
//! The *ledger* of a table (`LEDGERS`) has the facts that its commits leave for decisions on
//! deletion. `HELD` has the last records of dropped or replaced tables that moments still need.
//! `ERASED` has the LSN before which `ERASE TABLE` has removed a table from all moments.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Key, ReadStore, codec};

use super::BACKUPS;
use super::ledger::LEDGERS;
use crate::shared::keys::tag;
use crate::state::keys::DEFINITIONS;
use crate::state::model::{Dropped, Object, Warehouse};
use crate::state::moments::{ERASED, HELD, JOURNALS, records_at};
use crate::state::owners::{self, Part};

/// The most former ids that a table remembers, which allows one for each possible backup. The
/// oldest are forgotten.
const IDS_MAX: usize = 2000;

/// The part of a table's ledger that remembers the table from before it was dropped and came back.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Former {
    /// The former ids, under which moments and backups know the table.
    ids: BTreeSet<u64>,
    /// The documents that the table had while it was in the recycle bin. The key has the LSNs of
    /// the first and the last backup that were made meanwhile.
    binned: BTreeMap<(u64, u64), String>,
}
codec!(struct Former { ids, binned });

/// Returns the LSNs of the held backups, from the LSN `from` on.
fn backups(store: &dyn ReadStore, from: u64) -> impl Iterator<Item = u64> {
    BACKUPS.scan_from(store, &from, &[tag::BACKUPS]).map(|(lsn, _)| lsn)
}

fn last_backup(store: &dyn ReadStore) -> Option<u64> {
    let (key, _) = store.scan(&[tag::BACKUPS], &[tag::BACKUPS + 1], true, 1).pairs.pop()?;
    Some(u64::decode_key(&mut &key[1..]).expect("stored keys decode"))
}

/// Returns whether a held backup has an LSN in a range, whose ends count.
pub(crate) fn has_backup(store: &dyn ReadStore, (first, last): (u64, u64)) -> bool {
    backups(store, first).next().is_some_and(|lsn| lsn <= last)
}

impl Former {
    /// Records that a dropped table comes back as the table `id`, and forgets the entries that no
    /// backup or moment needs any more.
    pub(super) fn add(
        &mut self,
        store: &dyn ReadStore,
        warehouse: u64,
        dropped: &Dropped,
        id: u64,
    ) {
        let Dropped { object, at, .. } = dropped;
        let Self { ids, mut binned } = LEDGERS.get(store, &object.id).unwrap_or_default().former;

        // The backups since the drop have the table in the recycle bin, with this document.
        if let Some(during) = backups(store, at.lsn).next().zip(last_backup(store)) {
            binned.insert(during, object.metadata.location.clone());
        }

        let erased = ERASED.get(store, &(warehouse, object.id)).unwrap_or(0);
        self.binned.extend(binned.into_iter().filter(|((first, _), _)| *first >= erased));
        self.binned.retain(|lsns, _| has_backup(store, *lsns));

        self.ids.extend(ids.into_iter().chain([object.id]));
        self.ids.retain(|former| *former != id && HELD.scan_prefix(store, former).next().is_some());
        self.ids = self.ids.iter().rev().take(IDS_MAX).copied().collect();
    }
}

/// Returns the other ids under which moments have a table.
pub(crate) fn former_ids(store: &dyn ReadStore, id: u64) -> BTreeSet<u64> {
    LEDGERS.get(store, &id).unwrap_or_default().former.ids
}

/// Returns the earlier documents of a table or view that backups name.
pub(super) fn saved(store: &dyn ReadStore, warehouse: &Warehouse, id: u64) -> Vec<String> {
    let lsns: Vec<_> = backups(store, warehouse.created.lsn).collect();
    if lsns.is_empty() {
        return Vec::new();
    }

    let Former { ids, mut binned } = LEDGERS.get(store, &id).unwrap_or_default().former;
    // A backup that has the table only in the recycle bin does not delay the table's purge. So the
    // document from the bin is kept only while the table is live or recoverable. A table loses its
    // row in `DEFINITIONS` when it can no longer be recovered.
    binned.retain(|&(first, last), _| {
        let erased = ERASED.get(store, &(warehouse.id, id)).unwrap_or(0);
        has_backup(store, (first.max(erased), last)) && DEFINITIONS.contains(store, &id)
    });

    let records = |id| records_at(store, warehouse.id, id, lsns.iter().copied());
    let records = ids.into_iter().chain([id]).flat_map(records);
    records.map(|record| record.metadata.location).chain(binned.into_values()).collect()
}

/// Returns the documents that must stay in the metadata log of a table.
pub fn pinned(store: &dyn ReadStore, warehouse: &Warehouse, table: &Object) -> Vec<String> {
    let mut documents = Vec::new();
    // A warehouse without a journal keeps no moments.
    if !JOURNALS.contains(store, &warehouse.id) {
        return documents;
    }

    // A dropped table shares its folder with one that was created in its place.
    let owners = owners::at(store, Part::Locations, &table.location).chain([table.id]);
    for id in BTreeSet::from_iter(owners) {
        let ids = LEDGERS.get(store, &id).unwrap_or_default().former.ids.into_iter().chain([id]);
        let held = ids.flat_map(|id| HELD.scan_prefix(store, &id));
        documents.extend(held.map(|(_, held)| held.object.metadata.location));
        documents.extend(saved(store, warehouse, id));
    }
    documents
}
