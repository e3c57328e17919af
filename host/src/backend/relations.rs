//! Provides the relations (the tables that SELECT can read) from one view of the state: those of
//! the active modules and those of the host.

mod outbox;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use quorate_sql::SystemPrivilege;
use quorate_wire::layout::INCOMPLETE_INDEXES;
use quorate_wire::{
    Column, ColumnType, Constraint, Failure, Relation, RelationColumn, RelationName, Rows, Value,
    errors,
};

use super::accounts::narrowed::Narrowed;
use super::accounts::relations::RELATIONS;
use super::blocking;
use super::choice::chosen;
use super::evaluator::Evaluator;
use super::lifecycle::listing::{history, modules};
use super::lifecycle::module_log;
use super::lifecycle::reasons::sees_panics;
use super::lifecycle::unreadable;
use super::permission::{check_grant, check_module};
use crate::cluster::Health;
use crate::query::{HOST_DATABASE, Page, Relations, Scope, ServiceTable, TextKind};
use crate::session::{self, SnapshotState, StatementContext};
use crate::state_machine::privileges::require;
use crate::state_machine::{Active, MachineView};
use crate::types::{Caller, Cancel, format_time};
use crate::wasm::{ReadCall, ReadError};

/// Maximum number of rows of `quorate.jobs`. The jobs that are due first are shown.
const JOBS_MAX: usize = 1000;
/// The name by which the interface of a service describes a UUID in a key.
const UUID_TYPE: &str = "Uuid";
/// The error that `quorate.jobs` shows for a job that waits for the end of a pause.
const PARKED_JOB_REASON: &str = "it waits because the time has leapt; see `quorate status`";

/// Reads a relation from the state. May block.
type ReadRelation = fn(&MachineView) -> Result<Rows, Failure>;
/// The host's own relations that come from the state.
const STORED: [(&str, ReadRelation); 6] = [
    ("modules", |view| Ok(modules(view))),
    ("module_history", history),
    ("recoveries", recoveries),
    ("jobs", jobs),
    ("outbox", outbox::rows),
    ("settings", |view| Ok(settings(view))),
];

/// One consistent view of the state for one query.
pub struct Snapshot {
    view: MachineView,
    /// Limits the calls of modules beside the default one. The host's own reads have none.
    evaluator: Option<Arc<Evaluator>>,
    caller: Caller,
    /// The module that the client has chosen.
    module: Option<String>,
    /// False for a live query, which learns only of the writes of the chosen module.
    has_other_modules: bool,
    /// False if the view may be too old for the data of an application.
    shows_data: bool,
    has_withheld_data: AtomicBool,
    /// The state from which a transaction reads such data, or the reason why it cannot.
    of_transaction: Result<Option<Arc<SnapshotState>>, Failure>,
    /// The time that a module with such data gets, as its queries do.
    time_us: u64,
    deadline: Instant,
    cancel: Cancel,
    /// The relations of the host that the query may read.
    host: Vec<HostRelation>,
    /// The relations of privileges. A scan reads their rows from the default module.
    narrowed: BTreeMap<RelationName, Narrowed>,
    /// The relations of modules that the query names, each with its module.
    found: Mutex<Vec<(RelationName, Active)>>,
}

/// A relation of the host: its rows, or the reason why the caller cannot read it.
struct HostRelation {
    name: RelationName,
    rows: Result<Rows, Failure>,
}

