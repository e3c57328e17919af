//! Tests that the counter bounds the native stack, and fuel the time, also of hostile code.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_wire::Limits;

use super::engines::{CODEGENS, apply, entry, installed, judge, runtime_of};
use crate::types::{Level, Outcome, Rejection};
use crate::wasm::instrument::ValidFile;
use crate::wasm::testing::hostile::{guest_running, rule_running};
use crate::wasm::testing::rules::replaced;
use crate::wasm::testing::{PREFIX, description, guest, guest_with, runtime};
use crate::wasm::{Codegen, CompilePriority, EntryRun, Verdict, thread_time};

const ABORTED: Outcome = Outcome::Rejected(Rejection::Aborted);
const OUT_OF_FUEL: Outcome = Outcome::Rejected(Rejection::OutOfFuel);

/// Returns a recursion with few variables, whose optimised frame keeps 250 vectors: it computes
/// them for its call, and again in a branch after it that never runs.
fn wide_frames() -> String {
    let step = "(i8x16.avgr_u (local.get $t) (local.get $b))";
    let before = format!("(local.set $t {step})").repeat(250);
    let store = |at| format!("(v128.store (i32.const {}) (local.tee $t {step}))", at * 16);
    let after: String = (0..250).map(store).collect();
    format!(
        "(func $wide (param $n i32) (param $a v128) (param $b v128) (local $t v128)
            (if (i32.eqz (local.get $n)) (then return))
            (local.set $t (local.get $a)) {before}
            (call $wide (i32.sub (local.get $n) (i32.const 1)) (local.get $t) (local.get $b))
            (if (i32.load (i32.const 60000)) (then (local.set $t (local.get $a)) {after})))"
    )
}

fn call_wide(depth: u32) -> String {
    format!("(call $wide (i32.const {depth}) (v128.load (i32.const 0)) (v128.load (i32.const 16)))")
}

#[test]
fn frames_beyond_their_weight_give_one_outcome_on_all_engines_from_level_9_on() {
    let file = guest_running(&wide_frames(), &call_wide(12_000));
    let outcome = |module| apply(&mut entry(&module), "pav").unwrap();
    for codegen in CODEGENS {
        let applied = outcome(runtime_of(codegen).load(&file).unwrap());
        assert!(matches!(applied, Outcome::Applied(_)), "{codegen:?}: {applied:?}");
    }
    // The voters of release 0.5.0 have logged this outcome.
    assert_eq!(outcome(installed(Codegen::Native, Level::EIGHTH, &file)), ABORTED);
}

#[test]
fn a_rule_with_such_frames_has_one_verdict_and_its_strict_build_is_kept() {
    let file = rule_running(&wide_frames(), &call_wide(3000));
    for codegen in CODEGENS {
        let directory = tempfile::tempdir().unwrap();
        let runtime = runtime_of(codegen).with_artefact_directory(directory.path());
        let files = || std::fs::read_dir(directory.path()).unwrap().count();
        // The second load finds the files of the first.
        for _ in 0..2 {
            let rule = runtime.load(&file).unwrap();
            assert_eq!(judge(&rule, "a", u64::MAX).unwrap().0, Verdict::Accepted, "{codegen:?}");
            runtime.sweep(&BTreeSet::from([rule.digest()]));
            assert_eq!(files(), if codegen == Codegen::Unoptimised { 1 } else { 2 });
        }
    }
}

/// Returns a module with five further core instances. Each goes as deep as its own counter allows,
/// and then calls the one before it.
fn stacked_instances() -> Vec<u8> {
    let load: String = (0..100).map(|at| format!("(v128.load (i32.const {}))", at * 16)).collect();
    let store = "(local.set $v) (v128.store (i32.load (i32.const 0)) (local.get $v))".repeat(100);
    let mut parts = format!(
        r#"(core module $End (func (export "down") (param i32)))
        (core instance $i0 (instantiate $End))
        (core module $Deep (import "libc" "memory" (memory 1))
            (import "next" "down" (func $next (param i32)))
            (func $down (export "down") (param $n i32) (local $v v128)
                (if (i32.eqz (local.get $n)) (then (return (call $next (i32.const 9000)))))
                {load} (call $down (i32.sub (local.get $n) (i32.const 1))) {store}))"#
    );
    for next in 0..5 {
        parts += &format!(
            r#"(core instance $i{} (instantiate $Deep
                (with "libc" (instance $libc)) (with "next" (instance $i{next}))))"#,
            next + 1
        );
    }
    parts += r#"(core module $Main (import "deep" "down" (func $down (param i32)))"#;
    let changes = [
        ("(core module $Main", parts.as_str()),
        ("(instantiate $Main", "(instantiate $Main (with \"deep\" (instance $i5))"),
        (";; t: trap.", "(call $down (i32.const 9000)) ;;"),
    ];
    guest_with(&description(), |text| replaced(text, &changes))
}

