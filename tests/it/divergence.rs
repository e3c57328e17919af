//! A frontend whose state differs from the others' is detected and serves nothing from that state.

use std::path::{Path, PathBuf};

use quorate::storage::{Log, LogOptions, RocksLogDevice};
use quorate::types::Vote;
use quorate_tests::files::{falsify, files};
use quorate_tests::{Cluster, Ended, Mariadb, eventually, modules, run_program};

use crate::damage::{node_id, note_healings, use_up_healings, wait_healed};

/// Exit code of a frontend whose state must not be used.
const DAMAGE: i32 = 65;
const REASON: &str = "its state differs from that of other frontends";

#[test]
fn an_outvoted_frontend_copies_the_state_of_another_one_and_keeps_its_own_as_evidence() {
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [_, wrong, right] = cluster.leader_and_followers();
    cluster.frontends[right].mariadb().ok("PUT kept 1");
    let id = node_id(&cluster, wrong);
    let meta = cluster.frontends[wrong].meta_dir();
    cluster.frontends[wrong].stop();
    falsify(&meta);
    // Healings of other damage do not count towards the two of an outvoted state.
    note_healings(&meta, 5, 1);
    cluster.frontends[wrong].start();

    wait_healed(&mut cluster.frontends[wrong], 1);
    cluster.wait_whole();
    assert_eq!(node_id(&cluster, wrong), id);
    assert_eq!(cluster.frontends[wrong].mariadb().ok("GET kept").column("value"), ["1"]);
    assert_eq!(aside(&meta).len(), 1);

    // That was the second one, so a further outvoted state stays.
    cluster.frontends[wrong].stop();
    falsify(&meta);
    cluster.frontends[wrong].start();
    cluster.frontends[right].mariadb().ok("PUT kept 2");
    wait_quarantined(&cluster.frontends[wrong].mariadb(), "GET kept");
    cluster.frontends[wrong].stop();
    cluster.frontends[wrong].start();
    cluster.frontends[wrong].expect_end(DAMAGE, &["healed an outvoted state 2 times"]);
}

/// This frontend may not heal by itself, as after a defect that has come back several times.
#[test]
fn an_outvoted_frontend_neither_applies_nor_serves_but_votes_until_its_state_is_made_anew() {
    let mut cluster = Cluster::start(3);
    let [third, wrong, right] = cluster.leader_and_followers();
    let client = cluster.frontends[right].mariadb();
    client.ok("CREATE DATABASE before");
    let nodes: Vec<_> =
        client.ok("SHOW FRONTENDS").column("NodeId").iter().map(|id| (*id).to_owned()).collect();
    cluster.frontends[wrong].stop();
    falsify(&cluster.frontends[wrong].meta_dir());
    use_up_healings(&cluster.frontends[wrong].meta_dir());
    cluster.frontends[wrong].start();
    client.ok("CREATE DATABASE something_new");
    eventually("another frontend shows the error", || {
        let shown = client.run("SHOW FRONTENDS").ok()?;
        let cell = |column| shown.of_frontend(&cluster.frontends[wrong], column);
        let has_kind = cell("Problems")?.contains(r#""kind":"quarantined""#);
        (has_kind && cell("ErrMsg")?.contains(REASON)).then_some(())
    });
    wait_quarantined(&cluster.frontends[wrong].mariadb(), "SHOW DATABASES");
    for statement in ["CREATE DATABASE through_it", "ALTER SYSTEM CREATE IMAGE", "SHOW MODULES"] {
        cluster.frontends[wrong].mariadb().error(statement, REASON);
    }
    assert!(cluster.frontends[wrong].mariadb().ok("SHOW FRONTENDS").rows().len() == 3);

    // The log of this frontend is correct, so its vote counts.
    cluster.frontends[third].kill();
    client.ok("CREATE DATABASE by_its_vote");
    cluster.frontends[third].start_and_wait();

    cluster.frontends[wrong].stop();
    cluster.frontends[wrong].start();
    cluster.frontends[wrong].expect_end(DAMAGE, &[REASON]);

    // The state can be rebuilt from the frontend's own log.
    let meta = cluster.frontends[wrong].meta_dir();
    let vote = vote_of(&meta);
    rebuild(&meta, &[]).expect(0, &[]);
    assert_eq!(vote_of(&meta), vote);
    rebuild(&meta, &[]).expect(2, &["is not quarantined"]);
    cluster.frontends[wrong].start();
    cluster.wait_whole();
    let shown = cluster.assert_agreement(right);
    assert_eq!(shown.column("NodeId"), nodes, "the frontend keeps its id");
    assert_eq!(cluster.frontends[wrong].mariadb().databases("by%").len(), 1);
    assert_eq!(aside(&meta).len(), 1, "the quarantined state is kept");
}

/// Waits until a frontend refuses a statement because its state is quarantined.
fn wait_quarantined(client: &Mariadb, statement: &str) {
    eventually("the frontend serves nothing from its wrong state", || {
        client.run(statement).err()?.contains(REASON).then_some(())
    });
}

/// Runs `quorate cluster rebuild`.
fn rebuild(meta: &Path, more: &[&str]) -> Ended {
    let meta = meta.display().to_string();
    run_program([&["cluster", "rebuild", "--meta-dir", &meta], more].concat())
}

/// Returns the folders with old states that `rebuild` has kept.
fn aside(meta: &Path) -> Vec<PathBuf> {
    let found = files(meta, "").into_iter().filter(|path| {
        path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("diverged-"))
    });
    found.filter(|path| path.join("state/current").exists()).collect()
}

