//! Tests a module before it is activated (a shadow run): runs it on a copy of a state, with the
//! commands that the log holds for the active module in its place.
//!
//! Activation and migration work as in the log, and commands and jobs run as in any entry. Changes
//! of accounts and installations are applied too, because modules see roles and rules. Other
//! commands of the host do not run, because a module cannot see their effects. Commands that the
//! active module never ran, because they were repeated or made for another module, do not run here.

mod limits;
mod replay;
mod results;
mod steps;
mod stoppable;
mod unchanged;

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use limits::sets_fuel;
use quorate_wire::Limits;
use quorate_wire::layout::TableLayout;
use quorate_wire::migration::ACCESS_REPORT;
pub use results::{ComparedOutcome, Migrated, Written};
use steps::{Steps, told};
use stoppable::Stoppable;

use super::host::{Halt, Host};
use crate::state_machine::accounts::Accounts;
use crate::state_machine::breaking::Noticed;
use crate::state_machine::keys;
use crate::state_machine::layout::SchemaChange;
use crate::state_machine::modules::{LoadError, Modules};
use crate::state_machine::place::{Active, Place};
use crate::state_machine::position::Position;
use crate::state_machine::registry::{Installed, Migration, Registry, Wait};
use crate::state_machine::rows;
use crate::storage::state::{StateError, StateStore};
use crate::types::timekeeping::Timekeeping;
use crate::types::{
    Caller, Cancel, ClusterId, Generation, HostCommand, ModuleDigest, ModuleManifest, NodeId,
    PlaceCommand, ViewError, Writes,
};
use crate::wasm::{
    CallAccounts, CompilePriority, EntryContext, Fault, Module, Overlay, ReadCall, Runtime, Tracer,
};

/// A callback that returns whether a shadow run should continue.
pub type ShouldContinue = Arc<dyn Fn() -> bool + Send + Sync>;

/// A module that is tested on a copy of a state, before it may become the active one.
pub struct Shadow {
    state: Arc<dyn StateStore>,
    module: Arc<Module>,
    target: Installed,
    /// The name of the module if it is tested beside the default one.
    beside: Option<String>,
    /// The module whose commands it runs.
    replaced: Option<ModuleDigest>,
    modules: Modules,
    registry: Registry,
    position: Position,
    cluster: ClusterId,
    /// The tables that the check may leave out.
    unchanged_tables: Vec<TableLayout>,
    /// The keys that replayed commands have written since the last comparison.
    replayed_keys: Vec<Bytes>,
    /// The limits that the module would get today, which may be above those of the copy.
    pub(crate) present_limits: Option<Limits>,
}

/// The reason why a step of a shadow run failed.
#[derive(Debug, thiserror::Error)]
pub enum ShadowEnd {
    /// The activation would be refused, or the migration would stop.
    #[error("{0}")]
    Refused(String),
    /// The caller stopped the run.
    #[error("the shadow run was stopped")]
    Stopped,
    /// This frontend has a fault.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// The copy could not be written.
    #[error(transparent)]
    State(#[from] StateError),
}

impl Shadow {
    /// Compiles the module in `file`, to test it on a copy of a state. `beside` chooses the place,
    /// and `active` is the module that is active there.
    ///
    /// # Errors
    /// Fails if the state cannot be read or the module cannot run here.
    pub fn open(
        state: Arc<dyn StateStore>,
        runtime: Runtime,
        file: &[u8],
        beside: bool,
        active: Option<Active>,
    ) -> Result<Self, LoadError> {
        let modules = Modules::new(runtime);
        let view = state.view();
        let load = |level| Ok((level, modules.inspect(level, file, CompilePriority::Background)?));
        let (level, module) = match load(rows::find(&*view, &keys::LEVEL)?.unwrap_or_default()) {
            // A replay may begin before the cluster has reached the level of the module.
            Err(crate::wasm::LoadError::Level { needed, .. }) => load(needed)?,
            loaded => loaded?,
        };
        let description = Arc::new(module.description().clone());
        let manifest = ModuleManifest {
            digest: module.digest(),
            size_bytes: file.len() as u64,
            description: module.packed_description().clone(),
        };
        let target = Installed::new(manifest, description);
        let mut registry = Registry {
            level,
            purge: rows::find(&*view, &keys::PURGE)?,
            timekeeping: rows::find(&*view, &Timekeeping::KEY)?.unwrap_or_default(),
            holds: rows::find(&*view, &keys::HOLDS)?.unwrap_or_default(),
            accounts: Arc::new(Accounts::load(&*view)?),
            ..Registry::load_for_rules(&*view, &modules)?
        };
        let name = &module.description().name;
        let beside = beside.then(|| name.clone());
        let place = Place { active, ..Place::load(&*view, beside.as_deref())? };
        let replaced = place.digest();
        *registry.place_mut(beside.as_deref()) = place;
        if let Some(schema) = rows::find(&*view, &keys::schema(name))? {
            registry.schemas.insert(name.clone(), schema);
        }
        let cluster: Option<(ClusterId, Generation)> = rows::find(&*view, &keys::CLUSTER)?;
        let cluster = cluster.map(|(cluster, _)| cluster).unwrap_or_default();
        let position = Position::load(&*view)?;
        drop(view);
        Ok(Self {
            state,
            module,
            target,
            beside,
            replaced,
            modules,
            registry,
            position,
            cluster,
            unchanged_tables: Vec::new(),
            replayed_keys: Vec::new(),
            present_limits: None,
        })
    }

