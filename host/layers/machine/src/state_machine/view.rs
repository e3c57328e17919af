//! The state at one LSN, as readers see it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use quorate_wire::Description;

use super::Published;
use super::accounts::Accounts;
use super::jobs::{self, Job};
use super::keys;
use super::modules::{self, LoadError};
use super::place::{Active, Place};
use super::position::{Position, digest_at};
use super::recovery::Recovery;
use super::registry::{Activation, Installed, Migration, Purge, Registry, Scheduled, Wait};
use super::signature::Signed;
use crate::types::timekeeping::Timekeeping;
use crate::types::{
    Caller, Cancel, ClusterId, Frontend, Generation, JobId, Level, Levels, LogId, Lsn,
    ModuleDigest, ModuleManifest, NodeId, StateDigest, StoredMembership, View, ViewError,
};
use crate::wasm::{CallAccounts, EntryContext, History, Overlay, ReadCall};

/// A consistent view of the host's tables and the stores of modules. It is cheap to take and to
/// clone, and never changes. Storage keeps the old data while the view exists, so drop it when a
/// query is done.
#[derive(Clone)]
pub struct MachineView {
    published: Arc<Published>,
}

/// An installed or retired module and its status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleStatus {
    /// The digest, size and packed description.
    pub manifest: ModuleManifest,
    /// The unpacked description.
    pub description: Arc<Description>,
    /// The acknowledgements of frontends, by node id. `None` means that the frontend can run the
    /// module, a text is the reason why it cannot.
    pub acknowledgements: Vec<(NodeId, Option<String>)>,
    /// The state: installed, active or retired.
    pub state: ModuleState,
    /// The LSN at which the module was activated, if it is active.
    pub active_since: Option<Lsn>,
    /// The verified signature, if the module was installed with one.
    pub signed: Option<Signed>,
}

/// The state of a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModuleState {
    /// The module is installed and not active.
    Installed,
    /// The module runs the commands.
    Active,
    /// The file of the module was removed at this LSN.
    Retired(Lsn),
}

impl MachineView {
    pub(super) fn new(published: Arc<Published>) -> Self {
        Self { published }
    }

    /// Returns the same state, and tells `recorder` of all that a module reads from it.
    #[must_use]
    pub fn recording(&self, recorder: Arc<crate::types::ReadRecorder>) -> Self {
        Self::new(Arc::new(self.published.recording(recorder)))
    }

    pub(super) fn store(&self) -> &dyn View {
        &*self.published.view
    }

    pub(super) fn last_events(&self) -> &super::changes::LastEvents {
        &self.published.last_events
    }

    pub(super) fn position(&self) -> &Position {
        &self.published.position
    }

    pub(super) fn registry(&self) -> &Registry {
        &self.published.registry
    }

    /// Returns the LSN of the last entry in this view, or 0 if there is none.
    pub fn lsn(&self) -> Lsn {
        self.published.position.lsn()
    }

    /// Returns the log id of the last entry in this view.
    pub fn log_id(&self) -> Option<LogId> {
        self.published.position.log_id
    }

    /// Returns the state digest after the last entry in this view.
    pub fn digest(&self) -> StateDigest {
        self.published.position.digest
    }

    /// Returns the latest time in the applied entries, by the leaders' clocks, in microseconds
    /// since 1970.
    pub fn time_us(&self) -> u64 {
        self.published.position.clock_us
    }

    /// Returns the pause of deletion, and the last reset of the time.
    pub fn timekeeping(&self) -> &Timekeeping {
        &self.published.registry.timekeeping
    }

    /// Returns the id and the generation of the cluster, once it is founded.
    pub fn cluster(&self) -> Option<(ClusterId, Generation)> {
        self.published.registry.cluster
    }

    /// Returns Raft's voters and learners, and the entry that set them.
    pub fn membership(&self) -> &StoredMembership {
        &self.published.registry.membership
    }

