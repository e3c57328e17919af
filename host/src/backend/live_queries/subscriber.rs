//! Gets the results for one stream, all from one state, with as few new runs as possible.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use quorate_wire::{Failure, errors};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::cache::{Announcement, RunCache};
use super::round::{PendingRun, Round};
use super::run::{Execution, Run, RunKey};
use super::turns::{Lane, Turn};
use super::{WatchedModule, patches};
use crate::backend::choice::chosen;
use crate::backend::interrupted;
use crate::query::Memory;
use crate::session::{Delivery, LiveQuery, LiveResult, LiveResults, QueryKind, Subscription};
use crate::state_machine::MachineView;
use crate::state_machine::privileges::CallMarks;
use crate::types::{Caller, EventPosition, Lsn};

/// The pause after a run for each of its subscribers: more than it takes to send to one. So sending
/// leaves processor time to the log and to other clients.
const PAUSE_PER_SUBSCRIBER: Duration = Duration::from_micros(40);
/// A shorter pause is left out, because the timer would make it much longer.
const PAUSE_MIN: Duration = Duration::from_millis(2);
/// The time in which the thread of a run must get a processor. Otherwise the stream ends, and its
/// client tries a frontend with less load.
const START_TIME_MAX: Duration = Duration::from_secs(20);

pub(super) struct Subscriber {
    module: Arc<WatchedModule>,
    user: u64,
    memory: Arc<Memory>,
    alarm: watch::Receiver<()>,
    /// The runs of the last refresh, by the key that their query has for all callers.
    held: BTreeMap<RunKey, Arc<Run>>,
    /// The LSN of the last refresh.
    lsn: Lsn,
    /// The time at which the client last asked for the newest results. No run serves it that the
    /// clock may have outdated by then.
    asked: Instant,
    _place: Box<dyn Send + Sync>,
}

/// One query during a refresh.
struct Wanted<'a> {
    query: &'a Arc<LiveQuery>,
    /// The key of a run that serves all callers, and that of a run for this caller.
    shared_key: RunKey,
    own_key: RunKey,
    /// True if the last run has looked at its caller, so that the next run will too.
    is_personal: bool,
    /// The cost of the last run.
    cost: Duration,
    run: Option<Arc<Run>>,
}

impl Wanted<'_> {
    /// Returns the key under which streams wait for the same run.
    fn expected_key(&self) -> RunKey {
        if self.is_personal { self.own_key } else { self.shared_key }
    }

    fn cached(&self, cache: &RunCache, lsn: Lsn, asked: Instant) -> Option<Arc<Run>> {
        let runs = [self.shared_key, self.own_key].map(|key| cache.current(key));
        runs.into_iter().flatten().find(|run| run.serves(lsn) && run.is_exact_at(asked)).cloned()
    }
}

/// The state for a refresh, and the results that the cache has for that state.
struct Plan<'a> {
    /// The caller as the module would see it.
    caller: Caller,
    wanted: Vec<Wanted<'a>>,
    view: MachineView,
    /// `None` if the cache has all results.
    round: Option<Arc<Round>>,
}

enum Lookup<'a> {
    Planned(Plan<'a>),
    /// The stream must begin a run, unless another stream announces that run first.
    NeedsTurn(Lane, Vec<Arc<Announcement>>),
}

/// A turn that a stream has, or would ask for.
struct Seat {
    lane: Lane,
    turn: Option<Turn>,
}

impl Subscriber {
    pub fn new(
        module: Arc<WatchedModule>,
        user: u64,
        memory: Arc<Memory>,
        place: Box<dyn Send + Sync>,
    ) -> Self {
        module.counters.streams.fetch_add(1, Ordering::Relaxed);
        let alarm = module.alarm.subscribe();
        let (held, asked) = (BTreeMap::new(), Instant::now());
        Self { module, user, memory, alarm, held, lsn: Lsn(0), asked, _place: place }
    }

