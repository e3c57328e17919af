#![allow(clippy::unwrap_used)]

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
use mysql_common::auth::plugins::mysql_native_password::scramble_native;
use mysql_common::crypto::encrypt;
use parking_lot::Mutex;
use quorate_sql::{AuthMethod, NewPassword};
use quorate_wire::{Failure, errors};
use tokio::time::Instant;

use crate::access::token::{Claims, Credential, seal};
use crate::access::{self, AccountSource, Login, Logins, Scramble, new_api_token};
use crate::state_machine::{Accounts, DB_ADMIN, PUBLIC, USER_ADMIN};
use crate::types::{ExternalCommand, Level, Token, Verifier};

const NATIVE: AuthMethod = AuthMethod::MysqlNativePassword;
const SHA2: AuthMethod = AuthMethod::CachingSha2Password;
/// Name and host of a user.
const JACK: (&str, &str) = ("jack", "10.0.%");
/// An hour in microseconds.
const HOUR_US: u64 = 3_600_000_000;

/// The accounts of a cluster, of which a frontend has applied only a part.
#[derive(Default)]
struct Source {
    applied: Mutex<Arc<Accounts>>,
    /// The accounts after a refresh, if they are others.
    newest: Mutex<Option<Arc<Accounts>>>,
    refreshes: AtomicUsize,
    now_us: AtomicU64,
    /// True if no leader answers, so that each refresh fails.
    is_cut_off: AtomicBool,
}

impl AccountSource for Source {
    fn accounts(&self) -> Arc<Accounts> {
        Arc::clone(&self.applied.lock())
    }

    fn is_refreshed_since(&self, _: Instant) -> bool {
        !self.is_cut_off.load(Ordering::Relaxed)
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        async {
            self.refreshes.fetch_add(1, Ordering::Relaxed);
            tokio::task::yield_now().await;
            if let Some(newest) = self.newest.lock().take() {
                *self.applied.lock() = newest;
            }
        }
        .boxed()
    }

    fn now_us(&self) -> u64 {
        self.now_us.load(Ordering::Relaxed)
    }

    fn run(&self, _: ExternalCommand) -> BoxFuture<'_, Result<(), Failure>> {
        std::future::ready(Ok(())).boxed()
    }
}

fn frontend(accounts: &Accounts) -> (Arc<Source>, Arc<Logins>) {
    let source = Arc::new(Source::default());
    *source.applied.lock() = Arc::new(accounts.clone());
    let logins = Logins::new(Arc::<Source>::clone(&source), 3600);
    (source, logins)
}

/// Without a method, returns the hashes of both.
fn verifier(method: Option<AuthMethod>, password: &str) -> Verifier {
    let password = NewPassword::Clear { method, password: password.to_owned() };
    access::verifier_at(Level::NINTH, &password).unwrap()
}

/// Returns accounts with the user `jack`, who has the password `secret` and two roles.
fn with_jack(method: Option<AuthMethod>) -> Accounts {
    let roles = [DB_ADMIN, USER_ADMIN];
    Accounts::default().with_user(100, JACK, verifier(method, "secret"), &roles)
}

fn here() -> IpAddr {
    "10.0.0.1".parse().unwrap()
}

fn elsewhere() -> IpAddr {
    "192.0.2.1".parse().unwrap()
}

fn refused(login: Result<Login, Failure>) -> String {
    let failure = login.unwrap_err();
    assert_eq!(failure.code, 1045);
    failure.message
}

#[tokio::test]
async fn wrong_users_addresses_and_passwords_are_refused_alike() {
    let (source, logins) = frontend(&with_jack(None));
    for (name, password, address, using) in [
        ("jack", "Secret", here(), "YES"),
        ("jack", "", here(), "NO"),
        ("jill", "secret", here(), "YES"),
        ("jack", "secret", elsewhere(), "YES"),
        ("root", "secret", here(), "YES"),
    ] {
        let message = refused(logins.with_password(name, password, address).await);
        let expected =
            format!("Access denied for user '{name}'@'{address}' (using password: {using})");
        assert_eq!(message, expected);
    }
    assert_eq!(source.refreshes.load(Ordering::Relaxed), 5);
    let long = refused(logins.with_password(&"ü".repeat(40), "x", here()).await);
    assert!(long.ends_with("üüü..'"), "{long}");
    let login = logins.with_password("jack", "secret", here()).await.unwrap();
    assert_eq!(login.account.to_string(), "'jack'@'10.0.%'");
    assert_eq!((login.caller.id, login.token), (100, None));
    assert_eq!(login.caller.roles, [DB_ADMIN, USER_ADMIN, PUBLIC]);
}

