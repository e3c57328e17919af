//! The internal catalog.

pub mod apply;
pub mod command;
pub mod define;
pub mod keys;
pub mod model;
pub mod query;
pub mod removal;
pub mod scalar;
