//! The statements and the relation of commit rules.

#[doc(hidden)]
pub mod admission;
#[doc(hidden)]
pub mod doubts;
#[doc(hidden)]
pub mod refused;
pub mod relation;
pub mod statements;
pub mod trial;
