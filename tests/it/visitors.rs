//! The marks of calls by each way in, and the limits for clients without a login.

use quorate::proto::client::CallRequest;
use quorate::proto::client::calls_client::CallsClient;
use quorate_tests::application::Application;
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::watch::{Watch, query};
use quorate_tests::{Cluster, Frontend, modules};
use serde_json::{Value, json};
use tonic::Code;

use crate::applications::{ROOT_PASSWORD, activate, publish, publish_as, user_of};

const SECRET: &str = "f81d4fae7dec41d0a76500a0c91e6bf6";
const OTHER_SECRET: &str = "0b9f1c3e5a7d4f2b8c6e0a1d3f5b7c9e";

/// Starts a closed cluster with the shop as its default module, behind a proxy.
fn start(size: usize, limits: &[(&str, u32)]) -> (tempfile::TempDir, Cluster) {
    let dir = crate::folder();
    let mut cluster =
        Cluster::start_prepared(dir.path(), size, Some(modules::SHOP), |_, frontend| {
            frontend.configure("trusted_proxies", "127.0.0.1");
            frontend.configure("trusted_networks", "127.0.0.0/8");
            frontend.configure("allowed_origins", "http://localhost:5173");
            limits.iter().for_each(|(key, value)| frontend.configure(key, value));
        });
    cluster.close(ROOT_PASSWORD);
    (dir, cluster)
}

fn visitor(frontend: &Frontend, address: &str) -> Application {
    Application::new(frontend, "shop").with("X-Forwarded-For", address)
}

/// Returns clients for a visitor, a user without grants, a clerk, and a user with `USE MODULE`.
fn callers(frontend: &Frontend) -> [Application; 4] {
    let root = frontend.mariadb();
    let logins = ["ann", "clerk", "dora"].map(|name| user_of(&root, name, "shop"));
    root.ok(
        "REVOKE USE MODULE ON MODULE shop FROM ann; REVOKE USE MODULE ON MODULE shop FROM clerk",
    );
    root.ok("CREATE ROLE clerks; GRANT clerks TO clerk");
    let [ann, clerk, operator] =
        logins.map(|login| Application::new(frontend, "shop").with("Authorization", &login));
    [visitor(frontend, "127.0.1.1"), ann, clerk, operator]
}

fn text(text: &str) -> Value {
    json!({"text": text})
}

