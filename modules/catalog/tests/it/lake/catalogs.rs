//! Tests of statements about whole catalogs.

use catalog::Command;
use quorate_guest::{Codec, Evaluation, Request, Then};

use super::{CREATE, lake, shop, unsupported};
use crate::client::Client;

#[test]
fn a_catalog_that_cannot_work_is_refused() {
    let mut client = Client::empty();
    for (properties, reason) in [
        ("'iceberg.catalog.warehouse' = 's3://b/l'", "'type' = 'iceberg' is missing"),
        ("'type' = 'iceberg'", "'iceberg.catalog.warehouse' is missing"),
        ("'type' = 'iceberg', 'iceberg.catalog.warehouse' = '/x'", "/x"),
    ] {
        let create = format!("CREATE EXTERNAL CATALOG lake PROPERTIES ({properties})");
        let failure = client.fail(&create);
        assert_eq!(failure.code, 1064, "{failure}");
        assert!(failure.message.contains(reason), "{failure}");
    }
    unsupported(&mut client, "CREATE EXTERNAL CATALOG h PROPERTIES ('type' = 'hive')");
    let secret = "CREATE EXTERNAL CATALOG r PROPERTIES ('type' = 'iceberg', \
                  'aws.s3.secret_key' = 'x')";
    assert!(unsupported(&mut client, secret).contains("environment of each frontend"));
    let elsewhere = "CREATE EXTERNAL CATALOG r PROPERTIES ('type' = 'iceberg', \
                     'aws.s3.access_key' = 'x', 'iceberg.catalog.type' = 'rest')";
    assert!(unsupported(&mut client, elsewhere).contains("catalog service itself"));
    for name in ["`a.b`", "`1a`", "`größe`"] {
        assert_eq!(client.code(&CREATE.replace("lake PROP", &format!("{name} PROP"))), 1064);
    }
    assert_eq!(client.code(&CREATE.replace("lake PROP", "Default_Catalog PROP")), 1007);
    assert!(client.harness.store.pairs().next().is_none());
}

#[test]
fn a_catalog_is_created_once_and_shown() {
    let mut client = lake();
    assert_eq!(client.fail(CREATE).message, "Catalog 'lake' already exists");
    let again = CREATE.replace("CATALOG", "CATALOG IF NOT EXISTS");
    assert_eq!(client.run(&again).warnings[0].code, 1007);
    client.run("ALTER CATALOG lake SET ('comment' = 'x', 'table-default.a' = 'b')");
    assert_eq!(client.rows("SHOW CATALOGS")[1], ["lake", "Iceberg", "x"]);
    assert_eq!(client.rows("SHOW CATALOGS LIKE 'l%'").len(), 1);
    let text = client.rows("SHOW CREATE CATALOG lake")[0][1].clone();
    assert_eq!(
        text,
        "CREATE EXTERNAL CATALOG `lake`\nCOMMENT 'x'\nPROPERTIES (\n\"type\" = \"iceberg\",\n\
         \"iceberg.catalog.warehouse\" = \"s3://bucket/lake\",\n\
         \"creator-privileges\" = \"true\",\n\"table-default.a\" = \"b\"\n)"
    );
    client.run("DROP CATALOG lake");
    client.run(&text);
    assert_eq!(client.rows("SHOW CREATE CATALOG lake")[0][1], text);
    for fixed in ["type", "iceberg.catalog.warehouse"] {
        assert_eq!(client.code(&format!("ALTER CATALOG lake SET ('{fixed}' = 'x')")), 1064);
    }
    assert_eq!(client.code("ALTER CATALOG default_catalog SET ('a' = 'b')"), 1064);
    assert_eq!(client.code("ALTER CATALOG nothing SET ('a' = 'b')"), 1049);
}

#[test]
fn a_catalog_with_databases_is_dropped_only_by_force_and_its_files_stay() {
    let mut client = shop();
    client.run("CREATE DATABASE lake.`shop.old`");
    let failure = client.fail("DROP CATALOG lake");
    assert!(failure.message.contains("not empty"), "{failure}");
    let files = client.harness.documents.iter().count();
    client.run("DROP CATALOG lake FORCE");
    assert_eq!(client.harness.documents.iter().count(), files);
    assert_eq!(client.code("SHOW DATABASES FROM lake"), 1049);
    assert_eq!(client.code("DROP CATALOG lake"), 1049);
    assert_eq!(client.run("DROP CATALOG IF EXISTS lake").warnings[0].code, 1049);
    assert_eq!(client.code("DROP CATALOG default_catalog"), 1064);
    client.check();
    client.run(CREATE);
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), ["information_schema"]);
}

