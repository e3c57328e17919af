//! Stops the next merge of a branch whose earlier merge a restore has *reverted*.
//!
//! After a merge, the branch begins again at the merged state, and has no changes of its own. If a
//! restore then takes the merged rows out of the main catalog, only the branch still shows them.
//! Another merge would not publish them, and would remove them from the branch too.
//!
//! So each merge records the tables and views that it changes, and a restore marks those objects in
//! the layer of the merged branch. The marks end with the layer. A later restore, such as the
//! `Undo` of the first one, can bring the merged work back.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 147 | id of a table or view, LSN of a merge | the id of the merged branch |
//! | 148 | only within a layer: id of a table or view | its [`Presence`] |
//! | 149 | only within a layer: `0` | the number of reverted tables and views |

use std::collections::BTreeMap;

use quorate_guest::{Codec, ReadStore, Table, WriteStore, versioned};

use crate::format::refusal::{Reason, Refusal};
use crate::shared::keys::{Tail, tag};
use crate::state::branches::layer::{self, LAYERS};
use crate::state::branches::{self, Branch};
use crate::state::moments::undo::decoded;
use crate::state::records::footprints::MERGED_OBJECTS;

const PRESENCES: Table<u64, Presence> = Table::new(tag::MERGE_PRESENCES);
const REVERTED_COUNT: Table<u8, u64> = Table::new(tag::REVERTED_COUNT);

/// The number of merges of one object that a restore looks at.
const MERGES_MAX: usize = 64;
/// The number of LSNs in a [`Presence`].
const CHANGES_MAX: usize = 64;

/// The times at which the main catalog has had the merged work on one table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Presence {
    /// The LSN of the merge, and then those of the restores that have removed the work or brought
    /// it back, in turn.
    changes: Vec<u64>,
}
versioned!(struct Presence { 1 = { changes } });

impl Presence {
    fn is_present_at(&self, lsn: u64) -> bool {
        self.changes.iter().filter(|change| **change <= lsn).count() % 2 == 1
    }
}

/// The kind of a command that changes several objects at once.
pub enum ChangeSource {
    /// The merge of the branch with this name.
    Merge { branch: String },
    /// A restore to the point in time with this LSN.
    Restore { moment: u64 },
}

/// Records that a merge or restore at `lsn` has changed the tables and views with these ids.
pub fn record(
    store: &mut dyn WriteStore,
    (warehouse, lsn): (u64, u64),
    source: &ChangeSource,
    objects: &[u64],
) {
    match source {
        ChangeSource::Merge { branch } => {
            let Some(branch) = branches::find(store, warehouse, branch) else { return };
            for id in objects {
                MERGED_OBJECTS.put(store, &(*id, lsn), &branch.id);
            }
        }
        ChangeSource::Restore { moment } => record_restore(store, warehouse, *moment, lsn, objects),
    }
}

fn record_restore(
    store: &mut dyn WriteStore,
    warehouse: u64,
    moment: u64,
    lsn: u64,
    objects: &[u64],
) {
    // The numbers of the layers, by the ids of the branches that have had a merge.
    let merged = branches::all(store, warehouse).filter(|branch| branch.previous.is_some());
    let layers = BTreeMap::from_iter(merged.map(|branch| (branch.id, branch.number)));
    if layers.is_empty() {
        return;
    }
    let marked = Vec::from_iter(layers.values().filter(|it| reverted_count(store, **it).is_some()));

    for id in objects {
        let key = PRESENCES.stored_key(id);

        // Of several merges of one branch, the last one counts, unless the object has a mark.
        let mut presences = BTreeMap::new();
        let later = MERGED_OBJECTS.scan_from(store, &(*id, moment + 1), &MERGED_OBJECTS.prefix(id));
        for ((_, merge), branch) in later.take(MERGES_MAX) {
            if let Some(number) = layers.get(&branch) {
                presences.insert(*number, Presence { changes: vec![merge] });
            }
        }
        for number in &marked {
            if let Some(stored) = layer::read(store, **number, &key).flatten() {
                presences.insert(**number, decoded(&stored));
            }
        }

        for (number, mut presence) in presences {
            let comes_back = presence.is_present_at(moment);
            if comes_back == presence.is_present_at(lsn) {
                continue;
            }
            presence.changes.push(lsn);
            // Forget the oldest pair of restores, which cancel each other.
            if presence.changes.len() > CHANGES_MAX {
                presence.changes.drain(1..3);
            }
            LAYERS.put(store, &(number, Tail(key.clone())), &Some(presence.pack()));

            let count = reverted_count(store, number).unwrap_or(0);
            let count = if comes_back { count.saturating_sub(1) } else { count + 1 };
            LAYERS.put(store, &(number, Tail(REVERTED_COUNT.stored_key(&0))), &Some(count.pack()));
        }
    }
}

/// Returns `None` for a layer without marks.
fn reverted_count(store: &dyn ReadStore, number: u64) -> Option<u64> {
    layer::read(store, number, &REVERTED_COUNT.stored_key(&0)).flatten().map(|it| decoded(&it))
}

/// Checks that the main catalog has all that the branch has merged.
///
/// # Errors
/// Fails with a conflict if a restore has reverted a part of that.
pub fn check(store: &dyn ReadStore, branch: &Branch) -> Result<(), Refusal> {
    if reverted_count(store, branch.number).unwrap_or(0) == 0 {
        return Ok(());
    }
    let message = format!(
        "Cannot merge: a restore has undone an earlier merge of branch {}. This merge would not \
         publish that work again, and would remove it from the branch. To get the work back, run \
         the statement in the column Undo of that restore. To give it up, use a new branch",
        branch.name
    );
    Err(Refusal::new(Reason::Conflict, message))
}
