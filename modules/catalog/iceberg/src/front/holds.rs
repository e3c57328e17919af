//! The statements and relations of holds.

pub mod relations;
pub mod statements;
