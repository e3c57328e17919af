//! Expressions that read a member of which the catalog has only a part.

use serde_json::{Value, json};

use super::client::{Client, ORDERS, append, new_table, set, to_schema};

fn under(check: &str) -> Client {
    let mut client = Client::with_table();
    let create = format!("CREATE COMMIT RULE r ON CATALOG lake CHECK (after == null || {check})");
    client.run_as_root(&[&create]);
    client
}

fn with_columns(names: impl Iterator<Item = String>) -> Value {
    let mut schema = new_table("")["schema"].take();
    let column = |(id, name)| json!({ "id": id, "name": name, "type": "int", "required": false });
    schema["fields"].as_array_mut().unwrap().extend((3..).zip(names).map(column));
    json!({ "updates": to_schema(&schema) })
}

#[test]
fn no_property_hides_behind_many_others() {
    let mut all = json!({ "public": "yes" });
    (0..1000).for_each(|at| all[format!("a{at}")] = "".into());
    for check in [
        "!('public' in after.properties)",
        "!has(after.properties.public)",
        "after.properties.all(name, name != 'public')",
        "size(after.properties) < 1002",
    ] {
        let (status, _, message) = under(check).refused("POST", ORDERS, &set(all.clone()));
        assert!(status == 403 && message.contains("cannot evaluate"), "{check}: {message}");
    }
    under("name != '' && after.properties.?a0.orValue('') == ''").done("POST", ORDERS, &set(all));
}

#[test]
fn a_rule_reads_a_changed_value_to_its_end() {
    let note = |length, end: &str| set(json!({ "note": "x".repeat(length) + end }));
    let mut client = under("!after.properties.?note.orValue('').contains('secret')");
    assert!(client.refused("POST", ORDERS, &note(300, "secret")).2.contains("forbids"));
    assert!(client.refused("POST", ORDERS, &note(40_000, "secret")).2.contains("cannot evaluate"));
    client.done("POST", ORDERS, &note(300, "fine"));

    let mut client = under(
        "before == null || !has(before.properties.note) || \
         before.properties.note == after.properties.note",
    );
    client.done("POST", ORDERS, &note(300, "a"));
    assert!(client.refused("POST", ORDERS, &note(300, "b")).2.contains("forbids"));
    client.done("POST", ORDERS, &set(json!({ "other": "" })));
}

#[test]
fn a_wide_table_takes_appends_with_all_columns_judged() {
    let names = |count| (0..count).map(|at| format!("{at:x>120}"));
    for count in [600, 5000] {
        let mut client = under("after.columns.all(one, one.name != 'ssn')");
        let last = with_columns(names(count).chain(["ssn".into()]));
        let message = client.refused("POST", ORDERS, &last).2;
        assert!(message.contains("forbids"), "{message}");
        client.done("POST", ORDERS, &with_columns(names(count)));
        client.done("POST", ORDERS, &append(None, 1));
    }
}

#[test]
fn no_column_hides_behind_many_others() {
    let wide = |count| with_columns((0..count).map(|at| format!("c{at}")).chain(["ssn".into()]));
    let mut client = under("after.columns.all(one, one.name != 'ssn')");
    assert_eq!(client.refused("POST", ORDERS, &wide(1500)).0, 403);

    let mut client = under("!('ssn' in dropped_columns)");
    client.done("POST", ORDERS, &wide(100));
    assert_eq!(client.refused("POST", ORDERS, &with_columns([].into_iter())).0, 403);
}
