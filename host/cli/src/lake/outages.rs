//! Keeps a store that does not answer from delaying the calls to other stores.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate::documents::{Calls, StoreError, StoreErrorKind};
use tokio::time::{Instant, sleep, timeout};

/// Time limit for a call, including all attempts.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit once this many calls in a row have failed. Else a store that is away would cost the
/// long one for each file.
const SHORT_TIMEOUT: Duration = Duration::from_secs(5);
const FAILURES_MAX: u32 = 16;
/// Time limit for the probe that tells an outage from the failure of one file. Later probes have
/// [`TIMEOUT`], so that a slow store passes.
const FIRST_PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two probes in an outage.
const PROBE_PAUSE: Duration = Duration::from_secs(1);
/// Time after which an outage is forgotten, because no catalog may use the store any more.
const OUTAGE_MAX: Duration = Duration::from_secs(3600);

type Answer<T> = BoxFuture<'static, Result<T, StoreError>>;

/// The calls to one store.
pub struct Gate {
    store: String,
    calls: Calls,
    /// The number of calls that have failed since the last success.
    failures: AtomicU32,
    is_out: AtomicBool,
}

impl Gate {
    pub fn new(store: &str, calls: Calls) -> Arc<Self> {
        Arc::new(Self {
            store: store.to_owned(),
            calls,
            failures: AtomicU32::new(0),
            is_out: AtomicBool::new(false),
        })
    }

    /// Fails during an outage.
    pub fn check(&self) -> Result<(), StoreError> {
        if self.is_out.load(Ordering::Relaxed) {
            let store = &self.store;
            let reason = format!("the store of {store} does not answer; check that it runs");
            return Err(StoreError::new(StoreErrorKind::Unavailable, reason));
        }
        Ok(())
    }

    /// Makes a call, and repeats it if it is not answered. Fails at once during an outage.
    pub async fn call<T: Send + 'static>(
        &self,
        call: impl Fn() -> Answer<T>,
    ) -> Result<T, StoreError> {
        self.check()?;
        let is_away = self.failures.load(Ordering::Relaxed) >= FAILURES_MAX;
        let deadline = Instant::now() + if is_away { SHORT_TIMEOUT } else { TIMEOUT };
        let answer = self.calls.make(deadline, call).await;
        match answer {
            Ok(_) => self.failures.store(0, Ordering::Relaxed),
            Err(_) => drop(self.failures.fetch_add(1, Ordering::Relaxed)),
        }
        answer
    }

    /// Probes the store after a failure in `folder`. Without an answer an outage begins. It lasts
    /// until a probe in the background gets one.
    pub async fn suspect(
        self: Arc<Self>,
        folder: &str,
        probe: impl Fn() -> Answer<()> + Send + Sync + 'static,
    ) {
        if self.is_out.load(Ordering::Relaxed)
            || answers(FIRST_PROBE_TIMEOUT, probe()).await
            || self.is_out.swap(true, Ordering::Relaxed)
        {
            return;
        }
        tracing::warn!(
            store = self.store.as_str(),
            folder,
            "a store does not answer; tasks of the lake that need it fail until it does"
        );
        tokio::spawn(async move {
            let end = Instant::now() + OUTAGE_MAX;
            while Instant::now() < end {
                if answers(TIMEOUT, probe()).await {
                    tracing::info!(store = self.store.as_str(), "a store answers again");
                    break;
                }
                sleep(PROBE_PAUSE).await;
            }
            self.failures.store(0, Ordering::Relaxed);
            self.is_out.store(false, Ordering::Relaxed);
        });
    }
}

/// Returns whether an error leaves open that the store is out. A refusal is an answer.
pub fn is_unanswered(error: &StoreError) -> bool {
    matches!(error.kind, StoreErrorKind::Unavailable | StoreErrorKind::Unknown)
}

async fn answers(limit: Duration, probe: Answer<()>) -> bool {
    timeout(limit, probe).await.is_ok_and(|answer| !answer.as_ref().is_err_and(is_unanswered))
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::{pending, ready};

    use super::*;

    async fn probed(probe: fn() -> Answer<()>) -> Arc<Gate> {
        let gate = Gate::new("s3://a", Calls::seeded(0));
        Arc::clone(&gate).suspect("s3://a/t", probe).await;
        gate
    }

    fn frozen() -> Answer<()> {
        pending().boxed()
    }

    fn slow() -> Answer<()> {
        sleep(2 * FIRST_PROBE_TIMEOUT).map(Ok).boxed()
    }

    fn refusing() -> Answer<()> {
        ready(Err(StoreError::new(StoreErrorKind::Refused, "no permission"))).boxed()
    }

    #[tokio::test(start_paused = true)]
    async fn calls_to_a_frozen_store_fail_at_once_and_name_it() {
        let gate = probed(frozen).await;
        sleep(OUTAGE_MAX / 2).await;
        let began = Instant::now();
        let error = gate.call(frozen).await.expect_err("the store is out");
        assert_eq!((error.kind, began.elapsed()), (StoreErrorKind::Unavailable, Duration::ZERO));
        assert_eq!(error.reason, "the store of s3://a does not answer; check that it runs");
        sleep(OUTAGE_MAX).await;
        assert_eq!(gate.check(), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_store_is_used_again() {
        let gate = probed(slow).await;
        assert!(gate.check().is_err());
        sleep(3 * FIRST_PROBE_TIMEOUT).await;
        assert_eq!(gate.call(slow).await, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_store_that_refuses_the_probe_is_not_out() {
        assert_eq!(probed(refusing).await.check(), Ok(()));
    }
}
