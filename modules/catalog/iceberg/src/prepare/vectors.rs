//! Refuses a snapshot that brings deleted rows back by losing a deletion vector.
//!
//! A vector may leave a table only with its data file, or for a new vector of that file. DuckDB 1.5
//! removes all vectors in a Puffin file when it replaces one of them.
//!
//! A *deletion vector* marks the deleted rows of one data file. Each commit to a table of format 3
//! calls [`check`], which compares the manifests of each new snapshot with those of its parent.
//!
//! `name_of` gives a digest of a path. The `target` of a delete file is the one data file to which
//! it applies. `Halt` stops the commit, for example until the host has read a file.

use std::collections::BTreeSet;

use quorate_avro::lists::Entry;
use quorate_avro::manifests::File;

use super::Scope;
use super::appends::Halt;
use super::rows::manifest_reader::{ManifestReader, file_name};
use super::rows::{RowChange, UNLISTED};
use crate::format::appends::name_of;
use crate::format::metadata::Commit;
use crate::format::metadata::summary_extension::Deletes;
use crate::format::refusal::{Reason, Refusal};

/// The endings of delete files of format 2, several of which may name one data file.
const OTHER_FORMATS: [&str; 3] = [".parquet", ".orc", ".avro"];

/// The fault that this check finds, for messages.
const FAULT: &str = "lost deletion vectors";

/// The reason why a comparison ends without a result.
enum ComparisonInterruption {
    Halted(Halt),
    Unreadable(String),
}

/// Checks the snapshots of a commit. Returns a warning for each one that passes unchecked.
pub(super) fn check(
    scope: &Scope<'_>,
    change: &RowChange<'_>,
    commit: &Commit<'_>,
) -> Result<Vec<String>, Halt> {
    let table = change.new;
    let mut warnings = Vec::new();
    let mut manifest_reader = None;
    for (facts, list) in commit.valid_snapshots() {
        let id = facts.id;
        // The check of appends proves that an append keeps all manifests.
        if facts.operation() == "append" {
            continue;
        }
        let Some(parent) = facts.parent() else { continue };
        let Some(parent) = table.snapshot(parent)? else { continue };
        // A parent without position deletes has no vector to lose.
        let positions = parent.facts().ok().and_then(|facts| Deletes::of(&facts).positions);
        if positions == Some(0) {
            continue;
        }
        let Some((old, new)) = parent.list().zip(list) else {
            warnings.push(scope.pass_unchecked(change, (id, FAULT), UNLISTED)?);
            continue;
        };

        let reader = manifest_reader.get_or_insert_with(|| ManifestReader::new(scope, change));
        match revived(reader, &old, &new) {
            Ok(None) => {}
            Ok(Some(file)) => {
                let message = format!(
                    "Snapshot {id} would bring deleted rows back: it removes the deletion vector \
                     of {file}, and keeps that file. Nothing was changed. DuckDB 1.5 has this bug \
                     after Spark has deleted rows: use Spark, or compact the table first"
                );
                return Err(Halt::Refused(Refusal::new(Reason::Argument, message)));
            }
            Err(ComparisonInterruption::Halted(halt)) => return Err(halt),
            // Scripts commit snapshots without counts, and with lists that they never write. Such a
            // table has no rows that could come back.
            Err(ComparisonInterruption::Unreadable(why))
                if positions.is_none() && !reader.has_decoded =>
            {
                warnings.push(format!("Snapshot {id} was not checked for {FAULT}: {why}"));
            }
            Err(ComparisonInterruption::Unreadable(why)) => {
                warnings.push(scope.pass_unchecked(change, (id, FAULT), &why)?);
            }
        }
    }
    Ok(warnings)
}

/// Returns the name of a data file in the list `new` that has a vector only in the list `old`.
fn revived(
    manifest_reader: &mut ManifestReader<'_>,
    old: &String,
    new: &String,
) -> Result<Option<String>, ComparisonInterruption> {
    manifest_reader.fetch([(old, None), (new, None)]).map_err(ComparisonInterruption::Halted)?;
    // Both lists are decoded first, so that `has_decoded` tells whether one of them exists.
    let [before, after] = [old, new].map(|list| manifest_reader.names(list));
    let before = before.map_err(ComparisonInterruption::Unreadable)?;
    let after = after.map_err(ComparisonInterruption::Unreadable)?;
    let is_gone = |manifest: &Entry| !after.contains(&name_of(&manifest.path));
    let is_new = |manifest: &Entry| !before.contains(&name_of(&manifest.path));

    // Find the data files whose vectors were in a removed manifest.
    let mut lost = BTreeSet::new();
    visit(
        manifest_reader,
        old,
        |manifest| !manifest.is_data() && is_gone(manifest),
        |file| {
            let is_vector = !OTHER_FORMATS.iter().any(|end| file.path.ends_with(end));
            if is_vector {
                lost.extend(file.target.as_deref().map(name_of));
            }
        },
    )?;

    // A vector that a new manifest replaces or keeps is not lost.
    if !lost.is_empty() {
        visit(
            manifest_reader,
            new,
            |manifest| !manifest.is_data() && is_new(manifest),
            |file| {
                if let Some(target) = &file.target {
                    lost.remove(&name_of(target));
                }
            },
        )?;
    }

    if lost.is_empty() {
        return Ok(None);
    }

    // A lost vector does harm only if its data file is still live. If that file was in a removed
    // manifest, it can only be live in a new manifest. `elsewhere` keeps the files that were in no
    // removed manifest. If there are none, as after a compaction, the unchanged manifests need not
    // be read.
    let mut elsewhere = lost.clone();
    visit(
        manifest_reader,
        old,
        |manifest| manifest.is_data() && is_gone(manifest),
        |file| _ = elsewhere.remove(&name_of(&file.path)),
    )?;

    let mut found = None;
    visit(
        manifest_reader,
        new,
        |manifest| manifest.is_data() && (is_new(manifest) || !elsewhere.is_empty()),
        |file| {
            if lost.contains(&name_of(&file.path)) {
                found = Some(file_name(&file.path));
            }
        },
    )?;
    Ok(found)
}

/// Visits the live files in the chosen manifests of a list.
fn visit(
    manifest_reader: &mut ManifestReader<'_>,
    list: &str,
    chooses: impl Fn(&Entry) -> bool,
    mut each: impl FnMut(File),
) -> Result<(), ComparisonInterruption> {
    let manifests =
        manifest_reader.list(list, chooses).map_err(ComparisonInterruption::Unreadable)?;
    manifest_reader
        .fetch(manifests.iter().map(|it| (&it.path, it.bytes)))
        .map_err(ComparisonInterruption::Halted)?;
    let read = |manifest| manifest_reader.files(manifest, &BTreeSet::new(), &mut each);
    manifests.iter().try_for_each(read).map_err(ComparisonInterruption::Unreadable)
}
