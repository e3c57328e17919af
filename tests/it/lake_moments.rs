//! Moments, restores and the procedures of maintenance, with PyIceberg, DuckDB and the MySQL client.

use std::path::Path;

use quorate_tests::Cluster;
use quorate_tests::lake::{self, Python};

use crate::lake::run;

fn start(warehouse: &Path) -> (Cluster, Python) {
    let cluster = Cluster::start(3);
    lake::create(&cluster, warehouse);
    let python = Python::of(&cluster).with(lake::tools(&cluster));
    (cluster, python)
}

#[test]
fn unchanged_engines_read_moments_with_the_privileges_of_today() {
    let warehouse = crate::folder();
    let (_cluster, python) = start(warehouse.path());
    run(&python, &["test_moments.Reading", "test_moments.Privileges"]);
}

#[test]
fn expiry_and_cleaning_remove_only_what_no_tag_needs() {
    let warehouse = crate::folder();
    let (cluster, python) = start(warehouse.path());
    run(&python, &["test_moments.Keeping", "test_moments.Procedures"]);
    cluster.assert_agreement(0);
}

#[test]
fn engines_read_and_write_restored_tables() {
    let warehouse = crate::folder();
    let (cluster, python) = start(warehouse.path());
    run(&python, &["test_moments.Restoring"]);
    cluster.assert_agreement(0);
}
