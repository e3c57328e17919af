//! The metadata of a moment leads no engine to files of the present.

use super::super::client::{LAKE, placed};
use super::*;

#[test]
fn a_moment_names_no_folder_with_files_whether_its_table_is_unchanged_changed_or_dropped() {
    let mut client = with_snapshots(1);
    let paths = json!({ "gc.enabled": "true", "write.data.path": format!("{LAKE}/data"),
        "write.metadata.path": format!("{LAKE}/meta") });
    let folder = client.done("POST", ORDERS, &set(paths)).text("/metadata/location").to_owned();
    for statement in
        [TAG, "ALTER TABLE lake.shop.orders SET ('a' = 'b')", "DROP TABLE lake.shop.orders"]
    {
        client.run_as_root(&[statement]);
        for name in ["orders", "orders?snapshots=refs"] {
            let table = metadata(&mut client, &at("t", name));
            assert_eq!(table["location"], format!("{folder}/quorate-moment"), "{statement}");
            assert_eq!(table["properties"]["gc.enabled"], "false");
            assert!(!table["properties"].to_string().contains(LAKE), "{table}");
        }
    }
    client.run_as_root(&["RESTORE CATALOG lake TO 't'"]);
    let table = metadata(&mut client, ORDERS);
    assert_eq!([&table["location"], &table["properties"]["gc.enabled"]], [&folder, "true"]);
}

#[test]
fn no_table_puts_its_files_where_a_moment_has_its_location() {
    let mut client = with_snapshots(1);
    let fence = format!("{}/quorate-moment", client.get(ORDERS).text("/metadata/location"));
    for (path, body) in [
        (TABLES, placed("copy", &fence)),
        (ORDERS, update(json!({ "action": "set-location", "location": fence }))),
        (ORDERS, set(json!({ "write.data.path": format!("{fence}/data") }))),
    ] {
        let (status, _, message) = client.refused("POST", path, &body);
        assert!(status == 400 && message.contains("read a point in time"), "{message}");
    }
    client.create("quorate-moment");
}

#[test]
fn the_keys_of_a_moment_name_the_real_folder_and_are_not_the_only_credential() {
    let mut client = with_snapshots(1);
    let vend = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')";
    client.run_as_root(&[vend, TAG]);
    let wish = [("x-iceberg-access-delegation", "vended-credentials")];
    let loaded = client.send(&request("GET", &at("t", "orders"), &Value::Null, &wish));
    let folder = client.get(ORDERS).text("/metadata/location").to_owned();
    let all = loaded.body["storage-credentials"].as_array().unwrap();
    assert_eq!(Vec::from_iter(all.iter().map(|one| &one["prefix"])), [&folder, "quorate-moment"]);
    assert!(all[0]["config"].to_string().contains(&format!("\"read {folder}")), "{all:?}");
}

#[test]
fn an_unchanged_table_that_is_too_large_for_an_answer_comes_with_its_heads() {
    let mut client = with_snapshots(2);
    let mut table = metadata(&mut client, ORDERS);
    table["snapshots"][0]["summary"]["note"] =
        "x".repeat(catalog_iceberg::prepare::SHOWN_BYTES_MAX).into();
    let location = format!("{}/metadata/9.metadata.json", table["location"].as_str().unwrap());
    client.harness.documents.put(&location, table.to_string());
    client.overwrite(&location);
    client.run_as_root(&[TAG]);
    let shown = metadata(&mut client, &at("t", "orders"));
    assert!(shown["snapshots"] == json!([table["snapshots"][1]]));
}