    /// Returns the tested module.
    pub fn module(&self) -> &Arc<Module> {
        &self.module
    }

    /// Returns what clients would notice if the module became active.
    pub(crate) fn noticed(&self) -> Result<Vec<Noticed>, ViewError> {
        let Self { registry, target, .. } = self;
        let review = registry.review_rows(&Overlay::new(self.state.view()), target, false)?;
        let stored = self.place().active.as_ref().map(|active| active.schema);
        Ok(registry.noticed(self.beside.as_deref(), target, &review, stored))
    }

    /// Activates the module and migrates all rows, as commands in the log would do. Returns `None`
    /// if there was nothing to migrate. Calls `goes_on` before each step and at each read of the
    /// state.
    ///
    /// # Errors
    /// Fails if an activation would be refused, if the migration stops, or if `goes_on` returned
    /// false.
    pub fn activate(&mut self, goes_on: &ShouldContinue) -> Result<Option<Migrated>, ShadowEnd> {
        self.find_unchanged_tables().map_err(Fault::from)?;

        let description = Arc::clone(&self.target.description);
        let from = self.registry.schemas.get(&description.name).copied();
        let (mut steps, mut written) = (Steps::default(), Written::default());
        let target = self.target.clone();
        let mut is_first = true;
        while self.place().digest() != Some(target.manifest.digest) || is_first {
            let begins = std::mem::take(&mut is_first);
            let step = |host: &mut Host<'_>| host.approach(&target, begins);
            if let Err(message) = self.commit(goes_on, &mut steps, &mut written, step)? {
                return Err(steps.refused(&message));
            }
        }
        let is_stepped =
            matches!(SchemaChange::of(from, &description), SchemaChange::InSteps { .. });
        while let Some(Migration { since, steps: step, .. }) = self.place().migration {
            if !goes_on() {
                return Err(ShadowEnd::Stopped);
            }
            let ended = self.commit(goes_on, &mut steps, &mut written, |host| {
                host.migrate_step(since, step).map(|_| ()).map_err(Halt::Fault)
            })?;
            let migration = self.place().migration.as_ref();
            let stopped = migration.and_then(|migration| migration.stopped.clone());
            if let Some(message) = ended.err().or(stopped) {
                let count = steps.count;
                return Err(steps.refused(&format!("migration stops at step {count}: {message}")));
            }
        }
        let Steps { count, fuel, .. } = steps;
        let migrated = from.filter(|from| *from != description.schema).map(|from| Migrated {
            from,
            to: description.schema,
            is_stepped,
            steps: count,
            fuel,
            written,
        });
        Ok(migrated)
    }

    /// Returns the size of the writes that a second migration from the same schema would make. Does
    /// not change the copy. A stepped migration ends at the first step that changes a key.
    ///
    /// # Errors
    /// Fails if the migration is refused, stops, or writes more than a whole migration may, or if
    /// `goes_on` returned false.
    pub fn migrate_again(
        &mut self,
        migrated: &Migrated,
        goes_on: &ShouldContinue,
    ) -> Result<Written, ShadowEnd> {
        let kept = self.registry.clone();
        let written = if migrated.is_stepped {
            self.take_steps_again(migrated.from, goes_on)
        } else {
            self.migrate_whole_again(migrated.from, goes_on)
        };
        self.registry = kept;
        written
    }

    fn migrate_whole_again(
        &mut self,
        from: u32,
        goes_on: &ShouldContinue,
    ) -> Result<Written, ShadowEnd> {
        let (tracer, mut steps) = (Tracer::of_calls(), Steps::default());
        let (module, mut overlay) = (Arc::clone(&self.module), self.overlay(goes_on));
        let again = self.host(&mut overlay, &tracer, |host| host.migrate_whole(&module, from));
        steps.add(&tracer);
        match told(again, goes_on)? {
            Ok(()) => Ok(self.written(&overlay.into_writes())?),
            Err(message) => Err(steps.refused(&message)),
        }
    }

