//! The statements of a restore, which gives a table, database or catalog the content of a point in
//! time.
//!
//! - [`large`] parses a statement, and chooses between a small restore and an atomic publish.
//! - [`steps`] evaluates a small restore, whose changes fit into one command.
//! - [`explain`] is the dry run.
//! - [`relation`] is the system table `quorate.restores`.

pub mod explain;
pub mod large;
pub mod relation;
pub mod steps;
