//! Tests of materialized views.

use quorate_guest::roles::{ROOT_ROLE, ROOT_USER};

use crate::client::Client;

const JACK: u64 = 100;

fn client() -> Client {
    let mut client = Client::new();
    client.run("CREATE TABLE t (k INT, day DATE, v INT, j JSON) DUPLICATE KEY (k)");
    client.run("CREATE MATERIALIZED VIEW m REFRESH MANUAL AS SELECT k, sum(v) s FROM t GROUP BY k");
    client
}

/// Returns name, kind of refresh, activity and its reason for each listed view.
fn listed(client: &mut Client, clauses: &str) -> Vec<String> {
    let rows = client.rows(&format!("SHOW MATERIALIZED VIEWS {clauses}"));
    rows.iter().map(|row| row[2..6].join(" ").trim_end().to_owned()).collect()
}

fn shown(client: &mut Client, name: &str) -> String {
    client.rows(&format!("SHOW CREATE MATERIALIZED VIEW {name}"))[0][1].clone()
}

#[test]
fn an_asynchronous_view_is_shown_as_it_was_defined() {
    let mut client = client();
    client.run(
        "create materialized view d.n (day comment 'x', k, index i (k) using bitmap) comment 'c' \
         refresh deferred async start('2024-01-01 10:00:00') every (interval 1 day) order by (k) \
         properties ('replication_num' = '1') distributed by hash (k) buckets 3 \
         partition by date_trunc('month', day) as select day, k from t",
    );
    let text = "CREATE MATERIALIZED VIEW `n` (`day` COMMENT \"x\", `k`, INDEX `i` (`k`) USING bitmap)\n\
                COMMENT \"c\"\nPARTITION BY (date_trunc('month', day))\n\
                DISTRIBUTED BY HASH(`k`) BUCKETS 3\nORDER BY (`k`)\n\
                REFRESH DEFERRED ASYNC START(\"2024-01-01 10:00:00\") EVERY(INTERVAL 1 DAY)\n\
                PROPERTIES (\n\"replication_num\" = \"1\"\n)\nAS select day, k from t;";
    assert_eq!(shown(&mut client, "n"), text);
    client.run("DROP MATERIALIZED VIEW n");
    client.run(text);
    assert_eq!(client.create_table("n") + ";", text);
    assert_eq!(client.column("DESC m", 1), ["int(11)", "bigint(20)"]);
    assert_eq!(client.column("SHOW FULL TABLES", 1), ["VIEW", "VIEW", "BASE TABLE"]);
    assert_eq!(listed(&mut client, ""), ["m MANUAL true", "n ASYNC true"]);
    assert_eq!(listed(&mut client, "FROM d LIKE 'n%'"), ["n ASYNC true"]);
    assert_eq!(listed(&mut client, "WHERE NAME = 'm'"), ["m MANUAL true"]);
    let rows = client.select("materialized_views", &[(1, "d"), (2, "n")]);
    assert_eq!(rows, client.rows("SHOW MATERIALIZED VIEWS LIKE 'n'"));
    assert_eq!([&rows[0][6], &rows[0][21], &rows[0][24]], ["EXPR_RANGE", text, "root"]);
    let config = &client.select("tables_config", &[(0, "d"), (1, "n")])[0];
    assert_eq!(config[2..10].join(" "), "MATERIALIZED_VIEW DUP_KEYS  `day` `k` HASH 3 `k`");
    assert!(client.select("views", &[]).is_empty());
    assert_eq!(client.select("columns", &[(1, "d"), (2, "n")]).len(), 2);
    client.run("CREATE VIEW v AS SELECT s FROM m");
    client.check();
}

