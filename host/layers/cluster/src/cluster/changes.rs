//! Wakes background tasks after the replicated state or the leadership has changed.
//!
//! Under load every entry changes the state, and reading the state after each entry would cost more
//! than applying it. So tasks pause between two readings.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::raft::Leadership;
use crate::types::Lsn;

/// Wakes a task that acts on the leader, when an entry was applied or the leadership changed.
pub(in crate::cluster) struct Changes {
    applied: watch::Receiver<Lsn>,
    leadership: watch::Receiver<Leadership>,
}

impl Changes {
    pub fn of(cluster: &Cluster) -> Self {
        Self { applied: cluster.machine().subscribe(), leadership: cluster.node().watch() }
    }

    /// Waits until this frontend leads. Returns at once after the Raft node has stopped, so callers
    /// must pause in their loop.
    pub async fn leading(&mut self) {
        let _ = self.leadership.wait_for(|known| known.is_leader).await;
    }

    /// Marks the current values as seen. Call this before reading the state.
    pub fn seen(&mut self) {
        self.leadership.borrow_and_update();
        self.applied.borrow_and_update();
    }

    /// Waits for a change since [`seen`](Self::seen). Returns at once after the Raft node has
    /// stopped, so callers must pause in their loop.
    pub async fn wait(&mut self) {
        tokio::select! {
            _ = self.applied.changed() => {}
            _ = self.leadership.changed() => {}
        }
    }
}

/// Waits until this frontend has applied another entry, then for `pause`.
pub async fn next_entry(applied: &mut watch::Receiver<Lsn>, pause: Duration) {
    // This cannot fail, because the caller holds the state machine, which owns the sender.
    let _ = applied.changed().await;
    sleep(pause).await;
}
