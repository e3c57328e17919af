//! Holds (*pins* in the manual): the reasons to keep snapshots and files that no table shows any
//! more. For example, a backup holds the metadata files that the tables had at its LSN.
//!
//! `apply` stores each reason when it arises, and [`list`] combines the rows into one list. People
//! read that list in `quorate.holds`, and a *clean* (the task that deletes unused files) reads it
//! in `quorate.warehouse_holds`. An expiry of snapshots reads the same rows: a backup is a *moment*
//! (point in time) without a name, and the [`Ledger`] of a table has the times from which the ages
//! of its snapshots count.
//!
//! A *document* is a metadata file, and a *folder* is a directory or a prefix in a bucket. After a
//! *take-over*, this cluster owns a warehouse whose earlier owner may have made commits that this
//! catalog lacks, as when the cluster was restored from a backup.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 100 | LSN | [`BackupHold`] |
//! | 101 | warehouse id | [`WarehouseHolds`] |
//! | 102 | id of an owner | the [`Sharing`] of its folders, by URL |
//! | 103 | object id | [`Ledger`] |
//! | 104 | history id, snapshot id | the time at which the snapshot was last a head |
//! | 105 | object id | its [`Retired`] documents |
//! | 108 | id of an [unregistered](UNREGISTERED) table | the time at which it left |
//!
//! The *owner* of a folder is a database, table or view. A *history* is the list of a table's
//! snapshots in the state, and a *head* is the newest snapshot of a branch or tag.

use quorate_guest::{Table, WriteStore, codec, versioned};

use self::ledger::{LEDGERS, Ledger};
use self::retired::Retired;
use self::sharing::{FOLDER_SHARINGS, Sharing};
use super::command::Command;
use super::command::Ways;
use super::maintenance::model::Lease;
use super::maintenance::offers::Offer;
use super::maintenance::reach::CleanupFinding;
use super::model::Dropped;
use super::rules::rows::Inspected;
use crate::shared::keys::tag;
use crate::shared::model::Stamp;

pub mod former;
pub mod incarnations;
pub mod ledger;
pub mod list;
pub mod retired;
pub mod sharing;

/// The name under which the moment of a backup is listed among the tags. No tag can have it.
pub const BACKUP_MOMENT: &str = "@backup";

/// Returns whether a kept moment belongs to a tag. The names of backups' moments begin with `@`.
pub fn is_tagged(moment: &str) -> bool {
    !moment.starts_with('@')
}

/// The backups whose files are kept, by their last LSN.
pub const BACKUPS: Table<u64, BackupHold> = Table::new(tag::BACKUPS);
/// The administrators' decisions about warehouses, by id. Most warehouses have no row.
pub const WAREHOUSE_HOLDS: Table<u64, WarehouseHolds> = Table::new(tag::WAREHOUSE_HOLDS);
/// The tables that were unregistered, so that another catalog may have them now: the time of that
/// drop, by id. Such a table keeps its folders, and no clean deletes in them, until the table is
/// registered again or erased. Only a registration brings such a table back.
pub const UNREGISTERED: Table<u64, u64> = Table::new(tag::UNREGISTERED);

/// A backup of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupHold {
    /// The time of its moment.
    pub time_us: u64,
    /// The time at which a job releases the hold. `None` if the schedule of backups releases it.
    pub until_us: Option<u64>,
}
versioned!(struct BackupHold { 1 = { time_us, until_us } });

/// The facts about a warehouse that an administrator decides on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct WarehouseHolds {
    /// The take-overs after which the catalog may lack commits, the oldest first.
    pub take_overs: Vec<Stamp>,
    /// Earlier releases stored no [`Sharing`]. If this is true, a location from such a release
    /// counts as [`Sharing::Own`] if its name looks generated, such as `orders-3fa85f64`.
    pub trusts_names: bool,
}
versioned!(struct WarehouseHolds { 1 = { take_overs, trusts_names } });

