//! Implements the gRPC service of `cluster.proto`.

use std::time::Duration;

use bytes::Bytes;
use quorate_sql::KillTarget;
use quorate_wire::{Codec, errors};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use crate::cluster::documents::marker;
use crate::cluster::health::status::Offset;
use crate::cluster::membership::admission::Newcomer;
use crate::cluster::membership::announce::is_reachable;
use crate::cluster::membership::confirm;
use crate::cluster::membership::helper_watch::leader_address;
use crate::cluster::membership::initial::{survey, welcome};
use crate::cluster::membership::join_proof::CheckedJoin;
use crate::cluster::membership::peer_access::PeerCaller;
use crate::cluster::membership::standing;
use crate::cluster::membership::start_check::start_number_at;
use crate::cluster::upgrade::{frontend_too_old, is_too_old};
use crate::cluster::{Cluster, Health, KillConnection, Operations};
use crate::proto::cluster::cluster_server::{Cluster as Service, ClusterServer};
use crate::proto::cluster::{
    AnnounceRequest, AnnounceResponse, Folders, JoinRequest, JoinResponse, KillRequest,
    KillResponse, Member, Membership, ReadMarkerRequest, ReadMarkerResponse, StatusRequest,
    StatusResponse, SurveyRequest, SurveyResponse, TransferLeaderRequest, TransferLeaderResponse,
    Unregistered, join_response::Answer,
};
use crate::proto::release_0_6;
use crate::state_machine::is_address;
use crate::types::{
    Address, ConnectionId, Frontend, FrontendKind, HostCommand, Lsn, MAJORITY_CURE,
    MembershipChange, MoveSource, NodeId, Ports, RaftType,
};

/// Maximum time that a request for a digest waits until this frontend has applied the entry.
const APPLY_PATIENCE: Duration = Duration::from_millis(250);

/// Maximum time for reading the marker of a folder.
const READ_PATIENCE: Duration = Duration::from_secs(4);

/// Maximum size of a request, in bytes. Everybody can send requests, and each contains only a few
/// numbers and names.
pub(super) const REQUEST_BYTES_MAX: usize = 8 << 10;

/// Returns the service for `edit_log_port`. `kill` ends client connections of this frontend.
pub fn service(
    operations: Operations,
    kill: KillConnection,
) -> ClusterServer<impl Service + use<>> {
    let service = ClusterServer::new(Answering { operations, kill });
    service.max_decoding_message_size(REQUEST_BYTES_MAX)
}

struct Answering {
    operations: Operations,
    kill: KillConnection,
}

impl Answering {
    fn cluster(&self) -> &Cluster {
        self.operations.cluster()
    }

    fn health(&self) -> &Health {
        &self.operations.health
    }

    fn registered_at(&self, address: &Address) -> Option<(NodeId, Frontend)> {
        let mut all = self.cluster().machine().view().frontends().into_iter();
        all.find(|(_, frontend)| address.is_of(frontend))
    }

    /// Returns the digest of the state at an LSN, or nothing if it is unknown. Waits at most
    /// [`APPLY_PATIENCE`] until this frontend has applied that LSN.
    async fn digest_at(&self, lsn: Lsn) -> Bytes {
        let machine = self.cluster().machine();
        let deadline = (Instant::now() + APPLY_PATIENCE).into_std();
        // If this frontend is late, the other frontend asks again.
        let _ = machine.wait_applied(lsn, deadline).await;
        let view = machine.view();
        let found = self.cluster().blocking(move || view.digest_at(lsn)).await;
        let digest = found.ok().and_then(Result::ok).flatten();
        digest.map_or_else(Bytes::new, |digest| Bytes::copy_from_slice(&digest.0))
    }

