//! Batches: many calls of a service in one request.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use quorate_tests::application::Application;
use quorate_tests::{Cluster, eventually, modules};
use serde_json::{Value, json};

use crate::applications::{activate, publish, seat, seats, user};

fn reservation(number: u32) -> Value {
    json!({"call": "reserve", "arguments": seat(number)})
}

fn taken(client: &Application) -> Value {
    client.call("taken", &json!({"show": "aida"})).body
}

#[test]
fn each_call_has_its_own_result_and_events_and_an_atomic_batch_has_all_or_none() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    publish(frontend, modules::SEATS, "1.0.0");
    let login = user(&frontend.mariadb(), "ann");
    let client = seats(frontend).with("Authorization", &login);
    let mut events = client.follow("topics=changes").expect("the stream begins");

    let wrong = json!({"call": "reserve", "arguments": {"seat": 3}});
    let (query, unknown) = (json!({"call": "taken"}), json!({"call": "steal"}));
    let calls =
        json!({"calls": [reservation(1), reservation(1), wrong, query, unknown, reservation(2)]});
    let keyed = client.with("Idempotency-Key", "k");
    let first = keyed.call("batch.json", &calls);
    let results = first.body["results"].as_array().expect("each call has a result");
    let errors: Vec<_> = results.iter().map(|it| it["error"].as_str().unwrap_or("")).collect();
    assert_eq!(errors, ["", "DUPLICATE", "INVALID_ARGUMENT", "INVALID_ARGUMENT", "NOT_FOUND", ""]);
    assert_eq!((first.status, &results[5]["result"]["guest"]), (200, &json!("ann")));
    let again = keyed.call("batch.json", &calls);
    assert_eq!((&again.body, again.position()), (&first.body, first.position()));

    let atomic = |numbers: [u32; 2]| {
        client.call("batch.json", &json!({"atomic": true, "calls": numbers.map(reservation)}))
    };
    let undone = atomic([3, 1]);
    assert_eq!((undone.error(), &undone.body["position"]), ((409, "DUPLICATE"), &json!(1)));
    assert_eq!(atomic([4, 5]).status, 200);
    assert_eq!(taken(&client), json!([1, 2, 4, 5]));
    let reserved = [(); 4].map(|()| events.next().expect("it is sent").data["seat"].clone());
    assert_eq!(reserved, [1, 2, 4, 5].map(Value::from));

    for count in [1001, 1003] {
        let refused = client.call("batch.json", &json!({"calls": vec![reservation(9); count]}));
        assert_eq!(refused.error(), (413, "TOO_LARGE"));
        assert!(refused.body.to_string().contains("at most 1000 calls"), "{refused:?}");
    }
    let costly = json!({"call": "fill", "arguments": {"show": "tosca", "first": 0, "count": 1000}});
    let refused = client.call("batch.json", &json!({"calls": [costly]}));
    assert!(refused.body.to_string().contains("10000000 units of fuel"), "{refused:?}");
    let refused = client.call("taken", &json!({"show": "x".repeat(5000)}));
    assert_eq!(refused.error(), (413, "TOO_LARGE"));
    let misspelt = json!({"atomc": true, "calls": [reservation(9)]});
    for body in [json!({"calls": []}), json!([reservation(9)]), misspelt] {
        assert_eq!(client.call("batch.json", &body).error(), (400, "INVALID_ARGUMENT"));
    }
    let read = keyed.ask("GET", "batch.json", "");
    assert_eq!((read.error(), read.header("allow")), ((405, "INVALID_REQUEST"), Some("post")));
    frontend.mariadb().ok("REVOKE USE MODULE ON MODULE seats FROM ann");
    assert_eq!(client.ask("GET", "batch.json", "").error(), (403, "DENIED"));
    assert_eq!(atomic([6, 7]).error(), (403, "DENIED"));
}

