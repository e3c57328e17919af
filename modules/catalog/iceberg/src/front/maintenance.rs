//! The statements and relations of maintenance.

#[doc(hidden)] /*V*/ pub mod engines;
mod execute;
#[doc(hidden)] /*V*/ pub mod filtered;
pub mod health;
#[doc(hidden)] /*V*/ pub mod parts;
pub mod relations;
pub mod statements;
