//! A frontend finds the damage of its own files, and passes none on.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate::compile_cache::COMPILED_MODULES;
use quorate_tests::files::{files, flip, snapshots};
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, modules, run_program};

use crate::backup::restore;

fn text(path: &Path) -> &str {
    path.to_str().expect("temporary paths are text")
}

/// Damages a file, but not its other hard links. Returns the damaged content.
fn damage_alone(path: &Path) -> Vec<u8> {
    let own = path.with_extension("own");
    fs::copy(path, &own).expect("a test may copy files");
    flip(&own, 1, 2);
    let damaged = fs::read(&own).expect("the copy can be read");
    fs::rename(&own, path).expect("a test may move files");
    damaged
}

/// Takes a snapshot, and damages it but not the state. Returns the folder of the snapshot.
fn damage_snapshot(frontend: &Frontend) -> PathBuf {
    frontend.mariadb().ok("PUT a 1; PUT b 2; ALTER SYSTEM CREATE IMAGE");
    let snapshot = snapshots(&frontend.meta_dir()).remove(0);
    damage_alone(&files(&snapshot, ".sst")[0]);
    snapshot
}

#[test]
fn a_leader_replaces_its_damaged_snapshot_and_the_member_gets_the_new_one() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::KV), |_, frontend| {
        frontend.configure("log_retention_entries", 1);
    });
    let leader = &cluster.frontends[0];
    let damaged = damage_snapshot(leader);
    eventually("the log is purged", || (leader.metric("quorate_purged_lsn")? > 0.0).then_some(()));

    cluster.add();
    cluster.wait_whole();
    cluster.assert_agreement(0);
    eventually("the damaged snapshot is gone", || (!damaged.exists()).then_some(()));
}

#[test]
fn a_backup_that_meets_a_damaged_snapshot_fails_and_the_next_one_is_intact() {
    let dir = crate::folder();
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let frontend = &cluster.frontends[0];
    damage_snapshot(frontend);

    let (file, endpoint) = (dir.path().join("backup"), frontend.rpc());
    let save = ["backup", "save", text(&file), "--endpoints", &endpoint];
    let failed = run_program(save);
    assert!(failed.code != Some(0) && failed.err.contains("is damaged"), "{}", failed.err);
    run_program(save).expect(0, &[]);

    // The check of the table files is the only part of `verify` that needs a folder.
    let mut verify = Command::new(binary());
    verify.args(["backup", "verify", text(&file)]);
    Ended::of(&mut verify).expect(0, &["is intact"]);
    Ended::of(verify.env("TMPDIR", dir.path().join("absent"))).expect(2, &["set TMPDIR"]);
}

#[test]
fn a_freshly_restored_directory_passes_verify() {
    let dir = crate::folder();
    let cluster = Cluster::start_with(1, Some(modules::KV));
    let (file, endpoint) = (dir.path().join("backup"), cluster.frontends[0].rpc());
    run_program(["backup", "save", text(&file), "--endpoints", &endpoint]).expect(0, &[]);

    let restored = Frontend::new(&dir.path().join("restored"), None, None);
    restore(&file, &restored, &[]);
    run_program(["verify", "--meta-dir", text(&restored.meta_dir())]).expect(0, &["equal up to"]);
}

#[test]
fn a_frontend_replaces_a_damaged_snapshot_and_compiled_module_that_nobody_reads() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, Some(modules::KV));
    frontend.configure("scrub_interval_seconds", 1);
    // Otherwise an intact file would come from the folder that all tests share.
    frontend.set_environment(COMPILED_MODULES, "");
    frontend.start_and_wait();

    let snapshot = damage_snapshot(&frontend);
    let compiled = files(&frontend.meta_dir().join("modules"), ".module");
    let damaged_code: Vec<_> = compiled.iter().map(|path| damage_alone(path)).collect();

    eventually("the snapshot is replaced", || (!snapshot.exists()).then_some(()));
    eventually("the module is compiled again", || {
        let mut stored_code = compiled.iter().filter_map(|path| fs::read(path).ok());
        stored_code.find(|code| !damaged_code.contains(code))
    });
    eventually("the metrics count the damaged files", || {
        let damaged_files = frontend.metric("quorate_scrub_damaged_files_total")?;
        let rounds = frontend.metric("quorate_scrub_rounds_total")?;
        (damaged_files > compiled.len() as f64 && rounds >= 1.0).then_some(())
    });
    assert!(frontend.runs());
}
