//! Asks the helpers that have not answered as members of this cluster, until they do.
//!
//! A start goes on without a silent helper, because all frontends must be able to start at once.
//! Most frontends then notice the lack of a leader, and ask again ([`standing`](super::standing)).
//! But a frontend that is the only voter elects itself, and so does each copy of it: one backup
//! that was restored on several machines, or one image with data.
//!
//! Such a frontend stops when its helper turns out to serve another history of its cluster. In
//! other cases it is unclear which side is the right one, so the frontend only reports a problem.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::cluster::health::status::STATUS_TIMEOUT;
use crate::cluster::membership::standing::{Expulsion, generation_of, is_of_other_cluster};
use crate::cluster::membership::start_check::question;
use crate::proto::cluster::StatusResponse;
use crate::proto::release_0_6;
use crate::types::{Address, Frontend, Generation, NodeId};

/// Pause between two rounds of questions. A finding counts if two rounds in a row have it: a copy
/// that is starting answers for a moment, before it finds this frontend and ends by itself.
const ASK_INTERVAL: Duration = Duration::from_secs(2);

/// The meaning of the answer from an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Finding {
    /// There is no answer, or one that decides nothing.
    Nothing,
    /// A frontend of this cluster runs there.
    Member,
    /// A frontend with the same cluster and generation runs there, but with a log of its own.
    Copy {
        node: NodeId,
        /// The random number of its start, if it has the id of this frontend.
        start_number: u64,
    },
    /// The frontend there belongs to this generation of the cluster.
    Generation(Generation),
    OtherCluster,
}

/// An address at which no member of this cluster has answered yet.
struct Awaited {
    address: String,
    /// False for the address that the registry had for this frontend before it moved.
    is_helper: bool,
    /// The finding of the last round.
    last: Finding,
}

/// The background task that finds copies of this frontend's data at the addresses of its helpers.
pub struct HelperWatch {
    cluster: Cluster,
    awaited: Vec<Awaited>,
    expelled: watch::Sender<Option<Expulsion>>,
}

impl HelperWatch {
    /// `helpers` are the addresses that the operator has named, as helpers or as initial members.
    /// Call this before the frontend registers a new address.
    pub fn new(
        cluster: Cluster,
        helpers: &[String],
        expelled: watch::Sender<Option<Expulsion>>,
    ) -> Self {
        let at = |address, is_helper| Awaited { address, is_helper, last: Finding::Nothing };
        let mut awaited: Vec<_> = helpers.iter().map(|helper| at(helper.clone(), true)).collect();

        // A machine that was made from an image knows its original only by the registry.
        if let Some(registered) = registered(&cluster)
            && !Address::of(cluster.frontend()).is_of(&registered)
            && !helpers.contains(&registered.address())
        {
            awaited.push(at(registered.address(), false));
        }
        Self { cluster, awaited, expelled }
    }

    /// Returns when all addresses have answered as members, or after it has published why this
    /// frontend must stop.
    pub async fn run(mut self) {
        let mut logged = Vec::new();
        while !self.awaited.is_empty() {
            let cluster = &self.cluster;
            let findings = join_all(self.awaited.iter().map(|it| ask(cluster, &it.address))).await;

            let mut problems = Vec::new();
            for (awaited, finding) in self.awaited.iter_mut().zip(findings) {
                if std::mem::replace(&mut awaited.last, finding) != finding {
                    continue;
                }
                if let Some(expulsion) = awaited.expulsion(cluster) {
                    self.expelled.send_replace(Some(expulsion));
                    return;
                }
                problems.extend(awaited.problem(cluster));
            }
            self.awaited.retain(|awaited| awaited.last != Finding::Member);

            for problem in problems.iter().filter(|problem| !logged.contains(*problem)) {
                crate::logging::warn!("this frontend goes on, although {problem}");
            }
            logged.clone_from(&problems);
            cluster.causes().note_helpers(problems);
            sleep(ASK_INTERVAL).await;
        }
    }
}

