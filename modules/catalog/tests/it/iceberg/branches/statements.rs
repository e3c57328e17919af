//! The statements about branches, and SQL on a branch.

use catalog_iceberg::state::branches::command::BranchCommand;
use catalog_iceberg::state::branches::{BRANCHES, Branch};
use catalog_iceberg::state::command::{Action, Client as Sender, Command};
use catalog_iceberg::state::moments::TAGS;
use catalog_shared::keys::tag;
use catalog_shared::model::Stamp;
use quorate_guest::testing::assert_golden;
use quorate_guest::{WriteStore, errors};

use super::{CREATE, DAY_US, DROP, column, grow, on_dev, request, snapshots, with_branch};
use crate::iceberg::client::{Client, ORDERS, append, cell_texts, reference, update};

const SHOW: &str = "SHOW BRANCHES FROM lake";

fn has_rows_of_branches(client: &Client) -> bool {
    let tags = [tag::LAKE_BRANCHES, tag::BRANCH_IDS, tag::BRANCH_LAYERS, tag::TAGS, tag::UNDO];
    client.harness.store.pairs().any(|(key, _)| tags.contains(&key[0]))
}

#[test]
fn a_branch_begins_at_a_kept_moment_and_costs_the_same_for_any_lake() {
    let added = [0, 20].map(|tables| {
        let mut client = Client::with_table();
        (0..tables).for_each(|number| _ = client.create(&format!("t{number}")));
        grow(&mut client, ORDERS, 1);
        client.run_as_root(&["CREATE TAG t ON CATALOG lake"]);
        grow(&mut client, ORDERS, 2);
        let before = client.harness.store.pairs().count();
        client.run_as_root(&[&format!("{CREATE} AS OF 't'")]);
        let added = client.harness.store.pairs().count() - before;
        assert_eq!(column(&mut client, SHOW, 1), column(&mut client, "SHOW TAGS FROM lake", 1));
        client.run_as_root(&["DROP TAG t ON CATALOG lake"]);
        client.pass(DAY_US);
        assert_eq!(snapshots(&mut client, &on_dev(ORDERS)), [1]);
        added
    });
    assert_eq!(added[0], added[1]);
}

#[test]
fn a_wrong_statement_says_why_and_changes_nothing() {
    let mut client = with_branch(1);
    client.run_as_root(&[
        "CREATE TAG t ON CATALOG lake",
        "CREATE BRANCH IF NOT EXISTS dev ON CATALOG lake",
        "DROP BRANCH IF EXISTS t ON CATALOG lake",
        "DROP TAG IF EXISTS dev ON CATALOG lake",
    ]);
    for (statement, wanted) in [
        (CREATE, "Branch 'dev' already exists"),
        ("CREATE TAG IF NOT EXISTS dev ON CATALOG lake", "Branch 'dev' already exists"),
        ("CREATE BRANCH IF NOT EXISTS t ON CATALOG lake", "Tag 't' already exists"),
        ("CREATE BRANCH `a b` ON CATALOG lake", "Incorrect branch name"),
        ("CREATE BRANCH b ON CATALOG default_catalog", "name an Iceberg catalog"),
        ("CREATE BRANCH b ON CATALOG lake AS OF '2020-01-01'", "does not exist"),
        ("CREATE BRANCH b ON CATALOG lake PROPERTIES ('a' = 'b')", "only 'expire-after'"),
        ("ALTER BRANCH dev ON CATALOG lake SET ('expire-after' = 'soon')", "no duration"),
        ("DROP BRANCH t ON CATALOG lake", "Unknown branch 't'"),
        ("DROP TAG dev ON CATALOG lake", "Use DROP BRANCH"),
        ("GRANT ALTER ON CATALOG `lake@dev` TO jack", "only the privilege USAGE"),
    ] {
        let message = client.sql_refused(statement);
        assert!(message.contains(wanted), "{statement}: {message}");
    }
    for statement in [
        "CREATE BRANCH b ON CATALOG `lake@dev`",
        "CREATE BRANCH b ON CATALOG lake AS OF 'dev'",
        "CREATE TAG u ON CATALOG `lake@dev`",
        "DROP CATALOG `lake@dev` FORCE",
        "ALTER CATALOG `lake@dev` SET ('maintenance' = 'on')",
        "RESTORE CATALOG lake TO 'dev'",
        "RESTORE TABLE `lake@dev`.shop.orders TO 't'",
        "ERASE TABLE `lake@dev`.shop.orders FROM HISTORY",
        "ALTER TABLE `lake@dev`.shop.orders EXECUTE expire_snapshots()",
        "ALTER TABLE `lake@dev`.shop.orders EXECUTE own_folders()",
        "CREATE COMMIT RULE r ON CATALOG `lake@dev` CHECK (true)",
        "GRANT SELECT ON TABLE `lake@dev`.shop.orders TO jack",
        "GRANT WRITER ON CATALOG `lake@dev` TO jack",
    ] {
        let message = client.sql_refused(statement);
        assert!(message.to_lowercase().contains("a branch"), "{statement}: {message}");
    }
}

