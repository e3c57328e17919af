//! Checks the registry and the memberships: each change must have been requested, and each
//! membership in a log must follow from the one before it by a legal step.

use std::collections::{BTreeMap, BTreeSet};

use quorate::types::{Frontend, FrontendKind, Membership, NodeId};

/// Requested changes and their effects.
#[derive(Default)]
pub(crate) struct Members {
    /// The registered frontends, as of the highest LSN that any simulated frontend has applied.
    pub registry: BTreeMap<NodeId, Frontend>,
    /// True if the frontends change the registry without an operator, so that no request is needed.
    pub changes_itself: bool,
    lsn: u64,
    /// All frontends that were ever registered, with their first addresses.
    ever: BTreeMap<NodeId, String>,
    /// By change and address, the number of requests that may still take effect. The change is
    /// `ADD`, `DROP`, or the new kind of the frontend.
    asked: BTreeMap<(&'static str, String), u64>,
    /// By frontend, the addresses that it has moved to.
    places: BTreeMap<NodeId, BTreeSet<String>>,
    /// Frontends that were dropped.
    dropped: BTreeSet<NodeId>,
    /// Frontends that were ever registered as followers, and as observers.
    ever_followers: BTreeSet<NodeId>,
    ever_observers: BTreeSet<NodeId>,
    /// Dropped frontends that a committed membership has removed.
    gone: BTreeSet<NodeId>,
}

impl Members {
    /// Records a request to change the registry: `ADD`, `DROP`, or the new kind of the frontend.
    pub fn asked(&mut self, change: &'static str, address: &str) {
        *self.asked.entry((change, address.to_owned())).or_default() += 1;
    }

    /// Records that a request to change the registry was refused. A refused request must never take
    /// effect.
    pub fn refused(&mut self, change: &'static str, address: &str) -> Result<(), String> {
        if self.take(change, address) {
            return Ok(());
        }
        Err(format!("the request {change} {address} was refused, but it had taken effect"))
    }

    /// Uses up one request. Returns false if none was left.
    fn take(&mut self, change: &'static str, address: &str) -> bool {
        let left = self.asked.entry((change, address.to_owned())).or_default();
        let had = *left > 0;
        *left = left.saturating_sub(1);
        had || self.changes_itself
    }

    /// Records that a frontend has moved to this address, so that the registry may contain it.
    pub fn may_be_at(&mut self, node: NodeId, address: &str) {
        self.places.entry(node).or_default().insert(address.to_owned());
    }

    /// Returns whether a frontend was registered and is not any more.
    pub fn is_dropped(&self, node: NodeId) -> bool {
        self.ever.contains_key(&node) && !self.registry.contains_key(&node)
    }

    /// Returns the registered frontends of a kind.
    pub fn of_kind(&self, kind: FrontendKind) -> BTreeSet<NodeId> {
        let found = self.registry.iter().filter(|(_, frontend)| frontend.kind == kind);
        found.map(|(node, _)| *node).collect()
    }

    /// Checks `now`, the registry of a frontend that has just applied entry `lsn`. Does nothing if
    /// the registry as of this entry or a later one was checked before.
    pub fn registered(&mut self, lsn: u64, now: Vec<(NodeId, Frontend)>) -> Result<(), String> {
        if lsn <= self.lsn {
            return Ok(());
        }
        self.lsn = lsn;
        let now: BTreeMap<_, _> = now.into_iter().collect();
        for (node, frontend) in &now {
            match frontend.kind {
                FrontendKind::Follower => self.ever_followers.insert(*node),
                FrontendKind::Observer => self.ever_observers.insert(*node),
            };
            if let Some(before) = self.registry.get(node) {
                let (from, to) = (before.address(), frontend.address());
                let (turned, kind) = (before.kind != frontend.kind, frontend.kind.name());
                if turned && !self.take(kind, &from) {
                    return Err(format!(
                        "frontend {node} at {from} became {kind} without a request"
                    ));
                }
                if from != to && !self.places.get(node).is_some_and(|all| all.contains(&to)) {
                    return Err(format!(
                        "frontend {node} is registered at {to}, an address that it never had"
                    ));
                }
                continue;
            }
            let address = frontend.address();
            if self.ever.insert(*node, address.clone()).is_some() {
                return Err(format!("the id {node} is assigned again, to {address}"));
            }
            if !self.take("ADD", &address) && !self.enters_again(frontend, &now) {
                return Err(format!("frontend {node} at {address} was added without a request"));
            }
        }
        let missing = self.registry.iter().filter(|(node, _)| !now.contains_key(node));
        let missing: Vec<_> = missing.map(|(node, one)| (*node, one.address())).collect();
        for (node, address) in missing {
            let succeeded = now
                .values()
                .any(|other| self.enters_again(other, &now) && other.address() == address);
            if !succeeded && !self.take("DROP", &address) {
                return Err(format!("frontend {node} at {address} was dropped without a request"));
            }
            self.dropped.insert(node);
        }
        self.registry = now;
        Ok(())
    }

