//! Counts the calls that a frontend makes to others, and lets those to one frontend fail.

use std::collections::BTreeMap;
use std::sync::Arc;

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
    unknown: Arc<Mutex<Option<&'static str>>>,
}

impl Calls {
    /// Returns the number of calls with this name, such as `Vote`.
    pub fn count(&self, name: &str) -> usize {
        self.counts.lock().get(name).copied().unwrap_or_default()
    }

    /// Lets all frontends answer a call as a release does that lacks the call.
    pub fn withdraw(&self, name: &'static str) {
        *self.unknown.lock() = Some(name);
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

impl Transport for Connection {
    fn call(&self, request: http::Request<Body>) -> Called {
        let name = request.uri().path().rsplit('/').next().unwrap_or_default();
        *self.calls.counts.lock().entry(name.to_owned()).or_default() += 1;
        if *self.calls.barred.lock() == Some(self.node) {
            return Box::pin(std::future::ready(Err("the call is barred".into())));
        }
        if *self.calls.unknown.lock() == Some(name) {
            return Box::pin(std::future::ready(Ok(tonic::Status::unimplemented("").into_http())));
        }
        self.inner.call(request)
    }
}
