//! Lists the [holds](super) of a warehouse, table or view: all reasons to keep its files.
//!
//! This file only reads. It combines tags, backups, branches, ledgers and retired documents into
//! values of [`Hold`]. `front/holds` shows them to people and to the workers that delete files, so
//! a reason that is missing here protects nothing from a worker. A commit asks [`Hold::keeps`]
//! whether an old metadata file must stay.
//!
//! A *moment* is a point in time, and a *document* is a metadata file. An *incarnation* is a branch
//! up to its next merge or drop. A *ledger* has the facts that a table's commits have left, and a
//! *retired* document is the last one that names some removed snapshots. After a *take-over*, this
//! cluster owns a warehouse of another cluster, and a *fork* is where their commits may part.

use std::collections::BTreeMap;

use quorate_guest::{ReadStore, clock};

use super::former::saved;
use super::incarnations::{self, Ended, Incarnation, SAVED};
use super::ledger::Ledger;
use super::retired::{self, Retired};
use super::sharing::{self, Sharing};
use super::{BACKUP_MOMENT, BACKUPS, UNREGISTERED, WAREHOUSE_HOLDS};
use crate::format::folders::{is_in, resolve};
use crate::format::metadata::properties::may_delete_files;
use crate::state::branches;
use crate::state::keys::{DEFINITIONS, OBJECTS, OWNERS, WAREHOUSES, live_namespace};
use crate::state::maintenance::settings::Settings;
use crate::state::model::{Object, Warehouse};
use crate::state::moments::{HELD, JOURNALS, TAG_ORDER};
pub use crate::state::records::holds::ids;
use crate::state::removal;

/// A reason to keep snapshots or files. Times are in microseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hold {
    /// A tag keeps a moment.
    Tag { name: String, time_us: u64 },
    /// A branch keeps a moment. The branch is open, or a backup has it.
    Branch { name: String, time_us: u64, until_us: Option<u64>, is_open: bool },
    /// The files of an incarnation of such a branch stay.
    Incarnation(Incarnation),
    /// Files of branches have become garbage.
    Ended { number: u64, ended: Ended },
    /// The list has no room for the incarnations from `number` on. Their files stay, as those of an
    /// [`Incarnation`] do.
    LaterIncarnations { number: u64, earlier_us: u64 },
    /// The retention keeps all moments from a time on.
    Retention { since_us: u64 },
    /// A backup keeps a moment.
    Backup { lsn: u64, time_us: u64, until_us: Option<u64> },
    /// The earlier owner of the warehouse may have made commits up to a time.
    TakeOver { time_us: u64 },
    /// The files from this time on may be those of a streaming writer that has not committed yet.
    Pause { since_us: u64 },
    /// A backup or a take-over needs this document with all its files.
    Document(String),
    /// A registration after a take-over has replaced this document, which has commits of its own.
    Displaced(String),
    /// The documents that continue `base` up to a take-over are commits that the catalog lacks.
    TakeOverBase { base: String, first: Option<String>, time_us: u64 },
    /// A client has brought back the commits up to this document, after the last fork in the list.
    Registered(String),
    /// The files of removed snapshots stay until they are old enough.
    Retired { document: String, used_us: u64, until_us: u64 },
    /// A streaming writer may still commit the files from a time on.
    Writer { name: String, pending_us: u64, until_us: Option<u64> },
    /// A folder of a table, with what a cleanup may delete there. A table lists all its folders if
    /// it has any other hold, or if any of its folders is not [`Sharing::Own`].
    Folder { url: String, sharing: Sharing },
    /// `gc.enabled` is off.
    Gc,
    /// The table has left for another catalog with this document.
    Unregistered { document: String, time_us: u64 },
}

/// A warehouse, table or view with its holds.
pub struct Holding {
    pub warehouse: Warehouse,
    /// The levels of the namespace and the last record, unless it is the warehouse itself.
    pub object: Option<(Vec<String>, Object)>,
    pub holds: Vec<Hold>,
}

