//! Counts the calls that a frontend makes to others, and lets those to one frontend fail.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use parking_lot::Mutex;
use tonic::body::Body;
use tonic::codegen::http;

use crate::raft::{Called, Dial, Tcp, Transport};
use crate::types::NodeId;

/// Makes connections over TCP, and counts the calls on them by the name of the call.
#[derive(Clone, Default)]
pub(super) struct Calls {
    counts: Arc<Mutex<BTreeMap<String, usize>>>,
    barred: Arc<Mutex<Option<NodeId>>>,
    blanked: Arc<Mutex<Option<&'static str>>>,
}

impl Calls {
    /// Returns the number of calls with this name, such as `Vote`.
    pub fn count(&self, name: &str) -> usize {
        self.counts.lock().get(name).copied().unwrap_or_default()
    }

    /// Lets all frontends answer a call with a message in which no field is set.
    pub fn blank(&self, name: &'static str) {
        *self.blanked.lock() = Some(name);
    }

    /// Lets each further call to a frontend fail before anything is sent. A closed relay would
    /// pass such a call on if it opens again before it has accepted the connection.
    pub fn bar(&self, node: Option<NodeId>) {
        *self.barred.lock() = node;
    }
}

impl Dial for Calls {
    fn dial(&self, node: NodeId, address: &str) -> Result<Arc<dyn Transport>, String> {
        Ok(Arc::new(Connection { calls: self.clone(), node, inner: Tcp.dial(node, address)? }))
    }
}

struct Connection {
    calls: Calls,
    node: NodeId,
    inner: Arc<dyn Transport>,
}

fn blank_answer() -> http::Response<Body> {
    // A message begins with a flag and its length, and the trailers have the status.
    let message = Full::new(Bytes::from_static(&[0; 5]));
    let mut trailers = http::HeaderMap::new();
    trailers.insert("grpc-status", 0.into());
    http::Response::new(Body::new(message.with_trailers(std::future::ready(Some(Ok(trailers))))))
}

impl Transport for Connection {
    fn call(&self, request: http::Request<Body>) -> Called {
        let name = request.uri().path().rsplit('/').next().unwrap_or_default();
        *self.calls.counts.lock().entry(name.to_owned()).or_default() += 1;
        if *self.calls.barred.lock() == Some(self.node) {
            return Box::pin(std::future::ready(Err("the call is barred".into())));
        }
        if *self.calls.blanked.lock() == Some(name) {
            return Box::pin(std::future::ready(Ok(blank_answer())));
        }
        self.inner.call(request)
    }
}
