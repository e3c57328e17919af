//! The catalog is replaced while a client writes.

use quorate_tests::writes::write_during;
use quorate_tests::{Cluster, eventually, modules};

/// A query on a table that only the second version has.
const ADDITION: &str = "SELECT count(*) FROM information_schema.table_summary";

#[test]
fn a_second_catalog_is_activated_at_one_lsn_without_a_failed_statement() {
    let cluster = Cluster::start(3);
    let client = cluster.frontends[cluster.follower()].mariadb();
    client.error(ADDITION, "table_summary");
    client.error("ACTIVATE MODULE 'catalog@2.0.0'", "not installed");

    let written = write_during(&client, "CREATE DATABASE s{}", |writes| {
        writes.wait(5);
        cluster.frontends[0].module(&["install", modules::CATALOG_2]).expect(0, &[]);
        writes.wait(5);
        // On a busy machine, compiling the module takes longer than the installation waits.
        eventually("every frontend has acknowledged the module", || {
            match client.run("ACTIVATE MODULE 'catalog@2.0.0'") {
                Err(error) if error.contains("is not acknowledged") => None,
                ended => Some(ended.expect("the module is activated")),
            }
        });
        writes.wait(20);
    });
    assert!(written.iter().all(Result::is_ok), "a statement has failed: {written:?}");

    let mut since = Vec::new();
    for frontend in &cluster.frontends {
        let client = frontend.mariadb();
        client.ok(&format!("SET read_consistency = 'linearizable'; {ADDITION}"));
        let shown = client.ok("SHOW MODULES");
        let of_active = |column| shown.cell(("State", "ACTIVE"), column).map(str::to_owned);
        assert_eq!(of_active("Version").as_deref(), Some("2.0.0"));
        since.push(of_active("ActiveSinceLsn"));
    }
    assert!(since.iter().all(|lsn| *lsn == since[0]), "{since:?}");
    cluster.assert_agreement(0);

    cluster.frontends[1].module(&["rollback"]).expect(0, &[]);
    client.error(&format!("SET read_consistency = 'linearizable'; {ADDITION}"), "table_summary");
    assert!(client.databases("s%").len() >= written.len());
    cluster.assert_agreement(2);
}

#[test]
fn older_rows_are_migrated_beside_writes_though_the_leader_is_killed_meanwhile() {
    const ROWS: usize = 3000;
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    std::thread::scope(|scope| {
        for (at, frontend) in cluster.frontends.iter().enumerate() {
            scope.spawn(move || {
                let puts = (0..ROWS / 3).map(|number| format!("PUT {at}.{number:04} old;"));
                frontend.mariadb().ok(&puts.collect::<String>());
            });
        }
    });
    cluster.frontends[0].module(&["install", modules::KV_2]).expect(0, &[]);
    let [leader, at, _] = cluster.leader_and_followers();
    let client = cluster.frontends[at].mariadb();
    let written = write_during(&client, "PUT w.{} new", |writes| {
        writes.wait(1);
        client.ok("ACTIVATE MODULE 'kv@2.0.0'");
        cluster.frontends[leader].kill();
        eventually("the migration has ended", || {
            let shown = client.run("SHOW MODULES").ok()?;
            let of_new = |column| shown.cell(("Version", "2.0.0"), column);
            ((of_new("State")?, of_new("Migration")?) == ("ACTIVE", "NULL")).then_some(())
        });
    });
    assert!(written.iter().all(Result::is_ok), "a statement has failed: {written:?}");
    let count = "SELECT count(*) AS n, min(created) > 0 AS known FROM kv.pairs";
    let counted = client.ok(count);
    assert_eq!(counted.rows()[0], [&(ROWS + written.len()).to_string(), "1"]);
    cluster.frontends[leader].start();
    cluster.wait_whole();
    cluster.assert_agreement(at);
}

#[test]
fn a_file_that_is_no_module_is_refused_and_the_cluster_goes_on() {
    let cluster = Cluster::start(1);
    let client = cluster.frontends[0].mariadb();
    let dir = crate::folder();
    let broken = dir.path().join("broken.wasm");
    let whole = std::fs::read(modules::CATALOG_2).expect("the module was built");
    let contents: [&[u8]; 3] = [b"", b"not wasm at all", &whole[..whole.len() / 2]];
    for content in contents {
        std::fs::write(&broken, content).expect("a test may write files");
        let path = broken.to_str().expect("temporary paths are text");
        let installed = cluster.frontends[0].module(&["install", path]);
        let is_refused =
            installed.code != Some(0) && installed.err.contains("not a module that can be used");
        assert!(is_refused, "{installed:?}");
        client.error(&format!("INSTALL MODULE FROM '{path}'"), "not a module that can be used");
    }
    client.error("INSTALL MODULE FROM '/nowhere/m.wasm'", "/nowhere/m.wasm");
    client.error("INSTALL MODULE FROM '/dev/zero'", "not a regular file");
    assert_eq!(client.ok("SHOW MODULES").rows().len(), 1);
    client.ok("CREATE DATABASE still_here");
}

#[test]
fn the_plan_says_whether_a_rollback_is_possible_and_refusals_say_what_to_do() {
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    let rollback = |file: &str, module: &str| {
        frontend.module(&["install", file]).expect(0, &[]);
        let plan = client.ok(&format!("EXPLAIN ACTIVATE MODULE '{module}'"));
        plan.cell(("Property", "Rollback"), "Value").expect("the plan has the row").to_owned()
    };
    assert_eq!(rollback(modules::KV_TWIN, "kv@1.0.1"), "possible");
    assert_eq!(rollback(modules::FAULTY_2, "faulty@2.0.0"), "possible");
    let printed = frontend.module(&["activate", "faulty@2.0.0"]).expect(1, &["add --breaking"]);
    assert!(!printed.contains("BREAKING"), "{printed}");

    let obstacle = "not possible: kv@1.0.0 cannot migrate from schema 2";
    assert_eq!(rollback(modules::KV_2, "kv@2.0.0"), obstacle);
    frontend.module(&["activate", "kv@2.0.0"]).expect(0, &[obstacle]);
    client.error("ROLLBACK MODULE", "under a new version number, with 2 in `migrates_from`");
}

#[test]
fn an_installation_names_the_frontends_that_have_not_answered() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [leader, away, _] = cluster.leader_and_followers();
    let port = cluster.frontends[away].edit_log_port().to_string();
    cluster.frontends[away].stop();
    let printed = cluster.frontends[leader].module(&["install", modules::KV_TWIN]).expect(0, &[]);
    let is_named = |line: &str| line.contains(&port) && line.contains("has not answered yet");
    assert!(printed.lines().any(is_named), "{printed}");
}
