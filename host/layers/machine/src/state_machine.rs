//! The replicated state machine: applies committed log entries and keeps the replicated state.
//!
//! [`Applier`] is the write side. It belongs to the thread that applies the log. Each call takes a
//! run of consecutive entries, applies them to an overlay in memory, and commits all results in one
//! atomic write: the module's store, the host's tables, the outcomes kept for repeated requests,
//! the digests and the position. The stored state is therefore always the state at exactly one LSN.
//!
//! [`Machine`] is the read side and cheap to clone. After each commit the applier publishes a view
//! of the state together with the host's tables at the same LSN. A [`MachineView`] gives access to
//! both without a lock. They do not change while it is held.
//!
//! These rules keep the states of all frontends equal:
//! - The state depends on the log alone. Time, random seeds and limits come from entries. Applying
//!   never reads a clock, a random source or the configuration.
//! - The length of a run does not affect the state. Digests are computed per entry, tables in
//!   memory are copies of rows, and every row that a decision depends on is committed with its
//!   entry.
//! - A fault of one frontend, such as a read error, is not an outcome. The applier discards the
//!   whole run and tries it again.
//!
//! The module `keys` describes the key layout. Each command is first checked for repetition. Then
//! it runs in the host, or in the module that made it, if that is active at that point of the
//! entry. An activation takes effect from the next command on.

mod accounts;
mod activation_check;
mod apply;
mod awaited_replies;
mod breaking;
mod call_counts;
mod changes;
mod command_indexes;
mod compact;
mod compare;
mod crash_marker;
mod culprit;
mod digest_barriers;
mod gate;
mod idempotency;
mod imports;
mod jobs;
mod keys;
mod layout;
mod machine_code;
mod mark;
mod module_fuel;
mod module_quota;
mod modules;
mod outbox;
mod place;
mod position;
pub mod privileges;
mod quarantine;
mod recovery;
mod registry;
mod requests;
mod rollback;
mod rows;
mod rules;
mod signature;
mod summary;
mod traps;
mod view;
mod words;
mod work;
mod write_watch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

