//! Recovery of data directories whose frontends are stopped.

pub(super) mod generation;
pub(super) mod lost_quorum;
mod rebuild;
pub(super) mod survey;

pub use generation::{NewGeneration, StartedGeneration, append_generation};
pub use lost_quorum::{Recovery, RecoveryOptions};
pub use rebuild::{RebuildOptions, Rebuilt, rebuild, replace_state};
pub use survey::{Survey, verify_directory};
