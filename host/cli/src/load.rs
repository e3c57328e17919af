//! Measures servers under load: clients repeat requests for some time, and a report tells how many
//! were answered and how fast. `quorate bench` and the benchmarks of this repository use it.
//!
//! Without a rate, each client sends its next request when the last one is answered (a closed
//! loop). Then a server that stalls gets no requests meanwhile, so only one request of each client
//! is slow. With a rate, requests are due at fixed times. If all clients are busy then, the latency
//! of a request includes the time that it waited for a client. So a stall counts for every request
//! that it delayed. Requests that still wait for a client at the end are counted apart.
//!
//! Clients share their machine with the servers more often than not, so the loop costs little: for
//! each request one reading of the clock and one shared counter. Each client has a histogram of its
//! own, which it hands in once a second.

mod drive;
mod report;
#[cfg(test)]
mod tests;

use std::pin::pin;
use std::time::Duration;

use drive::{Schedule, drive};
use report::Answers;
pub use report::{Bucket, Latency, Progress, Report};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep_until};

/// The time between two calls of `progress`. Clients hand in their results once in this time.
const SECOND: Duration = Duration::from_secs(1);
/// The time that clients have to hand in the results of a second, before they are reported.
const HAND_IN: Duration = Duration::from_millis(100);

/// One client. Its requests follow each other.
pub trait Client: Send + 'static {
    /// Sends a request and returns when it is answered. `n` counts the requests of all clients of
    /// this run, from 0.
    fn request(&mut self, n: u64) -> impl Future<Output = anyhow::Result<()>> + Send;
}

/// The duration and the kind of a load.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// The time before the measurement. Its requests are in no report.
    pub warm_up: Duration,
    /// The duration of the measurement. Must not be zero.
    pub duration: Duration,
    /// Requests per second of all clients together. `None` for a closed loop.
    pub rate: Option<f64>,
}

/// Runs the clients and reports their answers. Calls `warmed_up` when the measurement begins, and
/// `progress` once a second.
///
/// Counts the requests that were sent during the measurement, also if they are answered later. A
/// request without an answer 30 seconds after the end is given up, and counts as failed. Dropping
/// the future stops all clients.
///
/// # Panics
/// If a client panics.
pub async fn run<C: Client>(
    plan: &Plan,
    clients: Vec<C>,
    warmed_up: impl FnOnce(),
    progress: impl Fn(&Progress) + Send + Sync,
) -> Report {
    let begin = Instant::now();
    let count = clients.len();
    let schedule = Schedule::new(begin, plan);
    let (sender, mut parts) = mpsc::channel(count.max(1));
    let mut running = JoinSet::new();
    for client in clients {
        running.spawn(drive(client, schedule.clone(), sender.clone()));
    }
    drop(sender);
    let (mut all, mut recent) = (Answers::default(), Answers::default());
    let mut seconds = interval_at(begin + SECOND + HAND_IN, SECOND);
    seconds.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut warm_up = pin!(sleep_until(begin + plan.warm_up));
    let mut warmed_up = Some(warmed_up);
    loop {
        tokio::select! {
            () = &mut warm_up, if warmed_up.is_some() => {
                warmed_up.take().into_iter().for_each(|call| call());
            }
            part = parts.recv() => match part {
                Some(part) => {
                    if part.second.is_measured {
                        all.add(&part.answers);
                    }
                    recent.add(&part.answers);
                }
                None => break,
            },
            _ = seconds.tick() => {
                progress(&Progress::new(begin.elapsed(), plan, &recent));
                recent = Answers::default();
            }
        }
    }
    while let Some(ended) = running.join_next().await {
        ended.expect("a client panicked");
    }
    Report::new(plan, count, &all, schedule.unsent())
}
