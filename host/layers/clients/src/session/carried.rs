//! A session that its client carries from one statement to the next, as the console's editor does.
//!
//! A frontend keeps nothing for a page, so each answer has the session's values, and the next
//! statement brings them to any frontend. The client can change them, so they give no privilege:
//!
//! - Variables, roles and `EXECUTE AS` pass the checks of their statements again.
//! - The module and the database are only names. Each statement checks the privileges on them, as
//!   it must for a connection that outlasts a `REVOKE`.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_sql::{quote_ident, quote_string};
use quorate_wire::{Codec, Failure, Place, SessionChange, Value, codec, errors};
use serde::Serialize;

use crate::contract::ContractStatement;
use crate::session::Session;
use crate::session::diagnostics::Diagnostics;
use crate::session::identity::UserStep;
use crate::session::transaction::Transaction;
use crate::session::variables::{self, Access};
use crate::types::LogPosition;

/// Maximum number of users that a carried session has run for, one after the other.
const USERS_MAX: usize = 64;
/// Maximum number of variables of both kinds, which is more than a session can have.
const VARIABLES_MAX: usize = 2048;
/// Maximum length of the current database with its catalog, in bytes.
const PLACE_BYTES_MAX: usize = 8 << 10;

/// A session as its client gets it. The default is a new session.
#[derive(Default, Serialize)]
pub(crate) struct CarriedSession {
    /// The text for [`Session::resume`].
    state: String,
    /// The differences from a new session, for people.
    in_force: Vec<String>,
}

#[derive(Default)]
struct SessionState {
    users: Vec<UserStep>,
    database: Option<String>,
    variables: BTreeMap<String, Value>,
    user_variables: BTreeMap<String, Value>,
    transaction: Transaction,
    diagnostics: Diagnostics,
    last_query_id: String,
}
codec!(struct SessionState {
    users, database, variables, user_variables, transaction, diagnostics, last_query_id,
});

impl SessionState {
    fn parse(text: &str) -> Option<Self> {
        if text.is_empty() {
            return Some(Self::default());
        }
        let mut state = Self::unpack(&STANDARD.decode(text).ok()?).ok()?;
        let place_bytes = state.database.as_ref().map_or(0, String::len);
        let variables = state.variables.len() + state.user_variables.len();
        let has_too_many = state.users.len() > USERS_MAX || variables > VARIABLES_MAX;
        if has_too_many || place_bytes > PLACE_BYTES_MAX {
            return None;
        }
        state.diagnostics = state.diagnostics.carried();
        Some(state)
    }
}

impl Session {
    /// Continues the session that [`carry`](Self::carry) has returned, or begins one if `state` is
    /// empty. Its statements see all that happened up to `seen`.
    ///
    /// # Errors
    /// A state that fails its checks ends the session. Other errors, as without a leader, do not.
    pub(crate) async fn resume(&mut self, state: &str, seen: LogPosition) -> Result<(), Failure> {
        if seen.generation == self.sessions.settings().generation {
            self.last_lsn = seen.lsn.0;
        }
        let users = self.resume_values(state).map_err(|failure| self.end_with(failure))?;

        // This frontend may not have applied the grant of IMPERSONATE yet.
        let accounts = if users.len() > 1 {
            let running = self.begin("EXECUTE AS", false);
            self.recent_accounts(&running).await?
        } else {
            self.sessions.logins().accounts()
        };
        self.identity.resume(users, &accounts).map_err(|failure| self.end_with(failure))?;
        self.entry.identify(self.identity.caller());
        self.is_carried = true;
        Ok(())
    }

    /// Takes over all of a state but its users, and returns these.
    fn resume_values(&mut self, text: &str) -> Result<Vec<UserStep>, Failure> {
        let Some(state) = SessionState::parse(text) else {
            let reason = "this frontend cannot read the state of the session";
            return Err(Failure::of(errors::INVALID_ARGUMENT, reason));
        };
        self.resume_variables(state.variables, state.user_variables)?;
        self.take_over(0, state.database.map(SessionChange::Database).as_slice());
        self.transaction = state.transaction;
        self.diagnostics = state.diagnostics;
        self.store_counts();
        self.last_query_id = state.last_query_id;
        Ok(state.users)
    }

