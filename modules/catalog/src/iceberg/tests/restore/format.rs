//! The bytes of the command, the rows and the jobs. They must never change.

use quorate_guest::testing::assert_golden;

use crate::iceberg::state::command::Action;
use crate::iceberg::state::restore::ending::Ending;
use crate::iceberg::state::restore::model::{End, Reach, Restore, Rewound, Step, Stored};
use crate::shared::model::Stamp;

#[test]
fn a_restore_is_logged_and_stored_in_these_bytes() {
    let reach = Reach::Table { levels: vec!["d".into()], name: "t".into() };
    assert_golden(&reach, b"\x00\x01\x01d\x01t");
    let (reach, at) = (Reach::Below(Vec::new()), Stamp { lsn: 6, time_us: 7 });
    let restore = Restore { warehouse: 5, reach, at, user: 8, repeats: 9 };
    let row = b"\x01\x05\x01\x00\x06\x07\x08\x09";
    assert_golden(&restore, row);
    let rewound = Rewound { id: 2, version: 3, swap: None, warnings: vec!["w".into()] };
    let draft = b"\x01\x02\x03\x00\x01\x01w";
    let stored = Stored { time_us: 4, rewound: rewound.clone() };
    assert_golden(&stored, &[b"\x01\x04", &draft[..]].concat());
    let last = Some(End { plan: [7; 16], generation: 1, lsn: 10 });
    let step = Step { number: 11, first: Some(restore), rewound: vec![rewound], last };
    let bytes = [&b"\x18\x01\x0b\x01"[..], row, b"\x01", draft, b"\x01", &[7; 16], b"\x01\x0a"];
    assert_golden(&Action::Restore(Box::new(step)), &bytes.concat());
    assert_golden(&Ending::Restore { number: 4 }, b"\x0a\x04");
    assert_golden(&Ending::Undo { warehouse: 5, lsn: 6 }, b"\x0b\x05\x06");
}
