//! Replay of a log on a copy of the data directory, to verify the state or to explain an entry.

mod explain;
pub(super) mod sandbox;
mod verify;

pub use explain::{Explanation, explain};
pub use sandbox::{Base, ReplayOptions};
pub use verify::{Disagreement, OutcomePair, Progress, Verified, verify};
