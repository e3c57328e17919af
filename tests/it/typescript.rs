//! Modules in TypeScript: the template, its build, and the runtime.

use std::collections::BTreeSet;
use std::fs;

use quorate::types::Outcome;
use quorate::wasm::Codegen;
use quorate_tests::application::Application;
use quorate_tests::applier::{Applier, request};
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::{Cluster, Ended, binary, run_program};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

const SERVICE: &str = "src/service.ts";
const CORE: &str = "target/module.core.wasm";

#[test]
fn the_template_passes_its_tests_and_has_the_same_bytes_in_any_folder_and_time_zone() {
    let dir = crate::folder();
    let [one, other] = ["one", "an other/deeper"]
        .map(|folder| TypeScriptProject::new(&dir.path().join(folder), "tasks"));
    one.npm("test").expect(0, &["pass 2", "fail 0"]);
    let mut build = other.command("npm");
    Ended::of(build.args(["run", "build"]).env("TZ", "Asia/Kathmandu")).expect(0, &[]);

    let [one, other] = [one, other].map(|it| fs::read(it.folder.join(CORE)).expect("it is built"));
    assert!(one == other, "the builds differ");
}

#[test]
fn the_tests_of_the_sdk_pass() {
    let dir = crate::folder();
    TypeScriptProject::of_sources(&dir.path().join("probe"), "probe")
        .npm("test")
        .expect(0, &["fail 0"]);
}

#[test]
fn the_harness_shows_requests_and_gives_answers_and_webhooks() {
    let dir = crate::folder();
    TypeScriptProject::of_sources(&dir.path().join("courier"), "courier")
        .npm("test")
        .expect(0, &["pass 5", "fail 0"]);
}

#[test]
fn the_sdk_has_the_same_limits_as_the_host() {
    use quorate_wire::{fuel, outbound};

    let weight = fuel::job_bytes(b"\xffqueue:hook.a:", &[0]);
    for (file, line) in [
        ("src/outbox.ts", format!("REPEAT_HOURS_MAX = {};", outbound::REPEAT_HOURS_MAX)),
        ("testing/harness.ts", format!("BYTE_FUEL = {};", fuel::of_command(0, u64::MAX, 1))),
        ("testing/harness.ts", format!("MESSAGE_WEIGHT = {weight};")),
    ] {
        let path = xtask::workspace().join("guest-sdk/typescript").join(file);
        let text = fs::read_to_string(path).expect("the SDK has the file");
        assert!(text.contains(&line), "{file} lacks {line}");
    }
}

#[test]
fn the_harness_admits_callers_by_access_and_gives_their_claims() {
    let dir = crate::folder();
    TypeScriptProject::of_sources(&dir.path().join("desk"), "desk")
        .npm("test")
        .expect(0, &["pass 4", "fail 0"]);
}

#[test]
fn the_harness_runs_schedules() {
    let dir = crate::folder();
    let project = TypeScriptProject::of_sources(&dir.path().join("almanac"), "almanac");
    project.npm("test").expect(0, &["pass 3", "fail 0"]);

    project.edit(SERVICE, "@monthly", "0 0 30 2 *");
    project.npm("build").expect(1, &["the schedule purge", "never runs"]);
}

#[test]
fn a_service_without_an_outbox_keeps_its_cluster_version() {
    let dir = crate::folder();
    let project = TypeScriptProject::new(&dir.path().join("tasks"), "tasks");
    let template = fs::read_to_string(project.folder.join(SERVICE)).expect("it is written");
    for (line, needs) in [
        ("", "cluster version 9,"),
        ("app.outbox('a', { receiver: 'post', key: t.u8 }, () => {});", "cluster version 10,"),
        ("app.cron('a', '@daily', {}, () => {});", "cluster version 10,"),
        ("app.query('a', { access: 'public' }, () => {});", "cluster version 10,"),
    ] {
        fs::write(project.folder.join(SERVICE), format!("{template}{line}")).expect("it writes");
        run_program(["module", "inspect", &project.component("1.0.0")]).expect(0, &[needs]);
    }
}

