//! Sessions of a whole cluster: connection ids, `KILL`, global variables and time zones.

use std::thread::{self, JoinHandle};

use quorate_tests::{Cluster, Frontend, Mariadb, Output, eventually};

/// Runs a statement that takes a minute, in a thread. Returns its connection id as well.
fn sleep(client: Mariadb) -> (String, JoinHandle<Result<Output, String>>) {
    let other = client.clone();
    let running = thread::spawn(move || client.run("SELECT SLEEP(60) AS slept"));
    let id = eventually("the statement runs", || {
        let shown = other.run("SHOW PROCESSLIST").ok()?;
        let at = shown.column("Info").iter().position(|info| info.contains("SLEEP"))?;
        Some(shown.column("Id")[at].to_owned())
    });
    (id, running)
}

fn value(frontend: &Frontend, expression: &str) -> String {
    let output = frontend.mariadb().ok(&format!("SELECT {expression} AS value"));
    output.column("value")[0].to_owned()
}

#[test]
fn kill_ends_its_statement_from_any_frontend_and_no_other() {
    let cluster = Cluster::start(3);
    let clients = cluster.frontends.iter().map(Frontend::mariadb);
    let mut running: Vec<_> = clients.map(sleep).collect();
    cluster.frontends[0].mariadb().error("KILL 4294967296", "ERROR 1094");
    for at in (0..3).rev() {
        let (id, killed) = running.remove(at);
        let killer = cluster.frontends[(at + 1) % 3].mariadb();
        killer.ok(&format!("KILL QUERY {id}"));
        let error = killed.join().expect("the client ends").expect_err("it is killed");
        assert!(error.contains("ERROR 1317"), "{error}");
        assert!(running.iter().all(|(_, other)| !other.is_finished()));
        eventually("the connection does not exist any more", || {
            killer.run(&format!("KILL {id}")).err()?.contains("ERROR 1094").then_some(())
        });
    }
}

#[test]
fn global_variables_hold_on_all_frontends_and_over_restarts() {
    let mut cluster = Cluster::start(2);
    let set = "SET GLOBAL query_timeout = 77, GLOBAL time_zone = 'asia/shanghai'";
    cluster.frontends[1].mariadb().ok(set);
    let holds = |frontend: &Frontend| {
        eventually("new sessions have the values", || {
            let values =
                value(frontend, "CONCAT(@@query_timeout, @@global.time_zone, @@time_zone)");
            (values == "77Asia/ShanghaiAsia/Shanghai").then_some(())
        });
    };
    cluster.frontends.iter().for_each(holds);
    let ids = |cluster: &Cluster| -> Vec<String> {
        cluster.frontends.iter().map(|frontend| value(frontend, "CONNECTION_ID()")).collect()
    };
    let before = ids(&cluster);

    cluster.frontends.iter_mut().for_each(Frontend::stop);
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    cluster.frontends.iter().for_each(holds);
    assert!(ids(&cluster).iter().all(|id| !before.contains(id)));
}

#[test]
fn times_of_tables_are_in_the_time_zone_of_the_session_like_now() {
    let cluster = Cluster::start(1);
    let client = cluster.frontends[0].mariadb();
    client.ok("CREATE DATABASE d; CREATE TABLE d.t (id INT) DUPLICATE KEY(id) \
         DISTRIBUTED BY HASH(id) BUCKETS 1 PROPERTIES ('replication_num' = '1')");
    let created = "SELECT create_time AS created, TIMESTAMPDIFF(MINUTE, create_time, NOW()) AS age \
                   FROM information_schema.tables WHERE table_schema = 'd'";
    let mut seen = Vec::new();
    for zone in ["SYSTEM", "Asia/Shanghai", "America/New_York"] {
        let selected = client.ok(&format!("SET time_zone = '{zone}'; {created}"));
        let age: i64 = selected.column("age")[0].parse().expect("the age is a number");
        assert!((0..30).contains(&age), "{}", selected.text);
        let shown = client.ok(&format!("SET time_zone = '{zone}'; SHOW TABLE STATUS FROM d"));
        assert_eq!(shown.column("Create_time"), selected.column("created"));
        seen.push(selected.column("created")[0].to_owned());
    }
    seen.dedup();
    assert_eq!(seen.len(), 3);
    client.error("SET time_zone = 'Mars/Base'", "ERROR 1298");
}

#[test]
fn a_rollback_warns_after_each_write_whatever_the_write_has_answered() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    quorate_tests::lake::create(&cluster, dir.path());
    let client = cluster.frontends[0].mariadb();
    client.ok("CREATE BRANCH dev ON CATALOG lake; CREATE DATABASE `lake@dev`.shop");
    for (statement, is_write) in [
        ("EXPLAIN MERGE BRANCH dev INTO lake", false),
        ("MERGE BRANCH dev INTO lake", true),
        ("CREATE TOKEN", true),
        ("CREATE DATABASE d", true),
        ("SHOW BRANCHES FROM lake; USE d; SHOW FRONTENDS; SELECT 1", false),
    ] {
        let shown = client.ok(&format!("BEGIN; {statement}; ROLLBACK; SHOW WARNINGS")).text;
        assert_eq!(shown.contains("could not be rolled back"), is_write, "{statement}: {shown}");
    }
}
