//! One service in Rust and in TypeScript: `modules/depot` and `tests/typescript/depot`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use quorate::types::Room;
use quorate::wasm::{Codegen, Evaluation, Request};
use quorate_tests::application::Application;
use quorate_tests::applier::{Applier, request};
use quorate_tests::builds::numbered;
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::{Cluster, Frontend, eventually, modules};
use quorate_wire::Api;
use quorate_wire::layout::INCOMPLETE_INDEXES;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::batches::SetOnDrop;
use crate::module_guide::token_of;

fn twin(dir: &Path, version: &str) -> String {
    TypeScriptProject::of_sources(&dir.join("depot"), "depot").component(version)
}

fn depot(frontend: &Frontend) -> Application {
    Application::new(frontend, "depot")
}

fn parcel(random: &mut StdRng, depth: u32) -> Value {
    match random.random_range(0..if depth == 0 { 2 } else { 4 }) {
        0 => json!({"type": "Envelope"}),
        1 => {
            json!({"type": "Sealed", "seal": [0, random.random::<u8>()], "is_fragile": random.random::<bool>(), "layers": 0})
        }
        kind => {
            let tags = json!({"9": 1, "10": u128::MAX.to_string(), "__proto__": 0, "\u{ffff}": 2, "😀": 3});
            let mut all =
                json!({"type": "Crate", "tags": tags, "within": [parcel(random, depth - 1)]});
            if kind == 2 {
                all["note"] = json!([None, Some(""), Some("a\0\"")].choose(random));
            }
            all
        }
    }
}

/// Returns a valid call. Many of them are refused for the state.
fn random_call(random: &mut StdRng) -> (&'static str, Value) {
    let item = *["bolt", "", "n\0ut", "Ä"].choose(random).expect("there are items");
    let [aisle, other] = [(); 2].map(|()| [0, 1, 65535][random.random_range(0..3)]);
    let priority = [None, Some(i32::MAX), Some(-3), Some(0)][random.random_range(0..4)];
    match random.random_range(0..10) {
        0 | 1 => {
            let keeper = [None, Some(1), Some(u64::MAX)][random.random_range(0..3)];
            let stock = json!({"count": random.random_range(0..1i64 << 55), "brand": item, "keeper": keeper});
            ("receive", json!({"aisle": aisle, "item": item, "stock": stock}))
        }
        2 | 3 => ("shift", json!({"item": item, "from": aisle, "to": other, "count": 1i64 << 53})),
        4 | 5 => {
            let due_ms = [0, u32::MAX][random.random_range(0..2)];
            ("order", json!({"parcel": parcel(random, 2), "priority": priority, "due_ms": due_ms}))
        }
        6 => ("urgent", json!({"priority": priority.unwrap_or(1)})),
        7 => ("items", json!({"aisle": aisle, "after": item})),
        8 => ("pieces", json!({"brand": item})),
        _ if random.random_ratio(1, 3) => {
            ("purge", json!({"stage": (["Open", "Overdue"].choose(random))}))
        }
        _ => ("kept", json!({"user": "root"})),
    }
}

/// Replaces or removes one value somewhere in some JSON, or adds one.
fn spoil(json: &mut Value, random: &mut StdRng) {
    let wrong =
        [json!(null), json!(-1), json!(1e30), json!("7"), json!("Late"), json!([]), json!({})];
    let wrong = wrong.choose(random).expect("there are values").clone();
    let Value::Object(members) = json else { return *json = wrong };
    let name = members.keys().nth(random.random_range(0..=members.len())).cloned();
    match name {
        None => drop(members.insert("unknown".into(), wrong)),
        Some(name) if random.random_ratio(1, 4) => drop(members.remove(&name)),
        Some(name) => spoil(&mut members[&name], random),
    }
}

/// Returns a call as a statement.
fn statement(call: &str, arguments: &Value) -> String {
    let literal = |(name, value): (&String, &Value)| match value {
        Value::String(text) => format!("`{name}` => {}", quorate_sql::quote_string(text)),
        Value::Array(_) | Value::Object(_) => {
            format!("`{name}` => {}", quorate_sql::quote_string(&value.to_string()))
        }
        plain => format!("`{name}` => {plain}"),
    };
    let arguments = Vec::from_iter(arguments.as_object().into_iter().flatten().map(literal));
    format!("CALL {call}({})", arguments.join(", "))
}

