//! Checks that slow disks and slow links are not taken for dead ones.
//!
//! Clients write without a break. Each write must succeed, and each election needs a reason.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate::wasm::Request;
use tokio::time::sleep;

use super::clients::ask_within;
use super::disk::DiskCondition;
use super::history::{Answer, Question};
use super::level::ReadLevel;
use super::mutation::Mutation;
use super::scenario::Scenario;
use super::world::World;

/// The times of a slow fsync.
const SYNC_MS: RangeInclusive<u64> = 400..=2_000;
/// The bandwidths of a slow link, in bytes per second: 0.5 to 1 Mbit/s.
const BANDWIDTH: RangeInclusive<u64> = 62_500..=125_000;
/// The size of a value that takes seconds on such a link.
const LARGE_BYTES: usize = 500_000;
/// The time for which disks keep one speed.
const PHASE_MS: u64 = 6_000;
/// The time within which a request is answered, a leader is replaced or a frontend catches up.
const BOUND_MS: u64 = 30_000;
/// The time in which frontends take a snapshot and purge their logs.
const PURGED_MS: u64 = 14_000;
/// The pause of a client between two writes.
const PAUSE: Duration = Duration::from_millis(15);

/// The events of [`Scenario::Slowness`].
pub(super) const EVENTS: [&str; 3] =
    ["slow: all disks", "slow: a follower gets a snapshot", "slow: an observer gets a snapshot"];

/// Clients write until this is dropped.
type Load = Arc<()>;

impl World {
    /// Returns false after a violation.
    pub(super) fn bears_slowness(&mut self) -> bool {
        match (self.plan.scenario, self.context.mutation) {
            (_, Some(Mutation::LateHeartbeats)) => self.passes(&[Self::slow_all_disks]),
            (_, Some(Mutation::NoReceipts)) => self.passes(&[Self::slow_all_links]),
            (Some(Scenario::Slowness), _) => self.passes(&[
                Self::slow_other_disk,
                Self::slow_leaders_disk,
                Self::slow_all_links,
                Self::slow_upstream,
                Self::catch_up_slowly,
                Self::slow_all_disks,
            ]),
            _ => true,
        }
    }

    fn slow_down(&self, host: usize) {
        let [one, other] = [(); 2].map(|()| self.context.dice.within(&SYNC_MS));
        let sync_ms = one.min(other)..=one.max(other);
        self.context.say(&format!("slow: an fsync of host {host} takes {sync_ms:?} ms"));
        *self.hosts[host].disk.condition.lock() = DiskCondition::Takes(sync_ms);
    }

    fn slow_all_disks(&mut self, leader: usize) {
        self.context.count(EVENTS[0]);
        self.with_elections(0, "all disks are slow", |world| {
            let load = world.load(&world.members(), 1);
            for _ in 0..2 {
                world.members().into_iter().for_each(|host| world.slow_down(host));
                world.rest(PHASE_MS);
            }
            world.finish(load);
        });
        self.with_elections(2, "the leader crashes while all disks are slow", |world| {
            let other = world.others_than(leader)[0];
            world.crash(leader, "crash of the leader", true);
            world.hosts[leader].starts_at = Some(u64::MAX);
            let load = world.load(&[other], 1);
            world.finish(load);
        });
    }

    fn slow_leaders_disk(&mut self, leader: usize) {
        self.with_elections(1, "the leader's disk is slow", |world| {
            world.slow_down(leader);
            let load = world.load(&world.others_than(leader)[..1], 1);
            world.until(BOUND_MS, "a leader with a slow disk hands over", |world| {
                world.leader().is_some_and(|(host, _)| host != leader)
            });
            world.finish(load);
        });
    }

    fn slow_other_disk(&mut self, leader: usize) {
        self.with_elections(0, "one disk is slow", |world| {
            let other = world.last_member_but(leader);
            world.slow_down(other);
            let load = world.load(&[leader], 1);
            world.rest(PHASE_MS);
            world.finish(load);
            world.await_catch_up(other, leader, 6 * SYNC_MS.end());
        });
    }

    fn slow_all_links(&mut self, leader: usize) {
        self.with_elections(0, "all links are slow", |world| {
            for host in world.members() {
                world.network.throttle(host, world.context.dice.within(&BANDWIDTH));
            }
            let load = world.load(&[world.last_member_but(leader)], LARGE_BYTES);
            world.finish(load);
        });
    }

    /// The large value takes the upstream at least eight seconds.
    fn slow_upstream(&mut self, leader: usize) {
        let observer = self.last_member_but(leader);
        let upstream = self.running(observer).and_then(|it| it.cluster.node().upstream());
        let is_upstream = |at: &usize| {
            upstream.as_ref().is_some_and(|it| it.address == self.network.address(*at))
        };
        let Some(upstream) = self.others_than(leader).into_iter().find(is_upstream) else { return };
        self.with_elections(0, "the link of an upstream is slow", |world| {
            world.network.throttle(upstream, *BANDWIDTH.start());
            let load = world.load(&[leader], LARGE_BYTES);
            world.finish(load);
            world.await_catch_up(observer, leader, PHASE_MS);
        });
    }

