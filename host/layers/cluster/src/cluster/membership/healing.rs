//! Helps another frontend whose data is damaged: sends it a copy of the state, or registers it with
//! a new id. `server/heal.rs` is the other side.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use quorate_machine::maintenance::MaintenanceError;
use quorate_machine::maintenance::backup::Backups;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tonic::{Request, Response, Status};

use crate::cluster::Operations;
use crate::cluster::membership::initial::welcome;
use crate::cluster::membership::peer_access::PeerCaller;
use crate::cluster::membership::standing::check_route;
use crate::cluster::service::REQUEST_BYTES_MAX;
use crate::proto::cluster::healing_server::{Healing, HealingServer};
use crate::proto::cluster::{
    CopyStateRequest, CopyStateResponse, JoinRequest, ReplaceRequest, ReplaceResponse,
};
use crate::raft::IDLE_TIMEOUT;
use crate::types::{Address, FrontendKind};

/// Maximum number of parts of a copy that are read ahead of its receiver.
const PARTS_MAX: usize = 4;
/// Lowest rate of a copy, in bytes per second. Its receiver would give up at a much lower one.
const RATE_MIN: u64 = 64 << 10;
/// The smallest number of voters that have a majority without one of them.
const REPLACING_VOTERS_MIN: usize = 3;

type CopyPart = Result<CopyStateResponse, Status>;

/// Returns the service for `edit_log_port`.
pub fn service(operations: Operations, backups: Backups) -> HealingServer<HealthyPeer> {
    let service = HealingServer::new(HealthyPeer { operations, backups });
    service.max_decoding_message_size(REQUEST_BYTES_MAX)
}

/// Answers the calls of a frontend that heals.
#[derive(Clone)]
pub struct HealthyPeer {
    operations: Operations,
    backups: Backups,
}

impl HealthyPeer {
    /// Returns the caller, if it has a frontend's proof and names this cluster and its generation.
    fn member<T>(
        &self,
        request: &Request<T>,
        cluster: u64,
        generation: u64,
    ) -> Result<PeerCaller, Status> {
        let caller = request.extensions().get::<PeerCaller>();
        let caller = caller.ok_or_else(|| Status::unauthenticated("the caller has no address"))?;
        caller.check_member()?;
        check_route(self.operations.cluster().identity(), (cluster, generation, 0))?;
        Ok(caller.clone())
    }

    async fn send_copy(&self, parts: &mpsc::Sender<CopyPart>) -> Result<(), String> {
        // The receiver may have purged the entries that follow an older snapshot.
        let cluster = self.operations.cluster();
        cluster.node().take_snapshot().await.map_err(|error| error.to_string())?;
        let backups = self.backups.clone();
        let now_us = cluster.now_us().cast_signed();
        let mut saving = self.read(move || backups.begin(now_us)).await?;

        loop {
            let began = Instant::now();
            let read = self.read(move || saving.next_part().map(|part| (saving, part)));
            let (rest, Some(part)) = read.await? else { return Ok(()) };
            saving = rest;

            let rate = cluster.config().get().snapshots.bytes_per_second.max(RATE_MIN);
            let next_at = began + Duration::from_secs_f64(part.len() as f64 / rate as f64);
            let sent = parts.send_timeout(Ok(CopyStateResponse { part }), IDLE_TIMEOUT).await;
            sent.map_err(|_| "the receiver takes no more".to_owned())?;
            sleep_until(next_at).await;
        }
    }

    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, MaintenanceError> + Send + 'static,
    ) -> Result<T, String> {
        let done = self.operations.cluster().blocking(work).await;
        done.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

#[tonic::async_trait]
impl Healing for HealthyPeer {
    type CopyStateStream = BoxStream<'static, CopyPart>;

    async fn copy_state(
        &self,
        request: Request<CopyStateRequest>,
    ) -> Result<Response<Self::CopyStateStream>, Status> {
        let CopyStateRequest { cluster, generation } = *request.get_ref();
        let caller = self.member(&request, cluster, generation)?;
        if !caller.is_frontend() {
            return Err(caller.refusal());
        }
        let usable = self.operations.cluster().machine().usable();
        usable.map_err(|failure| Status::unavailable(failure.message))?;

        let (parts, mut queue) = mpsc::channel(PARTS_MAX);
        let peer = self.clone();
        tokio::spawn(async move {
            if let Err(reason) = peer.send_copy(&parts).await {
                crate::logging::warn!("cannot send the state to a frontend that heals: {reason}");
                // Without this message too, the receiver finds that its copy is cut off.
                let _ = parts.send_timeout(Err(Status::unavailable(reason)), IDLE_TIMEOUT).await;
            }
        });
        Ok(Response::new(stream::poll_fn(move |context| queue.poll_recv(context)).boxed()))
    }

    async fn replace(
        &self,
        request: Request<ReplaceRequest>,
    ) -> Result<Response<ReplaceResponse>, Status> {
        let ReplaceRequest { cluster, generation, .. } = *request.get_ref();
        let caller = self.member(&request, cluster, generation)?;
        let ReplaceRequest { address, join_nonce, mut as_observer, .. } = request.into_inner();
        let address: Address =
            address.parse().map_err(|_| Status::invalid_argument("the address is malformed"))?;

        // Without initial members, a frontend that an operator has dropped must stay out.
        let cluster = self.operations.cluster();
        let members = cluster.config().get().members.clone();
        let frontends = cluster.machine().view().frontends();
        let registered = frontends.into_iter().find(|(_, frontend)| address.is_of(frontend));
        match &registered {
            _ if members.is_set() => caller.check_entitled(&address.host)?,
            Some((_, frontend)) => {
                caller.check_at(&frontend.host)?;
                as_observer = frontend.kind == FrontendKind::Observer;
            }
            None => return Err(Status::not_found(format!("{address} is not registered"))),
        }

        let status = cluster.node().status();
        let votes = registered.is_some_and(|(node, _)| status.voters.contains(&node));
        if votes && status.voters.len() < REPLACING_VOTERS_MIN {
            return Err(Status::failed_precondition("the other followers are no majority"));
        }
        if !status.is_leader {
            return Err(Status::aborted("it does not lead"));
        }

        // A caller that goes away must not stop the change between the drop and the add.
        let operations = self.operations.clone();
        let initial_members = members.text();
        let join = JoinRequest { join_nonce, initial_members, as_observer, ..Default::default() };
        let change = tokio::spawn(async move { operations.welcome(&address, &join, true).await });
        let changed = change.await.map_err(|error| Status::aborted(error.to_string()))?;
        changed.map_err(|refusal| Status::aborted(refusal.message()))?;
        Ok(Response::new(ReplaceResponse { join_token: welcome::token(join_nonce) }))
    }
}
