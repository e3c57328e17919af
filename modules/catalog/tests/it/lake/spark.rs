//! Tests of Spark's spellings, and of the answers to what its users try first.

use quorate_sql::catalog_statement_in;
use serde_json::Value;

use super::{metadata, shop};

#[test]
fn the_spellings_of_spark_mean_the_same_as_those_of_starrocks() {
    for (spark, own) in [
        (
            "CREATE TABLE t (a LONG, b TIMESTAMP_LTZ, c ARRAY<SHORT>) USING iceberg PARTITIONED BY \
             (days(b), bucket(16, a)) TBLPROPERTIES ('k' = 'v') COMMENT 'c' LOCATION 'l'",
            "CREATE TABLE t (a BIGINT, b TIMESTAMPTZ, c ARRAY<SMALLINT>) ENGINE = iceberg COMMENT \
             'c' PARTITION BY day(b), bucket(a, 16) PROPERTIES ('k' = 'v', 'location' = 'l')",
        ),
        ("ALTER TABLE t SET TBLPROPERTIES ('k' = 'v')", "ALTER TABLE t SET ('k' = 'v')"),
        ("ALTER TABLE t SET LOCATION 'l'", "ALTER TABLE t SET ('location' = 'l')"),
        ("ALTER TABLE t ADD COLUMNS a REAL, b INT", "ALTER TABLE t ADD COLUMN (a FLOAT, b INT)"),
        ("DROP TABLE t PURGE", "DROP TABLE t FORCE"),
        (
            "CREATE NAMESPACE d COMMENT 'c' WITH DBPROPERTIES ('k' = 'v')",
            "CREATE DATABASE d PROPERTIES ('comment' = 'c', 'k' = 'v')",
        ),
        ("ALTER NAMESPACE d SET DBPROPERTIES ('k' = 'v')", "ALTER DATABASE d SET ('k' = 'v')"),
        ("DROP NAMESPACE d CASCADE", "DROP DATABASE d FORCE"),
        ("DROP NAMESPACE d RESTRICT", "DROP DATABASE d"),
        ("SHOW NAMESPACES IN lake", "SHOW DATABASES FROM lake"),
        ("DESCRIBE TABLE t", "DESC t"),
        ("USE NAMESPACE d", "USE d"),
        ("USE namespace", "USE `namespace`"),
        ("USE CATALOG lake", "SET CATALOG lake"),
    ] {
        let own = catalog_statement_in("lake", own).unwrap();
        assert_eq!(catalog_statement_in("lake", spark), Ok(own), "{spark}");
    }
}

#[test]
fn unset_removes_a_property() {
    let mut client = shop();
    let alter = "ALTER TABLE lake.shop.orders";
    for _ in 0..2 {
        client.run(&format!("{alter} SET TBLPROPERTIES ('a' = '1', 'b' = '2')"));
        client.run(&format!("{alter} UNSET TBLPROPERTIES ('a')"));
        let properties = metadata(&mut client, "orders")["properties"].take();
        assert_eq!((&properties["a"], properties["b"].as_str()), (&Value::Null, Some("2")));
    }
    assert_eq!(client.code(&format!("{alter} UNSET TBLPROPERTIES ('a')")), 1064);
    client.run(&format!("{alter} UNSET TBLPROPERTIES IF EXISTS ('a')"));
    assert_eq!(client.code(&format!("{alter} UNSET TBLPROPERTIES ('format-version')")), 1235);
    client.check();
}

#[test]
fn a_refusal_says_what_works_instead() {
    let mut client = shop();
    for (statement, cure) in [
        ("INSERT INTO lake.shop.orders VALUES (1)", "A query engine"),
        ("CALL lake.system.rewrite_data_files('shop.orders')", "EXECUTE rewrite_data_files()"),
        ("DESCRIBE EXTENDED lake.shop.orders", "SHOW CREATE TABLE"),
        ("SHOW VIEWS IN lake.shop", "SHOW FULL TABLES"),
        ("CREATE CATALOG x", "'iceberg.catalog.warehouse' ="),
        (
            "CREATE CATALOG x PROPERTIES ('type' = 'iceberg', 'iceberg.catalog.warehouse' = '/x')",
            "Write file:///folder",
        ),
        ("CREATE TABLE lake.shop.t (a INT) USING delta", "than iceberg"),
    ] {
        let failure = client.fail(statement);
        assert!(failure.message.contains(cure), "{statement}: {failure}");
    }
}
