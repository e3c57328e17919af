//! Executes `ADMIN SHOW FRONTEND CONFIG` and `ADMIN SET FRONTEND CONFIG`.
//!
//! `SET` writes a replicated setting with the name of the key. It survives restarts and reaches
//! frontends that were down or join later.

use std::collections::BTreeSet;

use quorate_sql::{Property, ShowFilter, SystemPrivilege};
use quorate_wire::{Column, Failure, Reply, Rows, Value, Warning, errors};
use tokio::time::timeout_at;

use super::{Services, backups};
use crate::config::{Config, DynamicConfig, Foreign, KEYS, Scope, SetError};
use crate::session::{Answer, StatementContext, privileges_to_save};
use crate::state_machine::{MODULE_FUEL, MODULE_QUOTA, MachineView};
use crate::types::{Feature, HostCommand};

/// Maximum number of keys in one statement.
const KEYS_MAX: usize = 64;

/// The keys that decide who gets in or reads files. They need `SECURITY` beside `OPERATE`.
const ACCESS_KEYS: [&str; 3] =
    ["allowed_origins", "console_rows", "login_without_majority_seconds"];

/// The row of a key by which StarRocks' tools learn whether tables are in an object store.
const RUN_MODE: [&str; 6] =
    ["run_mode", "[]", "shared_nothing", "String", "false", "for StarRocks' tools; cannot be set"];

impl Services {
    /// Returns the values in force on this frontend.
    pub(super) async fn show_config(
        &self,
        context: &StatementContext,
        filter: Option<&ShowFilter>,
    ) -> Result<Answer, Failure> {
        self.barrier.wait(context).await?;
        let view = self.cluster.machine().view();
        overlay_settings(self.cluster.config(), &view);
        let Rows { columns, rows } = configuration(&self.cluster.config().get(), &view);
        let reply = crate::session::filtered(columns, rows, filter)?;
        Ok(Answer::new(reply, view.lsn().0))
    }

    /// Sets keys on all frontends with one log entry, so either all keys are set or none. Keys that
    /// only StarRocks has get a warning.
    pub(super) async fn set_config(
        &self,
        context: &StatementContext,
        mut properties: Vec<Property>,
    ) -> Result<Answer, Failure> {
        if properties.len() > KEYS_MAX {
            return Err(failed(format!("at most {KEYS_MAX} keys in one statement")));
        }
        let mut warnings = remove_foreign(&mut properties)?;
        if !warnings.is_empty() {
            self.check_privilege(context, &[SystemPrivilege::Operate]).await?;
        }
        let config = self.cluster.config().get();
        let check = |property: Property| {
            let key = config.check_set(&property.key, &property.value).map_err(refused)?;
            Ok((key.name.to_owned(), key.normal(&property.value)))
        };
        let mut checked = properties.into_iter().map(check).collect::<Result<Vec<_>, Failure>>()?;
        let mut names = BTreeSet::new();
        if let Some((twice, _)) = checked.iter().find(|(key, _)| !names.insert(key)) {
            return Err(failed(format!("'{twice}' is set twice")));
        }
        if let Some((_, value)) = checked.iter().find(|(key, _)| key == MODULE_FUEL) {
            warnings.extend(check_module_fuel(&self.cluster.machine().view(), value)?);
        }
        if let Some((_, value)) = checked.iter().find(|(key, _)| key == MODULE_QUOTA) {
            let unaffected = self.cluster.machine().view().unaffected_by_quota(value);
            let unaffected =
                unaffected.map_err(|why| Failure::of(errors::INVALID_VARIABLE_VALUE, why))?;
            warnings.extend(unaffected.into_iter().map(is_not_beside));
        }
        let changes_access = checked.iter().any(|(key, _)| ACCESS_KEYS.contains(&key.as_str()));
        if changes_access && self.cluster.machine().view().level().has(Feature::NarrowPrivileges) {
            self.check_privilege(context, &[SystemPrivilege::Security]).await?;
        }
        self.check_backups(context, &checked).await?;
        if backup_location(&checked).is_some() {
            checked.extend(backups::Record::of(&self.cluster.machine().view()).confirmation());
        }
        let mut set = match checked.is_empty() {
            true => self.wait(context.clone()).await?,
            false => self.set_settings(context.clone(), checked).await?,
        };
        set.reply.warnings.extend(warnings);
        overlay_settings(self.cluster.config(), &self.cluster.machine().view());
        Ok(set)
    }

