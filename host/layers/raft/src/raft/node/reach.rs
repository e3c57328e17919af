//! The contact of a frontend with its leader, in both directions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Node;
use crate::faults::{Repair, lacks};
use crate::proto::peer::votes_server::VotesServer;
use crate::raft::Service;
use crate::raft::clock::AgreedClock;
use crate::raft::contact::Contact;
use crate::raft::pace::Pace;
use crate::raft::probe::ProbeService;
use crate::storage::log::DiskSpeed;
use crate::types::NodeId;

/// The time by which an upstream may be behind the leader, beside that of slow disks.
const UPSTREAM_LAG: Duration = Duration::from_secs(2);

impl Node {
    /// Returns the time since this frontend last had contact with a leader. An observer has contact
    /// through its upstream. On a leader, returns the time since a majority replied. `None` if
    /// there was no contact yet, or if an observer has no upstream now. [`watch`](Self::watch) may
    /// name a leader that has been silent for long.
    pub fn leader_heard(&self) -> Option<Duration> {
        self.distance.measure().map(|(_, silence)| silence)
    }

    /// Returns the time since the arrival of the last heartbeat that this frontend has accepted
    /// from a leader. `None` before the first one. Unlike [`leader_heard`](Self::leader_heard),
    /// does not count contact through an upstream.
    pub fn leader_called(&self) -> Option<Duration> {
        self.service.heard.age()
    }

    /// Returns this frontend's contact with a leader that has a majority.
    pub fn contact(&self) -> Contact {
        self.service.majority.look(&self.raft);
        let age = self.service.majority.age();
        let silence = age.unwrap_or_else(|| self.started.elapsed());
        let limit = self.service.lease.contact_limit();
        Contact { has_begun: age.is_some(), silence, limit }
    }

    /// Returns whether the others are far away, and heartbeats show that a leader has a majority.
    pub fn has_distant_contact(&self) -> bool {
        let trips = &self.service.lease.round_trips;
        // A reply counts from its heartbeat, and reaches an observer by two more messages.
        let age_max = || 4 * (trips.heartbeat() + trips.longest());
        trips.places() > 1
            && self.service.majority.age().is_some_and(|age| age <= age_max())
            && self.probes.trouble() <= age_max()
    }

    /// Returns the reason why a request that needs the leader would fail here, if there is one.
    pub fn leader_problem(&self) -> Option<String> {
        let contact = self.contact();
        let of_calls = || self.probes.problem(contact.limit);
        contact.problem().or_else(|| of_calls().filter(|_| !lacks(Repair::ReadyNeedsCalls)))
    }

    /// Returns the reason why this frontend learns of no more entries, once that is certain.
    pub fn log_problem(&self) -> Option<String> {
        let contact = self.contact();
        let is_lost = contact.silence >= contact.limit;
        contact.problem().filter(|_| is_lost).or_else(|| self.probes.log_problem(contact.limit))
    }

    /// Waits until no leader has served this frontend for longer than an election takes.
    pub async fn until_cut_off(&self) {
        loop {
            let Contact { silence, limit, .. } = self.contact();
            let trouble = silence.max(self.probes.trouble());
            if trouble >= limit {
                return;
            }
            tokio::time::sleep(limit.saturating_sub(trouble)).await;
        }
    }

    /// Returns the usual round trip to the leader or, on the leader, to the farthest voter.
    pub fn round_trip(&self) -> Duration {
        self.service.lease.round_trips.longest()
    }

    /// Returns the time limit of a call that has `limit` while no link is slow.
    pub fn patience(&self, limit: Duration) -> Duration {
        self.service.lease.round_trips.patience(limit)
    }

    /// Notes what another frontend says of its link.
    pub fn note_link(&self, pace: Pace) {
        self.service.lease.paces.note_link(pace);
    }

    /// Returns the speed of this frontend's disk and link.
    pub fn pace(&self) -> Pace {
        self.service.lease.paces.own()
    }

    /// Returns, on a leader, the other voters that answer, each with its disk.
    pub fn other_disks(&self) -> BTreeMap<NodeId, DiskSpeed> {
        self.service.lease.paces.disks()
    }

    /// Sets the bytes of commands per second that this frontend asks its leader not to exceed.
    pub fn ask_for_write_limit(&self, bytes_per_second: Option<u64>) {
        *self.service.lease.paces.write_limit.lock() = bytes_per_second;
    }

    /// Returns, on a leader, the lowest write limit that another voter asks for.
    pub fn others_write_limit(&self) -> Option<u64> {
        self.service.lease.paces.others_write_limit()
    }

    /// Returns the last LSN that a leader had applied when it answered a probe of this frontend.
    pub fn leader_lsn(&self) -> u64 {
        self.probes.leader_lsn()
    }

    /// Returns the time that slow disks may add to a transfer of leadership.
    pub fn transfer_time(&self) -> Duration {
        self.service.lease.paces.transfer_time()
    }

    /// Waits until the upstream of this observer is itself far behind the leader.
    pub async fn until_upstream_lags(&self) {
        loop {
            let goal = self.probes.leader_lsn();
            tokio::time::sleep(UPSTREAM_LAG + self.service.lease.paces.entry_time()).await;
            let lags = self.follower.upstream_lsn.load(Ordering::Relaxed) < goal;
            if lags && self.upstream().is_some() && !self.is_receiving() {
                return;
            }
        }
    }

    /// Returns whether large entries or a snapshot are arriving.
    pub fn is_receiving(&self) -> bool {
        self.service.lease.paces.inflow.is_moving() || self.service.receiver.progress().is_some()
    }

    #[cfg(test)]
    pub(in crate::raft) fn lease(&self) -> &crate::raft::lease::Lease {
        &self.service.lease
    }

    /// Returns the clock that this frontend compares with those of the others.
    pub fn clock(&self) -> &AgreedClock {
        &self.probes.clock
    }

    /// Returns the service by which other frontends confirm their reads.
    pub fn vote_service(&self) -> VotesServer<Service> {
        VotesServer::new(self.service.clone())
    }

    /// Returns the service that belongs beside [`service`](Self::service).
    pub fn probe_service(&self) -> ProbeService {
        ProbeService::from_arc(Arc::clone(&self.probes))
    }
}
