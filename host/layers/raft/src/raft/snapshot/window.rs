//! Keeps a snapshot from filling the queue of a slow link.
//!
//! TCP sends until a router drops packets. Heartbeats to all followers would then wait in that
//! router for seconds, and the leader would be deposed by its own snapshot. So the receiver
//! confirms each chunk, and the bytes under way shrink when the confirmations get later.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// The time that chunks may spend in queues.
const QUEUE_TIME: Duration = Duration::from_millis(60);
const CHUNK_BYTES_MIN: usize = 16 << 10;
const BYTES_MIN: usize = 2 * CHUNK_BYTES_MIN;
const BYTES_MAX: usize = 4 << 20;
/// The chunks of a full window.
const CHUNKS: usize = 8;

pub(super) struct Window {
    bytes_max: usize,
    under_way: VecDeque<Chunk>,
    /// The time until a confirmation if this transfer fills no queue.
    round_trip: Duration,
}

struct Chunk {
    bytes: usize,
    sent: Instant,
    /// The bytes that were under way with it.
    load: usize,
}

impl Window {
    pub fn new() -> Self {
        Self { bytes_max: BYTES_MIN, under_way: VecDeque::new(), round_trip: Duration::MAX }
    }

    /// Returns how many of the `wanted` bytes may be sent now, and counts them as under way.
    pub fn take(&mut self, wanted: usize) -> Option<usize> {
        let bytes = wanted.min(CHUNK_BYTES_MIN.max(self.bytes_max / CHUNKS));
        let load = bytes + self.under_way.iter().map(|chunk| chunk.bytes).sum::<usize>();
        (load <= self.bytes_max).then(|| {
            self.under_way.push_back(Chunk { bytes, sent: Instant::now(), load });
            bytes
        })
    }

    pub fn confirm(&mut self) {
        let Some(Chunk { bytes, sent, load }) = self.under_way.pop_front() else { return };
        let took = sent.elapsed();
        // If so few bytes are late, other traffic is the cause.
        self.round_trip = if load <= BYTES_MIN { took } else { took.min(self.round_trip) };
        if took > self.round_trip + QUEUE_TIME {
            self.bytes_max = self.bytes_max.saturating_sub(bytes / 2).max(BYTES_MIN);
        } else if 2 * load > self.bytes_max {
            self.bytes_max = (self.bytes_max + bytes / 2).min(BYTES_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_transfer_uses_a_link_and_keeps_its_queue_short() {
        for (bytes_per_second, round_trip_ms) in
            [(250e3, 1), (1.25e6, 1), (1.25e6, 200), (12.5e6, 100)]
        {
            let began = Instant::now();
            let mut window = Window::new();
            let mut free_at = began;
            let mut confirmations = VecDeque::new();
            let mut sent = 0;
            while began.elapsed() < Duration::from_secs(30) {
                while let Some(bytes) = window.take(usize::MAX) {
                    let takes = Duration::from_secs_f64(bytes as f64 / bytes_per_second);
                    free_at = free_at.max(Instant::now()) + takes;
                    confirmations.push_back(free_at + Duration::from_millis(round_trip_ms));
                    sent += bytes;
                }
                let queued = free_at.duration_since(Instant::now());
                assert!(queued < Duration::from_millis(400), "{queued:?} at {bytes_per_second}");
                tokio::time::sleep_until(confirmations.pop_front().expect("a chunk is under way"))
                    .await;
                window.confirm();
            }
            assert!(sent as f64 > 24.0 * bytes_per_second, "{sent} at {bytes_per_second}");
        }
    }
}