    /// Checks changes of the schedule of backups. They decide who can read all data and which
    /// backups are deleted, so they need the privileges for a backup.
    async fn check_backups(
        &self,
        context: &StatementContext,
        settings: &[(String, String)],
    ) -> Result<(), Failure> {
        if !settings.iter().any(|(key, _)| key.starts_with("backup_")) {
            return Ok(());
        }
        self.check_privilege(context, &[SystemPrivilege::Operate]).await?;
        let needed = privileges_to_save(self.cluster.machine().view().accounts(), &context.caller);
        for privilege in needed {
            self.check_privilege(context, std::slice::from_ref(privilege)).await?;
        }
        let Some(url) = backup_location(settings) else { return Ok(()) };
        let config = self.cluster.config().get();
        let checked = timeout_at(context.deadline, backups::check_location(&config, url)).await;
        checked.unwrap_or_else(|_| Err(format!("{url} does not answer in time"))).map_err(failed)
    }

    /// Writes replicated settings with one log entry.
    pub(super) async fn set_settings(
        &self,
        context: StatementContext,
        settings: Vec<(String, String)>,
    ) -> Result<Answer, Failure> {
        let set = HostCommand::Set(settings);
        self.check_command(&context, &set).await?;
        let lsn = self.cluster.run(&context.caller, set, context.deadline).await?;
        Ok(Answer::new(Reply::done(), lsn.0))
    }
}

/// Overrides a frontend's own configuration with the replicated settings.
pub(crate) fn overlay_settings(config: &DynamicConfig, view: &MachineView) {
    for unusable in config.overlay(&view.settings()) {
        tracing::warn!("{unusable}; this frontend keeps its own value");
    }
}

/// Returns the folder for backups that a statement names.
fn backup_location(settings: &[(String, String)]) -> Option<&str> {
    let found = settings.iter().find(|(key, url)| key == "backup_location" && !url.is_empty());
    found.map(|(_, url)| url.as_str())
}

/// Refuses the setting below its level, and warns of each name for which it has no effect yet.
fn check_module_fuel(view: &MachineView, value: &str) -> Result<Vec<Warning>, Failure> {
    if !view.level().has(Feature::ModuleFuel) {
        let level = Feature::ModuleFuel.level();
        let advice = "run `quorate upgrade` first";
        return Err(failed(format!("{MODULE_FUEL} needs cluster version {level}; {advice}")));
    }
    Ok(view.unaffected_by_fuel(value).into_iter().map(is_not_beside).collect())
}

/// Returns the warning for a name in a setting for modules beside the default one.
fn is_not_beside(name: &str) -> Warning {
    let message =
        format!("no module '{name}' is active beside the default one; SHOW MODULES lists them");
    Warning { code: errors::OTHER.number, message }
}

/// Removes the keys that only StarRocks has, and returns a warning for each.
///
/// # Errors
/// 1235 for a value on which the operator would rely in vain.
fn remove_foreign(properties: &mut Vec<Property>) -> Result<Vec<Warning>, Failure> {
    let mut warnings = Vec::new();
    for property in std::mem::take(properties) {
        let key = &property.key;
        match Foreign::of(key, &property.value) {
            None => properties.push(property),
            Some(Foreign::Ignored) => {
                let message =
                    format!("Config '{key}' of StarRocks has no effect here, and is not kept");
                warnings.push(Warning { code: errors::UNSUPPORTED.number, message });
            }
            Some(Foreign::Always(value)) => {
                let message = format!(
                    "Config '{key}' of StarRocks is not supported, except with the value '{value}'"
                );
                return Err(Failure::of(errors::UNSUPPORTED, message));
            }
        }
    }
    Ok(warnings)
}

fn configuration(config: &Config, view: &MachineView) -> Rows {
    let names = ["Key", "AliasNames", "Value", "Type", "IsMutable", "Comment"];
    let rows = KEYS.iter().map(|key| {
        let value = match key.scope {
            Scope::Cluster => view.setting(key.name).unwrap_or(key.default).to_owned(),
            Scope::Running | Scope::Start => config.shown(key),
        };
        let aliases = format!("[{}]", key.aliases.join(", "));
        let mutable = if key.is_mutable() { "true" } else { "false" };
        [key.name, &aliases, &value, key.kind.name(), mutable, key.help].map(Value::from).to_vec()
    });
    let rows = rows.chain([RUN_MODE.map(Value::from).to_vec()]);
    Rows { columns: names.map(Column::text).to_vec(), rows: rows.collect() }
}

fn refused(error: SetError) -> Failure {
    let code = match error {
        SetError::Unknown(_) | SetError::Fixed(_) => errors::FIXED_CONFIGURATION_KEY,
        SetError::Wrong(_) => errors::INVALID_CONFIGURATION_VALUE,
    };
    Failure::of(code, error.to_string())
}

fn failed(message: String) -> Failure {
    Failure::of(errors::INVALID_CONFIGURATION_VALUE, format!("Set config failed: {message}"))
}
