//! The real disk of a data directory: its free space, its hidden limits and its reserved file.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::DiskSpace;
use crate::config::Config;
use crate::server::StartError;
use crate::storage::space::{DiskUse, HiddenLimit};
use crate::storage::{Ballast, FreeSpace, Space, SpaceLevel, Watermarks};

/// Pause between two probes of a disk that has refused one.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// The same while the free space shrinks by this much from one look to the next. A merge may be
/// under way then, and needs the last room that a probe would take for a moment.
const BUSY_PROBE_INTERVAL: Duration = Duration::from_secs(20);
const BUSY_BYTES: u64 = 1 << 20;
/// Pause between two probes of an idle frontend, on a disk that may hide a limit.
const IDLE_PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// After a refusal, the disk must take the low watermark and this part of it.
const PROBE_MARGIN_PART: u64 = 8;
/// A quota is asked to free the room of deleted files below this multiple of the low watermark.
const SETTLE_FACTOR: u64 = 3;
const SETTLE_INTERVAL: Duration = Duration::from_secs(1);
/// The attempts to write or to release the reserved file, and the pause between them.
const BALLAST_ATTEMPTS_MAX: u32 = 3;
const BALLAST_PAUSE: Duration = Duration::from_secs(10);
const NO_ROOM: FreeSpace = FreeSpace { free_bytes: 0, level: SpaceLevel::Critical };

/// The disk of a data directory, and the reserved file on it.
#[derive(Debug)]
pub struct Disk {
    directory: PathBuf,
    log_folder: PathBuf,
    space: Space,
    ballast: Ballast,
    /// Locked for a whole look, so that no look counts the room of another one's probe.
    history: Mutex<History>,
    /// The limit that the last probe has met, and the time of that probe.
    refusal: Mutex<Option<(HiddenLimit, Instant)>>,
}

