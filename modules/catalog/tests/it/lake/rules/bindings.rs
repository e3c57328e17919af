//! Tests of installed commit rules and their bindings.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use quorate_rule::{Change, Operation};
use serde_json::json;

use super::{JACK, allow, commit, crowded_removal, forbidden, move_orders, recorded, warnings};
use crate::client::Client;
use crate::lake::{append, post, rest, shop};

const OWNER: &str = "CREATE COMMIT RULE owner USING 'needs@1' ON CATALOG lake";
const DAY_US: u64 = 24 * 3600 * 1_000_000;

/// Returns a client with the rules `needs@1` and `needs@2`, which ask for a property.
fn client() -> Client {
    let mut client = shop();
    client.harness.accounts.add_user(JACK, "jack");
    for rule in ["needs@1", "needs@2"] {
        client.harness.install_rule(rule, |change, settings| {
            let name = settings.first().map_or("owner", |(_, value)| value);
            let after = Change::parse(change).unwrap().after?;
            after.property(name).is_none().then(|| format!("no\n{name}"))
        });
    }
    client
}

/// Binds a rule that accepts all changes. Returns a function that takes those that it has got since
/// the last call, without the repetitions from drafts.
fn watch(client: &mut Client, on: &str) -> impl Fn() -> Vec<Change> + use<> {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&seen);
    client.harness.install_rule("watch@1", move |change, _| {
        assert!(change.len() < 256 << 10, "{} bytes", change.len());
        let (change, mut log) = (Change::parse(change).unwrap(), log.lock().unwrap());
        if !log.contains(&change) {
            log.push(change);
        }
        None
    });
    client.run(&format!("CREATE COMMIT RULE watch USING 'watch@1' ON {on}"));
    // The statement has tried the rule on a sample.
    seen.lock().unwrap().clear();
    move || std::mem::take(&mut *seen.lock().unwrap())
}

