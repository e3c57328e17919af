//! A simulated operator who changes the registry while faults happen: adds and drops frontends
//! (living and dead ones), replaces them, turns followers into observers and back, and moves
//! frontends to other addresses. He also finds the disks of some voters empty.
//!
//! The operator sends one statement at a time, through any frontend. He never leaves the cluster
//! without a majority of frontends that have their disks, by any membership that may be in force,
//! and empties a dropped frontend's disk only when no such membership contains it. Frontends that
//! are down, paused or cut off do not stop him.

use std::collections::BTreeMap;

use quorate::storage::Identity;
use quorate::types::{FrontendKind, NodeId};
use quorate::wasm::Request;
use quorate_wire::{Failure, errors};
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::clients::is_unknown;
use super::frontend::Running;
use super::mutation::Mutation;
use super::scenario::Scenario;
use super::world::World;

/// Maximum number of registered followers.
const FOLLOWERS_MAX: usize = 6;
/// Minimum number of voters that a drop or a change of role leaves.
const FOLLOWERS_MIN: usize = 2;
/// Timeout of a statement, in seconds.
const ASK_TIMEOUT_S: u64 = 4;
/// Time until the operator ends the process of a dropped frontend, in milliseconds.
const RETIRE_MS: std::ops::RangeInclusive<u64> = 0..=3_000;
/// Probability that the operator leaves a dropped frontend to end by itself, in millionths.
const LINGER_RATE: u64 = 200_000;
/// Probability that a statement has `FORCE`, in millionths: it skips the quorum, pending-change and
/// leader checks.
const FORCE_RATE: u64 = 400_000;
/// Probabilities that a change empties a voter's disk, changes a role, or changes an address, in
/// millionths.
const WIPE_RATE: u64 = 150_000;
const TURN_RATE: u64 = 250_000;
const MOVE_RATE: u64 = 150_000;
/// Probability that the operator also reports a new address, in millionths. The frontend always
/// announces it itself.
const TOLD_RATE: u64 = 500_000;

/// A requested change.
#[derive(Debug, Clone)]
pub(super) enum Change {
    /// Adds a frontend at this address.
    Add(String, FrontendKind),
    /// Drops the frontend at this address, which has this kind now.
    Drop(String, FrontendKind),
    /// Turns the frontend at this address into this kind.
    Turn(String, FrontendKind),
    /// Replaces the first address of a frontend by the second one.
    Move(String, String),
}

impl Change {
    /// Returns the change as the checks of the registry record it: `ADD`, `DROP` or the new kind of
    /// the frontend, and its address. `None` for a move, which these checks do not count.
    fn recorded(&self) -> Option<(&'static str, &str)> {
        match self {
            Self::Add(address, _) => Some(("ADD", address)),
            Self::Drop(address, _) => Some(("DROP", address)),
            Self::Turn(address, kind) => Some((kind.name(), address)),
            Self::Move(..) => None,
        }
    }
}

/// Receives the result of a statement.
pub(super) type ResultReceiver = oneshot::Receiver<Result<(), Failure>>;

/// The request that waits for its result, if there is one. `T` describes the request.
pub(super) struct Pending<T>(Option<(T, ResultReceiver)>);

impl<T> Default for Pending<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T> Pending<T> {
    /// Returns whether no request is pending.
    pub fn is_idle(&self) -> bool {
        self.0.is_none()
    }

    pub fn set(&mut self, request: T, result: ResultReceiver) {
        self.0 = Some((request, result));
    }

    /// Returns the request and its result, or `None` if there is no result yet. The result is the
    /// error `OUTCOME_UNKNOWN` if the frontend ended before it answered.
    pub fn take(&mut self) -> Option<(T, Result<(), Failure>)> {
        let result = match self.0.as_mut()?.1.try_recv() {
            Ok(result) => result,
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Closed) => {
                Err(Failure::of(errors::OUTCOME_UNKNOWN, "the frontend has ended"))
            }
        };
        self.0.take().map(|(request, _)| (request, result))
    }
}

/// The operator's pending request and the frontends that he has dropped.
#[derive(Default)]
pub(super) struct Operator {
    pub pending: Pending<Change>,
    /// For each request that may still drop a frontend or turn it into an observer, the address of
    /// the frontend. Such a request is pending, or its outcome stayed unknown.
    pub leaving: Vec<String>,
    /// By host, the time in milliseconds at which the operator ends the dropped frontend. `None` if
    /// the frontend must end by itself.
    retiring: BTreeMap<usize, Option<u64>>,
}

