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
use crate::state_machine::apply::host::{Halt, Host};
use crate::state_machine::keys;
use crate::types::{ExternalCommand, Group, Integration, Properties, Published};

/// Maximum number of security integrations in a cluster. Further ones are refused.
const INTEGRATIONS_MAX: usize = 64;
/// Maximum size of an integration with its properties and keys, in bytes. A larger one is refused.
const INTEGRATION_BYTES_MAX: usize = 256 << 10;
/// Maximum number of external groups that have roles. Further ones are refused. Every command
/// contains the groups of its caller, so this also limits their size.
const GROUPS_MAX: usize = 4096;
/// Longest name of a group, in bytes. A longer one is refused.
const GROUP_BYTES_MAX: usize = 512;
/// The properties that say where keys come from. If one changes, the known keys no longer count.
const KEY_SOURCES: [&str; 3] = ["required_issuer", "jwks_url", "jwks"];

impl Host<'_> {
    pub(super) fn change_external(&mut self, command: ExternalCommand) -> Result<u64, Halt> {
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
                if KEY_SOURCES.iter().any(|key| new.properties.get(key) != old.properties.get(key))
                {
                    new.published = Published::default();
                }
                self.replace_integration(id, old, new)
            }
            ExternalCommand::Drop { if_exists, name } => match accounts.find_integration(&name) {
                Some((id, _)) => {
                    self.overlay.delete(keys::integration(id));
                    self.accounts_mut().set_integration(id, None);
                    self.drop_users_of(&name);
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
