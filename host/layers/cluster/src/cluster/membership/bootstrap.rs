//! Determines the identity of a new frontend, which founds a cluster or joins one.
//!
//! A founder creates its identity, and `founding` then writes the first log entries. A joining
//! frontend asks its helpers, and stores an identity only after the cluster has assigned it. Both
//! can be interrupted at any step and resumed.

use std::error::Error as _;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Code;

use crate::cluster::documents::check_folders;
use crate::cluster::{Environment, VERSION};
use crate::documents::DocumentStore;
use crate::proto::cluster::cluster_client::ClusterClient;
use crate::proto::cluster::{JoinRequest, Marker, Membership, join_response::Answer};
use crate::raft::{Dial, GrpcChannel};
use crate::security::{ClusterSecrets, problem_of};
use crate::storage::Identity;
use crate::types::{
    Address, ClusterId, Frontend, FrontendKind, Generation, Level, MAJORITY_CURE, NodeId,
};

/// Pause between two rounds of requests to the helpers.
const JOIN_INTERVAL: Duration = Duration::from_millis(250);
/// A helper that does not answer in this time is skipped.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a leader that registers this frontend, and must look up its name for that.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(15);
/// A helper that does not confirm an identity in this time is skipped.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
/// Time limit for resolving the names of all helpers in the check of their addresses. A name that
/// does not resolve is reported later, when the helper is asked.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);
/// A start ends after so many consecutive rounds in which a helper refused this frontend. A single
/// refusal can be wrong: after a slow request the clocks seem to differ.
const REFUSALS_MAX: u32 = 3;
/// Interval at which a waiting frontend repeats an unchanged message.
const SAY_INTERVAL: Duration = Duration::from_secs(30);

/// The id of the frontend that founds a cluster.
pub const FOUNDER: NodeId = NodeId(1);

/// Returns the identity of a founder. The cluster id is made from `random` and is less than 2^53,
/// which JSON numbers represent exactly.
pub fn founder(random: u64) -> Identity {
    Identity {
        cluster: ClusterId((random % (1 << 53)).max(1)),
        generation: Generation(1),
        node: FOUNDER,
        kind: FrontendKind::Follower,
    }
}

/// The reason why a frontend could not join.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The address of a helper is malformed.
    #[error("helper's format seems was wrong [{0}], eg. host:port,host:port")]
    Address(String),
    /// The only helper of a first start is this frontend itself.
    #[error(
        "Do not specify the helper node to FE itself. Please specify it to the existing running \
         Leader or Follower FE (helper {0} is this frontend)"
    )]
    Itself(String),
    /// All helpers answer, and none of them is a frontend.
    #[error(
        "helper {0} answers, but not as a frontend does; use the edit_log_port (default 9010) of \
         a running Leader or Follower, and the same tls_dir and tls as there"
    )]
    Foreign(String),
    /// The data directory does not belong to the helper's cluster, or has an older generation.
    #[error("helper {helper} refuses the data directory of this frontend: {reason}")]
    Refused {
        /// The address of the helper.
        helper: String,
        /// The helper's reason.
        reason: String,
    },
    /// The frontend of the data directory was dropped.
    #[error("helper {helper}: {reason}")]
    Dropped {
        /// The address of the helper.
        helper: String,
        /// The helper's reason, and what to do.
        reason: String,
    },
    /// The answer of the cluster is not understood.
    #[error("cannot understand the answer of helper {helper}: {answer}")]
    Answer {
        /// The address of the helper.
        helper: String,
        /// The part that is not understood.
        answer: String,
    },
    /// This frontend is registered, but may not join before an operator has fixed a problem.
    #[error("helper {helper} does not let {address} join: {reason}")]
    Inadmissible {
        /// The address of the helper.
        helper: String,
        /// The address of this frontend.
        address: String,
        /// The helper's reason.
        reason: String,
    },
    /// This frontend would found a cluster, but is the member of one.
    #[error(
        "the data directory (meta_dir) is empty, but {caller} calls this frontend as its \
         member, so it founds no new one. Check that meta_dir is right and mounted. \
         {MAJORITY_CURE}. If only this frontend's data is lost, run ALTER SYSTEM DROP FOLLOWER \
         \"{address}\" and ALTER SYSTEM ADD FOLLOWER \"{address}\" on another frontend, and start \
         this one with --helper (QUORATE_HELPER)"
    )]
    Called {
        /// The cluster that calls, as far as it is known.
        caller: String,
        /// The address of this frontend.
        address: String,
    },
    /// The start was cancelled.
    #[error("stopped before this frontend had joined the cluster")]
    Stopped,
}

