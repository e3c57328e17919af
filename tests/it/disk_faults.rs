//! Disks that fail, are slow or hang, on real processes. A preloaded library injects the faults.

use quorate_tests::disk_faults::{expose, switch_off, switch_on};
use quorate_tests::writes::{assert_present, create_databases_during};
use quorate_tests::{Cluster, Frontend, eventually};

/// Exit codes after a disk failure and on a full disk.
const DISK: i32 = 74;
const FULL: i32 = 75;
/// Error numbers of the kernel for a disk failure and a full disk.
const EIO: i32 = 5;
const ENOSPC: i32 = 28;
/// The same for a quota that is used up.
const EDQUOT: i32 = 122;
/// Number of elections within which another frontend must lead after the leader was killed. A
/// candidate that does not wait for slow votes begins about eight in a second.
const ELECTIONS_MAX: f64 = 8.0;

/// Checks that a fault on the files of a single frontend ends the frontend with this exit code and
/// an error that contains the texts `said`, and that the frontend restarts with all acknowledged
/// data. The fault concerns files whose path contains `part`.
fn ends(part: &str, fault: &str, code: i32, said: &[&str]) {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    expose(dir.path(), &mut frontend, part);
    frontend.start_and_wait();
    let client = frontend.mariadb();
    let acknowledged: Vec<_> = (0..5).map(|number| format!("w{number}")).collect();
    for name in &acknowledged {
        client.ok(&format!("CREATE DATABASE {name}"));
    }
    switch_on(dir.path(), fault);
    let answer = client.run("SET query_timeout = 5; CREATE DATABASE w_after");
    frontend.expect_end(code, said);
    switch_off(dir.path());
    frontend.start_and_wait();
    assert_present(&client, &acknowledged);
    if answer.is_ok() {
        assert_present(&client, &["w_after".to_owned()]);
    }
    client.ok("CREATE DATABASE IF NOT EXISTS w_after");
}

#[test]
fn a_failed_fsync_of_the_log_ends_the_frontend() {
    let said = ["log/db", "has stopped", "restart this frontend once the disk works"];
    ends("meta/log/db", &format!("sync {EIO}"), DISK, &said);
}

#[test]
fn a_failed_write_of_the_log_ends_the_frontend() {
    ends("meta/log/db", &format!("write {EIO}"), DISK, &["log/db", "has stopped", "restart"]);
}

#[test]
fn a_log_that_stays_without_room_ends_the_frontend_with_a_code_of_its_own() {
    let said = ["log/db", "no space left", "make room on that disk"];
    ends("meta/log/db", &format!("write {ENOSPC}"), FULL, &said);
}

#[test]
fn a_log_whose_writes_are_refused_waits_for_room_and_loses_nothing() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    expose(dir.path(), &mut frontend, "meta/log/db");
    frontend.start_and_wait();
    let client = frontend.mariadb();
    let mut acknowledged = Vec::new();
    for call in ["write", "sync"] {
        switch_on(dir.path(), &format!("{call} {EDQUOT}"));
        let name = format!("w_{call}");
        std::thread::scope(|scope| {
            scope.spawn(|| client.ok(&format!("CREATE DATABASE {name}")));
            eventually("the frontend has seen the refusal", || {
                (frontend.metric("quorate_low_on_disk") == Some(1.0)).then_some(())
            });
            client.error("CREATE DATABASE refused", "probably a quota");
            switch_off(dir.path());
        });
        eventually("writes are accepted again", || {
            client.run(&format!("CREATE DATABASE {name}_after")).ok()
        });
        acknowledged.extend([format!("{name}_after"), name]);
    }
    frontend.kill();
    frontend.start_and_wait();
    assert_present(&client, &acknowledged);
}

#[test]
fn a_state_whose_flush_is_refused_waits_for_room_and_loses_nothing() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    expose(dir.path(), &mut frontend, "meta/state");
    frontend.start_and_wait();
    let client = frontend.mariadb();
    let mut acknowledged = Vec::new();
    for (call, errno) in [("write", EDQUOT), ("write", ENOSPC), ("sync", EDQUOT)] {
        let name = format!("w_{call}_{errno}");
        client.ok("CREATE DATABASE dropped; ALTER SYSTEM CREATE IMAGE");

        // These changes exist only in the memory of the database whose flush fails.
        switch_on(dir.path(), &format!("{call} {errno}"));
        client.ok(&format!("DROP DATABASE dropped FORCE; CREATE DATABASE {name}"));
        eventually("the frontend has seen the refusal", || {
            (frontend.metric("quorate_low_on_disk") == Some(1.0)).then_some(())
        });
        client.error("CREATE DATABASE refused", "ERROR 1021");
        assert_present(&client, std::slice::from_ref(&name));

        switch_off(dir.path());
        eventually("writes are accepted again", || {
            client.run(&format!("CREATE DATABASE {name}_after")).ok()
        });
        acknowledged.extend([format!("{name}_after"), name]);
        assert_present(&client, &acknowledged);
    }
    client.ok("ALTER SYSTEM CREATE IMAGE");
    frontend.kill();
    frontend.start_and_wait();
    assert_present(&client, &acknowledged);
    assert_eq!(client.databases("dropped"), [""; 0]);
}

#[test]
fn a_failed_fence_ends_the_frontend() {
    ends("meta/fence", &format!("sync {EIO}"), DISK, &["fence", "has stopped", "restart"]);
}

