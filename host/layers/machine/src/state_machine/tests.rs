//! Tests of the state machine with real modules, on a state in memory and one on disk.
#![allow(clippy::unwrap_used)]

mod aborts;
mod accounts;
mod activation;
mod batches;
mod beside;
mod changes;
mod clock;
mod cluster;
mod determinism;
mod digest_barriers;
mod explain;
mod external;
mod faults;
mod frontends;
mod guests;
mod hostile;
mod installation;
mod jobs;
mod join_token;
mod layout;
mod levels;
mod lifecycle;
mod limits;
mod membership;
mod memory;
mod migration;
mod outbox;
mod purge;
mod ready;
mod replay;
mod requests;
mod rules;
mod schedules;
pub mod support;
mod views;
mod write_watch;
