//! SQL tools list, describe and dump the tables of a service, alone and beside the catalog.

use quorate_tests::{Cluster, Mariadb, modules};

use crate::applications::{ROOT_PASSWORD, publish, user};

const CREATE_SEATS: &str = "CREATE TABLE `seats` (
  `show` longtext NOT NULL,
  `seat` bigint(20) unsigned NOT NULL,
  `guest` longtext NOT NULL,
  `user` bigint(20) unsigned NOT NULL,
  PRIMARY KEY (`show`(191),`seat`),
  KEY `index_2` (`guest`(191))
) DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin";
const COUNT: &str = "SELECT COUNT(*) AS n FROM seats.seats";

fn reserve(client: &Mariadb, seat: usize) {
    client.ok(&format!("SET module = 'seats'; CALL reserve('aida', {seat}, 'ann')"));
}

#[test]
fn tools_list_describe_and_dump_a_service_that_runs_alone() {
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    use_all_tools(&cluster.frontends[0].mariadb());
}

#[test]
fn tools_list_describe_and_dump_a_service_beside_the_catalog_for_those_who_may_read_it() {
    let cluster = Cluster::start(1);
    let root = cluster.frontends[0].mariadb();
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    user(&root, "ann");
    let ann = root.login("ann", ROOT_PASSWORD);
    use_all_tools(&ann);

    let listed = "SELECT column_name FROM information_schema.columns WHERE table_schema = 'seats'";
    root.ok("REVOKE USE MODULE ON MODULE seats FROM ann");
    assert_eq!(ann.ok(listed).text, "");
    for statement in ["SHOW CREATE TABLE seats.seats", "SHOW TABLE STATUS FROM seats"] {
        ann.error(statement, "ERROR 5203");
    }

    // A database of the catalog keeps its name.
    root.ok("CREATE DATABASE seats; CREATE TABLE seats.seats (car INT)");
    assert_eq!(root.ok(listed).rows(), [["car"]]);
}

