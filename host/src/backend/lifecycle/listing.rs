//! Builds the rows of statements that list modules.

use quorate_wire::{Api, Column, ColumnType, Description, Failure, Rows, Value};
use semver::Version;

use super::unreadable;
use crate::cluster::upgrade::{Waiting, release_of};
use crate::state_machine::{
    Activation, Active, MachineView, Migration, ModuleState, ModuleStatus, Scheduled,
};
use crate::types::{ModuleDigest, NodeId, Outcome, format_time};

/// Returns the rows of `SHOW MODULES`.
pub(in crate::backend) fn modules(view: &MachineView) -> Rows {
    let columns = vec![
        Column::text("Name"),
        Column::text("Version"),
        Column::text("State"),
        Column::new("ActiveSinceLsn", ColumnType::UInt),
        Column::new("Schema", ColumnType::UInt),
        Column::new("SizeBytes", ColumnType::UInt),
        Column::text("AcknowledgedBy"),
        Column::text("RefusedBy"),
        Column::text("Digest"),
        Column::text("Migration"),
        Column::text("Scheduled"),
        Column::text("ShippedWith"),
        Column::text("Upgrade"),
        Column::text("Kind"),
        Column::text("MigrationState"),
        Column::text("MigratesFrom"),
        Column::text("IsService"),
    ];
    let mut modules = view.modules();
    modules.sort_by_cached_key(|module| list_order(&module.description));

    let rows = modules.into_iter().map(|module| {
        let nodes = |refused: bool| {
            let given = module.acknowledgements.iter();
            let nodes = given.filter(|(_, refusal)| refusal.is_some() == refused);
            nodes.map(|(node, _)| node.to_string()).collect::<Vec<_>>().join(", ")
        };
        let is_default = active(view, &module).is_some_and(|active| !active.is_beside);
        vec![
            module.description.name.clone().into(),
            module.description.version.clone().into(),
            state(view, &module).into(),
            module.active_since.map(|lsn| lsn.0).into(),
            u64::from(module.description.schema).into(),
            module.manifest.size_bytes.into(),
            nodes(false).into(),
            nodes(true).into(),
            module.manifest.digest.to_string().into(),
            progress(view, &module).into(),
            scheduled(view, &module).map(Scheduled::due).into(),
            release_of(view, module.manifest.digest).map(str::to_owned).into(),
            is_default.then(|| Waiting::of(view).text()).flatten().into(),
            kind(view, &module).into(),
            migration(view, &module).map(migration_state).into(),
            serde_json::json!(module.description.migrates_from).to_string().into(),
            Api::of_description(&module.manifest.description).is_some().to_string().into(),
        ]
    });
    Rows { columns, rows: rows.collect() }
}

/// Returns the key by which a list sorts modules. Versions that are not semantic come first.
fn list_order(description: &Description) -> (String, Option<Version>) {
    (description.name.clone(), Version::parse(&description.version).ok())
}

fn active<'a>(view: &'a MachineView, module: &ModuleStatus) -> Option<&'a Active> {
    view.active_modules().find(|active| active.digest == module.manifest.digest)
}

fn migration<'a>(view: &'a MachineView, module: &ModuleStatus) -> Option<&'a Migration> {
    view.place(active(view, module)?.place()).migration.as_ref()
}

/// Returns in which place a module is active or scheduled, or that it is a rule.
fn kind(view: &MachineView, module: &ModuleStatus) -> Option<&'static str> {
    if module.description.is_rule() {
        return Some("rule");
    }
    let digest = module.manifest.digest;
    let (at, _) = view.places().find(|(_, place)| {
        place.digest() == Some(digest)
            || place.scheduled.as_ref().is_some_and(|scheduled| scheduled.order.to == digest)
    })?;
    Some(kind_name(at.is_some()))
}

fn kind_name(is_beside: bool) -> &'static str {
    if is_beside { "beside" } else { "default" }
}

fn migration_state(migration: &Migration) -> &'static str {
    if migration.stopped.is_some() { "STOPPED" } else { "RUNNING" }
}

fn progress(view: &MachineView, module: &ModuleStatus) -> Option<String> {
    let place = view.place(active(view, module)?.place());
    let Migration { from, steps, stopped, cursor, .. } = place.migration.as_ref()?;
    let waiting = place.scheduled.as_ref().filter(|scheduled| scheduled.is_converting());
    let what = match waiting.and_then(|scheduled| view.description(scheduled.order.to)) {
        _ if *from != module.description.schema => format!("from schema {from}"),
        _ if cursor.is_some() => "indexes".to_owned(),
        Some(next) => format!("tables for version {}", next.version),
        None => "the remains of a conversion".to_owned(),
    };
    Some(match stopped {
        None => format!("{what}, {steps} steps done"),
        Some(reason) => format!("{what}, stopped after {steps} steps: {reason}"),
    })
}

