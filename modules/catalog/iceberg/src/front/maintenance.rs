//! The statements and relations of maintenance.

#[doc(hidden)]
pub mod engines;
mod execute;
#[doc(hidden)]
pub mod filtered;
pub mod health;
#[doc(hidden)]
pub mod parts;
pub mod relations;
pub mod statements;