#[test]
fn a_branch_with_unmerged_rows_stays_unless_it_has_an_expiry() {
    let mut client = with_branch(1);
    grow(&mut client, &on_dev(ORDERS), 2);
    client.pass(400 * DAY_US);
    assert_eq!(column(&mut client, SHOW, 6), ["never"]);
    assert_eq!(snapshots(&mut client, &on_dev(ORDERS)), [1, 2]);
}

#[test]
fn a_branch_expires_the_given_time_after_its_last_change() {
    let mut client = with_branch(1);
    client.run_as_root(&[
        "CREATE OR REPLACE BRANCH dev ON CATALOG lake PROPERTIES ('expire-after' = '7d')",
        r#"CREATE BRANCH kept ON CATALOG lake PROPERTIES ("expire-after" = "never")"#,
    ]);
    client.pass(6 * DAY_US);
    grow(&mut client, &on_dev(ORDERS), 2);
    grow(&mut client, ORDERS, 2);
    client.pass(6 * DAY_US);
    let rows = client.harness.rows("quorate.branches", &[]).unwrap();
    assert_eq!(cell_texts(&rows[0][5..8]), ["2026-01-07 12:00:00", "2026-01-14 12:00:00", "7d"]);
    assert_eq!(cell_texts(&rows[1][6..8]), ["NULL", "never"]);
    client.pass(DAY_US);
    assert_eq!(column(&mut client, SHOW, 0), ["kept"]);
    let changes = client.harness.rows("quorate.changes", &[]).unwrap();
    assert_eq!(cell_texts(&changes[0][3..5]), ["drop branch", "lake@dev"]);
    client.run_as_root(&["ALTER BRANCH kept ON CATALOG lake SET ('expire-after' = '1d')"]);
    client.pass(DAY_US);
    assert!(!has_rows_of_branches(&client));
    client.check();
}

#[test]
fn a_writer_learns_of_a_drop_and_finds_the_next_branch_under_its_prefix() {
    let (mut client, orders) = (with_branch(1), on_dev(ORDERS));
    let config = client.get("/v1/config?warehouse=lake%40dev");
    assert_eq!(config.text("/overrides/prefix"), "lake-branch-dev");
    let first = client.get(&orders);
    let late = client.evaluate(&request("POST", &orders, &append(Some(1), 2), &[]));
    client.run_as_root(&[DROP]);
    let (status, _, message) = client.refused("POST", &orders, &append(Some(1), 2));
    assert!(status == 404 && message.starts_with("Unknown branch 'dev'"), "{message}");
    client.run_as_root(&[CREATE]);
    assert!(errors::CONFLICT.is(&client.harness.write(&late).unwrap_err()));
    assert_ne!(client.get(&orders).text("/metadata/location"), first.text("/metadata/location"));
    grow(&mut client, &orders, 2);
    client.run_as_root(&["DROP DATABASE lake.shop FORCE"]);
    assert!(client.sql_refused("DROP CATALOG lake").contains("has branches"));
    client.run_as_root(&["DROP CATALOG lake FORCE"]);
    client.pass(8 * DAY_US);
    assert!(!has_rows_of_branches(&client));
    client.check();
}

