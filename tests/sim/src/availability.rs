//! Checks that the cluster serves during one lasting fault of its network or of a clock.
//!
//! | invariant | bound |
//! |---|---|
//! | if a majority of the voters is connected, a majority serves | [`MAJORITY_SERVES_MS`] |
//! | a frontend that says ready serves | [`READY_SERVES_MS`] |
//! | distance alone causes no election | up to [`ROUND_TRIP_MS`] |
//! | a leader whose clock is wrong hands over | [`OUTVOTED_MS`] |
//!
//! A frontend *serves* if a large write and a linearizable read succeed there. Among an even number
//! of voters, half must serve: the other half cannot elect a leader against them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate::wasm::Request;
use tokio::time::sleep;

use super::clients::ask;
use super::context::Context;
use super::faults;
use super::frontend::Running;
use super::history::{Answer, History, Question};
use super::level::ReadLevel;
use super::mutation::Mutation;
use super::network::Weather;
use super::scenario::Scenario;
use super::world::World;

/// The longest time without service at a majority, in milliseconds.
const MAJORITY_SERVES_MS: u64 = 8_000;
/// The longest time for which a frontend says ready and does not serve, in milliseconds. A leader
/// whose large packets are lost needs 3 s to hand over, and 5 s to find that out as a follower too.
const READY_SERVES_MS: u64 = 9_000;
/// The time within which a leader with a wrong clock must be replaced, in milliseconds.
const OUTVOTED_MS: u64 = 4_000;
/// The usual round trips that must cause no election, in milliseconds. Jitter adds up to a quarter.
const ROUND_TRIP_MS: std::ops::RangeInclusive<u64> = 60..=400;
/// Duration of a fault, in milliseconds. It is longer than each bound.
const FAULT_MS: u64 = 10_000;
/// Duration of the idle time at a distance, in milliseconds.
const IDLE_MS: u64 = 6_000;
/// Pause between two looks at the frontends, in milliseconds.
const LOOK_MS: u64 = 100;
/// Pause between two writes at one frontend.
const PAUSE: Duration = Duration::from_millis(200);
/// Size of a written value. No narrow link lets it pass.
const VALUE_BYTES: usize = 2 * faults::PACKET_BYTES;
/// Probability of this check in a seed without a scenario, in millionths.
const RATE: u64 = 400_000;

/// A lasting fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ordeal {
    /// Nobody can call the leader.
    ClosedLeader,
    /// One frontend cannot call the leader.
    ClosedCaller,
    /// The large packets of the leader are lost.
    NarrowLeader,
    /// The large packets from or to another frontend are lost.
    NarrowMember,
    /// All large packets are lost, so that no leader can commit.
    NarrowAll,
    /// Random links have random faults.
    Links,
    Distance,
    /// The leader's clock is wrong by days.
    Leap,
}

/// All ordeals with their names in the report.
const ORDEALS: [(Ordeal, &str); 8] = [
    (Ordeal::ClosedLeader, "ordeal: nobody can call the leader"),
    (Ordeal::ClosedCaller, "ordeal: one cannot call the leader"),
    (Ordeal::NarrowLeader, "ordeal: the leader loses large packets"),
    (Ordeal::NarrowMember, "ordeal: one loses large packets"),
    (Ordeal::NarrowAll, "ordeal: all lose large packets"),
    (Ordeal::Links, "ordeal: faults of random links"),
    (Ordeal::Distance, "ordeal: a long distance"),
    (Ordeal::Leap, "ordeal: the leader's clock leaps"),
];

/// The events of [`Scenario::Availability`].
pub(super) const EVENTS: [&str; 8] = {
    let [a, b, c, d, e, f, g, h] = ORDEALS;
    [a.1, b.1, c.1, d.1, e.1, f.1, g.1, h.1]
};

/// By host, the last time at which its frontend has served, in milliseconds.
pub(super) type Served = Arc<Mutex<BTreeMap<usize, u64>>>;