#[test]
fn instances_whose_counters_add_up_are_refused_and_their_overflow_is_no_outcome() {
    let file = stacked_instances();
    let refusal = runtime().load(&file).err().unwrap().to_string();
    assert!(refusal.contains("more stack than a frontend has"), "{refusal}");

    let outcome = |level| apply(&mut entry(&installed(Codegen::Native, level, &file)), "pav");
    assert_eq!(outcome(Level::EIGHTH), Ok(ABORTED));
    let fault = outcome(Level::NINTH).unwrap_err().to_string();
    assert!(fault.contains("the native stack ended before the limit"), "{fault}");
}

/// Returns the outcome of a command with little fuel, the fuel that it has left, and its processor
/// time.
fn frugal(codegen: Codegen, level: Level, file: &[u8]) -> (Outcome, u64, Duration) {
    const FUEL: u64 = 1_000_000;
    let limits = Limits { fuel: FUEL, ..description().limits };
    let module = installed(codegen, level, file);
    let mut run = EntryRun::new(&module, limits, PREFIX.into()).with_fuel(FUEL).started();
    let began = thread_time();
    let outcome = apply(&mut run, "-").unwrap();
    (outcome, run.fuel_left(), thread_time() - began)
}

fn repeated(times: u32, code: &str) -> String {
    format!(
        "(local.set $n (i32.const {times}))
        (loop $again {code} (br_if $again (local.tee $n (i32.sub (local.get $n) (i32.const 1)))))"
    )
}

#[test]
fn a_row_of_empty_loops_costs_fuel_from_level_9_on() {
    let file = guest_running("", &repeated(10_000, &"(loop)".repeat(200)));
    assert!(matches!(frugal(Codegen::Native, Level::EIGHTH, &file).0, Outcome::Applied(_)));
    for codegen in CODEGENS {
        assert_eq!(frugal(codegen, Level::NINTH, &file).0, OUT_OF_FUEL, "{codegen:?}");
    }
}

#[test]
fn a_trap_of_the_processor_pays_the_whole_grant_from_level_10_on() {
    let left = |level, ending: &str| {
        let file = guest_running("", &format!("{} {ending}", repeated(100_000, "")));
        let (outcome, left, _) = frugal(Codegen::Native, level, &file);
        assert_eq!(outcome, ABORTED, "{ending} at level {level}");
        left
    };
    for ending in
        ["(drop (i32.load (i32.const -8)))", "(drop (i32.div_u (i32.const 1) (local.get $n)))"]
    {
        assert!(left(Level::NINTH, ending) > 999_000, "{ending}: logs have this outcome");
        assert_eq!(left(Level::TENTH, ending), 0, "{ending}");
    }

    // The count of a panic is exact.
    let after_panic = left(Level::TENTH, "(unreachable)");
    assert!((499_000..500_000).contains(&after_panic), "{after_panic}");
    assert_eq!(left(Level::NINTH, "(unreachable)"), after_panic);
}

#[test]
fn a_recursion_that_unwinds_ends_with_its_fuel_from_level_9_on() {
    // Only a fuel check can keep the last frame from its trap.
    let tail = "(drop (i32.const 0))".repeat(4000);
    let items = format!(
        "(func $unwind (param $n i32)
            (if (local.get $n) (then (call $unwind (i32.sub (local.get $n) (i32.const 1))))) {tail})"
    );
    let file = guest_running(&items, "(call $unwind (i32.const 10000)) (unreachable)");
    assert_eq!(frugal(Codegen::Native, Level::EIGHTH, &file).0, ABORTED);
    for codegen in CODEGENS {
        assert_eq!(frugal(codegen, Level::NINTH, &file).0, OUT_OF_FUEL, "{codegen:?}");
    }
}

