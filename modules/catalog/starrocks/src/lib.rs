//! The internal catalog of StarRocks, `default_catalog`: the definitions of databases, tables (with
//! all of StarRocks' DDL), partitions and views, but not their data.
//!
//! This crate is internal: programs reach its items only through `catalog`, and any release may
//! change the others. It may use `catalog-shared`, and nothing of Iceberg.
//!
//! # How a statement is processed
//!
//! 1. [`sql`] answers reads, and turns writes into a [`Command`].
//! 2. The host logs the command. [`apply`](mod@apply) runs it on every frontend, checks everything
//!    again and writes [`model`] records under the [`keys`]. [`define`] contains StarRocks' rules
//!    for tables.
//!    [`query`] analyses the query of a view before, and [`views`] reads what is stored of it.
//! 3. [`bin`] keeps dropped objects for a day. Then, or at once after `FORCE`, [`removal`] removes
//!    their rows in steps.
//!
//! # Invariants
//!
//! Key columns come first. Names of columns, indexes, rollups and partitions are unique in their
//! table. Partitions of a table do not overlap.

#![cfg_attr(test, allow(clippy::unwrap_used))]

use catalog_shared as shared;

mod apply;
pub mod bin;
pub mod check;
mod clock;
pub mod colocation;
mod command;
mod define;
pub mod keys;
pub mod model;
mod query;
mod removal;
mod scalar;
mod schedule;
mod sql;
mod times;
pub mod views;

pub use apply::run as apply;
pub use apply::run_schedule;
pub use bin::run_job as empty_bin;
pub use check::{Check, Progress};
pub use command::{Command, Target};
pub use keys::{has_database_with_prefix, names_of, places};
pub use model::Source;
pub use removal::run_job;
pub use sql::Internal;
pub use sql::materialized::columns as materialized_columns;
pub use sql::recycled::scan as recycled;
pub use sql::select::{relation, scan};
pub use sql::view::Definer;
pub use times::{deletes_by_age, mend};
