//! Recognises the snapshots of streaming writers by their summaries.

use serde_json::value::RawValue;

use super::error::Result;
use super::json::{Object, text_of};
use super::snapshot::SnapshotFacts;
use crate::shared::digest;

/// The fields of a summary that name a job of Flink or a streaming query of Spark.
const WRITER_IDS: [&str; 3] = ["flink.job-id", "flink.operator-id", "spark.sql.streaming.queryId"];
/// The beginning of the field with the offsets of Kafka Connect. Its end names the connector.
const OFFSETS: &str = "kafka.connect.offsets";
/// The length of the name of a writer, in bytes. A digest stands for the rest.
const NAME_BYTES_MAX: usize = 200;
/// The number of snapshots of writers that count in one request: the last ones.
const SNAPSHOTS_MAX: usize = 100;

fn may_name_writer(json: &str) -> bool {
    WRITER_IDS.iter().chain(&[OFFSETS]).any(|name| json.contains(name))
}

/// Returns a name that is equal for all snapshots of one streaming writer, and `None` for others.
pub(super) fn writer(snapshot: &str) -> Result<Option<String>> {
    if !may_name_writer(snapshot) {
        return Ok(None);
    }
    let part = |(name, value): (String, String)| match WRITER_IDS.contains(&name.as_str()) {
        true => Some(format!("{name}={value}")),
        false => name.starts_with(OFFSETS).then_some(name),
    };
    let parts: Vec<_> =
        SnapshotFacts::parse(snapshot)?.summary.into_iter().filter_map(part).collect();
    let mut name = parts.join(" ");
    if name.len() > NAME_BYTES_MAX {
        let rest = name.split_off(name.floor_char_boundary(NAME_BYTES_MAX));
        name += &digest::text(&digest::digest(rest.as_bytes()));
    }
    Ok(Some(name).filter(|name| !name.is_empty()))
}

/// Returns the snapshots that streaming writers add in a commit or a transaction, with the names of
/// the writers. The catalog has accepted the request.
pub(crate) fn streaming_writers(body: &[u8]) -> Vec<(i64, String)> {
    fn items<'a>(json: &'a str, field: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let list = Object::parse(json).and_then(|object| object.get::<Vec<&RawValue>>(field));
        list.ok().flatten().into_iter().flatten().map(RawValue::get)
    }
    let Some(json) = text_of(body).ok().filter(|json| may_name_writer(json)) else {
        return Vec::new();
    };
    let commits = items(json, "table-changes").chain([json]);
    let added = commits.flat_map(|commit| items(commit, "updates")).filter_map(|update| {
        let snapshot = Object::parse(update).ok()?.raw("snapshot")?;
        Some((SnapshotFacts::parse(snapshot).ok()?.id, writer(snapshot).ok()??))
    });
    let mut added: Vec<_> = added.collect();
    added.split_off(added.len().saturating_sub(SNAPSHOTS_MAX))
}
