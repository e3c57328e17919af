//! Tests of commits to large tables, which read only a part of the document.

use catalog_format::metadata::outline::{Fields, List, Outline, Run};
use catalog_iceberg::state::command::Action;
use catalog_iceberg::state::keys::{OBJECTS, RECENT};
use catalog_iceberg::state::model::{Object, Recent};
use quorate_guest::{BodyPart, Codec, Evaluation, Failure, Request, Then};
use serde_json::{Value, json};

use super::client::{
    Client, Logged, ORDERS, TRANSACTION, reference, request, set, to_schema, update,
};

mod random;

const RETAIN: &str = "ALTER CATALOG lake SET ('history.retention' = '7d')";
const MAINTAIN: &str = "ALTER CATALOG lake SET ('maintenance' = 'on')";
/// A time shortly before the clock of the tests.
const TIME_MS: i64 = 1_767_268_000_000;

/// Returns the id of the snapshot with this number. All have the same length.
fn id(number: i64) -> i64 {
    5_000_000_000_000_000_000 + number * 7919
}

fn snapshot(number: i64, parent: Option<i64>) -> Value {
    json!({
        "snapshot-id": id(number), "parent-snapshot-id": parent, "sequence-number": number,
        "timestamp-ms": TIME_MS + number, "manifest-list": format!("s3://elsewhere/{number}.avro"),
        "first-row-id": number * 10, "added-rows": 10, "schema-id": 0,
        "summary": { "operation": "append", "note": "é\"},{".repeat(number as usize % 50) },
    })
}

fn statistics(id: i64) -> Value {
    json!({
        "snapshot-id": id, "statistics-path": format!("s3://elsewhere/{id}.stats"),
        "file-size-in-bytes": 9, "file-footer-size-in-bytes": 4, "blob-metadata": [],
    })
}

fn schema(id: i64, columns: i64) -> Value {
    let field =
        |id| json!({ "id": id, "name": format!("c{id}"), "type": "int", "required": false });
    let fields: Vec<_> = (1..=columns).map(field).collect();
    json!({ "type": "struct", "schema-id": id, "fields": fields })
}

/// Returns the updates that add a snapshot after the one with the number before.
fn appended(number: i64, branch: &str) -> Vec<Value> {
    let snapshot = snapshot(number, Some(id(number - 1)));
    vec![
        json!({ "action": "add-snapshot", "snapshot": snapshot }),
        reference("branch", branch, id(number)),
    ]
}

/// Returns a client whose table has this history, and has had one commit since its registration.
fn with_history(format: u8, snapshots: i64, (schemas, columns): (i64, i64)) -> Client {
    let mut client = Client::with_table();
    let mut table = client.get(ORDERS).body["metadata"].take();
    let all = || 1..=snapshots;
    let logged = |number| json!({ "timestamp-ms": TIME_MS + number, "snapshot-id": id(number) });
    table["format-version"] = format.into();
    table["snapshots"] = all().map(|at| snapshot(at, (at > 1).then(|| id(at - 1)))).collect();
    table["snapshot-log"] = all().map(logged).collect();
    table["statistics"] = all().step_by(2).map(|number| statistics(id(number))).collect();
    table["schemas"] = (0..schemas).map(|at| schema(at, columns + at)).collect();
    table["current-schema-id"] = (schemas - 1).into();
    table["last-column-id"] = (columns + schemas - 1).into();
    table["current-snapshot-id"] = id(snapshots).into();
    table["last-sequence-number"] = snapshots.into();
    table["next-row-id"] = (snapshots * 10 + 10).into();
    let location = format!("{}/metadata/old.json", table["location"].as_str().unwrap());
    client.harness.documents.put(&location, table.to_string());
    client.overwrite(&location);
    client.done("POST", ORDERS, &set(json!({ "owner": "jack" })));
    client
}

fn orders(client: &Client) -> Object {
    OBJECTS.iter(&client.harness.store).next().unwrap().1
}

fn outline(client: &Client) -> Option<Outline> {
    RECENT.get(&client.harness.store, &orders(client).id)?.outline
}

fn document(client: &Client) -> Vec<u8> {
    client.harness.documents.get(&orders(client).metadata.location).unwrap().to_vec()
}

/// Sends a request that must succeed. Returns the bytes that it copied into and out of the module.
fn cost(client: &mut Client, method: &str, path: &str, body: &Value) -> usize {
    let answer = client.harness.http(&request(method, path, body, &[]));
    assert!(answer.status < 300, "{answer:?}");
    copied(client)
}

