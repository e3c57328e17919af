//! Flink as a streaming writer. `make test-engines ONLY=flink` runs this test.

use quorate_tests::{Cluster, lake};

#[test]
fn paused_jobs_write_each_row_once_after_maintenance_and_a_failover() {
    let (dir, mut cluster) = (crate::folder(), Cluster::start(3));
    lake::create(&cluster, dir.path());
    let processes: Vec<_> = cluster.processes().iter().map(u32::to_string).collect();
    let variable = ("FRONTEND_PROCESSES".to_owned(), processes.join(","));
    let python = crate::spark::python_with("flink", &cluster).with(vec![variable]);
    crate::lake::run(&python, &["test_flink"]);
    let killed = cluster.frontends.iter_mut().position(|frontend| !frontend.runs());
    let killed = &mut cluster.frontends[killed.expect("the script has killed the leader")];
    assert_eq!(killed.wait_end(), None, "a signal has ended it");
    killed.start_and_wait();
    cluster.assert_agreement(0);
}
