//! A new cluster is closed and encrypted, and an old one gets there without a failed write.

mod routes;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_tests::closing::{assert_start_refused, distribute_ca, with_ca};
use quorate_tests::writes::write_during;
use quorate_tests::{Cluster, Ended, Frontend, Mariadb, binary, eventually, run_program};

/// Exit code of `quorate start` if the frontend was dropped.
const EXPELLED: i32 = 66;

/// Prepares a frontend without `insecure`, whose configuration file is in its own folder.
fn closed(dir: &Path, helper: Option<&Frontend>) -> Frontend {
    let mut frontend = Frontend::new(dir, helper.map(Frontend::address), None);
    frontend.write_conf("");
    frontend
}

/// Starts a frontend that gets the generated password, and returns the password.
fn start(frontend: &mut Frontend) -> String {
    frontend.start();
    let password = frontend.take_password();
    frontend.wait_ready();
    password
}

/// Runs `quorate` as a user of the frontend's machine who gives no login.
fn local(frontend: &Frontend, arguments: &[&str]) -> Ended {
    let mut command = Command::new(binary());
    command.env("QUORATE_META_DIR", frontend.meta_dir()).env("QUORATE_ENDPOINTS", frontend.rpc());
    Ended::of(command.args(arguments))
}

fn doctor(frontend: &Frontend, more: &[&str]) -> String {
    let mut command = Command::new(binary());
    Ended::of(command.arg("doctor").args(frontend.setting_arguments()).args(more)).out
}

/// Registers a frontend, and returns its join token.
fn add(helper: &Frontend, kind: &str, new: &Frontend) -> String {
    let added = helper.mariadb().ok(&format!("ALTER SYSTEM ADD {kind} '{}'", new.address()));
    added.column("JoinToken")[0].to_owned()
}

#[test]
fn a_founding_and_a_restore_generate_secrets_that_only_local_commands_find() {
    let dir = crate::folder();
    let mut first = closed(&dir.path().join("fe1"), None);
    let password = start(&mut first);
    for name in ["root.password", "ca.crt", "ca.key", "join.secret"] {
        let found = fs::metadata(first.secret_file(name)).expect("the file was generated");
        assert_eq!(found.permissions().mode() & 0o777, 0o600, "{name}");
    }
    assert!(first.log().contains("secrets/root.password") && !first.log().contains(&password));

    first.mariadb().login("root", "").error("SELECT 1", "1045");
    run_program(["sql", "--endpoints", &first.rpc(), "SELECT 1"]).expect(1, &["Access denied"]);
    local(&first, &["sql", "CREATE DATABASE kept"]).expect(0, &[]);
    assert!(!local(&first, &["status"]).out.contains("insecure"));
    for empty in ["SET PASSWORD = PASSWORD('')", "ALTER USER root IDENTIFIED BY ''"] {
        first.mariadb().error(empty, "ERROR");
    }
    first.mariadb().login("root", "").error("SELECT 1", "1045");
    let cluster_id = first.mariadb().ok("SHOW FRONTENDS").column("ClusterId")[0].to_owned();
    assert!(!first.get("/api/v1/console").contains(&cluster_id));

    let backup = dir.path().join("backup").display().to_string();
    local(&first, &["backup", "save", &backup]).expect(0, &[]);
    let saved = String::from_utf8_lossy(&fs::read(&backup).expect("it was saved")).into_owned();
    let key = fs::read_to_string(first.secret_file("ca.key")).expect("there is a key");
    assert!(!saved.contains(&password) && !saved.contains(key.trim()));

    // The backup has the hash of the password, and no CA.
    let mut restored = closed(&dir.path().join("fe2"), None);
    restore(&backup, &restored);
    restored.log_in("root", &password);
    restored.start_and_wait();
    let client = with_ca(restored.mariadb(), &restored.secret_file("ca.crt"));
    assert_eq!(client.databases("kept").len(), 1);
    assert!(with_ca(restored.mariadb(), &first.secret_file("ca.crt")).run("SELECT 1").is_err());
}

