//! Tests of the places in which maintenance is on.

use catalog_iceberg::state::keys::RECENT;
use serde_json::json;

use super::super::client::{Client, ORDERS, set};
use super::super::migration::EarlierCatalog;
use super::{DAY, Maintained, ON, assert_idle, files, maintained};

/// Returns the names of the owners whose folders the running clean may enter.
fn cleaned(client: &Client) -> Vec<String> {
    let rows = client.shown("warehouse_folders", &[1, 7]);
    rows.iter().filter_map(|row| Some(row.strip_suffix(" 1")?[5..].to_owned())).collect()
}

#[test]
fn switching_on_reaches_all_existing_tables_in_steps() {
    let mut client = Client::with_table();
    client.commit(files(50));
    assert_idle(&mut client);
    let staged = json!({ "updates": [{ "action": "add-snapshot", "snapshot": { "snapshot-id": 1,
        "sequence-number": 1, "timestamp-ms": 1, "manifest-list": "s3://l" } }] });
    for database in ["a", "b"] {
        client.sql(&format!("CREATE DATABASE lake.{database}"));
        for table in 0..70 {
            client.sql(&format!("CREATE TABLE lake.{database}.t{table} (id INT)"));
            client.done(
                "POST",
                &format!("/v1/lake/namespaces/{database}/tables/t{table}"),
                &staged,
            );
        }
    }
    client.harness.text(ON).unwrap();
    assert_eq!(client.harness.run_jobs().unwrap(), 3);
    assert_eq!(client.shown("maintenance_counts", &[1, 2]), ["expire 140", "clean 1", "merge 1"]);
    let lease = client.claim("merge").unwrap();
    client.sql("ALTER CATALOG lake SET ('maintenance' = 'off')");
    client.sql_refused(&format!("RENEW {lease}"));
    assert_eq!(client.shown("maintenance", &[0]), [""; 0]);
    assert_idle(&mut client);
}

#[test]
fn a_switch_that_an_earlier_release_has_stored_counts_once_it_is_set_again() {
    let mut client = maintained();
    let statements = [
        ON,
        "ALTER DATABASE lake.shop SET ('maintenance' = 'on')",
        "ALTER TABLE lake.shop.orders SET ('maintenance' = 'on')",
    ];
    statements.iter().for_each(|statement| drop(client.sql(statement)));
    for statement in statements {
        let mut earlier = client.harness.activate::<EarlierCatalog<false>>().unwrap();
        earlier.apply(&0).unwrap();
        client.harness = earlier.activate().unwrap();
        client.commit(files(50));
        assert_eq!(
            (client.shown("table_health", &[8]), client.work()),
            (vec!["OFF".into()], vec![])
        );
        client.sql(statement);
        assert_eq!(client.shown("table_health", &[8]), ["ON"]);
    }
    RECENT.clear(&mut client.harness.store);
    assert_eq!(client.shown("table_health", &[3, 4, 6, 7]), ["NULL 50 NULL NULL"]);
}

#[test]
fn a_clean_enters_only_the_folders_whose_nearest_switch_is_on() {
    let mut client = maintained();
    client.sql("CREATE DATABASE lake.raw PROPERTIES ('maintenance' = 'off')");
    for (table, value) in [("raw.a", "on"), ("raw.b", ""), ("shop.c", "off")] {
        let key = if value.is_empty() { "other" } else { "maintenance" };
        client.sql(&format!("CREATE TABLE lake.{table} (id INT) PROPERTIES ('{key}' = '{value}')"));
    }
    assert_eq!(cleaned(&client), [""; 0]);
    let lease = client.claim("clean").unwrap();
    assert_eq!(cleaned(&client), ["shop", "shop.orders", "raw.a"]);
    client.finish(&lease, "done", "");
    for table in ["raw.a", "raw.b", "shop.c", "shop.orders"] {
        client.sql(&format!("DROP TABLE lake.{table} FORCE"));
    }
    client.sql("DROP DATABASE lake.raw");
    client.pass(DAY - 1);
    assert_eq!(client.claim("clean"), None);
    client.pass(1);
    assert!(client.claim("clean").is_some());
    assert_eq!(cleaned(&client), ["shop", "shop.orders", "raw.a"]);
    client.check();
}

#[test]
fn only_a_user_who_could_delete_the_files_switches_maintenance_on() {
    let mut client = Client::with_table();
    client.run_for_jack(&[
        "GRANT ALTER ON TABLE lake.shop.orders TO USER jack",
        "GRANT ALTER, CREATE TABLE ON DATABASE lake.shop TO USER jack",
    ]);
    let table = "ALTER TABLE lake.shop.orders SET ('maintenance' = 'on')";
    for statement in [
        table,
        "ALTER DATABASE lake.shop SET ('maintenance' = 'on')",
        "CREATE TABLE lake.shop.t (id INT) PROPERTIES ('maintenance' = 'on')",
    ] {
        assert!(client.sql_refused(statement).contains("maintenance deletes files"), "{statement}");
    }
    client.run_for_jack(&["GRANT DROP ON TABLE lake.shop.orders TO USER jack"]);
    client.sql(table);
    client.run_as_root(&[]);
    // Its switch does not reach a folder that a property merely names.
    client.done("POST", ORDERS, &set(json!({ "write.data.path": "s3://bucket/others" })));
    client.claim("clean");
    assert_eq!(client.shown("warehouse_folders", &[4, 7]), ["LOCATION 0", "LOCATION 1", "DATA 0"]);
}

