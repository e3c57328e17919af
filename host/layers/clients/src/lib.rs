//! Logins, sessions, and the servers for MySQL, gRPC, HTTP and REST clients.
//!
//! This crate may use `quorate-base`, `quorate-cluster`, `quorate-documents`, `quorate-machine`,
//! `quorate-query`, `quorate-raft` and `quorate-storage`.

#![warn(missing_docs)]

use quorate_base::{config, contract, incoming, logging, outside, proto, security, types};
use quorate_cluster::cluster;
use quorate_documents::documents;
use quorate_machine::{state_machine, wasm};
use quorate_query::query;
use quorate_raft::raft;
use quorate_storage::storage;

pub mod access;
pub mod grpc;
pub mod http;
pub mod mysql;
pub mod rest;
pub mod session;
