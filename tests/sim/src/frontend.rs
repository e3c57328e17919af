//! A frontend on a simulated host. `quorate::server::assemble` assembles it with a simulated disk,
//! clock and network.
//!
//! Each frontend has its own tokio runtime, which stands for its process. The world moves the clock
//! of that runtime, can pause it, and can drop it whenever all tasks wait, which ends the process.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate::access::Login;
use quorate::cluster::membership::bootstrap::{self, Joined};
use quorate::cluster::membership::initial::entry::Entry;
use quorate::cluster::membership::initial::survey;
use quorate::cluster::membership::lobby::Lobby;
use quorate::cluster::membership::standing::{Expelled, Expulsion};
use quorate::cluster::{Cluster, Environment, Health, VERSION};
use quorate::config::{Config, DynamicConfig, Setting};
use quorate::raft::{ExecutionMode, NodeOptions, Profile, Timing};
use quorate::receivers::Receivers;
use quorate::server::DiskSpace;
use quorate::server::assemble::{Assembly, Decorator, Parts, assemble};
use quorate::session::{Audit, HttpReply, Session, Sessions};
use quorate::state_machine::ROOT_USER;
use quorate::storage::log::{Log, LogOptions};
use quorate::storage::{Identity, Note};
use quorate::types::{Address, BatchHeader, Frontend, FrontendKind, Ports};
use quorate::wasm::{Request, Runtime};
use quorate_wire::{BodyPart, Codec, Failure, HttpAnswer, HttpRequest, Reply};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::context::Context;
use super::dice::Dice;
use super::disk::{self, Disk, WatchedLog, WatchedSnapshots, WatchedState};
use super::fault_injection;
use super::initial::{ABSENT_SECONDS, SET_ASIDE};
use super::network::Network;
use super::observer::Observer;
use super::oracle::Oracle;
use super::provider::{ProviderLink, RECEIVERS};
use super::warehouse::Warehouse;

/// The answer to a statement, and the LSN of the state that it was read from.
pub(super) type Answered = (Result<Reply, Failure>, u64);

/// A statement on its way to a session, and the receiver of the answer.
type Asked = (Request, oneshot::Sender<Answered>);

/// A client's end of a session. Dropping it ends the session.
pub(super) struct Connection(mpsc::UnboundedSender<Asked>);

impl Connection {
    /// Runs a statement and returns the answer, or `None` if the process of the frontend has ended.
    pub async fn ask(&self, request: Request) -> Option<Answered> {
        let (answer, answered) = oneshot::channel();
        self.0.send((request, answer)).ok()?;
        answered.await.ok()
    }
}

/// Handles to a running frontend.
#[derive(Clone)]
pub(super) struct Running {
    pub cluster: Cluster,
    pub health: Health,
    expelled: Expelled,
    defect: watch::Receiver<Option<&'static str>>,
    sessions: Arc<Sessions>,
    /// By session id, the LSN that the newest answer was read from.
    answered: Arc<Mutex<BTreeMap<u64, u64>>>,
    handle: Handle,
}

impl Running {
    /// Opens a session.
    pub fn connect(&self) -> Option<Connection> {
        let mut session = self.sessions.open(Ipv4Addr::LOCALHOST.into()).ok()?;
        session.admit(root(&self.sessions));
        let (connection, asked) = mpsc::unbounded_channel();
        self.handle.spawn(serve(session, asked, Arc::clone(&self.answered)));
        Some(Connection(connection))
    }

    /// Returns the reason why the frontend does not belong to the cluster any more, once the
    /// frontend has found that out.
    pub fn expelled(&self) -> Option<Expulsion> {
        self.expelled.borrow().clone()
    }

    /// Returns the name of the background task that panicked, if any.
    pub fn defect(&self) -> Option<&'static str> {
        *self.defect.borrow()
    }

    /// Returns the runtime of this frontend.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

/// Returns the login of `root`.
fn root(sessions: &Sessions) -> Login {
    let accounts = sessions.logins().accounts();
    let caller = accounts.caller(ROOT_USER, None).expect("root cannot be dropped");
    let account = accounts.users()[&ROOT_USER].name.clone();
    Login {
        caller,
        account,
        token: None,
        until_us: None,
        external: None,
        provider_token: None,
        password: None,
    }
}

