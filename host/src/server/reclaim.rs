//! Returns the disk space of purged entries and removed rows. RocksDB itself does so only while
//! writes go on, and a disk that is nearly full refuses those.
//!
//! The newest snapshot keeps each file that a merge has replaced. So the state is merged in slices,
//! between which the snapshot can be built again.

use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::storage::Log;
use crate::types::LogId;

/// The shortest pause between two passes over the state.
const REST_MIN: Duration = Duration::from_secs(5);
/// The pause after a pass as a multiple of its duration, unless writes are refused.
const REST_FACTOR: u32 = 4;
/// The size of the log's files that a disk with room allows, as a multiple of the retained log.
const LOG_FACTOR: u64 = 2;

#[derive(Default)]
pub(super) struct Reclaimer {
    purged: Option<LogId>,
    pass: Option<Pass>,
    last: Option<Ended>,
}

struct Pass {
    began: Instant,
    /// The first key of the next slice.
    from: Vec<u8>,
}

struct Ended {
    at: Instant,
    took: Duration,
}

impl Reclaimer {
    /// Does a part of the work. Returns true if more is left. A pass over a state that has not
    /// changed writes nothing.
    pub async fn step(&mut self, cluster: &Cluster, log: &Log, is_tight: bool) -> bool {
        let retained_bytes = cluster.config().get().snapshots.keep_bytes;
        let allowed_bytes = if is_tight { 0 } else { retained_bytes.saturating_mul(LOG_FACTOR) };
        let begins = self.pass.is_none() && is_tight && !self.rests(cluster);
        let purged = log.positions().purged;
        if std::mem::replace(&mut self.purged, purged) != purged || begins {
            let log = log.clone();
            // A frontend that stops has no use for the room.
            let _ = cluster.blocking(move || log.reclaim(allowed_bytes)).await;
        }
        if self.pass.is_none() && !begins {
            return false;
        }
        let first = || Pass { began: Instant::now(), from: Vec::new() };
        let Pass { began, from } = self.pass.take().unwrap_or_else(first);
        let machine = cluster.machine().clone();
        match cluster.blocking(move || machine.compact(&from)).await {
            Ok(Some(from)) => self.pass = Some(Pass { began, from }),
            _ => self.last = Some(Ended { at: Instant::now(), took: began.elapsed() }),
        }
        self.pass.is_some()
    }

    fn rests(&self, cluster: &Cluster) -> bool {
        let factor = if cluster.node().proposer().is_full() { 0 } else { REST_FACTOR };
        self.last.as_ref().is_some_and(|last| last.at.elapsed() < REST_MIN.max(factor * last.took))
    }
}
