//! `quorate bench` measures clusters, and leaves nothing behind but the writes of a service's call.

use std::process::{Command, Stdio};

use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::application::Application;
use quorate_tests::{
    Cluster, Ended, Frontend, binary, compiled_modules, eventually, free_dev_ports, lake, modules,
    run_program, send_signal,
};
use rustix::process::Signal;
use serde_json::{Value, json};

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

/// Activates a module beside the default module.
fn activate_beside(cluster: &Cluster, file: &str, module: &str) {
    let root = cluster.frontends[0].mariadb();
    root.ok(&format!("INSTALL MODULE FROM '{file}'"));
    let activation = format!("ACTIVATE MODULE '{module}' BESIDE");
    eventually("the voters have acknowledged the module", || root.run(&activation).ok());
}

/// Measures for a second, and returns the results. All requests must succeed.
fn measure(cluster: &Cluster, workload: &str, more: &[&str]) -> Value {
    let short = ["--warm-up", "0", "--seconds", "1", "--rate", "20", "--json", "-"];
    let arguments = bench(cluster, workload, &[&short[..], more].concat());
    let printed = run_program(arguments).expect(0, &[]);
    let results: Value = serde_json::from_str(&printed).expect("only JSON is printed");
    assert_eq!(results["failed"], 0, "{printed}");
    results
}

#[test]
fn each_call_that_is_counted_has_run_once_and_its_writes_stay() {
    let cluster = Cluster::start_with(1, Some(modules::BANK));
    let bank = Application::new(&cluster.frontends[0], "bank");
    assert_eq!(bank.call("open", &json!({"first": 0, "count": 10, "cents": 1000})).status, 200);
    // Money flows from the first five accounts to the others, so their sum counts the transfers.
    let received = || bank.call("subtotal", &json!({"first": 5})).body["cents"].clone();
    let arguments = r#"{"from": "{random:0..5}", "to": "{random:5..10}", "cents": 1}"#;
    let transfer = ["--call", "transfer", "--arguments", arguments];
    let mut cents = 5000_u64;
    let variants: [(&[&str], u64); 3] = [
        (&[], 1),
        (&["--module", "bank", "--stream", "--idempotency-keys"], 1),
        (&["--batch", "7", "--idempotency-keys"], 7),
    ];
    for (more, calls_per_request) in variants {
        let results = measure(&cluster, "call", &[&transfer[..], more].concat());
        assert_eq!(results["call"]["arguments"], arguments);
        cents += results["done"].as_u64().expect("a count") * calls_per_request;
        assert_eq!(received(), json!(cents.to_string()), "{more:?}");
    }

    let refused = |more: &[&str], code, words: &str| {
        run_program(bench(&cluster, "call", more)).expect(code, &[words]);
    };
    refused(&[], 2, "--call");
    refused(&["--call", "transfer", "--module", "shop"], 2, "needs the module shop");
    refused(&["--call", "transfer", "--arguments", r#"{"to": "{random:5}"}"#], 2, "LOW..HIGH");
    refused(&["--call", "rob", "--warm-up", "0", "--seconds", "1"], 1, "status 404");
}

#[test]
fn each_workload_finds_its_module_among_several_active_ones() {
    let cluster = Cluster::start(1);
    activate_beside(&cluster, modules::BANK, "bank@1.0.0");
    activate_beside(&cluster, modules::KV, "kv@1.0.0");
    measure(&cluster, "ddl", &[]);
    let results = measure(&cluster, "kv", &["--keys", "20", "--stream"]);
    assert_eq!((&results["kv"]["keys"], &results["kv"]["stream"]), (&json!(20), &json!(true)));
    let root = cluster.frontends[0].mariadb();
    let keys = root.ok("SET module = 'kv'; SELECT COUNT(*) AS n FROM kv.pairs");
    assert_eq!(keys.column("n"), ["0"]);
    let subtotal = ["--module", "bank", "--call", "subtotal", "--arguments", r#"{"first": 0}"#];
    measure(&cluster, "call", &subtotal);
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
