//! The catalog of Apache Iceberg: warehouses, namespaces, tables and views whose rows engines keep
//! as files in an object store or a folder.
//!
//! A table is a *metadata document*, a JSON file in the warehouse. Documents never change. A commit
//! writes a new one, and then a [`command`] replaces the [`Pointer`](self::state::model::Pointer) to the old one
//! in the replicated state. So the log holds pointers and a summary of each change, and no
//! document.
//!
//! # How a request is processed
//!
//! 1. [`http`] finds the operation. Reads are answered from the records of [`model`], which
//!    [`keys`] finds. The host inserts documents into the answers.
//! 2. [`prepare`] turns writes into new documents and a command, for HTTP and for SQL. [`metadata`]
//!    knows the content of documents.
//! 3. [`apply`](mod@apply) runs the command on every frontend: it compares the pointers again and
//!    replaces all or none. [`rules`] judge the change. [`changes`] tell who made it.
//!
//! [`appends`] checks and merges the appends of many writers.
//! [`owners`] is the index of folders. [`maintenance`] schedules and hands out tasks.
//! [`moments`] keeps and shows earlier states. `holds` lists all that expiry and clean must keep.
//! [`removal`] forgets dropped tables after a day. [`sql`] has the statements on the same objects.

pub mod apply;
pub(crate) mod format;
pub(crate) mod front;
pub mod prepare;
mod released;
pub(crate) mod state;
#[cfg(test)]
mod tests;

pub(crate) use self::apply::logged as apply;
pub(crate) use self::front::check::Check;
pub(crate) use self::front::sql::Lake;
pub(crate) use self::front::sql::moments::LakeAt;
pub(crate) use self::front::sql::select::{relation, scan};
pub use self::released::*;
pub(crate) use self::state::command::Command;
pub(crate) use self::state::keys::names_of;
pub(crate) use self::state::removal::run_job;