/// Returns the vote of a stopped frontend.
fn vote_of(meta: &Path) -> Option<Vote> {
    let (log, fence) = (meta.join("log"), meta.join("fence"));
    let device = RocksLogDevice::open(&log, &fence).expect("a stopped frontend's log opens");
    let log = Log::open(device, LogOptions::default()).expect("the log is undamaged");
    let vote = log.positions().vote;
    log.close().expect("the log can be closed");
    vote
}

/// The newest snapshot of this frontend was taken from the wrong state. `rebuild` must not use it.
#[test]
fn a_wrong_snapshot_is_refused_and_a_backup_of_another_frontend_takes_its_place() {
    let mut cluster = Cluster::start(3);
    let [third, wrong, right] = cluster.leader_and_followers();
    let client = cluster.frontends[right].mariadb();
    client.ok("CREATE DATABASE before");
    let meta = cluster.frontends[wrong].meta_dir();
    rebuild(&meta, &[]).expect(2, &["is in use: stop the frontend"]);

    cluster.frontends[wrong].stop();
    falsify(&meta);
    use_up_healings(&meta);
    // The other frontends are down, so the wrong state is not detected yet. The frontend takes a
    // snapshot of it and purges its log up to there.
    let others = [right, third];
    others.iter().for_each(|at| cluster.frontends[*at].kill());
    cluster.frontends[wrong].configure("snapshot_interval_seconds", 1);
    cluster.frontends[wrong].configure("log_retention_entries", 0);
    let before = cluster.frontends[wrong].log().len();
    cluster.frontends[wrong].start();
    for said in ["took a snapshot", "purging the log"] {
        eventually(said, || cluster.frontends[wrong].log()[before..].contains(said).then_some(()));
    }
    others.iter().for_each(|at| cluster.frontends[*at].start());
    let own = cluster.frontends[wrong].mariadb();
    wait_quarantined(&own, "SHOW DATABASES");
    cluster.frontends[wrong].stop();
    rebuild(&meta, &[]).expect(2, &["--from FILE", "from its snapshot at LSN"]);
    assert!(aside(&meta).is_empty());

    let file = meta.with_file_name("backup");
    let (rpc, file) = (cluster.frontends[right].rpc(), file.display().to_string());
    run_program(["snapshot", "create", "--endpoints", &rpc]).expect(0, &[]);
    run_program(["snapshot", "save", &file, "--endpoints", &rpc]).expect(0, &[]);
    let mut other = Cluster::start(1);
    let foreign = other.frontends[0].meta_dir();
    other.frontends[0].stop();
    rebuild(&foreign, &["--from", &file]).expect(2, &["is not quarantined"]);

    let vote = vote_of(&meta);
    rebuild(&meta, &["--from", &file]).expect(0, &[]);
    assert_eq!(vote_of(&meta), vote);
    assert_eq!(aside(&meta).len(), 1);
    client.ok("CREATE DATABASE meanwhile");
    cluster.frontends[wrong].start();
    cluster.wait_whole();
    cluster.assert_agreement(right);
    assert_eq!(own.databases("meanwhile").len(), 1);
}

