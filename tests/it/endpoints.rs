//! Commands go on at their next endpoint when a frontend dies.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::Command;

use quorate_tests::{Cluster, binary, modules, run_program};

use crate::compiling::Running;

/// Starts a leader and an observer. Returns their endpoints too, that of the observer first.
fn observer_first() -> (Cluster, String) {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.add_observer();
    cluster.wait_whole();
    let endpoints = [1, 0].map(|at| cluster.frontends[at].rpc()).join(",");
    (cluster, endpoints)
}

/// Publishes a module through an observer that dies at a crash point.
fn publish_through(crash_point: &str) {
    let (mut cluster, endpoints) = observer_first();
    cluster.frontends[1].stop();
    cluster.frontends[1].start_to_crash(crash_point);
    cluster.frontends[1].wait_ready();

    run_program(["module", "--endpoints", &endpoints, "publish", modules::KV_TWIN])
        .expect(0, &["activated at LSN"]);
    cluster.frontends[1].wait_end();

    let root = cluster.frontends[0].mariadb();
    assert_eq!(root.ok("SHOW MODULES").cell(("Version", "1.0.1"), "State"), Some("ACTIVE"));
    let history = root.ok("SHOW MODULE HISTORY");
    let attempts = history.column("To").into_iter().filter(|module| *module == "kv@1.0.1");
    assert_eq!(attempts.count(), 1, "{}", history.text);
}

#[test]
fn publish_goes_on_if_its_frontend_dies_during_the_installation() {
    publish_through("module-committed");
}

#[test]
fn publish_activates_once_if_its_frontend_dies_during_the_activation() {
    publish_through("activate-committed");
}

#[test]
fn a_command_asks_the_other_ports_of_the_frontend_that_has_answered() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::SEATS), |_, frontend| {
        frontend.configure("bind_address", "127.0.0.1");
    });

    // This endpoint takes each connection, and closes it once a call has arrived.
    let dying = TcpListener::bind("127.0.0.2:0").expect("a port is free");
    let first = dying.local_addr().expect("it has an address");
    std::thread::spawn(move || {
        for mut connection in dying.incoming().flatten() {
            let _ = connection.read_exact(&mut [0; 100]);
        }
    });

    let endpoints = format!("{first},{}", cluster.frontends[0].rpc());
    let out = format!("--out={}", dir.path().join("client").display());
    let client = ["client", "--module=seats", "--language=python", &out];
    run_program([&["module", "--endpoints", &endpoints][..], &client].concat()).expect(0, &[]);
}

#[test]
fn a_script_goes_on_at_the_next_endpoint_and_sees_its_earlier_writes() {
    let (mut cluster, endpoints) = observer_first();
    let (input, mut script) = std::io::pipe().expect("a test may create pipes");
    let mut command = Command::new(binary());
    command.args(["sql", "--endpoints", &endpoints]).stdin(input);
    let mut sql = Running::start(command);

    writeln!(script, "PUT a first; GET a;").expect("the command reads");
    sql.read_until(|line| line.contains("first"));
    cluster.frontends[1].kill();

    writeln!(script, "SELECT 1; GET a; PUT b second; GET b;").expect("the command reads");
    drop(script);
    sql.read_until(|line| line.contains("first"));
    sql.read_until(|line| line.contains("second"));
}
