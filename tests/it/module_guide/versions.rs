//! The application of the guide goes through five versions while clients add tasks.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use quorate_tests::application::Application;
use quorate_tests::guide::blocks;
use quorate_tests::{Cluster, Ended, Frontend, eventually};
use serde_json::json;

use super::{GUIDE, Reader};

/// The pause of a client between two tasks.
const PAUSE: Duration = Duration::from_millis(20);

/// Each edit replaces a text in the source of the version before.
type Edits = &'static [[&'static str; 2]];

const RENAME: Edits = &[
    ["        text: String,\n", "#[renamed_from(text)] title: String,\n"],
    ["number, text, done", "number, title: text, done"],
];
const RETYPE: Edits =
    &[["done: bool", "done: i32"], ["done: false", "done: 0"], ["done: true", "done: 100"]];
const CONVERT: Edits = &[
    ["#[service]", "#[service(schema = 2)]"],
    [
        "    /// Returns all tasks.",
        "#[derive(Codec)] struct Old { number: u64, #[renamed_from(text)] title: String, done: bool }
         #[convert(TASKS, from = 1)] fn in_percent(old: Old) -> Task {
             Task { number: old.number, title: old.title, done: 100 * i32::from(old.done) }
         }",
    ],
];
const INDEX: Edits = &[[
    "Table<u64, Task> = Table::new(1);",
    "IndexedTable<u64, Task> = IndexedTable::new(1, &[&BY_DONE]);
     #[index(done)] const BY_DONE: Index<u64, Task, i32> = Index::new(3);",
]];
const FIELD: Edits = &[
    ["done: i32,", "done: i32, note: Option<String>,"],
    ["done: 0 }", "done: 0, note: Some(number.to_string()) }"],
    ["title: old.title,", "title: old.title, note: None,"],
];

/// Returns the files of the guide's version, and of each later one.
fn build_all() -> [String; 6] {
    let mut reader = Reader::new("versions");
    reader.run("quorate module new tasks && cd tasks");
    let first = blocks(GUIDE).into_iter().find(|block| block.kind == "rust");
    let mut source = first.expect("the guide has code").text;
    let all = [&[][..], RENAME, RETYPE, CONVERT, INDEX, FIELD];
    std::array::from_fn(|number| {
        for [old, new] in all[number] {
            assert!(source.contains(old), "the source lacks {old}");
            source = source.replacen(old, new, 1);
        }
        reader.build(&source, &number.to_string())
    })
}

/// Returns the token in the plan that a command has printed.
pub fn token_of(ended: &Ended) -> Option<String> {
    let line = ended.out.lines().find(|line| line.starts_with("| Token"))?;
    Some(line.split('|').nth(2)?.trim().to_owned())
}

/// Publishes a file, with the token if its plan has one.
fn publish(frontend: &Frontend, file: &str) -> Ended {
    let plain = frontend.module(&["publish", "--stamp", file]);
    match token_of(&plain) {
        Some(token) => frontend.module(&["publish", "--stamp", file, "--breaking", &token]),
        None => plain,
    }
}

/// Adds tasks and finishes those with even numbers, until `stop` is closed. Returns their texts.
fn add_tasks(client: &Application, stop: &Receiver<()>) -> BTreeMap<u64, String> {
    let mut added = BTreeMap::new();
    while stop.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
        let text = format!("{:?} {}", thread::current().id(), added.len());
        let answer = client.call("add", &json!({"text": text}));
        let number = answer.body.as_u64().unwrap_or_else(|| panic!("{answer:?}"));
        if number.is_multiple_of(2) {
            assert_eq!(client.call("finish", &json!({"number": number})).status, 200);
        }
        added.insert(number, text);
    }
    added
}

#[test]
fn no_call_fails_and_no_task_changes_in_a_rename_a_conversion_an_index_and_a_rollback() {
    let [first, renamed, retyped, converted, indexed, with_note] = build_all();
    let cluster = Cluster::start(3);
    let frontend = &cluster.frontends[0];
    let numbers = |rest: &str| -> Vec<u64> {
        let found = frontend.mariadb().ok(&format!("SELECT number FROM tasks.tasks {rest}"));
        found.text.lines().filter_map(|line| line.parse().ok()).collect()
    };
    let clients_go_on = || {
        let goal = numbers("").len() + 60;
        eventually("the clients add tasks", || (numbers("").len() >= goal).then_some(()));
    };
    publish(frontend, &first).expect(0, &["activated"]);
    let added: BTreeMap<u64, String> = thread::scope(|scope| {
        let (running, clients): (Vec<_>, Vec<_>) = (cluster.frontends.iter())
            .map(|own| {
                let (runs, stop) = channel();
                let client = Application::new(own, "tasks");
                (runs, scope.spawn(move || add_tasks(&client, &stop)))
            })
            .unzip();
        for (file, code, said) in [
            (&renamed, 0, "row.text is called title now"),
            (&retyped, 1, "row.done changes from bool to i32"),
            (&converted, 0, "each row is converted"),
            (&indexed, 0, "index 3 is built"),
            (&with_note, 0, "row.note is new"),
        ] {
            clients_go_on();
            publish(frontend, file).expect(code, &[said]);
        }
        clients_go_on();
        let plan = frontend.mariadb().ok("EXPLAIN ROLLBACK MODULE 'tasks'");
        let loss = plan.cell(("Property", "Loss"), "Value");
        assert!(loss.is_some_and(|text| text.contains("row.note is gone")), "{}", plan.text);
        let asked = frontend.module(&["rollback", "tasks"]);
        let token = token_of(&asked).expect("the notes would get lost");
        asked.expect(1, &["row.note is gone", &format!("add --breaking {token}")]);
        frontend.module(&["rollback", "tasks", "--breaking", &token]).expect(0, &["activated"]);
        clients_go_on();
        drop(running);
        clients.into_iter().flat_map(|it| it.join().expect("no call has failed")).collect()
    });

    let task = |(number, title): (&u64, &String)| json!({"number": number, "title": title, "done": 100 - 100 * (number % 2)});
    let listed = Application::new(frontend, "tasks").call("list", &json!({})).body;
    assert_eq!(listed, json!(Vec::from_iter(added.iter().map(task))));
    let finished = added.keys().copied().filter(|number| number.is_multiple_of(2));
    assert_eq!(numbers("WHERE done = 100 ORDER BY number"), Vec::from_iter(finished));
    assert_eq!(numbers("WHERE number > 100 ORDER BY number LIMIT 2"), [101, 102]);
    assert_eq!(numbers("WHERE number < 100 ORDER BY number DESC LIMIT 2"), [99, 98]);
    assert_eq!(numbers("ORDER BY number DESC"), Vec::from_iter(added.into_keys().rev()));
    cluster.assert_agreement(0);
}
