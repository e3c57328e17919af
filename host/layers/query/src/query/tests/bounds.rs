//! Tests of queries that exceed a limit.

use std::thread;

use quorate_wire::{Listing, SortKey};

use super::*;

/// A cross join of 10^15 rows.
const EXPLOSION: &str = "FROM test.many a, test.many b, test.many c, test.many d, test.many e";

fn within(time: Duration) -> Limits {
    Limits { deadline: Instant::now() + time, ..Limits::default() }
}

fn failing(sql: &str, limits: &Limits) -> (u16, Duration) {
    let start = Instant::now();
    let failure = select(sql, &scope(), fake(), limits, &Cancel::default()).unwrap_err();
    (failure.code, start.elapsed())
}

/// Returns the peak memory of this process in bytes.
fn peak_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_ascii_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1024
}

#[test]
fn an_explosion_ends_at_its_deadline_in_bounded_memory() {
    for sql in [
        format!("SELECT COUNT(*) {EXPLOSION}"),
        format!("SELECT a.filler {EXPLOSION} WHERE a.i + b.i + c.i + d.i + e.i < 0"),
        format!("SELECT a.filler, b.filler {EXPLOSION} ORDER BY b.filler, a.i"),
        format!("SELECT COUNT(DISTINCT CONCAT(a.filler, b.filler, c.i)) {EXPLOSION}"),
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT COUNT(*) FROM c"
            .to_owned(),
    ] {
        let before = peak_bytes();
        let (code, took) = failing(&sql, &within(Duration::from_millis(500)));
        // Sorters and intermediate tables may reach the memory limit first.
        assert!([3024, 1041].contains(&code), "{sql}: {code}");
        assert!(took < Duration::from_secs(10), "{sql} took {took:?}");
        let grown = peak_bytes().saturating_sub(before);
        assert!(grown < 256 << 20, "{sql} took {grown} bytes");
    }
}

#[test]
fn a_large_result_ends_at_its_limits() {
    let sql = format!("SELECT a.filler {EXPLOSION}");
    let memory = Limits { memory_bytes: 1 << 20, ..Limits::default() };
    assert_eq!(failing(&sql, &memory).0, 1041);
    let rows = Limits { rows_max: 5000, ..Limits::default() };
    assert_eq!(failing(&sql, &rows).0, 1104);
    assert_eq!(
        failing("SELECT GROUP_CONCAT(a.filler) FROM test.many a, test.many b", &memory).0,
        1041
    );
    assert_eq!(
        failing("SELECT * FROM test.many", &Limits { memory_bytes: 1000, ..memory }).0,
        1041
    );
    assert_eq!(code("SELECT REPEAT('x', 1000000000000)"), 1041);
    assert_eq!(code("SELECT LPAD('x', 1000000000000, 'y')"), 1041);
    assert_eq!(code("SELECT REPLACE(REPEAT('x', 1000000), 'x', REPEAT('y', 1000000))"), 1041);
}

fn many() -> Listing {
    let columns = vec![Column::new("i", ColumnType::Int), Column::text("filler")];
    Listing::new(RelationName::new("test", "many"), columns)
}

#[test]
fn a_listing_has_the_rows_of_all_pages_in_the_given_order() {
    let (fake, limits) = (fake(), Limits::default());
    let all = list(many(), &*fake, &limits, &Cancel::default()).unwrap();
    assert_eq!((all.rows.len(), all.columns.len()), (1000, 2));
    let order_by = vec![SortKey { column: 0, descending: true }];
    let last = Listing { order_by, limit: Some(1), ..many() };
    let last = list(last, &*fake, &limits, &Cancel::default()).unwrap();
    assert_eq!(last.rows[0][0], Value::Int(999));
    *fake.pages.lock() = 0;
    let first = Listing { offset: 1, limit: Some(4), ..many() };
    let first = list(first, &*fake, &limits, &Cancel::default()).unwrap();
    let numbers: Vec<_> = first.rows.into_iter().map(|row| row[0].clone()).collect();
    assert_eq!(numbers, [1, 2, 3, 4].map(Value::Int));
    assert_eq!(*fake.pages.lock(), 2, "it reads no page too many");
}

