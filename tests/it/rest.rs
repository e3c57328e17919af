//! Modules answer HTTP requests.

use quorate_cli::Appends;
use quorate_tests::{Cluster, eventually, lake, modules};
use serde_json::{Value, json};

#[test]
fn what_is_written_through_one_frontend_is_read_through_the_next() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    for round in 0..30 {
        let value = format!("value {round}");
        let [writer, reader] = [round % 3, (round + 1) % 3].map(|at| &cluster.frontends[at]);
        assert_eq!(writer.ask("PUT", "/pairs/a%2Fb", &value).0, 204);
        assert_eq!(reader.ask("GET", "/pairs/a%2Fb", ""), (200, value));
    }
    let [leader, follower, _] = cluster.leader_and_followers();
    let listed = cluster.frontends[follower].ask("GET", "/pairs?prefix=a", "");
    assert_eq!(listed, (200, "a%2Fb\n".to_owned()));
    let read = cluster.frontends[follower].mariadb().ok("GET a/b");
    assert_eq!(read.column("value"), ["value 29"]);

    // Requests wait for the next leader instead of failing.
    cluster.frontends[leader].kill();
    let survivor = &cluster.frontends[follower];
    assert_eq!(survivor.ask("PUT", "/pairs/after", "1").0, 204);
    assert_eq!(survivor.ask("GET", "/pairs/after", ""), (200, "1".to_owned()));
    assert_eq!(survivor.ask("GET", "/pairs/missing", "").0, 404);
    let failed = survivor.ask("POST", "/pairs/a", "");
    assert_eq!(failed.0, 501, "{failed:?}");

    let counted = survivor.metric("quorate_rest_requests_total{status=\"404\"}");
    assert_eq!(counted, Some(1.0));
    let page = "Origin: https://evil.example\r\n";
    let refused = survivor.ask_with("PUT", "/pairs/after", page, "2");
    assert!(refused.0 == 403 && refused.1.contains("evil.example"), "{refused:?}");
    assert_eq!(survivor.ask("GET", "/pairs/after", ""), (200, "1".to_owned()));
}

#[test]
fn a_change_builds_on_what_was_just_written_through_another_frontend() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(3);
    lake::create(&cluster, warehouse.path());
    let [first, second, third] = [0, 1, 2].map(|at| &cluster.frontends[at]);
    let table = r#"{"name": "orders", "schema": {"type": "struct", "fields": []}}"#;
    for round in 0..30 {
        let namespace = format!(r#"{{"namespace": ["shop{round}"]}}"#);
        let created = first.ask("POST", "/v1/lake/namespaces", &namespace);
        assert_eq!(created.0, 200, "{created:?}");
        let tables = format!("/v1/lake/namespaces/shop{round}/tables");
        let created = second.ask("POST", &tables, table);
        assert_eq!(created.0, 200, "{created:?}");
        let dropped = third.ask("DELETE", &format!("{tables}/orders"), "");
        assert_eq!(dropped.0, 204, "{dropped:?}");
        let dropped = first.ask("DELETE", &format!("{tables}/orders"), "");
        assert_eq!(dropped.0, 404, "{dropped:?}");
    }
}

