//! Standard properties, the spellings of other programs, and limits.

use catalog_format::metadata::{Extent, Table, compressed};
use catalog_iceberg::prepare::{DOCUMENT_BYTES_MAX, obsolete_documents};
use catalog_iceberg::state::keys::{DEFINITIONS, DROPPED};
use serde_json::{Value, json};

use super::client::{
    Client, LAKE, NAMESPACES, ORDERS, REGISTER, TABLES, new_table, placed, request, set, snapshot,
    update,
};
use super::staging::{creation, staged};

/// Writes a document of another catalog, and returns the request that registers it.
fn foreign(client: &mut Client, name: &str, content: impl Into<Vec<u8>>) -> Value {
    let file = format!("{LAKE}/{name}/metadata/v57.metadata.json");
    client.harness.documents.put(&file, content);
    json!({ "name": name, "metadata-location": file })
}

/// Returns a document of format version 1 with nothing but its required fields.
fn smallest(name: &str) -> Value {
    json!({
        "format-version": 1, "location": format!("{LAKE}/{name}"), "last-updated-ms": 1,
        "last-column-id": 2, "schema": new_table(name)["schema"],
        "partition-spec": [{ "name": "id", "source-id": 1, "transform": "identity" }],
    })
}

#[test]
fn the_property_format_version_upgrades_a_table() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER TABLE lake.shop.orders SET ('format-version' = '3')"]);
    let metadata = client.get(ORDERS).body["metadata"].clone();
    assert_eq!(
        (&metadata["format-version"], metadata["properties"].get("format-version")),
        (&json!(3), None)
    );
    for properties in
        [json!({ "format-version": "2" }), json!({ "format-version": "4" }), json!({ "uuid": "x" })]
    {
        assert_eq!(client.refused("POST", ORDERS, &set(properties)).0, 400);
    }
}

#[test]
fn all_ways_in_refuse_the_same_properties_but_registration_takes_odd_ones() {
    let mut client = Client::with_table();
    let first = client.done("POST", TABLES, &staged("t")).body["metadata"].clone();
    for (name, value) in [
        ("commit.retry.num-retries", "x"),
        ("write.metadata.previous-versions-max", "many"),
        ("write.metadata.compression-codec", "zstd"),
        ("write.metadata.metrics.column.none", "full"),
        ("write.metadata.path", "s3://other/x"),
        ("write.data.path", "relative"),
        ("encryption.key-id", "k"),
        ("rule.none", "off"),
        ("write.format.default", "csv"),
        ("read.split.target-size", "128MB"),
        ("schema.name-mapping.default", "{"),
    ] {
        let properties = json!({ name: value });
        let (mut table, mut stage, mut old) = (new_table("t"), staged("t"), smallest("old"));
        for body in [&mut table, &mut stage, &mut old] {
            body["properties"] = properties.clone();
        }
        let (change, mut create) = (set(properties), creation(&first));
        create["updates"].as_array_mut().unwrap().push(change["updates"][0].clone());
        let register = foreign(&mut client, "old", old.to_string());
        let end = format!("{TABLES}/t");
        for (path, body) in [(TABLES, table), (TABLES, stage), (&*end, create), (ORDERS, change)] {
            assert_eq!(client.refused("POST", path, &body).0, 400, "{path} {name}");
        }
        let odd = ["commit.", "write.metadata.metrics.", "encryption.", "write.format.", "read."];
        if odd.iter().any(|start| name.starts_with(start)) {
            let mut other = Client::with_table();
            let register = foreign(&mut other, "old", old.to_string());
            other.done("POST", REGISTER, &register);
            other.done("POST", &format!("{TABLES}/old"), &set(json!({ "a": "b" })));
        } else {
            assert_eq!(client.refused("POST", REGISTER, &register).0, 400, "{name}");
        }
        let alter = format!("ALTER TABLE lake.shop.orders SET ('{name}' = '{value}')");
        let create = format!("CREATE TABLE lake.shop.u (a INT) PROPERTIES ('{name}' = '{value}')");
        for statement in [alter, create] {
            let code = client.harness.text(&statement).unwrap_err().code;
            assert!([1064, 1235].contains(&code), "{statement}: {code}");
        }
    }
}

#[test]
fn a_table_of_another_format_needs_no_codec_for_parquet() {
    let properties =
        json!({ "write.format.default": "ORC", "write.parquet.compression-codec": "" });
    Client::with_table().done("POST", ORDERS, &set(properties));
}

