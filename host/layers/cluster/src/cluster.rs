//! Manages a cluster of frontends: founding, joining, membership, health and modules.
//!
//! Raft identifies voters by id and address. The replicated registry identifies frontends by name,
//! ports and kind. This layer keeps both consistent.
//!
//! [`Cluster`] is the handle that this layer and the layers above share. It proposes commands and
//! gives access to state, Raft node and configuration. [`Health`] reports the status of this
//! frontend and asks the others for theirs. [`Operations`] carries out membership changes and
//! leadership transfers.
//!
//! `server::tasks` starts these background tasks:
//!
//! | task | work |
//! |---|---|
//! | [`Founding`](membership::founding::Founding) | founder: initialises the log, installs the first module |
//! | [`Announcement`](membership::announce::Announcement) | registers this frontend's address, ports and version |
//! | [`RemovalWatch`](membership::standing::RemovalWatch) | detects that this frontend was dropped |
//! | `membership::helper_watch` | asks silent helpers again; stops a lone frontend that finds its copy there |
//! | [`keep_membership`](membership::keeper::keep_membership) | leader: changes Raft's membership until it matches the registry |
//! | [`tend_further`](membership::initial::further::tend_further) | takes a vote again that a stop gave back; leader: drops absent frontends |
//! | [`Subscription`](membership::subscription::Subscription) | observer: receives the committed log from another frontend |
//! | [`watch_commits`](health::commits::watch_commits) | records the commit time of LSNs, to measure lag |
//! | [`report_health`](health::report::report_health) | leader: asks all frontends for their status, for monitoring |
//! | [`check_digests`](health::agreement::check_digests) | compares state digests; quarantines a state that is outvoted |
//! | [`confirm_digest_barriers`](health::digest_barriers::confirm_digest_barriers) | compares state digests at digest barriers |
//! | `aborts::Amender` | amends the log by committed aborts; fetches a snapshot for a state that cannot go on |
//! | [`ModuleCheck`](modules::install::ModuleCheck) | loads installed modules and acknowledges them in the log |
//! | [`announce_release`](upgrade::announce_release) | registers the levels and the module of this program |
//! | [`log_waiting`](upgrade::log_waiting) | logs that a level or the module of this program waits |
//! | [`migrate`](modules::migration::migrate) | leader: migrates a module's rows, step by step |
//! | [`run_jobs`](modules::jobs::run_jobs) | leader: runs the active module's jobs when they are due |
//! | [`RequestSender`](modules::sender::RequestSender) | leader: sends the requests in modules' outboxes |
//! | [`purge`](modules::purge::purge) | leader: removes the rows of a module that is no longer installed |
//! | [`run_schedule`](modules::schedule::run_schedule) | leader: activates a module at its scheduled time |
//!
//! [`membership::peer_access`] decides which addresses may call `edit_log_port`. It needs the real
//! network, so only `server::start` starts it, and not the simulation.
//!
//! When a frontend starts, [`membership::bootstrap`] determines its identity, and
//! [`membership::start_check`] asks the others whether its data directory is a copy.
//! `membership::admission` checks a frontend that wants to join. Frontends ask each other for their
//! status and never write it to the log, so an idle cluster writes nothing.

pub mod aborts;
pub mod changes;
mod connections;
pub mod copies;
mod documents;
mod due;
mod environment;
pub mod health;
mod kill;
pub mod membership;
pub mod modules;
mod outage;
pub mod service;
mod time;
pub mod upgrade;

use std::sync::Arc;
use std::time::Duration;

use connections::Connections;
pub use environment::{Clock, Environment, Resolver};
use futures_util::FutureExt;
pub use health::Health;
use health::causes::Causes;
pub use kill::KillConnection;
pub use membership::Operations;
use membership::dispute::Dispute;
use membership::initial::Turns;
use modules::sender::SenderStop;
use modules::shares::Shares;
pub use outage::Outage;
use quorate_wire::{Failure, errors};
use tokio::sync::{RwLock, RwLockWriteGuard};
use tokio::task::JoinError;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::config::DynamicConfig;
use crate::raft::{self, ExecutionMode, Node, ProposeError};
use crate::state_machine::{ConfirmError, Machine};
use crate::storage::{Identity, Note};
use crate::types::{Action, Caller, Frontend, HostCommand, Lsn, Outcome, Rejection};