#[test]
fn a_streamed_result_may_exceed_the_limits_on_rows_and_memory() {
    let sql = "SELECT a.i * 1000 + b.i, b.filler FROM test.many a CROSS JOIN test.many b \
               WHERE a.i < 50";
    let limits = Limits { rows_max: 5000, memory_bytes: 2 << 20, ..Limits::default() };
    assert_eq!(failing(sql, &limits).0, 1104);

    let mut numbers = Vec::new();
    let mut sink = |part: RowPart| -> Result<(), Failure> {
        numbers.extend(part.rows.rows.iter().map(|row| row[0].clone()));
        Ok(())
    };
    let last = stream(sql, &scope(), fake(), &limits, &Cancel::default(), &mut sink).unwrap();
    numbers.extend(last.rows.iter().map(|row| row[0].clone()));
    assert!(numbers.into_iter().eq((0..50_000).map(Value::Int)));
}

#[test]
fn a_stream_ends_with_the_error_of_a_late_table_or_of_its_sink() {
    let sql = "SELECT a.filler FROM test.many a, test.many b WHERE a.i < 5 \
               UNION ALL SELECT x FROM test.broken";
    let (limits, cancel) = (Limits::default(), Cancel::default());
    let mut parts = 0;
    let mut counting = |_: RowPart| -> Result<(), Failure> {
        parts += 1;
        Ok(())
    };
    let ended = stream(sql, &scope(), fake(), &limits, &cancel, &mut counting);
    assert_eq!((ended.unwrap_err().code, parts > 1), (1105, true));

    let mut gone = |_: RowPart| -> Result<(), Failure> { Err(failure::cancelled()) };
    assert_eq!(stream(sql, &scope(), fake(), &limits, &cancel, &mut gone).unwrap_err().code, 1317);
}

#[test]
fn a_listing_ends_at_its_limits() {
    let cancelled = Cancel::default();
    cancelled.cancel();
    let broken = Listing { relation: RelationName::new("test", "broken"), ..many() };
    for (code, listing, limits, cancel) in [
        (1104, many(), Limits { rows_max: 999, ..Limits::default() }, Cancel::default()),
        (1041, many(), Limits { memory_bytes: 10_000, ..Limits::default() }, Cancel::default()),
        (3024, many(), within(Duration::ZERO), Cancel::default()),
        (1317, many(), Limits::default(), cancelled),
        (1105, broken, Limits::default(), Cancel::default()),
    ] {
        assert_eq!(list(listing, &*fake(), &limits, &cancel).unwrap_err().code, code);
    }
}

/// A text of 16 MiB and a pattern that almost matches at each of its places.
const LIKE: &str = "SELECT REPEAT('a', 16777216) LIKE CONCAT('%', REPEAT('a', 4000), 'b')";

#[test]
fn long_values_count_while_they_are_built() {
    let long = ["REPEAT('x', 16777216)"; 1000].join(", ");
    for sql in [
        format!("SELECT {long}"),
        format!("SELECT LENGTH(CONCAT({long}))"),
        format!("SELECT {} FROM (SELECT REPEAT('x', 16777216) a) q", ["a"; 1000].join(", ")),
    ] {
        let before = peak_bytes();
        assert_eq!(failing(&sql, &Limits::default()).0, 1041);
        let grown = peak_bytes().saturating_sub(before);
        assert!(grown < 256 << 20, "{} took {grown} bytes", &sql[..60]);
    }
}

