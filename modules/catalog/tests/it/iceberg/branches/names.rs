//! The names of branches and tags, and the replacement of a branch.

use quorate_guest::SessionChange;
use serde_json::Value;

use super::{column, grow, on_dev, snapshots, with_branch};
use crate::iceberg::client::{Client, DAY_US, ORDERS, request};

const NAMES: [&str; 7] = [
    concat!(
        "nightly_build_of_the_shop_with_its_marts_and_all_dashboards_for_finance_and_for_sales",
        "/manual__2026-12-30T00:00:00.123456+00:00"
    ),
    "feature/abc-1",
    "v1.2.0",
    "v1.2e3",
    "scheduled__2026-12-30T00:00:00+00:00",
    "3f2b8c1e-7d44-4c1a-9b0e-5a6f7c8d9e0f",
    "20261230",
];

/// Returns the path of `orders` for an engine that does not encode the name of its warehouse.
fn orders_in(client: &mut Client, name: &str) -> String {
    let asked = request("GET", &format!("/v1/config?warehouse=lake@{name}"), &Value::Null, &[]);
    let prefix = client.send(&asked).text("/overrides/prefix").to_owned();
    assert!(prefix.chars().all(|c| c.is_ascii_alphanumeric() || "_-.".contains(c)), "{prefix}");
    ORDERS.replacen("/lake/", &format!("/{prefix}/"), 1)
}

/// Enters a catalog, and returns the name that the session then has for it.
fn session_name(client: &mut Client, name: &str) -> String {
    let reply = client.harness.text(&format!("SET CATALOG `lake@{name}`")).unwrap();
    let [SessionChange::Database(place)] = &reply.session[..] else { panic!("{reply:?}") };
    let (catalog, database) = place.split_once('.').unwrap();
    assert_eq!(database, "");
    catalog.to_owned()
}

#[test]
fn a_branch_with_a_name_that_teams_use_is_written_and_merged() {
    for name in NAMES {
        let mut client = with_branch(1);
        client.run_as_root(&[&format!("CREATE BRANCH '{name}' ON CATALOG lake")]);
        let orders = orders_in(&mut client, name);
        grow(&mut client, &orders, 1002);
        let catalog = session_name(&mut client, name);
        client.run_as_root(&[&format!("CREATE TABLE `{catalog}`.shop.t (a INT)")]);
        client.run_as_root(&[
            &format!("GRANT USAGE ON CATALOG `lake@{name}` TO jack"),
            &format!("SHOW DATABASES FROM `lake@{name}`"),
        ]);
        assert_eq!(snapshots(&mut client, ORDERS), [1]);
        let merge = format!("MERGE BRANCH `{name}` INTO lake");
        assert_eq!(column(&mut client, &merge, 0), ["2"], "{name}");
        client.check();
    }
}

#[test]
fn a_tag_with_such_a_name_is_read_restored_and_dropped() {
    for name in NAMES {
        let mut client = with_branch(1);
        client.run_as_root(&[&format!("CREATE TAG `{name}` ON CATALOG lake")]);
        grow(&mut client, ORDERS, 2);
        let orders = orders_in(&mut client, name);
        assert_eq!(snapshots(&mut client, &orders), [1], "{name}");
        let catalog = session_name(&mut client, name);
        assert_eq!(
            column(&mut client, &format!("DESC `{catalog}`.shop.orders"), 0),
            ["id", "name"]
        );
        assert_eq!(column(&mut client, &format!("RESTORE CATALOG lake TO '{name}'"), 0), ["1"]);
        client.run_as_root(&[&format!("DROP TAG `{name}` ON CATALOG lake")]);
        client.check();
    }
}

#[test]
fn a_name_that_reads_as_a_time_or_a_position_is_refused_with_one_that_works() {
    let mut client = Client::with_table();
    for (kind, name) in
        [("TAG", "2026-12-29"), ("BRANCH", "2026-12-29T01:00:00+01:00"), ("TAG", "1:4711")]
    {
        let message = client.sql_refused(&format!("CREATE {kind} `{name}` ON CATALOG lake"));
        let other = message.rsplit('\'').nth(1).unwrap();
        assert!(other.ends_with(name), "{message}");
        client.run_as_root(&[&format!("CREATE {kind} `{other}` ON CATALOG lake")]);
    }
}

#[test]
fn a_replaced_branch_loses_its_changes_and_may_begin_where_only_the_old_one_began() {
    const REPLACE: &str = "CREATE OR REPLACE BRANCH dev ON CATALOG lake";
    let (mut client, orders) = (with_branch(1), on_dev(ORDERS));
    grow(&mut client, &orders, 1002);
    grow(&mut client, ORDERS, 2);
    client.pass(DAY_US);
    let began = column(&mut client, "SHOW BRANCHES FROM lake", 1).remove(0);
    client.sql_refused(&format!("{REPLACE} AS OF 'absent'"));
    client.run_as_root(&[&format!("{REPLACE} AS OF '{began}'")]);
    client.pass(DAY_US);
    assert_eq!(snapshots(&mut client, &orders), [1]);
    client.run_as_root(&[
        REPLACE,
        "CREATE OR REPLACE BRANCH new ON CATALOG lake",
        "CREATE TAG t ON CATALOG lake",
    ]);
    assert_eq!(snapshots(&mut client, &orders), [2]);
    let message = client.sql_refused("CREATE OR REPLACE BRANCH t ON CATALOG lake");
    assert!(message.contains("Tag 't' already exists"), "{message}");
    client.run_for_jack(&[
        "GRANT USAGE ON CATALOG `lake@dev` TO jack",
        "GRANT USAGE ON CATALOG lake TO jack",
    ]);
    assert!(client.sql_refused(REPLACE).contains("ALTER"));
    client.pass(DAY_US);
    client.check();
}

#[test]
fn the_dry_run_of_a_merge_names_the_changed_columns() {
    let mut client = with_branch(1);
    client.run_as_root(&[
        "CREATE TABLE lake.shop.model (a INT, b INT, c INT)",
        "CREATE OR REPLACE BRANCH dev ON CATALOG lake",
        "DROP TABLE `lake@dev`.shop.model",
        "CREATE TABLE `lake@dev`.shop.model (a BIGINT)",
        "ALTER TABLE `lake@dev`.shop.orders ADD COLUMN city STRING",
    ]);
    let details = column(&mut client, "EXPLAIN MERGE BRANCH dev INTO lake", 8).join("\n");
    for wanted in ["drops columns b, c; redefines column a", "adds column city"] {
        assert!(details.contains(wanted), "{details}");
    }
}
