//! The statements that lead back, among databases that SQL calls by one name.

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
