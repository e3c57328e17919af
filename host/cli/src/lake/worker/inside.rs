//! The worker inside a frontend. It has a thread and a runtime of its own, with a low priority.
//! With `lake_worker = false` it claims no task, but sends webhooks and keeps the metrics current.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::ensure;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate::config::Config;
use quorate::documents::{DocumentStore, Stores};
use quorate::server::{Frontend, Local};
use quorate::session::Consistency;
use quorate::types::{ClusterId, Generation, wall_clock_us};
use quorate::wasm::lower_priority;
use quorate_lake::Place;
use quorate_lake::statements::{Reading, Statements, refusal};
use quorate_lake::worker::{
    Cluster, Event, Kind, LEASE, MEMORY_BYTES_MIN, Parts, Settings, Worker,
};
use quorate_wire::contract::offers_lake;
use quorate_wire::{Body, Rows};
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    RELEASE_TIMEOUT, STATEMENT_TIMEOUT, engines, log, metrics, other_owner, rules, webhooks, work,
};
use crate::lake::files::{Files, location};
use crate::lake::remote::catalog_refusal;
use crate::lake::routes;

/// The name of the worker as a user.
const USER: &str = "lake worker";
/// The niceness of the worker's threads, and of the commands that it starts.
const NICENESS: i32 = 15;
/// Maximum number of threads for calls to disks.
const THREADS_MAX: usize = 16;
/// Time between two looks for the first module of a new frontend.
const MODULE_PAUSE: Duration = Duration::from_millis(200);

/// Checks the settings of the worker, and the file with its engines. Returns warnings about it.
pub fn check(config: &Config) -> anyhow::Result<Vec<String>> {
    let own = &config.lake_worker;
    ensure!(
        !own.is_on || own.mem_limit >= MEMORY_BYTES_MIN,
        "{}: lake_worker_mem_limit must be at least {MEMORY_BYTES_MIN}; to run no tasks here, set \
         lake_worker = false",
        config.source_of("lake_worker_mem_limit"),
    );
    let engines = engines::File::open(own.engines_file.clone())
        .map_err(|error| error.context(config.source_of("lake_engines_file").to_owned()))?;
    Ok(engines.warnings())
}

/// A running worker.
pub struct Inside {
    stop: CancellationToken,
    ended: CancellationToken,
}

impl Inside {
    /// Starts the worker once an active module offers a lake. If this start `founds_lake`, the
    /// worker gets ready meanwhile. If that fails, the frontend runs without it.
    pub fn start(config: &Config, frontend: &Frontend, founds_lake: bool) -> Self {
        let inside = Self { stop: CancellationToken::new(), ended: CancellationToken::new() };
        let (identity, local) = (frontend.identity(), frontend.local());
        local.name_routes(routes::ICEBERG);

        let (config, stop) = (config.clone(), inside.stop.clone());
        let owner = (identity.cluster, identity.generation);
        let ended = inside.ended.clone().drop_guard();
        tokio::spawn(async move {
            if founds_lake
                || stop.run_until_cancelled(local.until_active(offers_lake)).await.is_some()
            {
                let stores = Stores::of_frontend(&config);
                let files = Files::of_worker(stores.clone());
                start_thread(Own { local, stores, files, owner }, config, stop, ended);
            }
        });
        inside
    }

    /// Stops the worker. Does not wait for one that hangs.
    pub async fn stop(self) {
        self.stop.cancel();
        let _ = timeout(2 * RELEASE_TIMEOUT, self.ended.cancelled()).await;
    }
}

/// Starts the thread of the worker, which drops `ended` at its end.
fn start_thread(own: Own, config: Config, stop: CancellationToken, ended: DropGuard) {
    own.local.set_metrics(no_metrics().concat());
    let thread = std::thread::Builder::new().name("lake-worker".to_owned()).spawn(move || {
        if let Err(error) = run(own, &config, &stop) {
            tracing::error!("the lake worker cannot start: {error:#}");
        }
        drop(ended);
    });
    if let Err(error) = thread {
        tracing::error!("the lake worker cannot start: {error}");
    }
}