/// Time limit for a command that this frontend itself proposes: from a background task, or because
/// another frontend asked for it. After a timeout, a background task reads the state and decides
/// again.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time that an answer to a client waits until a majority has the same state digest at a
/// digest barrier (see `state_machine::digest_barriers`). After it, the client gets the error that
/// the outcome is unknown.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time that the answer to a write waits until this frontend has applied the write, once
/// the outcome is known.
const OWN_APPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// A leader from which this frontend has received nothing for this time counts as unreachable.
const LEADER_SILENT: Duration = Duration::from_secs(1);
/// The round trips of TCP's and TLS's handshakes and of one call.
const CALL_ROUND_TRIPS: u32 = 3;

/// Version of this program, as `SHOW FRONTENDS` prints it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A handle to the running frontend: its identity, replicated state, Raft node and configuration.
/// Clones share the same frontend and are cheap.
#[derive(Clone)]
pub struct Cluster {
    inner: Arc<Inner>,
}

struct Inner {
    identity: Identity,
    frontend: Frontend,
    machine: Machine,
    node: Node,
    connections: Connections,
    environment: Environment,
    started_us: u64,
    start_number: u64,
    causes: Causes,
    dispute: Dispute,
    turns: Turns,
    shares: Shares,
    sender_stop: SenderStop,
    outage: Outage,
    /// Locked for reading by each installation of a module that runs on this frontend.
    installations: RwLock<()>,
    /// Cancelled when a leader has called, or the others were asked and have not objected.
    checked: CancellationToken,
}

impl Cluster {
    /// Creates the handle. `frontend` has the address, ports and version to register for this
    /// frontend.
    pub fn new(
        identity: Identity,
        frontend: Frontend,
        machine: Machine,
        node: Node,
        environment: Environment,
    ) -> Self {
        let inner = Inner {
            started_us: environment.now_us(),
            start_number: rand::random_range(1..=u64::MAX),
            connections: Connections::default(),
            causes: Causes::default(),
            dispute: Dispute::default(),
            turns: Turns::default(),
            shares: Shares::default(),
            sender_stop: SenderStop::default(),
            outage: Outage::default(),
            installations: RwLock::default(),
            checked: CancellationToken::new(),
            identity,
            frontend,
            machine,
            node,
            environment,
        };
        Self { inner: Arc::new(inner) }
    }

