//! Clients that differ from Java's library and PyIceberg: Polars' own planner, Sail, dlt and Go's
//! library.

use std::path::Path;
use std::process::Command;

use quorate_tests::lake::{self, Python};
use quorate_tests::{Cluster, Ended};

fn installed(part: &str) -> String {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    Ended::of(setup.arg(part)).expect(0, &[]).trim().to_owned()
}

#[test]
fn each_client_does_what_the_manual_says() {
    let (dir, cluster) = (crate::folder(), Cluster::start(1));
    lake::create(&cluster, dir.path());
    let python = Python::of(&cluster).with(lake::tools(&cluster));
    let program = Path::new(&installed("lake-clients")).join("bin/python");
    let mut command = python.prepare(Command::new(program));
    command.env("ICEBERG_GO", installed("iceberg-go"));
    command.current_dir(xtask::workspace().join("tests/lake"));
    let ended = Ended::of(command.args(["-m", "unittest", "test_clients"]));
    assert_eq!(ended.code, Some(0), "{}{}", ended.out, ended.err);
}
