//! Chooses the leader's next step to change the membership. Every decision is made only from the
//! registry and Raft's status, so a new leader continues where the old one stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::raft::NodeStatus;
use crate::types::{Frontend, FrontendKind, Lsn, NodeId};

/// Maximum number of entries that a learner may lack when it becomes a voter.
const CAUGHT_UP_ENTRIES: u64 = 1000;
/// Number of consecutive checks in which a learner must be caught up before it becomes a voter.
const CAUGHT_UP_LOOKS: u32 = 3;
/// A member that has not answered for this long counts as dead.
pub(super) const HEARD_MAX: Duration = Duration::from_secs(1);
/// Number of checks during which a frontend that lost its vote still receives the log. So it learns
/// from the log that it was dropped or became an observer.
const FAREWELL_LOOKS: u32 = 10;

/// A step that changes the membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Finishes a change of the voters that was interrupted between its two entries.
    Finish,
    /// Transfers leadership, because this leader is no longer a registered follower.
    HandOver(NodeId),
    /// Removes the votes of frontends that are no longer registered followers.
    Demote(BTreeSet<NodeId>),
    /// Changes the addresses of these frontends to the registered ones.
    Move(BTreeMap<NodeId, String>),
    /// Adds a follower that has announced its ports as a learner.
    Learn(NodeId, String),
    /// Removes a learner that is no longer a registered follower, after [`FAREWELL_LOOKS`] checks.
    Remove(NodeId),
    /// Makes a learner that has caught up a voter.
    Promote(NodeId),
}

/// The decision of [`next`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Next {
    Step(Step),
    /// No step now. The decision also depends on time, so the caller must ask again later.
    Later,
    /// No step until the registry or the leadership changes.
    Nothing,
}

/// The registry, as this frontend has applied it.
pub(super) struct Registered {
    pub frontends: BTreeMap<NodeId, Frontend>,
    pub is_founded: bool,
    /// LSN of the latest membership entry that this frontend has applied.
    pub membership_lsn: Option<Lsn>,
}

impl Registered {
    fn is_follower(&self, node: NodeId) -> bool {
        self.frontends.get(&node).is_some_and(|f| f.kind == FrontendKind::Follower)
    }
}

/// Number of consecutive checks in which each learner was ready for its next step.
pub(super) type ReadyCounts = BTreeMap<NodeId, u32>;

/// Returns the next step of the frontend with this status. `applied` has the LSN of the last entry
/// that each learner has applied, as the learner has just answered.
pub(super) fn next(
    registered: &Registered,
    status: &NodeStatus,
    applied: &BTreeMap<NodeId, Lsn>,
    looks: &mut ReadyCounts,
) -> Next {
    if !status.is_leader {
        looks.clear();
        return Next::Nothing;
    }
    if status.is_joint {
        return Next::Step(Step::Finish);
    }
    // The applied registry may be older than the membership in the log. Then it may lack members.
    if !registered.is_founded || registered.membership_lsn != status.membership_lsn {
        return Next::Later;
    }
    if !registered.is_follower(status.id) {
        return successor(registered, status)
            .map_or(Next::Later, |to| Next::Step(Step::HandOver(to)));
    }
    let is_leaving = |node: &NodeId| !registered.is_follower(*node);
    let leaving: BTreeSet<_> = status.voters.iter().copied().filter(is_leaving).collect();
    let staying: BTreeSet<_> = status.voters.difference(&leaving).copied().collect();
    if !leaving.is_empty() && has_majority(&staying, status) {
        return Next::Step(Step::Demote(leaving));
    }
    let moved = moved(registered, status);
    if !moved.is_empty() {
        return Next::Step(Step::Move(moved));
    }
    match learners(registered, status, applied, looks) {
        Some(step) => Next::Step(step),
        None if leaving.is_empty() && status.learners.is_empty() => Next::Nothing,
        None => Next::Later,
    }
}

