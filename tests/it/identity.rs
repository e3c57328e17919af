//! Data directories that are copies, and frontends that come back at other addresses than before.

use std::path::Path;

use quorate_tests::files::{copy, remove};
use quorate_tests::{Cluster, Frontend, eventually};

use crate::damage::{node_id, wait_healed};

/// Exit code of a frontend that must not run with its data directory.
const USAGE: i32 = 2;

/// Replaces the data directory of a stopped frontend with a copy of the directory `by`.
fn replace(frontend: &Frontend, by: &Path) {
    remove(&frontend.meta_dir());
    copy(by, &frontend.meta_dir());
}

/// Writes through a frontend as soon as there is a leader.
fn wait_writable(frontend: &Frontend) {
    eventually("a majority accepts writes", || {
        frontend.mariadb().run("CREATE DATABASE IF NOT EXISTS written").ok()
    });
}

#[test]
fn a_member_with_an_older_copy_of_its_data_is_refused_and_joins_anew() {
    let mut cluster = Cluster::start(3);
    let dir = crate::folder();
    let [_, restored, other] = cluster.leader_and_followers();
    for (round, restarts_all) in [(1, false), (2, true)] {
        let older = dir.path().join(format!("older{round}"));
        cluster.frontends[restored].stop();
        copy(&cluster.frontends[restored].meta_dir(), &older);
        cluster.frontends[restored].start_and_wait();
        let client = cluster.frontends[other].mariadb();
        for number in 0..40 {
            client.ok(&format!("CREATE DATABASE d{round}_{number}"));
        }
        let old_id = node_id(&cluster, restored);
        cluster.frontends[restored].kill();
        replace(&cluster.frontends[restored], &older);

        // The others still know what it had after all frontends were stopped.
        if restarts_all {
            let others = [(restored + 1) % 3, (restored + 2) % 3];
            others.iter().for_each(|at| cluster.frontends[*at].stop());
            others.iter().for_each(|at| cluster.frontends[*at].start());
        }
        cluster.frontends[restored].start();
        wait_healed(&mut cluster.frontends[restored], round);
        assert!(cluster.frontends[restored].log().contains("runs on an older copy"));
        cluster.wait_whole();
        assert_ne!(node_id(&cluster, restored), old_id);
    }
}

#[test]
fn a_copy_of_a_member_is_refused_while_the_original_runs_and_keeps_its_address() {
    let mut cluster = Cluster::start(3);
    let [leader, original, _] = cluster.leader_and_followers();
    let dir = crate::folder();
    let mut copied = Frontend::new(dir.path(), None, None);
    cluster.frontends[original].stop();
    copy(&cluster.frontends[original].meta_dir(), &copied.meta_dir());
    cluster.frontends[original].start_and_wait();
    copied.start();
    let runs = format!("already runs at {}", cluster.frontends[original].address());
    copied.expect_end(USAGE, &[&runs, "is a copy"]);
    let shown = cluster.assert_agreement(leader);
    assert_eq!(shown.of_frontend(&cluster.frontends[original], "Alive"), Some("true"));
}

#[test]
fn two_members_that_come_back_with_each_others_addresses_are_found() {
    let mut cluster = Cluster::start(3);
    let ids = |cluster: &Cluster| {
        let shown = cluster.assert_agreement(0);
        let id = |at: usize| shown.of_frontend(&cluster.frontends[at], "NodeId").map(str::to_owned);
        [1, 2].map(id)
    };
    let before = ids(&cluster);
    let [_, one, two] = &mut cluster.frontends[..] else { panic!("there are three frontends") };
    one.kill();
    two.kill();
    one.swap_ports(two);
    one.start();
    two.start();
    cluster.wait_whole();
    assert_eq!(ids(&cluster), before);
}

/// `late` is down while `moved` gets a new address, and gets a new address itself. Then only
/// `moved` knows where both are. Its own registry has its address, but it must tell `late`
/// nevertheless.
#[test]
fn two_voters_that_have_moved_one_after_the_other_elect_a_leader() {
    let mut cluster = Cluster::start(3);
    let [leader, moved, late] = cluster.leader_and_followers();
    cluster.frontends[late].kill();
    cluster.frontends[moved].stop();
    cluster.frontends[moved].relocate();
    cluster.frontends[moved].helper = None;
    cluster.frontends[moved].start();
    eventually("the moved frontend knows that it is registered", || {
        let moved = &cluster.frontends[moved];
        let shown = moved.mariadb().run("SHOW FRONTENDS").ok()?;
        (shown.of_frontend(moved, "Alive")? == "true").then_some(())
    });
    cluster.frontends[leader].kill();

    cluster.frontends[late].relocate();
    cluster.frontends[late].helper = None;
    cluster.frontends[late].start();
    cluster.frontends[moved].kill();
    cluster.frontends[moved].helper = Some(cluster.frontends[late].address());
    cluster.frontends[moved].start();
    wait_writable(&cluster.frontends[moved]);
}