#[test]
fn a_query_that_doubles_with_each_part_ends() {
    let doubled = |list: &str| {
        let part = |number: usize| {
            let before = number - 1;
            format!(", c{number} AS (SELECT {list} FROM c{before} a, c{before} b)")
        };
        let parts: String = (1..40).map(part).collect();
        format!("WITH c0 AS (SELECT 1 x){parts} SELECT * FROM c39")
    };
    let nested = |inner: String, number: usize| {
        format!("SELECT ({inner}) AS a{number} HAVING a{number} AND a{number}")
    };
    let having = (0..40).fold("SELECT 1".to_owned(), nested);
    for sql in [doubled("1 x"), doubled("*"), having] {
        let before = peak_bytes();
        let (code, took) = failing(&sql, &within(Duration::from_secs(1)));
        assert!(took < Duration::from_secs(20), "{code} after {took:?}: {sql}");
        let grown = peak_bytes().saturating_sub(before);
        assert!(grown < 256 << 20, "{grown} bytes: {sql}");
    }
}

#[test]
fn joins_in_nested_parentheses_are_parsed_in_time_or_refused() {
    let join = |depth| {
        let nested = |inner: String, _| format!("((SELECT * FROM {inner}) a JOIN dual b)");
        format!("SELECT 1 FROM {}", (0..depth).fold("dual".to_owned(), nested))
    };
    for depth in [8, 9, 20] {
        let start = Instant::now();
        let refused = run(&join(depth)).is_err_and(|failure| failure.code == 1064);
        assert!(refused || depth == 8, "{depth}");
        assert!(start.elapsed() < Duration::from_secs(5), "{depth} took {:?}", start.elapsed());
    }
}

#[test]
fn small_queries_run_while_others_use_up_the_memory_of_the_frontend() {
    let limits = Limits { clients: Memory::of_frontend(1 << 20), ..Limits::default() };
    limits.clients.take(1 << 20).unwrap();
    let small = "SELECT COUNT(*) FROM information_schema.tables";
    let rows = select(small, &scope(), fake(), &limits, &Cancel::default()).unwrap();
    assert_eq!(shown(&rows), ["4"]);
    assert_eq!(failing("SELECT LENGTH(REPEAT('x', 16777216))", &limits).0, 1037);
    assert_eq!(limits.clients.used(), 1 << 20);
}

#[test]
fn a_panic_in_a_relation_ends_the_query_and_not_the_process() {
    assert_eq!(code("SELECT * FROM test.panicking"), 1105);
}

#[test]
fn a_long_comparison_ends_with_the_query() {
    let (code, took) = failing(LIKE, &within(Duration::from_millis(300)));
    assert_eq!(code, 3024);
    assert!(took < Duration::from_secs(10), "took {took:?}");
    assert_eq!(super::code("SELECT 'a' LIKE REPEAT('%', 5000)"), 1210);
}

#[test]
fn a_query_is_stopped_from_outside() {
    for sql in
        [format!("SELECT COUNT(*) {EXPLOSION}"), "SELECT SLEEP(3600)".to_owned(), LIKE.to_owned()]
    {
        let cancel = Cancel::default();
        let handle = cancel.clone();
        let worker = thread::spawn(move || {
            select(&sql, &scope(), fake(), &Limits::default(), &handle).unwrap_err().code
        });
        cancel.cancel();
        assert_eq!(worker.join().unwrap(), 1317);
    }
}

#[test]
fn sleep_ends_with_the_deadline() {
    let (code, took) = failing("SELECT SLEEP(3600)", &within(Duration::from_millis(50)));
    assert_eq!(code, 3024);
    assert!(took < Duration::from_secs(10), "took {took:?}");
    assert_eq!(failing("SELECT 1", &within(Duration::ZERO)).0, 3024);
}

