//! `SELECT`: an embedded SQLite over virtual tables.
//!
//! This crate may use `quorate-base`.

#![warn(missing_docs)]

use quorate_base::types;

pub mod query;
