//! Decides which requests of modules leave when. `docs/internals/outboxes.md` has the design.
//!
//! Only the leader claims requests. The steps of an attempt are tasks of their own, so no receiver
//! waits for another, and they go on after this frontend has lost its leadership.

mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use self::steps::{Attempt, Claim, FINISH_PERMITS, Route, StepEnd};
use crate::cluster::Cluster;
use crate::cluster::due::now_us;
use crate::state_machine::{MachineView, OutboxCursor, ReceiverBacklog};
use crate::types::{AttemptResult, CLAIM_REQUESTS_MAX, ClaimId, NodeId, ViewError};

/// The number of one receiver's answers that wait for their `Finish`, from which on none of its
/// requests is claimed.
const WAITING_ANSWERS_MAX: usize = 512;
/// Maximum time between two looks. No entry tells of an expired claim, or of room on the disk.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between an entry and the next look, while no active module has an outbox.
const NO_OUTBOX_PAUSE: Duration = Duration::from_millis(100);
/// The time in which a former leader must answer a new one, or else it counts as gone.
const SUCCESSION_PAUSE: Duration = Duration::from_millis(500);
/// The silence after which it counts as gone later on.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// The number of a lane's claims that a new leader looks at. Any others wait for their expiry.
const INHERITED_CLAIMS_MAX: usize = 2048;

/// The background task that claims, sends and finishes requests.
pub struct RequestSender {
    cluster: Cluster,
    lanes: BTreeMap<Route, Lane>,
    last_claim: u64,
    steps: JoinSet<StepEnd>,
    finish_room: Arc<Semaphore>,
    /// The last leader other than this frontend.
    former_leader: Option<NodeId>,
    /// The last term in which this frontend has led, and the time of its first look in it.
    led_since: (u64, Instant),
}

/// The sender's work for one module and one receiver.
#[derive(Default)]
struct Lane {
    cursor: OutboxCursor,
    last_claim: u64,
    /// The last term in which the claims of former leaders were ended.
    inherited_term: u64,
    /// The number of requests in the claim that is being proposed.
    claiming: usize,
    /// The number of requests in flight.
    sending: usize,
    /// The attempts that are in flight, or wait for their `Finish`.
    open: BTreeSet<(ClaimId, Bytes)>,
}

/// The signals between a frontend that stops and its sender.
#[derive(Default)]
pub(in crate::cluster) struct SenderStop {
    asked: CancellationToken,
    ended: CancellationToken,
}

impl Cluster {
    /// Ends the claiming of requests, and waits until the answers to those in flight are logged.
    pub async fn stop_sending(&self) {
        self.inner.sender_stop.asked.cancel();
        self.inner.sender_stop.ended.cancelled().await;
    }
}

impl RequestSender {
    /// Creates the task.
    pub fn new(cluster: Cluster) -> Self {
        let finish_room = Arc::new(Semaphore::new(FINISH_PERMITS));
        Self {
            cluster,
            lanes: BTreeMap::new(),
            last_claim: 0,
            steps: JoinSet::new(),
            finish_room,
            former_leader: None,
            led_since: (0, Instant::now()),
        }
    }

    /// Runs until it is dropped, or until [`Cluster::stop_sending`] returns.
    pub async fn run(mut self) {
        let cluster = self.cluster.clone();
        let stop = &cluster.inner.sender_stop;
        let _ended = stop.ended.clone().drop_guard();
        let (mut applied, mut leadership) = (cluster.machine().subscribe(), cluster.node().watch());
        loop {
            let is_stopping = stop.asked.is_cancelled();
            if is_stopping && self.steps.is_empty() {
                return;
            }

            applied.mark_unchanged();
            let (term, may_claim) = {
                let known = leadership.borrow_and_update();
                if let Some(leader) = &known.leader
                    && leader.id != cluster.node().id()
                {
                    self.former_leader = Some(leader.id);
                }
                (known.term, known.is_leader && !is_stopping)
            };
            let pause = if may_claim { self.look(term).await } else { LOOK_INTERVAL };

            let next_entry = async {
                // This cannot fail, because `cluster` holds the sender of the channel.
                let _ = applied.changed().await;
                if !has_outboxes(&cluster) {
                    sleep(NO_OUTBOX_PAUSE).await;
                }
            };
            tokio::select! {
                biased;
                Some(ended) = self.steps.join_next() => self.advance(ended),
                () = stop.asked.cancelled(), if !is_stopping => {}
                Ok(()) = leadership.changed() => {}
                () = next_entry, if may_claim => {}
                () = sleep(pause) => {}
            }

            // All slots that are free by now go into one claim.
            while let Some(ended) = self.steps.try_join_next() {
                self.advance(ended);
            }
        }
    }

    /// Begins all work that is due. Returns the time until more may be due without a new entry.
    async fn look(&mut self, term: u64) -> Duration {
        if self.led_since.0 != term {
            self.led_since = (term, Instant::now());
        }
        let backlogs = read(&self.cluster, MachineView::receiver_backlogs).await;
        let route_of = |ReceiverBacklog { module, receiver, .. }| Route { module, receiver };
        let mut routes: Vec<Route> = backlogs.into_iter().flatten().map(route_of).collect();

        // Modules that share a receiver take turns at its slots.
        routes.sort_by_key(|route| self.lanes.get(route).map(|lane| lane.last_claim));
        let is_new = self.led_since.1.elapsed() < SUCCESSION_PAUSE;
        let mut pause = if is_new { SUCCESSION_PAUSE } else { LOOK_INTERVAL };
        for route in routes {
            pause = pause.min(self.serve(route, term).await.unwrap_or(LOOK_INTERVAL));
        }
        pause
    }

