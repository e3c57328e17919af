//! The properties of users. Of those that StarRocks has, only `max_user_connections` can be set.

use quorate_sql::{Account, Property, ShowFilter};
use quorate_wire::{Column, DEFAULT_CATALOG, Failure, Value, errors};

use super::show::visible_user;
use crate::backend::Services;
use crate::session::{Answer, StatementContext, filtered};

const CONNECTIONS: &str = "max_user_connections";
/// The greatest value of `max_user_connections`, as in StarRocks.
const CONNECTIONS_MAX: u32 = 10_000;

impl Services {
    /// Answers `SHOW PROPERTY`. A user without a limit has that of the frontend.
    pub(super) fn show_properties(
        &self,
        context: &StatementContext,
        user: Option<Account>,
        filter: Option<&ShowFilter>,
    ) -> Result<Answer, Failure> {
        let view = self.cluster.machine().view();
        let user = visible_user(view.accounts(), &context.caller, user)?;
        let limit = match view.accounts().connection_limit(user) {
            Some(limit) => limit.to_string(),
            None => self.cluster.config().get().qe_max_connection.to_string(),
        };
        let rows = [[CONNECTIONS, &limit], ["catalog", DEFAULT_CATALOG], ["database", ""]];
        let rows = rows.map(|row| row.map(Value::from).to_vec()).to_vec();
        let columns = vec![Column::text("Key"), Column::text("Value")];
        Ok(Answer::new(filtered(columns, rows, filter)?, view.lsn().0))
    }

    /// Returns the account in `SET PROPERTY` or `SHOW PROPERTY`. StarRocks has no hosts in these
    /// statements, so a name alone stands for the only user of that name.
    pub(super) fn named(&self, user: &Account) -> Account {
        let view = self.cluster.machine().view();
        let names = view.accounts().users().values().map(|known| &known.name);
        let mut same = names.filter(|known| user.host == "%" && known.name == user.name);
        match (same.next(), same.next()) {
            (Some(only), None) => Account { name: only.name.clone(), host: only.host.clone() },
            _ => user.clone(),
        }
    }
}

/// Returns the last value of `max_user_connections`. Returns 0 for an empty value, which removes
/// the limit, and if there are no properties.
///
/// # Errors
/// 1235 for StarRocks' other properties, 1064 for an unknown one and for a wrong value.
pub(super) fn connections(properties: &[Property]) -> Result<u32, Failure> {
    properties.iter().try_fold(0, |_, Property { key, value }| {
        let name = key.to_ascii_lowercase();
        if name == "catalog" || name == "database" || name.starts_with("session.") {
            let message = format!(
                "the user property '{key}' is not supported; let the client name its database and \
                 set its variables, or use SET GLOBAL"
            );
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        if name != CONNECTIONS {
            let message = format!("Unknown user property({key}); users have {CONNECTIONS}");
            return Err(Failure::of(errors::SYNTAX, message));
        }
        match value.parse() {
            Ok(limit @ 1..=CONNECTIONS_MAX) => Ok(limit),
            _ if value.is_empty() => Ok(0),
            _ => {
                let message = format!(
                    "{CONNECTIONS} must be a number from 1 to {CONNECTIONS_MAX}, or '' for no limit"
                );
                Err(Failure::of(errors::SYNTAX, message))
            }
        }
    })
}
