//! Clients that may use a frontend cannot end it, or keep it from serving others.

use std::thread;
use std::time::{Duration, Instant};

use quorate_tests::{Cluster, Frontend, modules};

/// Time within which a statement must end. Without a guard, some would run for hours.
const LIMIT: Duration = Duration::from_secs(15);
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
