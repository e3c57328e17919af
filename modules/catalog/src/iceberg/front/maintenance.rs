//! The statements and relations of maintenance.

mod execute;
pub mod health;
pub(crate) mod parts;
pub mod relations;
pub mod statements;
