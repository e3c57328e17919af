//! The statements and the relation of commit rules.

pub(crate) mod admission;
pub(crate) mod doubts;
pub mod relation;
pub mod statements;
pub mod trial;
