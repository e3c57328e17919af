//! Golden tests for the bytes of records, commands and jobs. The bytes must never change.

use quorate_guest::Codec;
use quorate_guest::testing::assert_golden;

use super::*;
use crate::format::metadata::{Effects, Size};
use crate::state::command::Action;
use crate::state::maintenance::jobs::Job;
use crate::state::model::Recent;
use crate::state::removal::Removal;

fn order() -> Order {
    Order { user: 1, before_us: Some(2), keep: Some(3), arguments: Some("a".into()) }
}

#[test]
fn records_are_stored_in_these_bytes() {
    assert_golden(
        &Control { is_paused: true, last_task: 2, ended: (3, 4) },
        b"\x01\x01\x02\x03\x04",
    );
    assert_golden(&Switch { own: Some(false), around: None }, b"\x01\x01\x00\x00");
    let merged = Load { files: 3, bytes: 4, deletes: 5 };
    let plan =
        Plan { task: Some(1), done_us: 2, is_held: true, merged, futile: 6, began: (merged, 7) };
    assert_golden(&plan, b"\x01\x01\x01\x02\x01\x03\x04\x05\x06\x03\x04\x05\x07");
    let tally =
        Tally { running: 1, cleaning: Some(2), failing: 3, done: 4, failed: 5, files: 6, bytes: 7 };
    assert_golden(&tally, b"\x01\x01\x01\x02\x03\x04\x05\x06\x07");
    let task = Task {
        warehouse: 1,
        table: Some(Subject { id: 2, namespace: 3, levels: vec!["d".into()], name: "t".into() }),
        work: Work::Merge,
        order: Some(order()),
        state: State::Failed,
        due_us: 4,
        rest_us: 5,
        again_us: None,
        lease: 6,
        lease_us: (7, 8),
        worker: "w".into(),
        failures: 9,
        started_us: Some(10),
        ended_us: Some(11),
        files: 12,
        bytes: 13,
        snapshots: 14,
        message: "m".into(),
    };
    assert_golden(
        &task,
        b"\x01\x01\x01\x02\x03\x01\x01d\x01t\x02\x01\x01\x01\x01\x02\x01\x03\x01\x01a\x03\x04\x05\
          \x00\x06\x07\x08\x01w\x09\x01\x0a\x01\x0b\x0c\x0d\x0e\x01m",
    );
}

#[test]
fn the_size_of_a_document_is_added_to_earlier_layouts() {
    let size = Some(Size { bytes: 1, delete_files: Some(2), oldest_ms: Some(-1), age_ms: None });
    let old = Recent { requests: vec![7], partitioned_us: 8, snapshots: 9, ..Recent::default() };
    assert_eq!(Recent::unpack(b"\x01\x01\x07\x08\x09"), Ok(old.clone()));
    let recent = Recent { size: size.clone(), ..old };
    assert_golden(&recent, b"\x02\x01\x07\x08\x09\x01\x01\x01\x01\x02\x01\x01\x00");
    let effects = Effects { size, ..Effects::default() };
    assert_golden(&effects, b"\x03\0\0\0\0\0\0\0\0\x01\x01\x01\x02\x01\x01\x00");
}

#[test]
fn commands_and_jobs_are_logged_in_these_bytes() {
    let golden = |step, bytes: &[u8]| assert_golden(&Action::Maintain(Box::new(step)), bytes);
    let lease = Lease { task: 1, lease: 2 };
    golden(Step::Pause(true), b"\x1c\x00\x01");
    let claim = Claim { worker: "w".into(), kinds: Work::ALL.to_vec(), lease_us: 5, skip: vec![6] };
    golden(Step::Claim(claim), b"\x1c\x01\x01\x01w\x03\x00\x01\x02\x05\x01\x06");
    golden(Step::Renew(lease), b"\x1c\x02\x01\x02");
    let (ending, message) = (Ending::Skipped, "m".into());
    let report = Report { ending, message, files: 4, bytes: 5, again_after_us: Some(6) };
    golden(Step::Finish(lease, report), b"\x1c\x03\x01\x02\x01\x03\x01m\x04\x05\x01\x06");
    let round = Round { swap: None, is_partial: true, next_us: Some(3), held: 4 };
    golden(Step::Expire(lease, round), b"\x1c\x04\x01\x02\x01\x00\x01\x01\x03\x04");
    let step = Step::Order { number: 7, table: 8, work: Work::Clean, order: order(), round: None };
    golden(step, b"\x1c\x05\x07\x08\x01\x01\x01\x01\x02\x01\x03\x01\x01a\x00");

    let golden = |job, bytes: &[u8]| assert_golden(&Removal::Maintenance(job), bytes);
    let from = (3, "d".into(), "t".into());
    golden(Job::Review { warehouse: 1, place: 2, from }, b"\x0d\x00\x01\x02\x03\x01d\x01t");
    golden(Job::Release { warehouse: 1, from: 2 }, b"\x0d\x01\x01\x02");
    golden(Job::Watch { task: 1 }, b"\x0d\x02\x01");
}
