//! SQL gives the answers that a service's calls give.

use quorate_tests::{Cluster, Frontend, eventually, modules, run_program};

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