    /// Takes the steps of a second migration. Drops the writes of each step, so that the migration
    /// needs little memory. The next step would read the same without them, because they change
    /// nothing.
    fn take_steps_again(
        &mut self,
        from: u32,
        goes_on: &ShouldContinue,
    ) -> Result<Written, ShadowEnd> {
        let (tracer, mut taken) = (Tracer::of_calls(), Steps::default());
        let mut written = Written::default();
        let mut overlay = self.overlay(goes_on);
        self.host(&mut overlay, &tracer, |host| host.begin_migration(from, None));
        while let Some(Migration { since, steps, .. }) = self.place().migration {
            if !goes_on() {
                return Err(ShadowEnd::Stopped);
            }
            let mut overlay = self.overlay(goes_on);
            self.host(&mut overlay, &tracer, |host| host.migrate_step(since, steps))?;
            taken.add(&tracer);
            let migration = self.place().migration.as_ref();
            if let Some(message) = migration.and_then(|migration| migration.stopped.clone()) {
                return Err(taken.refused(&message));
            }
            written.add(self.written(&overlay.into_writes())?);
            if written.changed > 0 {
                break;
            }
        }
        Ok(written)
    }

    /// Returns the context for a read-only call of the module on the copy.
    pub fn read_call(&self, deadline: Instant) -> ReadCall {
        let (view, cancel) = (self.state.view(), Cancel::default());
        let (prefix, context) = (self.space(), self.context());
        ReadCall { view, prefix, context, deadline, cancel, processor_time: None }
    }

    fn place(&self) -> &Place {
        self.registry.place(self.beside.as_deref())
    }

    /// Returns a command of the host as it runs in the tested place, if the module can notice it.
    fn to_run(&self, command: &HostCommand) -> Option<HostCommand> {
        match (command, &self.beside) {
            (HostCommand::Account(_) | HostCommand::Outbox(_), _)
            | (HostCommand::RunJob(_), None) => Some(command.clone()),
            (HostCommand::Set(all), Some(_)) if sets_fuel(all) => Some(command.clone()),
            (HostCommand::Beside { name, command: PlaceCommand::RunJob(id) }, Some(own)) => {
                (name == own).then(|| HostCommand::RunJob(id.clone()))
            }
            _ => self.registry.may_change_rules(command).then(|| command.clone()),
        }
    }

    fn space(&self) -> Bytes {
        keys::space(&self.target.description.name)
    }

    fn context(&self) -> EntryContext {
        EntryContext {
            lsn: self.position.lsn(),
            time_us: self.position.clock_us,
            schema: self.target.description.schema,
            caller: Caller::HOST,
            accounts: CallAccounts::new(&self.registry.accounts),
            rules: self.registry.call_rules(Wait::ForCompiler),
            ..EntryContext::default()
        }
    }

    fn overlay(&self, goes_on: &ShouldContinue) -> Overlay {
        let (inner, goes_on) = (self.state.view(), Arc::clone(goes_on));
        Overlay::new(Arc::new(Stoppable { inner, goes_on }))
    }

    /// Calls `run` as a part of a command of the host.
    fn host<T>(
        &mut self,
        overlay: &mut Overlay,
        tracer: &Tracer,
        run: impl FnOnce(&mut Host<'_>) -> T,
    ) -> T {
        let context = self.context();
        self.host_at(&context, overlay, Some(tracer.clone()), run)
    }

    /// Calls `run` as a part of a command of the host, with this context.
    fn host_at<T>(
        &mut self,
        context: &EntryContext,
        overlay: &mut Overlay,
        tracer: Option<Tracer>,
        run: impl FnOnce(&mut Host<'_>) -> T,
    ) -> T {
        run(&mut Host {
            registry: &mut self.registry,
            overlay,
            modules: &self.modules,
            context,
            leader: NodeId::default(),
            tracer,
            beside: self.beside.clone(),
            events: Vec::new(),
        })
    }

    /// Runs a part of a command of the host and commits its writes. Returns the reason if it was
    /// refused.
    fn commit(
        &mut self,
        goes_on: &ShouldContinue,
        steps: &mut Steps,
        written: &mut Written,
        run: impl FnOnce(&mut Host<'_>) -> Result<(), Halt>,
    ) -> Result<Result<(), String>, ShadowEnd> {
        let (tracer, mut overlay) = (Tracer::of_calls(), self.overlay(goes_on));
        let ended = self.host(&mut overlay, &tracer, run);
        steps.add(&tracer);
        let ended = told(ended, goes_on)?;
        if ended.is_ok() {
            let writes = overlay.into_writes();
            written.add(self.written(&writes)?);
            self.note_changed_keys(writes.keys());
            self.state.commit(writes)?;
        }
        Ok(ended)
    }

    /// Returns the size of writes to the module's store. Must be called before they are committed.
    fn written(&self, writes: &Writes) -> Result<Written, Fault> {
        let (view, space) = (self.state.view(), self.space());
        let mut written = Written::default();
        for (key, value) in writes.range(space.clone()..).take_while(|(k, _)| k.starts_with(&space))
        {
            if key[space.len()..].starts_with(ACCESS_REPORT) {
                continue;
            }
            written.keys += 1;
            written.changed += u64::from(view.get(key)? != *value);
            written.bytes += (key.len() + value.as_ref().map_or(0, Bytes::len)) as u64;
        }
        Ok(written)
    }
}
