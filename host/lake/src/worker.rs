//! The worker: claims tasks of maintenance from the catalog, and runs them.
//!
//! One loop reads `quorate.maintenance_counts`, which writes nothing, and which other modules never
//! see as a statement. Each kind of task has a loop of its own that claims when the counts show
//! work. So a long compaction or clean-up delays no expiry.
//!
//! The worker starts no task and no thread, and reaches the world only through [`Cluster`],
//! [`Store`], [`Engines`] and the timers of tokio. So it also runs in the simulation.

mod compaction;
mod expiry;
mod guard;
mod lease;
mod offer;
mod sweep;
mod task;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::{BoxFuture, join, join_all};
use parking_lot::Mutex;
use quorate_sql::quote_string;
use quorate_wire::{Failure, errors};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::statements::{Reading, Statements, cell, is_error, is_transient, refusal};
use crate::{Place, Store};
pub use compaction::access::TableAccess;
use compaction::{Details, Merge};
pub use guard::MEMORY_BYTES_MIN;
use lease::Lease;
pub use offer::Offer;
pub use task::{Count, Ending, Kind, Outcome, Task};

/// The usual length of a lease. A task whose worker has died waits this long.
pub const LEASE: Duration = Duration::from_secs(30);
/// Shortest and longest time between two reads of the counts. It doubles while the state does not
/// change, and while reads fail.
const POLL_MIN: Duration = Duration::from_millis(500);
const POLL_MAX: Duration = Duration::from_secs(16);
/// Longest time between two reads while a task runs or waits, perhaps for a time.
const POLL_BUSY_MAX: Duration = Duration::from_secs(4);
/// Shortest time between two reads while no catalog has ever had a task.
const POLL_UNUSED_MIN: Duration = Duration::from_secs(4);
/// Time before a statement is repeated that the cluster has not answered.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Maximum number of attempts to report the end of a task.
const FINISHES_MAX: usize = 10;
const COUNTS: &str = "SELECT *, (SELECT COUNT(*) FROM quorate.maintenance_counts) AS Total \
                      FROM quorate.maintenance_counts";

/// The cluster for which a worker works.
pub trait Cluster: Statements {
    /// Returns a number that changes with the state, without a call to a frontend. With `None`, the
    /// worker asks twice a second.
    fn position(&self) -> Option<u64>;

    /// Fails if the active catalog is too old to tell a worker all that it must check.
    fn check_catalog(&self) -> BoxFuture<'_, anyhow::Result<()>>;

    /// Reads the marker of a warehouse. Returns the reason if another cluster or generation owns
    /// it, and `None` if this one does.
    fn other_owner<'a>(&'a self, at: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<String>>>;

    /// Returns the time that the store of a warehouse gives to a file that is written now, in
    /// microseconds since 1970.
    fn store_time_us<'a>(&'a self, warehouse: &'a Place) -> BoxFuture<'a, anyhow::Result<i64>>;

    /// Returns the time of this machine, in microseconds since 1970.
    fn wall_clock_us(&self) -> i64;
}

/// The engines that compact small files.
pub trait Engines: Send + Sync {
    /// Returns whether there is an engine for a catalog.
    fn serves(&self, catalog: &str) -> bool;

    /// Returns whether the engine of a catalog may take the name that it gets for another catalog.
    fn confuses(&self, catalog: &str, other: &str) -> bool {
        catalog.eq_ignore_ascii_case(other)
    }

    /// Returns the folders that a compaction may use besides those that its table has for itself.
    /// The users of the table can get all rows in them.
    fn open_folders(&self, _task: &Task) -> Vec<Place> {
        Vec::new()
    }

    /// Compacts the files of the task's table. An engine without keys and login reaches the table
    /// through `table`. Dropping the future cancels the compaction.
    fn merge<'a>(
        &'a self,
        task: &'a Task,
        table: TableAccess<'a>,
    ) -> BoxFuture<'a, anyhow::Result<Outcome>>;

    /// Returns the catalogs that may be [served](Self::serves), or `None` to tell the cluster
    /// nothing. An ordered compaction fails early if all known workers lack an engine for its
    /// catalog.
    fn offer(&self) -> Option<Offer> {
        None
    }
}

/// No engines.
impl Engines for () {
    fn serves(&self, _catalog: &str) -> bool {
        false
    }

    fn merge<'a>(
        &'a self,
        _: &'a Task,
        _: TableAccess<'a>,
    ) -> BoxFuture<'a, anyhow::Result<Outcome>> {
        Box::pin(async { anyhow::bail!("this worker has no engine") })
    }
}

/// The settings of a worker.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The name in `quorate.maintenance`.
    pub name: String,
    /// The kinds of tasks to claim. Without any, the worker only reports the counts.
    pub kinds: Vec<Kind>,
    /// The length of a lease: usually [`LEASE`].
    pub lease: Duration,
    /// The memory of a clean-up in bytes, at least [`MEMORY_BYTES_MIN`]. The check of a compaction
    /// gets half as much. With `None`, each has 2 GiB for reading files.
    pub memory_bytes: Option<u64>,
}

