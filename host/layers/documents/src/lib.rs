//! The files of modules in folders and object stores, outside of the state.
//!
//! This crate is internal: programs reach its items only through the library `quorate`, and any
//! release may change the others. It may use `quorate-base`.

#![warn(missing_docs)]

use quorate_base::{config, contract, logging, outside, types};

pub mod documents;
