//! The forms in which frontends of release 0.6.0 send and expect facts that now have fields.
//!
//! Each `_out` function adds the old form beside the fields. Each `_in` function fills the fields
//! that the sender has left empty from the old form. No other file knows these forms, so this one
//! can go whole once 0.6.0 is no longer the oldest release. `VoteRequest.patience_ms` is needless
//! then, too.

use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Response};

use super::cluster::{Cause, StatusResponse};
use super::peer::{ForwardRequest, Pace, ProbeReply};

const PACE_KEY: &str = "quorate-pace-bin";
const WRITE_LIMIT_KEY: &str = "quorate-write-limit";
const PETITIONERS_KEY: &str = "quorate-petitioners";
const DISK_KEY: &str = "quorate-disk-bin";
const LEADER_KEY: &str = "quorate-leader-bin";
const CAUSES_KEY: &str = "quorate-causes-bin";
const RECEIPTS_KEY: &str = "quorate-receipts";
/// Maximum size of the list of causes in bytes. A header that is too large would fail the call.
const CAUSES_BYTES_MAX: usize = 8 << 10;
/// The byte before each command of a group that insists. No command begins with it.
const INSISTS: u8 = 0xfe;

/// A cause in the list, which is JSON and pairs each one with the id of its frontend.
#[derive(Serialize, Deserialize)]
struct ListedCause {
    kind: String,
    text: String,
}

/// Returns the answer to a probe.
pub fn probe_out(reply: ProbeReply) -> Response<ProbeReply> {
    let mut metadata = MetadataMap::new();
    write_pace(reply.pace, &mut metadata);
    if reply.petitioners > 0 {
        metadata.insert(PETITIONERS_KEY, reply.petitioners.into());
    }
    Response::from_parts(metadata, reply, Default::default())
}

/// Reads the answer to a probe.
pub fn probe_in(response: Response<ProbeReply>) -> ProbeReply {
    let (metadata, mut reply, _) = response.into_parts();
    reply.pace = reply.pace.or_else(|| read_pace(&metadata));
    if reply.petitioners == 0 {
        reply.petitioners = number(&metadata, PETITIONERS_KEY).unwrap_or(0);
    }
    reply
}

/// Returns the answer with a status.
pub fn status_out(status: StatusResponse) -> Response<StatusResponse> {
    let mut metadata = MetadataMap::new();
    write_pace(status.pace, &mut metadata);
    for (key, text) in [(DISK_KEY, &status.disk_use), (LEADER_KEY, &status.leader_address)] {
        if !text.is_empty() {
            metadata.insert_bin(key, MetadataValue::from_bytes(text.as_bytes()));
        }
    }

    let listed = |Cause { node, kind, text }| (node, ListedCause { kind, text });
    let mut causes: Vec<_> = status.causes.iter().cloned().map(listed).collect();
    let mut list = serde_json::json!(causes).to_string();
    while list.len() > CAUSES_BYTES_MAX {
        causes.pop();
        list = serde_json::json!(causes).to_string();
    }
    metadata.insert_bin(CAUSES_KEY, MetadataValue::from_bytes(list.as_bytes()));
    Response::from_parts(metadata, status, Default::default())
}

/// Reads the answer with a status.
pub fn status_in(response: Response<StatusResponse>) -> StatusResponse {
    let (metadata, mut status, _) = response.into_parts();
    status.pace = status.pace.or_else(|| read_pace(&metadata));
    for (key, text) in [(DISK_KEY, &mut status.disk_use), (LEADER_KEY, &mut status.leader_address)]
    {
        if text.is_empty()
            && let Some(sent) = bytes(&metadata, key)
        {
            *text = String::from_utf8_lossy(&sent).into_owned();
        }
    }

    if status.causes.is_empty()
        && let Some(list) = bytes(&metadata, CAUSES_KEY)
    {
        let listed: Vec<(u64, ListedCause)> = serde_json::from_slice(&list).unwrap_or_default();
        let cause = |(node, ListedCause { kind, text })| Cause { node, kind, text };
        status.causes = listed.into_iter().map(cause).collect();
    }
    status
}

/// Returns a group of commands for the leader.
pub fn forward_out(mut request: ForwardRequest) -> ForwardRequest {
    if request.insists {
        for command in &mut request.commands {
            *command = [&[INSISTS], &command[..]].concat().into();
        }
    }
    request
}

/// Reads a group of commands.
pub fn forward_in(mut request: ForwardRequest) -> ForwardRequest {
    if request.commands.iter().all(|command| command.first() == Some(&INSISTS)) {
        request.insists = true;
        for command in &mut request.commands {
            *command = command.slice(1..);
        }
    }
    request
}

