//! In a session in `lake=lake@dev`, the name `lake` means the branch.

use quorate_guest::errors;

use super::{column, grow, metadata, on_dev, with_branch};
use crate::iceberg::client::{Client, ORDERS};

/// Returns a client whose session is in `lake@name`, with the alias. `lake` has the tag `before`.
fn aliased(name: &str) -> Client {
    let mut client = with_branch(2);
    let set_catalog = format!("SET CATALOG `lake=lake@{name}`");
    client.run_as_root(&["CREATE TAG before ON CATALOG lake", &set_catalog]);
    client
}

/// Returns the databases of a catalog, and the tables of `shop` with their definitions.
fn definitions(client: &mut Client, catalog: &str) -> Vec<String> {
    let mut found = column(client, &format!("SHOW DATABASES FROM `{catalog}`"), 0);
    if found.iter().any(|name| name == "shop") {
        for table in column(client, &format!("SHOW TABLES FROM `{catalog}`.shop"), 0) {
            found.extend(column(client, &format!("SHOW CREATE TABLE `{catalog}`.shop.{table}"), 1));
        }
    }
    found
}

#[test]
fn a_full_name_changes_the_branch_and_not_main() {
    for statement in [
        "DROP TABLE lake.shop.orders",
        "/*!40000 DROP TABLE `lake`.shop.orders */",
        "ALTER TABLE lake.shop.orders ADD COLUMN c INT",
        "ALTER TABLE lake.shop.orders RENAME u",
        "CREATE TABLE lake.shop.u (n INT)",
        "CREATE DATABASE lake.other",
        "DROP SCHEMA lake.shop FORCE",
    ] {
        let mut client = aliased("dev");
        let before = ["lake@main", "lake@dev"].map(|name| definitions(&mut client, name));
        client.run_as_root(&[statement]);
        assert_eq!(definitions(&mut client, "lake@main"), before[0], "{statement}");
        assert_ne!(definitions(&mut client, "lake@dev"), before[1], "{statement}");
        assert_eq!(definitions(&mut client, "lake"), definitions(&mut client, "lake@dev"));
    }
}

#[test]
fn a_rollback_and_the_removal_of_a_property_change_the_branch_and_not_main() {
    let mut client = aliased("dev");
    grow(&mut client, ORDERS, 3);
    grow(&mut client, &on_dev(ORDERS), 1003);
    let main = metadata(&mut client, ORDERS);
    client.run_as_root(&[
        "ALTER TABLE lake.shop.orders SET ('a' = 'b')",
        "ALTER TABLE lake.shop.orders UNSET TBLPROPERTIES ('a')",
        "ALTER TABLE lake.shop.orders EXECUTE rollback_to_snapshot(2)",
    ]);
    let branch = metadata(&mut client, &on_dev(ORDERS));
    assert_eq!(branch["current-snapshot-id"], 2);
    assert!(branch["properties"]["a"].is_null());
    assert_eq!(metadata(&mut client, ORDERS), main);
}

#[test]
fn a_statement_that_only_main_can_run_is_refused() {
    for statement in [
        "ALTER CATALOG lake SET ('comment' = 'x')",
        "ALTER CATALOG 'lake' SET ('comment' = 'x')",
        "DROP CATALOG lake FORCE",
        "RESTORE CATALOG lake TO 'before'",
        "RESTORE DATABASE lake.shop TO 'before'",
        "RESTORE TABLE lake.shop.orders TO 'before'",
        "ERASE TABLE lake.shop.orders FROM HISTORY",
        "ALTER TABLE lake.shop.orders EXECUTE expire_snapshots()",
        "ALTER TABLE lake.shop.orders EXECUTE share_folders()",
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (lost_rows = 0)",
        "CREATE COMMIT RULE r ON DATABASE lake.shop CHECK (lost_rows = 0)",
        "CREATE WEBHOOK w ON TABLE lake.shop.orders TO receiver",
    ] {
        let refusal = aliased("dev").harness.text(statement).expect_err(statement);
        assert_eq!(refusal.code, errors::UNSUPPORTED.number, "{statement}: {refusal}");
        aliased("before").harness.text(statement).expect_err(statement);
    }
}

#[test]
fn a_point_in_time_is_read_and_not_changed() {
    let mut client = aliased("before");
    client.run_as_root(&["ALTER TABLE `lake@main`.shop.orders RENAME u"]);
    assert_eq!(column(&mut client, "SHOW TABLES FROM lake.shop", 0), ["orders"]);
    client.harness.text("DROP TABLE lake.shop.u").unwrap_err();
    assert_eq!(column(&mut client, "SHOW TABLES FROM `lake@main`.shop", 0), ["u"]);
}

#[test]
fn statements_about_branches_tags_and_privileges_mean_main() {
    let mut client = aliased("dev");
    client.run_as_root(&[
        "CREATE TAG t ON CATALOG lake",
        "CREATE BRANCH other ON CATALOG lake",
        "DROP TABLE lake.shop.orders",
    ]);
    assert_eq!(column(&mut client, "SHOW BRANCHES FROM lake", 0), ["dev", "other"]);
    for privileges in ["SELECT ON TABLE lake.shop.orders", "READER ON CATALOG lake"] {
        let reply = client.harness.text(&format!("GRANT {privileges} TO jack"));
        let warnings = format!("{:?}", reply.expect(privileges).warnings);
        assert!(warnings.contains("changes the privileges on the catalog lake."), "{warnings}");
    }

    client.run_as_root(&["MERGE BRANCH dev INTO lake"]);
    assert_eq!(column(&mut client, "SHOW TABLES FROM `lake@main`.shop", 0), [""; 0]);
}

#[test]
fn only_a_catalog_has_the_alias() {
    let mut client = aliased("dev");
    client.run_as_root(&["CREATE DATABASE lake", "CREATE TABLE lake.lake (lake INT)"]);
    for database in ["lake", "lake.lake", "`lake@dev`.lake"] {
        assert_eq!(column(&mut client, &format!("SHOW TABLES FROM {database}"), 0), ["lake"]);
    }
}

#[test]
fn a_session_keeps_the_alias_until_it_names_another_catalog() {
    let mut client = aliased("dev");
    for (statement, place) in [
        ("USE shop", "lake=lake@dev.shop"),
        ("USE lake.shop", "lake=lake@dev.shop"),
        ("SET CATALOG lake", "lake=lake@dev.shop"),
        ("SET CATALOG `lake@dev`", "lake@dev."),
        ("SET CATALOG lake", "lake."),
        ("USE `lake=lake@dev`.shop", "lake=lake@dev.shop"),
        ("SET CATALOG `lake=lake@main`", "lake."),
    ] {
        client.run_as_root(&[statement]);
        assert_eq!(client.harness.session.database.as_deref(), Some(place), "{statement}");
    }
    let refusal = client.harness.text("SET CATALOG `other=lake@dev`").unwrap_err();
    assert_eq!(refusal.code, errors::UNKNOWN_DATABASE.number);
}
