//! Quorate: a replicated state machine whose rules are a WebAssembly module.
//!
//! This library is the server. It contains no module: the program in `cli` supplies the first one.
//! It assembles a frontend from the crates in `layers`, whose modules it exports for the program
//! and the tests. No Rust path here is promised to other programs.

#![warn(missing_docs)]

pub use quorate_base::{
    compile_cache, config, faults, incoming, outside, prometheus, proto, receivers, security, types,
};
pub use quorate_clients::{access, grpc, http, mysql, rest, session};
pub use quorate_cluster::cluster;
pub use quorate_documents::documents;
pub use quorate_machine::{maintenance, state_machine, wasm};
pub use quorate_query::query;
pub use quorate_raft::raft;
pub use quorate_storage::storage;

use quorate_base::contract;

mod backend;
pub mod format2;
pub mod server;
