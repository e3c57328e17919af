//! Live queries: which queries run again, who gets which result, and the limits.

mod histories;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use quorate_tests::application::Application;
use quorate_tests::watch::{Watch, lsn_of, query};
use quorate_tests::{Cluster, Frontend, Mariadb, eventually, modules};
use serde_json::{Map, Value, json};

use crate::applications::{ROOT_PASSWORD, publish_as, seat, seats, user_of};

fn board(frontend: &Frontend) -> Application {
    Application::new(frontend, "board")
}

/// Creates a user who may use the module, and returns a client with its token.
fn client_of(frontend: &Frontend, root: &Mariadb, name: &str) -> Application {
    board(frontend).with("Authorization", &user_of(root, name, "board"))
}

fn put(client: &Application, id: u32, value: u32) {
    let answer = client.call("put", &json!({"id": id, "group": id % 4, "value": value}));
    assert_eq!(answer.status, 200, "{answer:?}");
}

fn of_id(call: &str, id: u32) -> Value {
    query(call, json!({"id": id}))
}

/// Opens a stream with one query, whose name is `it`.
fn watch(client: &Application, query: Value) -> Watch {
    Watch::open(client, &json!({"it": query})).unwrap_or_else(|refusal| panic!("{refusal:?}"))
}

fn result(value: impl Into<Value>) -> Value {
    json!({"it": {"result": value.into()}})
}

/// Returns the number of runs so far, in a cluster whose `root` has a password.
fn runs(frontend: &Frontend) -> u64 {
    let token = frontend.mariadb().ok("CREATE TOKEN").column("Token")[0].to_owned();
    let host = format!("localhost\r\nAuthorization: Bearer {token}");
    let metrics = frontend.get_as(&host, "/metrics").expect("the frontend serves HTTP");
    let name = r#"quorate_live_query_runs_total{module="board"} "#;
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.parse().ok());
    value.unwrap_or_else(|| panic!("{metrics}"))
}

#[test]
fn a_write_runs_only_the_queries_that_have_read_its_row_and_equal_queries_run_once() {
    let mut cluster = Cluster::start_with(1, Some(modules::BOARD));
    cluster.close(ROOT_PASSWORD);
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let users = ["ann", "bob"].map(|name| client_of(frontend, &root, name));
    users[0].call("fill", &json!({"from": 0, "to": 2000}));
    let mut of_one_row: Vec<_> =
        (0..20).map(|at| watch(&users[at % 2], of_id("get", 1500))).collect();
    let mut others: Vec<_> = (1600..1620).map(|id| watch(&users[0], of_id("get", id))).collect();
    others.push(watch(&users[0], query("first", json!({"count": 10}))));
    others.push(watch(&users[0], query("range", json!({"from": 1501, "to": 1600}))));
    assert_eq!(runs(frontend), 23);

    // A new token changes the accounts, which none of these queries has read.
    root.ok("CREATE TOKEN FOR ann");
    for value in 1..=3 {
        put(&users[1], 1500, value);
        of_one_row.iter_mut().for_each(|stream| assert_eq!(stream.next_results(), result(value)));
    }
    others.iter_mut().for_each(|stream| assert_eq!(stream.catch_up().pop(), Some(json!({}))));
    assert_eq!(runs(frontend), 26);
}

#[test]
fn a_user_gets_no_event_for_a_hidden_row_and_a_stream_ends_with_its_privilege() {
    let mut cluster = Cluster::start_with(1, Some(modules::BOARD));
    cluster.close(ROOT_PASSWORD);
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let [ann, bob] = ["ann", "bob"].map(|name| client_of(frontend, &root, name));
    let refusal = |client: &Application| Watch::open(client, &json!({})).err().map(|it| it.status);
    assert_eq!(refusal(&board(frontend)), Some(401));
    let [mut of_ann, mut of_bob] = [&ann, &bob].map(|it| watch(it, query("mine", json!({}))));

    put(&ann, 1, 7);
    assert_eq!(of_ann.next_results(), result(json!([{"id": 1, "value": 7}])));
    eventually("the query of each user has run again", || (runs(frontend) >= 4).then_some(()));
    put(&bob, 2, 8);
    assert_eq!(of_bob.next_results(), result(json!([{"id": 2, "value": 8}])));
    let foreign = bob.call("watch.json", &json!({"stream": of_ann.id, "remove": ["it"]}));
    assert_eq!(foreign.status, 410, "{foreign:?}");

    root.ok("REVOKE USE MODULE ON MODULE board FROM bob");
    assert_eq!(of_bob.end(), (403, "DENIED".to_owned()));
    assert_eq!(refusal(&bob), Some(403));
    root.ok("DROP USER ann");
    assert_eq!(of_ann.end(), (401, "ACCESS_DENIED".to_owned()));
}

