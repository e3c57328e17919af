//! Finds the cluster of a frontend whose data directory is empty: the one to which another frontend
//! belongs, or else a new one.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};

use super::survey::{self, Answer, PATIENT};
use crate::cluster::Environment;
use crate::cluster::health::problems::is_loopback;
use crate::cluster::membership::bootstrap::{self, Asked, Entrant, JoinError, Joined};
use crate::cluster::membership::lobby::{LISTEN_TIME, Lobby};
use crate::config::MemberSettings;
use crate::faults::{Defect, has_defect};
use crate::proto::cluster::{JoinRequest, SurveyRequest};
use crate::raft::Dial;
use crate::types::{Address, Frontend, FrontendKind};

/// Pause between two rounds of questions.
const ROUND_INTERVAL: Duration = Duration::from_millis(250);
/// Interval at which a waiting frontend repeats an unchanged message.
const SAY_INTERVAL: Duration = Duration::from_secs(30);
/// The cure for a cluster that cannot elect a leader.
pub(super) const RECOVER: &str = "if a majority of the followers has lost its data for good, run \
                                  `quorate recover` on one that has not (docs/operate/repair.md)";

/// A frontend with an empty data directory and `initial_members`.
pub struct Entry<'a> {
    /// Makes connections to the others.
    pub dial: &'a dyn Dial,
    /// The address, ports and version of this frontend.
    pub frontend: &'a Frontend,
    /// The clock and the configuration.
    pub environment: &'a Environment,
    /// Frontends to ask in addition to the initial members.
    pub helpers: &'a [String],
    /// Answers the others meanwhile. The caller serves its routes.
    pub lobby: &'a Lobby,
    /// The data by which the cluster recognises this frontend.
    pub entrant: Entrant,
}

/// The result of asking all others.
enum Round {
    /// All initial members are empty, and no other cluster is known.
    Empty,
    /// A cluster exists, whose leader has this address.
    Leader(String),
    /// This frontend must wait, for this reason.
    Wait(String),
}

