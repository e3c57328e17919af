//! Keeps the threads of clients within the limit of the machine. At that limit, tokio would let
//! work wait for a thread that never comes, and RocksDB would abort the process.

use std::num::NonZero;
use std::time::Duration;

use quorate_wire::{Failure, errors};
use tokio::time::timeout;

use crate::config::Limit;
use crate::incoming::{FairPermit, FairSemaphore};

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

/// Returns the number of those queries that one user can have.
fn own_queries(limit: Option<Limit>) -> usize {
    queries(limit) - queries(limit) / 4
}

/// The places of running queries. A query keeps its thread for as long as its client allows.
pub(super) struct QueryPlaces {
    limit: Option<Limit>,
    free: FairSemaphore,
}

impl QueryPlaces {
    pub fn new(limit: Option<Limit>) -> Self {
        Self { limit, free: FairSemaphore::new(queries(limit), own_queries(limit)) }
    }

    pub async fn take(&self, user: u64) -> Result<FairPermit, Failure> {
        if let Ok(place) = timeout(PATIENCE, self.free.acquire(user)).await {
            return Ok(place);
        }
        let message = format!(
            "{} queries of this user or {} queries are running, and {} leaves no thread for more; \
             repeat the statement later, or raise that limit",
            own_queries(self.limit),
            queries(self.limit),
            self.limit.map_or("the machine", |limit| limit.name)
        );
        tracing::warn!("refused a query: {message}");
        Err(Failure::of(errors::NO_THREAD, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_queries_of_one_user_leave_threads_to_the_others() {
        let places = QueryPlaces::new(Some(Limit { value: needed(), name: "pids.max" }));
        let (mut held, mut taken) = (Vec::new(), Vec::new());
        for user in [1, 2] {
            while let Ok(place) = places.take(user).await {
                held.push(place);
            }
            taken.push(held.len());
        }
        assert_eq!(taken, [6, 8]);
    }
}
