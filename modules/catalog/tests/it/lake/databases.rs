//! Tests of databases in Iceberg catalogs.

use super::{lake, rest, shop, unsupported};

#[test]
fn nested_namespaces_are_databases_with_dots() {
    let mut client = lake();
    let failure = client.fail("CREATE DATABASE lake.`a.b`");
    assert!(failure.message.contains("does not exist: a"), "{failure}");
    client.run("CREATE DATABASE lake.a");
    client.run("CREATE DATABASE lake.`a.b` PROPERTIES ('owner' = 'ann')");
    client.run("CREATE DATABASE lake.b");
    let dotted = r#"{"namespace":["x.y"]}"#;
    assert_eq!(rest(&mut client, "POST", "/v1/lake/namespaces", dotted).0, 200);
    let names = ["a", "a.b", "b", "information_schema", "x.y"];
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), names);
    assert_eq!(client.column("SHOW DATABASES FROM lake LIKE 'A%'", 0), ["a", "a.b"]);
    client.run("CREATE TABLE lake.`a.b`.t (c INT)");
    client.run("CREATE TABLE lake.`x.y`.u (c INT)");
    assert_eq!(client.column("SHOW TABLES FROM lake.`a.b`", 0), ["t"]);
    assert_eq!(client.column("SHOW TABLES FROM lake.`x.y`", 0), ["u"]);
    assert!(client.rows("SHOW TABLES FROM lake.a").is_empty());
    let text = "CREATE DATABASE `a.b`\nPROPERTIES (\n\"location\" = \"s3://bucket/lake/a/b\",\n\
                \"owner\" = \"ann\"\n)";
    assert_eq!(client.rows("SHOW CREATE DATABASE lake.`a.b`"), [["a.b", text]]);
    client.check();
}

#[test]
fn a_database_is_created_once_and_changed() {
    let mut client = shop();
    assert_eq!(client.code("CREATE DATABASE lake.shop"), 1007);
    assert_eq!(client.run("CREATE DATABASE IF NOT EXISTS lake.shop").warnings[0].code, 1007);
    client.run("ALTER DATABASE lake.shop SET ('a' = 'b')");
    assert!(client.rows("SHOW CREATE DATABASE lake.shop")[0][1].contains("\"a\" = \"b\""));
    unsupported(&mut client, "ALTER DATABASE lake.shop RENAME store");
    for statement in ["CREATE DATABASE lake.information_schema", "CREATE DATABASE lake.sys"] {
        assert_eq!(client.code(statement), 1007);
    }
    assert_eq!(client.code("DROP DATABASE lake.information_schema"), 1044);
    assert_eq!(client.code("CREATE TABLE lake.information_schema.t (a INT)"), 1044);
    assert_eq!(client.code("SHOW TABLES FROM lake.nothing"), 1049);
    assert_eq!(client.code("CREATE TABLE lake.nothing.t (a INT)"), 1049);
}

#[test]
fn a_database_with_tables_is_dropped_only_by_force() {
    let mut client = shop();
    client.run("CREATE DATABASE lake.`shop.old`");
    client.run("CREATE TABLE lake.`shop.old`.t (a INT)");
    client.run("CREATE DATABASE lake.other");
    let failure = client.fail("DROP DATABASE lake.shop");
    assert!(failure.message.contains("not empty"), "{failure}");
    client.run("DROP DATABASE lake.shop FORCE");
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), ["information_schema", "other"]);
    assert_eq!(client.code("DROP DATABASE lake.shop"), 1008);
    assert_eq!(client.run("DROP DATABASE IF EXISTS lake.shop").warnings[0].code, 1008);
    client.run("CREATE DATABASE lake.shop");
    client.run("RECOVER TABLE lake.shop.orders");
    assert_eq!(client.column("SHOW TABLES FROM lake.shop", 0), ["orders"]);
    client.check();
    client.harness.assert_replays();
}

#[test]
fn a_large_database_is_gone_at_once_and_its_tables_are_dropped_in_steps() {
    const TABLES: usize = 150;
    let mut client = shop();
    for table in 0..TABLES {
        client.run(&format!("CREATE TABLE lake.shop.t{table} (a INT)"));
    }
    client.run("CREATE DATABASE lake.`shop.old`");
    client.run("CREATE TABLE lake.`shop.old`.t (a INT)");
    client.run("DROP DATABASE lake.shop FORCE");
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), ["information_schema"]);
    assert_eq!(client.code("SHOW TABLES FROM lake.`shop.old`"), 1049);
    client.check();

    // New databases with the same names neither have the old tables nor lose their own.
    client.run("CREATE DATABASE lake.shop");
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), ["information_schema", "shop"]);
    client.run("CREATE DATABASE lake.`shop.old`");
    client.run("CREATE TABLE lake.`shop.old`.u (a INT)");
    client.check();
    assert!(client.harness.run_jobs().unwrap() > 1);
    assert_eq!(client.column("SHOW TABLES FROM lake.`shop.old`", 0), ["u"]);
    assert!(client.rows("SHOW TABLES FROM lake.shop").is_empty());
    assert!(client.rows("SHOW CATALOG RECYCLE BIN").len() > TABLES);
    client.run("RECOVER TABLE lake.`shop.old`.t");
    client.check();
    client.harness.assert_replays();
}

