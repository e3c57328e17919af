//! The privileges on a branch.

use quorate_guest::percent_encode;
use serde_json::{Value, json};

use super::{CREATE, DROP, column, grow, on_dev};
use crate::iceberg::client::{Client, NAMESPACES, ORDERS, TABLES, append, new_table, renaming};
use crate::iceberg::staging::{creation, staged};

const SELECT: &str = "GRANT SELECT ON TABLE lake.shop.orders TO jack";
const OPEN: &str = "GRANT USAGE ON CATALOG `lake@dev` TO jack";
const WAGES: &str = "/v1/lake/namespaces/shop/tables/wages";
const RENAME: &str = "/v1/lake/tables/rename";

/// Returns `jack` with a branch of the tables `orders` and `wages` and the database `open`.
fn jack(grants: &[&str]) -> Client {
    let mut client = Client::with_table();
    client.create("wages");
    client.run_as_root(&["CREATE DATABASE lake.open", CREATE]);
    client.run_for_jack(grants);
    client
}

#[test]
fn select_and_the_right_on_the_branch_make_a_sandbox() {
    let mut client = jack(&[SELECT, OPEN]);
    grow(&mut client, &on_dev(ORDERS), 1);
    assert_eq!(client.refused("POST", ORDERS, &append(None, 1)).0, 403);
    for statement in [
        "USE `lake@dev`.shop",
        "ALTER TABLE orders ADD COLUMN city STRING",
        "CREATE TABLE own (a INT)",
        "ALTER TABLE own RENAME mine",
        "CREATE DATABASE play",
        "CREATE TABLE play.t (a INT)",
        "DROP DATABASE play FORCE",
    ] {
        client.harness.text(statement).expect(statement);
    }
    assert_eq!(column(&mut client, "SHOW TABLES", 0), ["mine", "orders"]);
    assert_eq!(client.refused("GET", &on_dev(WAGES), &Value::Null).0, 403);
    for statement in
        ["DROP TABLE wages", "DROP DATABASE shop FORCE", "CREATE TABLE open.t (a INT)", DROP]
    {
        assert!(client.sql_refused(statement).starts_with("Access denied"), "{statement}");
    }
    let late = client.evaluate(&super::request("POST", &on_dev(ORDERS), &append(Some(1), 2), &[]));
    client.run_for_jack(&["REVOKE USAGE ON CATALOG `lake@dev` FROM jack"]);
    assert_eq!(client.write(&late).status, 403);
    assert_eq!(column(&mut client, "SHOW TABLES", 0), ["orders"]);
    client.check();
}

#[test]
fn a_writer_of_the_lake_only_reads_a_branch_of_others() {
    let mut client =
        jack(&["GRANT WRITER ON CATALOG lake TO jack", "GRANT USAGE ON ALL CATALOGS TO jack"]);
    assert_eq!(client.get(&on_dev(ORDERS)).status, 200);
    let (status, _, message) = client.refused("POST", &on_dev(ORDERS), &append(None, 1));
    assert!(status == 403 && message.ends_with("GRANT USAGE ON CATALOG `lake@dev`"), "{message}");
    assert_eq!(client.sql_refused("DROP TABLE `lake@dev`.shop.orders"), message);
}

#[test]
fn the_creator_writes_shares_and_drops_a_branch() {
    let mut client = jack(&[]);
    assert!(client.harness.rows("quorate.branches", &[]).unwrap().is_empty());
    assert_eq!(client.get("/v1/config?warehouse=lake@dev").status, 403);
    client.run_for_jack(&[DROP, SELECT]);
    assert!(client.sql_refused(CREATE).contains("ALTER privilege"));
    client.run_for_jack(&["GRANT ALTER ON CATALOG lake TO jack"]);
    client.harness.text(CREATE).unwrap();
    client.run_for_jack(&["REVOKE ALTER ON CATALOG lake FROM jack"]);
    grow(&mut client, &on_dev(ORDERS), 1);
    client.harness.text("GRANT USAGE ON CATALOG `lake@dev` TO ROLE public").unwrap();
    let grants = client.harness.rows("quorate.object_grants", &[]).unwrap();
    assert_eq!(grants.iter().filter(|row| row[1] == "lake@dev".into()).count(), 2);
    client.harness.text(DROP).unwrap();
    client.run_for_jack(&[CREATE]);
    assert_eq!(client.refused("POST", &on_dev(ORDERS), &append(None, 1)).0, 403);
    client.check();
}

