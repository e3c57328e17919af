//! Tests that the cost of a statement does not depend on the size of the catalog.

use catalog::Catalog;
use catalog_shared::draft::Draft;
use quorate_guest::testing::Harness;
use quorate_guest::{
    Caller, Context, Evaluation, Listing, Machine, ReadStore, Request, Session, Value,
};

use crate::counting::Counting;

fn evaluate(store: &dyn ReadStore, statement: &str) -> Evaluation<<Catalog as Machine>::Command> {
    let session = Session { id: 1, database: Some("d".into()) };
    let context = Context { schema: 1, caller: Caller::HOST, ..Context::default() };
    let evaluated = Catalog::evaluate(&session, &context, store, Request::Text(statement), &[]);
    evaluated.unwrap_or_else(|failure| panic!("{statement}: {failure}"))
}

/// Returns two numbers: how many rows a statement reads when it is evaluated, and how many when it
/// is applied.
fn cost(harness: &Harness<Catalog>, statement: &str) -> (usize, usize) {
    let (evaluated, applied) = (Counting::new(&harness.store), Counting::new(&harness.store));
    let Evaluation::Command(command) = evaluate(&evaluated, statement) else {
        panic!("{statement} is no command")
    };
    let context = Context { schema: 1, caller: Caller::HOST, lsn: 9, ..Context::default() };
    Catalog::apply(&context, &mut Draft::new(&applied), command).unwrap();
    (evaluated.rows(), applied.rows())
}

/// Returns the pages of the listing that answers `statement`. For each page, returns the number of
/// rows that it read from the store, and the rows that it contains.
fn pages(harness: &Harness<Catalog>, statement: &str) -> Vec<(usize, Vec<Vec<Value>>)> {
    let Evaluation::Listing(Listing { relation, .. }) = evaluate(&harness.store, statement) else {
        panic!("{statement} is no listing")
    };
    let (mut pages, mut cursor) = (Vec::new(), None::<Vec<u8>>);
    loop {
        let store = Counting::new(&harness.store);
        let context = Context { schema: 1, caller: Caller::HOST, ..Context::default() };
        let page = Catalog::scan(&context, &store, &relation, &[], cursor.as_deref()).unwrap();
        pages.push((store.rows(), page.rows));
        cursor = page.next;
        if cursor.is_none() {
            return pages;
        }
    }
}

/// Returns a catalog with this number of tables in the database `d`, named `t0`, `t1` and so on.
fn catalog(tables: usize) -> Harness<Catalog> {
    let mut harness = Harness::new();
    harness.text("CREATE DATABASE d").unwrap();
    for number in 0..tables {
        harness.text(&format!("CREATE TABLE d.t{number} (a INT)")).unwrap();
    }
    harness
}

#[test]
fn statements_about_one_table_read_as_much_among_many_tables_as_among_few() {
    let (few, many) = (catalog(10), catalog(3_000));
    for statement in [
        "CREATE TABLE t (a INT)",
        "CREATE TABLE t LIKE t7",
        "CREATE VIEW t AS SELECT 1",
        "ALTER TABLE t7 ADD COLUMN b INT",
        "ALTER TABLE t7 RENAME t",
        "DROP TABLE t7",
        "DROP DATABASE d",
    ] {
        assert_eq!(cost(&few, statement), cost(&many, statement), "{statement}");
    }
}

