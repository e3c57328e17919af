//! Commands that change security integrations and external groups.
//!
//! A provider can put its users into any group, also into one that has the role `root`. So only
//! callers with that role can change integrations. The frontend that proposes a command checks the
//! meaning of properties, because that needs libraries whose answers may change.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_wire::{Codec, errors};

use super::grants::change_list;
use super::{ACCOUNT_NAME_BYTES_MAX, check_grants, check_length, failed, refuse, refuse_with};
use crate::state_machine::accounts::has_same_provider;
use crate::state_machine::apply::host::{Halt, Host};
use crate::state_machine::keys;
use crate::types::{ExternalCommand, Feature, Group, Integration, Properties, Published};

/// Maximum number of security integrations in a cluster. Further ones are refused.
const INTEGRATIONS_MAX: usize = 64;
/// Maximum size of an integration with its properties and keys, in bytes. A larger one is refused.
const INTEGRATION_BYTES_MAX: usize = 256 << 10;
/// Maximum number of external groups that have roles. Further ones are refused. Every command
/// contains the groups of its caller, so this also limits their size.
const GROUPS_MAX: usize = 4096;
/// Longest name of a group, in bytes. A longer one is refused.
const GROUP_BYTES_MAX: usize = 512;

impl Host<'_> {
    pub(super) fn change_external(&mut self, command: ExternalCommand) -> Result<u64, Halt> {
        let changed = self.run_external(command)?;
        if self.registry.level.has(Feature::GroupsOfProviders) {
            self.map_groups();
        }
        Ok(changed)
    }

    fn run_external(&mut self, command: ExternalCommand) -> Result<u64, Halt> {
        let accounts = Arc::clone(&self.registry.accounts);
        match command {
            ExternalCommand::GrantRoles { revoke, roles, group } => {
                self.grant_to_group(revoke, &roles, group)
            }
            _ if !accounts.is_root(&self.context.caller) => {
                Err(Halt::Refused(accounts.not_root(&self.context.caller)))
            }
            ExternalCommand::Create { if_not_exists, name, properties } => {
                self.create_integration(if_not_exists, name, &properties)
            }
            ExternalCommand::Alter { name, changes } => {
                let (id, old) =
                    accounts.find_integration(&name).ok_or_else(|| none("ALTER", &name))?;
                let mut new =
                    Integration { properties: old.properties.with(&changes), ..old.clone() };
                if !has_same_provider(&new, old) {
                    new.published = Published::default();
                }
                self.replace_integration(id, old, new)
            }
            ExternalCommand::Drop { if_exists, name } => match accounts.find_integration(&name) {
                Some((id, _)) => {
                    self.overlay.delete(keys::integration(id));
                    self.drop_users_of(&name);
                    if self.registry.level.has(Feature::GroupsOfProviders) {
                        self.leave_groups(id);
                    }
                    self.accounts_mut().set_integration(id, None);
                    Ok(1)
                }
                None if if_exists => Ok(0),
                None => Err(none("DROP", &name)),
            },
            ExternalCommand::Publish { id, version, published } => {
                match accounts.integrations().get(&id).filter(|old| old.version == version) {
                    Some(old) => {
                        self.replace_integration(id, old, Integration { published, ..old.clone() })
                    }
                    None => Ok(0),
                }
            }
        }
    }

    /// Takes roles that are dropped from all groups.
    pub(super) fn strip_groups(&mut self, dropped: &BTreeSet<u64>) {
        let accounts = Arc::clone(&self.registry.accounts);
        for (id, group) in accounts.groups() {
            let roles = group.roles.iter().copied().filter(|role| !dropped.contains(role));
            let stripped = Group { name: group.name.clone(), roles: roles.collect() };
            if stripped != *group {
                self.set_group(*id, stripped);
            }
        }
    }

    /// Takes all roles from the groups that stand for single users of an integration. Without the
    /// integration, another provider could put its users into them.
    fn drop_users_of(&mut self, integration: &str) {
        let accounts = Arc::clone(&self.registry.accounts);
        for (id, Group { name, .. }) in accounts.groups() {
            if name.split_once(':').is_some_and(|(first, _)| first == integration) {
                self.set_group(*id, Group { name: name.clone(), roles: Vec::new() });
            }
        }
    }

    /// Passes the groups of an integration that is dropped to another one of the same provider, or
    /// else removes them. So no later provider inherits their roles.
    fn leave_groups(&mut self, dropped: u64) {
        let accounts = Arc::clone(&self.registry.accounts);
        let mut others = accounts.integrations().keys().filter(|id| **id != dropped);
        let heir = others.find(|id| accounts.share_provider(**id, dropped));

        for (id, Group { name, .. }) in accounts.groups() {
            if accounts.integration_of_group(*id) != Some(dropped) {
                continue;
            }
            match heir {
                Some(heir) => self.map_group(*id, *heir),
                None => self.set_group(*id, Group { name: name.clone(), roles: Vec::new() }),
            }
        }
    }

    /// Maps each group without an integration for the oldest one that its name can mean. A group
    /// that has got its roles before its integration exists counts for nobody until then.
    fn map_groups(&mut self) {
        let accounts = Arc::clone(&self.registry.accounts);
        for (id, Group { name, .. }) in accounts.groups() {
            if accounts.integration_of_group(*id).is_none()
                && let Some(oldest) = accounts.integrations_naming(name).first()
            {
                self.map_group(*id, *oldest);
            }
        }
    }

    /// Maps the groups of a lower level. Removes those that no integration can name: a dropped one
    /// may have left them behind.
    pub(super) fn map_earlier_groups(&mut self) {
        self.map_groups();
        let accounts = Arc::clone(&self.registry.accounts);
        for (id, Group { name, .. }) in accounts.groups() {
            if accounts.integration_of_group(*id).is_none() {
                self.set_group(*id, Group { name: name.clone(), roles: Vec::new() });
            }
        }
    }

    fn map_group(&mut self, group: u64, integration: u64) {
        self.put(keys::group_integration(group), integration.pack());
        self.accounts_mut().map_group(group, integration);
    }

    /// Checks that the name of a group that gets roles can mean only one provider, which is the one
    /// that the group is mapped for.
    fn check_provider(&self, group: &str) -> Result<(), Halt> {
        let accounts = &self.registry.accounts;
        let naming = accounts.integrations_naming(group);
        let Some(&oldest) = naming.first() else { return Ok(()) };
        let is_foreign = |id: &u64| !accounts.share_provider(*id, oldest);
        let name_of = |id: u64| &accounts.integrations()[&id].name;
        let mapped_for =
            accounts.find_group(group).and_then(|(id, _)| accounts.integration_of_group(id));

        let reason = if let Some(other) = naming.iter().copied().find(is_foreign) {
            format!(
                "it could be a group of '{}' or of '{}'; give one of these integrations a \
                 group_prefix",
                name_of(oldest),
                name_of(other)
            )
        } else if let Some(own) = mapped_for.filter(is_foreign) {
            format!(
                "it was mapped for '{}', and its name now means a group of '{}'; revoke its roles \
                 first",
                name_of(own),
                name_of(oldest)
            )
        } else {
            return Ok(());
        };
        Err(failed("GRANT", format_args!("external group '{group}'"), &reason))
    }

    fn create_integration(
        &mut self,
        if_not_exists: bool,
        name: String,
        properties: &Properties,
    ) -> Result<u64, Halt> {
        let refused = |reason| Err(failed("CREATE SECURITY INTEGRATION", &name, reason));
        check_length("name", &name, ACCOUNT_NAME_BYTES_MAX / 2, errors::NAME_TOO_LONG)?;
        let of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
        if name.is_empty() || !name.bytes().all(of_name) {
            return refused("a name can have only letters, digits, '_' and '-'");
        }
        if self.registry.accounts.find_integration(&name).is_some() {
            return if if_not_exists { Ok(0) } else { refused("the integration already exists") };
        }
        if self.registry.accounts.integrations().len() >= INTEGRATIONS_MAX {
            let message = format!("a cluster can have at most {INTEGRATIONS_MAX} integrations");
            return Err(refuse(message));
        }
        let (properties, published) =
            (Properties::default().with(properties), Published::default());
        let new = Integration { name, properties, published, version: 0 };
        let row = packed(&new)?;
        let id = self.take_number();
        self.put(keys::integration(id), row);
        self.accounts_mut().set_integration(id, Some(new));
        Ok(1)
    }

    /// Returns 1, or 0 if nothing changes.
    fn replace_integration(
        &mut self,
        id: u64,
        old: &Integration,
        mut new: Integration,
    ) -> Result<u64, Halt> {
        if new == *old {
            return Ok(0);
        }
        new.version += 1;
        self.put(keys::integration(id), packed(&new)?);
        self.accounts_mut().set_integration(id, Some(new));
        Ok(1)
    }

    fn grant_to_group(
        &mut self,
        revoke: bool,
        names: &[String],
        name: String,
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        check_length("name of a group", &name, GROUP_BYTES_MAX, errors::NAME_TOO_LONG)?;
        if name.is_empty() {
            return Err(refuse_with(errors::ACCOUNT_OPERATION_FAILED, "a group needs a name"));
        }
        let changed = self.roles_to_grant(names, "Can not granted/revoke role to/from group")?;
        if !revoke && self.registry.level.has(Feature::GroupsOfProviders) {
            self.check_provider(&name)?;
        }
        let found = self.registry.accounts.find_group(&name);
        let (id, before) = found.map(|(id, group)| (id, group.roles.clone())).unzip();
        let before = before.unwrap_or_default();
        let mut roles = before.clone();
        change_list(&mut roles, &changed, revoke);
        check_grants("roles", roles.len())?;
        if roles == before {
            return Ok(0);
        }
        if id.is_none() && self.registry.accounts.groups().len() >= GROUPS_MAX {
            return Err(refuse(format!("at most {GROUPS_MAX} external groups can have roles")));
        }
        let id = id.unwrap_or_else(|| self.take_number());
        self.set_group(id, Group { name, roles });
        Ok(1)
    }

    fn set_group(&mut self, id: u64, group: Group) {
        if group.roles.is_empty() {
            self.overlay.delete(keys::group(id));
            if self.registry.level.has(Feature::GroupsOfProviders) {
                self.overlay.delete(keys::group_integration(id));
            }
        } else {
            self.put(keys::group(id), group.pack());
        }
        self.accounts_mut().set_group(id, group);
    }
}

/// Returns the row of an integration, unless it is too large.
fn packed(integration: &Integration) -> Result<Vec<u8>, Halt> {
    let row = integration.pack();
    if row.len() > INTEGRATION_BYTES_MAX {
        return Err(refuse(format!(
            "properties and keys of an integration can have at most {INTEGRATION_BYTES_MAX} bytes"
        )));
    }
    Ok(row)
}

fn none(verb: &str, name: &str) -> Halt {
    let statement = format!("{verb} SECURITY INTEGRATION");
    failed(&statement, name, "there is none; SHOW SECURITY INTEGRATIONS lists them")
}
