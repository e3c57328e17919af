//! Snapshots whose parent is not the head that their requirement names.

use super::*;
use crate::iceberg::client::update;

/// Returns an append that has missed a commit, but has the requirement and numbers from after it.
fn torn(lake: &mut Lake, branch: &'static str) -> Draft {
    let (early, missed) = (lake.draft_on(branch, 4), lake.draft_on(branch, 2));
    assert_eq!(lake.send(&missed), 200);
    let mut torn = lake.draft_on(branch, 4);
    torn.snapshot["parent-snapshot-id"] = early.parent.into();
    torn.entries.remove(1);
    torn
}

#[test]
fn an_append_that_would_drop_the_head_gets_a_conflict() {
    // With 150 snapshots, the table is thin.
    for (format, is_merging, before, name) in [
        (1, false, 1, "main"),
        (2, false, 0, "main"),
        (2, true, 0, "audit"),
        (3, true, 1, "main"),
        (2, true, 150, "main"),
    ] {
        let mut lake = Lake::new(format, is_merging);
        (0..before).for_each(|_| lake.append(1));
        let torn = torn(&mut lake, name);
        let (status, _, message) = lake.refused(&torn);
        assert!(status == 409 && message.contains(&format!("branch {name} is at")), "{message}");
        assert_eq!(lake.client.send(&transaction(&[("orders", torn.commit())])).status, 409);
    }
}

#[test]
fn all_other_operations_on_an_old_parent_get_a_conflict() {
    for operation in ["overwrite", "delete", "replace"] {
        let mut lake = Lake::new(2, false);
        lake.append(1);
        let mut torn = torn(&mut lake, "main");
        torn.snapshot["summary"]["operation"] = operation.into();
        assert_eq!(lake.refused(&torn).0, 409, "{operation}");
    }
}

#[test]
fn a_writer_that_may_only_insert_learns_of_the_conflict() {
    let mut lake = Lake::new(2, false);
    let torn = torn(&mut lake, "main");
    lake.client.run_for_jack(&["GRANT INSERT ON TABLE lake.shop.orders TO USER jack"]);
    assert_eq!(lake.refused(&torn).0, 409);
}

#[test]
fn a_batch_leaves_out_an_append_with_an_old_parent() {
    for at in 0..2 {
        let mut lake = Lake::new(2, true);
        lake.append(1);
        let mut drafts = [torn(&mut lake, "main"), lake.draft(8), lake.draft(16)];
        let mut wanted = [409, 200, 200];
        drafts.swap(0, at);
        wanted.swap(0, at);
        let requests = drafts.each_ref().map(|one| lake.request(one));
        assert_eq!((lake.together(&requests), lake.rows()), (wanted.into(), vec![1, 3, 11, 27]));
    }
}

#[test]
fn a_commit_that_shows_its_intent_may_leave_the_head() {
    for way in ["replace the table", "roll back first", "take another branch", "overwrite all"] {
        let mut lake = Lake::new(2, false);
        lake.append(1);
        let mut torn = torn(&mut lake, "main");
        let before = match way {
            "roll back first" => {
                Some(reference("branch", "main", &torn.snapshot["parent-snapshot-id"]))
            }
            "take another branch" => Some(reference("branch", "audit", torn.id)),
            "replace the table" => {
                torn.snapshot["parent-snapshot-id"].take();
                Some(json!({ "action": "remove-snapshot-ref", "ref-name": "main" }))
            }
            _ => {
                torn.snapshot["parent-snapshot-id"] = (-1).into();
                torn.snapshot["summary"]["operation"] = "overwrite".into();
                None
            }
        };
        let mut commit = lake.write(&torn);
        commit["updates"].as_array_mut().unwrap().splice(1..1, before);
        lake.client.done("POST", ORDERS, &commit);
        assert_eq!(lake.metadata()["current-snapshot-id"], torn.id, "{way}");
    }
}

#[test]
fn an_append_may_continue_snapshots_that_continue_the_head() {
    // With 150, the thin table lacks some of them.
    for count in [1, 150] {
        let mut lake = Lake::new(2, false);
        lake.append(1);
        let head = lake.metadata()["current-snapshot-id"].take();
        (0..count).for_each(|_| lake.append(1));
        let draft = Draft { parent: head.as_i64(), ..lake.draft(4) };
        lake.client.done("POST", ORDERS, &update(reference("branch", "main", &head)));
        assert_eq!((lake.send(&draft), lake.rows().pop()), (200, Some(count + 5)));
    }
}
