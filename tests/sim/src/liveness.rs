//! Checks that the cluster serves while several lasting faults come together: cuts in one direction,
//! closed ports, dead voters, a long distance, full disks and transfers of the leadership.
//!
//! | if | then, within [`SERVES_MS`] and from then on |
//! |---|---|
//! | a majority of living voters with room on their disks is connected | half of the voters serve |
//! | no disk is full, and the leader can still call a majority | one frontend serves |

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::faults;
use super::mutation::Mutation;
use super::network::Weather;
use super::scenario::Scenario;
use super::world::World;

/// The longest time without service, in milliseconds. At the greatest distance, a follower needs
/// about 8 s to give up a leader that it cannot call, and an election may fail more than once.
const SERVES_MS: u64 = 25_000;
/// The faults end early once the cluster has served without a new term for this long.
const STABLE_MS: u64 = 6_000;
/// Duration of the faults otherwise, in milliseconds.
const FAULT_MS: u64 = SERVES_MS + 5_000;
/// The round trips at a distance, in milliseconds. Jitter adds up to a quarter.
const ROUND_TRIP_MS: std::ops::RangeInclusive<u64> = 100..=400;
/// The time in which the frontends measure a distance, before the other faults begin.
const MEASURING_MS: u64 = 2_000;
/// The latest time of a transfer after the other faults have begun, in milliseconds.
const TRANSFER_MS_MAX: u64 = 3_000;
/// Pause between two looks at the frontends, in milliseconds.
const LOOK_MS: u64 = 100;
/// Probability of this check in a seed without a scenario, in millionths.
const RATE: u64 = 400_000;
const HALF: u64 = 500_000;

const DISTANCE: &str = "liveness: a long distance";
const DEAD_VOTER: &str = "liveness: dead voters";
const FULL_DISK: &str = "liveness: full disks";
const TRANSFER: &str = "liveness: transfers";
const CONNECTED_MAJORITY: &str = "liveness: a connected majority must serve";
const CALLING_LEADER: &str = "liveness: only the leader can call a majority";

/// The events of [`Scenario::Liveness`].
pub(super) const EVENTS: [&str; 6] =
    [DISTANCE, DEAD_VOTER, FULL_DISK, TRANSFER, CONNECTED_MAJORITY, CALLING_LEADER];

impl World {
    /// Puts a healed cluster without clients through combined faults. Returns false after a
    /// violation.
    pub(super) fn stays_live(&mut self) -> bool {
        let is_wanted = self.plan.scenario == Some(Scenario::Liveness)
            || self.context.mutation.is_some_and(Mutation::is_of_liveness);
        let is_plain = self.plan.scenario.is_none() && self.context.mutation.is_none();
        let rounds =
            if is_wanted { 4 } else { u64::from(is_plain && self.context.dice.chance(RATE)) };
        (0..rounds).all(|_| self.agree() && self.combine_faults() && self.agree() && self.settle())
    }

    fn combine_faults(&mut self) -> bool {
        let context = Arc::clone(&self.context);
        if context.dice.chance(HALF) {
            let one_way = context.dice.within(&ROUND_TRIP_MS) / 2;
            let delay_ms = one_way * 3 / 4..=one_way * 5 / 4;
            context.count(DISTANCE);
            context.say(&format!("messages take {delay_ms:?} ms"));
            self.network.set_weather(Weather { delay_ms, ..Weather::default() });
            if !(0..MEASURING_MS).all(|_| self.step()) {
                return false;
            }
        }

        if let Some((leader, _)) = self.agreed_leader() {
            self.thin_out_voters(leader);
            self.damage_links_around(leader);
            let full_disks = self.fill_disks(leader);
            let serving_min = self.count_obliged_voters(leader, &full_disks);
            self.serves_through_transfer(serving_min);
        }
        self.quieten();
        context.violation().is_none()
    }

