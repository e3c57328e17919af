//! Tests of long queries.

use super::*;

/// Returns the answer, under the default limit of memory.
fn long(sql: &str) -> Vec<String> {
    let limits = Limits { memory_bytes: 256 << 20, ..Limits::default() };
    let rows = select(sql, &scope(), fake(), &limits, &Cancel::default());
    shown(&rows.unwrap_or_else(|failure| panic!("{}: {failure}", &sql[..80])))
}

fn chain(terms: usize, operator: &str, term: impl Fn(usize) -> String) -> String {
    (0..terms).map(term).collect::<Vec<_>>().join(operator)
}

fn count(condition: &str) -> String {
    long(&format!("SELECT COUNT(*) FROM test.numbers WHERE {condition}")).concat()
}

#[test]
fn a_query_is_as_long_as_any_statement() {
    let text = "x".repeat(SQL_BYTES_MAX - 100);
    assert_eq!(long(&format!("SELECT LENGTH('{text}') AS n")), [text.len().to_string()]);
    let names = chain(50_000, ", ", |i| format!("'it''s {i}'"));
    let tables = "SELECT table_name FROM information_schema.tables";
    assert_eq!(long(&format!("{tables} WHERE table_name IN ({names}, 't2')")), ["T2"]);
}

#[test]
fn long_chains_of_conditions_keep_their_meaning() {
    assert_eq!(count(&chain(3000, " OR ", |i| format!("n = {i}"))), "5");
    assert_eq!(count(&chain(3000, " || ", |i| format!("n = {i} AND n < 2"))), "2");
    let ands = chain(3000, " AND ", |i| format!("n NOT BETWEEN {i} AND {i}"));
    assert_eq!(count(&ands), "5");
    assert_eq!(count(&format!("n = 0 OR {ands} OR n = 1")), "7");
    assert_eq!(count(&format!("CASE WHEN {ands} THEN n = -1 AND 1 ELSE 1 AND n > 2 END")), "3");
    let mixed = chain(40, " AND ", |i| if i == 20 { "0 OR n > 0".into() } else { "1".into() });
    assert_eq!(count(&mixed), "4");
}

#[test]
fn long_chains_of_queries_keep_their_meaning() {
    let all = chain(2000, " UNION ALL ", |i| format!("SELECT {} AS n", i % 1000));
    let expected: Vec<_> = (0..2000).map(|i| (i % 1000).to_string()).collect();
    assert_eq!(long(&all), expected);
    assert_eq!(long(&format!("{all} ORDER BY n DESC LIMIT 3")), ["999", "999", "998"]);
    let distinct = all.replace("UNION ALL", "UNION");
    assert_eq!(long(&format!("{distinct} UNION ALL {all}")).len(), 3000);
    assert_eq!(long(&format!("{all} UNION {distinct} EXCEPT SELECT 5")).len(), 999);
}
