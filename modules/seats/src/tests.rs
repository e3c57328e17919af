//! Tests of the SDK's macros, through the service that they make.

#![allow(clippy::unwrap_used)]

mod ids;
mod queue;

use std::cell::Cell;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use quorate_guest::testing::{Harness, MemoryStore, assert_golden, json};

use super::*;

type Seats = Harness<first::Module>;

fn rows(seats: &mut Seats, statement: &str) -> Vec<Vec<Value>> {
    let Body::Rows(rows) = seats.text(statement).unwrap().body else { panic!("{statement}") };
    rows.rows
}

fn post(seats: &mut Seats, path: &str, body: &str) -> (u16, serde_json::Value) {
    let (method, path) = ("POST".into(), path.into());
    let answer = seats.http(&HttpRequest { method, path, body: body.into(), ..<_>::default() });
    (answer.status, serde_json::from_slice(&seats.body(&answer)).unwrap())
}

#[test]
fn a_function_is_a_statement_and_a_route() {
    let mut seats = Seats::new();
    let user = seats.caller.id;
    let ticket = seats.call("reserve", json!({"show": "aida", "seat": 7.0, "guest": "a\"\n"}));
    assert_eq!(ticket.unwrap(), json!({"guest": "a\"\n", "user": user}));
    assert_eq!(
        rows(&mut seats, "call RESERVE('aida', guest => 'b', Seat => '8');"),
        [row!["b", user]]
    );
    assert_eq!(rows(&mut seats, "CALL taken('aida')"), [row![7u32], row![8u32]]);
    assert_eq!(seats.call("taken", json!({"show": "aida"})).unwrap(), json!([7, 8]));
    assert_eq!(seats.lsn, 2, "a query is not logged");
    seats.assert_replays();
}

#[test]
fn only_a_marked_command_is_declared_to_free_space() {
    let mut seats = Seats::new();
    seats.call("clear", json!({"show": "aida"})).unwrap();
    assert_eq!(seats.space_effect(), Some(space::SpaceEffect::Removal));
    seats.text("CALL reserve('aida', 7, 'ann')").unwrap();
    assert_eq!(seats.space_effect(), None);
    seats.text("CALL CLEAR('aida')").unwrap();
    assert_eq!(seats.space_effect(), Some(space::SpaceEffect::Removal));
}

#[test]
fn the_host_reads_the_name_of_a_call_in_its_logged_command() {
    let evaluation = Seats::new().evaluate(Request::Text("CALL CLEAR('aida')")).unwrap();
    let Evaluation::Command(command) = evaluation else { panic!("{evaluation:?}") };
    assert_eq!(api::call_of_command(&command.pack()).as_deref(), Some("clear"));
}

