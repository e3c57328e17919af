//! The knowledge that lets a clean of one table leave the other tables unread.
//!
//! A *clean* deletes the files in a folder that no table names. Workers report what they have read
//! with `NOTE TASK` ([`note`]), and `apply` reports commits and drops. A *visit* cleans a table. A
//! *search* lists the whole warehouse to find unknown tables.
//!
//! A manifest can name any file, and only workers read manifests. A table is *confined* once a
//! worker has seen that all its documents name only files in its own folders, and until its next
//! commit. So a folder concerns only the owners that overlap with it, the unconfined tables, and
//! the *strays*: tables that the catalog does not know, and that may name files outside of their
//! folders. Without the rows below, every table counts as unconfined. That is safe, so the state of
//! an earlier release needs no migration.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 53 | `0`, `0` | the *frontier*: all ids from it on count as unconfined |
//! | 53 | `1`, id | `0`, for an unconfined id below the frontier |
//! | 54 | warehouse id, id of a table or view that the next scheduled clean visits | [`Attempt`] |
//! | 55 | warehouse id | [`Rounds`] |
//!
//! A *document* is a metadata file. An *owner* is a database, table or view with its folders, which
//! `OWNERS` lists. `HELD` has the dropped or replaced tables that *moments* (points in time) still
//! need. An *incarnation* is a branch up to its next merge or drop.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::store::KEY_BYTES_MAX;
use quorate_guest::{ReadStore, Table, WriteStore, codec, versioned};

use super::model::{TALLIES, TASKS, Task, Work};
use super::settings;
use crate::shared::keys::tag;
use crate::state::keys::{OBJECTS, OWNERS, WAREHOUSES};
use crate::state::model::{Object, Warehouse};
use crate::state::owners::{self, OVERLAPS_MAX, Part};
use crate::state::records::holds::{self, ENDED, HELD};
use crate::state::removal;

/// The frontier and the unconfined ids below it.
pub const REACH: Table<(u8, u64), u64> = Table::new(tag::REACH);
/// The tables and views that the next scheduled clean visits, by warehouse and id.
pub const LITTERED: Table<(u64, u64), Attempt> = Table::new(tag::LITTERED);
/// The last passes and the strays, by warehouse.
pub const ROUNDS: Table<u64, Rounds> = Table::new(tag::ROUNDS);

/// The key of the frontier in [`REACH`].
pub const FRONTIER: (u8, u64) = (0, 0);
/// The first part of the key of an unconfined id in [`REACH`].
pub const UNCONFINED: u8 = 1;
/// The parts of the index of folders.
pub const PARTS: [Part; 3] = [Part::Databases, Part::Locations, Part::Paths];
/// The length of a folder that can be sought in that index, whose keys have a few more bytes.
pub const URL_BYTES_MAX: usize = KEY_BYTES_MAX - 8;
/// The number of ids in one list, and in one note.
pub const IDS_MAX: usize = 500;
/// The memory for the strays of a warehouse in bytes. Beyond it, a search must find them again.
const STRAY_BYTES_MAX: usize = 32 << 10;

/// The numbers of the task and lease of the clean that ran during a change, if any. That clean may
/// have missed the change.
pub type Attempt = Option<(u64, u64)>;

/// The facts about the cleans of a whole warehouse.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rounds {
    /// The last visit of all tables.
    pub visit: CleanupPass,
    /// The last search for strays.
    pub search: CleanupPass,
    /// The folders with the metadata documents of strays.
    pub strays: BTreeMap<String, Attempt>,
}
versioned!(struct Rounds { 1 = { visit, search, strays } });

/// A pass over a whole warehouse.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CleanupPass {
    /// The time at which its task began. `None` if a change has outdated it.
    pub time_us: Option<u64>,
    /// The clean that ran when the pass became outdated. That clean cannot make it valid again.
    outdated: Attempt,
}
codec!(struct CleanupPass { time_us, outdated });

/// A finding of a clean.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CleanupFinding {
    /// The worker has read the tables with these ids. An id has a [`version`] if the table was
    /// confined at that version, and `None` otherwise.
    Confined(BTreeMap<u64, Option<u64>>),
    /// The worker has cleaned these tables. `true` marks a table that needs a further visit.
    Cleaned(BTreeMap<u64, bool>),
    /// The worker has read the documents of unknown tables in these folders. `true` marks a folder
    /// whose documents may name files anywhere.
    Strays(BTreeMap<String, bool>),
    /// The worker has reported all strays of the warehouse.
    Searched,
    /// The worker has cleaned all tables of the warehouse.
    Visited,
    /// The worker has deleted the garbage of these ended incarnations of branches, and of these
    /// erasures.
    Swept(BTreeSet<u64>),
}
codec!(enum CleanupFinding {
    0 = Confined(versions),
    1 = Cleaned(tables),
    2 = Strays(folders),
    3 = Searched,
    4 = Visited,
    5 = Swept(numbers),
});

