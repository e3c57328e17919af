//! Tests of internal views over Iceberg tables.

use super::shop;

#[test]
fn a_view_reads_an_iceberg_table_under_its_full_name() {
    let mut client = shop();
    client.run("CREATE DATABASE d");
    client.run("USE lake.shop");
    client.run("CREATE VIEW default_catalog.d.v AS SELECT id, o.total FROM orders o");
    assert_eq!(client.code("CREATE MATERIALIZED VIEW m REFRESH MANUAL AS TABLE orders"), 1235);
    assert_eq!(
        client.code("GRANT SELECT ON ALL MATERIALIZED VIEWS IN DATABASE shop TO public"),
        1235
    );
    assert!(client.rows("SHOW MATERIALIZED VIEWS").is_empty());
    client.run("USE default_catalog.d");
    assert_eq!(client.column("DESC v", 1), ["bigint(20)", "decimal(12, 2)"]);
    assert!(client.create_table("v").ends_with("FROM `lake`.`shop`.orders o"));
    client.run("CREATE VIEW w AS SELECT snapshot_id FROM lake.shop.`orders$snapshots`");
    client.run("CREATE MATERIALIZED VIEW m REFRESH MANUAL AS SELECT id FROM lake.shop.orders");
    assert_eq!(client.column("SHOW MATERIALIZED VIEWS", 4), ["true"]);
    client.refuses(
        "CREATE",
        &[
            ("MATERIALIZED VIEW s AS SELECT id FROM lake.shop.orders", "of its own database"),
            ("VIEW x AS SELECT nothing FROM lake.shop.orders", "'nothing' cannot be resolved"),
        ],
    );
    assert_eq!(client.code("CREATE VIEW x AS SELECT 1 FROM lake.shop.nothing"), 1146);
    client.harness.accounts.add_user(100, "jack");
    client.run("GRANT CREATE VIEW ON DATABASE d TO USER jack");
    client.run("GRANT INSERT ON lake.shop.orders TO USER jack");
    client.log_in(100, &[]);
    assert_eq!(client.code("CREATE VIEW x AS SELECT id FROM lake.shop.orders"), 5203);
    client.check();
}
