//! Says in an operator's words why a call to another frontend got no answer.
//!
//! The libraries call most failures a "transport error", and keep the cause further down. Whoever
//! shows the message of a status, in a log or in `SHOW FRONTENDS`, gets that cause from here.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use tonic::Status;
use tonic::codegen::StdError;

use crate::security::problem_of;

/// The cause for a frontend that has no TLS for a peer that requires it.
pub(super) const TLS_IS_REQUIRED: &str = "the other side requires TLS, and this one does not use \
                                          it. Give all frontends a tls_dir; in a running cluster, \
                                          begin with tls = prefer";

/// Returns the status of a failed call, with the cause as its message. Its code and its sources
/// stay, because callers decide by those. `tls_problem` is why the peer has refused a connection
/// without TLS, if it has.
pub(super) fn explained(error: StdError, tls_problem: Option<String>) -> StdError {
    let original = Status::from_error(error);
    let message = match tls_problem.or_else(|| problem_of(&original)) {
        Some(problem) => format!("TLS failed: {problem}"),
        None => format!("not reachable: {}", root_cause(&original)),
    };
    let mut status = Status::new(original.code(), message);
    status.set_source(Arc::new(original));
    Box::new(status)
}

fn root_cause(status: &Status) -> String {
    let causes = std::iter::successors(status.source(), |cause| (*cause).source());
    let Some(root) = causes.last() else { return status.message().to_owned() };
    match root.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(ErrorKind::ConnectionRefused) => {
            "the connection was refused, so no process listens there or a firewall rejects it"
                .into()
        }
        Some(ErrorKind::TimedOut) => "the connection has timed out".into(),
        _ => root.to_string(),
    }
}
