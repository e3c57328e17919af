//! The counts of rows, the metadata tables, the details of changes, and the rollback.

use catalog_iceberg::state::command::Action;
use catalog_iceberg::state::history::notes::{NOTES, TABLE_REFS};
use quorate_guest::{Constraint, Operator, Then, Value as Cell};
use serde_json::{Value, json};

use super::client::{
    Client, DAY_US, ORDERS, append, cell_texts, logged, reference, request, set, update,
};

/// Returns the commit of the next snapshot. The counts are the added, removed and total ones.
pub(super) fn write(id: i64, operation: &str, records: [u64; 3], positions: [u64; 3]) -> Value {
    let mut commit = append((id > 1).then_some(id - 1), id);
    let [records, positions] = [records, positions].map(|all| all.map(|one| one.to_string()));
    commit["updates"][0]["snapshot"]["summary"] = json!({
        "operation": operation,
        "added-records": records[0], "deleted-records": records[1], "total-records": records[2],
        "added-position-deletes": positions[0], "removed-position-deletes": positions[1],
        "total-position-deletes": positions[2],
    });
    commit
}

/// Returns a client whose table has 800 rows, also at the tag `good`.
pub(super) fn filled() -> Client {
    let mut client = Client::with_table();
    client.done("POST", ORDERS, &write(1, "append", [800, 0, 800], [0; 3]));
    client.run_as_root(&["CREATE TAG good ON CATALOG lake"]);
    client
}

pub(super) fn accident() -> Value {
    write(2, "delete", [0, 0, 800], [790, 0, 790])
}

pub(super) fn back_to(id: i64) -> String {
    format!("ALTER TABLE lake.shop.orders EXECUTE rollback_to_snapshot({id})")
}

fn select(client: &Client, relation: &str, columns: &[usize]) -> Vec<String> {
    let cells = |row: &Vec<Cell>| Vec::from_iter(columns.iter().map(|at| row[*at].clone()));
    let rows = client.harness.rows(relation, &[]).unwrap();
    rows.iter().map(|row| cell_texts(&cells(row)).join(" ")).collect()
}

/// Returns the deleted and the total rows of each snapshot, and whether the total is exact.
fn counts(client: &Client) -> Vec<String> {
    select(client, "lake.shop.orders$snapshots", &[5, 6, 18])
}

/// Returns some members of the details of the last change.
fn told(client: &Client, members: &[&str]) -> Value {
    let all: Value = serde_json::from_str(&select(client, "quorate.changes", &[5])[0]).unwrap();
    members.iter().map(|name| all[name].clone()).collect()
}

#[test]
fn rows_that_delete_files_remove_are_counted_everywhere() {
    let mut client = filled();
    client.done("POST", ORDERS, &accident());
    assert_eq!(
        told(&client, &["deleted-rows", "total-rows", "rows-exact"]),
        json!([790, 10, false])
    );
    assert_eq!(select(&client, "lake.information_schema.tables", &[7]).pop().unwrap(), "10");
    assert_eq!(select(&client, "quorate.table_health", &[14, 15]), ["10 0"]);
    for (moment, row) in [("lake", "orders 2 10 0"), ("lake@good", "orders 1 800 1")] {
        let relation = format!("{moment}.information_schema.iceberg_tables");
        assert_eq!(select(&client, &relation, &[1, 5, 6, 7]), [row]);
    }
    let plan = format!("{:?}", client.harness.text("EXPLAIN RESTORE CATALOG lake TO 'good'"));
    assert!(plan.contains("Int(10), Int(800)") && plan.contains("are estimates"), "{plan}");

    client.run_as_root(&["DROP TAG good ON CATALOG lake", "DROP TABLE lake.shop.orders"]);
    client.pass(2 * DAY_US);
    let store = &client.harness.store;
    assert_eq!((NOTES.iter(store).count(), TABLE_REFS.iter(store).count()), (0, 0));
    client.check();
}

