//! Backups are saved from a running frontend, verified and restored.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use quorate_tests::sim::Dice;
use quorate_tests::writes::create_databases_during;
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, lake, run_program};
use serde_json::json;

/// Runs `quorate snapshot`.
fn snapshot(arguments: &[&str]) -> Ended {
    run_program([&["snapshot"], arguments].concat())
}

fn text(path: &Path) -> &str {
    path.to_str().expect("temporary paths are text")
}

/// Restores an archive for a frontend that does not run. Returns the output. A restore can bring
/// back users that were dropped, so it must list all.
pub fn restore(file: &Path, target: &Frontend, more: &[&str]) -> String {
    let (meta_dir, port) = (target.meta_dir(), target.edit_log_port().to_string());
    let place = ["--meta-dir", text(&meta_dir), "--edit-log-port", &port];
    let arguments = ["restore", text(file), "--host", "127.0.0.1"];
    snapshot(&[&arguments, &place, more].concat()).expect(0, &["Users: 'root'@'%'"])
}

#[test]
fn an_archive_with_any_changed_or_missing_byte_is_refused() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let dir = crate::folder();
    let file = dir.path().join("backup");
    snapshot(&["verify", text(&file)]).expect(2, &["read"]);
    frontend.mariadb().ok("CREATE DATABASE a");
    let save = ["save", text(&file), "--endpoints", &frontend.rpc()];
    snapshot(&save).expect(0, &["can be restored"]);
    snapshot(&save).expect(2, &["exists"]);
    assert!(!dir.path().join("backup.part").exists());

    let whole = fs::read(&file).expect("the archive can be read");
    let damaged = dir.path().join("damaged");
    let meta_dir = dir.path().join("meta");
    let end = whole.len();
    for at in [0, 15, 16, 20, 25, 400, end / 3, end / 2, end - 60, end - 20, end - 1] {
        let mut bytes = whole.clone();
        bytes[at] ^= 1;
        fs::write(&damaged, bytes).expect("it can be written");
        let why = match at {
            0 => "is not a backup archive",
            15 => "is an archive of version",
            _ => "is damaged at byte",
        };
        snapshot(&["verify", text(&damaged)]).expect(2, &[why]);
        let place = ["--host", "127.0.0.1", "--meta-dir", text(&meta_dir)];
        snapshot(&[&["restore", text(&damaged)][..], &place].concat()).expect(2, &[why]);
        assert!(!meta_dir.exists(), "a refused restore has written files");
    }
    for length in [0, 10, 17, end / 2, end - 1] {
        fs::write(&damaged, &whole[..length]).expect("it can be written");
        let why = if length < 16 { "is not a backup archive" } else { "the file is cut off here" };
        snapshot(&["verify", text(&damaged)]).expect(2, &[why]);
    }
    fs::write(&damaged, [whole.as_slice(), &[0]].concat()).expect("it can be written");
    snapshot(&["verify", text(&damaged)]).expect(2, &["nothing may follow"]);

    snapshot(&["verify", text(&file)]).expect(0, &["is intact"]);
    let shown = ["cluster", "generation", "first lsn", "last lsn", "last digest", "catalog@"];
    snapshot(&["inspect", text(&file)]).expect(0, &shown);
}

#[test]
fn every_lsn_in_a_backup_is_restored_exactly_and_the_rest_is_refused() {
    let mut cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let dir = crate::folder();
    let file = dir.path().join("backup");
    snapshot(&["create", "--endpoints", &frontend.rpc()]).expect(0, &[]);
    let client = frontend.mariadb();
    let mut known = Vec::new();
    for number in 0..3 {
        client.ok(&format!("CREATE DATABASE w{number}"));
        known.push(client.ok("SHOW FRONTENDS").position());
    }
    snapshot(&["save", text(&file), "--endpoints", &frontend.rpc()]).expect(0, &[]);
    let shown = snapshot(&["inspect", text(&file)]).expect(0, &[]);
    let number = |name: &str| -> u64 {
        let line = shown.lines().find(|line| line.starts_with(name)).expect("the line is shown");
        line.rsplit(' ').next().and_then(|word| word.parse().ok()).expect("the value is a number")
    };
    let (first, last) = (number("first lsn"), number("last lsn"));

    let full = cluster.frontends[0].meta_dir();
    let arguments = ["restore", text(&file), "--host", "127.0.0.1", "--meta-dir", text(&full)];
    snapshot(&arguments).expect(2, &["is not empty"]);
    let beyond = (last + 1).to_string();
    let range = format!("it can restore LSN {first} to {last}");
    snapshot(&[&arguments[..], &["--lsn", &beyond]].concat()).expect(2, &[&range]);

    let once = dir.path().join("once");
    snapshot(&[&arguments[..4], &["--meta-dir", text(&once)]].concat())
        .expect(0, &["restore on this one machine only"]);

    // Without `--lsn`, everything is restored; the test under load does that.
    for (at, (lsn, digest)) in known.iter().enumerate().take(2) {
        assert!((first..last).contains(lsn), "the backup has the entries after the snapshot");
        let target = Frontend::new(&dir.path().join(format!("at{at}")), None, None);
        let printed = restore(&file, &target, &["--lsn", &lsn.to_string()]);
        let expected = format!("the state at LSN {lsn} has digest {digest}");
        assert!(printed.contains(&expected), "{printed}");
    }
    snapshot(&["verify", text(&full)]).expect(2, &["is in use: stop the frontend"]);
    cluster.frontends[0].stop();
    snapshot(&["verify", text(&full)]).expect(0, &["is intact"]);
}

