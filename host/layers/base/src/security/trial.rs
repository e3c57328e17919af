//! Tries changed files with the other frontends before they are used.
//!
//! Files can fit each other and still not fit those of the others: a secret or a CA was replaced in
//! one step, or a step of its replacement was left out somewhere.
//!
//! If the files of all frontends are replaced at once, each would wait for the others. So a caller
//! can ask for the *pending* files: those that the other side has read, but does not use yet. Such
//! a connection ends after its handshake, so pending files give nobody access.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use rustls::ServerConfig;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::server::StartHandshake;

use super::Tls;
use super::credentials::{Caller, Credentials};
use super::report::reason;
use crate::config::{Port, TlsMode};
use crate::types::Address;

/// The protocol that a caller names beside the usual one, to ask for the pending files. A frontend
/// that has none, or does not know the name, answers as usual.
pub(super) const TRIAL_PROTOCOL: &[u8] = b"quorate-trial/1";
/// Time limit for a connection, without its handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of frontends that are asked at the same time.
const TRIALS_MAX: usize = 16;

/// The result of handshakes with another frontend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerAnswer {
    /// Each side accepts the other.
    Accepts,
    /// One side refuses the other, for this reason.
    Refuses(String),
    /// The frontend does not answer.
    Silent,
}

impl Tls {
    /// Tries the files in use with other frontends. Returns the answers in the same order.
    pub async fn try_with(&self, peers: &[Address]) -> Vec<PeerAnswer> {
        let Some(current) = self.current.load_full() else { return Vec::new() };
        let trials: Vec<_> = peers.iter().map(|peer| self.try_files(&current, peer)).collect();
        stream::iter(trials).buffered(TRIALS_MAX).collect().await
    }

    /// Checks that new files cut this frontend off from no other one that it reaches now. If no
    /// other frontend answers, the files in use stand in for theirs.
    pub(super) async fn check_with_peers(
        &self,
        old: &Credentials,
        new: &Credentials,
        peers: &[Address],
    ) -> Result<(), String> {
        let trials: Vec<_> = peers.iter().map(|peer| self.try_files(new, peer)).collect();
        let answers: Vec<_> = stream::iter(trials).buffered(TRIALS_MAX).collect().await;
        for (peer, answer) in peers.iter().zip(&answers) {
            if let PeerAnswer::Refuses(reason) = answer
                && let Some(objection) = self.objection(old, peer, reason).await
            {
                return Err(objection);
            }
        }

        let are_all_silent = answers.iter().all(|answer| *answer == PeerAnswer::Silent);
        if are_all_silent && !peers.is_empty() && !self.fits_old_files(old, new) {
            return Err(
                "the changed files do not fit those in use, and no other frontend answers. \
                        They are used as soon as one accepts them, or after a restart"
                    .to_owned(),
            );
        }
        Ok(())
    }

    /// Returns whether this frontend could call a copy of itself that has kept the old files.
    fn fits_old_files(&self, old: &Credentials, new: &Credentials) -> bool {
        let (Some(server), Some(host)) = (&old.servers[Port::EditLog as usize], self.hosts.first())
        else {
            return true;
        };
        old.callers.is_empty() || new.callers.iter().any(|caller| caller.fits(server, host))
    }

    /// Returns the problem if a frontend that refuses the new files has accepted the old ones.
    async fn objection(&self, old: &Credentials, peer: &Address, reason: &str) -> Option<String> {
        let is_step_back = if old.callers.is_empty() {
            // Calls have no TLS so far. They go on without it, unless it is required.
            self.settings.mode(Port::EditLog) == TlsMode::Require
        } else {
            self.call(&old.callers, peer).await == PeerAnswer::Accepts
        };
        if !is_step_back {
            return None;
        }
        Some(format!(
            "the changed files do not fit those of the frontend at {peer}: {reason}. They are used \
             as soon as they fit; replace a CA or a secret in the steps of docs/operate/secure.md"
        ))
    }

    /// Tries files with those that another frontend uses, and then with its pending ones.
    async fn try_files(&self, own: &Credentials, peer: &Address) -> PeerAnswer {
        let answer = self.call(&own.callers, peer).await;
        if !matches!(answer, PeerAnswer::Refuses(_)) {
            return answer;
        }
        let asking: Vec<_> = own.callers.iter().map(|one| one.naming(TRIAL_PROTOCOL)).collect();
        if self.call(&asking, peer).await == PeerAnswer::Accepts {
            return PeerAnswer::Accepts;
        }
        answer
    }

    async fn call(&self, callers: &[Caller], peer: &Address) -> PeerAnswer {
        let mut first_reason = None;
        for caller in callers {
            let connecting = self.names.connect_to_peer(&peer.host, peer.port);
            let Ok(Ok(stream)) = timeout(CONNECT_TIMEOUT, connecting).await else {
                return PeerAnswer::Silent;
            };
            match caller.connect(stream, &peer.host).await {
                Ok(_) => return PeerAnswer::Accepts,
                Err(error) if error.kind() == io::ErrorKind::TimedOut => return PeerAnswer::Silent,
                Err(error) => first_reason = first_reason.or_else(|| Some(reason(&error))),
            }
        }
        first_reason.map_or(PeerAnswer::Silent, PeerAnswer::Refuses)
    }
}

/// Answers the handshake of a caller that asks for a trial, with the pending files.
///
/// # Errors
/// If the handshake fails.
pub(super) async fn answer(
    pending: Arc<ServerConfig>,
    begun: StartHandshake<TcpStream>,
) -> io::Result<()> {
    let mut stream = begun.into_stream(pending).await?;
    stream.write_all(&[0]).await?;
    stream.flush().await
}
