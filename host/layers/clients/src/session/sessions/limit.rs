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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::net::IpAddr;

    use crate::session::credentials::fixture::ETL;
    use crate::session::fake::{Fake, login};
    use crate::state_machine::ROOT_USER;

    #[tokio::test]
    async fn a_user_who_has_all_sessions_leaves_one_for_the_request_of_another() {
        let (fake, sessions) = Fake::sessions(2);
        fake.close(&[]);
        let (accounts, address) = (sessions.logins().accounts(), IpAddr::from([10, 0, 0, 7]));
        let opened = [ROOT_USER, ROOT_USER, ROOT_USER, ETL, ETL]
            .map(|user| sessions.open_for(address, login(&accounts, user)));
        assert_eq!(opened.each_ref().map(Result::is_ok), [true, true, false, true, false]);
        assert!(sessions.open(address).is_err());
    }
}
