//! The part of a worker that delivers the events of webhooks.
//!
//! One loop reads `quorate.webhooks` when the state has changed. Each due webhook gets a delivery
//! of its own, so a slow receiver delays no other.

mod delivery;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join};
use futures_util::stream::FuturesUnordered;
use quorate_wire::{Rows, Value};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::statements::{Reading, cell};
use crate::worker::{Cluster, lacks_relation};

const LIST: &str = "SELECT *, COUNT(*) OVER () AS Total FROM quorate.webhooks";
/// The same rows, whatever `sql_select_limit` is. Not the first choice, because an audit log may
/// note the statement, and other modules than the catalog may not know it.
const LIST_UNCUT: &str = "SHOW WEBHOOKS";
/// Time between two looks at the webhooks, for a worker with receivers and for any other.
const POLL: Duration = Duration::from_millis(500);
const POLL_UNUSED: Duration = Duration::from_secs(5);
/// The pause after a costly look, as a multiple of the look's time.
const PAUSE_FACTOR: u32 = 5;
/// The number of changes behind a cursor from which the next look follows a delivery at once.
const FAR_BEHIND: u64 = 1000;

/// The receivers that the operator has listed.
pub trait Receivers: Send + Sync {
    /// Returns the names of the receivers.
    fn names(&self) -> Vec<String>;

    /// Checks that a user's webhooks may send to a receiver.
    ///
    /// # Errors
    /// If the operator has not allowed that.
    fn admit(&self, receiver: &str, user: &str) -> anyhow::Result<()>;

    /// Sends an event within ten seconds. Succeeds only if the receiver has accepted the event.
    fn post<'a>(
        &'a self,
        receiver: &'a str,
        id: &'a str,
        event: &'a str,
    ) -> BoxFuture<'a, anyhow::Result<()>>;
}

/// A row of `quorate.webhooks`.
#[derive(Debug, Clone, Default)]
pub struct Webhook {
    /// The name.
    pub name: String,
    /// The number of waiting events.
    pub pending: u64,
    /// The age of the oldest waiting event.
    pub lag: Duration,
    /// The number of accepted events.
    pub delivered: u64,
    /// The number of accepted events that tell of a gap.
    pub gaps: u64,
    /// The number of failures since the last success.
    pub failures: u64,
    receiver: String,
    /// The account, as `'name'@'host'`.
    owner: String,
    version: u64,
    behind: u64,
    is_due: bool,
    /// The warehouse that a restored cluster must own before the cluster sends.
    warehouse: Option<String>,
}

/// Delivers the events of all webhooks whose receivers this worker has.
pub struct Sender<'a> {
    cluster: &'a dyn Cluster,
    receivers: &'a dyn Receivers,
    worker: &'a str,
}

impl<'a> Sender<'a> {
    /// Creates the sender of the worker with this name.
    pub fn new(cluster: &'a dyn Cluster, receivers: &'a dyn Receivers, worker: &'a str) -> Self {
        Self { cluster, receivers, worker }
    }

    /// Works until the future is dropped. `show` gets all webhooks after each look, and `complain`
    /// gets the name of a webhook whose delivery has failed.
    pub async fn run(&self, show: impl Fn(&[Webhook]), complain: impl Fn(&str, &anyhow::Error)) {
        let ((found, mut due), hurry) = (watch::channel(Vec::<Webhook>::new()), Notify::new());
        let dispatch = async {
            let attempt = async |webhook: Webhook| {
                match self.deliver(&webhook).await {
                    Ok(true) if webhook.behind >= FAR_BEHIND => hurry.notify_one(),
                    Ok(_) => {}
                    Err(error) => complain(&webhook.name, &error),
                }
                webhook.name
            };
            let (mut running, mut busy) = (FuturesUnordered::new(), BTreeSet::<String>::new());
            loop {
                tokio::select! {
                    biased;
                    Some(name) = running.next() => { busy.remove(&name); }
                    _ = due.changed() => {
                        let due = due.borrow_and_update().clone();
                        for webhook in due.into_iter().filter(|it| busy.insert(it.name.clone())) {
                            running.push(attempt(webhook));
                        }
                    }
                }
            }
        };
        join(self.poll(&found, &hurry, show), dispatch).await;
    }

    async fn poll(
        &self,
        due: &watch::Sender<Vec<Webhook>>,
        hurry: &Notify,
        show: impl Fn(&[Webhook]),
    ) {
        let (mut known, mut rows) = (None, Rows::default());
        loop {
            let (position, began) = (self.cluster.position(), Instant::now());
            if position.is_none() || position != known {
                match self.list().await {
                    Ok(found) => (known, rows) = (position, found),
                    Err(error) if lacks_relation(&error) => {
                        (known, rows) = (position, Rows::default());
                    }
                    Err(_) => sleep(POLL).await,
                }
            }
            let mut all: Vec<_> = rows.rows.iter().map(|row| self.parse(&rows, row)).collect();
            show(&all);
            let names = self.receivers.names();
            all.retain(|webhook| webhook.is_due && names.contains(&webhook.receiver));
            due.send_replace(all);
            let shortest = if names.is_empty() { POLL_UNUSED } else { POLL };
            let pause = (began.elapsed() * PAUSE_FACTOR).clamp(shortest, POLL_UNUSED);
            let _ = timeout(pause, hurry.notified()).await;
        }
    }

    async fn list(&self) -> anyhow::Result<Rows> {
        let found = self.cluster.run(LIST, Reading::Local).await?;
        let total = found.rows.first().and_then(|row| cell(&found, row, "Total"));
        if total.is_some_and(|total| total != found.rows.len().to_string()) {
            return self.cluster.run(LIST_UNCUT, Reading::Local).await;
        }
        Ok(found)
    }

    /// The time of the log stands still in an idle cluster, so this machine's clock counts.
    fn parse(&self, rows: &Rows, row: &[Value]) -> Webhook {
        let now_ms = u64::try_from(self.cluster.wall_clock_us() / 1000).unwrap_or(0);
        let text = |column| cell(rows, row, column).unwrap_or_default();
        let number = |column| text(column).parse::<u64>().ok();
        let count = |column| number(column).unwrap_or(0);
        let is_own = text("State") == "SENDING" && text("Worker") == self.worker;
        Webhook {
            name: text("Name"),
            pending: count("Pending"),
            lag: Duration::from_millis(number("SinceMs").map_or(0, |ms| now_ms.saturating_sub(ms))),
            delivered: count("Delivered"),
            gaps: count("Gaps"),
            failures: count("Failures"),
            receiver: text("Receiver"),
            owner: text("Owner"),
            version: count("Version"),
            behind: count("Behind"),
            is_due: number("NextMs").is_some_and(|next_ms| is_own || next_ms <= now_ms),
            warehouse: cell(rows, row, "Warehouse"),
        }
    }
}
