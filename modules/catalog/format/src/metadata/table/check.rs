//! The rules that a metadata document must keep. Clients refuse to read one that breaks them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Numbered, Result, Table};
use crate::metadata::error::{Error, ensure};
use crate::metadata::json::Object;
use crate::metadata::order::SortOrder;
use crate::metadata::partition::PartitionSpec;
use crate::metadata::schema::Index;
use crate::metadata::shapes;
use crate::metadata::snapshot::{MAIN, NUMBER_MAX, SnapshotFacts, SnapshotRef};

/// Returns the object with this number. `what` names its kind in the error.
pub(in super::super) fn find<'t>(
    items: &'t [Numbered<'_>],
    id: i32,
    what: &str,
) -> Result<&'t str> {
    let found = items.iter().find(|item| item.id == id).map(|item| &*item.json);
    found.ok_or_else(|| Error::Invalid(format!("Cannot find {what} with id {id}")))
}

impl Table<'_> {
    /// Checks a document that another catalog has written, before it is registered here. A document
    /// that this program has written keeps the rules.
    ///
    /// # Errors
    /// Fails if clients could not read the table.
    pub fn check(&self) -> Result<()> {
        ensure(self.uuid.is_some() || self.format_version == 1, || {
            format!("UUID is required in format v{}", self.format_version)
        })?;
        self.schema()?.check(self.format_version)?;
        self.check_layout(&[], &[])?;
        self.check_foreign_properties()?;
        self.refs.values().try_for_each(SnapshotRef::check)?;
        ensure(self.last_sequence_number.max(self.next_row_id) <= NUMBER_MAX, || {
            "Invalid table metadata: it has used up its sequence numbers or row ids".to_owned()
        })?;
        for entry in &self.metadata_log {
            let entry = Object::parse(entry)?;
            entry.need::<i64>("timestamp-ms")?;
            entry.need::<String>("metadata-file")?;
        }
        for (files, has_blobs) in [(&self.statistics, true), (&self.partition_statistics, false)] {
            files.iter().try_for_each(|(_, json)| shapes::statistics(json, has_blobs).map(drop))?;
        }
        self.encryption_keys.iter().try_for_each(|(_, json)| shapes::key(json).map(drop))?;
        self.check_snapshots()
    }

    /// Checks schema, partition specs and sort orders. Those in use and the new ones must fit the
    /// schema. Old ones may refer to dropped columns.
    pub(in super::super) fn check_layout(&self, specs: &[i32], orders: &[i32]) -> Result<()> {
        let schema = self.schema()?;
        let index = Index::new(&schema)?;
        find(&self.partition_specs, self.default_spec_id, "partition spec")?;
        for Numbered { id, json } in &self.partition_specs {
            let spec = PartitionSpec::parse(json)?;
            spec.check_names(&index)?;
            if *id == self.default_spec_id || specs.contains(id) {
                spec.check(&index)?;
            }
        }
        find(&self.sort_orders, self.default_sort_order_id, "sort order")?;
        for Numbered { id, json } in &self.sort_orders {
            if *id == self.default_sort_order_id || orders.contains(id) {
                SortOrder::parse(json)?.check(&index)?;
            }
        }
        Ok(())
    }

    fn check_snapshots(&self) -> Result<()> {
        let (mut ids, mut parents) = (BTreeSet::new(), BTreeMap::new());
        for snapshot in &self.snapshots {
            let facts = SnapshotFacts::checked(&Object::parse(&snapshot.json)?)?;
            parents.extend(facts.parent_id.map(|parent| (facts.id, parent)));
            ensure(ids.insert(facts.id), || format!("Snapshot exists twice: {}", facts.id))?;
            ensure(
                self.format_version == 1 || facts.sequence_number <= self.last_sequence_number,
                || {
                    format!(
                        "Invalid snapshot with sequence number {} greater than last sequence number {}",
                        facts.sequence_number, self.last_sequence_number
                    )
                },
            )?;
        }
        check_ancestry(parents)?;
        for (name, reference) in &self.refs {
            ensure(ids.contains(&reference.snapshot_id), || {
                format!(
                    "Snapshot {} for reference {name} does not exist in the existing snapshots list",
                    reference.snapshot_id
                )
            })?;
        }
        let main = self.refs.get(MAIN).map(|main| main.snapshot_id);
        match (self.current_snapshot_id, main) {
            (None, Some(main)) => Err(Error::Invalid(format!(
                "Current snapshot is not set, but main branch exists: {main}"
            ))),
            (Some(current), Some(main)) if current != main => Err(Error::Invalid(format!(
                "Current snapshot ID does not match main branch ({current} != {main})"
            ))),
            (Some(current), None) if !ids.contains(&current) => Err(Error::Invalid(
                "Invalid table metadata: Cannot find current version".to_owned(),
            )),
            _ => Ok(()),
        }
    }
}

/// Fails if the parents of snapshots lead in a circle. Follows each of them once.
fn check_ancestry(mut parents: BTreeMap<i64, i64>) -> Result<()> {
    while let Some((first, mut at)) = parents.pop_first() {
        let mut line = BTreeSet::from([first]);
        while let Some(parent) = parents.remove(&at) {
            line.insert(at);
            at = parent;
        }
        ensure(!line.contains(&at), || format!("Invalid snapshot {at}: it is its own ancestor"))?;
    }
    Ok(())
}
