//! A cluster that grows to very many observers while clients write.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate::types::{FrontendKind, NodeId};

use super::changes;
use super::context::Context;
use super::plan::Plan;
use super::world::World;

/// Time within which one more observer must be registered, in milliseconds.
const ADDED_MS: u64 = 10_000;
/// Time within which all observers must receive the log, in milliseconds.
const FED_MS: u64 = 60_000;

impl World {
    /// Founds a cluster of three followers and adds this many observers, one after the other. Then
    /// ends the frontend that sends the log to most of them. Returns a report for people.
    ///
    /// # Errors
    /// Returns the first violated invariant.
    pub fn grow(seed: u64, observers: usize) -> Result<String, String> {
        let context = Context::new(seed, None);
        let plan = Plan::of_growth(seed, &context.dice, observers);
        let mut world = Self::new(context, plan);
        let report = world.grow_to(observers);
        match (report, world.context.violation()) {
            (Some(report), None) => Ok(report),
            (_, violation) => Err(violation.unwrap_or_else(|| "the cluster did not grow".into())),
        }
    }

    fn grow_to(&mut self, observers: usize) -> Option<String> {
        if !self.found() {
            return None;
        }
        self.open();
        let began = self.context.now_ms();
        for number in 1..=observers {
            changes::add_observer(self);
            let what = format!("{number} observers are registered");
            let is_added = |world: &Self| {
                world.operator.pending.is_idle() && world.oracle.lock().observers().len() == number
            };
            if !self.until(ADDED_MS, &what, is_added) {
                return None;
            }
        }
        if !self.until(FED_MS, "all observers receive the log", |world| world.feeds_all(None)) {
            return None;
        }
        let took = self.context.now_ms() - began;
        let mut report = format!("{observers} observers joined within {took} ms\n");
        self.tell_upstreams(&mut report);

        let feeds = self.feeds();
        let (lost, (_, most)) = feeds.iter().max_by_key(|(_, (_, subscribers))| *subscribers)?;
        let host = self.host_of(*lost)?;
        self.crash(host, "it sends the log to most observers", true);
        self.hosts[host].starts_at = None;
        let began = self.context.now_ms();
        let fed = |world: &Self| world.feeds_all(Some(*lost));
        if !self.until(FED_MS, "all observers receive the log again", fed) {
            return None;
        }
        let took = self.context.now_ms() - began;
        let _ =
            writeln!(report, "{most} of them lost their upstream: all had another after {took} ms");
        self.tell_upstreams(&mut report);
        self.start(host);
        self.heal().then(|| {
            self.check_at_the_end();
            report
        })
    }

    /// Returns, for each frontend that sends the log to observers, its distance from the leader in
    /// hops and the number of observers.
    fn feeds(&self) -> BTreeMap<NodeId, (u32, usize)> {
        let mut feeds = BTreeMap::new();
        for upstream in (0..self.hosts.len()).filter_map(|at| self.upstream(at)) {
            feeds.entry(upstream.node).or_insert((upstream.hops, 0)).1 += 1;
        }
        feeds
    }

    /// Returns whether all observers receive the log from other frontends than `lost`, which may be
    /// an observer itself.
    fn feeds_all(&self, lost: Option<NodeId>) -> bool {
        let observers = self.oracle.lock().observers();
        observers.into_iter().filter(|node| Some(*node) != lost).all(|node| {
            let upstream = self.host_of(node).and_then(|at| self.upstream(at));
            upstream.is_some_and(|upstream| Some(upstream.node) != lost)
        })
    }

    /// Adds a line for each kind of frontend to the report: how many send the log, and to how many
    /// observers.
    fn tell_upstreams(&self, report: &mut String) {
        let registry = self.oracle.lock().members.registry.clone();
        let mut kinds = BTreeMap::<_, Vec<usize>>::new();
        for (node, (hops, subscribers)) in self.feeds() {
            let kind = match registry.get(&node).map(|frontend| frontend.kind) {
                _ if hops == 0 => "leader",
                Some(FrontendKind::Follower) => "follower",
                _ => "observer",
            };
            kinds.entry(kind).or_default().push(subscribers);
        }
        for (kind, mut subscribers) in kinds {
            subscribers.sort_unstable();
            let _ = writeln!(report, "  each {kind} sends the log to this many: {subscribers:?}");
        }
    }
}
