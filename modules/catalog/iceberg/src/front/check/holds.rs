//! The part of the state's check (`check.rs`) for pins, which the code calls *holds*.
//!
//! A pin is a stored reason to keep snapshots or files, such as a backup or a streaming writer.
//! Each pin must decode, and the thing that it keeps must exist: a catalog, a snapshot, or an
//! *owner*, which is a database, table or view in the index of locations. An *incarnation* is a
//! branch from its creation or last merge until its next merge or its drop.
//!
//! `tag` is the first byte of a key, which tells the kind of the row. A *warehouse* is a catalog. A
//! `Verdict` is `Ok`, or the description of a contradiction.

use std::collections::BTreeMap;

use super::Check;
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::tag;
use crate::state::holds::incarnations::{self, Ended, Saved};
use crate::state::holds::ledger::Ledger;
use crate::state::holds::retired::Retired;
use crate::state::holds::sharing::Sharing;
use crate::state::holds::{BackupHold, WarehouseHolds};
use crate::state::keys::{OWNERS, SNAPSHOTS, WAREHOUSES};
use crate::state::model::Warehouse;
use crate::state::moments::TAG_ORDER;
use crate::state::owners::Owner;

impl Check<'_> {
    /// Checks that a row decodes, and that its warehouse, owner or snapshot exists.
    pub(super) fn row_of_holds(&self, tag: u8, key: &[u8], value: &[u8]) -> Verdict {
        let is_owner = |id: u64| {
            self.audit.read::<Owner>(&OWNERS.stored_key(&id)).map(|owner| owner.is_some())
        };
        let has_owner = || is_owner(decoded_key(key)?);

        let exists = match tag {
            // A backup refers to no other row.
            tag::BACKUPS => {
                decoded_key::<u64>(key)?;
                decoded::<BackupHold>(value)?;
                true
            }
            tag::WAREHOUSE_HOLDS => {
                decoded::<WarehouseHolds>(value)?;
                self.audit.read::<Warehouse>(&WAREHOUSES.stored_key(&decoded_key(key)?))?.is_some()
            }
            // This row says that the files of an incarnation (a *life*) have become garbage. Its
            // warehouse need not exist, because jobs remove such rows only after the drop.
            tag::ENDED_LIVES => {
                decoded_key::<(u64, u64)>(key)?;
                decoded::<Ended>(value)?;
                true
            }
            // A backup has this incarnation. Its point in time must be kept, unless the catalog is
            // gone.
            tag::SAVED_LIVES => {
                let (id, number): (u64, u64) = decoded_key(key)?;
                let saved: Saved = decoded(value)?;
                let moment =
                    TAG_ORDER.stored_key(&(id, saved.moment, incarnations::moment(number)));
                self.audit.read::<u64>(&moment)?.is_some()
                    || self.audit.read::<Warehouse>(&WAREHOUSES.stored_key(&id))?.is_none()
            }
            // The keys of these four kinds begin with the id of an owner.
            // For each location of a table: which files a cleanup may delete there.
            tag::TENURES => decoded::<BTreeMap<String, Sharing>>(value).and(has_owner())?,
            // The streaming writers and take-overs of a table.
            tag::LEDGERS => decoded::<Ledger>(value).and(has_owner())?,
            // A dropped table that another catalog may have now.
            tag::UNREGISTERED => decoded::<u64>(value).and(has_owner())?,
            // The metadata files from before commits that have removed snapshots.
            tag::RETIRED => {
                decoded::<Vec<Retired>>(value).and(is_owner(decoded_key::<(u64, u8)>(key)?.0))?
            }
            // `tag::USED`: the time at which a snapshot was last the head of a branch or tag.
            _ => {
                decoded::<u64>(value)?;
                self.audit.read::<u64>(&SNAPSHOTS.stored_key(&decoded_key(key)?))?.is_some()
            }
        };
        ensure(exists, || "a pin of something that does not exist".to_owned())
    }
}
