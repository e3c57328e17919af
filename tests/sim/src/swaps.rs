//! A simulated publisher who installs, activates, rolls back and retires versions of the module and
//! changes the level, while faults happen and members change.
//!
//! He sends one request at a time, through any frontend. Some requests must be refused: the version
//! is not installed, is active already, was not acknowledged by all voters or has a schema that
//! does not fit, or some voter cannot run the level.

use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use quorate::cluster::modules::install;
use quorate::state_machine::ModuleState;
use quorate::types::Caller;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::changes::{Pending, ResultReceiver, execute};
use super::clients::is_unknown;
use super::dice::Dice;
use super::frontend::Running;
use super::installed::NEWER;
use super::release::Release;
use super::scenario::Scenario;
use super::world::World;

/// Timeout of an installation.
const ASK_TIMEOUT: Duration = Duration::from_secs(4);
/// Probability that a request fits the state of the version, in millionths: an installation if it
/// is not installed, an activation if it is.
const SENSIBLE_RATE: u64 = 800_000;
/// Probability that a version is activated which some host has lost, if there is such a version, in
/// millionths.
const LOST_RATE: u64 = 500_000;
/// Probability that an activation has `FORCE`, in millionths. Such an activation needs no
/// acknowledgements of voters.
const FORCE_RATE: u64 = 300_000;
/// Probability that an activation without `FORCE` has `QUORUM`, in millionths.
const QUORUM_RATE: u64 = 200_000;
/// Probability that an activation is scheduled for an LSN, and otherwise for a time, in millionths.
/// Then the ranges of the delay, in entries and in seconds.
const AT_LSN_RATE: u64 = 250_000;
const AFTER_RATE: u64 = 250_000;
const WAIT_ENTRIES: RangeInclusive<u64> = 1..=100;
const WAIT_S: RangeInclusive<u64> = 1..=3;

/// A request.
#[derive(Debug, Clone, Copy)]
pub(super) enum Swap {
    Install(Release),
    Activate(Release, Time),
    RollBack,
    Cancel,
    Retire(Release),
    SetLevel,
}

/// The time at which an activation takes effect.
#[derive(Debug, Clone, Copy)]
pub(super) enum Time {
    Now,
    AtLsn(u64),
    /// After this many seconds.
    After(u64),
}

/// The publisher's pending request.
#[derive(Default)]
pub(super) struct Publisher {
    pub pending: Pending<Swap>,
    /// True if he sends no new requests, except to cancel an activation that is scheduled for a
    /// time.
    pub is_done: bool,
}

/// Sends a random request, with the probability that the plan gives, if no request is pending.
pub(super) fn operate(world: &mut World) {
    if !world.publisher.pending.is_idle() || !world.context.dice.chance(world.plan.swap_rate) {
        return;
    }
    let open: Vec<_> = (0..world.hosts.len()).filter_map(|at| world.running(at)).collect();
    if open.is_empty() {
        return;
    }
    let running = world.context.dice.pick(&open).clone();
    // This scenario has so many requests that one of them would cancel the activation.
    if world.plan.scenario == Some(Scenario::ModuleChanges) && waits_for_time(&running) {
        return;
    }
    let lost: Vec<_> = world.hosts.iter().filter_map(|host| host.installed.lost()).collect();
    let swap = choose(&world.context.dice, &running, &lost, world.plan.release_rate > 0);
    ask(world, &running, swap);
}

/// Returns whether an activation is scheduled for a time.
fn waits_for_time(running: &Running) -> bool {
    running.cluster.machine().view().scheduled().is_some_and(|it| it.time_us.is_some())
}

