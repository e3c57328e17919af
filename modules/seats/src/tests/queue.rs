//! Tests of the SDK's macros with a queue of tasks, which needs what seats do not.

use quorate_guest::testing::Harness;
use quorate_guest::*;

#[derive(Debug, Clone, Copy, PartialEq, Data, Codec, Key)]
enum State {
    Waiting,
    Done,
}

#[derive(Debug, Clone, PartialEq, Data, Codec)]
struct Task {
    state: State,
    priority: i32,
}

#[service]
mod tasks {
    use super::*;

    #[index(state, priority)]
    const BY_STATE: Index<u64, Task, (State, i32)> = Index::new(2);
    #[table(id)]
    const TASKS: IndexedTable<u64, Task> = IndexedTable::new(1, &[&BY_STATE]);

    #[command]
    fn put(store: &mut dyn WriteStore, id: u64, state: State, priority: i32) {
        TASKS.put(store, &id, &Task { state, priority });
    }

    /// Returns the waiting tasks with at least this priority, the most urgent one first.
    #[query]
    fn urgent(store: &dyn ReadStore, least: i32) -> Vec<u64> {
        let range = (State::Waiting, least)..=(State::Waiting, i32::MAX);
        BY_STATE.keys_range(store, range).rev().collect()
    }

    #[query]
    fn patch(note: Option<Option<String>>) -> String {
        format!("{note:?}")
    }
}

fn post(tasks: &mut Harness<tasks::Module>, call: &str, body: &str) -> String {
    let path = format!("/{call}");
    let request = HttpRequest { method: "POST".into(), path, body: body.into(), ..<_>::default() };
    let answer = tasks.http(&request);
    String::from_utf8(tasks.body(&answer)).unwrap()
}

#[test]
fn an_index_on_an_enum_and_a_signed_number_has_ranges_in_both_directions() {
    let mut tasks = Harness::new();
    for task in ["1, 'Waiting', -5", "2, 'Done', 9", "3, 'Waiting', 4", "4, 'Waiting', -6"] {
        tasks.text(&format!("CALL put({task})")).unwrap();
    }
    assert_eq!(post(&mut tasks, "urgent", r#"{"least":-5}"#), "[3,1]");
}

#[test]
fn an_integer_that_javascript_would_round_is_a_string() {
    let mut tasks = Harness::new();
    for id in ["9007199254740992", r#""9007199254740993""#, "9007199254740995", "1e13"] {
        post(&mut tasks, "put", &format!(r#"{{"id":{id},"state":"Waiting","priority":0}}"#));
    }
    assert_eq!(
        post(&mut tasks, "urgent", r#"{"least":0}"#),
        r#"["9007199254740995","9007199254740993",9007199254740992,10000000000000]"#
    );
    let refusal = post(&mut tasks, "urgent", r#"{"least":1e-400}"#);
    assert!(refusal.contains("must be a whole number"), "{refusal}");
}

#[test]
fn null_and_a_missing_member_are_two_values_of_a_nested_option() {
    let mut tasks = Harness::new();
    assert_eq!(post(&mut tasks, "patch", "{}"), r#""None""#);
    assert_eq!(post(&mut tasks, "patch", r#"{"note":null}"#), r#""Some(None)""#);
}

#[service]
mod timers {
    use quorate_guest::*;

    const EXPIRIES: JobQueue<u8, u8> = JobQueue::new("expiries");
    const PINGS: JobQueue<u8, u8> = JobQueue::new("pings").ignoring_leaps();

    #[command]
    fn plan(context: &Context, store: &mut dyn WriteStore) {
        EXPIRIES.put(store, &1, context.time_us + 1, &0);
        PINGS.put(store, &1, context.time_us + 1, &0);
    }

    #[job(EXPIRIES)]
    fn expire(_: &Context, _: &mut dyn WriteStore, _: u8, _: u8) -> Result<(), Failure> {
        Ok(())
    }

    #[job(PINGS)]
    fn ping(_: &Context, _: &mut dyn WriteStore, _: u8, _: u8) -> Result<(), Failure> {
        Ok(())
    }
}

#[test]
fn after_a_leap_only_the_jobs_of_a_queue_that_ignores_it_run() {
    let mut timers = Harness::<timers::Module>::new();
    timers.text("CALL plan()").unwrap();
    timers.store.pause_deletion(Some(timers.time_us));
    timers.time_us *= 2;
    assert_eq!(timers.run_jobs(), Ok(1));

    timers.store.pause_deletion(None);
    assert_eq!(timers.run_jobs(), Ok(1));
}
