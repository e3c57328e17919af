//! The logins of the clients, which change while the cluster is closed.

use std::path::PathBuf;

use crate::closing::with_ca;
use crate::{Frontend, Mariadb};

const USER: &str = "etl";
const PASSWORD: &str = "a password of etl";

/// The logins so far. At first, all clients are `root` without a password.
#[derive(Clone, Default)]
pub struct Logins {
    /// The login after the clients have left `root`.
    pub own: Option<OwnLogin>,
    /// The value of `Authorization` for `root`, once that has a password.
    pub root: Option<String>,
}

/// The login of the clients' own user.
#[derive(Clone)]
pub struct OwnLogin {
    authorization: String,
    ca_file: PathBuf,
    /// For each client, its first round as this user.
    first_rounds: Vec<usize>,
}

/// Creates a token for a user, and returns it as a value of `Authorization`.
pub fn create_token(frontend: &Frontend, user: &str) -> String {
    let created = frontend.mariadb().ok(&format!("CREATE TOKEN FOR {user}"));
    format!("Bearer {}", created.column("Token")[0])
}

impl OwnLogin {
    /// Creates the user. Its clients also send `CREATE USER`, so it needs `user_admin`.
    pub fn create(frontend: &Frontend, ca_file: PathBuf, first_rounds: Vec<usize>) -> Self {
        frontend.mariadb().ok(&format!(
            "CREATE USER {USER} IDENTIFIED BY '{PASSWORD}' DEFAULT ROLE db_admin, user_admin"
        ));
        Self { authorization: create_token(frontend, USER), ca_file, first_rounds }
    }
}

impl Logins {
    /// Returns the value of `Authorization` for a new request.
    pub fn current(&self) -> Option<&str> {
        self.own.as_ref().map(|own| own.authorization.as_str())
    }

    /// Returns the value of `Authorization` for the command of a round. An idempotency key belongs
    /// to its user, so a repetition must come from the user who has sent the command first.
    pub fn of_round(&self, client: usize, round: usize) -> Option<&str> {
        match &self.own {
            Some(own) if round >= own.first_rounds[client] => Some(&own.authorization),
            _ => self.root.as_deref(),
        }
    }

    /// Returns a MySQL client with the current login, for the same frontend as `first`.
    pub fn mariadb(&self, first: &Mariadb) -> Mariadb {
        match &self.own {
            Some(own) => with_ca(first.login(USER, PASSWORD), &own.ca_file),
            None => first.clone(),
        }
    }
}
