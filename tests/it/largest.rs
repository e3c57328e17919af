//! The stated limits at their largest values, many at once, on the smallest machine of the manual.
//!
//! The frontend sees a cgroup of 1 GiB. The kernel does not enforce it, so each test compares the
//! peak of the process with it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::thread;
use std::time::Duration;

use quorate_tests::application::{Answered, Application};
use quorate_tests::typescript::TypeScriptProject;
use quorate_tests::watch::{Watch, query};
use quorate_tests::{Cluster, Frontend, eventually_within, lake, modules};
use serde_json::{Value, json};

use crate::budgets::limit;

const MIB: usize = 1 << 20;
const MACHINE_BYTES: usize = 1024 * MIB;
/// Time limit for one answer, and for a start that applies the whole log.
const PATIENCE: Duration = Duration::from_secs(300);

fn on_small_machine(dir: &Path, module: Option<&str>) -> Frontend {
    let mut frontend = Frontend::new(dir, None, module);
    limit(&mut frontend, "memory.max", MACHINE_BYTES as u64);

    // Without a snapshot, a new state comes from the whole log.
    frontend.configure("snapshot_log_bytes", 4096 * MIB);
    frontend.configure("log_retention_bytes", 4096 * MIB);
    frontend.configure("snapshot_interval_seconds", 3600);
    frontend.start_and_wait();
    frontend
}

/// Asserts that the resident memory of a frontend has never reached `bytes_max`.
#[track_caller]
fn assert_peak_below(frontend: &Frontend, bytes_max: usize, load: &str) {
    let process = frontend.process().expect("the frontend was started");
    let status = fs::read_to_string(format!("/proc/{process}/status")).expect("it has a status");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
    let peak = peak.unwrap_or_else(|| panic!("{load} has ended the frontend"));
    let peak_bytes = peak.trim().parse::<usize>().expect("the peak is a number") << 10;
    assert!(peak_bytes < bytes_max, "{load} took {} MiB", peak_bytes / MIB);
}

/// Lets so many clients run `send` at once, each with its number, and returns their results.
fn at_once<T: Send>(clients: usize, send: impl Fn(usize) -> T + Sync) -> Vec<T> {
    thread::scope(|scope| {
        let send = &send;
        let all: Vec<_> = (0..clients).map(|number| scope.spawn(move || send(number))).collect();
        all.into_iter().map(|client| client.join().expect("the client ends")).collect()
    })
}

/// Sends a statement from many clients, each with its number in place of `#`. Returns the errors.
#[track_caller]
fn errors_of(frontend: &Frontend, clients: usize, statement: &str) -> Vec<String> {
    let client = frontend.mariadb();
    let errors = at_once(clients, |number| {
        let printed = client.open().finish(&statement.replace('#', &number.to_string()));
        printed.lines().find(|line| line.starts_with("ERROR")).map(str::to_owned)
    });
    assert_peak_below(frontend, MACHINE_BYTES, &statement[..statement.len().min(40)]);
    errors.into_iter().flatten().collect()
}

/// Returns the status of the answer, unless a refusal has cut the request off.
fn post(port: u16, path: &str, body: &str) -> Option<u16> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("rest_port is open");
    stream.set_read_timeout(Some(PATIENCE)).expect("the time is not 0");
    write!(stream, "POST {path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len()).ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    answer.split(' ').nth(1)?.parse().ok()
}

/// Starts a frontend of `faulty` without its state, and waits until it has applied its log again.
fn replay(frontend: &mut Frontend) {
    frontend.mariadb().ok("PUT last here");
    frontend.kill();
    fs::remove_dir_all(frontend.meta_dir().join("state")).expect("the folder exists");
    frontend.start();
    eventually_within(PATIENCE, "the frontend has applied its last write again", || {
        let shown = frontend.mariadb().run("EVALUATE GET last").ok()?;
        (shown.column("value") == ["here"]).then_some(())
    });
}

#[test]
fn the_largest_commands_all_succeed_together_and_so_does_their_replay() {
    let dir = crate::folder();
    let mut frontend = on_small_machine(dir.path(), Some(modules::FAULTY));
    let largest_command = format!("PUT key# {}", "v".repeat(1_040_000));
    for (clients, statement) in [
        (64, "FILL 8 small#-"),
        (12, "FILL 63 large#-"),
        (128, "REPLY 1040000"),
        (128, "EMIT topic 1024"),
        (48, largest_command.as_str()),
    ] {
        assert_eq!(errors_of(&frontend, clients, statement), [""; 0]);
    }

    // Each of these takes all the memory that its module has.
    assert_eq!(errors_of(&frontend, 16, "ALLOCATE").len(), 16);

    replay(&mut frontend);
    assert_peak_below(&frontend, MACHINE_BYTES, "the replay");
}