    /// Checks the address that a frontend has announced, and uses it from then on to call that
    /// frontend. Also registers it through the leader, unless it is registered already.
    async fn record_address(&self, request: AnnounceRequest) -> Result<(), Status> {
        let cluster = self.cluster();
        standing::check_route(cluster.identity(), (request.cluster, request.generation, 0))?;
        let node = NodeId(request.node);
        let port = u16::try_from(request.edit_log_port)
            .map_err(|_| Status::invalid_argument("edit_log_port is not a valid port"))?;
        let to = Address { host: request.host, port };
        // This frontend may not have applied the registration yet.
        let present = cluster.machine().view().frontend(node).cloned();
        let moved = Frontend::new(FrontendKind::Follower, to.host.clone(), port);
        if !is_address(&moved) || node == cluster.identity().node {
            return Err(Status::invalid_argument(format!(
                "{to} cannot be the address of frontend {node}"
            )));
        }
        if present.as_ref().is_some_and(|present| !is_reachable(&to.host, &present.host)) {
            return Err(Status::invalid_argument(format!(
                "others cannot reach frontend {node} at {to}"
            )));
        }
        let is_recorded = present.as_ref().is_some_and(|present| to.is_of(present));
        if !is_recorded {
            self.check_moved(node, &to, present.as_ref()).await?;
        }
        // From now on, this frontend calls the other one at its new address, although the registry
        // does not have it yet. Otherwise there may be no majority to elect a leader.
        cluster.node().redirect(node, to.to_string());
        if is_recorded || request.is_registered {
            return Ok(());
        }
        let Some(present) = present else {
            return Err(Status::failed_precondition(format!("frontend {node} is not registered")));
        };
        if !cluster.hears_leader() {
            return Err(Status::unavailable(
                "this frontend knows no leader that could register the address",
            ));
        }
        let from = Address::of(&present);
        let alteration = MembershipChange::Move { node, from, to, source: MoveSource::Witness };
        let moved = cluster.propose(HostCommand::Alter(alteration)).await;
        moved.map(drop).map_err(|failure| Status::unavailable(failure.message))
    }

    /// Checks that a frontend runs at a new address, and that no other process runs with its id at
    /// its registered address. Such a process is the original, and the other one runs on a copy of
    /// its data directory.
    async fn check_moved(
        &self,
        node: NodeId,
        to: &Address,
        present: Option<&Frontend>,
    ) -> Result<(), Status> {
        let (there, registered) = (to.to_string(), present.map(Frontend::address));
        let original =
            async { start_number_at(self.cluster(), node, registered.as_ref()?).await.ok() };
        let (moved, original) =
            tokio::join!(start_number_at(self.cluster(), node, &there), original);
        // Another frontend at that address refuses a call for this id.
        let moved = moved.map_err(|reason| {
            Status::unavailable(format!("frontend {node} does not answer at {to}: {reason}"))
        })?;
        if original.is_some_and(|original| original != moved) {
            let registered = registered.unwrap_or_default();
            return Err(Status::already_exists(format!(
                "frontend {node} still runs at {registered}, so the one at {to} runs on a copy of \
                 its data directory"
            )));
        }
        Ok(())
    }

