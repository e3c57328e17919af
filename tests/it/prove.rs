//! Runs short versions of the measurements of `make prove name=ha` and `make prove name=modules`.

use quorate_tests::endurance::history::Verdict;
use quorate_tests::prove::Finding::{self, Figure, Statements, Violations, Writes};
use quorate_tests::prove::failover::{self, Fault};
use quorate_tests::prove::transfer::{self, Order};
use quorate_tests::prove::{Options, Profile, Row, removal, report, stepped, swaps};

/// Prints a report, in which no check may fail. Returns the findings of its checks. Times are left
/// out, because they depend on the other tests that run meanwhile.
#[track_caller]
pub fn checks(rows: &[Row]) -> Vec<Finding> {
    report::print(rows).expect("all checks hold");
    rows.iter().map(|row| row.finding).filter(|finding| *finding != Figure).collect()
}

#[test]
fn a_killed_leader_and_a_transfer_are_measured_and_all_writes_accounted_for() {
    let dir = crate::folder();
    let profiles = vec![Profile::Fast];
    let options = Options { runs: 2, seed: 3, profiles, proxies: false };
    let killed = failover::run(&dir.path().join("kill"), Fault::Kill, &options);
    let killed = checks(&killed.expect("the measurement succeeds"));
    assert!(matches!(killed[..], [Writes(Verdict { lost: 0, .. })]), "{killed:?}");

    let moved = transfer::run(&dir.path().join("move"), Order::Statement, &options);
    let moved = checks(&moved.expect("the measurement succeeds"));
    let expected =
        matches!(moved[..], [Statements { ok: 1.., failed: 0 }, Writes(Verdict { lost: 0, .. })]);
    assert!(expected, "{moved:?}");
}

#[test]
fn activations_and_a_migration_under_load_fail_no_statement_and_lose_no_write() {
    const ACTIVATIONS: usize = 20;
    const ROWS: u64 = 2_000;
    let dir = crate::folder();
    let swapped = swaps::run(&dir.path().join("swaps"), ACTIVATIONS);
    let swapped = checks(&swapped.expect("the measurement succeeds"));
    let expected = matches!(
        swapped[..],
        [
            Statements { ok: ACTIVATIONS, failed: 0 },
            Statements { ok: 1.., failed: 0 },
            Violations(0),
            Writes(Verdict { lost: 0, .. })
        ]
    );
    assert!(expected, "{swapped:?}");

    let migrated = stepped::run(&dir.path().join("migration"), ROWS);
    let migrated = checks(&migrated.expect("the measurement succeeds"));
    let expected = matches!(
        migrated[..],
        [Statements { ok: 1.., failed: 0 }, Writes(Verdict { lost: 0, .. })]
    );
    assert!(expected, "{migrated:?}");
}

#[test]
fn a_database_is_dropped_in_steps_under_load_and_no_other_statement_fails() {
    const PARTITIONS: u64 = 6_000;
    let dir = crate::folder();
    let dropped = removal::run(&dir.path().join("removal"), PARTITIONS);
    let dropped = checks(&dropped.expect("the measurement succeeds"));
    assert!(matches!(dropped[..], [Statements { ok: 1.., failed: 0 }]), "{dropped:?}");
}
