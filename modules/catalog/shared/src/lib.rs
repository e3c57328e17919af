//! The parts that both catalogs use. Nothing here knows the records of either one.
//!
//! This crate is internal: programs reach its items only through `catalog`, and any release may
//! change the others. It may use the SDK and the SQL parser.
//!
//! - [`keys`] divides the store between the catalogs. [`model`] and [`names`] have the types and
//!   names that occur in both.
//! - [`grants`] decides what a caller may do, and [`changes`] tells who did what.
//! - [`sql`] has the interface of a catalog for statements, and the form of the answers.
//!   [`refusal`] has the errors.
//! - [`draft`] lets a command run before it is logged. [`check`] has the tools with which each
//!   catalog checks its rows.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod cached;
pub mod calendar;
pub mod changes;
pub mod check;
pub mod digest;
pub mod draft;
pub mod duration;
pub mod edition;
pub mod grants;
pub mod keys;
pub mod model;
pub mod names;
pub mod refusal;
pub mod sql;
pub mod times;
mod wrapper;
pub mod zone;
