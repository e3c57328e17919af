//! Assembles a frontend from its parts.
//!
//! The program passes the real disk, network and clock; the simulation passes simulated ones. All
//! parts are connected here, so the simulation runs the same code as the program.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::watch;
use tonic::service::Routes;

use super::accounts::AppliedAccounts;
use super::apply::DurableApplier;
use super::clock::stamp_agreed_time;
use super::space::DiskSpace;
use super::tasks::{TaskParts, Tasks};
use super::{Services, SetLogLevel, StartError, engine};
use crate::access::Logins;
use crate::backend::{ServiceParts, overlay_settings};
use crate::cluster::aborts::{self, Aborts};
use crate::cluster::copies::Copies;
use crate::cluster::health::commits::CommitTimeline;
use crate::cluster::health::report::LatestReport;
use crate::cluster::membership::announce::AddressRecord;
use crate::cluster::membership::peer_access::PeerAccess;
use crate::cluster::membership::standing::{Expelled, Expulsion};
use crate::cluster::membership::start_check;
use crate::cluster::modules::room;
use crate::cluster::{
    self, Cluster, Environment, Health, KillConnection, Operations, VERSION, service,
};
use crate::documents::{DocumentStore, Documents};
use crate::maintenance::shadow::Shadows;
use crate::query::Memory;
use crate::raft::{Apply, Metered, Node, NodeOptions};
use crate::session::{Audit, Backend, Sessions, Settings};
use crate::state_machine::{Applier, CrashMarker, LoadError, Machine, OpenError};
use crate::storage::{Identity, Log, Snapshots, StateStore};
use crate::types::{ConnectionId, Frontend, ModuleDigest, NodeId};
use crate::wasm::Runtime;

/// The MySQL version that is reported to clients: the default of StarRocks.
const MYSQL_VERSION: &str = "8.0.33";
/// The release of StarRocks that `CURRENT_VERSION()` begins with. Its clients read three numbers
/// before the first space, and choose their statements by them.
const STARROCKS_VERSION: &str = "3.5.0";

/// The parts from which a frontend is assembled.
pub struct Parts {
    /// Cluster, generation and node id.
    pub identity: Identity,
    /// The address, ports and version to register for the frontend.
    pub frontend: Frontend,
    /// Clock, configuration, name resolution, and whether there are threads.
    pub environment: Environment,
    /// Network, entry headers and timing of the Raft node. The assembly sets the options that
    /// follow from other parts.
    pub node: NodeOptions,
    /// The log database.
    pub log: Log,
    /// The state database.
    pub state: Arc<dyn StateStore>,
    /// Snapshots of that state.
    pub snapshots: Arc<dyn Snapshots>,
    /// The runtime for modules.
    pub runtime: Runtime,
    /// The client of the folders and object stores with documents.
    pub documents: Arc<dyn DocumentStore>,
    /// The disk with the data directory.
    pub disk: Arc<dyn DiskSpace>,
    /// Folders for `CHECK MODULE`, which needs a real disk.
    pub check_folders: Option<CheckFolders>,
    /// Ids and addresses that all frontends had when this one joined, including itself.
    pub members: Vec<(NodeId, String)>,
    /// Addresses that this start was given with `--helper`.
    pub helpers: Vec<String>,
    /// The file of the first module, which a founder installs.
    pub first_module: Bytes,
    /// The file of the module inside the program, if it has one.
    pub builtin: Option<Bytes>,
    /// Notes the command that is being applied, so that the next start knows which one has ended
    /// the process. It needs a data directory.
    pub crash_marker: Option<Arc<CrashMarker>>,
    /// Sets the filter of the program's log, if that can be changed.
    pub set_log_level: Option<SetLogLevel>,
    /// The audit log.
    pub audit: Audit,
    /// Wraps parts of the frontend, for the simulation.
    pub decorator: Arc<dyn Decorator>,
}

/// Folders in which `CHECK MODULE` works.
pub struct CheckFolders {
    /// The folder for copies of the state. It exists only during a check.
    pub copies: PathBuf,
    /// The folder of compiled modules.
    pub modules: PathBuf,
}

/// Wraps parts of a frontend. The simulation uses it to observe calls and to inject faults.
pub trait Decorator: Send + Sync + 'static {
    /// Wraps the component that applies entries.
    fn applier(&self, applier: DurableApplier) -> Box<dyn Apply> {
        Box::new(applier)
    }

    /// Wraps the component that answers sessions.
    fn backend(&self, services: Services) -> Arc<dyn Backend> {
        Arc::new(services)
    }
}