pub use accounts::{
    ALL_USERS, Accounts, CLUSTER_ADMIN, DB_ADMIN, NEVER_GRANTED, PUBLIC, ROOT_ROLE, ROOT_USER,
    SECURITY_ADMIN, USER_ADMIN, system_bits, system_privileges,
};
pub use apply::{
    ACCOUNT_NAME_BYTES_MAX, ALLOW_COLOCATED, Applier, CHECK_PAGES_MAX, CHUNK_BYTES_MAX,
    COMMENT_BYTES_MAX, CommandResult, ComparedOutcome, Explained, ExplainedCommand, FILE_BYTES_MAX,
    FOLLOWERS_MAX, FRONTENDS_MAX, GRANTS_MAX, HISTORY_MAX, INSTALLED_MAX, MIGRATION_BYTES_MAX,
    MIGRATION_FUEL_MAX, MIGRATION_STEPS_MAX, Migrated, Observer, PURGE_STEP_ROWS, RETIRED_MAX,
    ROLES_MAX, SETTINGS_MAX, Shadow, ShadowEnd, ShouldContinue, TOKEN_SECONDS_MAX, TOKENS_MAX,
    TOKENS_PER_USER_MAX, UPLOADS_MAX, USERS_MAX, Written, is_address, may_be_repeated,
};
use arc_swap::ArcSwap;
pub use awaited_replies::AwaitedReply;
pub use breaking::{Noticed, noticed};
use bytes::Bytes;
pub use call_counts::{CallCounter, CallFigures, OTHER_CALL};
pub use changes::RecordedEvent;
pub use changes::{
    BEFORE_BYTES_MAX, BEFORE_KEYS_MAX, BEFORE_READS_MAX, Before, CHANGE_FEED, Change, ChangeBody,
    ChangeCursor, ChangesError, EntryChanges, OFF,
};
pub use command_indexes::AnsweredCommand;
pub use compare::{Compared, DIFFERENCES_MAX, Difference, compare};
pub use crash_marker::CrashMarker;
pub use culprit::Culprit;
use digest_barriers::DigestBarriers;
pub use digest_barriers::{ConfirmError, DigestBarrier, Unconfirmed};
pub use gate::Blocked;
pub use idempotency::{KeptAnswer, UsedKey};
pub use imports::ImportProgress;
pub use jobs::{Job, JobBacklog};
pub use keys::{is_secret as is_secret_key, name as key_name};
pub use layout::{RowChange, Weight};
pub use mark::read_mark;
pub use module_fuel::MODULE_FUEL;
pub use module_quota::MODULE_QUOTA;
use modules::Modules;
pub use modules::{LoadError, READY_MAX};
pub use outbox::deliveries::DELIVERY_AGE_US;
pub use outbox::{DueRequests, OutboxBacklog, OutboxCursor, ReceiverBacklog};
pub use place::{
    Active, BESIDE_ENTRY_FUEL_MAX, BESIDE_FUEL_MAX, BESIDE_MAX, ModuleStanding, Place, limits_at,
};
pub use position::DIGESTS_KEPT;
use position::Position;
pub use quarantine::Quarantine;
use quorate_wire::{Codec, Failure, errors};
pub use recovery::Recovery;
pub(crate) use registry::Registry;
use registry::Wait;
pub use registry::{Activation, Migration, Purge, SCHEDULED_INDEX, Scheduled};
use requests::Requests;
pub use requests::{
    CLIENTS_MAX, OUTCOMES_MAX, OUTCOMES_PER_CLIENT_MAX, REPLY_BYTES_KEPT_MAX, kept as remembered,
};
pub use rollback::Plan;
pub use signature::{REQUIRE as REQUIRE_SIGNATURES, SIGNATURE_BYTES_MAX, Signed, TRUSTED_KEYS};
pub use summary::StateSummary;
use tokio::sync::watch;
pub use traps::TrapSite;
pub use view::{MachineView, ModuleState, ModuleStatus};
pub use work::{BYTE_WORK, Spent, WorkKind};
pub use work::{Tried, UserWork, excess};
pub use write_watch::{WATCHED_KEYS_MAX, WriteWatch};

use crate::storage::state::{StateError, StateStore};
use crate::types::{
    BatchReply, Entry, Levels, LogId, Lsn, ModuleDigest, Outcome, Rejection, StateDigest,
    StoredMembership, View, ViewError,
};
use crate::wasm::{CompilePriority, Module, Runtime};

/// Version of the key layout and of the row formats. A state with another version is not opened.
const FORMAT: u8 = 1;

/// The read side of the state machine: gives views of the applied state. Clones share the same
/// state.
#[derive(Clone)]
pub struct Machine {
    shared: Arc<Shared>,
}

struct Shared {
    state: Arc<dyn StateStore>,
    modules: Modules,
    published: ArcSwap<Published>,
    applied: watch::Sender<Lsn>,
    digest_barriers: DigestBarriers,
    gate: Arc<gate::Gate>,
    /// The number of rejected commands since the start of the process, by
    /// [defect](Rejection::DEFECTS). This is only for monitoring.
    rejected: watch::Sender<BTreeMap<Rejection, u64>>,
    /// The reason for the quarantine, if the state is in quarantine.
    quarantine: watch::Sender<Option<String>>,
    write_watches: write_watch::WriteWatches,
}

/// The state at one LSN and the tables read from it.
#[derive(Clone)]
struct Published {
    view: Arc<dyn View>,
    registry: Arc<Registry>,
    position: Position,
    /// True if the changes of the last entry were recorded for the change feed.
    recorded: bool,
    last_events: Arc<changes::LastEvents>,
}

