//! Takes snapshots of this frontend's state, and purges the log entries that they contain.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, interval, sleep, timeout};

use super::Node;
use crate::raft::snapshot::{Needs, blocking};
use crate::storage::{SnapshotError, Snapshots};
use crate::types::{Lsn, NodeId};

/// Longest wait for the end of another snapshot that is being built.
const TURN_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval of the checks whether that snapshot is done.
const TURN_PAUSE: Duration = Duration::from_millis(50);
/// Longest wait until openraft registers a new snapshot.
const NOTE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval of the checks whether openraft has registered a new snapshot.
const NOTE_PAUSE: Duration = Duration::from_millis(5);

impl Node {
    /// Takes a snapshot of the applied state while applying continues. Returns its last LSN. The
    /// snapshot is then durable, and the log up to that LSN may be [purged](Self::purge). If
    /// nothing was applied since the newest snapshot, returns that snapshot's LSN.
    ///
    /// # Errors
    /// If another snapshot is still being built after a minute, nothing was ever applied, the disk
    /// fails, or consensus has stopped.
    pub async fn take_snapshot(&self) -> Result<Lsn, SnapshotError> {
        let limit = Instant::now() + TURN_TIMEOUT;
        let (before, built) = loop {
            let created_us = (self.stamp)().time_us;
            let before = self.snapshots.newest().map(|newest| newest.manifest().last);
            match blocking(&self.snapshots, move |snapshots| snapshots.build(created_us)).await {
                Err(SnapshotError::Busy(_)) if Instant::now() < limit => sleep(TURN_PAUSE).await,
                built => break (before, built?),
            }
        };
        let last = built.manifest().last;
        if before != Some(last) {
            self.snapshots_made.fetch_add(1, Ordering::Relaxed);
        }
        // openraft purges only entries that are in a snapshot that it has registered. The trigger
        // makes it ask for the newest snapshot.
        let mut looks = interval(NOTE_PAUSE);
        let noted = async {
            loop {
                let metrics = self.raft.metrics().borrow_watched().clone();
                if metrics.snapshot >= Some(last) {
                    return Ok(());
                }
                let asked = self.raft.trigger().snapshot().await;
                asked.map_err(|error| SnapshotError::Refused(error.to_string()))?;
                looks.tick().await;
            }
        };
        match timeout(NOTE_TIMEOUT, noted).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return Err(error),
            // openraft registers this snapshot or a newer one later, and can then purge the log.
            Err(_elapsed) => crate::logging::warn!(
                lsn = last.index,
                "the Raft node has not registered a new snapshot in time, so the log is purged \
                 later"
            ),
        }
        Ok(Lsn(last.index))
    }

    /// Returns the disk space that a new snapshot would free.
    pub async fn outdated_snapshot_bytes(&self) -> u64 {
        let measured = blocking(&self.snapshots, |snapshots| {
            Ok(snapshots.newest().map_or(0, |newest| newest.outdated_bytes()))
        });
        measured.await.unwrap_or(0)
    }

    /// Returns the snapshot and the entries that other frontends are still getting from this one.
    pub fn needs_of_others(&self) -> Needs {
        let applied = self.applying.applied.borrow().map_or(0, |last| last.index);
        self.transfer.holds.needs(Lsn(applied))
    }

    /// Describes a snapshot that this frontend has failed to receive, unless it has got on since.
    pub fn snapshot_failure(&self) -> Option<String> {
        let reason = self.service.receiver.failure()?.reason;
        Some(format!("it cannot receive a snapshot: {reason}"))
    }

    /// Returns the frontends whose snapshots this one knows to be damaged, with a description:
    /// itself, and the sender of a snapshot that it has refused.
    pub fn damaged_snapshots(&self) -> Vec<(NodeId, String)> {
        let mut found = Vec::new();
        if let Some(newest) = self.snapshots.newest()
            && let Some(damage) = newest.damage()
        {
            found.push((self.id, format!("it is replacing its snapshot, because {damage}")));
        }
        if let Some(failure) = self.service.receiver.failure()
            && let Some(sender) = failure.damaged_sender
        {
            found.push((sender, format!("it has sent a damaged snapshot to frontend {}", self.id)));
        }
        found
    }

    /// Returns the snapshots of this frontend.
    pub fn snapshots(&self) -> &Arc<dyn Snapshots> {
        &self.snapshots
    }

    /// Returns, on a leader, the members that entries or a snapshot have last failed to reach.
    pub fn replication_failures(&self) -> Vec<(NodeId, String)> {
        let known = self.leadership.borrow().clone();
        if !known.is_leader {
            return Vec::new();
        }
        let others = known.voters.union(&known.learners).filter(|member| **member != self.id);
        let failure = |member: &NodeId| {
            let remote = self.peers.member(*member).ok()?;
            let reason = remote.replication_failure.lock().clone()?;
            Some((*member, reason))
        };
        others.filter_map(failure).collect()
    }

    /// Tells openraft to purge the log up to an LSN, but only entries that the newest snapshot
    /// contains. Does not wait for the purge. A leader purges entries only when no unanswered
    /// append to a follower needs them. A follower that does not reply therefore delays the purge
    /// by at most the timeout of an append.
    ///
    /// # Errors
    /// If consensus has stopped.
    pub async fn purge(&self, upto: Lsn) -> Result<(), SnapshotError> {
        self.transfer.holds.note_purge(upto);
        let asked = self.raft.trigger().purge_log(upto.0).await;
        asked.map_err(|error| SnapshotError::Refused(error.to_string()))
    }
}
