//! Tests of the statements that change several partitions, and of partition expressions.

use quorate_guest::{Evaluation, Request};

use crate::client::Client;

/// Returns a client with the table `t`, whose partitions are `p0`, `p10` and `p20`.
fn tens() -> Client {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT) PARTITION BY RANGE(a) (START ('0') END ('30') EVERY (10))");
    client
}

fn names(client: &mut Client) -> Vec<String> {
    client.check();
    client.column("SHOW PARTITIONS FROM t", 1)
}

fn add_temporary(client: &mut Client, name: &str, lower: u32, upper: u32) {
    client.run(&format!(
        "ALTER TABLE t ADD TEMPORARY PARTITION {name} VALUES [({lower}), ({upper}))"
    ));
}

fn replace(old: &str, new: &str, options: &str) -> String {
    let options =
        if options.is_empty() { String::new() } else { format!("PROPERTIES ({options})") };
    format!("ALTER TABLE t REPLACE PARTITION ({old}) WITH TEMPORARY PARTITION ({new}) {options}")
}

#[test]
fn a_temporary_partition_takes_the_place_and_name_of_another() {
    let mut client = tens();
    add_temporary(&mut client, "x", 10, 20);
    let id = client.column("SHOW TEMPORARY PARTITIONS FROM t", 0).remove(0);
    client.run(&replace("P10", "x", ""));
    assert_eq!(names(&mut client), ["p0", "p10", "p20"]);
    assert_eq!(client.column("SHOW PARTITIONS FROM t", 0)[1], id);
    assert!(client.rows("SHOW TEMPORARY PARTITIONS FROM t").is_empty());
    add_temporary(&mut client, "x", 10, 20);
    client.run(&replace("p10", "x", "'use_temp_partition_name' = 'TRUE'"));
    assert_eq!(names(&mut client), ["p0", "x", "p20"]);
    add_temporary(&mut client, "both", 0, 20);
    client.run(&replace("x, p0", "`both`", ""));
    assert_eq!(names(&mut client), ["both", "p20"]);
}

#[test]
fn a_replacement_covers_the_same_rows_unless_it_is_not_strict() {
    let mut client = tens();
    add_temporary(&mut client, "x", 5, 15);
    add_temporary(&mut client, "p0", 20, 30);
    let loose = "'strict_range' = 'false'";
    for (code, old, new, options) in [
        (1064, "p0, p10", "x", ""),
        (1493, "p0", "x", loose),
        (1735, "p5", "x", ""),
        (1735, "p0", "p10", ""),
        (1517, "p0, P0", "x", loose),
        (1517, "p20", "p0", "'use_temp_partition_name' = 'true'"),
        (1064, "p20", "p0", "'strict_range' = 'maybe'"),
        (1064, "p20", "p0", "'colour' = 'true'"),
    ] {
        assert_eq!(client.code(&replace(old, new, options)), code, "{old} {new} {options}");
    }
    client.run(&replace("p0, p10", "x", loose));
    assert_eq!(names(&mut client), ["x", "p20"]);

    client.run("DROP TABLE t");
    client.run("CREATE TABLE t (a INT) PARTITION BY LIST(a) (PARTITION p VALUES IN (1, 2))");
    client.run("ALTER TABLE t ADD TEMPORARY PARTITION x VALUES IN (2)");
    client.run("ALTER TABLE t ADD TEMPORARY PARTITION y VALUES IN (1)");
    assert_eq!(client.code(&replace("p", "x", "")), 1064);
    client.run(&replace("p", "x, y", ""));
    assert_eq!(names(&mut client), ["x", "y"]);
}

#[test]
fn only_one_of_two_replacements_that_were_evaluated_at_once_is_applied() {
    let mut client = tens();
    add_temporary(&mut client, "x", 10, 20);
    let evaluated = client.harness.evaluate(Request::Text(&replace("p10", "x", "")));
    let Ok(Evaluation::Command(command)) = evaluated else { panic!("{evaluated:?}") };
    client.harness.apply(&command).unwrap();
    assert_eq!(client.harness.apply(&command).unwrap_err().code, 1735);
    assert_eq!(names(&mut client), ["p0", "p10", "p20"]);
}

