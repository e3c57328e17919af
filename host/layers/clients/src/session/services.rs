//! The interface between the servers for client protocols and their frontend.
//!
//! # How to add a client protocol
//!
//! The server for a client protocol, such as `mysql`, translates between the protocol and
//! [`FrontendServices`]. It does not import the layers that implement the services, nor the servers
//! for other protocols; `tests/tidy.rs` checks that.
//!
//! 1. Write `pub async fn serve(listener: TcpListener, services: Arc<dyn FrontendServices>, stop:
//!    CancellationToken)` in a new module. The frontend calls it once for each address of the port.
//!    Accept connections with [`incoming`], which limits their number and answers TLS. Return when
//!    `stop` is cancelled and all running requests are answered. `mysql.rs` is the example.
//! 2. Run statements in a session. [`Sessions::open`] creates one for the client's IP address, and
//!    refuses addresses that are not trusted. [`Logins`] checks the client's credentials, and
//!    [`Session::admit`] takes the resulting login. Record refusals with
//!    [`Audit::login`](super::Audit::login).
//!
//!    [`Session::execute`] runs a text. The host first parses it as SQL and runs its own
//!    statements, such as `SET` and `SELECT`; the module gets every other text.
//!    [`Session::execute_bytes`] passes bytes to the module unread. Only some modules accept them,
//!    each in a format of its own, such as `kv`; the catalog refuses them with error 1235.
//!    [`Session::execute_http`] lets the module answer an HTTP request. The server must check the
//!    address of a request without a session with [`Trusted::admits`]. A server for HTTP also needs
//!    the checks of [`web`](super::web).
//! 3. Fulfil the duties towards the session. `mysql/channel.rs` and `mysql/connection.rs` are the
//!    example:
//!    - While the server waits for the client, end the connection when [`Session::killed`] is
//!      cancelled, or after [`Session::idle_timeout`]. Also end it if the client stops in the
//!      middle of a request for [`Session::read_timeout`], or reads no answer for
//!      [`Session::write_timeout`].
//!    - If the client disconnects while a statement runs, drop the future of [`Session::execute`].
//!      That cancels the statement.
//!    - When the client has the answer, call [`Session::forget_answer`], and end the connection if
//!      [`Session::is_released`] returns true.
//!    - Charge the data that the server keeps for the client to [`Session::memory`].
//!    - If the client speaks first, close the connection at the first invalid byte. Otherwise a web
//!      page in the browser of a trusted user could hide commands in an HTTP request to the port.
//! 4. Add the module to `lib.rs`, to `ALL` and `SERVERS` in `tests/tidy/layers.rs`, to the
//!    `lib.rs` of the host, and to the table of crates in `ARCHITECTURE.md`.
//! 5. Add the port: its key to `config/keys.rs`; its field, parsing and `check_ports_differ` to
//!    `config.rs`; its listeners to `server/listeners.rs`. Without a value, the port must be off.
//!    With a default port, only the first of several frontends on one machine could start.
//!    `rest_port` is the example. Add a variant to [`Port`] in `config/tls.rs`, so that operators
//!    can choose the use of TLS. To try the port with `make run`, also set it for each frontend in
//!    `host/cli/src/dev.rs`.
//! 6. Start the server in `server/start.rs`. Start it beside `mysql` if it runs statements: a
//!    frontend that stops waits for these servers before it stops Raft. Start it beside `http` if
//!    it must answer until the end, for example to probes.
//! 7. Test the server without a frontend, with the services in `session/fake.rs`, as
//!    `mysql/tests.rs` does.
//! 8. Describe the port in `conf/fe.conf` and in the table of ports in `docs/operate/deploy.md`.
//! 9. Add the port to [`Ports`](crate::types::Ports) only if clients must find it in `SHOW
//!    FRONTENDS`. `Ports` is in the log and in the replicated registry, so a new field changes the
//!    stored format (`docs/internals/formats.md`). It also needs a field in
//!    `host/proto/cluster.proto`.
//!
//! [`Session::admit`]: crate::session::Session::admit
//! [`Session::execute`]: crate::session::Session::execute
//! [`Session::execute_bytes`]: crate::session::Session::execute_bytes
//! [`Session::execute_http`]: crate::session::Session::execute_http
//! [`Session::forget_answer`]: crate::session::Session::forget_answer
//! [`Session::idle_timeout`]: crate::session::Session::idle_timeout
//! [`Session::is_released`]: crate::session::Session::is_released
//! [`Session::killed`]: crate::session::Session::killed
//! [`Session::memory`]: crate::session::Session::memory
//! [`Session::read_timeout`]: crate::session::Session::read_timeout
//! [`Session::write_timeout`]: crate::session::Session::write_timeout

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use quorate_wire::{Failure, errors};
use tokio::net::TcpListener;
use tokio::time::Instant;

