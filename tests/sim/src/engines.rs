//! An engine that maintains tables by itself, and knows nothing of moments.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_lake::metadata::document_number;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::branches::stored_files;
use super::maintenance::FILE_AGE_MS;
use super::writer::{Writer, path};

/// Pause between two jobs of the engine, in milliseconds.
const THINK_MS: RangeInclusive<u64> = 100..=900;

impl Writer {
    /// Expires snapshots and removes orphans of random tables until `stop` is set.
    pub(super) async fn run_engine(self) {
        let dice = &self.context.dice;
        while !self.is_stopped() {
            sleep(Duration::from_millis(dice.within(&THINK_MS))).await;
            let path = path(&self.any_name());
            let began_ms = self.context.wall_ms();
            let Some((200, table)) = self.send("GET", &path, None, "").await else { continue };
            if dice.chance(600_000) {
                self.expire(&path, &table).await;
            } else {
                self.remove_orphans(&table, began_ms);
            }
        }
    }

    /// Removes all snapshots without a branch or tag. Then loads the table again, and deletes the
    /// files that it has lost.
    pub(super) async fn expire(&self, path: &str, before: &Value) {
        let (metadata, uuid) = (&before["metadata"], &before["metadata"]["table-uuid"]);
        let refs = metadata["refs"].as_object().into_iter().flat_map(|refs| refs.values());
        let heads: Vec<_> = refs.filter_map(|one| one["snapshot-id"].as_i64()).collect();
        let old: Vec<_> = snapshots(before).into_iter().filter(|id| !heads.contains(id)).collect();
        if old.is_empty() {
            return;
        }
        let main = &metadata["refs"]["main"]["snapshot-id"];
        let body = json!({
            "requirements": [
                { "type": "assert-table-uuid", "uuid": uuid },
                { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": main },
            ],
            "updates": [{ "action": "remove-snapshots", "snapshot-ids": old }],
        });
        let body = body.to_string();
        let Some((200, _)) = self.send("POST", path, None, &body).await else { return };
        let Some((200, after)) = self.send("GET", path, None, "").await else { return };
        if after["metadata"]["table-uuid"] != *uuid {
            return;
        }
        if snapshots(&after).iter().any(|id| old.contains(id)) {
            self.context.count("engines: expiries that the catalog has held back");
        }
        let culprit = format!("an engine that expires {old:?} of version {}", version(before));
        let Some((had, has)) = self.files_of(before).zip(self.files_of(&after)) else { return };
        for file in had.difference(&has) {
            self.context.count("engines: files of expired snapshots deleted");
            self.delete_file(&culprit, file);
        }
    }

    /// Deletes the old files in the folder of a table that its metadata does not name. The engine
    /// has asked for that metadata at `began_ms`.
    pub(super) fn remove_orphans(&self, table: &Value, began_ms: u64) {
        let metadata = &table["metadata"];
        let log = metadata["metadata-log"].as_array().into_iter().flatten();
        let documents = log.map(|one| &one["metadata-file"]).chain([&table["metadata-location"]]);
        let Some(mut named) = self.files_of(table) else { return };
        named.extend(documents.filter_map(Value::as_str).map(str::to_owned));
        let before_us = (began_ms.cast_signed() - FILE_AGE_MS.cast_signed()) * 1000;
        let culprit = format!("an engine that removes the orphans of version {}", version(table));
        for file in self.list_files(metadata["location"].as_str().expect("a table has a location"))
        {
            if file.created_us < before_us && !named.contains(file.place.as_str()) {
                self.context.count("engines: orphans deleted");
                self.delete_file(&culprit, file.place.as_str());
            }
        }
    }

    /// Returns the files of all snapshots of a loaded table, or `None` if they cannot be read.
    pub(super) fn files_of(&self, table: &Value) -> Option<BTreeSet<String>> {
        // Without a model, only the warehouse knows the files that merges have written.
        if self.has_branches {
            return stored_files(&self.context.documents.all(), &table["metadata"]);
        }
        let oracle = self.oracle.lock();
        let written = &oracle.model.tables.moments.written;
        let files = snapshots(table).into_iter().flat_map(|id| written.files(id));
        Some(files.map(str::to_owned).collect())
    }
}

/// Returns the ids of the snapshots of a loaded table.
pub(super) fn snapshots(table: &Value) -> Vec<i64> {
    let all = table["metadata"]["snapshots"].as_array().into_iter().flatten();
    all.filter_map(|snapshot| snapshot["snapshot-id"].as_i64()).collect()
}

fn version(table: &Value) -> u64 {
    document_number(table["metadata-location"].as_str().unwrap_or_default())
}
