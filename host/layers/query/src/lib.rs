//! `SELECT`: an embedded SQLite over virtual tables.
//!
//! This crate is internal: programs reach its items only through the library `quorate`, and any
//! release may change the others. It may use `quorate-base`.

#![warn(missing_docs)]

use quorate_base::types;

pub mod query;