/// Returns the parts unchanged.
pub struct Undecorated;

impl Decorator for Undecorated {}

/// A frontend whose Raft node runs. It can call other frontends, but does not accept clients yet.
pub struct Assembly {
    /// The frontend's handle to the cluster.
    pub cluster: Cluster,
    /// Reports the status of this frontend and asks the others for theirs.
    pub health: Health,
    /// The latest report on the health of all frontends, while this one leads.
    pub report: LatestReport,
    /// Holds the reason once this frontend no longer belongs to the cluster and must stop.
    pub expelled: Expelled,
    /// Opens sessions.
    pub sessions: Arc<Sessions>,
    /// The background tasks, not started yet.
    pub tasks: Tasks,
    operations: Operations,
    copies: Copies,
    aborts: Aborts,
    /// Addresses to ask in addition to those in the registry.
    helpers: Vec<String>,
}

impl Assembly {
    /// Lets the frontend vote and lead, after the others were asked whether its data directory is a
    /// copy. The services for other frontends must run, because the others may start too and ask
    /// this one. Takes about a second at most.
    ///
    /// # Errors
    /// The reason why the frontend must not run.
    pub fn admit(&self) -> impl Future<Output = Result<(), Expulsion>> + Send + use<> {
        let (cluster, helpers) = (self.cluster.clone(), self.helpers.clone());
        async move { start_check::admit(&cluster, &helpers).await }
    }

    /// Returns the services for other frontends, for a network without IP addresses.
    pub fn peer_services(&self) -> Routes {
        let peers =
            Routes::new(Metered(self.cluster.node().service())).add_service(self.copies.service());
        let peers = peers.add_service(self.cluster.node().probe_service());
        let peers = peers.add_service(self.cluster.node().vote_service());
        let peers = peers.add_service(room::service(self.cluster.clone()));
        let peers = peers.add_service(aborts::service(self.aborts.clone()));
        peers.add_service(service::service(self.operations.clone(), self.kill()))
    }

    /// Returns the services for other frontends, which check the address of every caller.
    pub fn guarded_peer_services(&self, access: &PeerAccess) -> Routes {
        let peers = Routes::new(Metered(access.guard(self.cluster.node().service())));
        let peers = peers.add_service(access.guard(self.cluster.node().probe_service()));
        let peers = peers.add_service(access.guard(self.cluster.node().vote_service()));
        let peers = peers.add_service(access.identify(self.copies.service()));
        let peers = peers.add_service(access.identify(room::service(self.cluster.clone())));
        let peers = peers.add_service(access.identify(aborts::service(self.aborts.clone())));
        peers.add_service(access.identify(service::service(self.operations.clone(), self.kill())))
    }

    fn kill(&self) -> KillConnection {
        let sessions = Arc::clone(&self.sessions);
        Arc::new(move |ConnectionId(id), target, owner| sessions.kill(owner, id.into(), target))
    }
}

/// Returns the addresses of the other members, as long as the registry has no frontend.
fn unregistered(cluster: &Cluster, members: &[(NodeId, String)]) -> Vec<String> {
    let is_empty = cluster.machine().view().frontends().is_empty();
    let others = members.iter().filter(|(node, _)| is_empty && *node != cluster.identity().node);
    others.map(|(_, address)| address.clone()).collect()
}

/// Opens a state that this frontend may use.
fn open_machine(parts: &Parts) -> Result<(Machine, Applier), StartError> {
    let (machine, applier) = Machine::open(Arc::clone(&parts.state), parts.runtime.clone())?;
    if let Some(reason) = machine.quarantine() {
        return Err(StartError::Quarantine(reason));
    }
    machine
        .close_gate(parts.crash_marker.as_ref())
        .map_err(|error| OpenError::from(LoadError::from(error)))?;

    let config = &parts.environment.config;
    overlay_settings(config, &machine.view());
    // The registry may have changed the kind since this frontend joined.
    let registered = machine.view().frontend(parts.identity.node).map(|frontend| frontend.kind);
    engine::check(&config.get(), registered.unwrap_or(parts.identity.kind))?;
    Ok((machine, applier))
}

/// Returns the documents of a frontend. `start_number` differs at each start.
fn documents_of(cluster: &Cluster, store: Arc<dyn DocumentStore>, start_number: u64) -> Documents {
    let owner = (cluster.identity().cluster, cluster.identity().generation);
    let (state, configured) = (cluster.machine().clone(), cluster.clone());
    Documents::new(store, owner, start_number, cluster.config().get().document_cache_bytes)
        .with_recovery(move || state.view().recovery_us(owner.1))
        .with_backups(move || configured.config().get().backups.location.clone())
        .with_peers(Arc::new(cluster.clone()))
}