#[test]
fn queries_come_and_go_and_a_change_that_is_refused_leaves_the_stream_as_it_was() {
    let cluster = Cluster::start_with(1, Some(modules::BOARD));
    let client = board(&cluster.frontends[0]);
    let mut stream = watch(&client, of_id("get", 1));
    let added =
        json!({"two": of_id("get", 2), "command": of_id("delete", 1), "typo": of_id("got", 1)});
    stream.change(json!({"add": added, "remove": ["it"]}));
    let statuses = ["command", "typo"].map(|name| stream.results[name]["status"].clone());
    assert_eq!(statuses, [400, 404]);

    let many: Map<_, _> = (0..256).map(|id| (id.to_string(), of_id("get", id))).collect();
    for (change, status) in [
        (json!({"add": many, "remove": ["two"]}), 413),
        (json!({"add": {"two": of_id("get", 3)}}), 400),
        (json!({"add": {"": of_id("get", 3)}}), 400),
        (json!({"add": {"rows": {"select": "SELECT * FROM board.notes"}}}), 400),
        (json!({"queries": {}}), 400),
    ] {
        assert_eq!(stream.request(change).status, status);
    }
    put(&client, 1, 5);
    put(&client, 2, 6);
    assert_eq!(stream.next_results(), json!({"two": {"result": 6}}));

    let change = json!({"stream": stream.id});
    drop(stream);
    eventually("the stream is gone", || {
        (client.call("watch.json", &change).status == 410).then_some(())
    });
}

