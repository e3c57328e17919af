//! A frontend with damaged data heals with the help of the others, and without an operator.

use std::fs;
use std::path::Path;

use quorate_tests::files::{files, flip, snapshots, state_in};
use quorate_tests::{Cluster, Frontend, eventually, modules, run_program};

use super::{DAMAGE, healings, node_id, wait_healed};

/// Makes the log of a stopped frontend lose the second half of its newest entries.
fn damage_log(meta: &Path) {
    flip(&files(&meta.join("log/db"), ".log")[0], 1, 2);
}

/// Of two followers, none has a majority alone. A copy of the state needs none.
#[test]
fn a_running_frontend_whose_snapshot_shares_the_damage_copies_the_state_and_keeps_its_id() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 2, Some(modules::KV), |_, frontend| {
        frontend.configure("log_retention_entries", 0);
    });
    let values: Vec<String> = (0..100).map(|row| super::bit_flips::value_of(row, 2000)).collect();
    let client = cluster.frontends[1].mariadb();
    for (row, value) in values.iter().enumerate() {
        client.ok(&format!("PUT k{row:03} {value}"));
    }
    client.ok("ALTER SYSTEM CREATE IMAGE");
    eventually("the log is purged", || {
        (cluster.frontends[1].metric("quorate_purged_lsn")? > 0.0).then_some(())
    });
    let id = node_id(&cluster, 1);

    // After a restart, no cache has the rows.
    let frontend = &mut cluster.frontends[1];
    frontend.stop();
    frontend.start_and_wait();
    for table in files(&state_in(&frontend.meta_dir()), ".sst") {
        (1..31).for_each(|part| flip(&table, part, 32));
    }
    eventually("a read meets the damage", || {
        if let Ok(rows) = client.run("RANGE k l LIMIT 1000") {
            assert_eq!(rows.column("value"), values);
        }
        (healings(frontend) > 0).then_some(())
    });

    wait_healed(frontend, 1);
    let rows = eventually("it serves", || client.run("RANGE k l LIMIT 1000").ok());
    assert_eq!(rows.column("value"), values);
    assert_eq!(frontend.metric("quorate_healings_total"), Some(1.0));
    assert_eq!(frontend.metric("quorate_healing"), Some(0.0));
    let damaged = frontend.meta_dir().join("damaged");
    eventually("the damaged state is deleted", || (!damaged.exists()).then_some(()));
    assert_eq!(node_id(&cluster, 1), id);
}

#[test]
fn a_snapshot_that_misses_a_deleted_file_of_the_state_begins_the_healing() {
    let mut cluster = Cluster::start_with(2, Some(modules::KV));
    let frontend = &mut cluster.frontends[1];
    let client = frontend.mariadb();
    client.ok("PUT kept 1; ALTER SYSTEM CREATE IMAGE; PUT later 2");
    for table in files(&state_in(&frontend.meta_dir()), ".sst") {
        fs::remove_file(table).expect("a test may remove files");
    }

    assert!(client.run("ALTER SYSTEM CREATE IMAGE").is_err());
    wait_healed(frontend, 1);
    let rows = eventually("it serves", || client.run("RANGE k m LIMIT 10").ok());
    assert_eq!(rows.column("value"), ["1", "2"]);
}

#[test]
fn a_voter_with_a_damaged_log_keeps_its_data_and_does_not_vote_until_a_majority_replaces_it() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [leader, damaged, absent] = cluster.leader_and_followers();
    let client = cluster.frontends[leader].mariadb();
    let old_id = node_id(&cluster, damaged);

    // Only the leader has this write, once the other log is damaged.
    cluster.frontends[absent].stop();
    client.ok("PUT kept 1");
    cluster.frontends[damaged].stop();
    let meta = cluster.frontends[damaged].meta_dir();
    damage_log(&meta);
    cluster.frontends[damaged].start();

    let frontend = &cluster.frontends[damaged];
    eventually("its probe tells of the healing", || {
        frontend.get_as("localhost", "/readyz")?.contains("healing").then_some(())
    });
    assert_eq!(frontend.metric("quorate_healing"), Some(1.0));
    eventually("the status tells of the healing", || {
        let status = run_program(["status", "--endpoints", &cluster.frontends[leader].rpc()]);
        (status.out + &status.err).contains("healing").then_some(())
    });
    assert!(client.run("SET query_timeout = 1; PUT without_majority 1").is_err());
    assert!(state_in(&meta).join("CURRENT").exists() && meta.join("log/db/CURRENT").exists());
    assert_eq!(healings(frontend), 0);

    cluster.frontends[absent].start();
    wait_healed(&mut cluster.frontends[damaged], 1);
    cluster.wait_whole();
    assert_ne!(node_id(&cluster, damaged), old_id);

    // It votes again.
    cluster.frontends[leader].kill();
    let client = cluster.frontends[damaged].mariadb();
    eventually("the other two accept writes", || client.run("PUT later 1").ok());
    assert_eq!(client.ok("GET kept").column("value"), ["1"]);
}

