//! The results of a load.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

use super::{Plan, SECOND};

/// The highest latency that is told apart, in microseconds. Longer ones count as this one.
const LATENCY_MAX_US: u64 = 600_000_000;
/// The number of exact digits of a latency. Two keep the histograms of many clients in the
/// processor's cache.
const DIGITS: u8 = 2;

/// The results of a measurement.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// The number of clients.
    pub clients: usize,
    /// The requests per second that were due. `None` for a closed loop.
    pub rate: Option<f64>,
    /// The duration of the measurement in seconds.
    pub seconds: f64,
    /// The number of requests that succeeded.
    pub done: u64,
    /// The number of requests that failed.
    pub failed: u64,
    /// The error of one of the first requests that failed.
    pub first_error: Option<String>,
    /// The number of requests that were due but not sent, because all clients were busy until the
    /// end. `latency` lacks them, although they waited longest. Always 0 for a closed loop.
    pub unsent: u64,
    /// The number of requests per second that succeeded. If it is below `rate`, the clients or the
    /// servers were too slow.
    pub per_second: f64,
    /// The latency of the requests that succeeded.
    pub latency: Latency,
    /// The same latencies, in ascending order and without empty buckets.
    pub histogram: Vec<Bucket>,
}

/// Latencies in microseconds, with an error of at most one per cent. All are 0 if no request
/// succeeded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Latency {
    /// The lowest latency.
    pub min: f64,
    /// The mean.
    pub mean: f64,
    /// The median.
    pub p50: f64,
    /// The latency that 90 % of the requests did not exceed.
    pub p90: f64,
    /// The latency that 99 % did not exceed.
    pub p99: f64,
    /// The latency that 99.9 % did not exceed.
    pub p999: f64,
    /// The highest latency.
    pub max: f64,
}

/// The requests with nearly the same latency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Bucket {
    /// The highest latency in the bucket, in microseconds.
    pub up_to_us: u64,
    /// The number of requests.
    pub count: u64,
}

/// The state of a load that runs. Requests count for the second in which they were sent.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    /// The time since the begin of the warm-up.
    pub elapsed: Duration,
    /// True if the last second began before the measurement.
    pub is_warm_up: bool,
    /// The number of requests of the last second that succeeded.
    pub done: u64,
    /// The number of requests of the last second that failed.
    pub failed: u64,
    /// The latency of the requests of the last second.
    pub latency: Latency,
}

/// The answers to some requests.
pub(super) struct Answers {
    latency: Histogram<u32>,
    failed: u64,
    first_error: Option<String>,
}

impl Default for Answers {
    fn default() -> Self {
        let latency = Histogram::new_with_bounds(1, LATENCY_MAX_US, DIGITS);
        let latency = latency.expect("the bounds are constants that fit");
        Self { latency, failed: 0, first_error: None }
    }
}

impl Answers {
    pub fn succeeded(&mut self, latency: Duration) {
        let us = u64::try_from(latency.as_micros()).unwrap_or(LATENCY_MAX_US);
        self.latency.saturating_record(us);
    }

    pub fn failed(&mut self, error: &anyhow::Error) {
        self.failed += 1;
        if self.first_error.is_none() {
            self.first_error = Some(format!("{error:#}"));
        }
    }

    pub fn add(&mut self, other: &Self) {
        self.latency.add(&other.latency).expect("all histograms have the same bounds");
        self.failed += other.failed;
        if self.first_error.is_none() {
            self.first_error.clone_from(&other.first_error);
        }
    }

    fn latency(&self) -> Latency {
        if self.latency.is_empty() {
            return Latency::default();
        }
        let at = |quantile| self.latency.value_at_quantile(quantile) as f64;
        Latency {
            min: self.latency.min() as f64,
            mean: self.latency.mean(),
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p999: at(0.999),
            max: self.latency.max() as f64,
        }
    }
}

impl Report {
    pub(super) fn new(plan: &Plan, clients: usize, answers: &Answers, unsent: u64) -> Self {
        let (seconds, done) = (plan.duration.as_secs_f64(), answers.latency.len());
        let buckets = answers.latency.iter_recorded().map(|bucket| Bucket {
            up_to_us: bucket.value_iterated_to(),
            count: bucket.count_at_value().into(),
        });
        Self {
            clients,
            rate: plan.rate,
            seconds,
            done,
            failed: answers.failed,
            first_error: answers.first_error.clone(),
            unsent,
            per_second: done as f64 / seconds,
            latency: answers.latency(),
            histogram: buckets.collect(),
        }
    }
}

impl Progress {
    pub(super) fn new(elapsed: Duration, plan: &Plan, recent: &Answers) -> Self {
        Self {
            elapsed,
            is_warm_up: elapsed < plan.warm_up + SECOND,
            done: recent.latency.len(),
            failed: recent.failed,
            latency: recent.latency(),
        }
    }
}
