//! The lifecycle of modules in a cluster: installation, activation, migration, jobs, and the
//! removal of their rows.

pub mod install;
pub mod jobs;
pub mod migration;
pub(super) mod outbox_problems;
pub mod purge;
pub mod room;
pub mod schedule;
pub mod sender;
pub mod shares;
