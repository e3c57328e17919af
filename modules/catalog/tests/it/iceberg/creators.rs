//! Privileges of the users who create databases and tables.

use catalog_shared::keys::GRANTS;
use serde_json::{Value, json};

use super::client::{
    Client, DAY_US, LAKE, NAMESPACES, ORDERS, REGISTER, TABLES, new_table, placed, request, set,
    snapshot, update,
};
use super::staging::{creation, staged};

const MAY_CREATE: &str = "GRANT CREATE TABLE ON DATABASE lake.shop TO jack";
const KEYS: &str = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";

/// Returns `jack`, who may only create tables in `shop`. The table `orders` is that of `root`.
fn client() -> Client {
    let mut client = Client::empty();
    let properties = format!("'type' = 'iceberg', 'iceberg.catalog.warehouse' = '{LAKE}'");
    client.run_for_jack(&[
        &format!("CREATE CATALOG lake PROPERTIES ({properties})"),
        "CREATE DATABASE lake.shop",
        "CREATE TABLE lake.shop.orders (id INT)",
        MAY_CREATE,
    ]);
    client
}

fn load(client: &mut Client, table: &str) -> u16 {
    client.get(&format!("{TABLES}/{table}")).status
}

fn grants(client: &Client) -> usize {
    GRANTS.iter(&client.harness.store).count()
}

/// Drops `orders`, and returns its folder and its document.
fn drop_orders(client: &mut Client) -> (String, String) {
    client.run_as_root(&[]);
    let left = (client.get(ORDERS).text("/metadata/location").to_owned(), client.pointer());
    client.run_for_jack(&["DROP TABLE lake.shop.orders"]);
    left
}

fn stage(client: &mut Client, body: &Value) -> Value {
    let headers = [("x-iceberg-access-delegation", "vended-credentials")];
    let answer = client.send(&request("POST", TABLES, body, &headers));
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.body
}

#[test]
fn a_creator_uses_its_tables_however_it_made_them() {
    let mut client = client();
    client.run_for_jack(&[KEYS]);
    client.create("plain");
    client.done("POST", TABLES, &placed("chosen", &format!("{LAKE}/shop/chosen")));
    client.harness.text("CREATE TABLE lake.shop.stated (id INT)").unwrap();
    let begun = stage(&mut client, &staged("staged"));
    assert!(begun["config"]["key"].as_str().unwrap().starts_with("write "));
    let folder = begun["metadata"]["location"].as_str().unwrap();
    client.harness.documents.put(&format!("{folder}/data/a.parquet"), "rows");
    client.done("POST", &format!("{TABLES}/staged"), &creation(&begun["metadata"]));
    client.sql_refused("GRANT SELECT ON lake.shop.plain TO ROLE public");
    for name in ["plain", "chosen", "stated", "staged"] {
        assert_eq!(load(&mut client, name), 200, "{name}");
        assert_eq!(client.append(name, None, snapshot(1)).status, 200);
        client.done("DELETE", &format!("{TABLES}/{name}"), &Value::Null);
    }
    assert_eq!(load(&mut client, "orders"), 403);
    client.pass(DAY_US);
    assert_eq!(grants(&client), 1);
    client.check();
}

#[test]
fn the_creator_of_a_database_gets_nothing_on_the_tables_of_others() {
    let mut client = client();
    client.run_for_jack(&["DROP DATABASE lake.shop FORCE", "GRANT ALL ON CATALOG lake TO jack"]);
    client.done("POST", NAMESPACES, &json!({ "namespace": ["shop"] }));
    client.create("own");
    client.sql_refused("RECOVER TABLE lake.shop.orders");
    client.run_for_jack(&["RECOVER TABLE lake.shop.orders"]);
    assert_eq!([load(&mut client, "own"), load(&mut client, "orders")], [200, 403]);
    client.check();
}

#[test]
fn an_earlier_catalog_gives_nothing_until_it_is_switched() {
    let mut client = Client::with_table();
    client.run_for_jack(&[MAY_CREATE]);
    client.create("earlier");
    let switch = |value| format!("ALTER CATALOG lake SET ('creator-privileges' = '{value}')");
    for value in ["true", "false"] {
        client.run_for_jack(&[&switch(value)]);
        client.create(value);
    }
    assert_eq!(["earlier", "true", "false"].map(|name| load(&mut client, name)), [403, 200, 403]);
    client.run_as_root(&[]);
    assert!(client.sql_refused(&switch("yes")).contains("neither true nor false"));
}

#[test]
fn writers_and_users_without_an_account_get_no_rows() {
    let mut client = client();
    client.run_for_jack(&[
        "GRANT WRITER ON DATABASE lake.shop TO jack",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO ROLE public",
    ]);
    let before = grants(&client);
    client.create("of_writer");
    client.harness.caller.id = 1 << 62;
    client.create("of_provider");
    assert_eq!(grants(&client), before);
}

