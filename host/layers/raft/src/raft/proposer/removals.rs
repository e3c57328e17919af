//! Slows down removals on a disk that is nearly full.
//!
//! A removal first takes room: the change feed and a module's history copy the rows, and the old
//! files stay until a compaction, which needs room itself. So removals must not outrun compactions.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// The time between two slowed removals.
const PAUSE: Duration = Duration::from_secs(5);
/// Removals may take this part of `min_free_disk_bytes` at full speed.
const FAST_PART: u64 = 8;
/// This much free space is enough for compactions, whatever that setting is.
const ENOUGH_BYTES: u64 = 256 << 20;

pub(super) struct Removals {
    /// The least time between two removals. `None` while there is no room for any.
    pause: Mutex<Option<Duration>>,
    /// The time of the last slowed removal, which may be in the future.
    last: Mutex<Option<Instant>>,
}

impl Removals {
    pub fn new() -> Self {
        Self { pause: Mutex::new(Some(Duration::ZERO)), last: Mutex::default() }
    }

    pub fn note_space(&self, free_bytes: u64, low_bytes: u64) {
        let slow_bytes = ENOUGH_BYTES.min(low_bytes - low_bytes / FAST_PART);
        let pause = if free_bytes < slow_bytes { PAUSE } else { Duration::ZERO };
        *self.pause.lock() = (free_bytes >= slow_bytes / 2).then_some(pause);
    }

    pub fn pause(&self) -> Option<Duration> {
        *self.pause.lock()
    }

    /// Waits until this frontend's disk allows a removal. Returns false if that takes too long.
    pub async fn admit(&self, deadline: Instant) -> bool {
        match self.pause() {
            None => false,
            Some(pause) => pause.is_zero() || self.admit_slowly(deadline).await,
        }
    }

    /// Waits for the end of the pause. Only one removal waits at a time; the others get false.
    pub async fn admit_slowly(&self, deadline: Instant) -> bool {
        let now = Instant::now();
        let turn = {
            let mut last = self.last.lock();
            let turn = last.map_or(now, |last| now.max(last + PAUSE));
            if turn > deadline.min(now + PAUSE) {
                return false;
            }
            *last.insert(turn)
        };
        sleep_until(turn).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn removals_slow_down_and_then_stop_as_the_disk_fills() {
        let removals = Removals::new();
        let began = Instant::now();
        let admit = || removals.admit(began + 10 * PAUSE);
        removals.note_space(230 << 20, 256 << 20);
        assert_eq!(tokio::join!(admit(), admit(), admit()), (true, true, true));
        assert_eq!(began.elapsed(), Duration::ZERO);
        removals.note_space(220 << 20, 256 << 20);
        assert_eq!(tokio::join!(admit(), admit(), admit()), (true, true, false));
        assert_eq!(began.elapsed(), PAUSE);
        assert!(!removals.admit(Instant::now() + PAUSE / 2).await);
        removals.note_space(100 << 20, 256 << 20);
        assert!(!admit().await);
    }
}
