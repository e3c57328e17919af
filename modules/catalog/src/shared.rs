//! The parts that both catalogs use.

pub mod calendar;
pub mod draft;
pub mod grants;
pub mod refusal;
