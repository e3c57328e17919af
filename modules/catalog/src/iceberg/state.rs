//! The rows and commands of the catalog, and the functions that keep the rows consistent.

pub mod answer;
pub mod appends;
pub mod changes;
pub mod command;
pub mod delegation;
pub mod given;
pub mod history;
pub mod holds;
pub mod keys;
pub mod lifecycle;
pub mod maintenance;
pub mod model;
pub mod moments;
pub mod outcome;
pub mod owners;
pub mod removal;
pub mod restore;
pub mod rules;