/// Returns the clean that is running in a warehouse, if any.
fn attempt(store: &dyn ReadStore, warehouse: u64) -> Attempt {
    // `cleaning` is the number of the running clean's task, and `lease` that of its attempt.
    let number = TALLIES.get(store, &(warehouse, Work::Clean as u8))?.cleaning?;
    Some((number, TASKS.get(store, &number)?.lease))
}

fn frontier(store: &dyn ReadStore) -> u64 {
    REACH.get(store, &FRONTIER).unwrap_or(0)
}

fn is_confined(store: &dyn ReadStore, id: u64) -> bool {
    id < frontier(store) && !REACH.contains(store, &(UNCONFINED, id))
}

/// Returns a number that changes with each commit, and 0 for an id without documents. Returns
/// `None` for a table that only moments know: it owns no folder, and so is never confined.
pub fn version(store: &dyn ReadStore, id: u64) -> Option<u64> {
    match OBJECTS.get(store, &id).or_else(|| Some(removal::dropped(store, id)?.1.object)) {
        Some(object) => object.version.checked_add(1),
        None => HELD.scan_prefix(store, &id).next().is_none().then_some(0),
    }
}

/// Returns the lowest unconfined ids from `from` on, at most [`IDS_MAX`].
pub fn unconfined(store: &dyn ReadStore, from: u64) -> Vec<u64> {
    let rows = REACH.scan_from(store, &(UNCONFINED, from), &REACH.prefix(&UNCONFINED));
    let mut ids: Vec<_> = rows.map(|((_, id), _)| id).take(IDS_MAX).collect();
    // These are the ids of warehouses, of owners, and of the tables that only moments know.
    ids.extend(holds::ids(store, from.max(frontier(store)), IDS_MAX - ids.len()));
    ids
}

/// Makes a table or view unconfined, because it may name other files than before.
pub fn changed(store: &mut dyn WriteStore, id: u64) {
    if is_confined(store, id) {
        REACH.put(store, &(UNCONFINED, id), &0);
    }
}

/// Lets the next scheduled clean visit a table or view.
pub fn visit(store: &mut dyn WriteStore, warehouse: u64, id: u64) {
    let known = LITTERED.get(store, &(warehouse, id));
    let running = attempt(store, warehouse);
    let is_new = match known {
        // The row must name the running clean, or that clean would take the table off the list.
        Some(known) => running.is_some() && known != running,
        None => OWNERS.contains(store, &id) && settings::is_used(store, warehouse),
    };
    if is_new {
        LITTERED.put(store, &(warehouse, id), &running);
    }
}

/// Lets the next scheduled clean visit all tables.
pub fn visit_all(store: &mut dyn WriteStore, warehouse: u64) {
    amend(store, warehouse, |rounds, running| rounds.visit = CleanupPass::outdated(running));
}

/// Lets the next clean search the warehouse for strays.
pub fn search_again(store: &mut dyn WriteStore, warehouse: u64) {
    amend(store, warehouse, |rounds, running| rounds.search = CleanupPass::outdated(running));
}

/// Changes the [`Rounds`] of a warehouse. `change` also gets the running clean.
fn amend(store: &mut dyn WriteStore, warehouse: u64, change: impl FnOnce(&mut Rounds, Attempt)) {
    let old = ROUNDS.get(store, &warehouse).unwrap_or_default();
    let mut new = old.clone();
    change(&mut new, attempt(store, warehouse));
    if new != old && WAREHOUSES.contains(store, &warehouse) {
        ROUNDS.put(store, &warehouse, &new);
    }
}

/// Removes the rows of a dropped table or view that the catalog forgets. Its files may stay, so it
/// may become a stray. Call this while the object still owns its folders.
pub fn forgotten(store: &mut dyn WriteStore, warehouse: u64, object: &Object) {
    let (id, document) = (object.id, object.metadata.normal());
    let folder = document.rsplit_once('/').map_or("", |(folder, _)| folder);

    // The forgotten table becomes a stray, unless it is known to name only files in its one folder,
    // its documents lie in that folder too, and no other owner has a folder inside.
    let is_harmless = is_confined(store, id)
        && OWNERS.get(store, &id).is_some_and(|owner| owner.folders.len() == 1)
        && table_folder(folder) == object.location
        && !surrounds_owner(store, folder);
    if !is_harmless {
        amend(store, warehouse, |rounds, running| rounds.add_stray(folder, running));
    }

    // A table that points in time still have owns no folder, and so cannot be confined.
    LITTERED.delete(store, &(warehouse, id));
    let is_held = HELD.scan_prefix(store, &id).next().is_some();
    if is_held { changed(store, id) } else { REACH.delete(store, &(UNCONFINED, id)) }
}

/// Returns the folder of the table whose documents are in a folder.
fn table_folder(documents: &str) -> &str {
    documents.strip_suffix("/metadata").unwrap_or(documents)
}