#[test]
fn only_a_long_path_without_a_check_to_the_end_of_a_function_is_charged() {
    let long = "(drop (i32.const 0))".repeat(2000);
    let is_charged = |code: &str| {
        let file =
            guest_running(&format!("(func $f (call $f) {})", code.replace("LONG", &long)), "");
        ValidFile::new(&file).unwrap().measures().any(|function| function.needs_charges)
    };
    for code in [
        "LONG (br_if 0 (i32.const 1)) (call $f)",
        "LONG (if (i32.const 0) (then (call $f)))",
        "LONG (if (i32.const 0) (then (call $f)) (else return)) (call $f)",
        "(block LONG (block (br_table 0 1 0 (i32.const 1))) (loop))",
    ] {
        assert!(is_charged(code), "{code}");
    }
    for code in ["LONG (call $f)", "LONG (loop)", "(if (i32.const 0) (then LONG unreachable))"] {
        assert!(!is_charged(code), "{code}");
    }
}

#[test]
fn a_traced_line_costs_all_its_bytes_from_level_9_on() {
    let file =
        guest_running("", "(call $line (i32.const 0) (i32.const 65536) (i32.const 2000000))");
    assert!(matches!(frugal(Codegen::Native, Level::EIGHTH, &file).0, Outcome::Applied(_)));
    assert_eq!(frugal(Codegen::Native, Level::NINTH, &file).0, OUT_OF_FUEL);
}

/// Returns code that leaves a value on the stack, which takes some multiplications of `$arg`.
fn product(multiplications: usize) -> String {
    "(local.get $arg)".to_owned()
        + &"(i32.mul (local.get $arg)) (i32.xor (local.get $len))".repeat(multiplications)
}

#[test]
fn the_optimiser_moves_no_unpaid_work_into_or_out_of_a_loop() {
    let store = |value: &str| format!("(i32.store (i32.const 0) {value})");
    let into = format!(
        "{} (local.set $arg) {}",
        product(3000),
        repeated(100_000, &store("(local.get $arg)"))
    );
    let unused =
        format!("(loop (if (i32.load (i32.const 0)) (then {} (br 1))))", store(&product(3000)));
    let out_of = repeated(60_000, &format!("(local.set $arg (local.get $n)) {unused}"));
    for code in [into, out_of] {
        let file = guest_running("", &code);
        let (outcome, left, time) = frugal(Codegen::Native, Level::NINTH, &file);
        assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
        // It takes less than a millisecond, and over 300 with the multiplications in each round.
        assert!(time < Duration::from_millis(100), "{time:?}");
        assert_eq!(frugal(Codegen::Unoptimised, Level::EIGHTH, &file).1, left);
    }
}

#[test]
fn each_way_of_a_long_computation_into_a_loop_is_found() {
    let sinks = |code: &str| {
        let file = guest_running(
            &format!(
                "(global $g (mut i32) (i32.const 0)) (func (param $arg i32) (param $len i32) (param $n i32) {code})"
            ),
            "",
        );
        ValidFile::new(&file).unwrap().measures().any(|function| function.sinks_work)
    };
    let (long, half) = (product(150), product(75));
    let (set, used) = ("(local.set $arg)", "(loop (i32.store (i32.const 0) (local.get $arg)))");
    for code in [
        format!("{long} {set} {used}"),
        format!("{half} {set} {half} {set} {used}"),
        format!("(block (result i32) {half} (br 0)) {set} {half} {set} {used}"),
        format!("{half} (global.set $g) (global.get $g) {set} {half} {set} {used}"),
        format!("{long} {set} (if (local.get $n) (then (i32.const 0) {set} return)) {used}"),
        format!("{long} (loop (param i32) {set})"),
    ] {
        assert!(sinks(&code), "{}", code.replace(&long, "LONG").replace(&half, "HALF"));
    }
    for code in [
        format!("{half} {set} {used}"),
        format!("(loop {long} {set} (i32.store (i32.const 0) (local.get $arg)))"),
        format!("{long} (i32.load) {set} {used}"),
        format!("{long} {set} (i32.const 0) {set} {used}"),
    ] {
        assert!(!sinks(&code), "{}", code.replace(&long, "LONG").replace(&half, "HALF"));
    }
}

#[test]
fn a_usual_module_has_the_same_machine_code_at_levels_8_and_9() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = runtime().with_artefact_directory(directory.path());
    for level in [Level::EIGHTH, Level::NINTH] {
        runtime.load_in(level, &guest(), CompilePriority::Normal).unwrap();
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 2);
    }
}
