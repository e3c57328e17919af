//! `quorate bench` measures clusters and leaves nothing behind.

use std::process::{Command, Stdio};

use quorate::faults::COMPILED_MODULES;
use quorate_tests::{
    Cluster, Ended, Frontend, binary, compiled_modules, eventually, free_dev_ports, lake, modules,
    run_program, send_signal,
};
use rustix::process::Signal;
use serde_json::Value;

/// Returns the arguments for a short measurement of all frontends.
fn bench(cluster: &Cluster, workload: &str, more: &[&str]) -> Vec<String> {
    let endpoints: Vec<_> = cluster.frontends.iter().map(Frontend::rpc).collect();
    let endpoints = endpoints.join(",");
    let fixed = ["bench", "--endpoints", &endpoints, "--workload", workload, "--clients", "6"];
    fixed.iter().chain(more).map(|argument| (*argument).to_owned()).collect()
}

#[test]
fn statements_and_iceberg_requests_are_measured_in_a_place_that_is_removed() {
    let (cluster, folder) = (Cluster::start(3), crate::folder());
    run_program(bench(&cluster, "kv", &[])).expect(2, &["needs the module kv"]);
    run_program(bench(&cluster, "lake", &[])).expect(2, &["CREATE EXTERNAL CATALOG"]);
    lake::create(&cluster, folder.path());
    let root = cluster.frontends[0].mariadb();
    for workload in ["ddl", "lake", "mixed"] {
        let short = ["--warm-up", "1", "--seconds", "1", "--json", "-"];
        let printed = run_program(bench(&cluster, workload, &short)).expect(0, &[]);
        let results: Value = serde_json::from_str(&printed).expect("only JSON is printed");
        assert_eq!(results["failed"], 0, "{printed}");
        assert!(results["done"].as_u64() > Some(0), "{printed}");
        assert_eq!(root.databases("bench%"), [""; 0], "{workload}");
        let live = "SELECT Name FROM quorate.warehouse_tables WHERE State = 'LIVE'";
        assert_eq!(root.ok(live).column("Name"), [""; 0], "{workload}");
    }
}

#[test]
fn an_interrupted_run_removes_its_keys() {
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let rate = bench(&cluster, "kv", &["--rate", "0"]);
    run_program(rate).expect(2, &["write a number above 0"]);
    let short = ["--seconds", "1", "--keys", "100"];
    let table = run_program(bench(&cluster, "kv", &short)).expect(0, &["Requests/s", "p99 ms"]);
    assert!(table.contains("\n<= ") && table.contains('#'), "a histogram follows: {table}");
    let by_stream = bench(&cluster, "kv", &[&short[..], &["--stream"]].concat());
    run_program(by_stream).expect(0, &["Requests/s"]);

    let root = cluster.frontends[0].mariadb();
    let keys = || root.ok("SELECT COUNT(*) AS n FROM kv.pairs").column("n")[0].to_owned();
    assert_eq!(keys(), "0");
    let mut program = Command::new(binary());
    program.args(bench(&cluster, "kv", &["--seconds", "60", "--keys", "300"]));
    let running = program.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let running = running.expect("the program starts");
    eventually("all keys are written", || (keys() == "300").then_some(()));
    send_signal(running.id(), Signal::INT);
    let output = running.wait_with_output().expect("the program ends");
    let err = String::from_utf8_lossy(&output.stderr).into_owned();
    let ended = Ended { code: output.status.code(), out: String::new(), err };
    ended.expect(0, &["there are no results"]);
    assert_eq!(keys(), "0");
}

#[test]
fn each_load_that_trains_the_production_build_gets_answers() {
    let mut train = Command::new(xtask::workspace().join("xtask/train.sh"));
    train.env(COMPILED_MODULES, compiled_modules());
    train.env("TRAIN_BASE_PORT", free_dev_ports().to_string());
    let printed = Ended::of(train.arg(binary()).args([modules::KV, "3"])).expect(0, &[]);
    let mut workloads = Vec::new();
    for results in serde_json::Deserializer::from_str(&printed).into_iter::<Value>() {
        let results = results.expect("only JSON is printed");
        // Hundreds of clients can cause an election on a busy machine, which fails some requests.
        let [done, failed] = ["done", "failed"].map(|key| results[key].as_u64().expect("a count"));
        assert!(done > failed, "{results}");
        workloads.push(results["workload"].clone());
    }
    workloads.dedup();
    assert_eq!(workloads, ["lake", "ddl", "mixed", "kv"]);
}
