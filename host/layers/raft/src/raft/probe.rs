//! Probes measure the paths that the work takes.
//!
//! Heartbeats go from the leader to the others, but commands and reads go the other way, and may be
//! larger. So each frontend keeps calling the leader, on the connection of its commands
//! ([`follower`]), and the leader asks the voters how that goes ([`leader`]). The same calls
//! measure round trips and compare clocks.
//!
//! | fault | found by | consequence |
//! |---|---|---|
//! | a frontend cannot call the leader, or its large commands are lost | its probes fail | it is not ready |
//! | it gets no entries | the leader has applied more, for seconds | it is not ready |
//! | the entries of the leader do not commit | the leader says so in its answers | nobody is ready |
//! | no majority of the voters is served | their answers to the leader | the leader hands over |
//! | the leader does not even reach some of those | the probes of the others fail for seconds | they elect a leader |
//! | one of the others is served, and so stays | its [`petitioners`] | the leader hands over to it |
//! | the leader's process has ended | its port is closed ([`crash`]) | the others elect a leader at once |

mod crash;
mod follower;
mod leader;
mod petitioners;
mod unanswered;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
pub(super) use petitioners::Petitioners;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tonic::{Request, Response, Status};
pub(super) use unanswered::Unanswered;

use super::Raft;
use super::clock::AgreedClock;
use super::leadership::Leadership;
use super::lease::Lease;
use super::network::{GrpcChannel, Peers, Remote};
use super::route::RouteCheck;
use super::snapshot::{Receiver, Transfer};
use super::state_machine::ApplyStatus;
use crate::proto::peer::probes_client::ProbesClient;
use crate::proto::peer::probes_server::{Probes as ProbesService, ProbesServer};
use crate::proto::peer::{ProbeReply, ProbeRequest};
use crate::proto::release_0_6;
use crate::types::NodeId;

/// Time between two probes of a voter. Other frontends probe half as often.
pub(super) const INTERVAL: Duration = Duration::from_millis(250);
/// Time limit of a probe, which may have to connect first. The next probe does not wait for it.
const TIMEOUT: Duration = Duration::from_secs(2);
/// After a leader whose entries did not commit, the next one counts only when it has seemed well
/// for this long. It needs that time to notice that its own entries make no progress either.
const PROBATION: Duration = Duration::from_secs(1);

/// The gRPC service that answers probes.
pub(crate) type ProbeService = ProbesServer<Probes>;

/// Sends and answers probes, and keeps what they have shown.
pub struct Probes {
    pub(super) own: NodeId,
    pub(super) raft: Raft,
    pub(super) route: Arc<RouteCheck>,
    pub(super) peers: Arc<Peers>,
    pub(super) leadership: watch::Receiver<Leadership>,
    pub(super) lease: Arc<Lease>,
    pub(super) clock: Arc<AgreedClock>,
    pub(super) applying: ApplyStatus,
    pub(super) snapshots: (Arc<Transfer>, Arc<Receiver>),
    pub(super) unanswered: Arc<Unanswered>,
    pub(super) findings: Mutex<Findings>,
}

/// The results of probes.
pub(super) struct Findings {
    /// The last time at which a leader would have served this frontend, or else its start.
    served: Instant,
    was_served: bool,
    /// The time at which this frontend has learnt of its present leader, or last found it unproven.
    following: Instant,
    /// The reason why the last probe that has ended was no success.
    cause: Option<Cause>,
    /// The time of the last bad answer, if a leader's entries have failed to commit and no
    /// [`PROBATION`] has passed since.
    probation: Option<Instant>,
    /// The time since which the log does not arrive, and the progress up to then.
    starved: Option<(Instant, follower::Progress)>,
    /// The last LSN that the leader has applied.
    leader_lsn: u64,
    /// On a leader, true while an entry of its first seconds makes no progress.
    stalls_early: bool,
    /// On a leader, the last LSN that each voter has applied, if it has answered its last probe.
    voter_lsns: BTreeMap<NodeId, u64>,
}

/// The state of a leader that answers and is not stuck.
#[derive(Clone, Copy)]
enum Service {
    Proven,
    /// It is new, and its entries have not committed yet.
    Unproven,
}

impl Service {
    fn of(is_unproven: bool) -> Self {
        if is_unproven { Self::Unproven } else { Self::Proven }
    }
}

/// A reason why the leader does not serve a frontend.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    Unreachable(String),
    DoesNotCommit,
    /// The leader is new, and has not committed yet.
    Unproven,
}

impl Findings {
    pub fn new() -> Self {
        let now = Instant::now();
        Self {
            served: now,
            was_served: false,
            following: now,
            cause: None,
            probation: None,
            starved: None,
            leader_lsn: 0,
            stalls_early: false,
            voter_lsns: BTreeMap::new(),
        }
    }

    fn note(&mut self, mut result: Result<Service, Cause>) {
        match (&result, self.probation) {
            (Ok(Service::Proven), Some(since)) if since.elapsed() < PROBATION => {
                result = Ok(Service::Unproven);
            }
            (Ok(Service::Proven), _) => self.probation = None,
            (Err(Cause::DoesNotCommit), _) | (_, Some(_)) => self.probation = Some(Instant::now()),
            (_, None) => {}
        }

        match result {
            // Leaders that all fail to commit would take turns, and each would count at first.
            Ok(Service::Unproven) if self.was_served => {
                (self.following, self.cause) = (Instant::now(), Some(Cause::Unproven));
                return;
            }
            Ok(_) => (self.served, self.was_served) = (Instant::now(), true),
            Err(_) => {}
        }
        self.cause = result.err();
    }
}