/// Checks the addresses of the helpers.
///
/// # Errors
/// The first address that is malformed or belongs to this frontend, as written or as resolved.
pub async fn check(
    helpers: &[String],
    frontend: &Frontend,
    environment: &Environment,
) -> Result<(), JoinError> {
    for helper in helpers {
        if usable(std::slice::from_ref(helper), frontend, environment).await?.is_empty() {
            return Err(JoinError::Itself(helper.clone()));
        }
    }
    Ok(())
}

/// Returns the addresses at which to ask the helpers. Leaves out this frontend, as written or as
/// resolved. A name with several addresses stands for each of them.
///
/// # Errors
/// The first address that is malformed.
pub async fn usable(
    helpers: &[String],
    frontend: &Frontend,
    environment: &Environment,
) -> Result<Vec<String>, JoinError> {
    let mut usable = Vec::new();
    if helpers.is_empty() {
        return Ok(usable);
    }
    environment.learn_names(&[helpers.to_vec(), vec![frontend.address()]].concat()).await;
    let deadline = Instant::now() + RESOLVE_TIMEOUT;
    let own = environment.look_up(&frontend.host, deadline).await;
    for helper in helpers {
        let address: Address = helper.parse().map_err(|_| JoinError::Address(helper.clone()))?;
        let (found, port) = (environment.look_up(&address.host, deadline).await, address.port);
        let is_own = |ip: &IpAddr| port == frontend.edit_log_port && own.contains(ip);
        let others = found.iter().filter(|ip| !is_own(ip) && !ip.is_loopback());
        let others: Vec<_> =
            others.map(|ip| Address { host: ip.to_string(), port }.to_string()).collect();
        if address.is_of(frontend) || (others.is_empty() && found.iter().any(is_own)) {
            continue;
        }
        if found.len() > 1 {
            usable.extend(others);
        }
        // A certificate may have only the name, and the name may get other addresses.
        usable.push(helper.clone());
    }
    Ok(usable)
}

/// The data by which a cluster recognises a frontend that joins.
#[derive(Clone)]
pub struct Entrant {
    /// A random number that is stored in the data directory. By it the cluster recognises a
    /// repeated request and returns the same id again, so a lost answer uses up neither an id nor
    /// the token.
    pub nonce: u64,
    /// The token that `ALTER SYSTEM ADD` has returned, or the cluster's join secret. Needed once
    /// `root` has a password.
    pub token: Option<String>,
    /// The client for folders on disks. The frontend must see those in which the cluster keeps
    /// documents.
    pub documents: Option<Arc<dyn DocumentStore>>,
}

impl From<u64> for Entrant {
    fn from(nonce: u64) -> Self {
        Self { nonce, token: None, documents: None }
    }
}

/// Asks the helpers repeatedly until one returns an identity for this frontend. `ALTER SYSTEM ADD`
/// may run before or after this start. Passes the reason for waiting to `tell`.
///
/// # Errors
/// If all helpers answer and none is a frontend, if an answer is not understood, after repeated
/// refusals, or when `stop` is cancelled.
pub async fn join(
    dial: &dyn Dial,
    helpers: &[String],
    frontend: &Frontend,
    environment: &Environment,
    tell: &(impl Fn(&str) + Sync),
    entrant: impl Into<Entrant>,
    stop: &CancellationToken,
) -> Result<Joined, JoinError> {
    let Entrant { nonce: join_nonce, token, documents } = entrant.into();
    let join_token = token.unwrap_or_default();
    let request = JoinRequest { join_nonce, join_token, ..request(frontend, environment) };
    let mut said: Option<(Instant, String)> = None;
    let mut refusals = 0;
    loop {
        let mut reasons = Vec::new();
        let (mut foreign, mut refused) = (None, None);
        for helper in helpers {
            let asked = tokio::select! {
                () = stop.cancelled() => return Err(JoinError::Stopped),
                asked = enter(dial, helper, &request, environment, documents.as_deref()) => asked,
            };
            match asked {
                Asked::Member(answer) => return joined(helper, answer),
                Asked::Unregistered => reasons.push(format!(
                    "{helper} does not know {address}; run ALTER SYSTEM ADD FOLLOWER \"{address}\" \
                     (or ADD OBSERVER) there",
                    address = frontend.address()
                )),
                Asked::Foreign => foreign = Some(JoinError::Foreign(helper.clone())),
                Asked::Silent(reason) | Asked::Dropped(reason) => {
                    reasons.push(format!("{helper}: {reason}"))
                }
                Asked::Folders(_) => reasons.push(format!("{helper} does not answer clearly")),
                Asked::Refused(reason) => {
                    reasons.push(format!("{helper}: {reason}"));
                    let (helper, address) = (helper.clone(), frontend.address());
                    refused = Some(JoinError::Inadmissible { helper, address, reason });
                }
            }
        }
        if let Some(error) = foreign.filter(|_| reasons.is_empty()) {
            return Err(error);
        }
        refusals = if refused.is_some() { refusals + 1 } else { 0 };
        if let Some(refused) = refused.filter(|_| refusals >= REFUSALS_MAX) {
            return Err(refused);
        }
        let waiting = format!("waiting to join: {}", reasons.join("; "));
        if said.as_ref().is_none_or(|(at, what)| *what != waiting || at.elapsed() >= SAY_INTERVAL) {
            tell(&waiting);
            said = Some((Instant::now(), waiting));
        }
        tokio::select! {
            () = stop.cancelled() => return Err(JoinError::Stopped),
            () = tokio::time::sleep(JOIN_INTERVAL) => {}
        }
    }
}