#[test]
fn both_have_one_description_and_give_the_same_bytes_for_right_and_wrong_calls() {
    let dir = crate::folder();
    let components = [modules::DEPOT, &twin(dir.path(), "2.0.0")];
    let [mut rust, mut script] = components.map(|it| Applier::new(it, Codegen::Native));
    assert_eq!(script.module.description(), rust.module.description());
    // The OpenAPI document is made from the interface, which also has the layout.
    let [mut of_script, of_rust] =
        [&script, &rust].map(|it| Api::clone(it.module.api().expect("it is a service")));
    assert!(of_script.visible_tables.keys().eq(of_rust.visible_tables.keys()));
    of_script.visible_tables.clone_from(&of_rust.visible_tables);
    assert_eq!(of_script, of_rust, "only the sources of `visible` differ");

    let (mut random, mut ends) = (StdRng::seed_from_u64(7), BTreeMap::<_, u32>::new());
    for _ in 0..1500 {
        let (call, mut arguments) = random_call(&mut random);
        if random.random_ratio(1, 4) {
            spoil(&mut arguments, &mut random);
        }
        let sent = match random.random() {
            true => request(call, &arguments),
            false => Request::Text(statement(call, &arguments)),
        };
        let [expected, found] = [&rust, &script].map(|it| it.evaluate(&sent));
        assert_eq!(format!("{found:?}"), format!("{expected:?}"), "{call} {arguments}");
        let mut end = format!("{expected:?}");
        if let Ok(Evaluation::Command(command)) = expected {
            let [expected, found] = [&mut rust, &mut script].map(|it| {
                let applied = it.apply(std::slice::from_ref(&command)).remove(0);
                format!("{:?} {:?}", applied.outcome, applied.effects)
            });
            assert_eq!(found, expected, "{call} {arguments}");
            end = expected;
        }
        *ends.entry((call, end[..3].to_owned())).or_default() += 1;
    }
    assert_eq!(script.writes, rust.writes);
    for end in
        [("shift", "App"), ("shift", "Ref"), ("order", "App"), ("order", "Err"), ("urgent", "Ok(")]
    {
        assert!(ends.get(&(end.0, end.1.to_owned())).is_some_and(|count| *count > 10), "{ends:?}");
    }
}

#[test]
fn a_script_frees_space_and_reads_an_index_that_is_being_built() {
    const INDEXES: [u8; 4] = [2, 3, 7, 8];
    let dir = crate::folder();
    let whole = Applier::new(&twin(dir.path(), "2.0.0"), Codegen::Native);
    let [mut building, mut whole] = [Applier::of(whole.module.clone()), whole];
    let frees_space =
        |call, arguments| whole.notes(&request(call, &arguments)).room == Some(Room::Removes);
    assert!(frees_space("purge", json!({"stage": "Open"})));
    assert!(!frees_space("order", json!({"parcel": {"type": "Envelope"}, "due_ms": 0})));

    let mut random = StdRng::seed_from_u64(7);
    for number in 0..300 {
        if number == 150 {
            let keys = building.keys().filter(|key| INDEXES.contains(&key[0]));
            let removed = Vec::from_iter(keys.map(|key| (key.to_vec(), None)));
            assert!(removed.len() > 20);
            building.write(removed);
            building.write([(INCOMPLETE_INDEXES.to_vec(), Some(INDEXES.to_vec()))]);
        }
        let (call, arguments) = random_call(&mut random);
        let [expected, found] =
            [&mut whole, &mut building].map(|it| match it.evaluate(&request(call, &arguments)) {
                Ok(Evaluation::Command(command)) => {
                    format!("{:?}", it.apply(&[command])[0].outcome)
                }
                other => format!("{other:?}"),
            });
        assert_eq!(found, expected, "{call} {arguments}");
    }
}

/// Returns all that SELECT and the indexes show.
fn contents(frontend: &Frontend) -> Vec<String> {
    let selections = [
        "stock",
        "stock WHERE brand = 'label 3' AND aisle >= 1",
        "stock WHERE aisle = 2 AND item = 'item 5'",
        "suppliers",
        "counters",
    ];
    let select = |from| frontend.mariadb().ok(&format!("SELECT * FROM depot.{from}")).text;
    let pieces = depot(frontend).call("pieces", &json!({"brand": "label 3"})).body;
    selections.map(select).into_iter().chain([pieces.to_string()]).collect()
}

