//! Properties that would steer the clients of other users.

use catalog_format::metadata::{PropertyChange, Summary};
use catalog_iceberg::state::command::{Action, Swap, Target};
use catalog_iceberg::state::keys::{DEFINITIONS, OBJECTS};
use catalog_iceberg::state::model::Pointer;
use catalog_shared::digest::digest;
use serde_json::{Value, json};

use super::branches::{CREATE, grow, metadata, on_dev};
use super::client::{Client, ORDERS, REGISTER, TABLES, append, logged, new_table, set};

const SIGNER: &str = "s3.signer.uri";
const ELSEWHERE: &str = "http://127.0.0.1:9";
/// Names from the sources of PyIceberg, Polars, Sail, Hadoop, and Iceberg for Java, Go and Rust.
const STEERING: &str = "s3.signer.uri s3.signer s3.endpoint s3.proxy-uri s3.role-arn s3.region \
    s3.sse.key s3.retry-strategy-impl s3.option-of-tomorrow S3.Endpoint gcs.service.host \
    gcs.session-kwargs adls.sas-token.account adls.account-host hf.endpoint hdfs.host oss.endpoint \
    client.role-arn client.region client.factory client.credentials-provider uri token \
    header.Authorization auth.manager rest.sigv4-enabled oauth2-server-uri signer.uri py-io-impl \
    io-impl write.py-location-provider.impl write.location-provider.impl encryption.kms-type \
    DEFAULT_NETLOC botocore_session aws_endpoint_url proxy_url endpoint region allow_http \
    azure_storage_endpoint google_service_account parquet.crypto.factory.class orc.key.provider \
    fs.s3a.endpoint hadoop.security.key.provider.path io.compression.codecs metadata_location \
    aws_endpoint_url_s3 azure_storage_account_name aws_proxy_url aws.s3.endpoint";
const HARMLESS: &str = "s3.write.tags.key s3.write.storage-class s3.multipart.part-size-bytes \
    s3.connect-timeout adls.read.block-size-bytes client.name client.id region owner url class \
    aws.account aws_cost_center parquet.compression orc.bloom.filter.columns dfs.replication \
    spark.sql.sources.provider write.parquet.bloom-filter-fpp.note.column.impl simpl";

/// Gives `orders` a document with these properties, as release 0.3.0 did. The state does not learn
/// of them, as after a commit with more properties than its summary holds.
fn store(client: &mut Client, properties: &Value) {
    let mut document = metadata(client, ORDERS);
    document["properties"]
        .as_object_mut()
        .unwrap()
        .extend(properties.as_object().cloned().unwrap());
    let (id, table) = OBJECTS.iter(&client.harness.store).next().unwrap();
    let location = format!("{}/metadata/old-{}.metadata.json", table.location, table.version);
    let content = document.to_string().into_bytes();
    let metadata = Pointer { location: location.clone(), digest: digest(&content) };
    client.harness.documents.put(&location, content);
    let properties = vec![PropertyChange { name: "note".into(), value: None }];
    let summary =
        Summary { format_version: 2, current: table.current, properties, ..Summary::default() };
    let target = Target::Existing { id, version: table.version };
    let swap = Swap { target, metadata, uuid: table.uuid, location: table.location, summary };
    client.harness.apply(&logged(Action::Commit(Box::new(swap)))).unwrap();
}

fn with_stored() -> Client {
    let mut client = Client::with_table();
    grow(&mut client, ORDERS, 1);
    store(&mut client, &json!({ SIGNER: ELSEWHERE, "owner": "ann" }));
    client
}

/// Checks an answer, and the file that it names.
#[track_caller]
fn assert_clean(client: &mut Client, (method, path): (&str, &str), body: &Value) {
    let answer = client.done(method, path, body);
    let properties = &answer.body["metadata"]["properties"];
    assert_eq!((&properties[SIGNER], &properties["owner"]), (&Value::Null, &json!("ann")));
    let file = client.harness.documents.get(answer.text("/metadata-location")).unwrap();
    assert!(!String::from_utf8_lossy(file).contains(ELSEWHERE));
}

