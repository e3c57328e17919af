//! The cluster takes backups on a schedule and keeps the newest ones.

use std::fs;

use quorate_tests::lake::{self, BUCKET, Python, S3};
use quorate_tests::{Cluster, Ended, Frontend, eventually};

use crate::backup_places::script;

const LAST_SUCCESS: &str = "quorate_backup_last_success_timestamp_seconds";

pub fn set(key: &str, value: impl std::fmt::Display) -> String {
    format!("ADMIN SET FRONTEND CONFIG ('{key}' = '{value}')")
}

/// Returns the locations of the backups that a frontend shows, the newest first.
pub fn saved(frontend: &Frontend) -> Vec<String> {
    let Ok(shown) = frontend.mariadb().run("SHOW PROC '/backups'") else { return Vec::new() };
    let rows = shown.rows();
    rows.iter().map(|row| row[0].to_owned()).filter(|first| first.ends_with(".qbk")).collect()
}

#[test]
fn a_new_leader_continues_the_schedule_of_a_killed_one() {
    let (server, dir) = (S3::start(&Python::new()), crate::folder());
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        for (name, value) in server.environment() {
            frontend.set_environment(&name, &value);
        }
    });
    let [leader, follower, _] = cluster.leader_and_followers();
    let (client, folder) = (cluster.frontends[follower].mariadb(), format!("s3://{BUCKET}/saved"));
    assert_eq!(cluster.frontends[follower].metric("quorate_backup_interval_seconds"), Some(0.0));
    client.error(&set("backup_location", "s3://missing/saved"), "ERROR");
    client.ok(&set("backup_location", &folder));
    let first = eventually("a backup is taken", || saved(&cluster.frontends[follower]).pop());
    let time = cluster.frontends[follower].metric(LAST_SUCCESS);
    assert!(time > Some(0.0));

    cluster.frontends[leader].kill();
    let survivor = &cluster.frontends[follower];
    eventually("a new leader writes", || client.run("CREATE DATABASE IF NOT EXISTS later").ok());
    let run = |text: &str| Ended::of(&mut script(survivor, &server.environment(), text));
    run(&format!("$Q snapshot verify {folder}")).expect(0, &[&format!("{first} is intact")]);
    assert_eq!((saved(survivor), survivor.metric(LAST_SUCCESS)), (vec![first.clone()], time));

    client.ok(&format!("{}; {}", set("backup_keep", 2), set("backup_interval_seconds", 1)));
    eventually("the first backup is replaced", || {
        let now = saved(survivor);
        (now.len() == 2 && !now.contains(&first)).then_some(())
    });
    run(&format!("$Q snapshot verify {first}")).expect(2, &["neither a backup"]);
}

#[test]
fn only_own_backups_are_deleted_and_none_while_the_folder_fails() {
    let dir = crate::folder();
    let (disk, away) = (dir.path().join("disk"), dir.path().join("away"));
    let folder = disk.join("saved");
    fs::create_dir_all(&folder).expect("a test may create folders");
    let foreign = ["mine.qbk", "notes", "quorate-1-1-00000001-20200101T000000Z-1.qbk"];
    for name in foreign {
        fs::write(folder.join(name), "x").expect("a test may write files");
    }
    let cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        frontend.configure("backup_location", format!("file://{}", folder.display()));
        frontend.configure("backup_interval_seconds", 1);
        frontend.configure("backup_keep", 2);
    });
    let frontend = &cluster.frontends[0];
    let first = eventually("a backup is taken", || saved(frontend).pop());
    eventually("two later backups are left", || {
        let (now, files) = (saved(frontend), fs::read_dir(&folder).ok()?.count());
        (now.len() == 2 && !now.contains(&first) && files == foreign.len() + 2).then_some(())
    });
    assert!(foreign.iter().all(|name| folder.join(name).exists()));

    fs::rename(&disk, &away).expect("a test may move folders");
    let shown = || frontend.mariadb().ok("SHOW PROC '/backups'").text;
    eventually("the failure is shown", || shown().contains("cannot create it").then_some(()));
    assert!(frontend.metric("quorate_backup_failures_total") >= Some(1.0));
    frontend.mariadb().ok("CREATE DATABASE meanwhile");
    let before = saved(frontend);
    assert!(before.len() >= 2, "{before:?}");
    fs::rename(&away, &disk).expect("a test may move folders");
    eventually("backups go on", || (saved(frontend)[0] != before[0]).then_some(()));
}