#[test]
fn sql_shows_and_changes_the_table_of_the_branch() {
    let mut client = with_branch(2);
    grow(&mut client, ORDERS, 3);
    client.done("POST", ORDERS, &update(reference("tag", "late", 3)));
    client.run_as_root(&["ALTER TABLE lake.shop.orders DROP COLUMN name", "USE `lake@dev`.shop"]);
    let listed = |client: &Client| {
        [("snapshots", 1), ("history", 1), ("refs", 2)].map(|(name, at)| {
            let rows = client.harness.rows(&format!("lake@dev.shop.orders${name}"), &[]).unwrap();
            cell_texts(&Vec::from_iter(rows.iter().map(|row| row[at].clone()))).join(" ")
        })
    };
    assert_eq!(listed(&client), ["2", "2", "2"]);
    assert!(column(&mut client, "SHOW CREATE TABLE orders", 1)[0].contains("`name`"));
    client.run_as_root(&["DROP TABLE orders", "RECOVER TABLE orders"]);
    client.run_as_root(&["ALTER TABLE orders RENAME COLUMN name TO title"]);
    assert_eq!(column(&mut client, "DESC orders", 0), ["id", "title"]);
    grow(&mut client, &on_dev(ORDERS), 1003);
    grow(&mut client, ORDERS, 4);
    client.run_as_root(&[
        "ALTER TABLE orders EXECUTE rollback_to_snapshot(2)",
        "ALTER TABLE orders SET ('a' = 'b')",
        "ALTER TABLE orders UNSET TBLPROPERTIES ('a')",
    ]);
    assert_eq!(listed(&client), ["2 1003", "2 1003 2", "2"]);
    assert_eq!(column(&mut client, "SHOW BRANCHES", 0), ["dev"]);
    client.check();
}

#[test]
fn a_database_is_dropped_on_a_branch_at_once_or_not_at_all() {
    let mut client = Client::with_table();
    (0..260).for_each(|number| _ = client.create(&format!("t{number}")));
    client.run_as_root(&[CREATE, "USE `lake@dev`.shop"]);
    assert!(client.sql_refused("DROP DATABASE shop FORCE").contains("Drop a part"));
    (0..11).for_each(|number| client.run_as_root(&[&format!("DROP TABLE t{number}")]));
    client.run_as_root(&["DROP DATABASE shop FORCE", "CREATE DATABASE shop"]);
    client.run_as_root(&["RECOVER TABLE shop.t99", DROP]);
    client.pass(0);
    assert!(!has_rows_of_branches(&client));
}

#[test]
fn the_check_finds_a_branch_without_its_tag() {
    let mut client = with_branch(0);
    let (key, _) = BRANCHES.iter(&client.harness.store).next().unwrap();
    client.harness.store.delete(&TAGS.stored_key(&key));
    let findings = format!("{:?}", client.harness.check().unwrap());
    assert!(findings.contains("no tag pins the point in time of branch dev"), "{findings}");
}

#[test]
fn branches_and_their_commands_are_stored_in_these_bytes() {
    let [at, created, began] = [5, 8, 9].map(|lsn| Stamp { lsn, time_us: 6 });
    let [name, home, incarnation, user] = ["n", "h", "l", "u"].map(String::from);
    let create =
        BranchCommand::Create { warehouse: 4, name: name.clone(), at: Some(at), expiry_us: None };
    assert_golden(&create, b"\x00\x04\x01n\x01\x05\x06\x00");
    assert_golden(&BranchCommand::Alter { id: 1, expiry_us: Some(2) }, b"\x01\x01\x01\x02");
    assert_golden(&BranchCommand::Drop { id: 1 }, b"\x02\x01");
    let command = Command { action: Action::DropNamespace { namespace: 7 }, client: Sender::Sql };
    let run = BranchCommand::Run { id: 1, number: 2, command: Box::new(command) };
    assert_golden(&run, b"\x03\x01\x02\x04\x07\x00");
    let branch = Branch {
        id: 1,
        number: 2,
        previous: Some(3),
        warehouse: 4,
        name,
        warehouse_location: home,
        incarnation,
        at,
        user,
        creator: 7,
        created,
        began,
        file_age_us: 13,
        used_us: 10,
        expiry_us: Some(11),
        version: 12,
        merging: None,
    };
    let bytes = b"\x01\x01\x02\x01\x03\x04\x01n\x01h\x01l\x05\x06\x01u\x07\x08\x06\x09\x06\x0a\
                  \x01\x0b\x0c\x00\x0d";
    assert_golden(&branch, bytes);
}
