//! Probes, metrics, lists and clients learn whether a frontend can serve.

use std::process::Command;
use std::time::{Duration, Instant};

use quorate::faults::POISON;
use quorate_tests::disk_faults::{expose, switch_off, switch_on};
use quorate_tests::watch::{Watch, lsn_of, query};
use quorate_tests::writes::create_databases_during;
use quorate_tests::{Cluster, Ended, Frontend, binary, eventually, modules};
use rustix::process::Signal;
use serde_json::json;

use crate::applications::{seat, seats};
use crate::subscribe::Subscriber;

const NO_CONTACT: &str = "no contact with a leader that has a majority";

/// Waits until `/readyz` answers with a status and a text.
fn wait_probe(frontend: &Frontend, status: u16, text: &str) {
    eventually(&format!("/readyz answers {status} {text}"), || {
        let answer = frontend.get_as("10.9.8.7", "/readyz")?;
        (answer.starts_with(&format!("HTTP/1.1 {status}")) && answer.contains(text)).then_some(())
    });
}

fn wait_all_ready(cluster: &Cluster) {
    cluster.frontends.iter().for_each(|frontend| wait_probe(frontend, 200, "ok"));
}

#[test]
fn leader_follower_and_observer_without_a_majority_say_so_everywhere() {
    let mut cluster = Cluster::start(4);
    cluster.add_observer();
    cluster.wait_whole();
    wait_all_ready(&cluster);
    let leader = cluster.leader(0);
    let [follower, second, third] = [1, 2, 3].map(|step| (leader + step) % 4);
    cluster.frontends[second].kill();
    cluster.frontends[third].kill();
    let left = [leader, follower, 4].map(|at| &cluster.frontends[at]);
    for frontend in left {
        wait_probe(frontend, 503, NO_CONTACT);
        assert!(frontend.get("/livez").starts_with("HTTP/1.1 200"));
        assert!(frontend.get("/api/health").starts_with("HTTP/1.1 500"));
        assert!(frontend.get("/api/bootstrap").contains("FAILED"));
        for metric in ["quorate_ready", "quorate_is_leader", "quorate_leader_node"] {
            assert_eq!(frontend.metric(metric), Some(0.0), "{metric}");
        }
        let read = frontend.mariadb().ok("SHOW DATABASES; SHOW WARNINGS");
        assert!(read.text.contains(NO_CONTACT), "{}", read.text);
        let (status, answer) = frontend.ask("GET", "/v1/config", "");
        assert!(status == 503 && answer.contains(NO_CONTACT), "{status} {answer}");
    }
    let shown = left[1].mariadb().ok("SHOW FRONTENDS");
    assert!(!shown.column("Role").contains(&"LEADER"), "{}", shown.text);
    // After six seconds the leader sends heartbeats again. They must not count as contact.
    eventually("the contact has been lost for ten seconds", || {
        for frontend in left {
            assert_eq!(frontend.metric("quorate_ready"), Some(0.0));
        }
        (left[1].metric("quorate_leader_silence_seconds")? > 10.0).then_some(())
    });

    cluster.frontends[second].start();
    for at in [leader, follower, second, 4] {
        wait_probe(&cluster.frontends[at], 200, "ok");
    }
}

#[test]
fn a_frontend_that_restarts_alone_is_not_ready_and_admits_only_operators() {
    let mut cluster = Cluster::start(2);
    cluster.frontends[0].mariadb().ok("CREATE USER etl IDENTIFIED BY 'secret'");
    cluster.close("closed");
    cluster.frontends[0].stop();
    cluster.frontends[1].kill();
    cluster.frontends[0].start();
    wait_probe(&cluster.frontends[0], 503, "there was none since the start");
    let root = cluster.frontends[0].mariadb();
    let shown = root.ok("SHOW FRONTENDS");
    let problem = shown.of_frontend(&cluster.frontends[0], "ErrMsg").unwrap_or_default();
    assert!(problem.contains(NO_CONTACT), "{}", shown.text);
    let etl = root.login("etl", "secret");
    etl.error("SELECT 1", "only users with the privilege OPERATE");

    cluster.frontends[1].start();
    wait_all_ready(&cluster);
    etl.ok("SELECT 1");

    root.ok("ADMIN SET FRONTEND CONFIG ('login_without_majority_seconds' = '0')");
    cluster.frontends[0].stop();
    cluster.frontends[1].kill();
    cluster.frontends[0].start();
    wait_probe(&cluster.frontends[0], 503, "there was none since the start");
    assert_eq!(etl.ok("SELECT CURRENT_USER()").rows(), [["'etl'@'%'"]]);
}