#[test]
fn each_caller_reaches_over_http_only_what_the_marks_give_it() {
    let (_dir, cluster) = start(1, &[]);
    let frontend = &cluster.frontends[0];
    let callers = callers(frontend);
    for (method, path, body, statuses) in [
        ("POST", "sign", r#"{"text": "hello"}"#, [200; 4]),
        ("POST", "signatures", "", [200; 4]),
        ("POST", "my_email", "", [401, 200, 200, 200]),
        ("POST", "signature", r#"{"number": 1}"#, [401, 403, 200, 403]),
        ("POST", "erase", r#"{"number": 2}"#, [401, 403, 200, 403]),
        ("POST", "buy", "", [401, 403, 403, 400]),
        ("POST", "unknown", "", [401, 403, 403, 404]),
        ("GET", "other/route", "", [401, 403, 403, 404]),
        ("GET", "events?topics=none", "", [401, 403, 403, 404]),
    ] {
        let found = callers.each_ref().map(|caller| caller.ask(method, path, body).status);
        assert_eq!(found, statuses, "{method} {path}");
    }

    let [visitor, _, clerk, _] = &callers;
    assert_eq!(visitor.call("whoami", &json!({})).body["is_visitor"], true);
    assert_eq!(visitor.with("Authorization", "Bearer wrong").ask("POST", "whoami", "").status, 401);
    let of_page = visitor.with("Origin", "http://localhost:5173").ask("POST", "signatures", "");
    assert_eq!(of_page.header("access-control-allow-origin"), Some("http://localhost:5173"));

    // Each call of a batch or a shared request is judged alone.
    let sign = json!({"call": "sign", "arguments": text("a"), "key": format!("{SECRET}.1")});
    let erase = json!({"call": "erase", "arguments": {"number": 1}, "key": format!("{SECRET}.2")});
    let ordered = visitor.with("Quorate-Order", &format!("{SECRET}.1"));
    let shared = ordered.call("calls.json", &json!([sign, erase])).body;
    assert_eq!([&shared[0]["status"], &shared[1]["status"]], [200, 401], "{shared}");
    let calls = [query("sign", text("b")), query("erase", json!({"number": 1}))];
    let results = visitor.call("batch.json", &json!({"calls": calls})).body["results"].take();
    assert!(results[0]["result"].is_object() && results[1]["code"] == 1045, "{results}");
    assert_eq!(clerk.call("signature", &json!({"number": 1})).status, 200);

    // The grants of the role `public` are for users.
    frontend.mariadb().ok("GRANT USE MODULE ON MODULE shop TO ROLE public");
    publish(frontend, modules::SEATS, "1.0.0");
    assert_eq!(visitor.ask("POST", "buy", "").status, 401);
    assert_eq!(Application::new(frontend, "seats").ask("GET", "openapi.json", "").status, 401);
}

#[test]
fn the_description_shows_the_access_and_hides_the_calls_of_others() {
    let (_dir, cluster) = start(1, &[]);
    let [visitor, _, _, operator] = callers(&cluster.frontends[0]);
    let paths = |client: &Application| client.ask("GET", "openapi.json", "").body["paths"].take();

    let public = paths(&visitor);
    let mut names: Vec<_> = public.as_object().expect("it has paths").keys().collect();
    names.sort();
    assert_eq!(names, ["/batch.json", "/sign", "/signatures", "/whoami"]);
    assert_eq!(public["/sign"]["post"]["security"][0], json!({}));
    assert_eq!(paths(&operator)["/erase"]["post"]["security"][0], json!({"token": ["clerks"]}));
}

#[test]
fn a_role_opens_its_calls_in_sql_but_no_table_and_no_call_behind_a_comment() {
    let (_dir, cluster) = start(1, &[]);
    let frontend = &cluster.frontends[0];
    callers(frontend);
    let [ann, clerk] = ["ann", "clerk"].map(|name| frontend.mariadb().login(name, ROOT_PASSWORD));
    ann.ok("CALL sign('hello')");
    clerk.ok("SET module = 'shop'; CALL SIGNATURE(1)");
    clerk.error("SELECT * FROM shop.guestbook", "ERROR 5203");
    for statement in ["CALL SIGNATURE(1)", "CALL /*! whoami */ signature(1)", "CALL buy()"] {
        ann.error(statement, "ERROR 5203");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_makes_single_public_calls_over_grpc() {
    let (_dir, cluster) = start(1, &[]);
    let address = format!("http://{}", cluster.frontends[0].rpc());
    let mut client = CallsClient::connect(address).await.expect("the frontend listens");
    for (module, call, status) in
        [("shop", "whoami", 200), ("shop", "my_email", 401), ("absent", "whoami", 401)]
    {
        let request =
            CallRequest { module: module.into(), call: call.into(), ..CallRequest::default() };
        let answer = client.call(request).await.expect("it is answered").into_inner();
        assert_eq!(answer.status, status, "{module} {call}");
    }
    let stream = client.call_stream(futures_util::stream::iter([CallRequest::default()])).await;
    assert_eq!(stream.err().map(|status| status.code()), Some(Code::Unauthenticated));
}

#[test]
fn a_shared_run_reaches_only_the_subscribers_who_have_its_role_now() {
    let (_dir, cluster) = start(1, &[]);
    let frontend = &cluster.frontends[0];
    let [visitor, _, clerk, _] = callers(frontend);
    visitor.call("sign", &text("hello"));
    let queries = json!({"row": query("signature", json!({"number": 1})), "count": query("signatures", json!({}))});
    let open = |client: &Application| Watch::open(client, &queries).expect("the stream opens");

    let (mut of_clerk, mut of_visitor) = (open(&clerk), open(&visitor));
    assert_eq!(of_clerk.results["row"]["result"]["text"], "hello");
    assert_eq!(of_visitor.results["row"]["status"], 401);
    visitor.call("sign", &text("again"));
    assert_eq!(of_visitor.next_results(), json!({"count": {"result": 2}}));

    of_clerk.catch_up();
    frontend.mariadb().ok("REVOKE clerks FROM clerk");
    assert_eq!(of_clerk.next_results()["row"]["status"], 403);
    frontend.mariadb().ok("GRANT clerks TO clerk");
    assert_eq!(open(&clerk).results["row"]["result"]["text"], "hello");
}

#[test]
fn the_key_of_a_visitor_is_a_secret_that_holds_at_each_frontend_and_address() {
    let (_dir, cluster) = start(2, &[]);
    let sign = |client: Application, name: &str, request: u32| {
        let client = client.with("Idempotency-Key", &format!("quorate-1799496000-{name}.0"));
        let client = client.with("Idempotency-Floor", "0");
        client.with("Quorate-Order", &format!("{name}.{request}")).call("sign", &text("hello"))
    };
    let at = |frontend: usize, address| visitor(&cluster.frontends[frontend], address);

    assert_eq!(sign(at(0, "127.0.1.1"), SECRET, 8).body["number"], 1);
    assert_eq!(sign(at(1, "127.0.1.2"), SECRET, 9).body["number"], 1);
    assert_eq!(sign(at(0, "127.0.1.1"), OTHER_SECRET, 1).body["number"], 2);
    assert_eq!(sign(at(0, "127.0.1.1"), "page", 1).error(), (400, "INVALID_ARGUMENT"));

    for (key, status) in [
        ("quorate-1799496000-c2a7e1d4-93b0-4f6e-a851-7d20b94c3e6f.1", 200),
        ("019A3C5E-79B0-7CC3-98C4-DC0C0C07398F", 200),
        ("5d0e7a91c3b8f2640a1e9d7c35b86f42.0", 200),
        ("00000000-0000-0000-0000-000000000000", 400),
        ("00000000-0000-4000-8000-000000000001", 400),
        ("00000000000000000000001799496123", 400),
        ("3FA85F64-5717-4562-B3FC-2C963F66AFA6", 400),
        ("quorate-1799496000-6ba7b810-9dad-11d1-80b4-00c04fd430c8", 400),
    ] {
        let answer = at(0, "127.0.1.1").with("Idempotency-Key", key).call("sign", &text("a"));
        assert_eq!(answer.status, status, "{key}");
    }
}

#[test]
fn a_refusal_names_the_limit_for_visitors_and_betrays_no_private_call() {
    let (_dir, cluster) = start(1, &[]);
    let visitor = visitor(&cluster.frontends[0], "127.0.1.1");
    let refusal = |call: &str| visitor.ask("POST", call, "").body;
    assert_eq!(refusal("erase"), refusal("unknown"));

    let large = visitor.call("sign", &text(&"a".repeat(256 << 10)));
    assert_eq!(large.error(), (413, "TOO_LARGE"));
    assert!(large.body["message"].to_string().contains("without a login"), "{}", large.body);
}

#[test]
fn a_frontend_that_takes_no_visitors_asks_for_a_login() {
    let (_dir, cluster) = start(1, &[("max_visitor_calls", 0)]);
    assert_eq!(visitor(&cluster.frontends[0], "127.0.1.1").ask("POST", "whoami", "").status, 401);
}

#[test]
fn an_address_at_its_limits_gets_429_and_holds_back_neither_users_nor_other_addresses() {
    let limits = [("max_visitor_calls_per_address", 1), ("max_visitor_streams_per_address", 1)];
    let (_dir, cluster) = start(1, &limits);
    let frontend = &cluster.frontends[0];
    let [flooding, ann, ..] = callers(frontend);
    let other = visitor(frontend, "127.0.1.2");

    let calls = vec![query("sign", text("a")); 600];
    assert_eq!(flooding.call("batch.json", &json!({"calls": calls})).status, 200);
    let refused = flooding.ask("POST", "signatures", "");
    assert_eq!(refused.error(), (429, "BUSY"));
    assert_eq!(refused.header("retry-after"), Some("1"));
    assert_eq!(refused.header("quorate-outcome"), Some("retry"));
    assert_eq!(ann.with("X-Forwarded-For", "127.0.1.1").call("sign", &text("b")).status, 200);

    let queries = json!({"count": query("signatures", json!({}))});
    let _open = Watch::open(&other, &queries).expect("the first stream opens");
    assert_eq!(Watch::open(&other, &queries).err().map(|answer| answer.status), Some(429));

    let token = frontend.mariadb().ok("CREATE TOKEN").column("Token")[0].to_owned();
    let host = format!("localhost\r\nAuthorization: Bearer {token}");
    let metrics = frontend.get_as(&host, "/metrics").expect("the frontend serves HTTP");
    for limit in ["calls_per_address", "streams"] {
        let line = format!("quorate_visitor_refusals_total{{limit=\"{limit}\"}} 1");
        assert!(metrics.contains(&line), "{metrics}");
    }
}

#[test]
fn only_a_user_who_may_make_a_command_imports_through_it_or_learns_the_progress() {
    let (_dir, cluster) = start(1, &[]);
    let [visitor, ann, clerk, _] = callers(&cluster.frontends[0]);
    let (sign, erase) = (query("sign", text("a")), query("erase", json!({"number": 1})));
    let step = json!({"names": ["a", "b"], "before": "0".repeat(64), "after": "7".repeat(64)});
    let import = |client: &Application, call: &Value| {
        client.call("batch.json", &json!({"import": step, "calls": [call]}))
    };

    assert_eq!(import(&visitor, &sign).status, 401);
    assert_eq!(visitor.call("signatures", &json!({})).body, 0);

    assert_eq!(import(&clerk, &erase).status, 200);
    assert_eq!(import(&clerk, &erase).body["progress"]["rows"], 1);
    let refused = import(&ann, &erase);
    assert_eq!((refused.status, refused.body.get("progress")), (403, None));
}

#[test]
fn a_running_watch_follows_the_mark_of_each_version() {
    let (dir, cluster) = start(1, &[]);
    let frontend = &cluster.frontends[0];
    let project = TypeScriptProject::of_sources(&dir.path().join("desk"), "desk");
    let open = project.component("1.0.0");
    let for_clerks = r#"access: { role: "clerks" }, result"#;
    project.edit("src/service.ts", r#"access: "public", result"#, for_clerks);
    let closed = project.component("2.0.0");

    publish_as(frontend, &open, "desk@1.0.0");
    let (visitor, root) = (Application::new(frontend, "desk"), frontend.mariadb());
    let queries = json!({"it": query("whoami", json!({}))});
    let mut watch = Watch::open(&visitor, &queries).expect("the stream opens");
    let first = watch.results["it"].clone();
    assert!(first["result"].is_string(), "{first}");

    // Another call stays public, so the stream goes on.
    publish_as(frontend, &closed, "desk@2.0.0");
    watch.catch_up();
    assert_eq!(watch.results["it"]["status"], 401);

    activate(&root, "desk@1.0.0");
    watch.catch_up();
    assert_eq!(watch.results["it"], first);
}