#[test]
fn the_grants_of_the_lake_today_count_wherever_a_table_is_on_the_branch() {
    let mut client = jack(&[SELECT, OPEN, "GRANT READER ON DATABASE lake.open TO jack"]);
    client.run_as_root(&[]);
    for name in ["orders", "wages"] {
        client.done("POST", &on_dev(RENAME), &renaming(["shop", name], ["open", name]));
    }
    let mut statuses = |statements: &[&str]| {
        client.run_for_jack(statements);
        [ORDERS, WAGES].map(|path| client.get(&on_dev(path).replace("shop", "open")).status)
    };
    assert_eq!(statuses(&[]), [200, 403]);
    assert_eq!(statuses(&["REVOKE SELECT ON TABLE lake.shop.orders FROM jack"]), [403, 403]);
    assert_eq!(statuses(&["GRANT SELECT ON TABLE lake.shop.wages TO ROLE public"]), [403, 200]);
}

#[test]
fn a_weak_user_stages_a_table_in_the_folder_that_its_database_shows() {
    let vending = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";
    let mut client = jack(&[SELECT, OPEN, vending]);
    let shop = client.get(&on_dev(&format!("{NAMESPACES}/shop")));
    let mut table = staged("t");
    table["location"] = json!(format!("{}/t-1", shop.text("/properties/location")));
    let (first, path) = (client.done("POST", &on_dev(TABLES), &table), on_dev(TABLES) + "/t");
    assert_eq!(client.get(&format!("{path}/credentials")).status, 200);
    let created = client.done("POST", &path, &creation(&first.body["metadata"]));
    assert!(created.text("/metadata/location").contains("/quorate.branches/new/"));
    grow(&mut client, &path, 1);
    client.check();
}

#[test]
fn the_console_reads_the_files_of_a_table_on_both_sides_and_no_others() {
    let vending = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";
    let mut client = jack(&[SELECT, OPEN, vending]);
    client.done("POST", &on_dev(TABLES), &new_table("own"));
    client.run_as_root(&[]);
    let own = on_dev(TABLES) + "/own";
    let folders = [ORDERS, &on_dev(ORDERS), WAGES, &on_dev(WAGES), &own]
        .map(|path| client.get(path).text("/metadata/location").to_owned());
    client.run_for_jack(&[]);
    let mut statuses = |table: &str| {
        folders.each_ref().map(|folder| {
            let file = percent_encode(format!("{folder}/data/1.parquet").as_bytes());
            client.get(&format!("{table}/file-access?location={file}")).status
        })
    };
    assert_eq!(statuses(&on_dev(ORDERS)), [204, 204, 403, 403, 403]);
    assert_eq!(statuses(&own), [403, 403, 403, 403, 204]);
}

#[test]
fn no_snapshot_names_a_list_in_the_fork_of_another_table() {
    let mut client = jack(&["GRANT WRITER ON CATALOG lake TO jack", OPEN]);
    let fork = client.get(&on_dev(WAGES)).text("/metadata/location").to_owned();
    let mut commit = append(None, 1);
    commit["updates"][0]["snapshot"]["manifest-list"] = json!(format!("{fork}/metadata/1.avro"));
    for table in [ORDERS, &on_dev(ORDERS)] {
        assert!(client.refused("POST", table, &commit).2.contains("location of another table"));
    }
    client.done("POST", &on_dev(WAGES), &commit);
}

#[test]
fn a_table_that_has_moved_to_a_hidden_database_is_in_no_list() {
    let mut client = jack(&["GRANT READER ON DATABASE lake.shop TO jack"]);
    client.run_as_root(&[]);
    client.done("POST", RENAME, &renaming(["shop", "wages"], ["open", "wages"]));
    client.run_for_jack(&[]);
    assert_eq!(column(&mut client, "SHOW TABLES FROM `lake@dev`.shop", 0), ["orders"]);
    let listed = client.get(&on_dev(TABLES)).body["identifiers"].take();
    assert_eq!(listed, json!([{ "namespace": ["shop"], "name": "orders" }]));
}
