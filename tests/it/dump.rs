//! `mysqldump` copies all definitions into a new cluster, and tools read the system tables.

use quorate_tests::{Cluster, Mariadb};

mod hostile;
mod services;

/// Two databases with every kind of object.
const SCHEMA: &str = include_str!("dump.sql");
/// The columns of all tables and views.
const COLUMNS: &str = "SELECT table_schema, table_name, column_name, column_type \
     FROM information_schema.columns WHERE table_schema IN ('shop', 'reports') \
     ORDER BY table_schema, table_name, ordinal_position";

#[test]
fn a_dump_that_is_loaded_into_a_new_cluster_dumps_the_same() {
    let (old, new) = (Cluster::start(1), Cluster::start(1));
    let (source, copy) = (old.frontends[0].mariadb(), new.frontends[0].mariadb());
    source.load(SCHEMA);
    let dump = source.dump(&["--all-databases"]);
    for part in ["colocate_with", "dynamic_partition", "ROLLUP", "struct<", "MATERIALIZED VIEW"] {
        assert!(dump.contains(part), "{part} is not in {dump}");
    }
    // The second time, the objects exist already.
    for script in [&dump, &source.dump(&["--all-databases", "--add-drop-database"])] {
        copy.load(script);
        assert_eq!(copy.dump(&["--all-databases"]), dump);
        assert_eq!(copy.ok(COLUMNS), source.ok(COLUMNS));
    }
    let options = ["--single-transaction", "--routines", "--events"];
    let both = source.dump(&[&options[..], &["--databases", "reports", "shop"]].concat());
    assert!(both.contains("CREATE DATABASE IF NOT EXISTS `shop`\nPROPERTIES"), "{both}");
    assert_eq!(copy.dump(&["shop"]), source.dump(&["shop"]));

    tables_have_columns_and_no_rows(&source);
    system_tables_have_the_columns_that_they_describe(&source);
}

fn tables_have_columns_and_no_rows(client: &Mariadb) {
    let empty = "SELECT * FROM shop.orders; SELECT * FROM reports.best LIMIT 0; \
                 SELECT * FROM reports.best WHERE 1 = 0";
    assert_eq!(client.ok(empty).text, "");
    for query in [
        "SELECT COUNT(*) FROM shop.orders",
        "SELECT * FROM reports.best",
        "SELECT my_function(id) FROM shop.orders",
        "SELECT id FROM shop.orders TEMPORARY PARTITION (p)",
    ] {
        client.error(query, "ERROR 1235");
    }
    client.error("SELECT my_function(id) FROM shop.nothing", "ERROR 5502");
    client.error("SELECT nothing FROM shop.orders", "ERROR 1054");
    let names: Vec<_> = (0..40_000).map(|number| format!("'table {number}'")).collect();
    let long = format!(
        "SELECT table_name AS name FROM information_schema.tables WHERE table_name IN ({}, 'best')",
        names.join(", ")
    );
    assert_eq!(client.load(&long).column("name"), ["best"]);
}

/// The catalog describes all system tables, but the host makes the rows of some.
fn system_tables_have_the_columns_that_they_describe(client: &Mariadb) {
    let described =
        client.ok("SELECT CONCAT('SELECT `', GROUP_CONCAT(column_name SEPARATOR '`, `'), '` FROM \
         information_schema.`', table_name, '` LIMIT 1;') AS query FROM information_schema.columns \
         WHERE table_schema = 'information_schema' GROUP BY table_name");
    client.load(&described.column("query").concat());
    let facts = client.ok("SET query_timeout = 77; SELECT \
         (SELECT maxlen FROM information_schema.character_sets \
          WHERE character_set_name = 'utf8mb4' AND default_collate_name LIKE 'utf8mb4%') AS a, \
         (SELECT id FROM information_schema.collations WHERE collation_name = 'utf8_bin') AS b, \
         (SELECT engine FROM information_schema.engines) AS c, \
         (SELECT variable_value FROM information_schema.verbose_session_variables \
          WHERE variable_name = 'query_timeout' AND is_changed) AS d");
    assert_eq!(facts.rows(), [["4", "83", "OLAP", "77"]]);
}
