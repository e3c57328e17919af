//! The statements of a restore.

mod explain;
pub mod steps;
