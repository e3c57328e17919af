//! The one state from which all queries of a transaction read the data of applications.
//!
//! A dump asks for it with `LOCK TABLES .. READ` or `WITH CONSISTENT SNAPSHOT`. Its own session
//! cannot write that data meanwhile, so it needs no lock, and no writer waits for it.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use quorate_wire::{Failure, errors};
use tokio_util::task::AbortOnDropHandle;

use crate::state_machine::MachineView;

/// Maximum age of a snapshot. Storage keeps the old value of each row that has changed since, so a
/// forgotten transaction must not keep its snapshot for good.
const SNAPSHOT_TIME_MAX: Duration = Duration::from_secs(3600);

/// A state, and the time that modules get when they read it.
pub struct SnapshotState {
    /// The state.
    pub view: MachineView,
    /// The time in microseconds since 1970.
    pub time_us: u64,
}

/// The snapshot of a transaction. It is empty at first, and its clones share it.
#[derive(Debug, Clone, Default)]
pub struct TransactionSnapshot(Arc<OnceLock<KeptState>>);

#[derive(Debug)]
struct KeptState {
    state: Weak<SnapshotState>,
    _owner: AbortOnDropHandle<()>,
}

impl TransactionSnapshot {
    /// Returns the state of the snapshot. That is `newest` if the snapshot was empty.
    ///
    /// # Errors
    /// 1179 if the snapshot has expired.
    pub fn get_or_keep(&self, newest: SnapshotState) -> Result<Arc<SnapshotState>, Failure> {
        let newest = Arc::new(newest);
        let kept = self.0.get_or_init(|| KeptState {
            state: Arc::downgrade(&newest),
            _owner: keep_until_expiry(Arc::clone(&newest)),
        });
        kept.state.upgrade().ok_or_else(|| {
            let message = format!(
                "the snapshot of this transaction has ended, because it lasts at most {} minutes. \
                 Run COMMIT or UNLOCK TABLES, and begin again",
                SNAPSHOT_TIME_MAX.as_secs() / 60
            );
            Failure::of(errors::IN_TRANSACTION, message)
        })
    }
}

/// Starts a task that owns a value, and so drops it in time also if the session is idle.
fn keep_until_expiry(value: impl Send + 'static) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(async move {
        tokio::time::sleep(SNAPSHOT_TIME_MAX).await;
        drop(value);
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_state_is_kept_until_its_transaction_or_its_time_ends() {
        let state = Arc::new(7);
        let [ended, _forgotten] = [(); 2].map(|()| keep_until_expiry(Arc::clone(&state)));
        drop(ended);
        tokio::time::sleep(SNAPSHOT_TIME_MAX / 2).await;
        assert_eq!(Arc::strong_count(&state), 2);
        tokio::time::sleep(SNAPSHOT_TIME_MAX).await;
        assert_eq!(Arc::strong_count(&state), 1);
    }
}
