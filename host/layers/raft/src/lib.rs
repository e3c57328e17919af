//! Consensus: openraft with its network, the proposer, reads, and the committed log feed.
//!
//! This crate may use `quorate-base` and `quorate-storage`.

#![warn(missing_docs)]

use quorate_base::{faults, incoming, logging, proto, security, types};
use quorate_storage::storage;

pub mod raft;
