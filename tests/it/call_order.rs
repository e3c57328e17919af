//! The order of a client's commands, the verdict in each answer, and calls that share a request.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use quorate_tests::application::{Answered, Application};
use quorate_tests::{Cluster, eventually, modules};
use serde_json::{Value, json};

use crate::applications::{publish, seats};
use crate::batches::SetOnDrop;

fn journal_of(cluster: &Cluster) -> Application {
    publish(&cluster.frontends[0], modules::SEATS_JOURNAL, "1.2.0");
    seats(&cluster.frontends[0])
}

fn item(item: u32) -> Value {
    json!({"journal": "j", "item": item, "is_fragile": true, "reply": ""})
}

fn items(client: &Application) -> Value {
    client.call("items", &json!({"journal": "j"})).body
}

fn lock(client: &Application, is_locked: bool) {
    assert_eq!(client.call("lock", &json!({"journal": "j", "is_locked": is_locked})).status, 200);
}

fn ordered(client: &Application, request: u32) -> Application {
    client.with("Quorate-Order", &format!("c.{request}"))
}

fn verdict(answer: &Answered) -> (u16, &str) {
    (answer.status, answer.header("quorate-outcome").unwrap_or_default())
}

/// Returns the status and the verdict of each call that has an answer.
fn share(client: &Application, calls: &[(&str, Value)]) -> Value {
    let call = |(key, it): &(&str, Value)| json!({"call": "append", "arguments": it, "key": key});
    let answers = client.call("calls.json", &calls.iter().map(call).collect()).body;
    let answers = answers.as_array().expect("the answers are a list");
    answers.iter().map(|answer| json!([answer["status"], answer["outcome"]])).collect()
}

#[test]
fn a_refusal_is_final_only_if_no_other_attempt_can_run() {
    let cluster = Cluster::start(1);
    let client = journal_of(&cluster);
    let attempt = |request, key, arguments: &Value| {
        ordered(&client, request).with("Idempotency-Key", key).call("append", arguments)
    };

    lock(&client, true);
    let unordered = client.with("Idempotency-Key", "a").call("append", &item(1));
    assert_eq!(verdict(&unordered), (500, "refused"));
    assert_eq!(verdict(&attempt(2, "a", &item(1))), (500, "final"));
    lock(&client, false);
    for late in [1, 2] {
        assert_eq!(verdict(&attempt(late, "a", &item(1))), (503, "retry"));
    }

    // A refusal before the log holds back an earlier request too.
    assert_eq!(verdict(&attempt(4, "wrong", &json!({}))), (400, "final"));
    assert_eq!(verdict(&attempt(3, "b", &item(2))), (503, "retry"));
    assert_eq!(items(&client), json!([]));

    // Only the attempts were held back, and not their keys.
    assert_eq!(verdict(&attempt(5, "b", &item(2))), (200, "final"));
    assert_eq!(verdict(&attempt(6, "a", &item(1))), (200, "final"));
    assert_eq!(verdict(&attempt(3, "b", &item(2))), (200, "final"));
    assert_eq!(verdict(&attempt(7, "b", &item(3))), (422, "final"));
    assert_eq!(items(&client), json!([2, 1]));
}

#[test]
fn calls_that_share_a_request_have_their_own_keys_and_outcomes_and_keep_their_order() {
    let cluster = Cluster::start(1);
    let client = journal_of(&cluster);
    let sturdy =
        |item: u32| json!({"journal": "j", "item": item, "is_fragile": false, "reply": ""});
    let (done, panicked) = (json!([200, "final"]), json!([500, "final"]));
    lock(&client, true);

    // The panic of a numbered and dated key is kept, so the calls after it may run.
    let calls = [("a", sturdy(1)), ("quorate-9-s.1", item(2)), ("b", sturdy(3))];
    assert_eq!(share(&ordered(&client, 1), &calls), json!([done, panicked, done]));

    // A repetition could run any other call that has panicked, so none runs after it.
    let answers = share(&ordered(&client, 2), &[("c", item(4)), ("d", sturdy(5))]);
    assert_eq!(answers[0], panicked);
    assert!(answers[1].is_null() || answers[1] == json!([503, "retry"]), "{answers}");

    lock(&client, false);
    assert_eq!(share(&ordered(&client, 3), &calls), json!([done, panicked, done]));
    assert_eq!(client.with("Idempotency-Key", "b").call("append", &sturdy(3)).status, 200);
    assert_eq!(items(&client), json!([1, 3]));
}

#[test]
fn a_request_with_many_calls_has_a_short_head() {
    let cluster = Cluster::start(1);
    let client = journal_of(&cluster).with("Cookie", &"x".repeat(20_000));
    let batch = json!({"calls": [{"call": "append", "arguments": item(1)}]});
    assert_eq!(client.call("batch.json", &batch).error(), (413, "TOO_LARGE"));
    assert_eq!(client.call("append", &item(2)).status, 200);
    assert_eq!(items(&client), json!([2]));
}

#[test]
fn a_module_that_refuses_unknown_paths_with_status_400_gets_batches_and_keeps_its_route() {
    let cluster = Cluster::start(1);
    let client = journal_of(&cluster);
    let batch = json!({"calls": [{"call": "append", "arguments": item(1)}]});
    assert_eq!(client.call("batch.json", &batch).body, json!({"results": [{"result": ""}]}));
    assert_eq!(client.call("watch.json", &json!({})).body["message"], "its own route");
}

#[test]
fn a_planned_change_of_the_leader_loses_no_long_reply() {
    const CLIENTS: usize = 8;
    const TRANSFERS: usize = 6;
    let cluster = Cluster::start(3);
    journal_of(&cluster);
    let (answered, is_over) = (AtomicU32::new(0), AtomicBool::new(false));
    let reply = "x".repeat(8000);

    let applications: Vec<_> = cluster.frontends.iter().map(seats).collect();
    let send = |number: usize| {
        let client = &applications[number % 3];
        let call = json!({"journal": "j", "item": 0, "is_fragile": false, "reply": reply});
        while !is_over.load(Ordering::Relaxed) {
            let answer = client.call("append", &call);
            answered.fetch_add(1, Ordering::Relaxed);
            assert!(answer.status == 503 || answer.body == reply.as_str(), "{}", answer.body);
        }
    };
    std::thread::scope(|scope| {
        let _ends_the_clients = SetOnDrop(&is_over);
        let clients = Vec::from_iter((0..CLIENTS).map(|number| scope.spawn(move || send(number))));
        for _ in 0..TRANSFERS {
            let goal = answered.load(Ordering::Relaxed) + 20;
            eventually("more commands have run", || {
                let has_failed = clients.iter().any(|client| client.is_finished());
                (has_failed || answered.load(Ordering::Relaxed) >= goal).then_some(())
            });
            let [leader, next, _] = cluster.leader_and_followers();
            let address = cluster.frontends[next].address();
            let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO '{address}'");
            eventually("another frontend leads", || {
                cluster.frontends[leader].mariadb().run(&transfer).ok()
            });
        }
    });
}
