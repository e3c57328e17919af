//! Clients that may use a frontend cannot end it, or keep it from serving others.

use std::io::Write;
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use quorate_tests::application::Application;
use quorate_tests::{Cluster, Frontend, eventually, eventually_within, modules};
use serde_json::json;

use crate::applications::{ROOT_PASSWORD, publish_as, user_of};

/// Time within which a statement must end. Without a guard, some would run for hours.
const LIMIT: Duration = Duration::from_secs(15);
/// Time for attempts that an overloaded machine can spoil.
const PATIENCE: Duration = Duration::from_secs(120);
/// Number of listings that are requested at the same time.
const LISTINGS: usize = 40;

#[test]
fn statements_that_would_exhaust_a_frontend_end_in_time_and_it_goes_on_serving() {
    let mut cluster = Cluster::start(1);
    let client = cluster.frontends[0].mariadb();
    for statement in [
        // These aim at the stack and at the memory.
        "SELECT 'a' REGEXP CONCAT('a', REPEAT('{1}', 1000000))",
        "SELECT REPLACE(REPEAT('x', 1000000), 'x', REPEAT('y', 1000000))",
        "SET @a = REPEAT('x', 268435456)",
        "INSTALL MODULE FROM '/dev/zero'",
        // These aim at a processor.
        "SET query_timeout = 2; SELECT 1 / REPEAT('1', 16777216)",
        "SET query_timeout = 2; WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) \
         SELECT COUNT(*) FROM c",
    ] {
        let began = Instant::now();
        // An answer is as good as an error.
        let _ = client.run(statement);
        assert!(began.elapsed() < LIMIT, "{statement} took {:?}", began.elapsed());
        assert!(cluster.frontends[0].runs(), "{statement} has ended the frontend");
        client.ok("SELECT 1");
    }
}

#[test]
fn a_driver_cannot_be_made_to_quote_wrongly() {
    let cluster = Cluster::start(1);
    cluster.frontends[0].mariadb().error("SET sql_mode = 'NO_BACKSLASH_ESCAPES'", "ERROR 1235");
}

#[test]
fn many_listings_at_once_do_not_keep_a_client_from_writing() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    thread::scope(|scope| {
        for _ in 0..LISTINGS {
            scope.spawn(|| {
                let answer = frontend.get("/api/show_proc?path=/dbs");
                assert!(matches!(answer.split(' ').nth(1), Some("200" | "429")), "{answer}");
            });
        }
        frontend.mariadb().ok("CREATE DATABASE written_meanwhile");
    });
}

#[test]
fn endless_requests_of_one_user_leave_threads_of_a_module_beside_to_the_others() {
    const LOOPS: usize = 6;
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    let frontend = &mut cluster.frontends[0];
    publish_as(frontend, modules::FAULTY, "faulty@1.0.0");
    let root = frontend.mariadb();
    user_of(&root, "ann", "faulty");

    thread::scope(|scope| {
        for client in (0..LOOPS).map(|_| frontend.mariadb()) {
            scope.spawn(move || client.run("SET module = 'faulty'; EVALUATE LOOP").is_ok());
        }
        eventually("all loops run or wait", || {
            let running = root.ok("SHOW PROCESSLIST").text.matches("EVALUATE").count();
            (running == LOOPS).then_some(())
        });

        // A loop holds its thread for 30 s.
        let ann = root.login("ann", ROOT_PASSWORD);
        let written = ann.run("SET module = 'faulty', query_timeout = 15; PUT a 1");
        frontend.kill();
        assert_eq!(written.err(), None);
    });
}

