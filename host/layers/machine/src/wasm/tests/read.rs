//! Tests of read-only calls.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_wire::{
    Body, BodyPart, ColumnType, Failure, HttpAnswer, Limits, RelationColumn, RelationName, Value,
};

use crate::wasm::idle::ALL_IDLE_MAX;
use crate::wasm::program::thread_time;
use crate::wasm::testing::{
    BrokenView, MapView, PREFIX, context, description, guest, guest_with, module, read_call,
    runtime,
};
use crate::wasm::{
    ClientSession, EntryRun, Evaluation, Module, Overlay, ReadCall, ReadError, Request, Runtime,
    RuntimeOptions,
};

fn session() -> ClientSession {
    ClientSession { id: 1, database: Some("d".into()) }
}

fn evaluate_on(module: &Module, call: ReadCall, request: &str) -> Result<Evaluation, ReadError> {
    module.evaluate(call, &session(), &Request::Text(request.into()), &[])
}

fn evaluate(request: &str) -> Result<Evaluation, ReadError> {
    let view = MapView::of([("m/a", "1"), ("m/b", "2")], 9);
    evaluate_on(&module(), read_call(Arc::new(view)), request)
}

#[test]
fn a_write_or_an_event_in_a_read_only_call_traps() {
    for request in ["pav", "da", "Daz", "exy", "qjpav"] {
        match evaluate(request) {
            Err(ReadError::Trap(why)) => assert!(why.contains("read-only"), "{request}: {why}"),
            other => panic!("{request}: {other:?}"),
        }
    }
}

#[test]
fn a_trap_a_refusal_and_a_limit_are_told_apart() {
    assert!(matches!(evaluate("t"), Err(ReadError::Trap(_))));
    assert!(matches!(evaluate("r"), Err(ReadError::Trap(_))));
    assert!(matches!(evaluate("j"), Err(ReadError::Trap(_))));
    for (request, code, number) in [
        ("k", 1153, "a key: at most 4096 bytes"),
        ("saz\0", 1153, "the rows of a page: at most 1024"),
        ("m", 1041, "1073741824 bytes"),
    ] {
        let failure = evaluate(request).unwrap_err().failure();
        assert!(failure.code == code && failure.message.contains(number), "{failure}");
    }
    let refused = Failure::new(1050, "42S01", "refused");
    assert_eq!(evaluate("f"), Err(ReadError::Failure(refused.clone())));
    assert_eq!(evaluate("f").unwrap_err().failure(), refused);
}

#[test]
fn an_unreadable_state_is_a_fault() {
    let error = evaluate_on(&module(), read_call(Arc::new(BrokenView)), "ga").unwrap_err();
    assert!(matches!(error, ReadError::Fault(_)), "{error:?}");
}

#[test]
fn a_deadline_ends_an_endless_call() {
    let deadline = Instant::now() + Duration::from_millis(50);
    let call = ReadCall { deadline, ..read_call(Arc::new(MapView::default())) };
    assert_eq!(evaluate_on(&module(), call, "l"), Err(ReadError::Deadline));
    assert!(Instant::now() >= deadline);
}

#[test]
fn a_limit_of_processor_time_ends_an_endless_call_long_before_its_deadline() {
    let (module, limit) = (module(), Duration::from_millis(20));
    let call = ReadCall { processor_time: Some(limit), ..read_call(Arc::new(MapView::default())) };
    let (deadline, before) = (call.deadline, thread_time());
    assert_eq!(evaluate_on(&module, call, "l"), Err(ReadError::Deadline));
    assert!(thread_time() - before >= limit);
    assert!(Instant::now() < deadline);
}

#[test]
fn a_cancelled_call_ends_long_before_its_deadline() {
    let call = read_call(Arc::new(MapView::default()));
    let (cancel, deadline) = (call.cancel.clone(), call.deadline);
    std::thread::scope(|scope| {
        let endless = scope.spawn(|| evaluate_on(&module(), call, "l"));
        cancel.cancel();
        assert_eq!(endless.join().unwrap(), Err(ReadError::Deadline));
    });
    assert!(Instant::now() < deadline);
}

#[test]
fn calls_wait_for_a_slot_and_endless_ones_do_not_keep_it() {
    let module = runtime().load(&guest()).unwrap();
    std::thread::scope(|scope| {
        let evaluate = |after, text| {
            let deadline = Instant::now() + Duration::from_millis(after);
            let call = ReadCall { deadline, ..read_call(Arc::new(MapView::default())) };
            let module = &module;
            scope.spawn(move || evaluate_on(module, call, text))
        };
        // Two calls take both slots for some time. Further calls wait for a slot, or end at their
        // own deadlines.
        let endless: Vec<_> = (0..2).map(|_| evaluate(400, "l")).collect();
        let others: Vec<_> = (0..6).map(|_| evaluate(60_000, "ga")).collect();
        for thread in endless {
            assert_eq!(thread.join().unwrap(), Err(ReadError::Deadline));
        }
        for thread in others {
            assert!(matches!(thread.join().unwrap(), Ok(Evaluation::Reply(_))));
        }
    });
}

