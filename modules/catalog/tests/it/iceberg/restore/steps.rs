//! Restores in several steps, their races, and their costs.

use std::cell::Cell;

use catalog::Catalog;
use catalog_iceberg::state::keys;
use catalog_iceberg::state::moments::prune;
use catalog_iceberg::state::restore::CHANGED_MAX;
use catalog_iceberg::state::restore::model::{DRAFTS, RESTORES};
use catalog_shared::model::Stamp;
use quorate_guest::testing::MemoryStore;
use quorate_guest::{
    Context, Deletion, Evaluation, Job, Machine, Page, ReadStore, Request, Then, WriteStore,
    Writing, errors,
};
use serde_json::json;

use super::{CATALOG, TABLE, tagged, texts};
use crate::iceberg::client::{Client, JACK, Logged, ORDERS, set};
use crate::iceberg::rule_input::{Seen, moves};

pub(super) const MINUTE_US: u64 = 60_000_000;

/// Returns a client with tables that have got rows since the tag `m`.
pub(super) fn many(tables: usize) -> Client {
    let mut client = Client::with_table();
    (0..tables).for_each(|number| _ = client.create(&format!("t{number}")));
    client.sql("CREATE TAG m ON CATALOG lake");
    (0..tables).for_each(|number| _ = client.append(&format!("t{number}"), None, 1));
    client
}

impl Client {
    pub(super) fn prepared(&self, statement: &str) -> Writing<Logged> {
        match self.harness.evaluate(Request::Text(statement)).unwrap() {
            Evaluation::Write(writing) => writing,
            other => panic!("{statement}: {other:?}"),
        }
    }

    /// Runs one step, and returns the statement for the next one.
    pub(super) fn step(&mut self, statement: &str) -> String {
        self.harness.text(statement).unwrap();
        self.harness.follow_up().unwrap()
    }

    /// Returns the context of the last entry.
    pub(super) fn context(&self) -> Context {
        let (lsn, time_us) = (self.harness.lsn, self.harness.time_us);
        Context { lsn, time_us, caller: self.harness.caller.clone(), ..Context::default() }
    }

    pub(super) fn has_restore_rows(&self) -> bool {
        let store = &self.harness.store;
        RESTORES.iter(store).next().is_some() || DRAFTS.iter(store).next().is_some()
    }
}

#[test]
fn only_the_last_step_changes_tables_and_it_takes_in_what_happened_meanwhile() {
    let mut client = many(130);
    let (before, moment) = (client.content("lake"), client.content("lake@m"));
    let resume = client.step(CATALOG);
    assert_eq!(client.content("lake"), before);
    client.check();
    client.sql("DROP TAG m ON CATALOG lake");
    client.harness.run_jobs().unwrap();
    client.write_rows("shop.t0");
    client.write_rows("shop.orders");
    client.create("young");
    client.log_in(JACK);
    assert!(client.sql_refused(&resume).starts_with("You have no restore"));
    client.run_as_root(&[]);
    assert_eq!(texts(&client.sql(&resume))[0][0], "132");
    assert_eq!(client.content("lake"), moment);
    assert!(!client.has_restore_rows());
    assert_eq!(texts(&client.sql("SHOW TAGS FROM lake")).len(), 1);
    client.check();
}

#[test]
fn an_abandoned_restore_leaves_nothing() {
    let mut client = many(130);
    let before = client.content("lake");
    let resume = client.step(CATALOG);
    client.pass(60 * MINUTE_US);
    assert!(!client.has_restore_rows());
    assert_eq!(texts(&client.sql("SHOW TAGS FROM lake")).len(), 1);
    assert!(client.sql_refused(&resume).starts_with("You have no restore"));
    assert_eq!(client.content("lake"), before);
}

#[test]
fn old_drafts_are_written_again_but_not_for_ever() {
    let mut client = many(130);
    let resume = client.step(CATALOG);
    for _ in 0..10 {
        client.harness.time_us += 31 * MINUTE_US;
        assert_eq!(client.step(&resume), resume);
    }
    client.harness.time_us += 31 * MINUTE_US;
    assert!(client.sql_refused(&resume).contains("130 tables keep changing"));
}

#[test]
fn of_two_restores_the_later_one_holds() {
    let mut client = many(130);
    client.sql("CREATE TAG n ON CATALOG lake");
    (0..130).for_each(|number| _ = client.append(&format!("t{number}"), Some(1), 2));
    let first = client.step(CATALOG);
    let second = client.step("RESTORE CATALOG lake TO 'n'");
    client.sql(&second);
    assert_eq!(client.content("lake"), client.content("lake@n"));
    client.sql(&first);
    assert_eq!(client.content("lake"), client.content("lake@m"));
}

#[test]
fn any_change_in_the_restored_part_after_the_evaluation_is_a_conflict() {
    for other in [
        "ALTER TABLE lake.shop.orders SET ('a' = 'b')",
        "CREATE TABLE lake.shop.young (a INT)",
        "CREATE DATABASE lake.young",
        "DROP TABLE lake.shop.orders",
        "DROP TAG m ON CATALOG lake",
        "ERASE TABLE lake.shop.orders FROM HISTORY",
    ] {
        let mut client = tagged();
        client.write_rows("shop.orders");
        let writing = client.prepared(CATALOG);
        client.sql(other);
        assert!(errors::CONFLICT.is(&client.harness.write(&writing).unwrap_err()), "{other}");
    }
}

