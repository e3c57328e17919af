//! The data directory of a frontend: its log, its state and its snapshots.
//!
//! This crate may use `quorate-base`.

#![warn(missing_docs)]

use quorate_base::{config, faults, logging, types};

pub mod storage;
