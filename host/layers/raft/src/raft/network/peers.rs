//! Connections to the other frontends, shared by all calls to them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tonic::Request;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Server;

use super::granted::GrantedVote;
use super::transport::{Dial, GrpcChannel};
use crate::proto::peer::peer_client::PeerClient;
use crate::proto::peer::probes_client::ProbesClient;
use crate::proto::peer::votes_client::VotesClient;
use crate::proto::release_0_6;
use crate::raft::receipts::Flow;
use crate::raft::round_trips::RoundTrips;
use crate::raft::route::{ROUTE_KEY, RouteCheck};
use crate::types::NodeId;

/// Largest message between frontends, in both directions. Requests contain at most 2 MiB of log
/// entries and one more entry, which has at most 1 MiB. A larger message is therefore a defect, and
/// its call fails.
pub const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// Maximum number of bytes that a sender may have sent and the receiver has not read: for each
/// stream, and for each connection.
pub(super) const WINDOW_BYTES: (u32, u32) = (4 << 20, 16 << 20);
/// A server pings a client that has sent nothing for this time. If the client's machine has
/// disappeared, that ends its streams. Clients ping more often, so that their next
/// call finds a connection that works.
const CLIENT_SILENT: Duration = Duration::from_secs(10);

/// Maximum number of open calls to one peer that confirm reads. Further ones wait.
const READ_CALLS_MAX: usize = 64;

/// One peer: its connections, and the route that every call to it contains. A connection is made
/// when it is first used, and again after it broke.
pub(in crate::raft) struct Remote {
    pub node: NodeId,
    address: String,
    route: AsciiMetadataValue,
    pub round_trips: Arc<RoundTrips>,
    /// For streams of entries and commands.
    pub bulk: PeerClient<GrpcChannel>,
    /// For small calls that must not wait behind entries, such as heartbeats and votes.
    pub control: PeerClient<GrpcChannel>,
    /// For snapshots, which take long and must not delay entries.
    pub snapshots: PeerClient<GrpcChannel>,
    /// For probes of the first two connections.
    pub bulk_probes: ProbesClient<GrpcChannel>,
    pub control_probes: ProbesClient<GrpcChannel>,
    /// The end of the peer's log when it last voted for this frontend.
    pub granted: Arc<GrantedVote>,
    /// For the confirmation of reads, on the connection for small calls.
    pub votes: VotesClient<GrpcChannel>,
    pub read_calls: Arc<Semaphore>,
    /// The progress of large messages on the streams that this frontend has opened.
    pub flow: Flow,
    /// True if `fe.log` says that no snapshot can be sent to this peer.
    pub is_outage_logged: AtomicBool,
    /// The last error in sending entries or a snapshot, unless the peer has stored entries since.
    pub replication_failure: Mutex<Option<String>>,
}

impl Remote {
    fn new(peers: &Peers, node: NodeId, address: &str) -> Result<Self, String> {
        let connect = || peers.dial.dial(node, address).map(GrpcChannel);
        let client = |channel| {
            PeerClient::new(channel)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX)
        };
        let (bulk, control) = (connect()?, connect()?);
        Ok(Self {
            node,
            address: address.to_owned(),
            route: peers.route.stamp(node),
            round_trips: Arc::clone(&peers.round_trips),
            bulk: client(bulk.clone()),
            control: client(control.clone()),
            snapshots: client(connect()?),
            bulk_probes: ProbesClient::new(bulk),
            votes: VotesClient::new(control.clone()),
            control_probes: ProbesClient::new(control),
            granted: Arc::default(),
            read_calls: Arc::new(Semaphore::new(READ_CALLS_MAX)),
            flow: Flow::default(),
            is_outage_logged: AtomicBool::new(false),
            replication_failure: Mutex::default(),
        })
    }

    /// Creates a call to this peer. Its metadata contains the route, by which the peer checks that
    /// the call is for it.
    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.metadata_mut().insert(ROUTE_KEY, self.route.clone());
        request
    }

    /// Records why entries or a snapshot have not reached this peer.
    pub fn note_failure(&self, error: &impl std::error::Error) {
        // openraft would call each error of the peer "unreachable".
        let reason = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        *self.replication_failure.lock() = Some(reason);
    }

    /// Creates a call whose replies have [receipts](crate::raft::receipts) among them.
    pub fn upload<T>(&self, messages: T) -> Request<T> {
        release_0_6::upload_out(self.request(messages))
    }
}

