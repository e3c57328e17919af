//! The bytes of the commands and rows. They must never change.

use catalog::Command;
use catalog_format::metadata::Summary;
use catalog_iceberg::state::command::{Swap, Target};
use catalog_iceberg::state::merge::{Merge, MergedDocument, Review, SmallMerge};
use catalog_iceberg::state::model::Pointer;
use catalog_iceberg::state::publication::PortableChange;
use catalog_iceberg::state::restore::large::Stage;
use quorate_guest::Codec;
use quorate_guest::testing::assert_golden;

#[test]
fn a_merge_is_logged_and_stored_in_these_bytes() {
    let name = "b".to_owned();
    let merge = Merge { warehouse: 2, name, state: (3, 4), with_appends: true, review: None };
    let reviewed = Merge { review: Some(Review::ChangesAndRows), ..merge.clone() };
    assert_golden(&reviewed, b"\x02\x02\x01b\x03\x04\x01\x01");
    let row: &[u8] = b"\x01\x02\x01b\x03\x04\x01";
    let begin = Stage::BeginMerge { merge: merge.clone(), levels: vec!["d".into()] };
    assert_golden(&begin, &[b"\x05", row, b"\x01\x01d"].concat());
    let warnings = (vec!["w".into()], 6);
    let whole =
        SmallMerge { merge, plan: [9; 16], edits: vec![], changed: 5, warnings, generation: 7 };
    let logged = [b"\x8d\x01", row, &[9; 16], b"\x00\x05\x01\x01w\x06\x07"].concat();
    assert_golden(&whole, &logged[1..]);
    assert_eq!(Command::unpack(&logged).unwrap().pack(), logged);

    let swap = Swap {
        target: Target::Existing { id: 1, version: 2 },
        metadata: Pointer { location: "m".into(), digest: [0; 16] },
        uuid: "u".into(),
        location: "l".into(),
        summary: Summary::default(),
    };
    let bytes = [b"\x04", &swap.pack()[..], b"\x01\x01d\x01\x01f\x01\x08"].concat();
    let (levels, folders) = (vec!["d".into()], vec!["f".into()]);
    assert_golden(
        &PortableChange::Merge(
            MergedDocument { swap, levels, folders, predecessor: Some(8) }.into(),
        ),
        &bytes,
    );
}
