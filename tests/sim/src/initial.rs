//! Seeds whose frontends all have one configuration, with `initial_members`, and no operator.
//!
//! The frontends start in any order and found their cluster among faults, while one may lose its
//! disk. Then, under clients, disks are lost and further frontends come and go. A cluster may only
//! be founded while all disks are empty, and only one may ever serve.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate::cluster::membership::bootstrap::FOUNDER;
use quorate::cluster::membership::initial::further::give_back_vote;
use quorate::cluster::membership::standing::Expulsion;
use quorate::types::ClusterId;

use super::changes::wipe;
use super::faults;
use super::frontend::Running;
use super::network::Network;
use super::oracle::Oracle;
use super::plan::weather;
use super::world::{Host, World};

/// The reason with which a start ends whose data must be set aside. The world gives it a new disk.
pub(super) const SET_ASIDE: &str = "its data is set aside";
/// The value of `absent_frontend_seconds`.
pub(super) const ABSENT_SECONDS: u64 = 3;
/// Time until the first start of a frontend, and until its start on a new disk, in milliseconds.
const START_MS: RangeInclusive<u64> = 1..=1_500;
/// Duration of the faults during the founding and in each later round, in milliseconds.
const FOUNDING_FAULTS_MS: RangeInclusive<u64> = 2_000..=7_000;
const ROUND_FAULTS_MS: RangeInclusive<u64> = 500..=3_000;
/// Time between the founder's decision and the loss of a disk, in milliseconds.
const LOSS_MS: RangeInclusive<u64> = 0..=1_500;
/// Time for which the first initial member is cut off after it has lost its disk, in milliseconds.
const ALONE_MS: u64 = 4_000;
/// Time within which all frontends must vote after the faults, in milliseconds.
const WHOLE_MS: u64 = 60_000;
/// Time for new frontends to say which modules and levels they can run, in milliseconds.
const SETTLING_MS: u64 = 3_000;
/// Number of rounds after the founding.
const ROUNDS: u64 = 4;
/// Probability of each choice between two, in millionths.
const HALF: u64 = 500_000;

/// The clusters that the initial members have founded.
#[derive(Default)]
pub(super) struct Foundings {
    newest: Option<ClusterId>,
    /// The cluster that has got a module, and so serves clients.
    serving: Option<ClusterId>,
}

impl World {
    /// Returns the value of `initial_members`, which is empty in other seeds.
    pub(super) fn initial_members(&self) -> String {
        let count = if self.plan.has_initial_members { self.plan.hosts } else { 0 };
        (0..count).map(Network::home).collect::<Vec<_>>().join(",")
    }

    /// Runs a seed from the first start to the last check.
    pub(super) fn live_without_operator(&mut self) {
        if !self.found_among_faults() {
            return;
        }
        self.open();
        for _ in 0..ROUNDS {
            let went_on = match self.context.dice.below(4) {
                0 => self.lose_the_first_disk(),
                1 => self.lose_disks(),
                _ if self.victims().len() == self.plan.hosts => self.scale_up(),
                _ => self.scale_down(),
            };
            if !went_on {
                return;
            }
        }
        // The last checks ask every registered frontend.
        let rests = |host: &Host| !host.is_used && host.disk.identity().is_some();
        if self.hosts.iter().any(rests) && !self.scale_up() {
            return;
        }
        if (0..SETTLING_MS).all(|_| self.step()) && self.heal() {
            self.check_at_the_end();
        }
    }

    fn found_among_faults(&mut self) -> bool {
        (0..self.plan.hosts).for_each(|at| self.start_later(at));
        let ms = self.context.dice.within(&FOUNDING_FAULTS_MS);
        if self.context.dice.chance(HALF) {
            return self.suffer(ms) && self.until_whole();
        }
        if !self.until(WHOLE_MS, "a cluster is founded", |world| world.foundings.newest.is_some()) {
            return false;
        }
        if !(0..self.context.dice.within(&LOSS_MS)).all(|_| self.step()) {
            return false;
        }
        self.context.count("initial members: disks lost during the founding");
        let at = self.context.dice.index(self.plan.hosts);
        self.replace_disk(at, "its disk is lost");
        self.suffer(ms) && self.until_whole()
    }

    /// The frontend that founds clusters loses its disk, and reaches nobody at its next start.
    fn lose_the_first_disk(&mut self) -> bool {
        self.context.count("initial members: founders alone on an empty disk");
        self.replace_disk(0, "its disk is lost");
        for at in 1..self.hosts.len() {
            self.network.cut(0, at);
            self.network.cut(at, 0);
        }
        // The others may also be down, so that calls fail at once.
        if self.context.dice.chance(HALF) {
            self.network.heal();
            for at in self.victims().into_iter().filter(|at| *at != 0) {
                self.crash(at, "all others are down", true);
                self.hosts[at].starts_at = Some(self.context.now_ms() + 2 * ALONE_MS);
            }
        }
        (0..ALONE_MS).all(|_| self.step()) && self.until_whole()
    }

    /// As many voters as the cluster survives lose their disks at once.
    fn lose_disks(&mut self) -> bool {
        let mut voters = self.victims();
        self.context.dice.shuffle(&mut voters);
        // A frontend finds its cluster through an initial member, of which one must be left.
        let count = ((voters.len() - 1) / 2).min(self.plan.hosts - 1);
        for at in voters.into_iter().take(count) {
            self.context.count("initial members: disks of voters lost");
            self.replace_disk(at, "its disk is lost");
        }
        self.suffer(self.context.dice.within(&ROUND_FAULTS_MS)) && self.until_whole()
    }