/// The peers that this frontend has called, and their addresses. A peer gets new connections when
/// its address changes. A change of the membership drops the peers that are not in it.
pub(in crate::raft) struct Peers {
    dial: Arc<dyn Dial>,
    route: Arc<RouteCheck>,
    book: Mutex<Book>,
    pub round_trips: Arc<RoundTrips>,
}

#[derive(Default)]
struct Book {
    remotes: BTreeMap<NodeId, Arc<Remote>>,
    /// Addresses in the newest membership.
    addresses: BTreeMap<NodeId, String>,
    /// New addresses of members that moved. A new address is used until the membership has another
    /// address for the member. A wrong address does no harm, because every call names its target.
    moved: BTreeMap<NodeId, Moved>,
}

struct Moved {
    /// The address in the membership.
    from: String,
    /// The address where the member is now.
    to: String,
}

impl Book {
    /// Returns the current address of a peer. `given` is the address that the caller knows.
    fn address<'a>(&'a self, node: NodeId, given: &'a str) -> &'a str {
        let known = self.addresses.get(&node).map_or(given, String::as_str);
        let moved = self.moved.get(&node).filter(|moved| moved.from == known);
        moved.map_or(known, |moved| &moved.to)
    }
}

impl Peers {
    pub fn new(dial: Arc<dyn Dial>, route: Arc<RouteCheck>, round_trips: Arc<RoundTrips>) -> Self {
        Self { dial, route, book: Mutex::default(), round_trips }
    }

    /// Returns the peer with this id. `address` is the address that the caller knows. It is only
    /// used if the membership has no address of the peer. Fails if the address is not `host:port`.
    pub fn get(&self, node: NodeId, address: &str) -> Result<Arc<Remote>, String> {
        let mut book = self.book.lock();
        let address = book.address(node, address).to_owned();
        if let Some(remote) = book.remotes.get(&node).filter(|remote| remote.address == address) {
            return Ok(remote.clone());
        }
        let remote = Remote::new(self, node, &address)
            .map_err(|error| format!("frontend {node}: address '{address}': {error}"))?;
        let remote = Arc::new(remote);
        book.remotes.insert(node, remote.clone());
        Ok(remote)
    }

    /// Returns a peer that the newest membership has.
    pub fn member(&self, node: NodeId) -> Result<Arc<Remote>, String> {
        let address = self.book.lock().addresses.get(&node).cloned();
        self.get(node, &address.ok_or_else(|| format!("frontend {node} is no member"))?)
    }

    /// Takes over the addresses of a new membership, and drops the peers that are not in it.
    pub fn keep(&self, addresses: BTreeMap<NodeId, String>) {
        let mut book = self.book.lock();
        let Book { remotes, moved, .. } = &mut *book;
        remotes.retain(|node, _| addresses.contains_key(node));
        moved.retain(|node, moved| addresses.get(node) == Some(&moved.from));
        book.addresses = addresses;
    }

    /// Returns the members that moved, with their new addresses, as long as the membership has the
    /// old ones.
    pub fn redirected(&self) -> Vec<(NodeId, String)> {
        self.book.lock().moved.iter().map(|(node, moved)| (*node, moved.to.clone())).collect()
    }

    /// Records that a member runs at the address `to`, which the membership may not have yet.
    pub fn redirect(&self, node: NodeId, to: String) {
        let mut book = self.book.lock();
        match book.addresses.get(&node).cloned() {
            Some(from) if from != to => drop(book.moved.insert(node, Moved { from, to })),
            _ => drop(book.moved.remove(&node)),
        }
    }
}

/// Creates a gRPC server with the settings for traffic between frontends.
pub fn server() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(CLIENT_SILENT))
        .http2_keepalive_timeout(Some(CLIENT_SILENT))
        .initial_stream_window_size(WINDOW_BYTES.0)
        .initial_connection_window_size(WINDOW_BYTES.1)
}