async fn serve(
    mut session: Session,
    mut asked: mpsc::UnboundedReceiver<Asked>,
    answered: Arc<Mutex<BTreeMap<u64, u64>>>,
) {
    while let Some((request, answer)) = asked.recv().await {
        let result = match request {
            Request::Text(sql) => session.execute(&sql).await,
            Request::Bytes(request) => session.execute_bytes(request).await,
            Request::Http(packed) => match HttpRequest::unpack(&packed) {
                Ok(request) => Ok(reply(session.execute_http(request).await)),
                Err(error) => panic!("a simulated client sent no HTTP request: {error}"),
            },
        };
        let lsn = answered.lock().remove(&session.id());
        // Fails if the client has closed its connection.
        let _ = answer.send((result, lsn.unwrap_or_else(|| session.last_lsn())));
    }
}

/// Returns an HTTP answer as its client gets it, with the contents of documents.
fn reply(answer: HttpReply) -> Reply {
    let HttpReply { status, headers, body } = answer;
    let body = body.into_iter().map(|part| BodyPart::Bytes(part.into())).collect();
    Reply::http(HttpAnswer { status, headers, body })
}

/// The parameters of a frontend's start.
pub(super) struct Launch {
    pub host: usize,
    pub address: String,
    /// Addresses of frontends to join through, or to ask for the other frontends.
    pub helpers: Vec<String>,
    /// The value of the key `initial_members`.
    pub initial_members: String,
    /// Runs modules: with the WebAssembly engine, or as code that is compiled into the simulation.
    pub runtime: Runtime,
    /// The file of the first module, which the founder installs.
    pub first_module: Bytes,
    /// Number of this start, counted over all hosts.
    pub start: u64,
    /// Probability that the process ends between a write and its fsync, in millionths.
    pub crash_rate: Arc<AtomicU64>,
    /// Lead of the host's wall clock over simulated time, in milliseconds. Changes while the
    /// process runs.
    pub skew_ms: Arc<AtomicI64>,
}

/// The process of a frontend.
pub(super) struct Process {
    runtime: tokio::runtime::Runtime,
    epoch: Instant,
    /// The time on the clock of the process, in milliseconds since its start.
    local_ms: u64,
    crash: Arc<Notify>,
    phase: Arc<Mutex<Phase>>,
}

/// The phase of a process.
#[derive(Clone, Default)]
pub(super) enum Phase {
    /// The frontend reads its disk or joins the cluster.
    #[default]
    Starting,
    /// The frontend serves clients.
    Running(Running),
    /// The frontend refused to start, for this reason.
    Refused(String),
}

impl Process {
    /// Starts a frontend.
    pub fn start(
        launch: Launch,
        disk: &Disk,
        network: &Arc<Network>,
        oracle: &Arc<Mutex<Oracle>>,
        context: &Arc<Context>,
    ) -> Self {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
        let runtime = runtime.expect("a runtime without threads");
        let (crash, phase) = (Arc::new(Notify::new()), Arc::<Mutex<Phase>>::default());
        let epoch = runtime.block_on(async { Instant::now() });
        let host = SimulatedHost {
            launch,
            disk: disk.clone(),
            network: Arc::clone(network),
            oracle: Arc::clone(oracle),
            context: Arc::clone(context),
            crash: Arc::clone(&crash),
        };
        let later = Arc::clone(&phase);
        runtime.spawn(async move {
            *later.lock() = match host.start().await {
                Ok(running) => Phase::Running(running),
                Err(why) => Phase::Refused(why),
            };
        });
        Self { runtime, epoch, local_ms: 0, crash, phase }
    }

    /// Returns the phase of the process.
    pub fn phase(&self) -> Phase {
        self.phase.lock().clone()
    }

    /// Returns the handles to the frontend, if it serves.
    pub fn running(&self) -> Option<Running> {
        match self.phase() {
            Phase::Running(running) => Some(running),
            Phase::Starting | Phase::Refused(_) => None,
        }
    }

    /// Runs the process for one millisecond of its clock. Returns false if a fault has ended it.
    pub fn run(&mut self) -> bool {
        self.local_ms += 1;
        let until = self.epoch + Duration::from_millis(self.local_ms);
        let crash = Arc::clone(&self.crash);
        self.runtime.block_on(async move {
            tokio::select! {
                biased;
                () = crash.notified() => false,
                () = tokio::time::sleep_until(until) => true,
            }
        })
    }

    /// Moves the clock of the process forward after a pause. All timers that were due during the
    /// pause fire late.
    pub fn jump(&mut self, ms: u64) {
        self.local_ms += ms;
        self.runtime.block_on(tokio::time::advance(Duration::from_millis(ms)));
    }
}

