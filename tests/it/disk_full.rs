//! Fills the disk below the data directory of a frontend.

use std::fs;

use quorate_tests::builds::numbered;
use quorate_tests::disk::Disk;
use quorate_tests::files::files;
use quorate_tests::{Cluster, Frontend, Mariadb, eventually, modules};
use serde_json::json;

use crate::applications::{seat, seats};

const MIB: u64 = 1 << 20;
/// Size of the disk. The log preallocates 70 MiB.
const DISK_BYTES: u64 = 320 * MIB;
/// Limits for this disk. The critical level is a quarter of the low level.
const LOW_BYTES: u64 = 24 * MIB;
const BALLAST_BYTES: u64 = 8 * MIB;
/// Exit code on a full disk.
const FULL: i32 = 75;

fn prepare(frontend: &mut Frontend) {
    frontend.configure("min_free_disk_bytes", LOW_BYTES);
    frontend.configure("ballast_bytes", BALLAST_BYTES);
}

/// Writes until a write is refused, and returns the error.
fn refusal(client: &Mariadb) -> String {
    let mut number = 0;
    eventually("writes are refused", || {
        number += 1;
        client.run(&format!("CREATE DATABASE early{number}")).err()
    })
}

#[test]
fn a_start_without_room_is_refused_and_leaves_everything_as_it_was() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    prepare(&mut frontend);
    let disk = Disk::mount(&frontend.meta_dir(), DISK_BYTES);
    disk.leave(MIB);
    let refused = |frontend: &mut Frontend| {
        frontend.start();
        let meta_dir = frontend.meta_dir().display().to_string();
        frontend.expect_end(FULL, &[&meta_dir, "bytes free", "make room"]);
    };
    refused(&mut frontend);
    assert_eq!(files(&frontend.meta_dir(), "").len(), 1);

    disk.clear();
    frontend.start_and_wait();
    frontend.mariadb().ok("CREATE DATABASE kept");
    frontend.stop();
    fs::remove_file(frontend.meta_dir().join("ballast")).expect("the reserved file exists");
    disk.leave(MIB);
    refused(&mut frontend);
    disk.clear();
    frontend.start_and_wait();
    assert_eq!(frontend.mariadb().databases("kept").len(), 1);
}

#[test]
fn a_single_frontend_refuses_writes_until_there_is_room_and_goes_on_reading() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    prepare(&mut frontend);
    let disk = Disk::mount(&frontend.meta_dir(), DISK_BYTES);
    frontend.start_and_wait();
    let client = frontend.mariadb();
    client.ok("CREATE DATABASE before");
    let ballast = frontend.meta_dir().join("ballast");
    eventually("the reserved file exists", || ballast.exists().then_some(()));
    // Writes the first module to the disk. There would be no room for it later.
    client.ok("ALTER SYSTEM CREATE IMAGE");

    disk.leave(LOW_BYTES / 2);
    let error = refusal(&client);
    assert!(error.contains("ERROR 1021") && error.contains("nothing was changed"), "{error}");
    assert!(ballast.exists());
    disk.leave(MIB);
    eventually("the reserved file is deleted", || (!ballast.exists()).then_some(()));
    assert!(disk.free() >= BALLAST_BYTES);
    assert_eq!(client.databases("before").len(), 1);
    // Commands of the host itself are still accepted.
    client.ok("ALTER SYSTEM ADD FOLLOWER '127.0.0.1:1'");

    let process = frontend.process();
    disk.clear();
    eventually("writes are accepted again", || client.run("CREATE DATABASE after").ok());
    eventually("the reserved file exists again", || ballast.exists().then_some(()));
    assert_eq!(process, frontend.process());
}

#[test]
fn a_leader_without_room_hands_over_and_then_still_votes_and_replicates() {
    let dir = crate::folder();
    let disk = Disk::mount(&dir.path().join("fe1/meta"), DISK_BYTES);
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |at, frontend| {
        if at == 0 {
            prepare(frontend);
        }
    });
    let small = cluster.frontends[0].mariadb();
    small.ok("CREATE DATABASE before");

    disk.leave(LOW_BYTES / 2);
    let leader = eventually("another frontend leads", || {
        // A client of the full frontend notices nothing, also during the transfer.
        small.ok("CREATE DATABASE IF NOT EXISTS meanwhile");
        let leader = cluster.leader(1);
        (leader != 0).then_some(leader)
    });
    let survivor = 3 - leader;
    for number in 0..20 {
        cluster.frontends[survivor].mariadb().ok(&format!("CREATE DATABASE d{number}"));
    }
    cluster.assert_agreement(0);
    assert_eq!(small.databases("d%").len(), 20);

    // Now a majority needs the vote and the log of the frontend with the full disk.
    disk.leave(MIB);
    cluster.frontends[leader].kill();
    let client = cluster.frontends[survivor].mariadb();
    eventually("a leader is elected by the vote of the frontend with the full disk", || {
        client.run("CREATE DATABASE IF NOT EXISTS elected").ok()
    });
    // Either frontend may have been elected. The one with the full disk hands over.
    eventually("the frontend with free space leads", || {
        (cluster.leader(survivor) == survivor).then_some(())
    });
    eventually("the frontend with the full disk passes a write on", || {
        small.run("CREATE DATABASE IF NOT EXISTS passed").ok()?;
        (cluster.frontends[0].metric("quorate_low_on_disk") == Some(1.0)).then_some(())
    });
    assert_eq!(small.databases("elected").len(), 1);

    disk.clear();
    small.ok("CREATE DATABASE after");
    assert!(cluster.frontends[0].runs());
    cluster.frontends[leader].start();
    cluster.wait_whole();
    cluster.assert_agreement(0);
}

