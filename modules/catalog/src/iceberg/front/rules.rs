//! The statements and the relation of commit rules.

pub mod relation;
pub mod statements;
pub mod trial;
