//! Remembers the webhooks that a module has taken, so that each runs once.
//!
//! The rows of idempotency keys do not fit: they last a day, and yield to newer keys of their user.

use bytes::Bytes;

use crate::state_machine::{MachineView, keys};
use crate::types::{Range, ViewError};
use crate::wasm::{OutboxRows, Overlay, ReceiverRows};

// These limits change outcomes, so they belong to level 10.

/// The time for which a delivery is remembered, in microseconds. Stripe repeats an event for three
/// days by itself, and for 30 days by hand. Five more days leave a margin.
pub const DELIVERY_AGE_US: u64 = 35 * 24 * 3600 * 1_000_000;
/// The number of old deliveries that a new one removes, because an idle cluster writes nothing.
const EXPIRED_STEP: usize = 4;

/// The key under which a delivery is remembered.
pub fn key(rows: &OutboxRows, receiver: &str, delivery: &[u8; 32]) -> Bytes {
    rows.receiver_key(ReceiverRows::Deliveries, receiver, delivery)
}

impl MachineView {
    /// Returns whether the hook of a module has taken a delivery. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn has_delivery(
        &self,
        module: &str,
        receiver: &str,
        delivery: &[u8; 32],
    ) -> Result<bool, ViewError> {
        let rows = OutboxRows::new(&keys::space(module));
        Ok(self.store().get(&key(&rows, receiver, delivery))?.is_some())
    }
}

/// Remembers a delivery at `now_us`, and forgets some that are too old at `age_us`.
pub fn remember(
    overlay: &mut Overlay,
    rows: &OutboxRows,
    key: Bytes,
    (now_us, age_us): (u64, u64),
) -> Result<(), ViewError> {
    let all = rows.kind(ReceiverRows::DeliveriesByAge);
    let at = |time_us: u64| [&all[..], &time_us.to_be_bytes()].concat();
    let high = at(age_us.saturating_sub(DELIVERY_AGE_US));
    let expired = Range { low: &all, high: &high, reverse: false };
    for (by_age, _) in overlay.scan(expired, EXPIRED_STEP, usize::MAX)?.pairs {
        overlay.delete(by_age.slice(high.len()..));
        overlay.delete(by_age);
    }

    overlay.put([&at(now_us)[..], &key[..]].concat().into(), Bytes::new());
    overlay.put(key, Bytes::new());
    Ok(())
}