    /// Answers a request to join that arrived at the time `clock_us`. `caller` must call from the
    /// registered host. Sets `is_denied` if the join token is wrong.
    async fn enter(
        &self,
        request: JoinRequest,
        (caller, clock_us): (Option<PeerCaller>, i64),
        checked: &CheckedJoin,
        is_denied: &mut bool,
    ) -> Result<Response<JoinResponse>, Status> {
        check_release(&request)?;
        let port = |port: u32| {
            u16::try_from(port)
                .map_err(|_| Status::invalid_argument(format!("{port} is not a valid port")))
        };
        let edit_log_port = port(request.edit_log_port)?;
        let ports = Ports {
            query: port(request.query_port)?,
            rpc: port(request.rpc_port)?,
            http: port(request.http_port)?,
        };
        if let Some(member) = request.known {
            confirm::compare(self.cluster(), &member, &request.host, edit_log_port)?;
            return Ok(Response::new(JoinResponse { answer: Some(Answer::Member(member)) }));
        }
        let unregistered = || {
            let answer = Some(Answer::Unregistered(Unregistered {}));
            Ok(Response::new(JoinResponse { answer }))
        };
        let address = Address { host: request.host, port: edit_log_port };
        let known = self.registered_at(&address);
        let founded = self.cluster().machine().view().cluster();
        if known.is_none() && founded.is_some() && !self.cluster().hears_leader() {
            let reason = format!("it does not know {address}, and has no leader that could add it");
            return Err(Status::unavailable(format!("{reason}. {MAJORITY_CURE}")));
        }
        let (Some((node, frontend)), Some((cluster, generation))) = (known, founded) else {
            return unregistered();
        };
        if let Some(caller) = caller {
            caller.check_at(&frontend.host)?;
        }
        if let Some(reason) = self.health().join_conflict(node, &frontend).await {
            return Err(Status::failed_precondition(reason));
        }
        let level = self.cluster().machine().view().level();
        if request.newest_level < level.0 {
            return Err(Status::failed_precondition(format!(
                "the cluster version is {level}, which release {} does not know; install release \
                 {} or a newer one",
                request.version,
                super::VERSION
            )));
        }
        let newcomer = Newcomer {
            node,
            frontend: Frontend { ports, ..frontend.clone() },
            machine: request.machine,
            // The network delay is unknown here and counts as clock difference. The joining
            // frontend repeats a refused request.
            offset: Offset::measure(request.clock_us, clock_us, Duration::ZERO),
        };
        if let Some(objection) = self.health().objection(&newcomer).await {
            return Err(Status::failed_precondition(objection));
        }
        let markers = self.health().documents().markers();
        let markers: Vec<_> = markers.into_iter().map(marker).collect();
        if !request.sees_folders && !markers.is_empty() {
            let answer = Some(Answer::Folders(Folders { markers }));
            return Ok(Response::new(JoinResponse { answer }));
        }
        let (join_nonce, version) = (request.join_nonce, request.version);
        let entry = match checked.token_hash(self.cluster(), node, &request.join_token) {
            None => MembershipChange::Join { node, ports, version, join_nonce },
            Some(sha256) => {
                MembershipChange::JoinWithToken { node, ports, version, join_nonce, sha256 }
            }
        };
        let entered = self.cluster().propose(HostCommand::Alter(entry)).await;
        *is_denied = entered.as_ref().is_err_and(|failure| errors::ACCESS_DENIED.is(failure));
        let entered = entered.map_err(|failure| match *is_denied {
            // Only an operator can help.
            true => Status::failed_precondition(failure.message),
            false => Status::unavailable(failure.message),
        })?;
        if self.cluster().machine().lsn() < entered {
            return Err(Status::unavailable(
                "this frontend has not applied the latest entries yet; ask another one",
            ));
        }
        // The join may have given the frontend a new id.
        let Some((node, frontend)) = self.registered_at(&address) else {
            return unregistered();
        };
        if self.cluster().machine().view().join_nonce(node) != Some(join_nonce) {
            return Err(Status::unavailable("another frontend has joined with this address"));
        }
        let answer = Some(Answer::Member(Membership {
            cluster: cluster.0,
            generation: generation.0,
            node: node.0,
            kind: frontend.kind.name().to_owned(),
            members: self.cluster().machine().view().frontends().into_iter().map(member).collect(),
            secret_files: checked.secrets.0.clone(),
        }));
        Ok(Response::new(JoinResponse { answer }))
    }
}

