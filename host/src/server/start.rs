//! Starts a frontend of this program: ports, data directory and identity first, then its parts, and
//! the services for clients last. Stops it in the reverse order.

mod certificates;
mod clients;
mod first_module;
mod probes;
mod stop;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::certificates::{CertificateWatch, watched_tls};
use self::clients::serve_clients;
use self::first_module::{builtin, first_module};
use self::probes::Probes;
use super::accounts::warn_of_open_access;
use super::assemble::{Assembly, CheckFolders, Parts, Undecorated, assemble};
use super::backups::Holds;
use super::client_runtime::ClientRuntime;
use super::enter::{Entered, pid_file, refuse_second, warn_of_exposure};
use super::flush::{flush_state, recover_state};
use super::handover::hand_over;
use super::identity::Arrival;
use super::listeners::Listeners;
use super::local::Local;
use super::poison::watch_hangs;
use super::readiness::Readiness;
use super::root_password::RootPassword;
use super::services::{LiveEvents, LocalServices, StreamPlaces, Subscriptions};
use super::space::{Disk, DiskSpace};
use super::tasks::{RunningTasks, Tasks};
use super::{RequiredAction, SetLogLevel, StartError, engine, heal, protection};
use crate::backend::live_queries::LiveQueries;
use crate::cluster::membership::healing;
use crate::cluster::membership::peer_access::PeerAccess;
use crate::cluster::membership::redial::Redial;
use crate::cluster::membership::standing::{Expelled, Expulsion};
use crate::cluster::{Cluster, Environment, Health, Operations, VERSION};
use crate::config::{Config, DynamicConfig, ElectionProfile, Port};
use crate::documents::Stores;
use crate::incoming::{ConnectionLimits, Origin, accept};
use crate::maintenance::backup::Backups;
use crate::raft::{self, NodeOptions, Profile, SecureTcp, Timing};
use crate::receivers::Receivers;
use crate::security::Tls;
use crate::session::{Audit, FrontendServices, Sessions};
use crate::state_machine::read_mark;
use crate::storage::{
    DataDirectory, DirectorySnapshots, DiskError, Identity, LOG_BUFFER_BYTES, Log, LogOptions,
    PidFile, RocksLogDevice, RocksStateOptions, STATE_BUFFER_BYTES, Snapshots, StateDirectories,
    StateError, StateStore, StorageErrorKind,
};
use crate::types::{Frontend as Registered, FrontendKind, NodeId, Ports};

/// The options of a start.
#[derive(Clone)]
pub struct StartOptions {
    /// The configuration of the frontend.
    pub config: Config,
    /// Frontends through which to join at the first start. If there are none, the first start
    /// founds a cluster.
    pub helpers: Vec<String>,
    /// The token with which the first start joins, instead of the join secret.
    pub join_token: Option<String>,
    /// The configuration file. The join secret lies beside it.
    pub conf_file: Option<PathBuf>,
    /// The module with which a new cluster starts by default. Empty if the program has none.
    pub default_module: Bytes,
    /// The file of another first module.
    pub module: Option<PathBuf>,
    /// A password for `root`, which this start sets.
    pub root_password: Option<RootPassword>,
    /// Sets the filter of the program's log, if that can be changed.
    pub set_log_level: Option<SetLogLevel>,
    /// The audit log.
    pub audit: Audit,
    /// Receives the reason why a first start waits.
    pub progress: watch::Sender<String>,
}

/// A running frontend.
pub struct Frontend {
    /// The open data directory. It stays locked while the frontend runs.
    directory: DataDirectory,
    pid_file: Option<PidFile>,
    cluster: Cluster,
    health: Health,
    log: Log,
    state: Arc<StateDirectories>,
    expelled: Expelled,
    readiness: Readiness,
    /// The time at which the stop began.
    left: OnceLock<Instant>,
    /// Cancelled later in the stop, after the transfer of leadership. From then on the servers for
    /// clients refuse new statements.
    draining: CancellationToken,
    clients: ClientRuntime,
    local: Local,
    audit: Audit,
    tasks: RunningTasks,
    /// Stops the server for other frontends.
    stop_peers: CancellationToken,
}