/// Returns the next step for a frontend that is to become a learner, or that is one.
fn learners(
    registered: &Registered,
    status: &NodeStatus,
    applied: &BTreeMap<NodeId, Lsn>,
    looks: &mut ReadyCounts,
) -> Option<Step> {
    let started = |f: &Frontend| f.kind == FrontendKind::Follower && f.has_joined();
    let missing = registered.frontends.iter().find(|(node, frontend)| {
        started(frontend) && !status.voters.contains(node) && !status.learners.contains(node)
    });
    if let Some((node, frontend)) = missing {
        return Some(Step::Learn(*node, frontend.address()));
    }
    looks.retain(|node, _| status.learners.contains(node));
    let mut step = None;
    for node in &status.learners {
        let leaves = !registered.is_follower(*node);
        let fit = leaves || is_caught_up(*node, status, applied);
        let seen = looks.entry(*node).or_default();
        *seen = if fit { *seen + 1 } else { 0 };
        if leaves && *seen >= FAREWELL_LOOKS {
            step = Some(Step::Remove(*node));
        } else if !leaves && *seen >= CAUGHT_UP_LOOKS {
            let voters = status.voters.iter().chain([node]).copied().collect();
            if has_majority(&voters, status) {
                step = Some(Step::Promote(*node));
            }
        }
    }
    step
}

fn is_caught_up(node: NodeId, status: &NodeStatus, applied: &BTreeMap<NodeId, Lsn>) -> bool {
    // `matched` never decreases, even if the learner has lost entries in a crash. The entry that
    // the learner reports may in turn differ from the leader's. So the lower LSN counts.
    let matched = status.matched.get(&node).copied().flatten().unwrap_or(Lsn(0));
    let held = matched.min(applied.get(&node).copied().unwrap_or(Lsn(0)));
    let near = held.0 + CAUGHT_UP_ENTRIES >= status.last_lsn.unwrap_or_default().0;
    near && held.0 > 0 && is_alive(node, status)
}

pub(super) fn is_alive(node: NodeId, status: &NodeStatus) -> bool {
    node == status.id || status.heard.get(&node).is_some_and(|age| *age < HEARD_MAX)
}

/// Returns whether a majority of these voters is alive and can commit entries.
fn has_majority(voters: &BTreeSet<NodeId>, status: &NodeStatus) -> bool {
    let alive = voters.iter().filter(|voter| is_alive(**voter, status)).count();
    alive > voters.len() / 2
}

/// Returns the live voter with the longest log that is a registered follower, except this leader.
fn successor(registered: &Registered, status: &NodeStatus) -> Option<NodeId> {
    let fit = |node: &NodeId| {
        *node != status.id && registered.is_follower(*node) && is_alive(*node, status)
    };
    let candidates = status.voters.iter().copied().filter(fit);
    candidates.max_by_key(|node| status.matched.get(node).copied().flatten())
}