    /// Returns the registered frontends, by node id.
    pub fn frontends(&self) -> Vec<(NodeId, Frontend)> {
        let frontends = &self.published.registry.frontends;
        frontends.iter().map(|(node, frontend)| (*node, frontend.clone())).collect()
    }

    /// Returns a registered frontend.
    pub fn frontend(&self, node: NodeId) -> Option<&Frontend> {
        self.published.registry.frontends.get(&node)
    }

    /// Returns the newest id ever given to a frontend. An id that is not newer and not registered
    /// belongs to a dropped frontend. Ids are never reused.
    pub fn newest_node(&self) -> NodeId {
        self.published.registry.newest_node
    }

    /// Returns the installed and the retired modules, by name and version.
    pub fn modules(&self) -> Vec<ModuleStatus> {
        let modules = self.published.registry.modules.values();
        let mut modules: Vec<_> = modules.map(|module| self.status(module)).collect();
        // A longer number is a greater one, so 1.10.0 follows 1.9.0.
        modules.sort_by_cached_key(|module| {
            let Description { name, version, .. } = &*module.description;
            let parts = version.split('.').map(|part| (part.len(), part.to_owned()));
            (name.clone(), parts.collect::<Vec<_>>())
        });
        modules
    }

    fn status(&self, module: &Installed) -> ModuleStatus {
        let Installed { manifest, description, acknowledgements, signed, retired, .. } = module;
        let active = self.registry().find_active(manifest.digest);
        let acknowledgements = acknowledgements.iter();
        ModuleStatus {
            manifest: manifest.clone(),
            description: Arc::clone(description),
            acknowledgements: acknowledgements.map(|(node, said)| (*node, said.clone())).collect(),
            state: match (active, retired) {
                (Some(_), _) => ModuleState::Active,
                (None, Some(lsn)) => ModuleState::Retired(*lsn),
                (None, None) => ModuleState::Installed,
            },
            active_since: active.map(|active| active.since),
            signed: signed.clone(),
        }
    }

    /// Describes for people which key signed a module, and whether it is still trusted.
    pub fn signed_by(&self, module: &ModuleStatus) -> String {
        self.published.registry.signed_by(module.signed.as_ref())
    }

    /// Returns the LSN of the latest retirement, or 0 if no module was retired.
    pub fn last_retired(&self) -> Lsn {
        let modules = self.published.registry.modules.values();
        modules.filter_map(|module| module.retired).max().unwrap_or_default()
    }

    /// Returns the modules that are installed and not retired.
    pub fn installed(&self) -> BTreeSet<ModuleDigest> {
        let modules = self.published.registry.modules.iter();
        modules.filter(|(_, one)| one.retired.is_none()).map(|(digest, _)| *digest).collect()
    }

    /// Returns the default module, ready to run.
    pub fn active(&self) -> Option<&Active> {
        self.published.registry.default.active.as_ref()
    }

    /// Returns the active module with this name, or the default module for `None`.
    pub fn module(&self, name: Option<&str>) -> Option<&Active> {
        self.active_modules().find(|active| name.is_none_or(|name| active.name() == name))
    }

    /// Returns the active modules: the default one, then those beside it by name.
    pub fn active_modules(&self) -> impl Iterator<Item = &Active> {
        self.published.registry.active_modules()
    }

    /// Returns the place of the module beside the default one with this name, or that of the
    /// default module for `None`. It may be empty.
    pub fn place(&self, place: Option<&str>) -> &Place {
        self.published.registry.place(place)
    }

    /// Returns the place of the default module, then the others by name. Some may be empty.
    pub fn places(&self) -> impl Iterator<Item = (Option<&str>, &Place)> {
        self.published.registry.places()
    }

    /// Returns the join nonce of a frontend: the random number by which a repeated join request is
    /// recognised.
    pub fn join_nonce(&self, node: NodeId) -> Option<u64> {
        self.published.registry.join_nonces.get(&node).copied()
    }

