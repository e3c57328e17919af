//! Processes with PyIceberg and DuckDB that append to one table at the same time.

use quorate_tests::Cluster;
use quorate_tests::lake::{self, Python};

#[test]
fn appends_of_real_clients_are_merged_and_one_that_would_lose_rows_is_refused() {
    let warehouse = crate::folder();
    let cluster = Cluster::start(3);
    lake::create(&cluster, warehouse.path());
    crate::lake::run(&Python::of(&cluster).with(lake::tools(&cluster)), &["test_writers"]);
    cluster.assert_agreement(0);
}
