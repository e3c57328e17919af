//! The JSON in which commit rules get a change.

pub mod shape;
pub mod structure;
