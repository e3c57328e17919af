//! Runs a module natively, under the rules of the host.
//!
//! [`Harness`] treats a machine as a cluster does. It evaluates on a read-only view, logs the
//! command as bytes, applies it at the next log sequence number, drops the writes of a failed
//! command, and reads all pages of rows and findings. Documents and accounts are in memory.
//! [`MemoryStore`] enforces the store's limits and panics where the host would trap. Each command
//! is applied twice and must have the same result both times. A command that would run out of
//! fuel by its calls of the host fails.
//!
//! [`assert_golden`] checks that an encoding has not changed. [`assert_same_digest`] replays a log
//! under different conditions, for property tests: the same log must give the same digest.

mod access;
mod accounts;
#[cfg(feature = "service")]
mod calls;
mod cleanup;
mod conversions;
mod documents;
mod evaluate;
mod fuel;
mod golden;
mod harness;
mod indexes;
mod memory;
mod outbox;
mod replay;
mod requests;
mod round;
mod rules;
mod schedules;
mod watches;

#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use accounts::NativeAccounts;
pub use accounts::{Accounts, MemoryAccounts};
#[cfg(feature = "service")]
pub use calls::Watch;
pub use cleanup::EvaluationStore;
pub use documents::MemoryDocuments;
pub use golden::assert_golden;
pub use harness::Harness;
pub use memory::{Event, MemoryStore};
pub use replay::{Log, assert_same_digest};
pub use requests::History;
#[doc(hidden)]
pub use round::Round;
pub use round::{Asked, Copied, Given};
#[cfg(feature = "service")]
pub use serde_json::json;

/// Returns the value of [`Context::seed`](crate::Context::seed) on native targets. Splitmix64
/// derives it from the LSN of the entry and the index of the command.
pub(crate) fn seed(lsn: u64, index: u32) -> [u8; 32] {
    let mut state = lsn ^ u64::from(index).rotate_left(32);
    let mut seed = [0; 32];
    for word in seed.as_chunks_mut::<8>().0 {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word.copy_from_slice(&(mixed ^ (mixed >> 31)).to_le_bytes());
    }
    seed
}