#[test]
fn wrong_statements_are_refused() {
    let mut client = client();
    client.run("CREATE VIEW v AS SELECT k FROM t");
    client.run("CREATE TABLE p (k INT) PRIMARY KEY (k) DISTRIBUTED BY HASH (k)");
    for (rest, code) in [
        ("m REFRESH MANUAL AS SELECT k FROM t", 1050),
        ("x REFRESH MANUAL AS SELECT k FROM nothing", 1146),
        ("x (a, b) REFRESH MANUAL AS SELECT k FROM t", 1353),
        ("x DISTRIBUTED BY HASH (v) AS SELECT k FROM t", 1054),
        ("x PARTITION BY day REFRESH MANUAL AS SELECT k FROM t", 1054),
        ("x REFRESH INCREMENTAL AS SELECT k FROM t", 1235),
    ] {
        assert_eq!(client.code(&format!("CREATE MATERIALIZED VIEW {rest}")), code, "{rest}");
    }
    client.refuses(
        "CREATE MATERIALIZED VIEW x",
        &[
            ("REFRESH MANUAL AS SELECT 1", "find base table"),
            ("DISTRIBUTED BY HASH (j) AS SELECT j FROM t", "of type json cannot"),
            ("REFRESH MANUAL REFRESH ASYNC AS SELECT k FROM t", "REFRESH is given twice"),
            ("REFRESH ASYNC EVERY (INTERVAL 1 YEAR) AS SELECT k FROM t", "EVERY needs"),
            (
                "REFRESH ASYNC START ('soon') EVERY (INTERVAL 1 DAY) AS SELECT k FROM t",
                "START needs",
            ),
            (
                "REFRESH MANUAL PROPERTIES ('replication_num' = '0') AS SELECT k FROM t",
                "Invalid replication_num",
            ),
            ("AS SELECT t.k FROM t JOIN p USING (k)", "one SELECT from one table"),
            ("AS SELECT k FROM v", "reads a table of its own"),
            ("AS SELECT k FROM p", "a primary key table"),
        ],
    );
    for (statement, code) in [
        ("REFRESH MATERIALIZED VIEW m", 1235),
        ("CANCEL REFRESH MATERIALIZED VIEW m", 1235),
        ("CREATE INDEX i ON m (k)", 1235),
        ("DROP TABLE m", 1347),
        ("DROP VIEW m", 1347),
        ("ALTER VIEW m AS SELECT 1", 1347),
        ("CREATE OR REPLACE VIEW m AS SELECT 1", 1050),
        ("DROP MATERIALIZED VIEW v", 1347),
        ("DROP MATERIALIZED VIEW nothing", 1051),
        ("SHOW CREATE MATERIALIZED VIEW t", 1347),
        ("SHOW MATERIALIZED VIEWS FROM nowhere", 1049),
        ("ALTER MATERIALIZED VIEW m RENAME t", 1050),
        ("ALTER MATERIALIZED VIEW m SWAP WITH v", 1347),
        ("ALTER MATERIALIZED VIEW m SWAP WITH nothing", 1146),
        ("ALTER MATERIALIZED VIEW v ACTIVE", 1347),
    ] {
        assert_eq!(client.code(statement), code, "{statement}");
    }
    assert_eq!(client.run("DROP MATERIALIZED VIEW IF EXISTS nothing").warnings[0].code, 1051);
    let again = "CREATE MATERIALIZED VIEW IF NOT EXISTS m AS SELECT k FROM t";
    assert_eq!(client.run(again).warnings[0].code, 1050);
}

#[test]
fn a_view_is_altered_renamed_and_swapped() {
    let mut client = client();
    client.run("CREATE MATERIALIZED VIEW n DISTRIBUTED BY RANDOM AS SELECT day FROM t");
    for action in ["REFRESH ASYNC", "SET ('replication_num' = '2')", "SWAP WITH n"] {
        client.run(&format!("ALTER MATERIALIZED VIEW m {action}"));
    }
    client.run("ALTER MATERIALIZED VIEW n RENAME o");
    assert_eq!(listed(&mut client, ""), ["m MANUAL true", "o ASYNC true"]);
    assert_eq!(client.column("DESC m", 0), ["day"]);
    assert!(shown(&mut client, "o").contains("\"replication_num\" = \"2\""));
    let change = &crate::client::texts(&client.harness.rows("quorate.changes", &[]).unwrap())[0];
    assert_eq!(change[3..5], ["alter materialized view", "default_catalog.d.o"]);
    client.run("CREATE MATERIALIZED VIEW above REFRESH MANUAL AS SELECT day FROM m");
    assert!(client.fail("ALTER MATERIALIZED VIEW m SWAP WITH above").message.contains("cycle"));
    client.check();
}

#[test]
fn a_view_is_active_while_its_tables_fit_and_nobody_pauses_it() {
    let mut client = client();
    client.run("ALTER MATERIALIZED VIEW m INACTIVE");
    assert!(listed(&mut client, "")[0].starts_with("m MANUAL false user"));
    client.run("ALTER MATERIALIZED VIEW m ACTIVE");
    client.run("ALTER TABLE t DROP COLUMN day");
    assert_eq!(listed(&mut client, ""), ["m MANUAL true"]);
    client.run("ALTER TABLE t DROP COLUMN v");
    assert_eq!(
        listed(&mut client, ""),
        ["m MANUAL false base table schema changed for columns: v"]
    );
    client.run("DROP TABLE t");
    assert_eq!(listed(&mut client, ""), ["m MANUAL false base-table dropped: t"]);
    assert_eq!(client.code("ALTER MATERIALIZED VIEW m ACTIVE"), 1064);
    client.run("CREATE TABLE t (k INT, v INT)");
    assert_eq!(listed(&mut client, ""), ["m MANUAL true"]);
}