/// Returns the rows of `SHOW MODULE HISTORY`: all activations, also refused ones, oldest first.
pub(in crate::backend) fn history(view: &MachineView) -> Result<Rows, Failure> {
    let columns = vec![
        Column::new("Lsn", ColumnType::UInt),
        Column::new("Time", ColumnType::Timestamp),
        Column::text("User"),
        Column::text("From"),
        Column::text("To"),
        Column::new("SchemaFrom", ColumnType::UInt),
        Column::new("SchemaTo", ColumnType::UInt),
        Column::text("Outcome"),
        Column::text("Kind"),
        Column::text("OutcomeCode"),
    ];
    let installed = view.modules();
    let name = |digest: ModuleDigest| {
        let known = installed.iter().find(|module| module.manifest.digest == digest);
        known.map_or_else(
            || digest.to_string(),
            |module| format!("{}@{}", module.description.name, module.description.version),
        )
    };
    let rows =
        view.whole_history().map_err(unreadable)?.into_iter().map(|(activation, is_beside)| {
            let (code, outcome) = outcome(&activation);
            vec![
                activation.lsn.0.into(),
                format_time(activation.time_us.cast_signed()).into(),
                activation.caller.clone().into(),
                activation.from.map(name).into(),
                name(activation.to).into(),
                activation.schema_from.map(u64::from).into(),
                activation.schema_to.map(u64::from).into(),
                outcome.into(),
                kind_name(is_beside).into(),
                code.into(),
            ]
        });
    Ok(Rows { columns, rows: rows.collect() })
}

/// Returns the outcome of an activation as a code for programs, and as a text for people.
fn outcome(activation: &Activation) -> (&'static str, String) {
    match &activation.outcome {
        Outcome::Applied(_) if activation.has_switched() => ("ACTIVATED", "activated".to_owned()),
        Outcome::Applied(_) if activation.has_deactivated() => {
            ("DEACTIVATED", "deactivated".to_owned())
        }
        Outcome::Applied(_) => ("RESUMED", "migration resumed".to_owned()),
        Outcome::Refused(failure) => ("REFUSED", failure.message.clone()),
        Outcome::Rejected(rejection) => ("REFUSED", rejection.failure().message),
    }
}

fn state(view: &MachineView, module: &ModuleStatus) -> &'static str {
    match (module.state, migration(view, module)) {
        (ModuleState::Active, Some(_)) => "MIGRATING",
        (ModuleState::Active, None) => "ACTIVE",
        (ModuleState::Retired(_), _) => "RETIRED",
        (ModuleState::Installed, _) if scheduled(view, module).is_some() => "SCHEDULED",
        (ModuleState::Installed, _) => "INSTALLED",
    }
}

/// Returns the scheduled activation, if it is one of this module.
fn scheduled<'a>(view: &'a MachineView, module: &ModuleStatus) -> Option<&'a Scheduled> {
    let mut all = view.places().filter_map(|(_, place)| place.scheduled.as_ref());
    all.find(|scheduled| scheduled.order.to == module.manifest.digest)
}

/// Returns the rows of `SHOW MODULE`: one row for each property of the module.
pub fn module(view: &MachineView, module: &ModuleStatus) -> Rows {
    let description = &module.description;
    let schemas =
        |schemas: &[u32]| schemas.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
    let mut rows = Properties::default();
    rows.add("Name", &description.name);
    rows.add("Version", &description.version);
    rows.add("Digest", module.manifest.digest);
    rows.add("SizeBytes", module.manifest.size_bytes);
    rows.add("State", state(view, module));
    rows.add_some("Kind", kind(view, module));
    rows.add_some("ActiveSinceLsn", module.active_since);
    if let ModuleState::Retired(lsn) = module.state {
        rows.add("RetiredAtLsn", lsn);
    }
    rows.add_some("Scheduled", scheduled(view, module).map(Scheduled::due));
    if description.is_rule() {
        rows.add("UsedBy", view.users_of_rule(module.manifest.digest).join(", "));
    } else {
        rows.add("Schema", description.schema);
        rows.add("MigratesFrom", schemas(&description.migrates_from));
        rows.add("ServesAlso", schemas(&description.serves));
        rows.add_some("Migration", progress(view, module));
        let place = active(view, module).and_then(Active::place);
        rows.add("FuelPerCommand", view.limits_at(place, description.limits).fuel);
        rows.add("MemoryBytes", description.limits.memory_bytes);
    }
    rows.add_some("ShippedWith", release_of(view, module.manifest.digest));
    rows.add("Level", view.level());
    rows.add("EngineEpoch", view.level());
    rows.add("SignedBy", view.signed_by(module));
    for (node, refusal) in &module.acknowledgements {
        rows.add("Acknowledged", said(view, *node, refusal.as_deref()));
    }
    for statement in &description.statements {
        let kind = if statement.writes { "WriteStatement" } else { "ReadStatement" };
        rows.add(kind, &statement.syntax);
    }
    for relation in &description.relations {
        let columns: Vec<_> = relation.columns.iter().map(|column| column.name.as_str()).collect();
        rows.add("Relation", format!("{} ({})", relation.name, columns.join(", ")));
    }
    rows.rows()
}

/// Returns the name of a frontend, or its id if it is no longer registered.
pub(in crate::backend) fn frontend_name(view: &MachineView, node: NodeId) -> String {
    view.frontend(node).map_or_else(|| node.to_string(), |frontend| frontend.name())
}

fn said(view: &MachineView, node: NodeId, refusal: Option<&str>) -> String {
    let name = frontend_name(view, node);
    match refusal {
        None => format!("{name}: can run it"),
        Some(reason) => format!("{name}: cannot run it: {reason}"),
    }
}

/// Rows with a property and its value.
#[derive(Default)]
pub struct Properties {
    rows: Vec<Vec<Value>>,
}

impl Properties {
    pub fn add(&mut self, property: &str, value: impl ToString) {
        self.rows.push(vec![property.into(), value.to_string().into()]);
    }

    pub fn add_some(&mut self, property: &str, value: Option<impl ToString>) {
        if let Some(value) = value {
            self.add(property, value);
        }
    }

    pub fn rows(self) -> Rows {
        Rows { columns: vec![Column::text("Property"), Column::text("Value")], rows: self.rows }
    }
}
