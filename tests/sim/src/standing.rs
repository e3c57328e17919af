//! Determines which frontend runs on which host, and which of them are members, from the identities
//! on the disks and the registry.

use quorate::cluster::membership::standing::Expulsion;
use quorate::raft::Upstream;
use quorate::types::{Frontend, NodeId};

use super::world::World;

/// Maximum number of random helpers of a joining frontend.
const HELPERS_MAX: u64 = 3;

impl World {
    /// Returns the id that is registered for the address of a host.
    pub(super) fn registered(&self, host: usize) -> Option<NodeId> {
        let address = self.network.address(host);
        let oracle = self.oracle.lock();
        let mut all = oracle.members.registry.iter();
        all.find(|(_, frontend)| frontend.address() == address).map(|(node, _)| *node)
    }

    /// Returns whether the frontend of a host is registered and has not lost its data.
    pub(super) fn is_member(&self, host: usize) -> bool {
        let own = self.hosts[host].disk.identity();
        let oracle = self.oracle.lock();
        own.is_some_and(|own| oracle.members.registry.contains_key(&own.node))
            && !self.hosts[host].lost
    }

    /// Returns whether a host's disk still has all votes and entries that its frontend
    /// acknowledged. Also returns false if the frontend has ended because it was dropped.
    pub(super) fn has_disk(&self, host: usize) -> bool {
        let place = &self.hosts[host];
        !place.lost && !place.must_refuse && !place.expelled
    }

    /// Returns the hosts of all members that are registered as followers. The leader is one of
    /// them.
    pub(super) fn followers(&self) -> Vec<usize> {
        let followers = self.oracle.lock().followers();
        let follows = |at: &usize| {
            self.hosts[*at].disk.identity().is_some_and(|own| followers.contains(&own.node))
        };
        self.members().into_iter().filter(follows).collect()
    }

    /// Returns the hosts of all followers except `leader`, in random order.
    pub(super) fn others_than(&self, leader: usize) -> Vec<usize> {
        let mut others = self.followers();
        others.retain(|at| *at != leader);
        self.context.dice.shuffle(&mut others);
        others
    }

    /// Returns whether an observer receives the log from the frontend of a host.
    pub(super) fn is_upstream(&self, host: usize) -> bool {
        let Some(own) = self.hosts[host].disk.identity() else { return false };
        let follows = |at| self.upstream(at).is_some_and(|upstream| upstream.node == own.node);
        (0..self.hosts.len()).any(|at| at != host && follows(at))
    }

    /// Returns the frontend from which the observer on a host receives the log.
    pub(super) fn upstream(&self, host: usize) -> Option<Upstream> {
        self.running(host)?.cluster.node().upstream()
    }

