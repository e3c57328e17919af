//! An entry that no frontend can apply, and the operator who aborts its commands.
//!
//! The oracle and the history judge as always: an abort that costs an acknowledged write, or that
//! leaves two states, is a violation.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate::types::Entry;
use quorate::types::abort::Abort;
use tokio::sync::oneshot::error::TryRecvError;

use super::changes::{ResultReceiver, execute_within};
use super::clients::Client;
use super::ending::HEALING_MS;
use super::mutation::Mutation;
use super::scenario::Scenario;
use super::world::World;

/// Time in which a blocked frontend tries the entry again, in milliseconds.
const RETRY_MS: u64 = 2_500;
/// Time within which the operator gets past an entry, in milliseconds.
const RESCUE_MS: u64 = 120_000;
/// Time limit of the statement, in seconds. It covers an election, and a frontend that is silent.
const ABORT_TIMEOUT_S: u64 = 30;
/// Probability that a frontend crashes during a statement, in millionths per millisecond.
const CRASH_RATE: u64 = 2_000;
/// The number of crashes in one rescue.
const CRASHES_MAX: u32 = 4;
/// The number of clients that write while an entry is poisoned.
const CLIENTS: u64 = 3;

const RESCUED: &str = "poison: entries that the operator got past";
const CRASHED: &str = "poison: crashes during an abort";
const SKIPPED: &str = "poison: wrong states replaced by a snapshot";
const CURED: &str = "poison: faults that ended during an abort";
const REFUSED: &str = "poison: aborts refused for a leader that has answered";

/// The events of [`Scenario::Poison`].
pub(super) const EVENTS: [&str; 5] = [RESCUED, CRASHED, SKIPPED, CURED, REFUSED];

/// The entry whose commands fail, and the hosts on which they do not.
#[derive(Default)]
pub(super) struct Poison {
    pub lsn: Option<u64>,
    immune: BTreeSet<usize>,
    /// The host that may run the commands although they are aborted, and whether it has done so.
    stray: Option<(usize, bool)>,
}

impl Poison {
    /// Returns the entry that a host cannot apply.
    pub fn lsn_for(&self, host: usize) -> Option<u64> {
        if self.immune.contains(&host) { None } else { self.lsn }
    }

    /// Notes the entries that a host has applied. Returns whether its state is expected to be wrong.
    pub fn strays(&mut self, host: usize, applied: &[Entry]) -> bool {
        let Some((_, has_strayed)) = self.stray.as_mut().filter(|(stray, _)| *stray == host) else {
            return false;
        };
        *has_strayed |= applied.iter().any(|entry| Some(entry.log_id.index) == self.lsn);
        *has_strayed
    }

    /// Notes that a snapshot has replaced the state of a host.
    pub fn note_snapshot(&mut self, host: usize) {
        self.stray.take_if(|(stray, _)| *stray == host);
    }
}

/// Clients write until this is dropped.
struct Load(Arc<AtomicBool>);

impl Drop for Load {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl World {
    /// Returns false after a violation.
    pub(super) fn survives_poison(&mut self) -> bool {
        let has_passed = match (self.plan.scenario, self.context.mutation) {
            (_, Some(Mutation::IgnoredHold)) => self.passes(&[Self::cure_during_abort]),
            (_, Some(Mutation::UnaskedLeader)) => self.passes(&[Self::lose_answering_leader]),
            (Some(Scenario::Poison), _) => self.passes(&[
                Self::abort_among_crashes,
                Self::abort_without_stray,
                Self::cure_during_abort,
                Self::lose_answering_leader,
            ]),
            _ => true,
        };
        self.hosts.iter_mut().for_each(|host| host.diverged = false);
        has_passed
    }

