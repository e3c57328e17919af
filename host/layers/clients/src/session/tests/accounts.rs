//! The user of a session, its roles, and the audit log.

use std::io;

use super::super::fake::login;
use super::*;
use crate::access::Login;
use crate::state_machine::{Accounts, DB_ADMIN, USER_ADMIN};
use crate::types::{AccountName, CallerClaims, ExternalUser, Integration, Token, Verifier};

const JACK: u64 = 100;

/// Returns accounts in which `jack` has these roles.
fn accounts(roles: &[u64]) -> Arc<Accounts> {
    let verifier = Verifier::default();
    Arc::new(Accounts::default().with_user(JACK, ("jack", "%"), verifier, roles))
}

/// Returns the session of `jack` with these roles.
fn jack(roles: &[u64]) -> (Arc<Fake>, Arc<Sessions>, Session) {
    let (fake, sessions) = Fake::sessions(10);
    *fake.accounts.lock() = accounts(roles);
    let mut session = sessions.open(CLIENT).unwrap();
    session.admit(login(&accounts(roles), JACK));
    (fake, sessions, session)
}

/// Returns the values of `CURRENT_USER()` and `CURRENT_ROLE()`.
async fn who(fake: &Fake, session: &mut Session) -> [String; 2] {
    session.execute("SELECT 1").await.unwrap();
    let scope = fake.scopes.lock().last().cloned().unwrap();
    [scope.account, scope.roles]
}

#[tokio::test]
async fn a_session_without_a_login_runs_nothing() {
    let (_, sessions) = Fake::sessions(10);
    let mut session = sessions.open(CLIENT).unwrap();
    assert_eq!(code(&mut session, "SELECT 1").await, 1045);
    assert_eq!(session.prepare("SELECT 1").await.unwrap_err().code, 1045);
    assert_eq!(session.execute_bytes(Vec::new()).await.unwrap_err().code, 1045);
}

#[tokio::test]
async fn a_revoked_role_and_a_dropped_user_are_gone_at_the_next_statement() {
    let (fake, _, mut session) = jack(&[DB_ADMIN, USER_ADMIN]);
    let expected = ["'jack'@'%'", "db_admin, user_admin"];
    assert_eq!(who(&fake, &mut session).await, expected);
    *fake.accounts.lock() = accounts(&[USER_ADMIN]);
    assert_eq!(who(&fake, &mut session).await, ["'jack'@'%'", "user_admin"]);
    assert!(!fake.last().caller.roles.contains(&DB_ADMIN));
    *fake.accounts.lock() = Arc::default();
    assert_eq!(code(&mut session, "SELECT 1").await, 1045);
    assert!(session.is_released());
}

#[tokio::test]
async fn set_role_activates_roles_of_the_user_until_the_session_is_reset() {
    let (fake, _, mut session) = jack(&[DB_ADMIN, USER_ADMIN]);
    for (sql, expected) in [
        ("SET ROLE nothing", 3523),
        ("SET ROLE root", 3530),
        ("SET ROLE ALL EXCEPT cluster_admin", 3530),
    ] {
        assert_eq!(code(&mut session, sql).await, expected, "{sql}");
    }
    for (sql, active) in [
        ("SET ROLE NONE", "NONE"),
        ("SET ROLE db_admin", "db_admin"),
        ("SET ROLE ALL EXCEPT db_admin", "user_admin"),
        ("SET ROLE ALL", "db_admin, user_admin"),
        ("SET ROLE 'user_admin'", "user_admin"),
    ] {
        session.execute(sql).await.unwrap();
        assert_eq!(who(&fake, &mut session).await[1], active, "{sql}");
    }
    session.reset();
    assert_eq!(who(&fake, &mut session).await[1], "db_admin, user_admin");
}

#[tokio::test]
async fn execute_as_needs_a_privilege_and_does_not_end() {
    let (fake, sessions, mut session) = jack(&[DB_ADMIN]);
    let refusal = session.execute("EXECUTE AS root WITH NO REVERT").await.unwrap_err();
    assert!(refusal.message.contains("the IMPERSONATE privilege(s) on USER"), "{refusal}");
    let mut session = sessions.open(CLIENT).unwrap();
    session.admit(root());
    assert_eq!(code(&mut session, "EXECUTE AS nobody WITH NO REVERT").await, 3523);
    session.execute("EXECUTE AS jack WITH NO REVERT").await.unwrap();
    session.reset();
    assert_eq!(who(&fake, &mut session).await, ["'jack'@'%'", "db_admin"]);
    assert_eq!(fake.scopes.lock().last().unwrap().user, "root");
    for lasting in ["CREATE TOKEN", "SET PASSWORD = PASSWORD('x')"] {
        assert_eq!(code(&mut session, lasting).await, 5203, "{lasting}");
    }
    assert_eq!(code(&mut session, "EXECUTE AS root WITH NO REVERT").await, 5203);
}

