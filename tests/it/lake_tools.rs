//! The tools around a lake: the compactor of the wheel, dbt and Polars.

use std::path::PathBuf;
use std::process::Command;

use quorate_tests::lake::{self, Python, S3};
use quorate_tests::{Cluster, Ended};

/// Returns the folder of the Python that has the packages of `xtask/lake-tools.txt`.
fn programs() -> PathBuf {
    let tools =
        Ended::of(Command::new(xtask::workspace().join("xtask/setup.sh")).arg("lake-tools"));
    PathBuf::from(tools.expect(0, &[]).trim()).join("bin")
}

/// Runs tests of the compactor that need no cluster.
fn run_alone(names: &[&str]) {
    let root = xtask::workspace();
    let mut command = Python::new().prepare(Command::new(programs().join("python")));
    command.env("PYTHONPATH", root.join("python")).current_dir(root.join("tests/lake"));
    Ended::of(command.args(["-B", "-m", "unittest"]).args(names)).expect(0, &[]);
}

/// Runs tests of `tests/lake` with the packages of `xtask/lake-tools.txt`, on a frontend that finds
/// the compactor. The warehouse is a folder unless there is a server.
fn run(names: &str, server: Option<&S3>) {
    let (root, dir, programs) = (xtask::workspace(), crate::folder(), programs());
    let path = std::env::var("PATH").expect("tests have a PATH");
    let mut environment = server.map(S3::environment).unwrap_or_default();
    environment.extend([
        ("PATH".to_owned(), format!("{}:{path}", programs.display())),
        ("PYTHONPATH".to_owned(), root.join("python").display().to_string()),
        ("PYTHONDONTWRITEBYTECODE".to_owned(), "1".to_owned()),
    ]);
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        for (name, value) in &environment {
            frontend.set_environment(name, value);
        }
    });
    match server {
        Some(_) => lake::create_at(&cluster, &format!("s3://{}/lake", lake::BUCKET)),
        None => lake::create(&cluster, &dir.path().join("lake")),
    }
    let python = Python::of(&cluster).with(environment).with(lake::tools(&cluster));
    let mut command = python.prepare(Command::new(programs.join("python")));
    command.current_dir(root.join("tests/lake")).args(["-m", "unittest", names]);
    let ended = Ended::of(&mut command);
    assert_eq!(ended.code, Some(0), "{}{}", ended.out, ended.err);
}

#[test]
fn the_compactor_keeps_all_rows_or_refuses_the_table() {
    run("test_compaction.Kinds", None);
}

#[test]
fn the_compactor_keeps_values_and_layout_or_names_the_column() {
    run_alone(&["test_compaction_values", "test_compaction_layout", "test_compaction_files"]);
}

#[test]
fn the_proof_of_a_compaction_finds_a_wrong_writer_and_passes_random_files() {
    run_alone(&["test_compaction_proof", "test_compaction_random"]);
}

#[test]
fn engines_read_and_write_tables_that_were_merged_from_a_branch() {
    run("test_grafts", None);
}

#[test]
fn the_compactor_needs_no_keys_of_a_bucket() {
    run("test_compaction.Worker", Some(&S3::start(&Python::new())));
}

#[test]
fn no_file_has_an_erased_value_however_the_value_has_left_its_table() {
    run("test_erasure.Recipe", None);
}

#[test]
fn an_erasure_says_what_still_has_a_value() {
    run("test_erasure.Warnings", None);
}

#[test]
fn sql_warns_of_definitions_that_a_client_cannot_write() {
    run("test_definitions", None);
}

#[test]
fn dbt_builds_and_updates_models() {
    run("test_dbt", None);
}

#[test]
fn the_guide_publishes_three_dbt_models_with_one_merge() {
    run("test_branch_guide", None);
}

#[test]
fn polars_writes_and_reads_tables() {
    run("test_polars", None);
}
