//! Tests of generated columns, indexes, changes of types, fields of structs and rollups.

use crate::client::Client;

impl Client {
    /// Checks that the printed definition of `t` makes the same table again, and returns it.
    pub fn reprinted(&mut self) -> String {
        let printed = self.create_table("t");
        self.run("CREATE DATABASE again");
        self.run(&printed.replacen("CREATE TABLE ", "CREATE TABLE again.", 1));
        assert_eq!(self.create_table("again.t"), printed);
        self.run("DROP DATABASE again FORCE");
        self.check();
        printed
    }

    /// Runs statements that must fail with 1064, each with a part of its message.
    pub fn refuses(&mut self, start: &str, cases: &[(&str, &str)]) {
        for (rest, part) in cases {
            let failure = self.fail(&format!("{start} {rest}"));
            assert!(failure.code == 1064 && failure.message.contains(part), "{rest}: {failure}");
        }
    }

    /// Runs a statement that must get one warning, with a part of its message.
    pub fn warns(&mut self, statement: &str, part: &str) {
        let warnings = self.run(statement).warnings;
        assert!(matches!(&warnings[..], [one] if one.message.contains(part)), "{warnings:?}");
    }

    /// Changes `t`, and checks that its printed definition has `part` and is accepted.
    pub fn alters(&mut self, action: &str, part: &str) {
        self.run(&format!("ALTER TABLE t {action}"));
        let printed = self.reprinted();
        assert!(printed.contains(part), "{action}: {printed}");
    }
}

const SOURCES: &str = "CREATE TABLE t (k INT, n BIGINT AUTO_INCREMENT, s STRING, d DATETIME, j JSON, \
                       l ARRAY<INT>, p STRUCT<x INT, y INT>, day DATE,";

#[test]
fn wrong_generated_columns_are_refused() {
    let mut client = Client::new();
    client.refuses(
        SOURCES,
        &[
            ("g INT NOT NULL AS k)", "must be nullable"),
            ("g BIGINT AS sum(k))", "aggregate function sum"),
            ("g BIGINT AS 1 + row_number() OVER (ORDER BY k))", "window"),
            ("g INT AS (SELECT 1))", "query"),
            ("g INT AS k, o INT)", "after all ordinary"),
            ("g INT AS k, h INT AS abs(G))", "generated column 'g'"),
            ("g INT AS abs(g))", "generated column 'g'"),
            ("g BIGINT AS n)", "AUTO_INCREMENT"),
            ("g INT AS k + nope)", "'nope'"),
            ("g ARRAY<INT> AS array_concat(array_map(x -> x, l), [x]))", "'x'"),
            ("g INT AS (array_avg(l)))", "expression has double"),
            ("g BIGINT AS k)", "expression has int"),
            ("g INT AS upper(s))", "expression has varchar"),
            ("g INT AS CAST(s AS DATE))", "expression has date"),
        ],
    );
    let aggregate = "(k INT, v INT SUM, g INT AS k) AGGREGATE KEY (k) DISTRIBUTED BY HASH(k)";
    client.refuses("CREATE TABLE t", &[(aggregate, "aggregate table")]);
}

