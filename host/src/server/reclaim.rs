//! Returns the disk space of purged entries and removed rows. RocksDB itself does so only while
//! writes go on, and a disk that is nearly full refuses those.
//!
//! The newest snapshot keeps each file that a merge has replaced. So the state is merged in slices,
//! between which the snapshot can be built again.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::DiskSpace;
use crate::cluster::Cluster;
use crate::storage::Log;
use crate::storage::snapshots::OUTDATED_BYTES_MIN;
use crate::storage::space::{DiskUse, HiddenLimit};
use crate::types::{LogId, Lsn};

/// The pause between two passes over the state. It doubles after each pass that frees nothing.
const REST_MIN: Duration = Duration::from_secs(5);
const REST_MAX: Duration = Duration::from_mins(10);
/// The longest pause while writes are refused, as a multiple of the last pass's duration.
const URGENT_REST_FACTOR: u32 = 4;
/// The size of the log's files that a disk with room allows, as a multiple of the retained log.
const LOG_FACTOR: u64 = 2;
/// The size of the change feed that a pass reads and keeps, at most.
const FEED_BYTES_MAX: u64 = 32 << 20;
/// The size of replaced files in snapshots at which a pass waits. While a backup or a transfer
/// reads such a snapshot, each merge would take room instead of freeing it.
const HELD_BYTES_MAX: u64 = 3 * OUTDATED_BYTES_MIN;
/// The room that a slice needs below a limit that the free space does not show.
const HIDDEN_ROOM_BYTES_MIN: u64 = 128 << 20;

pub(super) struct Reclaimer {
    cluster: Cluster,
    log: Log,
    disk: Arc<dyn DiskSpace>,
    /// The purged entries when the log was last merged.
    merged: Option<LogId>,
    pass: Option<Pass>,
    rest: Option<Rest>,
}

struct Pass {
    state_bytes: u64,
    took: Duration,
    /// The first key of the next slice.
    from: Vec<u8>,
}

struct Rest {
    since: Instant,
    usual: Duration,
    urgent: Duration,
}

impl Reclaimer {
    pub fn new(cluster: Cluster, log: Log, disk: Arc<dyn DiskSpace>) -> Self {
        Self { cluster, log, disk, merged: None, pass: None, rest: None }
    }

    /// Does a part of the work. Returns true if more can be done at once.
    pub async fn step(&mut self, is_tight: bool, retained_bytes: u64) -> bool {
        // A merge judges its room by the free space, and one that fails ends the frontend.
        if self.disk.hidden_limit().is_some_and(|it| it.room_bytes() < HIDDEN_ROOM_BYTES_MIN) {
            return false;
        }
        let begins = self.pass.is_none() && is_tight && !self.rests();
        let purged = self.log.positions().purged;
        if std::mem::replace(&mut self.merged, purged) != purged || begins {
            let factor = if is_tight { 0 } else { LOG_FACTOR };
            let log = self.log.clone();
            let merge = move || log.reclaim(retained_bytes.saturating_mul(factor));
            // A frontend that stops has no use for the room.
            let _ = self.cluster.blocking(merge).await;
        }
        if self.pass.is_none() && !begins {
            return false;
        }
        let used = self.usage().await.filter(|used| used.snapshot_bytes() < HELD_BYTES_MAX);
        let Some(used) = used else { return false };
        if begins || self.cluster.node().proposer().is_full() {
            self.shorten_feed(retained_bytes).await;
        }
        let first =
            Pass { state_bytes: used.state_bytes(), took: Duration::ZERO, from: Vec::new() };
        let pass = self.pass.take().unwrap_or(first);
        self.merge_slice(pass).await;
        self.pass.is_some()
    }

    /// Returns false while the disk refuses even the small writes that would free its space.
    pub fn is_disk_writable(&self) -> bool {
        self.disk.hidden_limit() != Some(HiddenLimit::Reached)
    }

    /// Removes the data of the change feed for purged entries.
    pub async fn forget_changes(&self, upto: Lsn) {
        let machine = self.cluster.machine().clone();
        let forgotten = self.cluster.blocking(move || machine.forget_changes(upto)).await;
        if let Ok(Err(error)) = forgotten {
            tracing::warn!("cannot remove old changes: {error}");
        }
    }

    /// The feed can be much larger than its log: a short `DROP` records each row that it removes.
    async fn shorten_feed(&self, retained_bytes: u64) {
        let bytes_max = retained_bytes.min(FEED_BYTES_MAX) as usize;
        let view = self.cluster.machine().view();
        let beyond = self.cluster.blocking(move || view.changes_beyond(bytes_max));
        if let Ok(Ok(Some(upto))) = beyond.await {
            self.forget_changes(upto).await;
        }
    }

    async fn merge_slice(&mut self, Pass { state_bytes, took, from }: Pass) {
        let began = Instant::now();
        let machine = self.cluster.machine().clone();
        let next = self.cluster.blocking(move || machine.compact(&from)).await;
        let took = took + began.elapsed();
        if let Ok(Some(from)) = next {
            self.pass = Some(Pass { state_bytes, took, from });
            return;
        }
        let left_bytes = self.usage().await.map_or(state_bytes, DiskUse::state_bytes);
        let in_vain = self.rest.take().filter(|_| left_bytes + OUTDATED_BYTES_MIN > state_bytes);
        let usual = in_vain.map_or(REST_MIN, |rest| REST_MAX.min(2 * rest.usual));
        let urgent = (URGENT_REST_FACTOR * took).clamp(REST_MIN, usual);
        self.rest = Some(Rest { since: Instant::now(), usual, urgent });
    }

    async fn usage(&self) -> Option<DiskUse> {
        let disk = Arc::clone(&self.disk);
        self.cluster.blocking(move || disk.usage()).await.ok()?
    }

    fn rests(&self) -> bool {
        let Some(Rest { since, usual, urgent }) = self.rest else { return false };
        since.elapsed() < if self.cluster.node().proposer().is_full() { urgent } else { usual }
    }
}