impl World {
    /// Puts a healed cluster without clients through ordeals. Returns false after a violation.
    pub(super) fn endure(&mut self) -> bool {
        let lacks_repair = |it: Mutation| it.repair().is_some() && !it.is_of_liveness();
        let is_wanted = self.plan.scenario == Some(Scenario::Availability)
            || self.context.mutation.is_some_and(lacks_repair);
        let rounds = if is_wanted { 3 } else { u64::from(self.context.dice.chance(RATE)) };
        (0..rounds).all(|_| self.endure_one() && self.agree() && self.settle())
    }

    fn endure_one(&mut self) -> bool {
        if !self.agree() {
            return false;
        }
        let Some((leader, _)) = self.agreed_leader() else { return true };
        let context = Arc::clone(&self.context);
        let mut others = self.members();
        others.retain(|at| *at != leader);
        let (ordeal, name) = *context.dice.pick(&ORDEALS);
        // One clock is only outvoted by a majority without it.
        if others.is_empty() || (ordeal == Ordeal::Leap && !self.can_be_outvoted(leader)) {
            return true;
        }
        let other = *context.dice.pick(&others);
        context.count(name);
        context.say(&format!("{name} (leader {leader}, other {other})"));
        let term = self.newest_term();
        match ordeal {
            Ordeal::ClosedLeader => faults::close_port(self, leader, 1_000_000),
            Ordeal::ClosedCaller => self.network.close_port(other, leader),
            Ordeal::NarrowLeader => faults::narrow(self, leader, true),
            Ordeal::NarrowMember => faults::narrow(self, other, context.dice.chance(500_000)),
            Ordeal::NarrowAll => {
                (0..self.hosts.len()).for_each(|at| faults::narrow(self, at, true))
            }
            Ordeal::Links => self.damage_links(),
            Ordeal::Distance => {
                let one_way = context.dice.within(&ROUND_TRIP_MS) / 2;
                let delay_ms = one_way * 3 / 4..=one_way * 5 / 4;
                context.say(&format!("messages take {delay_ms:?} ms"));
                self.network.set_weather(Weather { delay_ms, ..Weather::default() });
            }
            Ordeal::Leap => faults::leap(self, leader),
        }
        // A fault often begins while nobody writes.
        let idle_ms = if ordeal == Ordeal::Distance { IDLE_MS } else { context.dice.below(1_500) };
        let is_well = (0..idle_ms).all(|_| self.step())
            && (ordeal != Ordeal::Leap || self.is_outvoted(leader))
            && self.keeps_serving();
        if is_well && ordeal == Ordeal::Distance && self.newest_term() != term {
            context.violate("distance alone has caused an election".to_owned());
        }
        self.quieten();
        context.violation().is_none()
    }

    pub(super) fn can_be_outvoted(&self, leader: usize) -> bool {
        2 * self.others_than(leader).len() > self.oracle.lock().committed_voters().len()
    }

    fn is_outvoted(&mut self, leader: usize) -> bool {
        let is_replaced = |world: &Self| world.leader().is_some_and(|(host, _)| host != leader);
        self.until(OUTVOTED_MS, "a leader whose clock is wrong hands over", is_replaced)
    }

    pub(super) fn newest_term(&self) -> Option<u64> {
        let term = |at| Some(self.running(at)?.cluster.node().watch().borrow().term);
        self.members().into_iter().filter_map(term).max()
    }

    fn damage_links(&self) {
        let (dice, members) = (&self.context.dice, self.members());
        for _ in 0..dice.within(&(1..=members.len() as u64)) {
            let (one, other) = (*dice.pick(&members), *dice.pick(&members));
            match dice.below(3) {
                _ if one == other => continue,
                0 => self.network.cut(one, other),
                1 => self.network.close_port(one, other),
                _ => self.network.narrow(one, other, faults::PACKET_BYTES),
            }
            self.context.say(&format!("a fault from host {one} to host {other}"));
        }
    }

    /// Returns whether a majority, made of these voters, has faultless links among itself.
    pub(super) fn has_connected_majority(&self, voters: &[usize]) -> bool {
        let size = self.oracle.lock().committed_voters().len();
        (0..1_u32 << voters.len()).any(|chosen| {
            let some = voters.iter().zip(0..).filter(|(_, bit)| chosen & (1 << bit) != 0);
            let some: Vec<_> = some.map(|(at, _)| *at).collect();
            let reaches_all = |one: &usize| some.iter().all(|to| self.network.connects(*one, *to));
            2 * some.len() > size && some.iter().all(reaches_all)
        })
    }

