//! The owners of folders.

use catalog_iceberg::state::removal::{RECOVERABLE_US, STAGED_US};
use quorate_guest::BodyPart;
use serde_json::{Value, json};

use super::client::{
    Client, JACK, LAKE, NAMESPACES, ORDERS, REGISTER, TABLES, new_table, placed, request, set,
    update,
};
use super::staging::{creation, staged};
use super::views::view;

const KEYS: (&str, &str) = ("x-iceberg-access-delegation", "vended-credentials");

/// Returns a client whose catalog gives keys. `jack` may do everything with the tables of `shop`,
/// and nothing in `shop.hr` and `fin`.
pub(super) fn client() -> Client {
    let mut client = Client::with_table();
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'true')",
        "CREATE DATABASE lake.`shop.hr`",
        "CREATE DATABASE lake.fin",
        "GRANT CREATE TABLE, CREATE VIEW ON DATABASE lake.shop TO USER jack",
        "GRANT SELECT, INSERT, ALTER ON ALL TABLES IN DATABASE lake.shop TO USER jack",
    ]);
    client
}

pub(super) fn moved(to: &str) -> Value {
    update(json!({ "action": "set-location", "location": to }))
}

/// Returns the folders that the keys of a table open.
pub(super) fn opened(client: &mut Client, table: &str) -> Vec<String> {
    let answer = client.get(&format!("{table}/credentials"));
    answer.text("/storage-credentials/0/config/key").split(' ').skip(1).map(Into::into).collect()
}

/// Checks that no way in gives a folder to something in `shop`. Returns a message.
fn assert_taken(client: &mut Client, folder: &str) -> String {
    let mut metadata = client.get(ORDERS).body["metadata"].clone();
    metadata["location"] = folder.into();
    metadata["table-uuid"] = "0198f5a2-7c3e-7d41-b1a6-5d8c9e0f1a2b".into();
    let file = format!("{LAKE}/foreign.json");
    client.harness.documents.put(&file, metadata.to_string());
    let (mut staged, mut view, mut change) = (staged("t"), view("t"), moved(folder));
    (staged["location"], view["location"]) = (folder.into(), folder.into());
    change["identifier"] = json!({ "namespace": ["shop"], "name": "orders" });
    let mut message = String::new();
    for (path, body) in [
        (TABLES, staged),
        (&*format!("{TABLES}/t"), creation(&metadata)),
        (REGISTER, json!({ "name": "t", "metadata-location": file })),
        ("/v1/lake/namespaces/shop/views", view),
        (ORDERS, moved(folder)),
        ("/v1/lake/transactions/commit", json!({ "table-changes": [change] })),
        (TABLES, placed("t", folder)),
    ] {
        let refused = client.refused("POST", path, &body);
        assert!([400, 403].contains(&refused.0), "{path} {folder}: {refused:?}");
        message = refused.2;
    }
    let sql = format!("CREATE TABLE lake.shop.t (a INT) PROPERTIES ('location' = '{folder}')");
    assert!(client.harness.text(&sql).is_err(), "{sql}");
    message
}

#[test]
fn the_folder_of_a_database_is_taken_although_it_is_empty() {
    let mut client = client();
    for folder in ["shop", "shop/hr", "fin"] {
        assert!(assert_taken(&mut client, &format!("{LAKE}/{folder}")).contains("database"));
    }
    client.log_in(JACK);
    for folder in ["shop/hr", "shop/hr/x", "fin/x", "free"] {
        let folder = format!("{LAKE}/{folder}");
        assert_taken(&mut client, &folder);
        client.refused("POST", ORDERS, &set(json!({ "write.data.path": folder })));
    }
    client.check();
}

#[test]
fn a_dropped_table_keeps_its_folders_until_it_is_forgotten() {
    let mut client = client();
    let (folder, data) = (format!("{LAKE}/shop/a"), format!("{LAKE}/shop/rows"));
    let mut table = placed("a", &folder);
    table["properties"] = json!({ "write.data.path": data });
    client.done("POST", TABLES, &table);
    assert_taken(&mut client, &data);
    client.done("DELETE", &format!("{TABLES}/a"), &Value::Null);
    for taken in [&folder, &format!("{folder}/data"), &data] {
        assert!(assert_taken(&mut client, taken).contains("the dropped table a"));
    }
    client.run_as_root(&["RECOVER TABLE lake.shop.a", "DROP TABLE lake.shop.a"]);
    client.check();
    client.pass(RECOVERABLE_US);
    client.done("POST", TABLES, &table);
    client.check();
}

#[test]
fn a_table_can_be_created_again_under_its_name_in_its_folder() {
    let mut client = client();
    let again = placed("orders", client.get(ORDERS).text("/metadata/location"));
    client.run_for_jack(&[
        "DROP TABLE lake.shop.orders FORCE",
        "REVOKE SELECT ON ALL TABLES IN DATABASE lake.shop FROM USER jack",
    ]);
    assert_eq!(client.refused("POST", TABLES, &again).0, 400);
    client.run_as_root(&[]);
    client.done("POST", TABLES, &again);
    client.check();
    client.pass(RECOVERABLE_US);
    assert!(client.folders().iter().all(|row| row.contains(" LIVE ")), "nothing is purged there");
    client.check();
}

