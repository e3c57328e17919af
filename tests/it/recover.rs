//! Recovery after a majority was lost for good.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate::faults::POISON;
use quorate::storage::{RocksStateOptions, StateDirectories, StateStore};
use quorate_tests::files::{copy, files, flip, remove};
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, modules, run_program};

fn recover(meta_dir: &Path, more: &[&str], compare: &[&Path]) -> Ended {
    let text = |path: &Path| path.display().to_string();
    let mut arguments = vec!["recover".to_owned(), "--meta-dir".to_owned(), text(meta_dir)];
    arguments.extend(more.iter().map(|argument| (*argument).to_owned()));
    arguments.extend(compare.iter().flat_map(|other| ["--compare".to_owned(), text(other)]));
    run_program(arguments)
}

fn refused(meta_dir: &Path, compare: &[&Path], why: &str) {
    recover(meta_dir, &["--yes"], compare).expect(2, &[why]);
}

/// Removes the files of all modules from a state, so that it can apply no more entries.
fn forget_modules(meta_dir: &Path) {
    let options = RocksStateOptions::with_block_cache(1 << 20);
    let state = StateDirectories::open(&meta_dir.join("state"), options).expect("the state opens");
    state.remove(&[2, 2], &[2, 3]).and_then(|()| state.flush()).expect("the state can be written");
}

/// Waits until two frontends have applied the same LSN.
fn settle(one: &Frontend, other: &Frontend) {
    eventually("both frontends have applied the same LSN", || {
        let shown = one.mariadb().run("SHOW FRONTENDS").ok()?;
        let applied = |frontend| shown.of_frontend(frontend, "AppliedLsn");
        (applied(one)? == applied(other)?).then_some(())
    });
}

#[test]
fn the_wrong_directory_is_refused_and_left_as_it_was() {
    let mut cluster = Cluster::start(3);
    cluster.frontends[0].mariadb().ok("CREATE DATABASE a");
    let dirs: Vec<_> = cluster.frontends.iter().map(Frontend::meta_dir).collect();
    let temporary = crate::folder();

    refused(&dirs[0], &[], "is in use: stop the frontend");
    refused(temporary.path(), &[], "is not a data directory");
    assert!(files(temporary.path(), "").is_empty());
    refused(&temporary.path().join("absent"), &[], "is not a data directory");

    // The third frontend does not receive the following writes.
    cluster.frontends[2].stop();
    let (first, second) = (&cluster.frontends[0], &cluster.frontends[1]);
    first.mariadb().ok("CREATE DATABASE b; CREATE DATABASE c");
    settle(first, second);
    cluster.frontends[1].stop();
    cluster.frontends[0].kill();

    refused(&dirs[2], &[&dirs[0]], "is more up to date");
    refused(&dirs[0], &[&dirs[0]], "was given twice");
    let other = Cluster::start(1);
    let foreign = other.frontends[0].meta_dir();
    drop(other.frontends);
    refused(&dirs[1], &[&foreign], "belongs to cluster");

    let damaged = temporary.path().join("damaged");
    copy(&dirs[1], &damaged);
    // An orderly stop may have moved the records from the write-ahead log to a table.
    let records = [".sst", ".log"].map(|ending| files(&damaged.join("log/db"), ending));
    flip(records.iter().flatten().next().expect("there are records"), 1, 2);
    recover(&damaged, &["--yes"], &[]).expect(65, &["log"]);

    recover(&dirs[1], &[], &[&dirs[2]]).expect(1, &["nothing was changed", "StateDigest"]);

    // A directory to compare may have a state that is older than its log and cannot go on.
    let behind = temporary.path().join("behind");
    copy(&dirs[1], &behind);
    remove(&behind.join("state"));
    copy(&dirs[2].join("state"), &behind.join("state"));
    forget_modules(&behind);
    recover(&dirs[1], &[], &[&behind]).expect(1, &["nothing was changed", "StateDigest"]);

    // The refused recoveries have changed nothing: the three frontends still form a cluster.
    cluster.frontends.iter_mut().for_each(Frontend::start);
    cluster.wait_whole();
    cluster.frontends[2].mariadb().ok("CREATE DATABASE d");
    cluster.assert_agreement(0);
}