#[test]
fn rights_and_state_can_be_taken_away_while_all_disks_are_full() {
    let dir = crate::folder();
    let cluster = Cluster::start_in(dir.path(), 3, None);
    let client = cluster.frontends[0].mariadb();
    quorate_tests::lake::create(&cluster, &dir.path().join("lake"));
    client.ok("CREATE USER box");
    for at in 0..3 {
        client.ok(&format!(
            "CREATE BRANCH b{at} ON CATALOG lake; GRANT USAGE ON CATALOG `lake@b{at}` TO box"
        ));
    }
    client.ok(&format!("ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '{}')", 1_u64 << 50));
    for frontend in &cluster.frontends {
        eventually("the disk is full", || {
            frontend.log().contains("writes are refused").then_some(())
        });
    }
    for (at, frontend) in cluster.frontends.iter().enumerate() {
        let client = frontend.mariadb();
        client.error("CREATE DATABASE more", "ERROR 1021");
        assert_eq!(frontend.metric("quorate_ready"), Some(1.0));
        client.ok(&format!("/* cure */ revoke USAGE ON CATALOG `lake@b{at}` FROM box"));
        client.ok(&format!("DROP BRANCH b{at} ON CATALOG lake"));
    }
    assert_eq!(cluster.frontends[2].mariadb().ok("SHOW BRANCHES FROM lake").text, "");
}

#[test]
fn a_service_deletes_rows_on_a_full_disk_with_the_command_that_it_declares() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, Some(modules::SEATS));
    prepare(&mut frontend);
    let disk = Disk::mount(&frontend.meta_dir(), DISK_BYTES);
    frontend.start_and_wait();
    let (client, sql) = (seats(&frontend), frontend.mariadb());
    sql.ok("CALL fill('aida', 0, 150); CALL fill('tosca', 0, 150); ALTER SYSTEM CREATE IMAGE");
    let ballast = frontend.meta_dir().join("ballast");
    eventually("the reserved file exists", || ballast.exists().then_some(()));

    // Removals run at full speed down to 7/8 of the low level.
    disk.leave(LOW_BYTES - MIB);
    eventually("the disk is full", || frontend.log().contains("writes are refused").then_some(()));
    assert_eq!(client.call("reserve", &seat(999)).body["code"], 1021);
    let cleared = client.with("Idempotency-Key", "k").call("clear", &json!({"show": "aida"}));
    assert_eq!(cleared.status, 200, "{}", cleared.body);
    sql.ok("CALL clear('tosca')");
    eventually("the rows are gone", || {
        (sql.ok("SELECT count(*) AS n FROM seats.seats").column("n") == ["0"]).then_some(())
    });
}

#[test]
fn a_module_that_declares_nothing_still_frees_space_by_its_first_word() {
    let cluster = Cluster::start_with(1, Some(modules::LEASE));
    let (frontend, client) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let token = client.ok("ACQUIRE door 'me' 600").column("token")[0].to_owned();
    client.ok(&format!("ADMIN SET FRONTEND CONFIG ('min_free_disk_bytes' = '{}')", 1_u64 << 50));
    eventually("the disk is full", || frontend.log().contains("writes are refused").then_some(()));
    client.error("ACQUIRE window 'me' 600", "ERROR 1021");
    client.ok(&format!("RELEASE door {token}"));
}

#[test]
fn a_module_that_would_stop_the_writes_of_another_frontend_is_refused_before_it_is_logged() {
    let dir = crate::folder();
    let mut disk = None;
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.add_prepared("OBSERVER", 0, |observer| {
        prepare(observer);
        disk = Some(Disk::mount(&observer.meta_dir(), DISK_BYTES));
    });
    cluster.wait_whole();
    let disk = disk.as_ref().expect("the observer has a disk");
    let [leader, observer] = &cluster.frontends[..] else { panic!("there are two") };
    eventually("the reserved file exists", || {
        observer.meta_dir().join("ballast").exists().then_some(())
    });
    disk.leave(LOW_BYTES + 12 * MIB);
    let publish = ["publish", "--stamp", &numbered(modules::KV, 1, 8 << 20, dir.path())];
    let applied = || leader.mariadb().ok("SHOW FRONTENDS").position().0;
    let before = applied();
    leader
        .module(&publish)
        .expect(1, &[&observer.address(), "MiB in ballast", "nothing was changed"]);
    assert!(applied() < before + 8, "the file has 33 chunks");
    disk.clear();
    leader.module(&publish).expect(0, &["activated"]);
}

#[test]
fn the_log_gives_way_to_swaps_and_a_version_whose_code_was_dropped_comes_back() {
    const SWAPS: usize = 20;
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, Some(modules::KV));
    // The files of all swaps have more than the room above `min_free_disk_bytes`.
    for key in ["min_free_disk_bytes", "log_retention_bytes", "snapshot_log_bytes"] {
        frontend.configure(key, 512 * MIB);
    }
    let _disk = Disk::mount(&frontend.meta_dir(), 860 * MIB);
    frontend.start_and_wait();
    let client = frontend.mariadb();
    for number in 0..SWAPS {
        let file = numbered(modules::KV, number, 12 << 20, dir.path());
        frontend.module(&["publish", "--stamp", &file]).expect(0, &["activated"]);
    }
    let first =
        client.ok("SELECT min(Version) AS v FROM quorate.modules WHERE Version LIKE '%dev%'");
    let module = format!("kv@{}", first.column("v")[0]);
    frontend.module(&["activate", &module]).expect(0, &["activated"]);
    assert!(!frontend.log().contains("writes are refused"), "{}", frontend.log());
    frontend.stop();
}