#[test]
fn a_new_table_in_the_folder_of_a_purged_one_ends_the_purge() {
    let mut client = client();
    let folder = client.get(ORDERS).text("/metadata/location").to_owned();
    client.done("DELETE", &format!("{ORDERS}?purgeRequested=true"), &Value::Null);
    client.pass(RECOVERABLE_US);
    assert!(client.folders().contains(&format!("lake.shop.orders TABLE PURGED LOCATION {folder}")));
    client.done("POST", TABLES, &placed("t", &folder));
    assert_eq!(client.harness.rows("quorate.warehouse_tables", &[]).unwrap().len(), 1);
    client.check();
}

#[test]
fn a_dropped_table_is_registered_only_by_those_who_could_recover_it() {
    let mut client = client();
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = 'false')",
    ]);
    let secret = placed("secret", &format!("{LAKE}/free"));
    let secret = client.done("POST", "/v1/lake/namespaces/fin/tables", &secret);
    let own = client.get(ORDERS);
    client.run_for_jack(&["DROP TABLE lake.fin.secret", "DROP TABLE lake.shop.orders FORCE"]);
    let body = json!({ "name": "t", "metadata-location": secret.body["metadata-location"] });
    let refused = client.refused("POST", REGISTER, &body);
    assert!(refused.2.contains("another database, table or view"), "{refused:?}");
    let body = json!({ "name": "t", "metadata-location": own.body["metadata-location"] });
    client.done("POST", REGISTER, &body);
    client.run_as_root(&["RECOVER TABLE lake.fin.secret"]);
    assert!(client.folders().iter().all(|row| row.contains(" LIVE ")));
    client.check();
}

#[test]
fn different_databases_get_different_folders() {
    let mut client = Client::with_table();
    client.done("POST", TABLES, &placed("t", &format!("{LAKE}/later")));
    let names = [&["市場"][..], &["人事"], &["hr_pay"], &["hr.pay"], &["later"]];
    let deep = ["a"; 7];
    let mut folders = std::collections::BTreeSet::new();
    for levels in names.into_iter().chain((1..=7).map(|depth| &deep[..depth])) {
        let created = client.done("POST", NAMESPACES, &json!({ "namespace": levels }));
        let folder = created.text("/properties/location").to_owned();
        assert!(folder != format!("{LAKE}/later") && folders.insert(folder), "{created:?}");
    }
    for folder in ["shop", "shop/x", "later", "later/x", "../x"] {
        let properties = json!({ "location": format!("{LAKE}/{folder}") });
        let body = json!({ "namespace": ["b"], "properties": properties });
        assert_eq!(client.refused("POST", NAMESPACES, &body).0, 400, "{folder}");
    }
    client.check();
}

#[test]
fn new_tables_follow_the_location_of_their_database() {
    let mut client = Client::with_table();
    let path = "/v1/lake/namespaces/shop";
    assert_eq!(client.get(path).text("/properties/location"), format!("{LAKE}/shop"));
    let properties = format!("{path}/properties");
    let to = |location: &str| json!({ "updates": { "location": location } });
    assert_eq!(client.refused("POST", &properties, &to("s3://other/x")).0, 400);
    client.done("POST", &properties, &to("s3a://bucket/lake/finance/"));
    assert_eq!(client.get(path).text("/properties/location"), "s3a://bucket/lake/finance/");
    let table = client.create("t");
    assert!(table.text("/metadata/location").starts_with("s3a://bucket/lake/finance/t-"));
    client.done("POST", &properties, &json!({ "removals": ["location"] }));
    assert_eq!(client.get(path).text("/properties/location"), format!("{LAKE}/shop"));
    client.check();
}

#[test]
fn keys_open_a_data_path_only_while_the_table_has_it_for_itself() {
    let mut client = client();
    client.create("other");
    let (data, other) = (format!("{LAKE}/shop/rows"), format!("{TABLES}/other"));
    let path = set(json!({ "write.data.path": data }));
    client.log_in(JACK);
    client.done("POST", ORDERS, &path);
    assert_eq!(opened(&mut client, ORDERS)[1..], [&*data]);
    assert_eq!(client.refused("POST", &other, &path).0, 400);
    client.run_as_root(&[]);
    client.done("POST", &other, &path);
    assert_eq!((opened(&mut client, ORDERS).len(), opened(&mut client, &other).len()), (1, 1));
    client.check();
}

#[test]
fn a_data_path_is_checked_among_any_number_of_properties() {
    let mut client = client();
    let inside = format!("{}/data", client.create("other").text("/metadata/location"));
    let mut properties: Value = (0..2000).map(|number| (format!("a{number}"), "x")).collect();
    properties["write.data.path"] = format!("{inside}/{}", "x".repeat(300)).into();
    assert_eq!(client.refused("POST", ORDERS, &set(properties)).0, 400);
}

