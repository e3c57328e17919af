//! Quorate: a replicated state machine whose rules are a WebAssembly module.
//!
//! This library is the server. It contains no module: the program in `cli` supplies the first one.
//!
//! Each module below is a layer. A layer may import only lower layers. `ARCHITECTURE.md` lists the
//! layers in order, and `tests/tidy.rs` checks the imports.

#![warn(missing_docs)]

pub mod access;
mod backend;
pub mod cluster;
pub mod compile_cache;
pub mod config;
pub mod documents;
pub mod faults;
pub mod format2;
pub mod grpc;
pub mod http;
pub mod incoming;
pub mod maintenance;
pub mod mysql;
pub mod outside;
pub mod proto;
pub mod query;
pub mod raft;
pub mod rest;
pub mod security;
pub mod server;
pub mod session;
pub mod state_machine;
pub mod storage;
pub mod types;
pub mod wasm;
