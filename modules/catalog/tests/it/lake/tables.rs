//! Tests of tables and views in Iceberg catalogs.

use super::{create_view, has_rows, shop, unsupported};
use crate::client::Client;

fn fields(client: &mut Client, table: &str) -> Vec<String> {
    let rows = client.rows(&format!("DESC {table}"));
    rows.into_iter().map(|row| format!("{} {} {}", row[0], row[1], row[2])).collect()
}

#[test]
fn clauses_that_iceberg_tables_do_not_have_are_refused() {
    let mut client = shop();
    for definition in [
        "(a LARGEINT)",
        "(a JSON)",
        "(a INT DEFAULT '1')",
        "(a INT AUTO_INCREMENT)",
        "(a INT, INDEX i (a))",
        "(a INT) DUPLICATE KEY (a)",
        "(a INT) DISTRIBUTED BY HASH (a)",
        "(a INT) ENGINE = OLAP",
        "(a INT) PARTITION BY RANGE (a) (PARTITION p VALUES LESS THAN (1))",
    ] {
        unsupported(&mut client, &format!("CREATE TABLE lake.shop.t {definition}"));
    }
    for (definition, code) in [
        ("(a INT, A INT)", 1060),
        ("(a INT) PARTITION BY b", 1054),
        ("(a INT) PARTITION BY date_trunc('day', a)", 1064),
        ("(a INT) PARTITION BY day(a)", 1064),
        ("(a INT) PARTITION BY bucket(a, 0)", 1064),
        ("(a INT) ORDER BY (b)", 1054),
        ("(a INT) PRIMARY KEY (a)", 1064),
        ("(a INT) PROPERTIES ('location' = 's3://elsewhere/t')", 1064),
        ("(a INT) PROPERTIES ('format-version' = '9')", 1064),
    ] {
        assert_eq!(client.code(&format!("CREATE TABLE lake.shop.t {definition}")), code);
    }
    assert_eq!(client.column("SHOW TABLES FROM lake.shop", 0), ["orders"]);
    assert_eq!(client.code("CREATE TABLE lake.shop.orders (a INT)"), 1050);
    let again = "CREATE TABLE IF NOT EXISTS lake.shop.orders (a INT)";
    assert_eq!(client.run(again).warnings[0].code, 1050);
}

