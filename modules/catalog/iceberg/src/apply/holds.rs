//! Applies the commands that begin and end pins (*holds*): stored reasons to keep files that
//! maintenance would otherwise delete.
//!
//! - A backup pins the state of all catalogs at one LSN, as a tag does.
//! - The *take-over* of a warehouse from another cluster pins that warehouse until `RELEASE
//!   WAREHOUSE`.
//! - A shared location (*folder*) limits what the cleanup deletes there.
//!
//! [`PinCommand`] also carries reports of maintenance workers, and ordinary commands with the facts
//! that their evaluation has observed.
//!
//! A *worker* runs maintenance tasks, and names its task by a *lease*. `Work::Clean` is the cleanup
//! of unused files, and `Work::Merge` is a compaction.

use std::collections::BTreeSet;

use quorate_guest::contract::PIN_LSN_COLUMN;
use quorate_guest::{Codec, Context, Failure, Job, Reply, WriteStore};
use quorate_sql::SystemPrivilege;

use super::publication::given_up;
use super::{Change, Event};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{Access, Denied};
use crate::shared::sql::answer::Columns;
use crate::state::holds::sharing::{FOLDER_SHARINGS, Sharing};
use crate::state::holds::{
    BACKUP_MOMENT, BACKUPS, BackupHold, Observed, PinCommand, WAREHOUSE_HOLDS, WarehouseHolds,
};
use crate::state::keys::{OWNERS, WAREHOUSES};
use crate::state::maintenance::leases::check_worker;
use crate::state::maintenance::model::{Lease, Work};
use crate::state::maintenance::reach::{self, CleanupFinding};
use crate::state::maintenance::{declines, due, jobs, leases, offers, queue};
use crate::state::moments::TAG_ORDER;
use crate::state::owners::migration;
use crate::state::publication::Lock;

/// The maximum number of backups that are held at once.
const BACKUPS_MAX: usize = 2000;
/// The maximum number of take-overs of one warehouse that still wait for `RELEASE WAREHOUSE`.
const TAKE_OVERS_MAX: usize = 32;

/// Runs a command.
///
/// # Errors
/// Fails if the caller lacks a privilege, or if the state does not allow the command.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    pin_command: PinCommand,
) -> Result<Reply, Failure> {
    let nothing = Observed::default();
    let mut change = Change::new(context, store, &nothing);
    match pin_command {
        PinCommand::Observed { command, seen } => {
            return super::observed(context, change.store, command, &seen);
        }
        PinCommand::HoldBackup { for_us } => return Ok(change.hold_backup(for_us)?),
        PinCommand::ReleaseBackups { lsns } => change.release_backups(&lsns)?,
        PinCommand::HoldWarehouse { warehouse, is_held } => {
            change.hold_warehouse(warehouse, is_held)?
        }
        PinCommand::Share { object, sharing } => change.share_folders(object, sharing)?,
        PinCommand::Note { lease, note } => change.note_finding(lease, note)?,
        PinCommand::Decline { lease } => change.note_decline(lease)?,
        // A worker tells for which catalogs it has an engine that can compact.
        PinCommand::Offer { worker, offer } => {
            check_worker(&change.access())?;
            if offers::save(change.store, context.time_us, &worker, offer) {
                jobs::offered(change.store);
            }
        }
        // Earlier releases did not record whether other programs may have files in a folder. This
        // command decides whether such a folder counts as its table's own if it has a random name.
        PinCommand::TrustNames { warehouse, trusts } => {
            change.check_administrator()?;
            let action = if trusts { "own folders" } else { "share folders" };
            change.amend_holds(warehouse, action, |held| held.trusts_names = trusts)?;
        }
    }
    Ok(Reply::done())
}

/// Plans the job that releases the hold of a backup at `until_us`. Without that time, the hold
/// stays until a command releases it.
pub(super) fn plan_release(store: &mut dyn WriteStore, lsn: u64, until_us: Option<u64>) {
    if let Some(due_us) = until_us {
        let payload = PinCommand::ReleaseBackups { lsns: vec![lsn] }.pack();
        store.put_job(&Job { key: BACKUPS.stored_key(&lsn), due_us, payload });
    }
}

