//! The statements that lead back: among databases that SQL calls by one name, and before the next
//! merge of their branch.

use catalog_iceberg::state::restore::footprints::MERGED_OBJECTS;

use super::*;
use crate::iceberg::client::{NAMESPACES, new_table};

const DOTTED: &str = "/v1/lake-branch-dev/namespaces/sales.eu/tables";

fn create_twin(client: &mut Client) {
    client.done("POST", NAMESPACES, &json!({ "namespace": ["sales"] }));
    client.done("POST", NAMESPACES, &json!({ "namespace": ["sales", "eu"] }));
}

#[test]
fn no_undo_names_another_database() {
    for setting in [None, Some(SINGLY)] {
        let mut client = Client::with_table();
        client.run_as_root(setting.as_slice());
        client.done("POST", NAMESPACES, &json!({ "namespace": ["sales.eu"] }));
        create_twin(&mut client);
        client.sql(CREATE);
        _ = ["a", "b"].map(|name| client.done("POST", DOTTED, &new_table(name)));
        let reply = client.sql(MERGE);
        assert_eq!(texts(&reply)[0][3], "NULL");
        assert!(warnings(&reply).iter().any(|text| text.contains("RESTORE CATALOG lake TO")));
    }
}

#[test]
fn an_undo_does_not_restore_a_later_database_with_its_name() {
    let mut client = branched();
    let on_branch = "/v1/lake-branch-dev/namespaces";
    client.done("POST", on_branch, &json!({ "namespace": ["sales.eu"] }));
    client.done("POST", DOTTED, &new_table("a"));
    let undo = texts(&client.sql(MERGE))[0][3].clone();
    create_twin(&mut client);
    assert!(client.sql_refused(&undo).contains("several databases"));
}

const UNDONE: &str = "a restore has undone an earlier merge of branch dev";

/// Merges new rows, a new table and a drop. Returns the answer.
fn merged(setting: Option<&str>) -> (Client, quorate_guest::Reply) {
    let mut client = branched();
    client.run_as_root(setting.as_slice());
    insert(&mut client, DEV, "shop.orders");
    run(&mut client, "CREATE TABLE @.shop.daily (a INT); DROP TABLE @.shop.items");
    let reply = client.harness.text_to_end(MERGE).unwrap();
    (client, reply)
}

/// Runs the `Undo` of an answer, and returns the answer to that.
fn undone(client: &mut Client, reply: &quorate_guest::Reply) -> quorate_guest::Reply {
    client.harness.text_to_end(&texts(reply)[0][3]).unwrap()
}

#[test]
fn a_branch_is_not_merged_again_while_its_merge_is_undone() {
    for setting in [None, Some(SINGLY)] {
        let (mut client, mut last) = merged(setting);
        let work = client.content("lake");
        for _ in 0..2 {
            last = undone(&mut client, &last);
            assert_refused(&mut client, errors::CONFLICT, UNDONE);
            assert_eq!(client.content(DEV), work);
            last = undone(&mut client, &last);
        }
        client.check();
        assert_eq!(texts(&client.sql(MERGE))[0][0], "0");
        assert_eq!([client.content("lake"), client.content(DEV)], [work.clone(), work]);
    }
}

#[test]
fn neither_later_work_nor_time_lets_a_merge_discard_undone_rows() {
    let (mut client, first) = merged(None);
    run(&mut client, "CREATE TABLE @.shop.second (a INT)");
    client.sql(MERGE);
    undone(&mut client, &first);
    insert(&mut client, "lake", "shop.orders");
    run(&mut client, "CREATE TABLE @.shop.third (a INT)");
    client.pass(30 * DAY_US);
    client.pass(DAY_US);
    assert_refused(&mut client, errors::CONFLICT, UNDONE);
    assert_eq!(MERGED_OBJECTS.iter(&client.harness.store).count(), 0);

    run(&mut client, "CREATE OR REPLACE BRANCH dev ON CATALOG lake");
    insert(&mut client, DEV, "shop.orders");
    merge_all(&mut client);
    client.check();
}

#[test]
fn a_restore_stops_only_the_branch_whose_merge_it_takes_back() {
    let (mut client, reply) = merged(None);
    run(&mut client, "CREATE BRANCH other ON CATALOG lake; MERGE BRANCH other INTO lake");
    run(&mut client, "CREATE TAG after ON CATALOG lake");
    insert(&mut client, "lake", "shop.orders");
    run(&mut client, "RESTORE CATALOG lake TO 'after'");
    client.sql(MERGE);

    client.sql(&format!("RESTORE TABLE lake.shop.orders TO '{}'", texts(&reply)[0][1]));
    assert_refused(&mut client, errors::CONFLICT, UNDONE);
    client.sql("MERGE BRANCH other INTO lake");
}
