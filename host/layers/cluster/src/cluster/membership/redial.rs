//! Connects again when another frontend answers than the one that was called.
//!
//! After frontends have got new addresses, a name may lead to its old address for a while, where
//! another frontend runs now. That connection works, so nothing else would ever replace it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::http;

use crate::raft::{Called, Dial, Transport};
use crate::types::NodeId;

/// Minimum time between two new connections to one address.
const PAUSE: Duration = Duration::from_secs(1);

/// Makes connections that are replaced when a call is refused with `FAILED_PRECONDITION`.
pub struct Redial(pub Arc<dyn Dial>);

struct Line {
    dial: Arc<dyn Dial>,
    node: NodeId,
    address: String,
    /// The connection, and the time at which it was made.
    current: Mutex<(Arc<dyn Transport>, Instant)>,
}

struct Shared(Arc<Line>);

impl Dial for Redial {
    fn dial(&self, node: NodeId, address: &str) -> Result<Arc<dyn Transport>, String> {
        let current = Mutex::new((self.0.dial(node, address)?, Instant::now()));
        let line = Line { dial: Arc::clone(&self.0), node, address: address.to_owned(), current };
        Ok(Arc::new(Shared(Arc::new(line))))
    }

    fn name_problem(&self, address: &str) -> Option<String> {
        self.0.name_problem(address)
    }
}

impl Transport for Shared {
    fn call(&self, request: http::Request<Body>) -> Called {
        let line = Arc::clone(&self.0);
        let called = line.current.lock().0.call(request);
        async move {
            let response = called.await?;
            let code = response.headers().get("grpc-status");
            if code
                .is_some_and(|code| Code::from_bytes(code.as_bytes()) == Code::FailedPrecondition)
            {
                line.renew();
            }
            Ok(response)
        }
        .boxed()
    }
}

impl Line {
    fn renew(&self) {
        let mut current = self.current.lock();
        if current.1.elapsed() >= PAUSE
            && let Ok(new) = self.dial.dial(self.node, &self.address)
        {
            *current = (new, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Slow;

    impl Dial for Slow {
        fn dial(&self, _: NodeId, _: &str) -> Result<Arc<dyn Transport>, String> {
            Err("not needed".to_owned())
        }

        fn name_problem(&self, address: &str) -> Option<String> {
            Some(format!("{address} is slow"))
        }
    }

    #[test]
    fn the_problem_of_a_name_reaches_the_operator() {
        let problem = Redial(Arc::new(Slow)).name_problem("fe2:9010");
        assert_eq!(problem.as_deref(), Some("fe2:9010 is slow"));
    }
}
