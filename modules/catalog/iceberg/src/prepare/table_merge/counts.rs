//! Tells whether a manifest or a manifest list has lost its end (is *cut*). A manifest is compared
//! with the counts in its list, and a list with the counts in its snapshot's summary.
//!
//! An Avro file that is cut after its header, or between two blocks, still decodes. But a list has
//! the length and the number of files of each manifest, and a snapshot's summary counts the files
//! of its list. Writers get these numbers wrong too, so one wrong number alone proves no loss.
//!
//! The table merge uses these checks on the files of a branch. A file is *live* if it is added or
//! existing. A *lack* is the amount by which a list falls short of a total in its snapshot's
//! summary.

use quorate_avro::lists::Entry;

use crate::format::metadata::SnapshotFacts;

/// The numbers that a list states for a manifest.
#[derive(Clone, Copy, Default)]
pub(super) struct StatedManifest {
    pub bytes: Option<i64>,
    /// The added, existing and deleted files.
    pub files: [Option<i64>; 3],
}

impl StatedManifest {
    /// Returns whether a manifest with this size, and with so many entries of live files, is cut.
    ///
    /// iceberg-go has stated lengths that are too low, and other writers state too many files. So
    /// the length must differ, and files must be missing.
    pub fn is_cut(self, bytes: u64, live_files: u64) -> bool {
        let stated_bytes = self.bytes.map(i64::unsigned_abs);
        if stated_bytes == Some(bytes) {
            return false;
        }
        match live(self.files) {
            Some(stated_files) => live_files < stated_files,
            // Format 1 need not count files.
            None => stated_bytes.is_some_and(|stated| bytes < stated),
        }
    }
}

fn live([added, existing, _]: [Option<i64>; 3]) -> Option<u64> {
    u64::try_from(added?.checked_add(existing?)?).ok()
}

/// The sums over the entries of a manifest list. A sum is `None` if an entry lacks its number.
#[derive(Clone, Copy)]
pub(super) struct ListedFiles {
    pub is_empty: bool,
    data_files: Option<u64>,
    rows: Option<u64>,
    delete_files: Option<u64>,
}

/// A snapshot with the sums of its list.
pub(super) type CountedSnapshot<'s> = (&'s SnapshotFacts, ListedFiles);

impl ListedFiles {
    pub const NONE: Self =
        Self { is_empty: true, data_files: Some(0), rows: Some(0), delete_files: Some(0) };

    pub fn add(&mut self, entry: &Entry) {
        let plus = |sum: Option<u64>, more: Option<u64>| sum?.checked_add(more?);
        self.is_empty = false;
        if entry.is_data() {
            self.data_files = plus(self.data_files, live(entry.files));
            self.rows = plus(self.rows, entry.live_rows());
        } else {
            self.delete_files = plus(self.delete_files, live(entry.files));
        }
    }
}

/// Returns whether the list of the first snapshot in `line` is cut. `line` goes on with the new
/// ancestors of that snapshot, and `base` is the parent of the last one, if there is a parent.
pub(super) fn is_list_cut(
    line: &[SnapshotFacts],
    listed: ListedFiles,
    base: Option<CountedSnapshot<'_>>,
) -> bool {
    let head = line.first().expect("a list has a snapshot");
    let count = |name| head.count(name).unwrap_or(0);

    // A list has at least the files that its own snapshot has added. Some releases of DuckDB count
    // delete files as data files.
    let added = count("added-data-files").saturating_add(count("added-delete-files"));
    let files = listed.data_files.zip(listed.delete_files);
    if files.is_some_and(|(data, deletes)| data.saturating_add(deletes) < added)
        || (listed.is_empty && count("added-records") > 0)
    {
        return true;
    }

    // Appends leave no table empty, even if their summaries count nothing.
    let had_files = base.is_some_and(|(_, listed)| listed.data_files > Some(0));
    if listed.is_empty && had_files && line.iter().all(|one| one.operation() == "append") {
        return true;
    }

    // A writer computes its totals from those of the parent, and so inherits their errors. If the
    // base's list lacks 3 files and this list lacks 3 too, nothing is lost. So only a lack beyond
    // that of the base counts, and only if the writers since the base keep correct totals.
    let writers = if listed.is_empty { &line[..1] } else { line };
    if !writers.iter().all(keeps_totals) {
        return false;
    }
    let lacks_more = |total: &str, sum: fn(&ListedFiles) -> Option<u64>| {
        let lack = |(snapshot, listed): CountedSnapshot<'_>| {
            Some(snapshot.count(total)?.saturating_sub(sum(&listed)?))
        };
        let inherited = base.map_or(Some(0), lack);
        lack((head, listed)).zip(inherited).is_some_and(|(own, inherited)| own > inherited)
    };
    let lacks_data = lacks_more("total-data-files", |listed| listed.data_files)
        && lacks_more("total-records", |listed| listed.rows);
    let lacks_deletes = line.iter().all(keeps_total_of_deletes)
        && lacks_more("total-delete-files", |listed| listed.delete_files);
    lacks_data || lacks_deletes
}

/// Returns whether a snapshot's `total-delete-files` can be trusted. DuckDB 1.5.5 does not subtract
/// the deletion vectors that it replaces. Its snapshots are recognised by the missing
/// `added-files-size`, which Java's library states.
fn keeps_total_of_deletes(snapshot: &SnapshotFacts) -> bool {
    keeps_totals(snapshot)
        && (!snapshot.adds_deletes() || snapshot.count("added-files-size").is_some())
}

/// Returns whether a snapshot shows that its writer has counted the files that it removes.
fn keeps_totals(snapshot: &SnapshotFacts) -> bool {
    let has = |name| snapshot.count(name) > Some(0);
    // Java's library subtracts a file once, even if the table had it twice.
    if has("deleted-duplicate-files") {
        return false;
    }
    snapshot.operation() == "append" || has("deleted-data-files") || has("added-delete-files")
}
