use serde_json::json;

use super::*;
use crate::testing::{Lake, at, run};

fn decided(lake: &Lake, offers: &[(&str, Option<&Place>)]) -> Vec<Decision> {
    let offer = |(document, namesake): &(&str, Option<&Place>)| Offer {
        name: "offered".to_owned(),
        document: (*document).to_owned(),
        namesake: namesake.cloned(),
    };
    let offers: Vec<_> = offers.iter().map(offer).collect();
    let target =
        Target { inventory: &lake.inventory, warehouse: &at(""), document_bytes_max: 1000 };
    run(decide(&lake.store, target, &offers))
}

#[track_caller]
fn assert_skipped(decision: &Decision, wanted: &str) {
    assert!(matches!(decision, Decision::Skip(reason) if reason.contains(wanted)), "{decision:?}");
}

#[test]
fn a_path_without_a_scheme_is_taken_as_a_url() {
    let lake = Lake::new();
    let document = lake.write(("/lake//t", "t"), 1, &[]);
    let path = "/lake//t/metadata/00001-t.metadata.json";
    assert_eq!(decided(&lake, &[(path, None)]), [Decision::Take(document.clone())]);
    assert_eq!(decided(&lake, &[(path, Some(&document))]), [Decision::Known]);
}

#[test]
fn tables_that_the_catalog_would_refuse_are_named_and_the_rest_is_taken() {
    let mut lake = Lake::new();
    lake.add("db/known", State::Live, &[]);
    let edited = |name: &str, fields| {
        let document = lake.write((name, name), 1, &[]);
        lake.edit(&document, &document, &fields);
        document
    };
    let skipped = [
        (edited("large", json!({ "padding": "x".repeat(1000) })), "the limit is 1000"),
        (edited("moved", json!({ "location": "/second/t" })), "its location is at"),
        (edited("newer", json!({ "format-version": 4 })), "version 4"),
        (lake.write(("/second/far", "far"), 1, &[]), "its metadata is at"),
        (at("gone.metadata.json"), "does not exist"),
        (lake.write(("db", "around"), 1, &[]), "the location of table known"),
        (lake.write(("db/known/x", "inside"), 1, &[]), "the location of table known"),
        (lake.write(("orders", "second"), 1, &[]), "the location of table offered"),
    ];
    let first = lake.write(("orders", "first"), 1, &[]);
    let documents = [&first].into_iter().chain(skipped.iter().map(|(document, _)| document));
    let offers: Vec<_> = documents.map(|document| (document.as_str(), None)).collect();
    let decisions = decided(&lake, &offers);
    assert_eq!(decisions[0], Decision::Take(first.clone()));
    for (decision, (_, wanted)) in decisions[1..].iter().zip(&skipped) {
        assert_skipped(decision, wanted);
    }
}

#[test]
fn a_taken_name_is_compared_by_uuid_and_history() {
    let mut lake = Lake::new();
    let own = lake.add("t", State::Live, &[]);
    let (hadoop, later) = (at("t/metadata/v57.metadata.json"), lake.write(("t", "t"), 4, &[]));
    lake.edit(&own, &hadoop, &json!({ "last-updated-ms": 1, "metadata-log": [] }));
    let other = lake.write(("u", "u"), 1, &[]);
    let decisions =
        decided(&lake, &[&hadoop, &later, &other].map(|old| (old.as_str(), Some(&own))));
    assert_eq!(decisions[0], Decision::Known);
    assert_skipped(&decisions[1], "has changed it");
    assert_skipped(&decisions[2], "another object");
}

#[test]
fn a_dropped_table_returns_only_if_the_old_catalog_is_ahead() {
    // `Staged` is the state of an unregistered table.
    for state in [State::Recoverable, State::Purged, State::Staged] {
        let mut lake = Lake::new();
        let own = lake.add("t", state, &[]);
        lake.own("lake.shop.t", state, Role::Table, "t");
        let [earlier, later] = [2, 4].map(|number| lake.write(("t", "t"), number, &[]));
        for document in [&earlier, &own, &later] {
            let decision = decided(&lake, &[(document.as_str(), None)]).remove(0);
            if *document == later || state == State::Staged {
                assert_eq!(decision, Decision::Take(document.clone()));
            } else {
                assert_skipped(&decision, "lake.shop.t, which was dropped");
            }
        }
    }
}

#[test]
fn without_keys_of_the_store_the_catalog_decides() {
    let lake = Lake::new();
    lake.store.lock().fails = Some(Box::new(|_| true));
    let paths: Vec<_> = (0..20).map(|number| format!("/lake/{number}.metadata.json")).collect();
    let decisions = decided(&lake, &paths.iter().map(|path| (&**path, None)).collect::<Vec<_>>());
    assert!(decisions.iter().all(|decision| matches!(decision, Decision::Try(..))));
    assert_eq!(lake.store.lock().reads.len(), PARALLEL);
}

/// Writes a commit of the old catalog on top of version 3 of `t`.
fn rival(lake: &Lake, snapshots: &serde_json::Value) -> Place {
    let rival = at("t/metadata/00004-old.metadata.json");
    lake.edit(&lake.write(("t", "t"), 4, &[]), &rival, &json!({ "snapshots": snapshots }));
    rival
}

#[test]
fn a_commit_of_the_old_catalog_is_noticed_however_far_this_one_has_come() {
    let lake = Lake::new();
    let (base, old) = (lake.write(("t", "t"), 3, &[]), rival(&lake, &json!([])));
    for number in 4..9 {
        let own = lake.write(("t", "t"), number, &[]);
        let decisions = decided(&lake, &[&base, &old].map(|one| (one.as_str(), Some(&own))));
        assert_eq!(decisions[0], Decision::Known);
        assert_skipped(&decisions[1], "may have commits of its own");
    }
}

#[test]
fn rows_of_the_old_catalog_are_noticed_after_a_clean_and_a_failing_store_hides_none() {
    let lake = Lake::new();
    let list = "/lake/t/metadata/snap-old.avro";
    let (old, own) =
        (rival(&lake, &json!([{ "manifest-list": list }])), lake.write(("t", "t"), 200, &[]));
    let decision = || decided(&lake, &[(old.as_str(), Some(&own))]).remove(0);
    assert_eq!(decision(), Decision::Known);
    lake.put(list, "manifests");
    assert_skipped(&decision(), "may have commits of its own");
    lake.fail(list, 1);
    assert_skipped(&decision(), "cannot compare");
}

#[test]
fn each_bucket_gets_the_nearest_folder_around_its_tables() {
    let documents =
        ["s3a://a/w/x.db/t/metadata/1", "s3://a/w/y.db/t/metadata/1", "gs://b/t/metadata/1"];
    let folders = folders_around(documents.map(at), &[]);
    assert_eq!(folders, [at("gs://b"), at("s3://a/w")]);
    let folders = folders_around(documents.map(at), &[at("s3://a/w/lake")]);
    assert_eq!(folders, [at("gs://b"), at("s3://a/w/x.db"), at("s3://a/w/y.db")]);
}
