//! Runs the worker of `quorate_lake`: [`inside`] a frontend, or [`apart`] from the frontends.

pub mod apart;
mod engines;
pub mod inside;
mod metrics;
mod rules;
mod webhooks;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use futures_util::FutureExt;
use quorate::documents::{Documents, Stores};
use quorate::types::{ClusterId, Generation};
use quorate_lake::Place;
use quorate_lake::worker::{Ending, Event, Worker};
use quorate_wire::errors;
use tokio::time::{Instant, sleep, timeout};

use super::files::{Files, location};

/// Time limit for a statement. A query for all tables can take long.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(300);
/// Time limit for a look at the owner of a warehouse.
const OWNER_TIMEOUT: Duration = Duration::from_secs(20);
/// Size in bytes of the cache of documents, which a look at the owner does not use.
const CACHE_BYTES: u64 = 1 << 10;
/// Time before a worker begins again after a panic.
const PANIC_PAUSE: Duration = Duration::from_secs(60);
/// Time in which a worker that stops gives back its tasks, and tells engines to cancel.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs a worker until `stop` ends.
async fn work(worker: &Worker, engines: &engines::File, stop: impl Future<Output = ()>) {
    let forever = async {
        while AssertUnwindSafe(worker.run()).catch_unwind().await.is_err() {
            tracing::error!("a bug has stopped the lake worker; it begins again in a minute");
            sleep(PANIC_PAUSE).await;
        }
    };
    tokio::select! {
        biased;
        () = stop => {}
        () = forever => {}
    }
    let release = async { tokio::join!(worker.release(), engines.cancelled()) };
    let _ = timeout(RELEASE_TIMEOUT, release).await;
}

/// Returns the reason if a warehouse is not that of this cluster and generation.
async fn other_owner(
    stores: &Stores,
    files: &Files,
    owner: (ClusterId, Generation),
    recovery: Option<u64>,
    warehouse: &Place,
) -> anyhow::Result<Option<String>> {
    let warehouse = location(warehouse)?;
    files.check_store(&warehouse).await?;
    // A new one remembers no earlier answer.
    let documents = Documents::new(Arc::new(stores.clone()), owner, 0, CACHE_BYTES)
        .with_recovery(move || recovery);
    match documents.check_owner(&warehouse, Instant::now() + OWNER_TIMEOUT).await {
        Ok(()) => Ok(None),
        Err(failure) if errors::OTHER_OWNER.is(&failure) => Ok(Some(failure.message)),
        Err(failure) => {
            files.suspect_store(&warehouse).await;
            Err(anyhow!(failure.message))
        }
    }
}

/// Writes an event to the log of the program.
fn log(event: &Event<'_>) {
    match event {
        Event::Counts(_) => {}
        Event::Away(reason) => tracing::info!("the lake worker waits for the cluster: {reason}"),
        Event::Refused(reason) => tracing::warn!("the lake worker cannot work: {reason}"),
        Event::Ended(task, outcome) => {
            let parts = [&task.catalog].into_iter().chain(&task.namespace).chain(&task.table);
            let of = parts.map(String::as_str).collect::<Vec<_>>().join(".");
            let (kind, files, reason) = (task.kind.name(), outcome.amount.files, &outcome.message);
            let (task, state) = (task.id, outcome.ending.name());
            if outcome.ending == Ending::Failed {
                tracing::warn!(task, kind, ?of, files, ?reason, "a task of the lake has failed");
            } else {
                tracing::info!(task, kind, ?of, state, files, ?reason, "a task of the lake ends");
            }
        }
    }
}
