//! Runs the real worker of `quorate_lake` on the simulated cluster and warehouse. Until the clients
//! stop, it is killed and frozen, its answers are lost, and its statements run twice.

use std::ops::RangeInclusive;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use quorate::documents::{DocumentStore, StoreError};
use quorate::wasm::Request;
use quorate_lake::statements::{Reading, Statements, refusal};
use quorate_lake::worker::{
    Cluster, Ending, Engines, Event, Kind, Outcome, Parts, Settings, TableAccess, Task, Worker,
};
use quorate_lake::{Entry, Listed, Place, Store};
use quorate_wire::{Body, Rows, Value};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::mutation::Mutation;
use super::queries::Query;
use super::snapshots::location;
use super::warehouse::Warehouse;
use super::writer::{self, Writer};

/// The length of a lease.
const LEASE: Duration = Duration::from_millis(1_500);
/// Time between two faults of a worker, in milliseconds.
const UNDISTURBED_MS: RangeInclusive<u64> = 500..=15_000;
/// Time for which a worker is frozen, in milliseconds. It is longer than its lease.
const FROZEN_MS: RangeInclusive<u64> = 1_600..=4_000;
/// Time between two looks at whether the faults have ended, in milliseconds.
const LOOK_MS: u64 = 50;
/// Probabilities in millionths: that a worker freezes at a deletion, and of each fault of a
/// statement.
const FREEZING_RATE: u64 = 100_000;
const STATEMENT_FAULT_RATE: u64 = 40_000;
/// The probability of each fault of a `READ TASK`. One clean sends dozens of these statements.
const READ_FAULT_RATE: u64 = STATEMENT_FAULT_RATE / 10;
/// Number of attempts at a call of the warehouse, and the time limit of each.
const ATTEMPTS: usize = 4;
const ATTEMPT: Duration = Duration::from_millis(150);

/// The machine of one worker: its connections to cluster, warehouse and engine.
struct Station {
    client: Writer,
    name: String,
    /// Tells the supervisor to freeze the worker.
    freeze: Notify,
}

impl Writer {
    /// Runs one worker after the other. Never returns: an idle worker must write nothing.
    pub(super) async fn run_workers(self, number: u64) {
        let (context, name) = (&self.context, format!("worker {number}"));
        while !self.is_stopped() {
            let station = Station::new(&self, &name);
            let worker = station.worker();
            let mut run = pin!(worker.run());
            loop {
                let undisturbed_ms = context.dice.within(&UNDISTURBED_MS);
                let freezes = tokio::select! {
                    biased;
                    () = &mut run => false,
                    () = station.freeze.notified() => true,
                    () = self.rest(undisturbed_ms) => context.dice.chance(400_000),
                };
                if !freezes || self.is_stopped() {
                    break;
                }
                context.count("workers: frozen past a lease");
                context.say(&format!("{name} freezes"));
                self.rest(context.dice.within(&FROZEN_MS)).await;
                context.say(&format!("{name} goes on"));
            }
            context.say(&format!("{name} is killed"));
            if !self.is_stopped() {
                context.count("workers: killed");
            }
        }
        Station::new(&self, &name).worker().run().await;
    }

    /// Waits for a time, but only until `stop` is set.
    pub(super) async fn rest(&self, ms: u64) {
        let end_ms = self.context.now_ms() + ms;
        while self.context.now_ms() < end_ms && !self.is_stopped() {
            sleep(Duration::from_millis(LOOK_MS)).await;
        }
    }
}

impl Station {
    fn new(client: &Writer, name: &str) -> Arc<Self> {
        Arc::new(Self { client: client.clone(), name: name.to_owned(), freeze: Notify::new() })
    }

    fn worker(self: &Arc<Self>) -> Worker {
        let station = Arc::clone(self);
        let parts = Parts {
            cluster: Arc::clone(self) as Arc<dyn Cluster>,
            store: Arc::clone(self) as Arc<dyn Store>,
            engines: Arc::clone(self) as Arc<dyn Engines>,
            tell: Box::new(move |event| station.hear(event)),
        };
        let (name, kinds) = (self.name.clone(), Kind::ALL.to_vec());
        Worker::new(parts, Settings { name, kinds, lease: LEASE, memory_bytes: None })
    }

    fn hear(&self, event: Event<'_>) {
        let context = &self.client.context;
        if matches!(event, Event::Counts(_)) {
            context.worker_read_ms.store(context.now_ms(), Ordering::Relaxed);
        } else {
            context.say(&format!("{}: {event:?}", self.name));
        }
        if let Event::Ended(task, outcome) = event {
            context.count(match (outcome.ending, task.kind) {
                (Ending::Done, Kind::Expire) => "workers: expiries",
                (Ending::Done, Kind::Clean) => "workers: clean-ups",
                (Ending::Done, Kind::Merge) => "workers: merges",
                _ => "workers: tasks that yielded or failed",
            });
        }
    }

    /// Returns whether a fault with this probability happens, and counts it.
    fn suffers(&self, rate: u64, event: &'static str) -> bool {
        let happens = !self.client.is_stopped() && self.client.context.dice.chance(rate);
        if happens {
            self.client.context.count(event);
        }
        happens
    }