impl Snapshot {
    /// Takes a view of the state. Reads a relation of the host only if the text of the query
    /// contains its name. Reading `quorate.frontends` asks all frontends over the network, and
    /// others can be long.
    pub async fn take(
        health: &Health,
        evaluator: &Arc<Evaluator>,
        context: &StatementContext,
        sql: &str,
    ) -> Result<Self, Failure> {
        let view = health.cluster().machine().view();
        let caller = context.caller.clone();
        let deadline = evaluator.system_deadline(context.read_deadline());
        let sql = sql.to_ascii_lowercase();
        let (mut host, mut narrowed) = (Vec::new(), BTreeMap::new());

        let is_named = |name: &str| sql.contains(HOST_DATABASE) && sql.contains(name);
        let allowed = require(view.accounts(), &caller, &[SystemPrivilege::Operate]);
        if is_named("frontends") {
            let rows = match &allowed {
                Ok(()) => Ok(health.frontends().await),
                Err(refusal) => Err(refusal.clone()),
            };
            host.push(HostRelation { name: RelationName::new(HOST_DATABASE, "frontends"), rows });
        }
        if is_named(module_log::NAME) {
            let cluster = health.cluster().clone();
            let rows = match require(view.accounts(), &caller, &[SystemPrivilege::Plugin]) {
                Ok(()) => blocking(health.cluster(), move || Ok(module_log::rows(&cluster))).await,
                Err(refusal) => Err(refusal),
            };
            let name = RelationName::new(HOST_DATABASE, module_log::NAME);
            host.push(HostRelation { name, rows });
        }
        for (name, read) in STORED.into_iter().filter(|(name, _)| is_named(name)) {
            let state = view.clone();
            // A worker of maintenance checks the release of the catalog.
            let is_for_worker =
                name == "modules" && view.accounts().may(&caller, SystemPrivilege::Maintain);
            let rows = match &allowed {
                Err(refusal) if !is_for_worker => Err(refusal.clone()),
                _ => Ok(blocking(health.cluster(), move || read(&state)).await?),
            };
            host.push(HostRelation { name: RelationName::new(HOST_DATABASE, name), rows });
        }

        // The schema of these can be the current database.
        for (schema, name, read) in RELATIONS.into_iter().filter(|(_, name, _)| sql.contains(name))
        {
            let (state, caller) = (view.clone(), caller.clone());
            let begun = blocking(health.cluster(), move || Narrowed::begin(&state, &caller, read));
            let ((rows, reader), name) = (begun.await?, RelationName::new(schema, name));
            narrowed.extend(reader.map(|reader| (name.clone(), reader)));
            host.push(HostRelation { name, rows: Ok(rows) });
        }

        let time_us = view.time_us().max(health.cluster().now_us());
        Ok(Self {
            host,
            narrowed,
            time_us,
            ..Self::of_module(view, Some(evaluator), context, deadline)
        })
    }

    /// Adds the relations about the session of a query.
    pub fn with_session(mut self, scope: &Scope, sql: &str) -> Self {
        let found = session::relations(scope, sql).into_iter();
        self.host.extend(found.map(|(name, rows)| HostRelation { name, rows }));
        self
    }

    /// Creates a snapshot of a view with the relations of the modules only.
    pub fn of_module(
        view: MachineView,
        evaluator: Option<&Arc<Evaluator>>,
        context: &StatementContext,
        deadline: Instant,
    ) -> Self {
        Self {
            time_us: view.time_us(),
            view,
            evaluator: evaluator.cloned(),
            caller: context.caller.clone(),
            module: context.module.clone(),
            has_other_modules: true,
            shows_data: true,
            has_withheld_data: AtomicBool::new(false),
            of_transaction: Ok(None),
            deadline,
            cancel: context.cancel.clone(),
            host: Vec::new(),
            narrowed: BTreeMap::new(),
            found: Mutex::default(),
        }
    }

    /// Hides the relations of all modules but the chosen one, and gives that one the time of a run.
    pub fn for_live_query(self, time_us: u64) -> Self {
        Self { has_other_modules: false, time_us, ..self }
    }

    /// Takes the data of applications from the snapshot of the client's transaction. This state
    /// becomes that snapshot if it is empty. Privileges and all else still come from this state.
    pub fn in_transaction(self, context: &StatementContext) -> Self {
        let of_transaction = match &context.snapshot {
            Some(snapshot) if self.view.active_modules().any(Active::has_application_data) => {
                let newest = SnapshotState { view: self.view.clone(), time_us: self.time_us };
                snapshot.get_or_keep(newest).map(Some)
            }
            _ => context.demands.check_read().map(|()| None),
        };
        Self { of_transaction, ..self }
    }

    /// Makes each lookup of an application's table fail.
    pub fn without_data(self) -> Self {
        Self { shows_data: false, ..self }
    }

    /// Returns whether a lookup has failed because of [`without_data`](Self::without_data).
    pub fn has_withheld_data(&self) -> bool {
        self.has_withheld_data.load(Ordering::Relaxed)
    }

    /// Checks that the query may learn what a module has under the name of a relation.
    fn check_data(&self, active: &Active) -> Result<(), Failure> {
        if !active.has_application_data() {
            return Ok(());
        }
        if let Some(kept) = self.of_transaction.clone()?
            && kept.view.module(Some(active.name())).is_none_or(|old| old.since != active.since)
        {
            let message = format!(
                "a version of the module '{}' was activated after this transaction took its \
                 snapshot. Run COMMIT or UNLOCK TABLES, and begin again",
                active.name()
            );
            return Err(Failure::of(errors::IN_TRANSACTION, message));
        }
        if !self.shows_data {
            self.has_withheld_data.store(true, Ordering::Relaxed);
            return Err(Failure::of(errors::LAGGING, "the leader has not confirmed this state"));
        }
        Ok(())
    }