#[test]
fn a_module_with_calls_keeps_its_own_routes_at_the_paths_of_batches_and_live_queries() {
    let cluster = Cluster::start(1);
    let (frontend, client) = (&cluster.frontends[0], seats(&cluster.frontends[0]));
    let assert_the_host_answers = |number| {
        let batch = client.call("batch.json", &json!({"calls": [reservation(number)]}));
        assert_eq!(batch.body["results"][0]["result"]["guest"], "ann");
        let unknown_stream = json!({"stream": "0".repeat(32), "remove": ["it"]});
        assert_eq!(client.call("watch.json", &unknown_stream).status, 410);
    };
    publish(frontend, modules::SEATS, "1.0.0");
    assert_the_host_answers(1);

    publish(frontend, modules::SEATS_WRAPPED, "1.1.0");
    for (method, path) in [("POST", "batch.json"), ("GET", "batch.json"), ("POST", "watch.json")] {
        assert_eq!(client.ask(method, path, "").body, "its own route", "{method} {path}");
    }
    assert_eq!(client.call("reserve", &seat(2)).status, 200);

    activate(&frontend.mariadb(), "seats@1.0.0");
    assert_the_host_answers(3);
}

#[test]
fn the_check_of_a_new_version_replays_each_call_of_a_batch() {
    let cluster = Cluster::start(1);
    let frontend = &cluster.frontends[0];
    publish(frontend, modules::SEATS, "1.0.0");
    for (is_atomic, numbers) in [(false, [1, 1, 2]), (true, [3, 4, 5]), (true, [6, 1, 7])] {
        let body = json!({"atomic": is_atomic, "calls": numbers.map(reservation)});
        seats(frontend).call("batch.json", &body);
    }

    let published = frontend.module(&["publish", "--stamp", modules::SEATS]);
    published.expect(0, &["0 of 7 commands end differently"]);
}

/// Sends a batch to the frontends in turn, until one of them knows its results.
fn until_answered(clients: &[Application], key: &str, body: &Value) -> Value {
    let mut clients = clients.iter().cycle();
    eventually("a frontend answers the batch", || {
        let answer = clients.next()?.with("Idempotency-Key", key).try_call("batch.json", body)?;
        (answer.status < 500).then_some(answer.body)
    })
}

#[test]
fn batches_of_both_kinds_run_once_through_a_killed_leader_and_a_swap() {
    // The results are too long for the record by which a command that was sent twice is answered.
    const CALLS: u32 = 100;
    // Without a pause, the seats that the swap checks would grow as fast as the machine allows.
    const PAUSE: Duration = Duration::from_millis(100);
    let mut cluster = Cluster::start(3);
    let [leader, follower, _] = cluster.leader_and_followers();
    publish(&cluster.frontends[leader], modules::SEATS, "1.0.0");
    let clients: Vec<_> = cluster.frontends.iter().map(seats).collect();
    let (sent, is_over) = (AtomicU32::new(0), AtomicBool::new(false));

    // A call that ran twice would find its seat taken. Each fourth batch is undone on purpose.
    let send = || {
        while !is_over.load(Ordering::Relaxed) {
            let number = sent.fetch_add(1, Ordering::Relaxed);
            let mut calls: Vec<_> = (0..CALLS).map(|at| reservation(number * CALLS + at)).collect();
            calls.extend((number % 4 == 0).then(|| reservation(number * CALLS)));
            let body = json!({"atomic": number % 2 == 0, "calls": calls});
            let answer = until_answered(&clients, &number.to_string(), &body);
            if number % 4 == 0 {
                assert_eq!(answer["position"], CALLS, "{answer}");
            } else {
                let results = answer["results"].as_array().into_iter().flatten();
                let succeeded = results.filter(|it| it["result"].is_object()).count();
                assert_eq!(succeeded, CALLS as usize, "{answer}");
            }
            std::thread::sleep(PAUSE);
        }
    };
    let let_more_pass = || {
        let goal = sent.load(Ordering::Relaxed) + 8;
        eventually("more batches run", || (sent.load(Ordering::Relaxed) >= goal).then_some(()));
    };
    std::thread::scope(|scope| {
        let _ends_the_clients = SetOnDrop(&is_over);
        (0..4).for_each(|_| drop(scope.spawn(send)));
        let_more_pass();
        cluster.frontends[leader].kill();
        let_more_pass();
        cluster.frontends[leader].start_and_wait();
        let swap = cluster.frontends[follower].module(&["publish", "--stamp", modules::SEATS]);
        swap.expect(0, &["activated"]);
        let_more_pass();
    });

    let kept = (0..sent.into_inner() * CALLS).filter(|seat| !(seat / CALLS).is_multiple_of(4));
    assert_eq!(taken(&clients[follower]), Value::from_iter(kept));
}

/// Sets a flag, also after a panic.
pub struct SetOnDrop<'a>(pub &'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
