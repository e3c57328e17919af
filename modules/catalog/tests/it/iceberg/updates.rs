//! The privileges of single updates, repeated commits, and updates that come too late.

use catalog_format::random::Random;
use serde_json::{Value, json};

use super::client::{
    Client, DAY_US, JACK, LAKE, ORDERS, TABLES, TRANSACTION, append, new_table, reference, set,
    to_schema, update,
};
use super::staging::{creation, staged};

/// Returns a snapshot whose id is also its sequence number.
fn snapshot(id: i64, parent: Option<i64>, summary: Value) -> Value {
    let mut update = append(parent, id)["updates"][0].clone();
    update["snapshot"]["summary"] = summary;
    update
}

fn operation(name: &str) -> Value {
    json!({ "operation": name })
}

fn unset(name: &str) -> Value {
    json!({ "action": "remove-snapshot-ref", "ref-name": name })
}

fn expire(id: i64) -> Value {
    json!({ "action": "remove-snapshots", "snapshot-ids": [id] })
}

fn statistics(id: i64) -> Value {
    json!({ "action": "set-statistics", "statistics": {
        "snapshot-id": id, "statistics-path": "s3://s", "file-size-in-bytes": 1,
        "file-footer-size-in-bytes": 1, "blob-metadata": [],
    } })
}

fn schema() -> [Value; 2] {
    let mut schema = new_table("t")["schema"].clone();
    let field = json!({ "id": 3, "name": "more", "type": "int", "required": false });
    schema["fields"].as_array_mut().unwrap().push(field);
    to_schema(&schema)
}

fn spec() -> Value {
    json!({ "action": "add-spec", "spec": { "fields": [{ "name": "id", "source-id": 1, "transform": "identity" }] } })
}

fn at(name: &str, id: Option<i64>) -> Value {
    json!({ "type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": id })
}

/// Returns a client whose table has the snapshots 1 to 4, with `main` at 4, the branch `dev` at 3,
/// the tag `v1` at 2, and statistics of 2.
fn client() -> Client {
    let mut client = Client::with_table();
    for id in 1..=4 {
        client.append("orders", Some(id - 1).filter(|parent| *parent > 0), id);
    }
    let mut dev = reference("branch", "dev", 3);
    dev["min-snapshots-to-keep"] = 2.into();
    client.done(
        "POST",
        ORDERS,
        &json!({ "updates": [dev, reference("tag", "v1", 2), statistics(2)] }),
    );
    client
}

/// Updates, and the sets of privileges of which one suffices for them, by their first letters.
type Case = (Vec<Value>, &'static [&'static str]);

/// Returns changes of a branch with the head `head`. New snapshots begin at `id`.
fn of_branch(name: &str, head: i64, id: i64) -> Vec<Case> {
    let to = |id: i64| reference("branch", name, id);
    let on = |parent: Option<i64>, summary: Value| vec![snapshot(id, parent, summary), to(id)];
    let counts = |added: u32, name: &str, removed: u32| json!({ "operation": "overwrite", "added-records": added.to_string(), name: removed.to_string() });
    let mut kept = to(head);
    kept["max-ref-age-ms"] = 1.into();
    let rewrite = vec![
        snapshot(id, Some(head), operation("delete")),
        to(id),
        snapshot(id + 1, Some(id), operation("append")),
        to(id + 1),
    ];
    vec![
        (on(Some(head), operation("append")), &["I"]),
        (on(Some(head), operation("replace")), &["I"]),
        (on(Some(head), operation("delete")), &["D"]),
        (on(Some(head), operation("overwrite")), &["D", "U"]),
        (on(Some(head), counts(9, "deleted-records", 10)), &["D", "U"]),
        (on(Some(head), counts(10, "deleted-records", 10)), &["U"]),
        (on(Some(head), counts(1, "added-position-deletes", 1)), &["U"]),
        (on(None, operation("replace")), &["IU"]),
        ([vec![to(2)], on(Some(2), operation("append"))].concat(), &["IU"]),
        (vec![snapshot(id, Some(head), operation("append")), to(2)], &["IU"]),
        (rewrite, &["U", "ID"]),
        (vec![to(2)], &["U"]),
        (vec![kept], &["A"]),
        (vec![unset(name)], if name == "main" { &["AU"] } else { &["A"] }),
    ]
}

