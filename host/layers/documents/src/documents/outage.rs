//! Remembers that a store has failed, for the status of the frontend.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::time::Instant;

/// The time for which a failure counts. Nothing asks the store again unless a client needs it.
const FAILURE_TTL: Duration = Duration::from_secs(30);

/// The last access to a store, if it has failed.
#[derive(Default)]
pub(super) struct Outage(Mutex<Option<(Instant, String)>>);

impl Outage {
    /// Records a failed access, unless the request itself was at fault.
    pub fn note(&self, failure: &Failure) {
        if errors::STORAGE_UNREACHABLE.is(failure) {
            *self.0.lock() = Some((Instant::now(), failure.message.clone()));
        }
    }

    /// Records an access that has succeeded.
    pub fn end(&self) {
        *self.0.lock() = None;
    }

    /// Returns the error of the last access, if that has failed lately.
    pub fn reason(&self) -> Option<String> {
        let (failed_at, reason) = self.0.lock().clone()?;
        (failed_at.elapsed() < FAILURE_TTL).then_some(reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_failure_of_the_store_counts_until_a_success_or_for_a_while() {
        let outage = Outage::default();
        let denied = Failure::of(errors::STORAGE_UNREACHABLE, "denied");
        outage.note(&Failure::of(errors::TOO_LARGE, "too large"));
        assert_eq!(outage.reason(), None);

        outage.note(&denied);
        assert_eq!(outage.reason().as_deref(), Some("denied"));
        outage.end();
        assert_eq!(outage.reason(), None);

        outage.note(&denied);
        tokio::time::advance(FAILURE_TTL).await;
        assert_eq!(outage.reason(), None);
    }
}
