//! The life of a module beside the catalog, as an operator sees it.

use quorate_tests::{Cluster, Mariadb, Output, eventually, modules};
use serde_json::Value;

use crate::subscribe::Subscriber;

/// Runs statements of the module `kv`.
fn kv(client: &Mariadb, statements: &str) -> Output {
    client.ok(&format!("SET module = 'kv'; {statements}"))
}

/// Returns a cell of the row of `SHOW MODULES` that has the value `row.1` in the column `row.0`.
fn cell(client: &Mariadb, row: (&str, &str), column: &str) -> Option<String> {
    client.ok("SHOW MODULES").cell(row, column).map(str::to_owned)
}

pub fn install(client: &Mariadb, file: &str, module: &str) {
    client.ok(&format!("INSTALL MODULE FROM '{file}'"));
    eventually("every frontend has acknowledged the module", || {
        let plan = client.ok(&format!("EXPLAIN ACTIVATE MODULE '{module}' BESIDE"));
        let verdict = plan.cell(("Property", "Verdict"), "Value")?;
        (verdict == "it would be activated").then_some(())
    });
}

fn finding(shown: &Output, subject: &str) -> String {
    let found = shown.cell(("Subject", subject), "Finding");
    found.unwrap_or_else(|| panic!("nothing about {subject}: {}", shown.text)).to_owned()
}

#[test]
fn a_module_beside_is_checked_replaced_migrated_and_removed_while_the_catalog_stays() {
    let mut cluster = Cluster::start(3);
    let at = cluster.follower();
    let client = cluster.frontends[at].mariadb();
    install(&client, modules::KV, "kv@1.0.0");
    client.error("ACTIVATE MODULE 'kv@1.0.0'", "To keep both modules active, add BESIDE");
    cluster.frontends[at].module(&["check", "kv@1.0.0", "--beside"]).expect(0, &[]);
    cluster.frontends[at].module(&["activate", "kv@1.0.0", "--beside"]).expect(0, &[]);
    assert_eq!(cell(&client, ("Kind", "beside"), "Name").as_deref(), Some("kv"));
    client.error("ROLLBACK MODULE 'kv'", "DEACTIVATE MODULE 'kv' ends its service");
    let unnamed = cluster.frontends[at].module(&["rollback"]);
    unnamed.expect(1, &["active before 'catalog'", "quorate module rollback kv"]);
    kv(&client, "PUT a 1; PUT b 2; PUT c 3");
    client.error("PUT a 1", "run SET module = 'kv' first");
    client.ok("CREATE DATABASE shop");
    subscribers_get_the_module_that_they_ask_for(&cluster, at);
    its_use_is_granted_alone(&client);

    // A shadow run compares the commands of its own module only.
    install(&client, modules::KV_TWIN, "kv@1.0.1");
    let outcomes = finding(&client.ok("CHECK MODULE 'kv@1.0.1'"), "outcomes");
    assert_eq!(outcomes, "0 of 4 commands end differently");
    let catalog = cell(&client, ("Kind", "default"), "Version").expect("the catalog is active");
    let outcomes = finding(&client.ok(&format!("CHECK MODULE 'catalog@{catalog}'")), "outcomes");
    assert!(outcomes.starts_with("0 of "), "{outcomes}");

    let version = || cell(&client, ("Kind", "beside"), "Version");
    client.ok("ACTIVATE MODULE 'kv@1.0.1' AFTER 1 HOUR");
    client.error("CANCEL MODULE ACTIVATION", "CANCEL MODULE ACTIVATION 'kv'");
    cluster.frontends[at].module(&["cancel", "kv"]).expect(0, &[]);
    client.ok("ACTIVATE MODULE 'kv@1.0.1' AFTER 1 SECOND");
    eventually("the leader has run the activation", || (version()? == "1.0.1").then_some(()));
    cluster.frontends[at].module(&["rollback", "kv"]).expect(0, &[]);
    assert_eq!(version().as_deref(), Some("1.0.0"));

    install(&client, modules::KV_2, "kv@2.0.0");
    let plan = client.ok("EXPLAIN ACTIVATE MODULE 'kv@2.0.0'");
    let rollback = plan.cell(("Property", "Rollback"), "Value");
    assert_eq!(rollback, Some("not possible: kv@1.0.0 cannot migrate from schema 2"));
    cluster.frontends[at].module(&["activate", "kv@2.0.0"]).expect(0, &[]);
    assert_eq!(cell(&client, ("Kind", "beside"), "State").as_deref(), Some("ACTIVE"));
    client.error("ROLLBACK MODULE 'kv'", "Build it again under a new version number");
    cluster.frontends[at].kill();
    cluster.frontends[at].start_and_wait();
    assert_eq!(kv(&client, "GET a").column("value"), ["1"]);

    client.error("DEACTIVATE MODULE 'catalog'", "is the default one");
    client.error("RETIRE MODULE 'kv@2.0.0'", "run DEACTIVATE MODULE 'kv' first");
    cluster.frontends[at].module(&["deactivate", "kv"]).expect(0, &[]);
    let history = client.ok("SHOW MODULE HISTORY");
    assert_eq!(history.cell(("Outcome", "deactivated"), "Kind"), Some("beside"));
    client.ok("ACTIVATE MODULE 'kv@2.0.0' BESIDE");
    assert_eq!(kv(&client, "GET b").column("value"), ["2"]);
    assert_eq!(client.databases("shop"), ["shop"]);
    cluster.assert_agreement(at);
}

/// The log must have changes of `kv`, and after them of the catalog.
fn subscribers_get_the_module_that_they_ask_for(cluster: &Cluster, at: usize) {
    let since = cell(&cluster.frontends[at].mariadb(), ("Kind", "beside"), "ActiveSinceLsn");
    let since = since.expect("the module is active");
    let has_kv = |module: &[&str], last: &str| {
        let arguments = [&["--after", since.as_str(), "--kind", "keys"][..], module].concat();
        let mut subscriber = Subscriber::start(&[&cluster.frontends[at]], &arguments);
        let lines = subscriber.until(|line| line["module"] == last);
        lines.iter().any(|line: &Value| line["module"] == "kv")
    };
    assert!(!has_kv(&[], "catalog"));
    assert!(has_kv(&["--module", "*"], "catalog"));
    assert!(has_kv(&["--module", "kv"], "kv"));
}

fn its_use_is_granted_alone(client: &Mariadb) {
    client.ok("CREATE USER jack IDENTIFIED BY 'a long secret'");
    let jack = client.login("jack", "a long secret");
    jack.error("SET module = 'kv'; PUT j 1", "USE MODULE");
    client.ok("GRANT USE MODULE ON MODULE kv TO jack");
    kv(&jack, "PUT j 1");
    let grants = jack.ok("SHOW GRANTS").text;
    assert!(grants.contains("GRANT USE MODULE ON MODULE kv TO USER 'jack'@'%'"), "{grants}");
    client.ok("REVOKE USE MODULE ON MODULE kv FROM jack");
    jack.error("SET module = 'kv'; GET j", "USE MODULE");
}
