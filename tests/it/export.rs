//! `quorate sql` with CSV or JSON prints the rows of a query while they arrive.

use std::io::{BufRead, BufReader, Lines};
use std::process::{Child, ChildStdout, Command, Stdio};

use quorate_tests::{Cluster, Frontend, binary, eventually, modules, run_program};

const SUPPLIERS_PER_COMMAND: usize = 143;
const SUPPLIERS: usize = 7 * SUPPLIERS_PER_COMMAND;
/// A result of more than the million rows that a whole answer can have.
const PAIRS: &str = "SELECT a.id FROM depot.suppliers a CROSS JOIN depot.suppliers b";
/// A result that no test reads to its end.
const TRIPLES: &str = "SELECT a.id FROM depot.suppliers a, depot.suppliers b, depot.suppliers c";

fn depot() -> Cluster {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    frontend.module(&["publish", modules::DEPOT_1]).expect(0, &["activated"]);
    for first in (0..SUPPLIERS).step_by(SUPPLIERS_PER_COMMAND) {
        let fill = format!("SET module = 'depot'; CALL fill({first}, {SUPPLIERS_PER_COMMAND})");
        frontend.mariadb().ok(&fill);
    }
    cluster
}

/// Starts an export, and returns it once it has printed its header.
fn begin(frontend: &Frontend, query: &str) -> (Child, Lines<BufReader<ChildStdout>>) {
    let mut command = Command::new(binary());
    command.args(["sql", "--endpoints", &frontend.rpc(), "--format", "csv", query]);
    let started = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut export = started.expect("the program starts");
    let mut lines = BufReader::new(export.stdout.take().expect("the output is a pipe")).lines();
    assert_eq!(lines.next().and_then(Result::ok).as_deref(), Some("id"));
    (export, lines)
}

/// Returns the exit code and the standard error.
fn finish(export: Child) -> (Option<i32>, String) {
    let ended = export.wait_with_output().expect("the program ends");
    (ended.status.code(), String::from_utf8_lossy(&ended.stderr).into_owned())
}

fn is_running(frontend: &Frontend) -> bool {
    frontend.mariadb().ok("SHOW FULL PROCESSLIST").text.contains("suppliers")
}

#[test]
fn an_export_has_all_rows_of_one_state_in_little_memory_while_others_write() {
    let cluster = depot();
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    root.ok("ADMIN SET FRONTEND CONFIG ('query_mem_limit' = '4194304')");
    root.error(PAIRS, "query_mem_limit");

    let (export, lines) = begin(frontend, PAIRS);
    root.ok("SET module = 'depot'; CALL fill(5000, 10)");
    let mut counts = vec![0; SUPPLIERS];
    for line in lines {
        counts[line.expect("the line is text").parse::<usize>().expect("the line is an id")] += 1;
    }
    assert_eq!(finish(export), (Some(0), String::new()));
    assert_eq!(counts, vec![SUPPLIERS; SUPPLIERS]);

    let query = format!("{PAIRS} LIMIT 20000");
    let json = run_program(["sql", "--endpoints", &frontend.rpc(), "--format", "json", &query]);
    let rows: Vec<serde_json::Value> =
        serde_json::from_str(&json.expect(0, &[])).expect("the parts make one array");
    assert_eq!(rows.len(), 20_000);
}

#[test]
fn an_export_ends_with_its_reader_and_fails_if_its_frontend_dies() {
    let mut cluster = depot();
    let frontend = &mut cluster.frontends[0];
    let (export, lines) = begin(frontend, TRIPLES);
    assert!(is_running(frontend));
    drop(lines);
    assert_eq!(finish(export), (Some(0), String::new()));
    eventually("the query has ended", || (!is_running(frontend)).then_some(()));

    let (export, lines) = begin(frontend, TRIPLES);
    frontend.kill();
    lines.map_while(Result::ok).for_each(drop);
    let (code, message) = finish(export);
    assert!(code == Some(1) && message.contains("the output is incomplete"), "{message}");
}
