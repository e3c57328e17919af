//! Runs the queries that clients watch, and runs them again when their results may have changed.
//!
//! A *run* is one call of a query, with its result and with all that the call has read. The
//! [`cache`] has the runs that are still current. Each commit tells which keys it has written, and
//! [`readers`] finds the runs that have read one of them. These runs are *outdated*, which wakes
//! their streams. A stream then asks its [`subscriber`] for results: from the cache, from a run
//! that another stream has begun, or from a new run. So nothing runs for a client that does not
//! read, and equal queries run once.
//!
//! All results of a stream come from one view of the state, which a [`round`] holds. New runs wait
//! for [`turns`] at a few threads of low priority. `docs/internals/live-queries.md` has the
//! reasons.

mod cache;
mod intervals;
mod patches;
mod readers;
mod round;
mod run;
mod subscriber;
mod turns;

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_base::prometheus::MetricsText;
use quorate_wire::{Failure, errors};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use self::cache::RunCache;
use self::subscriber::Subscriber;
use self::turns::Turns;
use super::evaluator::Evaluator;
use crate::cluster::Cluster;
use crate::incoming::PerUser;
use crate::query::Memory;
use crate::session::Subscription;

/// Maximum memory of all live queries, with their results and read sets. One user can have three
/// quarters.
const MEMORY_BYTES_MAX: usize = 256 << 20;
/// The interval at which a module's task drops the runs that no stream has.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The live queries of this frontend.
pub(crate) struct LiveQueries {
    cluster: Cluster,
    memory: Arc<Memory>,
    stop: CancellationToken,
    modules: Mutex<BTreeMap<String, ModuleEntry>>,
    /// The part of `memory` that each user with a stream has.
    user_memory: PerUser<Memory>,
}

#[derive(Default)]
struct ModuleEntry {
    watched: Weak<WatchedModule>,
    counters: Arc<Counters>,
}

/// The metrics of a module, which outlive its streams.
#[derive(Default)]
struct Counters {
    runs: AtomicU64,
    streams: AtomicUsize,
}

/// All that the streams of one module share. It ends with its last stream.
struct WatchedModule {
    name: String,
    cluster: Cluster,
    cache: Mutex<RunCache>,
    turns: Turns,
    evaluator: Evaluator,
    /// The account of all live queries of this frontend.
    memory: Arc<Memory>,
    counters: Arc<Counters>,
    /// Wakes all streams, so that they check their logins and [`failure`](Self::failure).
    alarm: watch::Sender<()>,
    /// The reason why this frontend can keep no result current.
    failure: OnceLock<Failure>,
}

impl WatchedModule {
    /// Returns whether results could soon be refused for lack of memory.
    fn lacks_memory(&self) -> bool {
        self.memory.used() > MEMORY_BYTES_MAX.min(self.cluster.config().get().client_mem_limit) / 2
    }
}

impl LiveQueries {
    pub fn of(cluster: &Cluster, clients: &Arc<Memory>, stop: CancellationToken) -> Self {
        let limit =
            "memory for live queries; watch fewer or smaller results, or use another frontend";
        Self {
            cluster: cluster.clone(),
            memory: clients.part(limit, MEMORY_BYTES_MAX, 0),
            stop,
            modules: Mutex::default(),
            user_memory: PerUser::default(),
        }
    }

    /// Begins a stream of a user. `place` is dropped when the stream ends.
    pub fn subscribe(
        &self,
        module: &str,
        user: u64,
        place: impl Send + Sync + 'static,
    ) -> Result<Box<dyn Subscription>, Failure> {
        self.cluster.machine().usable()?;
        let module = self.watched(module)?;
        let limit = "memory for the live queries of one user; watch fewer or smaller results";
        let own_part = || self.memory.part(limit, MEMORY_BYTES_MAX / 4 * 3, 0);
        let memory = self.user_memory.get(user, own_part);
        Ok(Box::new(Subscriber::new(module, user, memory, Box::new(place))))
    }

    /// Returns the shared parts of a module's streams. The first stream starts them.
    fn watched(&self, name: &str) -> Result<Arc<WatchedModule>, Failure> {
        let mut modules = self.modules.lock();
        let entry = modules.entry(name.to_owned()).or_default();
        if let Some(watched) = entry.watched.upgrade().filter(|it| it.failure.get().is_none()) {
            return Ok(watched);
        }

        let evaluator = Evaluator::of_low_priority(turns::THREADS).map_err(|error| {
            Failure::of(errors::BUSY, format!("no thread for live queries: {error}; try again"))
        })?;
        let alarm = watch::Sender::new(());
        let watched = Arc::new(WatchedModule {
            name: name.to_owned(),
            cluster: self.cluster.clone(),
            cache: Mutex::new(RunCache::new(self.cluster.machine(), name, alarm.clone())),
            turns: Turns::default(),
            evaluator,
            memory: Arc::clone(&self.memory),
            counters: Arc::clone(&entry.counters),
            alarm,
            failure: OnceLock::new(),
        });
        entry.watched = Arc::downgrade(&watched);
        tokio::spawn(follow_commits(
            entry.watched.clone(),
            self.cluster.clone(),
            self.stop.clone(),
        ));
        Ok(watched)
    }

    /// Returns the metrics as text.
    pub fn metrics(&self) -> String {
        let (modules, mut text) = (self.modules.lock(), MetricsText::default());

        let name = "quorate_live_query_streams";
        text.metric(name, "gauge", "Open streams of live queries.");
        for (module, ModuleEntry { counters, .. }) in &*modules {
            text.value(name, &[("module", module)], counters.streams.load(Ordering::Relaxed));
        }

        let name = "quorate_live_query_runs_total";
        text.metric(name, "counter", "Runs of live queries. Subscribers can share a run.");
        for (module, ModuleEntry { counters, .. }) in &*modules {
            text.value(name, &[("module", module)], counters.runs.load(Ordering::Relaxed));
        }
        text.finish()
    }
}

/// Outdates the runs of a module after each commit, until the module has no stream.
async fn follow_commits(watched: Weak<WatchedModule>, cluster: Cluster, stop: CancellationToken) {
    let mut applied = cluster.machine().subscribe();
    let mut checks = interval(CHECK_INTERVAL);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut ended = pin!(cluster.outage().end_of_streams(&stop));
    let failure = loop {
        let is_check = tokio::select! {
            Ok(()) = applied.changed() => false,
            _ = checks.tick() => true,
            failure = &mut ended => break failure,
        };
        let Some(module) = watched.upgrade() else { return };
        module.cache.lock().catch_up();

        if is_check {
            module.cache.lock().drop_unused();
        }
    };
    if let Some(module) = watched.upgrade() {
        module.failure.get_or_init(|| failure);
        module.alarm.send_replace(());
    }
}
