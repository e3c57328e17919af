//! The commands, and the stored records that several parts of the state need.
//!
//! A record stands here, and not with its feature, so that the lower parts of the state need not
//! import that feature. The feature exports the record again under its own path.

pub mod branches;
pub mod command;
pub mod footprints;
pub mod holds;
pub mod jobs;
pub mod maintenance;
pub mod merge;
pub mod restore;
pub mod rules;
