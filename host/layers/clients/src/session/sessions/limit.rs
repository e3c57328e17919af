//! The limit on the connections of one user.

use quorate_wire::{Failure, errors};

use crate::access::Login;
use crate::session::Session;

impl Session {
    /// Counts this session as a connection of a user, until it ends or is counted for another one.
    /// Sessions for single requests do not call this.
    ///
    /// # Errors
    /// 1226 if the user has as many other connections here as `max_user_connections` allows.
    pub fn count_for(&self, login: &Login) -> Result<(), Failure> {
        let user = login.caller.id;
        let limit = self.sessions.logins.accounts().connection_limit(user);
        // The lock keeps two logins from taking the last place together.
        let entries = self.sessions.entries.lock();
        if let Some(limit) = limit {
            let others = entries.by_id.values().filter(|entry| entry.id != self.entry.id);
            let open = others.filter(|entry| entry.state.lock().counts_for == Some(user)).count();
            if open >= limit as usize {
                let message = format!(
                    "User {} has reached max_user_connections ({limit}) at this frontend; close a \
                     connection, or raise the limit with SET PROPERTY FOR",
                    login.account
                );
                return Err(Failure::of(errors::USER_LIMIT, message));
            }
        }
        self.entry.state.lock().counts_for = Some(user);
        Ok(())
    }
}