#[test]
fn a_large_catalog_is_gone_at_once_and_another_one_gets_its_folder() {
    let mut client = shop();
    for database in 0..150 {
        client.run(&format!("CREATE DATABASE lake.d{database}"));
        client.run(&format!("CREATE TABLE lake.d{database}.t (a INT)"));
    }
    let create = client.rows("SHOW CREATE CATALOG lake")[0][1].clone();
    client.run("DROP CATALOG lake FORCE");
    client.run(&create);
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), ["information_schema"]);
    client.check();
    client.run("CREATE DATABASE lake.d9");
    assert!(client.harness.run_jobs().unwrap() > 1);
    assert_eq!(client.column("SHOW DATABASES FROM lake", 0), ["d9", "information_schema"]);
    client.check();
    client.harness.assert_replays();
}

#[test]
fn a_table_is_recovered_only_after_its_last_version_was_dropped() {
    let mut client = shop();
    client.run("DROP TABLE lake.shop.orders");
    client.run("CREATE TABLE lake.shop.orders (a INT)");
    for table in 0..100 {
        client.run(&format!("CREATE TABLE lake.shop.a{table} (a INT)"));
    }
    client.run("DROP DATABASE lake.shop FORCE");
    client.run("CREATE DATABASE lake.shop");
    let failure = client.fail("RECOVER TABLE lake.shop.orders");
    assert!(failure.message.contains("cannot be recovered yet"), "{failure}");
    client.harness.run_jobs().unwrap();
    client.run("RECOVER TABLE lake.shop.orders");
    assert_eq!(client.column("DESC lake.shop.orders", 0), ["a"]);
}

#[test]
fn a_table_that_was_dropped_with_the_parent_of_its_database_is_recovered() {
    let mut client = shop();
    client.run("CREATE DATABASE lake.`shop.old`");
    client.run("CREATE TABLE lake.`shop.old`.t (a INT)");
    for table in 0..100 {
        client.run(&format!("CREATE TABLE lake.shop.a{table} (a INT)"));
    }
    client.run("DROP DATABASE lake.shop FORCE");
    client.run("CREATE DATABASE lake.shop");
    client.run("CREATE DATABASE lake.`shop.old`");
    let failure = client.fail("RECOVER TABLE lake.`shop.old`.t");
    assert!(failure.message.contains("cannot be recovered yet"), "{failure}");
    client.harness.run_jobs().unwrap();
    client.run("RECOVER TABLE lake.`shop.old`.t");
    assert_eq!(client.column("SHOW TABLES FROM lake.`shop.old`", 0), ["t"]);
    client.check();
    client.harness.assert_replays();
}

#[test]
fn the_tables_of_a_dropped_database_keep_their_folders_while_they_can_be_recovered() {
    let mut client = shop();
    for table in 0..100 {
        client.run(&format!("CREATE TABLE lake.shop.a{table} (a INT)"));
    }
    let create = |name: &str, folder: &str| {
        format!(
            "CREATE TABLE lake.{name} (a INT) PROPERTIES ('location' = 's3://bucket/lake/{folder}')"
        )
    };
    client.run(&create("shop.x", "x"));
    client.run(&create("shop.y", "y/y"));
    client.run("CREATE DATABASE lake.other");
    assert_eq!(client.code(&create("other.x", "x/x")), 1064);
    client.run("DROP DATABASE lake.shop FORCE");
    for _ in 0..2 {
        assert_eq!(client.code(&create("other.x", "x/x")), 1064);
        assert_eq!(client.code(&create("other.y", "y")), 1064);
        client.check();
        client.harness.run_jobs().unwrap();
    }
    client.harness.time_us += 25 * 3600 * 1_000_000;
    client.harness.run_jobs().unwrap();
    client.run(&create("other.x", "x/x"));
    client.run(&create("other.y", "y"));
    client.check();
    assert_eq!(client.code(&create("other.z", "x")), 1064);
    client.harness.assert_replays();
}
