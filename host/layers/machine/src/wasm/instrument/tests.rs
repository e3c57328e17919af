#![allow(clippy::unwrap_used)]

use wasmtime::Trap;

use super::testing::{CODEGENS, CountedProgram};
use super::*;
use crate::types::{Level, ModuleDigest};
use crate::wasm::artefact;
use crate::wasm::engine::{Codegen, Purpose, Target};

const MUCH_FUEL: u64 = 1 << 20;

/// For each function of `fuel_cases.wat`: its trap, the fuel that is gone after it, and the least
/// fuel with which it ends that way. The engine of release 0.6.0 gave these numbers, so logs depend
/// on them. Never change one.
const GOLDEN: [(&str, Option<Trap>, u64, u64); 26] = [
    ("branches", None, 123, 113),
    ("calls", None, 6, 7),
    ("numbers", None, 17, 2),
    ("memory", None, 1835, 1836),
    ("tables", None, 52, 2),
    ("references", None, 16, 13),
    ("refused-memory", None, 2298, 2299),
    ("refused-table", None, 504, 505),
    ("fill-outside", Some(Trap::MemoryOutOfBounds), 0, 1005),
    ("computed-length", None, 14, 15),
    ("cheap", None, 133, 2),
    ("not-cheap", None, 134, 135),
    ("still-zero", None, 5, 2),
    ("constant-global", None, 13, 2),
    ("never-null", None, 4, 2),
    ("growing-table", None, 9, 10),
    ("through-variables", None, 64, 2),
    ("skippable-assignment", None, 33, 34),
    ("skipped-after-a-block", None, 58, 59),
    ("into-a-loop", None, 31, 32),
    ("panic", Some(Trap::UnreachableCodeReached), 4, 4),
    ("division", Some(Trap::IntegerDivisionByZero), 3, 4),
    ("address-outside", Some(Trap::MemoryOutOfBounds), 3, 4),
    ("offset-outside", Some(Trap::MemoryOutOfBounds), 5, 4),
    ("offset-inside", Some(Trap::MemoryOutOfBounds), 3, 4),
    ("null-call", Some(Trap::IndirectCallToNull), 4, 2),
];

fn target() -> Target {
    Target::new(Purpose::Apply, Codegen::Native, Level::NEWEST).unwrap()
}

fn refusal(component: &str) -> String {
    let file = wat::parse_str(component).unwrap();
    let compiled = artefact::component(&target(), ModuleDigest::of(&file), &file, None);
    compiled.err().expect("the file is refused").to_string()
}

#[test]
fn each_engine_and_level_has_the_outcomes_and_the_fuel_of_release_0_6_0() {
    let names = GOLDEN.map(|(name, ..)| name);
    for codegen in CODEGENS {
        for level in [Level::FIRST, Level::EIGHTH, Level::NEWEST] {
            let engine = (Purpose::Apply, codegen, level);
            let program = CountedProgram::new(include_str!("fuel_cases.wat"), &names, "", engine);
            for (name, trap, used, least) in GOLDEN {
                let run = |fuel| program.run::<(), ()>(name, &[()], fuel);
                let ending = trap.map_or(Ok(()), Err);
                let context = format!("{name} on {codegen:?} at level {level}");
                assert_eq!(run(MUCH_FUEL), (ending, used), "{context}");
                assert_eq!(run(least).0, ending, "{context}");
                assert_eq!(run(least - 1), (Err(Trap::OutOfFuel), least - 1), "{context}");
            }
        }
    }
}

#[test]
fn core_modules_share_one_counter_also_if_one_has_two_instances() {
    let file = wat::parse_str(
        r#"(component
            (core module $Inner (func (export "f") (result i32) (i32.const 20)))
            (core module $Outer
                (import "a" "f" (func $a (result i32))) (import "b" "f" (func $b (result i32)))
                (func (export "f") (result i32) (i32.add (call $a) (call $b))))
            (core instance $a (instantiate $Inner))
            (core instance $b (instantiate $Inner))
            (core instance $outer (instantiate $Outer (with "a" (instance $a)) (with "b" (instance $b))))
            (func (export "f") (result u32) (canon lift (core func $outer "f"))))"#,
    );
    let program = CountedProgram::of_component(&file.unwrap(), &target());
    assert_eq!(program.run::<(), (u32,)>("f", &[()], MUCH_FUEL), (Ok((40,)), 8));
}

#[test]
fn each_way_to_name_a_function_still_reaches_the_modules_own() {
    // The indexes 0 to 2 are those that the intrinsics take.
    let module = r#"(module
        (type $number (func (result i64)))
        (table $active 3 funcref (ref.func 0)) (elem (table $active) (i32.const 0) func 1)
        (elem $passive funcref (ref.func 2))
        (global $reference (ref $number) (ref.func 0)) (global $started (mut i64) (i64.const 0))
        (func (type $number) (i64.const 1)) (func (type $number) (i64.const 10))
        (func (export "exported") (type $number) (i64.const 100))
        (func $start (global.set $started (i64.const 1000))) (start $start)
        (func (export "sum") (type $number)
            (table.init $active $passive (i32.const 1) (i32.const 0) (i32.const 1))
            (call 2) (call_ref $number (ref.func 1)) i64.add
            (call_ref $number (global.get $reference)) i64.add
            (call_indirect $active (type $number) (i32.const 2)) i64.add
            (call_indirect $active (type $number) (i32.const 0)) i64.add
            (call_indirect $active (type $number) (i32.const 1)) i64.add
            (global.get $started) i64.add))"#;
    let engine = (Purpose::Apply, Codegen::Native, Level::NEWEST);
    let program = CountedProgram::new(module, &["exported", "sum"], "(result u64)", engine);
    let result = |name| program.run::<(), (u64,)>(name, &[()], MUCH_FUEL).0;
    assert_eq!([result("exported"), result("sum")], [Ok((100,)), Ok((1222,))]);
}

#[test]
fn a_file_cannot_name_what_is_added_to_it() {
    let import =
        format!(r#"(import "{INTRINSICS_IMPORT}" "store-data-address" (func (result i64)))"#);
    for (parts, cause) in [
        ("(core module (func (global.set 0 (i64.const 0))))", "unknown global"),
        ("(core module (func (local.set 0 (i64.const 0))))", "unknown local"),
        ("(core module (func (br 1)))", "unknown label"),
        ("(core func (canon lower (func 0)))", "unknown function"),
        (
            &format!("(core module {import} (func)) (core instance (instantiate 0))"),
            "missing module",
        ),
        (&format!(r#"(import "{INTRINSICS_IMPORT}" (instance))"#), "conflicts with previous name"),
        ("(component (core module (func)))", "an inner component has code"),
    ] {
        let refusal = refusal(&format!("(component {parts})"));
        assert!(refusal.contains(cause), "{parts}: {refusal}");
    }
}

#[test]
fn a_feature_that_would_pass_the_counters_is_refused() {
    for code in ["(try_table) return", "(return_call 0)"] {
        let refusal = refusal(&format!("(component (core module (func {code})))"));
        assert!(refusal.contains("not enabled"), "{code}: {refusal}");
    }
}

#[test]
fn a_module_with_damaged_names_runs() {
    let module = r#"(module (func (export "f")) (@custom "name" "\01\09\01\ff"))"#;
    let engine = (Purpose::Apply, Codegen::Native, Level::FIRST);
    let program = CountedProgram::new(module, &["f"], "", engine);
    assert_eq!(program.run::<(), ()>("f", &[()], MUCH_FUEL), (Ok(()), 1));
}
