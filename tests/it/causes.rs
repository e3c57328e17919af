//! `SHOW FRONTENDS` and `quorate status` give the error that keeps a frontend out or behind.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate::compile_cache::COMPILED_MODULES;
use quorate::storage::{Note, Notes};
use quorate_tests::files::files;
use quorate_tests::{Ca, Cluster, Daemon, Frontend, disk_faults, eventually, modules, run_program};
use rustix::process::Signal;
use serde_json::Value;

/// Waits until `asked` shows a problem of this kind and with this text for `frontend`. Checks that
/// `ErrMsg` has it too.
pub fn wait_problem(asked: &Frontend, frontend: &Frontend, kind: &str, text: &str) {
    let mut last_seen = String::new();
    eventually(&format!("a problem {kind} says '{text}'"), || {
        let shown = asked.mariadb().run("SHOW FRONTENDS").ok()?;
        let (list, message) =
            (shown.of_frontend(frontend, "Problems")?, shown.of_frontend(frontend, "ErrMsg")?);
        if last_seen != list {
            println!("{list}");
            list.clone_into(&mut last_seen);
        }
        // The client doubles each backslash.
        let problems: Vec<Value> = serde_json::from_str(&list.replace(r"\\", r"\")).ok()?;
        let says = |problem: &Value| problem["text"].as_str().is_some_and(|it| it.contains(text));
        let is_listed = problems.iter().any(|problem| problem["kind"] == kind && says(problem));
        (is_listed && message.contains(text)).then_some(())
    });
}

fn wait_healthy(frontend: &Frontend) {
    eventually("the cluster is healthy", || {
        (run_program(["status", "--endpoints", &frontend.rpc()]).code == Some(0)).then_some(())
    });
}

/// Starts a leader and an observer, which can be left out without a loss of the majority.
fn leader_and_observer(dir: &Path, prepare: impl Fn(&mut Frontend)) -> [Frontend; 2] {
    let mut cluster = Cluster::start_prepared(dir, 1, Some(modules::KV), |_, it| prepare(it));
    cluster.add_prepared("OBSERVER", 0, prepare);
    cluster.wait_whole();
    let observer = cluster.frontends.remove(1);
    [cluster.frontends.remove(0), observer]
}

fn secret(dir: PathBuf) -> String {
    let dir = dir.display().to_string();
    run_program(["cert", "create-secret", "--dir", &dir]).expect(0, &[]);
    dir
}

fn restart_with_tls_dir(frontend: &mut Frontend, tls_dir: &str) {
    frontend.kill();
    frontend.configure("tls_dir", tls_dir);
    frontend.start();
}

#[test]
fn a_frozen_process_a_closed_port_another_cluster_and_tls_on_one_side_are_told_apart() {
    let dir = crate::folder();
    let [leader, mut observer] = leader_and_observer(dir.path(), |_| {});

    observer.signal(Signal::STOP);
    wait_problem(&leader, &observer, "unreachable", "no answer within");

    restart_with_tls_dir(&mut observer, &secret(dir.path().join("secret")));
    wait_problem(&leader, &observer, "unreachable", "the other side requires TLS");
    run_program(["status", "--json", "--endpoints", &leader.rpc()]).expect(4, &["requires TLS"]);
    wait_problem(&observer, &leader, "unreachable", "the other side does not use TLS");
    wait_problem(&observer, &observer, "replication_failed", "the other side does not use TLS");

    observer.kill();
    wait_problem(&leader, &observer, "unreachable", "the connection was refused");

    let mut stranger = Frontend::new(&dir.path().join("stranger"), None, Some(modules::KV));
    stranger.ports = observer.ports;
    stranger.start_and_wait();
    wait_problem(&leader, &observer, "unreachable", "another frontend runs at its address");
}

#[test]
fn another_secret_and_a_certificate_of_another_ca_are_named() {
    let dir = crate::folder();
    let shared = secret(dir.path().join("shared"));
    let [mut leader, mut observer] =
        leader_and_observer(dir.path(), |frontend| frontend.configure("tls_dir", &shared));
    restart_with_tls_dir(&mut observer, &secret(dir.path().join("other")));
    wait_problem(&leader, &observer, "unreachable", "cluster.secret");

    let [ours, theirs] = ["ours", "theirs"].map(|name| Ca::new(&dir.path().join(name)));
    restart_with_tls_dir(&mut observer, &theirs.node("127.0.0.1").to_string_lossy());
    leader.kill();
    ours.secure(&mut leader, "require");
    leader.start_and_wait();
    wait_problem(&leader, &observer, "unreachable", "TLS failed: invalid peer certificate");
}

#[test]
fn a_start_that_has_lost_a_setting_fails_or_says_so_at_the_terminal() {
    let dir = crate::folder();
    let [first, second] = ["fe1", "fe2"].map(|name| Daemon::new(&dir.path().join(name)));
    let tls_dir = format!("tls_dir={}", secret(dir.path().join("secret")));
    let with_tls = ["--set", tls_dir.as_str()];
    first.started(&with_tls);
    first.mariadb().ok(&format!("ALTER SYSTEM ADD OBSERVER \"{}\"", second.address()));
    let helper = first.address();
    let more = ["--helper", helper.as_str(), "--set", "http_hosts=catalog"];
    second.started(&[&with_tls[..], &more[..]].concat());
    second.stop(&[]).expect(0, &[]);

    second.start(&[]).expect(2, &["tls_dir was set at the last start"]);
    second.start(&with_tls).expect(0, &["http_hosts was set at the last start"]);
    second.stop(&[]).expect(0, &[]);

    // This is all that an earlier start in a network leaves of its address.
    let notes = Notes::Folder(second.meta_dir());
    notes.set(Note::Host, Some("192.0.2.7".to_owned())).expect("a test may write files");
    let ended = second.start(&with_tls);
    assert_ne!(ended.code, Some(0), "{ended:?}");
    assert!(ended.err.contains("registered at 192.0.2.7"), "{ended:?}");
    assert!(ended.err.contains("priority_networks"), "{ended:?}");
}

#[test]
fn a_frontend_whose_files_would_stop_its_next_start_is_not_healthy_and_may_not_stop() {
    let dir = crate::folder();
    let (conf, keys) = (dir.path().join("fe.conf"), dir.path().join("storage.keys"));
    let write = |file: &Path, text: &str| fs::write(file, text).expect("a test may write files");
    let good = format!("storage_keys_file = {}\n", keys.display());
    write(&conf, &good);
    write(&keys, "");
    let [leader, observer] = leader_and_observer(dir.path(), |frontend| {
        frontend.set_environment("QUORATE_CONF", &conf.to_string_lossy());
    });
    let (rpc, address) = (leader.rpc(), observer.address());
    let status = ["status", "--endpoints", &rpc, "--can-stop", &address];

    write(&conf, &format!("{good}query_mem_limit = much\n"));
    wait_problem(&leader, &observer, "cannot_restart", "fe.conf:2");
    run_program(status).expect(6, &["degraded", "could not start again"]);
    write(&conf, &good);
    wait_healthy(&leader);
    run_program(status).expect(0, &[]);

    let format = observer.meta_dir().join("format");
    let intact = fs::read_to_string(&format).expect("each data directory has the file");
    write(&format, "");
    wait_problem(&leader, &observer, "cannot_restart", "format is damaged");
    run_program(status).expect(6, &["degraded", "could not start again"]);
    write(&format, &intact);
    wait_healthy(&leader);

    write(&keys, "AWS_ENDPOINT_URL=127.0.0.1:1\n");
    wait_problem(&leader, &observer, "cannot_restart", "storage_keys_file");
}

#[test]
fn without_a_majority_the_status_and_new_frontends_name_the_recovery() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_with(2, Some(modules::KV));
    cluster.frontends[1].kill();
    let (survivor, lost) = (&cluster.frontends[0], &cluster.frontends[1]);
    let status = eventually("there is no majority", || {
        let ended = run_program(["status", "--json", "--endpoints", &survivor.rpc()]);
        (ended.code == Some(5)).then_some(ended)
    });
    status.expect(5, &["quorate recover", "restore a backup"]);

    let [mut stranger, mut successor] = ["stranger", "successor"]
        .map(|name| Frontend::new(&dir.path().join(name), Some(survivor.address()), None));
    successor.ports = lost.ports;
    for frontend in [&mut stranger, &mut successor] {
        frontend.start();
        eventually("the new frontend names the recovery", || {
            frontend.log().contains("quorate recover").then_some(())
        });
    }
}

#[test]
fn a_frontend_that_cannot_join_has_the_reason_in_its_row() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    cluster.close("secret");
    let leader = &cluster.frontends[0];
    let mut joiner = Frontend::new(&dir.path().join("joiner"), Some(leader.address()), None);
    leader.mariadb().ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", joiner.address()));

    joiner.configure("tls_dir", secret(dir.path().join("secret")));
    joiner.start();
    wait_problem(leader, &joiner, "not_joined", "the other side requires TLS");

    restart_with_tls_dir(&mut joiner, "");
    wait_problem(leader, &joiner, "not_joined", "start it with --join-token");
}

