//! Passes the documents of an applied command to the other frontends, so that they need not read
//! them from a bucket.
//!
//! A copy is sent once and may be lost. It cannot be wrong, because a document never changes, and
//! only the state tells which one is the newest. Copies have connections of their own, so that no
//! other call waits behind them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout, timeout_at};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Response, Status};

use crate::cluster::Cluster;
use crate::cluster::membership::peer_access::PeerCaller;
use crate::cluster::membership::standing;
use crate::documents::{Documents, Location};
use crate::proto::cluster::copies_client::CopiesClient;
use crate::proto::cluster::copies_server::{Copies as Service, CopiesServer};
use crate::proto::cluster::{OfferRequest, OfferResponse};
use crate::raft::GrpcChannel;
use crate::types::NodeId;

/// Maximum time that a request waits until the others have its documents. It is less than a trip to
/// a bucket. Nobody waits for a frontend that has taken longer the last time.
pub const COPY_TIME: Duration = Duration::from_millis(10);
/// Time limit for one offer.
const OFFER_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for which a frontend gets no documents after an offer has timed out. On a slow link,
/// the offers would take the room of the log, and none would arrive.
const REST_TIME: Duration = Duration::from_secs(30);
/// Maximum bytes of the documents in one offer. Further ones are left out.
const OFFER_BYTES_MAX: usize = 16 << 20;
/// Maximum bytes of an offer with all its locations.
const MESSAGE_BYTES_MAX: usize = OFFER_BYTES_MAX + (4 << 20);
/// Maximum bytes on their way to one frontend. It does not get further offers.
const UNDER_WAY_BYTES_MAX: usize = 2 * OFFER_BYTES_MAX;
/// Bytes that an offer counts at least, which limits their number.
const OFFER_BYTES_MIN: usize = 128 << 10;

/// Sends and receives copies. Clones share the connections.
#[derive(Clone)]
pub struct Copies {
    cluster: Cluster,
    documents: Documents,
    receivers: Arc<Mutex<BTreeMap<NodeId, Arc<Receiver>>>>,
    /// Lets one offer at a time look for its folder, whose store this frontend may not reach.
    search: Arc<tokio::sync::Mutex<()>>,
}

/// Another frontend.
struct Receiver {
    address: String,
    client: CopiesClient<GrpcChannel>,
    /// The bytes that may still be sent.
    room: Arc<Semaphore>,
    /// True if it has taken the last offer within [`COPY_TIME`].
    is_prompt: AtomicBool,
    timed_out: Mutex<Option<Instant>>,
}

impl Copies {
    /// Creates the sender and receiver for `documents`, as yet without connections.
    pub fn new(cluster: Cluster, documents: Documents) -> Self {
        Self { cluster, documents, receivers: Arc::default(), search: Arc::default() }
    }

    /// Returns the service for `edit_log_port`. It refuses a stranger before it reads the message.
    pub fn service(
        &self,
    ) -> InterceptedService<CopiesServer<Self>, impl Interceptor + Clone + use<>> {
        let service = CopiesServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        InterceptedService::new(service, |request: Request<()>| {
            // In the simulation, callers have no addresses.
            match request.extensions().get::<PeerCaller>() {
                Some(caller) if !caller.is_frontend() => Err(caller.refusal()),
                _ => Ok(request),
            }
        })
    }

    /// Offers documents to all other frontends, and waits for the prompt ones until the deadline.
    pub async fn send(&self, new: Vec<&(String, Bytes)>, outdated: Vec<String>, deadline: Instant) {
        if let Some(first) = new.first().and_then(|(at, _)| Location::parse(at).ok()) {
            self.documents.expect_writes(&first);
        }
        let (mut documents, mut bytes) = (BTreeMap::new(), 0);
        for (location, content) in new {
            if bytes + content.len() <= OFFER_BYTES_MAX {
                bytes += content.len();
                documents.insert(location.clone(), content.clone());
            }
        }
        let (own, mut awaited) = (self.cluster.identity(), Vec::new());
        let (cluster, generation) = (own.cluster.0, own.generation.0);
        let offer = OfferRequest { cluster, generation, target: 0, documents, outdated };
        for (node, receiver) in self.receivers() {
            let bytes = bytes.max(OFFER_BYTES_MIN) as u32;
            let Ok(room) = Arc::clone(&receiver.room).try_acquire_many_owned(bytes) else {
                continue;
            };
            let mut offer = OfferRequest { target: node.0, ..offer.clone() };
            if receiver.timed_out.lock().is_some_and(|at| at.elapsed() < REST_TIME) {
                offer.documents.clear();
            }
            let is_prompt = receiver.is_prompt.load(Ordering::Relaxed);
            let (to, mut client) = (Arc::clone(&receiver), receiver.client.clone());
            let sent = tokio::spawn(async move {
                let began = Instant::now();
                let answer = timeout(OFFER_TIMEOUT, client.offer(offer)).await;
                let is_prompt = matches!(answer, Ok(Ok(_))) && began.elapsed() <= COPY_TIME;
                to.is_prompt.store(is_prompt, Ordering::Relaxed);
                if answer.is_err() {
                    *to.timed_out.lock() = Some(Instant::now());
                }
                drop(room);
            });
            awaited.extend(is_prompt.then_some((receiver, sent)));
        }
        for (receiver, sent) in awaited {
            if timeout_at(deadline, sent).await.is_err() {
                receiver.is_prompt.store(false, Ordering::Relaxed);
            }
        }
    }

    /// Returns the other frontends, and closes the connections to those that have left or moved.
    fn receivers(&self) -> BTreeMap<NodeId, Arc<Receiver>> {
        let mut others = self.cluster.machine().view().frontends();
        others.retain(|(node, other)| *node != self.cluster.identity().node && other.has_joined());
        let mut receivers = self.receivers.lock();
        let mut known = std::mem::take(&mut *receivers);
        for (node, other) in others {
            let address = other.address();
            let receiver = known.remove(&node).filter(|one| one.address == address).or_else(|| {
                let wire = GrpcChannel(self.cluster.node().dial().dial(node, &address).ok()?);
                let room = Arc::new(Semaphore::new(UNDER_WAY_BYTES_MAX));
                let (client, is_prompt) = (CopiesClient::new(wire), AtomicBool::new(true));
                Some(Arc::new(Receiver {
                    address,
                    client,
                    room,
                    is_prompt,
                    timed_out: Mutex::default(),
                }))
            });
            receivers.extend(receiver.map(|receiver| (node, receiver)));
        }
        receivers.clone()
    }
}

#[tonic::async_trait]
impl Service for Copies {
    async fn offer(
        &self,
        request: Request<OfferRequest>,
    ) -> Result<Response<OfferResponse>, Status> {
        let OfferRequest { cluster, generation, target, documents, outdated } =
            request.into_inner();
        standing::check_route(self.cluster.identity(), (cluster, generation, target))?;
        self.documents.uncache(&outdated);
        let mut last = None;
        for (location, content) in documents {
            let location = Location::parse(&location);
            let location = location.map_err(|why| Status::invalid_argument(why.message))?;
            self.documents.keep_copy(last.insert(location), &content);
        }
        if let Some(last) = last {
            if let Ok(_alone) = self.search.try_lock() {
                // If this fails, the first request that needs the folder looks for it.
                let deadline = Instant::now() + OFFER_TIMEOUT;
                let _ = self.documents.find_folder_of(last.as_str(), deadline).await;
            }
            self.documents.expect_writes(&last);
        }
        Ok(Response::new(OfferResponse {}))
    }
}
