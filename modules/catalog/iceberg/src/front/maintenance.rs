//! The statements and system tables of maintenance, which expires snapshots, compacts small files
//! and deletes garbage.
//!
//! A *task* is one piece of that work. A *worker* is a client of the catalog that claims a task,
//! gets a *lease* on it, and reports the result. The code calls a compaction `Merge`, and a cleanup
//! `Clean`. `docs/internals/maintenance.md` has the design.
//!
//! - [`statements`], `engines` and `parts`: the statements of workers
//! - `execute`: `ALTER TABLE .. EXECUTE`, by which a user orders a task
//! - [`relations`], [`health`] and `filtered`: the system tables

pub mod engines;
mod execute;
pub mod filtered;
pub mod health;
pub mod parts;
pub mod relations;
pub mod statements;
