//! The internal catalog of StarRocks, `default_catalog`: the definitions of databases, tables (with
//! all of StarRocks' DDL), partitions and views, but not their data.
//!
//! # How a statement is processed
//!
//! 1. [`sql`] answers reads, and turns writes into a [`Command`].
//! 2. The host logs the command. [`apply`](mod@apply) runs it on every frontend, checks everything
//!    again and writes [`model`] records under the [`keys`]. [`define`] contains StarRocks' rules
//!    for tables.
//! 3. [`bin`] keeps dropped objects for a day. Then, or at once after `FORCE`, [`removal`] removes
//!    their rows in steps.
//!
//! # Invariants
//!
//! Key columns come first. Names of columns, indexes, rollups and partitions are unique in their
//! table. Partitions of a table do not overlap.
//!
//! # Limits
//!
//! The query of a view is stored as text, and only simple column lists are derived from it: see
//! [`projection`].

mod apply;
mod bin;
mod check;
mod clock;
mod command;
mod define;
mod keys;
mod model;
mod projection;
mod removal;
mod scalar;
mod schedule;
mod sql;
#[cfg(test)]
mod tests;

pub use apply::run as apply;
pub use apply::run_schedule;
pub use check::{Check, Progress};
pub use command::{Command, Target};
pub use keys::names_of;
pub use removal::run_job;
pub use sql::Internal;
pub use sql::recycled::scan as recycled;
pub use sql::select::{relation, scan};