    /// Makes new installations of modules on this frontend wait until the guard is dropped. Returns
    /// none while an installation runs.
    pub fn pause_installations(&self) -> Option<RwLockWriteGuard<'_, ()>> {
        self.inner.installations.try_write().ok()
    }

    /// Cluster, generation and node id of this frontend.
    pub fn identity(&self) -> &Identity {
        &self.inner.identity
    }

    /// The address, ports and version to register for this frontend.
    pub fn frontend(&self) -> &Frontend {
        &self.inner.frontend
    }

    /// The replicated state.
    pub fn machine(&self) -> &Machine {
        &self.inner.machine
    }

    /// The Raft node.
    pub fn node(&self) -> &Node {
        &self.inner.node
    }

    /// The means by which this frontend lets its clients go while it cannot serve.
    pub fn outage(&self) -> &Outage {
        &self.inner.outage
    }

    /// The clock, name resolution and configuration that this frontend uses.
    pub fn environment(&self) -> &Environment {
        &self.inner.environment
    }

    /// The configuration in force.
    pub fn config(&self) -> &DynamicConfig {
        &self.inner.environment.config
    }

    /// Returns the wall clock in microseconds since 1970, or 0 if it is unknown. Applying an entry
    /// never reads it.
    pub fn clock_us(&self) -> i64 {
        (self.inner.environment.clock)()
    }

    /// The wall clock at the start of this frontend, in microseconds since 1970.
    pub fn started_us(&self) -> u64 {
        self.inner.started_us
    }

    /// A random number for this start. It distinguishes processes that run with the same node id,
    /// for example on a copied data directory.
    pub(in crate::cluster) fn start_number(&self) -> u64 {
        self.inner.start_number
    }

    fn causes(&self) -> &Causes {
        &self.inner.causes
    }

    fn dispute(&self) -> &Dispute {
        &self.inner.dispute
    }

    fn turns(&self) -> &Turns {
        &self.inner.turns
    }

    /// Waits until a leader has called this frontend, or the others were asked once and none has
    /// said that it no longer belongs to the cluster.
    pub async fn until_checked(&self) {
        self.inner.checked.cancelled().await;
    }

    /// Writes or removes a note for the next start. Logs a failure and returns false.
    async fn note(&self, note: Note, text: Option<String>) -> bool {
        let notes = self.inner.environment.notes.clone();
        let written = self.blocking(move || notes.set(note, text)).await;
        if let Ok(Err(error)) = &written {
            crate::logging::warn!("cannot write the file '{}': {error}", note.file());
        }
        matches!(written, Ok(Ok(())))
    }

    /// Returns whether this frontend leads with a majority, or had contact with a leader within the
    /// last second.
    fn hears_leader(&self) -> bool {
        self.inner.node.leader_heard().is_some_and(|age| age < self.at_distance(LEADER_SILENT))
    }

    /// Returns a time limit of a local network, extended by the round trips of a new connection and
    /// a call if those count.
    fn at_distance(&self, limit: Duration) -> Duration {
        let trips = CALL_ROUND_TRIPS * self.inner.node.round_trip();
        if trips < limit / 4 { limit } else { limit + trips }
    }

    /// Proposes a host command for a client, and waits for this frontend to apply it as
    /// [`wait_written`](Self::wait_written) does. Returns the LSN of the command if it succeeded.
    ///
    /// # Errors
    /// A refusal by the state, no leader before the deadline, or an unknown outcome.
    pub async fn run(
        &self,
        caller: &Caller,
        command: HostCommand,
        deadline: Instant,
    ) -> Result<Lsn, Failure> {
        let (lsn, outcome) = self.outcome(caller, command, deadline).await?;
        self.wait_written(lsn, deadline).await;
        self.answer(lsn, outcome, deadline).await
    }

    /// Works as [`run`](Self::run), but gives this frontend more time to apply the command: until
    /// `deadline` instead of a second. For callers that then read the state of this frontend.
    async fn run_applied(
        &self,
        caller: &Caller,
        command: HostCommand,
        deadline: Instant,
    ) -> Result<Lsn, Failure> {
        let (lsn, outcome) = self.outcome(caller, command, deadline).await?;
        // The outcome is known already, so it is no error if this frontend applies the entry later.
        let _ = self.wait_applied(lsn, deadline).await;
        self.answer(lsn, outcome, deadline).await
    }

    async fn outcome(
        &self,
        caller: &Caller,
        command: HostCommand,
        deadline: Instant,
    ) -> Result<(Lsn, Outcome), Failure> {
        command.check_level(self.machine().view().level())?;
        let proposer = self.inner.node.proposer();
        let proposed = proposer.propose(caller, Action::Host(command), deadline).await;
        proposed.map_err(|error| error.failure())
    }

    async fn answer(&self, lsn: Lsn, outcome: Outcome, deadline: Instant) -> Result<Lsn, Failure> {
        self.wait_confirmed(lsn, deadline).await?;
        match outcome {
            Outcome::Applied(_) => Ok(lsn),
            Outcome::Refused(failure) => Err(failure),
            Outcome::Rejected(Rejection::Stale) => Err(ProposeError::OutcomeUnknown.failure()),
            Outcome::Rejected(rejection) => Err(rejection.failure()),
        }
    }

    /// Waits until this frontend has applied a write whose outcome is known, so that other sessions
    /// here see the write once it is answered. Returns after a second even if the write is not
    /// applied, because a frontend that is behind may need minutes. The session that wrote waits
    /// for the LSN in its next statement.
    pub async fn wait_written(&self, lsn: Lsn, deadline: Instant) {
        let deadline = deadline.min(Instant::now() + OWN_APPLY_TIMEOUT);
        let _ = self.wait_applied(lsn, deadline).await;
    }

    /// Waits until this frontend has applied an LSN.
    ///
    /// # Errors
    /// If the deadline passes first.
    pub async fn wait_applied(&self, lsn: Lsn, deadline: Instant) -> Result<(), Failure> {
        self.inner.machine.wait_applied(lsn, deadline.into_std()).await.map_err(|_| {
            let applied = self.inner.machine.applied().lsn;
            let message = format!(
                "this frontend did not apply LSN {lsn} in time, it has only reached LSN {applied}; \
                 use another frontend, or raise query_timeout"
            );
            Failure::of(errors::LAGGING, message)
        })
    }

    /// Waits, at most a second, until this frontend has applied all entries that were committed
    /// before the call. Callers then check again whether they must register something: after a
    /// start, the applied registry may be old and lack what this frontend registered before.
    ///
    /// # Errors
    /// If no leader answers, or this frontend applies the entries too slowly.
    async fn catch_up(&self) -> Result<(), Failure> {
        self.catch_up_until(Instant::now() + self.at_distance(LEADER_SILENT)).await
    }

    /// Waits until this frontend has applied all entries that were committed before the call.
    ///
    /// # Errors
    /// If no leader answers or the deadline passes first.
    pub async fn catch_up_until(&self, deadline: Instant) -> Result<(), Failure> {
        let committed = self.node().read_index().get(deadline).await;
        let committed = committed.map_err(|error| error.failure())?;
        self.wait_applied(committed, deadline).await
    }

    /// Proposes a command of this frontend itself. Works as [`run_applied`](Self::run_applied) with
    /// a deadline of [`COMMAND_TIMEOUT`].
    async fn propose(&self, command: HostCommand) -> Result<Lsn, Failure> {
        self.run_applied(&Caller::HOST, command, Instant::now() + COMMAND_TIMEOUT).await
    }

    /// Waits until the outcome of the entry at `lsn` may be sent to a client: until a majority of
    /// the voters has the same state digest at the last digest barrier before that entry. Returns
    /// at once if there is no unconfirmed barrier.
    ///
    /// # Errors
    /// Outcome unknown, if no majority confirms before the deadline or within five seconds, or if
    /// the state is quarantined.
    pub async fn wait_confirmed(&self, lsn: Lsn, deadline: Instant) -> Result<(), Failure> {
        if self.inner.machine.is_confirmed(lsn) {
            return Ok(());
        }
        let deadline = deadline.min(Instant::now() + CONFIRM_TIMEOUT);
        let confirmed = self.inner.machine.wait_confirmed(lsn, deadline.into_std()).await;
        confirmed.map_err(|doubt| {
            let message = match &doubt {
                ConfirmError::Late(changed) => format!(
                    "the outcome is unknown: the statement is in the log at LSN {lsn}. The module \
                     or its rows changed at LSN {changed}, and no majority of the voters has \
                     confirmed in time that their states are equal since then. Check the effect of \
                     the statement on a frontend that reaches a majority before you run it again"
                ),
                ConfirmError::Quarantined(_) => format!(
                    "the outcome is unknown: the statement is in the log at LSN {lsn}, but this \
                     frontend cannot serve: {doubt}. Check its effect on another frontend"
                ),
            };
            Failure::of(errors::OUTCOME_UNKNOWN, message)
        })
    }

    /// Runs blocking work on a thread for such work. The simulation has no threads and runs it in
    /// place.
    ///
    /// # Errors
    /// If the work panicked, or the frontend shuts down.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        match self.inner.environment.execution_mode {
            ExecutionMode::Thread => tokio::task::spawn_blocking(work).await,
            ExecutionMode::Inline => Ok(work()),
        }
    }
}