    /// Claims the due requests of a route, and finishes its expired claims. Returns the time for
    /// which the next request has to wait, if it waits for nothing else.
    async fn serve(&mut self, route: Route, term: u64) -> Option<Duration> {
        let cluster = self.cluster.clone();
        let receiver = cluster.environment().receivers.for_module(&route.receiver, &route.module);
        let receiver = receiver.map_err(|error| format!("{error:#}"));
        let requests_max = receiver.as_ref().map_or(CLAIM_REQUESTS_MAX, |it| it.requests_max);
        let room = self.room(&route.receiver, requests_max);
        let is_former_leader_gone = self.is_former_leader_gone();
        let lane = self.lanes.entry(route.clone()).or_default();
        if room == 0 || lane.claiming > 0 || cluster.node().proposer().is_full() {
            return None;
        }

        // An answer must not wait, so the quota of handlers holds back the requests.
        let now_us = now_us(&cluster, &cluster.machine().view());
        let is_beside = cluster.machine().view().place(Some(&route.module)).active.is_some();
        if is_beside && let Some(pause) = cluster.job_pause(&route.module, now_us) {
            return Some(pause);
        }

        let (Route { module, receiver: name }, mut cursor) = (route.clone(), lane.cursor);
        let find = move |view: &MachineView| {
            let found = view.due_requests((&module, &name), &mut cursor, now_us, room);
            found.map(|found| (found, cursor))
        };
        let (mut found, cursor) = read(&cluster, find).await?;
        lane.cursor = cursor;

        // A repeatable request need not wait for the lease of a frontend that is gone.
        if is_former_leader_gone && lane.inherited_term != term {
            let Route { module, receiver: name } = route.clone();
            let find = move |view: &MachineView| {
                view.inherited_claims((&module, &name), term, INHERITED_CLAIMS_MAX)
            };
            if let Some(claims) = read(&cluster, find).await.flatten() {
                lane.inherited_term = term;
                found.expired.extend(claims);
            }
        }

        for (id, claim) in found.expired {
            // An open attempt has its own result, even if that is late.
            if lane.open.insert((claim, id.clone())) {
                let attempt = Attempt { route: route.clone(), claim, id };
                let lost = AttemptResult::Lost("its frontend has reported no result".to_owned());
                self.steps.spawn(attempt.finish(cluster.clone(), lost, self.finish_room.clone()));
            }
        }
        if found.due.is_empty() {
            return Some(Duration::from_micros(found.next_due_us?.saturating_sub(now_us)));
        }

        self.last_claim += 1;
        (lane.last_claim, lane.claiming) = (self.last_claim, found.due.len());
        let claim = Claim { route, id: ClaimId { term, number: self.last_claim }, receiver };
        self.steps.spawn(claim.make(cluster, found.due));
        None
    }

    /// Returns whether no other frontend is likely to report a result. One that lives must get its
    /// time, because a repetition casts doubt on a request, and then no refusal is final.
    fn is_former_leader_gone(&self) -> bool {
        let is_silent = |former: NodeId| {
            let status = self.cluster.node().status();
            status.heard.get(&former).is_none_or(|silence| *silence >= SILENCE_MAX)
        };
        self.led_since.1.elapsed() >= SUCCESSION_PAUSE && self.former_leader.is_none_or(is_silent)
    }

    /// Returns the number of requests that the next claim for a receiver may have.
    fn room(&self, receiver: &str, requests_max: usize) -> usize {
        let (mut slots_taken, mut answers) = (0, 0);
        for (route, lane) in &self.lanes {
            if route.receiver.eq_ignore_ascii_case(receiver) {
                slots_taken += lane.claiming + lane.sending;
                answers += lane.open.len() - lane.sending;
            }
        }
        if answers >= WAITING_ANSWERS_MAX {
            return 0;
        }
        requests_max.saturating_sub(slots_taken).min(CLAIM_REQUESTS_MAX)
    }

    /// Begins the steps that follow one that has ended.
    fn advance(&mut self, ended: Result<StepEnd, JoinError>) {
        match ended {
            Ok(StepEnd::Claimed(route, attempts)) => {
                let lane = self.lanes.entry(route).or_default();
                lane.claiming = 0;
                lane.sending += attempts.len();
                for (attempt, dispatch) in attempts {
                    lane.open.insert((attempt.claim, attempt.id.clone()));
                    self.steps.spawn(attempt.send(self.cluster.clone(), dispatch));
                }
            }
            Ok(StepEnd::Sent(attempt, result)) => {
                self.lanes.entry(attempt.route.clone()).or_default().sending -= 1;
                let room = self.finish_room.clone();
                self.steps.spawn(attempt.finish(self.cluster.clone(), result, room));
            }
            Ok(StepEnd::Finished(Attempt { route, claim, id })) => {
                self.lanes.entry(route).or_default().open.remove(&(claim, id));
            }
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            // The runtime shuts down.
            Err(_) => {}
        }
    }
}

fn has_outboxes(cluster: &Cluster) -> bool {
    let view = cluster.machine().view();
    let mut interfaces = view.active_modules().filter_map(|active| active.module.api());
    interfaces.any(|api| !api.outboxes.is_empty())
}

/// Reads the newest state on a thread for blocking work, and logs a failure.
async fn read<T: Send + 'static>(
    cluster: &Cluster,
    work: impl FnOnce(&MachineView) -> Result<T, ViewError> + Send + 'static,
) -> Option<T> {
    let view = cluster.machine().view();
    let found = cluster.blocking(move || work(&view)).await.ok()?;
    if let Err(error) = &found {
        crate::logging::warn!("cannot read the requests of modules: {error}");
    }
    found.ok()
}