#[test]
fn partitions_show_their_new_properties_and_buckets() {
    let mut client = tens();
    client.run("ALTER TABLE t MODIFY PARTITION (*) SET ('replication_num' = '2')");
    client.run("ALTER TABLE t MODIFY PARTITION p10 SET ('storage_medium' = 'SSD')");
    client.run("ALTER TABLE t PARTITIONS (p0, p10) DISTRIBUTED BY RANDOM BUCKETS 4");
    let rows = client.rows("SHOW PARTITIONS FROM t");
    let shown: Vec<_> = rows.iter().map(|row| row[9..12].join(" ")).collect();
    assert_eq!(shown, ["4 2 HDD", "4 2 SSD", "0 2 HDD"]);
    for (code, action) in [
        (1735, "MODIFY PARTITION (p0, x) SET ('replication_num' = '1')"),
        (1064, "MODIFY PARTITION p0 SET ('replication_num' = '0')"),
        (1064, "PARTITIONS (p0) DISTRIBUTED BY HASH (a)"),
    ] {
        assert_eq!(client.code(&format!("ALTER TABLE t {action}")), code, "{action}");
    }
    client.check();
}

#[test]
fn several_partitions_are_dropped_together_or_not_at_all() {
    let mut client = tens();
    assert_eq!(client.code("ALTER TABLE t DROP PARTITIONS (p0, x)"), 1507);
    assert_eq!(
        client.code("ALTER TABLE t DROP PARTITIONS START ('20') END ('40') EVERY (10)"),
        1507
    );
    client.run("ALTER TABLE t DROP PARTITIONS IF EXISTS (p0, x)");
    client.run("ALTER TABLE t DROP PARTITIONS IF EXISTS START ('20') END ('40') EVERY (10) FORCE");
    client.run("ALTER TABLE t ADD TEMPORARY PARTITIONS START ('0') END ('3') EVERY (1)");
    client.run("ALTER TABLE t DROP TEMPORARY PARTITIONS (p1)");
    assert_eq!(client.column("SHOW TEMPORARY PARTITIONS FROM t", 1), ["p0", "p2"]);
    client.run("ALTER TABLE t DROP ALL TEMPORARY PARTITIONS");
    assert!(client.rows("SHOW TEMPORARY PARTITIONS FROM t").is_empty());
    assert_eq!(names(&mut client), ["p10"]);
    client.run("CREATE TABLE u (a INT)");
    assert_eq!(client.code("ALTER TABLE u DROP PARTITIONS WHERE a < 1"), 1505);
}

/// Returns the partitions that a condition leaves in a new table.
fn left(table: &str, condition: &str) -> String {
    let mut client = Client::new();
    client.run(&format!("CREATE TABLE t {table}"));
    match client.harness.text(&format!("ALTER TABLE t DROP PARTITIONS WHERE {condition}")) {
        Ok(_) => names(&mut client).join(" "),
        Err(failure) => failure.code.to_string(),
    }
}

#[test]
fn a_condition_drops_only_partitions_in_which_each_row_fulfils_it() {
    let numbers = "(a INT, b INT) PARTITION BY RANGE(a) (START ('0') END ('30') EVERY (10))";
    // The clock of the tests shows noon on 1 January 2026.
    let days = "(d DATE) PARTITION BY date_trunc('day', d) (START ('2025-12-30') END ('2026-01-02') \
                EVERY (INTERVAL 1 DAY))";
    let lists = "(a INT, c VARCHAR(9)) PARTITION BY LIST(a, c) (PARTITION p VALUES IN ((1, 'x'), \
                 (2, 'x')), PARTITION q VALUES IN ((1, 'y')), PARTITION r VALUES IN ((NULL, 'X')))";
    for (table, condition, expected) in [
        (numbers, "a < 19", "p10 p20"),
        (numbers, "a <= 19", "p20"),
        (numbers, "9 < a", "p0"),
        (numbers, "a = 10", "p0 p10 p20"),
        (numbers, "a <> 10", "p10"),
        (numbers, "NOT a BETWEEN 5 AND 15", "p0 p10"),
        (numbers, "a < NULL OR a NOT IN (1, NULL) OR a IS NULL", "p0 p10 p20"),
        (numbers, "b < 5", "1064"),
        (numbers, "x < 5", "1054"),
        (numbers, "a < 'x'", "1064"),
        (numbers, "a < now()", "1064"),
        (numbers, "a + 1 < 5", "1235"),
        (days, "d < CURRENT_DATE() - INTERVAL 1 DAY", "p20251231 p20260101"),
        (days, "d < date_sub(now(), INTERVAL 1 DAY)", "p20260101"),
        (days, "d = '2025-12-31'", "p20251230 p20260101"),
        (days, "d = '2025-12-31 01:00:00'", "p20251230 p20251231 p20260101"),
        (days, "year(d) = 2025", "1235"),
        (lists, "a = 1", "p r"),
        (lists, "c = 'x'", "q r"),
        (lists, "a IN (1, 2) AND c > 'x'", "p r"),
        (lists, "a IS NULL", "p q"),
        (lists, "a <> 5", "r"),
    ] {
        assert_eq!(left(table, condition), expected, "{condition}");
    }
}

