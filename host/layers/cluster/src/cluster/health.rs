//! Health of the frontends: their status, their lag, and whether their states are equal.

pub mod agreement;
pub(super) mod causes;
pub mod commits;
pub mod digest_barriers;
mod disk;
pub mod frontends;
pub(super) mod last_seen;
pub(super) mod problems;
pub mod report;
pub mod status;

pub use status::Health;
