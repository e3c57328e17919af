//! Tells the streams and the waiting requests of clients that this frontend cannot serve them.
//!
//! The frontend's readiness has the list of reasons. While one of them lasts, the readiness
//! dismisses the clients several times a second. A dismissal reaches only those who wait at that
//! moment, so nobody is sent away for an outage that was over before the client came.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::sync::broadcast;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The time in which this frontend cannot serve. Clones share it.
#[derive(Clone)]
pub struct Outage {
    began: Arc<Mutex<Option<Instant>>>,
    dismissals: broadcast::Sender<Failure>,
}

impl Default for Outage {
    fn default() -> Self {
        Self { began: Arc::default(), dismissals: broadcast::Sender::new(1) }
    }
}

impl Outage {
    /// Notes whether this frontend has an outage now.
    pub fn note(&self, is_ongoing: bool) {
        let mut began = self.began.lock();
        *began = if is_ongoing { Some(began.unwrap_or_else(Instant::now)) } else { None };
    }

    /// Returns the time for which the outage has lasted, or zero if there is none.
    pub fn duration(&self) -> Duration {
        self.began.lock().map_or(Duration::ZERO, |began| began.elapsed())
    }

    /// Ends all waits for a [`dismissal`](Self::dismissal). Any user may get `reason`.
    pub fn dismiss_clients(&self, reason: &str) {
        let message =
            format!("this frontend cannot serve: {reason}. Use another one, or try again later");

        // This fails if nobody waits.
        let _ = self.dismissals.send(Failure::of(errors::NO_LEADER, message));
    }

    /// Waits for the next dismissal, and returns the error for the client.
    pub async fn dismissal(&self) -> Failure {
        let mut dismissals = self.dismissals.subscribe();
        loop {
            // The only error is a missed dismissal, and a later one is there then.
            if let Ok(failure) = dismissals.recv().await {
                return failure;
            }
        }
    }

    /// Works as [`dismissal`](Self::dismissal), and also ends when the frontend stops. A frontend
    /// that stops finishes its requests, but a stream would never end.
    pub async fn end_of_streams(&self, stop: &CancellationToken) -> Failure {
        stop.run_until_cancelled(self.dismissal()).await.unwrap_or_else(Self::stopping)
    }

    /// Returns the error with which the streams of a frontend end when it stops.
    pub fn stopping() -> Failure {
        Failure::of(errors::SHUTTING_DOWN, "this frontend is stopping; continue with another one")
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_dismissal_reaches_those_who_wait_and_nobody_who_comes_later() {
        let outage = Outage::default();
        let mut waiting = pin!(outage.dismissal());
        assert_eq!(waiting.as_mut().now_or_never(), None);
        outage.dismiss_clients("it is blocked");
        outage.dismiss_clients("it is still blocked");

        assert!(errors::NO_LEADER.is(&waiting.await));
        assert_eq!(outage.dismissal().now_or_never(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn short_outages_do_not_add_up() {
        let (outage, mut seconds) = (Outage::default(), Vec::new());
        for is_ongoing in [true, true, false, true] {
            outage.note(is_ongoing);
            tokio::time::advance(Duration::from_secs(1)).await;
            seconds.push(outage.duration().as_secs());
        }
        assert_eq!(seconds, [1, 2, 0, 1]);
    }
}