#[test]
fn an_observer_of_a_closed_cluster_heals_its_identity_and_its_state_without_a_token() {
    let dir = crate::folder();
    let mut first = Frontend::new(&dir.path().join("fe1"), None, Some(modules::KV));
    first.write_conf("");
    first.start();
    let password = first.take_password();
    first.wait_ready();
    first.mariadb().ok("PUT kept 1");
    let mut cluster = Cluster::grow(dir.path(), first);
    cluster.add_prepared("OBSERVER", 0, |observer| {
        observer.write_conf("");
        observer.log_in("root", &password);
    });
    cluster.wait_whole();
    let meta = cluster.frontends[1].meta_dir();
    eventually("the observer has noted its cluster", || meta.join("peers").exists().then_some(()));

    cluster.frontends[1].stop();
    flip(&meta.join("identity"), 1, 4);
    cluster.frontends[1].start();
    wait_healed(&mut cluster.frontends[1], 1);
    let shown = cluster.assert_agreement(0);
    assert_eq!(shown.of_frontend(&cluster.frontends[1], "Role"), Some("OBSERVER"));

    cluster.frontends[1].stop();
    flip(&state_in(&meta).join("CURRENT"), 1, 2);
    cluster.frontends[1].start();
    wait_healed(&mut cluster.frontends[1], 2);
    assert_eq!(cluster.frontends[1].mariadb().ok("GET kept").column("value"), ["1"]);
    assert!(!snapshots(&cluster.frontends[0].meta_dir()).is_empty(), "the copy needed a snapshot");
}

#[test]
fn a_frontend_without_room_for_a_copy_heals_from_its_own_data_and_leaves_no_part_of_a_copy() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.frontends[0].mariadb().ok("PUT kept 1");
    cluster.add_observer();
    cluster.wait_whole();
    let observer = &mut cluster.frontends[1];
    observer.stop();
    let meta = observer.meta_dir();
    flip(&state_in(&meta).join("CURRENT"), 1, 2);

    // Each write to this device fails as on a full disk. The folders are those of an earlier try.
    let unfinished = ["healing.qbk", "rebuilding", "diverged-0"].map(|name| meta.join(name));
    std::os::unix::fs::symlink("/dev/full", &unfinished[0]).expect("a test may link files");
    fs::create_dir_all(unfinished[1].join("gen-1")).expect("a test may create folders");
    fs::create_dir(&unfinished[2]).expect("a test may create folders");

    observer.start();
    wait_healed(observer, 1);
    assert_eq!(unfinished.map(|path| path.exists()), [false; 3]);
    let kept = eventually("it serves", || observer.mariadb().run("GET kept").ok());
    assert_eq!(kept.column("value"), ["1"]);
}

#[test]
fn a_frontend_that_was_dropped_does_not_come_back_by_healing() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.add_observer();
    cluster.wait_whole();
    let client = cluster.frontends[0].mariadb();
    let observer = &mut cluster.frontends[1];
    observer.stop();
    client.ok(&format!("ALTER SYSTEM DROP OBSERVER \"{}\"", observer.address()));

    // A helper would tell it of the drop before it opens its log.
    observer.helper = None;
    damage_log(&observer.meta_dir());
    observer.start();
    observer.expect_end(DAMAGE, &["cannot heal", "is not registered"]);
    assert!(!observer.log().contains("Empty this data directory"), "there was no recovery");
    assert!(observer.meta_dir().join("log/db/CURRENT").exists());
    assert_eq!(client.ok("SHOW FRONTENDS").rows().len(), 1);
}

#[test]
fn a_damaged_frontend_that_a_recovery_has_left_behind_is_not_told_to_recover_again() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.add_observer();
    cluster.wait_whole();
    cluster.frontends[1].stop();
    cluster.frontends[0].stop();
    let survivor = cluster.frontends[0].meta_dir().display().to_string();
    run_program(["recover", "--yes", "--meta-dir", &survivor]).expect(0, &[]);
    cluster.frontends[0].start_and_wait();

    let observer = &mut cluster.frontends[1];
    observer.helper = None;
    damage_log(&observer.meta_dir());
    observer.start();
    let advice = eventually("its log tells what to do", || {
        let log = observer.log();
        log.lines().find(|line| line.contains("no other frontend helps")).map(str::to_owned)
    });
    assert!(advice.contains("Empty this data directory"), "{advice}");
    assert!(!advice.contains("quorate recover"), "{advice}");
}
