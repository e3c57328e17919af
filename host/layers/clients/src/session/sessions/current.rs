//! The statements that run now, and their ids.

use std::time::Duration;

use super::{Entry, Sessions};

/// A running statement.
#[derive(Debug)]
pub struct CurrentQuery {
    /// The id that `LAST_QUERY_ID()` and the audit log have afterwards.
    pub id: String,
    /// The id of the session.
    pub connection: u64,
    /// The current database of the session, or nothing.
    pub database: String,
    /// The name of the user.
    pub user: String,
    /// The time since the statement began.
    pub elapsed: Duration,
    /// The beginning of the text, without passwords.
    pub text: String,
}

impl Sessions {
    /// Returns the statements that the sessions of this frontend run, the oldest first.
    pub fn current_queries(&self) -> Vec<CurrentQuery> {
        let entries: Vec<_> = self.entries.lock().by_id.values().cloned().collect();
        let mut queries: Vec<_> = entries.iter().filter_map(|entry| entry.current()).collect();
        queries.sort_by_key(|query| std::cmp::Reverse(query.elapsed));
        queries
    }
}

impl Entry {
    fn current(&self) -> Option<CurrentQuery> {
        let state = self.state.lock();
        Some(CurrentQuery {
            text: state.statement.as_ref()?.0.clone(),
            id: state.query.as_ref()?.to_string(),
            connection: self.id,
            database: state.database.clone().unwrap_or_default(),
            user: state.user.as_ref()?.1.clone(),
            elapsed: state.since.elapsed(),
        })
    }
}
