//! Golden tests for the rows and commands of moments. Their bytes must never change.

use catalog_format::metadata::{Earlier, Effects, Heads};
use catalog_iceberg::state::command::Action;
use catalog_iceberg::state::moments::{Journal, Tag, Undo};
use catalog_iceberg::state::removal::Removal;
use catalog_shared::model::Stamp;
use quorate_guest::testing::assert_golden;

const AT: Stamp = Stamp { lsn: 5, time_us: 6 };

#[test]
fn rows_and_jobs_are_stored_in_these_bytes() {
    let journal = Journal {
        retention_us: 4,
        floor: AT,
        tags: 1,
        last_tag: Some(7),
        version: 8,
        swept: (9, vec![14]),
        has_job: true,
    };
    assert_golden(&journal, b"\x01\x04\x05\x06\x01\x01\x07\x08\x09\x01\x0e\x01");
    assert_golden(&Tag { at: AT, user: "u".into(), created: AT }, b"\x01\x05\x06\x01u\x05\x06");
    assert_golden(&Undo { time_us: 6, value: Some(vec![7]) }, b"\x01\x06\x01\x01\x07");
    assert_golden(&Removal::Moments { warehouse: 7 }, b"\x05\x07");
    assert_golden(&Removal::UnheldHistory { id: 7, history: 8 }, b"\x06\x07\x08");
}

#[test]
fn commands_are_logged_in_these_bytes() {
    let (warehouse, name) = (7, || "t".to_owned());
    let create = Action::CreateTag { warehouse, name: name(), at: Some(AT) };
    assert_golden(&create, b"\x12\x07\x01t\x01\x05\x06");
    assert_golden(&Action::DropTag { warehouse, name: name() }, b"\x13\x07\x01t");
    let erase =
        Action::Erase { warehouse, levels: vec!["d".into()], name: name(), tables: vec![8] };
    assert_golden(&erase, b"\x14\x07\x01\x01d\x01t\x01\x08");
    let heads = Heads {
        current: Some(1),
        schema: (2, 3),
        spec: (4, 5),
        order: (6, 7),
        fields: (8, 9),
        numbers: (10, 11),
        updated_ms: 12,
        logged: Some((13, 1)),
    };
    let (refs, values) = ([(name(), "{}".into())].into(), [(name(), None)].into());
    let earlier =
        Earlier { heads, refs: Some(refs), properties: Some(values), allowed_by: Some(5) };
    assert_golden(
        &Effects { earlier: Some(Box::new(earlier)), ..Effects::default() },
        b"\x02\0\0\0\0\0\0\0\0\x01\x01\x02\x04\x06\x08\x0a\x0c\x0e\x10\x12\x14\x16\x18\x01\x1a\x02\
          \x01\x01\x01t\x02{}\x01\x01\x01t\0\x01\x05",
    );
}
