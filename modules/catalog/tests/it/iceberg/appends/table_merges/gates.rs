//! Privileges, rules and checks of rows.

use super::*;

fn checks() -> Value {
    set(json!({
        "rule.rows": "id > 0", "rule.unknown-rows": "refuse", "rule.row-statistics": "on",
    }))
}

#[test]
fn checks_judge_the_rows_that_remain_and_no_branch_switches_them_off() {
    let mut lake = Lake::branched(2);
    lake.post(&checks());
    lake.dev().post(&set(json!({ "rule.rows": "off" })));
    lake.insert(-2);
    lake.assert_refused(MERGE, "rows break");
    lake.swap_files("overwrite", 2);
    assert!(lake.merge(MERGE).contains("does not change the property rule.rows"));
    assert_eq!(lake.metadata()["properties"]["rule.rows"], "id > 0");
}

#[test]
fn checks_judge_replayed_rows() {
    let mut lake = Lake::branched(2);
    lake.post(&checks());
    lake.insert(2);
    let good = lake.dev().insert(3);
    lake.insert(-4);
    lake.assert_refused(WITH_APPENDS, "rows break");
    lake.move_to(good);
    lake.merge(WITH_APPENDS);
    assert_eq!(lake.ids(), [1, 2, 3]);
}

#[test]
fn a_new_table_has_the_checks_of_the_table_that_it_replaces() {
    let mut lake = Lake::new(2, false);
    lake.post(&checks());
    let before = lake.metadata();
    lake.run(CREATE);
    lake.client.done("DELETE", &on_dev(ORDERS), &Value::Null);
    lake.client.done("POST", &on_dev(TABLES), &new_table("orders"));
    lake.dev().insert(-2);
    lake.assert_refused(MERGE, "rows break");
    lake.swap_files("overwrite", 2);
    lake.merge(MERGE);
    let after = lake.metadata();
    assert_eq!((&after["properties"], lake.ids()), (&before["properties"], vec![2]));
    assert!(!lake.folder.contains("quorate.branches"));
    assert_eq!(after["metadata-log"], json!([]));
}

#[test]
fn an_undone_compaction_is_no_rollback_and_brings_no_new_rows() {
    let mut lake = Lake::new(2, false);
    let base = lake.insert(-1);
    lake.post(&checks());
    lake.post(&set(json!({ "rule.append-only": "on" })));
    lake.run(CREATE);
    lake.swap_files("replace", 1);
    let head = lake.dev().insert_with(2, "etl.batch", "7");
    lake.merge(MERGE);
    assert_eq!(lake.ancestors(), [head, base]);
}

#[test]
fn a_merge_needs_the_privileges_of_its_commits() {
    let mut lake = Lake::branched(2);
    let grant = |lake: &mut Lake, privilege: &str| {
        lake.client
            .run_for_jack(&[&format!("GRANT {privilege} ON TABLE lake.shop.orders TO jack")]);
    };
    lake.run("GRANT USAGE ON CATALOG `lake@dev` TO jack");
    grant(&mut lake, "SELECT");
    let changes: [(_, fn(&mut Lake)); 3] = [
        ("INSERT", |lake| _ = lake.insert(2)),
        ("UPDATE", |lake| _ = lake.swap_files("overwrite", 3)),
        ("ALTER", |lake| lake.post(&set(json!({ "a": "b" })))),
    ];
    for (privilege, change) in changes {
        change(lake.dev());
        lake.assert_refused(MERGE, privilege);
        grant(&mut lake, privilege);
        lake.merge(MERGE);
    }
}

/// More manifests than a commit reads.
const MANY_APPENDS: i64 = 260;

#[test]
fn checks_see_each_of_many_appends_also_beside_other_tables() {
    for is_new in [false, true] {
        let mut lake = Lake::new(2, false);
        lake.post(&set(json!({ "rule.rows": "id > 0" })));
        lake.run(CREATE);
        lake.client.done("POST", &on_dev(TABLES), &new_table("before"));
        if is_new {
            lake.client.done("DELETE", &on_dev(ORDERS), &Value::Null);
            lake.client.done("POST", &on_dev(TABLES), &new_table("orders"));
        }
        lake.client.done("POST", &on_dev(TABLES), &new_table("z_after"));
        lake.dev();
        (1..=MANY_APPENDS).for_each(|id| _ = lake.insert(if id == 2 { -id } else { id }));
        let message = lake.client.harness.text_to_end(MERGE).expect_err("a row is wrong").message;
        assert!(message.contains("rows break"), "{message}");
        assert_eq!(lake.main().ancestors(), [0; 0]);
    }
}

#[test]
fn many_appends_pass_a_merge_that_refuses_unknown_rows() {
    let mut lake = Lake::new(2, false);
    lake.post(&checks());
    lake.run(CREATE);
    lake.dev();
    (1..=MANY_APPENDS).for_each(|id| _ = lake.insert(id));
    lake.merge(MERGE);
    assert_eq!(lake.ids().iter().sum::<i64>(), (1..=MANY_APPENDS).sum::<i64>());
}