#[test]
fn a_synchronous_view_is_a_part_of_its_table() {
    let mut client = client();
    let text = "CREATE MATERIALIZED VIEW `s`\nAS SELECT day, sum(v) FROM t GROUP BY day;";
    client.run(text);
    assert_eq!(client.code(text), 1050);
    assert_eq!(shown(&mut client, "s"), text);
    assert_eq!(listed(&mut client, ""), ["m MANUAL true", "s ROLLUP true"]);
    assert_eq!(client.select("materialized_views", &[(2, "s")]).len(), 1);
    assert_eq!(client.column("SHOW TABLES", 0), ["m", "t"]);
    assert_eq!(client.column("DESC t ALL", 0)[4..], ["s", "s"]);
    assert!(client.fail("ALTER TABLE t DROP COLUMN v").message.contains("'s'"));
    assert_eq!(client.code("ALTER MATERIALIZED VIEW s INACTIVE"), 1064);
    client.check();
    client.run("DROP MATERIALIZED VIEW s");
    client.run(text);
    client.run("DROP TABLE t FORCE");
    assert_eq!(client.code("DROP MATERIALIZED VIEW s"), 1051);
    client.check();
}

#[test]
fn views_come_back_with_their_tables_and_databases() {
    let mut client = client();
    client.run("CREATE MATERIALIZED VIEW s AS SELECT day, k FROM t");
    client.run("CREATE VIEW v AS SELECT day FROM t");
    let before = listed(&mut client, "");
    client.run("DROP TABLE t");
    assert_eq!(listed(&mut client, ""), ["m MANUAL false base-table dropped: t"]);
    assert_eq!(client.column("DESC v", 1), ["date"]);
    assert_eq!(client.code("CREATE VIEW w AS SELECT day FROM t"), 1146);
    client.check();
    client.run("RECOVER TABLE t");
    assert_eq!(listed(&mut client, ""), before);
    client.run("DROP DATABASE d");
    assert_eq!(client.select("materialized_views", &[]).len(), 0);
    client.check();
    client.run("RECOVER DATABASE d");
    assert_eq!(listed(&mut client, "FROM d"), before);
    client.run("DROP DATABASE d FORCE");
    client.check();
}

#[test]
fn a_list_of_several_pages_has_each_view_once() {
    let mut client = client();
    let filler = "x".repeat(20_000);
    for number in 0..120 {
        let refresh = if number % 2 == 0 { "REFRESH MANUAL" } else { "" };
        client.run(&format!(
            "CREATE MATERIALIZED VIEW v{number} {refresh} AS SELECT k /* {filler} */ FROM t"
        ));
    }
    let names = client.column("SHOW MATERIALIZED VIEWS", 2);
    assert_eq!(names.len(), 121);
    assert_eq!(names.into_iter().collect::<std::collections::BTreeSet<_>>().len(), 121);
}

#[test]
fn each_statement_needs_its_privilege() {
    let mut client = client();
    client.harness.accounts.add_user(JACK, "jack");
    client.log_in(JACK, &[]);
    assert!(listed(&mut client, "").is_empty());
    let create = "CREATE MATERIALIZED VIEW n REFRESH MANUAL AS SELECT k FROM m";
    for (grants, statement) in [
        (&["REFRESH ON MATERIALIZED VIEW m"][..], "SHOW CREATE MATERIALIZED VIEW m"),
        (&["CREATE MATERIALIZED VIEW ON DATABASE d", "SELECT ON MATERIALIZED VIEW d.m"], create),
        (&["ALTER ON ALL MATERIALIZED VIEWS IN DATABASE d"], "ALTER MATERIALIZED VIEW n INACTIVE"),
        (
            &["DROP ON ALL VIEWS IN DATABASE d", "DROP ON ALL MATERIALIZED VIEWS IN ALL DATABASES"],
            "DROP MATERIALIZED VIEW n",
        ),
        (&["SELECT ON t", "ALTER ON t"], "CREATE MATERIALIZED VIEW s AS SELECT k FROM t"),
    ] {
        for grant in grants {
            assert_eq!(client.code(statement), 5203, "{statement} without {grant}");
            client.log_in(ROOT_USER, &[ROOT_ROLE]);
            client.run(&format!("GRANT {grant} TO USER jack"));
            client.log_in(JACK, &[]);
        }
        client.run(statement);
    }
    assert_eq!(listed(&mut client, ""), ["m MANUAL true", "s ROLLUP true"]);
    client.log_in(ROOT_USER, &[ROOT_ROLE]);
    assert_eq!(client.code("GRANT SELECT ON VIEW m TO USER jack"), 1347);
    assert_eq!(client.code("GRANT INSERT ON MATERIALIZED VIEW m TO USER jack"), 1064);
    client.check();
}