#[test]
fn replaced_vectors_and_dangling_deletes_count_once_also_after_a_registration() {
    let mut client = filled();
    let steps = [
        ("delete", [0, 0, 800], [100, 0, 100], "100 700 0"),
        ("delete", [0, 0, 800], [150, 100, 150], "50 650 0"),
        ("replace", [650, 800, 650], [0, 0, 150], "650 650 0"),
        ("overwrite", [5, 0, 655], [5, 0, 155], "5 650 0"),
        ("append", [10, 0, 665], [0, 150, 5], "0 660 0"),
        ("overwrite", [20, 665, 20], [0, 0, 5], "660 20 0"),
        ("replace", [0, 0, 20], [0, 5, 0], "0 20 1"),
    ];
    for (id, (operation, records, positions, _)) in (2..).zip(steps) {
        client.done("POST", ORDERS, &write(id, operation, records, positions));
    }
    assert_eq!(counts(&client)[1..], steps.map(|step| step.3));
    let file = client.pointer();
    client.overwrite(&file);
    assert_eq!(counts(&client)[1..], steps.map(|step| step.3));
    client.check();
}

#[test]
fn equality_deletes_make_an_estimate_even_if_later_writers_omit_them() {
    let (mut client, mut upsert) = (filled(), write(2, "overwrite", [3, 0, 803], [0; 3]));
    upsert["updates"][0]["snapshot"]["summary"]["added-equality-deletes"] = "3".into();
    client.done("POST", ORDERS, &upsert);
    assert_eq!(told(&client, &["equality-deletes"]), json!([3]));
    client.done("POST", ORDERS, &write(3, "append", [1, 0, 804], [0; 3]));
    assert_eq!(counts(&client), ["0 800 1", "0 803 0", "0 804 0"]);
}

#[test]
fn a_commit_with_several_snapshots_is_named_and_counted_as_a_whole() {
    let (emptied, appended) = (("delete", [0, 800, 0]), ("append", [5, 0, 805]));
    for (snapshots, wanted) in [
        ([emptied, ("append", [5, 0, 5])], json!(["overwrite", "overwrite", 5, 800])),
        ([appended, ("delete", [0, 800, 5])], json!(["overwrite", "overwrite", 5, 800])),
        ([appended, ("replace", [805, 805, 805])], json!(["append", "append", 5, 0])),
        ([("delete", [0, 300, 500]), ("delete", [0, 500, 0])], json!(["delete", "delete", 0, 800])),
    ] {
        let mut client = filled();
        let [(first, first_rows), (second, second_rows)] = snapshots;
        let mut commit = write(2, first, first_rows, [0; 3]);
        let further = write(3, second, second_rows, [0; 3])["updates"].take();
        commit["updates"].as_array_mut().unwrap().extend_from_slice(further.as_array().unwrap());
        client.done("POST", ORDERS, &commit);

        let members = ["action", "operation", "added-rows", "deleted-rows"];
        assert_eq!(told(&client, &members), wanted, "{snapshots:?}");
        assert_eq!(select(&client, "quorate.changes", &[3])[0], wanted[0].as_str().unwrap());
    }
}

/// Returns action, object and current name of the changes of the object that has this name now.
fn changes_of(client: &Client, name: &str) -> Vec<String> {
    let filter = Constraint { column: 6, operator: Operator::Eq, value: name.into() };
    let mut rows = client.harness.rows("quorate.changes", &[filter]).unwrap();
    // The host filters again.
    rows.retain(|row| matches!(&row[6], Cell::Text(cell) if cell.eq_ignore_ascii_case(name)));
    let cells = |row: &Vec<Cell>| [3, 4, 6].map(|at: usize| row[at].clone());
    rows.iter().map(|row| cell_texts(&cells(row)).join(" ")).collect()
}

/// Returns a client whose table `lake.shop.orders` has become `lake.attic.old`.
fn moved() -> Client {
    let mut client = filled();
    client.run_as_root(&["CREATE DATABASE lake.attic"]);
    let rename = json!({ "source": { "namespace": ["shop"], "name": "orders" },
        "destination": { "namespace": ["attic"], "name": "old" } });
    client.done("POST", "/v1/lake/tables/rename", &rename);
    client
}

#[test]
fn older_changes_have_the_current_name_of_their_object() {
    let mut client = moved();
    client.create("orders");
    let history = [
        "rename lake.attic.old lake.attic.old",
        "append lake.shop.orders lake.attic.old",
        "create table lake.shop.orders lake.attic.old",
    ];
    assert_eq!(changes_of(&client, "LAKE.attic.Old"), history);
    let namesake = ["create table lake.shop.orders lake.shop.orders"];
    assert_eq!(changes_of(&client, "lake.shop.orders"), namesake);
    assert_eq!(changes_of(&client, "lake.attic"), ["create namespace lake.attic lake.attic"]);

    client.run_as_root(&["DROP TABLE lake.attic.old"]);
    assert_eq!(select(&client, "quorate.changes", &[3, 6])[0], "drop table NULL");
}

