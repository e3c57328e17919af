//! Converts the data of commit df14fc4, and names the adapter for its modules. No layer imports it.

pub mod data;
pub mod modules;