/// Returns a function that waits until the outcome of the entry at an LSN may be sent, as
/// [`Cluster::wait_confirmed`] does. The function returns false if that takes longer than five
/// seconds or the state is quarantined.
///
/// The leader calls it before it sends the outcomes of forwarded commands. These commands arrive
/// without their deadlines, so the time limit is fixed.
pub fn confirmation(machine: &Machine) -> raft::Confirmed {
    let machine = machine.clone();
    Arc::new(move |lsn| {
        if machine.is_confirmed(lsn) {
            return std::future::ready(true).boxed();
        }
        let machine = machine.clone();
        let deadline = (Instant::now() + CONFIRM_TIMEOUT).into_std();
        async move { machine.wait_confirmed(lsn, deadline).await.is_ok() }.boxed()
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::future::ready;

    use quorate_wire::{Codec, Reply};

    use super::*;
    use crate::config::{Config, Settings};
    use crate::raft::{Apply, ApplyError, LogBarrier, NodeOptions, Profile};
    use crate::state_machine::read_mark;
    use crate::storage::log::SimLogDevice;
    use crate::storage::snapshots::MemorySnapshots;
    use crate::storage::state::MemoryState;
    use crate::storage::{Log, LogOptions};
    use crate::types::{
        BatchReply, ClusterId, Entry, EntryPayload, FrontendKind, Generation, LogId, NodeId,
        StoredMembership,
    };
    use crate::wasm::Runtime;

    /// Reports every command as applied, but does not change the state of the frontend.
    struct Ahead;

    impl Apply for Ahead {
        fn applied(&self) -> (Option<LogId>, StoredMembership) {
            Default::default()
        }

        fn apply(&mut self, entries: &[Entry]) -> Result<Vec<BatchReply>, ApplyError> {
            let reply = |entry: &Entry| {
                let EntryPayload::Normal(batch) = &entry.payload else {
                    return BatchReply::default();
                };
                let done = Outcome::Applied(Reply::done().pack().into());
                let (_, commands) = batch.unpack().unwrap();
                let outcomes = vec![(Lsn(entry.log_id.index), done); commands.len()];
                BatchReply { outcomes: outcomes.into() }
            };
            Ok(entries.iter().map(reply).collect())
        }

        fn barrier(&self) -> LogBarrier {
            Arc::new(|| ready(Ok(())).boxed())
        }

        fn reload(&mut self) -> Result<(), ApplyError> {
            Ok(())
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_frontend_that_is_behind_answers_a_write_soon_after_its_outcome_is_known() {
        let (cluster, generation, node) = (ClusterId(1), Generation(1), NodeId(1));
        let identity = Identity { cluster, generation, node, kind: FrontendKind::Follower };
        let state = Arc::new(MemoryState::new());
        let (machine, _) = Machine::open(state.clone(), Runtime::without_engine()).unwrap();
        let log = Log::open(Arc::new(SimLogDevice::new()), LogOptions::default()).unwrap();
        let snapshots = Arc::new(MemorySnapshots::new(state, read_mark));
        let options = NodeOptions::new(node, cluster, generation, Profile::Fast);
        let clock = Arc::new(crate::raft::AgreedClock::unkept());
        let node = Node::start(options, log, Box::new(Ahead), snapshots, clock).await.unwrap();
        let frontend = Frontend::new(FrontendKind::Follower, "127.0.0.1", 9010);
        node.initialize(&frontend.address()).await.unwrap();
        node.watch().wait_for(|known| known.is_leader).await.unwrap();

        let config = DynamicConfig::new(Config::from_settings(&Settings::new()).unwrap());
        let environment = Environment::unknown(config);
        let cluster = Cluster::new(identity, frontend, machine, node, environment);
        let began = Instant::now();
        let (set, deadline) = (HostCommand::Set(Vec::new()), began + Duration::from_secs(60));
        let lsn = cluster.run(&Caller::HOST, set, deadline).await.unwrap();
        assert!(cluster.machine().lsn() < lsn);
        let took = began.elapsed();
        assert!(took >= OWN_APPLY_TIMEOUT && took < Duration::from_secs(30), "{took:?}");
        cluster.node().shutdown().await;
    }
}
