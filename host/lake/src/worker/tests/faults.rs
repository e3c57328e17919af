//! Tests of a clean whose cluster or store does not answer, and of its memory.

use super::*;
use crate::worker::guard::Budget;

#[tokio::test(start_paused = true)]
async fn a_statement_without_an_answer_is_repeated() {
    for statement in ["RENEW", "warehouse_folders", "READ"] {
        let (script, deleted) =
            run(lake(), Script { unanswered: (statement, 3), ..cleaning() }).await;
        assert_eq!((deleted, script.unanswered.1), (vec![at("t/data/lost")], 0), "{statement}");
        assert_finished(&script, &["'done'"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_statement_is_not_repeated() {
    let (script, _) = run(lake(), Script { renewals: Some(0), ..cleaning() }).await;
    assert_eq!(["READ", "RENEW"].map(|verb| script.sent(verb).len()), [1, 1]);
    assert_finished(&script, &["'yielded'", "paused"]);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_deleted_while_the_cluster_does_not_answer() {
    for (statement, ending) in [("RENEW", "'yielded'"), ("READ", "'failed'")] {
        let script = Script { unanswered: (statement, usize::MAX), ..cleaning() };
        let (script, deleted) = run(lake(), script).await;
        assert_eq!(deleted, [], "{statement}");
        assert_finished(&script, &[ending]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_listing_that_fails_is_a_failure_of_the_task() {
    let lake = lake();
    lake.store.lock().unlistable = Some(at(""));
    let (script, deleted) = run(lake, cleaning()).await;
    assert_eq!(deleted, []);
    assert_finished(&script, &["'failed'", "cannot list"]);
}

#[test]
fn an_inventory_must_leave_memory_for_the_names_and_for_reading() {
    let mut lake = lake();
    for path in ["a", "b", "c"] {
        lake.own("t", Live, crate::Role::Further, path);
    }
    let needed = ((64 + 16) << 20) + ((2 * 5 + 3) << 10);
    let fits = |limit| Budget::new(limit).count(&lake.inventory).is_ok();
    assert_eq!([None, Some(needed), Some(needed - 1)].map(fits), [true, true, false]);
    assert_eq!(Budget::new(Some(69 << 20)).tables_max(), 1024);
}