#[test]
fn a_data_path_in_another_catalog_is_taken_there() {
    let mut client = client();
    client.create_warehouse("pond", "s3://bucket/pond", &[]);
    client.run_as_root(&["CREATE DATABASE pond.d"]);
    let path = set(json!({ "write.data.path": "s3://bucket/pond/rows" }));
    client.log_in(JACK);
    assert_eq!(client.refused("POST", ORDERS, &path).0, 403);
    client.run_as_root(&[]);
    client.done("POST", ORDERS, &path);
    client.done("POST", ORDERS, &set(json!({ "write.data.path": "s3://elsewhere/rows" })));
    let table = placed("t", "s3://bucket/pond/rows");
    assert_eq!(client.refused("POST", "/v1/pond/namespaces/d/tables", &table).0, 400);
    let folders = client.folders();
    for row in [
        "lake.shop.orders TABLE LIVE EARLIER s3://bucket/pond/rows",
        "lake.shop.orders TABLE LIVE DATA s3://elsewhere/rows",
        "pond.d DATABASE LIVE LOCATION s3://bucket/pond/d",
    ] {
        assert!(folders.iter().any(|found| found == row), "{row}: {folders:?}");
    }
    assert_eq!(opened(&mut client, ORDERS).len(), 1);
    client.check();
}

#[test]
fn all_tables_can_have_the_data_path_that_the_catalog_gives() {
    let mut client = client();
    let given = format!("ALTER CATALOG lake SET ('table-default.write.data.path' = '{LAKE}')");
    client.run_for_jack(&[&given]);
    for name in ["a", "b"] {
        client.create(name);
        assert_eq!(opened(&mut client, &format!("{TABLES}/{name}")).len(), 1);
    }
    client.run_as_root(&["CREATE DATABASE lake.more"]);
    client.check();
}

#[test]
fn a_staged_table_has_its_folder_and_renews_its_keys() {
    let mut client = client();
    client.log_in(JACK);
    let answer = client.harness.http(&request("POST", TABLES, &staged("ctas"), &[KEYS]));
    let renewal = answer.body.iter().find_map(|part| match part {
        BodyPart::Keys { renewal, .. } => Some(format!("/{renewal}")),
        _ => None,
    });
    let (renewal, metadata) = (renewal.unwrap(), client.read(answer).body["metadata"].clone());
    let folder = metadata["location"].as_str().unwrap();
    assert_eq!(
        client.get(&renewal).text("/storage-credentials/0/config/key"),
        format!("write {folder}")
    );
    client.run_as_root(&[]);
    assert_eq!(client.get(&renewal).status, 404, "another user");
    assert!(assert_taken(&mut client, folder).contains("being created"));
    assert!(client.folders().contains(&format!("lake.shop.ctas TABLE STAGED LOCATION {folder}")));
    client.check();
    client.log_in(JACK);
    client.done("POST", &format!("{TABLES}/ctas"), &creation(&metadata));
    client.done("POST", TABLES, &staged("failed"));
    client.pass(STAGED_US);
    client.run_as_root(&[]);
    assert!(client.folders().iter().all(|row| row.contains(" LIVE ")));
    client.check();
}

#[test]
fn a_view_can_move_any_number_of_times() {
    let mut client = Client::with_table();
    client.done("POST", "/v1/lake/namespaces/shop/views", &view("v"));
    for number in 0..300 {
        let to = moved(&format!("{LAKE}/shop/v-{number}"));
        client.done("POST", "/v1/lake/namespaces/shop/views/v", &to);
    }
    assert_eq!(client.folders().len(), 3);
    client.check();
}

#[test]
fn a_folder_that_no_policy_can_name_is_refused() {
    let mut client = client();
    for name in ["a$b", "*"] {
        assert!(assert_taken(&mut client, &format!("{LAKE}/shop/{name}")).contains("* or $"));
    }
}

#[test]
fn a_catalog_on_a_disk_needs_the_privilege_file() {
    let mut client = Client::with_table();
    client.log_in(JACK);
    client.harness.accounts.grant("CREATE EXTERNAL CATALOG", JACK);
    let create = |name: &str, url: &str| {
        format!(
            "CREATE EXTERNAL CATALOG {name} PROPERTIES ('type' = 'iceberg', 'iceberg.catalog.warehouse' = '{url}')"
        )
    };
    client.harness.text(&create("a", "s3://other")).unwrap();
    for url in ["file:///x", "FILE:/x"] {
        assert!(client.harness.text(&create("b", url)).unwrap_err().message.contains("FILE"));
    }
    client.harness.accounts.grant("FILE", JACK);
    client.harness.text(&create("b", "file:///x")).unwrap();
}

#[test]
fn the_folders_of_a_dropped_catalog_are_free() {
    let mut client = Client::with_table();
    let file = client.get(ORDERS).body["metadata-location"].clone();
    client.run_as_root(&["DROP CATALOG lake FORCE"]);
    client.create_warehouse("lake", LAKE, &[]);
    client.run_as_root(&["CREATE DATABASE lake.shop"]);
    client.done("POST", REGISTER, &json!({ "name": "t", "metadata-location": file }));
    client.done("POST", TABLES, &new_table("u"));
    client.check();
}
