//! The files that writers make for their snapshots in seeds with maintenance or a crowd, and
//! their ages.
//!
//! The catalog relies on `maintenance.longest-write`, but no writer can call back a request that a
//! cut link holds. So the store dates files as if each write took just that long: a file does not
//! age beyond it until its commit is in the log or refused.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use quorate::documents::{DocumentStore, Location};
use quorate_avro::lists::{self, Entry};
use quorate_lake::{Listed, Place};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::crowd::Role;
use super::maintenance::LONGEST_WRITE_MS;
use super::writer::Writer;

/// Time between the files of a snapshot and its commit, in milliseconds.
const WRITING_MS: RangeInclusive<u64> = 0..=200;
/// The same for the writers of a crowd, who are to meet.
const CROWD_WRITING_MS: RangeInclusive<u64> = 0..=10;
/// The maximum number of rows in a data file.
const FILE_ROWS_MAX: i64 = 5;
/// The content of all data files.
const ROWS: &[u8] = b"rows";
/// The mark between the blocks of Avro files.
const SYNC: &[u8; 16] = b"a mark of 16 byt";
/// The schema of manifests, with the fields that the catalog and the workers read.
const MANIFEST_SCHEMA: &str = r#"{"type":"record","name":"manifest_entry","fields":[
    {"name":"status","type":"int","field-id":0},
    {"name":"data_file","field-id":2,"type":{"type":"record","name":"r2","fields":[
        {"name":"file_path","type":"string","field-id":100},
        {"name":"record_count","type":"long","field-id":103}]}}]}"#;
/// The status of a file that its snapshot has added.
const ADDED: usize = 1;

/// The entry of a manifest in a list, and the one data file that the manifest names.
#[derive(Clone)]
pub(super) struct Part {
    pub entry: Entry,
    pub data: String,
}

/// The files of all snapshots, committed or not.
#[derive(Default)]
pub(super) struct Written {
    /// By snapshot id, the manifest list and its entries.
    snapshots: BTreeMap<i64, (String, Vec<Part>)>,
    /// The files whose commit is in the log or was refused.
    decided: BTreeSet<String>,
    /// The times of the files that age, in milliseconds.
    dates: BTreeMap<String, i64>,
    /// True once no request is held up any more, so that all files age.
    pub is_calm: bool,
}

impl Written {
    /// Returns the manifest list, the manifests and the data files of a snapshot.
    pub fn files(&self, snapshot: i64) -> impl Iterator<Item = &str> {
        self.snapshots.get(&snapshot).into_iter().flat_map(|(list, parts)| {
            let parts =
                parts.iter().flat_map(|part| [part.entry.path.as_str(), part.data.as_str()]);
            std::iter::once(list.as_str()).chain(parts)
        })
    }

    /// Records that the commit of a snapshot is in the log or was refused.
    pub fn decide(&mut self, snapshot: i64) {
        let files: Vec<_> = self.files(snapshot).map(str::to_owned).collect();
        self.decided.extend(files);
    }

    /// Records the place that a commit has given to a snapshot. Returns the entries that its list
    /// must have, and whether the catalog has made that list.
    pub fn place(&mut self, id: i64, snapshot: &Value) -> (Vec<Entry>, bool) {
        // A list that the catalog has replaced is garbage from now on.
        self.decide(id);
        let (sent, mut parts) = self.snapshots[&id].clone();
        let list = snapshot["manifest-list"].as_str().unwrap_or_default();
        if snapshot["summary"]["operation"] == "append" {
            parts.retain(|part| part.entry.snapshot == Some(id));
            parts.iter_mut().for_each(|part| number(&mut part.entry, snapshot));
            parts.extend(self.inherited(snapshot));
        }
        let entries = parts.iter().map(|part| part.entry.clone()).collect();
        self.snapshots.insert(id, (list.to_owned(), parts));
        (entries, list != sent)
    }