fn use_all_tools(client: &Mariadb) {
    reserve(client, 7);
    client.ok(r#"SET module = 'seats';
        CALL announce('aida', '{"genre": "Opera", "cents": {}, "is_open": true, "parts": []}')"#);
    for options in [&[][..], &["--single-transaction", "--routines", "--events", "--databases"]] {
        let dump = client.dump(&[options, &["seats"][..]].concat());
        for part in [CREATE_SEATS, "('aida',7,'ann',", "('aida','Opera','{}',1,NULL,'[]')"] {
            assert!(dump.contains(part), "{part} is not in {dump}");
        }
    }

    // `mariadb-show` counts the columns with the command that the client's completion uses.
    for (arguments, line) in [
        (&["-vv", "seats"][..], "|seats|4|1|"),
        (&["--status", "seats"], "|shows|MODULE|"),
        (&["--keys", "seats", "seats"], "|seats|1|index_2|1|guest|"),
        (&["seats", "shows"], "|note|longtext|utf8mb4_bin|YES|"),
    ] {
        let shown = client.show(arguments).replace(' ', "");
        assert!(shown.contains(line), "{line} is not in {shown}");
    }

    ask_as_drivers_do(client);
}

/// Sends the statements of SQLAlchemy, DBeaver, the drivers for JDBC and MySQL's `mysqldump`.
fn ask_as_drivers_do(client: &Mariadb) {
    let of_seats = "TABLE_SCHEMA = 'seats' AND TABLE_NAME = 'seats'";
    let of = |columns: &str, relation: &str, rest: &str| {
        format!("SELECT {columns} FROM INFORMATION_SCHEMA.{relation} WHERE {of_seats} {rest}")
    };
    let of_driver = "CONVERT (NUMERIC_SCALE, UNSIGNED INTEGER), UCASE(COLUMN_TYPE), COLUMN_KEY, \
                     CASE WHEN IS_NULLABLE COLLATE utf8mb4_0900_ai_ci= 'NO' THEN 0 ELSE 1 END";
    let key_parts = "KEY_COLUMN_USAGE A JOIN INFORMATION_SCHEMA.TABLE_CONSTRAINTS B \
                     USING (TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_NAME)";
    let histograms = "SELECT COLUMN_NAME, JSON_EXTRACT(HISTOGRAM, '$.\"number-of-buckets-specified\"') \
                      FROM information_schema.COLUMN_STATISTICS WHERE SCHEMA_NAME = 'seats'";
    let databases = "SELECT SCHEMA_NAME FROM INFORMATION_SCHEMA.SCHEMATA \
                     WHERE SCHEMA_NAME <> 'information_schema'";
    for (statement, expected) in [
        ("SHOW FULL TABLES FROM `seats`".to_owned(), "seats|BASE TABLE, shows|BASE TABLE"),
        ("DESCRIBE `seats`.`seats` guest".to_owned(), "guest|longtext|NO|MUL|NULL|"),
        ("SHOW FULL TRIGGERS FROM seats".to_owned(), ""),
        (databases.to_owned(), "seats"),
        (histograms.to_owned(), ""),
        (of("TABLE_TYPE", "TABLES", ""), "BASE TABLE"),
        (of(of_driver, "COLUMNS", "AND ORDINAL_POSITION = 2"), "0|BIGINT(20) UNSIGNED|PRI|0"),
        (
            of("INDEX_NAME, NON_UNIQUE, COLUMN_NAME", "STATISTICS", "ORDER BY 2, SEQ_IN_INDEX"),
            "PRIMARY|0|show, PRIMARY|0|seat, index_2|1|guest",
        ),
        (
            of("CONSTRAINT_TYPE, COLUMN_NAME", key_parts, "ORDER BY ORDINAL_POSITION"),
            "PRIMARY KEY|show, PRIMARY KEY|seat",
        ),
    ] {
        let answer = client.ok(&statement);
        let rows = Vec::from_iter(answer.rows().iter().map(|row| row.join("|")));
        assert_eq!(rows.join(", "), expected, "{statement}");
    }
    client.error("SHOW CREATE TABLE `seats`.`none`", "ERROR 1146");
}

#[test]
fn the_queries_of_a_dump_see_one_state_while_others_write() {
    let cluster = Cluster::start(1);
    let root = cluster.frontends[0].mariadb();
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    user(&root, "ann");
    let mut dump = root.login("ann", ROOT_PASSWORD).open();
    let repeatable = format!(
        "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET autocommit = 0; {COUNT}"
    );
    let kinds = [
        ("LOCK TABLES seats.seats READ", "COMMIT", "UNLOCK TABLES"),
        ("START TRANSACTION WITH CONSISTENT SNAPSHOT", "UNLOCK TABLES", "ROLLBACK"),
        (repeatable.as_str(), "SAVEPOINT sp", "SET autocommit = 1"),
    ];
    for (count, (begin, within, end)) in kinds.into_iter().enumerate() {
        dump.run(begin);
        reserve(&root, count);
        assert_eq!(dump.run(&format!("{within}; {COUNT}")), format!("n\n{count}\n"), "{begin}");
        assert_eq!(dump.run(&format!("{end}; {COUNT}")), format!("n\n{}\n", count + 1), "{begin}");
    }

    // Neither a privilege nor the columns of a table outlast their change.
    dump.run("LOCK TABLES seats.seats READ");
    root.ok("REVOKE USE MODULE ON MODULE seats FROM ann");
    assert!(dump.run(COUNT).contains("ERROR 5203"));
    root.ok("GRANT USE MODULE ON MODULE seats TO ann");
    reserve(&root, 3);
    assert_eq!(dump.run(&format!("SET @n = ({COUNT}); SELECT @n AS n")), "n\n3\n");
    publish(&cluster.frontends[0], modules::SEATS_2, "2.0.0");
    assert!(dump.run(COUNT).contains("was activated after this transaction"));
}
