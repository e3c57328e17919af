//! Requests that change one object take turns, and one command serves several.

use std::{fs, thread};

use quorate_tests::{Cluster, run_program};
use quorate_wire::{Body, HttpAnswer, Reply};

use crate::cleanup::core_module_with;

const IMPORTS: &str = r#"
    (import "quorate:turns/turns@0.2.2" "take" (func $take (param i32 i32) (result i32)))
    (import "quorate:turns/turns@0.2.2" "waiting" (func $waiting (param i32)))
    (import "quorate:turns/turns@0.2.2" "serve" (func $serve (param i32)))"#;

/// Takes one turn for all requests, and serves all that wait. 716 has their number.
const EVALUATE: &str = "(drop (call $take (i32.const 800) (i32.const 5)))
    (call $waiting (i32.const 712))
    (loop $more (if (i32.load (i32.const 716)) (then
        (i32.store (i32.const 716) (i32.sub (i32.load (i32.const 716)) (i32.const 1)))
        (call $serve (i32.load (i32.const 716)))
        (br $more))))
    i32.const 200";

const CLIENTS: usize = 8;
const REQUESTS: usize = 10;

#[test]
fn each_request_gets_a_turn_or_is_served_by_the_command_of_another_one() {
    let dir = crate::folder();
    let path = |name: &str| dir.path().join(name).display().to_string();
    fs::create_dir(path("own")).expect("a test may create folders");
    let reply = Reply::from(Body::Http(HttpAnswer::new(200).with_body("text/plain", "done")));
    let code = core_module_with(&format!("file://{}", path("own")), IMPORTS, EVALUATE, &reply);
    let (core, module) = (path("core.wasm"), path("turns.wasm"));
    fs::write(&core, code).expect("a test may write files");
    run_program(["module", "pack", &core, "--out", &module]).expect(0, &[]);
    let mut cluster = Cluster::start_with(2, Some(&module));
    cluster.add_observer();
    cluster.wait_whole();

    thread::scope(|scope| {
        for frontend in cluster.frontends.iter().flat_map(|frontend| [frontend; CLIENTS]) {
            scope.spawn(move || {
                for _ in 0..REQUESTS {
                    let (status, answer) = frontend.ask("POST", "/change", "{}");
                    assert!(status == 200 && answer.ends_with("done"), "{status} {answer}");
                }
            });
        }
    });
    for frontend in &cluster.frontends {
        let [granted, ungranted, served] = ["granted", "ungranted", "served"].map(|end| {
            let count = frontend.metric(&format!("quorate_turns_total{{end=\"{end}\"}}"));
            count.expect("the metric exists") as usize
        });
        assert_eq!(granted + ungranted + served, CLIENTS * REQUESTS);
        assert!(granted > 0 && served > 0, "{granted} granted, {served} served");
        let commands = frontend.metric("quorate_write_stage_seconds_count{stage=\"evaluate\"}");
        assert_eq!(commands, Some((granted + ungranted) as f64));
    }
}
