//! Detects that a frontend no longer belongs to its cluster.
//!
//! A dropped frontend must stop; otherwise it and its clients would wait for a leader for ever.
//! While it receives the log, it learns there that it was dropped, and stops after it has lost its
//! vote. If it was down at that time, no leader calls it. So a frontend without contact to a leader
//! asks the others. One answer is enough, because the registry contains only committed changes and
//! an id is never reused.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Code, Status};

use crate::cluster::health::status::STATUS_TIMEOUT;
use crate::cluster::membership::announce::AddressRecord;
use crate::cluster::membership::dispute::until_disputed;
use crate::cluster::membership::initial::unfinished::until_given_up;
use crate::cluster::membership::start_check;
use crate::cluster::{Cluster, LEADER_SILENT};
use crate::proto::cluster::MembershipStatus;
use crate::raft::LostEntries;
use crate::state_machine::MachineView;
use crate::storage::{Identity, Note};
use crate::types::{Backoff, ClusterId, FrontendKind, Generation, MAJORITY_CURE, NodeId};

/// Metadata key in the refusal of a call that was meant for another frontend. The value is
/// [`OTHER_CLUSTER`], or the cluster generation (see [`Generation`]) of the frontend that refused
/// the call. It never contains the cluster id, so that a caller cannot learn the id this way.
const MISMATCH_KEY: &str = "quorate-mismatch";
const OTHER_CLUSTER: &str = "cluster";
/// Minimum pause between two readings of the registry, however often it changes.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum pause between two rounds of questions to other frontends. The pause starts at
/// [`LEADER_SILENT`] and doubles after each round.
const ASK_INTERVAL_MAX: Duration = Duration::from_secs(8);

/// The reason why this frontend must stop permanently.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Expulsion {
    /// The frontend was dropped.
    #[error(
        "frontend {node} was dropped from the cluster, and its id is never used again. To use this \
         machine again, empty its data directory (meta_dir), run ALTER SYSTEM ADD FOLLOWER or \
         OBSERVER \"{address}\" on another frontend, and start it with --helper. With \
         initial_members, starting it again is enough"
    )]
    Dropped {
        /// The id of this frontend.
        node: NodeId,
        /// The registered address of this frontend.
        address: String,
    },
    /// The cluster was recovered or restored without this frontend.
    #[error(
        "the data directory is of epoch {own} of the cluster, but the cluster was recovered or \
         restored without this frontend and has epoch {newer} now. Empty the data directory \
         (meta_dir), run ALTER SYSTEM ADD FOLLOWER or OBSERVER \"{address}\" on another frontend, \
         and start this one with --helper. With initial_members, emptying it is enough"
    )]
    Generation {
        /// The generation in the data directory.
        own: Generation,
        /// The generation of the cluster.
        newer: Generation,
        /// The registered address of this frontend.
        address: String,
    },
    /// The frontends at all known addresses belong to another cluster.
    #[error(
        "this frontend belongs to cluster {own}, but the frontends that it knows belong to another \
         cluster. Start it with the data directory (meta_dir) and --helper of the same cluster"
    )]
    Cluster {
        /// The cluster in the data directory.
        own: ClusterId,
    },
    /// The frontend has founded a cluster, but is the member of another one.
    #[error(
        "this frontend has founded a new cluster, but cluster {other} calls it as its member, so \
         it has probably lost its data. {MAJORITY_CURE}. \
         To return it to a cluster with a majority, move the content of meta_dir \
         elsewhere (it has what clients wrote meanwhile), run ALTER SYSTEM DROP FOLLOWER \
         \"{address}\" and ALTER SYSTEM ADD FOLLOWER \"{address}\" on another frontend, and start \
         this one with --helper (QUORATE_HELPER). To keep the new cluster instead, drop this \
         frontend from the other one and delete the file 'disputed' in meta_dir"
    )]
    Disputed {
        /// The id of the other cluster.
        other: String,
        /// The address of this frontend.
        address: String,
    },
    /// The initial members cannot complete the founding of their cluster.
    #[error(
        "an initial member has lost its data before the cluster served any client, and no leader \
         can be elected. Start this frontend again; the initial members then found it anew"
    )]
    Unfinished,
    /// The log lacks entries that the frontend had acknowledged.
    #[error(
        "frontend {node} runs on an older copy of its data directory (meta_dir): {lost}. It must \
         not vote with this data, or acknowledged writes could be lost. {MAJORITY_CURE}. With a \
         majority, run ALTER SYSTEM DROP FOLLOWER \"{address}\" and ALTER SYSTEM ADD FOLLOWER \
         \"{address}\" on another frontend, empty the data directory, and start this frontend \
         with --helper"
    )]
    Lost {
        /// The id of this frontend.
        node: NodeId,
        /// The address of this frontend.
        address: String,
        /// The missing entries.
        lost: LostEntries,
    },
    /// Another process runs with the id of this frontend, and is registered.
    #[error(
        "frontend {node} already runs at {address}, and this data directory (meta_dir) is a copy of \
         the one that it uses there, or a second restore of the same cluster. Nothing was deleted. \
         The other frontend lacks what clients have written here. To go on with this data, stop \
         the frontend at {address}, and start this one again. To go on with the other data, move \
         the content of meta_dir elsewhere, run ALTER SYSTEM ADD FOLLOWER on that cluster, and \
         start this one with --helper"
    )]
    Copied {
        /// The id of the other frontend.
        node: NodeId,
        /// The address of the other frontend.
        address: String,
    },
}