/// Opens the state, starts the Raft node and connects all parts. Entries that the log knows to be
/// committed are applied when this returns.
///
/// # Errors
/// A state that cannot be used, or a Raft node that does not start.
pub async fn assemble(parts: Parts) -> Result<Assembly, StartError> {
    let (machine, applier) = open_machine(&parts)?;
    let Parts { identity, frontend, environment, log, snapshots, runtime, decorator, .. } = parts;
    let config = environment.config.get();

    // Call this before the Raft node starts, because the entries that it applies may set barriers.
    machine.keep_digest_barriers();
    let mut options = parts.node;
    // `options.client` differs at each start. So a new connection does not get the id of one that a
    // user has seen before the restart.
    let last_connection = ConnectionId::new(identity.node, options.client);
    let start_number = options.client;
    options.execution_mode = environment.execution_mode;
    options.snapshot_rate = config.snapshots.bytes_per_second;
    options.confirmed = Some(cluster::confirmation(&machine));
    let (asked, registry) = (machine.clone(), machine.clone());
    options.active = Some(Arc::new(move || asked.active_digests()));
    options.address_of =
        Arc::new(move |node| registry.view().frontend(node).map(Frontend::address));
    let applier = DurableApplier { applier, machine: machine.clone(), log: log.clone() };
    let applier = decorator.applier(applier);
    let (clock, state) = (stamp_agreed_time(&mut options, &environment), Arc::clone(&snapshots));
    let node = Node::start(options, log.clone(), applier, state, clock).await?;

    let shadows = parts.check_folders.map(|CheckFolders { copies, modules }| {
        Shadows::new(machine.clone(), log.clone(), snapshots, &copies, &modules)
    });
    let cluster = Cluster::new(identity, frontend, machine, node, environment);
    let (timeline, record) = (Arc::<CommitTimeline>::default(), Arc::<AddressRecord>::default());
    let documents = documents_of(&cluster, parts.documents, start_number);
    let health =
        Health::new(cluster.clone(), Arc::clone(&timeline), Arc::clone(&record), documents.clone());
    let operations = Operations::new(health.clone());
    let aborts = Aborts::new(health.clone(), log.clone());
    let memory = Memory::of_frontend(config.client_mem_limit);
    runtime.meter_reads(memory.meters());
    let accounts = Arc::new(AppliedAccounts::new(cluster.clone()));
    let logins = Logins::new(accounts, config.login_token_seconds.get());
    let services = Services::new(ServiceParts {
        health: health.clone(),
        operations: operations.clone(),
        aborts: aborts.clone(),
        shadows,
        memory: Arc::clone(&memory),
        documents,
        providers: Arc::clone(logins.providers()),
        builtin: parts.builtin.clone(),
    })?;
    let (own_sessions, copies) = (services.sessions(), services.copies.clone());
    let backend = decorator.backend(services);
    let settings = Settings {
        sessions_max: config.qe_max_connection,
        trusted: config.trusted.clone(),
        is_insecure: config.is_insecure(),
        memory,
        user_memory_bytes_max: config.client_mem_limit / 4 * 3,
        version: MYSQL_VERSION.to_owned(),
        current_version: format!("{STARROCKS_VERSION} quorate-{VERSION}"),
        last_connection,
        generation: identity.generation,
        audit: parts.audit,
        shows_arguments: config.logs.shows_arguments,
    };
    let replicated = cluster.machine().clone();
    let sessions = Sessions::new(backend, logins, settings, move || replicated.view().settings());
    own_sessions.get_or_init(|| Arc::downgrade(&sessions));
    let helpers = [parts.helpers.clone(), unregistered(&cluster, &parts.members)].concat();
    let (latest, report) = watch::channel(None);
    let (removed, expelled) = watch::channel(None);
    let tasks = Tasks::of(TaskParts {
        cluster: cluster.clone(),
        health: health.clone(),
        sessions: Arc::clone(&sessions),
        log,
        runtime,
        disk: parts.disk,
        members: parts.members,
        helpers: parts.helpers,
        first_module: parts.first_module,
        builtin: parts.builtin.as_deref().map(ModuleDigest::of),
        set_log_level: parts.set_log_level,
        timeline,
        record,
        report: latest,
        expelled: removed,
    });
    Ok(Assembly {
        cluster,
        health,
        report,
        expelled,
        sessions,
        tasks,
        operations,
        copies,
        aborts,
        helpers,
    })
}
