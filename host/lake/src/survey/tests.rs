//! Tests of which documents a survey takes for unknown tables, and for newer versions.

#![allow(clippy::unwrap_used)]

use serde_json::json;

use super::*;
use crate::State::{Live, Purged, Recoverable};
use crate::testing::{Lake, at, run};

/// Returns the folder of each stray, the name of its table, and the numbers of its documents.
fn strays(lake: &Lake) -> Vec<String> {
    let (tables, mut heads) = (&lake.inventory.tables, Heads::default());
    let reader = run(Reader::new(&lake.store, &lake.inventory.warehouses));
    for Table { document, .. } in tables {
        heads.add(document, run(reader.metadata(document)).as_ref().ok());
    }
    let whole = [(at(""), true)];
    let survey = run(Survey::take(&reader, (&at(""), 1), &whole, &heads, &mut |_| Ok(()))).unwrap();
    let describe = |stray: &Stray<'_>| {
        let numbers = Vec::from_iter(stray.documents.iter().map(|(_, version)| version.number));
        let table = stray.table.map_or("unknown", |table| &table.name);
        format!("{} {table} {numbers:?}", stray.folder.name())
    };
    survey.strays(tables, &heads, &Owners::new(&lake.inventory)).iter().map(describe).collect()
}

fn lake() -> Lake {
    let mut lake = Lake::new();
    lake.add("t", Live, &[]);
    lake
}

#[test]
fn an_older_version_is_a_stray_only_outside_of_the_folders_of_its_table() {
    let lake = lake();
    lake.write(("t", "t"), 1, &[]);
    lake.write(("t/earlier", "t"), 1, &[]);
    lake.write(("copy", "t"), 1, &[]);
    assert_eq!(strays(&lake), ["copy unknown [1]"]);
}

#[test]
fn an_older_version_beside_the_current_one_is_no_stray_wherever_that_lies() {
    let mut lake = lake();
    lake.write(("apart", "t"), 1, &[]);
    lake.inventory.tables[0].document = lake.write(("apart", "t"), 5, &[]);
    assert_eq!(strays(&lake), [""; 0]);
}

#[test]
fn a_view_needs_nothing_in_an_earlier_folder() {
    let lake = lake();
    lake.put("earlier/metadata/00001-v.metadata.json", VIEW.replace("UUID", "t"));
    lake.put("other/metadata/00001-v.metadata.json", VIEW.replace("UUID", "v"));
    assert_eq!(strays(&lake), ["other unknown [1]"]);
}

const VIEW: &str = r#"{"format-version": 1, "view-uuid": "UUID", "last-updated-ms": 1}"#;

#[test]
fn of_tables_with_one_uuid_the_most_alive_one_has_the_newer_versions() {
    for (state, other) in [(Live, Recoverable), (Live, Purged), (Recoverable, Purged)] {
        for is_first in [false, true] {
            let mut lake = Lake::new();
            lake.add("t", state, &[]);
            lake.write(("t", "t"), 4, &[]);
            let (name, document) = ("dropped".to_owned(), lake.write(("t", "t"), 9, &[]));
            let dropped =
                Table { name, state: other, document, ..lake.inventory.tables[0].clone() };
            lake.inventory.tables.insert(usize::from(is_first), dropped);
            assert_eq!(strays(&lake), ["t t [4]"], "{state:?} {other:?}");
        }
    }
}

#[test]
fn each_version_that_may_be_the_current_one_counts() {
    let lake = lake();
    // 4 continues the known version, 7 is the latest, and 9 has the highest number.
    for number in [4, 5, 6, 7, 9] {
        lake.write(("t", "t"), number, &[]);
    }
    let latest = at("t/metadata/00007-t.metadata.json");
    lake.edit(&latest, &latest, &json!({ "last-updated-ms": 20 }));
    assert_eq!(strays(&lake), ["t t [4, 9, 7]"]);
}

#[test]
fn only_a_folder_inside_of_the_warehouse_marks_another_format() {
    let file = at("_delta_log/d/.hoodie/x");
    assert_eq!(other_format(&file, &at("")), Some(at("_delta_log/d")));
    assert_eq!(other_format(&at("_delta_log/x"), &at("_delta_log")), None);
}
