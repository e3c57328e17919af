//! Runs watched queries again when the host would, and no sooner.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use quorate_wire::{Failure, HttpRequest, Reply, errors};

use super::accounts::{Accounts, MemoryAccounts, NativeAccounts};
use super::harness::{Harness, packed};
use super::memory::MemoryStore;
use crate::clock::Reset;
use crate::machine::{Caller, Context, Evaluation, Machine, Request};
use crate::rules::Verdict;
use crate::store::{Page, ReadStore};

/// The time after which a query runs again if it has fetched its context, and has named no time.
const CLOCK_INTERVAL_US: u64 = 1_000_000;

/// A query with all results that its subscriber has got.
#[derive(Clone)]
pub(super) struct WatchedQuery {
    request: HttpRequest,
    caller: Caller,
    pub results: Vec<Result<Reply, Failure>>,
    /// `None` until the present version of the module has run the query.
    last_run: Option<Dependencies>,
}

impl WatchedQuery {
    #[cfg(feature = "service")]
    pub fn new(request: HttpRequest, caller: Caller) -> Self {
        Self { request, caller, results: Vec::new(), last_run: None }
    }
}

/// The things on which the result of a run depends, as far as the host can see.
#[derive(Clone)]
struct Dependencies {
    reads: Vec<Read>,
    accounts: MemoryAccounts,
    valid_until_us: u64,
}

/// A call of the store, with its result.
#[derive(Clone)]
enum Read {
    Get { key: Vec<u8>, value: Option<Vec<u8>> },
    Scan { low: Vec<u8>, high: Vec<u8>, reverse: bool, max_rows: u32, page: Page },
}

impl Read {
    fn is_current(&self, store: &MemoryStore) -> bool {
        match self {
            Self::Get { key, value } => store.get(key) == *value,
            Self::Scan { low, high, reverse, max_rows, page } => {
                store.scan(low, high, *reverse, *max_rows) == *page
            }
        }
    }
}

impl<M: Machine> Harness<M> {
    /// Runs each watched query whose last run is out of date, and keeps the results that differ.
    pub(super) fn refresh_watched(&mut self) {
        for position in 0..self.watched.len() {
            let query = &self.watched[position];
            if query.last_run.as_ref().is_some_and(|run| self.is_current(run)) {
                continue;
            }
            let (result, dependencies) = self.run_watched(query);
            let query = &mut self.watched[position];
            query.last_run = Some(dependencies);
            if query.results.last() != Some(&result) {
                query.results.push(result);
            }
        }
    }

    /// Takes over the queries of the version before this one, and runs them all.
    pub(super) fn with_watches_of<Before>(mut self, before: &Harness<Before>) -> Self {
        let outdated = |query: &WatchedQuery| WatchedQuery { last_run: None, ..query.clone() };
        self.watched = before.watched.iter().map(outdated).collect();
        self.refresh_watched();
        self
    }

    fn is_current(&self, run: &Dependencies) -> bool {
        self.time_us < run.valid_until_us
            && self.accounts == run.accounts
            && run.reads.iter().all(|read| read.is_current(&self.store))
    }

    fn run_watched(&self, query: &WatchedQuery) -> (Result<Reply, Failure>, Dependencies) {
        let host = Arc::new(WatchingHost {
            accounts: self.accounts_of_module(),
            has_named_time: AtomicBool::new(false),
            valid_until_us: AtomicU64::new(u64::MAX),
        });
        self.evaluations.set(self.evaluations.get() + 1);
        let context = Context {
            caller: query.caller.clone(),
            native_seed: Some(super::seed(self.evaluations.get(), u32::MAX)),
            native_accounts: NativeAccounts(Some(host.clone())),
            ..self.context()
        };
        let recorder = RecordingStore { store: &self.store, reads: RefCell::default() };
        let (store, request) = (self.reading_through(&recorder), Request::Http(&query.request));
        let has_clock = Cell::new(false);
        let fetch = || {
            has_clock.set(true);
            &context
        };
        let evaluation = (self.check_request(&query.caller, request))
            .and_then(|()| M::evaluate_lazily(&self.session, &fetch, &store, request, &[]));
        if has_clock.get() && !host.has_named_time.load(Ordering::Relaxed) {
            host.native_valid_until(self.time_us.saturating_add(CLOCK_INTERVAL_US));
        }

        let result = evaluation.and_then(|evaluation| match evaluation {
            Evaluation::Reply(reply) => Ok(packed(reply)),
            _ => {
                let name = query.request.path.trim_start_matches('/');
                let message = format!("'{name}' is a command; only a query can be watched");
                Err(Failure::of(errors::INVALID_ARGUMENT, message))
            }
        });
        let dependencies = Dependencies {
            reads: recorder.reads.take(),
            accounts: self.accounts.clone(),
            valid_until_us: host.valid_until_us.load(Ordering::Relaxed),
        };
        (result, dependencies)
    }
}

struct RecordingStore<'s> {
    store: &'s MemoryStore,
    reads: RefCell<Vec<Read>>,
}

impl ReadStore for RecordingStore<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let value = self.store.get(key);
        self.reads.borrow_mut().push(Read::Get { key: key.to_vec(), value: value.clone() });
        value
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.store.scan(low, high, reverse, max_rows);
        let (low, high) = (low.to_vec(), high.to_vec());
        let read = Read::Scan { low, high, reverse, max_rows, page: page.clone() };
        self.reads.borrow_mut().push(read);
        page
    }

    fn native_judge(&self, rule: &str, change: &str, settings: &[(String, String)]) -> Verdict {
        self.store.native_judge(rule, change, settings)
    }

    fn native_clock(&self) -> (Option<u64>, Option<Reset>) {
        self.store.native_clock()
    }
}

/// Answers the context of a watched query, and keeps the earliest time that the query names.
struct WatchingHost {
    accounts: MemoryAccounts,
    has_named_time: AtomicBool,
    valid_until_us: AtomicU64,
}

impl Accounts for WatchingHost {
    fn find_user(&self, name: &str, host: &str) -> Option<u64> {
        self.accounts.find_user(name, host)
    }

    fn find_role(&self, name: &str) -> Option<u64> {
        self.accounts.find_role(name)
    }

    fn name_of(&self, id: u64) -> Option<String> {
        self.accounts.name_of(id)
    }

    fn may(&self, caller: &Caller, privilege: &str) -> bool {
        self.accounts.may(caller, privilege)
    }

    fn inactive_roles(&self, caller: &Caller) -> Vec<String> {
        self.accounts.inactive_roles(caller)
    }

    fn claim(&self, caller: &Caller, name: &str) -> Option<String> {
        self.accounts.claim(caller, name)
    }

    fn native_valid_until(&self, time_us: u64) {
        self.has_named_time.store(true, Ordering::Relaxed);
        self.valid_until_us.fetch_min(time_us, Ordering::Relaxed);
    }
}
