//! Wrong wall clocks do no lasting harm.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_tests::{Cluster, Frontend, Provider, eventually, lake, run_program};
use serde_json::Value;

use crate::subscribe::Subscriber;

/// The branch `work` expires after seven days.
const EIGHT_DAYS: i64 = 8 * 24;
const BRANCHES: &str = "SET read_consistency = 'linearizable'; SELECT Name FROM quorate.branches";
const CHANGE: &str = "ALTER TABLE lake.sales.orders SET ('changed' = 'yes')";

/// Starts a cluster whose clocks are ahead by `hours`, with a table and the branch `work`.
fn start(dir: &Path, size: usize, hours: i64) -> Cluster {
    let cluster = Cluster::start_prepared(dir, size, None, |_, frontend| {
        frontend.allow_clock_changes();
        frontend.set_clock(hours);
    });
    lake::create(&cluster, &dir.join("lake"));
    cluster.frontends[0].mariadb().ok("ALTER CATALOG lake SET ('history.retention' = '7d');
         CREATE DATABASE lake.sales; CREATE TABLE lake.sales.orders (id BIGINT);
         CREATE BRANCH work ON CATALOG lake PROPERTIES ('expire-after' = '7d')");
    cluster
}

/// Returns the hours by which the date in the metadata file of the table is ahead.
fn lead_of_table(frontend: &Frontend) -> i64 {
    let (_, loaded) = frontend.ask("GET", "/v1/lake/namespaces/sales/tables/orders", "");
    let loaded: Value = serde_json::from_str(&loaded).expect("the answer is JSON");
    let updated_ms = loaded["metadata"]["last-updated-ms"].as_i64().expect("a table has a date");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    (updated_ms - i64::try_from(now.as_millis()).expect("it fits") + 1_800_000)
        .div_euclid(3_600_000)
}

fn await_metric(frontend: &Frontend, name: &str, is_zero: bool) {
    eventually(name, || ((frontend.metric(name)? < 1.0) == is_zero).then_some(()));
}

#[test]
fn a_leader_whose_clock_is_wrong_hands_over_and_stamps_nothing_wrong() {
    let dir = crate::folder();
    let cluster = start(dir.path(), 3, 0);
    for hours in [EIGHT_DAYS, -EIGHT_DAYS] {
        let leader = cluster.leader(0);
        let wrong = &cluster.frontends[leader];
        wrong.set_clock(hours);
        wrong.mariadb().ok(&CHANGE.replace("yes", &hours.to_string()));
        eventually("another one leads", || (cluster.leader(0) != leader).then_some(()));
        assert!(wrong.log().contains("disagrees with the clock"), "{}", wrong.log());
        assert_eq!(lead_of_table(wrong), 0);
        wrong.set_clock(0);
    }
    let first = &cluster.frontends[0];
    assert_eq!(first.mariadb().ok(BRANCHES).column("Name"), ["work"]);
    assert_eq!(first.metric("quorate_time_ahead_seconds"), Some(0.0));
    assert_eq!(first.metric("quorate_deletion_pause_seconds"), Some(0.0));
}

#[test]
fn after_a_leap_nothing_expires_until_the_clock_is_confirmed() {
    let dir = crate::folder();
    let mut cluster = start(dir.path(), 1, 0);
    let frontend = &mut cluster.frontends[0];
    frontend.stop();
    frontend.set_clock(30 * 24);
    frontend.start_and_wait();
    frontend.mariadb().ok(CHANGE);
    assert_eq!(frontend.metric("quorate_deletion_pause_seconds"), Some(86_400.0));
    let mut feed = Subscriber::start(&[frontend], &["--from-oldest"]);
    feed.until(|line| line.to_string().contains("pause_deletion"));
    // The leader has tried the job of the branch.
    feed.until(|line| line.to_string().contains("run_job"));
    frontend.kill();
    frontend.start_and_wait();
    assert_eq!(frontend.mariadb().ok(BRANCHES).column("Name"), ["work"]);
    let status = run_program(["status", "--endpoints", &frontend.rpc()]);
    assert!(status.out.contains("ALTER SYSTEM CONFIRM CLOCK"), "{}", status.out);

    let root = frontend.mariadb();
    root.ok("CREATE USER ann IDENTIFIED BY 'a long secret'");
    root.login("ann", "a long secret").error("ALTER SYSTEM CONFIRM CLOCK", "OPERATE");
    root.ok("ALTER SYSTEM CONFIRM CLOCK");
    eventually("the branch expires", || root.ok(BRANCHES).text.is_empty().then_some(()));
}

#[test]
fn one_statement_brings_a_cluster_back_whose_clocks_were_all_ahead() {
    let dir = crate::folder();
    let cluster = start(dir.path(), 3, 0);
    let (first, set_all) = (&cluster.frontends[0], |hours| {
        cluster.frontends.iter().for_each(|it| it.set_clock(hours))
    });
    set_all(EIGHT_DAYS);
    await_metric(first, "quorate_deletion_pause_seconds", false);
    let mut numbers = 0..;
    eventually("a commit has the wrong date", || {
        first.mariadb().run(&CHANGE.replace("yes", &numbers.next()?.to_string())).ok()?;
        (lead_of_table(first) == EIGHT_DAYS).then_some(())
    });
    set_all(0);
    await_metric(first, "quorate_time_ahead_seconds", false);
    for command in ["status", "doctor"] {
        eventually(&format!("{command} names the step"), || {
            let told = run_program([command, "--endpoints", &first.rpc()]);
            told.out.contains("ALTER SYSTEM RESET CLOCK").then_some(())
        });
    }
    first.mariadb().error("ALTER SYSTEM CONFIRM CLOCK", "RESET CLOCK");

    assert_eq!(first.mariadb().ok("ALTER SYSTEM RESET CLOCK; SHOW WARNINGS").text, "");
    assert_eq!(lead_of_table(first), 0);
    await_metric(first, "quorate_time_ahead_seconds", true);
    await_metric(first, "quorate_deletion_pause_seconds", true);
    assert_eq!(first.mariadb().ok(BRANCHES).column("Name"), ["work"]);
    Subscriber::start(&[first], &["--from-oldest"])
        .until(|it| it.to_string().contains("reset_clock"));
    first.mariadb().ok(CHANGE);
    cluster.assert_agreement(0);
}

#[test]
fn logins_and_new_tables_go_by_the_real_clock_while_the_state_is_ahead() {
    let (dir, provider) = (crate::folder(), Provider::start(&[]));
    let mut cluster = start(dir.path(), 1, 365 * 24);
    cluster.frontends[0].stop();
    cluster.frontends[0].set_clock(0);
    cluster.frontends[0].start_and_wait();
    cluster.frontends[0].mariadb().ok("DROP TABLE lake.sales.orders;
         CREATE TABLE lake.sales.orders (id BIGINT)");
    assert_eq!(lead_of_table(&cluster.frontends[0]), 0);
    crate::providers::trust(&mut cluster, &provider);
    let (status, body) = crate::providers::ask(&cluster.frontends[0], &provider.token("etl"));
    assert_eq!(status, 200, "{body}");
}