/// Returns the holds of a warehouse, table or view, which may be dropped.
pub fn of(store: &dyn ReadStore, now_us: u64, id: u64) -> Option<Holding> {
    if let Some(warehouse) = WAREHOUSES.get(store, &id) {
        let holds = of_warehouse(store, now_us, &warehouse);
        return Some(Holding { warehouse, object: None, holds });
    }

    // The object is live, or in the recycle bin, or known only to earlier moments.
    let (warehouse, levels, object) = match (OBJECTS.get(store, &id), removal::dropped(store, id)) {
        (Some(live), _) => {
            let levels = live_namespace(store, live.namespace).map_or(Vec::new(), |at| at.levels);
            (OWNERS.get(store, &id)?.warehouse, levels, live)
        }
        (_, Some(((warehouse, levels, ..), dropped))) => (warehouse, levels.0, dropped.object),
        _ => HELD
            .scan_prefix(store, &id)
            .next()
            .map(|(_, held)| (held.warehouse, held.levels, held.object))?,
    };

    let warehouse = WAREHOUSES.get(store, &warehouse)?;
    let holds = of_object(store, now_us, &warehouse, &object);
    Some(Holding { warehouse, object: Some((levels, object)), holds })
}

fn of_warehouse(store: &dyn ReadStore, now_us: u64, warehouse: &Warehouse) -> Vec<Hold> {
    let now_us = clock::age_us(store, now_us);
    let mut holds = vec![pause(now_us, &Settings::of_catalog(warehouse))];
    let take_overs = WAREHOUSE_HOLDS.get(store, &warehouse.id).unwrap_or_default().take_overs;
    holds.extend(take_overs.iter().map(|at| Hold::TakeOver { time_us: at.time_us }));

    // The journal says which moments the warehouse keeps.
    let journal = JOURNALS.get(store, &warehouse.id).filter(|journal| journal.retention_us > 0);
    holds.extend(journal.map(|journal| Hold::Retention { since_us: journal.earliest_us(now_us) }));

    // Backups and branches keep their moments in the same index as tags do.
    let open =
        branches::all(store, warehouse.id).map(|branch| (branch.name.clone(), branch.expires_us()));
    let open = BTreeMap::from_iter(open);
    for ((id, lsn, name), time_us) in TAG_ORDER.scan_prefix(store, &warehouse.id) {
        let backup = if name == BACKUP_MOMENT { BACKUPS.get(store, &lsn) } else { None };
        // A branch that has ended, but that a backup still has, is listed under a name with the
        // number of its incarnation.
        let saved =
            incarnations::of_moment(&name).and_then(|number| SAVED.get(store, &(id, number)));
        holds.push(match (backup, saved, open.get(&name).copied()) {
            (Some(backup), ..) => Hold::Backup { lsn, time_us, until_us: backup.until_us },
            (_, Some(saved), _) => {
                Hold::Branch { name: saved.branch, time_us, until_us: None, is_open: false }
            }
            (.., Some(until_us)) => Hold::Branch { name, time_us, until_us, is_open: true },
            _ => Hold::Tag { name, time_us },
        });
    }

    holds.extend(incarnations::holds(store, warehouse));
    holds
}

fn pause(now_us: u64, settings: &Settings<'_>) -> Hold {
    Hold::Pause { since_us: now_us.saturating_sub(settings.pause_us()) }
}

