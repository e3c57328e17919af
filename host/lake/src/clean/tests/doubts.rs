//! Tests of what a file that cannot be read keeps, and of how it is reported.

use super::holds::listing;
use super::*;

const NONE: [&str; 0] = [];

fn harm(lake: &Lake, path: &str, how: &str) {
    match how {
        "missing" => drop(lake.store.lock().files.remove(&at(path))),
        "damaged" => lake.put(path, "Obj"),
        _ => lake.fail(path, u32::MAX),
    }
}

/// Gives a table a name mapping, as `add_files` does, and takes its manifest away.
fn lose_adopted_files(lake: &Lake, table: &str) {
    let document = at(&format!("{table}/metadata/00003-{table}.metadata.json"));
    let mapping = json!({ "properties": { "schema.name-mapping.default": "[]" } });
    lake.edit(&document, &document, &mapping);
    lake.delete(&format!("{table}/metadata/{table}-3-m.avro"));
}

fn tables(summary: &Summary) -> Vec<&str> {
    summary.doubts.iter().map(|doubt| &*doubt.table).collect()
}

#[test]
fn the_first_of_the_worst_faults_of_a_table_is_reported() {
    let lists = ["/lake/t/metadata/a", "/lake/t/metadata/b"];
    for (faults, named) in [
        (["missing", "damaged"], 1),
        (["damaged", "failed"], 1),
        (["failed", "missing"], 0),
        (["damaged", "damaged"], 0),
    ] {
        let lake = lake();
        lists.iter().zip(faults).for_each(|(list, how)| harm(&lake, list, how));
        let snapshots = lists.map(|list| json!({ "manifest-list": list }));
        lake.edit(&at(DOCUMENT), &at(DOCUMENT), &json!({ "snapshots": snapshots }));
        assert_eq!(cleaned(&lake, &usual()).1.doubts[0].file, lists[named], "{faults:?}");
    }
}

#[test]
fn each_table_in_doubt_is_reported() {
    let lake = lake();
    [MANIFEST, "u/metadata/u-3-m.avro"].iter().for_each(|path| harm(&lake, path, "missing"));
    assert_eq!(tables(&cleaned(&lake, &usual()).1), ["t", "u"]);
}

#[test]
fn a_property_that_names_a_database_keeps_none_of_its_other_tables() {
    let mut lake = lake();
    lake.own("db", Live, Role::Database, "db");
    lake.add("db/v", Live, &[]);
    lake.put("db/v/data/lost", "");
    let properties = json!({ "gc.enabled": "false", "write.data.path": "/lake/db" });
    lake.edit(&at(DOCUMENT), &at(DOCUMENT), &json!({ "properties": properties }));
    assert_eq!(garbage(&lake, &usual()), ["db/v/data/lost", "u/data/lost"]);
}

#[test]
fn a_missing_manifest_of_a_table_with_adopted_files_keeps_the_files_of_all_tables() {
    let lake = lake();
    lose_adopted_files(&lake, "t");
    assert_eq!(garbage(&lake, &usual()), NONE);
}

#[test]
fn a_table_of_another_catalog_counts_as_far_as_it_may_have_files_here() {
    const LIST: &str = "/second/b/metadata/snap-b-3.avro";
    let with_b = || {
        let mut lake = lake();
        let document = lake.add("/second/b", Live, &[]);
        (lake, document)
    };
    let (lake, document) = with_b();
    harm(&lake, document.as_str(), "failed");
    assert_eq!(garbage(&lake, &usual()), NONE);

    let (lake, document) = with_b();
    harm(&lake, LIST, "missing");
    let dry = Wanted { delete: false, other_files: true, ..usual() };
    assert_eq!(tables(&cleaned(&lake, &dry).1), ["b"]);
    let statistics = json!({ "statistics": [{ "statistics-path": "/lake/u/x.puffin" }] });
    lake.edit(&document, &document, &statistics);
    let (deleted, summary) = cleaned(&lake, &usual());
    assert_eq!((deleted, tables(&summary)), (vec![BOTH[0].to_owned()], vec!["b"]));
}

#[test]
fn an_unknown_table_is_a_doubt_among_known_ones_or_if_the_store_fails() {
    for (folder, how, doubts) in [
        ("lost", "damaged", 0),
        ("t", "damaged", 1),
        ("lost", "failed", 1),
        ("inner/x", "failed", 0),
    ] {
        let lake = lake();
        lake.put("inner/.quorate.json", "");
        lake.write((folder, "s"), 1, &[]);
        harm(&lake, &format!("{folder}/metadata/s-1-m.avro"), how);
        assert_eq!(cleaned(&lake, &usual()).1.doubts.len(), doubts, "{folder} {how}");
    }
}

#[test]
fn a_commit_from_before_a_take_over_whose_files_are_gone_is_no_doubt() {
    let lake = lake();
    lake.write(("t", "t"), 4, &[]);
    lake.delete("t/metadata/snap-t-4.avro");
    let catalog = &mut listing(&lake, &[&format!("FORK {DOCUMENT} 10 t")]);
    assert_eq!(clean_with(&lake, catalog, &usual()).unwrap().1.doubts, []);
}

#[test]
fn a_damaged_newer_version_keeps_the_unknown_tables() {
    let lake = lake();
    lake.write(("lost", "lost"), 2, &[("lost/data/2", 1)]);
    lake.write(("t", "t"), 5, &[]);
    harm(&lake, "t/metadata/t-5-m.avro", "damaged");
    assert_eq!(garbage(&lake, &everything()), BOTH[1..]);
}

#[test]
fn a_purged_table_keeps_its_document_while_any_of_its_files_must_stay() {
    for is_staged in [false, true] {
        let mut lake = lake();
        lake.inventory.tables[0].state = Purged;
        if is_staged {
            lake.own("t", Purged, Role::Further, "x");
            lake.own("new", Staged, Role::Table, "x");
        } else {
            lose_adopted_files(&lake, "u");
        }
        cleaned(&lake, &usual());
        assert_eq!([DOCUMENT, "t/data/t1"].map(|it| lake.has(it)), [true, !is_staged]);
    }
}

#[test]
fn a_link_with_an_unknown_target_stays_a_doubt_after_a_commit() {
    let (lake, next) = (lake(), at("t/metadata/00004-t.metadata.json"));
    lake.store.lock().unresolved = Some(at("t/data/t1"));
    let mut inventory = lake.inventory.clone();
    let look = || {
        let seen = inventory.clone();
        lake.edit(&at(DOCUMENT), &next, &json!({ "last-updated-ms": 4 }));
        inventory.tables[0].document = next.clone();
        Ok(seen)
    };
    let (deleted, summary) = clean_with(&lake, &mut Looks(look), &usual()).unwrap();
    assert_eq!((deleted, tables(&summary)), (vec![BOTH[1].to_owned()], vec!["t"]));
}
