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
        (lake.write(("db", "around"), 1, &[]), "the folder of table known"),
        (lake.write(("db/known/x", "inside"), 1, &[]), "the folder of table known"),
        (lake.write(("orders", "second"), 1, &[]), "the folder of table offered"),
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
fn without_keys_of_the_store_the_catalog_decides() {
    let lake = Lake::new();
    lake.store.lock().fails = Some(Box::new(|_| true));
    let paths: Vec<_> = (0..20).map(|number| format!("/lake/{number}.metadata.json")).collect();
    let decisions = decided(&lake, &paths.iter().map(|path| (&**path, None)).collect::<Vec<_>>());
    assert!(decisions.iter().all(|decision| matches!(decision, Decision::Try(..))));
    assert_eq!(lake.store.lock().reads.len(), PARALLEL);
}