/// Asks for receipts, which 0.6.0 sends only then.
pub fn upload_out<T>(mut request: Request<T>) -> Request<T> {
    request.metadata_mut().insert(RECEIPTS_KEY, MetadataValue::from_static("1"));
    request
}

/// Says that each chunk of a snapshot will be confirmed. Only then does 0.6.0 limit the chunks that
/// are under way.
pub fn snapshot_replies_out<T>(replies: T) -> Response<T> {
    let mut response = Response::new(replies);
    response.metadata_mut().insert(RECEIPTS_KEY, MetadataValue::from_static("1"));
    response
}

fn write_pace(pace: Option<Pace>, metadata: &mut MetadataMap) {
    let Some(pace) = pace else { return };
    metadata.insert_bin(PACE_KEY, MetadataValue::from_bytes(&pace.encode_to_vec()));
    if let Some(limit) = pace.write_limit_bytes_per_second {
        metadata.insert(WRITE_LIMIT_KEY, limit.into());
    }
}

fn read_pace(metadata: &MetadataMap) -> Option<Pace> {
    let pace = Pace::decode(bytes(metadata, PACE_KEY)?).ok()?;
    Some(Pace { write_limit_bytes_per_second: number(metadata, WRITE_LIMIT_KEY), ..pace })
}

fn bytes(metadata: &MetadataMap, key: &str) -> Option<Bytes> {
    metadata.get_bin(key)?.to_bytes().ok()
}

fn number(metadata: &MetadataMap, key: &str) -> Option<u64> {
    metadata.get(key)?.to_str().ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn pace() -> Option<Pace> {
        Some(Pace { usual_sync_us: 5, write_limit_bytes_per_second: Some(9), ..Pace::default() })
    }

    fn cause(node: u64, text: &str) -> Cause {
        Cause { node, kind: "module_failed".to_owned(), text: text.to_owned() }
    }

    /// Returns an answer as 0.6.0 would send it.
    fn without_fields<T: Default>(response: Response<T>) -> Response<T> {
        response.map(|_| T::default())
    }

    #[test]
    fn the_answer_to_a_probe_is_the_same_in_both_forms() {
        let reply = ProbeReply { pace: pace(), petitioners: 2, ..ProbeReply::default() };
        let sent = probe_out(reply);
        assert_eq!(sent.metadata().get("quorate-petitioners").unwrap(), "2");
        assert_eq!(sent.metadata().get("quorate-write-limit").unwrap(), "9");
        assert!(bytes(sent.metadata(), "quorate-pace-bin").unwrap().starts_with(&[8, 5]));
        assert_eq!(probe_in(without_fields(sent)), reply);
        assert_eq!(probe_in(Response::new(reply)), reply);
    }

    #[test]
    fn a_status_is_the_same_in_both_forms() {
        let status = StatusResponse {
            pace: pace(),
            disk_use: "the log has 3 GiB".to_owned(),
            leader_address: "fe1:9010".to_owned(),
            causes: vec![cause(7, "ä")],
            ..StatusResponse::default()
        };
        let sent = status_out(status.clone());
        for (key, value) in [
            ("quorate-disk-bin", "the log has 3 GiB"),
            ("quorate-leader-bin", "fe1:9010"),
            ("quorate-causes-bin", r#"[[7,{"kind":"module_failed","text":"ä"}]]"#),
        ] {
            assert_eq!(bytes(sent.metadata(), key).unwrap(), value);
        }
        assert_eq!(status_in(without_fields(sent)), status);
        assert_eq!(status_in(Response::new(status.clone())), status);
    }

    #[test]
    fn the_old_form_has_the_first_causes_that_fit_into_a_header() {
        let causes: Vec<_> = (0..20).map(|node| cause(node, &"a".repeat(1000))).collect();
        let status = StatusResponse { causes: causes.clone(), ..StatusResponse::default() };
        assert_eq!(status_in(status_out(status.clone())).causes, causes);
        assert_eq!(status_in(without_fields(status_out(status))).causes, causes[..7]);
    }

    #[test]
    fn a_group_insists_in_both_forms() {
        let plain = ForwardRequest { commands: vec!["a".into()], ..ForwardRequest::default() };
        assert_eq!(forward_in(forward_out(plain.clone())), plain);

        let insisting = ForwardRequest { insists: true, ..plain };
        let sent = forward_out(insisting.clone());
        assert_eq!(sent.commands, [&b"\xfea"[..]]);
        assert_eq!(forward_in(ForwardRequest { insists: false, ..sent }), insisting);
        assert_eq!(forward_in(insisting.clone()), insisting);
    }
}
