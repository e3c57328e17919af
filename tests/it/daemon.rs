//! `quorate start --daemon` and `quorate stop` on real processes.

use std::net::TcpListener;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use quorate_tests::{Daemon, Ended, Output, eventually, run_program};
use rustix::process::Signal;

/// Returns state, parent and session of a process, from its `stat` file.
fn stat(process: u32) -> Option<(String, u32, u32)> {
    let text = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let mut fields = text.rsplit_once(") ")?.1.split(' ');
    let (state, parent) = (fields.next()?.to_owned(), fields.next()?.parse().ok()?);
    Some((state, parent, fields.nth(1)?.parse().ok()?))
}

/// Waits until a probe of a frontend answers with this HTTP status and text.
fn wait_probe(daemon: &Daemon, path: &str, status: u16, text: &str) {
    eventually(&format!("{path} answers {status}"), || {
        let response = daemon.get_as("localhost", path)?;
        let is_it = response.starts_with(&format!("HTTP/1.1 {status}")) && response.contains(text);
        is_it.then_some(())
    });
}

#[test]
fn a_daemon_that_cannot_start_says_why_to_who_starts_it_and_leaves_nothing() {
    let dir = crate::folder();
    let mut daemon = Daemon::new(dir.path());
    let taken = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    let port = taken.local_addr().expect("it is bound").port();
    daemon.configure("query_port", port);
    daemon.start(&[]).expect(2, &[&format!("query_port {port}")]);
    assert!(!daemon.meta_dir().exists());

    let mut daemon = Daemon::new(dir.path());
    daemon.configure("priority_networks", "192.0.2.255/32");
    let texts = ["no address of this machine lies in priority_networks", "127.0.0.1 (lo)"];
    daemon.start(&[]).expect(2, &texts);
    assert!(!daemon.meta_dir().exists());

    let mut daemon = Daemon::new(dir.path());
    daemon.start(&["--host_type", "DNS"]).expect(2, &["possible values: IP, FQDN"]);
    daemon.configure("host_type", "DNS");
    daemon.start(&[]).expect(2, &["IP or FQDN"]);
    assert!(!daemon.meta_dir().exists());
}

#[test]
fn a_founding_a_restart_and_a_join_differ_on_the_terminal() {
    let dir = crate::folder();
    let first = Daemon::new(&dir.path().join("fe1"));
    let founded = first.start(&[]).expect(0, &["note: founded the NEW", "fe1/meta had no data"]);
    assert!(founded.starts_with("frontend 1 of") && founded.lines().count() == 1, "{founded}");
    first.stop(&[]).expect(0, &[]);
    let restarted = first.start(&[]);
    assert!(restarted.code == Some(0) && !restarted.err.contains("note:"), "{restarted:?}");

    let second = Daemon::new(&dir.path().join("fe2"));
    first.mariadb().ok(&format!("ALTER SYSTEM ADD OBSERVER '{}'", second.address()));
    second.start(&["--helper", &first.address()]).expect(0, &["note: joined cluster"]);
    let drop = format!("ALTER SYSTEM DROP OBSERVER '{}'", second.address());
    run_program(["sql", "--endpoints", &first.rpc(), &drop]).expect(0, &["cannot return"]);
    let again = format!("{}; {drop}", drop.replace("DROP", "ADD"));
    let terminal = first.mariadb().with(&["-vv".to_owned()]).ok(&again).text;
    assert_eq!(terminal.matches("\nnote: a dropped frontend stops").count(), 1, "{terminal}");
}

#[test]
fn a_second_daemon_is_refused_with_the_process_of_the_first() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    let process = daemon.started(&[]);
    let text = format!("Frontend running as process {process}. Stop it first.");
    daemon.start(&[]).expect(2, &[&text]);
    // A start in the foreground is refused with the same message.
    Ended::of(&mut daemon.command("start", &[])).expect(2, &[&text]);
    daemon.mariadb().ok("CREATE DATABASE unharmed");
}

#[test]
fn a_daemon_serves_once_its_start_returns_and_outlives_its_terminal_until_it_is_stopped() {
    let dir = crate::folder();
    let mut daemon = Daemon::new(dir.path());
    daemon.configure("priority_networks", "127.0.0.0/8");
    let process = daemon.started(&[]);
    daemon.mariadb().ok("SELECT 1");
    let (_, parent, session) = stat(process).expect("the daemon runs");
    assert_eq!(session, process, "the daemon has a session of its own");
    assert_ne!(parent, std::process::id());
    let text = |path: &str| std::fs::read_to_string(dir.path().join(path)).expect("a file exists");
    assert_eq!(text("run/fe.pid"), format!("{process}\n"));
    assert!(text("fe.log").contains("serves"), "{}", daemon.log());
    assert_eq!(text("fe.out"), "");
    let shown = daemon.mariadb().ok("SHOW FRONTENDS");
    assert_eq!(shown.column("IP"), ["127.0.0.1"]);
    daemon.mariadb().ok("CREATE DATABASE kept");

    daemon.stop(&[]).expect(0, &[&format!("process {process}, stopped")]);
    assert!(stat(process).is_none_or(|(state, ..)| state == "Z"), "the daemon has ended");
    assert!(!dir.path().join("run/fe.pid").exists());
    daemon.stop(&[]).expect(0, &["no frontend runs"]);

    daemon.started(&[]);
    assert_eq!(daemon.mariadb().databases("kept").len(), 1);
}