#[tokio::test]
async fn a_token_for_one_role_cannot_get_others() {
    let (fake, _, mut session) = jack(&[DB_ADMIN, USER_ADMIN]);
    let accounts = Arc::clone(&fake.accounts.lock());
    let caller = accounts.caller(JACK, Some(&[USER_ADMIN])).unwrap();
    session.admit(Login { caller, ..login(&accounts, JACK) });
    session.execute("SET ROLE ALL").await.unwrap();
    assert_eq!(who(&fake, &mut session).await[1], "user_admin");
    for sql in [
        "SET ROLE db_admin",
        "SET PASSWORD = PASSWORD('x')",
        "ALTER USER jack IDENTIFIED BY 'x'",
        "SET DEFAULT ROLE ALL TO jack",
        "CREATE TOKEN",
    ] {
        assert!(session.execute(sql).await.is_err(), "{sql}");
    }
    session.execute("CREATE TOKEN FOR jill").await.unwrap();
}

#[tokio::test]
async fn a_login_token_cannot_be_turned_into_a_longer_access() {
    let (fake, _, mut session) = jack(&[USER_ADMIN]);
    let accounts = Arc::clone(&fake.accounts.lock());
    session.admit(Login { until_us: Some(u64::MAX), ..login(&accounts, JACK) });
    for sql in ["CREATE TOKEN", "SET PASSWORD = PASSWORD('x')", "ALTER USER jack IDENTIFIED BY 'x'"]
    {
        assert_eq!(code(&mut session, sql).await, 5203, "{sql}");
    }
    session.execute("WRITE").await.unwrap();
    session.admit(Login { until_us: Some(1), ..login(&accounts, JACK) });
    assert_eq!(code(&mut session, "WRITE").await, 1045);
    assert!(session.is_released());
}

#[tokio::test]
async fn sessions_without_a_password_end_when_root_has_one_except_that_which_chose_it() {
    let (fake, sessions) = Fake::sessions(10);
    *fake.accounts.lock() = accounts(&[DB_ADMIN]);
    let login = sessions.logins().anonymous(CLIENT).await.unwrap();
    let open = |first: &'static str| {
        let (sessions, login) = (Arc::clone(&sessions), login.clone());
        async move {
            let mut session = sessions.open(CLIENT).unwrap();
            session.admit(login);
            session.execute(first).await.unwrap();
            session
        }
    };
    let mut closing = open("ALTER USER root IDENTIFIED BY 'secret'").await;
    let others =
        ["WRITE", "EXECUTE AS jack WITH NO REVERT", "ALTER USER root IDENTIFIED BY ''"].map(open);
    let others = futures_util::future::join_all(others).await;
    fake.close(&[]);
    closing.execute("WRITE").await.unwrap();
    assert!(!fake.last().caller.is_anonymous);
    for mut session in others {
        let refusal = session.execute("WRITE").await.unwrap_err();
        assert!(refusal.message.contains("root has a password now"), "{refusal}");
        assert!(session.is_released());
    }
}

#[tokio::test]
async fn a_token_for_all_roles_of_its_user_does_not_get_later_ones() {
    let (fake, _, mut session) = jack(&[USER_ADMIN]);
    let token = Token {
        user: JACK,
        sha256: [7; 32],
        roles: Some(vec![USER_ADMIN]),
        expires_us: u64::MAX,
        created_us: 0,
        comment: String::new(),
    };
    let with_token =
        |roles: &[u64]| Arc::new(Accounts::clone(&accounts(roles)).with_token(101, token.clone()));
    *fake.accounts.lock() = with_token(&[USER_ADMIN]);
    session.admit(Login { token: Some(101), ..login(&accounts(&[USER_ADMIN]), JACK) });
    *fake.accounts.lock() = with_token(&[DB_ADMIN, USER_ADMIN]);
    assert_eq!(who(&fake, &mut session).await[1], "user_admin");
    session.execute("SET ROLE ALL").await.unwrap();
    assert_eq!(who(&fake, &mut session).await[1], "user_admin");
}

