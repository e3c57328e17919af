//! Slows down the commands of modules while a disk has little room for what they leave behind.
//!
//! The leader pauses between entries. So commands wait in its queue, and none is refused.

use std::time::Duration;

use tokio::time::Instant;

/// The time by which writes may be ahead of their limit. A client below the limit never waits.
const BURST: Duration = Duration::from_millis(500);
/// The longest pause between two entries. The commands of the host wait in the same queue.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// The time without a pause after which the next one is logged.
const QUIET_TIME: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(super) struct Throttle {
    bytes_per_second: Option<u64>,
    /// The time by which the limit allows all commands that were logged.
    paid_until: Option<Instant>,
    last_pause: Option<Instant>,
}

impl Throttle {
    pub fn set_limit(&mut self, bytes_per_second: Option<u64>) {
        self.bytes_per_second = bytes_per_second;
    }

    /// Counts commands that are being logged.
    pub fn charge(&mut self, bytes: usize, now: Instant) {
        let Some(limit) = self.bytes_per_second else { return };
        let cost = Duration::from_secs_f64(bytes as f64 / limit.max(1) as f64);
        let paid_until = self.paid_until.map_or(now, |paid| paid.max(now)) + cost;
        self.paid_until = Some(paid_until.min(now + BURST + PAUSE_MAX));

        if paid_until <= now + BURST {
            return;
        }
        if self.last_pause.replace(now).is_none_or(|last| now.duration_since(last) >= QUIET_TIME) {
            crate::logging::warn!(
                "writes are slowed down, because the disk of a voter has little room for what \
                 compactions have not removed yet; a larger disk allows faster writes"
            );
        }
    }

    /// Returns the time until which the next entry must wait, if it must.
    pub fn pause_end(&self) -> Option<Instant> {
        self.paid_until?.checked_sub(BURST).filter(|end| *end > Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn writes_beyond_a_burst_wait_for_their_share_of_the_limit_but_never_for_long() {
        let (mut throttle, now) = (Throttle::default(), Instant::now());
        throttle.charge(1 << 30, now);
        assert_eq!(throttle.pause_end(), None);

        throttle.set_limit(Some(1000));
        let mut pause_after = |bytes| {
            throttle.charge(bytes, now);
            throttle.pause_end().map(|end| end - now)
        };
        assert_eq!(pause_after(500), None);
        assert_eq!(pause_after(250), Some(Duration::from_millis(250)));
        assert_eq!(pause_after(1 << 20), Some(PAUSE_MAX));
    }
}
