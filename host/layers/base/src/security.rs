//! TLS for all ports, and the proof by which frontends recognise each other.
//!
//! By default each frontend has the cluster's CA with its key ([`ClusterSecrets`]), and issues its
//! own certificate, in memory. It gets the CA when it joins ([`JoinSecret`]).
//!
//! The folder `tls_dir` has the operator's own files in PEM format, which `quorate cert` writes:
//!
//! | file | content |
//! |---|---|
//! | `node.crt`, `node.key` | the certificate of this frontend and its key, for clients and for other frontends |
//! | `ca.crt` | the CAs that have issued the certificates of frontends and of clients |
//! | `ca.key` | instead of `node.crt`: the key with which this frontend issues its certificate |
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
mod cluster_secrets;
mod credentials;
mod faults;
mod files;
mod handshake;
pub mod issue;
mod join;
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
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwapOption;
pub use certificate::PeerCertificate;
pub use cluster_secrets::{ClusterSecrets, JOIN_SECRET, ROOT_PASSWORD, issuing_ca_file};
use credentials::{Caller, Credentials, JOIN_PROTOCOL, PEER_PROTOCOL};
pub use faults::{TlsEffect, TlsFault};
use files::Files;
pub use files::{CA, CA_KEY, NODE, SECRET};
pub use join::{JoinProof, JoinSecret, helper_id_of_token};
pub use names::Names;
use parking_lot::Mutex;
pub use report::problem_of;
use report::{Calls, Refusals, reason};
use rustls::server::Acceptor;
pub use stream::Stream;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, timeout};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor};
pub use trial::PeerAnswer;

use crate::config::networks::Trusted;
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

/// The remedy if a frontend that joins cannot trust its helper.
const UNPROVEN_HELPER: &str = "check that join.secret or the join token is of the helper's \
                               cluster. If that has certificates of an operator, set tls_dir too";

/// Returns the addresses of the other frontends.
pub type PeerList = dyn Fn() -> Vec<Address> + Send + Sync;

/// The TLS of one frontend.
pub struct Tls {
    settings: TlsSettings,
    /// The address at which other frontends call this one, and then the further names for clients.
    hosts: Vec<String>,
    /// Knows the addresses of this machine.
    trusted: Trusted,
    /// `None` if there are no files.
    current: ArcSwapOption<Credentials>,
    /// The last way to call others, while this frontend joins.
    joining: ArcSwapOption<Caller>,
    /// True if another frontend has called while this one had no files to answer with.
    was_called: AtomicBool,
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
    /// Reads the files in `tls_dir`, and the CA in `meta_dir`. Without any, no port has TLS.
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
        let bound = config.bind_address.to_string();
        if !config.bind_address.is_unspecified()
            && settings.dir.is_none()
            && !hosts.contains(&bound)
        {
            hosts.push(bound);
        }
        let current = read(&settings, &hosts).map_err(wrong)?;
        let is_required = |port: &Port| settings.chosen(*port) == Some(TlsMode::Require);
        if current.is_none()
            && settings.is_insecure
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
            trusted: config.trusted.clone(),
            current: ArcSwapOption::new(current),
            joining: ArcSwapOption::empty(),
            was_called: AtomicBool::new(false),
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

    /// Returns whether this frontend has the files for TLS at all ports.
    pub fn is_complete(&self) -> bool {
        self.current.load_full().is_some_and(|current| current.servers.iter().all(Option::is_some))
    }

    /// Returns whether a caller at this address may use a port without TLS. Without `insecure`,
    /// only clients on this machine may: no network sees their secrets, and they still log in.
    pub fn admits_plain(&self, port: Port, peer: IpAddr) -> bool {
        let is_local_client = port != Port::EditLog && self.trusted.is_here(peer);
        self.mode(port) != TlsMode::Require && (self.settings.is_insecure || is_local_client)
    }

    /// Lets calls also go to helpers whose key pair has this id, until [`restart`](Self::restart).
    pub fn trust_helpers(&self, helper_id: &str) {
        self.joining.store(Some(Arc::new(Caller::joining(helper_id))));
    }

    /// Uses the files that a founding or a join has just written, without a trial. Blocks.
    ///
    /// # Errors
    /// If a file cannot be used.
    pub fn restart(&self) -> Result<(), String> {
        self.current.store(read(&self.settings, &self.hosts)?);
        self.joining.store(None);
        Ok(())
    }