    /// Returns the module whose description has a relation, or else its database.
    fn owner(&self, name: &RelationName) -> Option<&Active> {
        let with = |is_wanted: &dyn Fn(&RelationName) -> bool| {
            self.view.active_modules().find(|active| {
                active.module.description().relations.iter().any(|it| is_wanted(&it.name))
            })
        };
        with(&|own| own.matches(name)).or_else(|| {
            with(&|own| RelationName { name: name.name.clone(), ..own.clone() }.matches(name))
        })
    }

    /// Returns the state that a call of a module reads, and the limits of that call.
    fn read_call(&self, active: &Active) -> ReadCall {
        let call_on = |view: &MachineView| {
            view.read_call_of(active, self.caller.clone(), self.deadline, &self.cancel)
        };
        let mut call = call_on(&self.view);
        if active.has_application_data() {
            call.context.time_us = self.time_us;
            // The caller and the accounts stay the newest, so a revoked role shows no more rows.
            if let Ok(Some(kept)) = &self.of_transaction {
                let old = call_on(&kept.view);
                call.view = old.view;
                call.context.lsn = old.context.lsn;
                call.context.time_us = kept.time_us;
            }
        }
        call
    }

    /// Calls a module. One beside the default module waits for its turn.
    fn call<T>(
        &self,
        active: &Active,
        work: impl FnOnce(ReadCall) -> Result<T, ReadError>,
    ) -> Result<T, Failure> {
        let call = self.read_call(active);
        let result = match self.evaluator.as_ref().filter(|_| active.is_beside) {
            Some(evaluator) => {
                let evaluator = evaluator.of(&self.view, Some(active))?;
                evaluator.page(self.caller.id, self.deadline, &self.cancel, || work(call))
            }
            None => work(call),
        };
        result.map_err(|error| self.failure(&error))
    }

    fn failure(&self, error: &ReadError) -> Failure {
        error.failure_for(sees_panics(&self.view, &self.caller))
    }

    pub fn view(&self) -> &MachineView {
        &self.view
    }

    pub fn lsn(&self) -> u64 {
        self.view.lsn().0
    }
}

impl Relations for Snapshot {
    fn find(&self, name: &RelationName) -> Result<Option<Relation>, Failure> {
        if let Some(found) = self.host.iter().find(|relation| relation.name.matches(name)) {
            let is_narrowed = self.narrowed.contains_key(&found.name);
            return match &found.rows {
                Ok(rows) => Ok(Some(relation(&found.name, rows, is_narrowed))),
                Err(refusal) => Err(refusal.clone()),
            };
        }
        // The default module comes before the owner, so no module hides a table of the catalog.
        let (own, owner) = (self.view.module(self.module.as_deref()), self.owner(name));
        let mut asked = Vec::new();
        let others = if self.has_other_modules { [self.view.active(), owner] } else { [None; 2] };
        for active in [own].into_iter().chain(others).flatten() {
            if asked.contains(&active.digest) {
                continue;
            }
            asked.push(active.digest);
            if let Err(refusal) = check_module(&self.view, &self.caller, active) {
                // Only the privilege for the module of the relation is needed.
                if owner.or(own).is_some_and(|it| it.digest == active.digest) {
                    owner.map_or(Ok(()), |owner| self.check_data(owner))?;
                    return Err(refusal);
                }
            } else if let Some(found) =
                self.call(active, |call| active.module.relation(call, name))?
            {
                self.check_data(active)?;
                if active.module.is_unfiltered_table(&found.name.name) {
                    check_grant(&self.view, &self.caller, active)?;
                }
                self.found.lock().push((found.name.clone(), active.clone()));
                return Ok(Some(found));
            }
        }

        // A newer version of the module may have the relation.
        owner.map_or(Ok(()), |owner| self.check_data(owner))?;
        Ok(None)
    }

