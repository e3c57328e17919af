//! The end of a run: faults stop, the cluster must recover in time, and the final state is checked.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::history::Answer;
use super::network::Weather;
use super::world::{Host, World};
use super::{faults, founding};

/// Time within which the cluster must recover after the last fault, in milliseconds.
pub(super) const HEALING_MS: u64 = 20_000;
/// Time after which frontends that cannot find the others get their addresses, in milliseconds.
const LOST_MS: u64 = 8_000;
/// Time after the recovery for delayed messages to arrive, in milliseconds.
const STRAGGLING_MS: u64 = 500;
/// Time during which the idle cluster must then write nothing, in milliseconds.
const IDLE_MS: u64 = 1_500;
/// Time within which a connected majority must elect a leader, in milliseconds.
const DEAF_MS: u64 = 10_000;
/// Time within which a command must succeed after a leadership transfer to a frontend that cannot
/// take over, in milliseconds.
const HANDOVER_MS: u64 = 3_000;
/// Time for which the frontend that cannot take over is paused, in milliseconds.
const PAUSE_MS: u64 = 2 * HANDOVER_MS;
/// Probability of the test with a deaf leader (one that receives nothing), in millionths.
pub(super) const BRIDGE_RATE: u64 = 300_000;

impl World {
    /// Cuts the links so that the leader receives nothing and only one follower receives the
    /// leader's messages. There is no majority without that follower. So it must stop following the
    /// old leader, and the connected followers must elect a new one while the links stay cut.
    /// Returns false after a violation.
    pub(super) fn stand_a_deaf_leader(&mut self) -> bool {
        self.quieten();
        // All members must follow the leader. Isolating an outdated leader would cause no election.
        if !self.agree() {
            return false;
        }
        let Some((leader, _)) = self.agreed_leader() else { return true };
        let others = self.others_than(leader);
        let needed = self.oracle.lock().followers().len() / 2 + 1;
        // There may be too few followers for this test.
        let Some(cut_off) = others.len().checked_sub(needed) else { return true };
        let connected = &others[cut_off..];
        let Some(listener) = connected.first() else { return true };
        self.context.count("deaf leaders");
        self.context.say(&format!(
            "host {leader} leads and receives nothing; host {listener} receives its messages"
        ));
        for at in 0..self.hosts.len() {
            for to in (0..self.hosts.len()).filter(|to| *to != at) {
                let stays = (connected.contains(&at) && connected.contains(&to))
                    || (at == leader && to == *listener);
                if !stays {
                    self.network.cut(at, to);
                }
            }
        }
        let before = self.oracle.lock().last_committed();
        // A new leader commits at least its first entry.
        let replaced = |world: &Self| {
            let leads = |at: &usize| {
                let running = world.running(*at);
                running.is_some_and(|running| running.cluster.node().watch().borrow().is_leader)
            };
            connected.iter().any(leads) && world.oracle.lock().last_committed() > before
        };
        self.until(DEAF_MS, "a connected majority elects a leader", replaced)
    }

    /// Waits until all members serve and agree on a leader, and no change of members or modules is
    /// pending. Returns false after a violation.
    pub(super) fn agree(&mut self) -> bool {
        let agreed = |world: &Self| {
            world.agreed_leader().is_some()
                && (!world.plan.has_changes() || world.operator_is_done())
                && world.publisher.pending.is_idle()
        };
        self.until_all_is_well("all members serve and agree on the leader and the registry", agreed)
    }