    /// Returns whether a member of some cluster has called this frontend, which could not answer
    /// for lack of files. The caller has proved nothing.
    pub fn was_called_in_vain(&self) -> bool {
        self.was_called.load(Ordering::Relaxed)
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
        let is_frontend = port == Port::EditLog;
        let (mut stream, is_joining) = if is_frontend {
            // The future is large, and rarely needed.
            Box::pin(self.answer_frontend(current.as_deref(), stream)).await?
        } else {
            let config =
                current.as_ref().and_then(|current| current.servers[port as usize].clone());
            (TlsAcceptor::from(config.ok_or_else(no_certificate)?).accept(stream).await?, false)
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
        if certificate.is_none() && !is_joining && self.mode(port) == TlsMode::Require {
            let reason = "the certificate of the caller is not for a host";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        if waits {
            stream.write_all(&[0]).await?;
            stream.flush().await?;
        }
        Ok((Stream::Tls(Box::new(stream.into())), certificate))
    }

    /// Answers a handshake at `edit_log_port` with the files that the caller asks for. Also returns
    /// whether the caller has no certificate, because it wants to join.
    async fn answer_frontend(
        &self,
        current: Option<&Credentials>,
        stream: TcpStream,
    ) -> io::Result<(TlsStream<TcpStream>, bool)> {
        let begun = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let [is_peer, is_joining, is_trial] = [PEER_PROTOCOL, JOIN_PROTOCOL, trial::TRIAL_PROTOCOL]
            .map(|wanted| begun.client_hello().alpn().into_iter().flatten().any(|it| it == wanted));
        let server_of = |files: &Credentials| files.servers[Port::EditLog as usize].clone();

        if is_trial && let Some(pending) = self.pending.load_full().as_deref().and_then(server_of) {
            trial::answer(pending, begun).await?;
            return Err(io::Error::other("the caller has only tried the changed files"));
        }
        if is_joining && let Some(config) = current.and_then(|files| files.for_joins.clone()) {
            return Ok((begun.into_stream(config).await?, true));
        }
        let Some(config) = current.and_then(server_of) else {
            self.was_called.fetch_or(is_peer && !is_joining, Ordering::Relaxed);
            return Err(no_certificate());
        };
        Ok((begun.into_stream(config).await?, false))
    }

    /// Connects to another frontend, with TLS if `edit_log_port` is not `Off`. In the mode `Prefer`
    /// a connection without TLS follows if the other side cannot use TLS, or one side refuses the
    /// certificate of the other.
    ///
    /// # Errors
    /// If the address does not answer, or TLS is required and fails. The kind is `InvalidData` if
    /// TLS failed.
    pub async fn connect(&self, to: &Address) -> io::Result<Stream> {
        let mode =
            if self.settings.is_insecure { self.mode(Port::EditLog) } else { TlsMode::Require };
        let current = self.current.load_full().filter(|_| mode != TlsMode::Off);
        let joining = self.joining.load_full();
        let tcp = || self.names.connect_to_peer(&to.host, to.port);
        let mut problem = None;
        let callers = current.as_ref().map_or(&[][..], |current| &current.callers[..]);
        for caller in callers.iter().chain(joining.as_deref()) {
            match caller.connect(tcp().await?, &to.host).await {
                Ok(stream) => {
                    self.calls.note(to, mode, None);
                    return Ok(Stream::Tls(Box::new(stream.into())));
                }
                Err(error) => problem = problem.or_else(|| Some(reason(&error))),
            }
        }
        if callers.is_empty() {
            problem = problem.map(|problem| format!("{problem}; {UNPROVEN_HELPER}"));
        }
        self.calls.note(to, mode, problem.as_deref());
        if mode != TlsMode::Require {
            return tcp().await.map(Stream::Plain);
        }
        let problem = problem.unwrap_or_else(|| "this frontend has no certificate".to_owned());
        Err(io::Error::new(io::ErrorKind::InvalidData, problem))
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
        self.reload_on(today());
    }

    fn reload_on(&self, day: i64) {
        let old = self.current.load_full();
        let changed = Files::load(&self.settings, &self.hosts, day).and_then(|files| {
            let Some(files) = files else {
                let gone = format!("the CA in {} is gone", self.settings.secrets_dir.display());
                return if old.is_some() { Err(gone) } else { Ok(None) };
            };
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
            Ok(Some(new)) if old.is_none() || self.peers().is_empty() => self.adopt(new),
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
        crate::logging::info!("uses the changed files in {} from now on", self.dir().display());
    }

    fn dir(&self) -> &Path {
        self.settings.dir.as_ref().unwrap_or(&self.settings.secrets_dir)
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
        let dir = self.dir().display();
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

fn no_certificate() -> io::Error {
    io::Error::other("there is no certificate for this port")
}

/// Reads the files for the first time. Returns `None` if there are none.
fn read(settings: &TlsSettings, hosts: &[String]) -> Result<Option<Arc<Credentials>>, String> {
    let Some(files) = Files::load(settings, hosts, today())? else { return Ok(None) };
    for file in files.exposed() {
        crate::logging::warn!("other users of this machine can read {file}: run chmod 600 on it");
    }
    Credentials::new(&files, settings, hosts).map(|read| Some(Arc::new(read)))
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

/// Returns the number of days since 1970.
fn today() -> i64 {
    now() / (24 * 3600)
}

/// Returns the present time in seconds since 1970.
fn now() -> i64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    now.as_secs().cast_signed()
}