use crate::access::Logins;
pub use crate::cluster::health::report::HealthReport;
pub use crate::cluster::modules::install::MODULE_BYTES_MAX;
use crate::config::networks::Trusted;
use crate::config::{Config, Port};
pub use crate::documents::DocumentCounts;
use crate::incoming::{Connection, ConnectionLimits, Origin, accept};
use crate::proto::client::{
    InstallModuleResponse, SaveSnapshotResponse, SubscribeRequest, SubscribeResponse,
};
use crate::proto::cluster::StatusResponse;
use crate::raft::{NodeStatus, StageCounts};
use crate::security::{Tls, TlsStatus};
use crate::session::{BackupHold, Sessions};
pub use crate::state_machine::ModuleStanding;
use crate::storage::log::WriteCounters;
use crate::types::{Caller, ClusterId, Frontend, Level, NodeId, Rejection};

/// Accepts the connections of clients to one port, within the limits of the frontend.
pub fn incoming(
    listener: TcpListener,
    services: &Arc<dyn FrontendServices>,
    port: Port,
) -> impl Stream<Item = io::Result<Connection>> + Send + use<> {
    // This setting never changes at run time.
    let trusted = services.config().connecting(port);
    incoming_within(listener, trusted, services.connection_limits(), (services.tls(), port))
}

/// Works as [`incoming`], also before the frontend has services.
pub fn incoming_within(
    listener: TcpListener,
    trusted: Trusted,
    limits: Arc<ConnectionLimits>,
    tls: (Arc<Tls>, Port),
) -> impl Stream<Item = io::Result<Connection>> + Send + use<> {
    let origin = move |address| {
        if trusted.is_here(address) {
            Origin::Local
        } else if trusted.admits(address) {
            Origin::Client
        } else {
            Origin::Stranger
        }
    };
    accept(listener, limits, Arc::new(origin), tls)
}

/// The messages of an answer that is sent in parts. An error ends the stream.
pub type Messages<T> = BoxStream<'static, Result<T, Failure>>;

