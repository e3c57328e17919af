//! The loop of one client.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::anyhow;
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, sleep, sleep_until};

use super::report::Answers;
use super::{Client, Plan};

/// The time that requests have for their answers after the end of the load.
const PATIENCE: Duration = Duration::from_secs(30);
/// The pause of a client after a failed request, so that a server that refuses everything is not
/// flooded.
const PAUSE: Duration = Duration::from_millis(10);
/// The time by which timers can be late: they count in milliseconds.
const TIMER_STEP: Duration = Duration::from_millis(2);

/// The times at which requests are due. All clients share it.
#[derive(Clone)]
pub(super) struct Schedule {
    begin: Instant,
    /// The end of the warm-up.
    measured: Instant,
    end: Instant,
    rate: Option<f64>,
    /// The number of requests so far.
    count: Arc<AtomicU64>,
}

/// A request to send now.
struct Turn {
    number: u64,
    now: Instant,
    /// The time from which the latency counts.
    from: Instant,
}

/// The answers to the requests that a client has sent in one second.
pub(super) struct Part {
    pub second: Second,
    pub answers: Answers,
}

/// A second of the load. The warm-up and the measurement can share one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Second {
    number: u64,
    pub is_measured: bool,
}

impl Schedule {
    pub fn new(begin: Instant, plan: &Plan) -> Self {
        let measured = begin + plan.warm_up;
        let (end, count) = (measured + plan.duration, Arc::default());
        Self { begin, measured, end, rate: plan.rate, count }
    }

    /// Waits until the next request is due. Returns `None` at the end of the load.
    async fn next(&self, now: Instant) -> Option<Turn> {
        if now >= self.end {
            return None;
        }
        let number = self.count.fetch_add(1, Ordering::Relaxed);
        let Some(rate) = self.rate else { return Some(Turn { number, now, from: now }) };
        let due = Duration::try_from_secs_f64(number as f64 / rate).ok()?;
        let due = self.begin.checked_add(due).filter(|due| *due < self.end)?;
        if due <= now {
            return Some(Turn { number, now, from: due });
        }
        sleep_until(due).await;
        let now = Instant::now();
        // The server is not to blame for a timer that is late.
        let from = if now - due <= TIMER_STEP { now } else { due };
        Some(Turn { number, now, from })
    }

    /// Returns the number of requests that were due but not sent, because all clients were busy
    /// until the end.
    pub fn unsent(&self) -> u64 {
        let due = (self.end - self.begin).as_secs_f64() * self.rate.unwrap_or_default();
        (due.ceil() as u64).saturating_sub(self.count.load(Ordering::Relaxed))
    }

    fn second(&self, now: Instant) -> Second {
        Second { number: (now - self.begin).as_secs(), is_measured: now >= self.measured }
    }
}

/// Lets a client send requests until the end of the load.
pub(super) async fn drive<C: Client>(mut client: C, schedule: Schedule, parts: Sender<Part>) {
    let late = sleep_until(schedule.end + PATIENCE);
    tokio::pin!(late);
    let mut now = Instant::now();
    let mut part = Part { second: schedule.second(now), answers: Answers::default() };
    while let Some(turn) = schedule.next(now).await {
        let second = schedule.second(turn.now);
        if second != part.second {
            let full = std::mem::replace(&mut part, Part { second, answers: Answers::default() });
            if parts.send(full).await.is_err() {
                return;
            }
        }
        let answer = tokio::select! {
            biased;
            answer = client.request(turn.number) => answer,
            () = &mut late => Err(anyhow!("no answer {} s after the end", PATIENCE.as_secs())),
        };
        now = Instant::now();
        match answer {
            Ok(()) => part.answers.succeeded(now - turn.from),
            Err(error) => {
                part.answers.failed(&error);
                sleep(PAUSE).await;
                now = Instant::now();
            }
        }
    }
    // Nobody needs the results if the receiver is gone.
    let _ = parts.send(part).await;
}
