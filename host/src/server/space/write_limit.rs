//! Derives the rate of modules' commands from the room on the voters' disks.
//!
//! A written byte stays on the disk several times until the log is purged, the state is merged and
//! the snapshot is renewed. That takes seconds, so a fast client fills a small disk even if it only
//! overwrites one value. The rate falls with the room, until the removal keeps up.

use std::time::Duration;

use tokio::time::Instant;

use super::Measurement;
use crate::cluster::Cluster;
use crate::storage::Log;

/// The state may get the room's size in so many seconds.
const FILL_SECONDS: u64 = 16;
/// The room that the rate leaves for a merge that begins, unless half of the watermark is less.
const MERGE_BYTES: u64 = 128 << 20;
/// The lowest rate, in bytes of state per second. A disk that fills with live data still reaches
/// its watermark, and then clients get an error that says so.
const RATE_MIN: u64 = 512 << 10;
/// A rate above this one is no limit.
const RATE_MAX: u64 = 256 << 20;
/// The lowest rate of commands to which another voter can slow the leader. One full disk must not
/// hold back the usual work of a cluster.
const ASKED_RATE_MIN: u64 = 2 << 20;
/// The time over which the growth of the state is compared with that of the log.
const SAMPLE_TIME: Duration = Duration::from_secs(1);

pub(super) struct WriteLimit {
    log: Log,
    sample: Option<Written>,
    /// The bytes of state for each byte of the log, and at least 1. A short command can write much.
    amplification: u64,
}

#[derive(Clone, Copy)]
struct Written {
    at: Instant,
    log_bytes: u64,
    state_bytes: u64,
}

impl WriteLimit {
    pub fn new(log: Log) -> Self {
        Self { log, sample: None, amplification: 1 }
    }

    /// Sets the limits that follow from a measurement. Returns whether another voter asks for one.
    pub fn update(&mut self, cluster: &Cluster, seen: Measurement) -> bool {
        self.measure_amplification(cluster);
        let node = cluster.node();
        let rate = |room_bytes: u64| {
            let spare_bytes = room_bytes.saturating_sub(MERGE_BYTES.min(seen.low_bytes / 2));
            let state_rate = RATE_MIN.max(spare_bytes / FILL_SECONDS);
            (state_rate < RATE_MAX).then(|| state_rate / self.amplification)
        };

        // A follower refuses nothing at its watermark, so it only asks for what keeps it alive.
        node.ask_for_write_limit(rate(seen.room.free_bytes.saturating_sub(seen.vital_bytes())));

        let asked = node.others_write_limit().map(|rate| rate.max(ASKED_RATE_MIN));
        node.proposer().limit_writes(rate(seen.margin_bytes()).into_iter().chain(asked).min());
        asked.is_some()
    }

    fn measure_amplification(&mut self, cluster: &Cluster) {
        let (log_bytes, state_bytes) =
            (self.log.written().bytes, cluster.machine().written_bytes());
        let now = Written { at: Instant::now(), log_bytes, state_bytes };
        let before = *self.sample.get_or_insert(now);
        let logged_bytes = log_bytes.saturating_sub(before.log_bytes);
        if now.at.duration_since(before.at) < SAMPLE_TIME || logged_bytes == 0 {
            return;
        }
        self.amplification = (state_bytes.saturating_sub(before.state_bytes) / logged_bytes).max(1);
        self.sample = Some(now);
    }
}
