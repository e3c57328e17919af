//! Hosts that lose a version of the module, and hosts that switch to another release of the
//! program. A frontend stops applying (stalls) at an entry that it cannot run, and continues when
//! it can run that entry.

use std::ops::RangeInclusive;

use quorate::storage::StateStore;
use quorate::types::{AckPolicy, ActivationRequest, Lsn};
use tokio::sync::oneshot::error::TryRecvError;

use super::changes::execute;
use super::context::Context;
use super::ending::HEALING_MS;
use super::faults;
use super::installed::NEWER;
use super::release::Release;
use super::swaps::install;
use super::world::{Host, World};

/// Time until a lost version is restored, in milliseconds.
const LOSS_MS: RangeInclusive<u64> = 300..=5_000;
/// Probability that the frontend is restarted after the loss, in millionths. Without a restart it
/// may still have the version in memory.
const RESTARTED_RATE: u64 = 600_000;
/// Probability that the next release of the program is the newer one, in millionths.
const NEWER_RATE: u64 = 850_000;
/// Probability of the test with a stalled leader, in millionths.
const STALLED_LEADER_RATE: u64 = 500_000;
/// Time for a leadership transfer, in milliseconds, and the number of attempts.
const TRANSFER_MS: u64 = 500;
const TRANSFERS_MAX: u32 = 6;
/// Time for a requested activation, in milliseconds.
const ACTIVATION_MS: u64 = 3_000;
/// Time within which a stalled leader must be replaced, in milliseconds.
const REPLACED_MS: u64 = 3_000;

/// Loses a version or switches the release on a random host, with the probabilities of the plan.
pub(super) fn happen(world: &mut World) {
    let (losses, releases) = (world.plan.loss_rate, world.plan.release_rate);
    if losses > 0 && world.context.dice.chance(losses) {
        lose(world);
    }
    if releases > 0 && world.context.dice.chance(releases) {
        let at = *world.context.dice.pick(&world.victims());
        let newer = world.context.dice.chance(NEWER_RATE);
        if world.hosts[at].installed.is_newer() != newer {
            world.context.count(if newer { "programs upgraded" } else { "programs downgraded" });
            world.hosts[at].installed.install(newer);
            world.crash(
                at,
                &format!("another release of the program is started; is it newer: {newer}"),
                false,
            );
        }
    }
}

fn lose(world: &mut World) {
    let dice = &world.context.dice;
    let (at, release) = (*dice.pick(&world.victims()), *dice.pick(&Release::ALL));
    let (until, restarts) =
        (world.context.now_ms() + dice.within(&LOSS_MS), dice.chance(RESTARTED_RATE));
    if !world.hosts[at].installed.lose(release, until) {
        return;
    }
    world.context.count("artefacts lost");
    world.context.say(&format!("host {at} has lost module {}", release.name()));
    if restarts {
        world.crash(at, "a version of the module is lost", true);
    }
}

/// Restores lost versions whose time has come. Runs at every step.
pub(super) fn tend(world: &mut World) {
    let now = world.context.now_ms();
    for (at, host) in world.hosts.iter().enumerate() {
        if let Some(release) = host.installed.restore(now) {
            world.context.say(&format!("host {at} has module {} again", release.name()));
        }
    }
}

impl Host {
    /// Records that the frontend has stalled, for the reason `why`, or that it applies entries
    /// again, if `why` is `None`.
    pub(super) fn note_stall(&mut self, why: Option<&str>, context: &Context) {
        if why.is_some() == self.stalled {
            return;
        }
        self.stalled = why.is_some();
        let Some(why) = why else { return context.count("stalls that ended") };
        context.count("stalls");
        context.say(&format!("a frontend cannot apply entries: {why}"));
        let is_expected = self.diverged || context.poison.lock().lsn.is_some();
        if !why.contains("simulated") && !self.is_too_old(why) && !is_expected {
            context.violate(format!("a frontend stalls at an entry that it can run: {why}"));
        }
    }

    /// Returns whether `why` names the level as the reason for a stall, and the program of
    /// this host really does not know the newer level.
    pub(super) fn is_too_old(&self, why: &str) -> bool {
        why.contains("this program knows versions") && !self.installed.levels().contain(NEWER)
    }
}