#[test]
fn a_dead_daemons_pid_file_is_no_obstacle() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    let process = daemon.started(&[]);
    daemon.signal(Signal::KILL);
    eventually("the process is gone", || daemon.process().is_none().then_some(()));
    assert!(dir.path().join("run/fe.pid").exists());
    daemon.stop(&[]).expect(0, &["no frontend runs"]);
    assert_ne!(daemon.started(&[]), process);
}

#[test]
fn what_does_not_stop_is_killed_after_the_timeout_and_loses_nothing() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    let process = daemon.started(&[]);
    daemon.mariadb().ok("CREATE DATABASE kept");
    daemon.signal(Signal::STOP);
    let text = format!("process {process} had not stopped after 1 s and was killed");
    daemon.stop(&["--timeout", "1"]).expect(1, &[&text]);
    daemon.started(&[]);
    assert_eq!(daemon.mariadb().databases("kept").len(), 1);
}

#[test]
fn stop_names_a_data_directory_that_is_not_there() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    daemon.stop(&[]).expect(2, &["there is no data directory"]);
}

#[test]
fn a_quick_stop_cuts_long_statements_off() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    daemon.started(&[]);
    let running = sleep(&daemon, 60);
    let asked = Instant::now();
    daemon.stop(&[]).expect(0, &["stopped"]);
    assert!(asked.elapsed() < Duration::from_secs(20), "{:?}", asked.elapsed());
    running.join().expect("the client ends").expect_err("the statement was interrupted");
}

#[test]
fn a_graceful_stop_of_a_leader_hands_over_and_lets_statements_end_while_probes_say_no() {
    let dir = crate::folder();
    let daemons = cluster(dir.path());
    let (leader, other) = (&daemons[0], &daemons[1]);
    let running = sleep(leader, 8);
    wait_probe(leader, "/readyz", 200, "");
    thread::scope(|scope| {
        let stopping = scope.spawn(|| leader.stop(&["-g"]));
        wait_probe(leader, "/readyz", 503, "shutting down");
        wait_probe(leader, "/api/health", 500, "");
        eventually("another frontend leads", || {
            let shown = other.mariadb().run("SHOW FRONTENDS").ok()?;
            let port = shown.cell(("Role", "LEADER"), "EditLogPort")?;
            (port != leader.edit_log_port().to_string()).then_some(())
        });
        other.mariadb().ok("CREATE DATABASE meanwhile");
        eventually("the others know that it stops", || {
            let shown = other.mariadb().run("SHOW FRONTENDS").ok()?;
            let port = shown.cell(("ErrMsg", "shutting down"), "EditLogPort")?;
            (port == leader.edit_log_port().to_string()).then_some(())
        });
        assert!(!running.is_finished(), "the statement still runs");
        stopping.join().expect("the stopping thread does not panic").expect(0, &["stopped"]);
    });
    let slept = running.join().expect("the client ends").expect("the statement was answered");
    assert_eq!(slept.column("slept"), ["0"]);
}

#[test]
fn a_graceful_stop_can_be_hurried() {
    let dir = crate::folder();
    let daemon = Daemon::new(dir.path());
    let process = daemon.started(&[]);
    let running = sleep(&daemon, 60);
    daemon.signal(Signal::USR1);
    wait_probe(&daemon, "/readyz", 503, "");
    daemon.stop(&[]).expect(0, &[&format!("process {process}, stopped")]);
    running.join().expect("the client ends").expect_err("the statement was interrupted");
}

/// Runs `SELECT SLEEP` in a thread, and waits until the frontend has begun it.
fn sleep(daemon: &Daemon, seconds: u32) -> JoinHandle<Result<Output, String>> {
    let client = daemon.mariadb();
    let running = thread::spawn(move || client.run(&format!("SELECT SLEEP({seconds}) AS slept")));
    eventually("the statement runs", || {
        let shown = daemon.mariadb().run("SHOW PROCESSLIST").ok()?;
        shown.column("Info").iter().any(|info| info.contains("SLEEP")).then_some(())
    });
    running
}

/// Starts three frontends that vote. The first one leads.
fn cluster(dir: &Path) -> Vec<Daemon> {
    let first = Daemon::new(&dir.join("fe1"));
    first.started(&[]);
    let mut daemons = vec![first];
    for name in ["fe2", "fe3"] {
        let next = Daemon::new(&dir.join(name));
        next.join("FOLLOWER", &daemons[0]);
        daemons.push(next);
    }
    daemons
}