fn moved(registered: &Registered, status: &NodeStatus) -> BTreeMap<NodeId, String> {
    let known = status.addresses.iter().filter_map(|(node, address)| {
        let now = registered.frontends.get(node)?.address();
        (now != *address).then_some((*node, now))
    });
    known.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cluster in which all frontends are live voters and frontend 1 leads.
    struct Scene {
        registered: Registered,
        status: NodeStatus,
        applied: BTreeMap<NodeId, Lsn>,
        looks: ReadyCounts,
    }

    fn set(nodes: &[u64]) -> BTreeSet<NodeId> {
        nodes.iter().map(|node| NodeId(*node)).collect()
    }

    impl Scene {
        fn of(voters: &[u64]) -> Self {
            let membership_lsn = Some(Lsn(9));
            let frontends = BTreeMap::new();
            let registered = Registered { frontends, is_founded: true, membership_lsn };
            let last_lsn = Some(Lsn(5000));
            let voters = set(voters);
            let (id, is_leader) = (NodeId(1), true);
            let status =
                NodeStatus { id, is_leader, voters, membership_lsn, last_lsn, ..<_>::default() };
            let (applied, looks) = (BTreeMap::new(), ReadyCounts::new());
            let mut scene = Self { registered, status, applied, looks };
            for node in scene.status.voters.clone() {
                scene.register(node.0, FrontendKind::Follower, true);
                scene.is_member(node.0);
            }
            scene
        }

        fn register(&mut self, node: u64, kind: FrontendKind, announced: bool) {
            let mut frontend = Frontend::new(kind, format!("h{node}"), 9010);
            frontend.ports.query = if announced { 9030 } else { 0 };
            self.registered.frontends.insert(NodeId(node), frontend);
        }

        fn is_member(&mut self, node: u64) {
            self.status.addresses.insert(NodeId(node), format!("h{node}:9010"));
            self.status.heard.insert(NodeId(node), Duration::ZERO);
            self.status.matched.insert(NodeId(node), Some(Lsn(5000)));
            self.applied.insert(NodeId(node), Lsn(5000));
        }

        fn learns(&mut self, node: u64) {
            self.is_member(node);
            self.status.learners.insert(NodeId(node));
        }

        fn drop(&mut self, node: u64) {
            self.registered.frontends.remove(&NodeId(node));
        }

        fn dies(&mut self, node: u64) {
            self.status.heard.insert(NodeId(node), HEARD_MAX);
        }

        fn next(&mut self) -> Next {
            next(&self.registered, &self.status, &self.applied, &mut self.looks)
        }

        /// Returns the decision after `looks` checks that must all return [`Next::Later`].
        fn after(&mut self, looks: u32) -> Next {
            for _ in 0..looks {
                assert_eq!(self.next(), Next::Later);
            }
            self.next()
        }
    }

    #[test]
    fn nothing_is_done_by_one_that_does_not_lead_or_has_an_older_registry() {
        let mut scene = Scene::of(&[1, 2, 3]);
        assert_eq!(scene.next(), Next::Nothing);
        scene.drop(3);
        scene.registered.membership_lsn = Some(Lsn(8));
        assert_eq!(scene.next(), Next::Later);
        scene.registered.membership_lsn = Some(Lsn(9));
        scene.registered.is_founded = false;
        assert_eq!(scene.next(), Next::Later);
        scene.registered.is_founded = true;
        scene.status.is_leader = false;
        assert_eq!(scene.next(), Next::Nothing);
        scene.status.is_leader = true;
        assert_eq!(scene.next(), Next::Step(Step::Demote(set(&[3]))));
        scene.status.is_joint = true;
        assert_eq!(scene.next(), Next::Step(Step::Finish));
    }

    #[test]
    fn one_that_is_dropped_or_an_observer_stops_voting_and_is_removed_once_it_may_know() {
        for turned in [false, true] {
            let mut scene = Scene::of(&[1, 2, 3]);
            scene.drop(3);
            if turned {
                scene.register(3, FrontendKind::Observer, true);
            }
            assert_eq!(scene.next(), Next::Step(Step::Demote(set(&[3]))));
            scene.status.voters = set(&[1, 2]);
            scene.learns(3);
            // It is removed even if it is dead.
            scene.dies(3);
            assert_eq!(scene.after(FAREWELL_LOOKS - 1), Next::Step(Step::Remove(NodeId(3))));
            scene.status.learners.clear();
            scene.status.addresses.remove(&NodeId(3));
            assert_eq!(scene.next(), Next::Nothing);
        }
    }

    #[test]
    fn votes_are_taken_only_while_a_majority_of_those_that_stay_is_alive() {
        let mut scene = Scene::of(&[1, 2, 3]);
        scene.drop(3);
        scene.dies(2);
        assert_eq!(scene.next(), Next::Later);
        scene.is_member(2);
        assert_eq!(scene.next(), Next::Step(Step::Demote(set(&[3]))));
    }

    #[test]
    fn a_dead_one_is_replaced_though_it_never_answers() {
        let mut scene = Scene::of(&[1, 2, 3]);
        scene.dies(3);
        scene.drop(3);
        scene.register(7, FrontendKind::Follower, true);
        assert_eq!(scene.next(), Next::Step(Step::Demote(set(&[3]))));
        scene.status.voters = set(&[1, 2]);
        scene.learns(3);
        scene.dies(3);
        assert_eq!(scene.next(), Next::Step(Step::Learn(NodeId(7), "h7:9010".to_owned())));
        scene.learns(7);
        assert_eq!(scene.after(CAUGHT_UP_LOOKS - 1), Next::Step(Step::Promote(NodeId(7))));
    }

    #[test]
    fn a_leader_that_was_dropped_hands_over_to_a_follower_that_is_alive_and_has_most() {
        let mut scene = Scene::of(&[1, 2, 3, 4, 5]);
        scene.drop(1);
        scene.drop(2);
        scene.dies(3);
        scene.status.matched.insert(NodeId(4), Some(Lsn(4000)));
        assert_eq!(scene.next(), Next::Step(Step::HandOver(NodeId(5))));
        scene.dies(4);
        scene.dies(5);
        assert_eq!(scene.next(), Next::Later);
    }

    #[test]
    fn a_learner_votes_only_when_it_is_near_alive_and_wanted_three_looks_in_a_row() {
        let mut scene = Scene::of(&[1, 2, 3]);
        scene.register(4, FrontendKind::Follower, false);
        scene.register(5, FrontendKind::Observer, true);
        assert_eq!(scene.next(), Next::Nothing);
        scene.register(4, FrontendKind::Follower, true);
        assert_eq!(scene.next(), Next::Step(Step::Learn(NodeId(4), "h4:9010".to_owned())));
        scene.learns(4);
        scene.status.matched.insert(NodeId(4), Some(Lsn(3999)));
        assert_eq!(scene.after(5), Next::Later);
        scene.status.matched.insert(NodeId(4), Some(Lsn(4000)));
        assert_eq!(scene.after(1), Next::Later);
        scene.dies(4);
        assert_eq!(scene.next(), Next::Later);
        scene.is_member(4);
        assert_eq!(scene.after(CAUGHT_UP_LOOKS - 1), Next::Step(Step::Promote(NodeId(4))));
        // A learner does not become a voter if the new set of voters has no live majority.
        scene.dies(2);
        scene.dies(3);
        assert_eq!(scene.next(), Next::Later);
    }

    #[test]
    fn a_learner_is_judged_by_what_it_has_applied_now() {
        let mut scene = Scene::of(&[1, 2, 3]);
        scene.register(4, FrontendKind::Follower, true);
        scene.learns(4);
        assert_eq!(scene.after(1), Next::Later);
        // It has crashed, and comes back with an empty log. The leader still remembers what it had.
        scene.applied.remove(&NodeId(4));
        assert_eq!(scene.after(5), Next::Later);
        scene.applied.insert(NodeId(4), Lsn(0));
        assert_eq!(scene.after(5), Next::Later);
        scene.applied.insert(NodeId(4), Lsn(4000));
        assert_eq!(scene.after(CAUGHT_UP_LOOKS - 1), Next::Step(Step::Promote(NodeId(4))));
    }

    #[test]
    fn an_address_follows_the_registry() {
        let mut scene = Scene::of(&[1, 2, 3]);
        let moved = Frontend::new(FrontendKind::Follower, "::1", 9011);
        scene.registered.frontends.insert(NodeId(2), moved);
        let expected = BTreeMap::from([(NodeId(2), "[::1]:9011".to_owned())]);
        assert_eq!(scene.next(), Next::Step(Step::Move(expected.clone())));
        scene.status.addresses.extend(expected);
        assert_eq!(scene.next(), Next::Nothing);
    }
}
