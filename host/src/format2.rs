//! Everything about the data and the modules of commit df14fc4. No layer imports it.

pub mod data;
pub mod modules;
