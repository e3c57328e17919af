//! The trial before a binding is created or changed.

use catalog_iceberg::state::keys::{self, DEFINITIONS, OBJECT_NAMES, OBJECTS};
use catalog_iceberg::state::model::{Entry, Object};
use catalog_iceberg::state::rules::structures::STRUCTURES;
use quorate_guest::{Body, errors};
use quorate_rule::{Change, Operation, SETTINGS_CALL, SETTINGS_TAG};

use crate::iceberg::client::{Client, cell_texts};

const OWNER: &str = "CREATE COMMIT RULE r USING 'owner@1' ON CATALOG lake";

/// Returns a client with the rules `owner@1`, which has no settings, and `trap@1`, which traps at
/// the operation that its setting names.
pub fn client() -> Client {
    let mut client = Client::with_table();
    client.harness.install_rule("owner@1", |change, settings| {
        if change == SETTINGS_CALL {
            return settings.first().map(|(key, _)| format!("{SETTINGS_TAG}no\n{key}"));
        }
        let after = Change::parse(change).unwrap().after?;
        after.property("keeper").is_none().then(|| "no keeper".to_owned())
    });
    client.harness.install_rule("trap@1", |change, settings| {
        let operation: Operation = Change::parse(change).unwrap().operation;
        assert_ne!(format!("{operation:?}"), settings[0].1);
        None
    });
    client
}

pub fn rows(client: &mut Client, statement: &str) -> Vec<Vec<String>> {
    let Body::Rows(found) = client.harness.text(statement).unwrap().body else { panic!("no rows") };
    found.rows.iter().map(|row| cell_texts(row)).collect()
}

fn warnings(client: &mut Client, statement: &str) -> Vec<String> {
    client.harness.text(statement).unwrap().warnings.into_iter().map(|it| it.message).collect()
}

#[test]
fn a_binding_tells_what_breaks_it_and_a_dry_run_binds_nothing() {
    let mut client = client();
    assert_eq!(client.append("orders", None, 1).status, 200);
    client.run_as_root(&["CREATE TABLE lake.shop.good (a INT) PROPERTIES ('keeper' = 'ann')"]);
    let found = rows(&mut client, &format!("EXPLAIN {OWNER}"));
    assert_eq!(
        found.iter().map(|row| row.join("|")).collect::<Vec<_>>(),
        [
            "tables and views|2|1|0|ALL|lake.shop.orders|no keeper",
            "imagined appends|2|1|0|ALL|lake.shop.orders|no keeper",
            "recent changes|3|2|0|ALL|lake.shop.orders|no keeper",
        ]
    );
    let told = warnings(&mut client, OWNER);
    assert!(told.len() == 3 && told[0].contains("objects to 1 of 2 tables"), "{told:?}");
    assert_eq!(client.harness.retained_rules(), ["owner@1"]);
    let good = "CREATE COMMIT RULE good USING 'owner@1' ON TABLE lake.shop.good";
    assert!(warnings(&mut client, good).is_empty());
    client.harness.assert_replays();
}

#[test]
fn a_rule_that_traps_in_its_trial_can_only_warn() {
    let mut client = client();
    client.run_as_root(&["CREATE DATABASE lake.void"]);
    for (database, operation, case) in [
        ("shop", "Check", "lake.shop.orders"),
        ("shop", "Commit", "an imagined append to lake.shop.orders"),
        ("shop", "Create", "a recent change of lake.shop.orders"),
        ("void", "Create", "the imagined table lake.void.example"),
    ] {
        let create = format!(
            "CREATE COMMIT RULE r USING 'trap@1' ON DATABASE lake.{database} \
             PROPERTIES ('at' = '{operation}')"
        );
        let failure = client.harness.text(&create).unwrap_err();
        assert!(errors::OTHER.is(&failure));
        assert!(
            failure.message.contains(&format!("dry run on {case}, trap@1 failed")),
            "{failure}"
        );
        assert_eq!(client.harness.text(&format!("EXPLAIN {create}")), Err(failure.clone()));
        assert!(warnings(&mut client, &format!("{create} WARN"))[0].contains("fails on 1 of 1"));
        assert_eq!(client.harness.text("ALTER COMMIT RULE r REFUSE"), Err(failure));
        assert!(warnings(&mut client, "ALTER COMMIT RULE r WARN").is_empty());
        client.run_as_root(&["DROP COMMIT RULE r"]);
    }
}

