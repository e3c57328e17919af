//! Counts the durations of requests by operation.
//!
//! The name of an operation is a constant of the program, so no client can add a time series.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

/// Upper bounds of the buckets, in microseconds. One more bucket counts longer durations.
pub(crate) const BOUNDS_US: [u64; 17] = [
    250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000, 30_000_000, 60_000_000,
];
/// The operation of all requests that have no other.
const OTHER: &str = "other";
const METHODS: [&str; 7] = ["get", "head", "post", "put", "patch", "delete", "options"];
/// The first words of statements that are operations of their own, beside queries.
const VERBS: [&str; 17] = [
    "show", "describe", "desc", "set", "use", "create", "alter", "drop", "grant", "revoke",
    "insert", "update", "delete", "merge", "restore", "call", "admin",
];

/// The port at which a request has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Protocol {
    Rest,
    Sql,
    Grpc,
    Http,
}

impl Protocol {
    pub fn name(self) -> &'static str {
        match self {
            Self::Rest => "rest",
            Self::Sql => "sql",
            Self::Grpc => "grpc",
            Self::Http => "http",
        }
    }

    pub fn operation(self, name: &'static str) -> Operation {
        Operation { protocol: self, name }
    }
}

/// The labels of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Operation {
    pub protocol: Protocol,
    pub name: &'static str,
}

/// Returns the operation of a statement.
pub(crate) fn of_statement(sql: &str) -> &'static str {
    if sql.len() > quorate_sql::limits::TEXT_BYTES_MAX {
        return OTHER;
    }
    let other = || if quorate_sql::is_query(sql) { "select" } else { OTHER };
    VERBS.into_iter().find(|verb| quorate_sql::begins_with_any(sql, &[verb])).unwrap_or_else(other)
}

/// Returns the operation of an HTTP request whose route has no name.
pub(crate) fn of_method(method: &str) -> &'static str {
    METHODS.into_iter().find(|known| known.eq_ignore_ascii_case(method)).unwrap_or(OTHER)
}

/// A route at `rest_port` that is an operation of its own.
#[derive(Debug)]
pub struct NamedRoute {
    name: &'static str,
    method: &'static str,
    path: &'static str,
}

impl NamedRoute {
    /// Creates a route. A `*` in the path stands for one segment.
    pub const fn new(name: &'static str, method: &'static str, path: &'static str) -> Self {
        Self { name, method, path }
    }

    fn matches(&self, method: &str, path: &str) -> bool {
        let mut segments = path.split('/');
        let fits = |own| segments.next().is_some_and(|segment| own == "*" || own == segment);
        self.method == method && self.path.split('/').all(fits) && segments.next().is_none()
    }
}

/// The durations of the requests of one operation.
#[derive(Debug, Clone, Default)]
pub(crate) struct Durations {
    pub buckets: [u64; BOUNDS_US.len() + 1],
    pub sum: Duration,
}

/// The durations of a frontend's requests since the start.
#[derive(Debug)]
pub struct RequestTally {
    durations: Mutex<BTreeMap<Operation, Durations>>,
    routes: OnceLock<&'static [NamedRoute]>,
    slow_ms: AtomicU64,
}

impl RequestTally {
    pub(crate) fn new() -> Self {
        Self { durations: Mutex::default(), routes: OnceLock::new(), slow_ms: u64::MAX.into() }
    }

    /// Sets the duration from which a request is logged. Before the first call, none is.
    pub fn set_slow_ms(&self, ms: u64) {
        self.slow_ms.store(ms, Ordering::Relaxed);
    }

    /// Sets the routes that have names. Only the first call counts.
    pub fn name_routes(&self, routes: &'static [NamedRoute]) {
        self.routes.get_or_init(|| routes);
    }

    /// Returns the operation of a request at `rest_port`.
    pub(crate) fn of_route(&self, method: &str, path: &str) -> Operation {
        let path = crate::session::http::named(path).map_or(path, |(_, inner)| inner);
        let routes = self.routes.get().copied().unwrap_or_default();
        let route = routes.iter().find(|route| route.matches(method, path));
        Protocol::Rest.operation(route.map_or_else(|| of_method(method), |route| route.name))
    }

    pub(crate) fn durations(&self) -> BTreeMap<Operation, Durations> {
        self.durations.lock().clone()
    }

    pub(super) fn is_slow(&self, took: Duration) -> bool {
        took >= Duration::from_millis(self.slow_ms.load(Ordering::Relaxed))
    }

    pub(super) fn note(&self, operation: Operation, took: Duration) {
        let bucket = BOUNDS_US.partition_point(|bound| Duration::from_micros(*bound) < took);
        let mut all = self.durations.lock();
        let durations = all.entry(operation).or_default();
        durations.buckets[bucket] += 1;
        durations.sum += took;
    }
}
