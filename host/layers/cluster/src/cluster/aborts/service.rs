//! The calls between frontends about aborts.

use std::time::Duration;

use bytes::Bytes;
use tonic::{Request, Response, Status};

use super::Aborts;
use crate::cluster::membership::peer_access::PeerCaller;
use crate::cluster::membership::standing;
use crate::cluster::service::REQUEST_BYTES_MAX;
use crate::proto::cluster::aborts_client::AbortsClient;
use crate::proto::cluster::aborts_server::{Aborts as AbortsService, AbortsServer};
use crate::proto::cluster::{
    DecideRequest, DecideResponse, HoldRequest, HoldResponse, SendSnapshotRequest,
    SendSnapshotResponse,
};
use crate::raft::GrpcChannel;
use crate::types::NodeId;
use crate::types::abort::Abort;

/// The time after which a frontend counts as down. A hold waits for its disk.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the service for `edit_log_port`.
pub fn service(aborts: Aborts) -> AbortsServer<Aborts> {
    AbortsServer::new(aborts).max_decoding_message_size(REQUEST_BYTES_MAX)
}

impl Aborts {
    /// Returns a client of another frontend.
    pub(super) fn client(&self, node: NodeId) -> Result<AbortsClient<GrpcChannel>, Status> {
        let channel = self.cluster().node().dial().dial(node, &self.address_of(node)?);
        Ok(AbortsClient::new(GrpcChannel(channel.map_err(Status::unavailable)?)))
    }

    /// Returns the cluster and the generation, which each request names.
    pub(super) fn route(&self) -> (u64, u64) {
        let identity = self.cluster().identity();
        (identity.cluster.0, identity.generation.0)
    }

    fn address_of(&self, node: NodeId) -> Result<String, Status> {
        let address = self.cluster().machine().view().frontend(node).map(|it| it.address());
        address.ok_or_else(|| Status::unavailable(format!("frontend {node} is not registered")))
    }

    /// Tells the leader of `term` where this frontend stands, and gives it a hold if it asks.
    pub(super) async fn answer_leader(
        &self,
        abort: Abort,
        term: u64,
        promises: bool,
    ) -> Result<HoldResponse, Status> {
        let (machine, lsn) = (self.cluster().machine().clone(), abort.command.lsn);

        // A former leader answers its clients until it has learnt of a later term.
        let knows_term = self.cluster().node().watch().borrow().term == term;
        let mut is_blocked =
            knows_term && machine.blocked().is_some_and(|it| it.command.lsn == lsn);

        if is_blocked && promises {
            let held = self.cluster().blocking(move || machine.hold(&abort, term)).await;
            let held = held.map_err(|error| Status::unavailable(error.to_string()))?;
            is_blocked = held.map_err(|error| Status::unavailable(error.to_string()))?;
        }
        Ok(HoldResponse { is_blocked, has_applied: self.cluster().machine().lsn() >= lsn })
    }

    fn check_caller<T>(&self, request: &Request<T>, route: (u64, u64, u64)) -> Result<(), Status> {
        if let Some(caller) = request.extensions().get::<PeerCaller>()
            && !caller.is_frontend()
        {
            return Err(caller.refusal());
        }
        standing::check_route(self.cluster().identity(), route)
    }
}

fn abort_in(packed: &Bytes) -> Result<Abort, Status> {
    Abort::of_packed(packed).ok_or_else(|| Status::invalid_argument("the abort is malformed"))
}

#[tonic::async_trait]
impl AbortsService for Aborts {
    async fn hold(&self, request: Request<HoldRequest>) -> Result<Response<HoldResponse>, Status> {
        let HoldRequest { cluster, generation, target, abort, term, promises } = request.get_ref();
        self.check_caller(&request, (*cluster, *generation, *target))?;
        self.answer_leader(abort_in(abort)?, *term, *promises).await.map(Response::new)
    }

    async fn decide(
        &self,
        request: Request<DecideRequest>,
    ) -> Result<Response<DecideResponse>, Status> {
        let DecideRequest { cluster, generation, target, abort, force } = request.get_ref();
        self.check_caller(&request, (*cluster, *generation, *target))?;
        self.decide_here(&abort_in(abort)?, *force).await?;
        Ok(Response::new(DecideResponse {}))
    }

    async fn send_snapshot(
        &self,
        request: Request<SendSnapshotRequest>,
    ) -> Result<Response<SendSnapshotResponse>, Status> {
        let SendSnapshotRequest { cluster, generation, target, sender } = *request.get_ref();
        self.check_caller(&request, (cluster, generation, target))?;
        self.cluster()
            .machine()
            .usable()
            .map_err(|failure| Status::unavailable(failure.message))?;

        let (receiver, node) = (NodeId(sender), self.cluster().node());
        let sent = node.send_new_snapshot(receiver, &self.address_of(receiver)?).await;
        sent.map_err(Status::unavailable)?;
        Ok(Response::new(SendSnapshotResponse {}))
    }
}
