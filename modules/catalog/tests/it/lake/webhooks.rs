//! Webhooks, with the test as their worker.

use quorate_guest::Table;
use quorate_guest::roles::{ROOT_ROLE, ROOT_USER};
use serde_json::Value;

use super::{append, shop};

type Client = crate::client::Client<catalog::Catalog>;

const ANN: u64 = 100;
const NONE: [&str; 0] = [];

/// Returns a client with the user `ann`, the role `analyst` and the webhook `w`.
fn hooked(clauses: &str) -> Client {
    let mut client = Client { harness: shop().harness.activate().unwrap() };
    client.harness.accounts.add_user(ANN, "ann");
    client.harness.accounts.add_role(101, "analyst");
    client.run(&format!("CREATE WEBHOOK w ON {clauses}"));
    assert_eq!(deliver(&mut client), NONE);
    client
}

fn cell(client: &mut Client, column: &str) -> String {
    let at = client.columns("SHOW WEBHOOKS").iter().position(|name| name == column).unwrap();
    client.column("SHOW WEBHOOKS", at).remove(0)
}

fn claim(client: &mut Client, worker: &str) -> Option<String> {
    let version = cell(client, "Version");
    client.column(&format!("CLAIM WEBHOOK w VERSION {version} WORKER '{worker}'"), 0).pop()
}

fn events(client: &mut Client, role: &str) -> Vec<Value> {
    let lease = claim(client, "a").unwrap();
    let mut rows = client.rows(&format!("READ WEBHOOK w LEASE {lease} ROLES '{role}'"));
    let (gaps, at, count) = (rows[0][1].clone(), rows.pop().unwrap().remove(0), rows.len());
    client.run(&format!("FINISH WEBHOOK w LEASE {lease} AT {at} DELIVERED {count} GAPS {gaps}"));
    client.check();
    rows.iter().map(|row| serde_json::from_str(&row[3]).unwrap()).collect()
}

fn deliver_as(client: &mut Client, role: &str) -> Vec<String> {
    let line = |event: &Value| format!("{} {}", event["data"]["action"], event["subject"]);
    events(client, role).iter().map(|event| line(event).replace('"', "")).collect()
}

fn deliver(client: &mut Client) -> Vec<String> {
    deliver_as(client, "root")
}

fn fail(client: &mut Client) {
    let lease = claim(client, "a").unwrap();
    client.run(&format!("FINISH WEBHOOK w LEASE {lease} AT 0 DELIVERED 0 GAPS 0 FAILED 'away'"));
}

#[test]
fn commits_become_cloud_events_and_then_nothing_is_due() {
    let mut client = hooked("DATABASE lake.shop TO r EVENTS (append, 'drop table')");
    client.run("CREATE TABLE lake.shop.other (id INT)");
    assert_eq!(["State", "NextMs"].map(|name| cell(&mut client, name)), ["IDLE", "NULL"]);
    (1..=2).for_each(|id| append(&mut client, id));
    let position = format!("1:{}", client.harness.lsn);
    assert_eq!(["State", "Pending"].map(|name| cell(&mut client, name)), ["DUE", "2"]);
    let [first, second] = <[_; 2]>::try_from(events(&mut client, "root")).unwrap();
    assert_eq!(second["type"], "quorate.append");
    assert_eq!(second["time"], "2026-01-01T12:00:00.000000Z");
    assert_eq!(second["position"], position);
    assert_eq!(second["data"]["snapshot-id"], 2);
    assert!(first["sequence"].as_str() < second["sequence"].as_str());
    assert_eq!(["Delivered", "NextMs"].map(|name| cell(&mut client, name)), ["2", "NULL"]);
}

#[test]
fn a_webhook_on_a_table_follows_the_name() {
    let mut client = hooked("TABLE lake.shop.orders TO r");
    client.run("CREATE TABLE lake.shop.orders2 (id INT)");
    client.run("ALTER TABLE lake.shop.orders RENAME old");
    client.run("ALTER TABLE lake.shop.orders2 RENAME orders");
    client.run("DROP TABLE lake.shop.old");
    assert_eq!(deliver(&mut client), ["rename lake.shop.old", "rename lake.shop.orders"]);
}

#[test]
fn a_tag_and_a_restore_of_any_size_are_one_event_each() {
    for (place, tables) in [("TABLE lake.shop.orders", 1), ("CATALOG lake", 600)] {
        let mut client = hooked(&format!("{place} TO r"));
        client.run("CREATE TAG good ON CATALOG lake");
        assert_eq!(deliver(&mut client), ["create tag lake@good"]);
        append(&mut client, 1);
        (0..tables).for_each(|n| _ = client.run(&format!("CREATE TABLE lake.shop.t{n} (id INT)")));
        deliver(&mut client);
        client.harness.text_to_end("RESTORE CATALOG lake TO 'good'").unwrap();
        client.run("DROP TABLE lake.shop.orders");
        assert_eq!(deliver(&mut client), ["restore catalog lake", "drop table lake.shop.orders"]);
    }
}