    fn scan(
        &self,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page, Failure> {
        if let Some(reader) = self.narrowed.get(&relation.name) {
            let Self { view, caller, deadline, cancel, .. } = self;
            return reader.scan((view, caller), (relation, constraints), cursor, *deadline, cancel);
        }
        if let Some(found) = self.host.iter().find(|known| known.name == relation.name) {
            return Ok(Page { rows: found.rows.clone()?.rows, next: None });
        }
        let found = self.found.lock().iter().find(|(name, _)| *name == relation.name).cloned();
        let active = match &found {
            Some((_, active)) => active,
            // The relation is that of a listing.
            None => chosen(&self.view, &self.caller, self.module.as_deref())?,
        };
        let scan = |call| active.module.scan(call, relation, constraints, cursor);
        let (rows, next) = self.call(active, scan)?;
        Ok(Page { rows, next })
    }

    fn service_table(&self, relation: &Relation) -> Option<ServiceTable> {
        let found = self.found.lock();
        let (_, active) = found.iter().find(|(name, _)| *name == relation.name)?;
        let api = active.module.api()?;

        // The scans read the same list from the same state, which may be that of a transaction.
        let mut incomplete = None;
        if api.tables.iter().any(|it| it.name == relation.name.name && !it.indexes.is_empty()) {
            let ReadCall { view, prefix, .. } = self.read_call(active);
            incomplete = view.get(&[&prefix[..], INCOMPLETE_INDEXES].concat()).ok()?;
        }
        ServiceTable::new(api, relation, &incomplete.unwrap_or_default())
    }

    fn text_kind(&self, relation: &Relation, column: usize) -> TextKind {
        let found = self.found.lock();
        let owner = found.iter().find(|(name, _)| *name == relation.name);
        let Some((_, active)) = owner.filter(|(_, active)| active.has_application_data()) else {
            return TextKind::Name;
        };
        let tables = active.module.api().map_or(&[][..], |api| &api.tables);
        let table = tables.iter().find(|table| table.name == relation.name.name);
        match table.and_then(|table| table.key.get(column)) {
            Some(key_type) if key_type == UUID_TYPE => TextKind::Uuid,
            _ => TextKind::Data,
        }
    }
}

fn relation(name: &RelationName, rows: &Rows, is_narrowed: bool) -> Relation {
    let columns = rows
        .columns
        .iter()
        .map(|column| RelationColumn {
            constrainable: is_narrowed && Narrowed::narrows(&column.name),
            ..RelationColumn::new(&column.name, column.column_type)
        })
        .collect();
    Relation { name: name.clone(), columns }
}

fn recoveries(view: &MachineView) -> Result<Rows, Failure> {
    let columns = vec![
        Column::new("Lsn", ColumnType::UInt),
        Column::new("Time", ColumnType::Timestamp),
        Column::new("Generation", ColumnType::UInt),
        Column::new("Node", ColumnType::UInt),
        Column::text("Address"),
        Column::text("Note"),
    ];
    let rows = view.recoveries().map_err(unreadable)?.into_iter().map(|recovery| {
        vec![
            recovery.lsn.0.into(),
            format_time(recovery.time_us.cast_signed()).into(),
            recovery.generation.0.into(),
            recovery.node.0.into(),
            recovery.address.into(),
            recovery.note.into(),
        ]
    });
    Ok(Rows { columns, rows: rows.collect() })
}

/// Returns the first jobs of each active module, ordered by due time.
fn jobs(view: &MachineView) -> Result<Rows, Failure> {
    let columns = vec![
        Column::text("Key"),
        Column::new("Due", ColumnType::Timestamp),
        Column::new("PutAtLsn", ColumnType::UInt),
        Column::new("Failures", ColumnType::UInt),
        Column::text("Error"),
        Column::text("Module"),
    ];
    let mut all = Vec::new();
    for active in view.active_modules() {
        let mut jobs = view.parked_jobs(active, JOBS_MAX).map_err(unreadable)?;
        jobs.iter_mut().for_each(|job| job.error = Some(PARKED_JOB_REASON.to_owned()));
        jobs.extend(view.jobs(active, JOBS_MAX).map_err(unreadable)?);
        let keys = view.job_key_texts(active.name(), &jobs).map_err(unreadable)?;
        all.extend(jobs.into_iter().zip(keys).map(|(job, key)| (job, key, active.name())));
    }
    all.sort_by_key(|(job, ..)| job.id.due_us);
    let rows = all.into_iter().map(|(job, key, module)| {
        vec![
            key.into(),
            format_time(job.id.due_us.cast_signed()).into(),
            job.id.since.0.into(),
            u64::from(job.failures).into(),
            job.error.map_or(Value::Null, Value::from),
            module.into(),
        ]
    });
    Ok(Rows { columns, rows: rows.collect() })
}

fn settings(view: &MachineView) -> Rows {
    let rows = view.settings().into_iter().map(|(key, value)| vec![key.into(), value.into()]);
    Rows { columns: vec![Column::text("Key"), Column::text("Value")], rows: rows.collect() }
}
