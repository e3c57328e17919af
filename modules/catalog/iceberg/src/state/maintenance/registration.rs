//! Refuses to register a metadata file while a worker may be deleting the files that it names.
//!
//! A worker decides by its last look at the tables. So it would not notice that an old metadata
//! file, or a purged table, was registered since, and would delete live files. `apply/commit.rs`
//! therefore calls [`check`] for a registration.
//!
//! A *document* is a metadata file. A *clean* is the task that deletes unused files, and a worker
//! may run it while the task's *lease* lasts.

use quorate_guest::ReadStore;

use super::model::{TALLIES, TASKS, Work};
use crate::format::refusal::{Reason, Refusal};
use crate::state::keys::{DEFINITIONS, OBJECTS};
use crate::state::model::Pointer;
use crate::state::owners::{self, Part};
use crate::state::removal;

/// Checks a registered document whose table or view has this `location`.
///
/// # Errors
/// Fails while a clean of the catalog has a lease, unless the files are safe from it: the folder is
/// that of no known table, or the document is the newest of a live or recoverable one.
pub fn check(
    store: &dyn ReadStore,
    (now_us, warehouse): (u64, u64),
    document: &Pointer,
    location: &str,
) -> Result<(), Refusal> {
    // `cleaning` is the number of the catalog's running clean, and `lease_us.1` the end of its
    // lease.
    let running =
        TALLIES.get(store, &(warehouse, Work::Clean as u8)).and_then(|tally| tally.cleaning);
    let has_lease =
        |number: &u64| TASKS.get(store, number).is_some_and(|task| now_us < task.lease_us.1);
    let Some(number) = running.filter(has_lease) else { return Ok(()) };

    // The worker already counts the files of this document as alive if it is the newest one of a
    // table that is not purged.
    let is_newest = |id: &u64| {
        let object =
            OBJECTS.get(store, id).or_else(|| Some(removal::dropped(store, *id)?.1.object));
        // A dropped table has its definition only while it can be recovered.
        DEFINITIONS.contains(store, id) && object.is_some_and(|known| known.metadata == *document)
    };
    // The tables and views whose locations lie in this one or around it, at any depth.
    let known = owners::overlapping(store, Part::Locations, location, "");
    if known.is_empty() || known.iter().any(is_newest) {
        return Ok(());
    }

    let message = format!(
        "Task {number} is deleting unused files, perhaps those that this metadata file names. Try \
         again when it has ended: see quorate.maintenance. PAUSE MAINTENANCE ends it early"
    );
    Err(Refusal::new(Reason::Busy, message))
}