#[test]
fn a_start_needs_less_memory_than_its_log_has_bytes() {
    let dir = crate::folder();
    let mut frontend = on_small_machine(dir.path(), Some(modules::FAULTY));
    let script = format!("PUT key {};\n", "v".repeat(1_040_000)).repeat(100);
    for _ in 0..8 {
        frontend.mariadb().load(&script);
    }

    replay(&mut frontend);
    assert_peak_below(&frontend, 640 * MIB, "a log of 800 MiB");
}

#[test]
fn the_largest_reads_are_answered_or_refused() {
    let dir = crate::folder();
    let frontend = on_small_machine(dir.path(), Some(modules::FAULTY));
    assert_eq!(errors_of(&frontend, 32, "EVALUATE ALLOCATE").len(), 32);

    let most_tokens = format!("SELECT 0 IN ({})", vec!["1"; 131_000].join(","));
    let most_columns = format!("SELECT {}", vec!["REPEAT('x', 8000)"; 2000].join(","));
    for (clients, statement) in [
        (16, "EVALUATE REPLY 33000000"),
        (64, "SELECT LENGTH(REPEAT('x', 16777216))"),
        (32, most_tokens.as_str()),
        (32, most_columns.as_str()),
    ] {
        errors_of(&frontend, clients, statement);
    }
    frontend.mariadb().ok("PUT afterwards 1");
}

#[test]
fn the_longest_batches_and_shared_requests_and_the_largest_events_all_succeed_together() {
    const CALLS: usize = 1000;
    let dir = crate::folder();
    let frontend = on_small_machine(dir.path(), Some(modules::SEATS));
    let seats = Application::new(&frontend, "seats");

    // Each call publishes its text, and these streams read none of that until the end.
    let follow = |_| seats.follow("topics=notices").expect("the stream begins");
    let mut streams: Vec<_> = (0..48).map(follow).collect();
    let notice = |bytes: usize| json!({"text": "x".repeat(bytes), "role": null});
    let call = json!({"call": "notify", "arguments": notice(900)});
    let batch = json!({"calls": vec![call; CALLS]});
    let shared = |client: usize| {
        let key = |number: usize| format!("{client}-{number}");
        let call = |number| json!({"call": "notify", "arguments": notice(900), "key": key(number)});
        (0..CALLS).map(call).collect::<Value>()
    };

    // The last two columns are the place of the results in the answer, and their number.
    for (clients, path, bodies, place, count) in [
        (48, "notify", vec![notice(1_000_000)], "", None),
        (32, "batch.json", vec![batch], "/results", Some(CALLS)),
        (16, "calls.json", (0..16).map(shared).collect(), "", Some(CALLS)),
    ] {
        let answers = at_once(clients, |number| {
            let client = seats.with("Quorate-Order", &format!("c{clients}c{number}.1"));
            client.call(path, &bodies[number % bodies.len()])
        });
        assert_peak_below(&frontend, MACHINE_BYTES, path);
        for Answered { status, body, .. } in answers {
            let results = body.pointer(place).and_then(Value::as_array).map(Vec::len);
            assert_eq!((status, results), (200, count), "{path}: {}", body["message"]);
        }
    }
    assert_eq!(streams[0].next().expect("the stream has events").name, "notices");
}

#[test]
fn the_largest_streams_of_live_queries_get_results_or_passing_errors() {
    const QUERIES: usize = 256;
    let dir = crate::folder();
    let frontend = on_small_machine(dir.path(), Some(modules::BOARD));
    let board = Application::new(&frontend, "board");

    // Only the results differ between streams. Together they need more than a user can have.
    let longest_arguments: fn(usize) -> Value =
        |id| query("many", json!({"ids": vec![1000 + id % QUERIES; 780]}));
    let long_result: fn(usize) -> Value = |id| query("text", json!({"id": id, "bytes": 250_000}));
    for (clients, load, query_of) in
        [(32, "1 MiB of arguments", longest_arguments), (4, "long results", long_result)]
    {
        let opened = at_once(clients, |number| {
            let named = |at: usize| (at.to_string(), query_of(number * QUERIES + at));
            Watch::open(&board, &Value::Object((0..QUERIES).map(named).collect()))
        });
        assert_peak_below(&frontend, MACHINE_BYTES, load);

        let mut statuses = BTreeSet::new();
        for stream in opened {
            let status_of = |result: &Value| result["status"].as_u64().unwrap_or(200);
            match stream {
                Ok(stream) => statuses.extend(stream.results.values().map(status_of)),
                Err(refusal) => statuses.extend([u64::from(refusal.status)]),
            }
        }
        statuses.remove(&503);
        assert_eq!(statuses, BTreeSet::from([200]), "{load}");
    }
}

