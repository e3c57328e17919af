//! Waits for conditions, so that tests do not sleep for a fixed time.

use std::thread;
use std::time::{Duration, Instant};

/// Time limit of [`eventually`]. A frontend on a busy machine may need half a minute to start.
const LIMIT: Duration = Duration::from_secs(60);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Pause between two checks after a wait of two seconds. Most checks start a client, which takes
/// processor time from the frontends that the test waits for.
const CHECK_INTERVAL_MAX: Duration = Duration::from_millis(100);

/// Calls `condition` repeatedly until it returns a value.
///
/// # Panics
/// If there is no value within a minute. The message contains `what`.
pub fn eventually<T>(what: &str, condition: impl FnMut() -> Option<T>) -> T {
    eventually_within(LIMIT, what, condition)
}

/// Works like [`eventually`], with another time limit.
///
/// # Panics
/// If there is no value within `limit`.
pub fn eventually_within<T>(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> Option<T>,
) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = condition() {
            return value;
        }
        let elapsed = started.elapsed();
        assert!(elapsed < limit, "did not happen within {limit:?}: {what}");
        thread::park_timeout((elapsed / 20).clamp(CHECK_INTERVAL, CHECK_INTERVAL_MAX));
    }
}

/// Works like [`eventually_within`], with an asynchronous condition.
///
/// # Panics
/// If there is no value within `limit`.
pub async fn eventually_async<T>(
    limit: Duration,
    what: &str,
    mut condition: impl AsyncFnMut() -> Option<T>,
) -> T {
    let waiting = async {
        let mut interval = tokio::time::interval(CHECK_INTERVAL);
        loop {
            interval.tick().await;
            if let Some(value) = condition().await {
                return value;
            }
        }
    };
    let done = tokio::time::timeout(limit, waiting).await;
    done.unwrap_or_else(|_| panic!("did not happen within {limit:?}: {what}"))
}