#[test]
fn a_session_can_be_in_another_catalog() {
    let mut client = shop();
    client.run("SET CATALOG lake");
    assert_eq!(client.harness.session.database.as_deref(), Some("lake."));
    assert_eq!(client.code("SHOW TABLES"), 1046);
    assert_eq!(client.column("SHOW DATABASES", 0), ["information_schema", "shop"]);
    client.run("USE shop");
    assert_eq!(client.harness.session.database.as_deref(), Some("lake.shop"));
    client.run("SET CATALOG lake");
    assert_eq!(client.column("SHOW TABLES", 0), ["orders"]);
    client.run("CREATE TABLE t (a INT)");
    client.run("ALTER TABLE t ADD COLUMN b STRING");
    client.run("DROP TABLE t");
    client.run("CREATE DATABASE default_catalog.d");
    client.run("CREATE TABLE default_catalog.d.t (a INT)");
    assert_eq!(client.column("SHOW TABLES FROM default_catalog.d", 0), ["t"]);
    client.run("USE default_catalog.d");
    assert_eq!(client.column("SHOW TABLES", 0), ["t"]);
    assert_eq!(client.column("SHOW TABLES FROM lake.shop", 0), ["orders"]);
    client.run("USE lake.information_schema");
    assert!(client.column("SHOW TABLES", 0).contains(&"tables".to_owned()));
    assert_eq!(client.code("USE lake.nothing"), 1049);
    assert_eq!(client.code("SET CATALOG nothing"), 1049);
    client.run("USE lake.shop");
    client.run("SET CATALOG default_catalog");
    assert_eq!(client.harness.session.database.as_deref(), Some(""));
    assert_eq!(client.code("SHOW TABLES"), 1046);
}

#[test]
fn a_catalog_keeps_unknown_properties_and_shows_the_harmless_ones() {
    let mut client = lake();
    for (key, is_shown) in [
        ("owner", true),
        ("enable_iceberg_metadata_cache", true),
        ("sort_key", false),
        ("aws.s3.use_instance_profile", false),
        ("table-default.s3.endpoint", false),
    ] {
        client.warns(&format!("ALTER CATALOG lake SET ('{key}' = 'mine')"), "no effect");
        assert_eq!(client.rows("SHOW CREATE CATALOG lake")[0][1].contains("mine"), is_shown);
        assert!(!super::rest(&mut client, "GET", "/v1/config", "").1.contains("mine"), "{key}");
        client.run(&format!("ALTER CATALOG lake SET ('{key}' = '')"));
    }
}

#[test]
fn the_times_of_tags_are_of_the_type_that_follows_the_time_zone() {
    let reply = lake().run("SHOW TAGS FROM lake");
    let quorate_guest::Body::Rows(rows) = reply.body else { panic!("{reply:?}") };
    let types = [2, 4].map(|at| rows.columns[at].column_type);
    assert_eq!(types, [quorate_guest::ColumnType::Timestamp; 2]);
}

#[test]
fn a_catalog_has_no_secrets() {
    let mut client = lake();
    for key in [
        "s3.session-token",
        "gcs.oauth2.token",
        "adls.sas-token.x",
        "adls.account-key",
        "adls.connection-string",
        "iceberg.catalog.oauth2.credential",
        "table-default.s3.secret-access-key",
        "table-override.adls.connection-string",
        "my.Api-Key",
    ] {
        let failure = client.fail(&format!("ALTER CATALOG lake SET ('{key}' = 'hunter2')"));
        assert!(failure.message.contains(key) && !failure.message.contains("hunter2"), "{failure}");
    }
    assert_eq!(
        client.code("ALTER CATALOG lake SET ('table-default.write.format.default' = 'x')"),
        1064
    );
    client.run(
        "ALTER CATALOG lake SET ('aws.s3.region' = 'x', 'table-default.format-version' = '3')",
    );
    client.run("CREATE DATABASE lake.shop");
    client.run("CREATE TABLE lake.shop.t (a INT DEFAULT 1)");
}

#[test]
fn a_key_that_an_earlier_release_has_stored_is_not_shown() {
    let mut client = lake();
    let statement = Request::Text("ALTER CATALOG lake SET ('aws.s3.region' = 'hunter2')");
    let Ok(Evaluation::Write(writing)) = client.harness.evaluate(statement) else { panic!() };
    let Then::Command(command) = writing.then else { panic!() };
    let mut logged = command.pack();
    let at = logged.windows(13).position(|name| name == b"aws.s3.region").unwrap();
    logged[at..at + 13].copy_from_slice(b"gcs.oauth2.id");
    client.harness.apply(&Command::unpack(&logged).unwrap()).unwrap();
    let reply = client.run("SHOW CREATE CATALOG lake");
    assert!(reply.warnings[0].message.contains("gcs.oauth2.id"), "{reply:?}");
    assert!(!format!("{reply:?}").contains("hunter2"), "{reply:?}");
}
