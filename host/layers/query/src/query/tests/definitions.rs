//! Tests of queries on tables that have only a definition.

use super::*;

#[test]
fn a_plain_query_has_the_columns_and_no_rows() {
    for sql in [
        "SELECT /*!40001 SQL_NO_CACHE */ `id`, `note` FROM `defined`",
        "SELECT * FROM default_catalog.d1.defined WHERE id > 3 ORDER BY note",
        "SELECT * FROM (SELECT id, note FROM defined) q LIMIT 0",
    ] {
        let columns = vec![Column::new("id", ColumnType::Int), Column::text("note")];
        assert_eq!(run(sql), Ok(Rows { columns, rows: Vec::new() }), "{sql}");
    }
    assert_eq!(code("SELECT nope FROM defined"), 1054);
}

/// The scan of a view fails, like that of this relation.
#[test]
fn a_query_that_wants_no_rows_reads_none() {
    for end in ["LIMIT 0", "WHERE 1 = 0", "WHERE FALSE LIMIT 0"] {
        assert_eq!(labels(&format!("SELECT * FROM (SELECT * FROM test.broken) q {end}")), ["x"]);
    }
}

#[test]
fn any_other_query_gets_the_error_of_its_table() {
    for sql in [
        "SELECT COUNT(*) FROM $",
        "SELECT my_function(id) FROM $",
        "SELECT (SELECT my_function(1)), id FROM $",
        "SELECT note.field FROM $",
        "SELECT substring(note) FROM test.numbers n, $ t",
        "SELECT id FROM $ GROUP BY GROUPING SETS ((id), ())",
        "SELECT id FROM $ WHERE note MATCH 'a'",
        "SELECT 1 FROM test.numbers a JOIN [BROADCAST] $ b ON a.n = b.id",
        "SELECT * FROM $ TEMPORARY PARTITION (p)",
        "SELECT * FROM $ FOR SYSTEM_TIME AS OF '2026-01-01'",
        "WITH a (x) AS (SELECT 1), b AS (SELECT map{1: 2} FROM d1.`$`) SELECT * FROM a, b",
        "SELECT EXTRACT(DAY FROM note), map{1: 2} FROM ($ JOIN dual), LATERAL unnest(note)",
    ] {
        for (table, expected) in [("defined", 1235), ("refused", 1235), ("nothing", 5502)] {
            let failure = run(&sql.replace('$', table)).unwrap_err();
            assert_eq!(failure.code, expected, "{sql}, {table}: {failure}");
        }
    }
}

#[test]
fn mistakes_in_other_queries_keep_their_errors() {
    for (sql, expected) in [
        ("SELECT my_function(n) FROM test.numbers", 1305),
        ("SELECT * FROM WHERE n = 1", 1064),
        ("WITH c AS (SELECT 1) SELECT TRIM(BOTH 'a' FROM b) + FROM c, test.numbers ORDER", 1064),
        ("SELECT date_trunc('day', day) FROM test.numbers", 1235),
        ("SELECT array_length(n) FROM test.numbers", 1235),
        ("SELECT map{1: 2}", 1235),
    ] {
        assert_eq!(code(sql), expected, "{sql}");
    }
}