/// Starts a random change, with the probability that the plan gives, if no request is pending.
pub(super) fn operate(world: &mut World) {
    if world.plan.scenario == Some(Scenario::Moves) {
        move_newcomers(world);
    }
    if !world.operator.pending.is_idle() || !world.context.dice.chance(world.plan.change_rate) {
        return;
    }
    let wipes = wipeable(world);
    if !wipes.is_empty() && world.context.dice.chance(WIPE_RATE) {
        let host = *world.context.dice.pick(&wipes);
        world.context.count("disks found empty");
        let old = wipe(world, host, "its disk is found empty");
        if let Some(old) = old.filter(|_| world.context.has(Mutation::EmptyVoter)) {
            world.hosts[host].disk.stamp(old);
        }
        let now = world.context.now_ms();
        world.hosts[host].lost = true;
        world.hosts[host].starts_at = Some(now + 1);
        return;
    }
    if world.plan.moves && world.context.dice.chance(MOVE_RATE) {
        move_away(world);
        return;
    }
    let turns = world.plan.turns && world.context.dice.chance(TURN_RATE);
    let possible = if turns { turnable(world) } else { [joiners(world), leavers(world)].concat() };
    if !possible.is_empty() {
        let change = world.context.dice.pick(&possible).clone();
        ask(world, change);
    }
}

/// Asks the cluster to add an observer on a free host.
pub(super) fn add_observer(world: &mut World) {
    if let Some(change) = joiners(world).into_iter().next() {
        ask(world, change);
    }
}

/// Handles the answer to the pending request, ends dropped frontends and starts new ones. Runs at
/// every step, also after the faults have ended.
pub(super) fn tend(world: &mut World) {
    if let Some((change, result)) = world.operator.pending.take() {
        answered(world, &change, &result);
        if !result.is_err_and(|failure| is_unknown(&failure))
            && let Some((_, address)) = change.recorded()
            && let Some(at) = world.operator.leaving.iter().position(|one| one == address)
        {
            world.operator.leaving.remove(at);
        }
    } else if !world.operator.pending.is_idle() {
        return;
    }
    for host in 0..world.hosts.len() {
        if world.is_dropped(host) {
            retire(world, host);
        } else if is_idle(world, host) && world.registered(host).is_some() {
            // The frontend is registered, but was not started yet.
            world.start(host);
        }
    }
}

fn is_idle(world: &World, host: usize) -> bool {
    let host = &world.hosts[host];
    host.is_used
        && host.disk.identity().is_none()
        && host.process.is_none()
        && host.starts_at.is_none()
}

/// Returns a [`Change::Add`] for each host without a registered frontend. Returns none if there are
/// enough frontends.
fn joiners(world: &World) -> Vec<Change> {
    let (followers, observers) = {
        let oracle = world.oracle.lock();
        (oracle.followers().len(), oracle.observers().len())
    };
    let kind = if observers < world.plan.observers {
        FrontendKind::Observer
    } else if followers < FOLLOWERS_MAX {
        FrontendKind::Follower
    } else {
        return Vec::new();
    };
    let is_free = |host: &usize| {
        world.registered(*host).is_none() && world.hosts[*host].disk.identity().is_none()
    };
    let free = (0..world.hosts.len()).filter(is_free);
    free.map(|host| Change::Add(world.network.address(host), kind)).collect()
}

/// Returns whether a follower may be dropped or become an observer.
fn is_dispensable(world: &World, node: NodeId) -> bool {
    let voting = {
        let oracle = world.oracle.lock();
        oracle.committed_voters().intersection(&oracle.followers()).count()
    };
    voting > FOLLOWERS_MIN && world.survives(None, Some(node))
}

