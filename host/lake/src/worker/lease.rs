//! The lease of a running task.

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::ensure;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout_at};

use super::{RETRY_PAUSE, Task, Worker};
use crate::statements::{Reading, is_transient};

/// The number of renewals in the time of one lease.
const RENEWALS: u32 = 3;
const ENDED: &str = "the lease has ended before it could be renewed";

pub struct Lease<'a> {
    worker: &'a Worker,
    renewal: String,
    /// The time before the last statement that has granted or renewed the lease.
    asked: Mutex<(Instant, i64)>,
    is_lost: AtomicBool,
}

impl<'a> Lease<'a> {
    pub fn new(worker: &'a Worker, task: &Task, asked: (Instant, i64)) -> Self {
        let renewal = format!("RENEW TASK {} LEASE {}", task.id, task.lease);
        Self { worker, renewal, asked: Mutex::new(asked), is_lost: AtomicBool::new(false) }
    }

    /// Renews the lease again and again. Returns the reason why it is lost.
    pub async fn keep(&self) -> anyhow::Error {
        loop {
            sleep(self.worker.settings.lease / RENEWALS).await;
            if let Err(error) = self.renew().await {
                return error;
            }
        }
    }

    /// Renews the lease. Waits for a cluster that does not answer until the lease ends.
    ///
    /// # Errors
    /// If the lease is lost, or maintenance is paused or off.
    pub async fn renew(&self) -> anyhow::Result<()> {
        let attempts = async {
            loop {
                self.check()?;
                let asked = self.worker.now();
                match self.worker.parts.cluster.run(&self.renewal, Reading::Latest).await {
                    Err(error) if is_transient(&error) => sleep(RETRY_PAUSE).await,
                    answer => return answer.map(|_| asked),
                }
            }
        };
        let end = self.asked.lock().0 + self.worker.settings.lease;
        let renewed = timeout_at(end, attempts).await.unwrap_or_else(|_| anyhow::bail!(ENDED));
        let asked = renewed.inspect_err(|_| self.is_lost.store(true, Ordering::Relaxed))?;
        let mut known = self.asked.lock();
        *known = asked.max(*known);
        Ok(())
    }

    /// Checks by the clocks of this machine that the lease still holds. A worker that was frozen
    /// notices it here, and the lease then stays lost.
    pub fn check(&self) -> anyhow::Result<()> {
        let (asked, now, length) =
            (*self.asked.lock(), self.worker.now(), self.worker.settings.lease);
        let passed_us = u128::try_from(now.1.saturating_sub(asked.1)).unwrap_or(0);
        if now.0 - asked.0 >= length || passed_us >= length.as_micros() {
            self.is_lost.store(true, Ordering::Relaxed);
        }
        ensure!(!self.is_lost(), ENDED);
        Ok(())
    }

    pub fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }
}
