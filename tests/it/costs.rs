//! The work for one append, in counts that do not depend on the speed of the machine.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_tests::lake::appender::append_to;
use quorate_tests::{Cluster, Frontend, eventually, lake};
use serde_json::Value;

use crate::trips::list_of;

const ORDERS: &str = "/v1/lake/namespaces/shop/tables/orders";
/// The number of appends in a measurement. The median leaves out the first ones, which fill the
/// caches, and those that meet a background task.
const APPENDS: i64 = 15;

/// Starts one frontend with a table in a catalog that keeps its history.
fn start(dir: &Path, prepare: impl Fn(&mut Frontend)) -> Cluster {
    let cluster = Cluster::start_prepared(dir, 1, None, |_, frontend| {
        frontend.configure("lake_worker", false);
        prepare(frontend);
    });
    lake::create(&cluster, &dir.join("warehouse"));
    cluster.frontends[0]
        .mariadb()
        .ok("ALTER CATALOG lake SET ('history.retention' = '7d'); CREATE DATABASE lake.shop; \
         CREATE TABLE lake.shop.orders (id BIGINT)");
    cluster
}

/// Appends to the table, each time on the metadata in the last answer.
fn append(frontend: &Frontend) {
    let mut answer = frontend.ask("GET", ORDERS, "").1;
    for _ in 0..APPENDS {
        let metadata = serde_json::from_str::<Value>(&answer).expect("JSON")["metadata"].take();
        let folder = metadata["location"].as_str().expect("a table has a folder");
        let id = metadata["last-sequence-number"].as_i64().expect("a number") + 1;
        let list = format!("{folder}/metadata/snap-{id}.avro");
        std::fs::write(&list["file://".len()..], list_of(folder, id)).expect("the list is written");
        let commit = append_to(&metadata, id, &list).expect("the metadata is complete").0;
        let (status, body) = frontend.ask("POST", ORDERS, &commit.to_string());
        assert_eq!(status, 200, "{body}");
        answer = body;
    }
}

/// Returns how often each step occurs from one `mark` to the next, as the median of the last
/// appends.
fn medians<'s>(steps: &[&'s str], mark: &str) -> BTreeMap<&'s str, usize> {
    let between = steps.split(|step| *step == mark).rev().skip(1).take(APPENDS as usize - 1);
    let between: Vec<_> = between.collect();
    assert_eq!(between.len(), APPENDS as usize - 1, "each append has the step {mark}");
    let median = |step: &&'s str| {
        let count = |steps: &&[&str]| steps.iter().filter(|other| *other == step).count();
        let mut counts: Vec<_> = between.iter().map(count).collect();
        counts.sort_unstable();
        (*step, counts[counts.len() / 2])
    };
    steps.iter().map(median).filter(|(_, count)| *count > 0).collect()
}

/// Appends, and checks the steps of one append in the log of the frontend.
#[track_caller]
fn assert_cost(frontend: &Frontend, host_calls_max: usize) {
    let before = frontend.log().len();
    append(frontend);
    let log = eventually("the log has all appends", || {
        let log = frontend.log().split_off(before);
        (log.matches("step=command").count() >= APPENDS as usize).then_some(log)
    });
    let steps: Vec<_> = log.lines().filter_map(|line| Some(line.split_once("step=")?.1)).collect();
    let counts = medians(&steps, "command");
    assert_eq!((counts["evaluation"], counts.get("iterator")), (2, None), "{counts:?}");
    // The rows include those of the history and of the host.
    for (step, count_max) in [("host-call", host_calls_max), ("lookup", 9), ("row", 17)] {
        assert!(counts[step] <= count_max, "{step} in {counts:?}");
    }
}

#[test]
fn an_append_needs_no_iterator_and_few_calls_also_under_a_rule() {
    let dir = crate::folder();
    let cluster = start(dir.path(), |frontend| {
        frontend.configure("sys_log_level", "info,quorate::cost=trace");
    });
    let frontend = &cluster.frontends[0];
    assert_cost(frontend, 88);
    frontend.mariadb().ok("CREATE COMMIT RULE kept ON CATALOG lake CHECK (lost_rows == 0)");
    assert_cost(frontend, 101);
}

#[cfg(target_os = "linux")]
#[test]
fn an_append_makes_few_system_calls_in_the_warehouse_and_syncs_its_file_and_the_folder() {
    let dir = crate::folder();
    let trace = dir.path().join("trace");
    let cluster = start(dir.path(), |frontend| {
        // With -D the frontend stays the child of this test. With -y each descriptor has its path.
        let strace = ["strace", "-D", "-f", "-y", "--trace=%file,%desc", "-o"].map(str::to_owned);
        frontend.wrapper = strace.into_iter().chain([trace.display().to_string()]).collect();
    });
    append(&cluster.frontends[0]);
    let trace = std::fs::read_to_string(trace).expect("strace has written its file");
    let warehouse = dir.path().join("warehouse").display().to_string();
    // A line is `4711 fsync(9</warehouse/..>) = 0`, or the rest of an interrupted one.
    let calls = trace.lines().filter_map(|line| {
        let (call, arguments) = line.split_once(' ')?.1.trim_start().split_once('(')?;
        (!call.starts_with('<') && arguments.contains(&warehouse)).then_some(call)
    });
    // An append writes one file. The names of the other calls depend on the C library.
    let calls = medians(&calls.collect::<Vec<_>>(), "write");
    assert_eq!(calls["fsync"], 2, "{calls:?}");
    assert!(calls.values().sum::<usize>() <= 25, "{calls:?}");
}

#[cfg(target_os = "linux")]
#[test]
fn a_switch_names_the_functions_of_the_module_for_perf() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        frontend.set_environment("QUORATE_PERF_MAP", "yes");
    });
    let path = format!("/tmp/perf-{}.map", cluster.processes()[0]);
    let map = std::fs::read_to_string(&path).expect("the map exists");
    std::fs::remove_file(path).expect("the map belongs to this user");
    assert!(map.contains("catalog_iceberg"), "{} lines name no catalog", map.lines().count());
}