#[test]
fn the_unfinished_uploads_of_one_user_leave_memory_to_the_others() {
    const MIB: usize = 1 << 20;
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::BOARD), |_, frontend| {
        frontend.configure("client_mem_limit", 32 * MIB);
    });
    let frontend = &cluster.frontends[0];
    let logins = ["ann", "bob"].map(|name| user_of(&frontend.mariadb(), name, "board"));
    let client = |login: &str| Application::new(frontend, "board").with("Authorization", login);
    let (ann, bob) = (client(&logins[0]), client(&logins[1]));

    let head = format!("POST /modules/board/get HTTP/1.0\r\nAuthorization: {}", logins[0]);
    let unfinished = format!("{head}\r\nContent-Length: {MIB}\r\n\r\n{}", " ".repeat(MIB - 1));
    let long_result = json!({"id": 1, "bytes": 2 * MIB});
    let mut uploads = Vec::new();
    let refused = eventually("the user has no room for a long result", || {
        let mut upload = TcpStream::connect(("127.0.0.1", frontend.rest_port())).ok()?;
        // A refusal cuts the upload off.
        let _ = upload.write_all(unfinished.as_bytes());
        uploads.push(upload);
        Some(ann.call("text", &long_result)).filter(|answer| answer.status != 200)
    });
    assert_eq!(refused.error(), (503, "OUT_OF_MEMORY"));
    assert!(uploads.len() > 20, "the user got only {} MiB", uploads.len());

    let long_request = format!(r#"{{"id": 1}}{}"#, " ".repeat(2 * MIB));
    assert_eq!(bob.ask("POST", "get", &long_request).status, 200);
    assert_eq!(bob.call("text", &long_result).status, 200);
    assert_eq!(ann.call("get", &json!({"id": 1})).status, 200, "short requests go on");

    drop(uploads);
    eventually("the user has room again", || {
        (ann.call("text", &long_result).status == 200).then_some(())
    });
}

#[test]
fn the_memory_of_a_module_counts_towards_the_limit_for_clients() {
    for (limit, error) in [(8 << 20, "client_mem_limit"), (1 << 30, "aborted")] {
        let dir = crate::folder();
        let mut frontend = Frontend::new(dir.path(), None, Some(modules::FAULTY));
        frontend.configure("client_mem_limit", limit);
        frontend.start_and_wait();
        let client = frontend.mariadb();
        client.error("EVALUATE ALLOCATE", error);
        client.ok("PUT a 1; SELECT REPEAT('x', 1000000)");
    }
}

#[test]
fn costly_statements_stay_within_the_fuel_and_the_share_of_their_user() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let (root, user) = (frontend.mariadb(), frontend.mariadb().login("busy", "secret-of-busy"));
    root.ok("CREATE DATABASE d; CREATE USER busy IDENTIFIED BY 'secret-of-busy'; \
         CREATE TABLE d.t (k INT) PARTITION BY RANGE (k) (START ('0') END ('4000') EVERY (1)); \
         GRANT ALTER ON TABLE d.t TO busy");
    let alter = |action: &str, count| format!("ALTER TABLE d.t {}", vec![action; count].join(", "));
    // Only the trial gives this advice.
    let each = format!("DROP PARTITIONS WHERE {}", ["k < -1"; 50].join(" OR "));
    let error = root.error(&alter(&each, 50), "fuel");
    assert!(error.contains("Split it") && error.contains("units of fuel"), "{error}");

    // The statement earns a debt of seconds, so one of the next ones cannot begin in time.
    let costly = alter(&format!("MODIFY PARTITION (*) SET ('x' = '{}')", "x".repeat(1900)), 1);
    let small =
        format!("SET query_timeout = 1; ALTER TABLE d.t COMMENT = '{}'", "x".repeat(60_000));
    thread::scope(|scope| {
        let busy = scope.spawn(|| {
            eventually_within(PATIENCE, "a statement has waited for its user's share", || {
                user.ok(&costly);
                user.run(&small).err().filter(|error| error.contains("your quota"))
            })
        });
        while !busy.is_finished() {
            root.ok("ALTER DATABASE d SET DATA QUOTA 1G");
            thread::sleep(Duration::from_millis(100));
        }
    });
    user.ok("ALTER TABLE d.t COMMENT = 'ordinary'");
}