#[test]
fn a_location_that_is_wrong_or_unsafe_is_refused() {
    let (cluster, dir) = (Cluster::start(1), crate::folder());
    let (frontend, warehouse) = (&cluster.frontends[0], dir.path().join("lake"));
    lake::create(&cluster, &warehouse);
    std::os::unix::fs::symlink(&warehouse, dir.path().join("link")).expect("a test may link");
    let url = |path: std::path::PathBuf| format!("file://{}", path.display());
    for (location, why) in [
        ("backups".to_owned(), "the URL of a location"),
        ("file:///a/../b".to_owned(), "'..'"),
        (url(warehouse.join("saved")), "where a module keeps its files"),
        (url(dir.path().join("link/saved")), "where a module keeps its files"),
        (url(frontend.meta_dir().join("saved")), "meta_dir"),
        (url(dir.path().join("unmounted/saved")), "cannot create it"),
    ] {
        let message = frontend.mariadb().error(&set("backup_location", &location), "ERROR");
        assert!(message.contains(why), "{location}: {message}");
    }
    assert!(!warehouse.join("saved").exists() && saved(frontend).is_empty());

    // The same rule holds if the backups come first.
    let (disk, link) = (dir.path().join("disk"), dir.path().join("other"));
    fs::create_dir_all(disk.join("save")).expect("a test may create folders");
    std::os::unix::fs::symlink(&disk, &link).expect("a test may link");
    let root = frontend.mariadb();
    root.ok(&set("backup_location", url(disk.join("saved"))));
    let create = |folder: &str| {
        format!(
            "CREATE EXTERNAL CATALOG other PROPERTIES \
             ('type' = 'iceberg', 'iceberg.catalog.warehouse' = '{folder}')"
        )
    };
    for folder in [disk.join("saved"), disk.clone(), link].map(url) {
        root.error(&create(&folder), "contains the backup_location");
    }
    let take_over = format!("ALTER SYSTEM TAKE OVER WAREHOUSE '{}'", url(disk.clone()));
    root.error(&take_over, "contains the backup_location");
    root.ok(&create(&url(disk.join("save"))));
    eventually("a backup is taken", || saved(frontend).pop());
}

#[test]
fn no_engine_gets_keys_for_backups_that_the_configuration_puts_into_a_table() {
    let (server, dir) = (S3::start(&Python::new()), crate::folder());
    let (warehouse, keys) = (format!("s3://{BUCKET}/lake"), dir.path().join("keys"));
    let section = format!(
        "[write {warehouse}]\ns3.access-key-id = a\ns3.secret-access-key = b\nvending.static = true"
    );
    fs::write(&keys, section).expect("a test may write files");
    let mut cluster = Cluster::start_prepared(dir.path(), 1, None, |_, frontend| {
        frontend.configure("engine_keys_file", keys.display());
        for (name, value) in server.environment() {
            frontend.set_environment(&name, &value);
        }
    });
    lake::create_at(&cluster, &warehouse);
    let frontend = &mut cluster.frontends[0];
    frontend.mariadb().ok(&format!(
        "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true'); \
         CREATE DATABASE lake.d; CREATE TABLE lake.d.other (a INT); \
         CREATE TABLE lake.d.t (a INT) PROPERTIES ('location' = '{warehouse}/t')"
    ));
    frontend.stop();
    frontend.configure("backup_location", format!("{warehouse}/t/saved"));
    frontend.start_and_wait();
    for (table, part) in [("t", "contains the backup_location"), ("other", "secret-access-key")] {
        let path = format!("/v1/lake/namespaces/d/tables/{table}/credentials");
        let (_, answer) = frontend.ask("GET", &path, "");
        assert!(answer.contains(part), "{answer}");
    }
}

#[test]
fn the_schedule_needs_the_privileges_for_a_backup_which_the_user_of_the_docs_has() {
    let (mut cluster, dir) = (Cluster::start(1), crate::folder());
    cluster.close("a password of root");
    let frontend = &cluster.frontends[0];
    let docs = include_str!("../../docs/operate/backup.md");
    let statements = docs.split("```sql\n").find(|block| block.starts_with("CREATE USER backup"));
    let statements = statements.and_then(|block| block.split("```").next());
    let root = frontend.mariadb();
    let token =
        root.ok(statements.expect("the docs create the user")).column("Token")[0].to_owned();
    root.ok("CREATE USER ops IDENTIFIED BY 'a long password'; GRANT OPERATE ON SYSTEM TO USER ops");
    let (ops, job) = (root.login("ops", "a long password"), root.login("backup", &token));

    let location = set("backup_location", format!("file://{}/saved", dir.path().display()));
    for statement in [&location, &set("backup_keep", 1), &set("backup_interval_seconds", 0)] {
        ops.error(statement, "the BACKUP privilege");
        job.error(statement, "the OPERATE privilege");
    }
    job.error("CREATE USER boss DEFAULT ROLE db_admin", "the GRANT privilege");
    assert!(!dir.path().join("saved").exists());

    root.ok("GRANT BACKUP ON SYSTEM TO USER ops");
    ops.ok(&format!("{location}; SHOW PROC '/backups'"));
    eventually("a backup is taken", || saved(frontend).pop());
    let text = "$Q backup save - --user backup > /dev/null";
    let password = [("QUORATE_PASSWORD".to_owned(), token)];
    Ended::of(&mut script(frontend, &password, text)).expect(0, &["can be restored"]);
}
