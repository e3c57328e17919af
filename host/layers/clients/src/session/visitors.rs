//! Limits the *visitors* of a frontend: the clients that send no credentials.
//!
//! A visitor is a caller without any role or grant, whom only the mark of a public call admits. All
//! visitors have one id, so each limit for a user holds for them together: memory, threads, turns
//! of live queries, and kept answers. This file adds the limits by address, and those on the rate.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::sync::Cache;
use quorate_base::prometheus::MetricsText;
use quorate_wire::roles::VISITOR;
use quorate_wire::{Failure, errors};
use serde::Deserialize;
use serde::de::IgnoredAny;
use tokio::time::{Instant, sleep};

use super::Sessions;
use crate::access::Login;
use crate::config::VisitorLimits;
use crate::incoming::{Places, Taken, network};
use crate::types::{AccountName, Caller};

/// Maximum size of the body of a request. It leaves room for a shared request of the clients.
pub(crate) const VISITOR_BODY_BYTES_MAX: usize = 256 << 10;
/// The bytes of a body that count as one further call.
const BYTES_PER_CALL: usize = 1 << 10;
/// The bytes of the shortest call in a batch.
const CALL_BYTES_MIN: usize = 12;

/// The number of addresses whose calls are counted. A forgotten one begins anew.
const ADDRESSES_MAX: usize = 65_536;
/// The time whose calls an address can make at once, as when the pages of an office load.
const ADDRESS_BURST: Duration = Duration::from_secs(5);
/// An address is *busy* while it is ahead of its rate by more than this time.
const BUSY_FROM: Duration = Duration::from_secs(1);
/// The time whose calls all visitors can make at once, and the part of it for busy addresses. So a
/// flood leaves room for the other visitors.
const FRONTEND_BURST: Duration = Duration::from_secs(2);
const BUSY_BURST: Duration = Duration::from_millis(500);

/// Visitors can have the sessions of the frontend divided by the first number, and one address can
/// have theirs divided by the second.
const SESSION_DIVISORS: (usize, usize) = (4, 8);
/// The delay of a refusal. A client that repeats at once then costs little processor time.
const REFUSAL_DELAY: Duration = Duration::from_millis(250);
/// The lines in a second that all visitors get in the audit log, and the time whose lines can come
/// at once.
const AUDIT_RATE: u32 = 10;
const AUDIT_BURST: Duration = Duration::from_secs(10);

/// The limits at which a visitor can be refused.
#[derive(Clone, Copy)]
enum Limit {
    CallsOfAddress,
    Calls,
    Requests,
    Streams,
    Share,
}

/// The labels of the metric, in the order of [`Limit`].
const LIMIT_NAMES: [&str; 5] = ["calls_per_address", "calls", "requests", "streams", "share"];

/// A token bucket, kept as the time until which the earlier events have used up their rate.
#[derive(Clone, Copy, Default)]
struct Bucket(Option<Instant>);

impl Bucket {
    fn lead(self, now: Instant) -> Duration {
        self.0.map_or(Duration::ZERO, |until| until.saturating_duration_since(now))
    }

    /// Counts events, unless the earlier ones are more than `burst` ahead of `rate` in a second.
    /// They may be more than is left, so no request is too large.
    fn take(&mut self, events: u64, rate: u32, burst: Duration) -> bool {
        let now = Instant::now();
        let lead = self.lead(now);
        if rate == 0 || lead > burst {
            return false;
        }
        self.0 = Some(now + lead + Duration::from_secs(events) / rate);
        true
    }
}

/// The counts for all visitors of a frontend.
pub(crate) struct Visitors {
    calls: Mutex<Bucket>,
    /// Changes only while `calls` is locked.
    calls_by_address: Cache<IpAddr, Bucket>,
    requests: Places,
    streams: Places,
    audit_lines: Mutex<Bucket>,
    refusals: [AtomicU64; LIMIT_NAMES.len()],
}

/// One request of a visitor. Dropping it frees its place.
pub(crate) struct Visit {
    visitors: Arc<Visitors>,
    network: IpAddr,
    limits: VisitorLimits,
    _place: Taken,
}

/// Returns the login of a visitor. It has no account, so nothing can be granted to it.
pub(crate) fn visitor_login() -> Login {
    Login {
        caller: Caller { id: VISITOR, ..Caller::NOBODY },
        account: AccountName { name: String::new(), host: String::new() },
        token: None,
        until_us: None,
        external: None,
        provider_token: None,
        password: None,
    }
}

/// Returns the refusal of a body over [`VISITOR_BODY_BYTES_MAX`].
pub(crate) fn visitor_body_too_large() -> Failure {
    let message = format!(
        "a request without a login has at most {VISITOR_BODY_BYTES_MAX} bytes; send less, or log in"
    );
    Failure::of(errors::TOO_LARGE, message)
}

