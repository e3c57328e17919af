//! Decides when a disk begins and ceases to count as nearly full. The two limits differ, so that a
//! disk at the watermark does not refuse and accept writes in turn.

use std::time::Duration;

use tokio::time::Instant;

use super::Measurement;
use crate::storage::SpaceLevel;

/// A shortage ends when the margin is this part of the low watermark, and no measurement has shown
/// the shortage for this time. The free space leaps with each merge.
const CLEAR_MARGIN_PART: u64 = 8;
const CLEAR_TIME: Duration = Duration::from_secs(2);
/// With a smaller margin, it ends after this time.
const STEADY_TIME: Duration = Duration::from_secs(10);
/// The time for which merges may lack room. Writes are at their lowest rate meanwhile, and a merge
/// that is under way has taken a part of its room already.
const BACKLOG_PATIENCE: Duration = Duration::from_secs(10);

/// The reason why a disk counts as nearly full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortage {
    /// The free space is below the low watermark.
    Bytes,
    /// The disk shows enough bytes, but lacks inodes or has refused a probe.
    Allocation,
    /// The free space is too small for the merges with which the state is behind.
    Backlog,
}

#[derive(Default)]
pub(super) struct ShortageWatch {
    /// The present shortage, and the last time at which a measurement showed it.
    present: Option<(Shortage, Instant)>,
    /// The time since which merges lack room.
    backlog_since: Option<Instant>,
}

impl ShortageWatch {
    pub fn judge(&mut self, seen: Measurement, now: Instant) -> Option<Shortage> {
        if let Some(shortage) = self.shown_by(seen, now) {
            self.present = Some((shortage, now));
            return Some(shortage);
        }

        let (shortage, last_seen) = self.present?;
        let is_clear = shortage != Shortage::Allocation
            && seen.margin_bytes() >= seen.low_bytes / CLEAR_MARGIN_PART;
        if now.duration_since(last_seen) >= if is_clear { CLEAR_TIME } else { STEADY_TIME } {
            self.present = None;
            return None;
        }
        Some(shortage)
    }

    fn shown_by(&mut self, seen: Measurement, now: Instant) -> Option<Shortage> {
        let free_bytes = seen.room.free_bytes;
        let lacks_room_to_merge = seen.backlog_bytes > 0 && free_bytes < seen.needed_bytes();
        self.backlog_since = lacks_room_to_merge.then(|| self.backlog_since.unwrap_or(now));

        if seen.room.level >= SpaceLevel::Low {
            let lacks_bytes = free_bytes < seen.low_bytes || seen.room.level > SpaceLevel::Low;
            return Some(if lacks_bytes { Shortage::Bytes } else { Shortage::Allocation });
        }
        let has_lasted = now.duration_since(self.backlog_since?) >= BACKLOG_PATIENCE;
        (has_lasted || self.present.is_some()).then_some(Shortage::Backlog)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{FreeSpace, Watermarks};

    const LOW_BYTES: u64 = 256 << 20;

    /// Judges measurements, each with its second, its free MiB and the MiB of its backlog.
    fn judged<const N: usize>(looks: [(u64, u64, u64); N]) -> [Option<Shortage>; N] {
        let (mut watch, start) = (ShortageWatch::default(), Instant::now());
        looks.map(|(second, free, backlog)| {
            let (free_bytes, backlog_bytes) = (free << 20, backlog << 20);
            let level = Watermarks::new(LOW_BYTES).level(free_bytes);
            let room = FreeSpace { free_bytes, level };
            let seen = Measurement { room, low_bytes: LOW_BYTES, backlog_bytes };
            watch.judge(seen, start + Duration::from_secs(second))
        })
    }

    #[test]
    fn writes_come_back_with_a_clear_margin_or_after_a_steady_time() {
        let full = Some(Shortage::Bytes);
        let wavering = [(0, 257, 0), (1, 255, 0), (2, 257, 0), (3, 255, 0), (12, 257, 0)];
        assert_eq!(judged(wavering), [None, full, full, full, full]);
        assert_eq!(
            judged([(0, 255, 0), (1, 999, 0), (2, 287, 0), (3, 288, 0)]),
            [full, full, full, None]
        );
        assert_eq!(judged([(0, 255, 0), (9, 257, 0), (10, 257, 0)]), [full, full, None]);
    }

    #[test]
    fn only_a_lasting_backlog_refuses_writes() {
        assert_eq!(judged([(0, 400, 500), (9, 400, 0), (10, 400, 500)]), [None; 3]);
        let lasting = [(0, 400, 500), (10, 400, 500), (12, 400, 0)];
        assert_eq!(judged(lasting), [None, Some(Shortage::Backlog), None]);
    }
}