pub(super) fn request(frontend: &Frontend, environment: &Environment) -> JoinRequest {
    JoinRequest {
        host: frontend.host.clone(),
        edit_log_port: u32::from(frontend.edit_log_port),
        query_port: u32::from(frontend.ports.query),
        rpc_port: u32::from(frontend.ports.rpc),
        http_port: u32::from(frontend.ports.http),
        version: VERSION.to_owned(),
        newest_level: Level::NEWEST.0,
        machine: environment.machine_id.clone(),
        clock_us: 0,
        join_nonce: 0,
        join_token: String::new(),
        known: None,
        sees_folders: false,
        initial_members: String::new(),
        as_observer: false,
    }
}

/// The result of asking a helper.
pub(super) enum Asked {
    Member(Membership),
    Unregistered,
    /// This frontend must first check that it sees the folders with these markers.
    Folders(Vec<Marker>),
    /// The helper refuses this frontend, with a reason.
    Refused(String),
    /// This frontend was dropped from the cluster.
    Dropped(String),
    /// The helper does not speak this protocol.
    Foreign,
    /// The helper gave no usable answer, for this reason.
    Silent(String),
}

/// Asks a helper for an identity. Refuses it if this frontend does not see all folders on disks in
/// which the cluster keeps documents.
pub(super) async fn enter(
    dial: &dyn Dial,
    helper: &str,
    request: &JoinRequest,
    environment: &Environment,
    documents: Option<&dyn DocumentStore>,
) -> Asked {
    let asked = ask(dial, helper, request, environment).await;
    let Asked::Folders(markers) = asked else { return asked };
    if let Err(reason) = check_folders(documents, &markers).await {
        return Asked::Refused(reason);
    }
    ask(dial, helper, &JoinRequest { sees_folders: true, ..request.clone() }, environment).await
}

async fn ask(
    dial: &dyn Dial,
    helper: &str,
    request: &JoinRequest,
    environment: &Environment,
) -> Asked {
    // The id of the helper is unknown and not needed.
    let wire = match dial.dial(NodeId(0), helper) {
        Ok(transport) => GrpcChannel(transport),
        Err(reason) => return Asked::Silent(reason),
    };
    let clock_us = environment.now_us();
    let request = JoinRequest { clock_us, ..request.clone() };
    let limit = if request.initial_members.is_empty() { JOIN_TIMEOUT } else { WELCOME_TIMEOUT };
    let status = match timeout(limit, ClusterClient::new(wire).join(request)).await {
        Ok(Ok(response)) => {
            return match response.into_inner().answer {
                Some(Answer::Member(member)) => Asked::Member(member),
                Some(Answer::Unregistered(_)) => Asked::Unregistered,
                Some(Answer::Folders(folders)) => Asked::Folders(folders.markers),
                None => Asked::Silent("it sent an empty answer".to_owned()),
            };
        }
        Ok(Err(status)) => status,
        Err(_elapsed) => {
            return Asked::Silent(format!("no answer within {} s", limit.as_secs()));
        }
    };
    if let Some(problem) = problem_of(&status) {
        return Asked::Silent(format!("TLS failed: {problem}"));
    }
    match status.code() {
        Code::FailedPrecondition => Asked::Refused(status.message().to_owned()),
        Code::PermissionDenied => Asked::Dropped(status.message().to_owned()),
        Code::Unimplemented => Asked::Foreign,
        // A status with a source comes from the failed connection: the helper does not speak gRPC.
        // A timeout or a reset has other codes.
        Code::Internal | Code::Unknown if status.source().is_some() => Asked::Foreign,
        _ => Asked::Silent(status.message().to_owned()),
    }
}