#[test]
fn a_privilege_on_the_table_itself_costs_one_row_and_counts_until_it_is_revoked() {
    const JACK: u64 = 100;
    let mut harness = catalog(1);
    harness.accounts.add_user(JACK, "jack");
    let jack = harness.accounts.caller(JACK, &[]);
    let rows = |harness: &Harness<Catalog>, caller: &Caller, statement: &str| {
        let store = Counting::new(&harness.store);
        let session = Session { id: 1, database: Some("d".into()) };
        let context = Context { schema: 1, caller: caller.clone(), ..Context::default() };
        let evaluated =
            Catalog::evaluate(&session, &context, &store, Request::Text(statement), &[]);
        evaluated.map(|_| store.rows()).map_err(|failure| failure.code)
    };
    let statements = ["DESC t0", "ALTER TABLE t0 COMMENT = 'x'"];
    harness.text("GRANT SELECT, ALTER ON TABLE d.t0 TO USER jack").unwrap();
    for statement in statements {
        let unchecked = rows(&harness, &Caller::HOST, statement).unwrap();
        assert_eq!(rows(&harness, &jack, statement), Ok(unchecked + 1), "{statement}");
    }
    harness.text("REVOKE SELECT, ALTER ON TABLE d.t0 FROM USER jack").unwrap();
    for statement in statements {
        assert_eq!(rows(&harness, &jack, statement), Err(5203), "{statement}");
    }
}

#[test]
fn a_new_partition_costs_as_much_beside_many_as_beside_few() {
    let mut harness = catalog(0);
    let mut costs = Vec::new();
    for (table, count) in [("few", 30), ("many", 4_000)] {
        let batch = format!("START ('0') END ('{count}') EVERY (1)");
        let ranges = format!("CREATE TABLE d.{table} (a INT) PARTITION BY RANGE (a) ({batch})");
        harness.text(&ranges).unwrap();
        for partition in ["VALUES LESS THAN ('9000')", "VALUES [('-2'), ('-1'))"] {
            costs.push(cost(&harness, &format!("ALTER TABLE {table} ADD PARTITION x {partition}")));
        }
        costs.push(cost(&harness, &format!("ALTER TABLE {table} DROP PARTITION p7")));
    }
    let (few, many) = costs.split_at(3);
    assert_eq!(few, many);
}

#[test]
fn a_long_list_comes_in_pages_and_a_narrow_one_reads_what_it_shows() {
    let harness = catalog(5_000);
    for statement in [
        "SHOW TABLES",
        "SHOW FULL TABLES WHERE Tables_in_d LIKE '%9%'",
        "SHOW TABLE STATUS",
        "SHOW TABLE STATUS WHERE Comment = 'x'",
    ] {
        let pages = pages(&harness, statement);
        assert!(pages.len() >= 3, "{statement}: {} pages", pages.len());
        for (read, rows) in pages {
            assert!(read < 5_000 && rows.len() <= 1_024, "{statement}: {read}, {}", rows.len());
        }
    }
    let pages = pages(&harness, "SHOW TABLES LIKE 'T49_9'");
    let names: Vec<_> = pages.iter().flat_map(|(_, rows)| rows).map(|row| row[0].clone()).collect();
    assert_eq!(names, (0..10).map(|n| format!("t49{n}9").into()).collect::<Vec<Value>>());
    assert!(pages.iter().map(|(read, _)| read).sum::<usize>() < 200, "{}", pages[0].0);
}

#[test]
fn partitions_are_listed_page_by_page_in_the_order_of_their_ranges() {
    let mut harness = catalog(0);
    let batch = "START ('0') END ('4000') EVERY (1)";
    harness.text(&format!("CREATE TABLE d.t (a INT) PARTITION BY RANGE (a) ({batch})")).unwrap();
    harness.text("ALTER TABLE d.t ADD TEMPORARY PARTITION x VALUES LESS THAN ('5')").unwrap();
    let pages = pages(&harness, "SHOW PARTITIONS FROM t");
    let names = pages.iter().flat_map(|(_, rows)| rows).map(|row| row[1].clone());
    assert!(names.eq((0..4_000).map(|number| Value::from(format!("p{number}")))));
    assert!(pages.len() > 3 && pages.iter().all(|(read, _)| *read < 5_000));
    let all = harness.rows("information_schema.partitions_meta", &[]).unwrap();
    assert_eq!(all.len(), 4_001);
    assert_eq!(all[4_000][2], "x".into());
}
