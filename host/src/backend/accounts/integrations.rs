//! Executes statements about security integrations and external groups.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_sql::{IntegrationStatement, Property, SystemPrivilege};
use quorate_wire::{Column, Failure, Reply, Value, Warning, errors};

use crate::access::Providers;
use crate::backend::Services;
use crate::session::{Answer, StatementContext};
use crate::state_machine::Accounts;
use crate::types::{AccountCommand, ExternalCommand, Group, HostCommand, Integration, Properties};

/// The privileges of which a caller needs one to see integrations.
const TO_SEE: &[SystemPrivilege] = &[SystemPrivilege::Grant, SystemPrivilege::Security];

impl Services {
    pub(super) async fn run_integration(
        &self,
        context: &StatementContext,
        statement: IntegrationStatement,
    ) -> Result<Answer, Failure> {
        let view = self.cluster.machine().view();
        let accounts = view.accounts();
        let caller = accounts.admit(&context.caller)?;
        let may = |privilege: &SystemPrivilege| accounts.may(&caller, *privilege);
        let listed = |columns: &[&str], rows: Vec<Vec<Value>>| {
            let columns = columns.iter().map(|name| Column::text(*name)).collect();
            Ok(Answer::new(Reply::rows(columns, rows), view.lsn().0))
        };
        let command = match statement {
            IntegrationStatement::Show => {
                let seen = accounts.integrations().iter().filter(|_| TO_SEE.iter().any(may));
                let rows = seen.map(|(id, integration)| self.integration_row(*id, integration));
                let columns = ["Name", "Type", "Comment", "Issuer", "Keys", "Problems"];
                return listed(&columns, rows.collect());
            }
            IntegrationStatement::ShowCreate(name) => {
                self.check_privilege(context, TO_SEE).await?;
                let row = vec![name.as_str().into(), creation(find(accounts, &name)?).into()];
                return listed(&["Security Integration", "Create Security Integration"], vec![row]);
            }
            IntegrationStatement::ShowGroups => {
                let mut groups = match may(&SystemPrivilege::Grant) {
                    true => accounts.groups().values().collect(),
                    false => accounts.groups_of(&caller),
                };
                groups.sort_by_key(|group| &group.name);
                let row = |group: &Group| {
                    let roles = role_names(accounts, group).join(", ");
                    vec![
                        group.name.as_str().into(),
                        roles.into(),
                        mapped_for(accounts, group).into(),
                    ]
                };
                let columns = ["Group", "Roles", "Integration"];
                return listed(&columns, groups.into_iter().map(row).collect());
            }
            IntegrationStatement::ShowGrants(name) => {
                if !accounts.groups_of(&caller).iter().any(|group| group.name == name) {
                    self.check_privilege(context, &[SystemPrivilege::Grant]).await?;
                }
                let group = accounts.find_group(&name);
                let rows = group.map(|(_, group)| grant_row(accounts, &name, group));
                return listed(&["ExternalGroup", "Catalog", "Grants"], Vec::from_iter(rows));
            }
            IntegrationStatement::GrantRoles { revoke, roles, group } => {
                self.check_privilege(context, &[SystemPrivilege::Grant]).await?;
                ExternalCommand::GrantRoles { revoke, roles, group }
            }
            _ if !accounts.is_root(&caller) => return Err(accounts.not_root(&caller)),
            IntegrationStatement::Create { if_not_exists, name, properties } => {
                let properties = Properties::default().with(&by_name(properties)?);
                Providers::check(&properties)?;
                ExternalCommand::Create { if_not_exists, name, properties }
            }
            IntegrationStatement::Alter { name, properties } => {
                let changes = by_name(properties)?;
                Providers::check(&find(accounts, &name)?.properties.with(&changes))?;
                ExternalCommand::Alter { name, changes }
            }
            IntegrationStatement::Drop { if_exists, name } => {
                ExternalCommand::Drop { if_exists, name }
            }
        };
        // A view keeps old rows alive, and the provider may take seconds.
        drop(view);
        self.change_external(context, command).await
    }

