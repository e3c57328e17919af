//! Checks that a call between frontends reached the intended one. Every call names the cluster, the
//! generation, the sender and the target.
//!
//! A message may come from another cluster, or from a frontend that missed a recovery of the
//! cluster. Or it is for another frontend that had this address before. openraft cannot detect
//! this, and handling such a message can lose acknowledged writes. [`RouteCheck::check`] is the
//! only place that checks.

use std::sync::atomic::{AtomicU64, Ordering};

use tonic::Status;
use tonic::metadata::{AsciiMetadataValue, MetadataMap};

use crate::types::{ClusterId, Generation, NodeId};

/// The gRPC metadata key of a call's route: its cluster, generation, sender and target.
pub const ROUTE_KEY: &str = "quorate-route";

/// The identity of this frontend. Outgoing calls name it as the sender, and incoming calls must
/// name it as the target.
#[derive(Debug)]
pub struct RouteCheck {
    cluster: ClusterId,
    generation: Generation,
    node: NodeId,
    /// Number of refused calls since the start.
    refused: AtomicU64,
}

impl RouteCheck {
    /// Creates the check for frontend `node`.
    pub fn new(cluster: ClusterId, generation: Generation, node: NodeId) -> Self {
        Self { cluster, generation, node, refused: AtomicU64::new(0) }
    }

    /// Counts a refused call.
    pub(super) fn note_refused(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of refused calls since the start.
    pub(super) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Returns the metadata value for calls to `target`, to be sent under [`ROUTE_KEY`].
    pub fn stamp(&self, target: NodeId) -> AsciiMetadataValue {
        format!("{}.{}.{}.{target}", self.cluster, self.generation, self.node)
            .parse()
            .expect("digits and dots are ASCII")
    }

    /// Checks a call and returns its sender.
    ///
    /// # Errors
    /// `FAILED_PRECONDITION` if the route is missing or does not match this frontend.
    pub fn check(&self, metadata: &MetadataMap) -> Result<NodeId, Status> {
        self.sender(metadata).map_err(|reason| {
            self.note_refused();
            crate::logging::warn!(
                %reason,
                "refused a call from another frontend: it does not name this cluster, epoch and \
                 frontend. Its sender may know an outdated address, or use a data directory from \
                 before a recovery"
            );
            Status::failed_precondition(reason)
        })
    }

    /// Returns the sender of a call, or `None` if the call does not name this cluster, generation
    /// and frontend. Logs nothing.
    pub fn sender_of(&self, metadata: &MetadataMap) -> Option<NodeId> {
        self.sender(metadata).ok()
    }

    fn sender(&self, metadata: &MetadataMap) -> Result<NodeId, String> {
        let route = metadata
            .get(ROUTE_KEY)
            .and_then(|route| route.to_str().ok())
            .and_then(parse)
            .ok_or_else(|| format!("the call has no valid {ROUTE_KEY}"))?;
        let [cluster, generation, sender, target] = route;
        let expected = [
            ("cluster", cluster, self.cluster.0),
            ("epoch", generation, self.generation.0),
            ("frontend", target, self.node.0),
        ];
        for (name, got, own) in expected {
            if got != own {
                return Err(format!("the call is for {name} {got}, not for this {name}"));
            }
        }
        Ok(NodeId(sender))
    }
}

fn parse(route: &str) -> Option<[u64; 4]> {
    let mut numbers = route.split('.').map(|number| number.parse().ok());
    let route = [numbers.next()??, numbers.next()??, numbers.next()??, numbers.next()??];
    numbers.next().is_none().then_some(route)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn only_the_exact_route_passes() {
        let own = RouteCheck::new(ClusterId(7), Generation(2), NodeId(3));
        for (route, message) in [
            ("7.2.1", "no valid"),
            ("7.2.1.3.4", "no valid"),
            ("7.2.x.3", "no valid"),
            ("8.2.1.3", "cluster 8, not for this cluster"),
            ("7.1.1.3", "epoch 1, not for this epoch"),
            ("7.2.1.4", "frontend 4, not for this frontend"),
        ] {
            let mut metadata = MetadataMap::new();
            metadata.insert(ROUTE_KEY, route.parse().unwrap());
            let status = own.check(&metadata).unwrap_err();
            assert_eq!(status.code(), tonic::Code::FailedPrecondition);
            assert!(status.message().contains(message), "{}", status.message());
        }
        let sender = RouteCheck::new(ClusterId(7), Generation(2), NodeId(1));
        let mut metadata = MetadataMap::new();
        metadata.insert(ROUTE_KEY, sender.stamp(NodeId(3)));
        assert_eq!(own.check(&metadata).unwrap(), NodeId(1));
    }
}