fn run(own: Own, config: &Config, stop: &CancellationToken) -> anyhow::Result<()> {
    // Orders may fail until the worker offers its engine, so the search has the usual priority.
    let compactor = config.lake_worker.is_on.then(|| engines::Compactor::find(own.files.clone()));
    // Further threads inherit the priority.
    lower_priority(NICENESS);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .thread_name("lake-worker")
        .max_blocking_threads(THREADS_MAX)
        .enable_all()
        .build()?;
    let engines = engines::File::open(config.lake_worker.engines_file.clone())?;
    let engines = Arc::new(engines.with(compactor.flatten()));
    let settings = Settings {
        name: format!("{}:{}", config.frontend_address, config.edit_log_port),
        kinds: if config.lake_worker.is_on { Kind::ALL.to_vec() } else { Vec::new() },
        lease: LEASE,
        memory_bytes: Some(config.lake_worker.mem_limit),
    };
    let (receivers, name) = (own.local.receivers(), settings.name.clone());
    let (local, shown) = (own.local.clone(), own.local.clone());
    let texts = Arc::new(Mutex::new(no_metrics()));
    let show = move |part: usize, text| {
        let mut texts = texts.lock().unwrap_or_else(PoisonError::into_inner);
        texts[part] = text;
        shown.set_metrics(texts.concat());
    };
    let (own, show_part) = (Arc::new(own), show.clone());
    let tell = Box::new(move |event: Event<'_>| match event {
        Event::Counts(counts) => show(0, metrics::render(counts)),
        event => log(&event),
    });
    let store = Arc::new(own.files.clone());
    let parts = Parts { cluster: own.clone(), store, engines: engines.clone(), tell };
    let worker = Worker::new(parts, settings);
    runtime.block_on(async {
        while !stop.is_cancelled() && !local.has_module() {
            stop.run_until_cancelled(sleep(MODULE_PAUSE)).await;
        }
        tokio::select! {
            () = work(&worker, &engines, stop.cancelled()) => {}
            () = rules::watch(&*own, |text| show_part(1, text)) => {}
            () = webhooks::serve(receivers, &*own, &name, |text| show_part(2, text)) => {}
        }
    });
    runtime.shutdown_background();
    Ok(())
}

/// Returns the metrics of maintenance, commit rules and webhooks, without samples.
fn no_metrics() -> [String; 3] {
    [metrics::render(&[]), rules::render(&[]), webhooks::render(&[])]
}

/// The frontend in which the worker runs.
struct Own {
    local: Local,
    stores: Stores,
    files: Files,
    owner: (ClusterId, Generation),
}

impl Statements for Own {
    fn run<'a>(&'a self, sql: &'a str, reading: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        let consistency = match reading {
            Reading::Local => Consistency::Session,
            Reading::Latest => Consistency::Linearizable,
        };
        let run = async move {
            let reply = self.local.execute(USER, sql, consistency, STATEMENT_TIMEOUT).await;
            Ok(match reply.map_err(|failure| refusal(&failure))?.body {
                Body::Rows(rows) => rows,
                _ => Rows::default(),
            })
        };
        run.boxed()
    }
}

impl Cluster for Own {
    fn position(&self) -> Option<u64> {
        Some(self.local.applied_lsn())
    }

    fn check_catalog(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        async { catalog_refusal(self).await?.map_or(Ok(()), Err) }.boxed()
    }

    fn other_owner<'a>(&'a self, at: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<String>>> {
        let look = async move {
            // A folder of the frontend may have moved into the warehouse.
            if at.is_on_disk() {
                self.stores.check_folder(&location(at)?).await?;
            }
            other_owner(&self.stores, &self.files, self.owner, self.local.recovery_us(), at).await
        };
        look.boxed()
    }

    fn store_time_us<'a>(&'a self, warehouse: &'a Place) -> BoxFuture<'a, anyhow::Result<i64>> {
        self.files.time_us(warehouse).boxed()
    }

    fn wall_clock_us(&self) -> i64 {
        wall_clock_us()
    }
}
