//! The invariants that must hold at every step, checked over all frontends.
//!
//! | invariant | checked at |
//! |---|---|
//! | log matching: one payload per log id, apart from committed aborts | each record that is written to a log |
//! | one payload per LSN; a committed entry is durable on a majority | the first application of an LSN |
//! | the state is not ahead of the durable log of its frontend | each application, each start |
//! | each frontend applies each LSN once and in order | each applied entry |
//! | equal state digests at equal LSNs | each applied entry |
//! | each request runs once, with the outcome that the model expects | each applied entry |
//! | a leader has all entries committed before its term, and the votes of a majority | its first step as leader |
//! | voters change by legal steps and on request; a dropped frontend stays out | each membership |
//! | an id is assigned once and never moves to a second disk | registry, start |
//! | the time of an entry is one that a majority's clocks allow | the first application of an LSN |
//! | all states at one LSN have the same module, migration progress and level | each application, each start |
//!
//! Majorities are counted by the membership in the log of the frontend that is checked. A joint
//! membership needs a majority of its old and of its new voters.

mod aborts;
mod disk;
mod majority;
mod members;
mod modules;
mod restore;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aborts::is_same_entry;
use bytes::Bytes;
use disk::Disk;
use members::Members;
use modules::Modules;
use quorate::state_machine::{Activation, Machine, MachineView, SCHEDULED_INDEX};
use quorate::storage::log::{Change, unseal_entry};
use quorate::types::{
    BatchReply, Entry, EntryPayload, FrontendKind, LeaderId, LogId, Lsn, Membership, NodeId,
    Outcome, Rejection, StateDigest,
};

use super::context::Context;
use super::installed::InstalledReleases;
use super::ledger::Electorate;
use super::model::{Expected, Model};

/// An entry that is known to be committed.
struct Committed {
    id: LogId,
    /// The latest leader when the entry was first applied. A leader commits older entries too.
    by: LeaderId,
    record: Bytes,
    expected: Vec<Expected>,
    /// The outcomes of the commands in this entry, on the first frontend that applied the entry.
    outcomes: Arc<[(Lsn, Outcome)]>,
    digest: Option<StateDigest>,
}

/// Checks the invariants.
pub(super) struct Oracle {
    context: Arc<Context>,
    disks: Vec<Disk>,
    /// By host, the index of its current disk in `disks`.
    hosts: Vec<usize>,
    /// By host, the programs and modules that it has.
    installed: Vec<Arc<InstalledReleases>>,
    /// By host, the index of the last entry that it has applied.
    reached: BTreeMap<usize, u64>,
    /// By index and leader of its log id, each record that was written to any log.
    records: BTreeMap<(u64, LeaderId), Bytes>,
    /// By index and leader of its log id, each membership that was written to any log.
    memberships: BTreeMap<u64, BTreeMap<LeaderId, Membership>>,
    committed: BTreeMap<u64, Committed>,
    /// By term and frontend, the host of each leader that was checked.
    leaders: BTreeMap<LeaderId, usize>,
    /// The registry and the memberships.
    pub(super) members: Members,
    modules: Modules,
    /// The host whose state was changed on its disk. Its digests are expected to differ.
    diverged: Option<usize>,
    /// The expected state, computed from the committed log.
    pub model: Model,
}

impl Oracle {
    /// Creates an oracle for the disks of all hosts and the module versions that they have.
    pub fn new(
        context: Arc<Context>,
        disks: impl Iterator<Item = (super::disk::Disk, Arc<InstalledReleases>)>,
    ) -> Self {
        let (disks, installed): (Vec<_>, _) =
            disks.map(|(disk, installed)| (Disk::new(disk.log, disk.snapshots), installed)).unzip();
        let model = Model::new(context.documents.clone());
        Self {
            context,
            hosts: (0..disks.len()).collect(),
            disks,
            installed,
            reached: BTreeMap::new(),
            records: BTreeMap::new(),
            memberships: BTreeMap::new(),
            committed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            members: Members::default(),
            modules: Modules::default(),
            diverged: None,
            model,
        }
    }