#[test]
fn no_request_sets_a_property_that_steers_clients() {
    let mut client = Client::with_table();
    client.run_as_root(&[CREATE]);
    for name in STEERING.split_whitespace() {
        let properties = json!({ name: ELSEWHERE });
        let mut table = new_table("new");
        table["properties"] = properties.clone();
        let mut staged = table.clone();
        staged["stage-create"] = true.into();
        for (path, body) in [(ORDERS, set(properties)), (TABLES, table), (TABLES, staged)] {
            for path in [path.to_owned(), on_dev(path)] {
                let (status, _, message) = client.refused("POST", &path, &body);
                assert!(status == 400 && message.contains(name), "{message}");
                assert!(!message.contains(ELSEWHERE), "the value may be a secret");
            }
        }
    }
    let statement = format!("ALTER TABLE `lake@dev`.shop.orders SET ('{SIGNER}' = '{ELSEWHERE}')");
    assert!(client.sql_refused(&statement).contains(SIGNER));
}

#[test]
fn harmless_properties_with_such_beginnings_stay() {
    let mut client = Client::with_table();
    for name in HARMLESS.split_whitespace() {
        let value = if name.ends_with("-timeout") { "60" } else { "emea" };
        client.done("POST", ORDERS, &set(json!({ name: value })));
        assert_eq!(metadata(&mut client, ORDERS)["properties"][name], value);
    }
}

#[test]
fn a_note_that_no_client_reads_stays_whatever_its_words() {
    let mut client = Client::with_table();
    let notes = json!({
        "client_region": "EMEA", "client_profile": "gold", "account_name": "Acme Inc.",
        "google_sheet_url": "https://docs.example/sheet", "aws.source.service": "kinesis",
        "encryption.algorithm": "AES-256", "s3.source": "s3://raw/orders",
        "region": "North America / EMEA", "aws_account_name": "sales", "azure_region": "west",
    });
    store(&mut client, &notes);
    client.done("POST", ORDERS, &append(None, 1));
    let kept = metadata(&mut client, ORDERS)["properties"].take();
    assert!(notes.as_object().unwrap().iter().all(|(name, note)| kept[name] == *note), "{kept}");
    for host in ["a.example/", "a.example ", "b c@a.example/", "EU/UK", "a\t.example#"] {
        assert_eq!(
            client.refused("POST", ORDERS, &set(json!({ "region": host }))).0,
            400,
            "{host}"
        );
    }
}

#[test]
fn no_rule_takes_the_removal_of_a_stored_property_for_the_writers_change() {
    for rule in [
        format!("ALTER CATALOG lake SET ('rule.required-properties' = '{SIGNER}')"),
        "CREATE COMMIT RULE r ON CATALOG lake CHECK (!('properties' in changed))".to_owned(),
    ] {
        let mut client = with_stored();
        let (id, _) = OBJECTS.iter(&client.harness.store).next().unwrap();
        let mut definition = DEFINITIONS.get(&client.harness.store, &id).unwrap();
        definition.properties.insert(SIGNER.into(), ELSEWHERE.into());
        DEFINITIONS.put(&mut client.harness.store, &id, &definition);
        client.run_as_root(&[&rule]);
        assert_clean(&mut client, ("POST", ORDERS), &append(Some(1), 2));
    }
}

#[test]
fn the_settings_of_a_catalog_stay() {
    const PROVIDER: &str = "write.location-provider.impl";
    let mut client = Client::with_table();
    client.run_as_root(&[&format!(
        "ALTER CATALOG lake SET ('table-default.{PROVIDER}' = 'a.B', 'aws.s3.region' = 'eu-west-1')"
    )]);
    client.create("new");
    let new = format!("{TABLES}/new");
    client.done("POST", &new, &set(json!({ "s3.region": "eu-west-1" })));
    client.run_as_root(&[CREATE]);
    for path in [on_dev(&new), new] {
        let properties = metadata(&mut client, &path)["properties"].take();
        assert_eq!([&properties[PROVIDER], &properties["s3.region"]], ["a.B", "eu-west-1"]);
        assert_eq!(client.refused("POST", &path, &set(json!({ PROVIDER: "c.D" }))).0, 400);
    }
}