/// Returns the drops that are allowed. If a frontend that lost its disk is among them, returns only
/// that one.
fn leavers(world: &World) -> Vec<Change> {
    let registry = world.oracle.lock().members.registry.clone();
    let may_go = |node, kind| kind == FrontendKind::Observer || is_dispensable(world, node);
    let is_lost = |node: &NodeId| world.host_of(*node).is_some_and(|at| world.hosts[at].lost);
    let mut leavers: Vec<_> =
        registry.into_iter().filter(|(node, frontend)| may_go(*node, frontend.kind)).collect();
    if leavers.iter().any(|(node, _)| is_lost(node)) {
        leavers.retain(|(node, _)| is_lost(node));
    }
    let drops = leavers.into_iter();
    drops.map(|(_, frontend)| Change::Drop(frontend.address(), frontend.kind)).collect()
}

/// Returns the changes of role that are allowed.
fn turnable(world: &World) -> Vec<Change> {
    let (registry, followers) = {
        let oracle = world.oracle.lock();
        (oracle.members.registry.clone(), oracle.followers().len())
    };
    // A frontend that lost its disk can only be dropped.
    let has_disk = |node| world.host_of(node).is_some_and(|at| world.has_disk(at));
    let turned = registry.into_iter().filter_map(|(node, frontend)| {
        let (kind, may) = match frontend.kind {
            FrontendKind::Follower => (FrontendKind::Observer, is_dispensable(world, node)),
            FrontendKind::Observer => (FrontendKind::Follower, followers < FOLLOWERS_MAX),
        };
        (may && has_disk(node)).then(|| Change::Turn(frontend.address(), kind))
    });
    turned.collect()
}

/// Returns hosts of voters whose disk may be emptied. Afterwards the cluster must not let such a
/// frontend join under its old id. The host must be registered at its current address, because
/// [`World::host_of`] finds the host of a frontend without a disk by that address.
fn wipeable(world: &World) -> Vec<usize> {
    if world.hosts.iter().any(|host| host.lost || host.must_refuse) {
        return Vec::new();
    }
    let voters = world.oracle.lock().committed_voters();
    let is_voter = |host: &usize| {
        world.is_member(*host)
            && world.hosts[*host].disk.identity().is_some_and(|own| {
                voters.contains(&own.node) && world.registered(*host) == Some(own.node)
            })
    };
    (0..world.hosts.len())
        .filter(|host| is_voter(host) && world.survives(Some(*host), None))
        .collect()
}

/// Restarts a frontend at another address. The frontend announces the address; the operator may
/// report it too.
fn move_away(world: &mut World) {
    let members = world.members();
    if members.is_empty() {
        return;
    }
    let host = *world.context.dice.pick(&members);
    if let Some(change) = relocate(world, host)
        && world.context.dice.chance(TOLD_RATE)
    {
        ask(world, change);
    }
}

/// Moves each frontend that has just joined and has no log entry yet. Its state cannot tell it that
/// it is registered at another address, and the operator does not report the move.
fn move_newcomers(world: &mut World) {
    for host in world.members() {
        if is_untouched(world, host) && !world.network.has_moved(host) {
            relocate(world, host);
        }
    }
}

/// Returns whether no leader has reached the log of a host. A purged log is empty too, but has a
/// vote.
fn is_untouched(world: &World, host: usize) -> bool {
    let log = &world.hosts[host].disk.log;
    log.last_synced().is_none() && log.voted().is_none()
}

/// Restarts the frontend of a host at another address. Returns the change that reports it.
fn relocate(world: &mut World, host: usize) -> Option<Change> {
    let own = world.hosts[host].disk.identity()?;
    world.crash(host, "it moves to another address", false);
    if is_untouched(world, host) {
        world.context.count("frontends moved with an empty log");
    }
    let from = world.network.address(host);
    let to = world.network.move_away(host);
    world.context.count("frontends moved to another address");
    world.context.say(&format!("host {host}, frontend {}, is at {to} now", own.node));
    world.oracle.lock().members.may_be_at(own.node, &to);
    Some(Change::Move(from, to))
}