/// Chooses a request. `lost` are the versions that a host lacks. With `levels`, it may change the
/// level.
fn choose(dice: &Dice, running: &Running, lost: &[Release], levels: bool) -> Swap {
    let view = running.cluster.machine().view();
    let known = view.modules();
    let state = |it: &Release| {
        let of_it = known.iter().find(|module| module.manifest.digest == it.digest());
        of_it.map(|module| module.state)
    };
    let is_idle = |it: &Release| state(it) == Some(ModuleState::Installed);
    let is_there = |it: &Release| is_idle(it) || state(it) == Some(ModuleState::Active);
    let all = Release::ALL.into_iter();
    let unknown: Vec<_> = all.clone().filter(|it| !is_there(it)).collect();
    let idle: Vec<_> = all.filter(is_idle).collect();
    let mut wanted: Vec<_> = idle.iter().copied().filter(|it| lost.contains(it)).collect();
    if wanted.is_empty() || !dice.chance(LOST_RATE) {
        wanted.clone_from(&idle);
    }
    let choose = |sensible: &[Release]| {
        let any = sensible.is_empty() || !dice.chance(SENSIBLE_RATE);
        *dice.pick(if any { &Release::ALL } else { sensible })
    };
    let time = || {
        if dice.chance(AT_LSN_RATE) {
            Time::AtLsn(view.lsn().0 + dice.within(&WAIT_ENTRIES))
        } else if dice.chance(AFTER_RATE) {
            Time::After(dice.within(&WAIT_S))
        } else {
            Time::Now
        }
    };
    match dice.below(if levels { 36 } else { 24 }) {
        0..=7 => Swap::Install(choose(&unknown)),
        8..=16 => Swap::Activate(choose(&wanted), time()),
        17..=20 => Swap::RollBack,
        21 => Swap::Cancel,
        22..=23 => Swap::Retire(choose(&idle)),
        _ => Swap::SetLevel,
    }
}

fn ask(world: &mut World, running: &Running, swap: Swap) {
    let dice = &world.context.dice;
    let result = match swap {
        Swap::Install(release) => install(running, release),
        Swap::Activate(release, time) => {
            let ack_policy = if dice.chance(FORCE_RATE) {
                " FORCE"
            } else if dice.chance(QUORUM_RATE) {
                " QUORUM"
            } else {
                ""
            };
            let time = match time {
                Time::Now => String::new(),
                Time::AtLsn(lsn) => format!(" AT LSN {lsn}"),
                Time::After(seconds) => format!(" AFTER {seconds} SECONDS"),
            };
            execute(running, format!("ACTIVATE MODULE '{}'{ack_policy}{time}", release.name()))
        }
        Swap::RollBack => execute(running, "ROLLBACK MODULE".to_owned()),
        Swap::Cancel => execute(running, "CANCEL MODULE ACTIVATION".to_owned()),
        Swap::Retire(release) => execute(running, format!("RETIRE MODULE '{}'", release.name())),
        Swap::SetLevel => execute(running, format!("ALTER SYSTEM SET LEVEL {NEWER}")),
    };
    world.context.count("modules: asked for");
    world.context.say(&format!("the publisher asks: {swap:?}"));
    world.publisher.pending.set(swap, result);
}

/// Installs a version through a frontend.
pub(super) fn install(running: &Running, release: Release) -> ResultReceiver {
    install_file(running, release.file())
}

/// Installs the file of any module or rule through a frontend.
pub(super) fn install_file(running: &Running, file: Bytes) -> ResultReceiver {
    let (done, receiver) = oneshot::channel();
    let cluster = running.cluster.clone();
    running.handle().spawn(async move {
        let deadline = Instant::now() + ASK_TIMEOUT;
        let installed = install::install(&cluster, &Caller::root(), file, None, deadline).await;
        let _ = done.send(installed.map(drop));
    });
    receiver
}

/// Handles the answer to the pending request. Runs at every step, also after the faults have ended.
pub(super) fn tend(world: &mut World) {
    if world.publisher.pending.is_idle() {
        return close(world);
    }
    let Some((swap, result)) = world.publisher.pending.take() else { return };
    world.context.say(&format!("answer to the publisher: {swap:?}: {result:?}"));
    world.context.count(match (swap, &result) {
        (Swap::Install(_), Ok(())) => "modules: installed",
        (Swap::Activate(_, Time::Now), Ok(())) => "modules: activated",
        (Swap::Activate(..), Ok(())) => "modules: scheduled",
        (Swap::RollBack, Ok(())) => "modules: rolled back",
        (Swap::Cancel, Ok(())) => "modules: cancelled",
        (Swap::Retire(_), Ok(())) => "modules: retired",
        (Swap::SetLevel, Err(failure)) if !is_unknown(failure) => "levels: refused",
        (Swap::SetLevel, _) => "levels: asked for",
        (_, Err(failure)) if !is_unknown(failure) => "modules: refused",
        (_, Err(_)) => "modules: outcome unknown",
    });
}