#[derive(Debug, Default)]
struct History {
    settled: Option<Instant>,
    /// The free space that the disk has shown at the last look.
    shown: Option<FreeSpace>,
    /// The last time at which a probe was wanted, or found needless.
    probed: Option<Instant>,
    attempts: Option<BallastAttempts>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BallastChange {
    Write,
    Release,
}

/// The attempts at a change that is still due.
#[derive(Debug, Clone, Copy)]
struct BallastAttempts {
    change: BallastChange,
    count: u32,
    last: Instant,
}

impl Disk {
    /// Returns the disk that contains the data directory, or will contain it.
    pub fn new(config: &Config) -> Self {
        let there = config.meta_dir.ancestors().find(|path| path.exists());
        let there = there.unwrap_or(Path::new("."));
        Self {
            directory: config.meta_dir.clone(),
            log_folder: config.sys_log_dir.clone(),
            space: Space::new(there, Watermarks::new(config.min_free_disk_bytes)),
            ballast: Ballast::new(&config.meta_dir, config.ballast_bytes),
            history: Mutex::default(),
            refusal: Mutex::default(),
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

    /// Looks at the disk before a database writes files, and tries whether the disk takes what it
    /// shows, also for the merges that need `backlog_bytes`. Returns false if it takes no write at
    /// all. Blocks.
    pub fn prepare_write(&self, low_bytes: u64, backlog_bytes: u64) -> bool {
        self.examine(low_bytes, Some(low_bytes.saturating_add(backlog_bytes)));
        self.hidden_limit() != Some(HiddenLimit::Reached)
    }

    /// Notes that the disk has refused a write of the log or the state, and makes room. Blocks.
    pub fn make_room(&self) {
        let mut history = self.history.lock();
        *self.refusal.lock() = Some((HiddenLimit::Reached, Instant::now()));
        self.tend_ballast(&mut history.attempts, NO_ROOM, 0);
    }

    fn examine(&self, low_bytes: u64, mut probe_bytes: Option<u64>) -> Option<FreeSpace> {
        let mut history = self.history.lock();
        let mut space = self.space.clone();
        space.set_watermarks(Watermarks::new(low_bytes));
        let mut room = match space.check() {
            Ok(room) => room,
            Err(error) => {
                tracing::warn!("{error}");
                return None;
            }
        };

        // Files that are deleted already must neither slow down nor refuse writes.
        let may_settle = history.settled.is_none_or(|at| at.elapsed() >= SETTLE_INTERVAL);
        let has_become_low = history.shown.is_none_or(|before| room.level > before.level);
        if has_become_low || (may_settle && room.free_bytes / SETTLE_FACTOR < low_bytes) {
            space.settle_quota();
            history.settled = Some(Instant::now());
            room = space.check().unwrap_or(room);
        }
        let before = history.shown.replace(room).unwrap_or(room);
        let is_busy = before.free_bytes.saturating_sub(room.free_bytes) >= BUSY_BYTES;

        if probe_bytes.is_some() {
            history.probed = Some(Instant::now());
        } else if history.probed.is_none_or(|at| at.elapsed() >= IDLE_PROBE_INTERVAL) {
            probe_bytes = HiddenLimit::is_possible(&self.directory).then_some(low_bytes);
            history.probed = Some(Instant::now());
        }
        if let Some(limit) = self.probe(room, low_bytes, probe_bytes, is_busy) {
            let free_bytes = limit.room_bytes();
            let level = Watermarks::new(low_bytes).level(free_bytes).max(SpaceLevel::Low);
            room = FreeSpace { free_bytes, level };
        }
        self.tend_ballast(&mut history.attempts, room, low_bytes);
        Some(room)
    }

    /// Probes the disk if that is due. Returns the limit that the last probe has met.
    fn probe(
        &self,
        room: FreeSpace,
        low_bytes: u64,
        wanted_bytes: Option<u64>,
        is_busy: bool,
    ) -> Option<HiddenLimit> {
        let pause = if is_busy { BUSY_PROBE_INTERVAL } else { PROBE_INTERVAL };
        let refusal = *self.refusal.lock();
        let bytes = match refusal {
            None if room.level == SpaceLevel::Ample => wanted_bytes?,
            None => return None,
            Some((limit, at)) if at.elapsed() < pause => return Some(limit),
            // The room of the released file must not bring the writes back.
            Some(_) => low_bytes
                .saturating_add(low_bytes / PROBE_MARGIN_PART)
                .saturating_add(self.ballast.bytes()),
        };
        let limit = HiddenLimit::probe(&self.directory, bytes.min(room.free_bytes / 2));
        *self.refusal.lock() = limit.map(|limit| (limit, Instant::now()));
        limit
    }

    fn due_ballast_change(&self, room: FreeSpace, low_bytes: u64) -> Option<BallastChange> {
        let held_bytes = self.ballast.held().ok()?;
        let fits = room.free_bytes >= low_bytes.saturating_add(self.ballast.bytes());
        match room.level {
            SpaceLevel::Critical if held_bytes > 0 => Some(BallastChange::Release),
            SpaceLevel::Ample if held_bytes < self.ballast.bytes() && fits => {
                Some(BallastChange::Write)
            }
            _ => None,
        }
    }

    /// Writes or releases the reserved file. Gives up with one warning if that has no effect.
    fn tend_ballast(&self, attempts: &mut Option<BallastAttempts>, room: FreeSpace, low: u64) {
        let Some(change) = self.due_ballast_change(room, low) else {
            *attempts = None;
            return;
        };
        let count = match *attempts {
            Some(earlier) if earlier.change == change => {
                if earlier.count >= BALLAST_ATTEMPTS_MAX || earlier.last.elapsed() < BALLAST_PAUSE {
                    return;
                }
                earlier.count + 1
            }
            _ => 1,
        };

        let result = match change {
            BallastChange::Write => {
                tracing::info!("writing the reserved file of {} bytes", self.ballast.bytes());
                self.ballast.put()
            }
            BallastChange::Release => {
                let free = room.free_bytes;
                tracing::error!(
                    "disk almost full ({free} bytes free): releasing the reserved file"
                );
                self.ballast.release()
            }
        };
        *attempts = Some(BallastAttempts { change, count, last: Instant::now() });

        if count == BALLAST_ATTEMPTS_MAX && self.due_ballast_change(room, low) == Some(change) {
            let reason = match result {
                Ok(()) => "the file system keeps no blocks for it".to_owned(),
                Err(error) => error.to_string(),
            };
            tracing::warn!(
                "gave up writing or releasing the reserved file: {reason}. A disk that fills can \
                 now end this frontend; check the disk, or set ballast_bytes = 0"
            );
        }
    }
}

impl DiskSpace for Disk {
    fn look(&self, low_bytes: u64) -> Option<FreeSpace> {
        self.examine(low_bytes, None)
    }

    fn usage(&self) -> Option<DiskUse> {
        let mut used = DiskUse::measure(&self.directory, &self.log_folder)?;
        used.hidden_limit = self.hidden_limit();
        Some(used)
    }

    fn hidden_limit(&self) -> Option<HiddenLimit> {
        self.refusal.lock().map(|(limit, _)| limit)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::config::Settings;

    #[test]
    fn a_reserved_file_that_cannot_be_written_is_given_up_until_the_disk_has_changed() {
        let dir = tempfile::tempdir().unwrap();
        let mut config = Config::from_settings(&Settings::new()).unwrap();
        (config.meta_dir, config.ballast_bytes) = (dir.path().join("absent"), 4096);
        let disk = Disk::new(&config);
        let ample = FreeSpace { free_bytes: 1 << 30, level: SpaceLevel::Ample };
        let mut attempts = None;
        let mut count_after = |room, pause: Duration| {
            if let Some(BallastAttempts { last, .. }) = &mut attempts {
                *last -= pause;
            }
            disk.tend_ballast(&mut attempts, room, 0);
            attempts.map_or(0, |attempts| attempts.count)
        };
        let pauses = [0, 0, 1, 1, 1].map(|times| times * BALLAST_PAUSE);
        assert_eq!(pauses.map(|pause| count_after(ample, pause)), [1, 1, 2, 3, 3]);

        std::fs::create_dir(&config.meta_dir).unwrap();
        assert_eq!(count_after(FreeSpace { level: SpaceLevel::Low, ..ample }, Duration::ZERO), 0);
        count_after(ample, Duration::ZERO);
        assert!(disk.ballast.is_in_place().unwrap());
    }
}