/// The services of one frontend that the MySQL, gRPC and HTTP servers call. Statements are not
/// among them: the servers run these in a session, or on the [`Backend`](super::Backend).
pub trait FrontendServices: Send + Sync + 'static {
    /// Returns the registry of sessions, which opens new ones.
    fn sessions(&self) -> &Arc<Sessions>;

    /// Returns the accounts of the cluster, and the check of credentials.
    fn logins(&self) -> &Arc<Logins> {
        self.sessions().logins()
    }

    /// Returns the limits for the connections of all ports.
    fn connection_limits(&self) -> Arc<ConnectionLimits>;

    /// Returns the TLS of this frontend.
    fn tls(&self) -> Arc<Tls>;

    /// Returns the configuration in force.
    fn config(&self) -> Arc<Config>;

    /// Returns the status of this frontend from memory, without asking other frontends.
    fn status(&self) -> FrontendStatus;

    /// Returns the metrics that the program around the frontend has added, in Prometheus' format.
    /// May block.
    fn added_metrics(&self) -> String {
        String::new()
    }

    /// Returns the reason why clients should not use the frontend now, or `None` if it is ready.
    /// Details follow a colon, and are only for trusted clients.
    fn not_ready(&self) -> Option<String> {
        self.status().not_ready()
    }

    /// Installs a module for `caller` and waits until all voters have acknowledged or refused it,
    /// or do not answer in time.
    fn install_module(
        &self,
        caller: Caller,
        component: Bytes,
        signature: Option<String>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<InstallModuleResponse, Failure>>;

    /// Starts a backup of the applied state and returns the parts of the archive file. Unless
    /// `stale` is set, the backup includes every write that any frontend acknowledged before the
    /// call. With `hold`, asks the module to keep the files of the backup for so long, and also
    /// returns whether it does.
    fn save_backup(
        &self,
        stale: bool,
        hold: Option<Duration>,
    ) -> BoxFuture<'_, Result<(Messages<SaveSnapshotResponse>, BackupHold), Failure>>;

    /// Streams the change feed: for each committed log entry, the keys that it changed, the events
    /// of the module and the commands of the host.
    fn subscribe(
        &self,
        request: SubscribeRequest,
        user: u64,
    ) -> BoxFuture<'_, Result<Messages<SubscribeResponse>, Failure>>;

    /// Streams the live events of a module to a user: those after a position, or else from now on.
    fn live_events(
        &self,
        _module: String,
        _user: u64,
        _after: Option<crate::types::EventPosition>,
    ) -> BoxFuture<'_, Result<Messages<super::LiveBatch>, Failure>> {
        Box::pin(async { Err(Failure::of(errors::UNSUPPORTED, "this frontend has no events")) })
    }

    /// Begins the frontend's side of a stream of live queries, for a user of a module.
    fn subscription(
        &self,
        _module: &str,
        _user: u64,
    ) -> Result<Box<dyn super::Subscription>, Failure> {
        Err(Failure::of(errors::UNSUPPORTED, "this frontend has no live queries"))
    }

    /// Reads a range of a file below a claimed folder, and follows no symbolic link there. The
    /// caller has checked that the user may read the file.
    fn read_range(
        &self,
        _folder: String,
        _file: String,
        _range: Range<u64>,
        _deadline: Instant,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(async { Err(Failure::of(errors::UNSUPPORTED, "this frontend has no stores")) })
    }

    /// Checks that the cluster could claim a folder: writes, reads and deletes a small file there.
    fn test_folder(
        &self,
        _folder: String,
        _deadline: Instant,
    ) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async { Err(Failure::of(errors::UNSUPPORTED, "this frontend has no stores")) })
    }

    /// Returns the time of the recovery that began this generation, in microseconds since 1970.
    fn recovery_us(&self) -> Option<u64> {
        None
    }
}

/// The status of a frontend, for probes and monitoring.
pub struct FrontendStatus {
    /// The cluster of the frontend.
    pub cluster: ClusterId,
    /// All registered frontends.
    pub registered: Vec<(NodeId, Frontend)>,
    /// True if the frontend is shutting down.
    pub is_leaving: bool,
    /// The reason why clients should not use the frontend now.
    pub problem: Option<String>,
    /// The time since the last contact with a leader that had a majority, or else since the start.
    pub silence: Duration,
    /// The status that this frontend also reports to other frontends.
    pub status: StatusResponse,
    /// The status of the Raft node.
    pub node: NodeStatus,
    /// Time for which the oldest entry that is not applied has been known to be committed, or 0.
    pub lag: Duration,
    /// Counters of writes to the log database since the start.
    pub written: WriteCounters,
    /// The time that writes have spent in each stage since the start.
    pub stages: StageCounts,
    /// Commands rejected since the start because of a defect of the module.
    pub rejected: BTreeMap<Rejection, u64>,
    /// The latest report about all frontends, if this frontend leads.
    pub report: Option<Arc<HealthReport>>,
    /// Counters of documents since the start.
    pub documents: DocumentCounts,
    /// The status of scheduled backups.
    pub backups: super::BackupStatus,
    /// The state of certificates.
    pub tls: TlsStatus,
    /// The level in force.
    pub level: Level,
    /// The active modules.
    pub modules: Vec<ModuleStanding>,
    /// The parts of this program that are not in force yet.
    pub waiting: crate::cluster::upgrade::Waiting,
}

impl FrontendStatus {
    /// Returns the reason why clients should not use the frontend now, or `None` if it is ready.
    pub fn not_ready(&self) -> Option<String> {
        self.problem.clone()
    }
}