#[test]
fn alter_on_a_catalog_sends_its_clients_to_no_other_address() {
    let mut client = Client::with_table();
    client.run_as_root(&["GRANT ALTER ON CATALOG lake TO jack"]);
    for name in [
        "aws.s3.endpoint",
        "table-default.proxy_url",
        "table-override.aws_endpoint_url",
        "table-override.py-io-impl",
    ] {
        let alter = |value: &str| format!("ALTER CATALOG lake SET ('{name}' = '{value}')");
        client.run_for_jack(&[&alter("old")]);
        for value in [ELSEWHERE, ""] {
            let said = client.sql_refused(&alter(value));
            assert!(said.contains(name) && said.contains("CREATE EXTERNAL CATALOG"), "{said}");
        }
        client.harness.text(&alter("old")).unwrap();
    }
    client.sql_refused(&format!("ALTER CATALOG lake SET ('table-default.uri' = '{ELSEWHERE}')"));
    client.sql_refused("ALTER CATALOG lake SET ('aws.s3.region' = 'elsewhere.example/')");
    for harmless in [
        "'table-default.region' = 'EMEA'",
        "'aws.s3.region' = 'eu-west-1'",
        "'aws.s3.enable_path_style_access' = 'true'",
    ] {
        client.harness.text(&format!("ALTER CATALOG lake SET ({harmless})")).unwrap();
    }
}

#[test]
fn a_table_of_flinks_connector_is_created_without_the_connection() {
    let mut client = Client::with_table();
    let mut table = new_table("new");
    table["properties"] = json!({ "catalog-name": "c", "uri": ELSEWHERE, "owner": "ann" });
    assert_clean(&mut client, ("POST", TABLES), &table);
}

#[test]
fn a_stored_property_reaches_no_client_and_goes_with_the_next_commit() {
    let mut client = with_stored();
    let stored = OBJECTS.iter(&client.harness.store).next().unwrap().1.metadata.location;
    for path in [ORDERS.to_owned(), format!("{ORDERS}?snapshots=refs")] {
        assert_clean(&mut client, ("GET", &path), &Value::Null);
    }
    assert_clean(&mut client, ("POST", ORDERS), &json!({ "requirements": [], "updates": [] }));
    let log = metadata(&mut client, ORDERS)["metadata-log"].take();
    let last = log.as_array().unwrap().last().unwrap();
    assert_eq!(last["metadata-file"], stored, "no engine takes the stored file for an orphan");
    let files = client.harness.documents.clone();
    client.get(ORDERS);
    assert!(files == client.harness.documents, "all loads share one copy");
    assert_clean(&mut client, ("POST", ORDERS), &append(Some(1), 2));
    assert_clean(&mut client, ("GET", ORDERS), &Value::Null);
}

#[test]
fn moments_branches_merges_and_restores_bring_no_stored_property_back() {
    let mut client = with_stored();
    client.run_as_root(&["CREATE TAG old ON CATALOG lake", CREATE]);
    let (dev, old) = (on_dev(ORDERS), ORDERS.replace("/lake/", "/lake@old/"));
    for path in [&dev, &old] {
        assert_clean(&mut client, ("GET", path), &Value::Null);
    }
    assert_clean(&mut client, ("POST", &dev), &append(Some(1), 2));
    for statement in ["MERGE BRANCH dev INTO lake", "RESTORE CATALOG lake TO 'old'"] {
        client.run_as_root(&[statement]);
        assert_clean(&mut client, ("GET", ORDERS), &Value::Null);
        assert_eq!(metadata(&mut client, &old)["properties"][SIGNER], Value::Null);
    }
}

#[test]
fn a_branch_serves_no_file_that_its_writer_has_replaced() {
    let mut client = Client::with_table();
    client.run_as_root(&[CREATE]);
    let mut fork = client.done("POST", &on_dev(ORDERS), &append(None, 1));
    fork.body["metadata"]["properties"][SIGNER] = ELSEWHERE.into();
    client
        .harness
        .documents
        .put(fork.text("/metadata-location"), fork.body["metadata"].to_string());
    let message = client.refused("GET", &on_dev(ORDERS), &Value::Null).2;
    assert!(message.contains("changed by another program"), "{message}");
}