/// Asks the helpers whether this frontend still belongs to the cluster. A start calls this if the
/// data directory already has an identity. The first answer decides. If no helper answers, the
/// identity counts as valid, so that all frontends of a cluster can start at once. The running
/// frontend then goes on asking them (`helper_watch`).
///
/// # Errors
/// [`JoinError::Refused`] or [`JoinError::Dropped`].
pub async fn confirm(
    dial: &dyn Dial,
    helpers: &[String],
    frontend: &Frontend,
    identity: &Identity,
    environment: &Environment,
) -> Result<(), JoinError> {
    let known = Membership {
        cluster: identity.cluster.0,
        generation: identity.generation.0,
        node: identity.node.0,
        kind: identity.kind.name().to_owned(),
        ..Membership::default()
    };
    for helper in helpers {
        let request = JoinRequest { known: Some(known.clone()), ..request(frontend, environment) };
        let asked = timeout(CONFIRM_TIMEOUT, ask(dial, helper, &request, environment)).await;
        match asked.unwrap_or_else(|_| Asked::Silent("no answer".to_owned())) {
            Asked::Member(_) => return Ok(()),
            Asked::Refused(reason) => {
                return Err(JoinError::Refused { helper: helper.clone(), reason });
            }
            Asked::Dropped(reason) => {
                return Err(JoinError::Dropped { helper: helper.clone(), reason });
            }
            Asked::Unregistered | Asked::Folders(_) | Asked::Foreign | Asked::Silent(_) => {
                crate::logging::warn!("helper {helper} gave no usable answer, starting without it");
            }
        }
    }
    Ok(())
}

/// The result of joining a cluster.
#[derive(Debug)]
pub struct Joined {
    /// The identity of this frontend.
    pub identity: Identity,
    /// Ids and addresses of all frontends of the cluster, including this one.
    pub members: Vec<(NodeId, String)>,
    /// The secrets of the cluster. Empty if the helper runs with `insecure`.
    pub secrets: ClusterSecrets,
}

pub(super) fn joined(helper: &str, member: Membership) -> Result<Joined, JoinError> {
    let kind = match member.kind.as_str() {
        "FOLLOWER" => FrontendKind::Follower,
        "OBSERVER" => FrontendKind::Observer,
        other => {
            let answer = format!("this version does not know the kind of frontend '{other}'");
            return Err(JoinError::Answer { helper: helper.to_owned(), answer });
        }
    };
    let identity = Identity {
        cluster: ClusterId(member.cluster),
        generation: Generation(member.generation),
        node: NodeId(member.node),
        kind,
    };
    let members = member.members.into_iter();
    let members = members.map(|member| (NodeId(member.node), member.address)).collect();
    Ok(Joined { identity, members, secrets: ClusterSecrets(member.secret_files) })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::sync::Arc;

    use futures_util::FutureExt;

    use super::*;
    use crate::config::{Config, DynamicConfig, Settings};

    #[tokio::test]
    async fn a_frontend_is_no_helper_of_its_own_by_whatever_name() {
        let mut here = Environment::unknown(DynamicConfig::new(
            Config::from_settings(&Settings::new()).unwrap(),
        ));
        here.resolver = Arc::new(|host| {
            let known = match host.as_str() {
                "localhost" => vec![[127_u8, 0, 0, 1]],
                "all" => vec![[10, 0, 0, 1], [10, 0, 0, 2], [10, 0, 0, 3]],
                _ => Vec::new(),
            };
            std::future::ready(known.into_iter().map(IpAddr::from).collect()).boxed()
        });
        let left = async |helpers: &str, host: &str| {
            let helpers: Vec<_> = helpers.split(',').map(str::to_owned).collect();
            let own = Frontend::new(FrontendKind::Follower, host, 9010);
            usable(&helpers, &own, &here).await.map(|left| left.join(","))
        };
        let error = left("fe2.example", "fe1").await.unwrap_err().to_string();
        assert!(error.contains("helper's format seems was wrong [fe2.example]"), "{error}");
        let others = "localhost:9011,127.0.0.2:9010,[::1]:9010,fe2.invalid:9010";
        for (helpers, host, expected) in [
            ("fe2:9010,fe1:9010", "Fe1", "fe2:9010"),
            ("localhost:9010", "127.0.0.1", ""),
            (others, "127.0.0.1", others),
            ("all:9010", "10.0.0.2", "10.0.0.1:9010,10.0.0.3:9010,all:9010"),
        ] {
            assert_eq!(left(helpers, host).await.unwrap(), expected);
        }
    }

    #[test]
    fn a_cluster_id_is_positive_and_exact_in_json() {
        for random in [0, 1 << 53, u64::MAX] {
            let id = founder(random).cluster.0;
            assert!((1..1 << 53).contains(&id));
        }
    }
}
