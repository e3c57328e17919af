//! Requests to modules beside the catalog: their ways, queries across modules, and their shares.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::execute_request::Request;
use quorate::proto::client::{ExecuteRequest, execute_response};
use quorate_tests::{Cluster, Frontend, Mariadb, eventually, modules, run_program};
use tokio::runtime::Runtime;

/// Starts a cluster with the catalog, and activates modules beside it.
fn with_modules(size: usize, beside: &[(&str, &str)]) -> Cluster {
    let cluster = Cluster::start(size);
    let first = &cluster.frontends[0];
    for (file, name) in beside {
        first.module(&["install", file]).expect(0, &[]);
        first.mariadb().ok(&format!("ACTIVATE MODULE '{name}' BESIDE"));
    }
    cluster
}

#[test]
fn each_protocol_reaches_a_module_beside_the_catalog() {
    let cluster = with_modules(2, &[(modules::LEASE, "lease@0.1.0"), (modules::KV, "kv@1.0.0")]);
    // The other frontend has acknowledged the activations.
    let frontend = &cluster.frontends[1];
    by_sql(frontend);
    by_http(frontend);
    by_grpc(frontend);
    let root = frontend.mariadb();
    browsing(&root);
    privileges(&root);
    a_database_of_the_catalog_keeps_its_name(&root);

    root.ok("SET module = lease; ACQUIRE short ann 1");
    eventually("the job has removed the lease", || {
        let count = root.ok("SELECT count(*) FROM lease.leases WHERE name = 'short'");
        (count.rows() == [["0"]]).then_some(())
    });
    let mut session = root.open();
    session.run("SET module = 'kv'");
    root.ok("DEACTIVATE MODULE 'kv'");
    let refusal = session.run("GET k");
    assert!(refusal.contains("'kv' is not active: it is installed"), "{refusal}");
    assert_eq!(session.run("SET module = DEFAULT; CREATE DATABASE afterwards"), "");
    cluster.assert_agreement(0);
}

fn by_sql(frontend: &Frontend) {
    let root = frontend.mariadb();
    let acquired = root.ok("SET module = 'Lease'; ACQUIRE nightly ann 600");
    assert_eq!((acquired.column("holder"), acquired.column("token")), (vec!["ann"], vec!["1"]));
    assert_eq!(root.ok("SET module = 'Lease'; SELECT @@module").rows(), [["lease"]]);
    root.error("ACQUIRE other ann 600", "ERROR 1064");
    root.error("SET GLOBAL module = 'lease'", "SESSION variable");
    root.error("SET module = 'leases'", "it is not installed. You can use: catalog, kv, lease");
    let sql = ["sql", "--endpoints", &frontend.rpc(), "--module", "kv", "PUT nightly paused"];
    let then = ["SET module = 'lease'", "SHOW LEASE nightly"];
    run_program([&sql[..], &then].concat()).expect(0, &["ann"]);
    root.ok("CREATE DATABASE nightly");
    let joined = root
        .ok("SELECT l.holder, p.`value` FROM lease.leases l JOIN kv.pairs p ON p.`key` = l.name \
         JOIN information_schema.schemata s ON s.schema_name = l.name");
    assert_eq!(joined.rows(), [["ann", "paused"]]);
}

