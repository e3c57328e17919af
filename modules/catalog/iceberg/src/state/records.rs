//! The commands, and those records of features that lower parts of the state need too. Each
//! feature offers its records under its own path, too.

pub mod branches;
pub mod command;
pub mod holds;
pub mod jobs;
pub mod maintenance;
pub mod merge;
pub mod restore;
pub mod rules;
