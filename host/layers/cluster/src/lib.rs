//! The tasks that act for the whole cluster: its members, its modules and its health.
//!
//! This crate may use `quorate-base`, `quorate-documents`, `quorate-machine`, `quorate-raft` and
//! `quorate-storage`.

#![warn(missing_docs)]

use quorate_base::{
    config, contract, faults, incoming, logging, proto, receivers, security, types,
};
use quorate_documents::documents;
use quorate_machine::{state_machine, wasm};
use quorate_raft::raft;
use quorate_storage::storage;

pub mod cluster;