/// The answer to a probe.
struct Answer {
    reply: ProbeReply,
    took: Duration,
}

impl Answer {
    /// Returns the moment at which the other frontend has probably answered.
    fn at(&self) -> Instant {
        Instant::now().checked_sub(self.took / 2).unwrap_or_else(Instant::now)
    }
}

impl Probes {
    /// Sends probes until it is dropped or consensus stops.
    pub(super) async fn run(self: Arc<Self>) {
        let mut leadership = self.leadership.clone();
        loop {
            let known = leadership.borrow_and_update().clone();
            self.findings.lock().following = Instant::now();
            self.lease.note_neglect(false);
            self.lease.petitioners.clear();
            let probing = async {
                match &known.leader {
                    Some(_) if known.is_leader => self.lead(known.term).await,
                    Some(leader) if leader.id != self.own => {
                        tokio::join!(self.follow(leader), self.look_for_crash(leader, known.term));
                    }
                    _ => std::future::pending().await,
                }
            };
            let is_other =
                |now: &Leadership| !now.same_leader(&known) || now.is_leader != known.is_leader;
            tokio::select! {
                biased;
                changed = leadership.wait_for(is_other) => if changed.is_err() { return },
                () = probing => {}
            }
        }
    }

    async fn probe(
        &self,
        peer: NodeId,
        (remote, mut client): (&Remote, ProbesClient<GrpcChannel>),
        padding_bytes: usize,
    ) -> Result<Answer, Cause> {
        let request = ProbeRequest { padding: Bytes::from(vec![0; padding_bytes]) };
        let began = Instant::now();
        let limit = remote.round_trips.patience(TIMEOUT);
        let reply = match timeout(limit, client.probe(remote.request(request))).await {
            Ok(Ok(response)) => release_0_6::probe_in(response),
            Ok(Err(status)) => return Err(Cause::Unreachable(status.message().to_owned())),
            Err(_elapsed) if padding_bytes > 0 => {
                return Err(Cause::Unreachable(format!("no answer to {padding_bytes} bytes")));
            }
            Err(_elapsed) => return Err(Cause::Unreachable("no answer".to_owned())),
        };
        let took = began.elapsed();
        self.lease.round_trips.note(peer, took);
        self.lease.paces.note_report(peer, reply.pace.unwrap_or_default().into());
        Ok(Answer { reply, took })
    }

    pub(super) fn leader_lsn(&self) -> u64 {
        self.findings.lock().leader_lsn
    }

    /// Returns the time since the leader last served this frontend, or since the log stopped
    /// arriving if that is longer.
    pub(super) fn trouble(&self) -> Duration {
        let unserved = self.findings.lock().served.elapsed();
        unserved.max(self.starved())
    }

    /// Returns the reason why requests fail here, if that has lasted for `limit`.
    pub(super) fn problem(&self, limit: Duration) -> Option<String> {
        self.log_problem(limit).or_else(|| {
            let findings = self.findings.lock();
            let unserved = findings.served.elapsed();
            let cause = findings.cause.as_ref();
            (unserved >= limit || !findings.was_served).then(|| describe(cause, unserved))
        })
    }

    /// Returns the reason why the state of this frontend stands still, if it has for `limit`.
    pub(super) fn log_problem(&self, limit: Duration) -> Option<String> {
        let starved = self.starved();
        (starved >= limit).then(|| {
            format!(
                "the log does not arrive: the leader has had newer entries for {} s. Check the \
                 network from the others to this frontend, its MTU, and this frontend's disk",
                starved.as_secs()
            )
        })
    }
}

fn describe(cause: Option<&Cause>, unserved: Duration) -> String {
    let seconds = unserved.as_secs();
    match cause {
        Some(Cause::DoesNotCommit | Cause::Unproven) => format!(
            "the leader commits no entries: for {seconds} s. Check the network from the leader to \
             the followers, its MTU, and their disks"
        ),
        Some(Cause::Unreachable(why)) => format!(
            "calls to the leader fail: for {seconds} s ({why}). Check that the leader's \
             edit_log_port is open to this frontend, and the MTU of the network"
        ),
        None => "calls to the leader fail: none has been answered yet".to_owned(),
    }
}

#[tonic::async_trait]
impl ProbesService for Probes {
    async fn probe(&self, request: Request<ProbeRequest>) -> Result<Response<ProbeReply>, Status> {
        self.route.check(request.metadata())?;
        let (term, leads) = {
            let known = self.leadership.borrow();
            (known.term, known.is_leader)
        };
        let unfed = self.unfed();
        let (unserved, is_stuck, stalls_early) = {
            let findings = self.findings.lock();
            let unserved = findings.served.elapsed().max(unfed).min(findings.following.elapsed());
            (unserved, findings.cause == Some(Cause::DoesNotCommit), findings.stalls_early)
        };
        Ok(release_0_6::probe_out(ProbeReply {
            term,
            leads,
            is_stuck,
            is_unproven: stalls_early || self.is_unproven(term),
            applied_lsn: self.applied_lsn(),
            unserved_ms: u64::try_from(unserved.as_millis()).unwrap_or(u64::MAX),
            clock_us: self.clock.machine_us(),
            agreed_us: self.clock.checked_us(),
            pace: Some(self.lease.paces.own().into()),
            petitioners: self.lease.petitioners.count() as u64,
        }))
    }
}
