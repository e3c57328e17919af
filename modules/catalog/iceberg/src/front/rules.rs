//! The statements and the relation of commit rules.

#[doc(hidden)]
pub mod admission;
#[doc(hidden)]
pub mod doubts;
pub mod relation;
pub mod statements;
pub mod trial;
