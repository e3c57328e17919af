//! A table is converted in steps, while the active version serves.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_guest::*;

use super::bank::{Approval, Bank, NAME};
use super::service::{Sdk, Service};
use crate::state_machine::keys;
use crate::types::{Level, Range};
use crate::wasm::{Request, Runtime};

const ROW_COUNT: u32 = 20;

/// All versions have the same calls. `$key` and `$cents` lead from the numbers of clients to the
/// stored ones.
macro_rules! versions {
    ($($name:ident ($($option:tt)*) $key_type:ty, $row_type:ty, $key:expr, $cents:expr; { $($item:tt)* })*) => {
        $(#[service($($option)*)]
        mod $name {
            use super::*;

            const BY_CENTS: Index<$key_type, $row_type, $row_type> = Index::new(2, |_, row| Some(*row));
            const ROWS: IndexedTable<$key_type, $row_type> = IndexedTable::new(1, &[&BY_CENTS]);

            $($item)*

            #[command]
            fn put(store: &mut dyn WriteStore, id: u32, cents: u32) {
                ROWS.put(store, &$key(id), &$cents(cents));
            }

            #[command]
            fn remove(store: &mut dyn WriteStore, id: u32) {
                ROWS.delete(store, &$key(id));
            }

            #[command]
            fn clear(store: &mut dyn WriteStore) {
                ROWS.clear(store);
            }

            /// Reads each row in every way, and returns its cents, or 0 without a row.
            #[query]
            fn all(store: &dyn ReadStore) -> Vec<u32> {
                let rows: Vec<_> = ROWS.iter(store).collect();
                assert!(ROWS.iter(store).rev().eq(rows.iter().copied().rev()));
                assert_eq!(ROWS.page(store, None, 4).next.is_some(), rows.len() > 4);
                assert_eq!(BY_CENTS.all(store).count(), rows.len());
                let found = ROWS.get_many(store, (0..ROW_COUNT).map($key));
                assert_eq!(found.iter().flatten().count(), rows.len());
                let cents = |(id, row): (u32, Option<$row_type>)| {
                    assert_eq!(ROWS.get(store, &$key(id)), row);
                    let Some(row) = row else { return 0 };
                    assert!(BY_CENTS.keys(store, &row).any(|key| key == $key(id)));
                    (1..1000).find(|cents| $cents(*cents) == row).unwrap()
                };
                (0..).zip(found).map(cents).collect()
            }
        })*

        fn runtime() -> Runtime {
            Runtime::without_engine()$(.with_native(
                stringify!($name).as_bytes(),
                Arc::new(Service::<$name::Module>::new(NAME, stringify!($name), Sdk::Present)),
            ))*
        }
    };
}

/// The new keys have the opposite order.
fn new_key(id: u32) -> i64 {
    -i64::from(id)
}

fn new_cents(cents: u32) -> i64 {
    -100 * i64::from(cents)
}

versions! {
    first () u32, u32, u32::from, u32::from; {}
    first_mended () u32, u32, u32::from, u32::from; {}
    second (schema = 2, serves = [1]) i64, i64, new_key, new_cents; {
        #[convert(ROWS, from = 1)]
        fn converted(id: u32, cents: u32) -> (i64, i64) {
            (new_key(id), new_cents(cents))
        }
    }
    second_mended (schema = 2, serves = [1]) i64, i64, new_key, new_cents; {
        #[convert(ROWS, from = 1)]
        fn converted(id: u32, cents: u32) -> (i64, i64) {
            (new_key(id), new_cents(cents))
        }
    }
    second_bare (schema = 2, migrates_from = [1], serves = [1]) i64, i64, new_key, new_cents; {}
    by_cents (schema = 2, serves = [1]) i64, i64, new_key, new_cents; {
        #[convert(ROWS, from = 1)]
        fn converted(_: u32, cents: u32) -> (i64, i64) {
            (cents.into(), 0)
        }
    }
}

/// A bank, and the rows that its clients have written.
struct Clients {
    bank: Bank,
    written: BTreeMap<u32, u32>,
}

impl Clients {
    /// Returns the clients of the first version, after the order for another one.
    fn awaiting(version: &str) -> Self {
        let mut bank = Bank::on(runtime(), Level::NINTH);
        bank.activate("first", Approval::None).unwrap();
        let mut clients = Self { bank, written: BTreeMap::new() };
        (0..ROW_COUNT).for_each(|id| clients.put(id, id + 1));
        clients.bank.activate(version, Approval::None).unwrap();
        clients
    }

    fn put(&mut self, id: u32, cents: u32) {
        self.bank.run(format!("CALL put({id}, {cents})").into()).unwrap();
        self.written.insert(id, cents);
    }

