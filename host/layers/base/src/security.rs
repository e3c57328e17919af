//! TLS for all ports, and the proof by which frontends recognise each other.
//!
//! The folder `tls_dir` has certificates and keys in PEM format. `quorate cert` writes these files:
//!
//! | file | content |
//! |---|---|
//! | `node.crt`, `node.key` | the certificate of this frontend and its key, for clients and for other frontends |
//! | `ca.crt` | the CAs that have issued the certificates of frontends and of clients |
//! | `client-ca.crt` | optional: the CAs for certificates of clients, instead of `ca.crt` |
//! | `server.crt`, `server.key` | optional: the certificate that clients see, for example of a public CA |
//! | `cluster.secret` | a secret that all frontends share, if they have no certificates |
//!
//! [`Tls`] accepts and makes connections with them, and reads them again when they change. Changed
//! files must pass a handshake with this frontend (`faults`), and then with the others (`trial`).
//!
//! Frontends prove to each other who they are, on both sides of a connection: by a certificate that
//! names the host of the frontend, or by the secret. `cluster::membership::peer_access` compares
//! the host with the registry.

mod attempts;
mod certificate;
mod credentials;
mod faults;
mod files;
mod handshake;
pub mod issue;
mod names;
mod report;
mod secret;
mod stream;
#[cfg(test)]
mod tests;
mod trial;

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwapOption;
pub use certificate::PeerCertificate;
use credentials::{Credentials, PEER_PROTOCOL};
pub use faults::{TlsEffect, TlsFault};
use files::Files;
pub use files::{CA, NODE, SECRET};
pub use names::Names;
use parking_lot::Mutex;
pub use report::problem_of;
use report::{Calls, Refusals, reason};
pub use stream::Stream;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
pub use trial::PeerAnswer;

use crate::config::{ADDRESS_KEYS, Config, ConfigError, Port, TlsMode, TlsSettings};
use crate::types::Address;

/// Interval at which the files are compared with those in use.
const LOOK_INTERVAL: Duration = Duration::from_secs(30);
/// The same while files wait for other frontends. Once one of them uses the new files, it cannot
/// connect to those that do not yet.
const PENDING_INTERVAL: Duration = Duration::from_secs(3);
/// Time before the end of a certificate from which the log warns of it.
const RENEWAL_TIME: Duration = Duration::from_secs(30 * 24 * 3600);
/// Interval of these warnings.
const RENEWAL_WARN_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Returns the addresses of the other frontends.
pub type PeerList = dyn Fn() -> Vec<Address> + Send + Sync;

/// The TLS of one frontend.
pub struct Tls {
    settings: TlsSettings,
    /// The address at which other frontends call this one, and then the further names for clients.
    hosts: Vec<String>,
    /// `None` if `tls_dir` is not set.
    current: ArcSwapOption<Credentials>,
    /// Changed files that the other frontends have not accepted yet.
    pending: ArcSwapOption<Credentials>,
    /// Weak, because the cluster that knows the frontends owns this value.
    peers: Mutex<Option<Weak<PeerList>>>,
    /// The reason why changed files are not used.
    problem: Mutex<Option<String>>,
    /// The number of accepted connections without TLS, by port.
    plain: [AtomicU64; Port::ALL.len()],
    names: Names,
    calls: Calls,
    refusals: Refusals,
}

/// The state of the TLS of a frontend, for monitoring.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TlsStatus {
    /// The time at which the first of the frontend's certificates expires, in seconds since 1970.
    /// `None` if it has no certificate.
    pub expires: Option<i64>,
    /// The reason why changed files are not used. `None` if the files are in use.
    pub problem: Option<String>,
    /// The number of connections without TLS since the start, for each port that also accepts TLS.
    pub plain: Vec<(Port, u64)>,
}

