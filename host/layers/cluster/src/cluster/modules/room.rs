//! Refuses a module whose installation would stop the writes of any frontend, before anything is
//! logged.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_wire::{Failure, errors};
use tonic::{Request, Response, Status};

use crate::cluster::Cluster;
use crate::cluster::membership::peer_access::PeerCaller;
use crate::cluster::membership::standing;
use crate::cluster::service::REQUEST_BYTES_MAX;
use crate::proto::cluster::disk_client::DiskClient;
use crate::proto::cluster::disk_server::{Disk, DiskServer};
use crate::proto::cluster::{CheckRoomRequest, CheckRoomResponse};
use crate::raft::GrpcChannel;
use crate::state_machine::{MachineView, ModuleState};
use crate::storage::space::DiskUse;
use crate::storage::{Space, SpaceLevel, Watermarks};
use crate::types::NodeId;

/// The bytes of disk for each byte of a module's file: twice in the log while that is flushed, in
/// the state, and in a snapshot. Machine code is only written where there is room.
const DISK_FACTOR: u64 = 4;
/// The size of a file below which its installation is a write like any other.
const FILE_BYTES_MIN: u64 = 64 << 10;
/// The time after which a frontend counts as down. Such a frontend stops no installation.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Asks all frontends about their disks.
pub(super) async fn check(cluster: &Cluster, file_bytes: u64) -> Result<(), Failure> {
    if file_bytes < FILE_BYTES_MIN {
        return Ok(());
    }
    let frontends = cluster.machine().view().frontends();
    let asked = frontends
        .iter()
        .filter(|(_, it)| it.has_joined())
        .map(|(node, frontend)| ask(cluster, *node, frontend.address(), file_bytes));
    let lacks: Vec<String> = join_all(asked).await.into_iter().flatten().collect();
    if lacks.is_empty() {
        return Ok(());
    }
    let message = format!(
        "this module needs about {} MiB of disk on each frontend; nothing was changed. {}. {}",
        (file_bytes * DISK_FACTOR).div_ceil(1 << 20),
        lacks.join(". "),
        advice(&cluster.machine().view())
    );
    Err(Failure::of(errors::DISK_FULL, message))
}

/// Returns a sentence about a frontend that lacks the room.
async fn ask(cluster: &Cluster, node: NodeId, address: String, file_bytes: u64) -> Option<String> {
    let own = cluster.identity();
    let lack = if node == own.node {
        own_lack(cluster, file_bytes).await
    } else {
        let channel = GrpcChannel(cluster.node().dial().dial(node, &address).ok()?);
        let request = CheckRoomRequest {
            cluster: own.cluster.0,
            generation: own.generation.0,
            target: node.0,
            file_bytes,
        };
        let limit = cluster.at_distance(ANSWER_TIMEOUT);
        let answer =
            tokio::time::timeout(limit, DiskClient::new(channel).check_room(request)).await;
        answer.ok()?.ok()?.into_inner().lack
    };
    Some(format!("Frontend {address} has {}", lack?))
}

/// Describes the disk of this frontend, if the module would take it below a further watermark.
async fn own_lack(cluster: &Cluster, file_bytes: u64) -> Option<String> {
    let config = cluster.config().get();
    let machine = cluster.machine().clone();
    let look = move || {
        let marks = Watermarks::new(config.min_free_disk_bytes);
        let room = Space::new(&config.meta_dir, marks).check().ok()?;
        let free_bytes = room.free_bytes + machine.spare_code_bytes();
        let after = marks.level(free_bytes.saturating_sub(file_bytes.saturating_mul(DISK_FACTOR)));
        let used = DiskUse::measure(&config.meta_dir, &config.sys_log_dir)?;
        (after > room.level || after == SpaceLevel::Critical).then(|| {
            format!(
                "room for {} MiB, and stops writes below {} MiB; {used}",
                free_bytes >> 20,
                config.min_free_disk_bytes >> 20,
            )
        })
    };
    cluster.blocking(look).await.ok()?
}

/// Returns the service for `edit_log_port`.
pub fn service(cluster: Cluster) -> DiskServer<impl Disk + use<>> {
    DiskServer::new(OwnDisk(cluster)).max_decoding_message_size(REQUEST_BYTES_MAX)
}

struct OwnDisk(Cluster);

#[tonic::async_trait]
impl Disk for OwnDisk {
    async fn check_room(
        &self,
        request: Request<CheckRoomRequest>,
    ) -> Result<Response<CheckRoomResponse>, Status> {
        if let Some(caller) = request.extensions().get::<PeerCaller>()
            && !caller.is_frontend()
        {
            return Err(caller.refusal());
        }
        let CheckRoomRequest { cluster, generation, target, file_bytes } = request.into_inner();
        standing::check_route(self.0.identity(), (cluster, generation, target))?;
        Ok(Response::new(CheckRoomResponse { lack: own_lack(&self.0, file_bytes).await }))
    }
}

fn advice(view: &MachineView) -> String {
    let mut unused = view.modules();
    unused.retain(|module| module.state == ModuleState::Installed);
    let mebibytes = unused.iter().map(|module| module.manifest.size_bytes).sum::<u64>() >> 20;
    match unused.len() {
        0 => "Make room on the disk".to_owned(),
        count => format!(
            "Make room on the disk, or remove some of the {count} inactive versions with RETIRE \
             MODULE; their files have {mebibytes} MiB"
        ),
    }
}