/// Returns changes that can be combined with each other and with one of a branch.
fn others() -> Vec<Case> {
    let property =
        |name: &str, value: &str| json!({ "action": "set-properties", "updates": { name: value } });
    let order = json!({ "order-id": 1, "fields": [
        { "source-id": 1, "transform": "identity", "direction": "asc", "null-order": "nulls-last" },
    ] });
    vec![
        (vec![statistics(4)], &["I", "U", "A"]),
        (vec![statistics(2)], &["A"]),
        (
            vec![
                json!({ "action": "remove-partition-statistics", "snapshot-id": 2 }),
                property("p", "1"),
            ],
            &["A"],
        ),
        (vec![reference("tag", "v1", 3)], &["A"]),
        (vec![reference("tag", "v2", 3)], &["A"]),
        (vec![reference("branch", "new", 3)], &["A"]),
        (vec![unset("v1")], &["A"]),
        (vec![expire(1)], &["A"]),
        (schema()[..1].to_vec(), &["A"]),
        (schema().to_vec(), &["A"]),
        (vec![spec()], &["A"]),
        (vec![json!({ "action": "add-sort-order", "sort-order": order })], &["A"]),
        (vec![property("owner", "ann")], &["A"]),
        (vec![property("format-version", "3")], &["A"]),
        (
            vec![
                json!({ "action": "remove-properties", "removals": ["write.parquet.compression-codec"] }),
            ],
            &["A"],
        ),
        (
            vec![json!({ "action": "set-location", "location": format!("{LAKE}/shop/moved") })],
            &["A"],
        ),
        (vec![json!({ "action": "upgrade-format-version", "format-version": 3 })], &["A"]),
    ]
}

#[test]
fn random_updates_pass_exactly_with_the_privileges_that_each_needs() {
    let (mut random, mut passed) = (Random::new(&[1; 32]), 0);
    let mut below = |end: usize| usize::from(random.bytes()[0]) % end;
    for _ in 0..600 {
        let (name, head) = [("main", 4), ("dev", 3)][below(2)];
        let (mut branch, mut others, mut cases) = (of_branch(name, head, 5), others(), Vec::new());
        if below(4) > 0 {
            cases.push(branch.swap_remove(below(branch.len())));
        }
        while cases.is_empty() || cases.len() < 4 && below(3) == 0 {
            cases.push(others.swap_remove(below(others.len())));
        }
        let all = ["SELECT", "INSERT", "UPDATE", "DELETE", "ALTER", "DROP"];
        let granted: Vec<_> =
            all.into_iter().filter(|one| *one == "DROP" || below(2) == 0).collect();
        let has =
            |letter: char| granted.iter().any(|one| *one != "DROP" && one.starts_with(letter));
        let is_allowed = cases.iter().all(|(_, sets)| sets.iter().any(|set| set.chars().all(has)));

        let mut client = client();
        client.run_for_jack(&[&format!(
            "GRANT {} ON TABLE lake.shop.orders TO USER jack",
            granted.join(", ")
        )]);
        let updates: Vec<_> = cases.into_iter().flat_map(|(updates, _)| updates).collect();
        let mut body = json!({ "requirements": [at(name, Some(head))], "updates": updates });
        let mut path = ORDERS;
        if below(3) == 0 {
            body["identifier"] = json!({ "namespace": ["shop"], "name": "orders" });
            (path, body) = (TRANSACTION, json!({ "table-changes": [body] }));
        }
        if is_allowed {
            client.done("POST", path, &body);
            client.done("POST", path, &body);
            passed += 1;
        } else {
            assert_eq!(client.refused("POST", path, &body).0, 403, "{granted:?} {body}");
        }
    }
    assert!((150..450).contains(&passed), "{passed}");
}

#[test]
fn a_writer_cannot_use_up_the_sequence_numbers() {
    let mut client = client();
    client.run_as_root(&["GRANT INSERT ON TABLE lake.shop.orders TO USER jack"]);
    let mut last = append(Some(4), 5);
    last["updates"][0]["snapshot"]["sequence-number"] = i64::MAX.into();
    assert_eq!(client.refused("POST", ORDERS, &last).0, 400);
    client.log_in(JACK);
    assert_eq!(client.refused("POST", ORDERS, &last).0, 403);
    assert_eq!(client.refused("POST", ORDERS, &append(Some(3), 5)).0, 409, "a lost race");
}