#[test]
fn a_local_command_names_the_file_that_a_new_password_has_outdated() {
    let dir = crate::folder();
    let mut frontend = closed(dir.path(), None);
    start(&mut frontend);
    frontend.mariadb().ok("SET PASSWORD = PASSWORD('changed')");

    // Eight failures are more than a frontend lets pass without a pause.
    let commands: [&[&str]; 4] =
        [&["sql", "SELECT 1"], &["status"], &["subscribe"], &["module", "list"]];
    for command in commands.repeat(2) {
        local(&frontend, command).expect(2, &["no longer the one in", "secrets/root.password"]);
    }
    frontend.mariadb().login("root", "changed").ok("SELECT 1");

    fs::write(frontend.secret_file("root.password"), "changed\n").expect("a test may write files");
    local(&frontend, &["sql", "SELECT 1"]).expect(0, &[]);
}

#[test]
fn a_start_with_a_damaged_ca_names_its_files_and_the_cure() {
    let dir = crate::folder();
    let mut frontend = closed(dir.path(), None);
    start(&mut frontend);
    frontend.stop();

    for name in ["ca.key", "ca.crt"] {
        let file = frontend.secret_file(name);
        let whole = fs::read(&file).expect("the file was generated");
        fs::write(&file, &whole[..whole.len() / 2]).expect("a test may write files");
        frontend.start();
        frontend.expect_end(1, &["secrets/ca.crt and ca.key", "from another frontend"]);
        fs::write(&file, whole).expect("a test may write files");
    }
    frontend.start_and_wait();
}

fn restore(backup: &str, frontend: &Frontend) {
    let (meta_dir, port) = (frontend.meta_dir(), frontend.edit_log_port().to_string());
    let meta_dir = meta_dir.to_string_lossy();
    let place = ["--meta-dir", &meta_dir, "--host", "127.0.0.1", "--edit-log-port", &port];
    run_program(["backup", "restore", backup].into_iter().chain(place)).expect(0, &[]);
}

#[test]
fn the_backup_of_an_open_cluster_is_restored_as_a_closed_one() {
    let dir = crate::folder();
    let open = Cluster::start_in(dir.path(), 1, None);
    let backup = dir.path().join("backup").display().to_string();
    run_program(["backup", "save", &backup, "--endpoints", &open.frontends[0].rpc()])
        .expect(0, &[]);

    let mut restored = closed(&dir.path().join("restored"), None);
    restore(&backup, &restored);
    start(&mut restored);
    restored.mariadb().login("root", "").error("SELECT 1", "1045");
}

#[test]
fn a_frontend_joins_once_by_the_secret_and_only_at_a_helper_that_knows_it() {
    let dir = crate::folder();
    let mut first = closed(&dir.path().join("fe1"), None);
    let password = start(&mut first);
    let mut second = closed(&dir.path().join("fe2"), Some(&first));
    second.start();
    second.expect_end(2, &["join.secret", "--join-token", "insecure"]);

    // To a frontend with another secret, the helper is a stranger that answers in its place.
    let copy = dir.path().join("fe2/join.secret");
    fs::write(&copy, "the secret of another cluster, long enough").expect("a test may write files");
    second.start();
    eventually("it distrusts the helper", || second.log().contains("TLS failed").then_some(()));
    second.stop();

    fs::copy(dir.path().join("fe1/join.secret"), &copy).expect("the founder has written it");
    second.start();
    eventually("it waits for ADD", || second.log().contains("does not know").then_some(()));
    assert!(!second.secret_file("ca.key").exists());
    add(&first, "OBSERVER", &second);
    assert_eq!(second.take_password(), password);
    second.wait_ready();
    with_ca(second.mariadb(), &first.secret_file("ca.crt")).ok("CREATE DATABASE joined");

    second.stop();
    fs::remove_dir_all(second.meta_dir()).expect("the frontend has data");
    second.start();
    second.expect_end(2, &["used already"]);
    assert!(!second.meta_dir().exists());
}