#[test]
fn the_harness_upgrades_from_an_earlier_build() {
    let dir = crate::folder();
    let project = TypeScriptProject::of_sources(&dir.path().join("depot"), "depot");
    project.edit("sdk/build/bundle.ts", SERVICE, "src/first.ts");
    project.npm("build").expect(0, &[]);
    fs::rename(project.folder.join(CORE), project.folder.join("first.wasm")).expect("it is built");
    project.edit("sdk/build/bundle.ts", "src/first.ts", SERVICE);
    project.npm("test").expect(0, &["pass 4", "fail 0"]);
}

#[test]
fn pure_packages_work() {
    let dir = crate::folder();
    let project = TypeScriptProject::of_sources(&dir.path().join("packages"), "packages");
    project.npm("test").expect(0, &["pass 3", "fail 0"]);
}

#[test]
fn a_costly_index_is_built_and_checked_for_all_rows_that_commands_could_write() {
    const ROWS: u32 = 150;
    let dir = crate::folder();
    let project = TypeScriptProject::new(&dir.path().join("tasks"), "tasks");
    let index = "const slow = entries.computedIndex(2, t.u32, (row) => {
          let sum = row.text.length;
          for (let round = 0; round < 1000; round++) sum = (sum * 31 + round) % 1000003;
          return sum;
        });
        app.query('indexed', { result: t.u32 }, () => slow.keys().toArray().length);
        /** The name of an entry";
    project.edit(SERVICE, "/** The name of an entry", index);
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    frontend.module(&["publish", &project.component("1.0.0")]).expect(0, &["activated"]);
    let tasks = Application::new(frontend, "tasks");
    for row in 0..ROWS {
        assert_eq!(tasks.call("put", &json!({"name": row.to_string(), "text": "a"})).status, 200);
    }

    let second = project.component("2.0.0");
    frontend.module(&["publish", "--limit", "5", &second]).expect(0, &["activated"]);
    frontend.module(&["rollback", "tasks"]).expect(0, &["activated"]);
    assert_eq!(tasks.call("indexed", &json!({})).body, ROWS);
}

#[test]
fn the_build_names_the_line_and_the_reason_of_a_mistake() {
    let dir = crate::folder();
    let project = TypeScriptProject::new(&dir.path().join("tasks"), "tasks");
    let template = fs::read_to_string(project.folder.join(SERVICE)).expect("it is written");
    let place = format!("{SERVICE}:{}", template.lines().count() + 1);
    let build = |lines: &str| {
        fs::write(project.folder.join(SERVICE), format!("{template}{lines}")).expect("it writes");
        project.npm("build")
    };

    let harmless =
        "const own = (fetch: number, URL = { process: 1 }) => fetch + URL.process; own(1);";
    project.edit("src/service.test.ts", "text: \"hello\"", "text: 7");
    build(harmless).expect(0, &["built"]);
    project.npm("test").expect(1, &["src/service.test.ts(", "TS2322"]);
    let outside = "app.query('a', {}, () => void fetch('x'));\nsetTimeout(() => {}); process.exit();\n\
                   async function later() {}\nimport('./service.ts');";
    let reasons =
        ["use fetch: each frontend", "use setTimeout", "use process", "use async", "a job"];
    build(outside).expect(1, &[&[place.as_str()][..], &reasons].concat());
    assert!(!project.folder.join(CORE).exists(), "tests would run the earlier build");

    for (line, reason) in [
        ("import fs from 'node:fs'; fs.readFileSync('x');", "cannot use 'node:fs' of Node.js"),
        ("const started = Date.now();", "cannot use the current time while it loads"),
        ("const salt = Math.random();", "cannot use random numbers while it loads"),
        ("entries.get('a');", "cannot use tables, events or jobs while it loads"),
        ("entries.index(1, ['text']);", "the table entries or one of its indexes has the number 1"),
        ("t.option(t.u8.renamedFrom('old'));", "put renamedFrom at the end"),
        ("app.query('GET', {}, () => {});", "two calls are called 'get'"),
        ("app.query('a', { access: 'pubic' as 'public' }, () => {});", "write access: \"public\""),
        ("app.hook('a', { access: 'public' } as {}, () => {});", "there is no option 'access'"),
    ] {
        build(line).expect(1, &[&place, reason]);
    }
    build("app.query('a', {}, () => void [RegExp.$1, Atomics.add, Promise.resolve]);")
        .expect(1, &[&place, "use RegExp.$1", "use Atomics", "use Promise"]);
    let of_others = "[URLSearchParams, navigator, global, crypto.subtle, console.group, \
                     import.meta.url, new TextEncoder().encodeInto]";
    let names = ["'URLSearchParams'", "'navigator'", "'global'", "'subtle'", "'group'", "'url'"];
    build(&format!("app.query('a', {{}}, () => void {of_others});"))
        .expect(1, &[&names[..], &["'encodeInto'", "has only the globals"]].concat());
    build("entries.put('a', { text: 7, changedAt: '' });")
        .expect(1, &["src/service.ts(", "TS2322"]);
}

#[test]
fn the_same_commands_give_the_same_rows_in_any_batches_and_on_each_engine() {
    let dir = crate::folder();
    let component =
        TypeScriptProject::of_sources(&dir.path().join("probe"), "probe").component("1.0.0");
    let mut random = StdRng::seed_from_u64(7);
    let calls: Vec<_> = std::iter::repeat_with(|| match random.random_range(0..10) {
        0 => ("chance", json!({})),
        1 => ("crash", json!({})),
        2 => ("refuse", json!({"name": "own"})),
        3 => ("run", json!({"code": "new Uint8Array(1e8)"})),
        4 => (
            "run",
            json!({"code": "[globalThis.left, globalThis.left = 1, numbers.keys().next().value]"}),
        ),
        5 | 6 => {
            // Each of these fits alone, and gaps decide whether the next one does.
            let megabytes = [(); 3].map(|()| random.random_range(1..25));
            let code = format!("{megabytes:?}.map((size) => void new ArrayBuffer(size * 2e6))");
            ("run", json!({"code": code}))
        }
        _ => ("traces", json!({"rounds": random.random_range(0..60)})),
    })
    .take(40)
    .chain([("traces", json!({"rounds": 70}))])
    .collect();

    let mut runs = Vec::new();
    for codegen in [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted] {
        let module = Applier::new(&component, codegen).module;
        for entry_max in [1, 5, calls.len() * 100] {
            let mut probe = Applier::of(module.clone());
            let commands =
                Vec::from_iter(calls.iter().map(|(call, args)| probe.command(call, args)));
            let (mut rest, mut outcomes) = (&commands[..], Vec::new());
            while let Some(entry) =
                rest.split_off(..random.random_range(1..=entry_max).min(rest.len()))
                && !entry.is_empty()
            {
                outcomes.extend(probe.apply(entry).into_iter().map(|applied| applied.outcome));
            }
            runs.push((outcomes, probe.writes));
        }
    }
    assert!(runs.iter().all(|run| *run == runs[0]), "{runs:?}");

    // Each variable is as it was after loading, and the collector has ended the weak reference.
    let (outcomes, writes) = &runs[0];
    let Some(Outcome::Applied(last)) = outcomes.last() else { panic!("{outcomes:?}") };
    let last = String::from_utf8_lossy(last);
    let lifetime = last.split_once("\"1 1 1 1 ").and_then(|(_, rest)| rest.split_once('"'));
    let lifetime = lifetime.and_then(|(digits, _)| digits.parse::<u32>().ok());
    assert!(lifetime.is_some_and(|rounds| (1..70).contains(&rounds)), "{last}");
    assert!(writes.len() > 5 && BTreeSet::from_iter(writes.values()).len() == writes.len());

    // Queries of all users share an instance.
    let probe = Applier::new(&component, Codegen::Native);
    let count = || format!("{:?}", probe.evaluate(&request("count", &json!({}))));
    assert_eq!(count(), count());
}

#[test]
fn the_harness_counts_the_fuel_that_a_frontend_counts() {
    let dir = crate::folder();
    let project = TypeScriptProject::of_sources(&dir.path().join("probe"), "probe");
    let mut probe = Applier::new(&project.component("1.0.0"), Codegen::Native);
    let run = |code: &str| ("run", json!({"code": code}));
    let calls = [
        ("fill", json!({"count": 40})),
        ("raise", json!({})),
        ("thin", json!({})),
        ("schedule", json!({"key": "a", "ms": 5})),
        ("refuse", json!({"name": "own"})),
        run("[1, 2, 3].forEach((line) => console.log(line))"),
        run("new Uint8Array(5e6).slice().length"),
        run("Array.from({ length: 2000 }, (_, at) => `${at * 7919 % 2000}`).sort().length"),
        run("[1, 2, 3, 4].map((id) => words.put('w'.repeat(1000 * id), id))"),
        run("numbers.clear()"),
    ];

    let script = format!(
        "import {{ Harness }} from '#quorate/testing';
        const probe = new Harness();
        probe.fuelLimit = Infinity;
        for (const [call, args] of {}) {{
          try {{ probe.call(call, args) }} catch (error) {{ if (error.code !== 6001) throw error }}
          console.log('fuel ' + probe.fuelUsed);
        }}",
        json!(calls)
    );
    let told = Ended::of(project.command("node").args(["--input-type=module", "--eval", &script]));
    assert_eq!(told.code, Some(0), "{}", told.err);
    let counts = told.out.lines().filter_map(|line| line.strip_prefix("fuel ")?.parse().ok());
    let counts: Vec<u64> = counts.collect();
    assert_eq!(counts.len(), calls.len(), "{}", told.out);

    // The harness lacks the prefix of the keys, and the glue between host and module.
    for ((call, arguments), counted) in calls.iter().zip(counts) {
        let command = probe.command(call, arguments);
        let used = probe.apply(&[command])[0].fuel;
        assert!(used.abs_diff(counted) < used / 100, "{call} {arguments}: {counted} of {used}");
    }
}

#[test]
fn a_published_project_shows_its_lines_its_exceptions_and_its_limits() {
    let dir = crate::folder();
    let project = TypeScriptProject::of_sources(&dir.path().join("probe"), "probe");
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    let mut publish = project.command(binary());
    publish.args(["module", "--endpoints", &frontend.rpc(), "publish"]);
    Ended::of(&mut publish).expect(0, &["installed probe@0.1.0", "activated"]);

    let probe = Application::new(frontend, "probe");
    let failure = |call: &str, arguments| {
        let answer = probe.call(call, &arguments);
        format!("{} {}", answer.status, answer.body["message"].as_str().unwrap_or_default())
    };
    let run = |code: &str| failure("run", json!({"code": code}));
    let peek = |code: &str| failure("peek", json!({"code": code}));
    let too_deep = ["500", "RangeError: Maximum call stack"];
    assert_eq!(run("console.log('a', 1n)"), "200 ");
    for (told, parts) in [
        (failure("crash", json!({})), ["500", "at src/helper.ts:2: RangeError: on purpose"]),
        (
            run("(() => { for (;;) try { for (;;); } catch {} })()"),
            ["413", "10000000 units of fuel"],
        ),
        (run("new Uint8Array(1e8)"), ["413", "the module's limit is 64 MiB"]),
        (run("(function deeper() { deeper() })()"), too_deep),
        (run("JSON.parse('['.repeat(6000))"), too_deep),
        (peek("JSON.parse('['.repeat(6000))"), too_deep),
        (peek("JSON.stringify(Array.from({ length: 6000 }).reduce((it) => [it], []))"), too_deep),
        (failure("write", json!({})), ["500", "the query 'write' cannot use writes"]),
    ] {
        assert!(
            parts.iter().all(|part| told.contains(part)) && !told.contains("wasm function"),
            "{told}"
        );
        assert!(!told.contains("Rust"), "{told}");
    }
    for words in ["The sea. ", "Où est l'été ? ", "中文的句子。"] {
        let text = words.repeat(((1 << 20) - 1000) / words.len());
        assert_eq!(failure("putNote", json!({"text": text})), "200 ", "{words}");
        assert!(probe.call("note", &json!({})).body == text, "{words}");
    }
    let logs = frontend.module(&["logs", "probe"]).expect(0, &["a 1n", "src/helper.ts:2"]);
    assert!(!logs.contains("wasm function"), "{logs}");
}
