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
use super::rows::manifest_reader::{ManifestReader, file_name};
use super::rows::{RowChange, UNLISTED};
use crate::format::appends::name_of;
use crate::format::metadata::Commit;
use crate::format::refusal::{Reason, Refusal};

/// The id under which DuckDB stores the bounds of the data file's path. Other engines ignore it.
pub(super) const DUCKDB_DELETED_PATH: i64 = 2_147_483_646;

/// The fault that this check finds, for messages.
const FAULT: &str = "deletes under a wrong partition spec";

/// The new delete manifests of a snapshot, and its data manifests with another partition spec.
struct MixedManifests {
    deletes: Vec<Entry>,
    data: Vec<Entry>,
}

/// Checks the snapshots of a commit. Returns a warning for each one that passes unchecked. Reads no
/// file unless the table has had several specs.
pub(super) fn check(
    scope: &Scope<'_>,
    change: &RowChange<'_>,
    commit: &Commit<'_>,
) -> Result<Vec<String>, Halt> {
    if change.new.partition_specs.len() < 2 {
        return Ok(Vec::new());
    }
    let added = commit.valid_snapshots().into_iter();
    // Snapshots of Iceberg's Java library are trusted, and need no reads.
    let deleting = added.filter(|(one, _)| one.adds_deletes() && !one.is_of_java());
    let lists = BTreeMap::from_iter(deleting.map(|(one, list)| (one.id, list)));
    if lists.is_empty() {
        return Ok(Vec::new());
    }

    let reader = &mut ManifestReader::new(scope, change);
    reader.fetch(lists.values().flatten().map(|list| (list, None)))?;
    let mut snapshots = Vec::new();
    for (id, list) in &lists {
        let list = list.as_deref().ok_or_else(|| UNLISTED.to_owned());
        snapshots.push((*id, list.and_then(|list| mixed_manifests(reader, list, *id))));
    }

    // One round of reads serves all snapshots of a transaction.
    let readable = snapshots.iter().filter_map(|(_, mixed)| mixed.as_ref().ok());
    let manifests = readable.flat_map(|mixed| mixed.deletes.iter().chain(&mixed.data));
    reader.fetch(manifests.map(|one| (&one.path, one.bytes)))?;

    let mut warnings = Vec::new();
    for (id, mixed) in snapshots {
        match mixed.and_then(|mixed| find_stray(reader, &mixed)) {
            Ok(None) => {}
            Ok(Some(file)) => {
                let message = format!(
                    "Snapshot {id} deletes rows of {file} under another partition spec than that \
                     of the file, so other engines would still read them. Nothing was changed. \
                     DuckDB 1.5 has this bug after the partitioning has changed: use another \
                     engine, or first run ALTER TABLE .. EXECUTE rewrite_data_files(rewrite_all \
                     => true)"
                );
                return Err(Halt::Refused(Refusal::new(Reason::Argument, message)));
            }
            Err(why) => warnings.push(scope.pass_unchecked(change, (id, FAULT), &why)?),
        }
    }
    Ok(warnings)
}

/// Returns the manifests to compare in the fetched list of a snapshot. There are none if all have
/// one spec.
fn mixed_manifests(
    reader: &mut ManifestReader<'_>,
    list: &str,
    snapshot: i64,
) -> Result<MixedManifests, String> {
    let mut deletes = reader.list(list, |one| !one.is_data() && one.snapshot == Some(snapshot))?;
    let has_other_spec = |data: &Entry| deletes.iter().any(|one| one.spec != data.spec);
    let data = reader.list(list, |one| one.is_data() && has_other_spec(one))?;
    if data.is_empty() {
        deletes.clear();
    }
    Ok(MixedManifests { deletes, data })
}

/// Returns the name of a file in `data` for which `deletes` add a delete file of another spec. The
/// error says why a manifest cannot be read.
fn find_stray(
    reader: &mut ManifestReader<'_>,
    MixedManifests { deletes, data }: &MixedManifests,
) -> Result<Option<String>, String> {
    // The spec of each new delete file, by the digest (`name_of`) of its data file's path. DuckDB
    // has that path as the lower bound of a column. A `target` names the data file explicitly.
    let mut specs = BTreeMap::new();
    for manifest in deletes {
        reader.files(manifest, &[DUCKDB_DELETED_PATH].into(), |file| {
            // All engines follow a `target`, whatever the partition is.
            if file.status == Some(ADDED)
                && file.target.is_none()
                && let Some([Some(path), _]) = file.columns.values().next().map(|it| &it.bounds)
            {
                specs.insert(name_of(&String::from_utf8_lossy(path)), manifest.spec);
            }
        })?;
    }
    if specs.is_empty() {
        return Ok(None);
    }

    let mut stray = None;
    for manifest in data {
        reader.files(manifest, &BTreeSet::new(), |file| {
            if specs.get(&name_of(&file.path)).is_some_and(|spec| *spec != manifest.spec) {
                stray = Some(file_name(&file.path));
            }
        })?;
        if stray.is_some() {
            break;
        }
    }
    Ok(stray)
}
