//! The statements of a restore.

pub mod explain;
pub mod large;
pub mod relation;
pub mod steps;
