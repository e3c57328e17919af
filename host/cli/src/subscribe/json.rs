//! Changes and progress as JSON.
//!
//! Keys and values are bytes. Each becomes an object with `base64`, and also `text` if the bytes
//! are UTF-8.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::proto::client::{Change, SubscribeResponse, change};
use quorate::types::format_time;
use serde_json::{Value, json};

const MICROSECONDS: u64 = 1_000_000;

pub fn change(change: Change) -> Value {
    let Change { lsn, ordinal, index, time_us, what } = change;
    let mut line = match what {
        Some(change::What::Key(key)) => json!({
            "kind": if key.after.is_some() { "put" } else { "delete" },
            "module": key.module,
            "key": bytes(&key.key),
            "before": key.before.as_deref().map(bytes),
            "before_omitted": key.before_omitted,
            "after": key.after.as_deref().map(bytes),
        }),
        Some(change::What::Event(event)) => json!({
            "kind": "event",
            "module": event.module,
            "topic": event.topic,
            "key": bytes(&event.key),
            "body": bytes(&event.body),
        }),
        Some(change::What::Cluster(cluster)) => json!({
            "kind": "cluster",
            "command": cluster.command,
            "caller": cluster.caller,
            "details": parsed(&cluster.details),
        }),
        // A newer frontend may send kinds of changes that this program does not know.
        None => json!({ "kind": "unknown" }),
    };
    line["lsn"] = lsn.into();
    line["ordinal"] = ordinal.into();
    line["index"] = index.into();
    line["time"] = time(time_us).into();
    line
}

pub fn progress(response: &SubscribeResponse) -> Value {
    json!({
        "kind": "progress",
        "complete_lsn": response.complete_lsn,
        "applied_lsn": response.applied_lsn,
        "cluster_id": response.cluster_id,
        "generation": response.generation,
    })
}

fn time(us: u64) -> String {
    let seconds = format_time(us.cast_signed()).replace(' ', "T");
    format!("{seconds}.{:06}Z", us % MICROSECONDS)
}

/// Encodes bytes as `base64`, and also as `text` if they are UTF-8.
pub fn bytes(bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) => json!({ "text": text, "base64": STANDARD.encode(bytes) }),
        Err(_) => json!({ "base64": STANDARD.encode(bytes) }),
    }
}

/// Parses a text as JSON. If it is not JSON, returns it as a string.
pub fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use bytes::Bytes;
    use quorate::proto::client::{ClusterChange, KeyChange};

    use super::*;

    #[test]
    fn bytes_that_are_no_text_are_only_bytes() {
        let key = KeyChange {
            module: "kv".into(),
            key: Bytes::from_static(b"a"),
            before: None,
            after: Some(Bytes::from_static(&[0xff])),
            before_omitted: false,
        };
        let what = Some(change::What::Key(key));
        let line = change(Change { lsn: 5, ordinal: 1, index: 2, time_us: 1_000_002, what });
        assert_eq!(
            line,
            json!({
                "lsn": 5, "ordinal": 1, "index": 2, "time": "1970-01-01T00:00:01.000002Z",
                "kind": "put", "module": "kv", "key": { "text": "a", "base64": "YQ==" },
                "before": null, "before_omitted": false, "after": { "base64": "/w==" },
            })
        );
        let told = |details: &str| {
            let details = details.to_owned();
            let cluster = ClusterChange { command: "set".into(), caller: "root".into(), details };
            let what = Some(change::What::Cluster(cluster));
            change(Change { lsn: 5, ordinal: 1, index: 2, time_us: 0, what })["details"].clone()
        };
        assert_eq!(told("{\"name\":\"a\"}"), json!({ "name": "a" }));
        assert_eq!(told("not JSON"), json!("not JSON"));
    }
}
