//! Signatures for the requests of engines to S3.

use quorate_guest::{Body, Delegation, Evaluation, Request, S3Request};
use serde_json::{Value, json};

use super::client::{Client, LAKE, NAMESPACES, ORDERS, TABLES, new_table, placed, request};

mod branches;
mod headers;
mod random;

const STORE: &str = "http://localhost:9000";
const HEADER: &str = "x-iceberg-access-delegation";
const SIGNING: &str = "ALTER CATALOG lake SET ('iceberg.catalog.remote-signing-enabled' = 'true')";
const VENDING: &str =
    "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";
const FILE: &str = "bucket/lake/shop/orders/x";

/// Returns a client whose tables `orders` and `orders2` have folders with these names.
fn client() -> Client {
    let mut client = Client::new();
    client.run_as_root(&[SIGNING]);
    client.done("POST", NAMESPACES, &json!({ "namespace": ["shop"] }));
    for name in ["orders", "orders2"] {
        client.done("POST", TABLES, &placed(name, &format!("{LAKE}/shop/{name}")));
    }
    client
}

fn wish(method: &str, target: &str) -> Value {
    let uri = format!("{STORE}/{}", target.trim_start_matches("s3://"));
    json!({ "region": "us-east-1", "method": method, "uri": uri, "headers": {} })
}

fn with(mut wish: Value, member: &str, value: Value) -> Value {
    wish[member] = value;
    wish
}

fn bulk(key: &str) -> Value {
    let body = format!("<Delete><Object><Key>{key}</Key></Object></Delete>");
    with(wish("POST", "bucket?delete"), "body", json!(body))
}

/// Returns what the host would sign, or the status. Checks that the first evaluation answers, so
/// that no document is read and no command is logged.
fn sign(client: &Client, table: &str, wish: &Value) -> Result<S3Request, u16> {
    let key = ("idempotency-key", "017F22E2-79B0-7CC3-98C4-DC0C0C07398F");
    let request = request("POST", &format!("{table}/sign"), wish, &[key]);
    let evaluation = client.harness.evaluate(Request::Http(&request));
    assert_eq!(client.harness.trips().concat(), [""; 0]);
    let Ok(Evaluation::Reply(reply)) = evaluation else { panic!("{evaluation:?}") };
    let Body::Http(answer) = reply.body else { panic!("{reply:?}") };
    match answer.body.iter().find_map(Delegation::of) {
        Some(Delegation::Signature(request)) => Ok(request),
        _ => Err(answer.status),
    }
}

#[test]
fn an_engine_gets_a_signer_only_if_it_asks_and_gets_no_keys() {
    let (mut client, both) = (client(), "remote-signing,vended-credentials");
    assert_eq!(client.get(&format!("{ORDERS}/credentials")).status, 406);
    for (name, setting, asked, wanted) in [
        ("a", SIGNING, "", (false, false)),
        ("b", SIGNING, "vended-credentials", (false, false)),
        ("c", SIGNING, both, (true, false)),
        ("d", VENDING, "remote-signing", (true, false)),
        ("e", VENDING, both, (false, true)),
        ("f", &SIGNING.replace("true", "false"), "remote-signing", (false, false)),
    ] {
        client.run_as_root(&[setting]);
        let table = format!("{TABLES}/{name}");
        for (method, path, body) in [
            ("POST", TABLES, super::staging::staged(name)),
            ("POST", TABLES, new_table(name)),
            ("GET", &table, Value::Null),
        ] {
            let answer = client.send(&request(method, path, &body, &[(HEADER, asked)]));
            let config = &answer.body["config"];
            let signs = config["signer.endpoint"] == format!("{}/sign", &table[1..]);
            assert_eq!((signs, config["key"].is_string()), wanted, "{name}: {answer:?}");
        }
    }
    assert_eq!(sign(&client, ORDERS, &wish("GET", FILE)), Err(406));
    client.check();
}

#[test]
fn only_the_user_who_staged_a_table_gets_signatures_for_it() {
    let mut client = client();
    client.run_for_jack(&[
        "ALTER CATALOG lake SET ('creator-privileges' = 'true')",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack",
    ]);
    let staged = client.done("POST", TABLES, &super::staging::staged("t"));
    let put = wish("PUT", &format!("{}/x", staged.text("/metadata/location")));
    let table = format!("{TABLES}/t");
    assert!(sign(&client, &table, &put).is_ok());
    assert_eq!(sign(&client, &table, &wish("GET", FILE)), Err(403));
    let elsewhere = placed("u", &format!("{LAKE}/forgotten"));
    assert_eq!(client.refused("POST", TABLES, &elsewhere).0, 403);
    client.run_as_root(&[]);
    assert_eq!(sign(&client, &table, &put), Err(404));
}

#[test]
fn the_host_learns_how_the_bucket_was_read_and_which_headers_count() {
    for (uri, is_virtual_hosted) in [
        ("http://bucket.localhost/lake/shop/orders/a%3Db+c", true),
        ("http://bucket.localhost/bucket/lake/shop/orders/a=b%2Bc", false),
    ] {
        let headers = json!({ "Range": ["bytes=0-"], "X-Amz-Te": ["append-md5"] });
        let asked = json!({ "method": "GET", "uri": uri, "headers": headers });
        let signed = sign(&client(), ORDERS, &asked).unwrap();
        assert_eq!(signed.is_virtual_hosted, is_virtual_hosted);
        assert!(signed.path.ends_with("/orders/a=b+c"), "{signed:?}");
        assert_eq!(Vec::from_iter(signed.headers.keys()), ["x-amz-te"]);
    }
}

#[test]
fn a_request_that_could_do_more_than_it_shows_is_refused() {
    let client = client();
    let put = |headers| with(wish("PUT", FILE), "headers", headers);
    for (asked, status) in [
        (wish("POST", "bucket?delete"), 403),
        (bulk("lake/shop/orders/x"), 403),
        (bulk(&"x".repeat(300_000)), 413),
        (wish("GET", "bucket?list-type=2"), 403),
        (wish("GET", "bucket?prefix=lake/shop/orders/&%70refix="), 400),
        (wish("GET", "bucket?prefix=lake/shop/orders/&policy"), 403),
        (wish("DELETE", "bucket"), 403),
        (wish("GET", "other/lake/shop/orders/x"), 403),
        (wish("GET", &format!("{FILE}%ff")), 400),
        (put(json!({ "x-amz-acl": ["public-read"] })), 403),
        (put(json!({ "x-amz-copy-source": [format!("{FILE}?versionId=1")] })), 403),
        (put(json!({ "x-amz-copy-source": [FILE, "bucket/other"] })), 400),
        (put(json!({ "x-amz-copy-source": [FILE], "X-Amz-Copy-Source": ["bucket/other"] })), 400),
        (put(json!({ "x-amz-te": ["a\nb"] })), 400),
        (with(wish("GET", FILE), "provider", json!("gs")), 400),
        (json!([]), 400),
    ] {
        assert_eq!(sign(&client, ORDERS, &asked), Err(status), "{asked}");
    }
}
