//! Attacks on `edit_log_port` by a program that knows everything about the cluster, but is no
//! frontend of it.

use std::fmt::Debug;
use std::path::Path;

use anyhow::{Context, Result};
use futures_util::stream;
use quorate::proto::cluster::cluster_client::ClusterClient;
use quorate::proto::cluster::{
    AnnounceRequest, JoinRequest, KillRequest, ReadMarkerRequest, StatusRequest,
    TransferLeaderRequest,
};
use quorate::proto::peer::peer_client::PeerClient;
use quorate::proto::peer::{
    AppendRequest, FeedHello, FeedRequest, ForwardRequest, ReadIndexRequest, SnapshotPart, Vote,
    VoteRequest, feed_request,
};
use quorate_tests::Frontend;
use quorate_tests::prove::Row;
use tokio::runtime::Runtime;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};

use crate::answer::short;

/// The generation of a new cluster.
const GENERATION: u64 = 1;
/// The id that the attacker claims to have.
const SENDER: u64 = 2;
/// An address from the discard-only block (RFC 6666), so nothing is ever sent there.
const NOWHERE: &str = "100::9";

/// The attacked frontend, with the ids that calls between frontends contain.
struct Victim {
    channel: Channel,
    cluster: u64,
    node: u64,
}

/// Starts the only frontend of a cluster and attacks it. No other frontend on this machine may call
/// it, so calls from this process come from a stranger.
pub fn run(dir: &Path) -> Result<Vec<Row>> {
    let mut frontend = Frontend::new(dir, None, None);
    frontend.start_and_wait();
    frontend.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER '[{NOWHERE}]:9010'"));
    let mut rows = Runtime::new()?.block_on(async {
        let victim = Victim::new(&frontend)?;
        anyhow::Ok(vec![
            depose(&victim).await,
            ask_for_votes(&victim).await,
            write_log(&victim).await,
            forward_command(&victim).await,
            read_log(&victim).await,
            replace_state(&victim).await,
            read_index(&victim).await,
            transfer_leader(&victim).await,
            kill_connection(&victim).await,
            read_file(&victim).await,
            take_place(&victim).await,
            move_frontend(&victim).await,
            learn_ids(&victim).await,
        ])
    })?;
    rows.push(still_writes(&frontend));
    Ok(rows)
}

impl Victim {
    /// Finds the ids in the log of the frontend, as an attacker could.
    fn new(frontend: &Frontend) -> Result<Self> {
        let log = frontend.log();
        let ids = log.lines().find_map(|line| {
            let (_, rest) = line.split_once("frontend ")?;
            let (node, rest) = rest.split_once(" of cluster ")?;
            let cluster = rest.strip_suffix(" serves clients")?;
            Some((cluster.parse().ok()?, node.parse().ok()?))
        });
        let (cluster, node) = ids.context("the log does not name the frontend")?;
        let endpoint = Endpoint::from_shared(format!("http://{}", frontend.address()))?;
        Ok(Self { channel: endpoint.connect_lazy(), cluster, node })
    }

    fn peer(&self) -> PeerClient<Channel> {
        PeerClient::new(self.channel.clone())
    }

    fn cluster(&self) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel.clone())
    }

    /// Returns a request with the route that the frontend expects of another one.
    fn request<T>(&self, message: T) -> Request<T> {
        let Self { cluster, node, .. } = self;
        let route = format!("{cluster}.{GENERATION}.{SENDER}.{node}");
        let mut request = Request::new(message);
        let route = route.parse().expect("digits and dots are ASCII");
        request.metadata_mut().insert("quorate-route", route);
        request
    }
}

/// Returns the row of a call that must be refused because of its caller.
fn refused<T: Debug>(attack: &str, answer: Result<T, Status>) -> Row {
    let attack = format!("9010: {attack}");
    let (answer, ok) = match answer {
        Ok(answer) => (format!("accepted: {answer:?}"), false),
        // `Unavailable` means that the connection was closed, because it had no certificate.
        Err(status) => {
            let codes = [Code::Unauthenticated, Code::PermissionDenied, Code::Unavailable];
            (format!("{:?}: {}", status.code(), status.message()), codes.contains(&status.code()))
        }
    };
    Row::new(attack, "refused", short(&answer), ok)
}

/// A vote that no frontend could ever outvote.
fn last_vote() -> Option<Vote> {
    Some(Vote { term: u64::MAX, node: SENDER, committed: true })
}