/// Cancels an activation that is scheduled for a time, if the publisher is done. Otherwise the
/// activation would write an entry while the cluster must be idle.
fn close(world: &mut World) {
    let Some((leader, _)) = world.leader().filter(|_| world.publisher.is_done) else { return };
    let Some(running) = world.running(leader) else { return };
    if waits_for_time(&running) {
        ask(world, &running, Swap::Cancel);
    }
}

impl World {
    /// Returns whether each member has acknowledged or refused each module and announced its engine
    /// levels, no activation is scheduled for a time, and no migration is running (it may have
    /// stopped).
    pub(super) fn modules_are_settled(&self) -> bool {
        let all = self.members();
        let node = |at: &usize| {
            let own = self.hosts[*at].disk.identity()?;
            Some((own.node, self.hosts[*at].installed.levels()))
        };
        let members: Vec<_> = all.iter().filter_map(node).collect();
        let settled = |at: usize| {
            let view = self.running(at)?.cluster.machine().view();
            let goes_on = view.migration().is_some_and(|migration| migration.stopped.is_none());
            let said = view.modules().into_iter().all(|module| {
                let says = |node| module.acknowledgements.iter().any(|(one, _)| one == node);
                let is_gone = matches!(module.state, ModuleState::Retired(_));
                is_gone || members.iter().all(|(node, _)| says(node))
            });
            let announced = members.iter().all(|(node, levels)| view.levels_of(*node) == *levels);
            let waits = view.scheduled().is_some_and(|it| it.time_us.is_some());
            let rests = !goes_on && !waits && view.active().is_some();
            (said && announced && rests).then_some(())
        };
        self.publisher.pending.is_idle() && all.into_iter().all(|at| settled(at).is_some())
    }

    /// Adds the leader's view of modules and levels to the trace.
    pub(super) fn explain_modules(&self) {
        let Some(running) = self.leader().and_then(|(leader, _)| self.running(leader)) else {
            return;
        };
        let view = running.cluster.machine().view();
        let levels = view.frontends().into_iter().map(|(node, _)| (node, view.levels_of(node)));
        let levels: Vec<_> = levels.collect();
        self.context.say(&format!("level {}, of {levels:?}", view.level()));
        for module in view.modules() {
            let said: Vec<_> = module.acknowledgements.iter().map(|(node, _)| *node).collect();
            let (version, state) = (&module.description.version, module.state);
            self.context.say(&format!(
                "module {version}, {state:?}: {said:?} have acknowledged or refused it"
            ));
        }
        let (scheduled, migration) = (view.scheduled(), view.migration());
        self.context.say(&format!("scheduled {scheduled:?}, migration {migration:?}"));
    }

    /// Checks at the end that all members run the same module and none is stalled.
    pub(super) fn check_modules(&self) {
        let running = |at: usize| Some((at, self.running(at)?.cluster));
        let all: Vec<_> = self.members().into_iter().filter_map(running).collect();
        for (at, cluster) in &all {
            if let Some(why) = cluster.node().status().stalled {
                self.context.violate(format!("host {at} does not apply any more: {why}"));
            }
        }
        let active = |(_, cluster): &(usize, quorate::cluster::Cluster)| {
            let view = cluster.machine().view();
            (view.active().map(|active| active.digest), view.migration().cloned())
        };
        let mut runs: Vec<_> = all.iter().map(active).collect();
        if let Some((digest, _)) = runs.first()
            && let Some(release) = Release::ALL.into_iter().find(|it| Some(it.digest()) == *digest)
        {
            self.context.say(&format!("{} is active in the end", release.name()));
        }
        runs.dedup();
        if runs.len() != 1 {
            self.context.violate(format!("different modules are active at the end: {runs:?}"));
        }
    }
}
