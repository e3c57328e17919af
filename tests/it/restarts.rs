//! A start that fails for a passing state of the machine exits with code 1, so that a supervisor
//! repeats it. The same failure after a change of the setting exits with code 2.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::Path;

use quorate::security::issue::secret;
use quorate_tests::prove::network::Namespaces;
use quorate_tests::{Daemon, Ended, Frontend, eventually};
use rustix::process::Signal;

/// Starts a frontend in the foreground, which must fail.
fn failed(daemon: &Daemon, more: &[&str]) -> Ended {
    Ended::of(daemon.command("start", &[]).args(more))
}

/// Checks that a start fails with code 1 while a file or folder is away, and with code 2 if its key
/// names another path that is missing.
fn assert_may_come_later(daemon: &Daemon, key: &str, path: &Path) {
    let away = path.with_extension("away");
    fs::rename(path, &away).expect("a test may move files");
    // Nothing can be created below a link that leads nowhere, as below a missing mount.
    std::os::unix::fs::symlink("missing/volume", path).expect("a test may create links");
    failed(daemon, &[]).expect(1, &[&path.to_string_lossy()]);
    let changed = format!("{key}={}/other", path.display());
    failed(daemon, &["--set", &changed]).expect(2, &[]);
    fs::remove_file(path).and_then(|()| fs::rename(away, path)).expect("a test may move files");
}

#[test]
fn ports_files_and_locks_that_may_come_later_are_no_wrong_settings() {
    let dir = crate::folder();
    let path = |name: &str| dir.path().join(name);
    let mut daemon = Daemon::new(&path("fe"));
    fs::create_dir(path("tls")).expect("a test may create folders");
    fs::write(path("tls/cluster.secret"), secret()).expect("a test may write files");
    fs::write(path("engines"), "").expect("a test may write files");
    fs::write(path("receivers"), "").expect("a test may write files");
    let named = [
        ("tls_dir", path("tls")),
        ("lake_engines_file", path("engines")),
        ("receivers_file", path("receivers")),
        ("sys_log_dir", path("logs")),
        ("pid_dir", path("run")),
    ];
    named.iter().for_each(|(key, path)| daemon.configure(key, path.display()));
    daemon.started(&[]);
    daemon.stop(&[]).expect(0, &[]);

    for (key, path) in &named {
        assert_may_come_later(&daemon, key, path);
    }
    fs::write(path("engines"), "no pair").expect("a test may write files");
    failed(&daemon, &[]).expect(2, &["line 1"]);
    fs::write(path("engines"), "").expect("a test may write files");

    let taken = TcpListener::bind(("127.0.0.1", daemon.http_port())).expect("the port is free");
    failed(&daemon, &[]).expect(1, &["http_port"]);
    daemon.start(&["--set", "sys_log_level=warn"]).expect(1, &["http_port"]);
    drop(taken);
    let other = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    let changed = format!("http_port={}", other.local_addr().expect("it is bound").port());
    failed(&daemon, &["--set", &changed]).expect(2, &["http_port"]);

    let tool = File::open(daemon.meta_dir().join("lock")).expect("the lock file stays");
    tool.lock_shared().expect("no frontend runs");
    failed(&daemon, &[]).expect(1, &["is in use"]);
    drop(tool);

    let (meta_dir, away) = (daemon.meta_dir(), path("volume"));
    fs::rename(&meta_dir, &away).expect("a test may move files");
    std::os::unix::fs::symlink(path("mounted"), &meta_dir).expect("a test may create links");
    failed(&daemon, &[]).expect(1, &["meta_dir", "is not there yet"]);
    fs::rename(&away, path("mounted")).expect("a test may move files");
    daemon.started(&[]);
}

#[test]
fn a_frontend_that_is_stopping_frees_its_lock_by_itself() {
    let dir = crate::folder();
    let mut daemon = Daemon::new(dir.path());
    daemon.configure("stop_delay_seconds", 60);
    let process = daemon.started(&[]);
    failed(&daemon, &[]).expect(2, &["Stop it first"]);
    quorate_tests::send_signal(process, Signal::TERM);
    eventually("a start may be repeated", || (failed(&daemon, &[]).code == Some(1)).then_some(()));
    daemon.start(&[]).expect(1, &["Stop it first"]);
}

#[test]
fn an_address_that_the_machine_has_not_got_yet_is_no_wrong_setting() {
    if !Namespaces::are_allowed() {
        eprintln!("skipped: network namespaces need root and the command `ip`");
        return;
    }
    // Each start has a network of its own, with nothing but a loopback interface.
    let machine = |more: &str| {
        let script = format!("ip link set lo up && {more} exec \"$@\"");
        ["unshare", "-n", "sh", "-c", &script, "-"].map(str::to_owned).into()
    };
    for key in ["priority_networks", "frontend_address", "bind_address"] {
        let dir = crate::folder();
        let mut frontend = Frontend::new(dir.path(), None, None);
        frontend.configure(key, "192.0.2.7");
        frontend.configure("stop_delay_seconds", 0);
        frontend.wrapper = machine("");
        frontend.start();
        frontend.expect_end(2, &["192.0.2.7"]);
        assert!(!frontend.log().contains("--set:1"), "{}", frontend.log());

        frontend.wrapper = machine("ip address add 192.0.2.7/32 dev lo &&");
        frontend.start();
        eventually("it serves", || frontend.log().contains("serves clients").then_some(()));
        frontend.kill();

        frontend.wrapper = machine("");
        frontend.start();
        frontend.expect_end(1, &["192.0.2.7"]);
        frontend.configure(key, "192.0.2.8");
        frontend.start();
        frontend.expect_end(2, &["192.0.2.8"]);
    }
}