async fn depose(victim: &Victim) -> Row {
    let message = AppendRequest { vote: last_vote(), ..AppendRequest::default() };
    let answer = victim.peer().heartbeat(victim.request(message)).await;
    refused("end all elections with the highest term", answer)
}

async fn ask_for_votes(victim: &Victim) -> Row {
    let message = VoteRequest { vote: last_vote(), ..VoteRequest::default() };
    refused("become the leader", victim.peer().vote(victim.request(message)).await)
}

async fn write_log(victim: &Victim) -> Row {
    let entry = vec![0_u8; 64].into();
    let message =
        AppendRequest { vote: last_vote(), entries: vec![entry], ..AppendRequest::default() };
    let messages = stream::iter([message]);
    refused("write to the log", victim.peer().append(victim.request(messages)).await)
}

async fn forward_command(victim: &Victim) -> Row {
    let command = vec![0_u8; 64].into();
    let message = ForwardRequest { group: 1, commands: vec![command], first_attempt: true };
    let messages = stream::iter([message]);
    refused("run a command as any user", victim.peer().forward(victim.request(messages)).await)
}

async fn read_log(victim: &Victim) -> Row {
    let hello = FeedHello { credit: 1 << 20, ..FeedHello::default() };
    let message = FeedRequest { request: Some(feed_request::Request::Hello(hello)) };
    let messages = stream::iter([message]);
    refused("read the log", victim.peer().feed(victim.request(messages)).await)
}

async fn replace_state(victim: &Victim) -> Row {
    let messages = stream::iter([SnapshotPart::default()]);
    let answer = victim.peer().install_snapshot(victim.request(messages)).await;
    refused("replace the state by a snapshot", answer)
}

async fn read_index(victim: &Victim) -> Row {
    let answer = victim.peer().read_index(victim.request(ReadIndexRequest::default())).await;
    refused("learn the position of the log", answer)
}

async fn transfer_leader(victim: &Victim) -> Row {
    let request = TransferLeaderRequest {
        cluster: victim.cluster,
        generation: GENERATION,
        target: victim.node,
        to: SENDER,
        force: true,
    };
    refused("transfer the leadership", victim.cluster().transfer_leader(request).await)
}

async fn kill_connection(victim: &Victim) -> Row {
    let request = KillRequest {
        cluster: victim.cluster,
        generation: GENERATION,
        target: victim.node,
        connection: 1,
        ..KillRequest::default()
    };
    refused("end the connection of a client", victim.cluster().kill(request).await)
}

async fn read_file(victim: &Victim) -> Row {
    let request = ReadMarkerRequest {
        cluster: victim.cluster,
        generation: GENERATION,
        target: victim.node,
        folder: "file:///etc".to_owned(),
        ..ReadMarkerRequest::default()
    };
    refused("read files of this machine", victim.cluster().read_marker(request).await)
}

async fn take_place(victim: &Victim) -> Row {
    let request = JoinRequest {
        host: NOWHERE.to_owned(),
        edit_log_port: 9010,
        query_port: 9030,
        rpc_port: 9020,
        http_port: 8030,
        join_nonce: 7,
        ..JoinRequest::default()
    };
    refused("join in the place of a new frontend", victim.cluster().join(request).await)
}

async fn move_frontend(victim: &Victim) -> Row {
    let request = AnnounceRequest {
        cluster: victim.cluster,
        generation: GENERATION,
        node: victim.node,
        host: NOWHERE.to_owned(),
        edit_log_port: 9010,
        ..AnnounceRequest::default()
    };
    let answer = victim.cluster().announce(request).await;
    let ok = answer.is_err();
    let answer = answer.map_or_else(|status| status.message().to_owned(), |_| "moved".to_owned());
    Row::new("9010: redirect the log to another address", "refused", short(&answer), ok)
}

/// Asks without the id of the cluster. No answer and no refusal may contain that id.
async fn learn_ids(victim: &Victim) -> Row {
    let answer = victim.cluster().status(StatusRequest::default()).await;
    let answer = format!("{answer:?}");
    let ok = !answer.contains(&victim.cluster.to_string());
    let told = if ok { "an answer without ids" } else { "an answer with the id of the cluster" };
    Row::new("9010: learn the ids of the cluster", "no ids", told, ok)
}

fn still_writes(frontend: &Frontend) -> Row {
    let written = frontend.mariadb().run("CREATE DATABASE written_after_the_attacks");
    let ok = written.is_ok();
    let answer = written.map_or_else(|error| error, |_| "written".to_owned());
    Row::new("9010: the cluster after these attacks", "writes", short(&answer), ok)
}