    /// Records the files that a client has found in a snapshot. A merge may have written them.
    pub fn learn(&mut self, snapshot: &Value, parts: Vec<Part>) {
        let id = snapshot["snapshot-id"].as_i64().expect("a snapshot has an id");
        let list = snapshot["manifest-list"].as_str().unwrap_or_default();
        self.snapshots.insert(id, (list.to_owned(), parts));
        self.decide(id);
    }

    /// Returns the parts of the parent of a snapshot.
    fn inherited(&self, snapshot: &Value) -> Vec<Part> {
        let parent = snapshot["parent-snapshot-id"].as_i64();
        parent.map_or_else(Vec::new, |parent| self.snapshots[&parent].1.clone())
    }

    /// Records that a metadata file was committed.
    pub fn decide_document(&mut self, document: &str) {
        self.decided.insert(document.to_owned());
    }

    /// Returns the time of a file in a listing at `now_ms`.
    fn date_ms(&mut self, file: &str, now_ms: i64) -> i64 {
        if let Some(known) = self.dates.get(file) {
            return *known;
        }
        // A metadata file is the last step of a write.
        let is_fresh = self.is_calm || file.ends_with(".json");
        let date_ms = if is_fresh { now_ms } else { now_ms - LONGEST_WRITE_MS.cast_signed() };
        if self.is_calm || self.decided.contains(file) {
            self.dates.insert(file.to_owned(), date_ms);
        }
        date_ms
    }
}

impl Writer {
    /// Writes the files of the snapshot that `change` adds to a table with this metadata, and
    /// completes the request. `operation` is that of the snapshot's summary.
    pub(super) async fn write_files(&self, change: &mut Value, metadata: &Value, operation: &str) {
        let dice = &self.context.dice;
        let snapshot = &mut change["updates"][0]["snapshot"];
        let id = snapshot["snapshot-id"].as_i64().expect("a snapshot has an id");
        let folder = metadata["location"].as_str().expect("a table has a location");
        let mut parts = self.oracle.lock().model.tables.moments.written.inherited(snapshot);
        let before = parts.len();
        let rows = match operation {
            "delete" => 0,
            "replace" => rows_in(parts.iter().map(|part| &part.entry)),
            _ => 1 + id % FILE_ROWS_MAX,
        };
        match operation {
            "replace" => parts.clear(),
            "overwrite" | "delete" if before > 0 => drop(parts.remove(dice.index(before))),
            _ => {}
        }
        let kept = parts.len();
        let format = if metadata["format-version"] == 3 { 3 } else { 2 };
        if format == 3 {
            snapshot["first-row-id"] = json!(metadata["next-row-id"].as_i64().unwrap_or_default());
            snapshot["added-rows"] = json!(rows);
        }
        if rows > 0 {
            let mut part = self.write_part(folder, id, rows);
            number(&mut part.entry, snapshot);
            parts.push(part);
        }
        let list = format!("{folder}/metadata/snap-{id}.avro");
        let mut writer = lists::Writer::new(format, *SYNC);
        parts.iter().for_each(|part| writer.add(&part.entry).expect("the entry is whole"));
        self.put(&list, writer.list(&[]).expect("a list can be written to memory"));
        snapshot["manifest-list"] = json!(list);
        snapshot["summary"] = json!({
            "operation": operation,
            "added-records": rows.to_string(),
            "added-data-files": (parts.len() - kept).to_string(),
            "added-files-size": ((parts.len() - kept) * ROWS.len()).to_string(),
            "deleted-data-files": (before - kept).to_string(),
            "total-records": rows_in(parts.iter().map(|part| &part.entry)).to_string(),
            "total-data-files": parts.len().to_string(),
            "total-files-size": (parts.len() * ROWS.len()).to_string(),
        });
        // Another table may get the name meanwhile, and its folder has none of these files.
        let same = json!({ "type": "assert-table-uuid", "uuid": metadata["table-uuid"] });
        change["requirements"].as_array_mut().expect("a commit has requirements").push(same);
        self.oracle.lock().model.tables.moments.written.snapshots.insert(id, (list, parts));
        let takes_ms = if self.role == Role::Single { WRITING_MS } else { CROWD_WRITING_MS };
        sleep(Duration::from_millis(dice.within(&takes_ms))).await;
    }