    /// Returns the hash of the token with which a frontend may join, until it has done so.
    pub fn join_token_hash(&self, node: NodeId) -> Option<[u8; 32]> {
        self.published.registry.join_tokens.get(&node).map(|token| token.sha256)
    }

    /// Returns the migration of the default module's store, if one is under way.
    pub fn migration(&self) -> Option<&Migration> {
        self.published.registry.default.migration.as_ref()
    }

    /// Returns the removal of a module's rows that is under way, if there is one.
    pub fn purge(&self) -> Option<&Purge> {
        self.published.registry.purge.as_ref()
    }

    /// Returns the id of the default module's job that is due first.
    pub fn first_job(&self) -> Option<&JobId> {
        self.published.registry.default.first_job.as_ref()
    }

    /// Returns the first `rows_max` jobs of an active module, in the order of their due times.
    /// Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn jobs(&self, active: &Active, rows_max: usize) -> Result<Vec<Job>, ViewError> {
        jobs::list(self.store(), active.name(), rows_max)
    }

    /// Works as [`jobs`](Self::jobs), for those that wait for the end of a pause.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn parked_jobs(&self, active: &Active, rows_max: usize) -> Result<Vec<Job>, ViewError> {
        jobs::list_parked(self.store(), active.name(), rows_max)
    }

    /// Returns the level in force.
    pub fn level(&self) -> Level {
        self.published.registry.level
    }

    /// Returns the levels that a frontend has announced. If it has announced none, returns
    /// only the first level.
    pub fn levels_of(&self, node: NodeId) -> Levels {
        self.published.registry.levels_of(node)
    }

    /// Returns the frontends, also observers, that have joined and do not know a level.
    pub fn lacking(&self, level: Level) -> Vec<NodeId> {
        self.published.registry.lacking(level)
    }

    /// Returns the release whose program contains a module, if a frontend has recorded one.
    pub fn shipped_with(&self, digest: ModuleDigest) -> Option<&str> {
        self.published.registry.modules.get(&digest)?.shipped.as_deref()
    }

    /// Returns the description of an installed or retired module.
    pub fn description(&self, digest: ModuleDigest) -> Option<&quorate_wire::Description> {
        Some(&self.published.registry.modules.get(&digest)?.description)
    }

    /// Returns the module with which the cluster was founded, while the history has it.
    pub fn first_module(&self) -> Option<ModuleDigest> {
        self.published.registry.first_module
    }

    /// Returns the scheduled activation of a default module, if there is one.
    pub fn scheduled(&self) -> Option<&Scheduled> {
        self.published.registry.default.scheduled.as_ref()
    }

    /// Returns the module that was at a [`place`](Self::place) before the current one, if any.
    ///
    /// # Errors
    /// Fails if the history cannot be read.
    pub fn previous(&self, place: Option<&str>) -> Result<Option<ModuleDigest>, ViewError> {
        let switched = Activation::newest_switch(&*self.published.view, place)?;
        Ok(switched.and_then(|activation| activation.from))
    }

    pub(super) fn overlay(&self) -> Overlay {
        Overlay::new(Arc::clone(&self.published.view))
    }

    /// Returns the number of chunks and the number of bytes that an unfinished upload of a module
    /// file has stored so far. Both are 0 if there is no such upload.
    pub fn uploaded(&self, digest: ModuleDigest) -> (u32, u64) {
        let upload = self.published.registry.uploads.get(&digest);
        upload.map_or((0, 0), |upload| (upload.chunks, upload.size_bytes))
    }

    /// Returns the latest attempts to activate a default module, at most [`HISTORY_MAX`], the
    /// oldest first. Blocks.
    ///
    /// [`HISTORY_MAX`]: super::HISTORY_MAX
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn history(&self) -> Result<Vec<Activation>, ViewError> {
        Activation::load_all(self.store(), None)
    }

    /// Returns the [`history`](Self::history) of all places, the oldest attempt first. The flag is
    /// true for those beside the default module. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn whole_history(&self) -> Result<Vec<(Activation, bool)>, ViewError> {
        let (names, mut all) = (self.registry().module_names(), Vec::new());
        for place in std::iter::once(None).chain(names.iter().map(|name| Some(name.as_str()))) {
            let attempts = Activation::load_all(self.store(), place)?;
            all.extend(attempts.into_iter().map(|attempt| (attempt, place.is_some())));
        }
        all.sort_by_key(|(attempt, _)| (attempt.lsn, attempt.index.wrapping_add(1)));
        Ok(all)
    }

    /// Returns all recoveries, the oldest first. Each one began a generation. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn recoveries(&self) -> Result<Vec<Recovery>, ViewError> {
        Recovery::load_all(&*self.published.view)
    }

    /// Returns the time of the recovery that began a generation, if this state has it. Blocks.
    pub fn recovery_us(&self, generation: Generation) -> Option<u64> {
        let all = self.recoveries().ok()?;
        all.into_iter().find(|one| one.generation == generation).map(|one| one.time_us)
    }

    /// Returns the settings, by name.
    pub fn settings(&self) -> Vec<(String, String)> {
        let settings = &self.published.registry.settings;
        settings.iter().map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// Returns the value of a setting, if it was set.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.published.registry.settings.get(name).map(String::as_str)
    }

    /// Returns users, roles and tokens.
    pub fn accounts(&self) -> &Arc<Accounts> {
        &self.published.registry.accounts
    }

    /// Returns the digest at an LSN. Returns `None` if the entry is not applied yet or its digest
    /// is no longer kept. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn digest_at(&self, lsn: Lsn) -> Result<Option<StateDigest>, ViewError> {
        digest_at(&*self.published.view, lsn)
    }

    /// Returns the context for a read-only call of the default module on this view, on behalf of
    /// `caller`, until `deadline` or until it is cancelled. The module sees the roles that the
    /// caller has in this view. Returns `None` if no module is active.
    pub fn read_call(
        &self,
        caller: Caller,
        deadline: Instant,
        cancel: &Cancel,
    ) -> Option<ReadCall> {
        Some(self.read_call_of(self.active()?, caller, deadline, cancel))
    }

    /// Works as [`read_call`](Self::read_call), for any module that is active in this view.
    pub fn read_call_of(
        &self,
        active: &Active,
        caller: Caller,
        deadline: Instant,
        cancel: &Cancel,
    ) -> ReadCall {
        let Active { module, schema, .. } = active;
        let (lsn, time_us) = (self.lsn(), self.time_us());
        let current = self.accounts().current(&caller);
        let caller = current.unwrap_or(Caller { name: caller.name, ..Caller::NOBODY });
        let context =
            EntryContext { lsn, time_us, schema: *schema, caller, ..EntryContext::default() };
        let space = keys::space(&module.description().name);
        let view = Arc::clone(&self.published.view);
        let accounts = CallAccounts::new(&self.published.registry.accounts);
        let history: Arc<dyn History> = Arc::<Published>::clone(&self.published);
        let rules = self.registry().call_rules(Wait::ForCompiler);
        let context = EntryContext { accounts, rules, history: Some(history), ..context };
        let cancel = cancel.clone();
        ReadCall { view, prefix: space, context, deadline, cancel, processor_time: None }
    }

    /// Returns the file of an installed module. Blocks.
    ///
    /// # Errors
    /// Fails if the module is not installed or storage cannot be read.
    pub fn module_bytes(&self, digest: ModuleDigest) -> Result<Vec<u8>, LoadError> {
        let module = self.published.registry.modules.get(&digest);
        let module = module.ok_or(LoadError::Unknown(digest))?;
        Ok(modules::file(&module.manifest, |key| self.published.view.get(key))?)
    }
}
