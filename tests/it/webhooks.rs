//! Webhooks of a real cluster. The receiver accepts only what PyPI's `standardwebhooks` verifies.

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_tests::lake::Python;
use quorate_tests::{Cluster, Frontend, Mariadb, Server, eventually, eventually_within, lake};
use serde_json::Value;
use tempfile::TempDir;

/// Time for a delivery. The lease of a killed worker lasts 30 seconds.
const PATIENCE: Duration = Duration::from_secs(150);
const COMMITS_MAX: usize = 50_000;

/// A cluster with the table `lake.shop.orders`, and the receivers of `receiver.py`.
struct Site {
    cluster: Cluster,
    _receiver: Server,
    dir: TempDir,
}

impl Site {
    fn start(size: usize) -> Self {
        let (dir, mut python) = (crate::folder(), Python::new().program("python"));
        let receiver = Server::start(python.arg("receiver.py").arg(dir.path()));
        let file = dir.path().join("webhooks.conf");
        eventually("the receiver listens", || file.exists().then_some(()));
        let cluster = Cluster::start_prepared(dir.path(), size, None, |_, frontend| {
            frontend.configure("lake_webhooks_file", file.display());
        });
        lake::create(&cluster, &dir.path().join("lake"));
        let site = Self { cluster, _receiver: receiver.expect("Python starts"), dir };
        site.sql().ok("CREATE DATABASE lake.shop; CREATE TABLE lake.shop.orders (id INT)");
        site
    }

    fn sql(&self) -> Mariadb {
        self.cluster.frontends[0].mariadb()
    }

    /// Returns the events in the order of their first arrival.
    fn events(&self) -> Vec<Value> {
        let lines = fs::read_to_string(self.dir.path().join("events.jsonl")).unwrap_or_default();
        let events = lines.lines().map_while(|line| serde_json::from_str::<Value>(line).ok());
        let mut ids = BTreeSet::new();
        events.filter(|event| ids.insert(event["id"].to_string())).collect()
    }

    fn await_more_events(&self) {
        let wanted = self.events().len() + 3;
        eventually_within(PATIENCE, "events arrive", || {
            (self.events().len() >= wanted).then_some(())
        });
    }

    fn await_cell(&self, webhook: &str, column: &str, part: &str) {
        eventually_within(PATIENCE, &format!("{column} of {webhook} has {part}"), || {
            let all =
                self.sql().run("SET read_consistency = 'linearizable'; SHOW WEBHOOKS").ok()?;
            all.cell(("Name", webhook), column)?.contains(part).then_some(())
        });
    }
}

fn commit(number: usize) -> String {
    format!("ALTER TABLE lake.shop.orders SET ('number' = '{number}')")
}

#[test]
fn no_event_is_missing_or_out_of_order_when_leaders_are_killed() {
    let mut site = Site::start(3);
    site.sql().ok("CREATE WEBHOOK w ON TABLE lake.shop.orders TO flaky");
    let clients: Vec<_> = site.cluster.frontends.iter().map(Frontend::mariadb).collect();
    let stop = Arc::new(AtomicBool::new(false));
    let stopped = Arc::clone(&stop);
    let writer = std::thread::spawn(move || {
        let numbers = (0..COMMITS_MAX).take_while(|_| !stopped.load(Ordering::Relaxed));
        numbers.filter(|number| clients[number % 3].run(&commit(*number)).is_ok()).count()
    });
    for _ in 0..2 {
        site.await_more_events();
        let leader = site.cluster.leader(0);
        site.cluster.frontends[leader].kill();
        site.cluster.frontends[leader].start_and_wait();
        site.cluster.wait_whole();
    }
    stop.store(true, Ordering::Relaxed);
    let acknowledged = writer.join().expect("the writer ends");
    eventually("the last commit succeeds", || site.sql().run(&commit(COMMITS_MAX)).ok());
    site.await_cell("w", "State", "IDLE");

    let logged =
        site.sql().ok("SELECT Lsn FROM quorate.changes WHERE Action = 'alter' ORDER BY Lsn");
    let logged: Vec<_> = logged.column("Lsn").iter().map(|lsn| format!("1:{lsn}")).collect();
    let arrived: Vec<_> = site.events().iter().map(|event| event["position"].clone()).collect();
    assert_eq!(arrived, logged);
    assert!(arrived.len() > acknowledged);
}

#[test]
fn bad_receivers_are_named_and_a_revoked_role_ends_the_events() {
    let site = Site::start(1);
    site.sql().ok("CREATE USER ann IDENTIFIED BY 'a long secret'; \
                   CREATE USER bob IDENTIFIED BY 'a long secret'; \
                   CREATE ROLE base; CREATE ROLE team; \
                   GRANT SELECT ON TABLE lake.shop.orders TO ROLE base; \
                   GRANT base TO ROLE team; GRANT team TO USER ann; \
                   CREATE WEBHOOK w ON CATALOG lake TO good FOR USER ann; \
                   CREATE WEBHOOK unlisted ON CATALOG lake TO good FOR USER bob");
    let bad = [("redirecting", "final url"), ("endless", "more than"), ("slow", "time limit")];
    for (name, _) in bad {
        site.sql().ok(&format!("CREATE WEBHOOK {name} ON CATALOG lake TO {name}"));
    }
    site.sql().ok(&format!("CREATE TABLE lake.shop.pay (id INT); {}", commit(1)));
    site.await_cell("w", "State", "IDLE");
    site.sql().ok(&format!("REVOKE team FROM USER ann; {}", commit(2)));
    site.await_cell("w", "State", "IDLE");
    site.await_cell("unlisted", "Message", "add owner = bob");
    for (name, advice) in bad {
        site.await_cell(name, "Message", advice);
    }
    let types: Vec<_> = site.events().iter().map(|event| event["type"].clone()).collect();
    assert_eq!(types, ["quorate.alter"]);
    let lag = r#"quorate_lake_webhook_lag_seconds{webhook="slow"}"#;
    eventually("the lag shows", || site.cluster.frontends[0].metric(lag).filter(|lag| *lag > 0.0));
}