    fn scale_up(&mut self) -> bool {
        self.context.count("initial members: scaled up");
        for at in self.plan.hosts..self.hosts.len() {
            self.hosts[at].is_used = true;
            self.start_later(at);
        }
        self.suffer(self.context.dice.within(&ROUND_FAULTS_MS)) && self.until_whole()
    }

    fn scale_down(&mut self) -> bool {
        self.context.count("initial members: scaled down");
        for at in self.plan.hosts..self.hosts.len() {
            if !self.give_back_vote(at) {
                return false;
            }
            self.crash(at, "it has stopped gracefully", true);
            (self.hosts[at].starts_at, self.hosts[at].is_used) = (None, false);
        }
        if self.context.violation().is_some() || !self.until_whole() {
            return false;
        }
        if self.context.dice.chance(HALF) {
            return true;
        }
        self.context.count("initial members: absent frontends dropped");
        let are_dropped =
            |world: &Self| (world.plan.hosts..world.hosts.len()).all(|at| world.is_dropped(at));
        self.until(WHOLE_MS, "absent frontends are dropped", are_dropped)
    }

    /// Lets a frontend give back its vote. Returns false after a violation.
    ///
    /// A write that failed just before the faults ended may still end the frontend. A frontend that
    /// has crashed keeps its vote, so the graceful stop waits for the restart.
    fn give_back_vote(&mut self, at: usize) -> bool {
        let give_back = |running: Running| async move { give_back_vote(&running.health).await };
        if self.run_on(at, give_back).is_none() && self.until_whole() {
            self.run_on(at, give_back);
        }
        self.context.violation().is_none()
    }

    /// Injects the faults of the plan for a time. Returns false after a violation.
    fn suffer(&mut self, ms: u64) -> bool {
        self.crash_rate.store(self.plan.crash_rate, Ordering::Relaxed);
        self.network.set_weather(weather(&self.context.dice));
        (0..ms).all(|_| {
            if self.context.dice.chance(self.plan.fault_rate) {
                faults::happen(self);
            }
            self.step()
        })
    }

    /// Ends all faults, and waits until exactly the frontends that should run vote and serve.
    fn until_whole(&mut self) -> bool {
        self.quieten();
        self.until(WHOLE_MS, "all frontends vote in one cluster", |world| {
            let serving = |at: usize| {
                let cluster = world.running(at)?.cluster;
                let has_module = cluster.machine().view().active().is_some();
                has_module.then(|| cluster.identity().node)
            };
            let all: Option<BTreeSet<_>> = world.victims().into_iter().map(serving).collect();
            let leader = world.leader().and_then(|(at, _)| world.running(at));
            let (Some(all), Some(leader)) = (all, leader) else { return false };
            let status = leader.cluster.node().status();
            let followers = world.oracle.lock().followers();
            status.voters == all
                && followers == all
                && status.learners.is_empty()
                && !status.is_joint
                && status.membership_lsn <= status.committed_lsn
        })
    }

    fn start_later(&mut self, at: usize) {
        let pause = self.context.dice.within(&START_MS);
        self.hosts[at].starts_at = Some(self.context.now_ms() + pause);
    }

    /// Gives a host an empty disk, and starts its frontend again.
    pub(super) fn replace_disk(&mut self, at: usize, why: &str) {
        wipe(self, at, why);
        self.start_later(at);
    }

    /// Ends a frontend that cannot go on with its data. A supervisor starts it again.
    pub(super) fn restart_expelled(&mut self, at: usize, why: &Expulsion) {
        match why {
            Expulsion::Unfinished if self.foundings.serving.is_none() => {
                self.context.count("initial members: foundings given up");
            }
            Expulsion::Dropped { .. } if self.is_dropped(at) => {}
            _ => self.context.violate(format!("host {at} ends without a reason: {why}")),
        }
        self.crash(at, &why.to_string(), true);
    }

    /// Checks that there is one cluster. A new one starts the checks of the oracle again.
    pub(super) fn watch_foundings(&mut self) {
        let identities: Vec<_> = self.hosts.iter().map(|host| host.disk.identity()).collect();
        for (at, own) in identities.iter().enumerate() {
            let Some(own) = own.filter(|own| Some(own.cluster) != self.foundings.newest) else {
                continue;
            };
            let is_alone = identities.iter().flatten().count() == 1;
            if own.node != FOUNDER || !is_alone || self.foundings.serving.is_some() {
                let what = format!("two clusters: host {at} belongs to cluster {}", own.cluster);
                return self.context.violate(what);
            }
            self.context.count("initial members: clusters founded");
            self.context.say(&format!("host {at} founds cluster {}", own.cluster));
            self.foundings.newest = Some(own.cluster);
            let disks =
                self.hosts.iter().map(|host| (host.disk.clone(), Arc::clone(&host.installed)));
            let mut oracle = Oracle::new(Arc::clone(&self.context), disks);
            oracle.members.changes_itself = true;
            oracle.is(at, own.node);
            *self.oracle.lock() = oracle;
        }
        let has_module = |at: usize| {
            self.running(at)
                .is_some_and(|running| running.cluster.machine().view().active().is_some())
        };
        if self.foundings.serving.is_none() && (0..self.hosts.len()).any(has_module) {
            self.foundings.serving = self.foundings.newest;
        }
    }
}
