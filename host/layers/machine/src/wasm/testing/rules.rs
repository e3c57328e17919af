//! A commit rule for tests, and a module that asks it.

use quorate_wire::Description;

use super::guest_with;

/// Replaces the first place of each piece of text, which must be there.
pub(crate) fn replaced(text: String, changes: &[(&str, &str)]) -> String {
    changes.iter().fold(text, |text, (from, to)| {
        assert!(text.contains(from), "{from}");
        text.replacen(from, to, 1)
    })
}

/// Returns the rule `r@1.0.0` after pieces of its text were replaced.
pub(crate) fn rule_with(changes: &[(&str, &str)]) -> Vec<u8> {
    wat::parse_str(replaced(include_str!("../tests/rule.wat").to_owned(), changes)).unwrap()
}

const IMPORT: &str = r#"(import "quorate:rules/rules@0.2.2" (instance $rules
    (type $v (variant (case "accepted") (case "refused" string) (case "failed" string)))
    (export "verdict" (type $verdict (eq $v)))
    (export "judge" (func (param "rule" string) (param "change" string)
      (param "settings" (list (tuple string string))) (result $verdict)))
    (export "retain" (func (param "rule" string) (result (result (error string)))))
    (export "release" (func (param "rule" string)))))
  (core module $Libc"#;

const LOWER: &str = r#"
  (core func $judge (canon lower (func $rules "judge") (memory $memory) (realloc $realloc)))
  (core func $retain (canon lower (func $rules "retain") (memory $memory) (realloc $realloc)))
  (core func $release (canon lower (func $rules "release") (memory $memory)))
  (core module $Main
    (import "host" "judge" (func $judge (param i32 i32 i32 i32 i32 i32 i32)))
    (import "host" "retain" (func $retain (param i32 i32 i32)))
    (import "host" "release" (func $release (param i32 i32)))"#;

const WITH: &str = r#"(with "host" (instance (export "judge" (func $judge))
    (export "retain" (func $retain)) (export "release" (func $release))"#;

const LETTERS: &str = "(i32.store (i32.const 4432) (i32.const 0))
    (i64.store (i32.const 4400) (i64.const 0x302e302e314072))
    (if (call $is (i32.const 0x3f) (local.get $ptr)) (then
      (call $judge (i32.const 4400) (i32.const 7) (local.get $arg) (local.get $n)
        (i32.const 4096) (i32.const 0) (i32.const 4432))))
    (if (call $is (i32.const 0x2b) (local.get $ptr)) (then
      (call $retain (local.get $arg) (local.get $n) (i32.const 4432))))
    (if (call $is (i32.const 0x2d) (local.get $ptr)) (then
      (call $release (local.get $arg) (local.get $n))))
    (if (call $is (i32.const 0x21) (local.get $ptr)) (then
      (call $retain (local.get $arg) (local.get $n) (i32.const 4432))
      (global.set $failed (i32.const 1))))
    (if (i32.load8_u (i32.const 4432)) (then
      (global.set $failed (i32.const 1))
      (global.set $message-ptr (i32.load (i32.const 4436)))
      (global.set $message-len (i32.load (i32.const 4440)))))
    ;; t: trap.";

/// Returns the test module with four more first letters. `?` asks `r@1.0.0` about the rest, `+`
/// retains the rule that the rest names, `-` releases it, and `!` retains it and refuses. The
/// reason of a verdict or of `retain` becomes a refusal.
pub(crate) fn asker(description: &Description) -> Vec<u8> {
    let changes = [
        ("(core module $Libc", IMPORT),
        ("(core module $Main", LOWER),
        ("(with \"host\" (instance", WITH),
        (";; t: trap.", LETTERS),
    ];
    guest_with(description, |text| replaced(text, &changes))
}