#[test]
fn the_changes_of_a_moved_table_follow_its_privileges() {
    let mut client = moved();
    client.run_for_jack(&["GRANT SELECT ON ALL TABLES IN DATABASE lake.shop TO jack"]);
    assert!(select(&client, "quorate.changes", &[3, 6]).contains(&"append NULL".to_owned()));
    assert_eq!(changes_of(&client, "lake.attic.old"), [""; 0]);

    client.run_for_jack(&[
        "REVOKE SELECT ON ALL TABLES IN DATABASE lake.shop FROM jack",
        "GRANT SELECT ON TABLE lake.attic.old TO jack",
    ]);
    let history = ["rename", "append", "create table"];
    let without_old_name = history.map(|action| format!("{action} lake.attic.old lake.attic.old"));
    assert_eq!(changes_of(&client, "lake.attic.old"), without_old_name);
}

#[test]
fn the_next_commit_completes_a_table_of_an_earlier_release() {
    let mut client = Client::with_table();
    let tag = update(reference("tag", "v1", 1));
    for commit in [write(1, "append", [800, 0, 800], [0; 3]), tag, accident()] {
        let mut writing = client.evaluate(&request("POST", ORDERS, &commit, &[]));
        let Then::Command(command) = writing.then else { panic!() };
        let command = super::client::lake_command(command);
        let Action::Commit(mut swap) = command.action else { panic!() };
        swap.summary.facts = None;
        writing.then = Then::Command(logged(Action::Commit(swap)));
        client.harness.write(&writing).unwrap();
    }
    assert_eq!(counts(&client), ["0 800 0", "0 800 0"]);
    assert_eq!(client.harness.rows("lake.shop.orders$refs", &[]).unwrap_err().code, 1235);
    client.done("POST", ORDERS, &set(json!({ "a": "b" })));
    assert_eq!(counts(&client), ["0 800 0", "790 10 0"]);
    assert_eq!(select(&client, "lake.shop.orders$refs", &[0, 2]), ["main 2", "v1 1"]);
    assert_eq!(select(&client, "lake.shop.orders$history", &[1]), ["1", "2"]);
    client.check();
}

