//! The answers that StarRocks' tools ask of the host: variables, configuration keys, the version,
//! `SHOW PROC`, and the properties of users.

use std::thread;

use quorate_tests::{Cluster, Mariadb, eventually};

#[test]
fn tools_of_starrocks_get_their_answers() {
    let cluster = Cluster::start(1);
    let root = cluster.frontends[0].mariadb();
    root.ok("CREATE USER guest IDENTIFIED BY 'secret'");
    let guest = root.login("guest", "secret");

    let version = guest.ok("SELECT CURRENT_VERSION() AS v");
    assert_eq!(version.column("v"), [concat!("3.5.0 quorate-", env!("CARGO_PKG_VERSION"))]);
    let privileges = guest.ok("SHOW PRIVILEGES");
    assert_eq!(privileges.cell(("Privilege", "OPERATE"), "Context"), Some("SYSTEM"));
    assert_eq!(privileges.cell(("Privilege", "CREATE TABLE"), "Context"), Some("DATABASE"));

    variables_are_kept_and_checked(&root, &guest);
    foreign_keys_warn(&root, &guest);
    paths_describe_the_databases(&root);
    running_statements_are_listed(&root);
}

fn variables_are_kept_and_checked(root: &Mariadb, guest: &Mariadb) {
    let read = "SELECT @@pipeline_dop AS own, @@global.pipeline_dop AS of_all, @pipeline_dop AS x";
    assert_eq!(guest.ok(read).rows(), [["0", "0", "NULL"]]);
    assert_eq!(guest.ok(&format!("SET pipeline_dop = '4'; {read}")).rows(), [["4", "0", "NULL"]]);
    let long = "enable_read_iceberg_equality_delete_with_partition_evolution";
    root.ok(&format!("SET GLOBAL pipeline_dop = 8, GLOBAL {long} = ON"));
    let reset = format!("SET pipeline_dop = 2; SET pipeline_dop = DEFAULT; {read}");
    assert_eq!(guest.ok(&reset).rows(), [["8", "8", "NULL"]]);
    let shown = guest.ok("SHOW VARIABLES");
    for (name, value) in [(long, "true"), ("enable_profile", "false"), ("spill_mode", "auto")] {
        assert_eq!(shown.cell(("Variable_name", name), "Value"), Some(value), "{name}");
    }
    assert_eq!(guest.ok("SET no_such_thing = 1; SHOW WARNINGS").column("Code"), ["1193"]);
    let idle = "SET resource_group = 'etl', warehouse = 'w', sql_dialect = 'trino'; SHOW WARNINGS";
    assert_eq!(guest.ok(idle).column("Code"), ["1235"; 3]);
    guest.error("SET GLOBAL pipeline_dop = 1", "ERROR 5203");
    for (sql, code) in [
        ("SET pipeline_dop = 'many'", 1232),
        ("SET enable_query_queue_select = true", 1229),
        ("SET run_mode = 'shared_data'", 1238),
        ("SET query_mem_limit = 1; SELECT REPEAT('x', 4000000)", 1041),
    ] {
        root.error(sql, &format!("ERROR {code}"));
    }
}

fn foreign_keys_warn(root: &Mariadb, guest: &Mariadb) {
    let value = |key: &str| {
        root.ok(&format!("ADMIN SHOW FRONTEND CONFIG LIKE '{key}'")).column("Value").concat()
    };
    let set = |pairs: &str| format!("ADMIN SET FRONTEND CONFIG ({pairs}); SHOW WARNINGS");
    let foreign = "'default_replication_num' = '1'";
    assert_eq!(value("run_mode"), "shared_nothing");
    assert_eq!(root.ok(&set(foreign)).column("Code"), ["1235"]);
    let mixed = root.ok(&set(&format!("{foreign}, 'backup_keep' = '7'")));
    assert!(mixed.text.contains("'default_replication_num'"), "{}", mixed.text);
    guest.error(&set(foreign), "ERROR 5203");
    root.error(&set(&format!("{foreign}, 'nobody_has_it' = '1'")), "ERROR 5102");
    root.error(&set("'backup_keep' = '8', 'enable_validate_password' = 'true'"), "ERROR 1235");
    assert_eq!(value("backup_keep"), "7");
}