#[test]
fn a_request_that_changes_nothing_needs_select() {
    let mut client = client();
    let metadata = client.get(ORDERS).body["metadata"].clone();
    client.run_for_jack(&[
        "GRANT INSERT, ALTER, DROP ON TABLE lake.shop.orders TO USER jack",
        "GRANT CREATE TABLE ON DATABASE lake.shop TO USER jack",
    ]);
    for body in
        [json!({ "updates": [] }), update(reference("branch", "main", 4)), creation(&metadata)]
    {
        let refused = client.refused("POST", ORDERS, &body);
        assert!(refused.2.contains("SELECT"), "{refused:?}");
    }
    let own = creation(&client.done("POST", TABLES, &staged("t")).body["metadata"]);
    for _ in 0..2 {
        client.done("POST", &format!("{TABLES}/t"), &own);
    }
}

#[test]
fn a_repeated_commit_is_no_conflict_whatever_happened_since() {
    let mut client = client();
    let on_dev = |id: i64, head: i64| {
        json!({
            "requirements": [at("dev", Some(head))],
            "updates": [snapshot(id, Some(head), operation("append")), reference("branch", "dev", id)],
        })
    };
    let bodies = [
        on_dev(5, 3),
        on_dev(6, 5),
        json!({ "requirements": [at("v2", None)], "updates": [reference("tag", "v2", 4)] }),
        json!({ "requirements": [at("main", Some(4))], "updates": [reference("branch", "main", 3)] }),
        json!({ "requirements": [{ "type": "assert-current-schema-id", "current-schema-id": 0 }], "updates": schema() }),
        json!({ "requirements": [at("dev", Some(6))], "updates": [unset("dev"), expire(5), expire(6)] }),
    ];
    for (count, body) in bodies.iter().enumerate() {
        let (last, lsn) = (client.done("POST", ORDERS, body), client.harness.lsn);
        for earlier in &bodies[..=count] {
            assert_eq!(client.done("POST", ORDERS, earlier).body, last.body);
        }
        assert_eq!(client.harness.lsn, lsn);
    }
    // The snapshots of a branch prove it for longer than the catalog remembers requests.
    client.done("POST", ORDERS, &update(reference("branch", "dev", 4)));
    for id in 7..80 {
        client.done("POST", ORDERS, &on_dev(id, if id == 7 { 4 } else { id - 1 }));
    }
    client.done("POST", ORDERS, &on_dev(7, 4));
}

#[test]
fn an_update_that_would_destroy_the_work_of_another_client_is_a_conflict() {
    let mut client = client();
    let default = |id: i32| json!({ "action": "set-default-spec", "spec-id": id });
    client.done("POST", ORDERS, &json!({ "updates": [spec(), default(-1)] }));
    client.append("orders", Some(4), 5);
    let mut young = reference("tag", "young", 5);
    young["max-ref-age-ms"] = 86_400_000.into();
    let [add, current] = schema();
    client.done("POST", ORDERS, &json!({ "updates": [default(0), add, current, young] }));
    for updates in [
        vec![expire(5)],
        vec![expire(3)],
        vec![expire(2)],
        vec![unset("young"), expire(1)],
        vec![json!({ "action": "remove-schemas", "schema-ids": [0] })],
        vec![json!({ "action": "remove-schemas", "schema-ids": [1] })],
        vec![json!({ "action": "remove-partition-specs", "spec-ids": [0] })],
        vec![reference("tag", "late", 99)],
        vec![snapshot(6, None, operation("append")), reference("branch", "main", 6)],
        vec![snapshot(6, Some(4), operation("append")), reference("branch", "main", 6)],
    ] {
        let body = json!({ "updates": updates });
        assert_eq!(client.refused("POST", ORDERS, &body).0, 409, "{body}");
    }
    client.done("POST", ORDERS, &json!({ "updates": [expire(2), unset("v1")] }));
    let rows = [snapshot(6, Some(3), operation("append")), reference("branch", "dev", 6)];
    let metadata =
        client.done("POST", ORDERS, &json!({ "updates": rows })).body["metadata"].clone();
    assert_eq!(metadata["refs"]["dev"]["min-snapshots-to-keep"], 2);
    client.check();
}

#[test]
fn a_repeated_append_does_not_bring_a_dropped_branch_back() {
    let mut client = client();
    let updates = [snapshot(5, None, operation("append")), reference("branch", "new", 5)];
    let body = json!({ "requirements": [at("new", None)], "updates": updates });
    client.done("POST", ORDERS, &body);
    let last = client.done("POST", ORDERS, &json!({ "updates": [unset("new"), expire(5)] }));
    assert_eq!(client.done("POST", ORDERS, &body).body, last.body);
}