#[test]
fn under_writes_all_queries_of_a_stream_show_one_state_also_after_a_change_of_the_frontend() {
    let mut cluster = Cluster::start_with(1, Some(modules::BOARD));
    cluster.add_observer();
    cluster.wait_whole();
    let [leader, observer] = [0, 1].map(|at| board(&cluster.frontends[at]));
    cluster.frontends[0].mariadb().ok(r#"ADMIN SET FRONTEND CONFIG ("change_feed" = "false")"#);
    // The sum reads more keys than a read set has ranges.
    let queries = |id| {
        let (sum, all) =
            (query("each", json!({"from": 0, "to": 3000})), query("first", json!({"count": 9})));
        json!({"sum": sum, "all": all, "one": of_id("get", id)})
    };
    let check = |stream: &Watch, id: u32| {
        let all = stream.results["all"]["result"].as_array().expect("it is a list");
        let sum: u64 = all.iter().filter_map(|item| item["value"].as_u64()).sum();
        let one = all.iter().find(|item| item["id"] == id).map(|item| item["value"].clone());
        assert_eq!(stream.results["sum"]["result"], sum, "{:?}", stream.results);
        assert_eq!(stream.results["one"]["result"], json!(one), "{:?}", stream.results);
    };

    let is_done = AtomicBool::new(false);
    let streams = thread::scope(|scope| {
        for id in [0, 1, 2, 2999] {
            let (leader, is_done) = (&leader, &is_done);
            let values = (1..).take_while(|_| !is_done.load(Ordering::Relaxed));
            scope.spawn(move || values.for_each(|value| put(leader, id, value)));
        }
        let read = |id: u32| {
            let mut last: Option<Watch> = None;
            for client in [&leader, &observer, &leader, &observer] {
                let mut stream = Watch::open(client, &queries(id)).expect("it is allowed");
                assert!(
                    last.is_none_or(|last| last.lsn <= stream.lsn),
                    "the position has gone back"
                );
                for _ in 0..10 {
                    check(&stream, id);
                    stream.next_results();
                }
                last = Some(stream);
            }
            last
        };
        let readers = [0, 1, 1, 2].map(|id| scope.spawn(move || read(id))).map(|it| it.join());
        is_done.store(true, Ordering::Relaxed);
        readers.map(|reader| reader.expect("each event has one state").expect("it has a stream"))
    });

    let last = leader.call("first", &json!({"count": 9}));
    for mut stream in streams {
        while stream.results["all"]["result"] != last.body {
            assert_ne!(stream.next_results(), json!({}), "only a heartbeat has come");
        }
        stream.catch_up();
        assert!(stream.lsn >= lsn_of(last.position()));
    }
}

#[test]
fn a_subscriber_that_reads_nothing_delays_nobody_and_skips_to_the_newest_result() {
    // Their results are four times what the buffers of a connection hold. More would take a busy
    // machine longer than a frontend keeps a connection that accepts nothing.
    const WRITES: u32 = 40;
    let cluster = Cluster::start_with(1, Some(modules::BOARD));
    let client = board(&cluster.frontends[0]);
    let long = query("text", json!({"id": 1, "bytes": 500_000}));
    let [mut slow, mut quick] = [(); 2].map(|()| watch(&client, long.clone()));
    let value = |results: Value| {
        results["it"]["result"].as_str().and_then(|text| text.trim_end_matches('.').parse().ok())
    };
    for written in 1..=WRITES {
        put(&client, 1, written);
        assert_eq!(value(quick.next_results()), Some(written));
    }

    let values = std::iter::repeat_with(|| value(slow.next_results()).expect("a result comes"));
    let before_the_last = values.take_while(|value: &u32| *value != WRITES).count();
    assert!(before_the_last < WRITES as usize / 2, "it got {before_the_last} old results");
}

#[test]
fn queries_that_never_end_get_errors_and_hold_up_no_writer_and_no_other_stream() {
    let cluster = Cluster::start_with(1, Some(modules::BOARD));
    let client = board(&cluster.frontends[0]);
    // These take all quick turns of their user at first.
    let mut endless = [1, 2].map(|id| watch(&client, of_id("spin", id)));
    let mut other = watch(&client, of_id("get", 3));
    put(&client, 1, 1);
    put(&client, 2, 1);

    thread::scope(|scope| {
        let readers = endless.each_mut().map(|stream| scope.spawn(|| stream.next_results()));
        for value in 1..=5 {
            put(&client, 3, value);
            assert_eq!(other.next_results(), result(value));
        }
        assert!(readers.iter().all(|it| !it.is_finished()), "the other stream has waited for one");
        for reader in readers {
            assert_eq!(reader.join().expect("it ends")["it"]["error"], "TIMEOUT");
        }
    });
}

#[test]
fn the_subscribers_of_a_slow_query_share_its_runs_while_its_rows_keep_changing() {
    const SUBSCRIBERS: usize = 40;
    let mut cluster = Cluster::start_with(1, Some(modules::BOARD));
    cluster.close(ROOT_PASSWORD);
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let client = client_of(frontend, &root, "ann");
    let sum = |to: u32| query("each", json!({"from": 0, "to": to}));
    let mut streams: Vec<_> = (0..SUBSCRIBERS).map(|_| watch(&client, sum(100_000))).collect();
    // This one competes for the user's only slow turn.
    streams.push(watch(&client, sum(100_001)));
    let before = runs(frontend);

    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let values = (1..).take_while(|_| !is_done.load(Ordering::Relaxed));
        scope.spawn(|| values.for_each(|value| put(&client, 1, value)));
        let reader = scope.spawn(|| {
            for _ in 0..3 {
                streams.iter_mut().for_each(|stream| drop(stream.next_results()));
            }
        });
        let read = reader.join();
        is_done.store(true, Ordering::Relaxed);
        read.expect("each stream gets results");
    });
    let used = runs(frontend) - before;
    assert!(used < SUBSCRIBERS as u64, "three results for each subscriber took {used} runs");
}

#[test]
fn a_result_that_depends_on_the_clock_changes_without_a_write() {
    let cluster = Cluster::start_with(1, Some(modules::BOARD));
    let client = board(&cluster.frontends[0]);
    let mut stream = watch(&client, of_id("is_leased", 1));
    client.call("lease", &json!({"id": 1, "ms": 600_000}));
    assert_eq!(stream.next_results(), result(true));
    client.call("lease", &json!({"id": 1, "ms": 500}));
    assert_eq!(stream.next_results(), result(false));
}