fn ask(world: &mut World, change: Change) {
    let open: Vec<_> = (0..world.hosts.len()).filter_map(|at| world.running(at)).collect();
    if open.is_empty() {
        return;
    }
    let running = world.context.dice.pick(&open).clone();
    let force = if world.context.dice.chance(FORCE_RATE) { " FORCE" } else { "" };
    let (event, statement) = match &change {
        Change::Add(address, kind) => {
            prepare(world, address);
            // `FORCE`, because the name resolves in the simulated network only.
            ("frontends asked to join", format!("ADD {} \"{address}\" FORCE", kind.name()))
        }
        Change::Drop(address, kind) => {
            ("frontends asked to leave", format!("DROP {} \"{address}\"{force}", kind.name()))
        }
        Change::Turn(address, kind) => (
            "frontends asked to change their role",
            format!("MODIFY FRONTEND \"{address}\" TO {}{force}", kind.name()),
        ),
        Change::Move(from, to) => (
            "frontend moves reported by the operator",
            format!("MODIFY FRONTEND HOST \"{from}\" TO \"{to}\""),
        ),
    };
    world.context.count(event);
    if let Some((change, address)) = change.recorded() {
        world.oracle.lock().members.asked(change, address);
    }
    if let Change::Drop(address, _) | Change::Turn(address, FrontendKind::Observer) = &change {
        world.operator.leaving.push(address.clone());
    }
    world.context.say(&format!("the operator asks: {statement}"));
    let result = execute(&running, format!("ALTER SYSTEM {statement}"));
    world.operator.pending.set(change, result);
}

/// Prepares the host of a frontend that is about to be added. Half of the time the process starts
/// before the frontend is registered.
fn prepare(world: &mut World, address: &str) {
    let Some(host) = (0..world.hosts.len()).find(|at| world.network.address(*at) == address) else {
        return;
    };
    world.hosts[host].is_used = true;
    // The frontend gets a new id.
    world.hosts[host].lost = false;
    if world.hosts[host].process.is_none() && world.context.dice.chance(500_000) {
        world.start(host);
    }
}

/// Runs a statement in a new session.
pub(super) fn execute(running: &Running, sql: String) -> ResultReceiver {
    execute_within(ASK_TIMEOUT_S, running, sql)
}

/// Works as [`execute`], with another time limit.
pub(super) fn execute_within(timeout_s: u64, running: &Running, sql: String) -> ResultReceiver {
    let (done, receiver) = oneshot::channel();
    let Some(connection) = running.connect() else { return receiver };
    running.handle().spawn(async move {
        let limit = format!("SET query_timeout = {timeout_s}");
        connection.ask(Request::Text(limit)).await;
        if let Some((result, _)) = connection.ask(Request::Text(sql)).await {
            let _ = done.send(result.map(drop));
        }
    });
    receiver
}

fn answered(world: &World, change: &Change, result: &Result<(), Failure>) {
    world.context.say(&format!("answer to the operator: {change:?}: {result:?}"));
    let Err(failure) = result else { return };
    // An earlier request whose outcome was unknown may have been applied meanwhile.
    let is_done =
        ["does not exist", "already exists"].iter().any(|text| failure.message.contains(text));
    if is_unknown(failure) || is_done {
        return;
    }
    world.context.count("changes refused");
    if let Some((change, address)) = change.recorded()
        && let Err(what) = world.oracle.lock().members.refused(change, address)
    {
        world.context.violate(what);
    }
}

/// Ends a dropped frontend after a random time and empties its disk, so that the host can be
/// reused. Does nothing while a membership that may be in force contains the frontend, or if the
/// frontend must end by itself.
fn retire(world: &mut World, host: usize) {
    let now = world.context.now_ms();
    let dice = &world.context.dice;
    let at = *world.operator.retiring.entry(host).or_insert_with(|| {
        let lingers = dice.chance(LINGER_RATE);
        (!lingers).then(|| now + dice.within(&RETIRE_MS))
    });
    let counts = world.hosts[host].disk.identity().is_none_or(|own| {
        world.oracle.lock().electorates().iter().any(|voters| voters.contains(&own.node))
    });
    if at.is_none_or(|at| at > now) || counts {
        return;
    }
    world.operator.retiring.remove(&host);
    world.context.count("dropped frontends ended");
    wipe(world, host, "it was dropped");
    world.hosts[host].is_used = false;
}

/// Ends the frontend of a host and gives the host an empty disk. The frontend is not restarted.
/// Returns the identity on the old disk.
pub(super) fn wipe(world: &mut World, host: usize, why: &str) -> Option<Identity> {
    world.crash(host, why, true);
    let place = &mut world.hosts[host];
    let old = std::mem::take(&mut place.disk).identity();
    place.starts_at = None;
    place.lost = false;
    place.must_refuse = false;
    place.expelled = false;
    world.oracle.lock().replaced(host, place.disk.clone());
    old
}