impl Sessions {
    /// Admits a request of a visitor, and counts it as one call.
    ///
    /// # Errors
    /// 1040 at a limit.
    pub(crate) async fn visit(
        &self,
        address: IpAddr,
        limits: VisitorLimits,
    ) -> Result<Visit, Failure> {
        let (visitors, network) = (Arc::clone(&self.visitors), network(address));
        visitors.count_calls(network, 1, limits).await?;

        let all_max = self.sessions_max.load(Ordering::Relaxed).div_ceil(SESSION_DIVISORS.0);
        let own_max = all_max.div_ceil(SESSION_DIVISORS.1);
        let Some(place) = visitors.requests.take(network, all_max, own_max) else {
            return Err(visitors.refuse(Limit::Requests, "qe_max_connection").await);
        };
        Ok(Visit { visitors, network, limits, _place: place })
    }
}

impl Visitors {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            calls: Mutex::default(),
            calls_by_address: Cache::new(ADDRESSES_MAX),
            requests: Places::default(),
            streams: Places::default(),
            audit_lines: Mutex::default(),
            refusals: Default::default(),
        })
    }

    async fn count_calls(
        &self,
        network: IpAddr,
        calls: u64,
        limits: VisitorLimits,
    ) -> Result<(), Failure> {
        let (limit, key) = {
            let mut all = self.calls.lock();
            let mut own = self.calls_by_address.get(&network).unwrap_or_default();
            let is_busy = own.lead(Instant::now()) > BUSY_FROM;
            let burst = if is_busy { BUSY_BURST } else { FRONTEND_BURST };
            if own.take(calls, limits.calls_per_address, ADDRESS_BURST) {
                // The address pays also if the frontend has no room, or it would never be busy.
                self.calls_by_address.insert(network, own);
                if all.take(calls, limits.calls, burst) {
                    return Ok(());
                }
                (Limit::Calls, "max_visitor_calls")
            } else {
                (Limit::CallsOfAddress, "max_visitor_calls_per_address")
            }
        };
        Err(self.refuse(limit, key).await)
    }

    async fn refuse(&self, limit: Limit, key: &str) -> Failure {
        self.refusals[limit as usize].fetch_add(1, Ordering::Relaxed);
        sleep(REFUSAL_DELAY).await;
        let message = format!(
            "clients without a login have reached their limit by {key}; nothing was changed. Try \
             again later, or log in"
        );
        Failure::of(errors::BUSY, message)
    }

    /// Counts a request that has passed these limits, and has found no room behind them.
    pub(super) fn note_full_share(&self) {
        self.refusals[Limit::Share as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether a request of this caller gets a line in the audit log. Each one of a user
    /// does.
    pub(super) fn is_audited(&self, user: u64) -> bool {
        user != VISITOR || self.audit_lines.lock().take(1, AUDIT_RATE, AUDIT_BURST)
    }

    /// Returns the metrics as text.
    pub fn metrics(&self) -> String {
        let (mut text, name) = (MetricsText::default(), "quorate_visitor_refusals_total");
        text.metric(name, "counter", "Requests without a login that a limit has refused.");
        for (limit, count) in LIMIT_NAMES.into_iter().zip(&self.refusals) {
            text.value(name, &[("limit", limit)], count.load(Ordering::Relaxed));
        }
        text.finish()
    }
}

impl Visit {
    /// Counts the size of a body, and its further calls. `name` is the end of the request's path.
    ///
    /// # Errors
    /// 1040 at a limit.
    pub async fn count_body(&self, name: &str, body: &[u8]) -> Result<(), Failure> {
        let further = calls_in(name, body).saturating_sub(1) + body.len() / BYTES_PER_CALL;
        if further == 0 {
            return Ok(());
        }
        self.visitors.count_calls(self.network, further as u64, self.limits).await
    }

    /// Takes a place for a stream, which outlives its request.
    ///
    /// # Errors
    /// 1040 at a limit.
    pub async fn stream_place(&self) -> Result<Taken, Failure> {
        let VisitorLimits { streams, streams_per_address, .. } = self.limits;
        let Some(place) = self.visitors.streams.take(self.network, streams, streams_per_address)
        else {
            let keys = "max_visitor_streams_per_address or max_event_streams";
            return Err(self.visitors.refuse(Limit::Streams, keys).await);
        };
        Ok(place)
    }
}

/// Returns the number of calls in a request. A body of an unusual form counts as the most calls
/// that it has room for.
fn calls_in(name: &str, body: &[u8]) -> usize {
    #[derive(Deserialize)]
    struct Batch {
        calls: Vec<IgnoredAny>,
    }

    let calls = match name {
        "batch.json" => serde_json::from_slice::<Batch>(body).map(|batch| batch.calls),
        "calls.json" => serde_json::from_slice(body),
        _ => return 1,
    };
    calls.map_or(body.len() / CALL_BYTES_MIN, |calls| calls.len())
}
