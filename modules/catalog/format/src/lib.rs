//! Iceberg's documents, names and URLs, as functions without a store or a clock.
//!
//! This crate is internal: programs reach its items only through `catalog`, and any release may
//! change the others. It may use `catalog-shared` and `quorate-avro`.

#![cfg_attr(test, allow(clippy::unwrap_used))]

use catalog_shared as shared;

pub mod appends;
pub mod branches;
pub mod cel;
pub mod folders;
pub mod maintenance;
pub mod metadata;
pub mod names;
pub mod random;
pub mod refusal;
pub mod rows;
pub mod signing;
pub mod versions;
