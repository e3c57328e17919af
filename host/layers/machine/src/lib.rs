//! Runs modules in a sandbox, applies committed entries, and backs up and restores the state.
//!
//! This crate may use `quorate-base`, `quorate-documents` and `quorate-storage`.

#![warn(missing_docs)]

use quorate_base::{compile_cache, config, contract, faults, logging, types};
use quorate_documents::documents;
use quorate_storage::storage;

pub mod maintenance;
pub mod state_machine;
pub mod wasm;
