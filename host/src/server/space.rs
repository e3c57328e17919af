//! Watches the free disk space. Slows writes down as it shrinks, refuses them while the disk is
//! nearly full, and reverts both when there is free space again.
//!
//! | free space | action |
//! |---|---|
//! | little above the low watermark | limit the rate of modules' commands ([`write_limit`]) |
//! | below the low watermark | a leader refuses them, and transfers leadership ([`shortage`]) |
//! | for seconds too small for the merges with which the state is behind | the same |
//! | below a quarter of the watermark | release the reserved file, so votes can be stored ([`disk`]) |
//! | clearly or steadily above the watermark | accept writes again |
//! | above it by the size of the reserved file | write the reserved file again |

mod disk;
mod shortage;
mod write_limit;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

pub use self::disk::Disk;
use self::shortage::{Shortage, ShortageWatch};
use self::write_limit::WriteLimit;
use super::handover::hand_over;
use crate::cluster::Health;
use crate::storage::space::{DiskUse, HiddenLimit};
use crate::storage::{FreeSpace, Log};

/// Pause between two checks of the disk.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The same while the free space is many times the watermark.
const AMPLE_LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// The free space for that, as a multiple of the watermark.
const AMPLE: u64 = 16;
/// Pause between two measurements of the data directory.
const USAGE_INTERVAL: Duration = Duration::from_secs(5);
/// Minimum time between two attempts to transfer leadership.
const HAND_OVER_INTERVAL: Duration = Duration::from_secs(1);
/// The log gets shorter when the room for writes is less than this part of `min_free_disk_bytes`.
const TIGHT_MARGIN_PART: u64 = 2;
/// Compiled modules leave this part of it as room for writes.
const CODE_MARGIN_PART: u64 = 8;

/// The disk that a frontend keeps its data on.
pub trait DiskSpace: Send + Sync + 'static {
    /// Measures the free space, with `low_bytes` as low watermark, and releases or writes the
    /// reserved file if needed. Returns none if the system does not report the free space. May
    /// block.
    fn look(&self, low_bytes: u64) -> Option<FreeSpace>;

    /// Measures what takes the room. May block.
    fn usage(&self) -> Option<DiskUse> {
        None
    }

    /// Returns the limit at which the disk refuses writes although it shows free space.
    fn hidden_limit(&self) -> Option<HiddenLimit> {
        None
    }
}

/// The result of one check of the disk.
#[derive(Clone, Copy)]
struct Measurement {
    room: FreeSpace,
    low_bytes: u64,
    /// The room that the state needs for the flushes and merges with which it is behind.
    backlog_bytes: u64,
}

impl Measurement {
    /// Returns the free space that writes must leave.
    ///
    /// If a merge fills the disk, RocksDB begins no other one without room for all of its input.
    /// Then even deleted rows would never free their space. So writes stop while the merge still
    /// fits, with a quarter of the low watermark to spare for the log.
    fn needed_bytes(self) -> u64 {
        self.low_bytes.max(self.vital_bytes())
    }

    /// Returns the part of the needed space without which the frontend could not go on.
    fn vital_bytes(self) -> u64 {
        self.backlog_bytes.saturating_add(self.low_bytes / 4)
    }

    fn margin_bytes(self) -> u64 {
        self.room.free_bytes.saturating_sub(self.needed_bytes())
    }
}

/// Slows down and refuses writes while the disk is nearly full, and transfers leadership away if
/// this frontend leads. Before that, the log and the compiled modules give way. Returns after
/// `stop` is cancelled and a running check of the disk has ended.
pub(super) async fn watch_space(
    health: Health,
    (disk, log): (Arc<dyn DiskSpace>, Log),
    is_tight: watch::Sender<bool>,
    stop: CancellationToken,
) {
    let cluster = health.cluster();
    let proposer = cluster.node().proposer();
    let (mut shortages, mut write_limit) = (ShortageWatch::default(), WriteLimit::new(log));
    let mut handed_over: Option<Instant> = None;
    let mut measured: Option<Instant> = None;
    while !stop.is_cancelled() {
        let mut pause = LOOK_INTERVAL;
        if let Some(seen) = measure(&health, &disk).await {
            is_tight.send_replace(seen.margin_bytes() < seen.low_bytes / TIGHT_MARGIN_PART);
            let is_limited = write_limit.update(cluster, seen);
            if seen.room.free_bytes / AMPLE > seen.needed_bytes() && !is_limited {
                pause = AMPLE_LOOK_INTERVAL;
            }

            // A refusal describes the disk, so the description must be there first.
            let shortage = shortages.judge(seen, Instant::now());
            let has_changed = shortage.is_some() != proposer.is_full();
            if has_changed || measured.is_none_or(|at| at.elapsed() >= USAGE_INTERVAL) {
                note_usage(&health, &disk, seen, shortage).await;
                measured = Some(Instant::now());
            }
            proposer.note_space(seen.room.free_bytes, seen.low_bytes);
            proposer.set_full(shortage.is_some());
            if has_changed {
                log_change(&health, seen, shortage);
            }

            let may = handed_over.is_none_or(|at| at.elapsed() >= HAND_OVER_INTERVAL);
            if shortage.is_some() && may && hand_over(&health, "the disk is nearly full").await {
                handed_over = Some(Instant::now());
            }
        }
        stop.run_until_cancelled(sleep(pause)).await;
    }
}

async fn measure(health: &Health, disk: &Arc<dyn DiskSpace>) -> Option<Measurement> {
    let cluster = health.cluster();
    let low_bytes = cluster.config().get().min_free_disk_bytes;
    let (disk, machine) = (Arc::clone(disk), cluster.machine().clone());
    let look = move || {
        machine.leave_free(low_bytes.saturating_add(low_bytes / CODE_MARGIN_PART));
        let room = disk.look(low_bytes)?;
        Some(Measurement { room, low_bytes, backlog_bytes: machine.backlog_room_bytes() })
    };
    cluster.blocking(look).await.ok()?
}

async fn note_usage(
    health: &Health,
    disk: &Arc<dyn DiskSpace>,
    seen: Measurement,
    shortage: Option<Shortage>,
) {
    let disk = Arc::clone(disk);
    let mut used = health.cluster().blocking(move || disk.usage()).await.ok().flatten();
    if let Some(used) = &mut used
        && shortage == Some(Shortage::Backlog)
    {
        used.lacking_backlog_bytes = Some(seen.needed_bytes());
    }
    health.note_disk_use(used);
}

fn log_change(health: &Health, seen: Measurement, shortage: Option<Shortage>) {
    let used = health.disk_use().map(|used| format!("; {used}")).unwrap_or_default();
    let change = match shortage {
        Some(Shortage::Bytes | Shortage::Allocation) => "refused while this frontend leads",
        Some(Shortage::Backlog) => "refused until the compaction of the state has caught up",
        None => "accepted again",
    };
    tracing::warn!("{} bytes of disk space free: writes are {change}{used}", seen.room.free_bytes);
}
