//! Tests of watched queries in the SDK.

#![allow(clippy::unwrap_used)]

use std::cell::Cell;

use quorate_guest::testing::{Harness, MemoryStore, Watch, json};

use super::*;

type Board = Harness<first_version::Module>;

const SECOND_US: u64 = 1_000_000;

/// Takes all new results of a watch: their JSON, or the messages of failures.
fn results<M: Machine>(watch: &mut Watch, harness: &mut Harness<M>) -> Vec<String> {
    let results = std::iter::from_fn(|| watch.next(harness));
    results.map(|it| it.map_or_else(|failure| failure.message, |json| json.to_string())).collect()
}

fn put<M: Machine>(board: &mut Harness<M>, id: u32, value: u32) {
    board.call("put", json!({"id": id, "group": 0, "value": value})).unwrap();
}

/// Has the mistakes and the jobs that `board` lacks.
#[service]
mod alarms {
    use super::*;

    #[table(id)]
    const ENDS: Table<u32, u64> = Table::new(1);
    const EXPIRIES: JobQueue<u32, u64> = JobQueue::new("expiries");

    #[command]
    fn set(context: &Context, store: &mut dyn WriteStore, id: u32, seconds: u64) {
        let end_us = context.time_us + seconds * SECOND_US;
        context.valid_until(0);
        ENDS.put(store, &id, &end_us);
        EXPIRIES.put(store, &id, end_us, &seconds);
    }

    #[job(EXPIRIES)]
    fn expire(_: &Context, store: &mut dyn WriteStore, id: u32, _: u64) -> Result<(), Failure> {
        ENDS.delete(store, &id);
        Ok(())
    }

    #[query]
    fn forgetful(context: &Context, store: &dyn ReadStore, id: u32) -> Option<bool> {
        ENDS.get(store, &id).map(|end_us| context.time_us >= end_us)
    }

    #[query]
    fn all_over(context: &Context, store: &dyn ReadStore) -> Result<(), Failure> {
        let ends = ENDS.iter(store).filter(|(_, end_us)| context.time_us < *end_us);
        match ends.inspect(|(_, end_us)| context.valid_until(*end_us)).count() {
            0 => Ok(()),
            count => Err(Failure::of(errors::BUSY, format!("{count} left"))),
        }
    }
}

#[test]
fn a_watch_has_the_first_result_and_then_each_that_differs() {
    let mut board = Board::new();
    let mut note = board.watch("get", json!({"id": 1}));
    let mut group = board.watch("in_group", json!({"group": 0}));
    for (id, value) in [(1, 5), (2, 7), (1, 5), (1, 6)] {
        put(&mut board, id, value);
    }
    assert_eq!(results(&mut note, &mut board), ["null", "5", "6"]);
    assert_eq!(results(&mut group, &mut board), ["[]", "[1]", "[1,2]"]);

    board.call("clear", json!({"from": 0, "to": 2})).unwrap();
    assert_eq!(results(&mut note, &mut board), ["null"]);
    assert_eq!(results(&mut group, &mut board), ["[2]"]);
    assert_eq!(board.check().unwrap(), []);
}

#[test]
fn a_failure_is_a_result_and_a_command_is_not_run() {
    let mut board = Board::new();
    let mut note = board.watch("must", json!({"id": 1}));
    put(&mut board, 1, 5);
    let mut command = board.watch("delete", json!({"id": 1}));
    assert!(errors::INVALID_ARGUMENT.is(&command.next(&mut board).unwrap().unwrap_err()));
    assert_eq!(results(&mut note, &mut board), ["there is no note 1", "5"]);
}

#[test]
fn a_watch_keeps_its_caller_and_sees_new_rights() {
    let mut board = Board::new();
    board.accounts.add_user(100, "ann");
    let root = std::mem::replace(&mut board.caller, board.accounts.caller(100, &[]));
    let mut mine = board.watch("mine", json!({}));
    let mut is_admin = board.watch("is_admin", json!({}));
    put(&mut board, 1, 5);
    board.caller = root;
    put(&mut board, 2, 7);
    board.accounts.grant("SECURITY", 100);
    assert_eq!(results(&mut mine, &mut board), ["[]", r#"[{"id":1,"value":5}]"#]);
    assert_eq!(results(&mut is_admin, &mut board), ["false", "true"]);
}

#[test]
fn a_watch_goes_on_in_the_next_version() {
    let mut board = Board::new();
    put(&mut board, 1, 5);
    let mut note = board.watch("get", json!({"id": 1}));
    let mut count = board.watch("count", json!({}));
    let mut next = board.activate::<second_version::Module>().unwrap();
    put(&mut next, 1, 6);
    assert_eq!(results(&mut note, &mut next), ["5", "1000005", "1000006"]);
    assert_eq!(count.next(&mut next), Some(Ok(json!(1))));
    assert!(errors::NOT_FOUND.is(&count.next(&mut next).unwrap().unwrap_err()));
}

#[test]
fn a_result_changes_at_the_time_that_its_query_has_named() {
    let mut board = Board::new();
    let mut is_leased = board.watch("is_leased", json!({"id": 1}));
    board.call("lease", json!({"id": 1, "ms": 1000})).unwrap();
    board.time_us += SECOND_US - 1;
    assert_eq!(results(&mut is_leased, &mut board), ["false", "true"]);
    board.time_us += 1;
    assert_eq!(results(&mut is_leased, &mut board), ["false"]);
}

#[test]
fn the_earliest_time_counts_also_if_the_query_fails() {
    let mut alarms = Harness::<alarms::Module>::new();
    for (id, seconds) in [(1, 2), (2, 1), (3, 3)] {
        alarms.call("set", json!({"id": id, "seconds": seconds})).unwrap();
    }
    let mut all_over = alarms.watch("all_over", json!({}));
    alarms.time_us += SECOND_US;
    assert_eq!(results(&mut all_over, &mut alarms), ["3 left", "2 left"]);
}

#[test]
fn a_query_that_reads_the_clock_and_names_no_time_runs_again_after_a_second() {
    let mut alarms = Harness::<alarms::Module>::new();
    let mut is_over = alarms.watch("forgetful", json!({"id": 1}));
    alarms.call("set", json!({"id": 1, "seconds": 1})).unwrap();
    alarms.time_us += SECOND_US;
    assert_eq!(results(&mut is_over, &mut alarms), ["null", "false", "true"]);

    assert_eq!(alarms.run_jobs(), Ok(1));
    assert_eq!(results(&mut is_over, &mut alarms), ["null"]);
}

#[test]
fn only_a_query_with_a_context_asks_the_host_for_it() {
    let asks = |statement| {
        let (context, has_asked) = (Context::default(), Cell::new(false));
        let fetch = || {
            has_asked.set(true);
            &context
        };
        let (session, store) = (Session { id: 1, database: None }, MemoryStore::default());
        let request = Request::Text(statement);
        first_version::Module::evaluate_lazily(&session, &fetch, &store, request, &[]).unwrap();
        has_asked.get()
    };
    assert_eq!(["CALL get(1)", "CALL put(1, 0, 5)", "CALL mine()"].map(asks), [false, false, true]);
}
