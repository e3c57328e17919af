//! Moments, restores and the procedures of maintenance, with PyIceberg, DuckDB and the MySQL client.

use std::path::Path;
use std::thread;

use quorate_tests::lake::{self, Python};
use quorate_tests::{Cluster, eventually};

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
fn an_observer_gives_readers_metadata_files_that_go_with_their_tag_or_branch() {
    let (warehouse, mut cluster) = (crate::folder(), Cluster::start(1));
    cluster.add_prepared("OBSERVER", 0, |_| {});
    cluster.wait_whole();
    lake::create(&cluster, warehouse.path());
    run(&Python::of(&cluster).with(lake::tools(&cluster)), &["test_copies.Copies"]);
}

#[test]
fn engines_read_and_write_restored_tables() {
    let warehouse = crate::folder();
    let (cluster, python) = start(warehouse.path());
    run(&python, &["test_moments.Restoring"]);
    cluster.assert_agreement(0);
}

/// Each object takes a step, so that the restore has many.
#[test]
fn a_large_restore_outlives_its_leader_and_readers_see_all_of_it_or_nothing() {
    const WRITERS: usize = 8;
    const RESTORE: &str = "RESTORE CATALOG lake TO 'm'";
    let (warehouse, mut cluster) = (crate::folder(), Cluster::start(3));
    lake::create(&cluster, warehouse.path());
    let [leader, survivor, _] = cluster.leader_and_followers();
    let [doomed, client] = [leader, survivor].map(|at| cluster.frontends[at].mariadb());
    let repeat = |count: usize, statement: &str| {
        thread::scope(|scope| {
            for first in 0..WRITERS {
                let own = (first..count).step_by(WRITERS);
                let script: String = own.map(|n| statement.replace('#', &n.to_string())).collect();
                let doomed = &doomed;
                scope.spawn(move || drop(doomed.load(&script)));
            }
        });
    };
    doomed.ok("CREATE DATABASE lake.shop; ALTER CATALOG lake SET ('restore.step-size' = '1')");
    repeat(100, "CREATE TABLE lake.shop.t# (id INT);");
    doomed.ok("CREATE TAG m ON CATALOG lake");
    repeat(100, "ALTER TABLE lake.shop.t# ADD COLUMN harm INT;");
    repeat(20, "DROP TABLE lake.shop.t#;");
    repeat(50, "CREATE DATABASE lake.d#;");
    assert_eq!(doomed.ok(&format!("EXPLAIN {RESTORE}")).rows().len(), 150);

    let (damaged, sound) = ("160", "100");
    let columns = || {
        let found = client.ok("SET read_consistency = 'linearizable'; SELECT COUNT(*) AS n \
             FROM lake.information_schema.columns WHERE TABLE_SCHEMA = 'shop'");
        found.column("n")[0].to_owned()
    };
    let restored = thread::scope(|scope| {
        scope.spawn(|| drop(doomed.run(RESTORE)));
        let number = eventually("the restore has prepared tables", || {
            let found = client.ok("SELECT * FROM quorate.restores WHERE Prepared > 0");
            found.rows().first().map(|row| row[0].to_owned())
        });
        cluster.frontends[leader].kill();
        let client = &client;
        let resumed = scope.spawn(move || client.ok(&format!("RESUME RESTORE {number}")));
        eventually("the restore ends", || {
            let seen = columns();
            assert!(seen == damaged || seen == sound, "{seen} columns");
            resumed.is_finished().then_some(())
        });
        resumed.join().expect("the restore succeeds")
    });
    assert_eq!((restored.column("Changed")[0], &*columns()), ("150", sound));

    cluster.frontends[leader].start_and_wait();
    client.ok("ALTER CATALOG lake SET ('restore.step-size' = '0')");
    assert_eq!(client.ok(restored.column("Undo")[0]).column("Changed"), ["150"]);
    assert_eq!(columns(), damaged);
    cluster.assert_agreement(survivor);
}