/// The last applied entry, with the membership and the state digest after it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The log id of the last applied entry.
    pub log_id: Option<LogId>,
    /// The membership (voters and learners) after the last applied entry.
    pub membership: StoredMembership,
    /// The state digest after that entry.
    pub digest: StateDigest,
    /// The LSN of that entry, or 0 if no entry was applied.
    pub lsn: Lsn,
}

/// The error of a wait for an LSN that this frontend did not apply in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this frontend did not apply LSN {wanted} in time, it has only reached LSN {applied}")]
pub struct Lagging {
    /// The LSN that the caller waited for.
    pub wanted: Lsn,
    /// The LSN that was applied by then.
    pub applied: Lsn,
}

/// The reason why a state could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The state has another format version.
    #[error(
        "the state has format {0}, but this program reads format {FORMAT}; start the version that \
         wrote it"
    )]
    Format(u8),
    /// The state could not be read, or its active module could not be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The format version could not be written to a new state.
    #[error(transparent)]
    State(#[from] StateError),
}

impl Machine {
    /// Opens an existing or an empty state. Blocks, and compiles the active module.
    ///
    /// # Errors
    /// Fails if the state has another format or cannot be read, or if its active module cannot run
    /// on this frontend.
    pub fn open(
        state: Arc<dyn StateStore>,
        runtime: Runtime,
    ) -> Result<(Self, Applier), OpenError> {
        let view = state.view();
        match view.get(&keys::FORMAT).map_err(LoadError::from)?.as_deref() {
            Some([FORMAT]) => {}
            Some(other) => return Err(OpenError::Format(other.first().copied().unwrap_or(0))),
            None => {
                let mark = Bytes::from_static(&[FORMAT]);
                state.commit(BTreeMap::from([(keys::FORMAT, Some(mark))]))?;
            }
        }
        let modules = Modules::new(runtime);
        let (published, requests) = Published::load(state.view(), &modules, Wait::ForCompiler)?;
        let shared = Shared {
            state: Arc::clone(&state),
            modules,
            applied: watch::Sender::new(published.position.lsn()),
            quarantine: watch::Sender::new(quarantine(&*published.view).map_err(LoadError::from)?),
            published: ArcSwap::from_pointee(published),
            digest_barriers: DigestBarriers::new(),
            gate: Arc::default(),
            rejected: watch::Sender::default(),
            write_watches: write_watch::WriteWatches::default(),
        };
        let machine = Self { shared: Arc::new(shared) };
        let applier = Applier::new(machine.clone(), state, requests);
        Ok((machine, applier))
    }

    /// Returns the LSN of the last applied entry that readers can see.
    pub fn lsn(&self) -> Lsn {
        self.shared.published.load().position.lsn()
    }

    /// Returns the LSN of the newest view, and the digest of the default module in it.
    /// Returns `None` if no module is active.
    pub fn active(&self) -> Option<(Lsn, ModuleDigest)> {
        let published = self.shared.published.load();
        Some((published.position.lsn(), published.registry.default.digest()?))
    }

    /// Works as [`active`](Self::active), for all active modules.
    pub fn active_digests(&self) -> Option<(Lsn, Vec<ModuleDigest>)> {
        let published = self.shared.published.load();
        let all: Vec<_> = published.registry.active_modules().map(|it| it.digest).collect();
        (!all.is_empty()).then(|| (published.position.lsn(), all))
    }

    /// Returns the last applied entry that readers can see, with membership and state digest.
    pub fn applied(&self) -> Applied {
        let published = self.shared.published.load();
        let Position { log_id, digest, .. } = published.position;
        let membership = published.registry.membership.clone();
        Applied { log_id, membership, digest, lsn: published.position.lsn() }
    }

    /// Subscribes to the LSN applied last. Views already show an LSN when it is announced.
    pub fn subscribe(&self) -> watch::Receiver<Lsn> {
        self.shared.applied.subscribe()
    }

