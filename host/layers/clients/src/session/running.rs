//! A running statement, its deadline and its cancellation.

use std::sync::Arc;
use std::time::Duration;

use quorate_wire::{Failure, errors};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::session::sessions::Entry;
use crate::types::Cancel;

/// Time that the session waits for the backend after the deadline. The backend can give a more
/// exact answer than the session, which then only reports a timeout.
const GRACE: Duration = Duration::from_secs(1);

/// The effect that a statement may have after the session stopped waiting for it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The statement only reads.
    None,
    /// The statement may change something. Only the backend knows whether it did.
    Possible,
}

/// A running statement. Dropping it cancels the backend's work and removes the statement from `SHOW
/// PROCESSLIST`.
pub(super) struct Running {
    pub deadline: Instant,
    pub cancel: Cancel,
    entry: Arc<Entry>,
    killed: CancellationToken,
}

impl Running {
    /// Records in `entry` that the session runs `sql`.
    pub fn new(entry: &Arc<Entry>, sql: &str, timeout: Duration) -> Self {
        Self {
            deadline: Instant::now() + timeout,
            cancel: Cancel::default(),
            entry: Arc::clone(entry),
            killed: entry.begin(sql),
        }
    }

    /// Waits for the backend's answer, until `KILL` or shortly after the deadline. Logs the
    /// statement if its outcome is unknown.
    pub async fn wait<T>(
        &self,
        effect: Effect,
        answer: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let (code, reason) = tokio::select! {
            biased;
            answer = answer => {
                return answer.inspect_err(|failure| {
                    if errors::OUTCOME_UNKNOWN.is(failure) {
                        self.log_unknown(failure);
                    }
                });
            }
            () = self.killed.cancelled() => {
                (errors::INTERRUPTED, "Query execution was interrupted")
            }
            () = tokio::time::sleep_until(self.deadline + GRACE) => (
                errors::TIMEOUT,
                "Query execution was interrupted, query_timeout or max_execution_time exceeded",
            ),
        };
        if effect == Effect::None {
            return Err(Failure::of(code, reason));
        }
        let failure = Failure::of(code, format!("{reason}; whether it took effect is unknown"));
        self.log_unknown(&failure);
        Err(failure)
    }

    /// Logs the statement, so that a later report of the client can be matched to it. The message
    /// has the LSN, if it is known.
    fn log_unknown(&self, failure: &Failure) {
        let (connection, statement) = (self.entry.id, self.entry.excerpt());
        crate::logging::warn!(
            connection,
            statement,
            "a statement has an unknown outcome: {failure}"
        );
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.cancel.cancel();
        self.entry.end();
    }
}