#[test]
fn without_a_retention_a_restore_shares_its_entry_with_other_writers() {
    let mut client = tagged();
    client.create("other");
    client.write_rows("shop.orders");
    client.write_rows("shop.other");
    let (before, lsn) = (client.content("lake"), client.harness.lsn);
    let writing = client.prepared(TABLE);
    for (location, document) in writing.documents {
        client.harness.documents.put(&location, document);
    }
    client.write_rows("shop.other");
    let context = client.context();
    let lake = keys::warehouse_id(&client.harness.store, "lake").unwrap();
    prune::run_job(&mut client.harness.store, Stamp::of(&context), lake);
    let Then::Command(command) = writing.then else { panic!("no command") };
    Catalog::apply(&context, &mut client.harness.store, command).unwrap();
    assert_eq!(client.table("shop.orders")["current-snapshot-id"], 10);
    assert_eq!(client.content(&format!("lake@before_restore_{lsn}")), before);
    client.check();
}

#[test]
fn many_commits_to_one_table_are_one_change() {
    let mut client = tagged();
    client.sql("ALTER CATALOG lake SET ('history.retention' = '7d')");
    client.done("POST", ORDERS, &set(json!({ "write.metadata.previous-versions-max": "1" })));
    for number in 0..2100 {
        client.done("POST", ORDERS, &set(json!({ "n": number.to_string() })));
    }
    client.sql("CREATE DATABASE lake.young");
    assert_eq!(texts(&client.sql(CATALOG))[0][0], "2");
}

/// A store that adds up the fuel which the host takes for its calls.
struct Metered(MemoryStore, Cell<usize>);

impl Metered {
    fn take(&self, fuel: usize) {
        self.1.set(self.1.get() + 400 + fuel);
    }
}

impl ReadStore for Metered {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let value = self.0.get(key);
        self.take(6000 + key.len() + value.as_ref().map_or(0, Vec::len));
        value
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.0.scan(low, high, reverse, max_rows);
        let rows = page.pairs.iter().map(|(key, value)| 600 + key.len() + value.len());
        self.take(6000 + rows.sum::<usize>());
        page
    }
}

impl WriteStore for Metered {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.take(4000 + key.len() + value.len());
        self.0.put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        self.take(4000 + key.len());
        self.0.delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        self.take(6000 + 4600 * quorate_guest::store::range(&self.0, low, high).count());
        self.0.delete_some(low, high, rows_max)
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.take(4000 + key.len() + body.len());
        self.0.emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        self.take(22_000);
        self.0.put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.take(22_000);
        self.0.delete_job(key);
    }
}

impl Client {
    /// Returns the fuel that the host would take for the calls of a command.
    pub(super) fn fuel_of(&self, command: Logged) -> u64 {
        let mut store = Metered(self.harness.store.clone(), Cell::new(0));
        let context = Context { lsn: self.harness.lsn + 1, ..self.context() };
        Catalog::apply(&context, &mut store, command).unwrap();
        store.1.get() as u64
    }
}

/// Each table is brought back and gets other rows, which takes the most events, jobs and fuel.
#[test]
fn the_largest_small_restore_and_each_step_of_a_larger_one_fit_into_a_command() {
    let mut client = many(CHANGED_MAX);
    client.sql("ALTER CATALOG lake SET ('maintenance' = 'on', 'history.retention' = '1d')");
    client.harness.run_jobs().unwrap();
    (0..CHANGED_MAX).for_each(|number| _ = client.sql(&format!("DROP TABLE lake.shop.t{number}")));
    let mut statement = CATALOG.to_owned();
    let command = loop {
        let writing = client.prepared(&statement);
        match (client.harness.follow_up(), &writing.then) {
            (Some(next), _) => (statement, _) = (next, client.harness.write(&writing).unwrap()),
            (None, Then::Command(command)) => break command.clone(),
            (None, other) => panic!("{other:?}"),
        }
    };
    let mut store = Metered(client.harness.store.clone(), Cell::new(0));
    let context = Context { lsn: client.harness.lsn + 1, ..client.context() };
    let reply = Catalog::apply(&context, &mut store, command).unwrap();
    assert_eq!(texts(&reply)[0][0], CHANGED_MAX.to_string());
    // The rest is left for the instructions of the module.
    assert!(store.1.get() as u64 <= Catalog::describe().limits.fuel / 3, "{}", store.1.get());

    client.create("young");
    let explained = client.sql(&format!("EXPLAIN {CATALOG}"));
    assert_eq!(texts(&explained).len(), CHANGED_MAX + 1);
    assert!(!format!("{explained:?}").contains("RESTORE would fail"));
    let reply = loop {
        let command = match client.harness.evaluate(Request::Text(&statement)).unwrap() {
            Evaluation::Reply(reply) => break reply,
            Evaluation::Command(command)
            | Evaluation::Write(Writing { then: Then::Command(command), .. }) => command,
            other => panic!("{other:?}"),
        };
        let mut store = Metered(client.harness.store.clone(), Cell::new(0));
        client.harness.apply(&command).unwrap();
        Catalog::apply(&client.context(), &mut store, command).unwrap();
        assert!(store.1.get() as u64 <= Catalog::describe().limits.fuel / 8, "{}", store.1.get());
    };
    assert_eq!(texts(&reply)[0][0], (CHANGED_MAX + 1).to_string());
}

#[test]
fn a_rule_that_is_bound_between_two_steps_sees_each_change_whole() {
    let mut client = many(130);
    let resume = client.step(CATALOG);
    let seen = Seen::bind(&mut client, "DATABASE lake.shop");
    client.sql(&resume);
    let all = seen.take();
    assert!(all.len() >= 130);
    all.iter().for_each(|change| assert_eq!(moves(change), "lost 10, Drop main 10>0"));
}
