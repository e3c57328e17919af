//! Commands that limit the connections of a user.

use quorate_wire::Codec;

use super::{Halt, Host, failed};
use crate::state_machine::keys;
use crate::types::AccountName;

impl Host<'_> {
    /// Changes the limit of a user. Even the own limit needs the privilege `GRANT`.
    pub(super) fn limit_connections(
        &mut self,
        if_exists: bool,
        name: &AccountName,
        connections: u32,
    ) -> Result<u64, Halt> {
        self.check_grant()?;
        let Some(id) = self.registry.accounts.find_user(name) else {
            let message = "user not exists";
            return if if_exists { Ok(0) } else { Err(failed("ALTER USER", name, message)) };
        };
        self.check_takeover(id)?;
        Ok(self.set_connection_limit(id, connections))
    }

    /// Stores the limit of a user, or removes it for 0. Returns 1, or 0 if nothing changes.
    pub(super) fn set_connection_limit(&mut self, user: u64, connections: u32) -> u64 {
        let limit = Some(connections).filter(|connections| *connections > 0);
        if self.registry.accounts.connection_limit(user) == limit {
            return 0;
        }
        match limit {
            Some(limit) => self.put(keys::connection_limit(user), limit.pack()),
            None => self.overlay.delete(keys::connection_limit(user)),
        }
        self.accounts_mut().set_connection_limit(user, limit);
        1
    }
}