    /// The state has a large value by now. All connections are reset in the middle of the transfer.
    fn catch_up_slowly(&mut self, leader: usize) {
        let other = self.last_member_but(leader);
        let event = EVENTS[if self.followers().contains(&other) { 1 } else { 2 }];
        self.with_elections(0, "a snapshot is sent on a slow link", |world| {
            world.crash(other, "it is to miss entries", true);
            world.hosts[other].starts_at = Some(u64::MAX);
            let missed = world.applied_at(leader) + 10;
            let load = world.load(&[leader], 1);
            let has_purged = |world: &Self, host| {
                let purged = |it: super::frontend::Running| it.cluster.node().status().purged_lsn;
                world.running(host).is_none_or(|it| purged(it).is_some_and(|lsn| lsn.0 > missed))
            };
            world.happens(PURGED_MS, |world| {
                world.members().into_iter().all(|at| has_purged(world, at))
            });
            world.network.throttle(other, *BANDWIDTH.end());
            world.start(other);
            let received = |world: &Self| {
                world
                    .running(other)
                    .map_or(0, |it| it.cluster.node().status().snapshot_bytes_received)
            };
            let incoming =
                |world: &Self| world.running(other)?.cluster.node().status().snapshot_incoming;
            if world.happens(PHASE_MS, |world| incoming(world).is_some()) {
                world.context.count(event);
                let size = incoming(world).map_or(0, |(_, total)| total);
                world.happens(BOUND_MS, |world| received(world) > 0);
                world.network.reset();
                // The second time, it has also got the entries that were written meanwhile.
                world.await_catch_up(other, leader, BOUND_MS);
                world.await_catch_up(other, leader, BOUND_MS);
                if received(world) > size {
                    let bytes = received(world);
                    world.context.violate(format!("{bytes} bytes came for a snapshot of {size}"));
                }
            }
            world.finish(load);
        });
    }

    /// Returns an observer if there is one, and otherwise a follower.
    fn last_member_but(&self, leader: usize) -> usize {
        let voters = self.followers();
        let others = self.members().into_iter().filter(|host| *host != leader);
        others.max_by_key(|host| !voters.contains(host)).expect("the leader can be outvoted")
    }

    fn applied_at(&self, host: usize) -> u64 {
        self.running(host).map_or(0, |running| running.cluster.machine().lsn().0)
    }

    fn await_catch_up(&mut self, host: usize, leader: usize, bound_ms: u64) {
        let goal = self.applied_at(leader);
        self.until(bound_ms, "a slow frontend catches up", |world| world.applied_at(host) >= goal);
    }

    fn with_elections(&mut self, elections_max: u64, fault: &str, run: impl FnOnce(&mut Self)) {
        if self.context.violation().is_some() {
            return;
        }
        self.context.say(&format!("slow: {fault}"));
        let before = self.newest_term().unwrap_or_default();
        run(self);
        let elections = self.newest_term().unwrap_or_default() - before;
        if elections > elections_max {
            self.context.violate(format!("{elections} elections because {fault}"));
        }
    }

    /// Starts a client at each host. It writes values of this size and reads, at least once.
    fn load(&self, hosts: &[usize], value_bytes: usize) -> Load {
        let load = Load::default();
        for (host, running) in hosts.iter().filter_map(|at| Some((*at, self.running(*at)?))) {
            let context = Arc::clone(&self.context);
            let history = Arc::clone(&self.history);
            let wanted = Arc::downgrade(&load);
            self.start_client(async move {
                let Some(connection) = running.connect() else { return };
                let key = Bytes::from(format!("slow{value_bytes}"));
                let level = ReadLevel::Linearizable;
                let timeout = format!("SET query_timeout = {}", BOUND_MS / 1000);
                for sql in level.settings().into_iter().chain([timeout]) {
                    connection.ask(Request::Text(sql)).await;
                }
                loop {
                    let value = format!("{}{}", context.moment(), " ".repeat(value_bytes)).into();
                    let put = Question::Put { key: key.clone(), value };
                    for question in [put, Question::Get { key: key.clone(), level }] {
                        let patience = Duration::from_millis(BOUND_MS);
                        let asked =
                            ask_within(patience, &context, (0, host), &connection, question, 0)
                                .await;
                        if !matches!(asked.answer, Answer::Done { .. } | Answer::Read { .. }) {
                            context.violate(format!("slow host {host} answers {:?}", asked.answer));
                        }
                        history.lock().operations.push(asked);
                    }
                    sleep(PAUSE).await;
                    if wanted.strong_count() == 0 {
                        return;
                    }
                }
            });
        }
        load
    }

    fn finish(&mut self, load: Load) {
        drop(load);
        self.until(2 * BOUND_MS, "all clients end", |world| {
            Arc::strong_count(&world.clients_run) == 1
        });
    }
}
