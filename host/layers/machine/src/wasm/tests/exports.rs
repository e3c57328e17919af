//! Tests that a trap or a breach of the canonical ABI is the module's, wherever it happens.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use quorate_wire::{Failure, RelationName, errors};

use super::engines::{CODEGENS, apply, entry, installed, judge};
use crate::types::{Level, Outcome, Rejection};
use crate::wasm::testing::hostile::{FAILING_CAST, guest_running};
use crate::wasm::testing::rules::{replaced, rule_with};
use crate::wasm::testing::{MapView, context, description, guest_with, read_call, runtime};
use crate::wasm::{
    ClientSession, Codegen, CompilePriority, LoadError, Module, Overlay, ReadError, Request,
    Verdict,
};

const ABORTED: Outcome = Outcome::Rejected(Rejection::Aborted);

/// Returns the test module with code after a piece of its text. `describe` marks its instance, so
/// `code` can leave that call alone.
fn guest_after(place: &str, code: &str) -> Vec<u8> {
    let describe = "(func (export \"describe\") (result i32)";
    let marked = format!("{describe} (i32.store (i32.const 0) (i32.const 1))");
    let spoiled = format!("{place} (if (i32.eqz (i32.load (i32.const 0))) (then {code}))");
    guest_with(&description(), |text| replaced(text, &[(describe, &marked), (place, &spoiled)]))
}

/// Asserts that each export ends as the module's own failure. All of them get a list.
fn assert_each_export_aborts(module: &Arc<Module>, case: &str) {
    let (mut run, overlay) = (entry(module), &mut Overlay::default());
    assert_eq!(apply(&mut run, "pav"), Ok(ABORTED), "{case}");
    assert_eq!(run.run_job(overlay, context(), b"j", b"pav"), Ok(Err(ABORTED)), "{case}");
    assert_eq!(run.migrate(overlay, context(), 1, Some(b"c")), Ok(Err(ABORTED)), "{case}");
    assert_eq!(run.check(overlay, context(), Some(b"c")), Ok(Err(ABORTED)), "{case}");

    let call = || read_call(Arc::new(MapView::default()));
    let (session, request) = (ClientSession { id: 1, database: None }, Request::Text("ga".into()));
    let errors = [
        module.evaluate(call(), &session, &request, &[]).err(),
        module.scan(call(), &module.description().relations[0], &[], Some(b"c")).err(),
        module.relation(call(), &RelationName::new("a", "b")).err(),
        module.check(call(), Some(b"c")).err(),
        module.http_failure(call(), &Failure::of(errors::OTHER, "no")).err(),
    ];
    for error in errors {
        assert!(matches!(error, Some(ReadError::Trap(_))), "{case}: {error:?}");
    }
}

#[test]
fn a_failure_of_realloc_or_post_return_ends_each_export_as_the_modules_own() {
    let realloc = "(result i32)\n      (local $at i32)";
    let post_return = "(func (export \"done\") (param i32)";
    let import = "(call $line (i32.const 0) (i32.const 0) (i32.const 0))";
    let everywhere = [(realloc, FAILING_CAST), (post_return, FAILING_CAST)];
    let everywhere = everywhere.into_iter().flat_map(|case| CODEGENS.map(|it| (it, case)));
    // The engine's runtime finds these, whatever has compiled the code.
    let breaches = [(realloc, "(return (i32.const -8))"), (post_return, import)];
    for (codegen, (place, code)) in everywhere.chain(breaches.map(|it| (Codegen::Native, it))) {
        let module = installed(codegen, Level::NEWEST, &guest_after(place, code));
        assert_each_export_aborts(&module, &format!("{codegen:?}: {code} in {place}"));
    }
}

#[test]
fn each_breach_of_the_canonical_abi_is_an_outcome() {
    // The letter `f` refuses after the code has run, and `a` asks for a list.
    let breaches = [
        ("a", "(call $get (i32.const -16) (i32.const 64) (i32.const 2560))", "list pointer/length"),
        ("a", "(call $seed (i32.const 2561))", "pointer not aligned"),
        ("a", "(call $seed (i32.const -8))", "pointer out of bounds"),
        ("a", "(call $line (i32.const 9) (i32.const 0) (i32.const 0))", "unexpected discriminant"),
        ("a", "(call $line (i32.const 0) (i32.const -1) (i32.const 9))", "string pointer/length"),
        ("a", "(call $line (i32.const 0) (i32.const 4108) (i32.const 1))", "utf-8"),
        ("f", "(global.set $message-ptr (i32.const -1))", "string pointer/length"),
        ("f", "(global.set $message-len (i32.const 8))", "utf-8"),
        ("-", "(global.set $failed (i32.const 2))", "invalid expected discriminant"),
    ];
    let is_case = |at| format!("(i32.eq (local.get $n) (i32.const {at}))");
    let cases = breaches.iter().enumerate();
    let code =
        cases.clone().map(|(at, (_, code, _))| format!("(if {} (then {code}))", is_case(at)));
    let module = runtime().load(&guest_running("", &code.collect::<String>())).unwrap();
    let mut run = entry(&module);
    for (at, (letter, code, reason)) in cases {
        assert_eq!(apply(&mut run, &letter.repeat(at + 1)), Ok(ABORTED), "{code}");
        let trap = run.take_trap().unwrap();
        assert!(trap.contains(reason), "{code}: {trap}");
    }
}

#[test]
fn each_wrong_result_of_a_rule_is_a_verdict() {
    let returns = |bytes: &str| format!("(data (i32.const 256) \"{bytes}\") (func $recurse");
    let utf16 = "(memory $memory) (realloc $realloc) string-encoding=utf16";
    for (pointer, bytes, options) in [
        (257, "", None),
        (-4, "", None),
        (256, "\\02", None),
        (256, "\\01\\00\\00\\00\\01\\00\\00\\00\\01", Some(utf16)),
        (256, "\\01\\00\\00\\00\\0c\\01\\00\\00\\01\\00\\00\\00\\00\\d8", Some(utf16)),
    ] {
        let usual = "(memory $memory) (realloc $realloc)";
        let file = rule_with(&[
            ("(func $recurse", &returns(bytes)),
            (";; t: traps.", &format!("(return (i32.const {pointer})) ;;")),
            (usual, options.unwrap_or(usual)),
        ]);
        let (verdict, _) = judge(&runtime().load(&file).unwrap(), "a", u64::MAX).unwrap();
        assert_eq!(verdict, Verdict::Failed("the rule trapped".into()), "{pointer} {bytes}");
    }
}

#[test]
fn a_trap_in_a_start_function_or_in_describe_refuses_the_file() {
    let start = format!("(func $start {FAILING_CAST}) (start $start)");
    let describe = "(i32.store (i32.const 1024) (i32.const 8192))";
    let spoiled = format!("{FAILING_CAST} {describe}");
    for file in [
        guest_running(&start, ""),
        guest_with(&description(), |text| replaced(text, &[(describe, &spoiled)])),
        rule_with(&[("(func $recurse", &format!("{start} (func $recurse"))]),
        rule_with(&[("(; describe ;)", FAILING_CAST)]),
    ] {
        let error = runtime().load_in(Level::NEWEST, &file, CompilePriority::Normal).err().unwrap();
        assert!(matches!(error, LoadError::Invalid(_) | LoadError::Describe(_)), "{error}");
        assert!(error.to_string().contains("cast failure"), "{error}");
    }
}
