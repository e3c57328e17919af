//! Tracks the files of a branch after its merge or drop, until a cleanup can delete them.
//!
//! An *incarnation* is a branch from its creation or last merge until its next merge or its drop.
//! `apply::branches` reports its end here. While a backup has the incarnation, it is *saved*, and
//! its files stay. Then it is *ended*: its files are garbage, unless a table names them. After 90
//! days a job [forgets](incarnations) it.
//!
//! The tables `SAVED` and `ENDED` have these two kinds, by warehouse and number of the incarnation.
//! In the constants for the first bytes of their keys, such as `tag::SAVED_LIVES`, an incarnation
//! is called a *life*.

use std::collections::BTreeSet;

use quorate_guest::{Codec, Context, Job, Key, WriteStore};

use super::Change;
use crate::format::branches::{of_table, root};
use crate::format::folders::is_in;
use crate::shared::keys::tag;
use crate::state::branches::Branch;
use crate::state::holds::Observed;
use crate::state::holds::former::has_backup;
use crate::state::holds::incarnations::{self, ENDED, Ended, Garbage, Incarnation, SAVED, Saved};
use crate::state::keys::{self, OBJECTS, WAREHOUSES};
use crate::state::lifecycle::PURGED_US;
use crate::state::maintenance::due;
use crate::state::model::Warehouse;
use crate::state::moments::HELD;
use crate::state::removal;

/// The number of incarnations that one job examines.
const STEP_INCARNATIONS: usize = 64;

/// Runs a job for the ended or saved incarnations of a warehouse. Returns false for any other job.
pub fn run_job(context: &Context, store: &mut dyn WriteStore, mut key: &[u8], from: &[u8]) -> bool {
    let decoded = <(u8, u64)>::decode_key(&mut key).ok();
    if !key.is_empty() {
        return false;
    }

    match decoded.zip(u64::unpack(from).ok()) {
        Some(((tag::ENDED_LIVES, warehouse), _)) => forget_old(store, context.time_us, warehouse),
        Some(((tag::SAVED_LIVES, warehouse), from)) => {
            Change::new(context, store, &Observed::default()).release_incarnations(warehouse, from);
        }
        _ => return false,
    }
    true
}

/// Plans the job for the rows with a prefix. The job begins at the incarnation `from`.
fn plan(store: &mut dyn WriteStore, prefix: Vec<u8>, due_us: u64, from: u64) {
    store.put_job(&Job { key: prefix, due_us, payload: from.pack() });
}

/// Forgets the ended incarnations whose files no cleanup has deleted within 90 days, and all those
/// of a dropped warehouse.
fn forget_old(store: &mut dyn WriteStore, now_us: u64, warehouse: u64) {
    let exists = WAREHOUSES.contains(store, &warehouse);
    let rows: Vec<_> = ENDED.scan_prefix(store, &warehouse).take(STEP_INCARNATIONS + 1).collect();
    for (count, (key, ended)) in rows.into_iter().enumerate() {
        let due_us = if exists { ended.time_us + PURGED_US } else { 0 };
        if now_us < due_us || count == STEP_INCARNATIONS {
            return plan(store, ENDED.prefix(&warehouse), due_us, 0);
        }
        ENDED.delete(store, &key);
    }
}