#[test]
fn metadata_files_follow_path_and_codec() {
    let mut client = Client::with_table();
    let path = format!("{LAKE}/shop/files");
    let properties = json!({ "write.metadata.path": format!("{path}/"), "write.metadata.compression-codec": "GZIP" });
    client.done("POST", ORDERS, &set(properties));
    let answer = client.append("orders", None, snapshot(1));
    let file = answer.text("/metadata-location");
    assert!(
        file.starts_with(&format!("{path}/00002-")) && file.ends_with(".gz.metadata.json"),
        "{file}"
    );
    assert_eq!(client.harness.documents.get(file).unwrap()[..2], [0x1f, 0x8b]);
    assert_eq!(client.get(&format!("{ORDERS}?snapshots=refs")).body, answer.body);
    client.check();
}

#[test]
fn each_value_but_true_switches_the_deletion_of_files_off() {
    for (value, purges) in [("False", false), ("no", false), ("yes", false), ("TRUE", true)] {
        let mut client = Client::with_table();
        let mut properties: Value = (0..2000).map(|number| (format!("a{number}"), "x")).collect();
        properties["gc.enabled"] = value.into();
        client.done("POST", ORDERS, &set(properties));
        client.done("DELETE", &format!("{ORDERS}?purgeRequested=true"), &Value::Null);
        assert_eq!(DROPPED.iter(&client.harness.store).next().unwrap().1.purge, purges, "{value}");
    }
}

#[test]
fn documents_that_leave_the_log_are_deleted_if_the_table_says_so() {
    for (enabled, left) in [("true", 3), ("false", 13)] {
        let mut client = Client::with_table();
        let mut written = vec![client.pointer()];
        for number in 0..12 {
            let change = set(json!({
                "write.metadata.delete-after-commit.enabled": enabled,
                "write.metadata.previous-versions-max": "2",
                "number": number.to_string(),
            }));
            written
                .push(client.done("POST", ORDERS, &change).text("/metadata-location").to_owned());
        }
        let documents = &client.harness.documents;
        let kept: Vec<_> = written.iter().filter(|url| documents.get(url).is_some()).collect();
        assert!(kept.into_iter().eq(&written[written.len() - left..]), "{enabled}");
    }
}

#[test]
fn only_own_documents_that_leave_the_log_are_obsolete() {
    let document = |files: &[&str], properties: Value| {
        let mut document = smallest("t");
        let entry = |file: &&str| json!({ "timestamp-ms": 1, "metadata-file": format!("s3a://bucket/lake/{file}") });
        (document["metadata-log"], document["properties"]) =
            (files.iter().map(entry).collect(), properties);
        document.to_string()
    };
    let files = [
        "t/1.metadata.json",
        "u/2.metadata.json",
        "t/3.parquet",
        "t/5.metadata.json",
        "t/4.metadata.json",
    ];
    let old = document(&files, json!({}));
    let obsolete = |properties: Value| {
        let new = document(&files[3..], properties);
        let [old, new] = [&old, &new].map(|text| Table::parse(text.as_bytes()).unwrap());
        obsolete_documents(
            (&old, &format!("{LAKE}/t/5.metadata.json")),
            &new,
            &[format!("{LAKE}/t")],
        )
    };
    let delete = "write.metadata.delete-after-commit.enabled";
    assert_eq!(obsolete(json!({ delete: "True" })), [format!("{LAKE}/t/1.metadata.json")]);
    assert!(obsolete(json!({})).is_empty());
    assert!(obsolete(json!({ delete: "true", "gc.enabled": "FALSE" })).is_empty());
}

#[test]
fn a_document_may_leave_out_whatever_is_optional() {
    let mut client = Client::with_table();
    let field = json!({ "name": "id", "source-ids": [1], "transform": "identity" });
    let snapshots = json!([{ "snapshot-id": 1, "timestamp-ms": 1, "manifests": [] }]);
    let additions = [
        json!({}),
        json!({ "schemas": [new_table("t")["schema"]] }),
        json!({ "current-schema-id": 0, "default-spec-id": 0, "default-sort-order-id": 0 }),
        json!({ "partition-specs": [{ "spec-id": 3, "fields": [field] }] }),
        json!({ "sort-orders": [], "properties": null, "current-snapshot-id": null }),
        json!({ "snapshots": snapshots, "current-snapshot-id": 1, "refs": {} }),
    ];
    for (number, more) in additions.into_iter().enumerate() {
        let name = format!("t{number}");
        let mut document = smallest(&name);
        document.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let register = foreign(&mut client, &name, document.to_string());
        client.done("POST", REGISTER, &register);
        let upgraded = client.done(
            "POST",
            &format!("{TABLES}/{name}"),
            &set(json!({ "format-version": "2" })),
        );
        let metadata = &upgraded.body["metadata"];
        assert_eq!(metadata["partition-specs"][0]["fields"][0]["field-id"], 1000, "{more}");
        assert_eq!(metadata["refs"]["main"]["snapshot-id"], more["current-snapshot-id"], "{more}");
        assert!(
            upgraded.text("/metadata-location").contains("/0005"),
            "the numbers continue after v57"
        );
    }
    client.check();
}

