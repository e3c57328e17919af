//! Requests that are broken, huge or made to cost much.

use std::time::{Duration, Instant};

use super::*;

#[test]
fn broken_json_is_refused() {
    let bodies: [&[u8]; 8] =
        [b"", b"{", b"[]", b"null", b"{\"updates\": 7}", b"{\"updates\": [7]}", b"\xff", b"{} {}"];
    for body in bodies {
        assert!(matches!(Commit::parse(body), Err(Error::Invalid(_))), "{body:?}");
        assert!(matches!(NewTable::parse(body), Err(Error::Invalid(_))), "{body:?}");
        assert!(matches!(Table::parse(body), Err(Error::Invalid(_))), "{body:?}");
    }
}

#[test]
fn deep_nesting_is_refused() {
    let deep = format!("{}{}", "[".repeat(10_000), "]".repeat(10_000));
    let body = format!(r#"{{"updates": [], "x": {deep}}}"#);
    let error = Commit::parse(body.as_bytes()).unwrap_err();
    assert!(error.message().contains("nested 10001 deep"), "{error}");

    // Brackets in texts do not count, and a document may contain anything that is not interpreted.
    let body = format!(r#"{{"updates": [], "x": "\"{}"}}"#, "[".repeat(10_000));
    Commit::parse(body.as_bytes()).unwrap();
    let document =
        String::from_utf8(orders()).unwrap().replacen('{', &format!(r#"{{"x": {deep},"#), 1);
    assert!(Table::parse(document.as_bytes()).is_ok());

    let mut kind = r#""int""#.to_owned();
    for id in 2..60 {
        kind = format!(
            r#"{{"type": "list", "element-id": {id}, "element-required": true, "element": {kind}}}"#
        );
    }
    let request = |kind: &str| {
        format!(
            r#"{{"name": "t", "schema": {{"type": "struct", "fields": [
            {{"id": 1, "name": "a", "required": true, "type": {kind}}}]}}}}"#
        )
    };
    create(&request(&kind)).unwrap();
    let kind = kind.replace(r#""int""#, &kind.replace("-id\": ", "-id\": 1"));
    let error = create(&request(&kind)).unwrap_err();
    assert!(error.message().contains("deep"), "{error}");
}

#[test]
fn integers_out_of_range_and_floats_are_refused() {
    let set = |id: &str| format!(r#"{{"action": "set-current-schema", "schema-id": {id}}}"#);
    for id in ["2147483648", "1.0", "1e3", "99999999999999999999999", "\"1\"", "null"] {
        let message = refusal(&orders(), &set(id));
        assert!(message.starts_with("Cannot parse"), "{id}: {message}");
    }
    let last = i32::MAX;
    let schema = format!(
        r#"{{"action": "add-schema", "schema": {{"type": "struct", "fields": [
            {{"id": {last}, "name": "a", "required": true, "type": "int"}}]}}}}"#
    );
    assert_eq!(json(&change(&orders(), &schema))["last-column-id"], last);
    let document = String::from_utf8(orders()).unwrap();
    let document = document.replace(r#"schema-id":0"#, &format!(r#"schema-id":{last}"#));
    let message = refusal(document.as_bytes(), &schema);
    assert!(message.starts_with("Cannot assign an id"), "{message}");
}

#[test]
fn names_that_grow_with_the_depth_are_limited() {
    let name = "n".repeat(300_000);
    let inner: Vec<_> = (10..90)
        .map(|id| format!(r#"{{"id": {id}, "name": "f{id}", "required": true, "type": "int"}}"#))
        .collect();
    let request = format!(
        r#"{{"name": "t", "schema": {{"type": "struct", "fields": [{{"id": 1, "name": "{name}",
            "required": true, "type": {{"type": "struct", "fields": [{}]}}}}]}}}}"#,
        inner.join(",")
    );
    let error = create(&request).unwrap_err();
    assert!(error.message().contains("full names of its fields exceed"), "{error}");
}

/// Fails if the work takes much longer than linear algorithms need, even in slow builds.
fn quickly<T>(work: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = work();
    assert!(start.elapsed() < Duration::from_secs(10), "{:?}", start.elapsed());
    result
}

#[test]
fn ten_thousand_snapshots_cost_linear_time() {
    let add: Vec<_> = (1..10_000).map(|id| snapshot(id, None, id, 0)).collect();
    let document = quickly(|| change(&orders(), &add.join(",")));
    let document = quickly(|| append(&document, 10_000));
    assert_eq!(Table::parse(&document).unwrap().snapshots.len(), 10_000);

    let remove = |id: i64| format!(r#"{{"action": "remove-snapshots", "snapshot-ids": [{id}]}}"#);
    let remove: Vec<_> = (1..10_000).map(remove).collect();
    let document = quickly(|| change(&document, &remove.join(",")));
    assert_eq!(Table::parse(&document).unwrap().snapshots.len(), 1);
}

#[test]
fn thousands_of_schemas_in_one_commit_cost_linear_time_up_to_a_limit() {
    let add = |id: i32| {
        format!(
            r#"{{"action": "add-schema", "schema": {{"type": "struct", "fields": [
                {{"id": 1, "name": "c{id}", "required": true, "type": "int"}}]}}}}"#
        )
    };
    let many: Vec<_> = (0..10_000).map(add).collect();
    let document = quickly(|| change(&orders(), &many.join(",")));
    assert_eq!(json(&document)["schemas"].as_array().unwrap().len(), 10_001);
    let churn = |id: i32| {
        let remove = format!(r#"{{"action": "remove-schemas", "schema-ids": [{id}]}}"#);
        format!("{remove}, {}", add(20_000 + id))
    };
    let churn: Vec<_> = (1..5_000).map(churn).collect();
    quickly(|| change(&document, &churn.join(",")));
    let message = refusal(&orders(), &format!("{}, {}", many.join(","), add(0)));
    assert!(message.starts_with("Cannot apply more than 10000 updates at once"), "{message}");
}
