//! Keeps the threads of clients within the limit of the machine. At that limit, tokio would let
//! work wait for a thread that never comes, and RocksDB would abort the process.

use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;

use quorate_wire::{Failure, errors};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::config::Limit;

/// The threads of the log, RocksDB, modules and the worker, beside those for each processor.
const OWN_THREADS: u64 = 64;
/// The threads for each processor: of clients, of consensus and of two compilers.
const PROCESSOR_THREADS: u64 = 4;
/// The least and the most threads for the blocking work of clients.
const CLIENT_THREADS_MIN: u64 = 16;
const CLIENT_THREADS_MAX: u64 = 1 << 14;
/// The threads that a query can use at a time: its own, and one for which it waits.
const QUERY_THREADS: usize = 2;
/// The time for which a query waits for the end of another one.
const PATIENCE: Duration = Duration::from_secs(5);

fn own() -> u64 {
    let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    OWN_THREADS + PROCESSOR_THREADS * processors as u64
}

/// Returns the number of threads that a frontend needs.
pub(crate) fn needed() -> u64 {
    own() + CLIENT_THREADS_MIN
}

/// Returns the maximum number of threads for the blocking work of clients.
pub(crate) fn of_clients(limit: Option<Limit>) -> usize {
    let left = limit.map_or(u64::MAX, |limit| limit.value.saturating_sub(own()));
    left.clamp(CLIENT_THREADS_MIN, CLIENT_THREADS_MAX) as usize
}

/// Returns the number of queries that can run at once.
pub(crate) fn queries(limit: Option<Limit>) -> usize {
    of_clients(limit) / QUERY_THREADS
}

/// The places of running queries. A query keeps its thread for as long as its client allows.
pub(super) struct QueryPlaces {
    limit: Option<Limit>,
    free: Arc<Semaphore>,
}

impl QueryPlaces {
    pub fn new(limit: Option<Limit>) -> Self {
        Self { limit, free: Arc::new(Semaphore::new(queries(limit))) }
    }

    pub async fn take(&self) -> Result<OwnedSemaphorePermit, Failure> {
        if let Ok(Ok(place)) = timeout(PATIENCE, Arc::clone(&self.free).acquire_owned()).await {
            return Ok(place);
        }
        let message = format!(
            "{} queries are running, and {} leaves no thread for more; repeat the statement later, \
             or raise that limit",
            queries(self.limit),
            self.limit.map_or("the machine", |limit| limit.name)
        );
        tracing::warn!("refused a query: {message}");
        Err(Failure::of(errors::NO_THREAD, message))
    }
}