    async fn results(
        &mut self,
        caller: &Caller,
        queries: &[Arc<LiveQuery>],
        needs_newest: bool,
        delivery: Delivery,
    ) -> Result<LiveResults, Failure> {
        let oldest =
            if needs_newest { self.module.cluster.machine().lsn() } else { Lsn(self.lsn.0 + 1) };
        if needs_newest {
            self.asked = Instant::now();
        }
        let keys: BTreeSet<_> = queries.iter().map(|query| RunKey::of(query, None)).collect();
        self.held.retain(|key, _| keys.contains(key));
        self.rest().await;

        let mut seat = Seat { lane: Lane::Quick, turn: None };
        let Plan { caller, wanted, view, .. } = loop {
            let mut plan = self.plan(caller, queries, oldest, &mut seat).await?;
            if self.complete(&mut plan, &mut seat).await? {
                break plan;
            }
            // The stream lets go of its view, because the queue for slow turns can be long.
            assert_eq!(seat.lane, Lane::Quick, "only a quick turn is too short");
            seat = Seat { lane: Lane::Slow, turn: None };
        };

        assert!(view.lsn() >= self.lsn, "the position of a stream never goes back");
        self.lsn = view.lsn();
        let runs = wanted.into_iter().filter_map(|wanted| Some((wanted.shared_key, wanted.run?)));
        let runs: Vec<_> = runs.collect();
        let visible = queries.iter().zip(&runs).map(|(query, (_, run))| {
            self.refusal(&view, &caller, query).unwrap_or_else(|| run.result.clone())
        });
        let results: Vec<_> = visible.collect();
        let bases = runs.iter().map(|(key, _)| self.held.get(key).map(|run| run.result.clone()));
        let bases: Vec<_> = bases.collect();
        self.held = runs.into_iter().collect();

        let position = EventPosition::after_entry(view.cluster().unwrap_or_default(), view.lsn());
        if delivery == Delivery::Patches {
            // A stream must not wait for a turn while it holds one.
            drop((seat, view));
            patches::prepare(&self.module, (self.user, &self.memory), bases, &results).await;
        }

        let outdated: Vec<_> = self.held.values().map(|run| run.outdated.clone()).collect();
        let module = Arc::clone(&self.module);
        let is_burden =
            move || module.lacks_memory() && outdated.iter().any(|it| it.is_cancelled());
        Ok(LiveResults { position, results, is_burden: Arc::new(is_burden) })
    }

    /// Returns the result for a call whose mark does not admit the caller. The run cannot decide
    /// that, because another caller may have begun it.
    fn refusal(
        &self,
        view: &MachineView,
        caller: &Caller,
        query: &LiveQuery,
    ) -> Option<LiveResult> {
        let QueryKind::Call(call) = &query.kind else { return None };
        let marks = CallMarks::of(&view.module(Some(&self.module.name))?.module)?;
        let refusal = marks.check(view.accounts(), caller, call.name()).err()?;
        let status = if errors::ACCESS_DENIED.is(&refusal) { 401 } else { 403 };
        Some(LiveResult::of_failure(status, refusal))
    }

