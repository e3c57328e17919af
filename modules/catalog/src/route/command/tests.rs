//! Golden tests for the tags of logged commands. Each catalog tests the bytes of its own commands.

use catalog_iceberg::state::command::{Action, Client};
use quorate_guest::testing::assert_golden;

use super::*;
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::model::Ref;

#[test]
fn a_command_of_the_internal_catalog_is_logged_as_it_is() {
    let database = Ref { id: 5, name: "d".into() };
    let command = starrocks::Command::DropDatabase { database, if_exists: false };
    assert_golden(&Command::from(command), b"\x01\x05\x01d\x00");
}

#[test]
fn the_internal_catalog_leaves_the_other_tags_free() {
    for &tag in TAGS {
        assert_eq!(starrocks::Command::unpack(&[tag]), Err(DecodeError::Unknown(tag)));
    }
}

#[test]
fn a_command_of_the_iceberg_catalog_is_logged_after_its_tag() {
    let (action, client) = (Action::DropNamespace { namespace: 6 }, Client::Sql);
    assert_golden(&Command::from(iceberg::Command { action, client }), b"\x0c\x04\x06\x00");
}

#[test]
fn a_step_that_mends_times_is_logged_in_these_bytes() {
    let bytes = b"\xbe\x00\x01\x01\x01\x02\x00\x00";
    let step = Command::unpack(bytes).unwrap();
    assert!(format!("{step:?}").contains("Rows { low: [1], high: [2]"), "{step:?}");
    assert_golden(&step, bytes);
}

#[test]
fn the_condition_on_a_rule_is_logged_in_these_bytes() {
    let binding = RuleCondition::Binding { name: "r".into(), version: 5 };
    assert_golden(&Command::from(binding), b"\xab\x00\x01r\x05");
    let expected = [("k".to_owned(), "v".to_owned())].into();
    let switches = RuleCondition::Switches { place: 6, expected };
    assert_golden(&Command::from(switches), b"\xab\x01\x06\x01\x01k\x01v");
}

#[test]
fn a_change_of_privileges_is_logged_in_these_bytes() {
    let change = grants::Change {
        revoke: false,
        privileges: quorate_sql::ObjectPrivilege::Drop.into(),
        grantable: true,
        grantee: 100,
        objects: vec![(Securable::database(INTERNAL, 5), "d".into())],
    };
    assert_golden(&Command::from(change), b"\x0d\x00\x80\x04\x01\x64\x01\x01\x05\x00\x01\x01d");
}
