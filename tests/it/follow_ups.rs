//! The host runs the follow-ups that a module names.

use std::fs;

use quorate_tests::{Frontend, run_program};

use crate::cleanup::core_module;

/// Each letter of a request is a step with a command, and the other letters are its follow-up. `W`
/// replies and follows itself. `P` traps unless the cluster knows the position `1:1` and not `2:1`.
const EVALUATE: &str = "(i32.store8 (i32.const 700) (i32.load8_u (local.get 5)))
    (if (i32.eq (i32.load8_u (i32.const 700)) (i32.const 0x57)) (then
      (call $follow (local.get 5) (local.get 6))
      (return (i32.const 352))))
    (if (i32.eq (i32.load8_u (i32.const 700)) (i32.const 0x50)) (then
      (call $lsn (call $generation) (i64.const 1) (i32.const 720))
      (if (i64.ne (i64.load (i32.const 728)) (i64.const 1)) (then unreachable))
      (call $lsn (i64.const 2) (i64.const 1) (i32.const 720))
      (if (i32.load8_u (i32.const 720)) (then unreachable))))
    (if (i32.gt_u (local.get 6) (i32.const 1)) (then
      (call $follow (i32.add (local.get 5) (i32.const 1)) (i32.sub (local.get 6) (i32.const 1)))))
    i32.const 200";

const IMPORTS: &str = r#"
    (import "quorate:session/requests@0.2.1" "continue-with" (func $follow (param i32 i32)))
    (import "quorate:session/requests@0.2.1" "generation" (func $generation (result i64)))
    (import "quorate:session/requests@0.2.1" "lsn-of" (func $lsn (param i64 i64 i32)))"#;

#[test]
fn follow_ups_run_until_the_last_one_a_refusal_or_the_time_limit() {
    let dir = crate::folder();
    let path = |name: &str| dir.path().join(name).display().to_string();
    fs::create_dir(path("own")).expect("a test may create folders");
    let (core, module) = (path("core.wasm"), path("steps.wasm"));
    let guest = core_module(&format!("file://{}", path("own")), IMPORTS, EVALUATE);
    fs::write(&core, guest).expect("a test may write files");
    run_program(["module", "pack", &core, "--out", &module]).expect(0, &[]);
    let mut frontend = Frontend::new(&dir.path().join("fe"), None, Some(&module));
    frontend.start_and_wait();
    let client = frontend.mariadb();

    client.ok("APA");
    // The host would refuse to end a connection that does not exist.
    client.ok("AKILL 99");
    client.error("AARA", "(in the step `RA`)");
    client.error("SET query_timeout = 2; AW", "run `W` to go on");
}
