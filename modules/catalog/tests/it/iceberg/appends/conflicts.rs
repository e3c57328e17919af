//! Commits that have lost a race in a table without merging.

use catalog_iceberg::state::appends::{Appended, Counts, Further, Tally};
use quorate_guest::Codec;

use super::*;

#[test]
fn a_commit_that_has_lost_is_refused_without_the_metadata() {
    let mut lake = Lake::new(2, false);
    let stale = lake.draft(4);
    lake.append(1);
    let location = lake.client.pointer();
    lake.client.harness.documents.remove(&location);
    let (status, _, message) = lake.refused(&stale);
    assert_eq!(
        (status, &*message),
        (409, "Requirement failed: branch main was created concurrently")
    );
}

#[test]
fn many_conflicts_are_sampled_and_lead_to_advice() {
    let mut lake = Lake::new(2, false);
    let stale = lake.draft(4);
    (0..5).for_each(|_| lake.append(1));
    assert_eq!((lake.send(&stale), lake.health()), (409, (String::new(), [1, 0, 0])));
    (0..100).for_each(|_| assert_eq!(lake.send(&stale), 409));
    let (advice, [conflicts, ..]) = lake.health();
    assert!(
        advice.contains("commit.merge-appends") && (10..=20).contains(&conflicts),
        "{conflicts}"
    );
    assert!(advice.contains("overwrite, upsert"), "{advice}");
    lake.client.run_as_root(&["ALTER CATALOG lake SET ('commit.merge-appends' = 'true')"]);
    assert_eq!((lake.send(&stale), lake.health()), (200, (String::new(), [conflicts, 1, 0])));
    lake.client.check();
}

#[test]
fn advice_ends_a_week_after_the_last_conflict() {
    let counts = Counts { series: 10, second: (5, 10), ..Counts::default() };
    assert_eq!([5, 6].map(|second| counts.has_room(second * 1_000_000)), [false, true]);
    assert_eq!([7, 8].map(|days| counts.is_contended(days * 86_400_000_000)), [true, false]);
}

#[test]
fn the_facts_about_appends_have_these_bytes() {
    let last = Some(Tally { list: 7, rows: 8, manifests: 9 });
    let counts = Counts { conflicts: 1, series: 2, second: (3, 4), merged: 5, unchecked: 6, last };
    assert_eq!(counts.pack(), [1, 1, 2, 3, 4, 5, 6, 1, 7, 8, 9]);
    let further = vec![Further { request: 3, key: Some((4, 5)) }];
    let appended = Appended { merged: 1, unchecked: 2, last: None, further };
    assert_eq!(appended.pack(), [1, 1, 2, 0, 1, 3, 1, 4, 5]);
}