    /// Returns the hosts whose frontends are members.
    pub(super) fn members(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|host| self.is_member(*host)).collect()
    }

    /// Returns whether the frontend of a host was dropped.
    pub(super) fn is_dropped(&self, host: usize) -> bool {
        let own = self.hosts[host].disk.identity();
        own.is_some_and(|own| self.oracle.lock().members.is_dropped(own.node))
    }

    /// Ends a frontend that has found out that it does not belong to the cluster any more. It is a
    /// violation if the frontend was not dropped.
    pub(super) fn expel(&mut self, host: usize, why: &Expulsion) {
        if self.plan.has_initial_members {
            return self.restart_expelled(host, why);
        }
        self.context.count("dropped frontends that ended by themselves");
        if !matches!(why, Expulsion::Dropped { .. }) || !self.is_dropped(host) {
            self.context.violate(format!("host {host} ends for good without a reason: {why}"));
        }
        self.crash(host, "it has learnt that it was dropped", true);
        self.hosts[host].starts_at = None;
        self.hosts[host].expelled = true;
    }

    /// Returns whether all dropped frontends have ended.
    pub(super) fn dropped_are_gone(&self) -> bool {
        (0..self.hosts.len()).all(|at| {
            let host = &self.hosts[at];
            !self.is_dropped(at) || (host.process.is_none() && host.starts_at.is_none())
        })
    }

    /// Returns the host of a frontend, also if the frontend is registered but has not joined yet.
    pub(super) fn host_of(&self, node: NodeId) -> Option<usize> {
        let is_there = |host: &usize| {
            let own = self.hosts[*host].disk.identity().map(|own| own.node);
            own == Some(node) || (own.is_none() && self.registered(*host) == Some(node))
        };
        (0..self.hosts.len()).find(is_there)
    }

    /// Returns whether each set of voters that may be in force keeps a majority of disks, without
    /// the disk of host `lost` and after frontend `dropped` was dropped.
    pub(super) fn survives(&self, lost: Option<usize>, dropped: Option<NodeId>) -> bool {
        let (mut all, mut followers) = {
            let oracle = self.oracle.lock();
            (oracle.electorates(), oracle.followers())
        };
        if let Some(dropped) = dropped {
            followers.remove(&dropped);
            all.push(followers.clone());
        }
        for address in &self.operator.leaving {
            let mut left = followers.clone();
            left.retain(|node| {
                let host = self.host_of(*node);
                host.is_none_or(|host| self.network.address(host) != *address)
            });
            all.push(left);
        }
        // The leader will take out the voters that are not registered as followers any more.
        let left = all.iter().map(|voters| voters.intersection(&followers).copied().collect());
        all.extend(left.collect::<Vec<_>>());
        let has = |node: &&NodeId| {
            self.host_of(**node).is_some_and(|host| Some(host) != lost && self.has_disk(host))
        };
        all.iter().all(|voters| 2 * voters.iter().filter(has).count() > voters.len())
    }

    /// Returns whether the leader's membership equals the registry and all registered frontends
    /// serve. Frontends that lost their data do not count.
    pub(super) fn is_settled(&self) -> bool {
        let Some((leader, _)) = self.leader() else { return false };
        let Some(running) = self.running(leader) else { return false };
        let status = running.cluster.node().status();
        let (followers, registry) = {
            let oracle = self.oracle.lock();
            (oracle.followers(), oracle.members.registry.clone())
        };
        let arrived = |(node, frontend): (&NodeId, &Frontend)| {
            let Some(host) = self.host_of(*node) else { return false };
            let at_home = self.network.address(host) == frontend.address();
            let is_announced = !frontend.version.is_empty();
            let serves = self.is_member(host) && self.serves(host);
            self.hosts[host].lost || (serves && at_home && is_announced)
        };
        let is_known = |(node, address): (&NodeId, &String)| {
            registry.get(node).is_some_and(|frontend| frontend.address() == *address)
        };
        // A learner that lost its data never becomes a voter. The leader still removes it from the
        // membership if it is not a follower any more.
        let is_lost = |node: &&NodeId| self.host_of(**node).is_some_and(|at| self.hosts[at].lost);
        status.membership_lsn <= status.committed_lsn
            && !status.is_joint
            && status.learners.iter().all(|node| is_lost(&node) && followers.contains(node))
            && status.voters.symmetric_difference(&followers).all(|node| is_lost(&node))
            && status.addresses.iter().all(is_known)
            && registry.iter().all(arrived)
    }

    /// Returns the helpers that a host is started with.
    pub(super) fn helpers(&self, host: usize) -> Vec<String> {
        if self.plan.has_initial_members {
            return Vec::new();
        }
        if self.hosts[host].disk.identity().is_some() {
            if !self.gives_addresses {
                return Vec::new();
            }
            let others = self.members().into_iter().filter(|other| *other != host);
            return others.map(|other| self.network.address(other)).collect();
        }
        let others =
            (0..self.hosts.len()).filter(|other| *other != host && self.hosts[*other].is_used);
        let mut others: Vec<_> = others.collect();
        self.context.dice.shuffle(&mut others);
        let many = self.context.dice.within(&(1..=HELPERS_MAX));
        let member = others.iter().copied().find(|other| self.is_member(*other));
        others.truncate(usize::try_from(many).expect("the number is at most HELPERS_MAX"));
        // Dropped frontends do not know the current members, so at least one member must be among
        // the helpers.
        others.extend(member.filter(|member| !others.contains(member)));
        others.into_iter().map(|other| self.network.address(other)).collect()
    }

    /// Returns the host and the id of the leader. An outdated leader may still believe that it
    /// leads, so the highest term counts.
    pub(super) fn leader(&self) -> Option<(usize, NodeId)> {
        let mut newest = None;
        for at in self.victims() {
            let Some(running) = self.running(at) else { continue };
            let known = running.cluster.node().watch().borrow().clone();
            if known.is_leader && newest.is_none_or(|(term, _)| term < known.term) {
                newest = Some((known.term, (at, running.cluster.node().id())));
            }
        }
        newest.map(|(_, leader)| leader)
    }

    /// Returns the leader if all members serve and agree on it.
    pub(super) fn agreed_leader(&self) -> Option<(usize, NodeId)> {
        let (host, node) = self.leader()?;
        let term = self.running(host)?.cluster.node().watch().borrow().term;
        let agrees = |at: &usize| {
            self.running(*at).is_some_and(|running| {
                let known = running.cluster.node().watch().borrow().clone();
                known.term == term && known.leader.is_some_and(|leader| leader.id == node)
            })
        };
        self.members().iter().all(agrees).then_some((host, node))
    }
}
