//! Tests the imports that no module of that commit calls, with the test module of `wasm`.
#![allow(clippy::unwrap_used)]

use guest::guest_with;
use quorate_wire::{Codec, Description, Reply};

use crate::storage::StateStore;
use crate::storage::state::MemoryState;
use crate::types::Outcome;

#[path = "../../../layers/machine/src/wasm/testing/guest.rs"]
mod guest;
use crate::wasm::{EntryContext, EntryRun, Overlay, Runtime, RuntimeOptions};

/// The changes that give the test module the old interface.
#[rustfmt::skip]
const CHANGES: [(&str, &str); 21] = [
    (r#"(field "id" u64) (field "database""#, r#"(field "id" u64) (field "user" string) (field "database""#),
    (r#"(field "caller" $caller)"#, r#"(field "caller" string)"#),
    (r#"(case "http" (list u8))"#, ""),
    (r#"(case "listing" (list u8))"#, ""),
    (r#"(case "read" (list string)) (case "write" $writing')"#, ""),
    (r#"(case "read" (list string)) (case "write" $writing)"#, ""),
    (r#"(param "documents" (list $document'))"#, ""),
    (r#"(param "documents" (list $document))"#, ""),
    ("(param $ptr i32) (param $len i32) (param i32 i32)", "(param i32 i32) (param $ptr i32) (param $len i32)"),
    (r#"(param "relation" $relation-name')"#, r#"(param "relation" string)"#),
    (r#"(param "relation" $relation-name)"#, r#"(param "relation" string)"#),
    (r#""scan") (param i32 i32 i32 i32 i32 "#, r#""scan") (param "#),
    (r#"(export "http-failure" (func"#, r#"(export "a" (func"#),
    (r#"(export "run-job" (func"#, r#"(export "b" (func"#),
    (r#"(export "relation" (func"#, r#"(export "c" (func"#),
    (r#"(param "max-rows" u32) (result $deletion)"#, "(result u64)"),
    ("$delete-range (param i32 i32 i32 i32 i32 i32)", "$delete-range (param i32 i32 i32 i32) (result i64)"),
    ("(call $delete-range", "(i64.store (i32.const 2560) (call $delete-range"),
    ("(i32.const -1) (i32.const 2560))", "))"),
    // An old description without relations has another version, and lacks the last three bytes.
    (r#"(data (i32.const 8192) "\02"#, r#"(data (i32.const 8192) "\01"#),
    ("(i32.const 1028) (i32.const 23)", "(i32.const 1028) (i32.const 20)"),
];

#[test]
fn an_old_module_deletes_a_whole_range_and_gets_its_context() {
    let description = Description::new("m", "1.0.0", 1);
    let change = |text: String, (from, to): (&str, &str)| {
        assert!(text.contains(from), "{from}");
        text.replace(from, to)
    };
    let file = guest_with(&description, |text| CHANGES.into_iter().fold(text, change));
    let module = Runtime::new(RuntimeOptions { read_slots: 1 }).unwrap().load(&file).unwrap();
    assert_eq!(module.packed_description(), &description.pack());
    let mut run = EntryRun::new(&module, description.limits, "m/".into());
    let mut overlay = Overlay::new(MemoryState::new().view());
    let mut apply = |command: &str| {
        let context = EntryContext { index: 2, ..EntryContext::default() };
        match run.apply(&mut overlay, context, command.as_bytes()).unwrap().0 {
            Outcome::Applied(reply) => Reply::unpack(&reply).unwrap(),
            other => panic!("{command}: {other:?}"),
        }
    };
    for put in ["pa1", "pb2", "pc3"] {
        apply(put);
    }
    assert_eq!(apply("Dac"), Reply::affected(2));
    assert_eq!((apply("gb"), apply("gc")), (Reply::done(), Reply::bytes(b"3".to_vec())));
    assert_eq!(apply("c"), Reply::bytes(vec![0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0]));
}
