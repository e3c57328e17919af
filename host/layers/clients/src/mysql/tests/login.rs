//! Logins with all methods, with and without passwords.

use std::sync::Arc;

use mysql_common::constants::CapabilityFlags;
use mysql_common::packets::AuthPlugin;
use quorate_sql::{AuthMethod, NewPassword};

use super::Server;
use super::client::{Answer, Client, greeting};
use crate::access::verifier_at;
use crate::session::fake::Fake;
use crate::types::Level;

const NATIVE: AuthPlugin<'static> = AuthPlugin::MysqlNativePassword;
const SHA2: AuthPlugin<'static> = AuthPlugin::CachingSha2Password;

/// Gives the user `jack` the password `secret`. Without a method, it has the hashes of both.
pub fn create_jack(fake: &Fake, method: Option<AuthMethod>) {
    let password = NewPassword::Clear { method, password: "secret".to_owned() };
    let mut accounts = fake.accounts.lock();
    let jack = (*accounts).as_ref().clone();
    let verifier = verifier_at(Level::NINTH, &password).unwrap();
    *accounts = Arc::new(jack.with_user(100, ("jack", "%"), verifier, &[]));
}

/// Logs in and returns the requests of the server, and the error number or 0.
async fn log_in(
    server: &Server,
    credentials: (&str, &str),
    plugin: AuthPlugin<'static>,
) -> (Vec<String>, u16) {
    let (mut client, first) = Client::greet(server.address).await;
    let (asked, answer) = client.log_in(&first, credentials, plugin).await;
    match answer {
        Answer::Done(_) => (asked, 0),
        Answer::Failed(code, message) => {
            let expected = format!("Access denied for user '{}'@'127.0.0.1'", credentials.0);
            assert!(message.starts_with(&expected), "{message}");
            (asked, code)
        }
        Answer::Rows(..) => panic!("rows"),
    }
}

#[tokio::test]
async fn a_driver_that_follows_the_greeting_answers_once() {
    let server = Server::open().await;
    create_jack(&server.fake, None);
    for wrong in [("jack", "Secret"), ("jack", ""), ("jill", "secret"), ("root", "secret")] {
        assert_eq!(log_in(&server, wrong, NATIVE).await, (vec![], 1045));
    }
    assert_eq!(log_in(&server, ("jack", "secret"), NATIVE).await, (vec![], 0));
    assert_eq!(log_in(&server, ("root", ""), NATIVE).await, (vec![], 0));
}

#[tokio::test]
async fn a_frontend_asks_for_a_password_only_until_it_has_seen_it() {
    let server = Server::open().await;
    create_jack(&server.fake, Some(AuthMethod::CachingSha2Password));
    let steps = |last: &str| vec!["caching_sha2_password".to_owned(), last.to_owned()];
    // Both kinds of drivers take the same steps, and so do unknown users.
    for (user, plugin) in [("jack", NATIVE), ("jack", SHA2), ("jill", NATIVE), ("jill", SHA2)] {
        assert_eq!(log_in(&server, (user, "Secret"), plugin).await, (steps("password"), 1045));
    }
    assert_eq!(log_in(&server, ("jack", "secret"), SHA2).await, (steps("password"), 0));
    assert_eq!(log_in(&server, ("jack", "secret"), SHA2).await, (steps("nothing"), 0));
    assert_eq!(log_in(&server, ("jack", "secret"), NATIVE).await, (steps("nothing"), 0));
    assert_eq!(log_in(&server, ("jack", "Secret"), SHA2).await, (steps("password"), 1045));
}

#[tokio::test]
async fn a_driver_with_another_method_is_asked_to_switch() {
    let server = Server::open().await;
    create_jack(&server.fake, Some(AuthMethod::MysqlNativePassword));
    let native = vec!["mysql_native_password".to_owned()];
    for plugin in [SHA2, AuthPlugin::Ed25519] {
        let wrong = log_in(&server, ("jack", "Secret"), plugin.clone()).await;
        assert_eq!(wrong, (native.clone(), 1045));
        assert_eq!(log_in(&server, ("jack", "secret"), plugin).await, (native.clone(), 0));
    }
    assert_eq!(log_in(&server, ("root", ""), AuthPlugin::Ed25519).await, (native, 0));
    let sha2 = vec!["caching_sha2_password".to_owned()];
    assert_eq!(log_in(&server, ("root", ""), SHA2).await, (sha2, 0));
}

#[tokio::test]
async fn a_driver_that_cannot_switch_learns_why_it_cannot_log_in() {
    let server = Server::open().await;
    create_jack(&server.fake, Some(AuthMethod::CachingSha2Password));
    let (mut client, _) = Client::greet(server.address).await;
    // A response without the name of a method.
    let flags = CapabilityFlags::CLIENT_PROTOCOL_41 | CapabilityFlags::CLIENT_SECURE_CONNECTION;
    let mut response = flags.bits().to_le_bytes().to_vec();
    response.resize(32, 0);
    response.extend_from_slice(b"jack\0\x14twenty bytes of text");
    client.send(&response).await;
    let Answer::Failed(code, message) = client.answer(false).await else { panic!() };
    assert_eq!(code, 1251);
    assert!(message.contains("caching_sha2_password"), "{message}");
}

#[tokio::test]
async fn a_client_that_does_not_exchange_utf8_gets_a_warning() {
    let server = Server::open().await;
    // latin1_swedish_ci, utf8mb4_general_ci, and a number that no collation has.
    for (collation, warnings) in [(8, 1), (45, 0), (0, 0)] {
        let (mut client, _) = Client::greet(server.address).await;
        let flags = CapabilityFlags::CLIENT_PROTOCOL_41 | CapabilityFlags::CLIENT_SECURE_CONNECTION;
        client.capabilities = flags;
        let mut response = flags.bits().to_le_bytes().to_vec();
        response.resize(32, 0);
        response[8] = collation;
        response.extend_from_slice(b"root\0\0");
        client.send(&response).await;
        let Answer::Done(ok) = client.answer(false).await else { panic!("refused") };
        assert_eq!(ok.warnings(), warnings, "collation {collation}");
    }
}

#[tokio::test]
async fn every_greeting_has_another_scramble_and_offers_no_tls_without_a_certificate() {
    let server = Server::open().await;
    let (_, first) = Client::greet(server.address).await;
    let (_, second) = Client::greet(server.address).await;
    let greeting = greeting(&second);
    assert_eq!(greeting.server_version_str(), "8.0.33");
    assert_eq!(greeting.auth_plugin_name_ref(), Some(&b"mysql_native_password"[..]));
    assert_ne!(greeting.nonce(), super::client::greeting(&first).nonce());
    assert!(!greeting.capabilities().contains(CapabilityFlags::CLIENT_SSL));
}

#[tokio::test]
async fn a_connection_changes_hands_only_with_the_right_password() {
    let server = Server::open().await;
    create_jack(&server.fake, None);
    let mut client = Client::enter(server.address).await;
    client.query("SET @a = 1").await;
    assert!(matches!(client.change_user("jack", "secret", "d2").await, Answer::Done(_)));
    client.query("WRITE").await;
    let context = server.fake.last();
    assert_eq!((context.caller.id, context.database.as_deref()), (100, Some("d2")));
    assert!(matches!(client.change_user("root", "", "").await, Answer::Done(_)));
    let refused = client.change_user("jack", "Secret", "").await;
    assert!(matches!(refused, Answer::Failed(1045, _)));
    assert_eq!(client.receive().await, None);
}