    fn disk(&self, host: usize) -> &Disk {
        &self.disks[self.hosts[host]]
    }

    /// Records that frontend `node` uses the disk of `host`.
    pub fn is(&mut self, host: usize, node: NodeId) {
        let own = self.hosts[host];
        let elsewhere = self.disks.iter().position(|disk| disk.node == Some(node));
        if elsewhere.is_some_and(|disk| disk != own) {
            self.context.violate(format!(
                "host {host} joins as frontend {node}, whose log is on another disk"
            ));
        }
        self.disks[own].node = Some(node);
    }

    /// Records that `host` has a new, empty disk. Votes and entries on the old disk still count.
    pub fn replaced(&mut self, host: usize, disk: super::disk::Disk) {
        self.hosts[host] = self.disks.len();
        self.disks.push(Disk::new(disk.log, disk.snapshots));
    }

    /// Returns the registered followers. Some of them may not vote yet.
    pub fn followers(&self) -> BTreeSet<NodeId> {
        self.members.of_kind(FrontendKind::Follower)
    }

    /// Returns the registered observers.
    pub fn observers(&self) -> BTreeSet<NodeId> {
        self.members.of_kind(FrontendKind::Observer)
    }

    /// Returns the voters of the newest committed membership.
    pub fn committed_voters(&self) -> BTreeSet<NodeId> {
        self.electorate().into_iter().flatten().collect()
    }

    /// Works like [`committed_voters`](Self::committed_voters), with a set for each half of a joint
    /// membership.
    fn electorate(&self) -> Electorate {
        let mut all = self.memberships.iter().rev();
        let newest = all.find_map(|(at, all)| all.get(&self.committed.get(at)?.id.leader_id));
        newest.map(|membership| membership.get_joint_config().clone()).unwrap_or_default()
    }

    /// Returns all sets of voters that may decide now or next: those of the newest committed
    /// membership and of later ones in any log, and the registered followers.
    pub fn electorates(&self) -> Vec<BTreeSet<NodeId>> {
        let newest = self.memberships.keys().rev().find(|at| self.committed.contains_key(at));
        let from = newest.copied().unwrap_or_default();
        let all = self.memberships.range(from..).flat_map(|(_, all)| all.values());
        let configs = all.flat_map(|membership| membership.get_joint_config().iter().cloned());
        configs.chain([self.followers()]).collect()
    }

    /// Remembers the durable entries of `host`, whose disk is about to be set back to an older
    /// state. They still count for majorities, because the frontend has acknowledged them.
    pub fn forgets(&mut self, host: usize) {
        let disk = &mut self.disks[self.hosts[host]];
        let last = disk.log.last_synced().unwrap_or_default();
        let first = disk.log.first_seen().unwrap_or_default();
        let kept = (first..=last).filter_map(|at| Some((at, disk.log.synced(at)?)));
        disk.forgotten = kept.collect();
    }

    /// Records that the state of `host` was changed on its disk.
    pub fn diverges(&mut self, host: usize) {
        self.diverged = Some(host);
    }

    /// Returns whether an entry is known to be committed.
    pub fn is_committed(&self, id: LogId) -> bool {
        self.committed.get(&id.index).is_some_and(|known| known.id == id)
    }

    /// Returns the highest LSN that is known to be committed.
    pub fn last_committed(&self) -> u64 {
        self.committed.last_key_value().map_or(0, |(index, _)| *index)
    }

    /// Returns the log record that was committed at an LSN.
    pub fn record(&self, lsn: u64) -> Bytes {
        self.committed.get(&lsn).map(|committed| committed.record.clone()).unwrap_or_default()
    }

