//! Iceberg's documents, names and URLs, as functions without a store or a clock.

pub mod appends;
pub(crate) mod branches;
pub(crate) mod cel;
pub mod folders;
pub mod maintenance;
pub mod metadata;
pub mod names;
pub mod random;
pub mod refusal;
pub(crate) mod rows;
pub(crate) mod signing;