impl World {
    /// Restores all lost versions, and installs the newer release on all hosts if the plan has
    /// releases.
    pub(super) fn mend_programs(&mut self) {
        for at in 0..self.hosts.len() {
            self.hosts[at].installed.restore(u64::MAX);
            if self.plan.release_rate == 0 {
                continue;
            }
            self.hosts[at].installed.install(true);
            let is_newer = self.hosts[at].installed.levels().contain(NEWER);
            if self.hosts[at].process.is_some() && !is_newer {
                self.crash(at, "the newer release is started", false);
            }
        }
    }

    /// Removes a version of the module from one host, transfers leadership to that host's frontend,
    /// and activates the version. Another frontend must lead within [`REPLACED_MS`], because the
    /// leader cannot apply entries. Returns false after a violation.
    pub(super) fn stall_a_leader(&mut self) -> bool {
        if !self.context.dice.chance(STALLED_LEADER_RATE) {
            return true;
        }
        self.quieten();
        if !self.agree() {
            return false;
        }
        let Some((leader, _)) = self.agreed_leader() else { return true };
        let others = self.others_than(leader);
        for release in Release::ALL {
            let Some(running) = self.running(leader) else { return true };
            let mut came = install(&running, release);
            while matches!(came.try_recv(), Err(TryRecvError::Empty)) {
                if !self.step() {
                    return false;
                }
            }
        }
        let (Some(target), Some(release)) = (others.first().copied(), self.activatable(leader))
        else {
            return true;
        };
        // The frontend could not open a state from a time when `release` was active. So it must
        // catch up, and flush before the crash.
        let applied = |world: &Self, at| world.running(at).map(|it| it.cluster.machine().lsn());
        let due = applied(self, leader);
        if !self.until(HEALING_MS, "a follower catches up", |world| applied(world, target) >= due) {
            return false;
        }
        if let Err(error) = self.hosts[target].disk.state.flush() {
            self.context.violate(format!("host {target}: cannot flush its state: {error}"));
            return false;
        }
        self.hosts[target].installed.lose(release, u64::MAX);
        self.crash(target, "the next version of the module is lost", false);
        let stalled = self.agree() && self.stall(target, leader, release);
        self.hosts[target].installed.restore(u64::MAX);
        stalled
    }

    /// Chooses a version that the rules allow to activate, regardless of acknowledgements.
    fn activatable(&self, leader: usize) -> Option<Release> {
        let view = self.running(leader)?.cluster.machine().view();
        let active = view.active()?.digest;
        let can = |it: &Release| {
            let order = ActivationRequest {
                ack_policy: AckPolicy::One,
                ..ActivationRequest::new(it.digest(), Some(active))
            };
            view.plan(None, &order).is_ok_and(|plan| plan.refusal.is_none())
        };
        let all: Vec<_> = Release::ALL.into_iter().filter(can).collect();
        (!all.is_empty()).then(|| *self.context.dice.pick(&all))
    }

    fn stall(&mut self, target: usize, other: usize, release: Release) -> bool {
        let leads = |world: &Self| world.leader().is_some_and(|(leader, _)| leader == target);
        // A transfer may be refused or come too late.
        for _ in 0..TRANSFERS_MAX {
            faults::transfer(self, target);
            if self.happens(TRANSFER_MS, leads) || self.context.violation().is_some() {
                break;
            }
        }
        if !leads(self) {
            return self.context.violation().is_none();
        }
        let Some(running) = self.running(other) else { return true };
        drop(execute(&running, format!("ACTIVATE MODULE '{}' FORCE", release.name())));
        let is_active = |world: &Self| {
            let oracle = world.oracle.lock();
            let last = Lsn(oracle.last_committed());
            oracle.model.ledger.active_at(last) == Some(release.digest())
        };
        // Another activation, which was scheduled earlier, may have come first.
        if !self.happens(ACTIVATION_MS, is_active) || !leads(self) {
            return self.context.violation().is_none();
        }
        self.context.count("leaders that stall");
        let what = "another frontend leads in place of one that cannot apply";
        self.until(REPLACED_MS, what, |world| !leads(world) && world.leader().is_some())
    }
}
