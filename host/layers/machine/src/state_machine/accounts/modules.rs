//! The privilege `USE MODULE` on single modules.

use std::collections::BTreeMap;

use quorate_sql::SystemPrivilege;

use super::Accounts;
use crate::types::Caller;

impl Accounts {
    /// Returns the modules on which a user or role was granted `USE MODULE`, each with whether it
    /// may grant that to others.
    pub fn modules_of(&self, id: u64) -> BTreeMap<String, bool> {
        self.modules.get(&id).cloned().unwrap_or_default()
    }

    /// Returns whether the caller was granted `USE MODULE` on this module, directly or by an active
    /// role.
    pub fn may_use(&self, caller: &Caller, module: &str) -> bool {
        self.grant_on(caller, module).is_some()
    }

    /// Returns whether the caller may grant `USE MODULE` on this module to others.
    pub fn may_grant_use(&self, caller: &Caller, module: &str) -> bool {
        self.may_grant(caller, SystemPrivilege::UseModule)
            || self.grant_on(caller, module) == Some(true)
    }

    /// Returns the users and roles that were granted `USE MODULE` on a module.
    pub(in crate::state_machine) fn users_of(&self, module: &str) -> Vec<u64> {
        let granted = self.modules.iter().filter(|(_, modules)| modules.contains_key(module));
        granted.map(|(id, _)| *id).collect()
    }

    pub(in crate::state_machine) fn set_modules(&mut self, id: u64, all: BTreeMap<String, bool>) {
        if all.is_empty() {
            self.modules.remove(&id);
        } else {
            self.modules.insert(id, all);
        }
    }

    /// Returns whether the best grant that the caller has on a module can be passed on.
    fn grant_on(&self, caller: &Caller, module: &str) -> Option<bool> {
        let roles = self.held_roles(caller)?;
        let owners = roles.iter().chain([&caller.id]);
        owners.filter_map(|id| self.modules.get(id)?.get(module).copied()).max()
    }
}
