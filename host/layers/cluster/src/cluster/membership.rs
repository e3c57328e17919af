//! Membership of the cluster: founding it, joining, changing and leaving it.

pub(super) mod admission;
mod alter;
pub mod announce;
pub mod bootstrap;
pub(super) mod confirm;
pub(super) mod dispute;
pub mod founding;
pub mod healing;
pub mod helper_watch;
pub mod initial;
pub(super) mod join_proof;
pub mod keeper;
pub mod lobby;
pub mod peer_access;
pub mod redial;
pub mod standing;
pub mod start_check;
pub mod subscription;
mod transfer;
pub mod votes;

pub use transfer::Operations;