#[test]
fn a_sparse_document_is_served_complete_and_a_complete_one_stays_in_place() {
    let mut client = Client::with_table();
    let snapshots = json!([{ "snapshot-id": 1, "timestamp-ms": 1, "manifest-list": "s3://l" }]);
    let mut sparse = smallest("t");
    (sparse["snapshots"], sparse["current-snapshot-id"]) = (snapshots.clone(), 1.into());
    let register = foreign(&mut client, "t", sparse.to_string());
    let complete = client.done("POST", REGISTER, &register).body["metadata"].take();
    assert_eq!(complete["snapshots"][0]["summary"], json!({ "operation": "overwrite" }));
    for (field, value) in [
        ("format-version", Some(json!(1))),
        ("partition-spec", Some(sparse["partition-spec"].clone())),
        ("current-schema-id", None),
        ("default-spec-id", None),
        ("default-sort-order-id", None),
        ("refs", None),
        ("sort-orders", Some(json!([]))),
        ("statistics", Some(Value::Null)),
        ("snapshots", Some(snapshots)),
    ] {
        let (mut client, mut document) = (Client::with_table(), complete.clone());
        let fields = document.as_object_mut().unwrap();
        fields.remove(field);
        fields.extend(value.map(|value| (field.to_owned(), value)));
        let register = foreign(&mut client, "t", document.to_string());
        let answer = client.done("POST", REGISTER, &register);
        assert_eq!(answer.body["metadata"], complete, "{field}");
        let is_in_place = answer.body["metadata-location"] == register["metadata-location"];
        assert_eq!(is_in_place, document == complete, "{field}");
    }
}

#[test]
fn paths_and_names_are_accepted_as_engines_spell_them() {
    let mut client = Client::empty();
    client.create_warehouse("lake", "file:///lake", &[]);
    client.done("POST", NAMESPACES, &json!({ "namespace": ["shop"] }));
    let mut document = smallest("t");
    (document["location"], document["properties"]) =
        ("/lake/t".into(), json!({ "write.data.path": "/data/x" }));
    client.harness.documents.put("file:///lake/t/v1.metadata.json", document.to_string());
    client.register("t", "/lake/t/v1.metadata.json");
    let created = client.done("POST", TABLES, &placed("a+b", "file:///lake/shop//u"));
    assert_eq!(created.text("/metadata/location"), "file:///lake/shop/u");
    let path = format!("{TABLES}/a+b");
    assert_eq!(client.get(&path).body, created.body);
    let java = request("GET", &path, &Value::Null, &[("x-client-version", "Apache Iceberg 1.4.2")]);
    assert_eq!(client.send(&java).status, 404, "it means a blank");
    client.check();
}

#[test]
fn columns_that_the_first_release_has_stored_are_described_from_the_document() {
    let mut client = Client::with_table();
    client.run_as_root(&["CREATE TABLE lake.shop.t (a INT NOT NULL) PRIMARY KEY (a)"]);
    let (id, mut definition) = DEFINITIONS.iter(&client.harness.store).last().unwrap();
    (definition.extent, definition.columns[0].is_key) = (Extent::Unknown, false);
    DEFINITIONS.put(&mut client.harness.store, &id, &definition);
    let reply = client.harness.text("DESC lake.shop.t").unwrap();
    let quorate_guest::Body::Rows(rows) = reply.body else { panic!("{reply:?}") };
    assert_eq!(rows.rows[0][3], quorate_guest::Value::from("true"));
}

#[test]
fn names_that_sql_needs_are_refused() {
    let mut client = Client::with_table();
    assert_eq!(
        client.refused("POST", NAMESPACES, &json!({ "namespace": ["Information_Schema"] })).0,
        400
    );
    assert_eq!(client.refused("POST", TABLES, &new_table("orders$snapshots")).0, 400);
}

