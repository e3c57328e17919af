//! Recognises the snapshots of streaming writers by their summaries.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::value::RawValue;

use super::error::Result;
use super::json::{Object, text_of};
use super::snapshot::SnapshotFacts;
use crate::shared::digest;

/// The fields of a summary that name a job of Flink or a streaming query of Spark.
const WRITER_IDS: [&str; 3] = ["flink.job-id", "flink.operator-id", "spark.sql.streaming.queryId"];
/// The beginning of the field with the offsets of Kafka Connect. Its end names the connector.
const OFFSETS: &str = "kafka.connect.offsets";
/// For each engine, the beginning of the fields that name a writer and tell its progress.
const ENGINES: [&str; 3] = ["flink.", "spark.sql.streaming.", "kafka.connect."];
/// The length of the name of a writer, in bytes. A digest stands for the rest.
const NAME_BYTES_MAX: usize = 200;
/// The number of snapshots of writers that count in one request.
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

/// Returns the fields with the progress of each engine's last writer. `line` begins with the newest
/// snapshot. One summary has no room for two writers of an engine.
pub(super) fn progress<'s>(
    line: impl Iterator<Item = &'s str>,
) -> Result<BTreeMap<String, String>> {
    let (mut sought, mut fields) = (ENGINES.to_vec(), BTreeMap::new());
    for snapshot in line {
        if sought.iter().any(|engine| snapshot.contains(engine)) && may_name_writer(snapshot) {
            let mut summary = SnapshotFacts::parse(snapshot)?.summary;
            summary.retain(|name, _| sought.iter().any(|engine| name.starts_with(engine)));
            sought.retain(|engine| !summary.keys().any(|name| name.starts_with(engine)));
            fields.extend(summary);
        }
    }
    Ok(fields)
}

/// Returns the last snapshot of each streaming writer in each table of a request or document,
/// with the name of the writer. The catalog has accepted the text.
pub fn streaming_writers(body: &[u8]) -> Vec<(i64, String)> {
    fn items<'a>(json: &'a str, field: &str) -> impl DoubleEndedIterator<Item = &'a str> + use<'a> {
        let list = Object::parse(json).and_then(|object| object.get::<Vec<&RawValue>>(field));
        list.ok().flatten().into_iter().flatten().map(RawValue::get)
    }
    let Some(json) = text_of(body).ok().filter(|json| may_name_writer(json)) else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for table in items(json, "table-changes").chain([json]) {
        let added =
            items(table, "updates").filter_map(|one| Object::parse(one).ok()?.raw("snapshot"));
        let mut names = BTreeSet::new();
        let last = added.chain(items(table, "snapshots")).rev().filter_map(|snapshot| {
            let name = writer(snapshot).ok()?.filter(|name| names.insert(name.clone()))?;
            Some((SnapshotFacts::parse(snapshot).ok()?.id, name))
        });
        found.extend(last.take(SNAPSHOTS_MAX - found.len()));
    }
    found.reverse();
    found
}