#[test]
fn commits_through_changing_frontends_neither_conflict_nor_get_lost() {
    const COMMITS: usize = 90;
    let warehouse = crate::folder();
    let cluster = Cluster::start(3);
    lake::create(&cluster, warehouse.path());
    let ask = |at: usize, method: &str, path: &str, body: &str| {
        let path = format!("/v1/lake/namespaces{path}");
        let (status, answer) = cluster.frontends[at % 3].ask(method, &path, body);
        assert_eq!(status, 200, "{method} {path} {body}: {answer}");
        answer
    };
    ask(0, "POST", "", r#"{"namespace": ["shop"]}"#);
    let table = r#"{"name": "orders", "schema": {"type": "struct", "fields": []}}"#;
    let created = ask(0, "POST", "/shop/tables", table);
    let mut appends = Appends::after(created.as_bytes()).expect("the table has metadata");
    for round in 0..COMMITS {
        // On an outdated state, the requirements of the append fail.
        let append = appends.commit(1, COMMITS).to_string();
        ask(2 * round, "POST", "/shop/tables/orders", &append);
        // This commit has no requirements. On an outdated state, its document lacks the append.
        let update = json!({ "action": "set-properties", "updates": { round.to_string(): "" } });
        let commit = json!({ "requirements": [], "updates": [update] }).to_string();
        ask(2 * round + 1, "POST", "/shop/tables/orders", &commit);
    }
    let loaded = ask(0, "GET", "/shop/tables/orders", "");
    let loaded: Value = serde_json::from_str(&loaded).expect("the answer is JSON");
    let metadata = &loaded["metadata"];
    assert_eq!(metadata["snapshots"].as_array().map(Vec::len), Some(COMMITS));
    assert!((0..COMMITS).all(|round| metadata["properties"][round.to_string()] == ""));
}

#[test]
fn a_change_that_is_ended_before_it_is_proposed_can_be_repeated() {
    let warehouse = crate::folder();
    let dir = crate::folder();
    // With this profile, the request waits longest for a leader.
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        frontend.configure("election_profile", "wan");
    });
    lake::create(&cluster, warehouse.path());
    let [leader, follower, other] = cluster.leader_and_followers();
    cluster.frontends[leader].kill();
    cluster.frontends[other].kill();
    let frontend = &cluster.frontends[follower];
    std::thread::scope(|scope| {
        let body = r#"{"namespace": ["shop"]}"#;
        let request = scope.spawn(move || frontend.ask("POST", "/v1/lake/namespaces", body));
        let id = eventually("the request waits for a leader", || {
            let shown = frontend.mariadb().ok("SHOW PROCESSLIST");
            shown.cell(("Info", "POST /v1/lake/namespaces"), "Id").map(str::to_owned)
        });
        frontend.mariadb().ok(&format!("KILL QUERY {id}"));
        let (status, answer) = request.join().expect("the request is answered");
        assert!(status == 503 && answer.contains("nothing was changed"), "{status} {answer}");
    });
}

#[test]
fn the_lifetime_of_login_tokens_is_a_setting() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        frontend.configure("login_token_seconds", 86_400);
    });
    cluster.frontends[0].mariadb().ok("CREATE USER etl IDENTIFIED BY 'secret'");
    let form = "grant_type=client_credentials&client_id=etl&client_secret=secret";
    let (_, answer) = cluster.frontends[0].ask("POST", "/v1/oauth/tokens", form);
    assert!(answer.contains(r#""expires_in":86400"#), "{answer}");
}

#[test]
fn each_http_port_names_the_other_to_a_client_that_has_mixed_them_up() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let (status, body) = frontend.ask("GET", "/", "");
    assert!(status == 404 && body.contains(&format!(":{}/", frontend.http_port())), "{body}");
    let body = frontend.get("/v1/config?warehouse=lake");
    assert!(
        body.contains("404") && body.contains(&format!(":{}\"", frontend.rest_port())),
        "{body}"
    );
}

#[test]
fn each_endpoint_of_the_catalog_has_a_histogram_of_its_own() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(1);
    lake::create(&cluster, warehouse.path());
    let frontend = &cluster.frontends[0];
    let config = frontend.ask("GET", "/v1/config?warehouse=lake", "").1;
    let config: Value = serde_json::from_str(&config).expect("the answer is JSON");
    let count = |operation: &str| {
        let labels = format!(r#"protocol="rest",operation="{operation}",le="+Inf""#);
        frontend.metric(&format!("quorate_request_duration_seconds_bucket{{{labels}}}"))
    };
    for endpoint in config["endpoints"].as_array().expect("the catalog lists its endpoints") {
        let endpoint = endpoint.as_str().expect("an endpoint is a text").replace(['{', '}'], "");
        let (method, path) = endpoint.split_once(' ').expect("an endpoint has a method");
        frontend.ask(method, path, "");
        assert_eq!(count(&method.to_lowercase()), None, "{endpoint} has no name");
    }
    assert_eq!(count("commit_table"), Some(1.0));
}
