//! Tests of the analysis of a view's query.

use crate::client::Client;

fn client() -> Client {
    let mut client = Client::new();
    client.run(
        "CREATE TABLE t (a INT, b VARCHAR(9), d DATE, n DECIMAL(9, 2), arr ARRAY<INT>, j JSON, \
         m MAP<STRING, INT>, s STRUCT<f INT, g STRUCT<h DATE>>)",
    );
    client.run("CREATE TABLE u (a BIGINT, c DATETIME)");
    client.run(
        "CREATE TABLE words (`interval` INT, `end` INT, `date` INT, `map` INT, `from` INT, \
         `select` INT, `day` INT)",
    );
    client.run("CREATE DATABASE e");
    client.run("CREATE TABLE e.t (z BIGINT)");
    client
}

fn valid() -> Vec<&'static str> {
    include_str!("queries.sql").lines().filter_map(|line| line.strip_suffix(';')).collect()
}

#[test]
fn valid_queries_are_accepted_and_their_shown_statements_make_the_same_views() {
    let mut client = client();
    let mut refused = Vec::new();
    for query in valid() {
        if let Err(failure) = client.harness.text(&format!("CREATE VIEW v AS {query}")) {
            refused.push(format!("{query}\n    {failure}"));
            continue;
        }
        let shown = (client.create_table("v"), client.rows("DESC v"));
        client.run("DROP VIEW v");
        client.run(&shown.0);
        assert_eq!((client.create_table("v"), client.rows("DESC v")), shown);
        client.check();
        client.run("DROP VIEW v");
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

#[test]
fn no_query_with_a_token_left_out_or_cut_off_causes_a_panic() {
    let client = client();
    for query in valid() {
        for token in quorate_sql::tokens(query).unwrap() {
            let (before, after) = (&query[..token.start], &query[token.end()..]);
            for text in [format!("{before} {after}"), before.to_owned()] {
                let statement = format!("CREATE VIEW v AS {text}");
                drop(client.harness.evaluate(quorate_guest::Request::Text(&statement)));
            }
        }
    }
}

#[test]
fn wrong_queries_are_refused() {
    let mut client = client();
    let unknown = "Column 'x' cannot be resolved";
    for (query, code, words) in [
        ("SELECT FROM WHERE", 1064, "expected a table name near 'WHERE'"),
        ("SELECT a, FROM t", 1064, "expected an expression"),
        ("SELECT a b c FROM t", 1064, "expected FROM"),
        ("SELECT (a FROM t", 1064, "expected )"),
        ("SELECT a FROM t WHERE", 1064, "expected an expression"),
        ("SELECT a FROM t LIMIT 1 banana", 1064, "expected the end"),
        ("SELECT 1 FROM t LEFT JOIN u", 1064, "expected ON or USING"),
        ("SELECT CASE WHEN a THEN 1 FROM t", 1064, "expected END"),
        ("SELECT CAST(a AS BANANA) FROM t", 1064, "expected a type"),
        ("SELECT *", 1064, "without FROM"),
        ("SELECT 1 FROM nothing", 1146, "'d.nothing'"),
        ("SELECT 1 FROM t JOIN T", 1146, "'d.T'"),
        ("SELECT 1 FROM t WHERE a IN (SELECT 1 FROM e.nothing)", 1146, "'e.nothing'"),
        ("SELECT 1 FROM (WITH w AS (SELECT 1) TABLE w) y, w", 1146, "'d.w'"),
        ("SELECT 1 FROM information_schema.nothing", 1146, "nothing"),
        ("SELECT 1 FROM nowhere.t", 1049, "nowhere"),
        ("SELECT x FROM t", 1064, unknown),
        ("SELECT a x FROM t WHERE x > 1", 1064, unknown),
        ("SELECT 1 FROM t JOIN u ON x = 1", 1064, unknown),
        ("SELECT 1 FROM t GROUP BY CUBE (a, x)", 1064, unknown),
        ("SELECT a FROM t GROUP BY a HAVING x", 1064, unknown),
        ("SELECT a FROM t ORDER BY x", 1064, unknown),
        ("SELECT sum(a) OVER (PARTITION BY x) FROM t", 1064, unknown),
        ("WITH w AS (SELECT x FROM t) SELECT 1", 1064, unknown),
        ("SELECT a FROM t UNION SELECT x FROM u", 1064, unknown),
        ("SELECT array_map(x -> 1, arr), x FROM t", 1064, unknown),
        ("SELECT * EXCLUDE (x) FROM t", 1064, unknown),
        ("SELECT x FROM information_schema.tables", 1064, unknown),
        ("SELECT 1 FROM t JOIN u USING (b)", 1064, "Column 'b' cannot"),
        ("SELECT b FROM (SELECT a FROM t) y", 1064, "Column 'b' cannot"),
        ("SELECT 1 FROM t, (SELECT b) y", 1064, "Column 'b' cannot"),
        ("SELECT c FROM t LEFT SEMI JOIN u ON TRUE", 1064, "Column 'c' cannot"),
        ("SELECT t.a FROM t y", 1064, "Column 't.a' cannot"),
        ("SELECT s.g.x FROM t", 1064, "subfield 'x'"),
        ("SELECT y.* FROM t", 1064, "Unknown table 'y'"),
        ("SELECT a FROM t, u", 1064, "Column 'a' is ambiguous"),
        ("SELECT a FROM t ORDER BY 2", 1064, "position 2"),
        ("SELECT a, b FROM t UNION SELECT a FROM u", 1064, "unequal number"),
        ("SELECT 1 FROM (SELECT 1) y (a, b)", 1064, "2 names"),
        ("SELECT 1 FROM t, t", 1066, "'t'"),
        ("SELECT * FROM t, u", 1060, "'a'"),
    ] {
        let failure = client.fail(&format!("CREATE VIEW v AS {query}"));
        assert!(failure.code == code && failure.message.contains(words), "{query}: {failure}");
    }
    assert_eq!(client.code("CREATE VIEW v (x) AS SELECT * FROM u"), 1353);
}

#[test]
fn columns_have_the_types_of_their_expressions() {
    let mut client = client();
    for (query, expected) in [
        ("SELECT a, t.b x, s.g.h FROM t", "a int(11), x varchar(9), h date"),
        (
            "SELECT 1, 300, 1.50, NULL",
            "1 tinyint(4), 300 smallint(6), 1.50 decimal(3, 2), NULL unknown",
        ),
        ("SELECT a + 1 x, a / 2 y, n * n z FROM t", "x bigint(20), y double, z decimal(18, 4)"),
        (
            "SELECT count(*), sum(n) x, f(a) FROM t",
            "count(*) bigint(20), x decimal(38, 2), f(a) unknown",
        ),
        ("SELECT NOT a = 1 x, d + INTERVAL 1 DAY y FROM t", "x boolean, y datetime"),
        ("SELECT CASE a WHEN 1 THEN NULL ELSE b END x FROM t", "x varchar(9)"),
        ("SELECT CAST(b AS DECIMAL(5, 1)) x, [a] y FROM t", "x decimal(5, 1), y array<int(11)>"),
        ("SELECT a, d FROM t UNION SELECT * FROM u", "a bigint(20), d datetime"),
        (
            "SELECT x, m['a'] y, j -> 'a' z FROM t, unnest(arr) e (x)",
            "x int(11), y int(11), z json",
        ),
        (
            "WITH w AS (SELECT b, a FROM t) SELECT * FROM w JOIN u USING (a)",
            "b varchar(9), a int(11), c datetime",
        ),
        (
            "SELECT * FROM (SELECT a, b, d FROM t) y PIVOT (max(d) FOR b IN ('x'))",
            "a int(11), x date",
        ),
    ] {
        client.run(&format!("CREATE OR REPLACE VIEW v AS {query}"));
        let lines: Vec<_> = client.rows("DESC v").iter().map(|line| line[..2].join(" ")).collect();
        assert_eq!(lines.join(", "), expected, "{query}");
    }
}

#[test]
fn long_queries_are_accepted_and_deep_ones_end_at_a_limit() {
    let mut client = client();
    let mut create = |query: String| {
        let statement = format!("CREATE OR REPLACE VIEW v AS {query}");
        client.harness.text(&statement).map(drop).map_err(|failure| failure.message)
    };
    assert_eq!(create(vec!["SELECT a, b FROM t"; 1000].join(" UNION ALL ")), Ok(()));
    assert_eq!(create(format!("SELECT a FROM t WHERE {}", ["a = 1"; 3000].join(" OR "))), Ok(()));
    for (open, close) in [("(", ")"), ("f(", ")"), ("[", "]"), ("(SELECT * FROM (SELECT ", ") y)")]
    {
        let nested = |depth| format!("SELECT {}1{} x", open.repeat(depth), close.repeat(depth));
        assert_eq!(create(nested(40)), Ok(()), "{open}");
        assert!(create(nested(1000)).unwrap_err().contains("nested more than 128"), "{open}");
    }
    let doubling = (1..40).map(|at| format!(", w{at} AS (SELECT *, * FROM w{})", at - 1));
    let doubling = format!("WITH w0 AS (SELECT 1){} SELECT 1", doubling.collect::<String>());
    assert!(create(doubling).unwrap_err().contains("columns"));
}