#[tonic::async_trait]
impl Service for Answering {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let clock_us = self.cluster().clock_us();
        let caller = caller(&request);
        let (mut request, mut is_denied) = (request.into_inner(), false);
        let checked = self.cluster().check_join(&request, caller.as_ref()).await?;
        if request.initial_members.is_empty() || !self.cluster().config().get().members.is_set() {
            let port = u16::try_from(request.edit_log_port).unwrap_or_default();
            let registered = self.registered_at(&Address { host: request.host.clone(), port });
            let entered = self.enter(request, (caller, clock_us), &checked, &mut is_denied).await;
            if let Some((node, _)) = registered
                && let Some(obstacle) = join_obstacle(&entered)
            {
                self.cluster().causes().note_join(node, obstacle, &self.cluster().machine().view());
            }
            return entered;
        }
        if let Some(caller) = caller {
            caller.check_entitled(&request.host)?;
        }
        let port = u16::try_from(request.edit_log_port)
            .map_err(|_| Status::invalid_argument("edit_log_port is not a valid port"))?;
        let address = Address { host: request.host.clone(), port };
        check_release(&request)?;
        request.join_token = welcome::token(request.join_nonce);
        self.operations.welcome(&address, &request, false).await?;
        let entered = self.enter(request.clone(), (None, clock_us), &checked, &mut is_denied).await;
        if !is_denied {
            return entered;
        }
        self.operations.welcome(&address, &request, true).await?;
        self.enter(request, (None, clock_us), &checked, &mut is_denied).await
    }

    async fn survey(
        &self,
        request: Request<SurveyRequest>,
    ) -> Result<Response<SurveyResponse>, Status> {
        if caller(&request).is_some_and(|caller| !caller.is_proven()) {
            return Err(Status::unauthenticated(
                "it belongs to a cluster, and needs cluster.secret or a certificate to say more",
            ));
        }
        Ok(Response::new(survey::answer(self.cluster(), request.into_inner())))
    }

    async fn status(
        &self,
        request: Request<StatusRequest>,
    ) -> Result<Response<StatusResponse>, Status> {
        caller(&request).as_ref().map_or(Ok(()), PeerCaller::check_member)?;
        let stranger = caller(&request).filter(|caller| !caller.is_frontend());
        let is_frontend = stranger.is_none();
        let request = request.into_inner();
        let route = (request.cluster, request.generation, request.target);
        standing::check_route(self.cluster().identity(), route)?;
        let mut response = self.health().status();
        if !is_frontend {
            // The caller may be a frontend that was dropped or has moved. It gets only the id and
            // the applied LSN of this frontend and, added below, what is known here of the sender.
            let StatusResponse { node, applied_lsn, .. } = response;
            response = StatusResponse { node, applied_lsn, ..StatusResponse::default() };
        }
        let sender = NodeId(request.sender);
        let view = self.cluster().machine().view();
        response.sender_standing = standing::standing(&view, sender).into();
        if sender == self.cluster().identity().node {
            response.sender_start = self.cluster().start_number();
        }
        if let Some(known) = self.cluster().node().acknowledged(sender) {
            response.sender_acknowledged = RaftType(known).pack().into();
        }
        if let Some(sender) = view.frontend(sender) {
            response.sender_address = sender.address();
        }
        let has_registry = view.frontend(self.cluster().identity().node).is_some();
        drop(view);
        if request.digest_lsn > 0 && is_frontend {
            response.digest_at = self.digest_at(Lsn(request.digest_lsn)).await;
            // `is_confirmed` covers the digest barriers before an entry. So it is asked for the
            // next entry, to include a barrier at `digest_lsn` itself.
            let machine = self.cluster().machine();
            response.digest_confirmed = machine.quarantine().is_none()
                && machine.is_confirmed(Lsn(request.digest_lsn.saturating_add(1)));
        }
        // A frontend that lacks the registry knows no caller. Its problem is why it lacks that.
        response.causes = match stranger {
            Some(stranger) if has_registry => {
                self.health().refusal_as_cause(stranger.refusal().message())
            }
            _ => self.health().own_causes(),
        };
        if request.sender != 0 {
            response.leader_address = leader_address(self.cluster()).unwrap_or_default();
        }
        Ok(release_0_6::status_out(response))
    }

    async fn announce(
        &self,
        request: Request<AnnounceRequest>,
    ) -> Result<Response<AnnounceResponse>, Status> {
        let (caller, request) = (caller(&request), request.into_inner());
        caller.as_ref().map_or(Ok(()), PeerCaller::check_member)?;
        let mut recorded = caller.map_or(Ok(()), |caller| caller.check_announced(&request.host));
        if recorded.is_ok() {
            recorded = self.record_address(request.clone()).await;
        }

        // The others call such a frontend at its old address, and see only that nobody is there.
        let cluster = self.cluster();
        let route = (request.cluster, request.generation, 0);
        if let Err(refusal) = &recorded
            && standing::check_route(cluster.identity(), route).is_ok()
        {
            let problem = format!(
                "it has announced the new address {}:{}, which is refused: {}",
                request.host,
                request.edit_log_port,
                refusal.message()
            );
            cluster.causes().note_move(NodeId(request.node), problem, &cluster.machine().view());
        }
        recorded.map(|()| Response::new(AnnounceResponse {}))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderResponse>, Status> {
        if let Some(caller) = caller(&request).filter(|caller| !caller.is_frontend()) {
            return Err(caller.refusal());
        }
        let request = request.into_inner();
        let route = (request.cluster, request.generation, request.target);
        standing::check_route(self.cluster().identity(), route)?;
        self.operations.transfer_from_here(NodeId(request.to), request.force).await?;
        Ok(Response::new(TransferLeaderResponse {}))
    }

    async fn kill(&self, request: Request<KillRequest>) -> Result<Response<KillResponse>, Status> {
        if let Some(caller) = caller(&request).filter(|caller| !caller.is_frontend()) {
            return Err(caller.refusal());
        }
        let KillRequest { cluster, generation, target, connection, only_statement, owner } =
            request.into_inner();
        standing::check_route(self.cluster().identity(), (cluster, generation, target))?;
        let target = if only_statement { KillTarget::Query } else { KillTarget::Connection };
        match (self.kill)(ConnectionId(connection), target, owner) {
            true => Ok(Response::new(KillResponse {})),
            false => Err(Status::not_found(format!("there is no connection {connection}"))),
        }
    }

    async fn read_marker(
        &self,
        request: Request<ReadMarkerRequest>,
    ) -> Result<Response<ReadMarkerResponse>, Status> {
        if let Some(caller) = caller(&request).filter(|caller| !caller.is_frontend()) {
            return Err(caller.refusal());
        }
        let ReadMarkerRequest { cluster, generation, target, folder, number } =
            request.into_inner();
        standing::check_route(self.cluster().identity(), (cluster, generation, target))?;
        let deadline = Instant::now() + READ_PATIENCE;
        let content = self.health().documents().marker(&folder, number, deadline).await;
        let content = content.map_err(|failure| Status::unavailable(failure.message))?;
        Ok(Response::new(ReadMarkerResponse { content }))
    }
}

