//! Makes the warnings of `ERASE TABLE`, which tell the user where a deleted value may still be
//! stored.
//!
//! `ERASE` frees the table's old snapshots. But after `DELETE FROM t WHERE id = 2`, the current
//! snapshot itself may need a data file with that row, or a manifest that has the row's values as
//! bounds. The catalog reads no data files, so it judges by the table's metadata file, and warns
//! unless that file proves the snapshot clean. A warning changes nothing about the erasure.
//!
//! To *erase* a table is to remove it from all kept points in time. A *pin* (`Hold`) is a stored
//! reason to keep snapshots or files. The *wheel* is Quorate's Python package. `tables` are the ids
//! of the live and dropped tables with the erased name.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::parts::{self, Reading};

use super::paths;
use crate::format::metadata::{Result, Schema, SnapshotFacts, Table, is_reserved};
use crate::prepare::{self, DOCUMENT_BYTES_MAX};
use crate::shared::sql::Scope;
use crate::state::branches;
use crate::state::command::Action;
use crate::state::holds::list::{self, Hold};
use crate::state::holds::sharing::Sharing;
use crate::state::keys::{OBJECTS, WAREHOUSES};
use crate::state::model::Object;

/// The key with which the wheel's compactor marks the last snapshot of a rewrite of all files.
const ALL_REWRITTEN: &str = "quorate.all-rewritten";
/// The beginning of the keys with which some writers list partition values in a summary.
const PARTITION_SUMMARY: &str = "partitions.";
/// The property that asks for these keys.
const SUMMARY_LIMIT: &str = "write.summary.partition-limit";
/// The number of branches and tags that a warning names.
const NAMED_REFS_MAX: usize = 10;

const REWRITE: &str = "The current files of the table may still have deleted rows or dropped \
    columns. Run ALTER TABLE .. EXECUTE rewrite_data_files(rewrite_all => true), and erase the \
    table again. In Spark, run rewrite_data_files with rewrite-all, rewrite_position_delete_files \
    and rewrite_manifests; this warning then stays, as the catalog cannot check them";
const SUMMARIES: &str = "Old metadata files list partition values in the summaries of snapshots. \
    After the expiry, set write.metadata.previous-versions-max to 1 until the cleanup is done";
const UNREADABLE: &str = "The metadata file of the table cannot be read, so its current files \
    were not checked for deleted values. Erase the table again when the store works";

/// Returns the location of a metadata file that [`warnings`] needs, if the host has not read it.
/// The read is optional, because a table must be erasable while its store is down.
pub(super) fn unread_metadata(scope: &Scope<'_>, tables: &BTreeSet<u64>) -> Option<String> {
    let location = live_table(scope, tables)?.metadata.location;
    if scope.documents.iter().any(|document| document.location == location) {
        return None;
    }

    let optional_bytes_max = Some(DOCUMENT_BYTES_MAX as u64);
    // `is_held` leaves the content with the host. With `optional_bytes_max`, a file that is larger
    // or cannot be read counts as absent.
    parts::read_as(scope.store, &location, Reading { is_held: true, optional_bytes_max });
    Some(location)
}

/// Returns the warnings for an erasure. Any other action has none.
pub fn warnings(scope: &Scope<'_>, action: &Action) -> Vec<String> {
    let Action::Erase { warehouse, tables, .. } = action else { return Vec::new() };
    let Some(table) = live_table(scope, tables) else { return Vec::new() };

    let content = prepare::Scope::of(scope).metadata(&table.metadata).ok().flatten();
    let found = content.and_then(|json| Table::parse(&json).and_then(|it| of_metadata(&it)).ok());
    let mut warnings = found.unwrap_or_else(|| vec![UNREADABLE.to_owned()]);

    if let Some(warehouse) = WAREHOUSES.get(scope.store, warehouse) {
        let pins = list::of_object(scope.store, scope.context.time_us, &warehouse, &table);
        let reasons = BTreeSet::from_iter(pins.iter().filter_map(lasting_reason));
        let warning = |reason| format!("Old files of the table stay: {reason}. See quorate.holds");
        warnings.extend(reasons.into_iter().map(warning));
    }

    // A branch reads the table as of an earlier point in time, so the branch loses the table.
    let open = branches::all(scope.store, *warehouse).take(NAMED_REFS_MAX);
    let names = Vec::from_iter(open.map(|branch| branch.name));
    if !names.is_empty() {
        warnings.push(format!(
            "Branches of the catalog lose the table, among them: {}. A branch that has changed the \
             table can no longer be merged",
            names.join(", ")
        ));
    }
    warnings
}

