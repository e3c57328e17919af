//! Counts majorities by the memberships that a log contains.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate::types::{LeaderId, Membership, NodeId};

use super::Oracle;
use super::disk::Disk;
use super::members::majorities_overlap;

impl Oracle {
    /// Returns whether a record is durable on a majority. The membership that counts comes from the
    /// log of any disk that has the record: the last one up to the record, or a later one.
    pub(super) fn is_on_majority(&self, index: u64, record: &Bytes) -> bool {
        let holds = |disk: &Disk| disk.kept(index, record);
        self.disks.iter().filter(|disk| holds(disk)).any(|disk| {
            let kept = |at: u64, record: &Bytes| disk.kept(at, record);
            let own =
                |(at, all): (&u64, _)| self.in_log(disk, *at, all, kept).map(|own| (*at, own));
            let in_force = self.memberships.range(..=index).rev().filter_map(own).next();
            // A leader uses the newest membership in its log, durable or not. If that membership is
            // lost and the previous one is in force again, the entry is still safe, because
            // majorities of the two overlap.
            let seen = |at: u64, record: &Bytes| disk.log.seen(at).as_ref() == Some(record);
            let newest =
                |(at, all): (&u64, _)| self.in_log(disk, *at, all, seen).map(|own| (*at, own));
            let later = self.memberships.range(index + 1..).filter_map(newest);
            in_force.into_iter().chain(later).any(|(at, (by, all))| {
                self.is_majority(all, holds)
                    || self.may_be_over(at, by, all, holds)
                    || self.may_be_replaced(at, by, all, holds)
            })
        })
    }

    /// Returns whether the joint membership `change` is committed and the disks that `counts`
    /// accepts are a majority of its new voters. Then the leader may already use the final
    /// membership, which no disk has stored yet.
    fn may_be_over(
        &self,
        at: u64,
        by: LeaderId,
        change: &Membership,
        counts: impl Fn(&Disk) -> bool,
    ) -> bool {
        let [_, new] = change.get_joint_config().as_slice() else { return false };
        self.is_membership_committed(at, by, change) && self.is_majority_of(new, counts)
    }

    /// Works like [`may_be_over`](Self::may_be_over) for a membership that is not joint. The next
    /// one adds a learner to its voters, or takes voters away that must leave.
    fn may_be_replaced(
        &self,
        at: u64,
        by: LeaderId,
        membership: &Membership,
        counts: impl Fn(&Disk) -> bool,
    ) -> bool {
        let [voters] = membership.get_joint_config().as_slice() else { return false };
        if !self.is_membership_committed(at, by, membership) {
            return false;
        }

        let grown = membership.non_write_voter_ids().map(|learner| voters | &[learner].into());
        let leaving: BTreeSet<_> =
            voters.iter().copied().filter(|it| self.members.may_leave(*it)).collect();
        let shrunk = leaving.iter().map(|voter| voters - &[*voter].into());
        let mut next_voters = grown.chain(shrunk).chain([voters - &leaving]);
        next_voters
            .any(|next| majorities_overlap(voters, &next) && self.is_majority_of(&next, &counts))
    }

    /// Returns whether the disks that `counts` accepts are a majority of a membership.
    /// Returns whether a majority has the entry of a membership. Logs may have purged an entry that
    /// a frontend has applied, so the check of that moment counts too.
    fn is_membership_committed(&self, at: u64, by: LeaderId, membership: &Membership) -> bool {
        let Some(record) = self.records.get(&(at, by)) else { return false };
        self.committed.get(&at).is_some_and(|applied| applied.record == *record)
            || self.is_majority(membership, |disk| disk.kept(at, record))
    }

    fn is_majority(&self, membership: &Membership, counts: impl Fn(&Disk) -> bool) -> bool {
        let mut configs = membership.get_joint_config().iter();
        configs.all(|config| self.is_majority_of(config, &counts))
    }

    fn is_majority_of(&self, voters: &BTreeSet<NodeId>, counts: impl Fn(&Disk) -> bool) -> bool {
        let has = |node: &&NodeId| {
            self.disks.iter().any(|disk| disk.node == Some(**node) && counts(disk))
        };
        2 * voters.iter().filter(has).count() > voters.len()
    }

    /// Checks that a majority has voted for `host`, by the membership that its log had before it
    /// led. The host must be a voter of that membership or of the one before: the newest one may
    /// reach it between the pre-vote and the election.
    ///
    /// # Errors
    /// The end of a message that describes the violation.
    pub(super) fn is_elected(&self, host: usize, leader: LeaderId) -> Result<(), String> {
        let disk = self.disk(host);
        let seen = |at: u64, record: &Bytes| disk.log.seen(at).as_ref() == Some(record);
        let all = self.memberships.iter().rev();
        let own = all.filter_map(|(at, all)| {
            let (by, membership) = self.in_log(disk, *at, all, seen)?;
            Some((*at, by, membership))
        });
        let mut before = own.filter(|(_, by, _)| *by != leader);
        let Some((at, by, in_force)) = before.next() else { return Ok(()) };
        let votes = |disk: &Disk| disk.log.voted().is_some_and(|vote| vote.leader_id >= leader);
        let votes_in = |it: &Membership| it.voter_ids().any(|voter| voter == leader.node_id);
        let votes_itself =
            votes_in(in_force) || before.next().is_some_and(|(_, _, it)| votes_in(it));
        if votes_itself && self.is_majority(in_force, votes) {
            return Ok(());
        }
        let voted: Vec<_> = self.disks.iter().map(|disk| (disk.node, disk.log.voted())).collect();
        Err(format!(" of the membership {by}.{at}: {in_force}; the newest votes are {voted:?}"))
    }
}