    /// Makes the leader transfer leadership to a follower that is paused or cut off. A command must
    /// succeed within [`HANDOVER_MS`], while that follower is still paused or cut off. Returns
    /// false after a violation.
    pub(super) fn hand_over_to_nobody(&mut self) -> bool {
        self.quieten();
        if !self.agree() {
            return false;
        }
        let Some((leader, _)) = self.agreed_leader() else { return true };
        let others = self.others_than(leader);
        let [target, ref others @ ..] = others[..] else { return true };
        // A frontend whose state is older than its registration cannot announce itself.
        let knows_itself = |at: &usize| {
            let running = self.running(*at)?;
            let own = running.cluster.identity().node;
            running.cluster.machine().view().frontend(own).map(|_| ())
        };
        let other = others.iter().copied().find(|at| knows_itself(at).is_some());
        let Some(other) = other else { return true };
        if !self.survives(Some(target), None) {
            return true;
        }
        self.context.count("leaders that hand over to an unreachable frontend");
        self.context.say(&format!("host {leader} must hand over to host {target}"));
        faults::make_unreachable(self, target, PAUSE_MS);
        faults::transfer(self, target);
        if !(0..self.context.dice.below(200)).all(|_| self.step()) {
            return false;
        }
        let asked = self.run_on(other, |running| founding::announce(running, HANDOVER_MS));
        // The command may fail if an earlier drop of `other`, whose outcome was unknown, takes
        // effect meanwhile.
        if let Some(Err(failure)) = asked
            && self.serves(other)
            && self.is_member(other)
        {
            self.explain();
            let what = format!(
                "no leader {HANDOVER_MS} ms after a transfer to an unreachable frontend: {failure}"
            );
            self.context.violate(what);
        }
        self.context.violation().is_none()
    }

    /// Ends all faults.
    pub(super) fn quieten(&mut self) {
        self.context.say("all faults end");
        self.crash_rate.store(0, Ordering::Relaxed);
        self.context.warehouse_fault_rate.store(0, Ordering::Relaxed);
        self.context.install_crash_rate.store(0, Ordering::Relaxed);
        self.network.set_weather(Weather::default());
        self.network.heal();
        faults::end_leap(self);
        self.mend_programs();
        self.publisher.is_done = true;
        let now = self.context.now_ms();
        for host in &mut self.hosts {
            host.disk.recover();
            host.disk.log.mend();
            host.paused_until = host.paused_until.map(|_| now);
            host.starts_at = host.starts_at.map(|_| now);
        }
        // Frontends that wait to join are restarted, because their helpers may not be members any
        // more.
        for at in self.victims() {
            if self.hosts[at].disk.identity().is_none() {
                self.restart_soon(at, "it gets other helpers");
            }
        }
    }

    /// Works like [`until`](Self::until), after all faults. A frontend that moved, waits to join or
    /// has an old registry may know only addresses at which no member is left. After [`LOST_MS`],
    /// the operator restarts these frontends and gives them the current addresses.
    fn until_all_is_well(&mut self, what: &str, holds: impl Fn(&Self) -> bool) -> bool {
        if self.plan.has_changes() && !self.gives_addresses {
            if self.happens(LOST_MS, &holds) {
                return true;
            }
            if self.context.violation().is_some() {
                return false;
            }
            self.gives_addresses = true;
            for at in self.victims() {
                let joins = self.hosts[at].disk.identity().is_none();
                if joins || self.knows_no_member(at) || self.network.has_moved(at) {
                    self.restart_soon(at, "it gets the addresses of the others");
                }
            }
        }
        self.until(HEALING_MS, what, holds)
    }

    /// Returns whether the frontend of a host runs, but its registry lists no other member. This
    /// happens if all others were replaced while it was down. No leader calls a dropped frontend,
    /// so that one also needs the current address of a member.
    fn knows_no_member(&self, at: usize) -> bool {
        let Some(running) = self.running(at) else { return false };
        let view = running.cluster.machine().view();
        let is_listed = |other: usize| {
            let own = self.hosts[other].disk.identity();
            own.and_then(|own| view.frontend(own.node)).is_some_and(|listed| {
                !self.is_dropped(at) || listed.address() == self.network.address(other)
            })
        };
        !self.members().into_iter().any(|other| other != at && is_listed(other))
    }

    /// Ends the frontend of a host if it runs, and starts it again in the next step.
    fn restart_soon(&mut self, at: usize, why: &str) {
        if self.hosts[at].process.is_some() {
            self.crash(at, why, true);
            self.hosts[at].starts_at = Some(self.context.now_ms() + 1);
        }
    }

    fn operator_is_done(&self) -> bool {
        self.operator.pending.is_idle() && self.is_settled()
    }