impl Awaited {
    /// Returns the reason why this frontend must stop because of the last finding, if it must.
    fn expulsion(&self, cluster: &Cluster) -> Option<Expulsion> {
        let (own, status) = (cluster.identity(), cluster.node().status());
        let is_alone = status.voters.len() == 1 && status.voters.contains(&own.node);
        if !is_alone || !self.is_helper {
            return None;
        }
        match self.last {
            Finding::Copy { node, .. } => {
                Some(Expulsion::Copied { node, address: self.address.clone() })
            }
            Finding::Generation(newer) if newer > own.generation => {
                let address = cluster.frontend().address();
                Some(Expulsion::Generation { own: own.generation, newer, address })
            }
            _ => None,
        }
    }

    /// Describes the last finding, if an operator must act on it.
    fn problem(&self, cluster: &Cluster) -> Option<String> {
        let address = &self.address;
        // With initial members, no start is refused for what runs at one of their addresses.
        let fails_next_start = self.is_helper && !cluster.config().get().members.is_set();
        let other = match self.last {
            Finding::Copy { .. } => {
                return Some(format!(
                    "a copy of this cluster runs at {address}, and takes writes of its own: stop \
                     one of the two, and add its frontends to the other with an empty meta_dir"
                ));
            }
            Finding::Generation(newer) if newer > cluster.identity().generation => {
                return self.is_helper.then(|| {
                    format!(
                        "this cluster was restored or recovered at {address}, as epoch {newer}, \
                         and both take writes: stop one of the two"
                    )
                });
            }
            Finding::Generation(older) => format!("the earlier epoch {older} of this cluster"),
            Finding::OtherCluster => "another cluster".to_owned(),
            Finding::Nothing | Finding::Member => return None,
        };
        fails_next_start.then(|| {
            format!(
                "its helper {address} belongs to {other}, and would refuse its next start: correct \
                 that frontend, or --helper"
            )
        })
    }
}

fn registered(cluster: &Cluster) -> Option<Frontend> {
    cluster.machine().view().frontend(cluster.identity().node).cloned()
}

/// Asks whoever runs at an address. Connects anew, because a name may lead elsewhere by now.
async fn ask(cluster: &Cluster, address: &str) -> Finding {
    let Ok(mut client) = cluster.client_at(address) else { return Finding::Nothing };
    let request = question(cluster, NodeId(0), cluster.identity().node);
    let limit = cluster.node().patience(ASK_INTERVAL.max(cluster.at_distance(STATUS_TIMEOUT)));
    match timeout(limit, client.status(request)).await {
        Ok(Ok(response)) => judge(cluster, address, &release_0_6::status_in(response)),
        Ok(Err(status)) if is_of_other_cluster(&status) => {
            generation_of(&status).map_or(Finding::OtherCluster, Finding::Generation)
        }
        Ok(Err(_)) | Err(_) => Finding::Nothing,
    }
}

/// Judges the answer of a frontend that has the cluster and the generation of this one.
fn judge(cluster: &Cluster, address: &str, answer: &StatusResponse) -> Finding {
    let (node, start_number) = (NodeId(answer.node), answer.sender_start);
    if start_number == cluster.start_number() {
        return Finding::Member;
    }
    if start_number != 0 {
        return Finding::Copy { node, start_number };
    }

    // An id alone proves nothing, because each copy gives out the same ids.
    let Some(own) = registered(cluster) else { return Finding::Nothing };
    if let Some(known) = cluster.machine().view().frontend(node)
        && known.has_joined()
        && (known.address() == address || answer.sender_address == own.address())
    {
        return Finding::Member;
    }

    // Restores of different LSNs have different ids, and a copy may have got further frontends.
    // They show by their leader. A frontend that was dropped from this cluster has none.
    let leads = cluster.node().watch().borrow().is_leader && cluster.hears_leader();
    match answer.leader_address.parse::<Address>().ok() {
        Some(leader) if leads && !leader.is_of(&own) && !leader.is_of(cluster.frontend()) => {
            Finding::Copy { node, start_number }
        }
        _ => Finding::Nothing,
    }
}

/// Returns the address of the leader, if this frontend has contact with one.
pub(in crate::cluster) fn leader_address(cluster: &Cluster) -> Option<String> {
    if !cluster.hears_leader() {
        return None;
    }
    let leader = cluster.node().status().leader?;
    cluster.machine().view().frontend(leader).map(Frontend::address)
}
