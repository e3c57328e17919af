//! `quorate lake import` from Hive Metastore, AWS Glue and lists.

use std::process::Command;

use quorate_tests::lake::{self, Python, S3};
use quorate_tests::{Cluster, Ended, free_ports};

/// Runs a class of `tests/lake/test_import.py`, which creates its catalogs itself.
fn run(class: &str, environment: Vec<(String, String)>) {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        for (name, value) in &environment {
            frontend.set_environment(name, value);
        }
    });
    let python = Python::of(&cluster).with(environment).with(lake::tools(&cluster));
    let mut command = python.program("python");
    let ended = Ended::of(command.args(["-m", "unittest", &format!("test_import.{class}")]));
    assert_eq!(ended.code, Some(0), "{}{}", ended.out, ended.err);
}

fn run_with_hive(release: &str) {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let (folder, [port]) = (Ended::of(setup.arg("hive")).expect(0, &[]), free_ports());
    let environment = [
        ("HIVE_LIBRARIES", format!("{}/{release}", folder.trim())),
        ("HIVE_PORT", port.to_string()),
        ("PYTHONPATH", format!("{}/python", folder.trim())),
    ];
    run("Hive", environment.map(|(name, value)| (name.to_owned(), value)).into());
}

#[test]
fn hive_2_hands_its_iceberg_tables_over() {
    run_with_hive("2");
}

#[test]
fn hive_4_hands_its_iceberg_tables_over() {
    run_with_hive("4");
}

#[test]
fn glue_hands_over_tables_in_two_buckets() {
    let server = S3::start(&Python::new());
    run("Glue", server.environment());
}

#[test]
fn the_list_of_a_jdbc_catalog_is_imported() {
    run("Export", Vec::new());
}

#[test]
fn the_old_catalog_sets_no_guard_and_fills_no_memory() {
    run("Foreign", Vec::new());
}