#[test]
fn a_binding_is_created_changed_shown_and_dropped() {
    let mut client = client();
    client.run(OWNER);
    assert!(client.fail(OWNER).message.contains("already exists"));
    assert_eq!(warnings(&mut client, &OWNER.replace("owner", "IF NOT EXISTS Owner")).len(), 1);
    let create = "CREATE TABLE lake.shop.t (a INT) PROPERTIES ('team' = 'x')";
    forbidden(&mut client, create, "Commit rule owner forbids this change of shop.t: no owner");
    client.run("CREATE COMMIT RULE second USING 'needs@1' ON TABLE lake.shop.orders WARN");
    client.run("ALTER COMMIT RULE owner USING 'needs@2' PROPERTIES ('property' = 'team')");
    client.run(create);
    assert_eq!(client.harness.retained_rules(), ["needs@1", "needs@2"]);
    client.run("ALTER COMMIT RULE owner WARN");
    assert_eq!(warnings(&mut client, "ALTER TABLE lake.shop.orders ADD COLUMN b INT").len(), 2);
    let rows = client.rows("SHOW COMMIT RULES FROM lake");
    let properties = r#"{"property":"team"}"#;
    assert_eq!(rows[0][..7], ["owner", "needs@2", "lake", "CATALOG", "lake", properties, "WARN"]);
    assert_eq!(rows[1][3..5], ["TABLE", "lake.shop.orders"]);
    assert_eq!(client.harness.rows("quorate.commit_rules", &[]).unwrap().len(), 2);
    client.check();
    client.run("DROP COMMIT RULE second");
    assert_eq!(client.harness.retained_rules(), ["needs@2"]);
    assert!(recorded(&client, "drop commit rule")[0].contains(r#""rule":"second""#));
    assert_eq!(warnings(&mut client, "DROP COMMIT RULE IF EXISTS second").len(), 1);
    for (statement, reason) in [
        ("DROP COMMIT RULE second", "Unknown commit rule"),
        ("ALTER COMMIT RULE second WARN", "Unknown commit rule"),
        ("ALTER COMMIT RULE owner USING 'gone@1'", "cannot use gone@1"),
        ("ALTER COMMIT RULE owner USING 'needs'", "with its version"),
        ("CREATE COMMIT RULE r USING 'needs@1' ON CATALOG default_catalog", "no commit rules"),
        ("CREATE COMMIT RULE `a b` USING 'needs@1' ON CATALOG lake", "Incorrect name"),
    ] {
        let message = client.fail(statement).message;
        assert!(message.contains(reason), "{statement}: {message}");
    }
    (1..16).for_each(|number| drop(client.run(&OWNER.replace("owner", &format!("r{number}")))));
    assert!(client.fail(&OWNER.replace("owner", "more")).message.contains("can have 16"));
    client.harness.assert_replays();
}

#[test]
fn a_rule_is_asked_about_every_kind_of_change() {
    let mut client = client();
    client.run("CREATE DATABASE lake.other");
    client.run("CREATE TAG t ON CATALOG lake");
    let seen = watch(&mut client, "DATABASE lake.shop");
    append(&mut client, 1);
    let change = seen().remove(0);
    assert_eq!((&*change.user, &*change.catalog, &*change.name), ("root", "lake", "orders"));
    assert_eq!(change.database, ["shop"]);
    assert_eq!(change.snapshots[0].count("added-records"), Some(10));
    let after = change.after.unwrap();
    assert_eq!((after.format_version, &*after.columns[0].column_type), (2, "bigint(20)"));
    assert_eq!(change.before, Some(after));
    client.run("RESTORE TABLE lake.shop.orders TO 't'");
    client.run("CREATE TABLE lake.shop.u (a INT)");
    client.run("DROP TABLE lake.shop.u");
    client.run("RECOVER TABLE lake.shop.u");
    client.run("ERASE TABLE lake.shop.u FROM HISTORY");
    post(
        &mut client,
        "tables",
        &json!({ "name": "s", "stage-create": true,
        "schema": { "type": "struct", "fields": [] } }),
    );
    let changes = json!({ "table-changes": [{ "identifier": { "namespace": ["shop"], "name": "u" },
        "requirements": [], "updates": [{ "action": "set-properties", "updates": { "a": "b" } }] }] });
    assert_eq!(
        rest(&mut client, "POST", "/v1/lake/transactions/commit", &changes.to_string()).0,
        204
    );
    assert_eq!(move_orders(&mut client, "other").0, 204);
    client.run("ALTER TABLE lake.other.orders ADD COLUMN unseen INT");
    client.run("DROP DATABASE lake.shop FORCE");
    let operations: Vec<_> = seen().iter().map(|change| change.operation).collect();
    use Operation::{Commit, Create, Drop, Erase, Recover, Rename, Restore};
    assert_eq!(operations, [Restore, Create, Drop, Recover, Erase, Create, Commit, Rename, Drop]);
}

#[test]
fn a_rule_gets_a_part_of_a_very_wide_table() {
    let mut client = client();
    let seen = watch(&mut client, "CATALOG lake");
    let columns: Vec<_> = (0..5000).map(|number| format!("column_{number} INT")).collect();
    client.run(&format!("CREATE TABLE lake.shop.wide ({})", columns.join(", ")));
    let after = seen().remove(0).after.unwrap();
    assert!(after.omitted_columns > 0);
    assert_eq!(after.columns.len() as u64 + after.omitted_columns, 5000);
    assert_eq!(after.omitted_properties, 0);
    client.run("ALTER TABLE lake.shop.orders SET ('owner' = 'jill')");
    assert_eq!(commit(&mut client, &crowded_removal(1000, "x")), 200);
    assert!(seen().pop().unwrap().after.unwrap().omitted_properties > 0);
}

#[test]
fn a_rule_that_traps_refuses_is_named_and_can_be_dropped() {
    let mut client = client();
    // A rule that traps from the start cannot be bound.
    let is_broken = Arc::new(AtomicBool::new(false));
    let traps = Arc::clone(&is_broken);
    client.harness.install_rule("trap@1", move |_, _| {
        assert!(!traps.load(Ordering::Relaxed), "broken");
        None
    });
    client.run("CREATE COMMIT RULE bad USING 'trap@1' ON CATALOG lake");
    is_broken.store(true, Ordering::Relaxed);
    let reason = "Commit rule bad cannot evaluate this change of shop.orders: trap@1 failed";
    forbidden(&mut client, "DROP TABLE lake.shop.orders", reason);
    assert!(client.rows("CHECK COMMIT RULE bad")[0][2].starts_with("trap@1 failed"));
    client.run("DROP COMMIT RULE bad");
    client.run("DROP TABLE lake.shop.orders");
}

#[test]
fn a_binding_goes_when_its_object_is_gone_for_good() {
    let mut client = client();
    client.run("CREATE DATABASE lake.other");
    client.run("CREATE COMMIT RULE t USING 'needs@1' ON TABLE lake.shop.orders WARN");
    client.run("CREATE COMMIT RULE d USING 'needs@2' ON DATABASE lake.other");
    client.run("DROP DATABASE lake.other");
    client.run("DROP TABLE lake.shop.orders");
    client.harness.run_jobs().unwrap();
    assert_eq!(client.column("SHOW COMMIT RULES", 7), ["OBJECT DROPPED"]);
    assert_eq!(client.harness.retained_rules(), ["needs@1"]);
    assert_eq!(warnings(&mut client, "RECOVER TABLE lake.shop.orders").len(), 1);
    client.run("DROP TABLE lake.shop.orders");
    client.check();
    client.harness.time_us += 2 * DAY_US;
    client.harness.run_jobs().unwrap();
    assert!(client.harness.retained_rules().is_empty());
    client.run(OWNER);
    client.run("DROP CATALOG lake FORCE");
    client.harness.run_jobs().unwrap();
    assert!(client.harness.retained_rules().is_empty());
    client.check();
}

#[test]
fn bindings_need_alter_and_a_check_shows_what_the_user_sees() {
    let mut client = client();
    for number in 0..300 {
        client.run(&format!("CREATE TABLE lake.shop.t{number} (a INT)"));
    }
    client.run("ALTER TABLE lake.shop.t0 SET ('owner' = 'jill')");
    let check = "CHECK COMMIT RULE USING 'needs@1' ON CATALOG lake";
    let kinds = client.column(check, 0);
    assert_eq!((kinds.len(), kinds.iter().filter(|kind| *kind == "table").count()), (600, 300));
    let grant = "GRANT ALTER ON TABLE lake.shop.t7 TO USER jack";
    let hidden = "CREATE COMMIT RULE hidden USING 'needs@1' ON TABLE lake.shop.t8";
    allow(&mut client, &[OWNER, hidden, grant]);
    assert_eq!(client.column("CHECK COMMIT RULE owner", 1), ["lake.shop.t7"; 2]);
    assert_eq!(client.column("SHOW COMMIT RULES", 0), ["owner"]);
    assert!(client.fail("CHECK COMMIT RULE hidden").message.contains("Unknown commit rule"));
    let message = client.fail("DROP COMMIT RULE hidden").message;
    assert!(message.contains("Access denied") && !message.contains("t8"), "{message}");
    for statement in
        ["DROP COMMIT RULE owner", "ALTER COMMIT RULE owner WARN", &OWNER.replace("owner", "own")]
    {
        assert_eq!(client.code(statement), 5203, "{statement}");
    }
    client.run("CREATE COMMIT RULE own USING 'needs@2' ON TABLE lake.shop.t7");
}