#[test]
fn a_position_that_a_restore_has_removed_is_refused_at_once() {
    let cluster = Cluster::start(1);
    let client = cluster.frontends[0].mariadb();
    let dir = crate::folder();
    let file = dir.path().join("backup");
    let create = |name: &str| {
        let written = client.ok(&format!("CREATE DATABASE {name}; SELECT @@last_lsn AS lsn"));
        written.column("lsn")[0].to_owned()
    };
    let kept = create("kept");
    snapshot(&["save", text(&file), "--endpoints", &cluster.frontends[0].rpc()]).expect(0, &[]);
    let removed = create("removed");
    drop(cluster);

    let mut restored = Frontend::new(&dir.path().join("fe1"), None, None);
    restore(&file, &restored, &[]);
    restored.start_and_wait();
    let read = |position: &str| format!("SET wait_lsn = '{position}'; SHOW DATABASES LIKE 'kept'");
    assert_eq!(restored.mariadb().ok(&read(&kept)).rows().len(), 1);
    let message = restored.mariadb().error(&read(&removed), "ERROR 1789");
    assert!(message.contains("belongs to epoch 1 of the cluster"), "{message}");
}

#[test]
fn a_backup_under_load_becomes_a_cluster_that_serves_and_grows() {
    let cluster = Cluster::start(3);
    let client = cluster.frontends[1].mariadb();
    let dir = crate::folder();
    let file = dir.path().join("backup");
    create_databases_during(&client, |writes| {
        writes.wait(10);
        let save = ["save", text(&file), "--endpoints", &cluster.frontends[2].rpc()];
        snapshot(&save).expect(0, &[]);
    });
    snapshot(&["verify", text(&file)]).expect(0, &[]);
    drop(cluster);

    let mut first = Frontend::new(&dir.path().join("fe1"), None, None);
    let printed = restore(&file, &first, &[]);
    assert!(printed.contains("epoch 2"), "{printed}");
    first.start_and_wait();
    let mut restored = Cluster::grow(dir.path(), first);
    let found = restored.frontends[0].mariadb().databases("w%");
    assert!(found.len() >= 10, "writes that were acknowledged before the save are missing");
    restored.add();
    restored.add();
    restored.wait_whole();
    restored.frontends[2].mariadb().ok("CREATE DATABASE after");
    restored.assert_agreement(1);
}

#[test]
fn a_backup_is_saved_in_a_working_directory_that_its_absolute_path_does_not_reach() {
    let cluster = Cluster::start(1);
    let dir = crate::folder();
    // Links lead to a folder whose path is too long. Another mount would need privileges.
    let mut deep = dir.path().to_owned();
    for depth in 0..17 {
        let inner = deep.join("d".repeat(250));
        deep = dir.path().join(depth.to_string());
        fs::create_dir(&inner).expect("there is room for a folder");
        std::os::unix::fs::symlink(inner, &deep).expect("there is room for a link");
    }
    let mut save = std::process::Command::new(quorate_tests::binary());
    save.args(["snapshot", "save", "backup", "--endpoints", &cluster.frontends[0].rpc()]);
    Ended::of(save.current_dir(&deep)).expect(0, &["saved backup"]);
    snapshot(&["verify", text(&deep.join("backup"))]).expect(0, &[]);
    assert_eq!(fs::read_dir(deep).expect("the folder exists").count(), 1);
}

/// Returns a cluster, and a `snapshot save` that waits until its output is read.
fn slow_backup(dir: &Path) -> (Cluster, Child) {
    let cluster = Cluster::start_in(dir, 1, None);
    lake::create(&cluster, &dir.join("lake"));
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();
    client.ok("ALTER SYSTEM CREATE IMAGE");
    // The buffers between frontend and pipe hold less than these entries.
    let dice = Dice::new(1);
    let value: String = (0..200 << 10).map(|_| char::from(dice.within(&(48..=90)) as u8)).collect();
    for number in 0..150 {
        let body = json!({"namespace": [format!("n{number}")], "properties": {"p": value}});
        assert_eq!(frontend.ask("POST", "/v1/lake/namespaces", &body.to_string()).0, 200);
    }
    let mut save = Command::new(binary());
    save.args(["snapshot", "save", "-", "--endpoints", &frontend.rpc()]).stdout(Stdio::piped());
    let mut save = save.stderr(Stdio::piped()).spawn().expect("the program starts");
    let pipe = save.stdout.as_mut().expect("the output is piped");
    pipe.read_exact(&mut [0]).expect("the backup begins");
    (cluster, save)
}

#[test]
fn a_backup_whose_frontend_dies_fails_and_says_what_to_do() {
    let dir = crate::folder();
    let (mut cluster, save) = slow_backup(dir.path());
    cluster.frontends[0].kill();

    let ended = save.wait_with_output().expect("the program ends");
    let message = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(1), "{message}");
    assert!(message.contains("incomplete") && message.contains("Run the command"), "{message}");
}

#[test]
fn the_log_stays_until_a_slow_backup_has_read_it() {
    let dir = crate::folder();
    let (cluster, save) = slow_backup(dir.path());
    let frontend = &cluster.frontends[0];
    let client = frontend.mariadb();

    let wait_for_purges = |count| {
        let purges = || frontend.log().matches("purging the log").count();
        eventually("the log is purged", || (purges() >= count).then_some(()));
    };
    client.ok("ALTER SYSTEM CREATE IMAGE");
    client.ok("ADMIN SET FRONTEND CONFIG ('log_retention_entries' = '1')");
    wait_for_purges(1);
    assert!(save.wait_with_output().expect("the program ends").status.success());
    wait_for_purges(2);
}