#[tokio::test]
async fn users_see_and_end_their_own_sessions_only() {
    let (_, sessions, mut session) = jack(&[USER_ADMIN]);
    let mut other = sessions.open(CLIENT).unwrap();
    other.admit(root());
    assert_eq!(rows(&mut session, "SHOW PROCESSLIST").await.len(), 1);
    assert_eq!(rows(&mut other, "SHOW PROCESSLIST").await.len(), 2);
    assert_eq!(code(&mut session, &format!("KILL {}", other.id())).await, 1094);
    assert!(!other.killed().is_cancelled());
    let killed = session.killed();
    let id = session.id();
    session.execute(&format!("KILL {id}")).await.unwrap();
    assert!(killed.is_cancelled());
}

#[tokio::test]
async fn no_list_shows_the_password_of_a_running_statement() {
    let (_, sessions, mut session) = session();
    let mut running = Box::pin(session.execute("SET PASSWORD = PASSWORD('hunter2')"));
    assert!((&mut running).now_or_never().is_none());
    let shown = rows_of(&sessions);
    assert!(shown[0][1].contains("SET PASSWORD") && !shown[0][1].contains("hunter2"), "{shown:?}");
}

/// A file in memory.
#[derive(Clone, Default)]
struct Written(Arc<parking_lot::Mutex<Vec<u8>>>);

impl io::Write for Written {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(lines);
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn the_audit_log_has_logins_refusals_and_statements_without_passwords() {
    let (fake, written) = (Arc::new(Fake::default()), Written::default());
    let file = Box::new(written.clone());
    let audit = Audit::start(file, AuditFormat::Text, "fe1".to_owned()).unwrap();
    let sessions = fake.audited(10, audit.clone());
    let refusal = Failure::of(errors::ACCESS_DENIED, "no");
    audit.login(REMOTE, "jack", Err(&refusal));
    audit.login(REMOTE, "root", Ok(&root()));
    let mut session = sessions.open(REMOTE).unwrap();
    session.admit(root());
    session.execute("WRITE").await.unwrap();
    session.execute("CREATE USER jill IDENTIFIED BY 'hunter2'").await.unwrap();
    session.execute("CREATE USER jill IDENTIFIED 'hunter2").await.unwrap_err();
    audit.finish();
    let text = String::from_utf8(written.0.lock().clone()).unwrap();
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines.len(), 5, "{text}");
    assert!(lines[0].contains("[connection] |") && lines[0].contains("|ErrorCode=1045|"));
    assert!(lines[1].contains("|User=root|AuthorizedUser='root'@'%'|"), "{text}");
    assert!(lines[2].contains("|Client=10.0.0.7|") && lines[2].contains("|Lsn=1|Stmt=WRITE"));
    assert!(lines[3].contains("|Stmt=CREATE USER"), "{text}");
    assert!(lines[4].contains("|State=ERR|ErrorCode=1064|"), "{text}");
    let id = format!("|QueryId={}|", session.last_query_id);
    assert!(lines[4].contains(&id) && !lines[3].contains(&id), "{text}");
    assert!(!text.contains("hunter2"), "{text}");
}

#[tokio::test]
async fn the_session_of_an_external_user_follows_its_groups_and_ends_with_its_integration() {
    let (properties, published) = Default::default();
    let integration = Integration { name: "company".into(), properties, published, version: 0 };
    let with = |roles: &[u64]| {
        let accounts = Accounts::default().with_integration(100, integration.clone());
        Arc::new(accounts.with_group(101, "team", roles))
    };
    let (subject, name, groups) = ("root".into(), "company:root".into(), vec!["team".into()]);
    let user = ExternalUser { integration: 100, subject, name, groups, claims: CallerClaims::None };
    let (fake, _, mut session) = jack(&[]);
    *fake.accounts.lock() = with(&[]);
    session.admit(Login {
        caller: with(&[]).external_caller(&user, None).unwrap(),
        account: AccountName { name: user.name.clone(), host: "%".into() },
        token: None,
        until_us: Some(u64::MAX),
        external: Some(Arc::new(user)),
        provider_token: None,
        password: None,
    });
    assert_eq!(who(&fake, &mut session).await, ["'company:root'@'%'", "NONE"]);
    *fake.accounts.lock() = with(&[DB_ADMIN, USER_ADMIN]);
    assert_eq!(who(&fake, &mut session).await[1], "db_admin, user_admin");
    session.execute("SET ROLE user_admin").await.unwrap();
    assert_eq!(who(&fake, &mut session).await[1], "user_admin");
    for (sql, expected) in [("SET ROLE root", 3530), ("CREATE TOKEN", 5203)] {
        assert_eq!(code(&mut session, sql).await, expected, "{sql}");
    }
    *fake.accounts.lock() = Arc::default();
    assert_eq!(code(&mut session, "SELECT 1").await, 1045);
}