/// Returns the holds of a table or view.
pub fn of_object(
    store: &dyn ReadStore,
    now_us: u64,
    warehouse: &Warehouse,
    object: &Object,
) -> Vec<Hold> {
    let id = object.id;
    let last = &object.metadata.location;
    let ledger = Ledger::with_forks(store, warehouse.id, object);
    let mut holds: Vec<_> = saved(store, warehouse, id).into_iter().map(Hold::Document).collect();
    // An object that has lost its folders is held only by backups.
    let Some(owner) = OWNERS.get(store, &id) else { return holds };

    let now_us = clock::age_us(store, now_us);
    let namespace = live_namespace(store, object.namespace);
    // The settings of maintenance that the table inherits.
    let around = match &namespace {
        Some(namespace) => Settings::of(store, warehouse, namespace),
        None => Settings::of_catalog(warehouse),
    };
    let settings = around.table(store, id);
    // A purge removes the definition, and leaves the folders until their files are deleted.
    let is_purged = !DEFINITIONS.contains(store, &id);

    // Each take-over holds the documents from which the commits of the earlier owner are found.
    for (take_over_lsn, fork) in ledger.forks {
        holds.extend(fork.displaced.into_iter().map(Hold::Displaced));
        match removal::dropped(store, id).map(|(_, dropped)| dropped.at.lsn) {
            // The table was dropped after the take-over, and is purged. The user thereby gave up
            // the commits of the earlier owner too.
            Some(lsn) if lsn > take_over_lsn && is_purged => continue,
            // The table is dropped here, but the earlier owner may have recovered it, so its last
            // document stays.
            Some(_) => holds.push(Hold::Document(last.clone())),
            None => {}
        }
        // The shared document stays too. A client may have registered it before the take-over, and
        // so have brought in commits that the catalog lacked.
        if fork.base != *last {
            holds.push(Hold::Document(fork.base.clone()));
        }
        holds.push(Hold::TakeOverBase {
            base: fork.base,
            first: fork.first,
            time_us: fork.time_us,
        });
        holds.extend(fork.registered.into_iter().map(Hold::Registered));
    }

    // All files of a purged table are dead, and wait for no minimum age.
    let purged = is_purged.then(|| Retired { document: last.clone(), used_us: 0 });
    for Retired { document, used_us } in retired::of(store, id).into_iter().chain(purged) {
        let used_us = if is_purged { 0 } else { used_us };
        let until_us = used_us.saturating_add(settings.file_age_us());
        holds.push(Hold::Retired { document, used_us, until_us });
    }

    if !is_purged {
        for writer in ledger.writers {
            let until_us = (!writer.is_last(store, object)).then(|| writer.pause_end_us(&settings));
            if until_us.is_none_or(|until_us| now_us <= until_us) {
                holds.push(Hold::Writer {
                    name: writer.name,
                    pending_us: writer.pending_us,
                    until_us,
                });
            }
        }
    }

    // The warehouse lists its own pause, so a table needs one only if that differs.
    if is_purged {
        holds.push(Hold::Pause { since_us: now_us });
    } else if settings.pause_us() != Settings::of_catalog(warehouse).pause_us() {
        holds.push(pause(now_us, &settings));
    }

    if !may_delete_files(settings.own()) {
        holds.push(Hold::Gc);
    }
    let left_us = UNREGISTERED.get(store, &id);
    holds.extend(left_us.map(|time_us| Hold::Unregistered { document: last.clone(), time_us }));

    let folders = sharing::of(store, id, &owner);
    // `Sharing::Own` needs no hold: that folder was empty when the table got it.
    if !holds.is_empty() || folders.iter().any(|(_, sharing)| *sharing != Sharing::Own) {
        let folders = folders.into_iter();
        holds.extend(
            folders.map(|(folder, sharing)| Hold::Folder { url: folder.url.clone(), sharing }),
        );
    }
    holds
}

impl Hold {
    /// Returns whether the hold forbids to delete a document, whose URL is in normal form.
    pub fn keeps(&self, url: &str) -> bool {
        match self {
            Self::Document(document)
            | Self::Registered(document)
            | Self::Displaced(document)
            | Self::Retired { document, .. } => {
                resolve(document).is_ok_and(|document| document == url)
            }
            // Such a folder had files of others, so nothing in it may be deleted.
            Self::Folder { url: folder, sharing: Sharing::Foreign } => is_in(url, folder),
            _ => false,
        }
    }
}
