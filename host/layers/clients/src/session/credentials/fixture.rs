//! A cluster with passwords, for the tests of servers.

use std::sync::Arc;

use quorate_sql::{AuthMethod, NewPassword};

use crate::access::verifier;
use crate::session::fake::Fake;
pub(crate) use crate::state_machine::{Accounts, DB_ADMIN, USER_ADMIN};
use crate::state_machine::{ROOT_ROLE, ROOT_USER};

/// The number of the user `etl`.
pub(crate) const ETL: u64 = 100;

impl Fake {
    /// Gives `root` the password `secret`, and adds the user `etl` with the password `p w%`, who
    /// has the roles with these numbers.
    pub(crate) fn close(&self, roles: &[u64]) {
        let hash = |password: &str| {
            // This hash has no salt, so a second call does not change the passwords.
            let method = Some(AuthMethod::MysqlNativePassword);
            let password = NewPassword::Clear { method, password: password.to_owned() };
            verifier(&password).expect("the password can be used")
        };
        let accounts = Accounts::default()
            .with_user(ROOT_USER, ("root", "%"), hash("secret"), &[ROOT_ROLE])
            .with_user(ETL, ("etl", "%"), hash("p w%"), roles);
        *self.accounts.lock() = Arc::new(accounts);
    }
}
