//! Watches the free disk space. Refuses writes while the disk is nearly full, releases the reserved
//! file (the ballast) when it is almost full, and reverts both when there is free space again.
//!
//! | free space | action |
//! |---|---|
//! | below the low watermark | refuse commands of modules; a leader transfers leadership |
//! | too small for the merges with which the state is behind | the same |
//! | below a quarter of it | release the reserved file, so votes and membership can be stored |
//! | above the low watermark | accept writes again |
//! | above it by the size of the reserved file | write the reserved file again |

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::StartError;
use super::handover::hand_over;
use crate::cluster::Health;
use crate::config::Config;
use crate::storage::space::DiskUse;
use crate::storage::{Ballast, FreeSpace, Space, SpaceLevel, Watermarks};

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

/// The disk that a frontend keeps its data on.
pub trait DiskSpace: Send + Sync + 'static {
    /// Measures the free space, with `low_bytes` as low watermark, and releases or writes the
    /// reserved file if needed. Returns none if the system does not report the free space. May
    /// block.
    fn look(&self, low_bytes: u64) -> Option<FreeSpace>;

    /// Measures what takes the room. May block.
    #[doc(hidden)]
    fn usage(&self) -> Option<DiskUse> {
        None
    }
}

/// The log gets shorter when the room for writes is less than this part of `min_free_disk_bytes`.
const TIGHT_MARGIN_PART: u64 = 2;
/// Compiled modules leave this part of it as room for writes.
const CODE_MARGIN_PART: u64 = 8;

/// The disk of a data directory, and the reserved file on it.
#[derive(Debug, Clone)]
pub struct Disk {
    directory: PathBuf,
    space: Space,
    ballast: Ballast,
}

impl Disk {
    /// Returns the disk that contains the data directory, or will contain it.
    pub fn new(config: &Config) -> Self {
        let there = config.meta_dir.ancestors().find(|path| path.exists());
        let there = there.unwrap_or(Path::new("."));
        Self {
            directory: config.meta_dir.clone(),
            space: Space::new(there, Watermarks::new(config.min_free_disk_bytes)),
            ballast: Ballast::new(&config.meta_dir, config.ballast_bytes),
        }
    }

    /// Checks that a start has enough free space, because it would otherwise fail halfway.
    ///
    /// # Errors
    /// If the space is too small even after releasing the reserved file.
    pub fn check_start(&self, config: &Config) -> Result<(), StartError> {
        let Ok(room) = self.space.check() else { return Ok(()) };
        let needed_bytes = config.min_free_disk_bytes / 4;
        let free_bytes = room.free_bytes + self.ballast.held().unwrap_or(0);
        if free_bytes >= needed_bytes {
            return Ok(());
        }
        let path = config.meta_dir.clone();
        Err(StartError::NoRoom { path, free_bytes, needed_bytes })
    }
}

impl DiskSpace for Disk {
    fn usage(&self) -> Option<DiskUse> {
        DiskUse::measure(&self.directory)
    }

    fn look(&self, low_bytes: u64) -> Option<FreeSpace> {
        let mut space = self.space.clone();
        space.set_watermarks(Watermarks::new(low_bytes));
        let room = match space.check() {
            Ok(room) => room,
            Err(error) => {
                tracing::warn!("{error}");
                return None;
            }
        };
        let in_place = self.ballast.is_in_place().unwrap_or(true);
        let moved = match room.level {
            SpaceLevel::Critical if self.ballast.held().is_ok_and(|held| held > 0) => {
                let free = room.free_bytes;
                tracing::error!(
                    "disk almost full ({free} bytes free): releasing the reserved file"
                );
                self.ballast.release()
            }
            SpaceLevel::Ample
                if !in_place && room.free_bytes >= low_bytes + self.ballast.bytes() =>
            {
                tracing::info!("writing the reserved file of {} bytes", self.ballast.bytes());
                self.ballast.put()
            }
            _ => Ok(()),
        };
        if let Err(error) = moved {
            tracing::warn!("cannot release or write the reserved file: {error}");
        }
        Some(room)
    }
}

/// Returns the free space below which writes are refused.
///
/// If a merge fills the disk, RocksDB begins no other one without room for all of its input. Then
/// even deleted rows would never free their space. So writes stop while the merge still fits, with
/// a quarter of the low watermark to spare for the log.
fn needed_bytes(low_bytes: u64, backlog_bytes: u64) -> u64 {
    low_bytes.max(backlog_bytes.saturating_add(low_bytes / 4))
}

/// Refuses writes while the disk is nearly full, and transfers leadership away if this frontend
/// leads. Before that, the log and the compiled modules give way. Returns after `stop` is cancelled
/// and a running check of the disk has ended.
pub(super) async fn watch_space(
    health: Health,
    disk: Arc<dyn DiskSpace>,
    is_tight: watch::Sender<bool>,
    stop: CancellationToken,
) {
    let cluster = health.cluster();
    let proposer = cluster.node().proposer();
    let mut handed_over: Option<Instant> = None;
    let mut measured: Option<Instant> = None;
    while !stop.is_cancelled() {
        let low_bytes = cluster.config().get().min_free_disk_bytes;
        let mut pause = LOOK_INTERVAL;
        let looked_at = Arc::clone(&disk);
        let machine = cluster.machine().clone();
        let look = move || {
            machine.leave_free(low_bytes.saturating_add(low_bytes / CODE_MARGIN_PART));
            (looked_at.look(low_bytes), machine.backlog_room_bytes())
        };
        if let Ok((Some(room), backlog_bytes)) = cluster.blocking(look).await {
            let needed_bytes = needed_bytes(low_bytes, backlog_bytes);
            let margin_bytes = room.free_bytes.saturating_sub(needed_bytes);
            is_tight.send_replace(margin_bytes < low_bytes / TIGHT_MARGIN_PART);
            if room.free_bytes / AMPLE > needed_bytes {
                pause = AMPLE_LOOK_INTERVAL;
            }
            let lacks_room_to_merge = backlog_bytes > 0 && room.free_bytes < needed_bytes;
            let is_full = room.level >= SpaceLevel::Low || lacks_room_to_merge;
            let has_changed = is_full != proposer.is_full();
            if has_changed || measured.is_none_or(|at| at.elapsed() >= USAGE_INTERVAL) {
                let disk = Arc::clone(&disk);
                health.note_disk_use(cluster.blocking(move || disk.usage()).await.ok().flatten());
                measured = Some(Instant::now());
            }
            if has_changed {
                let used = health.disk_use().map(|used| format!("; {used}")).unwrap_or_default();
                let change = if room.level >= SpaceLevel::Low {
                    "refused"
                } else if lacks_room_to_merge {
                    "refused until the compaction of the state has caught up"
                } else {
                    "accepted again"
                };
                tracing::warn!(
                    "{} bytes of disk space free: writes are {change}{used}",
                    room.free_bytes
                );
            }
            proposer.note_space(room.free_bytes, low_bytes);
            proposer.set_full(is_full);
            let may = handed_over.is_none_or(|at| at.elapsed() >= HAND_OVER_INTERVAL);
            if is_full && may && hand_over(&health, "the disk is nearly full").await {
                handed_over = Some(Instant::now());
            }
        }
        stop.run_until_cancelled(sleep(pause)).await;
    }
}
