//! Tests of views.

use crate::client::Client;

#[test]
fn views_that_clash_are_refused() {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT)");
    client.run("CREATE VIEW v AS SELECT 1");
    assert_eq!(client.code("CREATE VIEW v AS SELECT 2"), 1050);
    assert_eq!(client.code("CREATE OR REPLACE VIEW t AS SELECT 2"), 1050);
    assert_eq!(client.code("CREATE VIEW IF NOT EXISTS t AS SELECT 2"), 1050);
    assert_eq!(client.code("CREATE VIEW w (a, A) AS SELECT 1, 2"), 1060);
    assert_eq!(client.code("ALTER VIEW t AS SELECT 2"), 1347);
    assert_eq!(client.code("ALTER VIEW nothing AS SELECT 2"), 1146);
    assert_eq!(client.code("DROP VIEW nothing"), 1051);
    assert_eq!(client.code("SHOW CREATE VIEW t"), 1347);
}

#[test]
fn views_are_made_replaced_altered_and_dropped() {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT)");
    client.run("CREATE VIEW v (a COMMENT 'x', b) COMMENT 'c' AS SELECT 1,   2 FROM t");
    let shown = client.rows("SHOW CREATE VIEW v");
    assert_eq!(shown[0][0], "v");
    assert_eq!(
        shown[0][1],
        "CREATE VIEW `v` (`a` COMMENT \"x\", `b`)\nCOMMENT \"c\"\nAS SELECT 1,   2 FROM t;"
    );
    assert_eq!(client.columns("SHOW CREATE TABLE v")[0], "View");
    assert_eq!(client.column("DESC v", 0), ["a", "b"]);
    client.run("CREATE VIEW IF NOT EXISTS v AS SELECT 9");
    client.run("CREATE OR REPLACE VIEW v AS SELECT 3");
    client.run("ALTER VIEW v (z) AS SELECT 4");
    assert_eq!(client.rows("SHOW CREATE VIEW v")[0][1], "CREATE VIEW `v` (`z`)\nAS SELECT 4;");
    assert_eq!(client.rows("SHOW FULL TABLES LIKE 'v'"), [["v", "VIEW"]]);
    client.check();
    client.run("DROP VIEW v");
    assert_eq!(client.run("DROP VIEW IF EXISTS v").warnings[0].code, 1051);
    client.check();
}

#[test]
fn a_printed_view_makes_the_same_view_again() {
    let mut client = Client::new();
    client.run("CREATE VIEW v (a) AS WITH x AS (SELECT ';' AS a) SELECT a FROM x");
    let printed = client.rows("SHOW CREATE VIEW v");
    client.run("DROP VIEW v");
    client.run(&printed[0][1]);
    assert_eq!(client.rows("SHOW CREATE VIEW v"), printed);
}

#[test]
fn the_columns_of_a_view_outlast_changes_of_its_sources() {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT, b VARCHAR(9))");
    client.run("CREATE VIEW v (m COMMENT 'x', n) AS SELECT b, a + 1 FROM d.t");
    client.run("CREATE VIEW w AS SELECT*FROM t");
    client.run("ALTER TABLE t ADD COLUMN c INT");
    assert_eq!(client.create_table("w"), "CREATE VIEW `w`\nAS SELECT `a`, `b`FROM t");
    client.run("ALTER DATABASE d RENAME e");
    client.run("DROP TABLE e.t");
    let full = client.rows("SHOW FULL COLUMNS FROM e.v");
    assert_eq!(full[0], ["m", "varchar(9)", "", "YES", "NO", "NULL", "", "", "x"]);
    assert_eq!(full[1][..2], ["n", "bigint(20)"]);
    let columns = client.select("columns", &[(1, "e"), (2, "w")]);
    assert_eq!(columns.iter().map(|row| &row[15]).collect::<Vec<_>>(), ["int(11)", "varchar(9)"]);
    client.check();
}

#[test]
fn a_table_is_in_the_database_of_the_session_or_else_in_that_of_the_view() {
    let mut client = Client::new();
    client.run("CREATE DATABASE e");
    for table in ["t (a INT)", "e.t (b INT)", "e.u (c INT)"] {
        client.run(&format!("CREATE TABLE {table}"));
    }
    client.run("CREATE VIEW e.v AS SELECT * FROM t, u");
    let text = "CREATE VIEW `v`\nAS SELECT `t`.`a`, `u`.`c` FROM `d`.t, u;";
    assert_eq!(client.create_table("e.v") + ";", text);
    client.run("USE e");
    client.run("DROP VIEW v");
    client.run(text);
    assert_eq!(client.create_table("v") + ";", text);
}

#[test]
fn a_view_cannot_read_itself() {
    let mut client = Client::new();
    client.run("CREATE VIEW a AS SELECT 1 x");
    client.run("CREATE VIEW b AS SELECT x FROM a");
    client.run("CREATE VIEW c AS SELECT (SELECT x FROM d.b) x");
    for statement in ["ALTER VIEW a AS SELECT x FROM a", "CREATE OR REPLACE VIEW a AS TABLE c"] {
        let failure = client.fail(statement);
        assert!(failure.code == 1064 && failure.message.contains("cycle"), "{failure}");
    }
    client.run("DROP VIEW a");
    assert_eq!(client.code("CREATE VIEW a AS SELECT x FROM c"), 1064);
    client.run("CREATE VIEW a AS WITH c AS (SELECT 1 x) SELECT x FROM c");
}

#[test]
fn the_views_in_a_dump_of_mysql_are_accepted() {
    let mut client = Client::new();
    client.run("/*!50001 CREATE VIEW `s` AS SELECT\n 1 AS `a`,\n 1 AS `b` */");
    client.run(
        "/*!50001 CREATE ALGORITHM=UNDEFINED */\n/*!50013 DEFINER=`root`@`%` SQL SECURITY DEFINER \
         */\n/*!50001 VIEW `v` AS select `x`.`a`.f AS `a`,s.b[1] from (`s` `x` join `s` on((1 = 1))) */",
    );
    assert_eq!(client.column("DESC v", 0), ["a", "s.b[1]"]);
    assert_eq!(client.code("CREATE SQL SECURITY INVOKER VIEW w AS SELECT 1"), 1235);
}

#[test]
fn a_view_may_read_a_catalog_that_the_cluster_lacks() {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT)");
    client.warns("CREATE VIEW v AS SELECT * FROM hive.db.t", "catalog 'hive'");
    assert_eq!(client.create_table("v"), "CREATE VIEW `v`\nAS SELECT * FROM hive.db.t");
    client.warns("ALTER VIEW v AS SELECT t.a, b FROM t, hive.db.u, hive.db.w", "catalog 'hive'");
    assert_eq!(client.column("DESC v", 1), ["int(11)", "unknown"]);
    client.warns("CREATE MATERIALIZED VIEW m REFRESH MANUAL AS SELECT b FROM hive.db.t", "hive");
    assert_eq!(client.code("CREATE VIEW w AS SELECT 1 FROM hive.db.t, nothing"), 1146);
    client.check();
}