    /// Ends all faults and waits until the cluster has recovered. Returns false after a violation.
    pub(super) fn heal(&mut self) -> bool {
        self.quieten();
        let healed_from = self.context.now_ms();
        let since = self.history.lock().operations.len();
        // All members know the same leader, and clients get answers.
        let well = |world: &Self| {
            let leaders: Vec<_> = world
                .members()
                .iter()
                .map(|at| world.running(*at)?.cluster.node().status().leader)
                .collect();
            leaders.iter().all(|leader| leader.is_some() && *leader == leaders[0])
                && world.history.lock().operations.len() > since + 20
        };
        if !self.until_all_is_well("a leader is known and clients are answered", well) {
            return false;
        }
        self.stop_clients.store(true, Ordering::Relaxed);
        let is_settled = self.settle();
        self.context.say(&format!("healed after {} ms", self.context.now_ms() - healed_from));
        is_settled
    }

    /// Waits until all clients have ended and all members are ready and have applied all entries.
    /// Returns false after a violation.
    pub(super) fn settle(&mut self) -> bool {
        let settled = |world: &Self| {
            let last = world.oracle.lock().last_committed();
            let has_applied = |at: &usize| {
                world.running(*at).is_some_and(|running| running.cluster.machine().lsn().0 == last)
            };
            // Each running client has a reference. When all have ended, only that of the world is
            // left.
            Arc::strong_count(&world.clients_run) == 1
                && (!world.plan.has_changes()
                    || (world.operator_is_done() && world.dropped_are_gone()))
                && (!world.plan.installs_modules() || world.modules_are_settled())
                && world.members().iter().all(|at| has_applied(at) && world.says_ready(*at))
        };
        if !self.until_all_is_well("all members are ready and have applied all entries", settled) {
            self.context.say(&format!(
                "{} clients still run; the operator is done: {}, dropped frontends are gone: {}, \
                 modules are settled: {}",
                Arc::strong_count(&self.clients_run) - 1,
                self.operator_is_done(),
                self.dropped_are_gone(),
                self.modules_are_settled(),
            ));
            return false;
        }
        true
    }

    /// Checks that every member answers reads correctly and has the same state, the same module and
    /// a complete change feed. Also checks that the idle cluster writes nothing, and all answers
    /// that clients got during the run.
    pub(super) fn check_at_the_end(&mut self) {
        // Reads each key on every frontend. The answers are checked like those of clients.
        let keys: Vec<_> = self.oracle.lock().model.keys().cloned().collect();
        for at in self.members() {
            let (keys, context) = (keys.clone(), Arc::clone(&self.context));
            let read = self.run_on(at, |running| founding::read_all(running, at, keys, context));
            let Some(operations) = read else {
                return self.context.violate(format!("host {at} ended after healing"));
            };
            for operation in operations {
                if !matches!(operation.answer, Answer::Read { .. }) {
                    self.context.violate(format!("no answer after healing: {operation:?}"));
                }
                self.history.lock().operations.push(operation);
            }
        }
        self.check_tables();
        // Delayed copies of earlier requests, held back by cut links, may still be logged.
        if !(0..STRAGGLING_MS).all(|_| self.step()) {
            return;
        }
        let idle_from = self.oracle.lock().last_committed();
        if !(0..IDLE_MS).all(|_| self.step()) {
            return;
        }
        let wrote = self.oracle.lock().last_committed();
        // A frontend that lost its data may join again once it does not vote any more, which writes
        // entries. It may have crashed since, and be about to restart.
        let starts = |host: &Host| host.process.is_some() || host.starts_at.is_some();
        let may_enter = self.hosts.iter().any(|host| host.lost && starts(host));
        if wrote != idle_from && !may_enter {
            let first = idle_from + 1;
            let what = self.oracle.lock().record(first).escape_ascii().to_string();
            self.context.violate(format!("an idle cluster wrote LSN {first} to {wrote}: {what}"));
        }
        let digests: Vec<_> = self
            .members()
            .into_iter()
            .filter_map(|at| Some((at, self.running(at)?.cluster.machine().applied().digest)))
            .collect();
        if digests.iter().any(|(_, digest)| *digest != digests[0].1) {
            self.context.violate(format!("digests differ at the end: {digests:?}"));
        }
        self.check_modules();
        self.check_beside();
        self.check_feeds();
        self.history.lock().check(&self.oracle.lock().model, &self.context);
        self.context.say(&format!("the end, at LSN {wrote}"));
    }
}
