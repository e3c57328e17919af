//! The files that a frontend may read for a user of a table.

use catalog_iceberg::state::removal::RECOVERABLE_US;
use quorate_guest::percent_encode;
use serde_json::{Value, json};

use super::client::{Client, LAKE, ORDERS, TABLES, placed, set};
use super::folders::moved;

const GRANT: &str = "GRANT SELECT, INSERT, ALTER ON TABLE lake.shop.orders TO USER jack";
const VENDING: &str = "vended-credentials-enabled";
const CREATOR: &str = "GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack";

/// Returns the status of the question for a file in a folder.
fn status(client: &mut Client, table: &str, folder: &str) -> u16 {
    // Vending is on only for the question, because it would prevent some of the tests' locations.
    switch(client, VENDING, true);
    let status = present_status(client, table, folder);
    switch(client, VENDING, false);
    status
}

fn switch(client: &mut Client, way: &str, is_on: bool) {
    let caller = client.harness.caller.clone();
    client.run_as_root(&[&format!("ALTER CATALOG lake SET ('iceberg.catalog.{way}' = '{is_on}')")]);
    client.harness.caller = caller;
}

/// Works as [`status`], with the catalog's properties as they are.
fn present_status(client: &mut Client, table: &str, folder: &str) -> u16 {
    let file = percent_encode(format!("{folder}/data/1.parquet").as_bytes());
    client.get(&format!("{table}/file-access?location={file}")).status
}

fn with_folder() -> (Client, String) {
    let mut client = Client::with_table();
    let folder = client.get(ORDERS).text("/metadata/location").to_owned();
    (client, folder)
}

#[test]
fn a_reader_gets_files_only_while_the_catalog_vends_or_signs() {
    let (mut client, folder) = with_folder();
    assert_eq!(present_status(&mut client, ORDERS, &folder), 204);
    client.run_for_jack(&[
        "GRANT READER ON CATALOG lake TO USER jack",
        "CREATE TAG m ON CATALOG lake",
        "CREATE BRANCH dev ON CATALOG lake",
    ]);
    for catalog in ["/lake/", "/lake@m/", "/lake@dev/"] {
        let table = ORDERS.replace("/lake/", catalog);
        for way in [VENDING, "remote-signing-enabled"] {
            assert_eq!(present_status(&mut client, &table, &folder), 403, "{catalog}");
            switch(&mut client, way, true);
            assert_eq!(present_status(&mut client, &table, &folder), 204, "{catalog} {way}");
            switch(&mut client, way, false);
        }
    }
}

#[test]
fn a_reader_gets_files_only_from_the_present_and_earlier_folders_of_the_table() {
    let (mut client, first) = with_folder();
    let other = client.create("wages").text("/metadata/location").to_owned();
    let (second, path) = (format!("{LAKE}/shop/second"), format!("{LAKE}/shop/path"));
    assert_eq!(status(&mut client, ORDERS, &other), 403);
    client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO USER jack"]);
    assert_eq!(status(&mut client, ORDERS, &first), 403);
    client.run_for_jack(&[GRANT]);
    client.done("POST", ORDERS, &moved(&second));
    client.done("POST", ORDERS, &set(json!({ "write.data.path": path })));
    for (folder, wanted) in [
        (first.replace("s3:", "s3a:"), 204),
        (second, 204),
        (path, 204),
        (other, 403),
        (LAKE.to_owned(), 403),
        (format!("{first}x"), 403),
        (format!("{first}/.."), 400),
        (format!("{first}/..\\x"), 400),
    ] {
        assert_eq!(status(&mut client, ORDERS, &folder), wanted, "{folder}");
    }
}

#[test]
fn a_path_opens_nothing_outside_of_the_warehouse_and_nothing_of_another_table() {
    let (mut client, _) = with_folder();
    let other = client.create("wages").text("/metadata/location").to_owned();
    let shop = format!("{LAKE}/shop");
    let paths = [("s3://bucket", 200), ("s3://bucket/private", 200), (LAKE, 200)];
    for (path, answer) in paths.into_iter().chain([(&*shop, 400), (&other, 400)]) {
        let commit = set(json!({ "write.data.path": path }));
        assert_eq!(client.ask("POST", ORDERS, &commit).status, answer, "{path}");
        assert_eq!(status(&mut client, ORDERS, path), 403, "{path}");
        assert_eq!(status(&mut client, ORDERS, &other), 403, "{path}");
    }
}

#[test]
fn a_shared_path_is_open_only_to_administrators() {
    let (mut client, _) = with_folder();
    client.create("wages");
    let path = format!("{LAKE}/shop/both");
    for table in [ORDERS, &format!("{TABLES}/wages")] {
        client.done("POST", table, &set(json!({ "write.data.path": path })));
    }
    assert_eq!(status(&mut client, ORDERS, &path), 204);
    for grant in [GRANT, "GRANT READER ON CATALOG lake TO USER jack"] {
        client.run_for_jack(&[grant]);
        assert_eq!(status(&mut client, ORDERS, &path), 403);
    }
}

#[test]
fn the_creator_of_a_namesake_never_gets_the_files_of_the_earlier_table() {
    for (statement, pause_us) in [
        ("DROP TABLE lake.shop.orders", 0),
        ("DROP TABLE lake.shop.orders", RECOVERABLE_US),
        ("ALTER TABLE lake.shop.orders RENAME old", 0),
    ] {
        let (mut client, folder) = with_folder();
        client.run_for_jack(&[CREATOR, statement]);
        client.pass(pause_us);
        if client.ask("POST", TABLES, &placed("orders", &folder)).status != 200 {
            client.create("orders");
        }
        client.run_for_jack(&[GRANT]);
        assert_eq!(status(&mut client, ORDERS, &folder), 403, "{statement}");
        client.pass(RECOVERABLE_US);
        assert_eq!(status(&mut client, ORDERS, &folder), 403, "{statement}");
    }
}

#[test]
fn a_registered_table_opens_its_folder_only_if_a_user_of_all_tables_has_registered_it() {
    for is_root in [true, false] {
        let (mut client, folder) = with_folder();
        let file = client.pointer();
        client.done("DELETE", ORDERS, &Value::Null);
        client.pass(RECOVERABLE_US);
        if !is_root {
            client.run_for_jack(&[CREATOR]);
        }
        client.register("orders", &file);
        client.run_for_jack(&[GRANT]);
        assert_eq!(status(&mut client, ORDERS, &folder), if is_root { 204 } else { 403 });
    }
}

#[test]
fn a_moment_does_not_open_the_files_of_a_later_namesake() {
    let (mut client, folder) = with_folder();
    let then = ORDERS.replace("/lake/", "/lake@m/");
    client.run_for_jack(&[
        "GRANT SELECT ON ALL TABLES IN DATABASE lake.shop TO USER jack",
        "CREATE TAG m ON CATALOG lake",
        "DROP TABLE lake.shop.orders",
    ]);
    assert_eq!(status(&mut client, &then, &folder), 204);
    client.run_as_root(&[]);
    client.done("POST", TABLES, &placed("orders", &folder));
    client.run_for_jack(&[]);
    assert_eq!(status(&mut client, &then, &folder), 403);
}

#[test]
fn not_even_an_administrator_gets_keys_or_backups_from_the_folder_of_a_table() {
    let (mut client, folder) = with_folder();
    let statuses = ["credentials", "1.snapshot", "a.parquet/key", "m.avro"].map(|name| {
        let file = percent_encode(format!("{folder}/{name}").as_bytes());
        client.get(&format!("{ORDERS}/file-access?location={file}")).status
    });
    assert_eq!(statuses, [403, 403, 403, 204]);
}
