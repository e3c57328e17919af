//! A slow store never causes a conflict, because another copy of the request may be merged.

use catalog::Catalog;
use catalog_iceberg::front::http::evaluate;
use quorate_guest::testing::{EvaluationStore, Given};
use quorate_guest::{Body, Context, Document, Evaluation, Machine};

use super::*;

/// Evaluates a request while the optional reads of some files time out. Returns the status of its
/// answer, or `None` if it becomes a command.
pub(super) fn with_late(lake: &Lake, request: &HttpRequest, late: &[&str]) -> Option<u16> {
    let harness = &lake.client.harness;
    let context = Context {
        lsn: harness.lsn,
        time_us: harness.time_us,
        schema: Catalog::describe().schema,
        caller: harness.caller.clone(),
        ..Context::default()
    };
    let (mut documents, mut turn) = (Vec::<Document>::new(), None::<Vec<u8>>);
    for _ in 0..8 {
        let given = Given { documents: &documents, turn: turn.as_deref(), waiting: &[] };
        let store = EvaluationStore::new(&harness.store).with(given);
        let evaluation = evaluate(&context, &store, request, &documents);
        let asked = store.asked();
        drop(store);
        match asked.reads(&evaluation).map_or(evaluation, Evaluation::Read) {
            _ if asked.turn.is_some() => turn = asked.turn,
            Evaluation::Read(wanted) => {
                for location in wanted {
                    let how = asked.readings.get(&location).copied().unwrap_or_default();
                    let is_late = how.optional_bytes_max.is_some() && late.contains(&&*location);
                    let content = harness.documents.get(&location).filter(|_| !is_late);
                    documents.push(Document { content: content.map(<[u8]>::to_vec), location });
                }
            }
            Evaluation::Reply(reply) => {
                let Body::Http(answer) = reply.body else { panic!("expected an HTTP answer") };
                return Some(answer.status);
            }
            _ => return None,
        }
    }
    panic!("the evaluation does not end");
}

#[test]
fn a_late_file_is_read_again_and_several_ask_the_client_to_repeat() {
    let (mut lake, stale) = Lake::with_stale(2);
    let (request, snapshots) = (lake.request(&stale), lake.snapshots());
    let [parent, head] = [0, 1].map(|at| snapshots[at]["manifest-list"].as_str().unwrap());
    let files = [stale.list(), stale.entries[0].path.as_str(), parent, head];
    for late in files {
        assert_eq!(with_late(&lake, &request, &[late]), None, "{late}");
    }
    assert_eq!(with_late(&lake, &request, &files), Some(503));
    lake.client.harness.documents.remove(parent);
    assert_eq!(with_late(&lake, &request, &[]), Some(409));
}

#[test]
fn a_late_list_does_not_let_an_append_lose_rows() {
    let mut lake = Lake::new(2, false);
    lake.append(5);
    let mut faulty = lake.draft(1);
    faulty.entries.truncate(1);
    let request = lake.request(&faulty);
    assert_eq!(with_late(&lake, &request, &[faulty.list()]), Some(400));
}
