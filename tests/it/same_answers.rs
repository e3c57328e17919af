//! SQL gives the answers that a service's calls give.

use quorate_tests::{Cluster, Frontend, eventually, modules, run_program};
use serde_json::json;

use crate::applications::{publish, seat, seats};

const COUNT: &str = "SELECT COUNT(*) AS n FROM seats.seats";

/// Runs statements with `quorate sql`, and checks the exit status and the output.
fn run_sql(frontend: &Frontend, statements: &[&str], status: i32, expected: &[&str]) {
    let address = frontend.rpc();
    let arguments = [&["sql", "--endpoints", &address][..], statements].concat();
    run_program(arguments).expect(status, expected);
}

#[test]
fn a_frontend_without_a_leader_shows_no_old_rows_of_a_service_but_its_status_and_catalog() {
    let mut cluster = Cluster::start(1);
    cluster.add_observer();
    cluster.wait_whole();
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    let observer = cluster.frontends[1].mariadb();
    eventually("the observer has the module", || observer.run(COUNT).ok());
    for number in 1..=10 {
        assert_eq!(seats(&cluster.frontends[0]).call("reserve", &seat(number)).status, 200);
        assert_eq!(observer.ok(COUNT).column("n"), [number.to_string()]);
    }

    cluster.frontends[0].kill();
    for read in [COUNT, "SET module = 'seats'; CALL taken('aida')"] {
        observer.error(read, "ERROR 1105 (08S01)");
        observer.ok(&format!("SET read_consistency = 'session'; {read}"));
    }
    run_sql(&cluster.frontends[1], &[COUNT], 1, &["no contact with a leader"]);
    observer.ok("SET module = 'seats'; USE seats; SELECT Name FROM quorate.modules");
    observer.ok("SHOW DATABASES; SELECT * FROM information_schema.schemata");
}

#[test]
fn a_sum_over_a_join_counts_each_key_of_a_service_once() {
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    let client = cluster.frontends[0].mariadb();
    client.ok("CALL reserve('aB3x', 1, 'ann'); CALL reserve('Ab3X', 20, 'Ann')");
    for (rest, sum) in [
        ("WHERE `show` = 'aB3x'", "1"),
        ("WHERE guest IN ('Ann', 'bob')", "20"),
        ("WHERE guest LIKE 'a%'", "1"),
        ("JOIN seats.seats b USING (`show`)", "21"),
    ] {
        let sql = format!("SELECT SUM(a.seat) AS n FROM seats.seats a {rest}");
        assert_eq!(client.ok(&sql).column("n"), [sum], "{rest}");
    }
}

#[test]
fn no_command_of_a_service_runs_in_a_transaction_and_definitions_still_do() {
    let cluster = Cluster::start(1);
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    publish(frontend, modules::SEATS, "1.0.0");
    let reserve = "CALL reserve('aida', 7, 'ann')";
    for (begin, statement, error) in [
        ("BEGIN", reserve, "ERROR 1179"),
        ("SET autocommit = 0", reserve, "ERROR 1179"),
        ("LOCK TABLES seats.seats WRITE", reserve, "ERROR 1179"),
        ("SET SESSION TRANSACTION READ ONLY", reserve, "ERROR 1792"),
        ("SET module = ''; START TRANSACTION READ ONLY", "CREATE DATABASE d", "ERROR 1792"),
        ("START TRANSACTION READ ONLY", "CREATE ROLE r", "ERROR 1792"),
        ("LOCK TABLES seats.seats WRITE", COUNT, "ERROR 1179"),
        ("START TRANSACTION WITH CONSISTENT SNAPSHOT", "CALL taken('aida')", "ERROR 1179"),
        ("BEGIN", "SELECT seat FROM seats.seats FOR UPDATE", "ERROR 1235"),
    ] {
        client.error(&format!("SET module = 'seats'; {begin}; {statement}"), error);
    }
    run_sql(frontend, &["--module", "seats", "BEGIN", reserve], 1, &["no transactions"]);
    for begin in ["BEGIN", "SET autocommit = 0"] {
        run_sql(frontend, &[begin, "SET module = 'seats'", reserve], 1, &["no transactions"]);
    }
    run_sql(frontend, &["BEGIN", "CREATE DATABASE c", "COMMIT", "SET module = 'seats'"], 0, &[]);
    run_sql(frontend, &["BEGIN", "ROLLBACK"], 1, &["could not be rolled back"]);

    let read =
        format!("SET module = 'seats', autocommit = 0; CALL taken('aida'); {COUNT}; ROLLBACK");
    assert_eq!(client.ok(&read).column("n"), ["0"]);
    client.ok("SET autocommit = 0; CREATE DATABASE d; ROLLBACK; USE d");

    // The variables of SQL say nothing about a call over HTTP.
    client.ok("SET GLOBAL autocommit = 0");
    assert_eq!(seats(frontend).call("reserve", &seat(1)).status, 200);
}

#[test]
fn a_dated_key_whose_answer_is_forgotten_has_an_unknown_outcome_and_does_not_run() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::SEATS), |_, frontend| {
        frontend.allow_clock_changes();
        frontend.set_clock(0);
    });
    let frontend = &cluster.frontends[0];
    let keyed = |key: &str| seats(frontend).with("Idempotency-Key", key);
    let old = keyed("quorate-1000-c.0");
    assert_eq!(old.with("Idempotency-Floor", "0").call("reserve", &seat(1)).status, 200);

    frontend.set_clock(48);
    let mut numbers = 2..;
    let refused = eventually("a later command has removed the key", || {
        let _ = frontend.mariadb().run("ALTER SYSTEM CONFIRM CLOCK");
        let number = numbers.next()?;
        keyed(&number.to_string()).call("reserve", &seat(number));
        Some(old.call("reserve", &seat(1))).filter(|answer| answer.status != 200)
    });
    assert_eq!(
        (refused.error(), &refused.body["horizon"]),
        ((500, "OUTCOME_UNKNOWN"), &json!(1000))
    );
    let batch = json!({"calls": [{"call": "reserve", "arguments": seat(0)}]});
    assert_eq!(old.call("batch.json", &batch).body["horizon"], 1000);
    assert_eq!(keyed("quorate-1001-d.0").call("reserve", &seat(0)).status, 200);
}
