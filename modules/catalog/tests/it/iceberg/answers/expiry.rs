//! Only a client that looks at the result gets success for an expiry that leaves snapshots.

use serde_json::{Value, json};

use crate::iceberg::branches::{CREATE, grow, on_dev, snapshots};
use crate::iceberg::client::{
    Answer, Client, ORDERS, TABLES, TRANSACTION, append, request, update,
};

const TAG: &str = "CREATE TAG t ON CATALOG lake";
const RETAIN: &str = "ALTER CATALOG lake SET ('history.retention' = '7d')";
const GO: [(&str, &str); 2] = [("user-agent", "GoIceberg/0.7.0"), ("x-client-version", "0.14.1")];

/// Returns a client whose table has the snapshots 1 to 3. The statement has run after the second.
fn holding(statement: &str) -> Client {
    let mut client = Client::with_table();
    (1..=2).for_each(|id| grow(&mut client, ORDERS, id));
    client.run_as_root(&[statement]);
    grow(&mut client, ORDERS, 3);
    client
}

fn removal(ids: &[i64]) -> Value {
    update(json!({ "action": "remove-snapshots", "snapshot-ids": ids }))
}

fn change(table: &str, mut commit: Value) -> Value {
    commit["identifier"] = json!({ "namespace": ["shop"], "name": table });
    commit
}

fn post(client: &mut Client, path: &str, body: &Value, headers: &[(&str, &str)]) -> Answer {
    client.send(&request("POST", path, body, headers))
}

#[test]
fn an_unknown_client_is_refused_if_a_snapshot_that_it_names_must_stay() {
    let mut rolling = append(Some(3), 4);
    rolling["updates"].as_array_mut().unwrap().push(removal(&[2])["updates"][0].take());
    let transaction = json!({ "table-changes": [change("orders", removal(&[1, 2]))] });
    for statement in [TAG, CREATE, RETAIN, "HOLD BACKUP"] {
        let mut client = holding(statement);
        let before = client.harness.documents.clone();
        for (path, body) in
            [(ORDERS, &removal(&[1, 2])), (ORDERS, &rolling), (TRANSACTION, &transaction)]
        {
            for headers in [&GO[..], &[]] {
                let answer = post(&mut client, path, body, headers);
                let (status, _, message) = answer.error();
                assert_eq!(status, 400, "{statement}");
                assert!(message.contains("snapshot 2 ") && message.contains("quorate.holds"));
            }
        }
        assert!(before == client.harness.documents);
        assert_eq!(post(&mut client, ORDERS, &removal(&[1]), &GO).status, 200);
        assert_eq!(snapshots(&mut client, ORDERS), [2, 3]);
    }
}

#[test]
fn a_client_that_looks_again_expires_the_rest_and_the_changes_name_what_has_stayed() {
    for header in [
        ("x-client-version", "Apache Iceberg 1.10.2 (commit 57396d6)"),
        ("x-client-version", "PyIceberg 0.12.0"),
        ("user-agent", "PyIceberg/0.9.1"),
        ("quorate-expiry", "partial"),
    ] {
        let mut client = holding(TAG);
        assert_eq!(post(&mut client, ORDERS, &removal(&[1, 2]), &[header]).status, 200);
        assert_eq!(snapshots(&mut client, ORDERS), [2, 3]);
        let changes = client.harness.rows("quorate.changes", &[]).unwrap();
        let last = format!("{:?}", changes[0]).replace('\\', "");
        assert!(last.contains(r#""held-snapshots":["2"]"#), "{last}");
        client.check();
    }
}

#[test]
fn a_transaction_whose_other_table_has_its_snapshot_already_expires_nothing_silently() {
    let mut client = holding(TAG);
    client.create("other");
    client.done("POST", &format!("{TABLES}/other"), &append(None, 7));
    let changes = [change("other", append(None, 7)), change("orders", removal(&[1]))];
    let answer = post(&mut client, TRANSACTION, &json!({ "table-changes": changes }), &GO);
    assert_eq!((answer.status, snapshots(&mut client, ORDERS)), (400, vec![1, 2, 3]));
}

#[test]
fn on_a_branch_only_a_client_that_deletes_no_file_gets_success_and_all_snapshots_stay() {
    let (mut client, orders) = (holding(CREATE), on_dev(ORDERS));
    grow(&mut client, &orders, 1003);
    let java = [("x-client-version", "Apache Iceberg 1.10.2 (commit 57396d6)")];
    let python = [("x-client-version", "PyIceberg 0.12.0")];
    let mut rolling = append(Some(1003), 1004);
    rolling["updates"].as_array_mut().unwrap().push(removal(&[2])["updates"][0].take());
    for (body, headers, status) in [
        (&removal(&[2]), &python[..], 200),
        (&removal(&[2]), &java, 400),
        (&removal(&[2]), &GO, 400),
        (&rolling, &python, 400),
    ] {
        assert_eq!(post(&mut client, &orders, body, headers).status, status, "{headers:?}");
        assert_eq!(snapshots(&mut client, &orders), [2, 1003]);
    }
}
