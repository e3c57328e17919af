//! Asks the other frontends whether the data directory of this one is a copy.
//!
//! Nothing in a data directory shows that the directory is a copy. Other frontends know
//!
//! - the last committed entry that this frontend had made durable (`raft/fence.rs`). If the log
//!   ends before it, the directory is older than it was. The frontend could then vote for a
//!   candidate that lacks acknowledged entries;
//! - whether another process runs with the id of this frontend, at its registered address.
//!
//! A start asks before this frontend may vote. It waits for all registered followers, but at most
//! for [`START_TIMEOUT`], because some may be down for good. Candidates and voters compare the same
//! entries later (`raft/service.rs`). Without contact to a leader, the questions are repeated
//! (`standing`).

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_wire::Codec;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use crate::cluster::Cluster;
use crate::cluster::connections::Client;
use crate::cluster::health::status::STATUS_TIMEOUT;
use crate::cluster::membership::standing::{Expulsion, is_of_other_cluster};
use crate::proto::cluster::{StatusRequest, StatusResponse};
use crate::raft::LostEntries;
use crate::types::{Address, FrontendKind, LogId, NodeId, RaftType};

/// Time that a start waits for the answers of the others.
const START_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit of one question at the start.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// Pause before all others are asked again, if some did not answer.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The answer of a frontend, or the error of the call; no error if the time was up.
pub(super) type Answer = Result<StatusResponse, Option<Status>>;

/// The answers of other frontends to the question what they know of this one.
pub(super) struct Answers {
    /// Number of registered followers that were asked. Their answers come first.
    pub peers: usize,
    pub all: Vec<Answer>,
}

impl Answers {
    /// Returns whether every registered follower has answered or, if none is known, everybody.
    fn are_complete(&self) -> bool {
        let awaited = if self.peers > 0 { self.peers } else { self.all.len() };
        self.all[..awaited].iter().all(|answer| match answer {
            Ok(_) => true,
            Err(status) => status.as_ref().is_some_and(is_of_other_cluster),
        })
    }
}

/// Lets this frontend vote and lead if no other frontend objects within a second. Frontends that do
/// not answer do not object. `helpers` are addresses to ask in addition to those in the registry.
///
/// # Errors
/// [`Expulsion::Lost`] or [`Expulsion::Copied`].
pub async fn admit(cluster: &Cluster, helpers: &[String]) -> Result<(), Expulsion> {
    let mut addresses = helpers.to_vec();
    for (node, frontend) in cluster.machine().view().frontends() {
        if node != cluster.identity().node && frontend.kind == FrontendKind::Follower {
            addresses.push(frontend.address());
        }
    }
    cluster.environment().learn_names(&addresses).await;
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let answers = ask_others(cluster, helpers, left.min(ANSWER_TIMEOUT)).await;
        if let Some(expulsion) = objection(cluster, &answers.all) {
            return Err(expulsion);
        }
        if answers.are_complete() || Instant::now() + RETRY_INTERVAL >= deadline {
            break;
        }
        sleep(RETRY_INTERVAL).await;
    }
    cluster.node().admit();
    Ok(())
}

/// Asks other frontends at once what they know of this one. `limit` is the time limit of a call.
pub(super) async fn ask_others(cluster: &Cluster, helpers: &[String], limit: Duration) -> Answers {
    let contacts = cluster.contacts(helpers);
    let peers = contacts.iter().filter(|(node, _)| node.is_some()).count();
    let calls = contacts.into_iter().map(|(_, client)| ask(cluster, client, limit));
    let mut all = join_all(calls).await;
    // The registry of the others may be newer and have another address for this frontend, where a
    // process with the same id may run.
    let registered = cluster.machine().view().frontend(cluster.identity().node).cloned();
    let asked = |address: &str| {
        let address = address.parse::<Address>();
        address.is_ok_and(|address| {
            address.is_of(cluster.frontend())
                || registered.as_ref().is_some_and(|registered| address.is_of(registered))
        })
    };
    let told = all.iter().flatten().map(|answer| answer.sender_address.clone());
    let told: BTreeSet<_> = told.filter(|told| !told.is_empty() && !asked(told)).collect();
    let clients = told.iter().filter_map(|address| cluster.client_at(address).ok());
    all.extend(join_all(clients.map(|client| ask(cluster, client, limit))).await);
    Answers { peers, all }
}

/// Asks the frontend that `client` reaches what it knows of this one. `limit` is the time limit.
pub(super) async fn ask(cluster: &Cluster, mut client: Client, limit: Duration) -> Answer {
    // Any frontend may answer, because the known ones may have been replaced.
    let request = question(cluster, NodeId(0), cluster.identity().node);
    match timeout(cluster.node().patience(limit), client.status(request)).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(Some(status)),
        Err(_elapsed) => Err(None),
    }
}

pub(super) fn question(cluster: &Cluster, target: NodeId, sender: NodeId) -> StatusRequest {
    let identity = cluster.identity();
    StatusRequest {
        cluster: identity.cluster.0,
        generation: identity.generation.0,
        target: target.0,
        sender: sender.0,
        digest_lsn: 0,
    }
}

/// Returns the reason why this frontend must stop, if an answer shows that its data directory is a
/// copy.
pub(super) fn objection(cluster: &Cluster, answers: &[Answer]) -> Option<Expulsion> {
    let answers = || answers.iter().flatten();
    let own = [0, cluster.start_number()];
    if let Some(other) = answers().find(|answer| !own.contains(&answer.sender_start)) {
        let (node, address) = (cluster.identity().node, other.sender_address.clone());
        return Some(Expulsion::Copied { node, address });
    }
    let known = answers().filter_map(|answer| {
        let RaftType(known): RaftType<LogId> = Codec::unpack(&answer.sender_acknowledged).ok()?;
        Some(known)
    });
    let lost = cluster.node().check_log(known.max()?).err()?;
    Some(lost_entries(cluster, lost))
}

/// Returns the reason for a frontend to stop that has lost entries.
pub(super) fn lost_entries(cluster: &Cluster, lost: LostEntries) -> Expulsion {
    let (node, address) = (cluster.identity().node, cluster.frontend().address());
    Expulsion::Lost { node, address, lost }
}

/// Asks the frontend `node` at an address for the random number of its start.
///
/// # Errors
/// If that frontend does not answer there.
pub(in crate::cluster) async fn start_number_at(
    cluster: &Cluster,
    node: NodeId,
    address: &str,
) -> Result<u64, String> {
    let mut client = cluster.client(node, address)?;
    let request = question(cluster, node, node);
    match timeout(STATUS_TIMEOUT, client.status(request)).await {
        Ok(Ok(response)) => Ok(response.into_inner().sender_start),
        Ok(Err(status)) => Err(status.message().to_owned()),
        Err(_elapsed) => Err(format!("no answer within {} ms", STATUS_TIMEOUT.as_millis())),
    }
}
