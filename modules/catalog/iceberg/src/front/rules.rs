//! The statements and the relation of commit rules.

#[doc(hidden)] /*V*/ pub mod admission;
#[doc(hidden)] /*V*/ pub mod doubts;
pub mod relation;
pub mod statements;
pub mod trial;
