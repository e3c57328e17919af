//! The time between the first entry of a cluster with `initial_members` and its first module.
//!
//! The founder is the only voter at first, and the others follow one by one. A disk that is lost in
//! this time can take the majority with it. So no client is served before the first module is
//! active, and the leader activates it only when the logs of all initial members say that all of
//! them vote. A frontend whose log does not say so therefore knows that its cluster has never
//! served. If no initial member has such a log and no leader can be elected, all begin again.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::survey::{self, BRIEF};
use crate::cluster::{Cluster, LEADER_SILENT};
use crate::proto::cluster::SurveyRequest;
use crate::storage::Note;
use crate::types::Address;

/// Time without a leader after which a founding may be given up.
const LEADERLESS_MIN: Duration = Duration::from_secs(5);
/// Pause between two looks at the leader.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);

/// Returns whether the log of this frontend shows that its cluster has never served a client.
pub(super) fn is_unfinished(cluster: &Cluster) -> bool {
    let (status, count) = (cluster.node().status(), cluster.config().get().members.initial.len());
    count > 0
        && cluster.identity().generation.0 == 1
        && cluster.machine().view().active().is_none()
        && (status.is_joint || status.voters.len() < count)
}

/// Returns whether the logs of all initial members say that all of them vote. Only a leader knows
/// that. True without `initial_members`.
pub(in crate::cluster) fn do_all_vote(cluster: &Cluster) -> bool {
    let (status, config) = (cluster.node().status(), cluster.config().get());
    let registered = cluster.machine().view().frontends();
    let votes = |member: &Address| {
        registered.iter().any(|(node, frontend)| {
            let matched = status.matched.get(node).copied().flatten();
            member.is_of(frontend)
                && status.voters.contains(node)
                && !status.is_joint
                && (*node == status.id || matched >= status.membership_lsn)
        })
    };
    config.members.initial.iter().all(votes)
}

/// Returns when this frontend has given up the founding of its cluster. It must end at once, and
/// its next start sets its data aside. Never returns if the cluster gets its first module.
pub(in crate::cluster) async fn until_given_up(cluster: &Cluster) {
    let members = cluster.config().get().members.clone();
    let others = members.others(cluster.frontend());
    let mut heard = Instant::now();
    while members.lists(cluster.frontend()) && cluster.machine().view().active().is_none() {
        if !is_unfinished(cluster) || has_majority(cluster).await {
            heard = Instant::now();
        } else if heard.elapsed() >= LEADERLESS_MIN
            && is_hopeless(cluster, &others).await
            && is_unfinished(cluster)
            && cluster.note(Note::Obsolete, Some("true".to_owned())).await
        {
            return;
        }
        sleep(LOOK_INTERVAL).await;
    }
    std::future::pending().await
}

/// Returns whether a leader answers that a majority follows it. One without a majority may still
/// call its learners.
async fn has_majority(cluster: &Cluster) -> bool {
    cluster.node().read_index().get(Instant::now() + LEADER_SILENT).await.is_ok()
}

/// Returns whether some other initial members are empty, and the rest have an unfinished log too.
async fn is_hopeless(cluster: &Cluster, others: &[String]) -> bool {
    let (dial, began) = (cluster.node().dial(), Instant::now());
    let answers = survey::ask_all(dial, others, SurveyRequest::default(), BRIEF).await;
    let is_lost = |(answer, address): (&survey::Answer, &String)| {
        answer.as_ref().is_ok_and(|answer| {
            answer.address.eq_ignore_ascii_case(address)
                && (answer.join_nonce.is_some() || answer.is_unfinished)
        })
    };
    // After a pause of this process, the answers are out of date.
    began.elapsed() < BRIEF
        && answers.iter().zip(others).all(is_lost)
        && answers.iter().flatten().any(|answer| answer.join_nonce.is_some())
}
