//! Accounts for the tests of other layers.

use super::accounts::Accounts;
use crate::types::{AccountName, Granted, Group, Integration, Level, Token, User, Verifier};

impl Accounts {
    /// Adds a user with these roles, or replaces it.
    pub fn with_user(
        mut self,
        id: u64,
        (name, host): (&str, &str),
        verifier: Verifier,
        roles: &[u64],
    ) -> Self {
        let name = AccountName { name: name.to_owned(), host: host.to_owned() };
        let granted = Granted { roles: roles.to_vec(), ..Granted::default() };
        self.put_user(id, User { name, verifier, granted, default_roles: None });
        self
    }

    /// Adds a token, or replaces it.
    pub fn with_token(mut self, id: u64, token: Token) -> Self {
        self.put_token(id, token);
        self
    }

    /// Adds a security integration, or replaces it.
    pub fn with_integration(mut self, id: u64, integration: Integration) -> Self {
        self.set_integration(id, Some(integration));
        self
    }

    /// Gives an external group these roles and no others.
    pub fn with_group(mut self, id: u64, name: &str, roles: &[u64]) -> Self {
        self.set_group(id, Group { name: name.to_owned(), roles: roles.to_vec() });
        self
    }

    /// Puts the rules of a level in force. Without this, those of the first one are.
    pub fn at_level(mut self, level: Level) -> Self {
        self.set_level(level);
        self
    }

    /// Removes a token.
    pub fn without_token(mut self, id: u64) -> Self {
        self.remove_token(id);
        self
    }
}
