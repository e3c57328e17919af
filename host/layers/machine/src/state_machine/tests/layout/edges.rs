//! Versions that would misread or lose values around the comparison of tables: in migrations, jobs,
//! skipped versions, encodings by hand and rollbacks.

use std::sync::Arc;

use quorate_guest::*;

use super::bank::{Approval, Bank, NAME};
use super::service::{Sdk, Service};
use crate::state_machine::Weight;
use crate::types::Level;
use crate::wasm::Runtime;

/// The end of a version's name, with the SDK that has built that version.
const SDKS: [(&str, Sdk); 3] =
    [("", Sdk::Present), (" of 0.5.0", Sdk::Fifth), (" of 0.4.0", Sdk::Fourth)];

type Stepped = Result<Option<Vec<u8>>, Failure>;

#[derive(Codec, Default, Debug)]
struct Plain {
    cents: u64,
}

#[derive(Codec, Default, Debug)]
struct Signed {
    cents: i64,
}

#[derive(Codec, Default, Debug)]
struct Totalled {
    cents: u64,
    total: u64,
}

#[derive(Debug)]
struct Money(i64);

impl Codec for Money {
    fn encode(&self, out: &mut Writer) {
        out.signed(self.0);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        input.signed().map(Self)
    }
}

#[derive(Codec, Debug)]
struct ByHand {
    cents: Money,
}

#[derive(Key, Debug)]
struct UserId(u32);

#[derive(Key, Debug)]
struct OrderId(u32);

/// Each version has its options, the value that `fill` stores in `ROWS`, and its items.
macro_rules! versions {
    ($($name:ident ($($option:tt)*) $key:expr, $row:expr; { $($item:tt)* })*) => {
        $(#[service($($option)*)]
        mod $name {
            use super::*;

            $($item)*

            #[command]
            fn fill(store: &mut dyn WriteStore) {
                ROWS.put(store, &$key, &$row);
            }

            #[command]
            fn order_payment(store: &mut dyn WriteStore) {
                super::pays::order(store);
            }

            #[query]
            fn all(store: &dyn ReadStore) -> Vec<String> {
                ROWS.iter(store).map(|(_, row)| format!("{row:?}")).collect()
            }
        })*

        fn runtime() -> Runtime {
            let mut runtime = Runtime::without_engine();
            $(for (suffix, sdk) in SDKS {
                let service = Service::<$name::Module>::new(NAME, stringify!($name), sdk);
                let file = format!("{}{suffix}", stringify!($name));
                runtime = runtime.with_native(file.as_bytes(), Arc::new(service));
            })*
            runtime
        }
    };
}

const PLAIN: Plain = Plain { cents: 1001 };
const OUTSIDE: Table<u32, Signed> = Table::new(9);
const PLAIN_OUTSIDE: Table<u32, Plain> = Table::new(9);