#[test]
fn a_frontend_with_the_join_secret_of_a_cluster_founds_no_second_one() {
    let dir = crate::folder();
    let mut frontend = closed(dir.path(), None);
    start(&mut frontend);
    frontend.stop();
    let copy = dir.path().join("join.secret");
    let secret = fs::read_to_string(&copy).expect("the founder has written it");

    fs::remove_dir_all(frontend.meta_dir()).expect("the frontend has data");
    frontend.start();
    frontend.expect_end(2, &["join.secret", "--helper", "delete this file"]);
    assert!(!frontend.meta_dir().exists());

    fs::remove_file(&copy).expect("the refusal keeps the file");
    let mut founder = closed(dir.path(), None);
    start(&mut founder);
    assert_ne!(fs::read_to_string(&copy).expect("the founder has written it"), secret);
}

#[test]
fn frontends_join_by_tokens_also_after_the_loss_of_the_founder() {
    let dir = crate::folder();
    let mut first = closed(&dir.path().join("fe1"), None);
    let password = start(&mut first);
    let prepare = |frontend: &mut Frontend| {
        frontend.set_insecure(false);
        frontend.log_in("root", &password);
    };
    let mut cluster = Cluster::grow(dir.path(), first);
    for _ in 0..2 {
        cluster.add_prepared("FOLLOWER", 0, prepare);
    }
    cluster.wait_whole();
    let ca = fs::read(cluster.frontends[0].secret_file("ca.crt")).expect("there is a CA");
    drop(cluster.frontends.remove(0));
    cluster.leader(0);

    let mut late = closed(&dir.path().join("late"), Some(&cluster.frontends[1]));
    let token = add(&cluster.frontends[0], "OBSERVER", &late);
    let forged = format!("{}{}", &token[..token.len() - 8], "0".repeat(8));
    late.set_environment("QUORATE_JOIN_TOKEN", &forged);
    late.start();
    late.expect_end(2, &["is not of this cluster"]);

    late.set_environment("QUORATE_JOIN_TOKEN", &token);
    assert_eq!(start(&mut late), password);
    assert_eq!(fs::read(late.secret_file("ca.crt")).ok(), Some(ca));
    local(&late, &["sql", "CREATE DATABASE late"]).expect(0, &[]);

    // A dropped frontend keeps the key of the CA, but its certificate does not bring it back.
    let root = cluster.frontends[0].mariadb();
    root.ok(&format!("ALTER SYSTEM DROP OBSERVER '{}'", late.address()));
    late.expect_end(EXPELLED, &["was dropped from the cluster"]);
    late.start();
    late.expect_end(EXPELLED, &[]);
    assert_eq!(root.ok("SHOW FRONTENDS").of_frontend(&late, "Role"), None);
}

#[test]
fn a_cluster_with_the_ca_of_its_operator_is_closed_and_gets_no_other_ca() {
    let dir = crate::folder();
    let ca = quorate_tests::Ca::new(dir.path());
    let mut first = closed(&dir.path().join("fe1"), None);
    ca.secure(&mut first, "require");
    start(&mut first);

    let mut second = closed(&dir.path().join("fe2"), Some(&first));
    ca.secure(&mut second, "require");
    let copied = fs::copy(dir.path().join("fe1/join.secret"), dir.path().join("fe2/join.secret"));
    copied.expect("the founder has written it");
    add(&first, "OBSERVER", &second);
    start(&mut second);
    assert!(!first.secret_file("ca.key").exists() && !second.secret_file("ca.key").exists());
}

#[test]
fn initial_members_with_a_shared_secret_get_one_password_and_one_ca() {
    let dir = crate::folder();
    let tls_dir = dir.path().join("tls").display().to_string();
    run_program(["cert", "create-secret", "--dir", &tls_dir]).expect(0, &[]);
    let mut frontends = ["fe1", "fe2"].map(|name| closed(&dir.path().join(name), None));
    let members = frontends.each_ref().map(Frontend::address).join(",");
    for frontend in &mut frontends {
        frontend.configure("initial_members", &members);
        frontend.configure("tls_dir", &tls_dir);
        frontend.start();
    }

    let passwords = frontends.each_mut().map(Frontend::take_password);
    assert_eq!(passwords[0], passwords[1]);
    frontends.iter_mut().for_each(Frontend::wait_ready);
    with_ca(frontends[0].mariadb(), &frontends[1].secret_file("ca.crt")).ok("SELECT 1");
}

