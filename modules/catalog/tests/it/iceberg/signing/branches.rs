//! Keys and signatures for the tables of a branch.

use quorate_guest::{Delegation, KeyScope};
use serde_json::{Value, json};

use super::super::branches::{CREATE, DROP, grow, metadata, on_dev};
use super::super::client::{Client, LAKE, ORDERS, TABLES, new_table, placed, request, set};
use super::super::staging::staged;
use super::{FILE, HEADER, VENDING, client, sign, wish};

const READ: &str = "GRANT SELECT ON TABLE lake.shop.orders TO USER jack";
const OPEN: &str = "GRANT USAGE ON CATALOG `lake@dev` TO USER jack";

fn keys(client: &mut Client, table: &str) -> KeyScope {
    let renew = request("GET", &format!("{table}/credentials"), &Value::Null, &[]);
    match client.harness.http(&renew).body.iter().find_map(Delegation::of) {
        Some(Delegation::Keys(scope)) => scope,
        other => panic!("{other:?}"),
    }
}

fn location(client: &mut Client, table: &str) -> String {
    metadata(client, table)["location"].as_str().unwrap().to_owned()
}

/// Returns whether a read and a delete in a folder are signed.
fn signed(client: &Client, table: &str, folder: &str) -> [bool; 2] {
    ["GET", "DELETE"].map(|verb| sign(client, table, &wish(verb, &format!("{folder}/x"))).is_ok())
}

#[test]
fn a_branch_reads_the_lake_and_writes_only_its_own_folder_before_and_after_the_fork() {
    let (mut client, orders) = (client(), on_dev(ORDERS));
    let [home, data] = ["orders", "data"].map(|name| format!("{LAKE}/shop/{name}"));
    client.done("POST", ORDERS, &set(json!({ "write.data.path": data })));
    client.run_for_jack(&[VENDING, CREATE, READ]);
    let fork = location(&mut client, &orders);
    assert_eq!(signed(&client, &orders, &fork), [true, false]);
    client.run_for_jack(&[OPEN]);
    for id in [1, 2] {
        let scope = keys(&mut client, &orders);
        assert_eq!(scope.folders, [&*fork, &home, &data]);
        assert_eq!(scope.written, [&*fork]);
        assert!(scope.is_confined && scope.is_brief);
        assert_eq!(format!("/{}", scope.renewal), format!("{orders}/credentials"));
        let found = [&fork, &home, &format!("{home}2")].map(|url| signed(&client, &orders, url));
        assert_eq!(found, [[true, true], [true, false], [false, false]]);
        grow(&mut client, &orders, id);
    }
    client.run_as_root(&[]);
    assert_eq!(signed(&client, &orders, &home), [true, false]);
    assert_eq!(client.refused("POST", &format!("{orders}/unregister"), &Value::Null).0, 406);
    client.run_as_root(&[DROP, CREATE]);
    assert_eq!(signed(&client, &orders, &fork), [false, false]);
}

#[test]
fn new_staged_and_inherited_tables_name_the_signer_of_the_branch() {
    let (mut client, tables) = (client(), on_dev(TABLES));
    client.run_for_jack(&[VENDING, CREATE, READ, OPEN]);
    for (name, body) in [("a", staged("a")), ("b", new_table("b")), ("orders", Value::Null)] {
        let table = format!("{tables}/{name}");
        let (method, path) = if body.is_null() { ("GET", &table) } else { ("POST", &tables) };
        let answer = client.send(&request(method, path, &body, &[(HEADER, "remote-signing")]));
        assert_eq!(answer.text("/config/signer.endpoint"), format!("{}/sign", &table[1..]));
        assert_eq!(signed(&client, &table, answer.text("/metadata/location")), [true, true]);
        assert!(keys(&mut client, &table).is_confined);
    }
    client.check();
}

#[test]
fn a_load_has_the_same_keys_for_each_folder() {
    let mut client = Client::with_table();
    client.run_as_root(&[VENDING, CREATE]);
    let load = request("GET", &on_dev(ORDERS), &Value::Null, &[(HEADER, "vended-credentials")]);
    let (loaded, home) = (client.send(&load), location(&mut client, ORDERS));
    let fork = loaded.text("/metadata/location");
    let config = json!({ "key": format!("write {fork}, read {home}") });
    let wanted =
        [fork, &home[..home.len() - 1]].map(|it| json!({ "prefix": it, "config": config }));
    assert_eq!(loaded.body["storage-credentials"], json!(wanted));
}

#[test]
fn a_branch_opens_no_folder_that_the_lake_has_given_to_a_later_table() {
    let mut client = client();
    client.run_as_root(&[CREATE, READ, OPEN, "DROP TABLE lake.shop.orders"]);
    client.run_for_jack(&[]);
    assert!(sign(&client, &on_dev(ORDERS), &wish("GET", FILE)).is_ok());
    client.run_as_root(&[]);
    client.done("POST", TABLES, &placed("orders", &format!("{LAKE}/shop/orders")));
    client.run_for_jack(&[]);
    assert_eq!(sign(&client, &on_dev(ORDERS), &wish("GET", FILE)), Err(403));
}

#[test]
fn after_a_merge_only_the_lake_writes_beside_the_merged_files() {
    let (mut client, orders) = (client(), on_dev(ORDERS));
    client.run_as_root(&[VENDING, CREATE]);
    grow(&mut client, &orders, 1);
    let fork = location(&mut client, &orders);
    client.run_for_jack(&[READ, OPEN, "MERGE BRANCH dev INTO lake"]);
    assert_eq!(signed(&client, &orders, &fork), [true, false]);
    client.run_as_root(&[]);
    assert_eq!(signed(&client, ORDERS, &fork), [true, true]);
    let scope = keys(&mut client, ORDERS);
    assert_eq!((scope.written, scope.is_confined), (scope.folders, false));
}

#[test]
fn only_a_reader_of_all_tables_reaches_the_folder_of_an_unregistered_table() {
    let mut client = client();
    let opened = |client: &mut Client, statements: &[&str]| {
        client.run_for_jack(statements);
        [on_dev(ORDERS), ORDERS.replace("lake", "lake@past")].map(|table| {
            let file = client.get(&format!("{table}/file-access?location=s3://{FILE}.parquet"));
            (sign(client, &table, &wish("GET", FILE)).is_ok(), file.status)
        })
    };
    assert_eq!(
        opened(&mut client, &[CREATE, READ, "CREATE TAG past ON CATALOG lake"]),
        [(true, 204); 2]
    );
    client.run_as_root(&[]);
    client.done("POST", &format!("{ORDERS}/unregister"), &Value::Null);
    assert_eq!(opened(&mut client, &[]), [(false, 403); 2]);
    assert_eq!(opened(&mut client, &["GRANT READER ON CATALOG lake TO jack"]), [(true, 204); 2]);
}