    /// Takes up to a minority of the voters from the leader: each dies, or is cut off from it. Then
    /// every further link counts.
    fn thin_out_voters(&mut self, leader: usize) {
        let context = Arc::clone(&self.context);
        let others = self.others_than(leader);
        let size = self.oracle.lock().committed_voters().len();
        let spare = (others.len() + 1).saturating_sub(size / 2 + 1);
        for voter in others.into_iter().take(spare) {
            match context.dice.below(5) {
                0 | 1 => {
                    context.count(DEAD_VOTER);
                    self.crash(voter, "it stays dead", context.dice.chance(HALF));
                    self.hosts[voter].starts_at = Some(u64::MAX);
                }
                2 | 3 => {
                    context.say(&format!("host {voter} is cut off from the leader {leader}"));
                    self.network.cut(leader, voter);
                    self.network.cut(voter, leader);
                }
                _ => {}
            }
        }
    }

    /// Damages many links to the leader, and a few others.
    fn damage_links_around(&self, leader: usize) {
        let (context, voters) = (&self.context, self.followers());
        for (&from, &to) in voters.iter().flat_map(|from| voters.iter().map(move |to| (from, to))) {
            if from == to || !context.dice.chance(if to == leader { 700_000 } else { 60_000 }) {
                continue;
            }
            if context.dice.chance(750_000) {
                context.say(&format!("host {from} cannot call host {to}"));
                self.network.close_port(from, to);
            } else {
                context.say(&format!("the packets from host {from} to host {to} are lost"));
                self.network.cut(from, to);
            }
        }
    }

    /// Returns the hosts whose disks are nearly full now.
    fn fill_disks(&self, leader: usize) -> BTreeSet<usize> {
        let rate = |voter: &usize| if *voter == leader { 200_000 } else { 50_000 };
        let voters = self.followers().into_iter();
        let full: BTreeSet<_> = voters.filter(|at| self.context.dice.chance(rate(at))).collect();
        for host in &full {
            self.context.count(FULL_DISK);
            self.context.say(&format!("the disk of host {host} is nearly full"));
            self.hosts[*host].disk.space.set_low(true);
        }
        full
    }

    /// Returns the number of voters that must serve with the present faults.
    fn count_obliged_voters(&self, leader: usize, full_disks: &BTreeSet<usize>) -> usize {
        let size = self.oracle.lock().committed_voters().len();
        let mut able = self.followers();
        able.retain(|at| self.serves(*at) && !full_disks.contains(at));
        if self.has_connected_majority(&able) {
            self.context.count(CONNECTED_MAJORITY);
            return size.div_ceil(2);
        }

        // Another voter that can call a majority may lack entries, and so is never elected.
        let called = able.iter().filter(|at| self.network.can_call(leader, **at));
        if full_disks.is_empty() && 2 * called.count() > size {
            self.context.count(CALLING_LEADER);
            return 1;
        }
        0
    }

    /// Lets clients use all frontends, and mostly transfers the leadership meanwhile. It is a
    /// violation if fewer than `serving_min` voters serve for long.
    fn serves_through_transfer(&mut self, serving_min: usize) {
        let context = Arc::clone(&self.context);
        let (began, voters) = (context.now_ms(), self.followers());
        let (served, stop) = self.use_each_frontend();
        let mut transfer_at =
            context.dice.chance(600_000).then(|| began + context.dice.below(TRANSFER_MS_MAX));
        let (mut term, mut calm_since) = (self.newest_term(), began);

        while context.now_ms() < began + FAULT_MS && (0..LOOK_MS).all(|_| self.step()) {
            let now = context.now_ms();
            if transfer_at.take_if(|at| *at <= now).is_some() {
                let successor = *context.dice.pick(&voters);
                context.count(TRANSFER);
                context.say(&format!("the leader must hand over to host {successor}"));
                faults::transfer(self, successor);
                calm_since = now;
            }
            if self.newest_term() != term || transfer_at.is_some() {
                (term, calm_since) = (self.newest_term(), now);
            }

            let last_served = served.lock().clone();
            let has_served_since =
                |since| voters.iter().filter(|at| last_served[*at] >= since).count() >= serving_min;
            if !has_served_since(now.saturating_sub(SERVES_MS)) {
                self.fail(format!(
                    "fewer than {serving_min} voters have served for {SERVES_MS} ms"
                ));
            }
            if now >= calm_since + STABLE_MS && has_served_since(calm_since + STABLE_MS) {
                break;
            }
        }
        stop.store(true, Ordering::Relaxed);
    }
}
