//! Tests of whole clusters in one process, with real sockets and a small native state machine.

#![allow(clippy::unwrap_used)]

mod applying;
mod calls;
mod cluster;
mod failover;
mod feed;
mod hostile;
mod ledger;
mod members;
mod proxy;
mod reads;
mod shortcut;
mod slow_disks;
mod snapshots;
mod traffic;
mod turns;
