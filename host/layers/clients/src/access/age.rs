//! Limits the age of the accounts by which a frontend lets clients in.
//!
//! A frontend that is cut off does not learn that a user was dropped or a password was changed. So
//! it soon admits only users with the privilege `OPERATE`, who must be able to look at a cluster
//! without a majority. The key `login_without_majority_seconds` says how soon.

use std::time::Duration;

use quorate_sql::SystemPrivilege;
use quorate_wire::{Failure, errors};

use super::{Login, Logins};
use crate::state_machine::Accounts;

impl Logins {
    /// Returns the limit on the age of the accounts, if they are older.
    fn exceeded(&self) -> Option<Duration> {
        self.source.age_max().filter(|limit| self.source.age().is_none_or(|age| age > *limit))
    }

    /// Returns whether the accounts are recent enough for a login.
    pub(super) fn admits(&self, login: &Login) -> bool {
        self.exceeded().is_none() || self.accounts().may(&login.caller, SystemPrivilege::Operate)
    }

    /// Refreshes accounts that are too old. The caller then checks the credentials again.
    ///
    /// # Errors
    /// 1105 if no leader answers.
    pub(super) async fn require_recent(&self) -> Result<(), Failure> {
        // The age tells whether the refresh has helped.
        let _ = self.refresh().await;
        self.exceeded().map_or(Ok(()), |limit| Err(too_old(limit)))
    }

    /// Returns whether a login has failed only for the age of the accounts, by which it was right.
    /// The code does not tell, because a login that is unknown here gets the same one.
    pub(crate) fn is_only_too_old(&self, failure: &Failure) -> bool {
        self.source.age_max().is_some_and(|limit| *failure == too_old(limit))
    }

    /// Looks a login up in accounts that are recent enough for it.
    ///
    /// # Errors
    /// As for [`look_up`](Self::look_up) and [`require_recent`](Self::require_recent).
    pub(super) async fn look_up_recent(
        &self,
        find: impl Fn(&Accounts) -> Option<Login>,
    ) -> Result<Option<Login>, Failure> {
        let found = self.look_up(&find).await?;
        if found.as_ref().is_none_or(|login| self.admits(login)) {
            return Ok(found);
        }
        self.require_recent().await?;
        Ok(find(&self.accounts()))
    }
}

fn too_old(limit: Duration) -> Failure {
    let message = format!(
        "this frontend has not kept up with a leader that has a majority in the last {} s, so its \
         accounts may be out of date, and only users with the privilege OPERATE can log in. Use \
         another frontend, or try again later. The key login_without_majority_seconds sets this time",
        limit.as_secs()
    );
    Failure::of(errors::NO_LEADER, message)
}