#[test]
fn keywords_fields_and_parameters_in_expressions_are_no_columns() {
    for column in [
        "CHAR(9) AS s",
        "INT AS t.k",
        "INT AS p.x",
        "INT AS row(1, 2).col1",
        "DOUBLE AS (array_avg(l))",
        "BIGINT AS (k) + (1)",
        "BOOLEAN AS upper(s) = lower(s)",
        "DECIMAL(9, 2) AS CAST(k AS DECIMAL(9, 2))",
        "ARRAY<STRUCT<a INT>> AS CAST(j AS ARRAY<STRUCT<a INT>>)",
        "BIGINT AS CAST(s AS SIGNED INTEGER) + CONVERT(s, INT)",
        "JSON AS j -> 'a' -> 'b'",
        "INT AS CASE WHEN k IS NOT NULL AND s NOT LIKE 'a%' THEN k DIV 2 ELSE NULL END",
        "BOOLEAN AS k NOT BETWEEN 1 AND 2 OR NOT k IN (1, 2) OR s NOT REGEXP s OR TRUE",
        "DATETIME AS d + INTERVAL k DAY - INTERVAL 1 MICROSECOND",
        "DATETIME AS time_slice(d, INTERVAL 5 MINUTE, floor)",
        "BIGINT AS timestampdiff(MILLISECOND, d, DATE '2024-01-01') + extract(YEAR FROM day)",
        "ARRAY<INT> AS array_map((a, b) -> a + abs(b), l, ARRAY<INT>[1, k])",
        "ARRAY<INT> AS array_map(n -> n + 1, l)",
        "MAP<INT, INT> AS map{1: k, l[1]: 2}",
        "INT AS if(s = x'ab', -k, 0)",
    ] {
        let mut client = Client::new();
        client.run(&format!("{SOURCES} g {column})"));
        client.reprinted();
    }
}

#[test]
fn generated_columns_stay_last_and_keep_their_sources() {
    let mut client = Client::new();
    client.run(
        "CREATE TABLE t (k INT, a INT, b INT, day DATE, l ARRAY<INT>, g BIGINT AS a + abs(A) + \
         array_sum(array_map(a -> a, l)), h DATETIME AS day + INTERVAL 1 day) DUPLICATE KEY (k)",
    );
    client.refuses(
        "ALTER TABLE t",
        &[
            ("ADD COLUMN x INT AFTER g", "after all ordinary"),
            ("ADD COLUMN x INT AS a AFTER a", "no position"),
            ("ADD COLUMN x BIGINT AS g", "generated column 'g'"),
            ("ADD COLUMN (x INT, y INT AS a)", "separate lists"),
            ("MODIFY COLUMN b INT AFTER h", "after all ordinary"),
            ("MODIFY COLUMN a BIGINT", "another type"),
            ("MODIFY COLUMN b INT AS a", "whether"),
            ("MODIFY COLUMN g BIGINT", "whether"),
            ("MODIFY COLUMN g BIGINT AS max(a)", "aggregate"),
            ("DROP COLUMN a", "cannot be dropped"),
            ("ORDER BY (k, g, a, b, day, l, h)", "after all ordinary"),
        ],
    );
    client.run("ALTER TABLE t ADD COLUMN c INT, ADD COLUMN i INT AS c");
    assert_eq!(client.column("DESC t", 0), ["k", "a", "b", "day", "l", "c", "g", "h", "i"]);
    client.alters("RENAME COLUMN a TO z", "AS `z` + abs(`z`) + array_sum(array_map(a -> a, l))");
    client.alters("RENAME COLUMN day TO `on`", "AS `on` + INTERVAL 1 day");
    client.alters("MODIFY COLUMN g BIGINT AS b + 1, DROP COLUMN z", "AS b + 1");
}

