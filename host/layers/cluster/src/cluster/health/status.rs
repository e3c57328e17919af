//! Reports the status of this frontend, and asks the other frontends for theirs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::cluster::health::commits::{CommitAges, CommitTimeline, micros};
use crate::cluster::health::disk::Disks;
use crate::cluster::health::last_seen::LastSeen;
use crate::cluster::membership::announce::AddressRecord;
use crate::cluster::membership::standing::is_of_other_cluster;
use crate::cluster::{Cluster, VERSION};
use crate::documents::Documents;
use crate::proto::cluster::{StatusRequest, StatusResponse};
use crate::proto::release_0_6;
use crate::raft::Pace;
use crate::types::{Frontend, Lsn, NodeId};
use crate::wasm::Module;

/// A frontend that does not answer in this time counts as dead.
pub(in crate::cluster) const STATUS_TIMEOUT: Duration = Duration::from_millis(1000);

/// A registered frontend and its answer.
pub struct Asked {
    /// The id of the frontend that was asked.
    pub node: NodeId,
    /// The registered address, ports and kind of that frontend.
    pub frontend: Frontend,
    /// The status in the frontend's answer, or the reason why it did not answer.
    pub status: Result<StatusResponse, String>,
    /// The lead of the asked frontend's wall clock over this frontend's, if both are known.
    pub offset: Option<Offset>,
}

/// The lead of one wall clock over another.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Offset {
    /// The difference in microseconds. It is negative if the clock is behind the other.
    pub us: i64,
    /// Maximum error of `us` in microseconds: half of the round trip.
    pub doubt_us: u64,
}

impl Offset {
    /// Compares a remote clock, read during a call, with the local clock, read when the call began.
    /// Returns none if one of the clocks is unknown.
    pub fn measure(theirs_us: u64, ours_us: i64, round_trip: Duration) -> Option<Self> {
        let half = u64::try_from(round_trip.as_micros() / 2).ok()?;
        let theirs = i64::try_from(theirs_us).ok().filter(|clock| *clock > 0)?;
        let ours = Some(ours_us).filter(|clock| *clock > 0)?;
        let between = ours.saturating_add_unsigned(half);
        Some(Self { us: theirs.saturating_sub(between), doubt_us: half })
    }

    /// Returns how far this clock is ahead of the clock of `base`. Both were measured against the
    /// same clock.
    pub fn from(self, base: Self) -> Self {
        let doubt_us = self.doubt_us.saturating_add(base.doubt_us);
        Self { us: self.us.saturating_sub(base.us), doubt_us }
    }
}

impl Asked {
    /// Returns `host:port`, for messages.
    pub fn name(&self) -> String {
        self.frontend.address()
    }

    /// Returns the pace in the frontend's answer, or one without delays if there is none.
    pub fn pace(&self) -> Pace {
        self.status.as_ref().ok().and_then(|status| status.pace).unwrap_or_default().into()
    }
}

/// Reports the status of this frontend and asks the others for theirs. Cheap to clone.
#[derive(Clone)]
pub struct Health {
    inner: Arc<Inner>,
}

struct Inner {
    cluster: Cluster,
    commits: Arc<CommitTimeline>,
    address: Arc<AddressRecord>,
    documents: Documents,
    last_seen: LastSeen,
    disks: Disks,
    is_leaving: AtomicBool,
}

impl Health {
    /// Creates the service. Background tasks update `commits` and `address`.
    pub fn new(
        cluster: Cluster,
        commits: Arc<CommitTimeline>,
        address: Arc<AddressRecord>,
        documents: Documents,
    ) -> Self {
        let (last_seen, is_leaving) = (LastSeen::default(), AtomicBool::new(false));
        let inner = Inner {
            cluster,
            commits,
            address,
            documents,
            last_seen,
            disks: Disks::default(),
            is_leaving,
        };
        Self { inner: Arc::new(inner) }
    }

    pub(super) fn disks(&self) -> &Disks {
        &self.inner.disks
    }

    /// Reports from now on that this frontend stops.
    pub fn leave(&self) {
        self.inner.is_leaving.store(true, Ordering::Release);
    }

