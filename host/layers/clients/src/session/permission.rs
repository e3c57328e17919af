//! Privileges for calls that are no statements, such as subscriptions and backups.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use quorate_sql::SystemPrivilege;
use quorate_wire::Failure;
use tokio::time::Instant;

use crate::access::{Login, Logins};
use crate::session::credentials::Peer;
use crate::session::{Consistency, Messages, Sessions, Statement, StatementContext};
use crate::state_machine::Accounts;
use crate::types::Caller;

/// Maximum time that a refusal waits for the newest accounts.
const RECENT_TIMEOUT: Duration = Duration::from_secs(2);

/// Privileges on the cluster. A caller needs all of them.
pub type AllOf = &'static [SystemPrivilege];

/// Returns the login if its user has privileges on the cluster. Records `call`, which needs them,
/// in the audit log.
///
/// # Errors
/// 5203 without one of the privileges.
pub(crate) async fn require(
    sessions: &Sessions,
    peer: &Peer,
    login: Login,
    privileges: AllOf,
    call: &str,
) -> Result<Login, Failure> {
    let began = std::time::Instant::now();
    let login = with_recent_roles(sessions, login, privileges).await;
    let checked = check_all(&sessions.logins().accounts(), &login.caller, privileges);
    sessions.audit().call(peer.address, &login, ("", call), began, checked.as_ref().err());
    checked.map(|()| login)
}

fn check_all(accounts: &Accounts, caller: &Caller, privileges: AllOf) -> Result<(), Failure> {
    privileges.iter().try_for_each(|privilege| accounts.check(caller, *privilege))
}

/// Returns the login unchanged if its user has the privileges. Otherwise somebody may have just
/// granted them through another frontend, so this waits for the newest accounts.
async fn with_recent_roles(sessions: &Sessions, login: Login, privileges: AllOf) -> Login {
    // A token can be limited to some roles of its user, and does not get new ones. A client without
    // a password may do everything, or nothing once `root` has one.
    let is_final = login.is_by_token() || login.caller.is_anonymous;
    if is_final || check_all(&sessions.logins().accounts(), &login.caller, privileges).is_ok() {
        return login;
    }
    let (caller, deadline) = (login.caller.clone(), Instant::now() + RECENT_TIMEOUT);
    let consistency = Consistency::Linearizable;
    let context =
        StatementContext { caller, consistency, ..StatementContext::without_session(deadline) };
    // Without a leader, the accounts that this frontend knows decide.
    let _ = sessions.backend().execute(context, Statement::Wait).await;
    match sessions.logins().accounts().caller(login.caller.id, None) {
        Some(caller) => Login { caller, ..login },
        None => login,
    }
}

/// Passes on the messages of an answer as long as the client has privileges on the cluster. Ends
/// the answer with an error after a `REVOKE`, and after the user or token of the login was dropped
/// or has expired.
///
/// This frontend checks the accounts that it has applied, after it has made the message. So a
/// message about a log entry after the `REVOKE` is never sent, even if this frontend is behind.
pub(crate) fn while_permitted<T: Send + 'static>(
    messages: Messages<T>,
    logins: &Arc<Logins>,
    login: Login,
    privileges: AllOf,
) -> Messages<T> {
    let (logins, mut checked) = (Arc::clone(logins), None);
    let check = move |message: Result<T, Failure>| {
        let accounts = logins.accounts();
        logins.confirm(&login, &accounts)?;
        check(&accounts, &login, privileges, &mut checked)?;
        message
    };
    messages.map(check).boxed()
}

/// Checks a login against the current accounts. `checked` are those that contained the privileges
/// last.
fn check(
    accounts: &Arc<Accounts>,
    login: &Login,
    privileges: AllOf,
    checked: &mut Option<Arc<Accounts>>,
) -> Result<(), Failure> {
    login.check(accounts)?;
    if checked.as_ref().is_none_or(|known| !Arc::ptr_eq(known, accounts)) {
        check_all(accounts, &login.caller, privileges)?;
        *checked = Some(Arc::clone(accounts));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use futures_util::stream;
    use quorate_wire::errors;

    use super::*;
    use crate::session::credentials::fixture::{DB_ADMIN, ETL};
    use crate::session::fake::{self, Fake};

    const REPOSITORY: AllOf = &[SystemPrivilege::Repository];

    #[tokio::test]
    async fn a_call_needs_its_privilege_when_it_begins() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[]);
        let peer = Peer { address: [127, 0, 0, 1].into(), certificate: None, is_exposed: false };
        let without = fake::login(&sessions.logins().accounts(), ETL);
        let refused = require(&sessions, &peer, without.clone(), REPOSITORY, "Subscribe").await;
        assert!(errors::DENIED.is(&refused.unwrap_err()));
        // The login is older than the grant.
        fake.close(&[DB_ADMIN]);
        let login = require(&sessions, &peer, without, REPOSITORY, "Subscribe").await.unwrap();
        assert!(login.caller.roles.contains(&DB_ADMIN));
    }

    #[tokio::test]
    async fn an_answer_ends_when_its_user_loses_the_privilege() {
        let (fake, sessions) = Fake::sessions(1);
        fake.close(&[DB_ADMIN]);
        let login = fake::login(&sessions.logins().accounts(), ETL);
        let endless = stream::repeat_with(|| Ok(7)).boxed();
        let mut answer = while_permitted(endless, sessions.logins(), login, REPOSITORY);
        assert_eq!(answer.next().await, Some(Ok(7)));
        assert_eq!(answer.next().await, Some(Ok(7)));
        fake.close(&[]);
        assert!(errors::DENIED.is(&answer.next().await.unwrap().unwrap_err()));
    }

    #[tokio::test]
    async fn an_answer_to_a_client_without_a_password_ends_when_root_has_one() {
        let (fake, sessions) = Fake::sessions(1);
        let login = sessions.logins().anonymous([127, 0, 0, 1].into()).await.unwrap();
        let endless = stream::repeat_with(|| Ok(7)).boxed();
        let mut answer = while_permitted(endless, sessions.logins(), login, REPOSITORY);
        assert_eq!(answer.next().await, Some(Ok(7)));
        fake.close(&[]);
        assert!(answer.next().await.unwrap().is_err());
    }
}