impl Tls {
    /// Reads the files in `tls_dir`. Without this key, no port has TLS.
    ///
    /// # Errors
    /// If a file cannot be used, or a port requires TLS and its files are missing.
    pub fn new(config: &Config) -> Result<Arc<Self>, ConfigError> {
        let wrong = |message: String| {
            let source_name = "tls_dir".to_owned();
            // Another program may bring the files, and one after the other.
            let transient =
                config.has_run_with(&["tls_dir", "tls"]) && config.has_run_with(&ADDRESS_KEYS);
            ConfigError { source_name, message, transient }
        };
        let settings = config.tls.clone();
        let mut hosts = vec![config.frontend_address.clone()];
        hosts.extend_from_slice(&config.http_hosts);
        let current = match &settings.dir {
            Some(dir) => Some(Arc::new(read(dir, &settings, &hosts).map_err(wrong)?)),
            None => None,
        };
        let is_required = |port: &Port| settings.chosen(*port) == Some(TlsMode::Require);
        if current.is_none()
            && let Some(port) = Port::ALL.into_iter().find(is_required)
        {
            let key = port.key();
            return Err(wrong(format!(
                "{key} requires TLS, but there is no directory with its files"
            )));
        }
        Ok(Arc::new(Self {
            settings,
            hosts,
            current: ArcSwapOption::new(current),
            pending: ArcSwapOption::empty(),
            peers: Mutex::default(),
            problem: Mutex::default(),
            plain: Default::default(),
            names: Names::default(),
            calls: Calls::default(),
            refusals: Refusals::default(),
        }))
    }

    /// Returns the mode of a port. Without the files that the port needs, it is `Off`.
    pub fn mode(&self, port: Port) -> TlsMode {
        let current = self.current.load_full();
        let is_possible = current.is_some_and(|current| current.servers[port as usize].is_some());
        if is_possible { self.settings.mode(port) } else { TlsMode::Off }
    }

    /// Returns whether a port answers a TLS handshake, if only to try pending files.
    pub(crate) fn answers_handshakes(&self, port: Port) -> bool {
        self.mode(port) != TlsMode::Off || (port == Port::EditLog && self.pending.load().is_some())
    }

    /// Returns the reasons for which others would refuse the files in use.
    pub fn faults(&self) -> Vec<TlsFault> {
        self.current.load_full().map(|current| current.faults.clone()).unwrap_or_default()
    }

    /// Tries changed files with these frontends before it uses them, as long as the list exists.
    pub fn consult(&self, peers: &Arc<PeerList>) {
        *self.peers.lock() = Some(Arc::downgrade(peers));
    }

