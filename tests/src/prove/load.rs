//! Clients that write at a moderate rate, each through one frontend.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::{Interval, MissedTickBehavior, interval};

use super::answers::Answers;
use crate::endurance::client::Client;
use crate::endurance::history::{History, Verdict};
use crate::endurance::writer::{Writer, look};
use crate::{Cluster, Frontend};

/// Minimum time between the beginnings of two writes of a client. Six clients send up to 300 writes
/// per second, which leaves two cores idle most of the time.
pub const WRITE_INTERVAL: Duration = Duration::from_millis(20);

/// The running clients. Their answers are those of the [`Answers`] that the load dereferences to.
pub struct Load {
    runtime: Runtime,
    answers: Arc<Answers>,
    stop: Arc<AtomicBool>,
    every: Duration,
    /// The gRPC address and the task of each client.
    writers: Vec<(String, JoinHandle<Result<History>>)>,
}

impl Load {
    /// Creates a load without clients. Each client will begin a write after the answer to the
    /// previous one, and at the earliest `every` after its beginning.
    ///
    /// # Errors
    /// If the threads cannot be started.
    pub fn new(every: Duration) -> Result<Self> {
        let mut threads = tokio::runtime::Builder::new_multi_thread();
        let runtime = threads.worker_threads(1).enable_all().build()?;
        let (answers, stop, writers) = (Arc::default(), Arc::default(), Vec::new());
        Ok(Self { runtime, answers, stop, every, writers })
    }

    /// Starts `each` clients for each of the frontends at these positions.
    ///
    /// # Errors
    /// If the threads cannot be started.
    pub fn start(cluster: &Cluster, positions: &[usize], each: usize) -> Result<Self> {
        let mut load = Self::new(WRITE_INTERVAL)?;
        positions.iter().for_each(|at| load.add(*at, &cluster.frontends[*at], each));
        Ok(load)
    }

    /// Adds clients for the frontend at position `at`.
    pub fn add(&mut self, at: usize, frontend: &Frontend, count: usize) {
        for _ in 0..count {
            let (number, address) = (self.answers.add_client(at), frontend.rpc());
            let writer = Writer::new(number, Client::new(vec![address.clone()], 0));
            let (answers, stop) = (Arc::clone(&self.answers), Arc::clone(&self.stop));
            let writing = write(writer, number, answers, stop, self.every);
            self.writers.push((address, self.runtime.spawn(writing)));
        }
    }

    /// Stops the clients and checks all their writes. Every frontend with clients must run.
    ///
    /// # Errors
    /// If a client failed, or its data cannot be read.
    pub fn judge(self) -> Result<Verdict> {
        self.stop.store(true, Ordering::Relaxed);
        let mut verdict = Verdict::default();
        for (number, (address, writer)) in self.writers.into_iter().enumerate() {
            let history = self.runtime.block_on(writer).context("a client panicked")??;
            let looking = look(number, Client::new(vec![address], 0));
            history.judge(&self.runtime.block_on(looking)?, &mut verdict);
        }
        Ok(verdict)
    }
}

impl Deref for Load {
    type Target = Answers;

    fn deref(&self) -> &Answers {
        &self.answers
    }
}

/// Returns a timer that ticks at most once in the time `every`. After a slow write, a client does
/// not catch up on the ticks that it has missed.
pub fn pace(every: Duration) -> Interval {
    let mut pace = interval(every);
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    pace
}

async fn write(
    mut writer: Writer,
    number: usize,
    answers: Arc<Answers>,
    stop: Arc<AtomicBool>,
    every: Duration,
) -> Result<History> {
    let mut is_put = true;
    let mut pace = pace(every);
    while !stop.load(Ordering::Relaxed) {
        pace.tick().await;
        let sent = Instant::now();
        let ended = if is_put { writer.put().await? } else { writer.swap().await? };
        is_put = !is_put;
        if let Some(ended) = ended {
            answers.note(number, ended, sent.elapsed());
        }
    }
    Ok(writer.into_history())
}
