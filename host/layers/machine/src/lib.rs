//! Runs modules in a sandbox, applies committed entries, and backs up and restores the state.
//!
//! This crate is internal: programs reach its items only through the library `quorate`, and any
//! release may change the others. It may use `quorate-base`, `quorate-documents` and
//! `quorate-storage`.

#![warn(missing_docs)]

use quorate_base::{compile_cache, config, contract, faults, logging, types};
use quorate_documents::documents;
use quorate_storage::storage;

mod earlier_names;
pub mod maintenance;
pub mod state_machine;
pub mod wasm;
