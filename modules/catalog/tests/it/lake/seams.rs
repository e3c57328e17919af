//! Tests that statements pass the checks that the requests of engines pass.

use super::{lake, metadata, rest, shop};

#[test]
fn a_database_is_shown_with_the_folder_that_engines_get() {
    let mut client = shop();
    let text = client.rows("SHOW CREATE DATABASE lake.shop")[0][1].clone();
    assert!(text.contains(r#""location" = "s3://bucket/lake/shop""#), "{text}");
    let mut copy = lake();
    copy.run("SET CATALOG lake");
    copy.run(&text);
    let path = "/v1/lake/namespaces/shop";
    assert_eq!(rest(&mut copy, "GET", path, ""), rest(&mut client, "GET", path, ""));
    client.run("CREATE DATABASE lake.other");
    for folder in ["s3://bucket/lake/shop", "s3://bucket/lake/shop/x", "s3://elsewhere/x"] {
        for start in ["CREATE DATABASE lake.d PROPERTIES", "ALTER DATABASE lake.other SET"] {
            assert_eq!(client.code(&format!("{start} ('location' = '{folder}')")), 1064);
        }
    }
}

#[test]
fn the_copy_of_a_table_needs_a_folder_of_its_own() {
    let mut client = shop();
    let text = client.create_table("lake.shop.orders");
    client.run("CREATE DATABASE lake.other");
    client.run("USE lake.other");
    assert!(client.fail(&text).message.contains("overlaps with the location of table orders"));
    let others = |text: &str| {
        let lines = text.lines().filter(|line| !line.contains(r#""location""#));
        lines.collect::<Vec<_>>().join("\n")
    };
    client.run(&others(&text));
    assert_eq!(others(&client.create_table("orders")), others(&text));
    let taken = metadata(&mut client, "orders")["location"].take();
    assert_eq!(client.code(&format!("ALTER TABLE orders SET ('location' = {taken})")), 1064);
    client.check();
}

#[test]
fn facts_about_a_table_are_left_out_of_a_new_one_and_cannot_be_set() {
    let mut client = shop();
    client.run("CREATE TABLE lake.shop.t (a INT) PROPERTIES ('current-snapshot-id' = 'none')");
    assert_eq!(metadata(&mut client, "t")["properties"].get("current-snapshot-id"), None);
    assert_eq!(client.code("ALTER TABLE lake.shop.t SET ('current-snapshot-id' = '1')"), 1064);
}

#[test]
fn a_catalog_gives_no_property_that_tables_refuse() {
    let mut client = lake();
    for (name, value) in [
        ("format-version", "4"),
        ("uuid", "x"),
        ("write.metadata.compression-codec", "zstd"),
        ("write.data.path", "relative"),
        ("rule.columns", "on"),
    ] {
        let statement = format!("ALTER CATALOG lake SET ('table-override.{name}' = '{value}')");
        assert_eq!(client.code(&statement), 1064, "{statement}");
    }
}

#[test]
fn a_statement_that_comes_again_is_judged_again() {
    let mut client = shop();
    client.run("CREATE TABLE lake.shop.t (a INT) PROPERTIES ('format-version' = '1')");
    let set = |version: u8| format!("ALTER TABLE lake.shop.t SET ('format-version' = '{version}')");
    client.run(&set(2));
    client.run(&set(3));
    assert!(client.fail(&set(2)).message.contains("downgrade"));
}

#[test]
fn a_user_without_any_privilege_does_not_learn_which_names_exist() {
    let mut client = shop();
    client.harness.accounts.add_user(100, "jack");
    client.log_in(100, &[]);
    for statement in [
        "USE lake.shop",
        "SHOW CREATE DATABASE lake.shop",
        "CREATE DATABASE IF NOT EXISTS lake.shop",
        "DROP DATABASE lake.shop",
        "DESC lake.shop.orders",
        "SHOW CREATE TABLE lake.shop.orders",
        "CREATE TABLE lake.shop.orders (a INT)",
        "ALTER TABLE lake.shop.orders RENAME t",
        "DROP TABLE IF EXISTS lake.shop.orders",
        "RECOVER TABLE lake.shop.orders",
    ] {
        let failure = client.fail(statement);
        assert_eq!(failure.code, 5203, "{statement}");
        assert_eq!(client.fail(&statement.replace("shop", "none")), failure);
    }
    for database in ["shop", "none"] {
        assert!(client.rows(&format!("SHOW TABLES FROM lake.{database}")).is_empty());
    }
}