impl Frontend {
    /// Starts a frontend. Returns once it accepts clients; it may not know a leader yet.
    ///
    /// `stop` cancels a start that waits to join a cluster. `tell` gets a sentence about each
    /// lasting step, such as the founding of a cluster. The step stays in force if the start fails
    /// afterwards.
    ///
    /// # Errors
    /// The reason why it cannot start. A failed first start leaves no files behind.
    pub async fn start(
        options: StartOptions,
        stop: CancellationToken,
        tell: &(dyn Fn(&str) + Sync),
    ) -> Result<Self, StartError> {
        let config = options.config.clone();
        refuse_second(&config)?;
        Self::open(options, stop, tell).await.map_err(|error| heal::plan_after(error, &config))
    }

    async fn open(
        options: StartOptions,
        stop: CancellationToken,
        tell: &(dyn Fn(&str) + Sync),
    ) -> Result<Self, StartError> {
        let config = &options.config;
        let (tls, watching) = watched_tls(config)?;
        let (registered, environment) = (registered(config), environment(config, &tls)?);
        let dial = Redial(Arc::new(SecureTcp(Arc::clone(&tls))));
        let clients = ClientRuntime::start(config.budget.threads)?;
        let limits = ConnectionLimits::of_process(clients.handle());
        let listeners = Listeners::bind(config).await?;
        let probes = Probes::serve(listeners.http, &options, &clients, &limits, &tls)?;
        let first_module = first_module(&options).await?;
        let pid_file = claim_machine(config, &tls)?;
        let entered = Entered::new(DataDirectory::open(&config.meta_dir)?);
        let port = (&listeners.edit_log, &limits, &tls);
        let arrival = Arrival::new(&options, (&registered, &environment), &dial, port);
        let must_replay = arrival.heal(entered.directory(), &stop, tell).await?;
        let (identity, helpers) = arrival.identity(entered.directory(), &stop, tell).await?;
        let directory = entered.keep();

        probes.step("opening the databases");
        let (disk, log, state) = open_databases(&directory, identity.node, config)?;
        let snapshots = open_snapshots(&directory, &log, &state)?;
        let runtime = engine::runtime(config, &directory.modules())?;
        probes.step("recovering the state");
        let crash_marker = recover_state(&directory, &log, &state, &runtime, must_replay);
        let parts = Parts {
            identity,
            frontend: registered,
            environment,
            node: NodeOptions { dial: Arc::new(dial), ..node_options(&identity, config, &log)? },
            log: log.clone(),
            state: Arc::clone(&state) as Arc<dyn StateStore>,
            snapshots: Arc::clone(&snapshots),
            runtime,
            documents: Arc::new(Stores::of_frontend(config)),
            disk: Arc::clone(&disk) as Arc<dyn DiskSpace>,
            check_folders: Some(check_folders(&directory)),
            members: directory.members()?,
            helpers,
            first_module,
            builtin: builtin(&options),
            crash_marker,
            set_log_level: options.set_log_level.clone(),
            audit: options.audit.clone(),
            decorator: Arc::new(Undecorated),
        };
        let assembly = assemble(parts).await.map_err(|error| cause(error, &log, &state))?;

        let backups = backup_source(&assembly.cluster, snapshots, &log);
        let (access, stop_peers) =
            serve_peers(&assembly, &backups, listeners.edit_log, &limits, &tls);
        may_serve(assembly.admit().await, &options, &assembly.cluster, &stop_peers).await?;

        let Assembly { cluster, health, report, expelled, sessions, mut tasks, .. } = assembly;
        let protected = protection::begin(options.root_password, &cluster, &mut tasks);
        let (readiness, draining) = (Readiness::new(&health, &protected), CancellationToken::new());
        let local = Local::new(&cluster, &sessions, clients.handle());
        let backups = scheduled_backups(&mut tasks, &cluster, backups, &local);
        let services: Arc<dyn FrontendServices> = Arc::new(LocalServices {
            sessions: Arc::clone(&sessions),
            health: health.clone(),
            report,
            log: log.clone(),
            healing_metrics: heal::metrics(&config.meta_dir),
            connection_limits: limits,
            tls,
            backups,
            subscriptions: Subscriptions::of(&cluster, draining.clone()),
            live_events: LiveEvents::of(&cluster, &sessions.settings().memory, draining.clone()),
            live_queries: LiveQueries::of(&cluster, &sessions.settings().memory, draining.clone()),
            stream_places: StreamPlaces::default(),
            readiness: readiness.clone(),
            local: local.clone(),
        });
        let ports = [listeners.query, listeners.rpc, listeners.rest];
        serve_clients(&clients, ports, &services, [&protected, &draining]);
        add_tasks(&mut tasks, &health, &log, access, watching, protected, &sessions);
        tasks.add_loop("state-flush", flush_state(cluster.clone(), disk));
        tasks.add_loop("readiness", readiness.clone().watch());
        probes.open(services, &mut tasks);
        Ok(Self {
            directory,
            pid_file,
            cluster,
            health,
            log,
            state,
            expelled,
            readiness,
            left: OnceLock::new(),
            draining,
            clients,
            local,
            audit: options.audit,
            tasks: tasks.start(),
            stop_peers,
        })
    }