#[tokio::test]
async fn a_change_that_was_acknowledged_counts_everywhere() {
    let (source, logins) = frontend(&Accounts::default());
    *source.newest.lock() = Some(Arc::new(with_jack(Some(SHA2))));
    assert!(logins.with_password("jack", "secret", here()).await.is_ok());
    let accounts = with_jack(None);
    let changed = accounts.with_user(100, JACK, verifier(None, "new"), &[]);
    *source.newest.lock() = Some(Arc::new(changed));
    assert!(logins.with_password("jack", "new", here()).await.is_ok());
    refused(logins.with_password("jack", "secret", here()).await);
}

#[tokio::test(start_paused = true)]
async fn no_kind_of_login_is_called_wrong_unless_a_leader_confirms_the_accounts() {
    // The parts are {"alg":"ES256"} and {"iss":"x"}.
    const OF_PROVIDER: &str = "eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJ4In0.AA";
    let accounts = with_jack(Some(NATIVE));
    let (source, logins) =
        frontend(&accounts.with_user(1, ("root", "%"), verifier(Some(NATIVE), "closed"), &[1]));
    let jack = logins.with_password("jack", "secret", here()).await.unwrap();
    let forged = format!("{}~7", logins.issue(&jack).await.unwrap().0);
    let (acting, scramble) = (access::ActingToken::parse(&forged).unwrap(), Scramble::random());

    for (is_cut_off, code) in [(true, errors::NO_LEADER), (false, errors::ACCESS_DENIED)] {
        source.is_cut_off.store(is_cut_off, Ordering::Relaxed);
        let attempt = logins.begin("jill", here()).await.unwrap();
        let refusals = [
            attempt.with_answer(scramble, &[7; 20]).await.unwrap_err(),
            logins.with_password("jill", "secret", here()).await.unwrap_err(),
            logins.with_password("jack", "newer", here()).await.unwrap_err(),
            logins.with_token("qrt_x", here()).await.unwrap_err(),
            logins.with_token(OF_PROVIDER, here()).await.unwrap_err(),
            logins.with_certificate("jill", here()).await.unwrap_err(),
            logins.with_acting_token(acting, here()).await.unwrap_err(),
            logins.named_user(&jack, "jill", here()).await.unwrap_err(),
        ];
        for (kind, refusal) in refusals.iter().enumerate() {
            assert!(code.is(refusal), "kind {kind}: {refusal}");
        }

        // A client without credentials must be asked for them, and known ones still work.
        refused(logins.anonymous(here()).await);
        assert!(logins.with_password("jack", "secret", here()).await.is_ok());
    }
}

#[tokio::test]
async fn the_method_does_not_tell_which_users_exist() {
    for method in [NATIVE, SHA2] {
        let accounts = with_jack(Some(method));
        let (_, logins) = frontend(&accounts);
        for name in ["jack", "jill", "nobody"] {
            let attempt = logins.begin(name, here()).await.unwrap();
            assert_eq!((attempt.method(NATIVE), attempt.method(SHA2)), (method, method), "{name}");
        }
    }
    let (_, logins) = frontend(&with_jack(None));
    for name in ["jack", "jill", "root"] {
        let attempt = logins.begin(name, here()).await.unwrap();
        assert_eq!((attempt.method(NATIVE), attempt.method(SHA2)), (NATIVE, SHA2), "{name}");
    }
}

#[tokio::test]
async fn an_answer_to_a_scramble_is_as_good_as_the_password() {
    let (_, logins) = frontend(&with_jack(None));
    let scramble = Scramble::random();
    let attempt = logins.begin("jack", here()).await.unwrap();
    let answer = |password: &[u8]| scramble_native(&scramble.0, password).unwrap();
    assert!(refused(attempt.with_answer(scramble, &answer(b"Secret")).await).contains("YES"));
    refused(attempt.with_answer(Scramble([7; 20]), &answer(b"secret")).await);
    assert!(refused(attempt.with_answer(scramble, b"").await).contains("NO"));
    assert!(attempt.with_answer(scramble, &answer(b"secret")).await.is_ok());
}

#[tokio::test]
async fn a_frontend_recognises_a_password_that_it_has_seen_until_it_changes() {
    let accounts = with_jack(Some(SHA2));
    let (source, logins) = frontend(&accounts);
    let scramble = Scramble::random();
    let answer = scramble_sha256(&scramble.0, b"secret").unwrap();
    let attempt = logins.begin("jack", here()).await.unwrap();
    assert!(attempt.with_known_password(&scramble, &answer).is_none());
    refused(attempt.with_password(b"Secret").await);
    assert!(attempt.with_known_password(&scramble, &answer).is_none());
    let login = attempt.with_password(b"secret").await.unwrap();
    assert_eq!(attempt.with_known_password(&scramble, &answer), Some(login));
    assert!(attempt.with_known_password(&Scramble([7; 20]), &answer).is_none());
    let changed = accounts.with_user(100, JACK, verifier(None, "new"), &[]);
    *source.applied.lock() = Arc::new(changed);
    assert!(attempt.with_known_password(&scramble, &answer).is_none());
}