/// Something that a worker reports.
#[derive(Debug)]
pub enum Event<'a> {
    /// The counts were read. There are none if the active module has no maintenance.
    Counts(&'a [Count]),
    /// A task has ended.
    Ended(&'a Task, &'a Outcome),
    /// The cluster does not answer, for this reason. Reported once until it has answered again.
    Away(&'a str),
    /// The cluster refuses a statement. Reported once until the reason changes.
    Refused(&'a str),
}

/// The parts of a worker.
pub struct Parts {
    /// The cluster.
    pub cluster: Arc<dyn Cluster>,
    /// The files of all warehouses.
    pub store: Arc<dyn Store>,
    /// The engines.
    pub engines: Arc<dyn Engines>,
    /// Receives the events.
    pub tell: Box<dyn Fn(Event<'_>) + Send + Sync>,
}

/// A worker.
pub struct Worker {
    parts: Parts,
    settings: Settings,
    /// The numbers of the running tasks and of their leases.
    held: Mutex<BTreeSet<(u64, u64)>>,
}

impl Worker {
    /// Creates a worker.
    pub fn new(parts: Parts, settings: Settings) -> Self {
        Self { parts, settings, held: Mutex::default() }
    }

    /// Works until the future is dropped.
    pub async fn run(&self) {
        let (counts, seen) = watch::channel(Vec::new());
        let lanes = self.settings.kinds.iter().map(|kind| self.lane(*kind, seen.clone()));
        join(self.poll(counts), join_all(lanes.collect::<Vec<_>>())).await;
    }

    /// Gives back the tasks of a [`run`](Self::run) that was dropped, so that other workers need
    /// not wait for the end of their leases.
    pub async fn release(&self) {
        let held = std::mem::take(&mut *self.held.lock());
        let outcome = Outcome::of(Ending::Yielded, "the worker has stopped");
        for numbers in held {
            // After a failure the lease ends by itself.
            let _ = self.parts.cluster.run(&outcome.statement(numbers), Reading::Latest).await;
        }
    }

    async fn poll(&self, counts: watch::Sender<Vec<Count>>) {
        let (cluster, mut pause, mut told) = (&*self.parts.cluster, POLL_MIN, None);
        let mut offered = None;
        loop {
            let position = cluster.position();
            let found = self.counts().await;
            let wakes = found.is_ok();
            if let Ok(found) = &found {
                offer::send(self, found, &mut offered).await;
            }
            let found = match found {
                Ok(found) => Some(found),
                Err(error) if lacks_relation(&error) => Some(Vec::new()),
                Err(error) => {
                    self.complain(&error, &mut told);
                    None
                }
            };
            let is_busy = found.as_ref().is_none_or(|found| found.iter().any(Count::has_work));
            // A worker with an engine stays alert for the first order.
            let is_unused = offered.is_none() && found.as_ref().is_some_and(Vec::is_empty);
            if let Some(found) = found {
                told = None;
                (self.parts.tell)(Event::Counts(&found));
                counts.send_replace(found);
            }
            pause = (pause * 2).min(if is_busy { POLL_BUSY_MAX } else { POLL_MAX });
            let until = Instant::now() + pause;
            if is_unused {
                sleep(POLL_UNUSED_MIN).await;
            }
            while Instant::now() < until {
                sleep(POLL_MIN).await;
                if wakes && cluster.position().is_none_or(|now| Some(now) != position) {
                    pause = POLL_MIN;
                    break;
                }
            }
        }
    }

    async fn counts(&self) -> anyhow::Result<Vec<Count>> {
        let found = self.parts.cluster.run(COUNTS, Reading::Local).await?;
        let total = found.rows.first().and_then(|row| cell(&found, row, "Total"));
        if total.is_some_and(|total| total != found.rows.len().to_string()) {
            let advice = "the counts of tasks are cut; SET GLOBAL sql_select_limit = DEFAULT";
            return Err(refusal(&Failure::of(errors::TOO_MANY_ROWS, advice)));
        }
        let now_us = self.parts.cluster.wall_clock_us();
        Ok(found.rows.iter().filter_map(|row| Count::parse(&found, row, now_us)).collect())
    }

    /// Reports an error unless it is like the one that was `told` before.
    fn complain(&self, error: &anyhow::Error, told: &mut Option<String>) {
        let (text, is_away) = (format!("{error:#}"), is_transient(error));
        let like = if is_away { String::new() } else { text.clone() };
        if told.replace(like.clone()) != Some(like) {
            (self.parts.tell)(if is_away { Event::Away(&text) } else { Event::Refused(&text) });
        }
    }

    /// Runs the tasks of one kind, one after the other.
    async fn lane(&self, kind: Kind, mut counts: watch::Receiver<Vec<Count>>) {
        let mut told = None;
        while counts.changed().await.is_ok() {
            loop {
                let Some(claim) = self.claim(kind, &counts.borrow_and_update()) else { break };

                // The catalog runs an expiry itself, by its own checks.
                if kind != Kind::Expire
                    && let Err(error) = self.parts.cluster.check_catalog().await
                {
                    self.complain(&error, &mut told);
                    break;
                }

                let asked = self.now();
                let found = self.parts.cluster.run(&claim, Reading::Local).await;
                let task = found.and_then(|found| {
                    let Some(row) = found.rows.first() else { return Ok(None) };
                    let is_scheduled = cell(&found, row, "Ordered").is_some_and(|it| it == "0");
                    let details = Details { location: cell(&found, row, "Location"), is_scheduled };
                    Ok(Some((Task::parse(&found, row, kind)?, details)))
                });
                match task {
                    Ok(Some((task, details))) => {
                        told = None;
                        if self.work(&task, &details, asked).await != Ending::Done {
                            sleep(RETRY_PAUSE).await;
                        }
                    }
                    Ok(None) => break,
                    Err(error) => {
                        // Another worker may have been faster.
                        if !is_error(&error, errors::CONFLICT) {
                            self.complain(&error, &mut told);
                        }
                        break;
                    }
                }
            }
        }
    }

    /// Returns the statement that claims a task, unless the counts show that there is none.
    fn claim(&self, kind: Kind, counts: &[Count]) -> Option<String> {
        let can = |count: &&Count| kind != Kind::Merge || self.parts.engines.serves(&count.catalog);
        let (own, others): (Vec<_>, Vec<_>) =
            counts.iter().filter(|count| count.kind == kind).partition(can);
        if !own.into_iter().any(Count::has_work) {
            return None;
        }
        let skip: Vec<_> = others.iter().map(|count| count.catalog.as_str()).collect();
        Some(format!(
            "CLAIM TASK PROPERTIES ('worker' = {}, 'kinds' = '{}', 'lease' = '{}ms', 'skip' = {})",
            quote_string(&self.settings.name),
            kind.name(),
            self.settings.lease.as_millis(),
            quote_string(&serde_json::json!(skip).to_string()),
        ))
    }

    /// Runs a task as long as its lease holds, and reports its end.
    async fn work(&self, task: &Task, details: &Details, asked: (Instant, i64)) -> Ending {
        let numbers = (task.id, task.lease);
        self.held.lock().insert(numbers);
        let lease = Lease::new(self, task, asked);
        let ended = tokio::select! {
            biased;
            ended = self.perform(task, details, &lease) => ended,
            error = lease.keep() => Err(error),
        };
        let outcome = ended.unwrap_or_else(|error| {
            let ending = if is_error(&error, errors::OTHER_OWNER) {
                Ending::Skipped
            } else if lease.is_lost() || is_error(&error, errors::CONFLICT) {
                Ending::Yielded
            } else {
                Ending::Failed
            };
            Outcome::of(ending, format!("{error:#}"))
        });
        // The module itself ends an expiry that has succeeded.
        if (task.kind, outcome.ending) != (Kind::Expire, Ending::Done) {
            for _ in 0..FINISHES_MAX {
                match self.parts.cluster.run(&outcome.statement(numbers), Reading::Latest).await {
                    Err(error) if is_transient(&error) => sleep(RETRY_PAUSE).await,
                    _ => break,
                }
            }
        }
        self.held.lock().remove(&numbers);
        (self.parts.tell)(Event::Ended(task, &outcome));
        outcome.ending
    }

    async fn perform(
        &self,
        task: &Task,
        details: &Details,
        lease: &Lease<'_>,
    ) -> anyhow::Result<Outcome> {
        let Parts { cluster, engines, .. } = &self.parts;
        let warehouse = Place::parse(&task.warehouse).context("the location of the catalog")?;
        if let Some(reason) = cluster.other_owner(&warehouse).await? {
            return Ok(Outcome::of(Ending::Skipped, reason));
        }
        match task.kind {
            Kind::Expire => match expiry::run(self, task, warehouse).await {
                Err(error) if is_transient(&error) => {
                    Ok(Outcome::of(Ending::Yielded, format!("{error:#}")))
                }
                ran => ran,
            },
            Kind::Clean => sweep::run(self, task, lease, warehouse).await,
            Kind::Merge if engines.serves(&task.catalog) => {
                Merge { worker: self, task, warehouse, details }.run(lease).await
            }
            Kind::Merge => Ok(Outcome::of(Ending::Yielded, "this worker has no engine for it")),
        }
    }

    /// Returns the time by both clocks. The first one stands still while a machine is suspended.
    fn now(&self) -> (Instant, i64) {
        (Instant::now(), self.parts.cluster.wall_clock_us())
    }
}

/// Returns whether an error of a query tells that the module lacks the relation.
pub(crate) fn lacks_relation(error: &anyhow::Error) -> bool {
    use errors::{NO_SUCH_TABLE, UNKNOWN_DATABASE, UNKNOWN_SYSTEM_TABLE, UNKNOWN_TABLE};
    let codes = [NO_SUCH_TABLE, UNKNOWN_DATABASE, UNKNOWN_SYSTEM_TABLE, UNKNOWN_TABLE];
    codes.into_iter().any(|code| is_error(error, code))
}