    /// Starts a client at each running member. They end when the returned flag is set.
    pub(super) fn use_each_frontend(&self) -> (Served, Arc<AtomicBool>) {
        let (now, members) = (self.context.now_ms(), self.members());
        let served = Arc::new(Mutex::new(members.iter().map(|at| (*at, now)).collect()));
        let stop = Arc::new(AtomicBool::new(false));
        for (host, running) in members.iter().filter_map(|at| Some((*at, self.running(*at)?))) {
            let (context, history) = (Arc::clone(&self.context), Arc::clone(&self.history));
            let user = User { host, context, history, served: Arc::clone(&served) };
            self.start_client(user.run(running, Arc::clone(&stop)));
        }
        (served, stop)
    }

    /// Lets a client use each frontend for [`FAULT_MS`], and checks the two bounds.
    fn keeps_serving(&mut self) -> bool {
        let (began, members, voters) = (self.context.now_ms(), self.members(), self.followers());
        let since_now = || members.iter().map(|at| (*at, began)).collect::<BTreeMap<_, _>>();
        let (served, stop) = self.use_each_frontend();
        let (is_connected, mut unready) = (self.has_connected_majority(&voters), since_now());
        let size = self.oracle.lock().committed_voters().len();
        while self.context.now_ms() < began + FAULT_MS && (0..LOOK_MS).all(|_| self.step()) {
            let (now, served) = (self.context.now_ms(), served.lock().clone());
            let serving = voters.iter().filter(|at| now - served[*at] <= MAJORITY_SERVES_MS);
            if is_connected && 2 * serving.count() < size {
                self.fail(format!(
                    "a connected majority has not served for {MAJORITY_SERVES_MS} ms"
                ));
            }
            for at in &members {
                if !self.says_ready(*at) {
                    unready.insert(*at, now);
                } else if now - served[at].max(unready[at]) > READY_SERVES_MS {
                    self.fail(format!(
                        "host {at} says ready, and not served for {READY_SERVES_MS} ms"
                    ));
                }
            }
        }
        stop.store(true, Ordering::Relaxed);
        self.context.violation().is_none()
    }

    pub(super) fn says_ready(&self, at: usize) -> bool {
        let Some(running) = self.running(at) else { return false };
        // Ages must be read by the clock of that host.
        let _runtime = running.handle().enter();
        let status = running.health.status();
        status.contact_problem.is_empty() && status.stalled.is_empty()
    }

    pub(super) fn fail(&self, what: String) {
        self.explain();
        self.context.violate(what);
    }
}

/// A client that stays at one frontend.
struct User {
    host: usize,
    context: Arc<Context>,
    history: Arc<Mutex<History>>,
    served: Served,
}

impl User {
    async fn run(self, running: Running, stop: Arc<AtomicBool>) {
        let Some(connection) = running.connect() else { return };
        let (key, level) = (Bytes::from(format!("large{}", self.host)), ReadLevel::Linearizable);
        for sql in level.settings().into_iter().chain(["SET query_timeout = 3".to_owned()]) {
            connection.ask(Request::Text(sql)).await;
        }
        while !stop.load(Ordering::Relaxed) {
            let value = format!("{:VALUE_BYTES$}", self.context.moment()).into();
            let (put, get) = (
                Question::Put { key: key.clone(), value },
                Question::Get { key: key.clone(), level },
            );
            let mut is_served = true;
            for question in [put, get] {
                let operation = ask(&self.context, (0, self.host), &connection, question, 0).await;
                is_served = matches!(operation.answer, Answer::Done { .. } | Answer::Read { .. });
                self.history.lock().operations.push(operation);
                if !is_served {
                    break;
                }
            }
            if is_served {
                self.served.lock().insert(self.host, self.context.now_ms());
            }
            sleep(PAUSE).await;
        }
    }
}