fn copied(client: &Client) -> usize {
    let copied = client.harness.copied();
    copied.bytes_in + copied.bytes_out
}

type Evaluated = Result<Evaluation<Logged>, Failure>;

/// Evaluates a request as if the table had no outline.
fn slowly(client: &mut Client, request: Request<'_>) -> Evaluated {
    let (store, id) = (client.harness.store.clone(), orders(client).id);
    let mut recent = RECENT.get(&store, &id).unwrap();
    recent.outline = None;
    RECENT.put(&mut client.harness.store, &id, &recent);
    let evaluated = client.harness.evaluate(request);
    client.harness.store = store;
    evaluated
}

#[test]
fn a_commit_copies_as_little_with_ten_thousand_snapshots_as_with_ten() {
    let costs = |count| {
        let mut client = with_history(2, count, (1, 5));
        client.run_as_root(&[MAINTAIN]);
        let mut rolling = appended(count + 1, "main");
        rolling.push(json!({ "action": "remove-snapshots", "snapshot-ids": [id(1), id(2)] }));
        let mut costs = vec![cost(&mut client, "POST", ORDERS, &json!({ "updates": rolling }))];
        client.run_as_root(&[RETAIN]);
        let identifier = json!({ "namespace": ["shop"], "name": "orders" });
        let change = json!({ "identifier": identifier, "updates": appended(count + 4, "main") });
        let mut described = appended(count + 2, "main");
        described
            .push(json!({ "action": "set-statistics", "statistics": statistics(id(count + 2)) }));
        for (path, body) in [
            (ORDERS, json!({ "updates": described })),
            (ORDERS, json!({ "updates": appended(count + 3, "audit") })),
            (ORDERS, update(reference("branch", "main", id(count + 3)))),
            (TRANSACTION, json!({ "table-changes": [change] })),
            (ORDERS, set(json!({ "owner": "jill" }))),
        ] {
            costs.push(cost(&mut client, "POST", path, &body));
        }
        assert_eq!(client.harness.check().unwrap(), []);
        (costs, client)
    };
    let ((few, _), (many, mut client)) = (costs(10), costs(10_000));
    assert!(few.iter().zip(&many).all(|(few, many)| *many < 2 * few), "{few:?} {many:?}");
    assert!(outline(&client).unwrap().pack().len() < 300);
    // The answer has the snapshot log and the statistics, but no cold snapshot.
    let path = format!("{ORDERS}?snapshots=refs");
    let answer = client.harness.http(&request("GET", &path, &Value::Null, &[]));
    assert!(answer.body.iter().all(|part| matches!(part, BodyPart::Bytes(_))));
    assert!(copied(&client) < client.harness.body(&answer).len() + 10_000);
}

#[test]
fn a_new_column_does_not_read_old_schemas() {
    let mut client = with_history(2, 3, (100, 100));
    let bytes = document(&client).len();
    let add = json!({ "updates": to_schema(&schema(0, 200)) });
    assert!(cost(&mut client, "POST", ORDERS, &add) < bytes / 10);
    client.run_as_root(&["ALTER TABLE lake.shop.orders ADD COLUMN price INT"]);
    assert!(copied(&client) < bytes / 10, "{} of {bytes}", copied(&client));

    let again = update(json!({ "action": "add-schema", "schema": schema(0, 150) }));
    let schemas = client.done("POST", ORDERS, &again).body["metadata"]["schemas"].take();
    assert_eq!(schemas.as_array().unwrap().len(), 102, "an equal schema keeps its id");
    client.run_as_root(&["ALTER TABLE lake.shop.orders RENAME COLUMN price TO cost"]);
    let added = client.harness.text("ALTER TABLE lake.shop.orders ADD COLUMN PRICE INT");
    assert!(
        added.unwrap().warnings[0].message.contains("older files may have it for column[cost]")
    );
}