    /// This frontend's handle to the cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.inner.cluster
    }

    /// The documents that this frontend reads and writes.
    pub fn documents(&self) -> &Documents {
        &self.inner.documents
    }

    /// Returns the status of this frontend. Never waits.
    pub fn status(&self) -> StatusResponse {
        let cluster = self.cluster();
        let raft = cluster.node().status();
        let view = cluster.machine().view();
        let upstream = cluster.node().upstream();
        let environment = cluster.environment();
        let (held, total) = raft.snapshot_incoming.unwrap_or_default();
        let (ages, (heard_nodes, heard_ages_us)) = if raft.is_leader {
            let heard = self.last_answers(&raft.heard).into_iter();
            let heard = heard.map(|(node, age)| (node.0, micros(age)));
            (self.commit_ages(), heard.unzip())
        } else {
            (CommitAges::default(), (Vec::new(), Vec::new()))
        };
        let quarantine = cluster.machine().quarantine();
        let stalled = raft.stopped.clone().or(quarantine).or_else(|| raft.stalled.clone());
        let stalled = stalled.or_else(|| cluster.machine().hang());
        let contact = self.contact_problem();
        let low_on_disk = cluster.node().proposer().is_full();
        let disk_use = if low_on_disk { self.disk_use() } else { None };
        StatusResponse {
            term: raft.term,
            leader: raft.leader.map_or(0, |node| node.0),
            last_lsn: number(raft.last_lsn),
            committed_lsn: number(raft.committed_lsn),
            applied_lsn: view.lsn().0,
            state_digest: view.digest().0.to_vec().into(),
            module: view.active().map(|active| name(&active.module)).unwrap_or_default(),
            started_us: cluster.started_us(),
            version: VERSION.to_owned(),
            stalled: stalled.unwrap_or_default(),
            snapshot_lsn: number(raft.snapshot_lsn),
            purged_lsn: number(raft.purged_lsn),
            low_on_disk,
            hops: upstream.as_ref().map_or(0, |upstream| upstream.hops + 1),
            upstream: upstream.map(|upstream| upstream.address).unwrap_or_default(),
            feeds: u32::try_from(cluster.node().feeds()).unwrap_or(u32::MAX),
            sender_standing: 0,
            sender_address: String::new(),
            moved_to: self.inner.address.moved_to().unwrap_or_default(),
            clock_us: environment.now_us(),
            machine: environment.machine_id.clone(),
            host_name: environment.host_name.clone(),
            snapshot_bytes_held: held,
            snapshot_bytes_total: total,
            committed_lsns: ages.lsns,
            committed_ages_us: ages.ages_us,
            heard_nodes,
            heard_ages_us,
            digest_at: Vec::new().into(),
            digest_confirmed: false,
            sender_start: 0,
            sender_acknowledged: Vec::new().into(),
            node: cluster.identity().node.0,
            contact_problem: contact.unwrap_or_default(),
            document_problem: self.inner.documents.problem().unwrap_or_default(),
            is_closed: !self.cluster().config().get().is_insecure(),
            is_leaving: self.inner.is_leaving.load(Ordering::Acquire),
            pace: Some(cluster.node().pace().into()),
            disk_use: disk_use.map(|used| used.to_string()).unwrap_or_default(),
            causes: Vec::new(),
            leader_address: String::new(),
        }
    }

    /// Returns the reason why a request that needs the leader would fail here, if there is one.
    fn contact_problem(&self) -> Option<String> {
        let node = self.cluster().node();
        let problem = node.leader_problem()?;

        // The probes only see that no log arrives, and suspect the network.
        if node.contact().is_recent()
            && node.log_problem().is_some()
            && let Some(failure) = node.snapshot_failure()
        {
            return Some(failure);
        }
        match self.cluster().awaited_votes() {
            Some(advice) => Some(format!("{problem}. {advice}")),
            None => Some(problem),
        }
    }

    /// Returns the age of the first committed entry that this frontend knows and has not applied,
    /// or 0 if it has applied all.
    pub fn lag(&self) -> Duration {
        let applied = self.cluster().machine().lsn().0;
        self.commit_ages().first_after(applied).unwrap_or_default()
    }

    /// Returns the commit times that this frontend has recorded, as ages.
    pub(in crate::cluster) fn commit_ages(&self) -> CommitAges {
        self.inner.commits.ages(Instant::now())
    }

    /// Returns the time since each other frontend's last answer. `heard` has the times that the
    /// leader or Raft measured; the shorter one counts.
    pub(in crate::cluster) fn last_answers(
        &self,
        heard: &BTreeMap<NodeId, Duration>,
    ) -> BTreeMap<NodeId, Duration> {
        self.inner.last_seen.merged(heard)
    }

    /// Asks all registered frontends for their status at once. Takes at most one second, unless a
    /// link is long or slow.
    pub async fn ask_all(&self) -> Vec<Asked> {
        let cluster = self.cluster();
        let frontends = cluster.machine().view().frontends();
        cluster.close_unregistered(&frontends);
        self.inner.last_seen.retain(&frontends);
        let is_registered = |node: &NodeId| frontends.iter().any(|(known, _)| known == node);
        self.inner.disks.others.lock().retain(|node, _| is_registered(node));
        join_all(frontends.into_iter().map(|(node, frontend)| async move {
            if node == cluster.identity().node {
                let status = self.status();
                let offset = (status.clock_us > 0).then(Offset::default);
                return Asked { node, frontend, status: Ok(status), offset };
            }
            let (clock_us, asked_at) = (cluster.clock_us(), Instant::now());
            let status = self.ask(node, &frontend).await;
            let round_trip = asked_at.elapsed();
            let offset = status.as_ref().ok().and_then(|status| {
                self.inner.last_seen.record(node, Instant::now());
                Offset::measure(status.clock_us, clock_us, round_trip)
            });
            Asked { node, frontend, status, offset }
        }))
        .await
    }

    /// Asks one frontend for its status.
    ///
    /// # Errors
    /// The reason why it did not answer.
    pub(in crate::cluster) async fn ask(
        &self,
        node: NodeId,
        frontend: &Frontend,
    ) -> Result<StatusResponse, String> {
        self.ask_at(node, frontend, Lsn(0)).await
    }

    /// Returns whether this frontend leads, although an administrator has moved it to an address at
    /// which it does not answer. Another name of the same machine does no harm.
    pub async fn is_misplaced_leader(&self) -> bool {
        // No successor can tell such a frontend of its election.
        let leads =
            self.cluster().node().watch().borrow().is_leader && self.cluster().hears_leader();
        if !leads || self.inner.address.moved_to().is_none() {
            return false;
        }
        let own = self.cluster().identity().node;
        let registered = self.cluster().machine().view().frontend(own).cloned();
        let Some(registered) = registered else { return false };
        self.ask(own, &registered).await.is_err()
    }

    /// Asks one frontend for its status and the digest of its state at an LSN.
    ///
    /// # Errors
    /// The reason why it did not answer.
    pub(in crate::cluster) async fn ask_at(
        &self,
        node: NodeId,
        frontend: &Frontend,
        digest_lsn: Lsn,
    ) -> Result<StatusResponse, String> {
        let mut client = self.cluster().client(node, &frontend.address())?;
        let identity = self.cluster().identity();
        let request = StatusRequest {
            cluster: identity.cluster.0,
            generation: identity.generation.0,
            target: node.0,
            sender: 0,
            digest_lsn: digest_lsn.0,
        };
        let silent = |symptom: String| {
            let cause = self.cluster().node().dial().name_problem(&frontend.address());
            match cause {
                Some(cause) if !symptom.ends_with(cause.as_str()) => format!("{symptom}: {cause}"),
                _ => symptom,
            }
        };
        let limit = self.cluster().node().patience(self.cluster().at_distance(STATUS_TIMEOUT));
        match tokio::time::timeout(limit, client.status(request)).await {
            Ok(Ok(response)) => {
                let status = release_0_6::status_in(response);
                self.cluster().node().note_link(status.pace.unwrap_or_default().into());
                self.note_other_disk(node, &status.disk_use);
                Ok(status)
            }
            Ok(Err(status)) if is_of_other_cluster(&status) => Err(format!(
                "another frontend runs at its address, and answers: {}",
                status.message()
            )),
            Ok(Err(status)) if status.code() == tonic::Code::FailedPrecondition => {
                Err(status.message().to_owned())
            }
            Ok(Err(status)) if status.code() == tonic::Code::Unimplemented => {
                Err("its address answers, but not as the edit_log_port of a frontend".to_owned())
            }
            Ok(Err(status)) => Err(silent(status.message().to_owned())),
            Err(_) => Err(silent(format!("no answer within {} ms", limit.as_millis()))),
        }
    }
}

/// Returns an LSN as a number, and 0 if there is no entry.
fn number(lsn: Option<Lsn>) -> u64 {
    lsn.unwrap_or_default().0
}

/// Returns `name@version`.
fn name(module: &Module) -> String {
    let description = module.description();
    format!("{}@{}", description.name, description.version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_the_round_trip_is_taken_off_and_is_the_doubt() {
        let round_trip = Duration::from_millis(200);
        let offset = Offset::measure(1_000_000_000, 999_000_000, round_trip);
        assert_eq!(offset, Some(Offset { us: 900_000, doubt_us: 100_000 }));
        let behind = Offset::measure(999_000_000, 1_000_000_000, Duration::ZERO);
        assert_eq!(behind, Some(Offset { us: -1_000_000, doubt_us: 0 }));
    }

    #[test]
    fn a_clock_that_is_not_known_is_not_compared() {
        assert_eq!(Offset::measure(0, 5, Duration::ZERO), None);
        assert_eq!(Offset::measure(5, 0, Duration::ZERO), None);
        assert_eq!(Offset::measure(u64::MAX, 5, Duration::ZERO), None);
    }
}
