//! The statements and relations of maintenance.

pub(crate) mod engines;
mod execute;
pub(crate) mod filtered;
pub mod health;
pub(crate) mod parts;
pub mod relations;
pub mod statements;