#[tokio::test]
async fn clients_encrypt_passwords_with_the_key_of_the_frontend() {
    let (_, logins) = frontend(&Accounts::default());
    let scramble = Scramble([7; 20]);
    let key = logins.public_key().await.unwrap();
    assert_eq!(logins.public_key().await.unwrap(), key);
    let mixed: Vec<u8> = b"secret\0".iter().map(|byte| byte ^ 7).collect();
    let encrypted = encrypt(&mixed, key.as_bytes()).unwrap();
    assert_eq!(logins.decrypt(vec![1; 256], scramble).await, Ok(None));
    assert_eq!(logins.decrypt(encrypted, scramble).await, Ok(Some(b"secret".to_vec())));
}

#[tokio::test]
async fn clients_without_credentials_are_root_until_root_has_a_password() {
    let (source, logins) = frontend(&Accounts::default());
    let anonymous = logins.anonymous(elsewhere()).await.unwrap();
    assert!(anonymous.caller.name == "root" && anonymous.caller.is_anonymous);
    assert_eq!(logins.with_password("root", "", elsewhere()).await, Ok(anonymous));
    let certified = logins.with_certificate("root", elsewhere()).await.unwrap();
    assert!(!certified.caller.is_anonymous);
    let password = verifier(None, "secret");
    let closed = Accounts::default().with_user(1, ("root", "%"), password, &[1]);
    *source.applied.lock() = Arc::new(closed);
    assert!(refused(logins.anonymous(elsewhere()).await).contains("(using password: NO)"));
    refused(logins.with_password("root", "", elsewhere()).await);
}

#[tokio::test]
async fn a_certificate_stands_for_the_password() {
    let (_, logins) = frontend(&with_jack(None));
    refused(logins.with_certificate("jill", here()).await);
    refused(logins.with_certificate("jack", elsewhere()).await);
    let login = logins.with_certificate("jack", here()).await.unwrap();
    assert_eq!(login.caller.id, 100);
    let failure = logins.issue(&login).await.unwrap_err();
    assert!(failure.message.contains("log in with a password"), "{failure}");
}

/// Returns the accounts with an API token of `jack` for one role, which expires after an hour.
fn with_api_token() -> (Accounts, String) {
    let (text, sha256) = new_api_token();
    let token = Token {
        user: 100,
        sha256,
        roles: Some(vec![DB_ADMIN]),
        expires_us: HOUR_US,
        created_us: 0,
        comment: String::new(),
    };
    (with_jack(None).with_token(101, token), text)
}

#[tokio::test]
async fn an_api_token_works_until_it_expires_or_is_dropped() {
    let (accounts, token) = with_api_token();
    let (source, logins) = frontend(&accounts);
    for wrong in ["", "qrt_", "qrl_", "qrl_AAAA", &token[1..], &token.to_uppercase()] {
        assert!(refused(logins.with_token(wrong, here()).await).contains("token"));
    }
    refused(logins.with_token(&token, elsewhere()).await);
    let login = logins.with_token(&token, here()).await.unwrap();
    assert_eq!((login.caller.id, login.token), (100, Some(101)));
    assert_eq!(login.caller.roles, [DB_ADMIN, PUBLIC]);
    // Programs that only know passwords can send the token as one.
    refused(logins.with_password("root", &token, here()).await);
    assert_eq!(logins.with_password("", &token, here()).await, Ok(login.clone()));
    refused(logins.with_password("", "secret", here()).await);
    assert_eq!(logins.with_password("jack", &token, here()).await, Ok(login));
    source.now_us.store(HOUR_US, Ordering::Relaxed);
    refused(logins.with_token(&token, here()).await);
    source.now_us.store(0, Ordering::Relaxed);
    *source.applied.lock() = Arc::new(accounts.without_token(101));
    refused(logins.with_token(&token, here()).await);
}