#[test]
fn a_new_address_that_the_others_refuse_is_named_in_the_row_of_the_old_one() {
    let dir = crate::folder();
    let [leader, mut observer] = leader_and_observer(dir.path(), |_| {});
    let mut registered = Frontend::new(&dir.path().join("registered"), None, None);
    observer.kill();
    observer.swap_ports(&mut registered);
    observer.configure("frontend_address", "127.0.0.9");
    observer.configure("bind_address", "127.0.0.1");
    observer.start();
    wait_problem(&leader, &registered, "moved", "does not answer at 127.0.0.9");
}

#[test]
fn a_follower_and_an_observer_that_cannot_store_a_snapshot_say_why_until_they_can() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::KV), |_, frontend| {
        frontend.configure("log_retention_entries", 1);
    });
    let leader = &cluster.frontends[0];
    leader.mariadb().ok("CREATE USER a; CREATE USER b; ALTER SYSTEM CREATE IMAGE");
    eventually("the log is purged", || (leader.metric("quorate_purged_lsn")? > 0.0).then_some(()));

    let mut exposed = Vec::new();
    for kind in ["FOLLOWER", "OBSERVER"] {
        // Each has its own library, because a running process must not see its file replaced.
        let faults = dir.path().join(kind);
        fs::create_dir(&faults).expect("a test may create folders");
        disk_faults::switch_on(&faults, "write 28");
        let at = cluster.add_prepared(kind, 0, |it| disk_faults::expose(&faults, it, "incoming-"));
        let (leader, behind) = (&cluster.frontends[0], &cluster.frontends[at]);
        wait_problem(leader, behind, "replication_failed", "No space left on device");
        exposed.push(faults);
    }

    exposed.iter().for_each(|faults| disk_faults::switch_off(faults));
    wait_healthy(&cluster.frontends[0]);
}

