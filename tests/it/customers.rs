//! Customers who sign up at an identity provider: their claims, ids and names in a service.

use std::process::Command;

use quorate::proto::client::CallRequest;
use quorate::proto::client::calls_client::CallsClient;
use quorate_tests::application::Application;
use quorate_tests::guide::blocks;
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::watch::{Watch, query};
use quorate_tests::{Ca, Cluster, Ended, Frontend, Provider, eventually, modules, run_program};
use serde_json::{Value, json};

use crate::applications::{ROOT_PASSWORD, activate, publish, seat, seats};
use crate::backup::restore;

const GUIDE: &str = include_str!("../../docs/use/identity-providers.md");
/// The origin of the page. The provider only names it, and nothing connects to it.
const ORIGIN: &str = "http://127.0.0.1:1";
const ADA: &str = "ada@example.com";
const BOB: &str = "bob@example.com";
const RENAMED: &str = "lovelace@example.com";

/// Starts a provider, and runs the statements of the guide for an integration with this name.
fn trusted_provider(frontend: &Frontend, name: &str) -> Provider {
    let provider = Provider::start(&[format!("{ORIGIN}/")]);
    let mut all = blocks(GUIDE).into_iter();
    let block = all.find(|it| it.section == "Customers of an application" && it.kind == "sql");
    let statements = block.expect("the guide has statements").text.replace("customers", name);
    let statements = statements.replace("https://id.example.com/realms/shop", &provider.issuer);
    frontend.mariadb().ok(&statements.replace("https://shop.example.com", ORIGIN));
    provider
}

/// Returns a client that calls as the page does.
fn page(client: &Application, token: &str) -> Application {
    client.with("Origin", ORIGIN).with("Authorization", &format!("Bearer {token}"))
}

fn watch(client: &Application, query: &Value) -> Watch {
    Watch::open(client, &json!({"it": query})).unwrap_or_else(|refusal| panic!("{refusal:?}"))
}

/// Returns the answer of `claims` over gRPC.
#[tokio::main]
async fn claims_by_grpc(frontend: &Frontend, token: &str) -> Value {
    let address = format!("http://{}", frontend.rpc());
    let mut client = CallsClient::connect(address).await.expect("the frontend listens");
    let (module, call) = ("club".to_owned(), "claims".to_owned());
    let mut request = tonic::Request::new(CallRequest { module, call, ..CallRequest::default() });
    let login = format!("Bearer {token}").parse().expect("it is ASCII");
    request.metadata_mut().insert("authorization", login);
    let answer = client.call(request).await.expect("it is answered").into_inner();
    serde_json::from_slice(&answer.json).expect("each answer is JSON")
}