    /// The cluster, generation and node id of the frontend.
    pub fn identity(&self) -> &Identity {
        self.cluster.identity()
    }

    /// Returns the access for other parts of this program.
    pub fn local(&self) -> Local {
        self.local.clone()
    }

    /// Returns the reason why clients should not use the frontend now, or `None` if it is ready.
    pub fn not_ready(&self) -> Option<String> {
        self.readiness.problem()
    }

    /// Waits until the state contains an active module. That takes a moment on a new frontend: a
    /// founder installs the first module, and other frontends receive the state.
    pub async fn usable(&self) {
        self.cluster.until_checked().await;
        let mut applied = self.cluster.machine().subscribe();
        while self.cluster.machine().view().active().is_none() {
            if applied.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Waits until this frontend cannot continue: its log, its state or its Raft node has failed
    /// permanently, a background task panicked, or the frontend no longer belongs to the cluster.
    /// Returns the action that is required, and the reason. Prepares the next start to heal damage.
    pub async fn failed(&self) -> (RequiredAction, String) {
        let ending = |error: StartError| {
            let error = heal::plan_after(error, &self.cluster.config().get());
            (error.ending(), error.to_string())
        };
        let mut leadership = self.cluster.node().watch();
        let mut state = self.state.failure();
        let (mut expelled, mut defect) = (self.expelled.clone(), self.tasks.defect());
        let reason = tokio::select! {
            biased;
            _ = self.log.failed() => None,
            Ok(_) = state.wait_for(Option::is_some) => None,
            Ok(why) = expelled.wait_for(Option::is_some) => {
                let why = why.as_ref().expect("`wait_for` returns when there is a reason");
                return ending(why.clone().into());
            }
            planned = heal::until_outvoted(&self.cluster, &self.state) => return ending(planned),
            Ok(name) = defect.wait_for(Option::is_some) => {
                name.map(|name| format!("the background task '{name}' panicked"))
            }
            stopped = leadership.wait_for(|known| known.stopped.is_some()) => {
                stopped.ok().and_then(|known| known.stopped.clone())
            }
        };
        // A failed disk also stops the Raft node, which may report it first.
        if let Some(failure) = self.log.failure() {
            return ending(failure.into());
        }
        let state_failure = state.borrow().clone();
        if let Some(failure) = state_failure {
            return ending(failure.into());
        }
        (RequiredAction::Failed, reason.unwrap_or_else(|| "the Raft node stopped".to_owned()))
    }

    /// Stops the frontend: reports that it is not ready, transfers leadership, refuses new
    /// statements, waits for running ones, and closes everything. After `hurry` is cancelled,
    /// running statements get two more seconds.
    pub async fn stop(self, hurry: &CancellationToken) {
        self.leave();
        let leaving = hand_over(&self.health, "this frontend stops");
        hurry.run_until_cancelled(leaving).await;
        self.part_with_vote().await;
        self.draining.cancel();
        self.wait_for_statements(hurry).await;
        // The shutdown also transfers leadership, if that has not happened yet.
        self.cluster.node().shutdown().await;
        self.stop_peers.cancel();
        self.tasks.stop().await;
        let (log, audit) = (self.log, self.audit);
        let machine = self.cluster.machine().clone();
        let close = move || {
            machine.allow_retry();
            // The next start then has no entry to apply again.
            if let Err(error) = machine.flush() {
                tracing::warn!("cannot flush the state: {error}");
            }
            let _ = log.close();
            audit.finish();
        };
        if tokio::task::spawn_blocking(close).await.is_err() {
            tracing::warn!("the log was not closed completely");
        }
        drop(self.directory);
        drop(self.pid_file);
    }
}

/// Checks that the others admit this frontend, and that it can let clients in. Stops its node and
/// its server for the others if not.
async fn may_serve(
    admitted: Result<(), Expulsion>,
    options: &StartOptions,
    cluster: &Cluster,
    stop_peers: &CancellationToken,
) -> Result<(), StartError> {
    let checked = match admitted {
        Ok(()) => protection::check(options, cluster).await,
        Err(expulsion) => Err(expulsion.into()),
    };
    if checked.is_err() {
        cluster.node().shutdown().await;
        stop_peers.cancel();
    }
    checked
}

/// Makes the last checks before a start writes a file, and writes the file with the process id.
fn claim_machine(config: &Config, tls: &Tls) -> Result<Option<PidFile>, StartError> {
    warn_of_exposure(config, tls);
    Disk::new(config).check_start(config)?;
    pid_file(config)
}

/// Returns the source of backups, and of the copies that heal other frontends.
fn backup_source(cluster: &Cluster, snapshots: Arc<dyn Snapshots>, log: &Log) -> Backups {
    let (machine, address) = (cluster.machine().clone(), cluster.frontend().address());
    Backups::new(snapshots, machine, log.clone(), address, VERSION.to_owned())
}

/// Adds the task that takes backups on a schedule.
fn scheduled_backups(
    tasks: &mut Tasks,
    cluster: &Cluster,
    backups: Backups,
    local: &Local,
) -> Holds {
    let holds = Holds { cluster: cluster.clone(), backups, local: local.clone() };
    super::backups::schedule(tasks, &holds);
    holds
}

/// Returns the failure of a disk if there is one, because it caused the other error.
fn cause(error: StartError, log: &Log, state: &StateDirectories) -> StartError {
    match log.failure() {
        Some(failure) => StartError::Log(failure),
        None => state.failure().borrow().clone().map_or(error, StartError::State),
    }
}

/// Returns the environment of this machine. Connections profit from its look-ups of names.
fn environment(config: &Config, tls: &Tls) -> Result<Environment, StartError> {
    let here = Environment::here(DynamicConfig::new(config.clone()), tls.names().clone());
    Ok(Environment { receivers: Arc::new(Receivers::open(config)?), ..here })
}

/// Adds the tasks that a simulation does not have.
fn add_tasks(
    tasks: &mut Tasks,
    health: &Health,
    log: &Log,
    access: PeerAccess,
    certificates: CertificateWatch,
    protected: CancellationToken,
    sessions: &Sessions,
) {
    let cluster = health.cluster();
    tasks.add_loop("hangs", watch_hangs(health.clone(), log.clone()));
    tasks.add_loop("known peers", heal::note_peers(cluster.clone()));
    tasks.add_loop("damaged data", heal::delete_damaged(cluster.clone()));
    tasks.add_loop("text files", super::scrub::watch_texts(cluster.clone()));
    super::budget::watch(tasks, cluster, &sessions.settings().memory);
    tasks.add_loop("receivers", Arc::clone(&cluster.environment().receivers).watch());
    tasks.add_loop("peer access", access.run());
    tasks.add_loop("open access", warn_of_open_access(cluster.clone(), protected));
    tasks.add_loop("certificates", certificates.run_in(cluster.clone()));
}

/// Serves the other frontends. Returns the access control of the service, and a token that ends it.
fn serve_peers(
    assembly: &Assembly,
    backups: &Backups,
    listener: TcpListener,
    limits: &Arc<ConnectionLimits>,
    tls: &Arc<Tls>,
) -> (PeerAccess, CancellationToken) {
    let stop = CancellationToken::new();
    let access = PeerAccess::new(assembly.cluster.clone());
    let help = healing::service(Operations::new(assembly.health.clone()), backups.clone());
    let services = assembly.guarded_peer_services(&access).add_service(access.identify(help));
    let (known, trusted) = (access.clone(), assembly.cluster.config().get().trusted.clone());
    // A frontend that joins is a stranger at first.
    let origin = move |address| {
        if known.knows(address) {
            Origin::Frontend
        } else if trusted.is_here(address) {
            Origin::Local
        } else {
            Origin::Stranger
        }
    };
    let tls = (Arc::clone(tls), Port::EditLog);
    let connections = accept(listener, Arc::clone(limits), Arc::new(origin), tls);
    let server = raft::server().add_routes(services);
    let stopped = stop.clone().cancelled_owned();
    tokio::spawn(server.serve_with_incoming_shutdown(connections, stopped));
    (access, stop)
}

/// Opens log and state at the same time. The log may have to recover its WAL meanwhile.
fn open_databases(
    directory: &DataDirectory,
    node: NodeId,
    config: &Config,
) -> Result<(Arc<Disk>, Log, Arc<StateDirectories>), StartError> {
    let disk = Arc::new(Disk::new(config));
    disk.prepare_write(config.min_free_disk_bytes, 0);
    let [log_buffer_bytes, write_buffer_bytes] =
        [LOG_BUFFER_BYTES, STATE_BUFFER_BYTES].map(|bytes| node.stagger(bytes as u64) as usize);
    let block_cache_bytes = config.budget.block_cache_bytes() as usize;
    let options = RocksStateOptions { block_cache_bytes, write_buffer_bytes };
    let (device, state) = std::thread::scope(|scope| {
        let state = scope.spawn(|| StateDirectories::open(&directory.state(), options));
        let (log, fence) = (directory.log(), directory.fence());
        let device = RocksLogDevice::check(&log, &fence)
            .and_then(|()| RocksLogDevice::open_with(&log, &fence, log_buffer_bytes));
        (device, state.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    let (device, reserve) = (device?, Arc::clone(&disk));
    device.on_lack_of_room(move || reserve.make_room());
    let log = Log::open(device, LogOptions::default())?;
    let (state, reserve) = (state?, Arc::clone(&disk));
    state.on_lack_of_room(move || reserve.make_room());
    state.limit_row_cache(config.row_cache_bytes);
    Ok((disk, log, Arc::new(state)))
}

/// Opens the snapshots. Rebuilds the state from one of them if an operator has removed it.
fn open_snapshots(
    directory: &DataDirectory,
    log: &Log,
    state: &Arc<StateDirectories>,
) -> Result<Arc<dyn Snapshots>, StartError> {
    let (path, purged) = (directory.snapshots(), log.positions().purged);
    // RocksDB takes a damaged end of its manifest for an interrupted write, and opens older files.
    let applied = read_mark(&*state.view()).ok().and_then(|mark| mark.last);
    if let Some((applied, purged)) = applied.zip(purged)
        && applied.index < purged.index
    {
        let reason = format!("it ends at LSN {}, before the beginning of the log", applied.index);
        let damage = DiskError::new(StorageErrorKind::Damage, directory.state(), reason);
        return Err(StateError(damage).into());
    }

    match DirectorySnapshots::open(&path, Arc::clone(state), read_mark, purged) {
        Ok(snapshots) => Ok(Arc::new(snapshots)),
        // If the state is damaged, report that, because it caused the other error.
        Err(error) => {
            let damage = state.failure().borrow().clone();
            Err(damage.map_or(StartError::Snapshots(error), StartError::State))
        }
    }
}

/// Returns the options of the Raft node. Measures the log's disk for the first election.
fn node_options(
    identity: &Identity,
    config: &Config,
    log: &Log,
) -> Result<NodeOptions, StartError> {
    let profile = match config.election_profile {
        ElectionProfile::Fast => Profile::Fast,
        ElectionProfile::Lan => Profile::Lan,
        ElectionProfile::Wan => Profile::Wan,
    };
    let sync_time = log.measure_sync_time()?;
    let timing = Timing::from(profile);
    let timing =
        if config.is_set("election_profile") { timing } else { timing.following_distance() };
    tracing::info!(?sync_time, "measured the fsyncs of the log's disk");
    Ok(NodeOptions::new(identity.node, identity.cluster, identity.generation, timing))
}

fn registered(config: &Config) -> Registered {
    let address = config.frontend_address.as_str();
    let mut frontend = Registered::new(FrontendKind::Follower, address, config.edit_log_port);
    frontend.ports =
        Ports { query: config.query_port, rpc: config.rpc_port, http: config.http_port };
    frontend.version = VERSION.to_owned();
    frontend
}

fn check_folders(directory: &DataDirectory) -> CheckFolders {
    CheckFolders { copies: directory.shadow(), modules: directory.modules() }
}