#[test]
fn nested_values_survive_json_sql_and_the_store() {
    let part = json!({"genre": "Play", "cents": {}, "is_open": false, "note": "", "parts": []});
    let show = json!({
        "genre": "Opera", "cents": {"box": -1}, "is_open": true, "note": null, "parts": [part],
    });
    let mut seats = Seats::new();
    assert_eq!(rows(&mut seats, &format!("CALL announce('aida', '{show}')")).len(), 0);
    assert_eq!(seats.call("announce", json!({"name": "aida", "show": show})).unwrap(), show);
    let stored = seats.rows("seats.shows", &[]).unwrap();
    assert_eq!(stored[0][..5], row!["aida", "Opera", r#"{"box":-1}"#, true, None::<String>]);
}

#[test]
fn bad_input_names_its_mistake_and_changes_nothing() {
    let mut seats = Seats::new();
    let nested =
        r#"{"name":"a","show":{"genre":"Play","cents":{},"is_open":true,"parts":[{"genre":1}]}}"#;
    let rounded = r#"{"name":"a:","show":{"genre":"Play","cents":{"a":4503599627370497.5}}}"#;
    for (path, body, status, words) in [
        ("/taken", "{", 400, "the body is no JSON"),
        ("/taken", "[]", 400, "the body must be an object, not a list"),
        ("/taken", "", 400, "the argument 'show' is missing"),
        (
            "/notify",
            r#"{"text":"a","rol":"b"}"#,
            400,
            "'rol' is unknown; the names here are text, role",
        ),
        ("/fill", r#"{"show":"a","first":-1}"#, 400, "from 0 to 4294967295, not -1"),
        ("/fill", r#"{"show":"a","first":1.5}"#, 400, "not 1.5"),
        ("/taken", r#"{"show":"\":\\","show":"b"}"#, 400, "has a name twice"),
        ("/announce", rounded, 400, "'show.cents.a' must be a whole number in plain digits"),
        ("/announce", nested, 400, "'show.parts[0].genre' must be one of Opera, Play, not 1"),
        ("/Taken", "{}", 404, "there is no call 'Taken'; there are: announce, clear,"),
    ] {
        let (answered, error) = post(&mut seats, path, body);
        assert!(
            answered == status && error["message"].as_str().unwrap().contains(words),
            "{error}"
        );
    }
    for (statement, words) in [
        ("taken('a')", "expected CALL"),
        ("CALL taken('a', 'b')", "taken has no further argument"),
        ("CALL taken('a', show => 'b')", "'show' is given twice"),
        ("CALL taken(7)", "'show' must be a text, not 7"),
        ("CALL taken(aida)", "a text in quotes or a number"),
        ("CALL fill('a', 99999999999999999999999999999999999999999, 1)", "must be a whole number"),
    ] {
        let failure = seats.text(statement).unwrap_err();
        assert!(failure.message.contains(words), "{failure}");
    }
    assert_eq!(seats.lsn, 0);
}

#[test]
fn stored_bytes_depend_on_names_and_not_on_their_order() {
    #[derive(Debug, PartialEq, Codec)]
    enum Later {
        Added,
        Reserved { seat: u32, note: Option<String>, cents: i64, show: String },
    }
    let bytes = b"\x08Reserved\x02\x04seat\x01\x07\x04show\x02\x01a";
    assert_golden(&Change::Reserved { show: "a".into(), seat: 7 }, bytes);
    assert_golden(&Later::Reserved { seat: 7, note: None, cents: 0, show: "a".into() }, bytes);
    assert_eq!(Change::unpack(&Later::Added.pack()), Err(DecodeError::Range));
    let statement = Request::Text("CALL clear('a')");
    let (session, store) = (Seats::new().session, MemoryStore::default());
    let evaluated = first::Module::evaluate(&session, &Context::default(), &store, statement, &[]);
    let Ok(Evaluation::Command(command)) = evaluated else { panic!("clear is a command") };
    assert_golden(&command, b"\xc8\x05clear\x01\x09\x01\x04show\x02\x01a");
}

#[test]
fn an_event_and_a_row_reach_only_those_for_whom_they_are() {
    let mut seats = Seats::new();
    seats.text("CALL reserve('aida', 7, 'ann')").unwrap();
    let closed = json!({"genre": "Play", "cents": {}, "is_open": false, "parts": []});
    seats.call("announce", json!({"name": "aida", "show": closed})).unwrap();
    let seen = |seats: &Seats| {
        (seats.live_events("tickets").len(), seats.rows("seats.shows", &[]).unwrap().len())
    };
    assert_eq!(seen(&seats), (1, 1));
    seats.caller = Caller::NOBODY;
    assert_eq!(seen(&seats), (0, 0));
    assert_eq!(
        seats.live_events("changes"),
        [json!({"type": "Reserved", "show": "aida", "seat": 7})]
    );
}

#[test]
fn the_error_of_the_fuel_names_the_setting_with_which_the_command_succeeds() {
    let failure = Seats::new().text("CALL fill('aida', 0, 1000)").unwrap_err();
    assert!(["'module_fuel'", "LazyLock"].iter().all(|it| failure.message.contains(it)));
    let mut raised = Seats::new().module_fuel(20_000_000);
    raised.text("CALL fill('aida', 0, 1000)").unwrap();
    let failure = raised.text("CALL fill('tosca', 0, 2000)").unwrap_err();
    assert!(failure.message.contains("has 20000000 units of fuel"), "{failure}");
}

#[test]
fn a_command_fails_by_its_fuel_as_it_does_beside_the_catalog_and_a_job_does_the_work() {
    let mut seats = Seats::new();
    let failure = seats.text("CALL fill('aida', 0, 1000)").unwrap_err();
    assert!(failure.message.contains("has 10000000 units of fuel"), "{failure}");
    assert!(seats.fuel_used() > 15_000_000 && seats.store.pairs().count() == 0);
    seats.assert_replays();
    let mut seats = seats.beside(false);
    seats.text("CALL fill('aida', 0, 1000)").unwrap();
    let mut seats = seats.beside(true);
    seats.text("CALL clear('aida')").unwrap();
    assert_eq!((seats.run_jobs(), seats.store.pairs().count()), (Ok(6), 0));
}

#[test]
fn an_index_that_a_version_adds_without_a_migration_is_built() {
    let mut seats = Seats::new();
    seats.text("CALL fill('aida', 0, 300)").unwrap();
    assert_eq!(seats.check(), Ok(Vec::new()));
    let seats = seats.activate::<second::Module>().unwrap();
    assert_eq!(seats.store.pairs().filter(|(key, _)| key[0] == 4).count(), 300);
    assert_eq!(seats.check(), Ok(Vec::new()));
}

/// A store that counts its calls and the rows that they return.
struct Counting<'s>(&'s MemoryStore, Cell<usize>);

impl ReadStore for Counting<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.1.set(self.1.get() + 1);
        self.0.get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.0.scan(low, high, reverse, max_rows);
        self.1.set(self.1.get() + 1 + page.pairs.len());
        page
    }
}

fn condition(column: u32, operator: Operator, value: impl Into<Value>) -> Constraint {
    Constraint { column, operator, value: value.into() }
}

/// Returns the rows of `seats.seats`, and the work for them.
fn select(store: &MemoryStore, conditions: &[Constraint]) -> (Vec<Vec<Value>>, usize) {
    let (store, name) = (Counting(store, Cell::new(0)), RelationName::new("seats", "seats"));
    let (mut rows, mut cursor) = (Vec::new(), None::<Vec<u8>>);
    loop {
        let page =
            first::Module::scan(&Context::default(), &store, &name, conditions, cursor.as_deref());
        let page = page.unwrap();
        rows.extend(page.rows);
        cursor = page.next;
        if cursor.is_none() {
            return (rows, store.1.get());
        }
    }
}

#[test]
fn a_condition_on_a_key_or_an_index_reads_as_much_of_a_large_table_as_of_a_small_one() {
    use Operator::{Eq, Ge, Lt};
    let work = |seats: u32| {
        let mut store = MemoryStore::default();
        for seat in 0..seats {
            let ticket = Seat { guest: format!("guest {seat}"), user: 0 };
            first::SEATS.put(&mut store, &("aida".into(), seat), &ticket);
        }
        let show = condition(0, Eq, "Aida");
        [
            vec![show.clone(), condition(1, Eq, 77u32)],
            vec![show.clone(), condition(1, Ge, 70u32), condition(1, Lt, 73u32)],
            vec![condition(2, Eq, "guest 77")],
            vec![condition(0, Eq, "x".repeat(5000))],
        ]
        .map(|conditions| select(&store, &conditions))
        .map(|(rows, work)| (rows.len(), work))
    };
    // One read of the third lookup tells that the index is complete.
    assert_eq!(work(100), [(1, 5), (3, 7), (1, 7), (0, 0)]);
    assert_eq!(work(10_000), work(100));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..<_>::default() })]

    #[test]
    fn a_lookup_misses_no_row_whatever_the_case_of_its_text(
        stored in prop::collection::vec(("[aAbB_\0ä]{0,3}", 0..4u32, "[aAzZ]{0,2}"), 0..60),
        show in prop::option::of("[aAbB_\0ä]{0,3}"),
        guest in prop::option::of("[aAzZ]{0,2}"),
        seats in prop::collection::vec((0..5usize, 0..5u32), 0..3),
    ) {
        use Operator::{Eq, Ge, Gt, Le, Lt};
        let mut store = MemoryStore::default();
        for (show, seat, guest) in stored {
            first::SEATS.put(&mut store, &(show, seat), &Seat { guest, user: 0 });
        }
        let texts = [(0, show), (2, guest)].into_iter();
        let texts = texts.filter_map(|(column, text)| Some(condition(column, Eq, text?)));
        let numbers =
            seats.into_iter().map(|(at, seat)| condition(1, [Eq, Ge, Gt, Le, Lt][at], seat));
        let conditions: Vec<_> = texts.chain(numbers).collect();
        let holds = |row: &[Value], it: &Constraint| match (&row[it.column as usize], &it.value) {
            (Value::Text(own), Value::Text(wanted)) => own.eq_ignore_ascii_case(wanted),
            (Value::UInt(own), Value::UInt(wanted)) => match it.operator {
                Eq => own == wanted,
                Ge => own >= wanted,
                Gt => own > wanted,
                Le => own <= wanted,
                Lt => own < wanted,
            },
            other => panic!("{other:?}"),
        };
        let filtered = |given: &[Constraint]| {
            let rows = select(&store, given).0.into_iter();
            let rows = rows.filter(|row| conditions.iter().all(|it| holds(row, it)));
            let mut rows: Vec<_> = rows.map(|row| row.pack()).collect();
            rows.sort();
            rows
        };
        prop_assert_eq!(filtered(&conditions), filtered(&[]));
    }
}