/// Provides the simulated parts of a frontend.
struct SimulatedHost {
    launch: Launch,
    disk: Disk,
    network: Arc<Network>,
    oracle: Arc<Mutex<Oracle>>,
    context: Arc<Context>,
    crash: Arc<Notify>,
}

impl SimulatedHost {
    /// Reads or requests the identity and starts the frontend: `quorate::server::start` with
    /// simulated parts.
    async fn start(self) -> Result<Running, String> {
        let Launch { host, ref address, ref helpers, ref runtime, .. } = self.launch;
        let environment = self.environment();
        let frontend = registered(address);
        let identity = self.identity(&frontend, &environment).await?;
        let helpers =
            [helpers.clone(), environment.config.get().members.others(&frontend)].concat();
        let device = Arc::new(WatchedLog {
            log: Arc::clone(&self.disk.log),
            host,
            context: Arc::clone(&self.context),
            oracle: Arc::clone(&self.oracle),
            crash: Arc::clone(&self.crash),
            crash_rate: Arc::clone(&self.launch.crash_rate),
        });
        let (log, writer) =
            Log::open_stepped(device, LogOptions::default()).map_err(|error| error.to_string())?;
        tokio::spawn(disk::drive(writer, self.disk.clone(), Arc::clone(&self.context)));
        let state = Arc::clone(&self.disk.state);
        let snapshots = Arc::new(WatchedSnapshots {
            snapshots: Arc::clone(&self.disk.snapshots),
            state: Arc::clone(&state),
            context: Arc::clone(&self.context),
            crash: Arc::clone(&self.crash),
        });
        let observer = Arc::new(Observer {
            host,
            snapshots: Arc::clone(&snapshots),
            oracle: Arc::clone(&self.oracle),
            context: Arc::clone(&self.context),
            answered: Arc::default(),
        });
        let assembly = assemble(Parts {
            identity,
            frontend,
            node: self.node_options(identity, &environment),
            environment,
            log,
            state: Arc::new(WatchedState { state, context: Arc::clone(&self.context) }),
            snapshots,
            runtime: runtime.clone(),
            documents: Arc::new(Warehouse(Arc::clone(&self.context))),
            disk: Arc::clone(&self.disk.space) as Arc<dyn DiskSpace>,
            check_folders: None,
            members: self.disk.members.lock().clone(),
            helpers,
            first_module: self.launch.first_module.clone(),
            builtin: Some(self.launch.first_module.clone()),
            crash_marker: None,
            set_log_level: None,
            audit: Audit::off(),
            decorator: Arc::clone(&observer) as Arc<dyn Decorator>,
        });
        let assembly = assembly.await.map_err(|error| error.to_string())?;
        let handle = Handle::current();
        self.network.listen(host, handle.clone(), assembly.peer_services());
        assembly.admit().await.map_err(|expulsion| expulsion.to_string())?;
        let Assembly { cluster, health, expelled, sessions, tasks, .. } = assembly;
        if fault_injection::is_wanted(&self.context) {
            tokio::spawn(fault_injection::keep(cluster.clone(), self.context));
        }
        let defect = tasks.start().defect();
        let answered = Arc::clone(&observer.answered);
        Ok(Running { cluster, health, expelled, defect, sessions, answered, handle })
    }

    /// Reads the identity from the disk, or joins the cluster through the helpers.
    async fn identity(
        &self,
        frontend: &Frontend,
        environment: &Environment,
    ) -> Result<Identity, String> {
        let (dial, config) = (self.network.dialer(self.launch.host), environment.config.get());
        if let Some(known) = self.disk.identity() {
            let others = config.members.others(frontend);
            let is_obsolete = matches!(self.disk.notes.get(Note::Obsolete), Ok(Some(_)));
            if is_obsolete || survey::is_dropped(&*dial, &others, &known).await {
                return Err(SET_ASIDE.to_owned());
            }
            return Ok(known);
        }
        let join_nonce =
            *self.disk.join_nonce.lock().get_or_insert_with(|| self.context.dice.next());
        let (helpers, stop) = (&self.launch.helpers, CancellationToken::new());
        let tell = |_: &str| {};
        let joined = if config.members.is_set() {
            let lobby = &Lobby::new(frontend, &config.members, join_nonce);
            self.network.listen(self.launch.host, Handle::current(), lobby.routes());
            let entrant = join_nonce.into();
            let entry = Entry { dial: &*dial, frontend, environment, helpers, lobby, entrant };
            entry.run(&tell).await
        } else {
            bootstrap::join(&*dial, helpers, frontend, environment, &tell, join_nonce, &stop)
                .await
                .map(Some)
        };
        let Some(Joined { identity, members, .. }) = joined.map_err(|error| error.to_string())?
        else {
            let identity = bootstrap::founder(self.context.dice.next());
            self.disk.stamp(identity);
            // The world must see the new cluster before its first log entry.
            tokio::time::sleep(Duration::from_millis(2)).await;
            return Ok(identity);
        };
        *self.disk.members.lock() = members;
        self.oracle.lock().is(self.launch.host, identity.node);
        self.disk.stamp(identity);
        Ok(identity)
    }

