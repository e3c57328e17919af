//! Asks frontends whether they belong to a cluster, and answers that question on a member.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::cluster::membership::initial::unfinished::is_unfinished;
use crate::cluster::membership::standing::standing;
use crate::proto::cluster::cluster_client::ClusterClient;
use crate::proto::cluster::{MembershipStatus, SurveyRequest, SurveyResponse};
use crate::raft::{Dial, GrpcChannel};
use crate::security::problem_of;
use crate::storage::Identity;
use crate::types::{Frontend, NodeId};

/// Time limit for an answer to a frontend that cannot go on without it. A look-up of a name may
/// take five seconds.
pub(super) const PATIENT: Duration = Duration::from_secs(8);
/// Time limit for an answer to a frontend that can.
pub(super) const BRIEF: Duration = Duration::from_secs(2);

/// The answer of a frontend, or the reason why there is none.
pub(super) type Answer = Result<SurveyResponse, String>;

/// Asks the frontend at an address. Connects anew, because a name may lead elsewhere by now.
pub(super) async fn ask(
    dial: &dyn Dial,
    address: &str,
    request: SurveyRequest,
    limit: Duration,
) -> Answer {
    let mut client = ClusterClient::new(GrpcChannel(dial.dial(NodeId(0), address)?));
    match timeout(limit, client.survey(request)).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(match problem_of(&status) {
            Some(problem) => format!("TLS failed: {problem}"),
            None if status.code() == tonic::Code::Unimplemented => {
                "it answers, but not as the edit_log_port of a frontend".to_owned()
            }
            None => status.message().to_owned(),
        }),
        Err(_elapsed) => Err(format!("no answer within {} s", limit.as_secs())),
    }
}

/// Asks several frontends at once. The answers have the order of `addresses`.
pub(super) async fn ask_all(
    dial: &dyn Dial,
    addresses: &[String],
    request: SurveyRequest,
    limit: Duration,
) -> Vec<Answer> {
    join_all(addresses.iter().map(|address| ask(dial, address, request, limit))).await
}

/// Returns the question of a frontend that belongs to a cluster.
pub(super) fn question(identity: &Identity) -> SurveyRequest {
    SurveyRequest {
        cluster: identity.cluster.0,
        generation: identity.generation.0,
        sender: identity.node.0,
        founds: false,
    }
}

/// Returns whether one of the frontends at `addresses` knows that the frontend with this identity
/// was dropped and has lost its vote. Its data is then of no use to the cluster.
pub async fn is_dropped(dial: &dyn Dial, addresses: &[String], identity: &Identity) -> bool {
    let answers = ask_all(dial, addresses, question(identity), BRIEF).await;
    answers.iter().flatten().any(|answer| answer.sender_standing() == MembershipStatus::Dropped)
}

/// Returns the answer of a frontend that belongs to a cluster.
pub(in crate::cluster) fn answer(cluster: &Cluster, request: SurveyRequest) -> SurveyResponse {
    let (own, view) = (cluster.identity(), cluster.machine().view());
    let leader = cluster.node().status().leader.filter(|_| cluster.hears_leader());
    let leader = leader.and_then(|leader| view.frontend(leader)).map(Frontend::address);
    let is_same = (request.cluster, request.generation) == (own.cluster.0, own.generation.0);
    let sender = NodeId(if is_same { request.sender } else { 0 });
    SurveyResponse {
        address: cluster.frontend().address(),
        initial_members: cluster.config().get().members.text(),
        join_nonce: None,
        leader: leader.unwrap_or_default(),
        is_unfinished: is_unfinished(cluster),
        sender_standing: standing(&view, sender).into(),
    }
}
