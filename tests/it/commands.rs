//! The commands `status` and `sql`, and the endpoints that all commands share.

use std::fs::File;
use std::process::Command;
use std::time::{Duration, Instant};

use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, run_program};
use rustix::process::Signal;
use serde_json::{Value, json};

fn status(endpoints: &str, more: &[&str]) -> Ended {
    run_program([&["status", "--endpoints", endpoints][..], more].concat())
}

/// Repeats `status` until it ends with `code`, and returns its output.
fn wait_status(endpoints: &str, more: &[&str], code: i32) -> String {
    eventually(&format!("status {more:?} ends with {code}"), || {
        let ended = status(endpoints, more);
        (ended.code == Some(code)).then_some(ended.out)
    })
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).expect("the output is JSON")
}

#[test]
fn status_follows_a_cluster_from_health_to_silence() {
    let mut cluster = Cluster::start(3);
    let order = cluster.leader_and_followers();
    let [frozen, second, third] = order.map(|at| cluster.frontends[at].address());
    let all = order.map(|at| cluster.frontends[at].rpc()).join(", ");

    let text = wait_status(&all, &[], 0);
    assert!(text.contains("3 of 3 voters healthy, 2 needed") && text.contains(&third), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    wait_status(&all, &["--can-stop", &second], 0);
    wait_status(&all, &["--can-stop", &second, "--can-stop", &third], 6);
    status(&all, &["--can-stop", "nobody"]).expect(2, &["no frontend is called 'nobody'"]);

    // The first endpoint accepts connections and never answers.
    cluster.frontends[order[0]].signal(Signal::STOP);
    let report = eventually("the others have a leader", || {
        let ended = status(&all, &["--json"]);
        (ended.code == Some(4)).then(|| parse(&ended.out)).filter(|it| it["healthy_voters"] == 2)
    });
    assert!(report["leader"] == second || report["leader"] == third, "{report}");
    let began = Instant::now();
    status(&all, &["--timeout", "60"]).expect(4, &["degraded", "did not answer in time"]);
    assert!(began.elapsed() < Duration::from_secs(20), "{:?}", began.elapsed());
    wait_status(&all, &["--can-stop", &second], 6);
    wait_status(&all, &["--can-stop", &frozen], 0);

    cluster.frontends[order[0]].kill();
    cluster.frontends[order[1]].kill();
    let report = parse(&wait_status(&all, &["--json"], 5));
    assert_eq!((&report["state"], &report["leader"]), (&json!("no_majority"), &Value::Null));

    cluster.frontends[order[2]].kill();
    assert_eq!(parse(&status(&all, &["--json"]).expect(3, &[]))["state"], "unreachable");
}

#[test]
fn status_needs_only_the_privilege_of_show_frontends() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    frontend.mariadb().ok("CREATE USER ada IDENTIFIED BY 'long enough secret'");
    let by_ada = || {
        let mut command = Command::new(binary());
        command.args(["status", "--user", "ada"]).env("QUORATE_ENDPOINTS", frontend.rpc());
        Ended::of(command.env("QUORATE_PASSWORD", "long enough secret"))
    };
    by_ada().expect(1, &["OPERATE"]);
    frontend.mariadb().ok("GRANT cluster_admin TO ada");
    by_ada().expect(0, &["healthy", "catalog@"]);
}

fn sql(frontend: &Frontend, more: &[&str]) -> Ended {
    run_program([&["sql", "--endpoints", &frontend.rpc()][..], more].concat())
}

#[test]
fn sql_runs_scripts_and_prints_each_format() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    sql(frontend, &[r"SHOW FRONTENDS\G", r"SELECT '\\G;' AS a"])
        .expect(0, &[" Role: LEADER", r"| \G; |"]);
    let select = "SELECT 1 AS a, NULL AS b, '' AS c";
    let out = sql(frontend, &["--format", "json", "CREATE DATABASE shop", select])
        .expect(0, &["OK at LSN"]);
    assert_eq!(parse(&out), json!([{ "a": 1, "b": null, "c": "" }]));
    assert_eq!(sql(frontend, &["--format", "csv", select]).expect(0, &[]), "a,b,c\r\n1,,\"\"\r\n");

    let dir = crate::folder();
    let script = dir.path().join("script.sql");
    let text =
        "\u{feff}-- a;\r\nUSE shop;\r\nSELECT\r\n DATABASE() AS d\\G\r\nNONSENSE;\r\nSELECT 77";
    let run = |bytes: &[u8]| {
        std::fs::write(&script, bytes).expect("there is room for a file");
        let mut command = Command::new(binary());
        command.args(["sql", "--endpoints", &frontend.rpc()]);
        let ended = command.stdin(File::open(&script).expect("the file exists")).output();
        ended.expect("the program starts")
    };
    let wide: Vec<_> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for ended in [run(text.as_bytes()), run(&wide)] {
        assert_eq!(ended.status.code(), Some(1), "{ended:?}");
        assert!(ended.stdout.ends_with(b"\nd: shop\n"), "{ended:?}");
        assert!(ended.stderr.starts_with(b"quorate: line 5: ERROR"), "{ended:?}");
    }
    let ended = run(b"SELECT 1; -- cafe\nSELECT 'caf\xe9';");
    assert!(ended.stderr.starts_with(b"quorate: no statement was run: line 2"), "{ended:?}");
    assert_eq!((ended.status.code(), ended.stdout.len()), (Some(1), 0));
}

#[test]
fn endpoints_are_taken_as_typed_and_a_wrong_port_is_explained() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let typed = format!(" http://{}/ ,", frontend.rpc());
    run_program(["module", "list", "--endpoints", &typed]).expect(0, &["catalog"]);
    run_program(["module", "--endpoints", &typed, "list"]).expect(0, &["catalog"]);
    for port in [frontend.query_port(), frontend.http_port(), frontend.edit_log_port()] {
        let ended = run_program(["sql", "--endpoints", &format!("127.0.0.1:{port}"), "SELECT 1"]);
        assert!(ended.code != Some(0) && ended.err.contains("rpc_port"), "{ended:?}");
    }
    status("127.0.0.1:x", &[]).expect(2, &["host:rpc_port"]);
}