    fn environment(&self) -> Environment {
        let config = configuration(&self.context.dice, &self.launch.initial_members);
        let mut environment = Environment::unknown(DynamicConfig::new(config));
        environment.notes = self.disk.notes.clone();
        let (world, skew) = (Arc::clone(&self.context), Arc::clone(&self.launch.skew_ms));
        environment.clock = Arc::new(move || {
            let now_ms = world.wall_ms().saturating_add_signed(skew.load(Ordering::Relaxed));
            (now_ms * 1000).cast_signed()
        });
        let world = Arc::clone(&self.context);
        environment.entropy = Arc::new(move || {
            let words = std::array::from_fn::<_, 4, _>(|_| world.entropy.next().to_le_bytes());
            words.concat().try_into().expect("four words have 32 bytes")
        });
        environment.receivers = Arc::new(Receivers::of_text(RECEIVERS).expect("the text is right"));
        environment.transport = Arc::new(ProviderLink(Arc::clone(&self.context)));
        environment.execution_mode = ExecutionMode::Inline;
        environment
    }

    fn node_options(&self, identity: Identity, environment: &Environment) -> NodeOptions {
        let Identity { cluster, generation, node, .. } = identity;
        let timing = Timing::from(Profile::Fast).following_distance();
        let mut options = NodeOptions::new(node, cluster, generation, timing);
        options.client = self.launch.start;
        // Logs are short here, so half of the frontends prefer a snapshot to a few entries.
        if node.0.is_multiple_of(2) {
            options.snapshot_overhead = std::time::Duration::from_millis(2);
        }
        let (world, clock) = (Arc::clone(&self.context), environment.clone());
        options.stamp = Arc::new(move || {
            let mut entropy = [0; 16];
            entropy[..8].copy_from_slice(&world.dice.next().to_le_bytes());
            entropy[8..].copy_from_slice(&world.dice.next().to_le_bytes());
            BatchHeader { time_us: clock.now_us(), entropy }
        });
        options.dial = self.network.dialer(self.launch.host);
        options
    }
}

/// Returns the configuration of a frontend. The snapshot limits are small, so that a seed takes
/// many snapshots and purges the log many times. Addresses are set, so that none is read from the
/// system.
fn configuration(dice: &Dice, initial_members: &str) -> Config {
    let absent_seconds = if initial_members.is_empty() { 0 } else { ABSENT_SECONDS };
    let number = |range: RangeInclusive<u64>| dice.within(&range).to_string();
    let settings = [
        ("insecure", "true".to_owned()),
        ("bind_address", "127.0.0.1".to_owned()),
        ("frontend_address", "127.0.0.1".to_owned()),
        ("initial_members", initial_members.to_owned()),
        ("absent_frontend_seconds", absent_seconds.to_string()),
        ("snapshot_log_entries", number(50..=800)),
        ("snapshot_interval_seconds", number(2..=10)),
        // Transfers of snapshots take so long that faults interrupt them.
        ("snapshot_max_bytes_per_second", number(256 << 10..=2 << 20)),
        ("log_retention_entries", number(0..=60)),
        // Clocks jump by up to ten minutes, which must stay below this limit.
        ("max_bdbje_clock_delta_ms", "3600000".to_owned()),
    ];
    let setting = |(key, value): (&str, String)| {
        (key.to_owned(), Setting { value, source_name: "simulation".to_owned() })
    };
    let settings = settings.into_iter().map(setting).collect();
    Config::from_settings(&settings).expect("the values fit their keys")
}

/// Returns the registry entry for the frontend at an address.
pub(super) fn registered(address: &str) -> Frontend {
    let Address { host, port } = address.parse().expect("the address is valid");
    let mut frontend = Frontend::new(FrontendKind::Follower, host, port);
    frontend.ports = Ports { query: 9030, rpc: 9020, http: 8030 };
    frontend.version = VERSION.to_owned();
    frontend
}