#[test]
fn a_module_with_the_most_memory_and_fuel_can_use_them_for_many_clients() {
    const SERVICE: &str = "src/service.ts";
    let dir = crate::folder();
    let project = TypeScriptProject::new(&dir.path().join("tasks"), "tasks");
    let limits = "service({ limits: { fuel: 20_000_000_000, memoryBytes: 256 << 20 } });";
    project.edit(SERVICE, "service();", limits);
    let calls = "const hoard = () => new Uint8Array(160 << 20).fill(1).length;
        app.command('hoard', { result: t.u32 }, hoard);
        app.query('peek', { result: t.u32 }, hoard);
        const later = app.queue('later', { key: t.i32, payload: t.string }, () => {});
        app.command('plan', {}, () => {
          const payload = 'x'.repeat(65_000);
          for (let key = 0; key < 1024; key++) later.put(key, Date.now() + 86_400_000, payload);
        });
        /** The name of an entry";
    project.edit(SERVICE, "/** The name of an entry", calls);
    let frontend = on_small_machine(&dir.path().join("fe1"), Some(&project.component("1.0.0")));
    let tasks = Application::new(&frontend, "tasks");

    for (clients, call, allowed) in
        [(12, "hoard", vec![200]), (12, "peek", vec![200, 503]), (6, "plan", vec![200])]
    {
        let answers = at_once(clients, |_| tasks.call(call, &json!({})));
        assert_peak_below(&frontend, MACHINE_BYTES, call);
        assert!(answers.iter().all(|it| allowed.contains(&it.status)), "{call}: {answers:?}");
    }
}

#[test]
fn the_largest_requests_and_files_of_the_catalog_are_answered_or_refused() {
    let dir = crate::folder();
    let cluster = Cluster::grow(dir.path(), on_small_machine(&dir.path().join("fe1"), None));
    let warehouse = dir.path().join("lake");
    lake::create(&cluster, &warehouse);
    let frontend = &cluster.frontends[0];
    let port = frontend.rest_port();
    let namespace = json!({"namespace": ["n"]}).to_string();
    assert_eq!(post(port, "/v1/lake/namespaces", &namespace), Some(200));

    let text = "x".repeat(32 * MIB - 100);
    let largest_body = json!({"namespace": ["m"], "properties": {"p": text}}).to_string();
    let statuses = at_once(32, |_| post(port, "/v1/lake/namespaces", &largest_body));
    assert_peak_below(frontend, MACHINE_BYTES, "bodies of 32 MiB");
    assert!(!statuses.contains(&Some(200)), "{statuses:?}");

    let field = |id| json!({"id": id, "name": format!("c{id}"), "required": false, "type": "long"});
    let schema = json!({"type": "struct", "fields": Vec::from_iter((1..=50_000).map(field))});
    let statuses = at_once(16, |number| {
        let table = format!(r#"{{"name": "wide{number}", "schema": {schema}}}"#);
        post(port, "/v1/lake/namespaces/n/tables", &table)
    });
    assert_peak_below(frontend, MACHINE_BYTES, "tables of 50,000 columns");
    assert!(statuses.iter().all(Option::is_some), "{statuses:?}");

    // These files are holes, so they take no room on the disk.
    let statuses = at_once(12, |number| {
        let folder = warehouse.join(format!("n/t{number}/metadata"));
        fs::create_dir_all(&folder).expect("a test may create folders");
        let file = folder.join("00001-a.metadata.json");
        let created = File::create(&file).and_then(|created| created.set_len(255 * MIB as u64));
        created.expect("a test may write files");

        let location = format!("file://{}", file.display());
        let table = json!({"name": format!("t{number}"), "metadata-location": location});
        post(port, "/v1/lake/namespaces/n/register", &table.to_string())
    });
    assert_peak_below(frontend, MACHINE_BYTES, "metadata files of 255 MiB");
    assert!(statuses.iter().all(|status| *status >= Some(400)), "{statuses:?}");
    frontend.mariadb().ok("CREATE DATABASE afterwards");
}