#[test]
fn a_frontend_that_is_blocked_at_a_command_lets_its_clients_go() {
    let mut cluster = Cluster::start_with(1, Some(modules::SEATS));
    cluster.add_prepared("OBSERVER", 0, |it| it.set_environment(POISON, "stall:arsenic"));
    cluster.wait_whole();
    wait_all_ready(&cluster);
    let [leader, observer] = [0, 1].map(|at| &cluster.frontends[at]);
    let root = leader.mariadb();
    root.ok("CREATE USER etl IDENTIFIED BY 'secret'");
    root.ok("ADMIN SET FRONTEND CONFIG ('login_without_majority_seconds' = '1')");
    let (watch, show) = (watch_seats(observer), json!({"show": "aida"}));
    let events = seats(observer).follow("").expect("it is allowed");
    let mut subscriber = Subscriber::start(&[observer, leader], &["--progress"]);
    subscriber.until(|line| line["kind"] == "progress");

    let poisoned = json!({"show": "aida", "seat": 13, "guest": "arsenic"});
    assert_eq!(seats(leader).call("reserve", &poisoned).status, 200);
    let lsn = lsn_of(seats(leader).call("taken", &show).position());

    // The subscriber gets that LSN only from the leader.
    subscriber.until(|line| line["complete_lsn"].as_u64() >= Some(lsn));
    let last = events.last().expect("the stream tells why it ends");
    assert_eq!((&*last.name, &last.data["error"]), ("quorate.error", &json!("NO_LEADER")));
    assert_eq!(watch.end(), (503, "NO_LEADER".to_owned()));

    // A client that comes back is sent on, and learns nothing about the command of another user.
    let refused = seats(observer).follow("").expect_err("the observer is still blocked");
    assert_eq!(refused.error(), (503, "NO_LEADER"));
    assert!(!refused.body.to_string().contains("ABORT"), "{refused:?}");
    assert_eq!(seats(observer).call("taken", &show).status, 503);
    observer.mariadb().error("SELECT * FROM seats.seats", "ERROR 1105 (08S01)");

    // The observer hears the leader, but will never apply this statement.
    root.ok("DROP USER etl");
    let etl = observer.mariadb().login("etl", "secret");
    etl.error("SELECT 1", "only users with the privilege OPERATE");
}

#[test]
fn a_frontend_that_may_lack_a_user_does_not_call_the_login_wrong_at_any_port() {
    // The user `ann` with the password `secret`.
    const BASIC: &str = "Authorization: Basic YW5uOnNlY3JldA==";
    const UNKNOWN: &str = "does not know the login";
    let mut cluster = Cluster::start_with(1, Some(modules::SEATS));
    cluster.add_observer();
    cluster.wait_whole();
    cluster.close("closed");
    cluster.frontends[1].stop();
    cluster.frontends[0].mariadb().ok("CREATE USER ann IDENTIFIED BY 'secret'");
    cluster.frontends[0].kill();
    cluster.frontends[1].start();
    let observer = &cluster.frontends[1];
    wait_probe(observer, 503, NO_CONTACT);

    observer.mariadb().login("ann", "secret").error("SELECT 1", UNKNOWN);
    let mut sql = Command::new(binary());
    sql.args(["sql", "--endpoints", &observer.rpc(), "--user", "ann", "SELECT 1"]);
    Ended::of(sql.env("QUORATE_PASSWORD", "secret")).expect(1, &["(08S01)", UNKNOWN]);
    let (status, body) = observer.ask_with("POST", "/taken", &format!("{BASIC}\r\n"), "{}");
    assert!(status == 503 && body.contains(UNKNOWN), "{status} {body}");

    // Users whose login is right may read the metrics here. That must not let everybody in.
    for login in [BASIC, "Authorization: Bearer qrt_guessed"] {
        let answer = observer.get_as(&format!("localhost\r\n{login}"), "/metrics");
        let answer = answer.expect("the frontend serves HTTP");
        assert!(answer.starts_with("HTTP/1.1 503"), "{answer}");
    }
    assert!(observer.get("/metrics").starts_with("HTTP/1.1 401"));
}

fn watch_seats(frontend: &Frontend) -> Watch {
    let queries = json!({"it": query("taken", json!({"show": "aida"}))});
    Watch::open(&seats(frontend), &queries).expect("it is allowed")
}

