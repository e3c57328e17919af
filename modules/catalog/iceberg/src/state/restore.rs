//! `RESTORE`: gives a table, a database or a catalog the content of a moment.
//!
//! 1. [`plan`] compares the present with the moment, in the state alone.
//! 2. `front` writes a new document for each table or view with another content. If one request
//!    cannot write them all, they wait as drafts in the rows of [`model`], and a tag holds the
//!    moment.
//! 3. The last command makes the plan again, and runs it as the commands that a client would send
//!    one by one. So these commands check privileges and commit rules, and write events and undo
//!    rows.
//!
//! [`ending`] removes the drafts and tags of a restore. One that does not fit into a command is
//! [`large`]: a publication of the same [`edits`].
//!
//! A *moment* is a point in time, and a *document* is a metadata file. A *draft* here is the stored
//! pointer to a new document. This file has the limits and the lookups that the evaluation and
//! `apply::restore` share.
//!
//! A *publication* is an atomic publish, which makes the changes of many commands visible at once.
//! A *swap* points a table to a new document.

use quorate_guest::{Context, ReadStore};

use self::ending::IDLE_US;
use self::model::{DRAFTS, RESTORES, Restore, Rewound, Stored};
use self::plan::Item;
use super::maintenance::settings::Settings;
use super::model::Warehouse;
pub use super::records::restore as model;
use super::rules::bindings;
use crate::format::metadata::evidence::Evidence;
use crate::format::refusal::{Reason, Refusal};

pub mod answer;
mod changed;
pub(crate) mod covers;
pub mod edits;
pub mod ending;
mod fingerprint;
pub mod footprints;
pub mod large;
pub mod plan;

/// The number of tables, views and databases that one command restores. It can have 1024 events,
/// and an object takes up to two.
pub const CHANGED_MAX: usize = 500;
/// The number of objects that a restore in one command compares. The command reads each of them.
const COMPARED_MAX: usize = 2000;

/// Returns the refusal for a restore in which more than `limit` objects do `what`.
pub fn too_large(limit: usize, what: &str) -> Refusal {
    let message = format!(
        "Cannot restore at once: more than {limit} tables, views and databases {what} since that \
         point in time. Keep that point with CREATE TAG, and restore databases or tables one by one"
    );
    Refusal::new(Reason::TooLarge, message)
}

/// Returns a restore of the caller that has begun.
///
/// # Errors
/// Fails if there is none with this number.
pub(crate) fn running(
    context: &Context,
    store: &dyn ReadStore,
    number: u64,
) -> Result<Restore, Refusal> {
    let found = RESTORES.get(store, &number);
    found.filter(|restore| restore.user == context.caller.id).ok_or_else(|| unknown(number))
}

/// Returns the refusal for a number that names no restore or merge of the caller.
pub(crate) fn unknown(number: u64) -> Refusal {
    let message = format!(
        "You have no restore {number}, and no such merge: it has ended, or it was given up and has \
         changed nothing. quorate.changes lists those that have ended"
    );
    Refusal::new(Reason::Argument, message)
}

/// Returns the draft for an object, unless the object has changed since, or the document is so old
/// that a clean-up may take it for garbage.
pub(crate) fn draft(
    context: &Context,
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    number: u64,
    item: &Item,
) -> Option<Rewound> {
    let Stored { time_us, rewound } = DRAFTS.get(store, &(number, item.id()))?;
    // Half of the time after which a cleanup may delete the file, or the restore is given up.
    let age_max_us = Settings::of_catalog(warehouse).longest_write_us().min(IDLE_US) / 2;
    let is_young = context.time_us.saturating_sub(time_us) <= age_max_us;

    // A draft that was made while the catalog had no rules lacks the evidence that rules need.
    let precedes_rules = rewound.swap.as_ref().is_some_and(|it| !it.summary.carries::<Evidence>())
        && bindings::exist(store, warehouse.id);
    let is_current = rewound.version == item.now.object.version && !precedes_rules;

    // A draft without a swap has no file that could be deleted, so its age does not matter.
    (is_current && (is_young || rewound.swap.is_none())).then_some(rewound)
}