#[test]
fn a_merge_of_any_size_is_one_event_or_else_its_parts() {
    let altered = ["alter lake.shop.orders"];
    for (events, wanted) in [("", ["merge branch lake@dev"]), ("EVENTS (alter, drop_tag)", altered)]
    {
        for (tables, publications) in [(1, 0), (9, 1)] {
            let mut client = hooked(&format!("CATALOG lake TO r {events}"));
            client.run("ALTER CATALOG lake SET ('restore.step-size' = '4')");
            client.run("CREATE BRANCH dev ON CATALOG lake");
            deliver(&mut client);
            client.run("ALTER TABLE `lake@dev`.shop.orders SET ('a' = 'b')");
            for number in 0..tables {
                client.run(&format!("CREATE TABLE `lake@dev`.shop.t{number} (id INT)"));
            }
            assert_eq!(deliver(&mut client), NONE);
            client.harness.text_to_end("MERGE BRANCH dev INTO lake").unwrap();
            assert_eq!(client.harness.rows("quorate.restores", &[]).unwrap().len(), publications);
            assert_eq!(deliver(&mut client), wanted);
        }
    }
}

#[test]
fn a_webhook_hears_of_a_restore_that_takes_its_table_away() {
    let mut client = hooked("TABLE lake.shop.orders TO r");
    client.run("ALTER TABLE lake.shop.orders RENAME draft");
    client.run("CREATE TAG early ON CATALOG lake");
    client.run("ALTER TABLE lake.shop.draft RENAME orders");
    deliver(&mut client);
    client.harness.text_to_end("RESTORE TABLE lake.shop.draft TO 'early'").unwrap();
    assert_eq!(deliver(&mut client), ["rename lake.shop.draft"]);
}

#[test]
fn the_present_privileges_of_the_owner_limit_the_events() {
    let mut client = hooked("CATALOG lake TO r FOR USER ann");
    client.run("GRANT SELECT ON TABLE lake.shop.orders TO ROLE analyst");
    client.run("CREATE TABLE lake.shop.pay (id INT)");
    append(&mut client, 1);
    assert_eq!(deliver_as(&mut client, "analyst"), ["append lake.shop.orders"]);
    append(&mut client, 2);
    client.log_in(ANN, &[]);
    assert_eq!(cell(&mut client, "Pending"), "0");
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    assert_eq!(deliver_as(&mut client, "public"), NONE);
    append(&mut client, 3);
    client.harness.accounts.remove(ANN);
    assert_eq!(["State", "NextMs"].map(|name| cell(&mut client, name)), ["OWNER DROPPED", "NULL"]);
}

#[test]
fn a_weak_user_manages_only_a_few_webhooks_of_its_own() {
    let mut client = hooked("CATALOG lake TO r");
    client.run("CREATE TABLE lake.shop.pay (id INT)");
    client.run("GRANT SELECT ON TABLE lake.shop.orders TO USER ann");
    let lease = claim(&mut client, "a").unwrap();
    client.log_in(ANN, &[]);
    assert_eq!(client.column("SHOW WEBHOOKS", 0), NONE);
    for statement in [
        "CREATE WEBHOOK x ON TABLE lake.shop.pay TO r",
        "CREATE WEBHOOK x ON CATALOG lake TO r FOR USER root",
        &format!("CLAIM WEBHOOK w VERSION {lease} WORKER 'a'"),
        &format!("READ WEBHOOK w LEASE {lease} ROLES 'root'"),
        &format!("FINISH WEBHOOK w LEASE {lease} AT 0 DELIVERED 0 GAPS 0"),
    ] {
        assert!(client.fail(statement).message.starts_with("Access denied"), "{statement}");
    }
    assert!(client.fail("DROP WEBHOOK w").message.starts_with("Unknown webhook"));
    let create = |number| format!("CREATE WEBHOOK w{number} ON CATALOG lake TO r");
    (0..10).for_each(|number| _ = client.run(&create(number)));
    assert!(client.fail(&create(10)).message.ends_with("Drop one first"));
    client.run("DROP WEBHOOK W3");
    assert_eq!(client.rows("SHOW WEBHOOKS").len(), 9);
}

