//! Runs the jobs that remove what was dropped or has expired.
//!
//! A command has limited fuel, so it leaves large or delayed removals to a *job*, which the host
//! runs later in a log entry of its own. The job's payload is a [`Removal`]. A job removes a
//! limited number of rows, and plans a further job for the rest.
//!
//! A *history* is the list of a table's snapshots in the state, with the id `history.0`. A *staged*
//! table has folders reserved for a commit that will create it. `HELD` has the dropped or replaced
//! tables that points in time still need.

use quorate_guest::{Codec, DecodeError, Failure, WriteStore};

use super::{content, forget_owner, lapsed};
use crate::shared::model::Stamp;
use crate::shared::refusal::unknown_job;
use crate::state::history;
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{DEFINITIONS, DROPPED, Levels, OBJECTS, OWNERS, STAGED, WAREHOUSES};
use crate::state::maintenance::jobs;
use crate::state::moments::{HELD, Recorder, prune};
use crate::state::owners::Holder;
use crate::state::removal::{RECOVERABLE_US, Removal, begin, begin_at};
use crate::state::rules::bindings;

/// The time between two looks whether the catalog of an unregistered table still exists.
const UNREGISTERED_US: u64 = 90 * RECOVERABLE_US;

/// The number of rows that one step removes.
const STEP_ROWS: usize = 256;

/// Frees the folders of a staged table.
pub fn unstage(store: &mut dyn WriteStore, id: u64) {
    let holder = OWNERS.get(store, &id).map(|owner| owner.holder);
    if let Some(Holder::Staged { namespace, name, user, .. }) = holder {
        STAGED.delete(store, &(namespace, name, user, id));
        forget_owner(store, id);
        store.delete_job(&Removal::Staged { id }.key());
    }
}

/// Runs a job at the time `now`.
///
/// # Errors
/// Fails if the payload is not one of these jobs.
pub fn run_job(store: &mut dyn WriteStore, now: Stamp, payload: &[u8]) -> Result<(), Failure> {
    run(store, now, payload).map_err(|_| unknown_job())
}

/// Works as [`run_job`].
///
/// # Errors
/// Says why the payload cannot be decoded.
pub fn run(store: &mut dyn WriteStore, now: Stamp, payload: &[u8]) -> Result<(), DecodeError> {
    let removal = Removal::unpack(payload)?;
    if let Removal::Rule { rule } = &removal {
        bindings::release(store, rule);
    }

    // The recorder keeps the earlier values of changed rows, for time travel.
    let store = &mut Recorder::new(store, now);
    match removal {
        // Another catalog may use the files of an unregistered table, so its locations stay
        // reserved.
        Removal::Dropped { warehouse, id, .. }
            if UNREGISTERED.contains(store, &id) && WAREHOUSES.contains(store, &warehouse) =>
        {
            begin_at(store, now.time_us + UNREGISTERED_US, &removal);
        }
        Removal::Dropped { warehouse, levels, name, id } => {
            let key = (warehouse, Levels(levels), name, id);
            let Some(dropped) = DROPPED.get(store, &key) else { return Ok(()) };

            // A point in time that holds the table keeps it recoverable.
            if HELD.scan_prefix(store, &id).next().is_none() || !DEFINITIONS.contains(store, &id) {
                lapsed(store, now, key, &dropped);
            }
        }
        Removal::Moments { warehouse } => prune::run_job(store, now, warehouse),
        Removal::Maintenance(job) => jobs::run(store, now.time_us, job),

        // A point in time still needs this history.
        Removal::UnheldHistory { id, history } if HELD.contains(store, &(id, history)) => {}
        Removal::History { history } | Removal::UnheldHistory { history, .. } => {
            if let Removal::UnheldHistory { id, .. } = removal {
                let live = OBJECTS.get(store, &id).map(|object| object.history.0);
                assert_ne!(live, Some(history), "no table returns to a history that it has left");
            }
            if history::remove_first(store, history, STEP_ROWS) {
                begin(store, &Removal::History { history });
            }
        }
        Removal::Snapshots { history, mut ids, end } => {
            let later = ids.split_off(ids.len().min(STEP_ROWS));
            if !later.is_empty() {
                begin(store, &Removal::Snapshots { history, ids: later, end });
            }
            history::remove(store, history, &ids, end);
        }
        Removal::Rule { .. } => {}
        Removal::Staged { id } => unstage(store, id),
        Removal::Content => content::remove(store, now, None),
    }
    Ok(())
}
