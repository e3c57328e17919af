//! The data directory of a frontend: its log, its state and its snapshots.
//!
//! This crate is internal: programs reach its items only through the library `quorate`, and any
//! release may change the others. It may use `quorate-base`.

#![warn(missing_docs)]

use quorate_base::{faults, logging, types};

pub mod storage;
