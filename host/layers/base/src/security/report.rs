//! Tells operators why TLS fails, without filling the log.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::config::{Port, TlsMode};
use crate::types::Address;

/// Maximum number of addresses whose problems are remembered.
const CALLED_MAX: usize = 1024;
/// Minimum time between two messages about other sides that failed.
const REFUSAL_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the reason for a failed handshake, for people.
pub(super) fn reason(error: &io::Error) -> String {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    match (cause, error.kind()) {
        (Some(rustls::Error::InvalidMessage(_)), _) => "the other side does not use TLS".to_owned(),
        (Some(rustls::Error::AlertReceived(rustls::AlertDescription::AccessDenied)), _) => {
            "the other side refuses TLS with this one: AccessDenied; check that both have the same \
             cluster.secret, or certificates of the same CA"
                .to_owned()
        }
        (Some(rustls::Error::AlertReceived(alert)), _) => {
            format!("the other side refuses TLS with this one: {alert:?}")
        }
        (Some(cause), _) => cause.to_string(),
        (None, io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {
            "the other side has closed the connection instead of using TLS".to_owned()
        }
        (None, io::ErrorKind::TimedOut) => "the TLS handshake took too long".to_owned(),
        (None, _) => error.to_string(),
    }
}

/// Returns the reason for which TLS with another frontend failed, if that is the cause of an error.
pub fn problem_of(error: &(dyn Error + 'static)) -> Option<String> {
    let mut next = Some(error);
    while let Some(error) = next {
        let cause = error.downcast_ref::<io::Error>();
        if let Some(cause) = cause.filter(|cause| cause.kind() == io::ErrorKind::InvalidData) {
            return Some(reason(cause));
        }
        next = error.source();
    }
    None
}

/// The addresses of frontends that are called without TLS, or not at all, although TLS is on.
#[derive(Default)]
pub(super) struct Calls(Mutex<BTreeMap<String, String>>);

impl Calls {
    /// Returns why the last attempt to use TLS with a frontend has failed, if it has.
    pub fn problem(&self, to: &Address) -> Option<String> {
        self.0.lock().get(&to.to_string()).cloned()
    }

    /// Records whether a call to a frontend has TLS. Logs each change.
    pub fn note(&self, to: &Address, mode: TlsMode, problem: Option<&str>) {
        let (mut problems, to) = (self.0.lock(), to.to_string());
        let Some(problem) = problem else {
            if problems.remove(&to).is_some() {
                crate::logging::info!("calls to the frontend at {to} use TLS now");
            }
            return;
        };
        if problems.get(&to).is_some_and(|known| known == problem) {
            return;
        }
        match mode {
            TlsMode::Require => {
                crate::logging::warn!("cannot call the frontend at {to}: {problem}")
            }
            _ => {
                crate::logging::warn!("calls to the frontend at {to} are not encrypted: {problem}")
            }
        }
        if problems.len() >= CALLED_MAX {
            problems.clear();
        }
        problems.insert(to, problem.to_owned());
    }
}

/// The time of the last message about another side that failed.
#[derive(Default)]
pub(super) struct Refusals(Mutex<Option<Instant>>);

impl Refusals {
    /// Logs a failed handshake, if the last message was long enough ago. Port scanners and probes
    /// only close the connection, which is no reason for a message.
    pub fn note(&self, port: Port, peer: IpAddr, error: &io::Error) {
        let (port, reason) = (port.key(), reason(error));
        let mut last = self.0.lock();
        let is_due = last.is_none_or(|at| at.elapsed() >= REFUSAL_INTERVAL);
        if error.kind() != io::ErrorKind::InvalidData || !is_due {
            crate::logging::debug!(%peer, port, reason, "a TLS handshake failed");
            return;
        }
        *last = Some(Instant::now());
        crate::logging::warn!(%peer, port, reason, "a TLS handshake failed");
    }
}
