//! Corrects the times in the rows of the Iceberg catalog, for `MEND TIMES`.
//!
//! If the log's clock was far ahead and is set back, rows have times in the future.
//! `apply/times.rs` passes the rows to [`mended`]. Each kind of row with a time must be listed
//! there.
//!
//! Most times are those of past events. They are *redated* to the time to which the clock was set
//! back. That is later than the truth, so nothing ends early. A time before which files may be
//! deleted is *forgotten* instead: it becomes 0.
//!
//! The first byte of a key is its *tag*, which names the kind of row. An *undo row* keeps a value
//! from before a change, and a *layer* has the changed rows of a branch or an atomic publish. A
//! *clean* is the task that deletes unused files.

use quorate_guest::Codec;

use super::appends::Counts;
use super::branches::Branch;
use super::history::notes::SnapshotNote;
use super::holds::incarnations::{Ended, Saved};
use super::holds::ledger::Ledger;
use super::holds::retired::Retired;
use super::holds::{BackupHold, WarehouseHolds};
use super::maintenance::model::{NEVER, Order, Plan, Task};
use super::maintenance::offers::Offer;
use super::maintenance::reach::Rounds;
use super::model::{Commit, Dropped, DroppedPlace, Namespace, Object, Recent, Warehouse};
use super::moments::{HEADS, Held, Journal, Tag, Undo, undo};
use super::outcome::Outcome;
use super::overlay::PREFIX_BYTES;
use super::owners::{Folder, Owner};
use super::publication::{Lock, Publication, lease};
use super::restore::model::{Restore, Stored};
use super::rules::bindings::Binding;
use super::rules::counts::Objections;
use super::rules::refusals::Kept;
use super::webhooks::Webhook;
use crate::format::metadata::Heads;
use crate::shared::keys::tag;
use crate::shared::times::{Dated, Redating, dated};

/// Returns the value of a row with its times mended, or `None` if it has none in the future.
pub fn mended(key: &[u8], value: &[u8], to: Redating) -> Option<Vec<u8>> {
    let row = match key[0] {
        tag::WAREHOUSES => Redating::row::<Warehouse>,
        tag::NAMESPACES => Redating::row::<Namespace>,
        tag::LAKE_OBJECTS => Redating::row::<Object>,
        tag::HISTORY => Redating::row::<Commit>,
        tag::DROPPED => Redating::row::<Dropped>,
        tag::DROPPED_PLACES => Redating::row::<DroppedPlace>,
        tag::OUTCOMES => Redating::row::<Outcome>,
        tag::OWNERS => Redating::row::<Owner>,
        tag::RECENT => Redating::row::<Recent>,
        tag::JOURNALS => Redating::row::<Journal>,
        tag::TAGS => Redating::row::<Tag>,
        tag::TAG_ORDER | tag::UNDO_ORDER | tag::USED | tag::UNREGISTERED => Redating::row::<u64>,
        tag::HELD => Redating::row::<Held>,
        // Of the parts of a metadata file that undo rows keep, only the heads are mended.
        tag::DOCUMENT_PARTS if key.last() == Some(&HEADS) => Redating::row::<Heads>,
        tag::BINDINGS => Redating::row::<Binding>,
        tag::OBJECTIONS => Redating::row::<Objections>,
        tag::REFUSALS => Redating::row::<Kept>,
        tag::RESTORES => Redating::row::<Restore>,
        tag::RESTORE_DRAFTS => Redating::row::<Stored>,
        tag::LOCKS => Redating::row::<Vec<Lock>>,
        tag::LOCK_LEASES => Redating::row::<lease::PublicationLease>,
        tag::PUBLICATIONS => Redating::row::<Publication>,
        tag::LAKE_BRANCHES => Redating::row::<Branch>,
        tag::PLANS => Redating::row::<Plan>,
        tag::TASKS => Redating::row::<Task>,
        tag::OFFERS => Redating::row::<Offered>,
        tag::ROUNDS => Redating::row::<Rounds>,
        tag::WEBHOOKS => Redating::row::<Webhook>,
        tag::APPENDS => Redating::row::<Counts>,
        tag::BACKUPS => Redating::row::<BackupHold>,
        tag::WAREHOUSE_HOLDS => Redating::row::<WarehouseHolds>,
        tag::LEDGERS => Redating::row::<Ledger>,
        tag::RETIRED => Redating::row::<Vec<Retired>>,
        tag::ENDED_LIVES => Redating::row::<Ended>,
        tag::SAVED_LIVES => Redating::row::<Saved>,
        tag::SNAPSHOT_NOTES => Redating::row::<SnapshotNote>,
        // Undo rows and layers wrap the value of another row.
        tag::UNDO => return mended_undo(undo::split(key)?.0, undo::decoded(value), to),
        tag::LAYERS | tag::BRANCH_LAYERS => {
            let inner = undo::decoded::<Option<Vec<u8>>>(value)?;
            return Some(Some(mended(&key[PREFIX_BYTES..], &inner, to)?).pack());
        }
        _ => return None,
    };
    row(to, value)
}