#[tokio::test]
async fn a_login_token_works_at_all_frontends_for_an_hour() {
    for method in [None, Some(NATIVE), Some(SHA2)] {
        let accounts = with_jack(method);
        let (_, first) = frontend(&accounts);
        let login = first.with_password("jack", "secret", here()).await.unwrap();
        let (token, valid) = first.issue(&login).await.unwrap();
        assert_eq!(valid.as_secs(), 3600);
        let (source, second) = frontend(&accounts);
        refused(second.with_token(&token, elsewhere()).await);
        refused(second.with_token(&token[..token.len() - 2], here()).await);
        let again = second.with_token(&token, here()).await.unwrap();
        assert_eq!(again, Login { until_us: Some(HOUR_US), ..login });
        // A thief could renew it for ever otherwise.
        for frontend in [&first, &second] {
            assert!(frontend.issue(&again).await.is_err());
            assert!(frontend.renew(&again, token.clone()).is_err());
        }
        source.now_us.store(HOUR_US, Ordering::Relaxed);
        refused(second.with_token(&token, here()).await);
    }
}

#[tokio::test]
async fn a_login_token_ends_with_the_secret_it_was_issued_for() {
    let (accounts, api_token) = with_api_token();
    let (source, logins) = frontend(&accounts);
    source.now_us.store(HOUR_US / 2, Ordering::Relaxed);
    let login = logins.with_password("jack", "secret", here()).await.unwrap();
    let (by_password, _) = logins.issue(&login).await.unwrap();
    let login = logins.with_token(&api_token, here()).await.unwrap();
    let (by_token, valid) = logins.issue(&login).await.unwrap();
    assert_eq!(valid.as_secs(), 1800);
    // A client that only has an API token keeps it.
    assert_eq!(logins.renew(&login, api_token.clone()), Ok((api_token, valid)));
    let again = logins.with_token(&by_token, here()).await.unwrap();
    assert_eq!(again, Login { until_us: Some(HOUR_US), ..login });
    assert!(logins.renew(&again, by_token.clone()).is_err());

    let password = verifier(None, "new");
    let changed = accounts.with_user(100, JACK, password, &[DB_ADMIN]);
    *source.applied.lock() = Arc::new(changed.clone());
    refused(logins.with_token(&by_password, here()).await);
    assert!(logins.with_token(&by_token, here()).await.is_ok());
    *source.applied.lock() = Arc::new(changed.without_token(101));
    refused(logins.with_token(&by_token, here()).await);
}

#[tokio::test]
async fn nobody_can_make_a_login_token_from_the_state_alone() {
    let (accounts, _) = with_api_token();
    let (_, logins) = frontend(&accounts);
    let verifier = accounts.users()[&100].verifier.clone();
    let hash = accounts.tokens()[&101].sha256.to_vec();
    for (credential, proof) in [
        (Credential::Password(100), Vec::new()),
        (Credential::Password(100), verifier.native.to_vec()),
        (Credential::Password(100), verifier.sha2.to_vec()),
        (Credential::Token(101), Vec::new()),
        (Credential::Token(101), hash),
    ] {
        let claims = Claims { roles: vec![DB_ADMIN], expires_us: HOUR_US, proof };
        let forged = seal(credential, &claims, &accounts, None).unwrap();
        refused(logins.with_token(&forged, here()).await);
    }
    // Without a password there is nothing to protect, and clients of a new cluster need tokens too.
    let login = logins.with_password("root", "", here()).await.unwrap();
    let (token, _) = logins.issue(&login).await.unwrap();
    let again = logins.with_token(&token, here()).await;
    assert_eq!(again, Ok(Login { until_us: Some(HOUR_US), ..login }));
}

#[tokio::test(start_paused = true)]
async fn a_job_with_an_old_password_does_not_make_the_right_ones_of_its_address_wrong() {
    let (accounts, token) = with_api_token();
    let accounts = accounts.with_user(102, ("ada", "%"), verifier(Some(NATIVE), "right"), &[]);
    let (_, logins) = frontend(&accounts);
    (0..20).for_each(|_| logins.pauses.failed("jack", here()));
    let mut tasks: Vec<_> = (0..100).map(|_| logins.begin("jack", here()).boxed()).collect();
    tasks.retain_mut(|task| task.now_or_never().is_none());
    assert_eq!(tasks.len(), 66, "the job has all places that one user can get");
    for password in ["old", "secret"] {
        let unchecked = logins.with_password("jack", password, here()).await;
        assert_eq!(unchecked.unwrap_err().code, 1040);
    }
    assert_eq!(logins.with_password("jack", &token, here()).await.unwrap().token, Some(101));
    assert_eq!(logins.with_password("ada", "right", here()).await.unwrap().caller.name, "ada");
}

#[tokio::test]
async fn strangers_cannot_keep_the_leader_busy() {
    let (source, logins) = frontend(&Accounts::default());
    let guesses = (0..100).map(|_| logins.with_token("qrt_x", here()));
    assert!(join_all(guesses).await.iter().all(Result::is_err));
    assert!(source.refreshes.load(Ordering::Relaxed) <= 3);
}