/// Two states differ, and the third frontend, which could decide, is down. Then no frontend
/// acknowledges commands that follow its start or an activation.
#[test]
fn what_follows_a_start_or_an_activation_is_acknowledged_by_nobody_until_a_majority_has_its_state()
{
    const UNKNOWN: &str = "the outcome is unknown";
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [third, wrong, right] = cluster.leader_and_followers();
    let client = cluster.frontends[right].mariadb();
    client.ok(&format!("INSTALL MODULE FROM '{}'; PUT before 1", modules::KV_TWIN));
    cluster.frontends[wrong].stop();
    falsify(&cluster.frontends[wrong].meta_dir());
    use_up_healings(&cluster.frontends[wrong].meta_dir());
    cluster.frontends[third].kill();
    cluster.frontends[wrong].start_and_wait();
    let through = cluster.frontends[wrong].mariadb();
    eventually("commands through the frontend with the wrong state are not acknowledged", || {
        through.run("PUT through_wrong 1").err()?.contains(UNKNOWN).then_some(())
    });
    // If the frontend with the wrong state leads, it sends no outcome, and the client gets an
    // error. The module is activated all the same.
    let _ = client.run("ACTIVATE MODULE 'kv@1.0.1'");
    eventually("the frontend with the right state has activated the module", || {
        let shown = client.run("SHOW MODULES").ok()?;
        (shown.cell(("Version", "1.0.1"), "State")? == "ACTIVE").then_some(())
    });
    client.error("PUT through_right 1", UNKNOWN);

    // Now two of three frontends have the same state.
    cluster.frontends[third].start();
    wait_quarantined(&through, "PUT later 1");
    eventually("the frontend with the right state answers", || client.run("PUT theirs 1").ok());
    assert_eq!(client.ok("GET theirs").column("value"), ["1"]);
    // The outcome was unknown: the command was applied once or not at all.
    for key in ["through_wrong", "through_right"] {
        assert!(client.ok(&format!("GET {key}")).rows().len() <= 1, "{key}");
    }
}

#[test]
fn where_states_agree_what_follows_an_activation_is_acknowledged_on_every_frontend() {
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    let client = cluster.frontends[0].mariadb();
    client.ok(&format!("INSTALL MODULE FROM '{}'", modules::KV_TWIN));
    client.ok("ACTIVATE MODULE 'kv@1.0.1'; PUT alone 1");
    // The new frontends apply the activation from the log, or receive it in a snapshot.
    cluster.add();
    cluster.add();
    cluster.wait_whole();
    for (at, version) in [(0, "1.0.0"), (1, "1.0.1"), (2, "1.0.0")] {
        let client = cluster.frontends[at].mariadb();
        // The new frontends must acknowledge the modules first.
        let activate = format!("ACTIVATE MODULE 'kv@{version}'");
        eventually("the module is activated", || client.run(&activate).ok());
        client.ok(&format!("PUT k{at} 1"));
        cluster.frontends.iter().for_each(|other| drop(other.mariadb().ok("PUT k 1")));
    }
    cluster.assert_agreement(0);
}
