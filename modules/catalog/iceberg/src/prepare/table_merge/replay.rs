//! Writes the manifests and the manifest list for a *replay*: the one new snapshot that puts the
//! appends of a branch on the head of the main catalog's table. `route` in `table_merge.rs` calls
//! this once the metadata has shown that a replay is safe.
//!
//! The manifests of the branch cannot be used as they are. Their entries name their snapshot, and a
//! manifest that an engine has combined also has older files, sequence numbers and row ids. So the
//! entries of the new files are copied into new manifests. No data file is copied.
//!
//! The three sides are the *lake* (the table in the main catalog), the *base* (that table when the
//! branch began) and the *fork* (the table on the branch). `Replay::lists` has their manifest lists
//! in this order. An `Entry` describes one manifest; its `files` and `rows` each count the added,
//! existing and deleted ones. The *route* says where `main` goes.

use std::collections::BTreeSet;

use quorate_avro::lists::{self, Entry, Writer};

use super::MergeInterruption;
use super::counts::{ListedFiles, is_list_cut};
use crate::format::folders;
use crate::format::metadata::Table;
use crate::format::metadata::table_merge::{Added, MergeDocuments, MergeRoute, Replay};
use crate::format::random::Random;
use crate::prepare::appends::list_header;
use crate::prepare::rows::RowChange;
use crate::prepare::rows::manifest_reader::{ManifestReader, file_name};
use crate::prepare::{Documents, Scope, documents};
use crate::shared::digest::digest;
use crate::state::model::Object;

/// The number of manifests that a replay copies. One request reads and writes them.
const MANIFESTS_MAX: usize = 192;
/// The size of the entries of the new list without compression, in bytes.
const LIST_BYTES_MAX: usize = 32 << 20;