    /// Waits until views show `lsn`.
    ///
    /// # Errors
    /// Fails if views do not show it by `deadline`.
    pub async fn wait_applied(&self, lsn: Lsn, deadline: Instant) -> Result<(), Lagging> {
        if self.lsn() >= lsn {
            return Ok(());
        }
        let mut applied = self.subscribe();
        let reached = applied.wait_for(|applied| *applied >= lsn);
        match tokio::time::timeout_at(deadline.into(), reached).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(Lagging { wanted: lsn, applied: *self.shared.applied.borrow() }),
        }
    }

    /// Returns a view of the newest state.
    pub fn view(&self) -> MachineView {
        MachineView::new(self.shared.published.load_full())
    }

    /// Returns the reason for the quarantine, if the state is in quarantine. A state is put into
    /// quarantine if its digest is not that of a majority. No more entries are applied to it.
    pub fn quarantine(&self) -> Option<String> {
        self.shared.quarantine.borrow().clone()
    }

    /// Checks that the state is not in quarantine.
    ///
    /// # Errors
    /// Fails if the state is in quarantine.
    pub fn usable(&self) -> Result<(), Failure> {
        match &*self.shared.quarantine.borrow() {
            None => Ok(()),
            Some(reason) => {
                let message = format!("this frontend cannot serve: {reason}");
                // Clients turn to another frontend after this code.
                Err(Failure::of(errors::NO_LEADER, message))
            }
        }
    }

    /// Counts the commands in newly applied entries that were rejected for a
    /// [defect](Rejection::DEFECTS).
    pub fn count_rejected(&self, entries: &[Entry], replies: &[BatchReply]) {
        for (entry, reply) in entries.iter().zip(replies) {
            for (at, outcome) in reply.outcomes.iter() {
                if let Outcome::Rejected(why) = outcome
                    && Rejection::DEFECTS.contains(why)
                    // A repeated command was counted when it first ran.
                    && at.0 == entry.log_id.index
                {
                    self.shared
                        .rejected
                        .send_modify(|counts| *counts.entry(*why).or_default() += 1);
                }
            }
        }
    }

    /// Subscribes to the numbers of commands counted by [`count_rejected`](Self::count_rejected)
    /// since the start of the process.
    pub fn rejected(&self) -> watch::Receiver<BTreeMap<Rejection, u64>> {
        self.shared.rejected.subscribe()
    }

    /// Puts the state into quarantine. The mark is stored durably in the state itself. Only another
    /// state in its place, from a snapshot or a rebuild, ends the quarantine. `agreed` is the LSN
    /// and the digest that a majority has instead, if known. Blocks.
    ///
    /// Fails if storage fails. The state is in quarantine nevertheless, but maybe only until a
    /// restart.
    pub fn set_quarantine(
        &self,
        reason: &str,
        agreed: Option<(Lsn, StateDigest)>,
    ) -> Result<(), StateError> {
        self.shared.quarantine.send_replace(Some(reason.to_owned()));
        let row = Quarantine { reason: reason.to_owned(), agreed }.pack();
        self.shared.state.commit(BTreeMap::from([(keys::QUARANTINE, Some(row.into()))]))?;
        self.shared.state.flush()
    }

    /// Makes the state durable, so that a restart need not apply its entries again. Blocks.
    ///
    /// # Errors
    /// Fails if storage fails.
    pub fn flush(&self) -> Result<(), StateError> {
        self.shared.state.flush()
    }

    /// Writes the current state into a new directory, as [`StateStore::checkpoint`] does. Blocks.
    ///
    /// # Errors
    /// Fails if the directory exists or storage fails.
    pub fn checkpoint(&self, dir: &std::path::Path) -> Result<(), StateError> {
        self.shared.state.checkpoint(dir)
    }

    /// Compiles an installed module and keeps it in memory, so that an activation need not wait for
    /// the compiler. Does so for the level in force, whose module it returns, and for all
    /// newer levels that this program can run. Blocks for seconds if the module was not compiled
    /// before.
    ///
    /// # Errors
    /// Fails if the module is not installed or cannot run on this frontend.
    pub fn load_module(&self, digest: ModuleDigest) -> Result<Arc<Module>, LoadError> {
        let published = self.shared.published.load_full();
        let (level, modules) = (published.registry.level, &published.registry.modules);
        let manifest = &modules.get(&digest).ok_or(LoadError::Unknown(digest))?.manifest;
        let (priority, get) = (published.priority(), |key: &[u8]| published.view.get(key));
        let module = self.shared.modules.load(manifest, level, priority, get)?;
        // A change to a newer level need not wait for the compiler either.
        for newer in self.levels().each().filter(|newer| *newer > level) {
            self.shared.modules.load(manifest, newer, priority, get)?;
        }
        Ok(module)
    }

    /// Returns the levels that this program can run.
    pub fn levels(&self) -> Levels {
        self.shared.modules.levels()
    }

    /// Keeps those modules in memory, once loaded, that may be needed at once: the active, the
    /// previous and the scheduled one of each place. Returns their digests.
    ///
    /// # Errors
    /// Fails if the activation history cannot be read.
    pub fn keep_ready(&self) -> Result<BTreeSet<ModuleDigest>, ViewError> {
        let view = self.view();
        let kept = view.needed_modules()?;
        self.shared.modules.keep(kept.clone());
        self.shared.modules.drop_before(view.level());
        Ok(kept)
    }

    /// Compiles a module file, which need not be installed, to find out whether this frontend can
    /// run it. Does not change the state. Blocks for seconds.
    ///
    /// # Errors
    /// Fails if the module cannot be used.
    pub fn inspect_module(&self, component: &[u8]) -> Result<Arc<Module>, crate::wasm::LoadError> {
        self.inspect_to_install(component)
    }

    /// Removes the changes of all entries up to `upto` from the change feed, except those of the
    /// last applied entry: without them, the feed would seem to have a gap before the next entry.
    /// May run concurrently with [`Applier::apply`]. Views taken before the next entry is applied
    /// may still contain the removed changes. Blocks.
    ///
    /// # Errors
    /// Fails if storage fails.
    pub fn forget_changes(&self, upto: Lsn) -> Result<(), StateError> {
        let end = Lsn((upto.0 + 1).min(self.lsn().0));
        self.shared.state.remove(keys::CHANGES, &keys::changes(end, 0))
    }

    fn publish(&self, published: Published, written: write_watch::WatchedWrites) {
        let lsn = published.position.lsn();
        let store = || self.shared.published.store(Arc::new(published));
        self.shared.write_watches.publish(written, store);
        self.shared.applied.send_replace(lsn);
    }
}

fn quarantine(view: &dyn View) -> Result<Option<String>, ViewError> {
    Ok(Quarantine::load(view)?.map(|found| found.reason))
}

impl Published {
    /// Returns the processor priority for compiling a module. Without an active module, compiling
    /// disturbs nothing.
    fn priority(&self) -> CompilePriority {
        if self.registry.default.active.is_some() {
            CompilePriority::Background
        } else {
            CompilePriority::Normal
        }
    }

    /// Reads the host's tables, the position and the table of requests of a state. `wait` decides
    /// whether this may wait until the active module is compiled.
    fn load(
        view: Arc<dyn View>,
        modules: &Modules,
        wait: Wait,
    ) -> Result<(Self, Requests), LoadError> {
        let registry = Arc::new(Registry::load(&*view, modules, wait)?);
        let (position, requests) = (Position::load(&*view)?, Requests::load(&*view)?);
        let recorded = changes::is_recorded(&*view, &position)?;
        Ok((Self { view, registry, position, recorded, last_events: Arc::default() }, requests))
    }
}

#[cfg(any(test, feature = "fault-injection"))]
mod fixture;
#[cfg(test)]
pub(crate) mod tests;