#[test]
fn a_file_that_another_program_has_changed_is_refused() {
    let mut client = with_history(2, 200, (1, 5));
    let (location, text) = (orders(&client).metadata.location, document(&client));
    let text = String::from_utf8(text).unwrap();
    let cold = text.replace("/100.avro", "/xxx.avro");
    let expiry = update(json!({ "action": "remove-snapshots", "snapshot-ids": [id(90)] }));
    for (changed, commit) in [
        (text.replace("jack", "jill"), set(json!({ "a": "b" }))),
        (text.replace("/100.avro", "/1000.avro"), set(json!({ "a": "b" }))),
        (text[..text.len() / 2].to_owned(), set(json!({ "a": "b" }))),
        (String::new(), set(json!({ "a": "b" }))),
        (cold.clone(), expiry.clone()),
    ] {
        client.harness.documents.put(&location, changed);
        assert!(client.refused("POST", ORDERS, &commit).2.contains("changed by another program"));
    }
    client.harness.documents.remove(&location);
    assert!(client.refused("POST", ORDERS, &expiry).2.starts_with("Failed to open"));
    // A change in a cold range is copied, and found by the next commit that reads everything.
    client.harness.documents.put(&location, cold);
    client.done("POST", ORDERS, &set(json!({ "a": "b" })));
    assert!(client.refused("POST", ORDERS, &expiry).2.contains("changed by another program"));
}

#[test]
fn the_outline_follows_each_move_of_the_pointer() {
    let mut client = with_history(2, 200, (1, 5));
    let is_current = |client: &Client| {
        outline(client).map(|outline| outline.digest == orders(client).metadata.digest)
    };
    client.run_as_root(&["CREATE TAG before ON CATALOG lake"]);
    client.done("POST", ORDERS, &json!({ "updates": appended(201, "main") }));
    assert_eq!(is_current(&client), Some(true));
    let past = client.get("/v1/lake@before/namespaces/shop/tables/orders?snapshots=refs");
    assert_eq!(past.body["metadata"]["current-snapshot-id"], id(200));
    client.run_as_root(&["DROP TABLE lake.shop.orders", "RECOVER TABLE lake.shop.orders"]);
    assert_eq!(is_current(&client), Some(true));

    client.harness.text_to_end("RESTORE TABLE lake.shop.orders TO 'before'").unwrap();
    assert_eq!(is_current(&client), None);
    client.done("POST", ORDERS, &set(json!({ "owner": "jill" })));
    client.run_as_root(&[
        "DROP TAG before ON CATALOG lake",
        "ALTER TABLE lake.shop.orders EXECUTE expire_snapshots(older_than => now(), \
         retain_last => 150)",
    ]);
    let recent = RECENT.get(&client.harness.store, &orders(&client).id).unwrap();
    // The tag with which the restore can be undone keeps one more.
    assert_eq!((is_current(&client), recent.snapshots), (Some(true), 151));

    let location = orders(&client).metadata.location;
    client.overwrite(&location);
    assert_eq!(is_current(&client), None);
    for (codec, has_outline) in [("none", Some(true)), ("gzip", None), ("none", Some(true))] {
        let at = orders(&client).version.to_string();
        let properties = json!({ "write.metadata.compression-codec": codec, "at": at });
        client.done("POST", ORDERS, &set(properties));
        assert_eq!(is_current(&client), has_outline);
    }
    client.check();
}

#[test]
fn an_outline_is_stored_in_these_bytes() {
    let run = Run { list: List::SnapshotLog, index: 1, count: 2, start: 3, bytes: 4, checksum: 5 };
    let fields = Fields { last_id: Some(3), former: Some(vec![7]) };
    let outline = Some(Outline { digest: *b"0123456789abcdef", runs: vec![run], fields });
    quorate_guest::testing::assert_golden(
        &Recent { outline, ..Recent::default() },
        b"\x03\0\0\0\0\x010123456789abcdef\x01\x04\x01\x02\x03\x04\x05\x01\x06\x01\x01\x07",
    );
}

/// Returns a result without what differs between two evaluations of one request.
fn comparable(evaluated: &Evaluated) -> (String, Vec<Vec<u8>>) {
    let Ok(Evaluation::Write(writing)) = evaluated else {
        return (format!("{evaluated:?}"), Vec::new());
    };
    let Then::Command(command) = writing.then.clone() else { panic!("{writing:?}") };
    let command = super::client::lake_command(command);
    let Action::Commit(mut swap) = command.action.clone() else { panic!("{command:?}") };
    swap.metadata.location.clear();
    swap.metadata.digest[8..].fill(0);
    swap.summary.effects.as_mut().unwrap().outline = None;
    (format!("{swap:?}"), writing.documents.iter().map(|(_, content)| content.clone()).collect())
}