    #[track_caller]
    fn assert_all_read(&self) {
        let expected = (0..ROW_COUNT).map(|id| self.written.get(&id).copied().unwrap_or(0));
        let expected: Vec<_> = expected.map(|cents| Value::UInt(cents.into())).collect();
        assert_eq!(self.bank.rows(&Request::Text("CALL all()".into())).concat(), expected);
    }

    fn steps(&mut self, count: usize) {
        (0..count).for_each(|_| assert!(self.bank.step()));
    }

    /// Takes all steps, and asserts that the store has nothing but rows and their index keys.
    #[track_caller]
    fn finish_with(mut self, version: &str) {
        while self.bank.step() {
            self.assert_all_read();
        }
        assert_eq!(self.bank.active(), Some(version));
        self.assert_all_read();
        let low = keys::space(NAME);
        let range = Range { low: &low, high: &keys::end(&low), reverse: false };
        let stored = self.bank.view().overlay().scan(range, usize::MAX, usize::MAX).unwrap();
        assert_eq!(stored.pairs.len(), 2 * self.written.len());
    }
}

#[test]
fn each_read_has_all_writes_while_keys_rows_and_an_index_are_converted() {
    let mut clients = Clients::awaiting("second");
    let mut served = BTreeMap::<String, u32>::new();
    for round in 0.. {
        if !clients.bank.step() {
            break;
        }
        *served.entry(clients.bank.active().unwrap().to_owned()).or_default() += 1;
        clients.put(round * 7 % ROW_COUNT, 100 + round);
        clients.bank.run(format!("CALL remove({})", round * 3 % ROW_COUNT).into()).unwrap();
        clients.written.remove(&(round * 3 % ROW_COUNT));
        if round % 4 == 0 {
            clients.bank = clients.bank.restart();
        }
        clients.assert_all_read();
    }
    assert!(served["first"] > 5 && served["second"] > 5, "{served:?}");
    assert_eq!(clients.bank.last_attempt(), Ok(()));
    clients.finish_with("second");
}

#[test]
fn a_table_can_be_cleared_after_any_step() {
    for steps in 0.. {
        let mut clients = Clients::awaiting("second");
        let has_more = (0..steps).all(|_| clients.bank.step());
        clients.bank.run("CALL clear()".into()).unwrap();
        clients.written.clear();
        clients.put(3, 33);
        clients.finish_with("second");
        if !has_more {
            return;
        }
    }
}

#[test]
fn a_conversion_that_fails_in_a_step_or_at_a_write_changes_nothing() {
    for (steps, id) in [(0, ROW_COUNT - 1), (6, 1)] {
        let mut clients = Clients::awaiting("by_cents");
        clients.steps(steps);
        clients.put(id, 1);
        while clients.bank.step() {}
        assert!(clients.bank.last_attempt().unwrap_err().contains("two rows of table 1 one key"));
        clients.finish_with("first");
    }
}

#[test]
fn a_conversion_that_is_cancelled_overtaken_or_deactivated_leaves_no_copy() {
    let ends: [fn(&mut Bank); 3] = [
        Bank::cancel,
        |bank| bank.activate("first_mended", Approval::None).unwrap(),
        |bank| {
            bank.deactivate();
            let refusal = bank.activate("second", Approval::None).unwrap_err();
            assert!(refusal.contains("activate such a version first"), "{refusal}");
            bank.activate("first", Approval::None).unwrap();
        },
    ];
    for end in ends {
        for orders_again in [false, true] {
            let mut clients = Clients::awaiting("second");
            clients.steps(8);
            end(&mut clients.bank);
            clients.put(0, 77);
            let active = clients.bank.active().unwrap().to_owned();
            if orders_again {
                clients.bank.activate("second", Approval::None).unwrap();
            }
            clients.finish_with(if orders_again { "second" } else { &active });
        }
    }
}

#[test]
fn a_successor_goes_on_with_moving_the_copy_and_converts_no_row_twice() {
    let mut clients = Clients::awaiting("second");
    while clients.bank.active() == Some("first") {
        clients.steps(1);
    }
    clients.steps(3);
    clients.bank.assert_refused("second_bare", "must keep its #[convert]");
    clients.bank.activate("second_mended", Approval::None).unwrap();
    clients.steps(2);
    clients.bank.deactivate();
    clients.bank.activate("second", Approval::None).unwrap();
    clients.finish_with("second");
}

#[test]
fn the_harness_converts_before_the_new_version_serves_and_not_again_in_its_steps() {
    let mut first = testing::Harness::<first::Module>::new();
    first.text("CALL put(0, 7)").unwrap();
    let before = first.text("CALL all()").unwrap();
    let mut second = first.serve::<second::Module>().unwrap();
    assert_eq!(second.text("CALL all()").unwrap(), before);
    while second.migrate_step().unwrap() {}
    assert_eq!(second.text("CALL all()").unwrap(), before);
}