#[test]
fn a_table_may_have_fifty_thousand_columns_with_long_names() {
    let mut client = Client::with_table();
    let column = |id: i32| json!({ "id": id, "name": format!("{}_{id}", "sensor".repeat(12)), "type": "long", "required": false });
    let mut table = staged("wide");
    table["schema"]["fields"] = (1..=50_000).map(column).collect();
    let first = client.done("POST", TABLES, &table).body["metadata"].take();
    let file = ["location", "table-uuid"].map(|name| first[name].as_str().unwrap());
    let file = file.join(".staged-") + ".json";
    assert!(client.harness.documents.get(&file).is_some());
    client.done("POST", &format!("{TABLES}/wide"), &creation(&first));
    assert!(client.harness.documents.get(&file).is_none());
    assert_eq!(DEFINITIONS.iter(&client.harness.store).last().unwrap().1.columns.len(), 50_000);
    table["name"] = "wider".into();
    table["schema"]["fields"].as_array_mut().unwrap().push(column(50_001));
    assert_eq!(client.ask("POST", TABLES, &table).status, 413);
}

#[test]
fn the_history_says_how_many_snapshots_it_lacks() {
    let mut client = Client::with_table();
    let one = |id: i64| json!({ "snapshot-id": id, "timestamp-ms": id, "manifests": [] });
    let mut document = smallest("old");
    document["snapshots"] = (1..=10_007).map(one).collect();
    let register = foreign(&mut client, "old", document.to_string());
    client.done("POST", REGISTER, &register);
    let history = |client: &Client| {
        let rows = client.harness.rows("lake.shop.old$snapshots", &[]).unwrap();
        assert!(rows.iter().all(|row| row[13] == rows[0][13]));
        (rows.len(), rows[0][13].clone())
    };
    assert_eq!(history(&client), (10_000, quorate_guest::Value::Int(7)));
    let expiry = update(json!({ "action": "remove-snapshots", "snapshot-ids": [1, 2, 3, 8] }));
    client.done("POST", &format!("{TABLES}/old"), &expiry);
    assert_eq!(history(&client), (9_999, quorate_guest::Value::Int(4)));
    client.check();
}

#[test]
fn a_metadata_file_may_have_256_mib() {
    let mut client = Client::with_table();
    let text = smallest("t").to_string();
    let padded = |bytes: usize| text.clone() + &" ".repeat(bytes - text.len());
    let long = padded(DOCUMENT_BYTES_MAX + 1).into_bytes();
    let members = compressed(&long[..1 << 20]).repeat((DOCUMENT_BYTES_MAX >> 20) + 1);
    for content in [members, long] {
        let register = foreign(&mut client, "t", content);
        assert_eq!(client.ask("POST", REGISTER, &register).status, 413);
    }
    let register = foreign(&mut client, "t", padded(256 << 20));
    client.done("POST", REGISTER, &register);
    let levels = json!({ "namespace": vec![""; 1_000_002] });
    assert_eq!(client.ask("POST", NAMESPACES, &levels).status, 413);
}

#[test]
fn a_note_on_encryption_can_change_unless_the_table_is_encrypted() {
    let mut client = Client::with_table();
    let set = "ALTER TABLE lake.shop.orders SET ('encryption.algorithm' = 'by the bucket')";
    let unset = "ALTER TABLE lake.shop.orders UNSET TBLPROPERTIES ('encryption.algorithm')";
    client.run_as_root(&["CREATE BRANCH dev ON CATALOG lake"]);
    client.run_as_root(&[&set.replace("lake", "`lake@dev`")]);
    client.run_as_root(&["MERGE BRANCH dev INTO lake"]);
    client.run_as_root(&[set]);
    assert_eq!(
        client.get(ORDERS).text("/metadata/properties/encryption.algorithm"),
        "by the bucket"
    );
    client.run_as_root(&[unset]);
    let key = "ALTER TABLE lake.shop.orders SET ('encryption.key-id' = 'k')";
    assert!(client.sql_refused(key).contains("files keep their keys"));

    client.run_as_root(&["CREATE TABLE lake.shop.secret (id INT) \
         PROPERTIES ('format-version' = '3', 'encryption.key-id' = 'k')"]);
    assert!(client.sql_refused(&set.replace("orders", "secret")).contains("files keep their keys"));
}