fn paths_describe_the_databases(root: &Mariadb) {
    let show = |path: &str| root.ok(&format!("SHOW PROC '{path}'"));
    root.ok("CREATE DATABASE d; CREATE TABLE d.t (k INT) DUPLICATE KEY (k) DISTRIBUTED BY \
         HASH (k) BUCKETS 3 PROPERTIES ('replication_num' = '2', 'colocate_with' = 'g'); \
         CREATE VIEW d.v AS SELECT k FROM d.t");
    for name in show("/").column("name") {
        show(&format!("/{name}"));
    }
    let statistic = show("/statistic");
    for (column, count) in [("TableNum", "1"), ("TabletNum", "3"), ("ReplicaNum", "6")] {
        assert_eq!(statistic.cell(("DbName", "d"), column), Some(count), "{column}");
        assert_eq!(statistic.cell(("DbId", "Total"), column), Some(count), "{column}");
    }
    assert_eq!(show("/transactions/d").rows(), [["running", "0"], ["finished", "0"]]);
    assert_eq!(show("/catalog").text, root.ok("SHOW CATALOGS").text);
    root.error("SHOW PROC '/transactions/none/running'", "ERROR 1064");
    root.error("SHOW PROC '/monitor/jvm'", "ERROR 1235");

    assert_eq!(show("/colocation_group").column("BucketsNum"), ["3"]);
    assert_eq!(show("/dbs").cell(("DbName", "d"), "Quota"), Some("8388608.000 TB"));
    root.ok("ALTER DATABASE d SET DATA QUOTA 1536M; ALTER DATABASE d SET REPLICA QUOTA 99");
    assert_eq!(show("/dbs").cell(("DbName", "d"), "Quota"), Some("1.500 GB"));
    assert_eq!(show("/dbs").cell(("DbName", "d"), "ReplicaQuota"), Some("99"));
}

fn running_statements_are_listed(root: &Mariadb) {
    let mut sleeper = root.open();
    let running = thread::spawn(move || sleeper.run("SELECT SLEEP(60)"));
    let (id, connection) = eventually("the statement is listed with its text", || {
        let listed = root.ok("SHOW PROC '/current_queries'");
        let id = listed.rows().first()?[2].to_owned();
        let text = root.run(&format!("SHOW PROC '/current_queries/{id}/sql'")).ok()?;
        let connection = listed.column("ConnectionId")[0].to_owned();
        (text.rows() == [["SELECT SLEEP(?)"]]).then_some((id, connection))
    });
    root.ok(&format!("KILL QUERY {connection}"));
    running.join().expect("the client ends");
    root.error(&format!("SHOW PROC '/current_queries/{id}'"), "Cannot find path");
}

#[test]
fn each_frontend_limits_the_connections_of_a_user() {
    let mut cluster = Cluster::start(2);
    let root = cluster.frontends[0].mariadb();
    root.ok(
        "CREATE USER jack@'127.0.0.1' IDENTIFIED BY 'x' PROPERTIES ('max_user_connections' = '1')",
    );
    root.error("SHOW PROC '/global_current_queries'", "ERROR 1235");
    for (value, code) in [
        ("'max_user_connections' = '0'", 1064),
        ("'max_user_connections' = '10001'", 1064),
        ("'colour' = 'red'", 1064),
        ("'max_user_connections' = '5', 'session.query_timeout' = '5'", 1235),
    ] {
        root.error(&format!("SET PROPERTY FOR 'jack' {value}"), &format!("ERROR {code}"));
    }
    root.ok("ALTER USER IF EXISTS jill SET PROPERTIES ('max_user_connections' = '2')");
    let mut own = root.login("jack", "x").open();
    assert_eq!(own.run("SHOW PROPERTY LIKE 'max%'"), "Key\tValue\nmax_user_connections\t1\n");
    assert!(own.run("SET PROPERTY 'max_user_connections' = '9'").contains("ERROR 5203"));
    assert!(own.run("SHOW PROPERTY FOR root").contains("ERROR 5203"));

    // The connection at the first frontend does not count at the second.
    cluster.frontends[1].stop();
    cluster.frontends[1].start();
    cluster.wait_whole();
    let root = cluster.frontends[1].mariadb();
    let jack = root.login("jack", "x");
    let mut first = jack.open();
    first.run("SELECT 1");
    jack.error("SELECT 1", "ERROR 1226");
    root.ok("ALTER USER jack@'127.0.0.1' SET PROPERTIES ('max_user_connections' = '2')");
    let mut second = jack.open();
    second.run("SELECT 1");
    jack.error("SELECT 1", "ERROR 1226");
    drop(first);
    eventually("the place of a closed connection is free", || jack.run("SELECT 1").ok());
    root.ok("SET PROPERTY FOR 'jack' 'max_user_connections' = ''");
    let shown = root.ok("SHOW PROPERTY FOR 'jack'");
    assert_eq!(shown.cell(("Key", "max_user_connections"), "Value"), Some("4096"));
}
