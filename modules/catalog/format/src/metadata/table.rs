//! The metadata document of a table, section "Table Metadata Fields" of the table specification.

use std::collections::{BTreeMap, BTreeSet};

use super::error::Result;
use super::json::{Json, Object, Output, find_number};
use super::partition::FIRST_FIELD_ID;
use super::schema::Schema;
use super::snapshot::{MAIN, Snapshot, SnapshotRef};

mod check;
mod read;
mod sparse;
mod write;

pub(super) use check::find;
pub(super) use read::{FORMAT_VERSION_MAX, UNPARTITIONED, UNSORTED, without_slash};
pub(super) use write::Items;

/// The metadata document of a table. Parts that the catalog does not interpret are slices of the
/// text from which they were read, so a change copies them as they are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table<'a> {
    /// The version of the format, 1 to 3.
    pub format_version: u8,
    /// The UUID. Old documents of version 1 may have none.
    pub uuid: Option<String>,
    /// The folder of the table, without a slash at its end.
    pub location: String,
    /// The highest sequence number of a snapshot; 0 in version 1.
    pub last_sequence_number: i64,
    /// The time of the last change, in milliseconds since 1970. It never runs backwards.
    pub last_updated_ms: i64,
    /// The highest number that was ever given to a column.
    pub last_column_id: i32,
    /// The schema for new data.
    pub current_schema_id: i32,
    /// All schemas.
    pub schemas: Vec<Numbered<'a>>,
    /// The partition spec for new data.
    pub default_spec_id: i32,
    /// All partition specs.
    pub partition_specs: Vec<Numbered<'a>>,
    /// The highest number that was ever given to a partition field.
    pub last_partition_id: i32,
    /// The sort order for new data.
    pub default_sort_order_id: i32,
    /// All sort orders.
    pub sort_orders: Vec<Numbered<'a>>,
    /// The properties.
    pub properties: BTreeMap<String, String>,
    /// The snapshot that readers get.
    pub current_snapshot_id: Option<i64>,
    /// The number for the next row, from version 3 on.
    pub next_row_id: i64,
    /// The snapshots, in the order in which they were added.
    pub snapshots: Vec<Snapshot<'a>>,
    /// The branches and tags.
    pub refs: BTreeMap<String, SnapshotRef>,
    /// The encryption keys by id, in the order in which they were added.
    pub(super) encryption_keys: Vec<(String, Json<'a>)>,
    /// The statistics files by snapshot.
    pub(super) statistics: Vec<(i64, Json<'a>)>,
    /// The partition statistics files by snapshot.
    pub(super) partition_statistics: Vec<(i64, Json<'a>)>,
    /// The times in milliseconds since 1970 at which snapshots became current.
    pub(super) snapshot_log: Vec<(i64, i64)>,
    /// The entries with time and location of earlier versions of the document, the oldest first.
    pub(super) metadata_log: Vec<Json<'a>>,
    /// All other fields.
    pub(super) others: Vec<(String, Json<'a>)>,
    /// The number of snapshots that a [thin](super::outline) table lacks. `None` in a whole one.
    pub(super) cold_snapshots: Option<u64>,
}

/// The answer of a [thin](super::outline) table to a question that only the whole one can decide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cold;

/// A schema, partition spec or sort order in a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Numbered<'a> {
    /// The number.
    pub id: i32,
    /// The whole object as JSON.
    pub json: Json<'a>,
}

impl Table<'_> {
    /// Returns a table without schemas, from which a new one is built.
    pub(super) fn empty(format_version: u8, now_ms: i64) -> Self {
        Self {
            format_version,
            uuid: None,
            location: String::new(),
            last_sequence_number: 0,
            last_updated_ms: now_ms,
            last_column_id: 0,
            current_schema_id: 0,
            schemas: Vec::new(),
            default_spec_id: 0,
            partition_specs: Vec::new(),
            last_partition_id: FIRST_FIELD_ID - 1,
            default_sort_order_id: 0,
            sort_orders: Vec::new(),
            properties: BTreeMap::new(),
            current_snapshot_id: None,
            next_row_id: 0,
            snapshots: Vec::new(),
            refs: BTreeMap::new(),
            encryption_keys: Vec::new(),
            statistics: Vec::new(),
            partition_statistics: Vec::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
            others: Vec::new(),
            cold_snapshots: None,
        }
    }

    /// Returns the snapshot with this id, if the table has it.
    ///
    /// # Errors
    /// Fails if the table is thin and the snapshot may be among the cold ones.
    pub fn snapshot(&self, id: i64) -> Result<Option<&Snapshot<'_>>, Cold> {
        match self.snapshots.iter().rev().find(|one| one.id == id) {
            None if self.cold_snapshots.is_some_and(|count| count > 0) => Err(Cold),
            found => Ok(found),
        }
    }

    /// Returns the manifest list of a snapshot, if the table has it and it is not encrypted.
    pub fn list_of(&self, snapshot: i64) -> Option<String> {
        self.snapshot(snapshot).ok()??.list()
    }

    /// Returns whether the table may lack cold items.
    pub fn is_thin(&self) -> bool {
        self.cold_snapshots.is_some()
    }

    /// Returns the number of snapshots, with the cold ones.
    pub fn snapshot_count(&self) -> u64 {
        self.snapshots.len() as u64 + self.cold_snapshots.unwrap_or(0)
    }

    /// Returns the schema for new data.
    ///
    /// # Errors
    /// Fails if the document has no such schema, or if it is invalid.
    pub fn schema(&self) -> Result<Schema> {
        Schema::parse(check::find(&self.schemas, self.current_schema_id, "schema")?)
    }

    /// Returns the JSON of the partition spec and of the sort order for new data.
    ///
    /// # Errors
    /// Fails if the document lacks one.
    pub fn layout(&self) -> Result<(&str, &str)> {
        let spec = check::find(&self.partition_specs, self.default_spec_id, "partition spec")?;
        Ok((spec, check::find(&self.sort_orders, self.default_sort_order_id, "sort order")?))
    }

    /// Returns whether the snapshot log has a snapshot. A thin table may lack the entry.
    pub fn has_logged(&self, snapshot: i64) -> std::result::Result<bool, Cold> {
        let is_logged = self.snapshot_log.iter().any(|(_, id)| *id == snapshot);
        if is_logged || !self.is_thin() { Ok(is_logged) } else { Err(Cold) }
    }

    /// Returns whether a branch or tag refers to a snapshot, or a branch did so earlier.
    pub(super) fn has_referred(&self, name: &str, snapshot: i64) -> bool {
        if name == MAIN && self.snapshot_log.iter().any(|(_, id)| *id == snapshot) {
            return true;
        }
        self.ancestry(name).any(|id| id == snapshot)
    }

    /// Returns the snapshot of a tag, or those of a branch from its head backwards.
    pub(super) fn ancestry(&self, name: &str) -> impl Iterator<Item = i64> {
        let found = self.refs.get(name);
        let steps = if found.is_some_and(|found| found.is_branch) { usize::MAX } else { 1 };
        self.lineage(found.map(|found| found.snapshot_id)).take(steps)
    }

    /// Returns a snapshot and its ancestors.
    pub(super) fn lineage(&self, snapshot: Option<i64>) -> impl Iterator<Item = i64> {
        let all: BTreeMap<_, _> = self.snapshots.iter().map(|one| (one.id, &*one.json)).collect();
        // The last step is to a parent that has expired.
        let steps = all.len() + 1;
        let parent = move |id: &i64| find_number(all.get(id)?, "parent-snapshot-id").ok();
        std::iter::successors(snapshot, parent).take(steps)
    }

    /// Returns the locations of the earlier documents that the table remembers, the oldest first.
    pub fn earlier_documents(&self) -> impl Iterator<Item = String> {
        self.metadata_log.iter().filter_map(|entry| logged_document(entry))
    }

    /// Takes back the entries of the metadata log that `old` has and this successor has dropped, if
    /// they name one of the `wanted` documents.
    pub fn keep_documents(&mut self, old: &Self, wanted: impl FnOnce() -> Vec<String>) {
        let dropped =
            old.metadata_log.iter().take_while(|one| Some(*one) != self.metadata_log.first());
        let mut kept: Vec<_> = dropped.filter_map(|entry| logged_document(entry)).collect();
        if !kept.is_empty() {
            let wanted = wanted();
            kept.retain(|url| wanted.contains(url));
            // DuckDB searches the log by time, and must not end before the gap.
            let next = self.metadata_log.first();
            let next_ms = next.and_then(|entry| find_number(entry, "timestamp-ms").ok());
            let time_ms = next_ms.unwrap_or(self.last_updated_ms);
            self.metadata_log.splice(..0, kept.iter().map(|url| log_entry(time_ms, url).into()));
        }
    }

    /// Removes all snapshots to which no branch or tag refers, for clients that ask for
    /// `snapshots=refs`. The result must not be stored.
    pub fn without_history(mut self) -> Self {
        let wanted = self.refs.values().map(|found| found.snapshot_id);
        // Documents of other catalogs may have a current snapshot without the branch `main`.
        let wanted: BTreeSet<_> = wanted.chain(self.current_snapshot_id).collect();
        self.snapshots.retain(|snapshot| wanted.contains(&snapshot.id));
        self
    }
}

/// Writes an entry of the metadata log.
pub(super) fn log_entry(time_ms: i64, document: &str) -> String {
    let mut entry = Output::default();
    entry.open('{');
    entry.field("timestamp-ms").number(time_ms);
    entry.field("metadata-file").string(document);
    entry.close('}');
    entry.finish()
}

/// Returns the location in an entry of the metadata log.
fn logged_document(entry: &str) -> Option<String> {
    Object::parse(entry).ok()?.need("metadata-file").ok()
}