    /// Runs a statement through a random frontend.
    async fn ask(&self, sql: &str, reading: Reading) -> anyhow::Result<Rows> {
        let query = Query::of_statement(sql);
        let request = match query {
            Some(query) => Request::Bytes(query.request().to_vec()),
            None => Request::Text(sql.to_owned()),
        };
        let (context, began_ms) = (&self.client.context, self.client.context.now_ms());
        let answer = self.client.ask(request, reading == Reading::Latest).await;
        if Duration::from_millis(context.now_ms() - began_ms) > LEASE / 3 {
            context.say(&format!("{} has waited since {began_ms} ms for {sql:.40}", self.name));
        }
        let result = answer.context("no frontend answers")?;
        let body = result.map_err(|failure| refusal(&failure))?.body;
        let mut found = match (body, query) {
            (Body::Bytes(packed), Some(query)) => query.result(&packed),
            (Body::Rows(rows), _) => rows,
            _ => Rows::default(),
        };
        let has_tables = query == Some(Query::Inventory) || sql.starts_with("READ TASK");
        if has_tables && self.client.context.has(Mutation::ForgottenDrop) {
            found.rows.iter_mut().for_each(|row| purge_if_dropped(row));
        }
        if sql.starts_with("READ TASK") && self.client.context.has(Mutation::ForgottenBranch) {
            for row in found.rows.iter_mut().filter(|row| row[2] == Value::from("BRANCH")) {
                (row[2], row[3]) = ("BRANCH-END".into(), "0".into());
            }
        }
        Ok(found)
    }

    /// Repeats a call of the warehouse, as the client of a real store does.
    async fn repeat<T: Send>(
        &self,
        call: impl Fn(Warehouse) -> BoxFuture<'static, Result<T, StoreError>> + Send,
    ) -> anyhow::Result<T> {
        for _ in 0..ATTEMPTS {
            let attempt = call(Warehouse(Arc::clone(&self.client.context)));
            if let Ok(Ok(answer)) = timeout(ATTEMPT, attempt).await {
                return Ok(answer);
            }
        }
        Err(anyhow!("simulated: the warehouse does not answer"))
    }
}

/// Injects [`Mutation::ForgottenDrop`] into a row of the inventory.
fn purge_if_dropped(row: &mut [Value]) {
    if row[3] == Value::from("DROPPED") {
        row[3] = "PURGED".into();
        if row[0] == Value::from("FOLDER") {
            row[0] = "CLEANED".into();
        }
    }
}

impl Statements for Station {
    fn run<'a>(&'a self, sql: &'a str, reading: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        let run = async move {
            let rate =
                if sql.starts_with("READ TASK") { READ_FAULT_RATE } else { STATEMENT_FAULT_RATE };
            if self.suffers(rate, "workers: statements run twice") {
                drop(self.ask(sql, reading).await);
            }
            let answer = self.ask(sql, reading).await;
            let is_lost = self.suffers(rate, "workers: answers lost");
            ensure!(!is_lost, "simulated: the answer is lost");
            answer
        };
        run.boxed()
    }
}

impl Cluster for Station {
    fn position(&self) -> Option<u64> {
        None
    }

    fn check_catalog(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        ready(Ok(())).boxed()
    }

    fn other_owner<'a>(&'a self, _: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<String>>> {
        ready(Ok(None)).boxed()
    }

    fn store_time_us<'a>(&'a self, _: &'a Place) -> BoxFuture<'a, anyhow::Result<i64>> {
        ready(Ok(self.wall_clock_us())).boxed()
    }

    fn wall_clock_us(&self) -> i64 {
        (self.client.context.wall_ms() * 1000).cast_signed()
    }
}

impl Store for Station {
    fn read<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> {
        let file = location(file.as_str());
        self.repeat(move |warehouse| warehouse.get(&file)).boxed()
    }

    fn list<'a>(&'a self, folder: &'a Place) -> BoxStream<'a, anyhow::Result<Entry>> {
        let is_ageless = self.client.context.has(Mutation::IgnoredAge);
        let entry = move |file: Listed| {
            let created_us = if is_ageless { i64::MIN } else { file.created_us };
            Ok(Entry::File(Listed { created_us, ..file }))
        };
        stream::iter(self.client.list_files(folder.as_str())).map(entry).boxed()
    }

    fn delete<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<()>> {
        let delete = async move {
            if self.suffers(FREEZING_RATE, "workers: frozen between a look and a deletion") {
                // The worker has checked its lease already, and is not polled while it is frozen.
                self.freeze.notify_one();
                sleep(Duration::from_millis(1)).await;
                self.client.delete_file(&format!("{}, after a freeze,", self.name), file.as_str());
                return Ok(());
            }
            let call = |warehouse: Warehouse| {
                let (client, name, file) = (self.client.clone(), self.name.clone(), file.clone());
                warehouse.call(move |_| {
                    client.context.count("workers: files deleted");
                    client.delete_file(&name, file.as_str());
                    ready(Ok(())).boxed()
                })
            };
            self.repeat(call).await
        };
        delete.boxed()
    }

    fn resolve<'a>(&'a self, place: &'a Place) -> BoxFuture<'a, anyhow::Result<Place>> {
        ready(Ok(place.clone())).boxed()
    }
}

impl Engines for Station {
    fn serves(&self, _catalog: &str) -> bool {
        true
    }

    fn merge<'a>(
        &'a self,
        task: &'a Task,
        _: TableAccess<'a>,
    ) -> BoxFuture<'a, anyhow::Result<Outcome>> {
        let merge = async move {
            let names = [task.table.clone().context("a merge names no table")?];
            let outcome = match self.client.has_branches {
                true => self.client.compact(None, &names[0]).await,
                false => self.client.commit(&names, "replace").await,
            };
            Ok(match outcome {
                writer::Outcome::Done => Outcome::of(Ending::Done, ""),
                other => Outcome::of(Ending::Yielded, format!("its commit: {other:?}")),
            })
        };
        merge.boxed()
    }
}
