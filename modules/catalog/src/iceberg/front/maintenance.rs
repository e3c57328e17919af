//! The statements and relations of maintenance.

mod execute;
pub mod health;
pub mod relations;
pub mod statements;
