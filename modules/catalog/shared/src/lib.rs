//! The parts that both catalogs use. Nothing here knows the records of either one.
//!
//! - [`keys`] divides the store between the catalogs. [`model`] and [`names`] have the types and
//!   names that occur in both.
//! - [`grants`] decides what a caller may do, and [`changes`] tells who did what.
//! - [`sql`] has the interface of a catalog for statements, and the form of the answers.
//!   [`refusal`] has the errors.
//! - [`draft`] lets a command run before it is logged. [`check`] has the tools with which each
//!   catalog checks its rows.

pub(crate) mod cached;
pub mod calendar;
pub mod changes;
pub mod check;
pub mod digest;
pub mod draft;
pub mod duration;
pub(crate) mod edition;
pub mod grants;
pub mod keys;
pub mod model;
pub mod names;
pub mod refusal;
pub mod sql;
#[cfg(test)]
pub mod testing;
pub(crate) mod times;
pub(crate) mod zone;