    /// All frontends are poisoned. One may be down from the beginning, and others crash.
    fn abort_among_crashes(&mut self, leader: usize) {
        let absent = self.others_than(leader)[0];
        if self.context.dice.chance(500_000) {
            self.crash(absent, "it is down during the abort", true);
            self.hosts[absent].starts_at = Some(u64::MAX);
        }
        let _load = self.let_writers_in();
        let Some(lsn) = self.poison_next(leader, None) else { return };

        let term = |world: &Self| world.newest_term().unwrap_or_default();
        let before = term(self);
        self.rest(2 * RETRY_MS);
        if term(self) > before {
            self.context.violate("blocked frontends pass the leadership round".to_owned());
        }

        if self.rescue(lsn, CRASHES_MAX) {
            self.context.count(RESCUED);
        }
    }

    /// A follower is cut off, and runs the command while the others abort it.
    fn abort_without_stray(&mut self, leader: usize) {
        let load = self.let_writers_in();
        let Some(lsn) = self.poison_next(leader, None) else { return };

        // Its clients would read results that are going to be undone.
        drop(load);
        let is_quiet = |world: &Self| Arc::strong_count(&world.clients_run) == 1;
        if !self.until(HEALING_MS, "the clients end", is_quiet) {
            return;
        }

        let stray = self.others_than(leader)[0];
        self.isolate(stray);
        self.hosts[stray].diverged = true;
        self.context.poison.lock().stray = Some((stray, false));
        self.context.poison.lock().immune.insert(stray);
        if !self.until(HEALING_MS, "the command runs", |world| world.has_applied(stray, lsn))
            || !self.rescue(lsn, 0)
        {
            return;
        }

        self.network.heal();
        let is_replaced = |world: &Self| {
            let running = world.running(stray);
            world.context.poison.lock().stray.is_none()
                && running.is_some_and(|it| it.cluster.machine().quarantine().is_none())
        };
        if self.until(HEALING_MS, "a wrong state is replaced", is_replaced) {
            self.context.count(SKIPPED);
        }
    }

    /// The fault ends on all frontends when the abort is in the leader's log, and in no other.
    fn cure_during_abort(&mut self, leader: usize) {
        let _load = self.let_writers_in();
        let Some(lsn) = self.poison_next(leader, None) else { return };
        let _answer = self.abort_at(leader, lsn);
        if !self.until(HEALING_MS, "the abort is appended", |world| world.ends_with_abort(leader)) {
            return;
        }

        self.context.count(CURED);
        self.members().into_iter().for_each(|host| self.isolate(host));
        self.context.poison.lock().immune = (0..self.hosts.len()).collect();
        self.rest(RETRY_MS);
    }

    /// Only the leader can run the command. It answers clients, and is lost.
    fn lose_answering_leader(&mut self, leader: usize) {
        let _load = self.let_writers_in();
        let Some(lsn) = self.poison_next(leader, Some(leader)) else { return };
        self.rest(RETRY_MS);
        self.isolate(leader);

        let mut answer = self.abort_at(self.others_than(leader)[0], lsn);
        let result = loop {
            match answer.try_recv() {
                Ok(result) => break result,
                Err(TryRecvError::Empty) if self.step() => {}
                Err(_) => return,
            }
        };
        self.context.say(&format!("the abort without the leader: {result:?}"));
        match result {
            Ok(()) => self.context.violate("an answered command is aborted".to_owned()),
            Err(failure) if failure.message.contains("FORCE") => self.context.count(REFUSED),
            Err(_) => {}
        }
        self.context.poison.lock().immune = (0..self.hosts.len()).collect();
    }

    fn let_writers_in(&self) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        for _ in 0..CLIENTS {
            let client = Client {
                // Each value has the id of its client, and must be unique.
                id: 1000 + self.context.moment(),
                context: Arc::clone(&self.context),
                reachable: Arc::clone(&self.reachable),
                history: Arc::clone(&self.history),
                keys: self.plan.keys,
                carries_token: true,
                think_ms: 0..=20,
            };
            self.start_client(client.run(Arc::clone(&stop)));
        }
        Load(stop)
    }

