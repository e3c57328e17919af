//! Refuses a snapshot whose position deletes only some engines would apply.
//!
//! A position delete applies to the data files of its own partition. DuckDB 1.5 lists its delete
//! files under the table's current partition spec, even for a data file of an earlier spec. DuckDB
//! then hides the rows, while PyIceberg still reads them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_avro::lists::Entry;
use quorate_avro::manifests::ADDED;

use super::Scope;
use super::appends::Halt;
use super::rows::RowChange;
use super::rows::manifest_reader::{ManifestReader, file_name};
use crate::format::appends::name_of;
use crate::format::metadata::Commit;
use crate::format::refusal::{Reason, Refusal};

/// The id under which DuckDB stores the bounds of the data file's path. Other engines ignore it.
pub(super) const DUCKDB_DELETED_PATH: i64 = 2_147_483_646;

/// Checks the snapshots of a commit. Reads no file unless the table has had several specs. Files
/// that cannot be read prove nothing, so they pass.
pub(super) fn check(
    scope: &Scope<'_>,
    change: &RowChange<'_>,
    commit: &Commit<'_>,
) -> Result<(), Halt> {
    if change.new.partition_specs.len() < 2 {
        return Ok(());
    }
    let added = commit.valid_snapshots().into_iter();
    // Snapshots of Iceberg's Java library are trusted, and need no reads.
    let deleting = added.filter(|(one, _)| one.adds_deletes() && !one.is_of_java());
    let lists = BTreeMap::from_iter(deleting.filter_map(|(one, list)| Some((one.id, list?))));
    if lists.is_empty() {
        return Ok(());
    }

    let reader = &mut ManifestReader::new(scope, change);
    reader.fetch(lists.values().map(|list| (list, None)))?;
    let mut snapshots = Vec::new();
    for (id, list) in &lists {
        let is_new = |one: &Entry| one.snapshot == Some(*id);
        let deletes = reader.list(list, |one| !one.is_data() && is_new(one)).unwrap_or_default();
        let has_other_spec = |data: &Entry| deletes.iter().any(|one| one.spec != data.spec);
        let data =
            reader.list(list, |one| one.is_data() && has_other_spec(one)).unwrap_or_default();
        if !data.is_empty() {
            snapshots.push((id, deletes, data));
        }
    }

    // One round of reads serves all snapshots of a transaction.
    let manifests = snapshots.iter().flat_map(|(_, deletes, data)| deletes.iter().chain(data));
    reader.fetch(manifests.map(|one| (&one.path, one.bytes)))?;
    for (id, deletes, data) in &snapshots {
        if let Some(file) = find_stray(reader, deletes, data) {
            let message = format!(
                "Snapshot {id} deletes rows of {file} under another partition spec than that of \
                 the file, so other engines would still read them. Nothing was changed. DuckDB 1.5 \
                 has this bug after the partitioning has changed: use another engine, or first run \
                 ALTER TABLE .. EXECUTE rewrite_data_files(rewrite_all => true)"
            );
            return Err(Halt::Refused(Refusal::new(Reason::Argument, message)));
        }
    }
    Ok(())
}

/// Returns the name of a file in `data` for which `deletes` add a delete file of another spec.
fn find_stray(
    reader: &mut ManifestReader<'_>,
    deletes: &[Entry],
    data: &[Entry],
) -> Option<String> {
    // The spec of each new delete file, by the digest (`name_of`) of its data file's path. DuckDB
    // has that path as the lower bound of a column. A `target` names the data file explicitly.
    let mut specs = BTreeMap::new();
    for manifest in deletes {
        _ = reader.files(manifest, &[DUCKDB_DELETED_PATH].into(), |file| {
            // All engines follow a `target`, whatever the partition is.
            if file.status == Some(ADDED)
                && file.target.is_none()
                && let Some([Some(path), _]) = file.columns.values().next().map(|it| &it.bounds)
            {
                specs.insert(name_of(&String::from_utf8_lossy(path)), manifest.spec);
            }
        });
    }

    let mut stray = None;
    for manifest in data {
        _ = reader.files(manifest, &BTreeSet::new(), |file| {
            if specs.get(&name_of(&file.path)).is_some_and(|spec| *spec != manifest.spec) {
                stray = Some(file_name(&file.path));
            }
        });
    }
    stray
}
