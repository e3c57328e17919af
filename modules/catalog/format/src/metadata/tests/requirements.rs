//! Requirements, with the texts that clients compare.

use super::*;

/// Checks a requirement on a table with snapshot 5 in the main branch and as tag `old`.
fn check(requirement: &str) -> Result<()> {
    let tag =
        r#"{"action": "set-snapshot-ref", "ref-name": "old", "type": "tag", "snapshot-id": 5}"#;
    let document = change(&append(&orders(), 5), tag);
    let body = format!(r#"{{"requirements": [{{"type": {requirement}}}], "updates": []}}"#);
    let commit = Commit::parse(body.as_bytes())?;
    let unchanged = commit.change(&Table::parse(&document)?, "", NOW)?;
    assert_eq!(unchanged, None);
    Ok(())
}

#[test]
fn requirements_that_do_not_hold_have_the_texts_of_the_reference_implementation() {
    let refusals = [
        (r#""assert-create""#, "table already exists"),
        (
            r#""assert-table-uuid", "uuid": "x""#,
            &format!("UUID does not match: expected {UUID} != x"),
        ),
        (
            r#""assert-ref-snapshot-id", "ref": "main", "snapshot-id": null"#,
            "branch main was created concurrently",
        ),
        (
            r#""assert-ref-snapshot-id", "ref": "main", "snapshot-id": 4"#,
            "branch main has changed: expected id 4 != 5",
        ),
        (
            r#""assert-ref-snapshot-id", "ref": "old", "snapshot-id": 4"#,
            "tag old has changed: expected id 4 != 5",
        ),
        (
            r#""assert-ref-snapshot-id", "ref": "b", "snapshot-id": 4"#,
            "branch or tag b is missing, expected 4",
        ),
        (
            r#""assert-last-assigned-field-id", "last-assigned-field-id": 9"#,
            "last assigned field id changed: expected id 9 != 3",
        ),
        (
            r#""assert-current-schema-id", "current-schema-id": 9"#,
            "current schema changed: expected id 9 != 0",
        ),
        (
            r#""assert-last-assigned-partition-id", "last-assigned-partition-id": 9"#,
            "last assigned partition id changed: expected id 9 != 1000",
        ),
        (
            r#""assert-default-spec-id", "default-spec-id": 9"#,
            "default partition spec changed: expected id 9 != 0",
        ),
        (
            r#""assert-default-sort-order-id", "default-sort-order-id": 9"#,
            "default sort order changed: expected id 9 != 0",
        ),
    ];
    for (requirement, reason) in refusals {
        let wanted = Error::Conflict(format!("Requirement failed: {reason}"));
        assert_eq!(check(requirement), Err(wanted), "{requirement}");
    }
}

#[test]
fn requirements_that_hold_let_the_commit_pass() {
    let held = [
        &format!(r#""assert-table-uuid", "uuid": "{}""#, UUID.to_uppercase()),
        r#""assert-ref-snapshot-id", "ref": "main", "snapshot-id": 5"#,
        r#""assert-ref-snapshot-id", "ref": "new", "snapshot-id": null"#,
        r#""assert-ref-snapshot-id", "ref": "new""#,
        r#""assert-last-assigned-field-id", "last-assigned-field-id": 3"#,
        r#""assert-current-schema-id", "current-schema-id": 0"#,
        r#""assert-last-assigned-partition-id", "last-assigned-partition-id": 1000"#,
        r#""assert-default-spec-id", "default-spec-id": 0"#,
        r#""assert-default-sort-order-id", "default-sort-order-id": 0"#,
    ];
    for requirement in held {
        assert_eq!(check(requirement), Ok(()), "{requirement}");
    }
}

#[test]
fn unknown_requirements_and_updates_are_invalid_even_if_another_requirement_fails() {
    let unknown = check(r#""assert-create"}, {"type": "assert-weather""#);
    assert_eq!(unknown, Err(Error::Invalid("Unknown requirement: assert-weather".to_owned())));
    let body = r#"{"requirements": [{"type": "assert-create"}], "updates": [{"action": "paint"}]}"#;
    let unknown = Commit::parse(body.as_bytes()).unwrap_err();
    assert_eq!(unknown, Error::Invalid("Unknown update: paint".to_owned()));
    let view =
        refusal(&orders(), r#"{"action": "set-current-view-version", "view-version-id": 1}"#);
    assert_eq!(view, "Cannot apply update set-current-view-version to a table");
}

#[test]
fn a_transaction_names_each_table_once() {
    let change = |name: &str| {
        format!(
            r#"{{"identifier": {{"namespace": ["a.b", "c"], "name": "{name}"}}, "updates": []}}"#
        )
    };
    let parse = |changes: String| {
        let body = format!(r#"{{"table-changes": [{changes}]}}"#);
        let commits = Commit::parse_transaction(body.as_bytes())?;
        Ok::<_, Error>(commits.into_iter().map(|(table, _)| table).collect::<Vec<_>>())
    };
    let found = parse(format!("{}, {}", change("t"), change("u"))).unwrap();
    assert_eq!((found[0].name.as_str(), found[1].name.as_str()), ("t", "u"));
    assert_eq!(found[0].namespace, ["a.b", "c"]);

    let twice = parse(format!("{}, {}", change("t"), change("t"))).unwrap_err();
    assert_eq!(twice.message(), "Cannot change table t twice in a transaction");
    let unnamed = parse(r#"{"updates": []}"#.to_owned()).unwrap_err();
    assert_eq!(unnamed.message(), "Cannot parse missing field: identifier");
}