#[test]
fn a_failed_write_of_the_state_ends_the_frontend() {
    ends("meta/state", &format!("write {EIO}"), DISK, &["state", "restart this frontend"]);
}

/// Checks that all frontends run, agree and have all databases that were acknowledged.
fn assert_sound(cluster: &mut Cluster, acknowledged: &[String]) {
    cluster.wait_whole();
    cluster.assert_agreement(1);
    for frontend in &mut cluster.frontends {
        assert_present(&frontend.mariadb(), acknowledged);
        assert!(frontend.runs(), "{}", frontend.log());
    }
}

#[test]
fn a_leader_whose_fsync_hangs_is_replaced_and_comes_back() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |at, frontend| {
        if at == 0 {
            expose(dir.path(), frontend, "fe1/meta/log/db");
        }
    });
    assert_eq!(cluster.leader(0), 0, "the founder leads");
    let acknowledged = create_databases_during(&cluster.frontends[1].mariadb(), |writes| {
        writes.wait(10);
        switch_on(dir.path(), "hang");
        eventually("another frontend leads", || (cluster.leader(1) != 0).then_some(()));
        writes.wait(20);
        switch_off(dir.path());
    });
    assert_sound(&mut cluster, &acknowledged);
}

#[test]
fn slow_fsyncs_on_every_frontend_cause_no_election_and_lose_nothing() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        expose(dir.path(), frontend, "meta/log/db");
    });
    let client = cluster.frontends[1].mariadb();
    let acknowledged = create_databases_during(&client, |writes| {
        writes.wait(5);
        switch_on(dir.path(), "slow 50");
        writes.wait(3);
        let term = || cluster.frontends[1].metric("quorate_term");
        let before = term();
        switch_on(dir.path(), "slow 800");
        for number in 0..3 {
            client.ok(&format!("CREATE DATABASE slow{number}"));
        }
        assert_eq!(term(), before);
        switch_off(dir.path());
        writes.wait(10);
    });
    assert_sound(&mut cluster, &acknowledged);
}

#[test]
fn a_leader_with_the_only_slow_disk_hands_over_and_status_names_the_disk() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |at, frontend| {
        if at == 0 {
            expose(dir.path(), frontend, "fe1/meta");
        }
    });
    assert_eq!(cluster.leader(0), 0, "the founder leads");
    let client = cluster.frontends[1].mariadb();
    let is_named = || client.ok("SHOW FRONTENDS").column("Problems")[0].contains("slow_disk");
    let acknowledged = create_databases_during(&client, |_| {
        switch_on(dir.path(), "slow 300");
        eventually("another frontend leads", || (cluster.leader(1) != 0).then_some(()));
        eventually("the disk is named", || is_named().then_some(()));
        switch_off(dir.path());
        eventually("the disk has recovered", || (!is_named()).then_some(()));
    });
    cluster.frontends[0].kill();
    cluster.frontends[0].start();
    assert_sound(&mut cluster, &acknowledged);
}

#[test]
fn a_killed_leader_is_replaced_though_every_fsync_is_slow() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        expose(dir.path(), frontend, "meta/log/db");
    });
    switch_on(dir.path(), "slow 60");
    // Each election needs the votes of both remaining frontends.
    for round in 0..3 {
        let [leader, asked, _] = cluster.leader_and_followers();
        cluster.frontends[leader].kill();
        let client = cluster.frontends[asked].mariadb();
        eventually("another frontend leads, and a write succeeds", || {
            let write = format!("SET query_timeout = 5; CREATE DATABASE IF NOT EXISTS w{round}");
            client.run(&write).ok()
        });
        assert_ne!(cluster.leader(asked), leader);
        cluster.frontends[leader].start();
        cluster.wait_whole();
    }
    switch_off(dir.path());
    assert_sound(&mut cluster, &["w0", "w1", "w2"].map(str::to_owned));
}

/// Checks that killed leaders are replaced in time while each fsync of the frontends at the
/// positions `slow` takes 200 ms.
fn replaces_leaders_in_time(slow: &[usize]) {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |at, frontend| {
        if slow.contains(&at) {
            expose(dir.path(), frontend, "meta/log/db");
        }
    });
    // A frontend measures its disk when it starts.
    cluster.frontends.iter_mut().for_each(Frontend::stop);
    switch_on(dir.path(), "slow 200");
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    for round in 0..2 {
        let [leader, others @ ..] = cluster.leader_and_followers();
        let before = cluster.frontends[leader].metric("quorate_term").expect("it has a term");
        cluster.frontends[leader].kill();
        let after = eventually("another frontend leads", || {
            let leads =
                |at: &usize| cluster.frontends[*at].metric("quorate_is_leader") == Some(1.0);
            cluster.frontends[others.into_iter().find(leads)?].metric("quorate_term")
        });
        assert!(after - before <= ELECTIONS_MAX, "from term {before} to {after}");
        cluster.frontends[others[0]].mariadb().ok(&format!("CREATE DATABASE w{round}"));
        cluster.frontends[leader].start();
        cluster.wait_whole();
    }
    switch_off(dir.path());
    assert_sound(&mut cluster, &["w0", "w1"].map(str::to_owned));
}

#[test]
fn a_killed_leader_is_replaced_in_time_if_all_frontends_started_on_slow_disks() {
    replaces_leaders_in_time(&[0, 1, 2]);
}

#[test]
fn a_killed_leader_is_replaced_in_time_if_one_frontend_started_on_a_slow_disk() {
    replaces_leaders_in_time(&[2]);
}
