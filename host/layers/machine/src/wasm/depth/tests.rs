#![allow(clippy::unwrap_used)]

use wasmtime::Trap;

use crate::types::Level;
use crate::wasm::engine::{Codegen, Purpose};
use crate::wasm::instrument::testing::{CODEGENS, CountedProgram};

const FUEL: u64 = 1 << 40;

/// A function from a number to a number, on one engine.
struct Program(CountedProgram);

impl Program {
    fn new(text: &str, purpose: Purpose, codegen: Codegen, level: Level) -> Self {
        let signature = r#"(param "n" u64) (result u64)"#;
        Self(CountedProgram::new(text, &["f"], signature, (purpose, codegen, level)))
    }

    /// Calls the function several times in one instance. Returns its last result and all fuel.
    fn run(&self, arguments: &[u64]) -> Result<(u64, u64), Trap> {
        let calls: Vec<_> = arguments.iter().map(|argument| (*argument,)).collect();
        let (result, fuel) = self.0.run("f", &calls, FUEL);
        result.map(|(last,)| (last, fuel))
    }

    /// Returns the least depth that fails, with its trap.
    fn end(&self) -> (u64, Trap) {
        let mut fits = 0;
        let mut fails = 1 << 20;
        while fails - fits > 1 {
            let middle = (fits + fails) / 2;
            *if self.run(&[middle]).is_ok() { &mut fits } else { &mut fails } = middle;
        }
        (fails, self.run(&[fails]).unwrap_err())
    }
}

/// Returns a recursion whose frames keep some values of a kind across the call, and have further
/// variables without a use.
fn recursion(kind: &str, kept: usize, unused: usize) -> String {
    let each = |text: &dyn Fn(usize) -> String| (1..=kept).map(text).collect::<String>();
    let locals = format!("(local {kind})").repeat(kept) + &"(local i64)".repeat(unused);
    let load = each(&|at| format!("(local.set {at} ({kind}.load (i32.const {})))", at * 16));
    let store = each(&|at| format!("({kind}.store (i32.const {}) (local.get {at}))", at * 16));
    format!(
        r#"(module (memory 1) (func $f (export "f") (param i64) (result i64) {locals}
            (if (i64.eqz (local.get 0)) (then (return (i64.const 1))))
            {load} (call $f (i64.sub (local.get 0) (i64.const 1))) {store}
            (i64.add (local.get 0))))"#
    )
}

#[test]
fn each_engine_ends_a_recursion_at_the_same_call_and_later_than_at_level_7() {
    let frames =
        [("i64", 0, 0), ("i64", 0, 5000), ("i32", 12, 0), ("f64", 40, 0), ("v128", 200, 0)];
    for purpose in [Purpose::Apply, Purpose::Rule(1)] {
        for (kind, kept, unused) in frames {
            let text = recursion(kind, kept, unused);
            let end = |codegen, level| Program::new(&text, purpose, codegen, level).end();
            let ends = CODEGENS.map(|codegen| end(codegen, Level::EIGHTH));
            assert_eq!(ends, [(ends[0].0, Trap::NullReference); 3], "{kept} of {kind}");
            let (earlier, trap) = end(Codegen::Native, Level::SEVENTH);
            assert_eq!(trap, Trap::StackOverflow);
            assert!(earlier <= ends[0].0, "{kept} of {kind}: {earlier} and {ends:?}");
        }
    }
}

/// Leaves its functions in each possible way, and uses each instruction of the counter.
const EXITS: &str = r#"(module
    (type $one (func (param i64) (result i64)))
    (table 1 funcref) (elem (i32.const 0) $leave) (global $g (mut i64) (i64.const 7))
    (func $leaf nop (global.set $g (i64.add (global.get $g) (i64.const 1))))
    (func $pair (param i64) (result i64 i32)
        (call $leaf) (local.get 0) (i32.const 1) (br_if 0 (i64.gt_u (local.get 0) (i64.const 2))))
    (func $leave (param i64) (result i64) (local $way i32)
        (local.set $way (i32.wrap_i64 (i64.rem_u (local.get 0) (i64.const 5))))
        (call $pair (local.get 0)) drop drop
        (if (i32.eqz (local.get $way)) (then (return (i64.const 10))))
        (if (i32.eq (local.get $way) (i32.const 1)) (then (br 1 (i64.const 11))))
        (drop (br_if 0 (i64.const 12) (i32.eq (local.get $way) (i32.const 2))))
        (block (result i64) (br_table 0 1 (i64.const 13) (i32.sub (local.get $way) (i32.const 3)))))
    (func (export "f") (param $n i64) (result i64) (local $sum i64)
        (loop $again
            (local.set $sum (i64.add (local.get $sum)
                (call_indirect (type $one) (local.get $n) (i32.const 0))))
            (br_if $again
                (i64.ne (local.tee $n (i64.sub (local.get $n) (i64.const 1))) (i64.const 0))))
        (i64.add (local.get $sum) (global.get $g))))"#;

#[test]
fn the_counter_changes_no_result_costs_no_fuel_and_is_back_after_each_way_out() {
    // A way out that kept its weight would reach the limit.
    let calls = [3, 600_000, 4];
    let run = |codegen, level| Program::new(EXITS, Purpose::Apply, codegen, level).run(&calls);
    let plain = run(Codegen::Native, Level::SEVENTH).unwrap();
    assert_eq!(run(Codegen::Native, Level::EIGHTH), Ok(plain));
    assert_eq!(run(Codegen::Unoptimised, Level::EIGHTH), Ok(plain));
}
