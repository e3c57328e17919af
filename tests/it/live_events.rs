//! The live events of a module for applications, over Server-Sent Events.

use std::thread;

use quorate_tests::application::{Application, Event, Events};
use quorate_tests::{Cluster, eventually, modules};
use serde_json::{Value, json};

use crate::applications::{ROOT_PASSWORD, publish, seat, seats, user};

fn notify(client: &Application, text: &str) -> String {
    client.call("notify", &json!({"text": text})).position().to_owned()
}

fn data(events: &mut Events, count: usize) -> Vec<Value> {
    events.take(count).map(|event| event.data).collect()
}

/// Returns the name of the error with which a stream ends now.
fn end(events: Events) -> Value {
    match &events.collect::<Vec<_>>()[..] {
        [Event { name, data, .. }] if name == "quorate.error" => data["error"].clone(),
        other => panic!("the stream has gone on: {other:?}"),
    }
}

#[test]
fn a_stream_begins_at_a_query_and_resumes_elsewhere_without_a_gap_or_a_repetition() {
    let mut cluster = Cluster::start(1);
    cluster.add_observer();
    cluster.wait_whole();
    publish(&cluster.frontends[0], modules::SEATS_BY_HAND, "0.2.0");
    let [leader, observer] = [0, 1].map(|at| seats(&cluster.frontends[at]));
    let history =
        cluster.frontends[0].mariadb().ok("SELECT max(Lsn) AS n FROM quorate.module_history");
    let activated = history.column("n")[0];
    leader.call("reserve", &seat(1));
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    let query = observer.call("taken", &json!({"show": "aida"}));
    assert_eq!(query.body, json!([1]));
    leader.call("reserve", &seat(2));
    let mut stream = observer.follow(&format!("after={}", query.position())).expect("it is kept");
    leader.call("reserve", &seat(3));
    let events: Vec<_> = stream.by_ref().take(4).collect();
    let names: Vec<_> = events.iter().map(|event| &event.name).collect();
    assert_eq!(names, ["changes", "tickets", "changes", "tickets"]);
    assert_eq!(events[0].data, json!({"type": "Reserved", "show": "aida", "seat": 2}));

    // The first position lies within an entry. The header goes before the parameter.
    let resumed = leader.with("Last-Event-ID", &events[0].id);
    let resumed = resumed.follow(&format!("after={}", events[2].id)).expect("it is kept");
    assert_eq!(resumed.take(3).collect::<Vec<_>>(), events[1..]);
    // The first version had a topic of this name, whose events stay private.
    let (history, _) = query.position().rsplit_once('-').expect("a position has parts");
    let all = leader.follow(&format!("topics=changes&after={history}-{activated}"));
    let mut all = all.expect("it is kept");
    assert_eq!(all.next().as_ref(), events.first());

    publish(&cluster.frontends[0], modules::SEATS_2, "2.0.0");
    leader.call("reserve", &json!({"show": "aida", "seat": 4, "cents": 1}));
    assert_eq!(data(&mut stream, 1)[0]["seat"], 4);
    cluster.frontends[1].stop();
    assert_eq!(end(stream), "SHUTTING_DOWN");
}

#[test]
fn the_module_chooses_who_sees_an_event_and_a_stream_ends_with_its_privilege() {
    let mut cluster = Cluster::start(1);
    publish(&cluster.frontends[0], modules::SEATS, "1.0.0");
    cluster.close(ROOT_PASSWORD);
    let (root, stranger) = (cluster.frontends[0].mariadb(), seats(&cluster.frontends[0]));
    let [ann, bob] = ["ann", "bob"].map(|name| stranger.with("Authorization", &user(&root, name)));
    root.ok("CREATE ROLE ushers; GRANT ushers TO bob; SET DEFAULT ROLE ALL TO bob");
    let follow = |client: &Application| client.follow("topics=tickets,notices");
    assert_eq!(follow(&stranger).expect_err("it has no login").error(), (401, "ACCESS_DENIED"));
    let [mut of_ann, mut of_bob] = [&ann, &bob].map(|it| follow(it).expect("the user may"));
    let ticket = ann.call("reserve", &seat(1)).body;
    let for_ushers = json!({"text": "doors\nopen", "role": "ushers"});
    ann.call("notify", &for_ushers);
    notify(&ann, "for all");
    assert_eq!(data(&mut of_ann, 2), [ticket, json!("for all")]);
    assert_eq!(data(&mut of_bob, 2), ["doors\nopen", "for all"]);
    root.ok("REVOKE ushers FROM bob");
    ann.call("notify", &for_ushers);
    notify(&ann, "again");
    assert_eq!([data(&mut of_ann, 1), data(&mut of_bob, 1)], [["again"]; 2]);

    root.ok("REVOKE USE MODULE ON MODULE seats FROM bob");
    assert_eq!(end(of_bob), "DENIED");
    assert_eq!(follow(&bob).expect_err("it is revoked").error(), (403, "DENIED"));
    root.ok("DROP USER ann");
    assert_eq!(end(of_ann), "ACCESS_DENIED");
}

#[test]
fn a_subscriber_that_reads_nothing_delays_nobody_and_later_gets_all() {
    // More than the window and the buffers of the connection hold.
    const COUNT: usize = 60;
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    let client = seats(&cluster.frontends[0]);
    let [mut slow, mut quick] = [(); 2].map(|()| client.follow("").expect("it is allowed"));
    let text = |number: usize| format!("{number} {}", "x".repeat(300_000));
    for number in 0..COUNT {
        notify(&client, &text(number));
        assert!(data(&mut quick, 1) == [text(number)], "event {number} differs");
    }
    assert!(data(&mut slow, COUNT) == (0..COUNT).map(text).collect::<Vec<_>>(), "they differ");
    notify(&client, "last");
    assert_eq!(data(&mut slow, 1), ["last"]);
}

