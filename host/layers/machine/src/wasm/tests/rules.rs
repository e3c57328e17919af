//! Tests of loading and running commit rules.
#![allow(clippy::unwrap_used)]

use crate::types::Level;
use crate::wasm::module::Code;
use crate::wasm::testing::rules::{asker, rule_with};
use crate::wasm::testing::{description, guest, runtime};
use crate::wasm::{Codegen, Runtime, RuntimeOptions, Verdict, imports_rules};

#[test]
fn a_rule_and_a_module_that_asks_rules_need_the_fourth_level() {
    let (runtime, file) = (runtime(), asker(&description()));
    let (rule, module) = (runtime.load(&rule_with(&[])).unwrap(), runtime.load(&file).unwrap());
    assert_eq!(*rule.description(), quorate_wire::Description::rule("r", "1.0.0"));
    assert_eq!((rule.needs().level, module.needs().level), (Level::FOURTH, Level::FOURTH));
    assert!(rule.description().is_rule() && !module.description().is_rule());
    assert!(imports_rules(&file) && !imports_rules(&guest()) && !imports_rules(b"text"));
    let inspection = runtime.inspect(&rule_with(&[])).unwrap();
    assert_eq!((inspection.imports.len(), inspection.interface.as_deref()), (0, Some("0.2.2")));
}

#[test]
fn a_rule_that_cannot_be_used_is_refused_with_the_reason() {
    let runtime = runtime();
    let import = "(import \"quorate:machine/store@0.1.0\" (instance)) (core module $Main";
    let start = "(func $start (loop $again (br $again))) (start $start) (func $recurse";
    for (from, to, words) in [
        ("(core module $Main", import, "a rule cannot have imports, and this one imports quorate:"),
        ("(export \"judge\" (func $judge))", "", "lacks judge"),
        ("(export \"judge\" (func $judge))", "(export \"judge\" (func $buffer))", "of rules"),
        ("quorate:rule/judging", "other:rule/judging", "does not export"),
        ("judging@0.2.2", "judging@0.9.0", "needs release 0.9.0"),
        ("(; describe ;)", "unreachable", "describe: wasm trap"),
        ("(; describe ;)", "(loop $again (br $again))", "fuel"),
        ("(func $recurse", start, "does not start"),
        ("\"memory\") 64)", "\"memory\") 513)", "memory"),
        ("r1.0.0", "R1.0.0", "lower-case"),
        ("r1.0.0", "r1.0.x", "semantic version"),
    ] {
        let error = runtime.load(&rule_with(&[(from, to)])).err().unwrap().to_string();
        assert!(error.contains(words), "{to}: {error}");
    }
}

#[test]
fn verdicts_and_their_fuel_are_the_same_on_every_engine() {
    let long = "r".to_owned() + &"ä".repeat(5000);
    let failed = |reason: &str| Verdict::Failed(format!("the rule {reason}"));
    let endless = failed("used up its fuel or its stack, or left its memory");
    let cases = [
        ("a", Verdict::Accepted),
        ("reason", Verdict::Refused("reason".into())),
        (long.as_str(), Verdict::Refused(long[..2047].into())),
        ("t", failed("trapped")),
        ("b", failed("trapped")),
        ("p", failed("panicked at r.rs:1:2: no")),
        ("g", failed("used up its 32 MiB of memory")),
        ("l", endless.clone()),
        ("d", endless),
    ];
    let fuel = [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted].map(|codegen| {
        let runtime = Runtime::with_codegen(RuntimeOptions { read_slots: 1 }, codegen).unwrap();
        let module = runtime.load(&rule_with(&[])).unwrap();
        let Code::Rule(rule) = &module.code else { panic!("it is no rule") };
        cases.each_ref().map(|(change, expected)| {
            let (verdict, fuel) = rule.judge(change, &[], u64::MAX).unwrap();
            assert_eq!(verdict, *expected, "{codegen:?}");
            fuel
        })
    });
    assert_eq!([fuel[1], fuel[2]], [fuel[0]; 2]);
    assert!(fuel[0][3] < 100_000 && fuel[0][7] == 10_060_200, "{fuel:?}");
}

#[test]
fn a_rule_ends_when_it_has_used_more_than_its_caller_can_pay() {
    let module = runtime().load(&rule_with(&[])).unwrap();
    let Code::Rule(rule) = &module.code else { panic!("it is no rule") };
    assert_eq!(rule.judge("l", &[], 5000).unwrap().1, 65_000);
    assert_eq!(rule.judge("a", &[], 5000), rule.judge("a", &[], u64::MAX));
}