/// The answer of another frontend to the question whether this one still belongs to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PeerAnswer {
    /// No answer, or an answer that decides nothing.
    Nothing,
    MembershipStatus(MembershipStatus),
    /// The other frontend belongs to the same cluster, but to this generation of it.
    Generation(Generation),
    OtherCluster,
}

/// Holds the reason once this frontend must stop permanently. The process waits for it.
pub type Expelled = watch::Receiver<Option<Expulsion>>;

/// The background task that detects that this frontend was dropped, or that its cluster continues
/// without it.
pub struct RemovalWatch {
    /// The frontend's handle to the cluster.
    pub cluster: Cluster,
    /// Addresses of frontends to ask in addition to those in the registry.
    pub helpers: Vec<String>,
    /// Stores the address under which this frontend is registered, as other frontends report it.
    pub record: Arc<AddressRecord>,
    /// Publishes the reason why this frontend must stop. The process waits for it and then ends.
    pub expelled: watch::Sender<Option<Expulsion>>,
}

impl RemovalWatch {
    /// Waits until this frontend must stop permanently, publishes the reason in `expelled` and
    /// returns.
    pub async fn run(self) {
        let expulsion = tokio::select! {
            other = until_disputed(&self.cluster) => {
                let address = self.cluster.frontend().address();
                Expulsion::Disputed { other: other.to_string(), address }
            }
            () = until_given_up(&self.cluster) => Expulsion::Unfinished,
            expulsion = self.expulsion() => expulsion,
            lost = self.cluster.node().until_lost() => {
                start_check::lost_entries(&self.cluster, lost)
            }
        };
        if matches!(expulsion, Expulsion::Dropped { .. })
            && self.cluster.config().get().members.is_set()
        {
            // The next start then joins anew, even if the others answer it too late.
            self.cluster.note(Note::Obsolete, Some("true".to_owned())).await;
        }
        self.expelled.send_replace(Some(expulsion));
    }

    /// Waits until the log or the answers of other frontends show that this frontend must stop
    /// permanently. Returns the reason.
    async fn expulsion(&self) -> Expulsion {
        let (machine, node) = (self.cluster.machine(), self.cluster.node());
        let own = self.cluster.identity().node;
        let mut applied = machine.subscribe();
        let mut backoff = Backoff::new(LEADER_SILENT, ASK_INTERVAL_MAX);
        let mut ask_at = Instant::now();
        let mut told = None;
        loop {
            applied.borrow_and_update();
            let standing = standing(&machine.view(), own);
            let votes = node.status().voters.contains(&own);
            if standing == MembershipStatus::Dropped && !votes {
                let address = self.cluster.frontend().address();
                return Expulsion::Dropped { node: own, address };
            }
            let called = node.leader_called().is_some_and(|age| age < LEADER_SILENT);
            if called || (standing == MembershipStatus::Observing && !votes) {
                node.set_demoted(false);
            }
            if self.cluster.hears_leader() {
                backoff.reset();
                ask_at = Instant::now() + backoff.pause();
            } else if Instant::now() >= ask_at {
                if let Some(expulsion) = self.ask_others().await {
                    return expulsion;
                }
                let awaited = self.cluster.awaited_votes();
                if let Some(advice) = awaited.as_ref().filter(|_| awaited != told) {
                    crate::logging::warn!("no leader has a majority. {advice}");
                }
                told = awaited;
                ask_at = Instant::now() + backoff.advance();
            }
            self.cluster.inner.checked.cancel();
            let _ = timeout_at(ask_at, applied.changed()).await;
            sleep(LOOK_INTERVAL).await;
        }
    }