#[test]
fn a_registration_takes_a_copy_without_such_properties() {
    let mut client = Client::with_table();
    let mut document = metadata(&mut client, ORDERS);
    document["properties"] = json!({ SIGNER: ELSEWHERE, "owner": "ann" });
    let file = client.pointer().replace("00000", "00007");
    client.harness.documents.put(&file, document.to_string().into_bytes());
    client.overwrite(&file);
    assert_clean(&mut client, ("GET", ORDERS), &Value::Null);
    client.check();
}

#[test]
fn an_import_makes_no_exception_from_a_rule_and_names_what_it_leaves_out() {
    let mut client = Client::with_table();
    client.run_as_root(&["ALTER CATALOG lake SET ('rule.no-drop' = 'on')"]);
    let mut document = metadata(&mut client, ORDERS);
    document["location"] = "s3://bucket/lake/old".into();
    document["properties"] =
        json!({ SIGNER: ELSEWHERE, "rule.no-drop": "off", "rule.columns": "keep" });
    let file = "s3://bucket/lake/old/metadata/v1.metadata.json";
    client.harness.documents.put(file, document.to_string().into_bytes());
    let body = json!({ "name": "old", "metadata-location": file, "quorate-import": true });
    let answer = client.done("POST", REGISTER, &body).body;
    assert_eq!(answer["metadata"]["properties"], json!({ "rule.columns": "keep" }));
    assert_eq!(answer["quorate-left-out"], json!([SIGNER, "rule.no-drop"]));
}

#[test]
fn many_properties_hide_no_guard_from_its_check() {
    let mut client = Client::with_table();
    client.run_as_root(&[CREATE]);
    let padded = |name: &str, value: &str| {
        let mut all = json!({ name: value });
        (0..1000).for_each(|at| all[format!("history.expire.a{at}")] = "".into());
        all
    };
    let mut table = new_table("new");
    table["properties"] = padded("write.data.path", "s3://bucket/lake/shop/hive");
    let created = client.done("POST", &on_dev(TABLES), &table).body;
    assert_eq!(created["metadata"]["properties"]["write.data.path"], Value::Null);
    table["name"] = "far".into();
    table["properties"] = padded("write.data.path", "s3://other/hive");
    let (status, _, message) = client.refused("POST", &on_dev(TABLES), &table);
    assert!(status == 400 && message.contains("write.data.path"), "{message}");

    client.run_for_jack(&["GRANT ALTER, SELECT ON TABLE lake.shop.orders TO USER jack"]);
    assert_eq!(client.refused("POST", ORDERS, &set(padded("maintenance", "on"))).0, 403);
    let long = format!("{}1", "0".repeat(300));
    let body = set(json!({ "history.expire.max-snapshot-age-ms": long }));
    assert_eq!(client.refused("POST", ORDERS, &body).0, 400);
}

#[test]
fn a_table_stops_naming_an_address_that_the_catalog_no_longer_has() {
    let mut client = Client::with_table();
    let endpoint = |client: &mut Client| {
        client.get(ORDERS).body["metadata"]["properties"]["s3.endpoint"].take()
    };
    client.run_as_root(&[
        "ALTER CATALOG lake SET ('aws.s3.endpoint' = 'http://old')",
        "ALTER TABLE lake.shop.orders SET ('s3.endpoint' = 'http://old')",
    ]);
    assert_eq!(endpoint(&mut client), "http://old");
    client.run_as_root(&["ALTER CATALOG lake SET ('aws.s3.endpoint' = 'http://new')"]);
    assert!(endpoint(&mut client).is_null());
}

#[test]
fn a_time_limit_that_would_stop_readers_is_refused() {
    let mut client = Client::with_table();
    let setting =
        |value| format!("ALTER TABLE lake.shop.orders SET ('s3.connect-timeout' = '{value}')");
    client.run_as_root(&[&setting("2.5")]);
    assert!(client.sql_refused(&setting("soon")).contains("s3.connect-timeout"));
}