#[test]
fn an_index_fits_its_column() {
    let mut client = Client::new();
    let start =
        "CREATE TABLE t (k INT, s STRING, j JSON, f FLOAT, v ARRAY<FLOAT> NOT NULL, INDEX i";
    let unique = "UNIQUE KEY (k) DISTRIBUTED BY HASH(k)";
    let vector = "USING VECTOR ('index_type' = 'hnsw', 'DIM' = '5', 'metric_type' = 'l2_distance')";
    client.refuses(
        start,
        &[
            ("(k) USING GIN)", "needs a column of CHAR"),
            ("(k) USING NGRAMBF)", "needs a column of CHAR"),
            ("(j) USING BITMAP)", "'j' is not"),
            ("(f))", "'f' is not"),
            ("(k) USING BTREE)", "no known kind"),
            ("(k, s))", "single column"),
            ("(s), INDEX h (s) USING GIN)", "has the index 'i'"),
            (&format!("(s)) {unique}"), "needs a key column"),
            (&format!("(s) USING GIN) {unique}"), "duplicate or primary"),
            (&format!("(f) {vector})"), "ARRAY<FLOAT>"),
            ("(v) USING VECTOR ('index_type' = 'hnsw'))", "'dim'"),
            ("(s) USING GIN ('parser' = 'latin'))", "Invalid parser"),
            ("(s) USING NGRAMBF ('gram_num' = '0'))", "Invalid gram_num"),
            ("(s) USING NGRAMBF) PROPERTIES ('bloom_filter_columns' = 's')", "only one Bloom"),
        ],
    );
    let reply = client.run(&format!("{start} (v) {vector}, INDEX g (s) USING GIN)"));
    assert!(reply.warnings.is_empty());
    client.refuses(
        "ALTER TABLE t",
        &[("ADD INDEX h (j)", "'j' is not"), ("MODIFY COLUMN s INT", "needs a column of CHAR")],
    );
    client.alters("DROP INDEX g, ADD INDEX h (s) USING ngrambf", "INDEX `h` (`s`) USING NGRAMBF");
}

#[test]
fn types_change_as_in_starrocks() {
    let mut client = Client::new();
    client.run(
        "CREATE TABLE t (k INT, l INT, n BIGINT AUTO_INCREMENT, o INT, w VARCHAR(5), v VARCHAR(9), i \
         INT, b BOOLEAN, d DATE) PRIMARY KEY (k, l) DISTRIBUTED BY HASH(k) ORDER BY (o, w)",
    );
    client.refuses(
        "ALTER TABLE t",
        &[
            ("MODIFY COLUMN l BIGINT", "key or sort column"),
            ("MODIFY COLUMN o BIGINT", "key or sort column"),
            ("MODIFY COLUMN n BIGINT", "AUTO_INCREMENT"),
            ("MODIFY COLUMN i BIGINT AUTO_INCREMENT", "AUTO_INCREMENT"),
            ("ADD COLUMN x BIGINT AUTO_INCREMENT", "AUTO_INCREMENT"),
            ("MODIFY COLUMN i FLOAT", "Can not change"),
            ("MODIFY COLUMN b INT", "Can not change"),
            ("MODIFY COLUMN d STRING", "Can not change"),
            ("MODIFY COLUMN v CHAR(9)", "Can not change"),
        ],
    );
    client.alters("MODIFY COLUMN w VARCHAR(6)", "`w` varchar(6)");
    client.alters("MODIFY COLUMN v DECIMAL(9, 2)", "`v` decimal(9, 2)");
    client.alters("MODIFY COLUMN i DOUBLE, MODIFY COLUMN n COMMENT 'c'", "`i` double");
}

#[test]
fn tables_that_merge_rows_are_distributed_by_their_keys() {
    let mut client = Client::new();
    for columns in ["(k INT, v INT) UNIQUE KEY (k)", "(k INT, v INT SUM)"] {
        client.warns(&format!("CREATE TABLE t {columns}"), "no default distribution");
        assert!(client.reprinted().contains("DISTRIBUTED BY HASH(`k`)"));
        client.run("DROP TABLE t");
    }
    client.refuses("CREATE TABLE t", &[("(v INT SUM) DISTRIBUTED BY RANDOM", "first column")]);
    client.run("CREATE TABLE t (k INT, l INT, v INT SUM) DISTRIBUTED BY RANDOM ORDER BY (l, k)");
    client.refuses("ALTER TABLE t", &[("ADD COLUMN r INT REPLACE", "Random distribution")]);
    client.alters("ADD COLUMN m INT", "ORDER BY(`l`, `k`, `m`)");
}