#[test]
fn a_module_whose_compilation_was_killed_is_reported_and_compiled_again_after_a_pause() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_with(1, Some(modules::KV));
    let frontend = &mut cluster.frontends[0];
    frontend.module(&["install", modules::KV_TWIN]).expect(0, &[]);
    frontend.kill();
    let digest = xtask::sha256(modules::KV_TWIN.as_ref()).expect("the module is built");
    let mut artefacts = files(&frontend.meta_dir().join("modules"), ".module");
    artefacts.retain(|path| path.to_string_lossy().contains(&digest));
    interrupt_compilations(&artefacts, dir.path());

    frontend.set_environment(COMPILED_MODULES, "");
    frontend.start_and_wait();
    wait_problem(frontend, frontend, "module_failed", "kv@1.0.1: this program has ended 8 times");

    end_pauses(&artefacts);
    wait_healthy(frontend);
    eventually("the module is acknowledged", || {
        frontend.mariadb().run("ACTIVATE MODULE 'kv@1.0.1'").ok()
    });
}

/// Moves compiled modules of a stopped frontend to `aside`, and leaves what eight kills during their
/// compilation would. The pause after so many outlasts a test.
pub fn interrupt_compilations(artefacts: &[PathBuf], aside: &Path) {
    assert!(!artefacts.is_empty(), "the module was compiled");
    for artefact in artefacts {
        let name = artefact.file_name().expect("a file has a name");
        fs::rename(artefact, aside.join(name)).expect("a test may move files");
        fs::write(artefact.with_extension("ended"), "7").expect("a test may write files");
        fs::write(artefact.with_extension("compiling"), "").expect("a test may write files");
    }
}

fn end_pauses(artefacts: &[PathBuf]) {
    for artefact in artefacts {
        let count = File::open(artefact.with_extension("ended")).expect("the count exists");
        let yesterday = SystemTime::now() - Duration::from_hours(24);
        count.set_modified(yesterday).expect("a test may change its files");
    }
}

#[test]
fn adding_a_follower_beside_a_dead_one_names_it_and_advises_to_drop_it() {
    let dir = crate::folder();
    let mut cluster = Cluster::start_with(3, Some(modules::KV));
    let [leader, dead, _] = cluster.leader_and_followers();
    let client = cluster.frontends[leader].mariadb();
    let add = || {
        let new = Frontend::new(dir.path(), None, None).address();
        client.ok(&format!("ALTER SYSTEM ADD FOLLOWER \"{new}\"; SHOW WARNINGS")).text
    };
    let warnings = add();
    assert!(warnings.contains("odd number") && !warnings.contains("DROP"), "{warnings}");

    cluster.frontends[dead].kill();
    let warnings = add();
    let advice = format!("ALTER SYSTEM DROP FOLLOWER \"{}\"", cluster.frontends[dead].address());
    assert!(warnings.contains(&advice) && warnings.matches("DROP").count() == 1, "{warnings}");
}