#[test]
fn oversized_and_deep_statements_are_refused_or_survived() {
    assert_eq!(code(&format!("SELECT '{}'", "x".repeat(SQL_BYTES_MAX))), 1064);
    assert_eq!(code(&format!("SELECT {}1", "1+".repeat(OPERATORS_MAX + 1))), 1064);
    assert_eq!(code(&format!("SELECT {}1{}", "(".repeat(5000), ")".repeat(5000))), 1064);
    assert_eq!(code(&format!("SELECT {}1", "-".repeat(5000))), 1064);
    assert_eq!(code(&format!("SELECT {}1{}", "IF(1,1,".repeat(2000), ")".repeat(2000))), 1064);
    assert_eq!(code(&format!("SELECT 1{}", " EXCEPT SELECT 1".repeat(SELECTS_MAX))), 1064);
    assert_eq!(value(&format!("SELECT {}1", "1+".repeat(400))), "401");
    let list = (0..5_000).map(|i| i.to_string()).collect::<Vec<_>>().join(",");
    assert_eq!(value(&format!("SELECT COUNT(*) FROM test.numbers WHERE n IN ({list})")), "5");
    let negative = (0..5_000).map(|i| format!("-{i}")).collect::<Vec<_>>().join(",");
    assert_eq!(value(&format!("SELECT COUNT(*) FROM test.many WHERE i IN ({negative})")), "1");
    let any = (0..300).map(|i| format!("n = {i}")).collect::<Vec<_>>().join(" OR ");
    assert_eq!(value(&format!("SELECT COUNT(*) FROM test.numbers WHERE {any}")), "5");
}

#[test]
fn a_point_query_costs_less_than_a_millisecond() {
    let (fake, scope) = (fake(), scope());
    let once = || {
        let start = Instant::now();
        let sql = "SELECT * FROM information_schema.tables WHERE table_schema = 'd1' AND table_name = 't1'";
        select(sql, &scope, fake.clone(), &Limits::default(), &Cancel::default()).unwrap();
        start.elapsed()
    };
    let best = (0..200).map(|_| once()).min().unwrap();
    assert!(best < Duration::from_millis(1), "best of 200 took {best:?}");
}

#[test]
fn hostile_patterns_are_refused_and_searches_end_in_time() {
    assert_eq!(code("SELECT 'a' REGEXP CONCAT('a', REPEAT('{1}', 1000000))"), 1139);
    assert_eq!(code("SELECT 'a' REGEXP REPEAT('?', 4000000)"), 1139);
    let sql = "SELECT REPEAT('a', 16777216) REGEXP '(a?){1000}(a?){1000}b'";
    let (code, took) = failing(sql, &within(Duration::from_millis(10)));
    assert_eq!(code, 3024);
    assert!(took < Duration::from_secs(10), "took {took:?}");
}

#[test]
fn a_pattern_is_compiled_once_for_all_rows() {
    let time = |sql: &str| {
        let start = Instant::now();
        run(sql).unwrap();
        start.elapsed()
    };
    // Compiling this pattern takes longer than matching the rows.
    let pattern = r"REGEXP CONCAT('\\w{20}', '$')";
    let once = time(&format!("SELECT 'x' {pattern}"));
    let rows = time(&format!("SELECT COUNT(*) FROM test.many WHERE filler {pattern}"));
    assert!(rows < once * 100 + Duration::from_millis(100), "once {once:?}, 1000 rows {rows:?}");
}

#[test]
fn a_long_text_becomes_a_number_in_one_pass() {
    let limits = within(Duration::from_secs(10));
    let sql = "SELECT 1 / REPEAT('1', 16777216)";
    let rows = select(sql, &scope(), fake(), &limits, &Cancel::default()).unwrap();
    assert_eq!(shown(&rows), ["0"]);
    for (text, number) in [("12x", "12"), (" -1.5e2e", "-150"), (".5.", "0.5"), ("1e+", "1")] {
        assert_eq!(value(&format!("SELECT '{text}' / 1")), number, "{text}");
    }
}

/// If the parser recursed for a keyword, repeating that keyword would overflow the stack.
#[test]
fn no_keyword_can_be_repeated_until_the_stack_is_used_up() {
    for keyword in sqlparser::keywords::ALL_KEYWORDS {
        let times = (SQL_BYTES_MAX / (keyword.len() + 1) - 10).min(20_000);
        let sql = format!("SELECT {}1", format!("{keyword} ").repeat(times));
        // The answer does not matter. A stack overflow would end the process.
        let _ = run(&sql);
    }
}
