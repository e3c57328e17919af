//! Connections to other frontends for the calls of `cluster.proto`.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::proto::cluster::cluster_client::ClusterClient;
use crate::raft::GrpcChannel;
use crate::types::{Address, Frontend, FrontendKind, NodeId};

/// Maximum number of frontends and helpers that [`Cluster::contacts`] returns.
const CALLED_MAX: usize = 16;

/// A client of another frontend's cluster service.
pub(in crate::cluster) type Client = ClusterClient<GrpcChannel>;

/// Open connections by address. [`Cluster::close_unregistered`] removes those that are not needed
/// any more.
#[derive(Default)]
pub(in crate::cluster) struct Connections {
    open: Mutex<BTreeMap<String, GrpcChannel>>,
}

impl Cluster {
    /// Returns a client for the frontend `node` at an address. The client connects at its first
    /// call, and later clients for this address share its connection.
    pub(in crate::cluster) fn client(&self, node: NodeId, address: &str) -> Result<Client, String> {
        let mut open = self.inner.connections.open.lock();
        if let Some(wire) = open.get(address) {
            return Ok(ClusterClient::new(wire.clone()));
        }
        let wire = GrpcChannel(self.node().dial().dial(node, address)?);
        open.insert(address.to_owned(), wire.clone());
        Ok(ClusterClient::new(wire))
    }

    /// Returns clients for the other registered followers that have joined, with their ids. Then
    /// follow clients for frontends whose ids are unknown: at the addresses of members that have
    /// moved, at the registered address of this frontend if it runs elsewhere, and the helpers.
    pub(in crate::cluster) fn contacts(&self, helpers: &[String]) -> Vec<(Option<NodeId>, Client)> {
        let (own, view) = (self.identity().node, self.machine().view());
        let mut found = Vec::new();
        for (node, frontend) in view.frontends() {
            if node != own
                && frontend.kind == FrontendKind::Follower
                && frontend.has_joined()
                && let Ok(client) = self.client(node, &frontend.address())
            {
                found.push((Some(node), client));
            }
        }
        let moved = self.node().redirected().into_iter();
        let mut others: Vec<_> = moved.map(|(_, address)| address).collect();
        let registered = view.frontend(own);
        let left = registered.filter(|registered| !Address::of(self.frontend()).is_of(registered));
        others.extend(left.map(Frontend::address));
        others.extend(helpers.iter().cloned());
        let clients = others.iter().filter_map(|address| self.client_at(address).ok());
        found.extend(clients.map(|client| (None, client)));
        found.truncate(CALLED_MAX);
        found
    }

    /// Returns a client for an address at which any frontend may run. Its connection is not shared.
    pub(in crate::cluster) fn client_at(&self, address: &str) -> Result<Client, String> {
        Ok(ClusterClient::new(GrpcChannel(self.node().dial().dial(NodeId(0), address)?)))
    }

    /// Closes the connections to addresses at which none of `frontends` is registered.
    pub(in crate::cluster) fn close_unregistered(&self, frontends: &[(NodeId, Frontend)]) {
        let mut open = self.inner.connections.open.lock();
        open.retain(|address, _| frontends.iter().any(|(_, f)| f.address() == *address));
    }
}
