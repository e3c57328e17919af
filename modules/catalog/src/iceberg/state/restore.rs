//! `RESTORE`: gives a table, a database or a catalog the content of a moment.
//!
//! 1. [`plan`] compares the present with the moment, in the state alone.
//! 2. [`steps`] writes a new document for each table or view with another content. If one request
//!    cannot write them all, they wait as drafts in the rows of [`model`], and a tag holds the
//!    moment.
//! 3. The last command makes the plan again, and runs it as the commands that a client would send
//!    one by one. So privileges, commit rules, events and undo rows are theirs.
//!
//! [`explain`] shows the plan. [`ending`] removes the drafts and tags of a restore.

use crate::iceberg::format::refusal::{Reason, Refusal};

pub mod answer;
mod changed;
pub mod ending;
pub mod model;
pub mod plan;

/// The number of tables, views and databases that one restore changes. A command can have 1024
/// events, and an object takes up to two.
pub const CHANGED_MAX: usize = 500;
/// The number of objects that one restore compares. The last command reads each of them.
const COMPARED_MAX: usize = 2000;

/// Returns the refusal for a restore in which more than `limit` objects do `what`.
pub fn too_large(limit: usize, what: &str) -> Refusal {
    let message = format!(
        "Cannot restore at once: more than {limit} tables, views and databases {what} since that \
         moment. Keep the moment with CREATE TAG, and restore databases or tables one by one"
    );
    Refusal::new(Reason::TooLarge, message)
}
