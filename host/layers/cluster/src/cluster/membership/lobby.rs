//! Answers other frontends at `edit_log_port` while this one has no identity yet, or heals.
//!
//! The lobby says that this frontend is empty, and notices when a cluster calls it as its member:
//! then it has lost its data, and must not found a cluster.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::cluster::membership::dispute::called_cluster;
use crate::cluster::service::REQUEST_BYTES_MAX;
use crate::config::MemberSettings;
use crate::proto::cluster::cluster_server::{Cluster as ClusterService, ClusterServer};
use crate::proto::cluster::{
    AnnounceRequest, AnnounceResponse, JoinRequest, JoinResponse, KillRequest, KillResponse,
    ReadMarkerRequest, ReadMarkerResponse, StatusRequest, StatusResponse, SurveyRequest,
    SurveyResponse, TransferLeaderRequest, TransferLeaderResponse,
};
use crate::raft::{PeerService, ROUTE_KEY};
use crate::types::{ClusterId, Frontend};

/// Time for which a frontend listens before it founds a cluster. A leader calls a missing member
/// several times in it, and so do voters without a leader.
pub const LISTEN_TIME: Duration = Duration::from_secs(2);
/// Time after its last call for which a cluster counts as present.
const CALL_TTL: Duration = Duration::from_secs(5);
/// The answer to calls that only a member can answer.
const EMPTY: &str = "this frontend has an empty data directory and waits to join";
/// The same for a frontend that heals.
const HEALING: &str = "this frontend is healing its damaged data; its /readyz has the details";

/// The service of a frontend without an identity. Clones share their state.
#[derive(Clone)]
pub struct Lobby {
    answer: SurveyResponse,
    is_healing: bool,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// Number of times that this frontend has told a founder that it is empty.
    promises: u64,
    /// True once this frontend has decided on its cluster.
    is_left: bool,
    /// The cluster that has called last, and the time of that call.
    called: Option<(ClusterId, Instant)>,
}

impl Lobby {
    /// Creates the lobby of a frontend whose data directory has this join nonce.
    pub fn new(frontend: &Frontend, members: &MemberSettings, join_nonce: u64) -> Self {
        let answer = SurveyResponse {
            address: frontend.address(),
            initial_members: members.text(),
            join_nonce: Some(join_nonce),
            ..SurveyResponse::default()
        };
        Self { answer, is_healing: false, state: Arc::default() }
    }

    /// Makes this the lobby of a frontend that heals. It has data, so it lets nobody found a
    /// cluster.
    pub fn healing(self) -> Self {
        Self { is_healing: true, ..self }
    }

    fn refusal(&self) -> &'static str {
        if self.is_healing { HEALING } else { EMPTY }
    }

    /// Returns the services for `edit_log_port`.
    pub fn routes(&self) -> Routes {
        let cluster = ClusterServer::new(self.clone()).max_decoding_message_size(REQUEST_BYTES_MAX);
        Routes::new(cluster).add_service(Consensus(self.clone()))
    }

    /// Returns the cluster that calls this frontend as its member, if one does.
    pub fn caller(&self) -> Option<ClusterId> {
        let called = self.state.lock().called;
        called.filter(|(_, at)| at.elapsed() < CALL_TTL).map(|(cluster, _)| cluster)
    }

    /// Returns the number of times that this frontend has told a founder that it is empty.
    pub(super) fn promises(&self) -> u64 {
        self.state.lock().promises
    }

    /// Stops saying that this frontend is empty, unless it has said so to a founder since it had
    /// made this number of promises. Returns whether it has stopped.
    pub(super) fn leave(&self, promises: u64) -> bool {
        let mut state = self.state.lock();
        state.is_left = state.promises == promises;
        state.is_left
    }
}

type Answered<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl ClusterService for Lobby {
    async fn survey(&self, request: Request<SurveyRequest>) -> Answered<SurveyResponse> {
        let mut state = self.state.lock();
        if state.is_left {
            return Err(Status::unavailable("it is starting"));
        }
        if self.is_healing && request.get_ref().founds {
            return Err(Status::failed_precondition(HEALING));
        }
        state.promises += u64::from(request.get_ref().founds);
        Ok(Response::new(self.answer.clone()))
    }

    async fn join(&self, _: Request<JoinRequest>) -> Answered<JoinResponse> {
        Err(Status::unavailable(self.refusal()))
    }

    async fn status(&self, _: Request<StatusRequest>) -> Answered<StatusResponse> {
        Err(Status::failed_precondition(self.refusal()))
    }

    async fn announce(&self, _: Request<AnnounceRequest>) -> Answered<AnnounceResponse> {
        Err(Status::failed_precondition(self.refusal()))
    }

    async fn transfer_leader(
        &self,
        _: Request<TransferLeaderRequest>,
    ) -> Answered<TransferLeaderResponse> {
        Err(Status::failed_precondition(self.refusal()))
    }

    async fn kill(&self, _: Request<KillRequest>) -> Answered<KillResponse> {
        Err(Status::failed_precondition(self.refusal()))
    }

    async fn read_marker(&self, _: Request<ReadMarkerRequest>) -> Answered<ReadMarkerResponse> {
        Err(Status::failed_precondition(self.refusal()))
    }
}

/// Refuses all calls of Raft, and records their cluster.
#[derive(Clone)]
struct Consensus(Lobby);

impl NamedService for Consensus {
    const NAME: &'static str = <PeerService as NamedService>::NAME;
}

impl Service<http::Request<Body>> for Consensus {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let route = request.headers().get(ROUTE_KEY).and_then(|route| route.to_str().ok());
        if let Some(cluster) = route.and_then(called_cluster) {
            self.0.state.lock().called = Some((cluster, Instant::now()));
        }
        ready(Ok(Status::failed_precondition(self.0.refusal()).into_http()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::types::FrontendKind;

    #[tokio::test]
    async fn a_promise_to_a_founder_voids_a_join_and_a_join_ends_the_promises() {
        let join_as = FrontendKind::Follower;
        let members = MemberSettings { initial: Vec::new(), join_as, absent: None };
        let lobby = Lobby::new(&Frontend::new(join_as, "h", 9010), &members, 7);
        let ask = |founds| lobby.survey(Request::new(SurveyRequest { founds, ..<_>::default() }));
        let before = lobby.promises();
        assert_eq!(ask(true).await.unwrap().get_ref().join_nonce, Some(7));
        assert!(!lobby.leave(before));
        let before = lobby.promises();
        ask(false).await.unwrap();
        assert!(lobby.leave(before));
        assert!(ask(true).await.is_err());
    }

    #[tokio::test]
    async fn a_frontend_that_heals_shows_its_nonce_but_promises_a_founder_nothing() {
        let join_as = FrontendKind::Follower;
        let members = MemberSettings { initial: Vec::new(), join_as, absent: None };
        let lobby = Lobby::new(&Frontend::new(join_as, "h", 9010), &members, 7).healing();
        let ask = |founds| lobby.survey(Request::new(SurveyRequest { founds, ..<_>::default() }));

        assert_eq!(ask(false).await.unwrap().get_ref().join_nonce, Some(7));
        assert!(ask(true).await.is_err());
        assert_eq!(lobby.promises(), 0);
    }
}