/// Runs the job that ends the hold of a backup. Returns `None` for any other job.
pub fn run_job(
    context: &Context,
    store: &mut dyn WriteStore,
    payload: &[u8],
) -> Option<Result<(), Failure>> {
    let Ok(pin_command @ PinCommand::ReleaseBackups { .. }) = PinCommand::unpack(payload) else {
        return None;
    };
    Some(apply(context, store, pin_command).map(drop))
}

/// Checks that the caller may hold and release backups.
///
/// # Errors
/// Fails unless it may save backups, or work for all catalogs.
pub fn check_backups(access: &Access<'_>) -> Result<(), Denied> {
    // The host lets these two privileges together stand for `BACKUP`.
    let wider = [SystemPrivilege::Repository, SystemPrivilege::Grant];
    if access.maintains() || wider.into_iter().all(|privilege| access.may_system(privilege)) {
        return Ok(());
    }
    access.check_system(SystemPrivilege::Backup)
}

impl Change<'_> {
    fn warehouses(&self) -> Vec<u64> {
        WAREHOUSES.iter(self.store).map(|(id, _)| id).collect()
    }

    /// Pins the present state of all catalogs, and answers with its LSN.
    fn hold_backup(&mut self, for_us: Option<u64>) -> Result<Reply, Refusal> {
        check_backups(&self.access())?;
        let (warehouses, at) = (self.warehouses(), self.stamp);
        let columns = Columns::new([PIN_LSN_COLUMN]).integers(&[PIN_LSN_COLUMN]).0;
        if warehouses.is_empty() {
            return Ok(Reply::rows(columns, Vec::new()));
        }

        // The LSN names the pin. If two backups shared one, the release of either would end both.
        if BACKUPS.contains(self.store, &at.lsn) {
            return Err(Refusal::new(
                Reason::Busy,
                "Another backup has this catalog version. Try again",
            ));
        }
        if BACKUPS.iter(self.store).count() >= BACKUPS_MAX {
            let message = format!(
                "The files of {BACKUPS_MAX} backups are kept already. Lower backup_keep, or run \
                 RELEASE BACKUPS BEFORE with an LSN of quorate.holds"
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        let until_us = for_us.map(|for_us| at.time_us.saturating_add(for_us));
        BACKUPS.put(self.store, &at.lsn, &BackupHold { time_us: at.time_us, until_us });
        plan_release(self.store, at.lsn, until_us);
        for id in warehouses {
            self.keep_moment(id, BACKUP_MOMENT, at);
        }
        Ok(Reply::rows(columns, vec![vec![at.lsn.cast_signed().into()]]))
    }

    fn release_backups(&mut self, lsns: &[u64]) -> Result<(), Refusal> {
        check_backups(&self.access())?;
        let (warehouses, mut released) = (self.warehouses(), BTreeSet::new());
        for lsn in lsns {
            BACKUPS.delete(self.store, lsn);
            self.store.delete_job(&BACKUPS.stored_key(lsn));
            for id in &warehouses {
                // A catalog that was created after the backup has no such pin. `TAG_ORDER` lists
                // all kept moments. Those of backups have the name `BACKUP_MOMENT`.
                if TAG_ORDER.contains(self.store, &(*id, *lsn, BACKUP_MOMENT.to_owned())) {
                    self.give_up_moment(*id, BACKUP_MOMENT, *lsn);
                    released.insert(*id);
                }
            }
        }

        // These backups may have been the last that needed the files of ended branches.
        for id in released {
            self.review_saved_incarnations(id);
        }
        Ok(())
    }

    fn hold_warehouse(&mut self, id: u64, is_held: bool) -> Result<(), Refusal> {
        check_worker(&self.access())?;
        if !is_held {
            return self.amend_holds(id, "release warehouse", |held| held.take_overs.clear());
        }
        if WAREHOUSE_HOLDS
            .get(self.store, &id)
            .is_some_and(|it| it.take_overs.len() >= TAKE_OVERS_MAX)
        {
            let message = format!(
                "The warehouse was taken over {TAKE_OVERS_MAX} times without a decision. Run \
                 `quorate lake check`, and then RELEASE WAREHOUSE"
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        // Give up a publication that is running in the warehouse. The cluster that had the
        // warehouse before may have published or deleted the metadata files which that publication
        // has prepared.
        if let Some(lock) = Lock::within(self.store, id) {
            self.give_up(&lock, given_up("the warehouse was taken over"))?;
        }
        let at = self.stamp;
        self.amend_holds(id, "hold warehouse", |held| held.take_overs.push(at))
    }

    fn note_finding(&mut self, lease: Lease, note: CleanupFinding) -> Result<(), Refusal> {
        check_worker(&self.access())?;
        migration::finish(self.store)?;
        let (task, warehouse) = leases::running(self.store, lease)?;
        if task.work != Work::Clean {
            return Err(Refusal::new(Reason::Argument, "NOTE TASK is only for clean"));
        }
        // Record what the worker has read, so that later cleanups can leave tables unread.
        reach::note(self.store, &warehouse, &task, note);
        Ok(())
    }

    /// Records that the engine of a running compaction has declined to compact the table.
    fn note_decline(&mut self, lease: Lease) -> Result<(), Refusal> {
        check_worker(&self.access())?;
        let (task, warehouse) = leases::running(self.store, lease)?;
        let (Work::Merge, Some(table)) = (task.work, &task.table) else {
            return Err(Refusal::new(Reason::Argument, "DECLINED is only for merge"));
        };

        // Count only scheduled compactions. A user who has ordered one gets the reason as an error.
        if task.order.is_none() {
            declines::note(self.store, (warehouse.id, table.id), lease);
        }
        Ok(())
    }

    /// Changes the pins of a warehouse. A real change makes a cleanup due, and records an event.
    fn amend_holds(
        &mut self,
        id: u64,
        action: &str,
        amend: impl FnOnce(&mut WarehouseHolds),
    ) -> Result<(), Refusal> {
        let warehouse = self.warehouse(id)?;
        let old = WAREHOUSE_HOLDS.get(self.store, &id).unwrap_or_default();
        let mut new = old.clone();
        amend(&mut new);

        if new != old {
            WAREHOUSE_HOLDS.put(self.store, &id, &new);
            // The next cleanup searches the warehouse for unknown tables again, and visits all
            // tables.
            reach::search_again(self.store, id);
            due::littered(self.store, self.stamp.time_us, id);
            self.tell_of_catalog(&warehouse, action);
        }
        Ok(())
    }

    /// Sets the sharing of all folders of a table, which decides what a cleanup may delete there.
    fn share_folders(&mut self, id: u64, sharing: Sharing) -> Result<(), Refusal> {
        self.check_administrator()?;
        migration::finish(self.store)?;
        let dropped = || Refusal::new(Reason::NoTable, "The table was dropped");
        let (namespace, object) = queue::live(self.store, id).ok_or_else(dropped)?;
        let warehouse = self.warehouse(namespace.warehouse)?;
        // Fail while a publication has locked the catalog.
        self.pass_lock_of(warehouse.id)?;

        let folders = OWNERS.get(self.store, &id).expect("a table has folders").folders;
        FOLDER_SHARINGS.put(
            self.store,
            &id,
            &folders.into_iter().map(|one| (one.url, sharing)).collect(),
        );
        due::table_littered(self.store, self.stamp.time_us, warehouse.id, id);

        let action = if sharing == Sharing::Own { "own folders" } else { "share folders" };
        let (on, event) = (object.securable(warehouse.id), Event { action, ..Event::default() });
        self.tell(on, &warehouse, &namespace.levels, Some(&object.name), &event);
        Ok(())
    }

    fn check_administrator(&self) -> Result<(), Refusal> {
        if self.access().is_full() {
            return Ok(());
        }
        let message = "Access denied; this lets maintenance delete files in the locations, so you \
                       need the role root or db_admin";
        Err(Refusal::new(Reason::Denied, message))
    }
}