#[test]
fn only_a_query_that_reads_the_clock_runs_each_second_and_a_new_watch_gets_the_present_result() {
    let cluster = Cluster::start_with(1, Some(modules::BOARD));
    let (frontend, client) = (&cluster.frontends[0], board(&cluster.frontends[0]));
    let _of_caller = watch(&client, query("mine", json!({})));
    let time_of = |answer: &Value| answer.as_u64().unwrap_or_else(|| panic!("{answer}"));
    let mut clock = watch(&client, query("now", json!({})));

    // Runs of `mine` would double the number.
    let seconds = |stream: &Watch| time_of(&stream.results["it"]["result"]) / 1_000_000;
    let (first_second, first_runs) = (seconds(&clock), runs(frontend));
    while seconds(&clock) < first_second + 4 {
        clock.next_results();
    }
    let used = runs(frontend) - first_runs;
    let passed = time_of(&client.call("now", &json!({})).body) / 1_000_000 - first_second;
    assert!(used <= passed + 1, "{used} runs in {passed} s");

    let before_us = time_of(&client.call("now", &json!({})).body);
    let second = watch(&client, query("now", json!({})));
    assert!(time_of(&second.results["it"]["result"]) >= before_us);

    client.call("lease", &json!({"id": 1, "ms": 600_000}));
    let mut is_held = watch(&client, of_id("is_held", 1));
    client.call("lease", &json!({"id": 1, "ms": 500}));
    assert_eq!(is_held.next_results(), result(false));
}

#[test]
fn a_stream_follows_a_conversion_and_ends_with_its_module_or_its_frontend() {
    let mut cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    publish_as(frontend, modules::SEATS, "seats@1.0.0");
    publish_as(frontend, modules::BOARD, "board@1.0.0");
    let client = seats(frontend);
    let mut stream = watch(&client, query("taken", json!({"show": "aida"})));
    let beside = watch(&board(frontend), of_id("get", 1));
    client.call("reserve", &seat(1));
    assert_eq!(stream.next_results(), result(json!([1])));

    publish_as(frontend, modules::SEATS_2, "seats@2.0.0");
    client.call("reserve", &json!({"show": "aida", "seat": 4, "cents": 1}));
    stream.catch_up();
    assert_eq!(stream.results["it"]["result"], client.call("taken", &json!({"show": "aida"})).body);
    assert_ne!(stream.results["it"]["result"], json!([1]));

    frontend.mariadb().ok("DEACTIVATE MODULE 'seats'");
    assert_eq!(stream.end(), (404, "NOT_FOUND".to_owned()));
    cluster.frontends[0].stop();
    assert_eq!(beside.end(), (503, "SHUTTING_DOWN".to_owned()));
}

#[test]
fn a_frontend_without_a_leader_sends_clients_on_and_calls_no_token_wrong() {
    let mut cluster = Cluster::start_with(1, Some(modules::BOARD));
    cluster.add_observer();
    cluster.wait_whole();
    cluster.close(ROOT_PASSWORD);
    let root = cluster.frontends[0].mariadb();
    let of_root = format!("Bearer {}", root.ok("CREATE TOKEN").column("Token")[0]);
    let operator = board(&cluster.frontends[1]).with("Authorization", &of_root);
    let stream = watch(&operator, of_id("get", 1));
    let stranger = board(&cluster.frontends[1]).with("Authorization", "Bearer unknown");
    let refusal = |client: &Application| Watch::open(client, &json!({})).err().map(|it| it.status);
    assert_eq!(refusal(&stranger), Some(401));

    cluster.frontends[0].kill();
    assert_eq!(stream.end(), (503, "NO_LEADER".to_owned()));
    // The observer cannot know whether the token was made after its last contact.
    assert_eq!([refusal(&operator), refusal(&stranger)], [Some(503); 2]);
}

#[test]
fn results_beyond_the_memory_of_a_user_are_errors_and_small_results_go_on() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::BOARD), |_, frontend| {
        frontend.configure("client_mem_limit", 16 << 20);
        frontend.configure("max_event_streams", 2);
    });
    let client = board(&cluster.frontends[0]);
    let mut small = watch(&client, of_id("get", 1));
    let long = |id: u32| (id.to_string(), query("text", json!({"id": id, "bytes": 900_000})));
    let large =
        Watch::open(&client, &Value::Object((10..40).map(long).collect())).expect("it opens");
    let refused = large.results.values().filter(|result| result["status"] == 503).count();
    assert!((10..20).contains(&refused), "{refused} of 30 results were refused");

    put(&client, 1, 7);
    assert_eq!(small.next_results(), result(7));
    let third = Watch::open(&client, &json!({})).err().expect("there is no place");
    assert_eq!(third.error(), (503, "BUSY"));
}