#[test]
fn a_frontend_that_would_refuse_its_clients_does_not_start_and_changes_nothing() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    frontend.configure("trusted_networks", "127.0.0.0/8");
    frontend.configure("sys_log_dir", dir.path().join("log").display());
    frontend.start_and_wait();
    let endpoint = frontend.rpc();
    assert!(run_program(["status", "--endpoints", &endpoint]).out.contains("insecure = true"));
    assert!(doctor(&frontend, &[]).contains("insecure = true"));

    frontend.set_insecure(false);
    let found = doctor(&frontend, &[]);
    for text in
        ["failed", "root has no password", "no certificate", "root has connected from 127.0.0.1"]
    {
        assert!(found.contains(text), "'{text}' is not in {found}");
    }
    frontend.stop();
    assert_start_refused(&mut frontend);

    frontend.configure("tls", "prefer");
    frontend.start();
    frontend.expect_end(2, &["tls permits clear text at edit_log_port", "insecure = true"]);
}

/// Restarts each frontend while a client writes through another one. No write may fail.
fn restart_in_turn(cluster: &mut Cluster, client: impl Fn(&Frontend) -> Mariadb, prefix: &str) {
    for at in 0..cluster.frontends.len() {
        let client = client(&cluster.frontends[(at + 1) % cluster.frontends.len()]);
        writing(&client, &format!("{prefix}{at}"), || {
            cluster.frontends[at].stop();
            cluster.frontends[at].start_and_wait();
            cluster.wait_whole();
        });
    }
}

/// Takes a step while a client writes. No write may fail.
fn writing(client: &Mariadb, prefix: &str, step: impl FnOnce()) {
    let results = write_during(client, &format!("CREATE DATABASE {prefix}x{{}}"), |writes| {
        writes.wait(1);
        step();
        writes.wait(2);
    });
    let failed: Vec<_> = results.iter().filter_map(|result| result.as_ref().err()).collect();
    assert!(failed.is_empty(), "{failed:?}");
}

/// `make test-upgrade` takes the same steps with a cluster that the last release has founded.
#[test]
fn an_open_cluster_is_closed_by_the_steps_of_the_changelog_without_a_failed_write() {
    let dir = crate::folder();
    let admit = |_, frontend: &mut Frontend| frontend.configure("trusted_networks", "127.0.0.0/8");
    let mut cluster = Cluster::start_prepared(dir.path(), 3, None, admit);
    restart_in_turn(&mut cluster, Frontend::mariadb, "upgraded");

    let mut ca_file = PathBuf::new();
    writing(&cluster.frontends[0].mariadb(), "certified", || {
        ca_file = distribute_ca(&cluster, dir.path());
    });

    cluster.frontends[0].mariadb().ok("CREATE USER etl IDENTIFIED BY 'own' DEFAULT ROLE db_admin");
    let program = |frontend: &Frontend| with_ca(frontend.mariadb().login("etl", "own"), &ca_file);
    writing(&program(&cluster.frontends[1]), "closed", || cluster.close("chosen"));

    cluster.frontends.iter_mut().for_each(|frontend| frontend.set_insecure(false));
    restart_in_turn(&mut cluster, program, "encrypted");
    let shown = cluster.frontends[0].mariadb().ok("SHOW FRONTENDS");
    assert_eq!(shown.column("Insecure"), ["false"; 3]);

    // A cluster that was closed later admits new frontends in the same way.
    cluster.add_prepared("OBSERVER", 1, |frontend| {
        frontend.set_insecure(false);
        frontend.log_in("root", "chosen");
    });
    cluster.wait_whole();
}