    /// Checks records that are written to the log of `host`.
    pub fn wrote(&mut self, host: usize, changes: &[Change]) {
        let mut written = BTreeMap::new();
        for change in changes {
            let Change::Put { index, record } = change else { continue };
            let Ok(entry) = unseal_entry(*index, record) else {
                self.context.violate(format!("host {host} writes a damaged record at {index}"));
                continue;
            };
            let key = (*index, entry.log_id.leader_id);
            let known = self.records.entry(key).or_insert_with(|| record.clone()).clone();
            let is_amended = || {
                is_same_entry(*index, Some(record.clone()), &known)
                    && self.are_aborts_committed(&entry)
            };
            if known != record && !is_amended() {
                self.context.violate(format!(
                    "log matching: host {host} has another entry under log id {}",
                    entry.log_id
                ));
            }
            written.insert(*index, record);
            if let EntryPayload::Membership(membership) = entry.payload {
                self.change(host, entry.log_id, membership, &written);
            }
        }
    }

    /// Checks a membership that is written to the log of `host` together with `written`.
    fn change(
        &mut self,
        host: usize,
        id: LogId,
        membership: Membership,
        written: &BTreeMap<u64, &Bytes>,
    ) {
        let is_new =
            !self.memberships.get(&id.index).is_some_and(|all| all.contains_key(&id.leader_id));
        let disk = self.disk(host);
        let seen = |index: u64, record: &Bytes| match written.get(&index) {
            Some(own) => *own == record,
            None => disk.log.seen(index).as_ref() == Some(record),
        };
        let before = self.memberships.range(..id.index).rev();
        let mut before = before.filter_map(|(at, all)| self.in_log(disk, *at, all, seen));
        if let Some((_, before)) = before.next().filter(|_| is_new) {
            self.context.count("memberships");
            self.context.say(&format!("host {host} has membership {id}: {membership}"));
            let holds =
                |node| self.disks.iter().any(|disk| disk.node == Some(node) && disk.has_entries());
            if let Err(what) = self.members.step(before, &membership, holds) {
                self.context.violate(format!("membership {id}: {what}: {before} to {membership}"));
            }
        }
        self.memberships.entry(id.index).or_default().insert(id.leader_id, membership);
    }