#[test]
fn events_outlast_a_dead_worker_and_a_failure() {
    let mut client = hooked("CATALOG lake TO r");
    append(&mut client, 1);
    let (dead, lsn) = (claim(&mut client, "b").unwrap(), client.harness.lsn);
    assert_eq!((claim(&mut client, "a"), client.harness.lsn), (None, lsn));
    client.harness.time_us += 30_000_000;
    fail(&mut client);
    assert_eq!(["State", "Message"].map(|name| cell(&mut client, name)), ["FAILING", "away"]);
    assert_eq!(claim(&mut client, "a"), None);
    client.harness.time_us += 1_000_000;
    claim(&mut client, "a").unwrap();
    client.fail(&format!("FINISH WEBHOOK w LEASE {dead} AT 0 DELIVERED 1 GAPS 0"));
    assert_eq!(deliver(&mut client), ["append lake.shop.orders"]);
    assert_eq!(cell(&mut client, "Failures"), "0");
}

#[test]
fn many_unwanted_changes_move_the_cursor() {
    let mut client = hooked("TABLE lake.shop.orders TO r");
    (0..1001).for_each(|n| _ = client.run(&format!("ALTER CATALOG lake SET ('n' = '{n}')")));
    assert_eq!(["State", "Pending"].map(|name| cell(&mut client, name)), ["DUE", "0"]);
    assert_eq!(deliver(&mut client), NONE);
    assert_eq!(["State", "Behind"].map(|name| cell(&mut client, name)), ["IDLE", "1"]);
}

#[test]
fn a_gap_tells_of_expired_changes_and_of_a_restored_cluster() {
    for reason in ["changes-expired", "cluster-restored"] {
        let mut client = hooked("CATALOG lake TO r EVENTS (append)");
        if reason == "changes-expired" {
            // The row is the counter of changes.
            Table::<u8, u64>::new(1).put(&mut client.harness.store, &1, &200_001);
        } else {
            client.harness.history.generation = 2;
            assert_eq!(cell(&mut client, "Warehouse"), "s3://bucket/lake");
        }
        append(&mut client, 1);
        fail(&mut client);
        client.harness.time_us += 1_000_000;
        let [gap, next] = <[_; 2]>::try_from(events(&mut client, "root")).unwrap();
        assert_eq!([&gap["type"], &gap["data"]["reason"]], ["quorate.gap", reason]);
        assert!(gap["sequence"].as_str() < next["sequence"].as_str());
        assert_eq!(["State", "Gaps"].map(|name| cell(&mut client, name)), ["IDLE", "1"]);
    }
}

#[test]
fn wrong_statements_say_what_to_do() {
    let mut client = hooked("CATALOG lake TO r");
    for (rest, advice) in [
        ("w ON CATALOG lake TO r", "already exists"),
        ("'a.b' ON CATALOG lake TO r", "letters, digits"),
        ("x ON CATALOG lake TO 'http://127.0.0.1/'", "receivers_file"),
        ("x ON CATALOG default_catalog TO r", "Webhooks need an Iceberg catalog"),
        ("x ON TABLE lake.shop.absent TO r", "absent"),
        ("x ON CATALOG lake TO r EVENTS (insert)", "append, overwrite"),
        ("x ON CATALOG lake TO r FOR USER nobody", "CREATE USER"),
        ("x ON CATALOG lake TO r WHERE 1", "expected EVENTS"),
    ] {
        let failure = client.fail(&format!("CREATE WEBHOOK {rest}"));
        assert!(failure.message.contains(advice), "{failure}");
    }
    client.run("CREATE WEBHOOK IF NOT EXISTS w ON CATALOG lake TO r");
    client.run("DROP WEBHOOK IF EXISTS x");
    client.run("CREATE WEBHOOK x ON CATALOG lake TO unknown");
    let wait = client.harness.follow_up().unwrap();
    client.harness.time_us += 3_000_000;
    assert!(client.run(&wait).warnings[0].message.contains("receivers_file"));
}

#[test]
fn a_merge_hides_no_event_of_a_database_that_is_being_dropped() {
    const TABLES: usize = 70;
    let mut client = hooked("CATALOG lake TO r EVENTS (drop_table, merge_branch)");
    client.run("CREATE DATABASE lake.unused");
    client.run("CREATE DATABASE lake.large");
    for number in 0..TABLES {
        client.run(&format!("CREATE TABLE lake.large.t{number} (id INT)"));
    }
    client.run("CREATE BRANCH dev ON CATALOG lake");
    client.run("DROP DATABASE `lake@dev`.unused");
    client.harness.text("DROP DATABASE lake.large FORCE").unwrap();
    client.harness.text("MERGE BRANCH dev INTO lake").unwrap();
    client.harness.run_jobs().unwrap();
    let events = deliver(&mut client);
    assert_eq!(events.len(), TABLES + 1);
    assert!(events[TABLES].starts_with("drop table lake.large."), "{events:?}");
}
