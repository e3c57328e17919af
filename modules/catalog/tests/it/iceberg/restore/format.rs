//! The bytes of the command, the rows and the jobs. They must never change.

use catalog::Command;
use catalog_format::metadata::Summary;
use catalog_format::refusal::{Reason, Refusal};
use catalog_iceberg::state::command::{Action, Named, Swap, Target};
use catalog_iceberg::state::model::Pointer;
use catalog_iceberg::state::publication::layer::{self, LAYERS};
use catalog_iceberg::state::publication::lease::{Covers, LEASES, PublicationLease, Sequel};
use catalog_iceberg::state::publication::{
    BATCHES, LOCKS, Lock, PUBLICATIONS, PortableChange, Publication, PublicationBatch,
    PublicationEdit, Warning,
};
use catalog_iceberg::state::restore::ending::Ending;
use catalog_iceberg::state::restore::footprints::{CommandId, FOOTPRINTS, Footprint};
use catalog_iceberg::state::restore::large::{Large, LargeStep, RestoreTally, Stage};
use catalog_iceberg::state::restore::model::{End, Reach, Restore, Rewound, Step, Stored};
use catalog_iceberg::state::restore::plan::parts::{Cursor, RestorePass};
use catalog_iceberg::state::rules::counts::RefusalCount;
use catalog_iceberg::state::rules::refusals::Refused;
use catalog_shared::grants::Securable;
use catalog_shared::keys::Tail;
use catalog_shared::model::Stamp;
use quorate_guest::Codec;
use quorate_guest::testing::assert_golden;