fn by_http(frontend: &Frontend) {
    let acquire = || frontend.ask("POST", "/modules/lease/leases/web?holder=bob&seconds=600", "");
    let (status, lease) = acquire();
    assert!(status == 200 && lease.starts_with(r#"{"holder":"bob","token":2,"#), "{lease}");
    let (status, refusal) = acquire();
    assert!(status == 409 && refusal.starts_with("'bob' holds the lease"), "{refusal}");
    assert_eq!(frontend.ask("GET", "/modules/kv/pairs/nightly", ""), (200, "paused".to_owned()));
    let (status, refusal) = frontend.ask("GET", "/leases/web", "");
    assert!(status == 404 && refusal.starts_with(r#"{"error""#), "the catalog answers: {refusal}");
    frontend.module(&["install", modules::FAULTY]).expect(0, &[]);
    let (status, refusal) = frontend.ask("GET", "/modules/faulty", "");
    assert!(status == 404 && refusal.contains("'faulty' is not active"), "{refusal}");
}

fn by_grpc(frontend: &Frontend) {
    Runtime::new().expect("threads can be started").block_on(async {
        let client = ClientClient::connect(format!("http://{}", frontend.rpc())).await;
        let mut client = client.expect("the frontend answers");
        let get = |module: &str| ExecuteRequest {
            request: Some(Request::Payload(kv::Request::Get { key: b"nightly" }.pack().into())),
            module: module.to_owned(),
            ..ExecuteRequest::default()
        };
        let answer = client.execute(get("kv")).await.expect("kv answers").into_inner();
        let Some(execute_response::Body::Payload(answer)) = answer.body else {
            panic!("no payload")
        };
        assert!(answer.windows(6).any(|part| part == b"paused"), "{answer:?}");
        let refusal = client.execute(get("nothing")).await.expect_err("there is no such module");
        assert!(refusal.message().contains("'nothing' is not active"), "{refusal}");
    });
}

fn browsing(root: &Mariadb) {
    root.ok("CREATE DATABASE shop");
    let at_login = root.login("root", "").with(&["-D".to_owned(), "lease".to_owned()]);
    assert_eq!(at_login.ok("SHOW TABLES").column("Tables_in_lease"), ["leases"]);
    assert_eq!(at_login.ok("SELECT holder FROM leases ORDER BY token").rows(), [["ann"], ["bob"]]);
    for module in ["DEFAULT", "lease"] {
        let ask = |statement: &str| root.ok(&format!("SET module = {module}; {statement}"));
        let shown = ask("SHOW DATABASES");
        let has = |name: &&str| shown.column("Database").contains(name);
        assert!(["kv", "lease", "shop"].iter().all(has), "{module}: {}", shown.text);
        assert_eq!(ask("SHOW DATABASES LIKE 'le%'").rows(), [["lease"]]);
        let columns = ask("DESC lease.leases");
        assert_eq!(columns.cell(("Field", "token"), "Type"), Some("bigint(20) unsigned"));
        assert_eq!(ask("SHOW COLUMNS FROM pairs FROM kv LIKE 'k%'").column("Field"), ["key"]);
        assert_eq!(ask("USE shop; SELECT database()").rows(), [["shop"]]);
        root.error(&format!("SET module = {module}; SHOW TABLES FROM none"), "ERROR 1049");
    }
}

fn privileges(root: &Mariadb) {
    root.ok("CREATE USER etl IDENTIFIED BY 'secret'; GRANT USE MODULE ON MODULE lease TO USER etl");
    let etl = root.login("etl", "secret");
    assert_eq!(etl.ok("SET module = lease; SHOW LEASE web").column("holder"), ["bob"]);
    assert_eq!(etl.ok("SELECT count(*) FROM lease.leases").rows(), [["2"]]);
    assert!(etl.databases("kv").is_empty());
    for statement in ["SET module = kv", "DESC kv.pairs", "SELECT 1 FROM lease.leases, kv.pairs"] {
        etl.error(statement, "ERROR 5203");
    }
    let refusal = etl.error("SET module = other", "ERROR 1032");
    assert!(refusal.ends_with("You can use: catalog, lease"), "{refusal}");
}

fn a_database_of_the_catalog_keeps_its_name(root: &Mariadb) {
    root.ok("CREATE DATABASE lease; CREATE TABLE lease.leases (car INT)");
    assert_eq!(root.databases("lease"), ["lease"]);
    assert_eq!(root.ok("USE lease; DESC leases").column("Field"), ["car"]);
    assert_eq!(root.ok("SET module = lease; DESC lease.leases").column("Field")[0], "name");
    assert_eq!(root.ok("SET module = lease; SELECT count(*) FROM lease.leases").rows(), [["2"]]);
    root.ok("DROP DATABASE lease FORCE");
}

/// Sets a flag when it is dropped, also by a panic.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
fn a_module_that_loops_everywhere_gets_its_share_and_the_others_go_on() {
    let beside = [(modules::LEASE, "lease@0.1.0"), (modules::FAULTY, "faulty@1.0.0")];
    let cluster = with_modules(1, &beside);
    let root = cluster.frontends[0].mariadb();
    root.ok("SET module = faulty; PUT scan LOOP; PUT spin LOOP; JOB spin 0");
    let (is_over, looped, began) = (AtomicBool::new(false), AtomicU64::new(0), Instant::now());
    thread::scope(|scope| {
        let _stop = Stop(&is_over);
        let (root, is_over, looped) = (&root, &is_over, &looped);
        let start = |statement: &'static str| {
            scope.spawn(move || {
                let mut session = root.open();
                session.run("SET module = faulty, query_timeout = 2");
                while !is_over.load(Ordering::Relaxed) {
                    if session.run(statement).contains("fuel") {
                        looped.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        };
        ["LOOP"; 12].into_iter().for_each(start);
        eventually("commands loop", || (looped.load(Ordering::Relaxed) >= 20).then_some(()));
        ["EVALUATE LOOP", "SELECT * FROM faulty.pairs"].repeat(12).into_iter().for_each(start);
        eventually("queries loop", || {
            let running = root.ok("SHOW PROCESSLIST").text;
            (running.contains("EVALUATE ..") && running.contains("faulty.pairs")).then_some(())
        });
        for number in 0..10 {
            root.ok(&format!(
                "CREATE DATABASE d{number}; SET module = lease; ACQUIRE n{number} a 600"
            ));
        }
        assert_eq!(root.ok("SELECT count(*) FROM lease.leases").rows(), [["10"]]);
        assert_eq!(root.databases("d_").len(), 10);
    });
    // Without a share, some hundred of these commands would run in a second.
    let (looped, seconds) = (looped.into_inner(), began.elapsed().as_secs() + 1);
    assert!(looped <= 20 * seconds + 20, "{looped} commands in {seconds} s");
}
