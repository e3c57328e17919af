//! Commit rules and appends that wait together.

use quorate_rule::Change;

use super::*;
use crate::iceberg::rule_input::{Seen, moves};

/// Returns the statuses and the rows after three appends under a rule, of 1, 2 and 4 rows.
fn judged(refuses: fn(&[u64]) -> bool) -> (Vec<u16>, Vec<u64>) {
    let mut lake = Lake::new(2, true);
    lake.client.harness.install_rule("rows@1", move |change, _| {
        let snapshots = Change::parse(change).unwrap().snapshots;
        let rows: Vec<_> = snapshots.iter().filter_map(|one| one.count("added-records")).collect();
        refuses(&rows).then(|| "wrong rows".to_owned())
    });
    lake.client.run_as_root(&[
        "ALTER CATALOG lake SET ('rule.append-only' = 'on')",
        "CREATE COMMIT RULE counted USING 'rows@1' ON CATALOG lake",
    ]);
    let drafts = [1, 2, 4].map(|rows| lake.draft(rows));
    let requests = drafts.each_ref().map(|one| lake.request(one));
    (lake.together(&requests), lake.rows())
}

#[test]
fn merged_appends_are_one_whole_advance_of_their_branch() {
    let mut lake = Lake::new(2, true);
    let seen = Seen::bind(&mut lake.client, "CATALOG lake");
    let drafts = [1, 2, 4].map(|rows| lake.draft(rows));
    let requests = drafts.each_ref().map(|one| lake.request(one));
    lake.together(&requests[..1]);
    lake.together(&requests[1..]);
    let change = seen.last();
    assert_eq!((&*moves(&change), change.partial), ("lost 0, Advance main 1>7", false));
}

#[test]
fn a_rule_gets_all_snapshots_of_a_batch() {
    assert_eq!(judged(|rows| rows != [1, 2, 4]), (vec![200; 3], vec![1, 3, 7]));
}

#[test]
fn a_rule_refuses_only_the_append_of_a_batch_that_breaks_it() {
    assert_eq!(judged(|rows| rows.contains(&2)), (vec![200, 403, 200], vec![1, 5]));
    assert_eq!(judged(|rows| rows.len() > 1), (vec![200; 3], vec![1, 3, 7]));
}
