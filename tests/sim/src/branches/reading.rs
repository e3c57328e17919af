//! Reads the marks of tables from their files, and checks them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate::documents::Location;
use quorate::wasm::Request;
use quorate_avro::{Budget, lists};
use quorate_lake::manifests::Manifest;
use quorate_wire::{Body, Reply};
use serde_json::Value;

use super::{PAIR, Side, tables};
use crate::native::CATALOG;
use crate::snapshots::{Part, location};
use crate::writer::{Writer, listed};

/// The content of the warehouse.
type Stored = BTreeMap<Location, Bytes>;
/// The sorted marks of each table.
pub(super) type Lake = BTreeMap<String, Vec<u64>>;

/// Returns the manifests and data files of a snapshot, or the first file that is missing.
pub(super) fn parts(stored: &Stored, snapshot: &Value) -> Result<Vec<Part>, String> {
    let content = |file: &str| stored.get(&location(file)).ok_or_else(|| file.to_owned());
    let list = content(snapshot["manifest-list"].as_str().expect("a snapshot has a list"))?;
    let (mut entries, mut parts) = (Vec::new(), Vec::new());
    let read = lists::read(list, &mut Budget::small(u64::MAX), |entry| {
        entries.push(entry.clone());
        Ok(())
    });
    read.expect("a committed list can be read");
    for entry in entries {
        let manifest = Manifest { path: entry.path.clone(), bytes: entry.bytes, entries: None };
        let files = manifest.files(content(&entry.path)?).expect("a manifest can be read");
        let [data] = <[String; 1]>::try_from(files).expect("a manifest names one file");
        content(&data)?;
        parts.push(Part { entry, data });
    }
    Ok(parts)
}

/// Returns the files of all snapshots of a table, or `None` if one is missing.
pub(crate) fn stored_files(stored: &Stored, metadata: &Value) -> Option<BTreeSet<String>> {
    let mut files = BTreeSet::new();
    for snapshot in metadata["snapshots"].as_array().into_iter().flatten() {
        let parts = parts(stored, snapshot).ok()?;
        files.extend(parts.into_iter().flat_map(|part| [part.entry.path, part.data]));
        files.insert(snapshot["manifest-list"].as_str()?.to_owned());
    }
    Some(files)
}

impl Writer {
    /// Returns the marks of a table in their order, or a missing file of any of its snapshots.
    fn marks_in(&self, stored: &Stored, metadata: &Value) -> Result<Vec<u64>, String> {
        let mut marks = Vec::new();
        for snapshot in metadata["snapshots"].as_array().into_iter().flatten() {
            let parts = parts(stored, snapshot)?;
            if snapshot["snapshot-id"] == metadata["current-snapshot-id"] {
                for part in &parts {
                    marks.extend(self.record(|record| record.files[&part.data].clone()));
                }
                self.oracle.lock().model.tables.moments.written.learn(snapshot, parts);
            }
        }
        marks.sort_unstable();
        Ok(marks)
    }

    /// Loads a table, and reads its marks. An answer may be so old that its files are rightly gone.
    /// But a file must not be missing both before and after a load that names the file.
    pub(super) async fn load(&self, side: Side<'_>, name: &str) -> Option<(Value, Vec<u64>)> {
        let (path, mut missing) = (format!("{}/{name}", tables(side)), None);
        for _ in 0..2 {
            let (200, table) = self.send("GET", &path, None, "").await? else { return None };
            match self.marks_in(&self.context.documents.all(), &table["metadata"]) {
                Ok(marks) => return Some((table, marks)),
                Err(file) if missing.as_ref() == Some(&file) => {
                    self.context.violate(format!("the warehouse lacks {file}, which {path} needs"));
                }
                Err(file) => missing = Some(file),
            }
        }
        None
    }

    /// Reads the lake or a branch, and checks its marks. Returns false if no answer came.
    pub(super) async fn read_marks(&self, side: Side<'_>) -> bool {
        let checked = match side {
            Some(branch) => self.read_branch(branch).await,
            None => self.read_lake().await,
        };
        match checked {
            Some(Ok(events)) => events.into_iter().for_each(|event| self.context.count(event)),
            Some(Err(what)) => self.context.violate(what),
            None => return false,
        }
        true
    }

    async fn read_branch(&self, branch: &str) -> Option<Result<Vec<&'static str>, String>> {
        for name in PAIR {
            let due = self.record(|record| record.acknowledged_on(branch));
            let (_, marks) = self.load(Some(branch), name).await?;
            if let Err(what) = self.record(|record| record.check_table(Some(branch), &marks, &due))
            {
                return Some(Err(format!("on the branch {branch}, {name} {what}: {marks:?}")));
            }
        }
        Some(Ok(vec!["branches: read"]))
    }

    async fn read_lake(&self) -> Option<Result<Vec<&'static str>, String>> {
        let due = self.record(|record| record.published.clone());
        let began = self.context.moment();
        let lake = self.lake().await?;
        let checked = self.record(|record| record.check_lake(&lake, &due, began));
        Some(checked.map_err(|what| format!("the lake {what}: {lake:?}")))
    }

    /// Reads all tables of the lake at one position of the log.
    pub(super) async fn lake(&self) -> Option<Lake> {
        let answer = self.ask(Request::Bytes(CATALOG.to_vec()), true).await?;
        let Ok(Reply { body: Body::Bytes(packed), .. }) = answer else { return None };
        let (stored, mut lake) = (self.context.documents.all(), BTreeMap::new());
        for (document, table) in listed(&packed).iter().filter(|(_, it)| it.state == "LIVE") {
            let name = table.name.trim_start_matches("lake.shop.");
            let metadata = serde_json::from_slice(stored.get(&location(document))?);
            let Ok(marks) = self.marks_in(&stored, &metadata.expect("a document is JSON")) else {
                // The load reports the file if the table still needs it.
                self.load(None, name).await;
                return None;
            };
            lake.insert(name.to_owned(), marks);
        }
        Some(lake)
    }
}
