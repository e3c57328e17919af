//! A frontend for arm64 runs under QEMU in a cluster of x86-64. `make test-arm` builds its program.
//! QEMU keeps the size of pages and the order of memory accesses of x86-64, so neither is tested.
#![cfg(target_arch = "x86_64")]

use std::time::Duration;

use quorate_tests::{Cluster, Frontend, eventually, eventually_within, modules};

/// The environment variable with the path of the program for arm64.
const PROGRAM: &str = "QUORATE_ARM64_PROGRAM";
/// The model has only ARMv8.0, so QEMU ends the program at a later instruction.
const EMULATOR: &str = "qemu-aarch64 -cpu cortex-a53 -L /usr/aarch64-linux-gnu";
/// Time limit for a step in which the emulated frontend compiles a module.
const COMPILE_LIMIT: Duration = Duration::from_mins(10);

fn configure(frontend: &mut Frontend) {
    frontend.configure("election_profile", "wan");
    frontend.configure("log_retention_entries", 1);
}

/// Adds a frontend that takes RocksDB's files from the leader. Returns its position.
fn join_by_snapshot(cluster: &mut Cluster, wrapper: &[&str]) -> usize {
    for frontend in &cluster.frontends {
        frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
    }
    let at = cluster.add_prepared("FOLLOWER", 0, |new| {
        configure(new);
        new.wrapper = wrapper.iter().map(|word| (*word).to_owned()).collect();
    });
    let new = &mut cluster.frontends[at];
    eventually_within(COMPILE_LIMIT, "the new frontend runs the module", || {
        assert!(new.runs(), "the new frontend ended");
        new.mariadb().run("PUT joined 1; GET joined").ok()
    });
    assert!(new.log().contains("installed a snapshot"));
    cluster.wait_whole();
    at
}

fn lead(cluster: &Cluster, at: usize) {
    let frontend = &cluster.frontends[at];
    let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO '{}'", frontend.address());
    eventually("the frontend leads", || {
        let _ = frontend.mariadb().run(&transfer);
        (cluster.leader(at) == at).then_some(())
    });
}

/// Returns the greatest depth of calls that a command survives. Each success writes a row, so a
/// frontend that ends the recursion one call sooner or later gets another digest.
fn greatest_depth(frontend: &Frontend) -> u32 {
    let (mut fits, mut fails) = (0, 1 << 20);
    while fails - fits > 1 {
        let depth = u32::midpoint(fits, fails);
        match frontend.mariadb().run(&format!("DELIMITER //\nNEST {depth}; PUT d{depth} 1//")) {
            Ok(_) => fits = depth,
            Err(error) => {
                assert!(error.contains("aborted"), "{error}");
                fails = depth;
            }
        }
    }
    // The module's own stack would end much sooner than the host's counter, and a loop never.
    assert!((20_000..200_000).contains(&fits), "the recursion ends after {fits} calls");
    fits
}

/// Lets a frontend lead, runs commands with all kinds of outcomes, and compares all digests.
/// Returns the greatest depth of calls.
fn exercise(cluster: &Cluster, at: usize) -> u32 {
    lead(cluster, at);
    let client = cluster.frontends[at].mariadb();
    client.ok("PUT größe 1; FLOATS f; HASH h; EMIT t 2; DEEP 500; SELECT * FROM faulty.pairs");
    for statement in ["TRAP", "LOOP", "ALLOCATE", "RECURSE", "OVERSIZE"] {
        client.error(statement, "nothing was changed");
    }
    // A read has no counter, and meets the end of the native stack.
    client.error("EVALUATE NEST 1000000", "aborted");
    let depth = greatest_depth(&cluster.frontends[at]);
    assert_eq!(cluster.assert_agreement(at).rows().len(), cluster.frontends.len());
    depth
}

#[test]
fn a_frontend_on_arm64_has_the_digests_of_x86_64_after_a_swap_and_a_deep_recursion() {
    let program = std::env::var(PROGRAM).expect("`make test-arm` names the program for arm64");
    let dir = crate::folder();
    let mut cluster =
        Cluster::start_prepared(dir.path(), 2, Some(modules::FAULTY), |_, it| configure(it));
    let depth = exercise(&cluster, 0);

    // The first argument after a wrapper is the program for x86-64.
    let script = format!("shift && exec {EMULATOR} \"$0\" \"$@\"");
    let arm = join_by_snapshot(&mut cluster, &["sh", "-c", &script, &program]);
    let machine = cluster.frontends[arm].mariadb().ok("SELECT @@version_compile_machine");
    assert_eq!(machine.rows(), [["aarch64"]]);
    assert_eq!(exercise(&cluster, arm), depth);

    lead(&cluster, 0);
    let client = cluster.frontends[0].mariadb();
    client.ok(&format!("INSTALL MODULE FROM '{}'", modules::FAULTY_2));
    eventually_within(COMPILE_LIMIT, "all voters have compiled the new module", || {
        client.run("ACTIVATE MODULE 'faulty@2.0.0'").ok()
    });
    assert_eq!(exercise(&cluster, 0), exercise(&cluster, arm));

    // This snapshot goes from arm64 to x86-64.
    join_by_snapshot(&mut cluster, &[]);
    cluster.frontends[arm].kill();
    cluster.frontends[arm].start_and_wait();
    exercise(&cluster, arm);
}