    /// Poisons entries until one blocks all followers that run, except `immune`. Returns its LSN.
    fn poison_next(&mut self, leader: usize, immune: Option<usize>) -> Option<u64> {
        let mut victims = self.others_than(leader);
        victims.push(leader);
        victims.retain(|host| Some(*host) != immune && self.serves(*host));

        let end = self.context.now_ms() + HEALING_MS;
        while self.context.now_ms() < end {
            let lsn = self.oracle.lock().last_committed() + 1;
            let immune = immune.into_iter().collect();
            *self.context.poison.lock() = Poison { lsn: Some(lsn), immune, stray: None };

            // An entry without commands of the module passes.
            let all = |world: &Self, holds: fn(&Self, usize, u64) -> bool| {
                victims.iter().all(|host| holds(world, *host, lsn))
            };
            let is_met =
                |world: &Self| all(world, Self::is_blocked) || all(world, Self::has_applied);
            if !self.until(HEALING_MS, "the followers meet an entry", is_met) {
                return None;
            }
            if all(self, Self::is_blocked) {
                self.context.say(&format!("LSN {lsn} is poisoned"));
                return Some(lsn);
            }
        }
        None
    }

    /// Runs the statement on blocked frontends until an entry is applied. It may have several
    /// poisoned commands. Returns false after a violation.
    fn rescue(&mut self, lsn: u64, mut crashes_left: u32) -> bool {
        let end = self.context.now_ms() + RESCUE_MS;
        let mut pending: Option<ResultReceiver> = None;
        while self.oracle.lock().last_committed() < lsn {
            if self.context.now_ms() >= end {
                self.explain();
                self.context.violate(format!("the operator does not get past LSN {lsn}"));
            }

            match pending.as_mut().map(ResultReceiver::try_recv) {
                Some(Err(TryRecvError::Empty)) => {}
                answer => {
                    answer.inspect(|answer| self.context.say(&format!("the abort: {answer:?}")));
                    let mut blocked = self.members();
                    blocked.retain(|host| self.is_blocked(*host, lsn));
                    let host = (!blocked.is_empty()).then(|| *self.context.dice.pick(&blocked));
                    pending = host.map(|host| self.abort_at(host, lsn));
                }
            }

            // The steps of an abort follow each other within milliseconds.
            let holds = |host: &usize| {
                self.running(*host).is_some_and(|it| it.cluster.machine().hold_term().is_some())
            };
            let rate = if self.members().iter().any(holds) { 50 * CRASH_RATE } else { CRASH_RATE };
            if crashes_left > 0 && self.context.dice.chance(rate) {
                crashes_left -= 1;
                self.context.count(CRASHED);
                let victim = *self.context.dice.pick(&self.members());
                self.crash(victim, "during an abort", self.context.dice.chance(500_000));
            }
            if !self.step() {
                return false;
            }
        }
        true
    }

    fn abort_at(&self, host: usize, lsn: u64) -> ResultReceiver {
        let running = self.running(host).expect("a blocked frontend runs");
        let statement = format!("ALTER SYSTEM ABORT COMMAND AT LSN {lsn}");
        execute_within(ABORT_TIMEOUT_S, &running, statement)
    }

    fn isolate(&self, host: usize) {
        for other in (0..self.hosts.len()).filter(|other| *other != host) {
            self.network.cut(host, other);
            self.network.cut(other, host);
        }
    }

    fn is_blocked(&self, host: usize, lsn: u64) -> bool {
        let blocked = self.running(host).and_then(|running| running.cluster.machine().blocked());
        blocked.is_some_and(|blocked| blocked.command.lsn.0 == lsn)
    }

    fn has_applied(&self, host: usize, lsn: u64) -> bool {
        self.running(host).is_some_and(|running| running.cluster.machine().lsn().0 >= lsn)
    }

    fn ends_with_abort(&self, host: usize) -> bool {
        let last_lsn = self.running(host).and_then(|it| it.cluster.node().status().last_lsn);
        let last = last_lsn.and_then(|lsn| {
            let record = self.hosts[host].disk.log.seen(lsn.0)?;
            quorate::storage::log::unseal_entry(lsn.0, &record).ok()
        });
        last.as_ref().and_then(Abort::decided_by).is_some()
    }
}