/// Mends the time of an undo row, and the earlier value of the key `changed` in it.
fn mended_undo(changed: &[u8], old: Undo, to: Redating) -> Option<Vec<u8>> {
    let mut new = old.clone();
    new.time_us.redate(to);
    new.value = new.value.map(|value| mended(changed, &value, to).unwrap_or(value));
    (new != old).then(|| new.pack())
}

// For these records, it is enough to redate the named fields.
dated! {
    Warehouse: created;
    Namespace: created;
    Object: created, changed;
    Commit: at, snapshot.timestamp_ms;
    Dropped: object, at;
    DroppedPlace: at;
    Outcome: time_us;
    Owner: folders;
    Folder: chosen_us;
    Recent: partitioned_us, size;
    Journal: floor;
    Tag: at, created;
    Held: object;
    Binding: changed;
    Objections: last_us;
    Kept: time_us;
    Restore: at;
    Lock: visible;
    lease::PublicationLease: stepped_us;
    Publication: began_us;
    Plan: done_us;
    WarehouseHolds: take_overs;
    Retired: used_us;
    Ended: time_us;
}

impl Dated for SnapshotNote {
    fn redate(&mut self, to: Redating) {
        self.times.iter_mut().for_each(|(_, time_ms)| time_ms.redate(to));
    }
}

/// The row of an offer, which has the time at which it was made.
#[derive(Clone, PartialEq)]
struct Offered {
    time_us: u64,
    offer: Offer,
}
quorate_guest::codec!(struct Offered { time_us, offer });

impl Dated for Offered {
    fn redate(&mut self, to: Redating) {
        self.time_us.redate(to);
    }
}

impl Dated for Counts {
    fn redate(&mut self, to: Redating) {
        // The second of the last conflict between appends.
        self.second.0 = self.second.0.min(to.now_us / 1_000_000);
    }
}

/// A restore writes a metadata file of unknown age again, because a clean may have deleted it.
impl Dated for Stored {
    fn redate(&mut self, to: Redating) {
        to.forget(&mut self.time_us);
    }
}

impl Dated for Saved {
    fn redate(&mut self, to: Redating) {
        to.forget(&mut self.incarnation.earlier_us);
    }
}

impl Dated for Branch {
    fn redate(&mut self, to: Redating) {
        if self.began.time_us > to.now_us {
            // The incarnation has begun at an unknown time, and so may name any file of earlier
            // incarnations.
            self.file_age_us = to.now_us;
        }
        let stamps = [&mut self.at, &mut self.created, &mut self.began];
        stamps.into_iter().for_each(|stamp| stamp.redate(to));
        self.used_us.redate(to);
    }
}

/// The end of a backup's hold moves back as far as its beginning, so the hold keeps its length.
impl Dated for BackupHold {
    fn redate(&mut self, to: Redating) {
        let before_us = self.time_us;
        self.time_us.redate(to);
        self.until_us = self.until_us.map(|until_us| until_us - (before_us - self.time_us));
    }
}

/// A clean repeats a pass over the catalog if the time of its last pass is in the future.
impl Dated for Rounds {
    fn redate(&mut self, to: Redating) {
        for pass in [&mut self.visit, &mut self.search] {
            pass.time_us.take_if(|time_us| *time_us > to.now_us);
        }
    }
}

/// A task that was due in the future becomes due at once. That is safe, because the task still
/// removes only the snapshots and files that are old enough.
impl Dated for Task {
    fn redate(&mut self, to: Redating) {
        let due = [&mut self.due_us, &mut self.rest_us].into_iter().chain(&mut self.again_us);
        due.filter(|due_us| **due_us != NEVER).for_each(|due_us| *due_us = to.now_us.min(*due_us));
        // `lease_us` has the length of the lease, and then its end.
        self.lease_us.1 = self.lease_us.1.min(to.now_us.saturating_add(self.lease_us.0));
        if let Some(Order { before_us: Some(before_us), .. }) = &mut self.order {
            to.forget(before_us);
        }
        self.started_us.redate(to);
        self.ended_us.redate(to);
    }
}

/// A worker whose lease ends here may repeat events, as after any lost lease.
impl Dated for Webhook {
    fn redate(&mut self, to: Redating) {
        self.created_us.redate(to);
        self.free_us = self.free_us.min(to.now_us);
    }
}