/// Returns whether a folder inside that of a stray has an owner, whose clean would not list the
/// stray's documents.
fn surrounds_owner(store: &dyn ReadStore, documents: &str) -> bool {
    let url = table_folder(documents);
    if url.len() > URL_BYTES_MAX {
        return false;
    }
    let same: BTreeSet<_> = owners::at(store, Part::Locations, url).collect();
    PARTS.into_iter().any(|part| {
        let inner = owners::within(store, part, url);
        inner.len() >= OVERLAPS_MAX || inner.iter().any(|id| !same.contains(id))
    })
}

/// Stores a finding of the running clean of a warehouse. A repeated finding changes nothing.
pub fn note(store: &mut dyn WriteStore, warehouse: &Warehouse, task: &Task, note: CleanupFinding) {
    match note {
        CleanupFinding::Confined(versions) => confine(store, &versions),
        CleanupFinding::Cleaned(tables) => cleaned(store, warehouse, &tables),
        CleanupFinding::Strays(mut folders) => {
            folders.iter_mut().for_each(|(url, stays)| *stays |= surrounds_owner(store, url));
            amend(store, warehouse.id, |rounds, running| {
                for (url, stays) in folders {
                    match rounds.strays.get(&url) {
                        None if stays => rounds.add_stray(&url, running),
                        // A stray that was added during this clean stays: the worker may have read
                        // it too early.
                        Some(added) if !stays && *added != running => {
                            rounds.strays.remove(&url);
                        }
                        _ => {}
                    }
                }
            });
        }
        CleanupFinding::Swept(numbers) => {
            for number in numbers {
                ENDED.delete(store, &(warehouse.id, number));
            }
        }
        CleanupFinding::Searched => {
            amend(store, warehouse.id, |rounds, running| rounds.search.end(task, running))
        }
        CleanupFinding::Visited => {
            amend(store, warehouse.id, |rounds, running| rounds.visit.end(task, running))
        }
    }
}

/// Marks the ids as confined that still have the version which the worker has read.
fn confine(store: &mut dyn WriteStore, versions: &BTreeMap<u64, Option<u64>>) {
    let is_proven = |store: &dyn ReadStore, id: u64| {
        versions.get(&id).is_some_and(|seen| seen.is_some() && *seen == version(store, id))
    };

    // The frontier moves past the ids that the worker has reached. Each of them without a proof
    // gets a row, because an id below the frontier would otherwise count as confined.
    let old_frontier = frontier(store);
    let passed: Vec<u64> = match versions.keys().next_back() {
        Some(&last_read) if last_read >= old_frontier => {
            let next_ids = holds::ids(store, old_frontier, IDS_MAX);
            next_ids.into_iter().filter(|id| *id <= last_read).collect()
        }
        _ => Vec::new(),
    };
    for id in passed.iter().copied() {
        if !is_proven(store, id) {
            REACH.put(store, &(UNCONFINED, id), &0);
        }
    }
    if let Some(last) = passed.last() {
        REACH.put(store, &FRONTIER, &(last + 1));
    }

    for (id, _) in versions.range(..old_frontier) {
        if is_proven(store, *id) {
            REACH.delete(store, &(UNCONFINED, *id));
        }
    }
}

/// Takes cleaned tables off the list of those to visit, and puts unfinished ones on it.
fn cleaned(store: &mut dyn WriteStore, warehouse: &Warehouse, tables: &BTreeMap<u64, bool>) {
    let running = attempt(store, warehouse.id);
    for (&id, &is_unfinished) in tables {
        let key = (warehouse.id, id);
        let is_table = |store: &dyn ReadStore| {
            OWNERS.get(store, &id).is_some_and(|owner| owner.warehouse == warehouse.id)
                && version(store, id).is_some_and(|version| version != 0)
        };
        match LITTERED.get(store, &key) {
            None if is_unfinished && is_table(store) => LITTERED.put(store, &key, &None),
            // A table that changed during this clean needs another visit.
            Some(added) if !is_unfinished && added != running => LITTERED.delete(store, &key),
            _ => {}
        }
    }
}

impl Rounds {
    /// Remembers a stray. If there is no room, asks for a search, which finds the stray again.
    fn add_stray(&mut self, folder: &str, running: Attempt) {
        let bytes = self.strays.keys().map(String::len).sum::<usize>() + folder.len();
        if bytes <= STRAY_BYTES_MAX || self.strays.contains_key(folder) {
            self.strays.insert(folder.to_owned(), running);
        } else {
            self.search = CleanupPass::outdated(running);
        }
    }
}

impl CleanupPass {
    fn outdated(running: Attempt) -> Self {
        Self { time_us: None, outdated: running }
    }

    /// Completes the pass, unless a change has outdated it while this clean ran.
    fn end(&mut self, task: &Task, running: Attempt) {
        if self.outdated != running {
            self.time_us = task.started_us;
        }
    }
}
