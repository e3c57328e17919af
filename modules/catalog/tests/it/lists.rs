//! Tests of the lists and system tables that tools read.

use crate::client::Client;

/// Returns a client with a plain table, a table with partitions and a rollup, and a view.
fn client() -> Client {
    let mut client = Client::new();
    client.run("CREATE TABLE plain (a INT)");
    client.run(
        "CREATE TABLE sales (a INT, b INT) PARTITION BY RANGE (a) (PARTITION p1 VALUES LESS THAN \
         ('5')) DISTRIBUTED BY HASH (a) ROLLUP (r (b, a))",
    );
    client.run("CREATE VIEW v AS SELECT a FROM plain");
    client
}

#[test]
fn an_empty_list_checks_its_names() {
    let mut client = client();
    for list in ["SHOW LOAD FROM d", "SHOW ROUTINE LOAD FOR d.job", "SHOW TABLET FROM d.sales"] {
        assert!(client.rows(list).is_empty(), "{list}");
        assert_eq!(client.code(&list.replace(" d", " nowhere")), 1049, "{list}");
    }
    assert_eq!(client.code("ADMIN SHOW REPLICA STATUS FROM nothing"), 1146);
    assert_eq!(client.code("SHOW LOAD banana ) ("), 1064);
}

#[test]
fn show_data_lists_tables_and_rollups() {
    let mut client = client();
    assert_eq!(client.column("SHOW DATA", 0), ["plain", "sales", "Total", "Quota", "Left"]);
    client.run("ALTER DATABASE d SET DATA QUOTA 1536MB");
    assert_eq!(client.rows("SHOW DATA")[3][1], "1.500 GB");
    assert_eq!(client.rows("SHOW DATA")[0], ["plain", "0.000 B", "0"]);
    assert_eq!(client.column("SHOW DATA FROM d.sales", 1), ["sales", "r", "Total"]);
    assert_eq!(client.code("SHOW DATA FROM nodb.notable"), 1049);
    assert_eq!(client.code("SHOW DATA FROM notable"), 1146);
    assert_eq!(client.code("SHOW DATA FROM v"), 1347);
    assert_eq!(Client::empty().code("SHOW DATA"), 1046);
}

#[test]
fn a_condition_can_name_the_columns_of_information_schema() {
    let mut client = client();
    assert_eq!(client.column("SHOW TABLES WHERE table_name = 'sales'", 0), ["sales"]);
    assert_eq!(client.column("SHOW TABLE STATUS WHERE TABLE_NAME IN ('v')", 0), ["v"]);
    assert_eq!(client.column("SHOW DATABASES WHERE schema_name = 'd'", 0), ["d"]);
    assert_eq!(client.column("SHOW COLUMNS FROM sales WHERE column_name = 'b'", 0), ["b"]);
    assert_eq!(client.code("SHOW DATABASES WHERE table_name = 'd'"), 1054);
}

#[test]
fn partitions_are_listed_as_mysql_and_starrocks_do() {
    let client = client();
    let rows = client.select("partitions", &[(1, "d")]);
    assert_eq!(rows[0][2..7], ["plain", "NULL", "NULL", "NULL", "NULL"]);
    assert_eq!(rows[1][2..9], ["sales", "p1", "NULL", "NULL", "RANGE", "NULL", "a"]);
    assert_eq!(client.select("partitions_meta", &[(1, "sales")])[0][24..27], ["0", "0", "0"]);
    assert!(client.select("task_runs", &[]).is_empty());
}

#[test]
fn the_recycle_bin_is_a_system_table_too() {
    let mut client = client();
    let id = client.select("tables_config", &[(1, "plain")])[0][11].clone();
    client.run("DROP TABLE plain");
    let rows = client.select("recyclebin_catalogs", &[]);
    assert_eq!([0, 1, 3, 4].map(|at| rows[0][at].as_str()), ["Table", "plain", &id, "NULL"]);
}

#[test]
fn mysqldump_gets_statements_that_fit_into_its_script() {
    let mut client = client();
    client.run("CREATE DATABASE e PROPERTIES ('owner' = 'ann')");
    let shown = client.column("SHOW CREATE DATABASE IF NOT EXISTS e", 1).concat();
    assert!(shown.starts_with("CREATE DATABASE IF NOT EXISTS `e`\nPROPERTIES"), "{shown}");
    let view = client.create_table("v");
    assert_eq!(client.column("SHOW CREATE VIEW v", 1), [format!("{view};")]);
}

#[test]
fn a_view_that_was_made_over_a_stand_in_gets_its_types() {
    let mut client = client();
    client.run("/*!50001 CREATE VIEW later AS SELECT NULL AS a */");
    client.run("/*!50001 CREATE VIEW first\nAS SELECT a\n  FROM later */");
    client.run("DROP VIEW later");
    client.run("CREATE MATERIALIZED VIEW later REFRESH MANUAL AS SELECT a FROM plain");
    assert_eq!(client.column("DESC first", 1), ["int(11)"]);
    assert!(client.create_table("first").ends_with("SELECT a\n  FROM later"));
    assert_eq!(client.select("views", &[(2, "later")]).len(), 1);
    assert_eq!(client.select("views", &[(1, "d")]).len(), 2);
}