#[test]
fn evaluate_gives_a_reply_or_a_command() {
    let Ok(Evaluation::Reply(reply)) = evaluate("ga") else { panic!("no reply") };
    assert_eq!(reply.body, Body::Bytes(b"1".to_vec()));
    assert_eq!(evaluate("Cpav").unwrap(), Evaluation::Command("pav".into()));
    let call = read_call(Arc::new(MapView::default()));
    let bytes = Request::Bytes(b"Cx".to_vec());
    let command = module().evaluate(call, &session(), &bytes, &[]).unwrap();
    assert_eq!(command, Evaluation::Command("x".into()));
    // A trapped instance is dropped, so the next call works.
    assert!(matches!(evaluate("x"), Err(ReadError::Trap(_))));
    assert!(matches!(evaluate("ga"), Ok(Evaluation::Reply(_))));
}

#[test]
fn a_relation_is_read_page_by_page() {
    let call = || read_call(Arc::new(MapView::default()));
    let find = |name| module().relation(call(), &RelationName::new("test", name)).unwrap();
    assert_eq!(find("nothing"), None);
    let relation = find("NAMES").unwrap();
    let (rows, next) = module().scan(call(), &relation, &[], None).unwrap();
    assert_eq!(rows, [[Value::from("one")]]);
    let (rows, next) = module().scan(call(), &relation, &[], next.as_deref()).unwrap();
    assert_eq!((rows, next), (vec![vec![Value::from("two")]], None));
}

#[test]
fn rows_of_another_width_than_described_are_an_error_that_names_the_relation() {
    let mut wider = description();
    wider.relations[0].columns.push(RelationColumn::new("age", ColumnType::UInt));
    let module = runtime().load(&guest_with(&wider, |text| text)).unwrap();
    let call = read_call(Arc::new(MapView::default()));
    let error = module.scan(call, &wider.relations[0], &[], None).unwrap_err().failure();
    assert_eq!(error.code, 1105);
    let told = "rows of system table 'test.names' are not 2 columns wide";
    assert!(error.message.contains(told), "{error}");
    // The module still answers further calls.
    let evaluated = evaluate_on(&module, read_call(Arc::new(MapView::default())), "Cx");
    assert_eq!(evaluated, Ok(Evaluation::Command("x".into())));
}

#[test]
fn a_sound_state_has_no_findings() {
    let call = read_call(Arc::new(MapView::default()));
    assert_eq!(module().check(call, None), Ok((vec![], None)));
}

#[test]
fn a_failure_becomes_an_answer_in_the_form_of_the_module() {
    let call = read_call(Arc::new(MapView::default()));
    let failure = Failure::new(1146, "42S02", "no such table");
    let answer = module().http_failure(call, &failure).unwrap();
    let body = vec![BodyPart::Bytes(failure.message.into_bytes())];
    assert_eq!(answer, HttpAnswer { body, ..HttpAnswer::new(200) });
}

#[test]
fn idle_instances_of_many_modules_leave_a_slot_for_each_call() {
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 }).unwrap();
    let compiled = tempfile::tempdir().unwrap();
    let (runtime, file) = (runtime.with_artefact_directory(compiled.path()), guest());
    let ask = |module: &Module| evaluate_on(module, read_call(Arc::new(MapView::default())), "c");
    let mut modules = Vec::new();
    for _ in 0..ALL_IDLE_MAX + 2 {
        let module = runtime.load(&file).unwrap();
        ask(&module).unwrap();
        modules.push(module);
    }
    assert_eq!(ask(&modules[0]), ask(&modules[ALL_IDLE_MAX]));
}

#[test]
fn an_evaluation_is_stateless_only_until_it_reads() {
    let module = module();
    let is_stateless = |text: &str| {
        let call = read_call(Arc::new(MapView::default()));
        let request = Request::Text(text.into());
        module.evaluate_round(call, &session(), &request, &[], <_>::default()).2.is_stateless
    };
    assert_eq!(["Cpa1", "ga", "Cpa1", "f"].map(is_stateless), [true, false, true, true]);
}

#[test]
fn memory_is_charged_before_a_call_gets_it() {
    type Meter = Box<dyn FnMut(usize) -> Result<(), Failure> + Send + Sync>;
    fn refusal(bytes: usize) -> Failure {
        Failure::new(1037, "HY001", bytes.to_string())
    }
    fn meter() -> Meter {
        Box::new(|bytes| if bytes > 8 << 20 { Err(refusal(bytes)) } else { Ok(()) })
    }
    let runtime = runtime();
    runtime.meter_reads(Arc::new(meter));
    let module = runtime.load(&guest()).unwrap();

    // The memory grows by a mebibyte at a time.
    let ended = evaluate_on(&module, read_call(Arc::new(MapView::default())), "m");
    assert_eq!(ended, Err(ReadError::Failure(refusal(9 << 20))));

    // A trial is charged for its memory and its writes. An outcome must not depend on a meter.
    let limits = Limits { fuel: 1_000_000_000, memory_bytes: 32 << 20 };
    for command in [b"m".as_slice(), b"wa"] {
        let has_outcome = |mut run: EntryRun| {
            let mut overlay = Overlay::new(Arc::new(MapView::default()));
            run.apply(&mut overlay, context(), command).is_ok()
        };
        let run = || EntryRun::new(&module, limits, PREFIX.into());
        assert_eq!((has_outcome(run()), has_outcome(run().on_trial())), (true, false));
    }
}