    /// Writes the data file of a snapshot, and its manifest.
    fn write_part(&self, folder: &str, id: i64, rows: i64) -> Part {
        let data = format!("{folder}/data/{id}.parquet");
        let path = format!("{folder}/metadata/{id}-m.avro");
        let count = usize::try_from(rows).expect("the number is small");
        let content = match self.is_checked() {
            true => super::checks::manifest(&data, id, rows),
            false => avro(MANIFEST_SCHEMA, &[long(ADDED), text(&data), long(count)].concat()),
        };
        let bytes = i64::try_from(content.len()).ok();
        self.put(&data, ROWS.to_vec());
        self.put(&path, content);
        let entry = Entry {
            path,
            bytes,
            spec: Some(0),
            content: Some(0),
            snapshot: Some(id),
            files: [1, 0, 0].map(Some),
            rows: [rows, 0, 0].map(Some),
            ..Entry::default()
        };
        Part { entry, data }
    }

    fn put(&self, file: &str, content: Vec<u8>) {
        drop(self.context.documents.create(&location(file), Bytes::from(content)));
    }

    /// Returns the files below a folder.
    pub(super) fn list_files(&self, folder: &str) -> Vec<Listed> {
        let (folder, now_ms) = (location(folder), self.context.wall_ms().cast_signed());
        let mut oracle = self.oracle.lock();
        let written = &mut oracle.model.tables.moments.written;
        let all = self.context.documents.all().into_iter();
        let listed = all.filter(|(file, _)| file.is_in(&folder)).map(|(file, content)| Listed {
            place: Place::parse(file.as_str()).expect("the URL is valid"),
            bytes: content.len() as u64,
            created_us: written.date_ms(file.as_str(), now_ms) * 1000,
        });
        listed.collect()
    }

    /// Deletes a file. It is a violation if the file is needed.
    pub(super) fn delete_file(&self, culprit: &str, file: &str) {
        let needed = self.oracle.lock().model.tables.find_needed(|other| other == file);
        match needed {
            Some(needed) => self.context.violate(format!("{culprit} deletes {needed}")),
            None => self.context.say(&format!("{culprit} deletes {file}")),
        }
        drop(self.context.documents.delete(&location(file)));
    }
}

pub(super) fn location(url: &str) -> Location {
    Location::parse(url).expect("the URL is valid")
}

/// Returns the number of rows in these manifests.
pub(super) fn rows_in<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> i64 {
    entries.into_iter().filter_map(|entry| entry.rows[0]).sum()
}

/// Gives the one new manifest of a snapshot its sequence number and its row ids.
fn number(entry: &mut Entry, snapshot: &Value) {
    entry.sequence = snapshot["sequence-number"].as_i64();
    entry.min_sequence = entry.sequence;
    entry.first_row_id = snapshot["first-row-id"].as_i64();
}

/// Returns an Avro file with one record.
fn avro(schema: &str, record: &[u8]) -> Vec<u8> {
    let header = [long(1), text("avro.schema"), text(schema), long(0)].concat();
    let block = [long(1), long(record.len()), record.to_vec()].concat();
    [&b"Obj\x01"[..], &header[..], &SYNC[..], &block[..], &SYNC[..]].concat()
}

/// Encodes a number as Avro's `int` or `long`.
fn long(value: usize) -> Vec<u8> {
    let (mut rest, mut bytes) = (value << 1, Vec::new());
    while rest >= 0x80 {
        bytes.push(rest.to_le_bytes()[0] | 0x80);
        rest >>= 7;
    }
    bytes.push(rest.to_le_bytes()[0]);
    bytes
}

fn text(text: &str) -> Vec<u8> {
    [long(text.len()), text.as_bytes().to_vec()].concat()
}