#[test]
fn a_restore_is_logged_and_stored_in_these_bytes() {
    let reach = Reach::Table { levels: vec!["d".into()], name: "t".into() };
    assert_golden(&reach, b"\x00\x01\x01d\x01t");
    let (reach, at) = (Reach::Below(Vec::new()), Stamp { lsn: 6, time_us: 7 });
    let restore = Restore { warehouse: 5, reach, at, user: 8, repeats: 9, reviewed: None };
    let row = b"\x01\x05\x01\x00\x06\x07\x08\x09";
    assert_golden(&restore, row);
    let conditional = Restore { reviewed: Some(10), ..restore.clone() };
    assert_golden(&conditional, b"\x02\x05\x01\x00\x06\x07\x08\x09\x0a");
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

#[test]
fn a_publication_is_stored_in_these_bytes() {
    let visible = Some(Stamp { lsn: 6, time_us: 7 });
    let lock = Lock { number: 4, warehouse: 5, levels: vec!["d".into()], visible };
    assert_golden(&vec![lock], b"\x01\x01\x04\x05\x01\x01d\x01\x06\x07");
    let publication = Publication {
        user: (2, "u".into(), vec![3]),
        began_us: 4,
        tag: "t".into(),
        tried: 6,
        settled: 5,
        warnings: vec!["w".into()],
        refusal: None,
        work: vec![200],
    };
    assert_golden(&publication, b"\x01\x02\x01u\x01\x03\x04\x01t\x06\x05\x01\x01w\x00\x01\xc8");

    let action = Action::DropNamespace { namespace: 6 };
    let edits = vec![PublicationEdit {
        heading: "h".into(),
        portable: PortableChange::Run(action.clone()),
    }];
    let (on, [object, rule, message]) = (Securable::catalog(5), ["o", "r", "m"].map(String::from));
    let batch = PublicationBatch {
        edits,
        first_id: 7,
        warnings: vec![Warning { on, object, rule, message }],
    };
    let bytes = [&b"\x01\x01\x01h\x00\x04\x06\x07\x01"[..], &on.pack(), b"\x01o\x01r\x01m"];
    assert_golden(&batch, &bytes.concat());
    let swap = Swap {
        target: Target::Existing { id: 2, version: 3 },
        metadata: Pointer { location: "m".into(), digest: [7; 16] },
        uuid: "u".into(),
        location: "l".into(),
        summary: Summary::default(),
    };
    assert_golden(&PortableChange::Commit(swap.clone().into()), &[vec![1], swap.pack()].concat());
    let named = Named { id: 3, namespace: 4, name: "t".into() };
    assert_golden(&PortableChange::Vacate(named), b"\x02\x03\x04\x01t");
    assert_golden(
        &PortableChange::Enter { levels: vec!["d".into()], action },
        b"\x03\x01\x01d\x04\x06",
    );

    assert_eq!(LOCKS.stored_key(&0), b"\x8c\0");
    assert_eq!(PUBLICATIONS.stored_key(&4), b"\x8d\0\0\0\0\0\0\0\x04");
    assert_eq!(BATCHES.stored_key(&(4, 5)), b"\x8e\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x05");
    assert_eq!(LAYERS.stored_key(&(4, Tail(b"k".into()))), b"\x8f\0\0\0\0\0\0\0\x04k");
    assert_eq!(layer::PENDING_LSN, 0x4000_0000_0000_0000);
}

#[test]
fn a_large_restore_is_logged_and_stored_in_these_bytes() {
    use RestorePass::{Arrivals, Databases, Drops, InPlace, Survey};
    let passes = vec![Survey, Databases, InPlace, Arrivals, Drops, RestorePass::End];
    assert_golden(&passes, b"\x06\x00\x01\x02\x03\x04\x05");
    let (reach, at) = (Reach::Below(Vec::new()), Stamp { lsn: 6, time_us: 7 });
    let restore = Restore { warehouse: 5, reach, at, user: 8, repeats: 9, reviewed: None };
    let (from, to) = (Cursor::default(), Cursor { pass: InPlace, after: Some(9) });
    let tally =
        RestoreTally { found: 5, prepared: 4, changed: 3, warnings: vec!["w".into()], left_out: 2 };
    let (counts, refusal) = (b"\x05\x04\x03\x01\x01w\x02", Refusal::new(Reason::Busy, "b"));
    let prepare = Stage::Prepare { from, to, edits: Vec::new(), tally: tally.clone() };
    for (stage, bytes) in [
        (Stage::Begin(Some(restore.clone())), [&b"\x00\x01"[..], &restore.pack()]),
        (prepare, [b"\x01\x00\x00\x02\x01\x09\x00", counts]),
        (Stage::Publish { generation: 7 }, [b"\x02", b"\x07"]),
        (Stage::Settle, [b"\x03", b""]),
        (Stage::Cancel(Some(refusal.clone())), [b"\x04\x01", &refusal.pack()]),
    ] {
        let logged = [&b"\x8c\x0b"[..], &bytes.concat()].concat();
        assert_golden(&LargeStep { number: 11, stage }, &logged[1..]);
        assert_eq!(Command::unpack(&logged).unwrap().pack(), logged);
    }
    let (on, before) = (Securable::catalog(5), Some(("p".into(), Some("t".into()))));
    let bytes =
        [&b"\x01"[..], &restore.pack(), &on.pack(), b"\x02\x01\x09", counts, b"\x01\x01p\x01\x01t"]
            .concat();
    assert_golden(&Large { restore, on, cursor: to, tally, before }, &bytes);
}

#[test]
fn the_refusal_of_a_step_is_logged_in_these_bytes() {
    let (why, on) = (Refusal::new(Reason::Forbidden, "f"), Securable::catalog(5));
    let [rule, object, user, reason] = ["r", "o", "u", "w"].map(String::from);
    let refused = Refused { by: RefusalCount { rule, has_failed: true }, on, object, user, reason };
    let bytes = [&b"\x07"[..], &why.pack(), b"\x01r\x01", &on.pack(), b"\x01o\x01u\x01w"].concat();
    assert_golden(&Stage::Refuse { why, refused }, &bytes);
}

#[test]
fn the_lease_of_a_lock_is_stored_in_these_bytes() {
    let (covers, sequel) = (Covers::Changed(2, 3), Sequel::Begun(6));
    let lease = PublicationLease { covers, stepped_us: 4, length_us: 5, sequel };
    assert_golden(&lease, b"\x01\x01\x02\x03\x04\x05\x02\x06");
    assert_golden(&vec![Covers::All, Covers::Incarnation(7)], b"\x02\x00\x02\x07");
    assert_golden(&vec![Sequel::None, Sequel::Possible], b"\x02\x00\x01");
    assert_golden(&Stage::BeginAgain { after: 8 }, b"\x06\x08");
    assert_eq!(LEASES.stored_key(&4), b"\x91\0\0\0\0\0\0\0\x04");
}

#[test]
fn an_undo_of_one_command_is_logged_and_stored_in_these_bytes() {
    let command = CommandId { lsn: 7, number: 8 };
    let step = Box::new(Step { number: 11, first: None, rewound: Vec::new(), last: None });
    assert_golden(&Action::UndoCommand { step, command }, b"\x22\x01\x0b\x00\x00\x00\x07\x08");
    let (reach, at) = (Reach::Below(Vec::new()), Stamp { lsn: 6, time_us: 7 });
    let restore = Restore { warehouse: 5, reach, at, user: 8, repeats: 9, reviewed: None };
    let bytes = [&b"\x09"[..], &restore.pack(), b"\x07\x08"].concat();
    assert_golden(&Stage::BeginUndoCommand { restore, command }, &bytes);
    assert_golden(&Covers::Command(command), b"\x04\x07\x08");
    assert_golden(&Footprint { after: Some([7; 16]) }, &[&b"\x01\x01"[..], &[7; 16]].concat());
    let numbers = [7_u64, 8, 9].map(u64::to_be_bytes).concat();
    assert_eq!(FOOTPRINTS.stored_key(&(7, 8, 9)), [&b"\x92"[..], &numbers].concat());
}