    async fn ask_others(&self) -> Option<Expulsion> {
        let identity = *self.cluster.identity();
        let answers = start_check::ask_others(&self.cluster, &self.helpers, STATUS_TIMEOUT).await;
        if let Some(expulsion) = start_check::objection(&self.cluster, &answers.all) {
            return Some(expulsion);
        }
        let said = answers.all.iter().map(|answer| match answer {
            Ok(response) => {
                // A frontend that is behind may know an outdated address.
                let is_newer = response.applied_lsn >= self.cluster.machine().lsn().0;
                if is_newer && !response.sender_address.is_empty() {
                    self.record.note(&response.sender_address, &self.cluster);
                }
                PeerAnswer::MembershipStatus(response.sender_standing())
            }
            Err(status) => status.as_ref().map_or(PeerAnswer::Nothing, stranger),
        });
        let said: Vec<_> = said.collect();
        crate::logging::debug!(?said, "asked others whether this frontend belongs to the cluster");
        // This frontend became an observer while it was down. No leader sends it the log, and its
        // own state lists it as a follower. So it must subscribe to the log of another frontend.
        if said.contains(&PeerAnswer::MembershipStatus(MembershipStatus::Observing)) {
            self.cluster.node().set_demoted(true);
        }
        verdict(&identity, self.cluster.frontend().address(), answers.peers, &said)
    }
}

/// Returns the membership status of a frontend according to `view`.
pub(in crate::cluster) fn standing(view: &MachineView, node: NodeId) -> MembershipStatus {
    if node == NodeId(0) || view.cluster().is_none() || node > view.newest_node() {
        MembershipStatus::Unknown
    } else if let Some(frontend) = view.frontend(node) {
        let observes = frontend.kind == FrontendKind::Observer
            && view.membership().membership().get_node(&node).is_none();
        if observes { MembershipStatus::Observing } else { MembershipStatus::Registered }
    } else if view.membership().membership().voter_ids().any(|voter| voter == node) {
        MembershipStatus::Leaving
    } else {
        MembershipStatus::Dropped
    }
}

/// Decides from the answers of other frontends whether this one must stop. Returns `None` if it may
/// continue. `address` is the address of this frontend. The first `peers` answers come from
/// registered frontends, the others from helpers.
fn verdict(
    own: &Identity,
    address: String,
    peers: usize,
    said: &[PeerAnswer],
) -> Option<Expulsion> {
    if said.contains(&PeerAnswer::MembershipStatus(MembershipStatus::Dropped)) {
        return Some(Expulsion::Dropped { node: own.node, address });
    }
    let newer = said.iter().filter_map(|said| match said {
        PeerAnswer::Generation(generation) => Some(*generation),
        _ => None,
    });
    if let Some(newer) = newer.max().filter(|newer| *newer > own.generation) {
        return Some(Expulsion::Generation { own: own.generation, newer, address });
    }
    // One address may have been given to a frontend of another cluster. This cluster counts as gone
    // only if the remaining frontends, including this one, are no majority. If the registry is
    // empty, it counts as gone if all helpers belong to another cluster.
    let asked = if peers > 0 { &said[..peers] } else { said };
    let others = asked.iter().filter(|said| **said == PeerAnswer::OtherCluster).count();
    let voters = peers + 1;
    let is_gone = match peers {
        0 => others == asked.len(),
        _ => voters - others < voters / 2 + 1,
    };
    (is_gone && others > 0).then_some(Expulsion::Cluster { own: own.cluster })
}

/// Checks that a call is for this frontend. Cluster, generation and target must match; target 0
/// matches every frontend of the cluster.
///
/// # Errors
/// `FAILED_PRECONDITION` if they do not match.
pub(in crate::cluster) fn check_route(
    mine: &Identity,
    (cluster, generation, target): (u64, u64, u64),
) -> Result<(), Status> {
    let (reason, mismatch) = if cluster != mine.cluster.0 {
        (format!("this frontend is not of cluster {cluster}"), OTHER_CLUSTER.to_owned())
    } else if generation != mine.generation.0 {
        let own = mine.generation;
        (format!("the cluster is in epoch {own}, not {generation}"), own.to_string())
    } else if target != 0 && target != mine.node.0 {
        (format!("this is not frontend {target}"), mine.generation.to_string())
    } else {
        return Ok(());
    };
    let mut status = Status::failed_precondition(reason);
    let mismatch = mismatch.parse().expect("letters and digits are ASCII");
    status.metadata_mut().insert(MISMATCH_KEY, mismatch);
    Err(status)
}