#[test]
fn only_the_tag_rejects_settings_and_those_that_stay_are_checked_too() {
    let mut client = client();
    client.harness.install_rule("never@1", |_, _| Some("never".to_owned()));
    client.run_as_root(&[
        "CREATE COMMIT RULE r USING 'trap@1' ON CATALOG lake PROPERTIES ('at' = 'Other')",
        "ALTER COMMIT RULE r USING 'never@1'",
    ]);
    let failure = client.harness.text("ALTER COMMIT RULE r USING 'owner@1' WARN").unwrap_err();
    let message = "Commit rule 'r' cannot use owner@1 with these PROPERTIES: no at";
    assert_eq!((failure.code, &*failure.message), (1064, message));
    client.run_as_root(&["ALTER COMMIT RULE r USING 'owner@1' PROPERTIES ('at' = '')"]);
}

#[test]
fn a_trial_needs_the_privilege_of_its_statement_and_shows_no_hidden_table() {
    let mut client = client();
    client.run_for_jack(&["GRANT ALTER ON DATABASE lake.shop TO USER jack"]);
    let dry_run = format!("EXPLAIN {OWNER}");
    assert!(errors::DENIED.is(&client.harness.text(&dry_run).unwrap_err()));
    let found = rows(&mut client, &dry_run.replace("CATALOG lake", "DATABASE lake.shop"));
    assert_eq!(found.iter().map(|row| &*row[1]).collect::<Vec<_>>(), ["0", "0", "0", "2"]);
}

#[test]
fn the_sample_of_a_large_catalog_is_limited_and_has_each_database() {
    let mut client = client();
    client.run_as_root(&[
        "ALTER TABLE lake.shop.orders SET ('keeper' = 'ann')",
        "CREATE DATABASE lake.zoo",
        "CREATE TABLE lake.zoo.last (a INT)",
    ]);
    let store = &mut client.harness.store;
    let lake = keys::warehouse_id(store, "lake").unwrap();
    let shop = keys::namespace_id(store, lake, &["shop".to_owned()]).unwrap();
    let orders = keys::object(store, shop, "orders").unwrap();
    let definition = DEFINITIONS.get(store, &orders.id).unwrap();
    for id in 1_000_000..1_100_000 {
        let (name, kind) = (format!("t{id}"), orders.kind);
        OBJECT_NAMES.put(store, &(shop, name.clone(), name.clone()), &Entry { id, kind });
        OBJECTS.put(store, &id, &Object { id, name, ..orders.clone() });
        DEFINITIONS.put(store, &id, &definition);
    }
    let found = rows(&mut client, &format!("EXPLAIN {OWNER}"));
    assert_eq!(found[0][1..6], ["500", "1", "0", "SAMPLE", "lake.zoo.last"]);
}

#[test]
fn tables_of_an_earlier_release_neither_stop_a_good_rule_nor_hide_a_bad_one() {
    let mut client = client();
    let (id, _) = STRUCTURES.iter(&client.harness.store).next().unwrap();
    STRUCTURES.delete(&mut client.harness.store, &id);
    client.harness.install_rule("fields@1", |change, _| {
        let change: serde_json::Value = serde_json::from_str(change).unwrap();
        assert!(change["after"]["fields"].is_array() && change["partial"] == false);
        None
    });
    let told = warnings(&mut client, &OWNER.replace("owner@1", "fields@1"));
    assert!(told[0].contains("no result on partial facts of 1 of 1 tables"), "{told:?}");
    let bad = "ALTER COMMIT RULE r USING 'trap@1' PROPERTIES ('at' = 'Commit')";
    assert!(client.harness.text(bad).unwrap_err().message.contains("the imagined table"));
}

#[test]
fn an_expression_is_tried_like_an_installed_rule() {
    let mut client = client();
    let bind = |text| format!("EXPLAIN CREATE COMMIT RULE r ON CATALOG lake CHECK ({text})");
    let found = rows(&mut client, &bind("refs.all(r, r.name != 'main')"));
    assert_eq!(found[1][..4], ["imagined appends", "1", "1", "0"]);
    let message = client.sql_refused(&bind("after == null || after.properties['absent'] == 'x'"));
    assert!(message.contains("in a dry run on lake.shop.orders"), "{message}");
}

#[test]
fn a_rule_may_read_numbers_that_the_record_of_a_change_lacks() {
    let mut client = client();
    assert_eq!(client.append("orders", None, 1).status, 200);
    let sized = "snapshots.all(s, int(s.summary['added-files-size']) > 0)";
    let told =
        warnings(&mut client, &format!("CREATE COMMIT RULE r ON CATALOG lake CHECK ({sized})"));
    assert!(told.len() == 1 && told[0].contains("partial facts of 1 of 2 recent"), "{told:?}");
}