    /// Runs a command. Tries a new or changed integration at once, and warns of its faults.
    async fn change_external(
        &self,
        context: &StatementContext,
        command: ExternalCommand,
    ) -> Result<Answer, Failure> {
        let changed = match &command {
            ExternalCommand::Create { name, .. } | ExternalCommand::Alter { name, .. } => {
                Some(name.clone())
            }
            _ => None,
        };
        let command = HostCommand::Account(AccountCommand::External(command));
        let lsn = self.cluster.run(&context.caller, command, context.deadline).await?;
        let id = changed.and_then(|name| {
            self.cluster.machine().view().accounts().find_integration(&name).map(|(id, _)| id)
        });
        let mut warnings = Vec::new();
        if let Some(id) = id {
            self.providers.renew(id, Duration::ZERO).await;
            let warning = |message| Warning { code: errors::OTHER.number, message };
            warnings.extend(self.providers.warnings(id).into_iter().map(warning));
        }
        Ok(Answer::new(Reply { warnings, ..Reply::done() }, lsn.0))
    }

    fn integration_row(&self, id: u64, integration: &Integration) -> Vec<Value> {
        let count = integration.published.keys.len();
        let keys = match self.providers.failure(id) {
            Some(reason) => format!("{count} known; cannot be renewed: {reason}"),
            None => format!("{count} known"),
        };
        let [kind, comment, issuer] = ["type", "comment", "required_issuer"]
            .map(|name| Value::from(integration.properties.get(name)));
        let problems = self.providers.problems(id).join(". ");
        vec![integration.name.as_str().into(), kind, comment, issuer, keys.into(), problems.into()]
    }
}

/// Returns the row of `SHOW GRANTS` with the roles of a group. `owner` is its first value.
pub(super) fn grant_row(accounts: &Accounts, owner: &str, group: &Group) -> Vec<Value> {
    let (roles, group) = (role_names(accounts, group), group.name.clone());
    let grant = IntegrationStatement::GrantRoles { revoke: false, roles, group };
    vec![owner.into(), Value::Null, grant.to_string().into()]
}

/// Returns the name of the integration that a group was mapped for.
fn mapped_for<'a>(accounts: &'a Accounts, group: &Group) -> Option<&'a str> {
    let (id, _) = accounts.find_group(&group.name)?;
    Some(&accounts.integrations().get(&accounts.integration_of_group(id)?)?.name)
}

fn role_names(accounts: &Accounts, group: &Group) -> Vec<String> {
    group.roles.iter().filter_map(|id| Some(accounts.roles().get(id)?.name.clone())).collect()
}

/// Returns the statement that creates an integration, without its secret.
fn creation(Integration { name, properties, .. }: &Integration) -> String {
    let mut properties: Vec<_> =
        properties.0.clone().into_iter().map(|(key, value)| Property { key, value }).collect();
    properties.sort_by_key(|property| property.key != "type");
    IntegrationStatement::Create { if_not_exists: false, name: name.clone(), properties }
        .to_string()
}

fn find<'a>(accounts: &'a Accounts, name: &str) -> Result<&'a Integration, Failure> {
    accounts.find_integration(name).map(|(_, integration)| integration).ok_or_else(|| {
        let message = format!(
            "there is no security integration '{name}'; SHOW SECURITY INTEGRATIONS lists them"
        );
        Failure::of(errors::UNKNOWN_ACCOUNT, message)
    })
}

fn by_name(properties: Vec<Property>) -> Result<Properties, Failure> {
    let mut all = BTreeMap::new();
    for Property { key, value } in properties {
        if all.insert(key.clone(), value).is_some() {
            let message = format!("the property '{key}' is set twice");
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }
    }
    Ok(Properties(all))
}
