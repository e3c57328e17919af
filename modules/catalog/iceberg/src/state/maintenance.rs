//! Maintenance: the tasks that expire snapshots, compact small files and delete garbage.
//!
//! The three kinds of tasks are `expire`, `merge` (a compaction) and `clean` (a cleanup). A
//! *worker* claims a task and gets a *lease* on it. `docs/internals/maintenance.md` has the design.
//!
//! 1. [`settings`] say where maintenance is on.
//! 2. [`due`] turns commits, drops and changes of settings into [tasks](model::Task), each with the
//!    time from which it has something to do. [`jobs`] do so for many tables.
//! 3. Workers and users send statements. These become [steps](model::Step), which [`leases`]
//!    applies. [`queue`] keeps the rows of tasks consistent.
//! 4. The relations in `front` show the result.
//! 5. [`registration`] keeps dead files dead while a worker deletes them.
//! 6. `reach` and `namesakes` tell a worker which other tables concern the one that it works on.
//! 7. `offers` tell whether any worker can compact, and `declines` which tables none takes.
//!
//! A catalog has at most one scheduled `clean`, and a table one scheduled `expire` and one `merge`.
//! `ALTER TABLE .. EXECUTE` adds *ordered* tasks beside them. Time passes without a write: a worker
//! that asks finds the tasks whose time has come, or whose lease has ended.
//!
//! A *dead* file is one of a snapshot whose removal the catalog has recorded. A *relation* is a
//! system table.

pub(crate) mod declines;
pub mod due;
pub mod jobs;
pub mod leases;
pub(crate) mod namesakes;
pub(crate) mod offers;
pub mod queue;
pub(crate) mod reach;
pub mod registration;
pub mod settings;

pub use super::records::maintenance as model;

/// A second in microseconds, the unit of all times here whose names do not say otherwise.
pub(crate) const SECOND_US: u64 = 1_000_000;