#[test]
fn a_gap_a_wrong_request_and_too_many_streams_are_refused_in_one_form() {
    let dir = crate::folder();
    let cluster = Cluster::start_prepared(dir.path(), 1, Some(modules::SEATS), |_, frontend| {
        frontend.configure("log_retention_entries", 10);
        frontend.configure("snapshot_log_entries", 20);
        frontend.configure("max_event_streams", 4);
    });
    let (root, client) = (cluster.frontends[0].mariadb(), seats(&cluster.frontends[0]));
    let first = notify(&client, "first");
    let refusal = |query: &str| {
        let answer = client.follow(query).expect_err(query);
        (answer.status, answer.error().1.to_owned())
    };
    for (query, status, error) in [
        ("after=7", 400, "INVALID_ARGUMENT"),
        ("access_token=secret", 400, "INVALID_ARGUMENT"),
        ("topics=notices&topics=changes", 400, "INVALID_ARGUMENT"),
        ("topics=notice", 404, "NOT_FOUND"),
        ("after=7-1-2", 410, "CHANGES_GONE"),
        (&format!("after={first}000"), 410, "CHANGES_GONE"),
    ] {
        assert_eq!(refusal(query), (status, error.to_owned()), "{query}");
    }
    let free = |client: &Application| eventually("a place is free", || client.follow("").ok());
    let mut own = vec![free(&client), free(&client), free(&client)];
    assert_eq!(refusal(""), (503, "BUSY".to_owned()));
    let other = free(&client.with("Authorization", &user(&root, "ann")));
    own.truncate(1);
    own.push(free(&client));
    drop(other);
    eventually("the log has lost the first event", || {
        notify(&client, "more");
        client
            .follow(&format!("after={first}"))
            .err()
            .filter(|it| it.error() == (410, "CHANGES_GONE"))
    });
    root.ok(r#"ADMIN SET FRONTEND CONFIG ("change_feed" = "false")"#);
    notify(&client, "unrecorded");
    let last = own.swap_remove(0).last().expect("the stream ends with an error");
    assert_eq!((&*last.name, &last.data["error"]), ("quorate.error", &json!("UNSUPPORTED")));
}

#[test]
fn a_stream_shows_life_while_all_events_are_for_others() {
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    let client = seats(&cluster.frontends[0]);
    let [mut quiet, mut busy] =
        ["topics=changes", ""].map(|query| client.follow(query).expect("it is allowed"));
    let begun = quiet.position.clone();
    thread::scope(|scope| {
        let heard = scope.spawn(|| quiet.next_of_any_kind());
        while !heard.is_finished() {
            notify(&client, "for others");
            assert_eq!(data(&mut busy, 1), ["for others"]);
        }
        let heard = heard.join().expect("it is in time").expect("the stream goes on");
        assert!(heard.name == "quorate.position" && heard.id != begun, "{heard:?}");
    });
}

#[test]
fn the_events_of_a_purged_module_do_not_reach_the_next_one_with_its_name() {
    let cluster = Cluster::start(1);
    let (frontend, root) = (&cluster.frontends[0], cluster.frontends[0].mariadb());
    let client = seats(frontend);
    publish(frontend, modules::SEATS, "1.0.0");
    let after = format!("after={}", notify(&client, "first"));
    notify(&client, "second");
    root.ok("DEACTIVATE MODULE 'seats'");
    publish(frontend, modules::SEATS, "1.0.0");
    assert_eq!(data(&mut client.follow(&after).expect("the rows have stayed"), 1), ["second"]);

    let mut stalled = client.follow("").expect("it is allowed");
    // More than the buffers of the connection hold.
    (0..200).for_each(|_| drop(notify(&client, &"x".repeat(50_000))));
    root.ok("DEACTIVATE MODULE 'seats'; RETIRE MODULE 'seats@1.0.0'; PURGE MODULE 'seats'");
    publish(frontend, modules::SEATS, "1.0.0");
    let position = notify(&client, "new");
    assert_eq!(client.follow(&after).expect_err("it is purged").error(), (410, "CHANGES_GONE"));
    let last = stalled.find(|event| event.name != "notices" || event.data == "new");
    assert_eq!(last.expect("the stream tells why it ends").name, "quorate.error");
    client.follow(&format!("after={position}")).expect("it is of the new module");
}

#[test]
fn the_position_of_a_command_lies_between_its_event_and_the_next_one() {
    const CALLERS: usize = 16;
    const CALLS: usize = 8;
    let cluster = Cluster::start_with(1, Some(modules::SEATS));
    let client = &seats(&cluster.frontends[0]);
    let follow = |after: &str| client.follow(&format!("after={after}")).expect("it is kept");
    let mut stream = follow(&notify(client, "first"));
    let call = |number: usize| {
        let text = number.to_string();
        if number.is_multiple_of(2) {
            return notify(client, &text);
        }
        let keyed = client.with("Idempotency-Key", &text);
        let position = notify(&keyed, &text);
        assert_eq!(notify(&keyed, &text), position);
        position
    };
    let positions: Vec<String> = thread::scope(|scope| {
        let calls = |at: usize| Vec::from_iter((at * CALLS..).take(CALLS).map(call));
        let callers = Vec::from_iter((0..CALLERS).map(|at| scope.spawn(move || calls(at))));
        callers.into_iter().flat_map(|it| it.join().expect("each call is answered")).collect()
    });
    notify(client, "last");
    for pair in data(&mut stream, CALLERS * CALLS + 1).windows(2) {
        let number: usize = pair[0].as_str().and_then(|it| it.parse().ok()).expect("a number");
        assert_eq!(data(&mut follow(&positions[number]), 1), pair[1..], "after {number}");
    }
}