#[test]
fn rules_see_the_rows_of_delete_files() {
    let mut client = filled();
    client.harness.install_rule("echo@1.0.0", |change, _| {
        let change: Value = serde_json::from_str(change).unwrap();
        let summary = &change["snapshots"][0]["summary"];
        Some(format!("{} {}", summary["deleted-records"], summary["deleted-rows"]))
    });
    client.run_as_root(&["CREATE COMMIT RULE echo USING 'echo@1.0.0' ON CATALOG lake"]);
    assert!(client.refused("POST", ORDERS, &accident()).2.ends_with(r#""0" "790""#));
    client.run_as_root(&["ALTER CATALOG lake SET ('rule.append-only' = 'on')"]);
    let mislabelled = write(2, "append", [0, 0, 800], [7, 0, 7]);
    assert!(client.refused("POST", ORDERS, &mislabelled).2.ends_with("deletes 7 rows"));
}

#[test]
fn history_and_refs_follow_branches_rollbacks_moments_and_restores() {
    let (mut client, mut aside) = (filled(), append(Some(2), 3));
    client.done("POST", ORDERS, &accident());
    aside["updates"][1]["ref-name"] = "audit".into();
    client.done("POST", ORDERS, &aside);
    assert_eq!(told(&client, &["created-branches"]), json!([["audit"]]));
    client.run_as_root(&["CREATE TAG bad ON CATALOG lake", &back_to(1)]);
    assert_eq!(
        told(&client, &["action", "previous-id", "total-rows"]),
        json!(["rollback", 2, 800])
    );
    client.done("POST", ORDERS, &update(reference("tag", "v1", 1)));
    assert_eq!(told(&client, &["created-tags"]), json!([["v1"]]));
    assert_eq!(
        select(&client, "lake.shop.orders$snapshots", &[14, 15, 16, 17]),
        [r#"1 ["main","v1"] 1 1"#, "2 NULL 0 0", r#"3 ["audit"] 0 0"#]
    );
    let shown = |client: &Client, at: &str| {
        [("history", &[1, 3][..]), ("refs", &[0, 1, 2])].map(|(name, columns)| {
            select(client, &format!("{at}.shop.orders${name}"), columns).join(", ")
        })
    };
    assert_eq!(
        shown(&client, "lake"),
        ["1 1, 2 0, 1 1", "audit BRANCH 3, main BRANCH 1, v1 TAG 1"]
    );
    assert_eq!(shown(&client, "lake@bad"), ["1 1, 2 1", "audit BRANCH 3, main BRANCH 2"]);
    assert_eq!(shown(&client, "lake@good"), ["1 1", "main BRANCH 1"]);
    client.run_as_root(&["RESTORE CATALOG lake TO 'bad'"]);
    assert_eq!(shown(&client, "lake")[0], "1 1, 2 1, 1 1, 2 1");
    let document = client.get(ORDERS).body;
    let names = document["metadata"]["refs"].as_object().unwrap().keys().cloned();
    let names: Vec<_> = names.filter(|name| !name.starts_with("quorate-")).collect();
    assert_eq!(select(&client, "lake.shop.orders$refs", &[0]), names);
    client.check();
}

#[test]
fn a_rollback_with_a_condition_takes_back_no_later_commit() {
    let mut client = filled();
    client.done("POST", ORDERS, &accident());
    for outdated in [1, -1] {
        let refusal = client.harness.text(&format!("{} IF SNAPSHOT {outdated}", back_to(1)));
        assert_eq!(refusal.unwrap_err().code, 1020);
    }
    client.run_as_root(&[&format!("{} IF SNAPSHOT 2", back_to(1))]);
    assert_eq!(told(&client, &["action", "previous-id"]), json!(["rollback", 2]));
}

#[test]
fn a_rollback_needs_the_privilege_the_consent_of_rules_and_the_files() {
    let (mut client, mut lost) = (Client::with_table(), append(Some(1), 2));
    let list = format!("{}/metadata/lost.avro", client.get(ORDERS).text("/metadata/location"));
    lost["updates"][0]["snapshot"]["manifest-list"] = list.into();
    let expiry = update(json!({ "action": "remove-snapshots", "snapshot-ids": [1] }));
    for commit in [append(None, 1), lost, append(Some(2), 3), append(Some(3), 4), expiry] {
        client.done("POST", ORDERS, &commit);
    }
    let refusal = client.sql_refused("RESTORE TABLE lake.shop.orders TO '1:1'");
    assert!(refusal.contains("rollback_to_snapshot"), "{refusal}");
    assert!(client.sql_refused(&back_to(1)).contains("has expired"));
    assert!(client.sql_refused(&back_to(2)).contains("lost.avro no longer exists"));
    let moved = format!("{}-moved", client.get(ORDERS).text("/metadata/location"));
    client.done("POST", ORDERS, &update(json!({ "action": "set-location", "location": moved })));
    assert!(client.sql_refused(&back_to(2)).contains("lost.avro no longer exists"));
    client.run_for_jack(&["GRANT SELECT, INSERT, ALTER ON TABLE lake.shop.orders TO jack"]);
    assert!(client.sql_refused(&back_to(3)).contains("UPDATE"));
    client.run_for_jack(&["GRANT UPDATE ON TABLE lake.shop.orders TO jack"]);
    for id in [3, 4, 3, 3, 4] {
        client.harness.text(&back_to(id).replace('(', "(snapshot_id => ")).unwrap();
        assert_eq!(client.get(ORDERS).body["metadata"]["current-snapshot-id"], id);
    }
    client.run_as_root(&["ALTER CATALOG lake SET ('rule.append-only' = 'on')"]);
    assert!(client.sql_refused(&back_to(3)).contains("rule.append-only"));
    client.check();
}

#[test]
fn changes_name_properties_and_columns() {
    let mut client = Client::with_table();
    for (statement, member) in [
        ("CATALOG lake SET ('comment' = 'x')", "changed-properties"),
        ("DATABASE lake.shop SET ('comment' = 'x')", "changed-properties"),
        ("TABLE lake.shop.orders ADD COLUMN `comment` INT", "added-columns"),
        ("TABLE lake.shop.orders MODIFY COLUMN `comment` BIGINT", "changed-columns"),
    ] {
        client.run_as_root(&[&format!("ALTER {statement}")]);
        assert_eq!(told(&client, &[member]), json!([["comment"]]), "{statement}");
    }
}
