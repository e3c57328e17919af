//! `GET /v1/config`, unknown paths, and errors of the host.

use catalog_format::refusal::{Reason, Refusal};
use catalog_iceberg::front::http::failure;
use quorate_guest::{Failure, errors};
use serde_json::{Value, json};

use super::client::{Client, LAKE, NAMESPACES, TABLES};
use super::staging::{creation, staged};

#[test]
fn a_client_without_a_known_warehouse_learns_which_ones_exist() {
    let mut client = Client::empty();
    let none = client.refused("GET", "/v1/config", &Value::Null);
    assert_eq!((none.0, none.1.as_str()), (404, "NoSuchWarehouseException"));
    client.create_warehouse("lake", LAKE, &[]);
    client.create_warehouse("sea", "s3://bucket/sea", &[]);
    let other = client.refused("GET", "/v1/config?warehouse=pond", &Value::Null);
    let wanted = (404, "NoSuchWarehouseException".into(), "Warehouse does not exist: pond".into());
    assert_eq!(other, wanted);
    let (status, _, message) = client.refused("GET", "/v1/config", &Value::Null);
    assert_eq!((status, message.contains("lake, sea")), (400, true));
}

#[test]
fn the_config_names_the_prefix_and_what_is_offered() {
    let mut client = Client::empty();
    let properties = [
        ("table-default.write.format.default", "orc"),
        ("table-override.owner", "shop"),
        ("aws.s3.region", "eu-central-1"),
    ];
    client.create_warehouse("a lake", LAKE, &properties);
    let answer = client.get("/v1/config?warehouse=a+lake");
    assert_eq!(answer.text("/overrides/prefix"), "a%20lake");
    assert_eq!(answer.text("/overrides/table-override.owner"), "shop");
    assert_eq!(answer.text("/defaults/table-default.write.format.default"), "orc");
    assert_eq!(answer.text("/defaults/client.region"), "eu-central-1");
    assert_eq!(answer.text("/idempotency-key-lifetime"), "PT30M");
    let endpoints = answer.body["endpoints"].as_array().unwrap();
    let offers = |endpoint: &str| endpoints.contains(&json!(endpoint));
    assert!(offers("POST /v1/{prefix}/transactions/commit"));
    assert!(offers("HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}"));
    assert!(offers("POST /v1/oauth/tokens"));
    assert!(!offers("POST /v1/{prefix}/namespaces/{namespace}/tables/{table}/plan"));
    assert_eq!(client.get("/v1/config?warehouse=s3a://bucket/lake/").body, answer.body);
    assert_eq!(client.get("/v1/config").body, answer.body);
}

#[test]
fn keys_that_an_earlier_release_has_stored_reach_no_client() {
    let mut client = Client::empty();
    let properties = [
        ("table-default.s3.secret-access-key", "hunter2"),
        ("table-override.adls.connection-string", "hunter2"),
        ("gcs.oauth2.token", "hunter2"),
        ("table-default.owner", "visible"),
    ];
    client.create_warehouse("lake", LAKE, &properties);
    client.done("POST", NAMESPACES, &json!({ "namespace": ["shop"] }));
    client.run_as_root(&["CREATE TABLE lake.shop.s (a INT)"]);
    let first = client.done("POST", TABLES, &staged("t"));
    let ended = client.done("POST", &format!("{TABLES}/t"), &creation(&first.body["metadata"]));
    let (config, stated) = (client.get("/v1/config"), client.get(&format!("{TABLES}/s")));
    for answer in [config, client.create("orders"), first, ended, stated] {
        let body = answer.body.to_string();
        assert!(body.contains("visible") && !body.contains("hunter2"), "{body}");
    }
}

#[test]
fn no_refusal_looks_like_an_unknown_outcome() {
    for reason in Reason::ALL {
        let answer = Client::empty().read(failure(&Refusal::new(*reason, "why").into()));
        let (status, kind, _) = answer.error();
        assert_ne!(kind, "CommitStateUnknownException", "{reason:?}");
        assert_eq!(status / 100, reason.forms().0 / 100, "{reason:?}");
    }
}

#[test]
fn paths_and_methods_that_do_not_exist_are_told_apart() {
    let mut client = Client::with_table();
    for (method, path, status, kind) in [
        ("GET", "/", 404, "NotFoundException"),
        ("GET", "/v2/config", 404, "NotFoundException"),
        ("GET", "/v1/lake/namespaces/shop/tables/orders/x/y", 404, "NotFoundException"),
        ("PUT", "/v1/lake/namespaces", 405, "MethodNotAllowedException"),
        (
            "POST",
            "/v1/lake/namespaces/shop/tables/orders/plan",
            406,
            "UnsupportedOperationException",
        ),
        ("POST", "/v1/oauth/tokens", 406, "UnsupportedOperationException"),
        ("GET", "/v1/pond/namespaces", 404, "NoSuchWarehouseException"),
        ("GET", "/v1/lake/namespaces/%FF", 400, "BadRequestException"),
    ] {
        let refused = client.refused(method, path, &Value::Null);
        assert_eq!((refused.0, refused.1.as_str()), (status, kind), "{method} {path}");
    }
}

#[test]
fn only_a_definite_no_lets_clients_delete_their_files() {
    let answer = |code| {
        let answer = Client::empty().read(failure(&Failure::of(code, "why")));
        let retry = answer.header("retry-after").is_some();
        let (status, kind, _) = answer.error();
        (status, kind.to_owned(), retry)
    };
    for code in [errors::OUTCOME_UNKNOWN, errors::TIMEOUT, errors::INTERRUPTED, errors::OTHER] {
        assert_eq!(answer(code), (500, "CommitStateUnknownException".into(), false));
    }
    for code in [errors::NO_LEADER, errors::BUSY, errors::DISK_FULL, errors::STORAGE_UNREACHABLE] {
        assert_eq!(answer(code), (503, "ServiceUnavailableException".into(), true));
    }
    assert_eq!(answer(errors::CONFLICT), (409, "CommitFailedException".into(), false));
    assert_eq!(answer(errors::RULE_VIOLATED), (403, "ForbiddenException".into(), false));
    assert_eq!(answer(errors::DENIED), (403, "ForbiddenException".into(), false));
    assert_eq!(answer(errors::ACCESS_DENIED), (401, "NotAuthorizedException".into(), false));
    assert_eq!(answer(errors::MISSING_DOCUMENT), (404, "NotFoundException".into(), false));
}
