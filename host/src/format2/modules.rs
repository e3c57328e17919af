//! The modules that were built for commit df14fc4. Every runtime with engines runs them.

#[cfg(test)]
mod tests;

pub use crate::wasm::dialect::df14fc4::{CATALOG_SCHEMAS, adapt, description};