/// Returns the route of a replay onto the table `now`, and the new files.
pub(super) fn write(
    scope: &Scope<'_>,
    (now, change): (&Object, &RowChange<'_>),
    sides: MergeDocuments<'_, '_>,
    replay: Replay,
    random: &mut Random,
) -> Result<(MergeRoute, Documents), MergeInterruption> {
    let lake = sides.lake;
    let manifest_reader = &mut ManifestReader::uncached(scope, change);
    manifest_reader.fetch(replay.lists.iter().flatten().map(|list| (list, None)))?;
    let (manifests, gain) =
        new_manifests(manifest_reader, &replay).map_err(MergeInterruption::Conflict)?;
    manifest_reader.fetch(manifests.iter().map(|one| (&one.path, one.bytes)))?;

    // The new files go beside the table's metadata files. The id has 63 random bits, so it is not
    // negative.
    let document = documents::location(change.warehouse, &now.location, &lake.properties, "");
    let (folder, name) = (folders::parent(&document), random.uuid());
    let id = (u128::from_be_bytes(random.bytes()) >> 65) as i64;
    let url = format!("{folder}/snap-{id}-merged-{name}.avro");
    // Engines compare locations as texts, so write each URL's beginning as the table does.
    let spelling = now.metadata.spelling();
    let mut added = Added { id, list: spelling.write(&url), files: 0, rows: 0, row_ids: 0 };

    // Copy from each manifest the entries that the appends have added.
    let (mut files, mut entries) = (Documents::new(), Vec::new());
    for old in manifests {
        // `sources` are the snapshots of the appends. `sync` is the marker of the new Avro file.
        let (sources, sync) = ((&replay.sources, old.snapshot), random.bytes());
        let copy = manifest_reader.decode(&old.path, |file, budget| {
            quorate_avro::replay::manifest(file, budget, sources, id, sync)
        });
        let copy = copy.map_err(MergeInterruption::Conflict)?;
        if copy.files == 0 {
            continue;
        }

        let url = format!("{folder}/{name}-m{}.avro", files.len());
        entries.push(Entry {
            path: spelling.write(&url),
            bytes: i64::try_from(copy.content.len()).ok(),
            snapshot: Some(id),
            sequence: Some(replay.sequence),
            min_sequence: Some(replay.sequence),
            files: [copy.files, 0, 0].map(Some),
            rows: [copy.rows, 0, 0].map(Some),
            first_row_id: None,
            ..old
        });
        added.files += copy.files;
        added.rows = added.rows.saturating_add(copy.rows);
        files.push((url, copy.content));
    }

    // Make sure that the copies have all rows. Their count must equal either the gain by the
    // manifest lists or the sum that the snapshots' summaries state. One match must suffice: some
    // writers have wrong counts in their lists, and others have none in their summaries.
    let stated = replay.rows.filter(|rows| *rows > 0).map(i128::from);
    if ![gain, stated].contains(&Some(added.rows.into())) {
        let why = "the manifests of the branch do not have the rows that its appends state";
        return Err(MergeInterruption::Conflict(why.to_owned()));
    }

    let list = list(manifest_reader, (lake, &replay), entries, &mut added, random);
    files.push((url, list.map_err(MergeInterruption::Conflict)?));
    Ok((sides.replayed(replay, &added)?, files))
}

/// Visits the manifests of a list, if there is a list.
fn visit(
    manifest_reader: &mut ManifestReader<'_>,
    list: Option<&String>,
    mut each: impl FnMut(&Entry),
) -> Result<(), String> {
    let Some(list) = list else { return Ok(()) };
    manifest_reader.decode(list, |file, budget| {
        lists::read(file, budget, |entry| {
            each(entry);
            Ok(())
        })
    })
}

/// Returns whether a manifest may have live files.
fn has_files(entry: &Entry) -> bool {
    let [added, existing, _] = entry.files;
    added != Some(0) || existing != Some(0)
}

/// Returns the manifests of data files that the fork has and the base lacks, and the number of rows
/// that the fork has gained, if the lists tell that.
fn new_manifests(
    manifest_reader: &mut ManifestReader<'_>,
    Replay { lists: [_, base, fork], .. }: &Replay,
) -> Result<(Vec<Entry>, Option<i128>), String> {
    let rows =
        |entry: &Entry| if entry.is_data() { entry.live_rows().map(i128::from) } else { Some(0) };
    let (mut gain, mut known) = (Some(0), BTreeSet::new());

    if let Some(list) = base {
        manifest_reader.list(list, |entry| {
            gain = gain.zip(rows(entry)).map(|(sum, rows)| sum - rows);
            known.insert(digest(entry.path.as_bytes()));
            false
        })?;
    }

    let mut new = Vec::new();
    let mut deletes_rows = false;
    visit(manifest_reader, fork.as_ref(), |entry| {
        gain = gain.zip(rows(entry)).map(|(sum, rows)| sum + rows);
        if !has_files(entry) || known.contains(&digest(entry.path.as_bytes())) {
            return;
        }

        // Rows go if a data file is deleted, or if a delete file is added. A replay copies
        // neither, so it would bring those rows back.
        let [added_files, _, deleted_files] = entry.files;
        let removals = if entry.is_data() { deleted_files } else { added_files };
        deletes_rows |= removals.is_some_and(|count| count > 0);

        // One manifest beyond the limit is kept, to show that the limit is exceeded.
        if entry.is_data() && new.len() <= MANIFESTS_MAX {
            new.push(entry.clone());
        }
    })?;

    if deletes_rows {
        return Err("an append of the branch deletes rows".to_owned());
    }
    if new.len() > MANIFESTS_MAX {
        return Err(format!(
            "the branch has more than {MANIFESTS_MAX} new manifests. Let an engine rewrite or \
             merge the manifests on the branch"
        ));
    }
    Ok((new, gain))
}

/// Returns the list with the `new` manifests and those of the lake, and counts its row ids.
fn list(
    manifest_reader: &mut ManifestReader<'_>,
    (lake, replay): (&Table<'_>, &Replay),
    new: Vec<Entry>,
    added: &mut Added,
    random: &mut Random,
) -> Result<Vec<u8>, String> {
    let format = lake.format_version;
    let mut writer = Writer::new(format, random.bytes());
    let mut next_row_id = lake.next_row_id;
    let mut add = |mut entry: Entry| {
        // After an upgrade to format 3, older manifests need row ids too.
        if format > 2 && entry.is_data() && entry.first_row_id.is_none() {
            entry.first_row_id = Some(next_row_id);
            next_row_id = next_row_id.checked_add_unsigned(entry.live_rows()?)?;
        }
        writer.add(&entry).ok().filter(|()| writer.plain_bytes() <= LIST_BYTES_MAX)
    };

    let mut is_whole = new.into_iter().all(|entry| add(entry).is_some());
    let [lake_list, _, _] = &replay.lists;
    let mut listed = ListedFiles::NONE;
    visit(manifest_reader, lake_list.as_ref(), |entry| {
        listed.add(entry);
        is_whole = is_whole && (!has_files(entry) || add(entry.clone()).is_some());
    })?;

    // The lake's list may be cut so short that it has no entries. The new list would then lack the
    // lake's rows for good, even if somebody repaired the lake's file later.
    let head = lake.snapshots.iter().find(|one| Some(one.id) == lake.current_snapshot_id);
    if listed.is_empty
        && let (Some(head), Some(path)) = (head, lake_list)
        && head.facts().is_ok_and(|facts| is_list_cut(&[facts], listed, None))
    {
        let name = file_name(path);
        return Err(format!("main's file {name} is cut short. Put the file back, and merge again"));
    }

    added.row_ids = next_row_id - lake.next_row_id;
    let first_row_id = (format > 2).then_some(lake.next_row_id);
    let header =
        list_header(format, (added.id, lake.current_snapshot_id), replay.sequence, first_row_id);
    match writer.list(&header) {
        Ok(content) if is_whole => Ok(content),
        _ => Err("a manifest list is too large, or has values that a copy would lose".to_owned()),
    }
}