    /// Waits until the stream has a turn, or needs none. Only then does it take a view. So few
    /// views are held at a time, and few writes can outdate a run before it has ended.
    async fn plan<'a>(
        &self,
        caller: &Caller,
        queries: &'a [Arc<LiveQuery>],
        oldest: Lsn,
        seat: &mut Seat,
    ) -> Result<Plan<'a>, Failure> {
        // The stream keeps its place in the queue while it looks at an announced round.
        let (mut queued, mut announced_round) = (None, None);
        loop {
            let lookup = self.look_up(caller, queries, oldest, seat)?;
            drop(announced_round.take());
            let (lane, announcements) = match lookup {
                Lookup::Planned(plan) => return Ok(plan),
                Lookup::NeedsTurn(lane, announcements) => (lane, announcements),
            };
            let taking =
                queued.get_or_insert_with(|| Box::pin(self.module.turns.take(self.user, lane)));
            let mut announced: FuturesUnordered<_> =
                announcements.iter().map(|it| it.wait()).collect();
            tokio::select! {
                biased;
                turn = taking => *seat = Seat { lane: turn.lane, turn: Some(turn) },
                Some(round) = announced.next() => announced_round = Some(Arc::clone(round)),
            }
        }
    }

    /// Gets the results that a plan lacks. Returns false if a quick turn is too short for them.
    async fn complete(&self, plan: &mut Plan<'_>, seat: &mut Seat) -> Result<bool, Failure> {
        let Some(round) = &plan.round else { return Ok(true) };
        for wanted in plan.wanted.iter_mut().filter(|wanted| wanted.run.is_none()) {
            wanted.run = self.run_in(round, wanted, &plan.caller, seat).await?;
            if wanted.run.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Pauses after an outdated run for as long as that run and the sending of its result took. So
    /// a query whose rows change all the time gets half of the time at most.
    async fn rest(&self) {
        let outdated =
            self.held.values().filter(|run| run.outdated.is_cancelled() || run.has_expired());
        let ends = outdated.map(|run| {
            let subscribers = u32::try_from(Arc::strong_count(run)).unwrap_or(u32::MAX);
            run.ended + run.took + PAUSE_PER_SUBSCRIBER * subscribers
        });
        if let Some(end) = ends.max().filter(|end| *end > Instant::now() + PAUSE_MIN) {
            sleep_until(end).await;
        }
    }

    /// Chooses the state for a refresh, and finds the results that the cache has for that state.
    fn look_up<'a>(
        &self,
        caller: &Caller,
        queries: &'a [Arc<LiveQuery>],
        oldest: Lsn,
        seat: &mut Seat,
    ) -> Result<Lookup<'a>, Failure> {
        let mut cache = self.module.cache.lock();
        let view = cache.catch_up();
        if view.lsn() < self.lsn {
            let message = "this frontend has replaced its state; connect again";
            return Err(Failure::of(errors::BUSY, message));
        }
        // A run that another user has begun checks no privilege of this one.
        chosen(&view, caller, Some(&self.module.name))?;
        let caller = view.accounts().admit(caller)?;
        let mut wanted: Vec<_> = queries.iter().map(|query| self.wanted(query, &caller)).collect();
        for wanted in &mut wanted {
            wanted.run = wanted.cached(&cache, view.lsn(), self.asked);
        }
        let missing = || wanted.iter().filter(|wanted| wanted.run.is_none());
        if seat.turn.is_none() {
            seat.lane = seat.lane.max(Lane::after(missing().map(|wanted| wanted.cost).sum()));
        }
        let missing: Vec<_> = missing().map(Wanted::expected_key).collect();
        if missing.is_empty() {
            return Ok(Lookup::Planned(Plan { caller, wanted, view, round: None }));
        }

        // While writes go on, each subscriber of a query would see another view, and begin a run of
        // its own. So a stream takes an older view if one of its queries runs there already.
        let begun = cache
            .rounds()
            .take_while(|round| round.view.lsn() >= oldest.min(view.lsn()))
            .find(|round| {
                let runs = round.runs.lock();
                missing.iter().any(|key| runs.get(key).is_some_and(|it| self.may_await(it)))
            });
        let Some(round) = begun.or_else(|| seat.turn.is_some().then(|| cache.round_of(view)))
        else {
            let announcements = missing.into_iter().map(|key| cache.await_run(key));
            return Ok(Lookup::NeedsTurn(seat.lane, announcements.collect()));
        };
        for wanted in &mut wanted {
            wanted.run = wanted.run.take().filter(|run| run.lsn <= round.view.lsn());
        }
        Ok(Lookup::Planned(Plan { caller, wanted, view: round.view.clone(), round: Some(round) }))
    }

    fn wanted<'a>(&self, query: &'a Arc<LiveQuery>, caller: &Caller) -> Wanted<'a> {
        let shared_key = RunKey::of(query, None);
        let last = self.held.get(&shared_key);
        Wanted {
            query,
            shared_key,
            own_key: RunKey::of(query, Some(caller)),
            is_personal: last.is_some_and(|run| run.reads.has_caller),
            cost: last.map(|run| run.cost).unwrap_or_default(),
            run: None,
        }
    }

    /// Returns a run of the query on the view of a round: that of another stream, or a new one.
    /// Returns `None` if a quick turn is too short. The stream keeps its turn from one run to the
    /// next, so that it soon lets go of the view.
    async fn run_in(
        &self,
        round: &Arc<Round>,
        wanted: &mut Wanted<'_>,
        caller: &Caller,
        seat: &mut Seat,
    ) -> Result<Option<Arc<Run>>, Failure> {
        loop {
            let key = wanted.expected_key();
            let (pending, own_turn) = {
                let mut runs = round.runs.lock();
                match (runs.get(&key).filter(|pending| self.may_await(pending)), &seat.turn) {
                    (Some(pending), _) => (Some(Arc::clone(pending)), None),
                    (None, None) => (None, None),
                    (None, Some(turn)) if turn.is_used_up() => return Ok(None),
                    (None, Some(_)) => {
                        let pending = PendingRun::default();
                        runs.insert(key, Arc::clone(&pending));
                        (Some(pending), seat.turn.take())
                    }
                }
            };
            let Some(pending) = pending else {
                seat.turn = Some(self.module.turns.take(self.user, seat.lane).await);
                continue;
            };

            if let Some(turn) = own_turn {
                self.module.cache.lock().announce_run(key, round);
                seat.turn = Some(self.begin(round, wanted.query, caller, (&pending, turn)).await?);
            } else if !pending.initialized() {
                seat.turn = None;
            }
            match pending.wait().await.clone()? {
                // Another stream has begun the run before this one asked.
                Some(run) if !run.is_exact_at(self.asked) => {}
                Some(run) if run.key == wanted.shared_key || run.key == wanted.own_key => {
                    return Ok(Some(run));
                }
                // The run has looked at its caller, who was another one.
                Some(_) => {
                    assert!(!wanted.is_personal, "a run under a caller's key is for that caller");
                    wanted.is_personal = true;
                }
                None if seat.lane == Lane::Quick => return Ok(None),
                None => {}
            }
        }
    }

    /// Runs a query in a task of its own, because other streams may wait for the result after this
    /// one has ended. Gives the turn back afterwards.
    async fn begin(
        &self,
        round: &Arc<Round>,
        query: &Arc<LiveQuery>,
        caller: &Caller,
        (pending, mut turn): (&PendingRun, Turn),
    ) -> Result<Turn, Failure> {
        let execution = Execution {
            module: Arc::clone(&self.module),
            view: round.view.clone(),
            caller: caller.clone(),
            query: Arc::clone(query),
            memory: Arc::clone(&self.memory),
            lane: turn.lane,
        };
        let (module, round, pending) =
            (Arc::clone(&self.module), Arc::clone(round), Arc::clone(pending));
        let running = tokio::spawn(async move {
            let (user, latest_start) = (execution.caller.id, Instant::now() + START_TIME_MAX);
            let ran = module.evaluator.run(user, latest_start, move |_| execution.run()).await;

            if let Ok(Some(run)) = &ran {
                turn.used += run.cost;
            }
            let cached = ran.map(|run| run.map(|run| module.cache.lock().insert(run, &round)));
            assert!(pending.set(cached).is_ok(), "only the stream that begins a run ends it");
            turn
        });
        running.await.map_err(|error| interrupted(&error))
    }

    /// Returns whether the stream may wait for a run instead of beginning its own.
    fn may_await(&self, pending: &PendingRun) -> bool {
        let is_usable = |run: &Run| !run.has_expired() && run.is_exact_at(self.asked);
        pending.get().is_none_or(|ended| matches!(ended, Ok(Some(run)) if is_usable(run)))
    }
}

