//! Frontends with one configuration form one cluster, and no frontend founds a second one.

use std::path::Path;

use quorate_tests::files::remove;
use quorate_tests::{Cluster, Frontend, NOWHERE, eventually};

const USAGE: i32 = 2;

/// Prepares frontends, of which the first three are the initial members.
fn prepare<const COUNT: usize>(dir: &Path) -> [Frontend; COUNT] {
    let new = |at: usize| Frontend::new(&dir.join(format!("fe{at}")), None, None);
    let mut all: [Frontend; COUNT] = std::array::from_fn(new);
    // The first of the sorted list founds the cluster.
    all[..3].sort_by_key(Frontend::edit_log_port);
    let list = all[..3].iter().map(Frontend::address).collect::<Vec<_>>().join(",");
    all.iter_mut().for_each(|frontend| frontend.configure("initial_members", &list));
    all
}

/// Waits until a frontend shows this number of frontends, all alive and without a problem.
fn wait_healthy(asked: &Frontend, count: usize) {
    eventually("all frontends are alive and have caught up", || {
        let shown = asked.mariadb().run("SHOW FRONTENDS").ok()?;
        let is_well = shown.column("ErrMsg").iter().all(|problem| problem.is_empty());
        (is_well && shown.column("Alive") == vec!["true"; count]).then_some(())
    });
}

fn shown(asked: &Frontend, of: &Frontend, column: &str) -> Option<String> {
    let shown = asked.mariadb().run("SHOW FRONTENDS").ok()?;
    shown.of_frontend(of, column).map(str::to_owned)
}

fn wait_said(frontend: &Frontend, text: &str) {
    eventually(text, || frontend.log().contains(text).then_some(()));
}

#[test]
fn empty_frontends_form_one_closed_cluster_and_the_first_replaces_its_lost_self() {
    let dir = crate::folder();
    let password = dir.path().join("password");
    std::fs::write(&password, "first secret\n").expect("a test may write files");
    let mut all = prepare::<3>(dir.path());
    for frontend in &mut all {
        frontend.configure("root_password_file", password.display());
        frontend.log_in("root", "first secret");
    }
    all[..2].iter_mut().for_each(Frontend::start);
    wait_said(&all[0], &format!("{}: not reachable", all[2].address()));
    all[2].start();
    all.iter_mut().for_each(Frontend::wait_ready);
    wait_healthy(&all[1], 3);
    all[1].mariadb().ok("CREATE DATABASE kept");
    let old = shown(&all[1], &all[0], "NodeId");

    all[0].kill();
    remove(&all[0].meta_dir());
    all[0].start_and_wait();
    wait_healthy(&all[0], 3);
    assert_ne!(shown(&all[1], &all[0], "NodeId"), old);
    assert_eq!(all[0].mariadb().databases("kept"), ["kept"]);

    for frontend in &mut all[..2] {
        frontend.kill();
        remove(&frontend.meta_dir());
    }
    all[..2].iter_mut().for_each(Frontend::start);
    wait_said(&all[0], "quorate recover");
}

#[test]
fn a_further_follower_rests_without_a_vote_and_keeps_the_role_that_an_operator_chose() {
    let dir = crate::folder();
    let mut all = prepare::<4>(dir.path());
    all.iter_mut().for_each(Frontend::start);
    all.iter_mut().for_each(Frontend::wait_ready);
    wait_healthy(&all[0], 4);
    let [first, .., further] = &mut all;
    let wait_role = |further: &Frontend, roles: &[&str]| {
        eventually("the role has changed", || {
            shown(first, further, "Role").filter(|role| roles.contains(&role.as_str()))
        });
    };
    further.stop();
    wait_role(further, &["OBSERVER"]);
    further.start_and_wait();
    wait_role(further, &["FOLLOWER", "LEADER"]);
    wait_healthy(first, 4);

    further.stop();
    let address = further.address();
    first.mariadb().ok(&format!("ALTER SYSTEM MODIFY FRONTEND \"{address}\" TO OBSERVER"));
    further.start_and_wait();
    let resting = further.meta_dir().join("resting");
    eventually("the start has decided", || (!resting.exists()).then_some(()));
    wait_role(further, &["OBSERVER"]);
}

#[test]
fn an_absent_frontend_is_dropped_and_joins_anew_without_deleting_its_data() {
    let dir = crate::folder();
    let mut all = prepare::<4>(dir.path());
    for frontend in &mut all {
        frontend.configure("absent_frontend_seconds", 3);
        frontend.configure("join_as", "observer");
        frontend.start();
    }
    all.iter_mut().for_each(Frontend::wait_ready);
    all[3].kill();
    all[..3].iter().for_each(|member| wait_healthy(member, 3));
    all[3].start_and_wait();
    wait_healthy(&all[0], 4);
    assert_eq!(shown(&all[0], &all[3], "Role").as_deref(), Some("OBSERVER"));
    assert!(all[3].meta_dir().join("former-1/identity").exists());
}

#[test]
fn different_lists_and_a_list_without_a_secret_found_nothing() {
    let dir = crate::folder();
    let mut all = prepare::<4>(dir.path());
    let short = format!("{},{}", all[0].address(), all[2].address());
    all[2].configure("initial_members", short);
    all[3].configure("initial_members", format!("a.{NOWHERE},b.{NOWHERE},c.{NOWHERE}"));
    all.iter_mut().for_each(Frontend::start);
    wait_said(&all[0], "all frontends need the same list");
    assert!(!all[0].meta_dir().join("identity").exists());
    all[3].expect_end(USAGE, &["initial_members", "cluster.secret"]);
}

#[test]
fn a_founder_that_another_cluster_calls_stops_stays_stopped_and_joins_by_the_cure() {
    let mut cluster = Cluster::start(3);
    cluster.frontends[1].mariadb().ok("CREATE DATABASE kept");
    let (address, helper) = (cluster.frontends[0].address(), cluster.frontends[1].address());
    let first = &mut cluster.frontends[0];
    first.kill();
    remove(&first.meta_dir());
    for _ in 0..2 {
        first.start();
        first.expect_end(USAGE, &["calls it as its member", "DROP FOLLOWER"]);
    }
    remove(&first.meta_dir());
    // One list of helpers does for all frontends.
    first.helper = Some(format!("{address},{helper}"));
    for change in ["DROP", "ADD"] {
        cluster.frontends[1].mariadb().ok(&format!("ALTER SYSTEM {change} FOLLOWER \"{address}\""));
    }
    cluster.frontends[0].start();
    cluster.wait_whole();
    assert_eq!(cluster.frontends[0].mariadb().databases("kept"), ["kept"]);
}
