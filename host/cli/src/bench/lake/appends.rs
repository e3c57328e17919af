//! Commits to an Iceberg table by a client that is the only one to change it.

use std::collections::VecDeque;

use anyhow::{Context, anyhow};
use quorate::types::wall_clock_us;
use serde_json::{Value, json};

/// Number of rows in the file that each snapshot adds, and the size of the file in bytes.
const RECORDS: i64 = 1000;
const FILE_BYTES: i64 = 48_211;

/// The parts of a table's metadata that its next commit needs.
///
/// Each commit appends files, as the summaries of its snapshots tell. But there are no files: the
/// snapshots name manifest lists that do not exist, which catalogs accept.
pub struct Appends {
    uuid: String,
    location: String,
    /// The sequence number of the last snapshot.
    sequence: i64,
    /// The ids of the snapshots, oldest first.
    snapshots: VecDeque<i64>,
}

impl Appends {
    /// Begins with the present state of a table. `loaded` is the answer of the catalog to a load.
    ///
    /// # Errors
    /// If the answer has no metadata of a table.
    pub fn after(loaded: &[u8]) -> anyhow::Result<Self> {
        let loaded: Value = serde_json::from_slice(loaded)?;
        let metadata = &loaded["metadata"];
        let text = |name: &str| {
            let text = metadata[name].as_str().map(str::to_owned);
            text.ok_or_else(|| anyhow!("the table has no {name}"))
        };
        let snapshots = metadata["snapshots"].as_array().into_iter().flatten();
        let number = |snapshot: &Value, name| snapshot[name].as_i64();
        let mut snapshots: Vec<_> = snapshots
            .filter_map(|one| Some((number(one, "sequence-number")?, number(one, "snapshot-id")?)))
            .collect();
        snapshots.sort_unstable();
        let sequence = metadata["last-sequence-number"].as_i64();
        Ok(Self {
            uuid: text("table-uuid")?,
            location: text("location")?,
            sequence: sequence.context("the table has no sequence number")?,
            snapshots: snapshots.into_iter().map(|(_, id)| id).collect(),
        })
    }

    /// Returns a commit that adds `added` snapshots, and removes the oldest ones if there are more
    /// than `kept` then. Assumes that the commit succeeds: after a failure, begin anew.
    pub fn commit(&mut self, added: usize, kept: usize) -> Value {
        let before = self.snapshots.back().copied();
        let mut updates: Vec<_> = (0..added).map(|_| self.add()).collect();
        updates.push(json!({
            "action": "set-snapshot-ref", "ref-name": "main", "type": "branch",
            "snapshot-id": self.snapshots.back(),
        }));
        let surplus = self.snapshots.len().saturating_sub(kept);
        if surplus > 0 {
            let oldest: Vec<_> = self.snapshots.drain(..surplus).collect();
            updates.push(json!({ "action": "remove-snapshots", "snapshot-ids": oldest }));
        }
        let requirements = json!([
            { "type": "assert-table-uuid", "uuid": self.uuid },
            { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": before },
        ]);
        json!({ "requirements": requirements, "updates": updates })
    }

    /// Adds a snapshot and returns the update that adds it to the table.
    fn add(&mut self) -> Value {
        let (parent, id) = (self.snapshots.back().copied(), rand::random_range(1..i64::MAX));
        self.sequence += 1;
        self.snapshots.push_back(id);
        let files = self.sequence;
        let mut snapshot = json!({
            "snapshot-id": id,
            "sequence-number": self.sequence,
            "timestamp-ms": wall_clock_us() / 1000,
            "manifest-list": format!("{}/metadata/snap-{id}.avro", self.location),
            "summary": {
                "operation": "append",
                "added-data-files": "1",
                "added-records": RECORDS.to_string(),
                "added-files-size": FILE_BYTES.to_string(),
                "total-data-files": files.to_string(),
                "total-records": (RECORDS * files).to_string(),
                "total-files-size": (FILE_BYTES * files).to_string(),
                "total-delete-files": "0",
                "total-position-deletes": "0",
                "total-equality-deletes": "0",
            },
            "schema-id": 0,
        });
        if let Some(parent) = parent {
            snapshot["parent-snapshot-id"] = parent.into();
        }
        json!({ "action": "add-snapshot", "snapshot": snapshot })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_commit_follows_the_last_snapshot_and_keeps_the_metadata_short() {
        assert!(Appends::after(b"{}").is_err());
        let snapshot = |id, sequence| json!({ "snapshot-id": id, "sequence-number": sequence });
        let metadata = json!({
            "table-uuid": "u", "location": "s3://b/t", "last-sequence-number": 2,
            "snapshots": [snapshot(7, 2), snapshot(5, 1)],
        });
        let loaded = json!({ "metadata": metadata }).to_string();
        let mut table = Appends::after(loaded.as_bytes()).unwrap();
        let commit = table.commit(1, 3);
        assert_eq!(commit["requirements"][1]["snapshot-id"], 7);
        let added = &commit["updates"][0]["snapshot"];
        assert_eq!(
            (&added["sequence-number"], &added["parent-snapshot-id"]),
            (&json!(3), &json!(7))
        );
        assert_eq!(commit["updates"][1]["snapshot-id"], added["snapshot-id"]);
        assert_eq!(commit["updates"].as_array().unwrap().len(), 2, "three snapshots may stay");
        let commit = table.commit(2, 3);
        assert_eq!(commit["updates"][3]["snapshot-ids"], json!([5, 7]));
    }
}
