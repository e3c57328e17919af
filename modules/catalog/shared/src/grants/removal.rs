//! Forgets the grants on dropped objects, in steps.
//!
//! Nobody finds a dropped object, and its id is never used again, so its grants have no effect. A
//! database may have a million of them. So the drop removes only the first [`STEP_ROWS`], and jobs
//! remove the others.

use quorate_guest::{Job, WriteStore};

use crate::keys::{GRANTS, Tail, tag};

/// The number of grants that one step removes. A step takes some milliseconds, while other commands
/// wait.
const STEP_ROWS: usize = 256;

/// Begins to remove the grants whose keys begin with `place`: see
/// [`Securable::content`](super::Securable::content).
pub fn begin(store: &mut dyn WriteStore, place: &Tail) {
    let grants = GRANTS.scan_prefix(store, place).take(STEP_ROWS);
    let keys: Vec<_> = grants.map(|(key, _)| key).collect();
    for key in &keys {
        GRANTS.delete(store, key);
    }
    if keys.len() == STEP_ROWS {
        let key = [&[tag::GRANTS][..], &place.0[..]].concat();
        store.put_job(&Job { key, due_us: 0, payload: Vec::new() });
    }
}

/// Continues the removal that a job's key names. Returns false if the job is another one.
pub fn run_job(store: &mut dyn WriteStore, key: &[u8]) -> bool {
    match key.split_first() {
        Some((&tag::GRANTS, place)) => {
            begin(store, &Tail(place.to_vec()));
            true
        }
        _ => false,
    }
}
