//! Appends that wait together.

use super::*;
use crate::iceberg::client::update;

fn keyed(commit: &Value, key: u8) -> HttpRequest {
    let key = format!("00000000-0000-0000-0000-{key:012}");
    request("POST", ORDERS, commit, &[("idempotency-key", &key)])
}

#[test]
fn each_append_of_a_batch_has_its_row_in_the_changes_and_is_known_again() {
    let mut lake = Lake::new(3, true);
    let drafts: Vec<_> = (0..40).map(|_| lake.draft(1)).collect();
    let requests: Vec<_> = drafts.iter().map(|one| lake.request(one)).collect();
    let before = lake.versions();
    for _ in 0..2 {
        assert_eq!(lake.together(&requests), [200; 40]);
        assert_eq!((lake.versions() - before, lake.rows()), (2, (1..=40).collect()));
    }
    let changes = format!("{:?}", lake.client.harness.rows("quorate.changes", &[]).unwrap());
    for Draft { id, .. } in drafts {
        assert_eq!(changes.matches(&format!("snapshot-id\\\":{id}")).count(), 1, "{changes}");
    }
    lake.client.check();
}

#[test]
fn the_same_request_twice_in_a_batch_is_one_append() {
    let (mut lake, stale) = Lake::with_stale(2);
    let other = lake.draft(8);
    let (one, other) = (lake.request(&stale), lake.request(&other));
    assert_eq!(lake.together(&[one.clone(), other.clone(), one, other]), [200; 4]);
    assert_eq!(lake.rows(), [1, 3, 7, 15]);
}

#[test]
fn each_key_of_a_batch_is_recorded_and_used_once() {
    let mut lake = Lake::new(2, true);
    let drafts = [1, 2, 4, 8].map(|rows| lake.draft(rows));
    let [a, b, c, d] = drafts.each_ref().map(|one| lake.write(one));
    assert_eq!(
        lake.together(&[keyed(&a, 1), keyed(&b, 2), keyed(&c, 1), keyed(&d, 2)]),
        [200, 200, 400, 400]
    );
    assert_eq!(lake.rows(), [1, 3]);
    assert_eq!(lake.together(&[keyed(&c, 3), keyed(&b, 2), keyed(&d, 2)]), [200, 200, 400]);
    assert_eq!(lake.rows(), [1, 3, 7]);
    lake.client.check();
}

#[test]
fn a_request_that_cannot_be_merged_gets_its_own_answer() {
    let (mut lake, stale) = Lake::with_stale(2);
    let [mut broken, last, alone] = [8, 16, 32].map(|rows| lake.draft(rows));
    broken.file[2] = Some(3);
    let commit = lake.write(&alone);
    let requests = [
        lake.request(&stale),
        lake.request(&broken),
        request("POST", ORDERS, &set(json!({ "a": "b" })), &[]),
        transaction(&[("orders", commit)]),
        lake.request(&last),
    ];
    assert_eq!(lake.together(&requests), [200, 409, 200, 204, 200]);
    assert_eq!(lake.rows(), [1, 3, 7, 23, 55]);
    assert_eq!(lake.metadata()["properties"]["a"], "b");
}

#[test]
fn transactions_of_one_table_are_merged_together() {
    let mut lake = Lake::new(2, true);
    let drafts = [1, 2, 4].map(|rows| lake.draft(rows));
    let requests = drafts.each_ref().map(|one| transaction(&[("orders", lake.write(one))]));
    let before = lake.versions();
    assert_eq!(lake.together(&requests), [204; 3]);
    assert_eq!((lake.versions() - before, lake.rows()), (1, vec![1, 3, 7]));
}

#[test]
fn each_append_goes_to_its_own_branch() {
    let (mut lake, stale) = Lake::with_stale(3);
    let branch = json!({
        "action": "set-snapshot-ref", "ref-name": "b", "type": "branch",
        "snapshot-id": stale.parent, "min-snapshots-to-keep": 3,
    });
    lake.client.done("POST", ORDERS, &update(branch));
    let drafts = [lake.draft_on("b", 8), stale, lake.draft_on("b", 16), lake.draft(32)];
    let requests = drafts.each_ref().map(|one| lake.request(one));
    assert_eq!(lake.together(&requests), [200; 4]);
    assert_eq!(lake.rows(), [1, 3, 9, 25, 7, 39]);
    assert_eq!(lake.metadata()["refs"]["b"]["min-snapshots-to-keep"], 3);
}

#[test]
fn a_batch_needs_the_privilege_to_insert_and_no_other() {
    let (mut lake, stale) = Lake::with_stale(2);
    let other = lake.draft(8);
    let requests = [lake.request(&stale), lake.request(&other)];
    for (privilege, status) in [("DELETE", 403), ("INSERT", 200)] {
        let grant = format!("GRANT {privilege} ON TABLE shop.orders TO USER jack");
        lake.client.run_for_jack(&["SET CATALOG lake", &grant]);
        assert_eq!(lake.together(&requests), [status; 2]);
    }
}

#[test]
fn appends_of_any_age_are_merged_into_a_long_history() {
    let mut lake = Lake::new(3, true);
    lake.client.run_as_root(&["ALTER CATALOG lake SET ('history.retention' = '1d')"]);
    lake.append(1);
    let oldest = lake.draft(1);
    let mut first = None;
    for _ in 0..12 {
        let drafts: Vec<_> = (0..30).map(|_| lake.draft(1)).collect();
        let requests: Vec<_> = drafts.iter().map(|one| lake.request(one)).collect();
        assert_eq!(lake.together(&requests[..10]), [200; 10]);
        assert_eq!(lake.together(&requests[10..]), [200; 20]);
        first.get_or_insert(requests);
    }
    assert_eq!(lake.together(&first.unwrap()), [200; 30]);
    assert_eq!(lake.send(&oldest), 200);
    let head = lake.snapshots().pop().unwrap();
    let ids: Vec<_> = lake.entries(&head).iter().filter_map(|one| one.first_row_id).collect();
    assert_eq!(ids, (0..362).rev().collect::<Vec<_>>());
}