#[test]
fn a_known_request_whose_effect_is_gone_gets_its_refusal() {
    let mut client = client();
    let back = json!({ "requirements": [at("main", Some(4))], "updates": [reference("branch", "main", 3)] });
    client.done("POST", ORDERS, &back);
    client.append("orders", Some(3), 5);
    client.done("POST", ORDERS, &back);
    client.done("POST", ORDERS, &update(reference("branch", "main", 4)));
    client.append("orders", Some(4), 6);
    assert_eq!(client.refused("POST", ORDERS, &back).0, 409);

    let metrics = set(json!({ "write.metadata.metrics.column.name": "full" }));
    client.done("POST", ORDERS, &metrics);
    client.run_as_root(&["ALTER TABLE lake.shop.orders DROP COLUMN name"]);
    assert_eq!(client.refused("POST", ORDERS, &metrics).0, 400);
}

#[test]
fn a_new_field_does_not_get_the_number_of_one_that_came_and_went() {
    let mut client = client();
    client.run_as_root(&[
        "ALTER TABLE lake.shop.orders ADD COLUMN secret INT",
        "ALTER TABLE lake.shop.orders DROP COLUMN secret",
    ]);
    client.done("POST", ORDERS, &update(spec()));
    let (mut add, mut bucket) = (schema()[0].clone(), spec());
    bucket["spec"]["fields"][0] =
        json!({ "name": "b", "source-id": 1, "transform": "bucket[2]", "field-id": 1000 });
    for stale in [&add, &bucket] {
        assert_eq!(client.refused("POST", ORDERS, &update(stale.clone())).0, 409, "{stale}");
    }
    add["schema"]["fields"][2]["name"] = "secret".into();
    add["schema"]["fields"][2]["doc"] = "is back".into();
    client.done("POST", ORDERS, &update(add));
    let knows = json!({ "type": "assert-last-assigned-field-id", "last-assigned-field-id": 3 });
    client.done("POST", ORDERS, &json!({ "requirements": [knows], "updates": schema() }));
}

#[test]
fn a_partition_spec_stays_while_a_writer_or_snapshot_from_its_time_may_be_left() {
    let mut client = Client::with_table();
    let specs_after = |client: &mut Client, mut updates: Vec<Value>| {
        updates.push(json!({ "action": "remove-partition-specs", "spec-ids": [0] }));
        let answer = client.done("POST", ORDERS, &json!({ "updates": updates }));
        answer.body["metadata"]["partition-specs"].as_array().unwrap().len()
    };
    client.harness.time_us += 9 * DAY_US;
    let default = json!({ "action": "set-default-spec", "spec-id": -1 });
    assert_eq!(specs_after(&mut client, vec![spec(), default]), 2);
    client.harness.time_us += 2 * DAY_US;
    assert_eq!(specs_after(&mut client, vec![]), 2);
    client.append("orders", None, 1);
    client.harness.time_us += 2 * DAY_US;
    let mut young = append(Some(1), 2);
    young["updates"][0]["snapshot"]["timestamp-ms"] = (client.harness.time_us / 1000).into();
    client.done("POST", ORDERS, &young);
    assert_eq!(specs_after(&mut client, vec![]), 2);
    assert_eq!(specs_after(&mut client, vec![expire(1)]), 1);
    client.check();
}

#[test]
fn a_stranger_is_refused_before_the_body_is_read_and_learns_no_names() {
    let mut client = Client::with_table();
    client.log_in(JACK);
    assert_eq!(client.refused("POST", "/v1/lake/namespaces", &json!("?")).0, 403);
    assert_eq!(client.refused("POST", TRANSACTION, &json!("?")).0, 403);
    for (method, rest) in [
        ("GET", ""),
        ("DELETE", ""),
        ("POST", "/properties"),
        ("POST", "/tables"),
        ("POST", "/views"),
        ("POST", "/register"),
        ("GET", "/tables"),
        ("GET", "/tables/orders"),
        ("POST", "/tables/orders"),
        ("POST", "/tables/orders/metrics"),
        ("GET", "/tables/orders/credentials"),
    ] {
        let [there, missing] = ["shop", "shap"].map(|name| {
            client
                .ask(method, &format!("/v1/lake/namespaces/{name}{rest}"), &json!("?"))
                .body
                .to_string()
        });
        assert_eq!(there, missing.replace("shap", "shop"));
        assert!(there.contains("403") || there.contains("[]"), "{there}");
    }
    assert_eq!(client.refused("POST", ORDERS, &set(json!({ "a": "b" }))).0, 403);
}