#[test]
fn a_service_gets_the_named_claims_of_each_token_and_knows_the_users_for_whom_it_stores_rows() {
    let dir = crate::folder();
    let ca = Ca::new(dir.path());
    let mut cluster =
        Cluster::start_prepared(dir.path(), 1, None, |_, frontend| ca.secure(frontend, "prefer"));
    cluster.close(ROOT_PASSWORD);
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let provider = trusted_provider(frontend, "customers");

    let file = TypeScriptProject::of_sources(&dir.path().join("club"), "club").component("1.0.0");
    root.ok(&format!("INSTALL MODULE FROM '{file}'"));
    let new_claims = || {
        let plan = root.ok("EXPLAIN ACTIVATE MODULE 'club@1.0.0' BESIDE");
        let rows = plan.rows().into_iter().filter(|row| row[0] == "NewClaim");
        rows.map(|row| row[1].to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(new_claims(), ["email", "email_verified"]);
    activate(&root, "club@1.0.0");
    assert!(new_claims().is_empty());

    let club = Application::new(frontend, "club");
    let token = provider.sign_up(ADA);
    let (ada, bob) = (page(&club, &token), page(&club, &provider.sign_up(BOB)));
    let verified = |email: &str| format!("{email},true");
    assert_eq!(ada.call("claims", &json!({})).body, verified(ADA));
    assert_eq!(claims_by_grpc(frontend, &token), verified(ADA));
    let in_sql = root.login("customers:", &token).ok("SET module = 'club'; CALL claims()");
    assert!(in_sql.text.contains(&verified(ADA)), "{}", in_sql.text);
    assert!(!root.ok("SET module = 'club'; CALL claims()").text.contains('@'));

    // Only a command that stores something makes its user known.
    let first_customer = json!({"name": "customers:customer-1"});
    let mut member = watch(&bob, &query("member", first_customer.clone()));
    let as_member = |email: &str| format!("{email} 'customers:customer-1'@'%'");
    assert_eq!(ada.call("join", &json!({"stays": false})).body, as_member(ADA));
    assert_eq!(ada.call("join", &json!({"stays": true, "fails": true})).status, 403);
    assert_eq!(bob.call("member", &first_customer).body, Value::Null);
    let batch = json!({"calls": [{"call": "join", "arguments": {"stays": true}}]});
    assert_eq!(ada.call("batch.json", &batch).body["results"][0]["result"], as_member(ADA));
    member.catch_up();
    assert_eq!(member.results["it"]["result"], as_member(ADA));

    // The streams stay open, so that the cache has the runs of the earlier ones.
    provider.change_email(ADA, RENAMED);
    let renewed = page(&club, &provider.sign_in(RENAMED));
    let streams = [&ada, &bob, &renewed].map(|it| watch(it, &query("claims", json!({}))));
    for (stream, email) in streams.iter().zip([ADA, BOB, RENAMED]) {
        assert_eq!(stream.results["it"]["result"], verified(email));
    }
    assert_eq!(renewed.call("join", &json!({"stays": true})).body, as_member(RENAMED));
    assert_eq!(bob.call("member", &first_customer).body, as_member(RENAMED));

    let long = page(&club, &provider.sign_up(&format!("{}@example.com", "x".repeat(4096))));
    assert_eq!(long.call("join", &json!({"stays": true})).status, 413);

    // Bob's address is in no row and in no reply, so only the log can have it.
    assert_eq!(bob.call("join", &json!({"stays": false, "fails": true})).status, 403);
    let is_on_disk = |text: &str| {
        let mut grep = Command::new("grep");
        Ended::of(grep.args(["-rqF", text]).arg(frontend.meta_dir())).code == Some(0)
    };
    assert!(is_on_disk(BOB));
    assert!(!is_on_disk("Name of customer"), "the service has not named the claim `name`");
}

#[test]
fn a_customer_keeps_its_id_through_a_new_address_a_failover_and_a_restore() {
    let mut cluster = Cluster::start(3);
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    cluster.frontends[0].mariadb().ok("GRANT USE MODULE ON MODULE seats TO ROLE public");
    let [provider, partner] =
        ["customers", "partners"].map(|name| trusted_provider(&cluster.frontends[0], name));

    // An attempt without an answer may have taken its seat, so each attempt has a new one.
    let mut number = 0;
    let mut id_at = |frontend: &Frontend, token: &str| {
        eventually("a seat is reserved", || {
            number += 1;
            let answer = page(&seats(frontend), token).try_call("reserve", &seat(number))?;
            answer.body.get("user").cloned()
        })
    };
    let id = id_at(&cluster.frontends[0], &provider.sign_up(ADA));
    // Both providers give their first customer the same subject.
    assert_ne!(id_at(&cluster.frontends[0], &partner.sign_up(ADA)), id);

    provider.change_email(ADA, RENAMED);
    let token = provider.sign_in(RENAMED);
    let [leader, follower, _] = cluster.leader_and_followers();
    cluster.frontends[leader].kill();
    let survivor = &cluster.frontends[follower];
    assert_eq!(id_at(survivor, &token), id);

    let dir = crate::folder();
    let file = dir.path().join("backup");
    let path = file.to_str().expect("temporary paths are text");
    run_program(["backup", "save", path, "--endpoints", &survivor.rpc()]).expect(0, &[]);
    let mut restored = Frontend::new(&dir.path().join("restored"), None, None);
    restore(&file, &restored, &[]);
    restored.start_and_wait();
    assert_eq!(id_at(&restored, &token), id);
}