/// A command that concerns the holds.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "a request has one command")]
pub enum PinCommand {
    /// Runs a change with the facts that its evaluation has found.
    Observed { command: Command, seen: Observed },
    /// Keeps the moment of this command in all warehouses, for a time or until it is released.
    HoldBackup { for_us: Option<u64> },
    /// Gives up the moments of backups.
    ReleaseBackups { lsns: Vec<u64> },
    /// Begins a take-over, or ends all of them.
    HoldWarehouse { warehouse: u64, is_held: bool },
    /// Sets the sharing of all folders of a table or view.
    Share { object: u64, sharing: Sharing },
    /// Sets [`WarehouseHolds::trusts_names`].
    TrustNames { warehouse: u64, trusts: bool },
    /// Stores a finding of a running clean.
    Note { lease: Lease, note: CleanupFinding },
    /// Stores the catalogs for which a worker has an engine.
    Offer { worker: String, offer: Offer },
    /// Counts that the engine of a running compaction does not take its table.
    Decline { lease: Lease },
}
// `ReleaseBackups` is also the payload of a job, so its number, 100, must differ from the first
// byte of every other job's payload.
codec!(enum PinCommand {
    0 = Observed { command, seen },
    1 = HoldBackup { for_us },
    2 = HoldWarehouse { warehouse, is_held },
    3 = Share { object, sharing },
    4 = TrustNames { warehouse, trusts },
    20 = Note { lease, note },
    21 = Offer { worker, offer },
    22 = Decline { lease },
    100 = ReleaseBackups { lsns },
});

/// The facts about a change that `apply` cannot find out, because `apply` reads no files. The
/// evaluation of the request finds them, and the command carries them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// The new folders in which the store has listed no file.
    pub empty: Vec<String>,
    /// The ids of the new snapshots that streaming writers have made, each with the writer's name.
    pub writers: Vec<(i64, String)>,
    /// The ways to reach the storage that the creator of a table asks for. `None` unless the
    /// creator asks for remote signing.
    pub(crate) asked: Option<Ways>,
    /// The findings of the evaluation on the rows of a table that moves to a place with other
    /// commit rules.
    pub(crate) inspected: Option<Inspected>,
}
versioned!(struct Observed { 2 = { empty, writers, asked, inspected } });

/// Passes the holds of a dropped table on to the table `id`, under which a client registers the
/// dropped table again.
pub fn hand_on(store: &mut dyn WriteStore, warehouse: u64, dropped: &Dropped, id: u64) {
    let Dropped { object, at, .. } = dropped;
    let mut sharings = FOLDER_SHARINGS.get(store, &object.id).unwrap_or_default();
    sharings.extend(FOLDER_SHARINGS.get(store, &id).unwrap_or_default());
    FOLDER_SHARINGS.put(store, &id, &sharings);

    // The new id takes over the retired documents of the old id, and retires the old id's last
    // document too. So the files that those documents name are still kept, and later deleted.
    let of_both_ids = [object.id, id].into_iter().flat_map(|id| retired::of(store, id));
    let last = Retired { document: object.metadata.location.clone(), used_us: at.time_us };
    let documents = of_both_ids.chain([last]).collect();
    retired::save(store, id, documents);

    let earlier = || Ledger::with_forks(store, warehouse, object);
    let mut ledger = LEDGERS.get(store, &id).unwrap_or_else(earlier);
    // `former` remembers the ids and documents by which backups know the dropped table.
    ledger.former.add(store, warehouse, dropped, id);
    LEDGERS.put(store, &id, &ledger);
}

/// Updates the ledger of a dropped table or view that comes back under its old id.
pub fn recovered(store: &mut dyn WriteStore, warehouse: u64, dropped: &Dropped) {
    let id = dropped.object.id;
    let old = Ledger::of(store, &dropped.object);
    let mut ledger = old.clone();
    ledger.former.add(store, warehouse, dropped, id);
    if ledger != old {
        LEDGERS.put(store, &id, &ledger);
    }
}

/// Removes the rows of a table or view that the catalog forgets.
pub fn forget(store: &mut dyn WriteStore, id: u64) {
    if UNREGISTERED.contains(store, &id) {
        UNREGISTERED.delete(store, &id);
    }
    FOLDER_SHARINGS.delete(store, &id);
    LEDGERS.delete(store, &id);
    retired::save(store, id, Vec::new());
}
