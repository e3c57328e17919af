//! Tests of the interfaces `parts` and `turns`.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use bytes::Bytes;

use super::interfaces::{apply, changed};
use crate::types::{Level, Outcome, Rejection};
use crate::wasm::testing::{MapView, read_call};
use crate::wasm::{
    Asked, ClientSession, Document, Evaluation, Given, Module, ReadAs, ReadError, Request,
};

const IMPORTS: &str = r#"(import "quorate:parts/parts@0.2.2" (instance $parts
    (type $h (record (field "is-held" bool) (field "optional-bytes-max" (option u64))))
    (export "reading" (type $reading (eq $h)))
    (type $r (record (field "location" string) (field "start" u64) (field "end" u64)))
    (export "range" (type $range (eq $r)))
    (type $p (variant (case "bytes" (list u8)) (case "copy" $range)))
    (export "part" (type $part (eq $p)))
    (export "read-as" (func (param "location" string) (param "how" $reading)))
    (export "size" (func (param "location" string) (result (option u64))))
    (export "slice" (func (param "of" $range) (result (list u8))))
    (export "find" (func (param "within" $range) (param "bytes" (list u8)) (result (option u64))))
    (export "splice" (func (param "location" string) (param "parts" (list $part))))))
  (import "quorate:turns/turns@0.2.2" (instance $turns
    (export "take" (func (param "key" (list u8)) (result bool)))
    (export "waiting" (func (result (list (list u8)))))
    (export "serve" (func (param "index" u32)))))
  (core module $Libc"#;

const LOWERED: &str = r#"(core func $read-as (canon lower (func $parts "read-as") (memory $memory)))
  (core func $size (canon lower (func $parts "size") (memory $memory)))
  (core func $slice (canon lower (func $parts "slice") (memory $memory) (realloc $realloc)))
  (core func $find (canon lower (func $parts "find") (memory $memory)))
  (core func $splice (canon lower (func $parts "splice") (memory $memory)))
  (core func $take (canon lower (func $turns "take") (memory $memory)))
  (core func $waiting (canon lower (func $turns "waiting") (memory $memory) (realloc $realloc)))
  (core func $serve (canon lower (func $turns "serve")))
  (core module $Main
    (import "host" "read-as" (func $read-as (param i32 i32 i32 i32 i64)))
    (import "host" "size" (func $size (param i32 i32 i32)))
    (import "host" "slice" (func $slice (param i32 i32 i64 i64 i32)))
    (import "host" "find" (func $find (param i32 i32 i64 i64 i32 i32 i32)))
    (import "host" "splice" (func $splice (param i32 i32 i32 i32)))
    (import "host" "take" (func $take (param i32 i32) (result i32)))
    (import "host" "waiting" (func $waiting (param i32)))
    (import "host" "serve" (func $serve (param i32)))"#;

const LINKED: &str = r#"(with "host" (instance
    (export "read-as" (func $read-as)) (export "size" (func $size)) (export "slice" (func $slice))
    (export "find" (func $find)) (export "splice" (func $splice)) (export "take" (func $take))
    (export "waiting" (func $waiting)) (export "serve" (func $serve))"#;

/// The locations `old` and `new`; two parts, the bytes `new` and the range 2..5 of `old`; the
/// document `new` without content; and a result that writes it for the command `new`.
const DATA: &str = r#"(data (i32.const 12288) "oldnew")
    (data (i32.const 12320) "\00\00\00\00\00\00\00\00\03\30\00\00\03")
    (data (i32.const 12352) "\01\00\00\00\00\00\00\00\00\30\00\00\03\00\00\00\02")
    (data (i32.const 12376) "\05")
    (data (i32.const 12400) "\03\30\00\00\03")
    (data (i32.const 12420) "\04")
    (data (i32.const 12440) "\70\30\00\00\01\00\00\00\01\00\00\00\03\30\00\00\03")
    (table $grown"#;

/// New first characters of a request. `$n` is the digit after it. 16384 has the results of imports.
const RUN: &str = r#"(local $arg i32) (local $n i32)
    (local.set $n (i32.and (i32.load8_u offset=1 (local.get $ptr)) (i32.const 15)))
    (if (call $is (i32.const 0x31) (local.get $ptr)) (then
      (call $read-as (i32.const 12288) (i32.const 3) (i32.const 1) (i32.const 1) (i64.const 9))
      (call $size (i32.const 12288) (local.get $n) (i32.const 16384))
      (return (call $number))))
    (if (call $is (i32.const 0x32) (local.get $ptr)) (then
      (call $slice (i32.const 12288) (i32.const 3) (i64.const 2) (i64.extend_i32_u (local.get $n))
        (i32.const 16384))
      (return (call $command (i32.load (i32.const 16384)) (i32.load (i32.const 16388))))))
    (if (call $is (i32.const 0x33) (local.get $ptr)) (then
      (call $find (i32.const 12288) (i32.const 3) (i64.extend_i32_u (local.get $n)) (i64.const 8)
        (i32.const 12291) (i32.const 3) (i32.const 16384))
      (return (call $number))))
    (if (call $is (i32.const 0x34) (local.get $ptr)) (then
      (call $splice (i32.const 12291) (i32.const 3) (i32.const 12320) (i32.const 2))
      (return)))
    (if (call $is (i32.const 0x35) (local.get $ptr)) (then
      (drop (call $take (i32.const 12288) (i32.const 3)))
      (i32.store (i32.const 16384) (call $take (i32.const 12288) (local.get $n)))
      (return (call $command (i32.const 16384) (i32.const 1)))))
    (if (call $is (i32.const 0x36) (local.get $ptr)) (then
      (call $waiting (i32.const 16384))
      (call $serve (local.get $n))
      (local.set $n (i32.add (i32.load (i32.const 16384)) (i32.mul (local.get $n) (i32.const 8))))
      (return (call $command (i32.load (local.get $n)) (i32.load offset=4 (local.get $n))))))
    (local.set $n (i32.const 0))"#;

/// `$number` returns the lowest byte of an optional number as the command, or no byte.
const FUNCTIONS: &str = "(func $command (param $ptr i32) (param $len i32)
      (global.set $failed (i32.const 0))
      (global.set $is-command (i32.const 1))
      (call $raw (local.get $ptr) (local.get $len)))
    (func $number (call $command (i32.const 16392) (i32.load8_u (i32.const 16384))))
    (func $recurse";

const EVALUATE: &str = "(param $len i32) (param i32 i32) (result i32)
      (call $run (local.get $ptr) (local.get $len))";
const WRITE: &str =
    "(if (call $is (i32.const 0x34) (local.get $ptr)) (then (return (i32.const 12416))))";

fn module() -> Arc<Module> {
    changed(&[
        ("(core module $Libc", IMPORTS),
        ("(core module $Main", LOWERED),
        ("(with \"host\" (instance", LINKED),
        ("(table $grown", DATA),
        ("(local $arg i32) (local $n i32)", RUN),
        ("(func $recurse", FUNCTIONS),
        (EVALUATE, &format!("{EVALUATE} {WRITE}")),
    ])
    .unwrap()
}

fn evaluate(module: &Module, text: &str, given: &Given) -> (Result<Evaluation, ReadError>, Asked) {
    let call = read_call(Arc::new(MapView::default()));
    let session = ClientSession { id: 1, database: None };
    let request = Request::Text(text.to_owned());
    let (result, asked, _) = module.evaluate_round(call, &session, &request, &[], given.clone());
    (result, asked)
}

fn command(bytes: &'static [u8]) -> Result<Evaluation, ReadError> {
    Ok(Evaluation::Command(Bytes::from_static(bytes)))
}

#[test]
fn a_held_document_is_measured_sliced_searched_and_spliced() {
    let module = module();
    assert_eq!(module.needs().level, Level::FOURTH);
    let old = Document { location: "old".to_owned(), content: Some("new, new".into()) };
    let given = Given { documents: vec![old], ..Given::default() };
    let result = |text| evaluate(&module, text, &given).0;
    let how = ReadAs { is_held: true, optional_bytes_max: Some(9) };
    assert_eq!(evaluate(&module, "13", &given).1.readings["old"], how);
    assert_eq!([result("13"), result("12")], [command(&[8]), command(&[])]);
    assert_eq!([result("28"), result("22")], [command(b"w, new"), command(b"")]);
    let found = [result("30"), result("31"), result("36")];
    assert_eq!(found, [command(&[0]), command(&[5]), command(&[])]);
    for outside in ["29", "21", "39"] {
        assert!(result(outside).unwrap_err().to_string().contains("range"), "{outside}");
    }
    let (Ok(Evaluation::Write(writing)), asked) = evaluate(&module, "40", &given) else {
        panic!("no writing")
    };
    assert_eq!(writing.documents, [("new".to_owned(), Bytes::from("neww, "))]);
    assert_eq!(Vec::from_iter(asked.sources), ["old"]);
    // The same instance has forgotten the document.
    assert!(evaluate(&module, "40", &Given::default()).0.is_err());
}

#[test]
fn a_call_asks_for_one_turn_and_serves_only_requests_that_wait() {
    let module = module();
    let waiting = [b"a", b"b"].map(|packed| Arc::new(Request::Http(packed.to_vec()))).to_vec();
    let having = |key: &'static str| Given {
        turn: Some(key.into()),
        waiting: waiting.clone(),
        ..<_>::default()
    };
    for given in [Given::default(), having("other")] {
        let (result, asked) = evaluate(&module, "53", &given);
        assert_eq!((result, asked.turn), (command(&[0]), Some("old".into())));
    }
    assert_eq!(evaluate(&module, "53", &having("old")), (command(&[1]), Asked::default()));
    let (result, asked) = evaluate(&module, "61", &having("old"));
    assert_eq!((result, Vec::from_iter(asked.served)), (command(b"b"), vec![1]));
    for (text, words) in [("52", "one turn"), ("62", "no request waits")] {
        let error = evaluate(&module, text, &having("old")).0.unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
    }
    for command in ["13", "28", "30", "40", "53", "60"] {
        assert_eq!(apply(&module, command.as_bytes()), Outcome::Rejected(Rejection::Aborted));
    }
}
