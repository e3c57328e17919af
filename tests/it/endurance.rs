//! Runs one round of the test that `make prove name=endurance` runs for half an hour.

use quorate_tests::endurance::run::{Options, run};

#[test]
fn a_cluster_recovers_from_each_kind_of_fault_and_accounts_for_all_writes() {
    let dir = crate::folder();
    let options = Options { minutes: 0, seed: 7, clients: 6 };
    let report = run(dir.path(), &options).expect("the data can be read");
    println!("{:?}\n{}", report.faults, report.verdict);
    assert!(report.verdict.is_clean(), "{}", report.verdict);
    assert!(report.verdict.ok > 100, "{}", report.verdict);
}