/// Returns the live table among the erased ones. Returns `None` for a caller who may not erase, and
/// so must learn nothing about the table.
fn live_table<'t>(scope: &Scope<'_>, ids: impl IntoIterator<Item = &'t u64>) -> Option<Object> {
    // `is_full` is true for a caller who may do everything with all objects.
    if !scope.access().is_full() {
        return None;
    }
    ids.into_iter().find_map(|id| OBJECTS.get(scope.store, id))
}

/// Returns the reason for a pin that outlasts an erasure, an expiry and a cleanup.
fn lasting_reason(pin: &Hold) -> Option<&'static str> {
    match pin {
        Hold::Gc => Some("gc.enabled is false"),
        Hold::Writer { .. } => Some("a streaming writer needs its last snapshot"),
        Hold::Folder { sharing: Sharing::Shared | Sharing::Foreign, .. } => {
            Some("other programs may have files in one of its locations")
        }
        // These keep commits that another cluster made around the time at which this one became the
        // owner of the warehouse.
        Hold::TakeOverBase { .. } | Hold::Displaced(_) => {
            Some("the warehouse was taken over, and not released")
        }
        _ => None,
    }
}

/// Returns the warnings that follow from the table's metadata file.
fn of_metadata(table: &Table<'_>) -> Result<Vec<String>> {
    let snapshots = table.snapshots.iter().map(|snapshot| Ok((snapshot.id, snapshot.facts()?)));
    let snapshots: BTreeMap<_, _> = snapshots.collect::<Result<_>>()?;
    let mut warnings = Vec::new();
    if may_have_deleted_values(table, &snapshots)? {
        warnings.push(REWRITE.to_owned());
    }

    // The catalog's own Iceberg tags have reserved names, and end with the erasure. The Iceberg
    // branches and tags of users stay, and keep their snapshots.
    let refs = table.refs.keys().filter(|name| *name != "main" && !is_reserved(name));
    let names = Vec::from_iter(refs.take(NAMED_REFS_MAX).map(String::as_str));
    if !names.is_empty() {
        warnings.push(format!(
            "Iceberg branches or tags of the table keep other snapshots: {}. Drop them in a query \
             engine before the expiry",
            names.join(", ")
        ));
    }

    let mut summary_keys = snapshots.values().flat_map(|snapshot| snapshot.summary.keys());
    if summary_keys.any(|key| key.starts_with(PARTITION_SUMMARY))
        || table.properties.get(SUMMARY_LIMIT).is_some_and(|limit| limit != "0")
    {
        warnings.push(SUMMARIES.to_owned());
    }
    Ok(warnings)
}

/// Returns false if no row and no column has left the table since its first snapshot, or since the
/// last rewrite of all its files.
fn may_have_deleted_values(
    table: &Table<'_>,
    snapshots: &BTreeMap<i64, SnapshotFacts>,
) -> Result<bool> {
    let mut written_schemas = BTreeSet::new();
    let mut next = table.current_snapshot_id;
    // Go from the current snapshot back through its parents. The number of steps is limited,
    // because the parents in a file from another catalog can form a cycle.
    for _ in 0..snapshots.len() {
        let Some(snapshot) = next.and_then(|id| snapshots.get(&id)) else { break };
        let Some(schema_id) = snapshot.schema_id else { return Ok(true) };
        // `replace` is a compaction, which changes no rows.
        if !["append", "replace"].contains(&snapshot.operation()) || snapshot.adds_deletes() {
            return Ok(true);
        }
        written_schemas.insert(schema_id);

        // An expiry may have cut the parent off, so only the sequence number marks the first one.
        let is_first = snapshot.parent_id.is_none() && snapshot.sequence_number == 1;
        if is_first || snapshot.summary.contains_key(ALL_REWRITTEN) {
            return has_dropped_fields(table, &written_schemas);
        }
        next = snapshot.parent_id;
    }
    // The walk has not reached a clean beginning, so only a table without a snapshot is surely
    // clean.
    Ok(table.current_snapshot_id.is_some())
}

/// Returns whether one of some schemas has a field that the current schema lacks.
fn has_dropped_fields(table: &Table<'_>, schema_ids: &BTreeSet<i32>) -> Result<bool> {
    let field_ids = |schema: Schema| -> BTreeSet<i32> {
        paths::all(&schema.fields).iter().map(|path| path.id).collect()
    };
    let current = field_ids(table.schema()?);
    for id in schema_ids {
        let Some(schema) = table.schemas.iter().find(|schema| schema.id == *id) else {
            return Ok(true);
        };
        if !field_ids(Schema::parse(&schema.json)?).is_subset(&current) {
            return Ok(true);
        }
    }
    Ok(false)
}
