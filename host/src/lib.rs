//! Quorate: a replicated state machine whose rules are a WebAssembly module.
//!
//! This library is the server. It contains no module: the program in `cli` supplies the first one.
//! It assembles a frontend from the internal crates in `layers`, and gives their modules the paths
//! that programs may rely on. Items that the documentation hides are internal, unless a release has
//! listed them in `tests/surface`.

#![warn(missing_docs)]

#[doc(inline)]
pub use quorate_base::{compile_cache, config, faults, incoming, outside, proto, security, types};
#[doc(inline)]
pub use quorate_clients::{access, grpc, http, mysql, rest, session};
#[doc(inline)]
pub use quorate_cluster::cluster;
#[doc(inline)]
pub use quorate_documents::documents;
#[doc(inline)]
pub use quorate_machine::{maintenance, state_machine, wasm};
#[doc(inline)]
pub use quorate_query::query;
#[doc(inline)]
pub use quorate_raft::raft;
#[doc(inline)]
pub use quorate_storage::storage;

use quorate_base::contract;

mod backend;
pub mod format2;
pub mod server;
