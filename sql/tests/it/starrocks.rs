//! Tests that each statement of StarRocks is either parsed or refused as not supported, and that
//! only mistakes are syntax errors.

use quorate_sql::{ParseError, catalog_statement, host_statement, split};

const OFFERED: &str = include_str!("../starrocks/offered.sql");
const MISSING: &str = include_str!("../starrocks/missing.sql");

/// Parses a statement as a frontend does: first as a statement of the host, then of the catalog.
fn parsed(text: &str) -> Result<(), ParseError> {
    match host_statement(text)? {
        Some(_) => Ok(()),
        None => catalog_statement(text).map(|_| ()),
    }
}

fn report(findings: &[String]) {
    assert!(findings.is_empty(), "{} findings:\n{}", findings.len(), findings.join("\n"));
}

#[test]
fn there_are_many() {
    let count = split(OFFERED).unwrap().len() + split(MISSING).unwrap().len();
    assert!(count >= 400, "{count}");
}

#[test]
fn what_is_offered_is_parsed() {
    let wrong = |text: &&str| parsed(text).err().map(|error| format!("{text}\n    {error}"));
    report(&split(OFFERED).unwrap().iter().filter_map(wrong).collect::<Vec<_>>());
}

#[test]
fn what_is_not_offered_is_refused_with_what_is_missing() {
    let wrong = |text: &&str| match parsed(text) {
        Err(error) if error.errno() == 1235 => None,
        Err(error) => Some(format!("{text}\n    {error}")),
        Ok(()) => Some(format!("{text}\n    is parsed")),
    };
    report(&split(MISSING).unwrap().iter().filter_map(wrong).collect::<Vec<_>>());
}

#[test]
fn the_answer_names_the_statement_and_the_reason() {
    let error = parsed("refresh materialized view v").unwrap_err();
    assert_eq!(
        error.to_string(),
        "REFRESH MATERIALIZED VIEW is not supported: materialized views are definitions here, and \
         have no rows; near 'refresh materialized view v' at line 1"
    );
}

#[test]
fn mistakes_stay_syntax_errors() {
    for text in [
        "CREATE TABEL t (a INT)",
        "CREATE TABLE t (a INTT)",
        "CREATE TABLE t (a INT",
        "CREATE",
        "SHWO TABLES",
        "SHOW TABELS",
        "SHOW",
        "SHOW LOAD banana ) (",
        "SHOW LOAD WHERE",
        "SHOW LOAD WHERE State = 'x' banana",
        "SHOW LOAD WHERE date(CreateTime > 1",
        "SHOW LOAD WHERE a = 1 WHERE b = 2",
        "SHOW TABLET",
        "SHOW DATA banana",
        "SHOW SNAPSHOT",
        "SHOW REPOSITORIES FROM d",
        "SAVEPOINT",
        "DROP TABEL t",
        "ALTER TABLE t ADD COLUMM a INT",
        "ALTER TABLE t",
        "ALTER SYSTEM ADD FOLOWER 'a:1'",
        "INSRT INTO t VALUES (1)",
        "KILL",
        "KILL x y",
        "SET a b",
        "SET = 1",
        "UNLOCK",
        "hello",
    ] {
        assert_eq!(parsed(text).unwrap_err().errno(), 1064, "{text}");
    }
}
