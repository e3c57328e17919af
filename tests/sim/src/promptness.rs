//! Checks that a healthy cluster waits only for the network, and holds no needless election.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate::wasm::Request;
use tokio::time::sleep;

use super::clients::ask;
use super::history::{Answer, Question};
use super::level::ReadLevel;
use super::mutation::Mutation;
use super::network::Weather;
use super::scenario::Scenario;
use super::world::World;

/// The time within which a crashed leader has a successor. The shortest lease is 150 ms.
const REPLACED_MS: u64 = 50;
/// The duration of a fault, and of the calm around it. It is longer than an election by the timer.
const FAULT_MS: u64 = 1_000;
const ROUND_TRIP_MS: u64 = 200;
/// The time in which all frontends measure a new distance.
const MEASURED_MS: u64 = 4_000;
/// The clients at each frontend. They begin at different times within one round trip.
const CLIENTS: u64 = 4;

/// The events of [`Scenario::Promptness`].
pub(super) const EVENTS: [&str; 3] =
    ["prompt: up to three voters", "prompt: more than three voters", "prompt: with observers"];

impl World {
    /// Returns false after a violation.
    pub(super) fn is_timely(&mut self) -> bool {
        self.is_prompt() && self.bears_slowness() && self.survives_poison()
    }

    fn is_prompt(&mut self) -> bool {
        if self.plan.scenario != Some(Scenario::Promptness)
            && self.context.mutation != Some(Mutation::UnconfirmedRead)
        {
            return true;
        }
        let checks: [fn(&mut Self, usize); 6] = [
            |world, leader| world.reset_and_reject(leader, &[], 0),
            |world, leader| world.reset_and_reject(leader, &world.others_than(leader)[..1], 0),
            |world, leader| world.reset_and_reject(leader, &world.members(), 1),
            Self::crash_leader,
            Self::read_at_deposed_leader,
            Self::count_round_trips,
        ];
        self.passes(&checks)
    }

    /// Runs each check on a calm cluster. A check gets the host of the leader.
    pub(super) fn passes(&mut self, checks: &[fn(&mut Self, usize)]) -> bool {
        checks.iter().all(|check| {
            self.rest(FAULT_MS);
            if let Some((leader, _)) = self.agreed_leader().filter(|it| self.can_be_outvoted(it.0))
            {
                check(self, leader);
            }
            self.quieten();
            self.context.violation().is_none() && self.agree() && self.settle()
        })
    }

    pub(super) fn rest(&mut self, time_ms: u64) {
        self.happens(time_ms, |_| false);
    }

    /// Resets all connections, while the leader's port refuses some callers.
    fn reset_and_reject(&mut self, leader: usize, callers: &[usize], elections_max: u64) {
        let before = self.newest_term().unwrap_or_default();
        callers.iter().for_each(|caller| self.network.reject(*caller, leader));
        self.network.reset();
        self.rest(FAULT_MS);
        self.network.heal();
        self.rest(FAULT_MS);
        let elections = self.newest_term().unwrap_or_default() - before;
        if elections > elections_max {
            self.context
                .violate(format!("{elections} elections after a reset, with {callers:?} rejected"));
        }
    }

    fn crash_leader(&mut self, leader: usize) {
        self.crash(leader, "crash of the leader", true);
        self.hosts[leader].starts_at = Some(self.context.now_ms() + FAULT_MS);
        self.until(REPLACED_MS, "a crashed leader is replaced at once", |world| {
            world.leader().is_some()
        });
    }

    /// The check of the history finds the read if it misses the successor's write.
    fn read_at_deposed_leader(&mut self, leader: usize) {
        let others = self.others_than(leader);
        for other in self.members() {
            self.network.cut(leader, other);
            self.network.cut(other, leader);
        }
        let key = || Bytes::from_static(b"deposed");
        self.rest(FAULT_MS);
        self.check_time(others[0], vec![Question::Put { key: key(), value: key() }], MEASURED_MS);
        self.send(leader, vec![Question::Get { key: key(), level: ReadLevel::Linearizable }]);
        self.rest(FAULT_MS);
    }

    fn count_round_trips(&mut self, leader: usize) {
        let voters = self.followers();
        self.context.count(EVENTS[usize::from(voters.len() > 3)]);
        if self.members().len() > voters.len() {
            self.context.count(EVENTS[2]);
        }
        let delay_ms = ROUND_TRIP_MS / 2..=ROUND_TRIP_MS / 2;
        self.network.set_weather(Weather { delay_ms, ..Weather::default() });
        self.rest(MEASURED_MS);
        let key = || Bytes::from_static(b"prompt");
        for host in self.members() {
            let reads =
                (0..CLIENTS).map(|_| Question::Get { key: key(), level: ReadLevel::Linearizable });
            self.check_time(host, reads.collect(), ROUND_TRIP_MS * 12 / 10);
        }
        for host in voters {
            let value = |client| format!("prompt {host} {client}").into();
            let writes =
                (0..CLIENTS).map(|client| Question::Put { key: key(), value: value(client) });
            let tenths = if host == leader { 12 } else { 22 };
            self.check_time(host, writes.collect(), ROUND_TRIP_MS * tenths / 10);
        }
    }

    /// Sends each question by a client of its own. The list gets the time of each success.
    fn send(&self, host: usize, questions: Vec<Question>) -> Arc<Mutex<Vec<u64>>> {
        let times_ms = Arc::new(Mutex::new(Vec::new()));
        for (question, client) in questions.into_iter().zip(0..) {
            let Some(running) = self.running(host) else { break };
            let context = Arc::clone(&self.context);
            let history = Arc::clone(&self.history);
            let times_ms = Arc::clone(&times_ms);
            self.start_client(async move {
                let Some(connection) = running.connect() else { return };
                if let Question::Get { level, .. } = &question {
                    for sql in level.settings() {
                        connection.ask(Request::Text(sql)).await;
                    }
                }
                sleep(Duration::from_millis(client * ROUND_TRIP_MS / CLIENTS)).await;
                let operation = ask(&context, (0, host), &connection, question, 0).await;
                if matches!(operation.answer, Answer::Done { .. } | Answer::Read { .. }) {
                    times_ms.lock().push(context.now_ms() - operation.began_ms);
                }
                history.lock().operations.push(operation);
            });
        }
        times_ms
    }

    /// Checks the median time of the answers.
    fn check_time(&mut self, host: usize, questions: Vec<Question>, time_max_ms: u64) {
        let what = format!("{:?} at host {host}", questions[0]);
        let count = questions.len();
        let times_ms = self.send(host, questions);
        if self.until(MEASURED_MS, &what, |_| times_ms.lock().len() == count) {
            let mut times_ms = times_ms.lock();
            times_ms.sort_unstable();
            self.context.say(&format!("{what} takes {times_ms:?} ms"));
            if times_ms[times_ms.len() / 2] > time_max_ms {
                self.context.violate(format!("{what} takes {times_ms:?} ms"));
            }
        }
    }
}