impl Entry<'_> {
    /// Waits until this frontend has joined a cluster, or must found one: then returns `None`.
    /// Passes the reason for waiting to `tell`.
    ///
    /// # Errors
    /// If the answer of the cluster is not understood.
    pub async fn run(&self, tell: &(impl Fn(&str) + Sync)) -> Result<Option<Joined>, JoinError> {
        let members = self.environment.config.get().members.clone();
        let first = members.initial.first();
        let is_first = first.is_some_and(|first| first.is_of(self.frontend));
        let shared = shared_host(&members.initial);
        let began = Instant::now();
        let mut said: Option<(Instant, String)> = None;
        loop {
            let reason = match self.round(&members, false).await {
                Round::Leader(leader) => match self.join(&members, &leader).await? {
                    Ok(joined) => return Ok(Some(joined)),
                    Err(reason) => format!("{leader}: {reason}"),
                },
                Round::Wait(reason) => reason,
                Round::Empty if shared.is_some() => format!(
                    "initial_members names the host {} more than once, so no cluster is founded; \
                     give each initial member an address or a name of its own",
                    shared.unwrap_or_default()
                ),
                Round::Empty => {
                    if is_first
                        && began.elapsed() >= LISTEN_TIME
                        && matches!(self.round(&members, true).await, Round::Empty)
                        && self.lobby.leave(self.lobby.promises())
                    {
                        return Ok(None);
                    }
                    let first = first.map(ToString::to_string).unwrap_or_default();
                    format!("all initial members are empty, and {first} founds the cluster")
                }
            };
            let is_new =
                |(at, what): &(Instant, String)| *what != reason || at.elapsed() >= SAY_INTERVAL;
            if said.as_ref().is_none_or(is_new) {
                tell(&format!("waiting to join: {reason}"));
                said = Some((Instant::now(), reason));
            }
            sleep(ROUND_INTERVAL).await;
        }
    }

    /// Asks all others, until one names a leader. With `founds`, an answer "empty" is a promise.
    async fn round(&self, members: &MemberSettings, founds: bool) -> Round {
        let listed = members.others(self.frontend);
        let request = SurveyRequest { founds, ..SurveyRequest::default() };
        let mut calls = FuturesUnordered::new();
        for address in listed.iter().chain(self.helpers) {
            calls.push(async move {
                (address, survey::ask(self.dial, address, request, PATIENT).await)
            });
        }
        let (mut reasons, mut has_cluster) = (Vec::new(), false);
        while let Some((address, answer)) = calls.next().await {
            if let Ok(answer) = &answer
                && answer.join_nonce.is_none()
            {
                if !answer.leader.is_empty() {
                    return Round::Leader(answer.leader.clone());
                }
                has_cluster |= !answer.is_unfinished;
            }
            let obstacle = obstacle(members, address, listed.contains(address), &answer);
            reasons.extend(obstacle.map(|obstacle| format!("{address}: {obstacle}")));
        }
        reasons.sort();
        if reasons.is_empty()
            && let Some(cluster) = self.lobby.caller()
        {
            has_cluster = true;
            reasons.push(format!("cluster {cluster} calls this frontend as its member"));
        }
        reasons.extend(has_cluster.then(|| RECOVER.to_owned()));
        if reasons.is_empty() { Round::Empty } else { Round::Wait(reasons.join("; ")) }
    }

    /// Asks the leader for an identity. The inner error is the reason to try again.
    async fn join(
        &self,
        members: &MemberSettings,
        leader: &str,
    ) -> Result<Result<Joined, String>, JoinError> {
        let promises = self.lobby.promises();
        let request = JoinRequest {
            join_nonce: self.entrant.nonce,
            join_token: self.entrant.token.clone().unwrap_or_default(),
            initial_members: members.text(),
            as_observer: members.join_as == FrontendKind::Observer,
            // A scheduler chooses the machines, and may move frontends together at any time.
            machine: String::new(),
            ..bootstrap::request(self.frontend, self.environment)
        };
        let documents = self.entrant.documents.as_deref();
        let asked =
            bootstrap::enter(self.dial, leader, &request, self.environment, documents).await;
        Ok(match asked {
            Asked::Member(member) => {
                let joined = bootstrap::joined(leader, member)?;
                let void = || "another cluster is being founded".to_owned();
                self.lobby.leave(promises).then_some(joined).ok_or_else(void)
            }
            Asked::Refused(reason) | Asked::Dropped(reason) | Asked::Silent(reason) => Err(reason),
            Asked::Unregistered => Err("it must have initial_members too".to_owned()),
            Asked::Folders(_) | Asked::Foreign => Err("it does not answer clearly".to_owned()),
        })
    }
}

/// Returns why an answer that names no leader forbids founding a cluster, if it does.
fn obstacle(
    members: &MemberSettings,
    address: &str,
    is_listed: bool,
    answer: &Answer,
) -> Option<String> {
    let answer = match answer {
        Ok(answer) => answer,
        Err(_) if has_defect(Defect::SilentIsEmpty) => return None,
        Err(reason) => return Some(reason.clone()),
    };
    if answer.join_nonce.is_none() {
        return Some("it belongs to a cluster that has no leader".to_owned());
    }
    if answer.initial_members != members.text() {
        return Some(other_list(&answer.initial_members, &members.text()));
    }
    (is_listed && !answer.address.eq_ignore_ascii_case(address)).then(|| {
        format!(
            "the frontend there calls itself {}; unless the name still leads to an old address, \
             set its frontend_address to the host in initial_members",
            answer.address
        )
    })
}

/// Returns the message to a frontend whose list is `own` about one whose list is `other`.
pub(super) fn other_list(other: &str, own: &str) -> String {
    format!("its initial_members are '{other}', not '{own}'; all frontends need the same list")
}

/// Returns a host that the registry of a new cluster would refuse to take twice. Its founder would
/// wait for ever, and serve no client who could set `allow_colocated`.
fn shared_host(initial: &[Address]) -> Option<&str> {
    let hosts = || initial.iter().map(|member| member.host.as_str());
    hosts().find(|host| !is_loopback(host) && hosts().filter(|other| other == host).count() > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_loopback_host_may_have_several_initial_members() {
        let member = |host: &str, port| Address { host: host.to_owned(), port };
        assert_eq!(shared_host(&[member("a", 1), member("b", 1)]), None);
        assert_eq!(shared_host(&[member("127.0.0.1", 1), member("127.0.0.1", 2)]), None);
        assert_eq!(shared_host(&[member("a", 1), member("b", 1), member("b", 2)]), Some("b"));
    }
}