#[test]
fn an_election_leaves_the_other_frontends_ready() {
    let mut cluster = Cluster::start_with(3, Some(modules::SEATS));
    cluster.add_observer();
    cluster.wait_whole();
    wait_all_ready(&cluster);
    let leader = cluster.leader(0);
    let others = [(leader + 1) % 3, (leader + 2) % 3, 3];
    let streams = others.map(|at| {
        let frontend = &cluster.frontends[at];
        (watch_seats(frontend), seats(frontend).follow("topics=changes").expect("it is allowed"))
    });
    cluster.frontends[leader].kill();
    let killed = Instant::now();
    let others = others.map(|at| &cluster.frontends[at]);
    eventually("the contact with the old leader has run out", || {
        for frontend in others {
            let answer = frontend.get("/readyz");
            assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        }
        (killed.elapsed() > Duration::from_secs(5)).then_some(())
    });

    assert_eq!(seats(others[0]).call("reserve", &seat(1)).status, 200);
    for (mut watch, mut events) in streams {
        watch.catch_up();
        assert_eq!(watch.results["it"], json!({"result": [1]}));
        assert_eq!(events.next().expect("the stream goes on").name, "changes");
    }
}

#[test]
fn a_follower_whose_reads_would_wait_for_its_disk_is_not_ready_until_it_keeps_up() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 3, None, |at, frontend| {
        if at == 2 {
            expose(dir.path(), frontend, "fe3/meta/log/db");
        }
    });
    let leader = &cluster.frontends[0];
    let term = leader.metric("quorate_term");
    create_databases_during(&leader.mariadb(), |_| {
        switch_on(dir.path(), "slow 3000");
        wait_probe(&cluster.frontends[2], 503, "catching up");
        for healthy in &cluster.frontends[..2] {
            assert_eq!(healthy.metric("quorate_ready"), Some(1.0));
        }
        switch_off(dir.path());
        wait_all_ready(&cluster);
    });
    assert_eq!(leader.metric("quorate_term"), term);
}

#[test]
fn all_frontends_stay_ready_if_all_disks_are_slow() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 3, None, |_, frontend| {
        expose(dir.path(), frontend, "meta/log/db");
    });
    wait_all_ready(&cluster);
    let client = cluster.frontends[0].mariadb();
    switch_on(dir.path(), "slow 1500");
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            (0..6).for_each(|number| drop(client.ok(&format!("CREATE DATABASE d{number}"))));
        });
        eventually("the writes have ended", || {
            for frontend in &cluster.frontends {
                let answer = frontend.get("/readyz");
                assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
            }
            writer.is_finished().then_some(())
        });
    });
}

#[test]
fn probes_answer_while_a_frontend_waits_to_join() {
    let cluster = Cluster::start(1);
    let dir = crate::folder();
    let mut waiting = Frontend::new(dir.path(), Some(cluster.frontends[0].address()), None);
    waiting.start();
    wait_probe(&waiting, 503, "waiting to join: ");
    assert_eq!(waiting.get("/readyz").matches("waiting to join").count(), 1);
    assert!(waiting.get("/livez").starts_with("HTTP/1.1 200"));
    assert_eq!(waiting.metric("quorate_ready"), Some(0.0));
    let add = format!("ALTER SYSTEM ADD FOLLOWER \"{}\"", waiting.address());
    cluster.frontends[0].mariadb().ok(&add);
    wait_probe(&waiting, 200, "ok");
    for metric in [
        "process_cpu_seconds_total",
        "process_resident_memory_bytes",
        "process_open_fds",
        "quorate_disk_free_bytes",
        "quorate_disk_size_bytes",
    ] {
        assert!(waiting.metric(metric) > Some(0.0), "{metric}");
    }
}

#[test]
fn a_frontend_that_stops_is_not_ready_and_serves_until_a_second_signal() {
    let dir = crate::folder();
    let mut frontend = Frontend::new(dir.path(), None, None);
    frontend.configure("stop_delay_seconds", 60);
    frontend.start_and_wait();
    frontend.signal(Signal::TERM);
    let signalled = Instant::now();
    wait_probe(&frontend, 503, "shutting down");
    frontend.mariadb().ok("CREATE DATABASE meanwhile");
    frontend.signal(Signal::TERM);
    assert_eq!(frontend.wait_end(), Some(0));
    assert!(signalled.elapsed() < Duration::from_secs(60));
}
