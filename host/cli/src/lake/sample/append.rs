//! Writes the files of one append to a table of the sample.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::Context;
use quorate_avro::Budget;
use quorate_avro::lists::{self, Entry, Partitions, Writer};
use serde_json::{Value, json};

use super::MARK;
use super::columns::{self, Kind, Row};
use super::manifest::{self, DataFile};
use super::shop::{REGION, Table};

/// Maximum size of a manifest list without compression, in bytes.
const LIST_BYTES_MAX: u64 = 1 << 20;

/// Returns the current snapshot in a table's metadata, or null.
pub fn head(metadata: &Value) -> &Value {
    let mut snapshots = metadata["snapshots"].as_array().into_iter().flatten();
    let head = snapshots.find(|one| one["snapshot-id"] == metadata["current-snapshot-id"]);
    head.unwrap_or(&Value::Null)
}

/// Writes data files, a manifest and a manifest list. Returns the request that commits them.
pub fn prepare(
    table: &Table,
    metadata: &Value,
    rows: Vec<Row>,
    time_ms: i64,
) -> anyhow::Result<Value> {
    let folder = metadata["location"].as_str().context("the table has no location")?;
    let (id, parent) = (rand::random_range(1..i64::MAX), head(metadata));
    let sequence = parent["sequence-number"].as_i64().unwrap_or(0) + 1;
    let count = rows.len();
    let files = data_files(table, folder, id, rows)?;
    let manifest = manifest::encode(table, id, &files)?;
    let regions = files.iter().filter_map(|file| file.region.as_deref());
    let bounds = regions.clone().min().zip(regions.max()).map(<[_; 2]>::from);
    let entry = Entry {
        path: write(format!("{folder}/metadata/{id}-m0.avro"), &manifest)?,
        bytes: Some(manifest.len().try_into()?),
        spec: Some(0),
        sequence: Some(sequence),
        min_sequence: Some(sequence),
        snapshot: Some(id),
        files: [files.len().try_into()?, 0, 0].map(Some),
        rows: [count.try_into()?, 0, 0].map(Some),
        partitions: Partitions::between(bounds.as_slice()),
        ..Entry::default()
    };
    let mut list = Writer::new(2, rand::random());
    if let Some(earlier) = parent["manifest-list"].as_str() {
        let file = fs::read(path(earlier)?).with_context(|| format!("cannot read {earlier}"))?;
        lists::read(&file, &mut Budget::small(LIST_BYTES_MAX), |entry| list.add(entry))?;
    }
    list.add(&entry)?;
    let list = list.list(&[
        ("snapshot-id", id.to_string()),
        ("parent-snapshot-id", parent["snapshot-id"].to_string()),
        ("sequence-number", sequence.to_string()),
        ("format-version", "2".to_owned()),
    ])?;
    let mut snapshot = json!({
        "snapshot-id": id, "sequence-number": sequence, "timestamp-ms": time_ms, "schema-id": 0,
        "manifest-list": write(format!("{folder}/metadata/snap-{id}.avro"), &list)?,
        "summary": summary(&parent["summary"], &files),
    });
    if !parent.is_null() {
        snapshot["parent-snapshot-id"] = parent["snapshot-id"].clone();
    }
    Ok(json!({
        "requirements": [
            {"type": "assert-table-uuid", "uuid": metadata["table-uuid"]},
            {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent["snapshot-id"]},
        ],
        "updates": [
            {"action": "add-snapshot", "snapshot": snapshot},
            {"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id},
        ],
    }))
}

/// Writes one file for each partition. The id of the snapshot makes the names unique.
fn data_files(
    table: &Table,
    folder: &str,
    id: i64,
    rows: Vec<Row>,
) -> anyhow::Result<Vec<DataFile>> {
    let mut partitions = BTreeMap::<_, Vec<Row>>::new();
    for row in rows {
        let region = table.partition().map(|at| Kind::Text.bound(&row[at]));
        partitions.entry(region).or_default().push(row);
    }
    let mut files = Vec::new();
    for (region, rows) in partitions {
        let name = region.as_deref().map(String::from_utf8_lossy);
        let inner = name.map(|name| format!("{REGION}={name}/")).unwrap_or_default();
        let (file, column_bytes) = columns::encode(table.columns, &rows)?;
        let location = write(format!("{folder}/data/{inner}{id}-{}.parquet", files.len()), &file)?;
        files.push(DataFile { location, region, rows, bytes: file.len(), column_bytes });
    }
    Ok(files)
}

fn summary(earlier: &Value, files: &[DataFile]) -> Value {
    let mut summary = json!({
        "operation": "append", MARK: "true", "changed-partition-count": files.len().to_string(),
        "total-delete-files": "0", "total-position-deletes": "0", "total-equality-deletes": "0",
    });
    for (name, added) in [
        ("data-files", files.len()),
        ("records", files.iter().map(|file| file.rows.len()).sum()),
        ("files-size", files.iter().map(|file| file.bytes).sum()),
    ] {
        let total = format!("total-{name}");
        let before = earlier[&total].as_str().and_then(|text| text.parse().ok()).unwrap_or(0);
        summary[format!("added-{name}")] = added.to_string().into();
        summary[total] = added.saturating_add(before).to_string().into();
    }
    summary
}

fn path(location: &str) -> anyhow::Result<&Path> {
    let path = location.strip_prefix("file://").map(Path::new).filter(|path| path.is_absolute());
    path.with_context(|| format!("the sample needs a directory as its warehouse, not {location}"))
}

/// Writes a file, and returns its location.
fn write(location: String, content: &[u8]) -> anyhow::Result<String> {
    let path = path(&location)?;
    let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = folder.and_then(|()| fs::write(path, content));
    written.with_context(|| format!("cannot write {location}"))?;
    Ok(location)
}
