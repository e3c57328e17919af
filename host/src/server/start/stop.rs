//! The waits of a frontend that stops: for load balancers, its vote, running statements, and the
//! answers to the requests of modules.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::Frontend;
use crate::cluster::membership::initial::further::give_back_vote;
use crate::server::handover::hand_over;

/// Time from the beginning of a graceful stop in which running statements can end. It includes
/// `stop_delay_seconds`, so that the time limits of supervisors need not depend on that key.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for running statements to end when the frontend must stop quickly.
const HURRY_TIMEOUT: Duration = Duration::from_secs(2);

impl Frontend {
    /// Reports that the frontend is not ready, transfers leadership, and serves on for
    /// `stop_delay_seconds` or until `cut` is cancelled. Load balancers meanwhile turn away.
    /// Call this before [`stop`](Self::stop).
    pub async fn linger(&self, cut: &CancellationToken) {
        let delay = self.cluster.config().get().stop_delay.0;
        if delay.is_zero() || cut.is_cancelled() {
            return;
        }
        self.leave();
        tracing::info!("not ready, and serving for {} s more", delay.as_secs());
        let leaving = hand_over(&self.health, "this frontend stops");
        cut.run_until_cancelled(async { tokio::join!(leaving, sleep(delay)) }).await;
    }

    /// Reports from now on that the frontend is not ready. Returns the time of the first call.
    pub(super) fn leave(&self) -> Instant {
        self.readiness.leave();
        *self.left.get_or_init(Instant::now)
    }

    /// Waits until this frontend has lost its vote, if it is not meant to return with it.
    pub(super) async fn part_with_vote(&self) {
        let began = Instant::now();
        give_back_vote(&self.health).await;
        if self.expelled.borrow().is_none() {
            self.cluster.finish_leaving(began).await;
        }
    }

    pub(super) async fn wait_for_statements(&self, hurry: &CancellationToken) {
        let patience = async {
            hurry
                .run_until_cancelled(sleep_until(self.leave() + DRAIN_TIMEOUT - HURRY_TIMEOUT))
                .await;
            sleep(HURRY_TIMEOUT).await;
        };
        let work = async { tokio::join!(self.clients.served(), self.cluster.stop_sending()) };
        tokio::select! {
            _ = work => {}
            () = patience => tracing::warn!("aborting statements and requests that still run"),
        }
    }
}