    /// Answers the TLS handshake of a client or of another frontend. Returns the connection and the
    /// verified certificate of the other side, if it has sent one. The caller limits the time.
    ///
    /// # Errors
    /// If the handshake fails, or another frontend does not prove that it is one although that is
    /// required.
    pub async fn accept(
        &self,
        port: Port,
        stream: TcpStream,
    ) -> io::Result<(Stream, Option<Arc<PeerCertificate>>)> {
        let current = self.current.load_full();
        let config = current.as_ref().and_then(|current| current.servers[port as usize].clone());
        let config =
            config.ok_or_else(|| io::Error::other("there is no certificate for this port"));
        let is_frontend = port == Port::EditLog;
        let mut stream = match self.pending.load_full() {
            Some(pending) if is_frontend => {
                // The future is large, and rarely needed.
                let begun = Box::pin(trial::answer(&pending, stream)).await?;
                begun.into_stream(config?).await?
            }
            _ => TlsAcceptor::from(config?).accept(stream).await?,
        };
        let session = stream.get_ref().1;
        let waits = session.alpn_protocol() == Some(PEER_PROTOCOL);
        let shown = session.peer_certificates().and_then(|chain| chain.first());
        let certificate = shown.and_then(|shown| {
            let knows_secret = is_frontend
                && current.as_ref().is_some_and(|current| current.secrets.accept(shown));
            PeerCertificate::read(shown, knows_secret).map(Arc::new)
        });
        if !is_frontend {
            return Ok((Stream::Tls(Box::new(stream.into())), certificate));
        }
        // A client may have a certificate of the same CA.
        let certificate = certificate.filter(|certificate| certificate.is_of_host());
        if certificate.is_none() && self.mode(port) == TlsMode::Require {
            let reason = "the certificate of the caller is not for a host";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        if waits {
            stream.write_all(&[0]).await?;
            stream.flush().await?;
        }
        Ok((Stream::Tls(Box::new(stream.into())), certificate))
    }

    /// Connects to another frontend, with TLS if `edit_log_port` is not `Off`. In the mode `Prefer`
    /// a connection without TLS follows if the other side cannot use TLS, or one side refuses the
    /// certificate of the other.
    ///
    /// # Errors
    /// If the address does not answer, or TLS is required and fails. The kind is `InvalidData` if
    /// TLS failed.
    pub async fn connect(&self, to: &Address) -> io::Result<Stream> {
        let mode = self.mode(Port::EditLog);
        let current = self.current.load_full().filter(|_| mode != TlsMode::Off);
        let tcp = || self.names.connect_to_peer(&to.host, to.port);
        let mut problem = None;
        for caller in current.iter().flat_map(|current| &current.callers) {
            match caller.connect(tcp().await?, &to.host).await {
                Ok(stream) => {
                    self.calls.note(to, mode, None);
                    return Ok(Stream::Tls(Box::new(stream.into())));
                }
                Err(error) => problem = problem.or_else(|| Some(reason(&error))),
            }
        }
        self.calls.note(to, mode, problem.as_deref());
        match problem {
            Some(problem) if mode == TlsMode::Require => {
                Err(io::Error::new(io::ErrorKind::InvalidData, problem))
            }
            _ => tcp().await.map(Stream::Plain),
        }
    }

    /// Returns why the last attempt to use TLS with another frontend has failed, if it has.
    pub fn call_problem(&self, to: &Address) -> Option<String> {
        self.calls.problem(to)
    }

    /// Returns the addresses of the frontends that [`connect`](Self::connect) has called by name.
    pub fn names(&self) -> &Names {
        &self.names
    }

    /// Counts a connection without TLS that a port has accepted.
    pub fn note_plain(&self, port: Port) {
        self.plain[port as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Logs that the other side of a connection did not complete its handshake. Logs at most one
    /// such message every ten seconds, because everybody can cause it.
    pub fn note_refused(&self, port: Port, peer: IpAddr, error: &io::Error) {
        self.refusals.note(port, peer, error);
    }

    /// Returns the state for monitoring.
    pub fn status(&self) -> TlsStatus {
        let has_tls = |port: &Port| self.mode(*port) != TlsMode::Off;
        let count = |port: Port| (port, self.plain[port as usize].load(Ordering::Relaxed));
        TlsStatus {
            expires: self.current.load_full().and_then(|current| current.expires),
            problem: self.problem.lock().clone(),
            plain: Port::ALL.into_iter().filter(has_tls).map(count).collect(),
        }
    }

    /// Reads the files again when they change: every 30 seconds, and at once on the signal SIGHUP.
    /// Connections that exist keep their certificates. Never returns.
    pub async fn watch(self: Arc<Self>) {
        let mut hangups = signal(SignalKind::hangup())
            .inspect_err(|error| crate::logging::warn!(%error, "cannot handle the signal SIGHUP"))
            .ok();
        let mut warned = None;
        loop {
            let is_due = warned.is_none_or(|at: Instant| at.elapsed() >= RENEWAL_WARN_INTERVAL);
            if is_due && self.warn_of_expiry() {
                warned = Some(Instant::now());
            }
            let hung_up = async {
                match &mut hangups {
                    Some(hangups) => hangups.recv().await,
                    None => std::future::pending().await,
                }
            };
            let is_pending = self.pending.load().is_some();
            let interval = if is_pending { PENDING_INTERVAL } else { LOOK_INTERVAL };
            let _ = timeout(interval, hung_up).await;
            let tls = Arc::clone(&self);
            // Fails only while the runtime shuts down.
            let _ = tokio::task::spawn_blocking(move || tls.reload()).await;
            self.settle_pending().await;
        }
    }

    /// Reads the files if they have changed. If they cannot be used, keeps the old ones. Otherwise
    /// uses them at once, or leaves them pending if other frontends must accept them first.
    fn reload(&self) {
        let Some(dir) = &self.settings.dir else { return };
        let old = self.current.load_full();
        let changed = Files::read(dir).and_then(|files| {
            if old.as_ref().is_some_and(|old| old.digest == files.digest()) {
                return Ok(None);
            }
            let new = Credentials::new(&files, &self.settings, &self.hosts)?;
            if let Some(old) = &old {
                check_replacement(old, &new, &self.hosts)?;
            }
            Ok(Some(Arc::new(new)))
        });
        match changed {
            Ok(None) => {
                self.pending.store(None);
                *self.problem.lock() = None;
            }
            Ok(Some(new)) if self.peers().is_empty() => self.adopt(new),
            Ok(Some(new)) => self.pending.store(Some(new)),
            Err(reason) => {
                self.pending.store(None);
                self.keep_old(reason);
            }
        }
    }

    /// Uses the pending files if the other frontends accept them.
    async fn settle_pending(&self) {
        let Some(new) = self.pending.load_full() else { return };
        let Some(old) = self.current.load_full() else { return };
        match self.check_with_peers(&old, &new, &self.peers()).await {
            Ok(()) => self.adopt(new),
            Err(reason) => self.keep_old(reason),
        }
    }

    /// Returns the frontends that must accept changed files.
    fn peers(&self) -> Vec<Address> {
        let list = self.peers.lock().as_ref().and_then(Weak::upgrade);
        match list {
            Some(list) if self.settings.mode(Port::EditLog) != TlsMode::Off => list(),
            _ => Vec::new(),
        }
    }

    fn adopt(&self, new: Arc<Credentials>) {
        for fault in &new.faults {
            crate::logging::warn!("{}", fault.message);
        }
        self.current.store(Some(new));
        self.pending.store(None);
        *self.problem.lock() = None;
        if let Some(dir) = &self.settings.dir {
            crate::logging::info!("uses the changed files in {} from now on", dir.display());
        }
    }

    /// Notes why changed files are not used, and logs each reason once.
    fn keep_old(&self, reason: String) {
        let mut problem = self.problem.lock();
        if problem.as_ref() != Some(&reason) {
            crate::logging::error!("keeps the old certificates and keys: {reason}");
        }
        *problem = Some(reason);
    }

    /// Warns if a certificate expires soon or has expired. Returns whether it did.
    fn warn_of_expiry(&self) -> bool {
        let Some(expires) = self.status().expires else { return false };
        let left = expires - now();
        if left > RENEWAL_TIME.as_secs().cast_signed() {
            return false;
        }
        let dir = self.settings.dir.iter().map(|dir| dir.display().to_string()).collect::<String>();
        if left > 0 {
            let days = left / (24 * 3600);
            crate::logging::warn!(
                "a certificate in {dir} expires in {days} days: replace its files"
            );
        } else {
            crate::logging::error!(
                "a certificate in {dir} has expired, and others refuse it: replace it"
            );
        }
        true
    }
}

/// Reads the files in a folder for the first time.
fn read(dir: &Path, settings: &TlsSettings, hosts: &[String]) -> Result<Credentials, String> {
    let files = Files::read(dir)?;
    for file in files.exposed() {
        crate::logging::warn!("other users of this machine can read {file}: run chmod 600 on it");
    }
    Credentials::new(&files, settings, hosts)
}

/// Checks that changed files are no step back: each port keeps its TLS, no certificate that has
/// expired replaces a valid one, and nobody has a new reason to refuse them.
fn check_replacement(old: &Credentials, new: &Credentials, hosts: &[String]) -> Result<(), String> {
    let has_lost = |port: &&Port| {
        let number = **port as usize;
        old.servers[number].is_some() && new.servers[number].is_none()
    };
    if let Some(port) = Port::ALL.iter().find(has_lost) {
        return Err(format!("the files for {} are gone", port.key()));
    }
    let is_valid = |expires: Option<i64>| expires.is_none_or(|expires| expires > now());
    if is_valid(old.expires) && !is_valid(new.expires) {
        return Err("the new certificate has expired".to_owned());
    }
    if let (Some(old), Some(new)) = (&old.presented, &new.presented) {
        faults::check_names_kept(old, new, hosts)?;
    }
    faults::check_none_added(old, new)
}

/// Returns the present time in seconds since 1970.
fn now() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    now.as_secs().cast_signed()
}
