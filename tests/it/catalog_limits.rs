//! Runs the largest statements of the catalog, with the fuel and memory that it gets in a cluster.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate::storage::StateStore;
use quorate::storage::state::MemoryState;
use quorate::types::{Caller, Cancel, Outcome};
use quorate::wasm::{
    ClientSession, EntryContext, EntryRun, Evaluation, Module, Overlay, ReadCall, ReadError,
    Request, Runtime, RuntimeOptions, Tracer,
};
use quorate_tests::{compiled_modules, modules};
use quorate_wire::{Body, Column, Failure, Relation, RelationColumn, Reply};

/// The prefix of the module's keys in the state.
const PREFIX: &str = "m/";
/// Time limit of a call that only reads.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// A catalog module and its state.
struct Catalog {
    module: Arc<Module>,
    state: MemoryState,
}

/// The fuel and the running time of one command.
#[derive(Debug)]
struct Cost {
    fuel: u64,
    time: Duration,
}

impl Catalog {
    fn new() -> Self {
        let runtime = Runtime::new(RuntimeOptions { read_slots: 2 }).unwrap();
        let runtime = runtime.with_artefact_directory(&compiled_modules());
        let module = runtime.load(&std::fs::read(modules::CATALOG_1).unwrap()).unwrap();
        let mut catalog = Self { module, state: MemoryState::new() };
        catalog.run("CREATE DATABASE d");
        catalog
    }

    fn context(&self) -> EntryContext {
        let schema = self.module.description().schema;
        EntryContext { schema, caller: Caller::root(), ..EntryContext::default() }
    }

    fn read_call(&self) -> ReadCall {
        ReadCall {
            view: self.state.view(),
            prefix: PREFIX.into(),
            context: self.context(),
            deadline: Instant::now() + READ_TIMEOUT,
            cancel: Cancel::default(),
            processor_time: None,
        }
    }

    fn evaluate(&self, sql: &str) -> Result<Evaluation, ReadError> {
        let session = ClientSession { id: 1, database: Some("d".into()) };
        self.module.evaluate(self.read_call(), &session, &Request::Text(sql.into()), &[])
    }

    /// Runs a statement. It must succeed with the fuel that the module asks for.
    fn run(&mut self, sql: &str) -> Cost {
        let shown: String = sql.chars().take(100).collect();
        let Ok(Evaluation::Command(command)) = self.evaluate(sql) else { panic!("{shown}") };
        let tracer = Tracer::of_calls();
        let limits = self.module.description().limits;
        let mut run =
            EntryRun::new(&self.module, limits, PREFIX.into()).traced_by(Some(tracer.clone()));
        let mut overlay = Overlay::new(self.state.view());
        let began = Instant::now();
        let (outcome, _) = run.apply(&mut overlay, self.context(), &command).unwrap();
        let time = began.elapsed();
        assert!(matches!(outcome, Outcome::Applied(_)), "{shown}: {outcome:?}");
        self.state.commit(overlay.into_writes()).unwrap();
        let cost = Cost { fuel: tracer.take().iter().map(|call| call.used).sum(), time };
        println!("{shown}: {} fuel, {:?}", cost.fuel, cost.time);
        cost
    }

    /// Returns the number of rows in the answer of a statement, and the number of pages in which a
    /// listing has them.
    fn rows(&self, sql: &str) -> (usize, usize) {
        let listing = match self.evaluate(sql).unwrap() {
            Evaluation::Listing(listing) => listing,
            Evaluation::Reply(Reply { body: Body::Rows(rows), .. }) => return (rows.rows.len(), 0),
            other => panic!("{sql}: {other:?}"),
        };
        let column = |column: &Column| RelationColumn::new(&column.name, column.column_type);
        let columns = listing.columns.iter().map(column).collect();
        let relation = Relation { name: listing.relation, columns };
        let (mut count, mut pages, mut cursor) = (0, 0, None::<Vec<u8>>);
        loop {
            let (rows, next) =
                self.module.scan(self.read_call(), &relation, &[], cursor.as_deref()).unwrap();
            (count, pages, cursor) = (count + rows.len(), pages + 1, next);
            if cursor.is_none() {
                return (count, pages);
            }
        }
    }