/// Refuses a frontend that is too old, whether it is new or starts again with its data.
fn check_release(request: &JoinRequest) -> Result<(), Status> {
    if is_too_old(&request.version) {
        return Err(Status::failed_precondition(frontend_too_old("the frontend that joins")));
    }
    Ok(())
}

/// Returns what keeps the receiver of this answer from joining, if anything does.
fn join_obstacle(answer: &Result<Response<JoinResponse>, Status>) -> Option<String> {
    match answer.as_ref().map(|response| &response.get_ref().answer) {
        Err(refusal) => Some(refusal.message().to_owned()),
        // A frontend that sees the folders asks again at once.
        Ok(Some(Answer::Folders(Folders { markers }))) => {
            let files: Vec<_> = markers.iter().map(|marker| marker.location.as_str()).collect();
            let files = files.join(", ");
            Some(format!("it has not confirmed that it sees {files}: mount each folder there"))
        }
        Ok(_) => None,
    }
}

/// Returns who sends a request, or `None` in the simulation, where frontends have no IP addresses.
fn caller<T>(request: &Request<T>) -> Option<PeerCaller> {
    request.extensions().get().cloned()
}

fn member((node, frontend): (NodeId, Frontend)) -> Member {
    Member { node: node.0, address: frontend.address() }
}
