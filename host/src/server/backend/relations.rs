//! Provides the relations (the tables that SELECT can read) from one view of the state: those of
//! the active module and those of the host.

use std::time::Instant;

use quorate_sql::SystemPrivilege;
use quorate_wire::{
    Column, ColumnType, Constraint, Failure, Relation, RelationColumn, RelationName, Rows, Value,
};

use super::accounts::relations::{RELATIONS, Reader};
use super::blocking;
use super::lifecycle::listing::{history, modules};
use super::lifecycle::reasons::sees_panics;
use super::lifecycle::unreadable;
use super::permission::check_module;
use crate::cluster::Health;
use crate::query::{HOST_DATABASE, Page, Relations};
use crate::session::StatementContext;
use crate::state_machine::MachineView;
use crate::state_machine::privileges::require;
use crate::types::{Caller, Cancel, Rejection, format_time};
use crate::wasm::{ReadCall, ReadError};

/// Maximum number of rows of `quorate.jobs`. The jobs that are due first are shown.
const JOBS_MAX: usize = 1000;

/// Reads a relation from the state. May block.
type ReadRelation = fn(&MachineView) -> Result<Rows, Failure>;
/// The host's own relations that come from the state.
const STORED: [(&str, ReadRelation); 5] = [
    ("modules", |view| Ok(modules(view))),
    ("module_history", history),
    ("recoveries", recoveries),
    ("jobs", jobs),
    ("settings", |view| Ok(settings(view))),
];

/// One consistent view of the state for one query.
pub struct Snapshot {
    view: MachineView,
    caller: Caller,
    deadline: Instant,
    cancel: Cancel,
    /// The relations of the host that the query may read.
    host: Vec<HostRelation>,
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
        context: &StatementContext,
        sql: &str,
    ) -> Result<Self, Failure> {
        let view = health.cluster().machine().view();
        let (caller, deadline) = (context.caller.clone(), context.deadline.into_std());
        let cancel = context.cancel.clone();
        let sql = sql.to_ascii_lowercase();
        let mut host = Vec::new();

        let is_named = |name: &str| sql.contains(HOST_DATABASE) && sql.contains(name);
        let allowed = require(view.accounts(), &caller, &[SystemPrivilege::Operate]);
        if is_named("frontends") {
            let rows = match &allowed {
                Ok(()) => Ok(health.frontends().await),
                Err(refusal) => Err(refusal.clone()),
            };
            host.push(HostRelation { name: RelationName::new(HOST_DATABASE, "frontends"), rows });
        }
        for (name, read) in STORED.into_iter().filter(|(name, _)| is_named(name)) {
            let state = view.clone();
            let rows = match &allowed {
                Ok(()) => Ok(blocking(health.cluster(), move || read(&state)).await?),
                Err(refusal) => Err(refusal.clone()),
            };
            host.push(HostRelation { name: RelationName::new(HOST_DATABASE, name), rows });
        }

        // The schema of these can be the current database.
        for (schema, name, read) in RELATIONS.into_iter().filter(|(_, name, _)| sql.contains(name))
        {
            let (state, caller, cancel) = (view.clone(), caller.clone(), cancel.clone());
            let rows = blocking(health.cluster(), move || {
                let reader = Reader::new(&state, &caller, deadline, &cancel)?;
                Ok(read(&reader))
            });
            let rows = Ok(rows.await?);
            host.push(HostRelation { name: RelationName::new(schema, name), rows });
        }
        Ok(Self { view, caller, deadline, cancel, host })
    }

    /// Creates a snapshot of a view with the relations of the module only.
    pub fn of_module(view: MachineView, context: &StatementContext, deadline: Instant) -> Self {
        let (caller, cancel) = (context.caller.clone(), context.cancel.clone());
        Self { view, caller, deadline, cancel, host: Vec::new() }
    }

    /// Returns the context for a call of the module, if the caller may use it.
    fn call(&self) -> Result<ReadCall, Failure> {
        check_module(&self.view, &self.caller)?;
        let call = self.view.read_call(self.caller.clone(), self.deadline, &self.cancel);
        call.ok_or_else(|| Rejection::NoModule.failure())
    }

    fn failure(&self, error: &ReadError) -> Failure {
        error.failure_for(sees_panics(&self.view, &self.caller))
    }

    pub fn lsn(&self) -> u64 {
        self.view.lsn().0
    }
}

impl Relations for Snapshot {
    fn find(&self, name: &RelationName) -> Result<Option<Relation>, Failure> {
        if let Some(found) = self.host.iter().find(|relation| relation.name.matches(name)) {
            return match &found.rows {
                Ok(rows) => Ok(Some(relation(&found.name, rows))),
                Err(refusal) => Err(refusal.clone()),
            };
        }
        let Some(active) = self.view.active() else { return Ok(None) };
        active.module.relation(self.call()?, name).map_err(|error| self.failure(&error))
    }

    fn scan(
        &self,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page, Failure> {
        if let Some(found) = self.host.iter().find(|known| known.name == relation.name) {
            return Ok(Page { rows: found.rows.clone()?.rows, next: None });
        }
        let active = self.view.active().ok_or_else(|| Rejection::NoModule.failure())?;
        let page = active.module.scan(self.call()?, relation, constraints, cursor);
        let (rows, next) = page.map_err(|error| self.failure(&error))?;
        Ok(Page { rows, next })
    }
}

fn relation(name: &RelationName, rows: &Rows) -> Relation {
    let columns = rows
        .columns
        .iter()
        .map(|column| RelationColumn::new(&column.name, column.column_type))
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

/// Returns the active module's jobs, ordered by due time.
fn jobs(view: &MachineView) -> Result<Rows, Failure> {
    let columns = vec![
        Column::text("Key"),
        Column::new("Due", ColumnType::Timestamp),
        Column::new("PutAtLsn", ColumnType::UInt),
        Column::new("Failures", ColumnType::UInt),
        Column::text("Error"),
    ];
    let rows = view.jobs(JOBS_MAX).map_err(unreadable)?.into_iter().map(|job| {
        vec![
            job.id.key.escape_ascii().to_string().into(),
            format_time(job.id.due_us.cast_signed()).into(),
            job.id.since.0.into(),
            u64::from(job.failures).into(),
            job.error.map_or(Value::Null, Value::from),
        ]
    });
    Ok(Rows { columns, rows: rows.collect() })
}

fn settings(view: &MachineView) -> Rows {
    let rows = view.settings().into_iter().map(|(key, value)| vec![key.into(), value.into()]);
    Rows { columns: vec![Column::text("Key"), Column::text("Value")], rows: rows.collect() }
}