    /// Checks the whole state, each page with the fuel of one command. Returns the largest use.
    fn check(&self) -> u64 {
        let (tracer, limits) = (Tracer::of_calls(), self.module.description().limits);
        let mut run =
            EntryRun::new(&self.module, limits, PREFIX.into()).traced_by(Some(tracer.clone()));
        let mut overlay = Overlay::new(self.state.view());
        let mut cursor = None::<Vec<u8>>;
        loop {
            let page = run.check(&mut overlay, self.context(), cursor.as_deref()).unwrap();
            let (findings, next) = page.unwrap_or_else(|outcome| panic!("{outcome}"));
            assert_eq!(findings, []);
            cursor = next;
            if cursor.is_none() {
                return tracer.take().iter().map(|call| call.used).max().unwrap();
            }
        }
    }

    fn refusal(&self, sql: &str) -> Failure {
        self.evaluate(sql).unwrap_err().failure()
    }
}

#[test]
fn a_table_takes_ten_years_of_days_and_more_up_to_starrocks_limits() {
    let mut catalog = Catalog::new();
    let by_day = "PARTITION BY RANGE (day) (START ('2020-01-01') END ('2030-01-01') EVERY \
                  (INTERVAL 1 DAY))";
    catalog.run(&format!("CREATE TABLE days (day DATE, v INT) {by_day}"));

    let batch = |from: u32, to: u32| format!("START ('{from}') END ('{to}') EVERY (1)");
    let numbers = format!("CREATE TABLE n (a INT) PARTITION BY RANGE (a) ({})", batch(0, 4096));
    catalog.run(&numbers);
    for from in (4096..98_304).step_by(4096) {
        catalog.run(&format!("ALTER TABLE n ADD PARTITIONS {}", batch(from, from + 4096)));
    }
    catalog.run(&format!("ALTER TABLE n ADD PARTITIONS {}", batch(98_304, 99_999)));
    let one = catalog.run("ALTER TABLE n ADD PARTITION last VALUES LESS THAN MAXVALUE");
    assert!(one.fuel < 3_000_000, "one more partition costs {one:?}");
    let failure = catalog.refusal("ALTER TABLE n ADD PARTITION x VALUES [('-2'), ('-1'))");
    assert!(failure.message.contains("exceeded the maximum limit: 100000"), "{failure}");
    assert_eq!(catalog.rows("SHOW CREATE TABLE n"), (1, 0));
    let (rows, pages) = catalog.rows("SHOW PARTITIONS FROM n");
    assert!(rows == 100_000 && pages >= 100, "{rows} rows in {pages} pages");
    println!("a page of the check takes at most {} fuel", catalog.check());
    catalog.run("ALTER TABLE n DROP PARTITION last");
    catalog.run("RECOVER PARTITION last FROM n");
    catalog.run("DROP TABLE n");
    catalog.run("RECOVER TABLE n");
    catalog.run("DROP TABLE n FORCE");
}

#[test]
fn a_table_takes_as_many_columns_as_in_starrocks() {
    let mut catalog = Catalog::new();
    let columns: Vec<_> = (0..10_000).map(|at| format!("column_{at} INT COMMENT 'x'")).collect();
    catalog.run(&format!("CREATE TABLE wide ({})", columns.join(", ")));
    catalog.run("ALTER TABLE wide DROP COLUMN column_9999");
    catalog.check();
}

#[test]
fn the_largest_copies_fit() {
    let mut catalog = Catalog::new();
    let batch = |from: u32, to: u32| format!("START ('{from}') END ('{to}') EVERY (1)");
    catalog.run(&format!("CREATE TABLE n (a INT) PARTITION BY RANGE (a) ({})", batch(0, 4096)));
    catalog.run(&format!("ALTER TABLE n ADD PARTITIONS {}", batch(4096, 5000)));
    catalog.run("CREATE TABLE m LIKE n");
    catalog.run("TRUNCATE TABLE n");
    catalog.run(&format!("ALTER TABLE n ADD PARTITIONS {}", batch(5000, 5001)));
    assert!(catalog.refusal("CREATE TABLE o LIKE n").message.contains("at most 5000"));
    assert!(catalog.refusal("TRUNCATE TABLE n").message.contains("at most 5000"));
    catalog.run("TRUNCATE TABLE n PARTITION (p1, p5000)");
}
