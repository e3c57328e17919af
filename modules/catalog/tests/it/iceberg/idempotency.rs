//! Requests with an `Idempotency-Key`.

use catalog_iceberg::state::keys::OUTCOMES;
use catalog_iceberg::state::outcome::LIFETIME_US;
use serde_json::{Value, json};

use super::client::{Answer, Client, ORDERS, TABLES, append, new_table, request, snapshot};

const KEY: &str = "017F22E2-79B0-7CC3-98C4-DC0C0C07398F";

fn send(client: &mut Client, key: &str, method: &str, path: &str, body: &Value) -> Answer {
    client.send(&request(method, path, body, &[("idempotency-key", key)]))
}

#[test]
fn a_refused_request_stays_refused() {
    let mut client = Client::with_table();
    let path = "/v1/lake/namespaces/x/tables";
    let first = send(&mut client, KEY, "POST", path, &new_table("t"));
    assert_eq!(first.status, 404);
    client.done("POST", "/v1/lake/namespaces", &json!({ "namespace": ["x"] }));
    assert_eq!(send(&mut client, KEY, "POST", path, &new_table("t")), first);
    assert_eq!(client.done("POST", path, &new_table("t")).status, 200);
    assert_eq!(send(&mut client, "x", "POST", path, &new_table("t")).status, 400);
    client.check();
}

#[test]
fn each_definite_no_stays_a_no() {
    let mut client = Client::with_table();
    let mut table = new_table("t");
    table["location"] = client.get(ORDERS).body["metadata"]["location"].clone();
    let first = send(&mut client, KEY, "POST", TABLES, &table);
    assert_eq!(first.status, 400);
    client.done("DELETE", ORDERS, &Value::Null);
    assert_eq!(send(&mut client, KEY, "POST", TABLES, &table), first);
    table["name"] = "orders".into();
    assert_eq!(client.done("POST", TABLES, &table).status, 200);
}

#[test]
fn a_read_with_a_key_is_a_read() {
    let mut client = Client::with_table();
    let (lsn, path) = (client.harness.lsn, "/v1/lake/namespaces/shop/tables/t");
    for method in ["GET", "HEAD"] {
        assert_eq!(send(&mut client, KEY, method, path, &Value::Null).status, 404);
    }
    assert_eq!(client.harness.lsn, lsn);
    client.create("t");
    assert_eq!(send(&mut client, KEY, "GET", path, &Value::Null).status, 200);
}

#[test]
fn a_repeated_commit_takes_effect_once() {
    let mut client = Client::with_table();
    let commit = append(None, snapshot(1));
    let first = send(&mut client, KEY, "POST", ORDERS, &commit);
    assert_eq!(first.status, 200);
    let lsn = client.harness.lsn;
    assert_eq!(send(&mut client, &KEY.to_lowercase(), "POST", ORDERS, &commit), first);
    assert_eq!(client.harness.lsn, lsn);
    // The document of the first answer may be gone, so the client gets the table as it is now.
    let second = client.append("orders", Some(snapshot(1)), snapshot(2));
    assert_eq!(send(&mut client, KEY, "POST", ORDERS, &commit).body, second.body);
}

#[test]
fn of_two_equal_requests_at_once_one_is_applied() {
    let mut client = Client::with_table();
    let headers = [("idempotency-key", KEY)];
    let drop = request("DELETE", ORDERS, &Value::Null, &headers);
    let [one, other] = [0; 2].map(|_| client.evaluate(&drop));
    assert_eq!(client.write(&one).status, 204);
    assert_eq!(client.write(&other).status, 409);
    // The host evaluates the second one again.
    assert_eq!(client.send(&drop).status, 204);
}

#[test]
fn old_answers_are_forgotten() {
    let mut client = Client::with_table();
    for number in 0..20 {
        let key = format!("017F22E2-79B0-7CC3-98C4-DC0C0C0739{number:02}");
        let body = json!({ "namespace": [format!("n{number}")] });
        assert_eq!(send(&mut client, &key, "POST", "/v1/lake/namespaces", &body).status, 200);
    }
    client.harness.time_us += LIFETIME_US + 1;
    for number in 20..24 {
        let key = format!("017F22E2-79B0-7CC3-98C4-DC0C0C0739{number:02}");
        let body = json!({ "namespace": [format!("n{number}")] });
        assert_eq!(send(&mut client, &key, "POST", "/v1/lake/namespaces", &body).status, 200);
    }
    assert_eq!(OUTCOMES.iter(&client.harness.store).count(), 4);
    client.check();
}

#[test]
fn a_key_belongs_to_one_request_until_it_expires() {
    let mut client = Client::with_table();
    let other = format!("{ORDERS}2");
    client.create("orders2");
    let commit = append(None, snapshot(1));
    let first = send(&mut client, KEY, "POST", ORDERS, &commit);
    let lsn = client.harness.lsn;
    for (method, path, body) in [
        ("DELETE", ORDERS, &commit),
        ("POST", &other, &commit),
        ("POST", &format!("{ORDERS}?a=b"), &commit),
        ("POST", ORDERS, &append(Some(snapshot(1)), snapshot(2))),
    ] {
        let answer = send(&mut client, KEY, method, path, body);
        assert!(answer.status == 400 && answer.error().2.contains("new key"), "{method} {path}");
    }
    let mut again = request("POST", ORDERS, &Value::Null, &[("idempotency-key", KEY)]);
    let (updates, requirements) = (&commit["updates"], &commit["requirements"]);
    again.body = format!(r#"{{"updates": {updates:#}, "requirements": {requirements}}}"#).into();
    assert_eq!((client.send(&again), client.harness.lsn), (first, lsn));
    client.harness.time_us += LIFETIME_US + 1;
    assert_eq!(send(&mut client, KEY, "DELETE", &other, &Value::Null).status, 204);
    client.check();
}

#[test]
fn an_answer_that_an_earlier_release_has_recorded_is_repeated() {
    use catalog_format::refusal::{Reason, Refusal};
    use catalog_iceberg::state::command::{Action, Client as Sender, Command};
    let mut client = Client::with_table();
    let key = catalog_format::random::parse_uuid(KEY);
    let action = Action::Refuse(Refusal::new(Reason::NoTable, "earlier"));
    let logged = super::client::logged_command(&Command { action, client: Sender::Http { key } });
    client.harness.apply(&logged).unwrap();
    assert_eq!(send(&mut client, KEY, "DELETE", ORDERS, &Value::Null).error().2, "earlier");
}