#[test]
fn a_property_that_is_not_understood_is_kept_and_spares_what_it_could_mean() {
    let (catalog, database) = ("CATALOG lake", "DATABASE lake.shop");
    let table = "TABLE lake.shop.orders";
    // The state of maintenance, and the number of snapshots that are left of two.
    let (off, kept, idle) = (("OFF", 2), ("ON", 2), ("ON", 1));
    for (place, name, value, advice, (state, left)) in [
        (table, "maintenance", "airflow", "on or off", off),
        (table, "maintenance", "true", "on or off", off),
        (table, "maintainance", "off", "mean maintenance?", off),
        (table, "MAINTENANCE", "false", "mean maintenance?", off),
        (table, "maintainance", "on", "mean maintenance?", idle),
        (table, "history.retention", "7y", "max-snapshot-age-ms", kept),
        (table, "maintenance.min-file-age", "90d", "ALTER CATALOG", off),
        (table, "maintenance.longest-pause", "1y", "such as 12h", off),
        (table, "maintenance.interval", "weekly", "such as 12h", idle),
        (table, "maintenance.min-small-files", "0", "above 0", idle),
        (table, "commit.merge-appends", "yes", "true or false", idle),
        (database, "maintainance", "off", "mean maintenance?", off),
        (database, "history.retention", "90d", "ALTER CATALOG", kept),
        (database, "history.expire.min-snapshots-to-keep", "all", "above 0", kept),
        (database, "maintenance.clean-interval", "1h", "ALTER CATALOG", idle),
        (catalog, "maintainance", "off", "mean maintenance?", off),
        (catalog, "history.retention", "7y", "such as 12h", off),
        (catalog, "history.retension", "90d", "mean history.retention?", off),
        (catalog, "history.expire.max-snapshots-age-ms", "9999999999", "mean history", kept),
        (catalog, "maintenance.file-age", "90d", "no such setting", off),
        (catalog, "gc.enabled", "false", "no such setting", off),
        (catalog, "maintenance.team", "data", "no effect", idle),
        (catalog, "table-default.maintenance", "on", "all tables inherit", idle),
    ] {
        let mut client = maintained();
        (0..2).for_each(|_| client.commit(files(1)));
        let statement = format!("ALTER {place} SET ('{name}' = '{value}')");
        let warnings = client.harness.text(&statement).unwrap().warnings;
        assert!(matches!(&warnings[..], [one] if one.message.contains(advice)), "{warnings:?}");
        assert!(client.sql(&format!("SHOW CREATE {place}"))[1].contains(name), "{statement}");
        client.pass(40 * DAY);
        client.work();
        assert_eq!(client.shown("table_health", &[8]), [state], "{statement}");
        assert_eq!(client.snapshots().len(), left, "{statement}");
        assert_eq!(client.shown("table_health", &[9])[0].contains(name), left == 2, "{statement}");
        // Without the doubt, maintenance goes on.
        let cleared = if name.ends_with("to-keep") { "1" } else { "" };
        client.sql(&format!("ALTER {place} SET ('{name}' = '{cleared}')"));
        client.pass(DAY);
        client.work();
        assert_eq!(client.snapshots(), [2], "{statement}");
        client.check();
    }
}

#[test]
fn no_switch_and_no_order_cleans_while_the_age_of_files_is_unclear() {
    let mut client = maintained();
    client.done("POST", ORDERS, &set(json!({ "maintenance": "on", "Maintenance": "ann" })));
    client.claim("clean").unwrap();
    assert_eq!(cleaned(&client), ["shop", "shop.orders"]);
    client.sql("ALTER DATABASE lake.shop SET ('maintenance.min-file-age' = '90d')");
    assert_eq!(cleaned(&client), [""; 0]);
    let order = "ALTER TABLE lake.shop.orders EXECUTE remove_orphan_files()";
    assert!(client.sql_refused(order).contains("not understood"));
}

#[test]
fn a_doubt_outlasts_the_right_setting_and_reaches_new_tables_as_a_default() {
    let mut client = maintained();
    client.sql("ALTER CATALOG lake SET ('table-default.maintenance' = 'airflow')");
    client.sql("CREATE TABLE lake.shop.t (id INT)");
    client.done("POST", ORDERS, &set(json!({ "maintainance": "off" })));
    assert_eq!(client.shown("table_health", &[8]), ["OFF", "OFF"]);
    client.done("POST", ORDERS, &set(json!({ "maintenance": "on" })));
    assert_eq!(client.shown("table_health", &[8]), ["OFF", "OFF"]);
    client.done("POST", ORDERS, &set(json!({ "maintainance": "" })));
    assert_eq!(client.shown("table_health", &[8]), ["ON", "OFF"]);
}

#[test]
fn a_setting_is_refused_if_keeping_it_would_delete_too_much() {
    let mut client = Client::with_table();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '7d')");
    for (property, wanted) in [
        ("'history.retention' = '7y'", "is no duration"),
        ("'history.retension' = '90d'", "Set history.retention"),
        ("'maintenance.min-file-age' = '1h'", "files of running writers"),
    ] {
        let message = client.sql_refused(&format!("ALTER CATALOG lake SET ({property})"));
        assert!(message.contains(wanted), "{property}: {message}");
    }
}