#[test]
fn partitions_of_days_are_merged_into_months() {
    let mut client = Client::new();
    client.run(
        "CREATE TABLE t (d DATETIME, e DATE) PARTITION BY date_trunc('day', d) (START ('2024-01-30') \
         END ('2024-03-03') EVERY (INTERVAL 1 DAY))",
    );
    for (code, rest) in [
        (1064, "date_trunc('hour', d)"),
        (1064, "date_trunc('month', d) BETWEEN 'x' AND 'y'"),
        (1493, "date_trunc('month', d) BETWEEN '2024-02-01' AND '2024-02-15'"),
        (1235, "date_trunc('month', e)"),
        (1235, "RANGE (d) ()"),
    ] {
        assert_eq!(client.code(&format!("ALTER TABLE t PARTITION BY {rest}")), code, "{rest}");
    }
    let merge = "ALTER TABLE t PARTITION BY date_trunc('month', d)";
    client.run(&format!("{merge} WHERE d BETWEEN '2024-02-01' AND '2024-02-29'"));
    assert_eq!(names(&mut client), ["p20240130", "p20240131", "p202402", "p20240301", "p20240302"]);
    client.run(merge);
    assert_eq!(names(&mut client), ["p202401", "p202402", "p202403"]);
    let printed = client.create_table("t");
    client.run("DROP TABLE t");
    client.run(&printed);
    assert_eq!(client.create_table("t"), printed);
}

#[test]
fn expressions_and_batches_that_starrocks_refuses_are_refused() {
    let batch = |start: &str, every: &str| {
        format!(
            "date_trunc('month', d) (START ('{start}') END ('2025-01-01') EVERY (INTERVAL {every}))"
        )
    };
    for (code, by) in [
        (0, "from_unixtime(n, '%Y%m%d'), s"),
        (0, "date_trunc('week', d)"),
        (0, "time_slice(t, INTERVAL 7 DAY)"),
        (0, "RANGE (from_unixtime_ms(n)) ()"),
        (0, "date_trunc('day', str2date(s, '%Y-%m-%d'))"),
        (0, &batch("2024-01-01", "1 MONTH")),
        (1064, "from_unixtime(d)"),
        (1064, "date_trunc('eon', d)"),
        (1064, "date_trunc('hour', d)"),
        (1064, "date_trunc('day', n)"),
        (1064, "date_trunc(d, 'day')"),
        (1064, "date_trunc('day', str2date(n, '%Y'))"),
        (1064, "time_slice(d, INTERVAL 1 DAY)"),
        (1064, "time_slice(t, INTERVAL 0 DAY)"),
        (1064, "time_slice(t, INTERVAL 1 DAY, 'ceil')"),
        (1064, "now()"),
        (1064, "sum(n)"),
        (1064, "RANGE (substr(s, 1, 4)) ()"),
        (1064, "LIST (date_trunc('day', d)) ()"),
        (1064, &batch("2024-01-01", "1 DAY")),
        (1064, &batch("2024-01-15", "1 MONTH")),
        (5701, &batch("2024-01-01", "2 MONTH")),
        (5703, "RANGE (n) (START ('1') END ('5') EVERY (0))"),
    ] {
        let statement =
            format!("CREATE TABLE t (n BIGINT, d DATE, t DATETIME, s STRING) PARTITION BY {by}");
        let result = Client::new().harness.text(&statement);
        assert_eq!(result.as_ref().map_or_else(|f| f.code, |_| 0), code, "{by}: {result:?}");
    }
}

#[test]
fn one_statement_changes_a_limited_number_of_partitions() {
    let mut client = Client::new();
    client.run("CREATE TABLE t (a INT) PARTITION BY RANGE(a) (START ('0') END ('4000') EVERY (1))");
    client.run("ALTER TABLE t ADD PARTITIONS START ('4000') END ('5001') EVERY (1)");
    for action in
        ["MODIFY PARTITION (*) SET ('replication_num' = '1')", "DROP PARTITIONS WHERE a >= 0"]
    {
        let failure = client.fail(&format!("ALTER TABLE t {action}"));
        assert!(failure.message.contains("at most 5000 partitions"), "{failure}");
    }
    client.run("ALTER TABLE t DROP PARTITIONS WHERE a > 0");
    assert_eq!(names(&mut client), ["p0"]);
}