versions! {
    plain () 1, PLAIN; { const ROWS: Table<u32, Plain> = Table::new(1); }
    totalled () 1, Totalled { cents: 1001, total: 7 }; {
        const ROWS: Table<u32, Totalled> = Table::new(1);
    }
    by_hand () 1, ByHand { cents: Money(1) }; { const ROWS: Table<u32, ByHand> = Table::new(1); }
    other_table () 1, PLAIN; { const OTHERS: Table<u32, Plain> = Table::new(2); use OTHERS as ROWS; }
    other_table_again () 1, PLAIN; {
        const OTHERS: Table<u32, Plain> = Table::new(2);
        use OTHERS as ROWS;
    }
    by_user () (UserId(1), OrderId(7)), PLAIN; {
        const ROWS: Table<(UserId, OrderId), Plain> = Table::new(1);
    }
    by_order () (OrderId(7), UserId(1)), PLAIN; {
        const ROWS: Table<(OrderId, UserId), Plain> = Table::new(1);
    }
    by_numbers () (1, 7), PLAIN; { const ROWS: Table<(u32, u32), Plain> = Table::new(1); }

    reads_new_type (schema = 2, migrates_from = [1]) 1, Signed::default(); {
        const ROWS: Table<u32, Signed> = Table::new(1);
        #[migrate]
        fn again(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            Vec::from_iter(ROWS.iter(store)).iter().for_each(|(id, row)| ROWS.put(store, id, row));
            Ok(None)
        }
    }
    reads_old_type (schema = 2, migrates_from = [1]) 1, Signed::default(); {
        const ROWS: Table<u32, Signed> = Table::new(1);
        #[migrate]
        fn twice(store: &mut dyn WriteStore, _: u32, cursor: Option<&[u8]>) -> Stepped {
            let cents = match cursor {
                None => Table::<u32, Plain>::new(1).get(store, &1).unwrap().cents as i64,
                Some(_) => ROWS.get(store, &1).unwrap().cents + 1,
            };
            ROWS.put(store, &1, &Signed { cents });
            Ok(cursor.is_none().then(Vec::new))
        }
    }
    writes_other_type (schema = 2, migrates_from = [1]) 1, PLAIN; {
        const ROWS: Table<u32, Plain> = Table::new(1);
        #[migrate]
        fn added(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            Table::<u32, Signed>::new(1).put(store, &2, &Signed { cents: 5 });
            Ok(None)
        }
    }
    misreads_in_steps (schema = 2, migrates_from = [1], serves = [1]) 1, PLAIN; {
        const ROWS: Table<u32, Plain> = Table::new(1);
        #[migrate]
        fn halved(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            let cents = Table::<u32, Signed>::new(1).get(store, &1).unwrap().cents.unsigned_abs();
            ROWS.put(store, &1, &Plain { cents });
            Ok(None)
        }
    }
    copies_bytes (schema = 2, migrates_from = [1], serves = [1]) 1, PLAIN; {
        const ROWS: Table<u32, Plain> = Table::new(1);
        #[migrate]
        fn copied(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            let bytes = store.get(&ROWS.stored_key(&1)).unwrap();
            store.put(&ROWS.stored_key(&2), &bytes);
            Ok(None)
        }
    }
    counts_by_new_index (schema = 2, migrates_from = [1]) 1, Totalled::default(); {
        const BY_CENTS: Index<u32, Totalled, u64> = Index::new(2, |_, row| Some(row.cents));
        const ROWS: IndexedTable<u32, Totalled> = IndexedTable::new(1, &[&BY_CENTS]);
        #[migrate]
        fn counted(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            let total = BY_CENTS.keys(store, &1001).count() as u64;
            ROWS.put(store, &1, &Totalled { cents: 1001, total });
            Ok(None)
        }
    }
    reads_former_index (schema = 3, migrates_from = [2]) 1, Totalled::default(); {
        const ROWS: Table<u32, Totalled> = Table::new(1);
        #[migrate]
        fn counted(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            let total = Index::<u32, Plain, i64>::new(2, |_, _| None).keys(store, &1001).count();
            ROWS.put(store, &1, &Totalled { cents: 1001, total: total as u64 });
            Ok(None)
        }
    }
    converts_outside (schema = 2, serves = [1]) 1, PLAIN; {
        const ROWS: Table<u32, Plain> = Table::new(1);
        #[convert(OUTSIDE, from = 1)]
        fn with_sign(Plain { cents }: Plain) -> Signed {
            Signed { cents: cents as i64 }
        }
    }
    plain_outside () 1, PLAIN; { use super::PLAIN_OUTSIDE as ROWS; }
    plain_inside () 1, PLAIN; { const ROWS: Table<u32, Plain> = Table::new(9); }
    signed_outside (schema = 2) 1, Signed::default(); {
        use super::OUTSIDE as ROWS;
        #[convert(OUTSIDE, from = 1)]
        fn with_sign(Plain { cents }: Plain) -> Signed {
            Signed { cents: cents as i64 }
        }
    }
    third (schema = 3) 1, Totalled::default(); {
        const USERS: Table<u32, Signed> = Table::new(2);
        const ROWS: Table<u32, Totalled> = Table::new(1);
        #[convert(USERS, from = 1)]
        fn with_sign(Plain { cents }: Plain) -> Signed {
            Signed { cents: cents as i64 }
        }
        #[convert(ROWS, from = 2)]
        fn with_total(Plain { cents }: Plain) -> Totalled {
            Totalled { cents, total: cents }
        }
    }

    private () 1, 7; { const ROWS: Table<u32, u64> = Table::new(1); }
    shown () 1, 7; { #[table(id)] const ROWS: Table<u32, u64> = Table::new(1); }
    guarded (guarded = true) 1, 7; { #[table(id)] const ROWS: Table<u32, u64> = Table::new(1); }
    own_rows () 1, 7; {
        #[table(id, visible = |context, _, user| *user == context.caller.id)]
        const ROWS: Table<u32, u64> = Table::new(1);
    }
    all_rows () 1, 7; {
        #[table(id, visible = |_, _, _| true)]
        const ROWS: Table<u32, u64> = Table::new(1);
    }
    guarded_rows (guarded = true) 1, 7; {
        #[table(id, visible = |_, _, _| true)]
        const ROWS: Table<u32, u64> = Table::new(1);
    }
    rewrites_by_hand (schema = 2, migrates_from = [1]) 1, ByHand { cents: Money(1) }; {
        const ROWS: Table<u32, ByHand> = Table::new(1);
        #[migrate]
        fn again(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            Vec::from_iter(ROWS.iter(store)).iter().for_each(|(id, row)| ROWS.put(store, id, row));
            Ok(None)
        }
    }

    pays () 1, PLAIN; {
        const ROWS: Table<u32, Plain> = Table::new(1);
        pub fn order(store: &mut dyn WriteStore) {
            PAYMENTS.put(store, &1, 0, &PLAIN);
        }
        const PAYMENTS: JobQueue<u32, Plain> = JobQueue::new("payments");
        #[job(PAYMENTS)]
        fn pay(_: &Context, store: &mut dyn WriteStore, id: u32, row: Plain) -> Result<(), Failure> {
            ROWS.put(store, &id, &row);
            Ok(())
        }
    }
    pays_signed () 1, PLAIN; {
        const ROWS: Table<u32, Plain> = Table::new(1);
        const PAYMENTS: JobQueue<u32, Signed> = JobQueue::new("payments");
        #[job(PAYMENTS)]
        fn pay(_: &Context, _: &mut dyn WriteStore, _: u32, _: Signed) -> Result<(), Failure> {
            Ok(())
        }
    }
}

impl Bank {
    /// Returns a bank at a level, in which a version has stored its row.
    pub(super) fn filled_at(level: Level, version: &str) -> Self {
        let mut bank = Self::on(runtime(), level);
        bank.activate(version, Approval::None).unwrap();
        bank.run("CALL fill()".into()).unwrap();
        bank
    }

    fn filled(version: &str) -> Self {
        Self::filled_at(Level::NINTH, version)
    }

    fn shown(&self) -> String {
        let rows = self.rows(&crate::wasm::Request::Text("CALL all()".into()));
        let text = |value: Value| if let Value::Text(text) = value { text } else { panic!() };
        Vec::from_iter(rows.into_iter().flatten().map(text)).join(", ")
    }

    /// Asserts that the plan names something unchecked, and activates the version without a token.
    #[track_caller]
    fn assert_only_warns(&mut self, version: &str, approval: Approval, reason: &str) {
        let unchecked = self.changes(version, Weight::NotChecked);
        assert_eq!(self.activate(version, approval), Ok(()));
        assert!(unchecked.iter().any(|text| text.contains(reason)), "{unchecked:?}");
    }

    /// Asserts that a version needs the token, and activates it.
    #[track_caller]
    pub(super) fn assert_asks(&mut self, version: &str, approval: Approval, reason: &str) {
        let refusal = self.activate(version, approval).expect_err(version);
        assert!(refusal.contains(reason) && refusal.contains("BREAKING"), "{refusal}");
        assert_eq!(self.activate(version, Approval::Token), Ok(()));
    }
}

#[test]
fn a_migration_must_read_and_write_each_row_with_its_type() {
    let mut bank = Bank::filled("plain");
    bank.assert_refused("reads_new_type", "reads it: row.cents changes from u64 to i64");
    bank.assert_refused("writes_other_type", "writes it: row.cents changes from i64 to u64");
    assert_eq!(bank.shown(), "Plain { cents: 1001 }");
    assert_eq!(bank.activate("reads_old_type", Approval::None), Ok(()));
    assert_eq!(bank.shown(), "Signed { cents: 1002 }");
}

#[test]
fn a_migration_that_cannot_report_its_reads_runs_as_in_0_5_0_with_a_warning() {
    let mut bank = Bank::filled("plain");
    bank.assert_only_warns("reads_old_type of 0.5.0", Approval::None, "update-sdk");
    assert_eq!(bank.shown(), "Signed { cents: 1002 }");

    let mut bank = Bank::filled_at(Level::EIGHTH, "plain");
    assert_eq!(bank.activate("reads_old_type of 0.5.0", Approval::None), Ok(()));
}

#[test]
fn a_conversion_outside_the_mod_runs_as_in_0_5_0_with_a_warning() {
    let mut bank = Bank::filled("plain_outside of 0.5.0");
    bank.assert_only_warns("signed_outside of 0.5.0", Approval::None, "no constant in the `mod`");
    assert_eq!(bank.shown(), "Signed { cents: 1001 }");
}

#[test]
fn a_version_that_0_5_0_could_run_takes_over_rows_without_a_record_with_a_warning() {
    let mut bank = Bank::filled("plain_outside of 0.5.0");
    bank.assert_only_warns("plain_inside of 0.5.0", Approval::None, "rows is not recorded");
    assert_eq!(bank.shown(), "Plain { cents: 1001 }");
}

#[test]
fn a_rollback_to_a_version_without_a_layout_only_warns_of_its_hidden_tables() {
    let mut bank = Bank::filled("plain of 0.4.0");
    bank.activate("plain", Approval::None).unwrap();
    bank.assert_only_warns("plain of 0.4.0", Approval::Rollback, "does not say how it reads");
    assert_eq!(bank.shown(), "Plain { cents: 1001 }");
}

/// An author's own type, from before the SDK had one with this name.
#[service]
mod own_queue {
    struct JobQueue(u32);

    const MAILS: JobQueue = JobQueue(7);

    #[query]
    fn priority() -> u32 {
        MAILS.0
    }
}

#[test]
fn an_own_type_with_the_name_of_the_sdks_queue_needs_no_job() {
    let reply = testing::Harness::<own_queue::Module>::new().text("CALL priority()").unwrap();
    let Body::Rows(rows) = reply.body else { panic!("{reply:?}") };
    assert_eq!(rows.rows, [[Value::UInt(7)]]);
}

#[test]
fn a_step_that_misreads_stops_the_migration_and_one_without_types_waits_for_the_token() {
    let mut bank = Bank::filled("plain");
    bank.activate("misreads_in_steps", Approval::Token).unwrap();
    bank.step();
    assert!(bank.stopped().unwrap().contains("row.cents changes from u64 to i64"));
    assert_eq!(bank.shown(), "Plain { cents: 1001 }");

    let mut bank = Bank::filled("plain");
    bank.activate("copies_bytes", Approval::None).unwrap();
    bank.step();
    assert!(bank.stopped().unwrap().contains("BESIDE BREAKING '"));
    bank.activate("copies_bytes", Approval::Token).unwrap();
    while bank.step() {}
    assert_eq!(bank.shown(), "Plain { cents: 1001 }, Plain { cents: 1001 }");
}

#[test]
fn a_migration_finds_all_rows_in_an_index_that_is_new() {
    let mut bank = Bank::filled("plain");
    bank.activate("counts_by_new_index", Approval::None).unwrap();
    assert_eq!(bank.shown(), "Totalled { cents: 1001, total: 1 }");
    bank.assert_asks("reads_former_index", Approval::None, "an index that this version does not");
}

#[test]
fn a_table_outside_the_mod_is_not_converted_in_steps() {
    Bank::filled("plain").assert_refused("converts_outside", "is no constant in the `mod`");
}

#[test]
fn the_harness_runs_the_conversions_and_reads_the_indexes_as_the_host_does() {
    let mut first = testing::Harness::<plain::Module>::new();
    first.text("CALL fill()").unwrap();
    let skipped = first.activate::<third::Module>().unwrap();
    let counted = first.activate::<counts_by_new_index::Module>().unwrap();
    let totals =
        [skipped.store, counted.store].map(|it| Table::<u32, Totalled>::new(1).get(&it, &1));
    assert_eq!(totals.map(|row| row.unwrap().total), [1001, 1]);
}

#[test]
fn the_conversion_of_a_skipped_version_runs_or_the_version_is_refused() {
    let mut bank = Bank::filled("plain");
    bank.assert_refused("third of 0.5.0", "its conversion from schema 2 would be skipped");
    assert_eq!(bank.activate("third", Approval::None), Ok(()));
    assert_eq!(bank.shown(), "Totalled { cents: 1001, total: 1001 }");
}

#[test]
fn a_waiting_job_keeps_its_type_also_while_its_queue_is_gone() {
    let mut bank = Bank::on(runtime(), Level::NINTH);
    bank.activate("pays", Approval::None).unwrap();
    bank.run("CALL order_payment()".into()).unwrap();
    bank.assert_refused("pays_signed", "queue payments: payload.cents changes from u64 to i64");
    bank.assert_asks("plain", Approval::None, "queue payments: it is gone");
    assert_eq!(bank.activate("totalled", Approval::None), Ok(()));
    bank.assert_refused("pays_signed", "payload.cents changes from u64 to i64");

    bank.activate("pays", Approval::None).unwrap();
    bank.run_job();
    assert_eq!(bank.shown(), "Plain { cents: 1001 }");
    assert_eq!(bank.activate("pays_signed", Approval::Token), Ok(()));
}

#[test]
fn an_encoding_by_hand_asks_when_it_comes_or_goes_and_not_while_it_stays() {
    let mut bank = Bank::filled("plain");
    bank.assert_asks("by_hand", Approval::None, "from u64 to an encoding by hand (Money)");
    assert_eq!(bank.activate("by_hand of 0.5.0", Approval::None), Ok(()));
    bank.assert_asks("plain", Approval::Rollback, "from an encoding by hand (Money) to u64");
}

#[test]
fn two_types_of_a_key_cannot_change_places_even_by_way_of_plain_numbers() {
    let mut bank = Bank::filled("by_user");
    bank.assert_refused("by_order", "key moves UserId from place 0 to 1");
    assert_eq!(bank.activate("by_numbers", Approval::None), Ok(()));
    bank.assert_refused("by_order", "key moves UserId from place 0 to 1");
}

#[test]
fn a_rollback_asks_only_if_a_row_has_a_value_that_it_would_drop() {
    let mut bank = Bank::filled("plain");
    assert!(bank.plan("totalled").lost_on_rollback.unwrap().contains("row.total is gone"));
    bank.activate("totalled", Approval::None).unwrap();
    assert_eq!(bank.activate("plain", Approval::Rollback), Ok(()));

    bank.activate("totalled", Approval::None).unwrap();
    bank.run("CALL fill()".into()).unwrap();
    assert!(bank.plan("plain").lacks_only_token);
    assert!(!bank.plan("by_user").lacks_only_token, "no token allows another key");
    bank.assert_asks("plain", Approval::Rollback, "row.total is gone");
    assert_eq!(bank.activate("plain of 0.5.0", Approval::None), Ok(()));
}

#[test]
fn a_table_that_is_gone_asks_once_also_if_an_earlier_level_has_asked() {
    for level in [Level::EIGHTH, Level::NINTH] {
        let mut bank = Bank::filled_at(level, "plain");
        bank.assert_asks("other_table", Approval::None, "table rows: it is gone");
        if level == Level::EIGHTH {
            bank.raise(Level::NINTH);
        }
        for version in ["other_table_again", "other_table"] {
            assert_eq!(bank.activate(version, Approval::None), Ok(()));
        }
        bank.activate("plain", Approval::None).unwrap();
        assert_eq!(bank.shown(), "Plain { cents: 1001 }");
    }
}
