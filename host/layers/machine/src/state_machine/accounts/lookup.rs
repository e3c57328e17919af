//! Answers the questions of modules about accounts.

use quorate_sql::SystemPrivilege;

use super::Accounts;
use crate::types::{AccountName, Caller, Feature};
use crate::wasm::AccountLookup;

impl AccountLookup for Accounts {
    fn find_user(&self, name: &str, host: &str) -> Option<u64> {
        let name = AccountName { name: name.to_owned(), host: host.to_owned() };
        Accounts::find_user(self, &name)
    }

    fn find_role(&self, name: &str) -> Option<u64> {
        Accounts::find_role(self, name)
    }

    fn name_of(&self, id: u64) -> Option<String> {
        Accounts::name_of(self, id)
    }

    fn may(&self, caller: &Caller, privilege: &str) -> bool {
        let is_named = |known: &SystemPrivilege| known.keyword().eq_ignore_ascii_case(privilege);
        match SystemPrivilege::ALL.into_iter().find(is_named) {
            // To the programs of lower levels these names are unknown, so not even `root` has them.
            Some(SystemPrivilege::Backup | SystemPrivilege::Maintain)
                if !self.level.has(Feature::NarrowPrivileges) =>
            {
                false
            }
            privilege => privilege.is_some_and(|privilege| Accounts::may(self, caller, privilege)),
        }
    }

    fn inactive_roles(&self, caller: &Caller) -> Vec<String> {
        self.role_names(caller, false)
    }
}
