//! The files of modules in folders and object stores, outside of the state.
//!
//! This crate may use `quorate-base`.

#![warn(missing_docs)]

use quorate_base::{config, contract, logging, outside, types};

pub mod documents;