#[test]
fn the_shown_statement_creates_the_same_table() {
    let mut client = shop();
    client.run(
        "CREATE TABLE lake.shop.all_types (a BOOLEAN, b TINYINT, c BIGINT NOT NULL, d FLOAT, \
         e DOUBLE, f DATE, g VARCHAR(9) COMMENT 'it''s', h VARBINARY, i ARRAY<INT>, \
         j MAP<INT, STRING>, k STRUCT<x INT, y ARRAY<DATE>>) PRIMARY KEY (c) COMMENT 'x' \
         PARTITION BY (f, truncate(g, 4)) ORDER BY (c, f) PROPERTIES ('file_format' = 'orc')",
    );
    let text = client.create_table("lake.shop.all_types");
    for part in [
        "`b` int(11) NULL",
        "`c` bigint(20) NOT NULL",
        "`k` struct<x int(11), y array<date>> NULL",
        "PARTITION BY f, truncate(g, 4)",
        "PRIMARY KEY(`c`)",
        "COMMENT 'x'",
        "\"write.format.default\" = \"orc\"",
        "\"location\" = \"s3://bucket/lake/shop/all_types",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
    let mut client = shop();
    client.run("USE lake.shop");
    client.run(&text);
    assert_eq!(client.create_table("all_types"), text);
    assert_eq!(client.code("SHOW CREATE VIEW all_types"), 1347);
}

#[test]
fn columns_are_changed_as_iceberg_allows_it() {
    let mut client = shop();
    client.run(
        "ALTER TABLE lake.shop.orders ADD COLUMN note STRING COMMENT 'n' AFTER id, \
         ADD COLUMN (a INT, b FLOAT), RENAME COLUMN total TO amount, \
         MODIFY COLUMN amount DECIMAL(20, 2) FIRST, MODIFY COLUMN a BIGINT, COMMENT = 'new'",
    );
    assert_eq!(
        fields(&mut client, "lake.shop.orders"),
        [
            "amount decimal(20, 2) YES",
            "id bigint(20) NO",
            "note string YES",
            "placed datetime YES",
            "a bigint(20) YES",
            "b float YES"
        ]
    );
    client.run("ALTER TABLE lake.shop.orders DROP COLUMN a, DROP COLUMN b, SET ('k' = 'v')");
    let text = client.create_table("lake.shop.orders");
    assert!(text.contains("COMMENT 'new'") && text.contains("\"k\" = \"v\""), "{text}");
    for (action, code) in [
        ("ADD COLUMN id INT", 1060),
        ("ADD COLUMN x INT NOT NULL", 1064),
        ("DROP COLUMN nothing", 1091),
        ("RENAME COLUMN note TO id", 1060),
        ("MODIFY COLUMN id INT NOT NULL", 1064),
        ("MODIFY COLUMN amount DECIMAL(10, 2)", 1064),
        ("MODIFY COLUMN placed DATETIME NOT NULL", 1064),
        ("DROP COLUMN placed", 1064),
        ("RENAME x, DROP COLUMN note", 1064),
        ("ADD INDEX i (id)", 1235),
        ("SWAP WITH x", 1235),
    ] {
        let statement = format!("ALTER TABLE lake.shop.orders {action}");
        assert_eq!(client.code(&statement), code, "{statement}");
    }
    client.harness.assert_replays();
}

#[test]
fn a_dropped_table_can_be_recovered_for_a_day() {
    let mut client = shop();
    client.run("DROP TABLE lake.shop.orders");
    assert_eq!(client.code("DESC lake.shop.orders"), 1146);
    assert_eq!(client.code("DROP TABLE lake.shop.orders"), 1051);
    assert_eq!(client.run("DROP TABLE IF EXISTS lake.shop.orders").warnings[0].code, 1051);
    let bin = client.rows("SHOW CATALOG RECYCLE BIN");
    assert_eq!(
        bin,
        [[
            "orders",
            "Table",
            "lake",
            "shop",
            "2026-01-01 12:00:00",
            "2026-01-02 12:00:00",
            "root",
            "false"
        ]]
    );
    assert!(client.rows("SHOW CATALOG RECYCLE BIN WHERE Name = 'x'").is_empty());
    client.run("RECOVER TABLE lake.shop.orders");
    assert_eq!(fields(&mut client, "lake.shop.orders").len(), 3);
    assert!(client.rows("SHOW CATALOG RECYCLE BIN").is_empty());
    assert_eq!(client.code("RECOVER TABLE lake.shop.orders"), 1050);
    assert_eq!(client.code("RECOVER TABLE lake.shop.nothing"), 1064);

    client.run("DROP TABLE lake.shop.orders FORCE");
    assert_eq!(client.rows("SHOW CATALOG RECYCLE BIN")[0][7], "true");
    client.harness.time_us += 25 * 3600 * 1_000_000;
    client.harness.run_jobs().unwrap();
    assert!(client.rows("SHOW CATALOG RECYCLE BIN").is_empty());
    assert_eq!(client.code("RECOVER TABLE lake.shop.orders"), 1064);
    unsupported(&mut client, "RECOVER DATABASE lake.shop");
    unsupported(&mut client, "RECOVER PARTITION p FROM lake.shop.orders");
}

#[test]
fn views_are_shown_and_dropped() {
    let mut client = shop();
    create_view(&mut client, "recent", "SELECT id FROM orders");
    assert_eq!(
        client.rows("SHOW FULL TABLES FROM lake.shop"),
        [["orders", "BASE TABLE"], ["recent", "VIEW"]]
    );
    let text = "CREATE VIEW `recent` (`id`)\nAS SELECT id FROM orders;";
    assert_eq!(client.rows("SHOW CREATE VIEW lake.shop.recent")[0][1], text);
    assert_eq!(client.create_table("lake.shop.recent") + ";", text);
    assert_eq!(fields(&mut client, "lake.shop.recent"), ["id bigint(20) YES"]);
    assert_eq!(client.code("DROP TABLE lake.shop.recent"), 1347);
    assert_eq!(client.code("DROP VIEW lake.shop.orders"), 1347);
    assert_eq!(client.code("ALTER TABLE lake.shop.recent ADD COLUMN a INT"), 1347);
    unsupported(&mut client, "CREATE VIEW lake.shop.v AS SELECT 1");
    client.run("DROP VIEW lake.shop.recent");
    assert_eq!(client.column("SHOW TABLES FROM lake.shop", 0), ["orders"]);
}

#[test]
fn what_needs_the_rows_of_a_table_names_the_engines() {
    let mut client = shop();
    for statement in [
        "TRUNCATE TABLE lake.shop.orders",
        "SHOW PARTITIONS FROM lake.shop.orders",
        "CREATE TABLE lake.shop.t LIKE lake.shop.orders",
    ] {
        unsupported(&mut client, statement);
    }
    client.run("CREATE DATABASE d");
    unsupported(&mut client, "CREATE TABLE d.t LIKE lake.shop.orders");
    assert!(has_rows(&mut client, "SHOW INDEX FROM lake.shop.orders"));
    assert!(has_rows(&mut client, "SHOW FULL COLUMNS FROM orders FROM lake.shop"));
    assert!(has_rows(&mut client, "SHOW ALTER TABLE COLUMN FROM lake.shop"));
    assert_eq!(client.code("SHOW ALTER TABLE COLUMN FROM lake.nothing"), 1049);
}