impl Change<'_> {
    /// Records an incarnation that ends as saved or as garbage. The branch must still have its
    /// point in time and its layer.
    pub(super) fn outlive(&mut self, branch: &Branch) {
        let key = (branch.warehouse, branch.number);
        // A backup has the incarnation if its LSN lies in this range.
        let lsns = (branch.began.lsn, self.stamp.lsn);
        let lake = WAREHOUSES.get(self.store, &branch.warehouse);
        let lake = match lake {
            Some(lake) if has_backup(self.store, lsns) => lake,
            _ => return self.note_garbage(key, Garbage::Incarnation(branch.incarnation.clone())),
        };

        // A restored backup would have the branch open, and needs its files and its point in time.
        let incarnation = Incarnation::of(self.store, &lake, branch);
        let saved = Saved { incarnation, branch: branch.name.clone(), moment: branch.at.lsn, lsns };
        SAVED.put(self.store, &key, &saved);
        // The branch's tag ends now, so keep its moment under a name that no tag can have.
        self.keep_moment(lake.id, &incarnations::moment(branch.number), branch.at);
    }

    /// Hands files to the next cleanup.
    fn note_garbage(&mut self, key @ (warehouse, _): (u64, u64), garbage: Garbage) {
        let time_us = self.stamp.time_us;

        // One job serves all rows of a warehouse, and plans itself again while there are any.
        if ENDED.scan_prefix(self.store, &warehouse).next().is_none() {
            plan(self.store, ENDED.prefix(&warehouse), time_us + PURGED_US, 0);
        }
        ENDED.put(self.store, &key, &Ended { time_us, garbage });
        due::clean_soon(self.store, time_us, warehouse);
    }

    /// Lets a job end the saved incarnations of a warehouse that no backup has any more.
    pub(super) fn review_saved_incarnations(&mut self, warehouse: u64) {
        if SAVED.scan_prefix(self.store, &warehouse).next().is_some() {
            plan(self.store, SAVED.prefix(&warehouse), 0, 0);
        }
    }

    /// Lets jobs forget the incarnations of a warehouse that is dropped.
    pub(super) fn forget_incarnations(&mut self, warehouse: u64) {
        self.review_saved_incarnations(warehouse);
        if ENDED.scan_prefix(self.store, &warehouse).next().is_some() {
            plan(self.store, ENDED.prefix(&warehouse), 0, 0);
        }
    }

    /// Ends the saved incarnations that no backup has any more, beginning at the number `from`.
    fn release_incarnations(&mut self, warehouse: u64, from: u64) {
        let all = SAVED.prefix(&warehouse);
        let exists = WAREHOUSES.contains(self.store, &warehouse);
        let rows =
            SAVED.scan_from(self.store, &(warehouse, from), &all).take(STEP_INCARNATIONS + 1);
        for (count, (key, saved)) in Vec::from_iter(rows).into_iter().enumerate() {
            if count == STEP_INCARNATIONS {
                return plan(self.store, all, 0, key.1);
            } else if !exists {
                SAVED.delete(self.store, &key);
            } else if !has_backup(self.store, saved.lsns) {
                SAVED.delete(self.store, &key);
                self.give_up_moment(warehouse, &incarnations::moment(key.1), saved.moment);
                self.note_garbage(key, Garbage::Incarnation(saved.incarnation.name));
            }
        }
    }

    /// Gives up the files that branches have written for a table which is being erased. To *erase*
    /// a table is to remove it from all earlier moments. That includes the moments at which
    /// branches began, so no branch shows its fork of the table any more.
    pub(super) fn erase_forks(&mut self, warehouse: &Warehouse, id: u64) {
        let (store, warehouse_location) = (&*self.store, &warehouse.location);
        let live = OBJECTS.get(store, &id);
        let is_dropped = live.is_none();
        let last = live.or_else(|| Some(removal::dropped(store, id)?.1.object));
        // Merges have added folders of branches, which lie below `root`, to the table's earlier
        // locations (`left`).
        let merged =
            last.iter().flat_map(|it| &it.left).filter(|url| is_in(url, &root(warehouse_location)));
        let mut folders: BTreeSet<_> = merged.cloned().collect();

        // A table that was registered again has passed its merged folders on to the new id. Its old
        // record is then in `HELD`, which has the records that only moments need.
        let last = last.or_else(|| Some(HELD.scan_prefix(store, &id).next()?.1.object));
        // `of_table` is the folder around all forks of the table.
        folders.extend(last.map(|table| of_table(warehouse_location, id, &table.uuid)));

        if incarnations::exist(store, warehouse.id) {
            for folder in folders {
                let key = (warehouse.id, keys::new_id(self.store));
                self.note_garbage(key, Garbage::Erasure { folder, is_dropped });
            }
        }
    }
}