#[tokio::test]
async fn parallel_first_logins_of_a_user_share_the_slow_check_of_the_password() {
    let (_, logins) = frontend(&with_jack(Some(SHA2)));
    let _busy = logins.workers.acquire_many(access::WORKERS_MAX as u32 - 1).await.unwrap();
    let log_in = || async {
        logins.with_password("jack", "secret", here()).await.unwrap();
        logins.known.get(&Credential::Password(100)).unwrap()
    };
    let known = join_all((0..10).map(|_| log_in())).await;
    assert!(known.iter().all(|known_by| Arc::ptr_eq(known_by, &known[0])), "it was checked again");
}

#[tokio::test(start_paused = true)]
async fn a_token_instead_of_the_password_does_not_count_as_a_wrong_password() {
    let (accounts, token) = with_api_token();
    let (_, logins) = frontend(&accounts);
    logins.with_password("jack", "secret", here()).await.unwrap();
    let began = Instant::now();
    // A client with a token could otherwise try as many passwords as it likes.
    for (answered, waits) in [(&*token, false), ("guess", true)] {
        for _ in 0..20 {
            let attempt = logins.begin("jack", here()).await.unwrap();
            let scramble = Scramble::random();
            let answer = scramble_sha256(&scramble.0, answered.as_bytes()).unwrap();
            assert!(attempt.with_known_password(&scramble, &answer).is_none());
            attempt.with_password(token.as_bytes()).await.unwrap();
        }
        assert_eq!(!began.elapsed().is_zero(), waits, "{answered}");
    }
}

/// Works as [`with_api_token`], with a token that [`Login::check`] accepts by the real clock.
fn with_lasting_token() -> (Accounts, String) {
    let (accounts, text) = with_api_token();
    let token = Token { expires_us: u64::MAX, ..accounts.tokens()[&101].clone() };
    (accounts.with_token(101, token), text)
}

#[tokio::test]
async fn a_user_without_a_password_needs_a_token_or_a_certificate_once_the_level_has_risen() {
    let (accounts, api_token) = with_lasting_token();
    let accounts = accounts.with_user(100, JACK, Verifier::default(), &[DB_ADMIN]);
    let (source, logins) = frontend(&accounts.clone().at_level(Level::NINTH));
    let early = logins.with_password("jack", "", here()).await.unwrap();
    let (early_token, _) = logins.issue(&early).await.unwrap();

    let accounts = accounts.at_level(Level::TENTH);
    *source.applied.lock() = Arc::new(accounts.clone());
    assert!(early.check(&accounts).unwrap_err().message.contains("has no password"));
    refused(logins.with_token(&early_token, here()).await);
    for name in ["jack", "jill"] {
        let expected = format!("Access denied for user '{name}'@'10.0.0.1' (using password: NO)");
        assert_eq!(refused(logins.with_password(name, "", here()).await), expected);
        assert_eq!(logins.begin(name, here()).await.unwrap().method(NATIVE), SHA2, "{name}");
    }

    let by_token = logins.with_password("jack", &api_token, here()).await.unwrap();
    let certified = logins.with_certificate("jack", here()).await.unwrap();
    assert_eq!([by_token.check(&accounts), certified.check(&accounts)], [Ok(()), Ok(())]);
    assert!(logins.issue(&certified).await.is_err());
}

#[tokio::test]
async fn a_login_ends_with_its_password_but_not_with_a_spare_hash() {
    let (accounts, api_token) = with_lasting_token();
    let (source, logins) = frontend(&accounts);
    source.now_us.store(crate::types::wall_clock_us().cast_unsigned(), Ordering::Relaxed);
    let by_password = logins.with_password("jack", "secret", here()).await.unwrap();
    let (login_token, _) = logins.issue(&by_password).await.unwrap();
    let by_login_token = logins.with_token(&login_token, here()).await.unwrap();
    let by_api_token = logins.with_token(&api_token, here()).await.unwrap();

    let slow = accounts.users()[&100].verifier.clone().without_spare_hash();
    for (stored, holds) in [
        (slow, true),
        (verifier(Some(NATIVE), "secret"), true),
        (verifier(None, "new"), false),
        (Verifier::default(), false),
    ] {
        let accounts = accounts.clone().with_user(100, JACK, stored, &[DB_ADMIN]);
        let logins = [&by_password, &by_login_token, &by_api_token];
        assert_eq!(logins.map(|login| login.check(&accounts).is_ok()), [holds, holds, true]);
    }
}