#[test]
fn both_convert_migrate_and_index_the_rows_of_the_first_version_alike() {
    // One step of a conversion has fewer rows.
    const ROWS: u32 = 1500;
    let dir = crate::folder();
    let [expected, found] = [modules::DEPOT, &twin(dir.path(), "2.0.0")].map(|second| {
        let cluster = Cluster::start(1);
        let frontend = &cluster.frontends[0];
        frontend.module(&["publish", modules::DEPOT_1]).expect(0, &["activated"]);
        for first in (0..ROWS).step_by(250) {
            assert_eq!(
                depot(frontend).call("fill", &json!({"first": first, "count": 250})).status,
                200
            );
        }

        frontend.module(&["install", second]).expect(0, &[]);
        let (root, activation) = (frontend.mariadb(), "ACTIVATE MODULE 'depot@2.0.0' BESIDE");
        let plan = eventually("the activation is possible", || {
            let plan = root.ok(&format!("EXPLAIN {activation}"));
            let token = plan.cell(("Property", "Token"), "Value")?;
            root.run(&format!("{activation} BREAKING '{token}'")).ok().map(|_| plan.clone())
        });
        let refused = frontend.module(&["rollback", "depot"]);
        assert!(refused.code == Some(1) && !refused.err.contains("--breaking"), "{refused:?}");

        let findings = plan
            .text
            .lines()
            .filter(|line| ["Breaking", "Harmless"].iter().any(|it| line.starts_with(it)));
        let findings = Vec::from_iter(findings.map(str::to_owned));
        (
            findings,
            contents(frontend),
            depot(frontend).ask("GET", "openapi.json", "").body["paths"].clone(),
        )
    });
    assert_eq!(found, expected);
    let (findings, contents, _) = found;
    assert!(!findings.is_empty());
    assert_eq!(contents[0].lines().count(), ROWS as usize + 1);
    assert!(contents[3].contains("S-1499") && contents[4].contains("counter 1499\t-1499"));
}

#[test]
fn each_replaces_the_other_under_load_and_through_a_killed_leader() {
    const PIECES: i64 = 1_000_000;
    const CALLS_PER_STEP: u32 = 60;
    let dir = crate::folder();
    let script = twin(dir.path(), "2.0.1");
    let mut cluster = Cluster::start(3);
    let [leader, follower, _] = cluster.leader_and_followers();
    cluster.frontends[follower].module(&["publish", modules::DEPOT]).expect(0, &["activated"]);
    let clients: Vec<_> = cluster.frontends.iter().map(depot).collect();
    for aisle in [7, 8] {
        let stock = json!({"count": PIECES, "brand": "load"});
        clients[0].call("receive", &json!({"aisle": aisle, "item": "load", "stock": stock}));
    }

    // Each second call moves one piece, and must count once.
    let (sent, is_over) = (AtomicU32::new(0), AtomicBool::new(false));
    let send = |seed: u64| {
        let (mut random, mut clients) = (StdRng::seed_from_u64(seed), clients.iter().cycle());
        while !is_over.load(Ordering::Relaxed) {
            let number = sent.fetch_add(1, Ordering::Relaxed);
            let shift = ("shift", json!({"item": "load", "from": 7, "to": 8, "count": 1}));
            let (call, arguments) = if number % 2 == 0 { shift } else { random_call(&mut random) };
            let status = eventually("a frontend answers", || {
                let client = clients.next()?.with("Idempotency-Key", &number.to_string());
                client.try_call(call, &arguments).map(|it| it.status).filter(|status| *status < 500)
            });
            assert!(status == 200 || number % 2 == 1, "{call} has got {status}");
        }
    };
    let let_more_pass = || {
        let goal = sent.load(Ordering::Relaxed) + CALLS_PER_STEP;
        eventually("more calls run", || (sent.load(Ordering::Relaxed) >= goal).then_some(()));
    };
    let swap_to = |frontend: &Frontend, component: &str| {
        let publish = ["publish", "--stamp", component, "--limit"];
        let asked = frontend.module(&[&publish[..], &["0"]].concat());
        let token = token_of(&asked).expect("`visible` has another source");
        // The dry run would first apply the whole log, which takes long on a busy machine.
        frontend.mariadb().ok("ALTER SYSTEM CREATE IMAGE");
        let_more_pass();
        let published = frontend.module(&[&publish[..], &["400", "--breaking", &token]].concat());
        let told = published.expect(0, &["outcomes: 0 of", "activated"]);
        assert!(!told.contains("outcomes: 0 of 0 ") && !told.contains("WARN"), "{told}");
    };
    std::thread::scope(|scope| {
        let _ends_the_clients = SetOnDrop(&is_over);
        (0..2).for_each(|seed| drop(scope.spawn(move || send(seed))));
        let_more_pass();
        swap_to(&cluster.frontends[follower], &script);
        let_more_pass();
        cluster.frontends[leader].kill();
        let_more_pass();
        cluster.frontends[leader].start_and_wait();
        swap_to(&cluster.frontends[follower], &numbered(modules::DEPOT, 1, 0, dir.path()));
        let_more_pass();
    });

    let moved = i64::from(sent.into_inner().div_ceil(2));
    let pieces = clients[follower].call("pieces", &json!({"brand": "load"})).body;
    assert_eq!(pieces, json!({"7": PIECES - moved, "8": PIECES + moved}));
    cluster.assert_agreement(follower);
}