#[test]
fn one_survivor_goes_on_with_all_it_had_and_the_old_cluster_stays_out() {
    let mut cluster = Cluster::start(3);
    let client = cluster.frontends[0].mariadb();
    for number in 0..20 {
        client.ok(&format!("CREATE DATABASE w{number}"));
    }
    cluster.assert_agreement(0);
    let dirs: Vec<_> = cluster.frontends.iter().map(Frontend::meta_dir).collect();
    for at in [2, 1, 0] {
        cluster.frontends[at].kill();
    }
    let survivor = &dirs[0];
    remove(&dirs[1]);
    let old_identity = fs::read(survivor.join("identity")).expect("the identity can be read");

    let first = recover(survivor, &["--yes"], &[&dirs[2]]);
    // Restores the state after a crash just before the last step of the recovery.
    fs::write(survivor.join("identity"), old_identity).expect("the identity can be written");
    let again = recover(survivor, &["--yes"], &[&dirs[2]]);
    assert_eq!(again.out.lines().last(), first.out.lines().last(), "the recovery is resumed");
    first.expect(0, &["epoch 2"]);
    again.expect(0, &[]);
    refused(survivor, &[&dirs[2]], "belongs to epoch 1, not to epoch 2");

    cluster.frontends[0].start_and_wait();
    let client = cluster.frontends[0].mariadb();
    assert_eq!(client.databases("w%").len(), 20);
    assert_eq!(client.ok("SHOW FRONTENDS").rows().len(), 1);
    let recoveries = client.ok("SELECT Generation, Note FROM quorate.recoveries");
    assert_eq!(recoveries.rows().len(), 1, "{}", recoveries.text);
    assert_eq!(recoveries.column("Generation"), ["2"]);

    // A frontend of the old generation cannot join.
    cluster.frontends[2].start();
    assert!(cluster.frontends[2].wait_end().is_some_and(|code| code != 0));
    let said = cluster.frontends[2].log();
    assert!(said.contains("epoch 1") && said.contains("epoch 2"), "{said}");
    assert_eq!(client.ok("SHOW FRONTENDS").rows().len(), 1);

    remove(&dirs[2]);
    cluster.frontends.truncate(1);
    cluster.add();
    cluster.add();
    cluster.wait_whole();
    cluster.frontends[2].mariadb().ok("CREATE DATABASE after");
    cluster.assert_agreement(1);
    // With three frontends again, one may die.
    cluster.frontends[0].kill();
    eventually("writes succeed without the survivor", || {
        cluster.frontends[1].mariadb().run("CREATE DATABASE IF NOT EXISTS x").ok()
    });
}

#[test]
fn an_observer_that_is_left_alone_goes_on_and_tells_what_it_cannot_have() {
    let mut cluster = Cluster::start(1);
    cluster.add_observer();
    cluster.wait_whole();
    cluster.frontends[0].mariadb().ok("CREATE DATABASE seen");
    settle(&cluster.frontends[0], &cluster.frontends[1]);
    cluster.frontends[1].stop();
    cluster.frontends[0].mariadb().ok("CREATE DATABASE unseen");
    cluster.frontends[0].stop();
    let [follower, observer] = [0, 1].map(|at| cluster.frontends[at].meta_dir());

    // The follower's data is newer than the observer's, so a recovery from the observer is refused.
    refused(&observer, &[&follower], "is more up to date");
    let texts = ["OBSERVER", "Later writes that followers acknowledged are lost"];
    recover(&observer, &[], &[]).expect(1, &texts);

    remove(&follower);
    recover(&observer, &["--yes"], &[]).expect(0, &[]);
    cluster.frontends.remove(0);
    cluster.frontends[0].helper = None;
    cluster.frontends[0].start_and_wait();
    let client = cluster.frontends[0].mariadb();
    assert_eq!(client.databases("%seen"), ["seen"]);
    let recoveries = client.ok("SELECT Note FROM quorate.recoveries");
    assert!(recoveries.text.contains("an observer of generation 1"), "{}", recoveries.text);
    client.ok("CREATE DATABASE after");
    assert_eq!(client.ok("SHOW FRONTENDS").column("Role"), ["LEADER"]);
}

#[test]
fn an_uncommitted_end_can_be_cut_off() {
    let mut cluster = Cluster::start(1);
    cluster.frontends[0].mariadb().ok("CREATE DATABASE kept");
    cluster.frontends[0].stop();
    let dir = cluster.frontends[0].meta_dir();
    recover(&dir, &["--yes", "--drop-uncommitted"], &[]).expect(0, &[]);
    cluster.frontends[0].start_and_wait();
    // The frontend had applied this write, so it was committed and must be kept.
    assert_eq!(cluster.frontends[0].mariadb().databases("kept").len(), 1);
}

#[test]
fn a_recovery_that_meets_a_poisoned_entry_names_it_and_a_way_that_works() {
    const STALL: &str = "stall:arsenic";
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, Some(modules::FAULTY));
    frontend.set_environment(POISON, STALL);
    frontend.start_and_wait();
    frontend.mariadb().error("SET query_timeout = 1; PUT a arsenic", "ERROR");
    let lsn: String = eventually("the frontend is blocked", || {
        let log = frontend.log();
        let (_, rest) = log.split_once("ABORT COMMAND AT LSN ")?;
        Some(rest.chars().take_while(char::is_ascii_digit).collect())
    });
    let [file, restored] =
        ["saved.qbk", "restored"].map(|name| dir.path().join(name).display().to_string());
    let endpoint = frontend.rpc();
    run_program(["backup", "save", &file, "--stale", "--endpoints", &endpoint]).expect(0, &[]);
    frontend.stop();

    let mut recovery = Command::new(binary());
    recovery.args(["recover", "--yes", "--meta-dir"]).arg(frontend.meta_dir()).env(POISON, STALL);
    Ended::of(&mut recovery).expect(2, &[&format!("the entry at LSN {lsn} fails"), "--stale"]);

    let mut restore = Command::new(binary());
    restore.args(["backup", "restore", &file, "--meta-dir", &restored, "--host", "127.0.0.1"]);
    Ended::of(restore.env(POISON, STALL)).expect(0, &[]);
}
