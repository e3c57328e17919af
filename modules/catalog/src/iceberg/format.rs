//! Iceberg's documents, names and URLs, as functions without a store or a clock.

pub mod folders;
pub mod metadata;
pub mod names;
pub mod random;
pub mod refusal;