    /// Returns whether `frontend` has replaced a frontend with the same address and kind that is
    /// not registered any more. That happens when a frontend joins again with an empty disk,
    /// because it gets a new id.
    fn enters_again(&self, frontend: &Frontend, now: &BTreeMap<NodeId, Frontend>) -> bool {
        let mut before = self.registry.iter().filter(|(node, _)| !now.contains_key(node));
        frontend.has_joined()
            && before.any(|(_, before)| {
                before.kind == frontend.kind && before.address() == frontend.address()
            })
    }

    /// Checks the step from a membership to the next one in a log. `holds` returns whether a
    /// frontend has any log entry.
    pub fn step(
        &self,
        previous: &Membership,
        next: &Membership,
        holds: impl Fn(NodeId) -> bool,
    ) -> Result<(), String> {
        let nodes = |membership: &Membership| -> BTreeSet<NodeId> {
            membership.nodes().map(|(node, _)| *node).collect()
        };
        let (nodes_before, nodes_after) = (nodes(previous), nodes(next));
        for node in nodes_after.difference(&nodes_before) {
            if self.gone.contains(node) {
                return Err(format!("frontend {node} is added again after it was removed"));
            }
            if !self.ever_followers.contains(node) {
                return Err(format!("frontend {node} is added, but was never a follower"));
            }
        }
        let unasked = nodes_before.difference(&nodes_after).find(|node| !self.may_leave(**node));
        if let Some(node) = unasked {
            return Err(format!("frontend {node} is removed without a request"));
        }
        let (before, after) = (previous.get_joint_config(), next.get_joint_config());
        let Some(last) = before.last() else { return Err("there are no voters".to_owned()) };
        let new = match after.as_slice() {
            // The end of a joint membership, or a change of learners only.
            [one] if before.contains(one) => one,
            [old, new] if old == last => new,
            [one] if before.len() == 1 && majorities_overlap(last, one) => one,
            _ => return Err("two disjoint majorities become possible".to_owned()),
        };
        for node in new.difference(last) {
            if !nodes_before.contains(node) {
                return Err(format!("frontend {node} becomes a voter, but was not a learner"));
            }
            if !holds(*node) {
                return Err(format!("frontend {node} becomes a voter, but has no log entry"));
            }
        }
        match last.difference(new).find(|node| !self.may_leave(**node)) {
            Some(node) => Err(format!("voter {node} is removed without a request")),
            None => Ok(()),
        }
    }

    /// Returns whether a voter may be removed: it was dropped or turned into an observer.
    pub fn may_leave(&self, node: NodeId) -> bool {
        self.dropped.contains(&node) || self.ever_observers.contains(&node)
    }

    /// Records that `next` was committed after `previous`.
    pub fn committed(&mut self, previous: &Membership, next: &Membership) {
        let left = previous.nodes().map(|(node, _)| *node);
        let left = left.filter(|node| next.get_node(node).is_none());
        // An observer may become a follower again, so only dropped frontends are recorded.
        self.gone.extend(left.filter(|node| self.dropped.contains(node)));
    }
}

/// Returns whether each majority of one set of voters has a voter of each majority of the other.
pub(super) fn majorities_overlap(one: &BTreeSet<NodeId>, other: &BTreeSet<NodeId>) -> bool {
    let shared = one.intersection(other).count();
    let needed_of_shared =
        |set: &BTreeSet<_>| (set.len() / 2 + 1).saturating_sub(set.len() - shared);
    needed_of_shared(one) + needed_of_shared(other) > shared
}