    /// Returns the membership at an index of a log, if the log has one there. `held` returns
    /// whether the log has a record.
    fn in_log<'a>(
        &self,
        disk: &Disk,
        at: u64,
        all: &'a BTreeMap<LeaderId, Membership>,
        held: impl Fn(u64, &Bytes) -> bool,
    ) -> Option<(LeaderId, &'a Membership)> {
        let own = all.iter().find(|(leader, _)| {
            let record = self.records.get(&(at, **leader));
            let committed = self.committed.get(&at).map(|committed| &committed.record);
            record.is_some_and(|record| held(at, record))
                || (disk.purged(at) && record == committed)
        });
        own.map(|(leader, membership)| (*leader, membership))
    }

    /// Checks entries that `host` has applied.
    pub fn applied(
        &mut self,
        host: usize,
        entries: &[Entry],
        replies: &[BatchReply],
        machine: &Machine,
    ) {
        let view = machine.view();
        for (entry, reply) in entries.iter().zip(replies) {
            let index = entry.log_id.index;
            let due = self.reached.insert(host, index).map_or(0, |last| last + 1);
            if index != due {
                self.context
                    .violate(format!("host {host} applies LSN {index} instead of LSN {due}"));
                return;
            }
            let record = self.records.get(&(index, entry.log_id.leader_id)).cloned();
            let Some(record) = record else {
                self.context.violate(format!(
                    "host {host} applies an entry at LSN {index} that is in no log"
                ));
                return;
            };
            match self.committed.get(&index) {
                None => self.first(entry, record.clone(), reply, &view),
                Some(known) if known.record != record => {
                    self.context.violate(format!(
                        "one payload per LSN: host {host} applies {} at {index}, others {}",
                        entry.log_id, known.id
                    ));
                    return;
                }
                Some(_) => {}
            }
            let own = &self.disk(host).log;
            if own.seen(index).is_some() && !is_same_entry(index, own.synced(index), &record) {
                self.context.violate(format!(
                    "state ahead of log: host {host} has applied LSN {index}, which is not durable \
                     in its log"
                ));
            }
            let digest = match view.digest_at(Lsn(index)) {
                Ok(digest) => digest,
                Err(error) => return self.context.violate(format!("host {host}: {error}")),
            };
            self.compare(host, index, reply, digest);
        }
        if let Err(what) = self.members.registered(view.lsn().0, view.frontends()) {
            self.context.violate(format!("registry at LSN {}: {what}", view.lsn()));
        }
        self.runs(host, &view);
    }

    /// Compares digest and outcomes of an entry on `host` with those of the first frontend that
    /// applied it, and with the model.
    fn compare(
        &mut self,
        host: usize,
        index: u64,
        reply: &BatchReply,
        digest: Option<StateDigest>,
    ) {
        let Some(known) = self.committed.get_mut(&index) else { return };
        if let Some(digest) = digest.filter(|_| self.diverged != Some(host)) {
            let first = *known.digest.get_or_insert(digest);
            if first != digest {
                self.context.violate(format!(
                    "digests differ at LSN {index}: host {host} has {}, others {}",
                    digest.short(),
                    first.short()
                ));
            }
        }
        // There are no outcomes if the frontend had applied the entry before.
        if !reply.outcomes.is_empty() && reply.outcomes != known.outcomes {
            self.context.violate(format!(
                "outcomes differ at LSN {index}: host {host} has {:?}, others {:?}",
                reply.outcomes, known.outcomes
            ));
        }
        for (expected, (at, outcome)) in known.expected.iter().zip(reply.outcomes.iter()) {
            let agrees = match (expected, outcome) {
                (Expected::Unknown, _) => true,
                (Expected::Stale, Outcome::Rejected(_)) => true,
                (Expected::Applied(lsn, wanted), Outcome::Applied(got)) => {
                    lsn == at && wanted == got
                }
                (Expected::Changed(lsn), Outcome::Rejected(Rejection::ModuleChanged)) => lsn == at,
                (Expected::Aborted(lsn), Outcome::Rejected(Rejection::Aborted)) => lsn == at,
                _ => false,
            };
            if !agrees {
                self.context.violate(format!(
                    "exactly once: host {host} at LSN {index}: expected {expected:?}, got {at} \
                     {outcome:?}"
                ));
                return;
            }
        }
    }

    /// Checks an entry when the first frontend applies it.
    fn first(&mut self, entry: &Entry, record: Bytes, reply: &BatchReply, view: &MachineView) {
        let index = entry.log_id.index;
        if index != 0 && !self.committed.contains_key(&(index - 1)) {
            self.context.violate(format!("LSN {index} is applied before {}", index - 1));
        }
        if !self.is_on_majority(index, &record) {
            let holders: Vec<_> = (0..self.hosts.len())
                .filter(|host| self.disk(*host).kept(index, &record))
                .collect();
            self.context.violate(format!(
                "committed without a majority: LSN {index} ({}) is durable on hosts {holders:?} only",
                entry.log_id
            ));
        }
        let attempt = || {
            let mut all = view.history().ok()?.into_iter();
            let is_it = |it: &Activation| (it.lsn.0, it.index) == (index, SCHEDULED_INDEX);
            Some(all.find(is_it)?.outcome)
        };
        self.commit(entry, record, reply.outcomes.clone(), attempt);
    }

    /// Records a committed entry, and runs it on the model. `attempt` is as for [`Model::apply`].
    fn commit(
        &mut self,
        entry: &Entry,
        record: Bytes,
        outcomes: Arc<[(Lsn, Outcome)]>,
        attempt: impl Fn() -> Option<Outcome>,
    ) {
        let (id, index) = (entry.log_id, entry.log_id.index);
        let expected = match &entry.payload {
            EntryPayload::Normal(batch) => {
                if let Ok((header, _)) = batch.unpack() {
                    self.check_time(index, header.time_us);
                }
                let voters = self.electorate();
                self.model.apply(Lsn(index), batch, &outcomes, &voters, attempt)
            }
            EntryPayload::Blank | EntryPayload::Membership(_) => Ok(Vec::new()),
        };
        let expected = expected.unwrap_or_else(|what| {
            self.context.violate(format!("LSN {index}: {what}"));
            Vec::new()
        });
        if let EntryPayload::Membership(next) = &entry.payload {
            let mut before = self.memberships.range(..index).rev();
            let previous =
                before.find_map(|(at, all)| all.get(&self.committed.get(at)?.id.leader_id));
            if let Some(previous) = previous {
                self.members.committed(previous, next);
            }
        }
        let by = self.leaders.keys().copied().fold(id.leader_id, Ord::max);
        let committed = Committed { id, by, record, expected, outcomes, digest: None };
        self.committed.insert(index, committed);
    }

    /// Checks that no entry has the time of a clock that has leapt ahead. Readings of other clocks
    /// are wrong by the delay of a message.
    fn check_time(&self, index: u64, time_us: u64) {
        let lead_ms = (time_us / 1000).saturating_sub(self.context.wall_ms());
        if lead_ms > 2 * super::faults::JUMP_MS_MAX {
            self.context.violate(format!("the time of LSN {index} is {lead_ms} ms ahead"));
        }
    }

    /// Checks a new leader: a majority must have voted for it, and its log must not lack an
    /// entry that an earlier leader has committed. `leader` is the frontend on `host`, in its term.
    pub fn leads(&mut self, host: usize, leader: LeaderId) {
        if self.leaders.contains_key(&leader) {
            return;
        }
        self.context.count("leaders");
        self.context.say(&format!("host {host} leads as {leader}"));
        self.leaders.insert(leader, host);
        if let Err(by) = self.is_elected(host, leader) {
            self.context.violate(format!(
                "election safety: host {host} leads as {leader} without the votes of a majority{by}"
            ));
        }
        let log = &self.disk(host).log;
        for (index, committed) in &self.committed {
            if committed.by < leader
                && log.purged() < Some(*index)
                && !is_same_entry(*index, log.seen(*index), &committed.record)
            {
                self.context.violate(format!(
                    "leader completeness: host {host} leads as {leader} without LSN {index}"
                ));
                return;
            }
        }
    }

    /// Checks the state that `host` has read from its disk or from a snapshot. The log or a
    /// snapshot on the same disk must reach the last applied entry.
    pub fn started(&mut self, host: usize, machine: &Machine, snapshot: Option<LogId>) {
        let applied = machine.applied();
        self.reached.remove(&host);
        let Some(last) = applied.log_id else { return };
        self.reached.insert(host, last.index);
        let log = &self.disk(host).log;
        let record = log.seen(last.index);
        let held = record.and_then(|record| unseal_entry(last.index, &record).ok());
        let explained = held.is_some_and(|entry| entry.log_id == last)
            || log.purged() >= Some(last.index)
            || snapshot >= Some(last);
        if !explained {
            self.context.violate(format!(
                "state ahead of log: the state of host {host} is at {last}, but neither its log \
                 nor a snapshot reaches that entry"
            ));
        }
        self.runs(host, &machine.view());
        let known = self.committed.get(&last.index).and_then(|committed| committed.digest);
        let may_differ = self.diverged == Some(host);
        if !may_differ && known.is_some_and(|digest| digest != applied.digest) {
            self.context.violate(format!(
                "digests differ at LSN {}: host {host} reads a state with another digest",
                last.index
            ));
        }
    }
}