#[test]
fn replace_is_allowed_on_values_and_not_printed() {
    for model in ["PRIMARY", "UNIQUE", "DUPLICATE"] {
        let mut client = Client::new();
        let key = format!("{model} KEY (k) DISTRIBUTED BY HASH(k)");
        assert_eq!(client.code(&format!("CREATE TABLE t (k INT REPLACE, v INT) {key}")), 1064);
        assert_eq!(client.code(&format!("CREATE TABLE t (k INT, v INT MAX) {key}")), 1064);
        client.run(&format!("CREATE TABLE t (k INT, v INT REPLACE) {key}"));
        client
            .alters("ADD COLUMN w INT REPLACE, MODIFY COLUMN v BIGINT REPLACE", "`w` int(11) NULL");
        assert!(!client.create_table("t").contains("REPLACE"));
    }
}

#[test]
fn fields_of_structs_are_added_and_dropped() {
    let mut client = Client::new();
    client.refuses("CREATE TABLE t", &[("(k INT, s STRUCT<a INT, A INT>)", "Duplicate field")]);
    client.run("CREATE TABLE t (k INT, s STRUCT<a DATE, l ARRAY<STRUCT<x DATE>>>)");
    let deep = format!("s ADD FIELD z {}INT{}", "ARRAY<".repeat(63), ">".repeat(63));
    client.refuses(
        "ALTER TABLE t MODIFY COLUMN",
        &[
            ("s ADD FIELD A INT", "already"),
            ("s ADD FIELD b INT AFTER z", "no field 'z'"),
            ("s ADD FIELD z.b INT", "no field 'z'"),
            ("s ADD FIELD l.b INT", "no struct"),
            ("s ADD FIELD [*].b INT", "no struct"),
            ("k ADD FIELD b INT", "no struct"),
            (&deep, "nested more than"),
            ("s DROP FIELD z", "no field 'z'"),
            ("s DROP FIELD l.[*].x", "without fields"),
        ],
    );
    assert_eq!(client.code("ALTER TABLE t MODIFY COLUMN z DROP FIELD a"), 1054);
    for (action, shown) in [
        ("ADD FIELD b JSON AFTER A", "a date, b json, l array<struct<x date>>"),
        ("ADD FIELD l.[*].y JSON FIRST", "a date, b json, l array<struct<y json, x date>>"),
        ("DROP FIELD L.[*].x", "a date, b json, l array<struct<y json>>"),
        ("DROP FIELD l", "a date, b json"),
        ("ADD FIELD c DATE", "a date, b json, c date"),
    ] {
        client.run(&format!("ALTER TABLE t MODIFY COLUMN s {action}"));
        assert_eq!(client.rows("DESC t")[1][1].replace('`', ""), format!("struct<{shown}>"));
        client.reprinted();
    }
    client.alters(
        &format!("MODIFY COLUMN {}", deep.replacen("ARRAY<", "", 1).replacen('>', "", 1)),
        "z",
    );
}

#[test]
fn rollups_are_renamed_and_never_lose_their_source() {
    let mut client = Client::new();
    client.run(
        "CREATE TABLE t (k INT, v INT) ROLLUP (a (k, v) FROM t, b (k, v) FROM a, c (k) FROM b)",
    );
    client.run("CREATE TABLE a (k INT)");
    client.refuses(
        "ALTER TABLE t",
        &[
            ("RENAME ROLLUP x y", "does not exist"),
            ("RENAME ROLLUP a B", "Duplicate rollup"),
            ("RENAME ROLLUP a t", "Duplicate rollup"),
            ("SWAP WITH a", "Duplicate rollup"),
        ],
    );
    client.refuses("CREATE TABLE", &[("b LIKE t", "Duplicate rollup")]);
    client.alters("RENAME ROLLUP A z", "`z` (`k`, `v`) FROM `t`, `b` (`k`, `v`) FROM `z`");
    client.alters("DROP ROLLUP b", "`c` (`k`))");
    client.alters("RENAME rollup, RENAME t", "(`z` (`k`, `v`), ");
}