/// Returns whether a call was refused because the frontend that answered belongs to another cluster
/// or generation, or has another id than the call names.
pub(in crate::cluster) fn is_of_other_cluster(status: &Status) -> bool {
    stranger(status) != PeerAnswer::Nothing
}

/// Returns the generation of a frontend of this cluster that has refused the route of a call.
pub fn generation_of(status: &Status) -> Option<Generation> {
    match stranger(status) {
        PeerAnswer::Generation(generation) => Some(generation),
        _ => None,
    }
}

/// Reads the cluster and generation of the answering frontend from a refused call.
fn stranger(status: &Status) -> PeerAnswer {
    let mismatch = status.metadata().get(MISMATCH_KEY).and_then(|text| text.to_str().ok());
    match mismatch.filter(|_| status.code() == Code::FailedPrecondition) {
        Some(OTHER_CLUSTER) => PeerAnswer::OtherCluster,
        Some(text) => {
            text.parse().map_or(PeerAnswer::Nothing, |own| PeerAnswer::Generation(Generation(own)))
        }
        None => PeerAnswer::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Identity = Identity {
        cluster: ClusterId(7),
        generation: Generation(2),
        node: NodeId(3),
        kind: FrontendKind::Follower,
    };
    const REGISTERED: PeerAnswer = PeerAnswer::MembershipStatus(MembershipStatus::Registered);

    fn other(cluster: u64, generation: u64) -> PeerAnswer {
        let other =
            Identity { cluster: ClusterId(cluster), generation: Generation(generation), ..OWN };
        match check_route(&other, (OWN.cluster.0, OWN.generation.0, OWN.node.0)) {
            Err(status) => stranger(&status),
            Ok(()) => panic!("it is this cluster"),
        }
    }

    fn decide(peers: usize, said: &[PeerAnswer]) -> String {
        match verdict(&OWN, String::new(), peers, said) {
            None => "nothing".to_owned(),
            Some(Expulsion::Dropped { .. }) => "dropped".to_owned(),
            Some(Expulsion::Generation { newer, .. }) => format!("epoch {newer}"),
            Some(Expulsion::Cluster { .. }) => "another cluster".to_owned(),
            Some(other) => other.to_string(),
        }
    }

    #[test]
    fn one_that_says_dropped_is_enough_and_one_that_still_votes_stays() {
        let dropped = PeerAnswer::MembershipStatus(MembershipStatus::Dropped);
        assert_eq!(decide(2, &[PeerAnswer::Nothing, dropped]), "dropped");
        assert_eq!(decide(2, &[REGISTERED, dropped]), "dropped");
        for standing in [
            MembershipStatus::Unknown,
            MembershipStatus::Registered,
            MembershipStatus::Observing,
            MembershipStatus::Leaving,
        ] {
            assert_eq!(
                decide(2, &[PeerAnswer::Nothing, PeerAnswer::MembershipStatus(standing)]),
                "nothing"
            );
        }
        assert_eq!(decide(0, &[]), "nothing");
    }

    #[test]
    fn a_newer_generation_ends_an_older_one_and_not_the_other_way_round() {
        assert_eq!(decide(2, &[PeerAnswer::Nothing, other(7, 3)]), "epoch 3");
        assert_eq!(decide(2, &[other(7, 1), other(7, 1)]), "nothing");
    }

    #[test]
    fn another_cluster_at_so_many_addresses_that_no_majority_is_left_ends_it() {
        assert_eq!(decide(2, &[other(8, 2), PeerAnswer::Nothing]), "nothing");
        assert_eq!(decide(2, &[other(8, 2), other(8, 2)]), "another cluster");
        assert_eq!(decide(1, &[other(8, 2)]), "another cluster");
        // A helper of another cluster decides nothing while registered frontends are known.
        assert_eq!(decide(2, &[REGISTERED, PeerAnswer::Nothing, other(8, 2)]), "nothing");
        assert_eq!(decide(0, &[other(8, 2)]), "another cluster");
        assert_eq!(decide(0, &[other(8, 2), PeerAnswer::Nothing]), "nothing");
    }

    #[test]
    fn a_call_for_whoever_is_there_passes_and_one_for_another_does_not() {
        assert!(check_route(&OWN, (7, 2, 0)).is_ok());
        assert!(check_route(&OWN, (7, 2, 3)).is_ok());
        for route in [(7, 2, 4), (7, 1, 0), (8, 2, 3)] {
            assert!(check_route(&OWN, route).is_err());
        }
        // A caller that does not know the cluster's id must not learn it from the refusal.
        let status = check_route(&OWN, (8, 2, 3)).expect_err("another cluster");
        assert_eq!(status.message(), "this frontend is not of cluster 8");
    }
}