    /// Ends the session. To go on without a part of it could run a statement as another user.
    fn end_with(&mut self, mut failure: Failure) -> Failure {
        self.released = true;
        let reason = failure.message.trim_end_matches('.');
        failure.message =
            format!("{reason}. Nothing has run. The next statement gets a new session");
        failure
    }

    /// Takes the session's values for its client. Returns `None` if the session was not resumed, so
    /// that the client keeps what it has.
    pub(crate) fn carry(&mut self) -> Option<CarriedSession> {
        if self.released {
            return Some(CarriedSession::default());
        }
        if !self.is_carried {
            return None;
        }

        // Equal values are carried too, because `SET GLOBAL` is only for later sessions.
        let mut variables = BTreeMap::clone(&self.values.all());
        variables.retain(|name, _| {
            let access = variables::variable(name).map(|variable| variable.access);
            name != "catalog" && matches!(access, Some(Access::Both | Access::Session))
        });
        let state = SessionState {
            users: self.identity.steps(),
            database: self.database.clone(),
            variables,
            user_variables: BTreeMap::clone(&self.user_values),
            transaction: std::mem::take(&mut self.transaction),
            diagnostics: std::mem::take(&mut self.diagnostics).carried(),
            last_query_id: self.last_query_id.clone(),
        };
        let in_force = self.in_force(&state);
        Some(CarriedSession { state: STANDARD.encode(state.pack()), in_force })
    }

    /// Describes a state by statements. A user variable may hold a secret, so it has only its name.
    fn in_force(&self, state: &SessionState) -> Vec<String> {
        let mut lines = Vec::new();
        if state.users.len() > 1 {
            lines.push(format!("EXECUTE AS {}", self.identity.account()));
        }
        if state.users.last().is_some_and(|step| step.roles.is_some()) {
            lines.push(format!("SET ROLE {}", self.identity.roles()));
        }

        let place = Place::parse(state.database.as_deref().unwrap_or_default());
        if place.catalog.is_some() || state.database.is_some() && place.database.is_none() {
            lines.push(ContractStatement::SetCatalog(place.catalog_name()).to_string());
        }
        lines.extend(place.database.map(|name| format!("USE {}", quote_ident(name))));

        let globals = self.sessions.globals();
        for (name, value) in &state.variables {
            match value {
                _ if globals.get(name) == Some(value) => {}
                Value::Text(text) => lines.push(format!("SET {name} = {}", quote_string(text))),
                _ => lines.push(format!("SET {name} = {}", variables::string(value))),
            }
        }
        lines.extend(state.user_variables.keys().map(|name| format!("SET @{name}")));

        if state.transaction.open {
            lines.push("BEGIN".to_owned());
        }
        if state.transaction.has_locks {
            lines.push("LOCK TABLES".to_owned());
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::Reply;

    use super::*;

    fn sent(state: &SessionState) -> Option<SessionState> {
        SessionState::parse(&STANDARD.encode(state.pack()))
    }

    #[test]
    fn a_state_with_more_variables_than_a_session_can_have_is_refused() {
        let named = |count: usize| -> BTreeMap<String, Value> {
            (0..count).map(|number| (format!("v{number}"), Value::Null)).collect()
        };
        let full = SessionState { user_variables: named(1024), ..SessionState::default() };
        assert_eq!(sent(&full).unwrap().user_variables.len(), 1024);
        for (variables, user_variables) in [(named(5000), named(0)), (named(0), named(5000))] {
            let state = SessionState { variables, user_variables, ..SessionState::default() };
            assert!(sent(&state).is_none());
        }
    }

    #[test]
    fn a_state_brings_no_more_warnings_than_an_answer_gives_it() {
        let reply = (0..1000).fold(Reply::done(), |reply, _| reply.with_warning(1287, "odd"));
        let mut state = SessionState::default();
        state.diagnostics.record(&Ok(reply));
        assert_eq!(sent(&state).unwrap().diagnostics.count(), 128);
    }
}