#[test]
fn a_creator_does_not_reach_the_files_of_a_forgotten_table() {
    let mut client = client();
    let (folder, document) = drop_orders(&mut client);
    client.run_for_jack(&[KEYS]);
    client.pass(DAY_US);
    client.create("own");
    let own = format!("{TABLES}/own");
    let to = |folder: &str| update(json!({ "action": "set-location", "location": folder }));
    let replacement = json!({ "name": "own", "metadata-location": document, "overwrite": true });
    let path = set(json!({ "write.data.path": folder }));
    for (at, body) in [(&*own, to(&folder)), (&own, path), (REGISTER, replacement)] {
        let answer = client.ask("POST", at, &body);
        assert!(answer.error().2.contains("may have files of others"), "{answer:?}");
    }
    client.done("POST", &own, &to(&format!("{LAKE}/shop/empty")));

    let mut table = staged("t");
    table["location"] = folder.clone().into();
    let begun = stage(&mut client, &table);
    assert_eq!(begun["config"]["key"], Value::Null);
    let mut with_path = new_table("t");
    with_path["properties"] = json!({ "write.data.path": folder });
    for (at, body) in [
        (&*format!("{TABLES}/t"), creation(&begun["metadata"])),
        (TABLES, placed("t", &folder)),
        (TABLES, with_path),
        (REGISTER, json!({ "name": "t", "metadata-location": document })),
    ] {
        client.done("POST", at, &body);
        assert_eq!(load(&mut client, "t"), 403, "{body}");
        client.run_for_jack(&["DROP TABLE lake.shop.t"]);
        client.pass(DAY_US);
    }
    client.check();
}

#[test]
fn a_reader_does_not_turn_a_dropped_table_into_its_own() {
    let mut client = client();
    client.run_for_jack(&["GRANT SELECT ON lake.shop.orders TO jack"]);
    let (_, document) = drop_orders(&mut client);
    client.create("own");
    let replacement = json!({ "name": "own", "metadata-location": document, "overwrite": true });
    assert_eq!(client.refused("POST", REGISTER, &replacement).0, 403);
    client.harness.text("RECOVER TABLE lake.shop.orders").unwrap();
    assert_eq!(client.append("orders", None, snapshot(1)).status, 403);
    client.check();
}

#[test]
fn a_namesake_in_the_same_folder_gives_privileges_only_to_the_earlier_creator() {
    let mut client = client();
    let (folder, _) = drop_orders(&mut client);
    let create = format!("CREATE TABLE lake.shop.orders (id INT) LOCATION '{folder}'");
    let warnings = client.harness.text(&create).unwrap().warnings;
    assert!(warnings[0].message.starts_with("You get no privileges on orders"));
    assert_eq!(load(&mut client, "orders"), 403);
    for _ in 0..2 {
        client.done("POST", TABLES, &placed("own", &format!("{LAKE}/shop/own")));
        client.harness.text("DROP TABLE lake.shop.own").unwrap();
    }
    client.check();
}

#[test]
fn a_restore_gives_no_privileges_on_the_database_that_it_brings_back() {
    let mut client = client();
    client.run_for_jack(&[
        "CREATE TAG m ON CATALOG lake",
        "DROP DATABASE lake.shop FORCE",
        "GRANT WRITER ON CATALOG lake TO jack",
    ]);
    let before = grants(&client);
    client.harness.text("RESTORE DATABASE lake.shop TO 'm'").unwrap();
    assert_eq!((load(&mut client, "orders"), grants(&client)), (200, before));
}

/// Returns `jack`, who has created the databases `team` and `team.inner`, and a table in the first.
fn with_databases() -> Client {
    let mut client = client();
    client.run_for_jack(&["GRANT CREATE DATABASE ON CATALOG lake TO jack"]);
    for what in ["DATABASE lake.team", "DATABASE lake.`team.inner`", "TABLE lake.team.t (a INT)"] {
        client.harness.text(&format!("CREATE {what}")).unwrap();
    }
    client
}

#[test]
fn the_creator_of_a_database_drops_the_tables_of_others_only_after_a_grant() {
    let drop = "DROP DATABASE lake.team FORCE";
    for (database, cure) in [
        ("team", "DROP TABLE lake.team.wages"),
        ("team", "GRANT DROP ON DATABASE lake.team TO jack"),
        ("team", "GRANT DROP ON DATABASE lake.team TO ROLE public"),
        ("team.inner", "GRANT WRITER ON CATALOG lake TO jack"),
    ] {
        let mut client = with_databases();
        client.run_for_jack(&[
            &format!("CREATE TABLE lake.`{database}`.wages (a INT)"),
            "GRANT ALTER ON DATABASE lake.team TO jack",
        ]);
        let refusal = client.sql_refused(drop);
        assert!(refusal.contains("of others") && !refusal.contains("wages"), "{refusal}");
        client.check();
        client.run_for_jack(&[cure]);
        client.harness.text(drop).unwrap();
    }
}

#[test]
fn the_creator_of_a_database_does_not_end_its_protection_from_maintenance() {
    let (mut client, path) = (with_databases(), format!("{NAMESPACES}/team/properties"));
    let kept = "history.expire.min-snapshots-to-keep";
    let set = format!("'maintenance' = 'off', '{kept}' = '99', 'a' = 'b'");
    client.run_for_jack(&[&format!("ALTER DATABASE lake.team SET ({set})")]);
    let remove = |name| client.ask("POST", &path, &json!({ "removals": [name] })).status;
    assert_eq!(["maintenance", kept, "a"].map(remove), [403, 403, 200]);
}

#[test]
fn a_revoke_leaves_nothing_to_the_creator_of_a_database() {
    let mut client = with_databases();
    let before = grants(&client);
    client.run_for_jack(&["REVOKE ALL ON DATABASE lake.team FROM jack"]);
    assert_eq!(grants(&client), before - 1);
}