impl Subscription for Subscriber {
    fn memory(&self) -> &Arc<Memory> {
        &self.memory
    }

    fn refresh<'a>(
        &'a mut self,
        caller: &'a Caller,
        queries: &'a [Arc<LiveQuery>],
        needs_newest: bool,
        delivery: Delivery,
    ) -> BoxFuture<'a, Result<LiveResults, Failure>> {
        let (module, mut alarm) = (Arc::clone(&self.module), self.alarm.clone());
        let failed = async move {
            loop {
                if let Some(failure) = module.failure.get() {
                    return failure.clone();
                }
                // The module has the sender, so this cannot fail.
                let _ = alarm.changed().await;
            }
        };
        async move {
            tokio::select! {
                biased;
                failure = failed => Err(failure),
                results = self.results(caller, queries, needs_newest, delivery) => results,
            }
        }
        .boxed()
    }

    fn outdated(&mut self) -> BoxFuture<'_, ()> {
        let Self { held, alarm, .. } = self;
        let expiry = held.values().filter_map(|run| run.expires).min().map(sleep_until);
        let mut written: FuturesUnordered<_> =
            held.values().map(|run| run.outdated.cancelled()).collect();
        async move {
            tokio::select! {
                Some(()) = written.next() => {}
                Some(()) = OptionFuture::from(expiry) => {}
                _ = alarm.changed() => {}
            }
        }
        .boxed()
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        self.module.counters.streams.fetch_sub(1, Ordering::Relaxed);
    }
}
