//! The check for lost rows, in the stage `check` of a commit. It refuses an append whose manifest
//! list has too few rows. If the parent has 100 rows and the summary claims to add 10, the new list
//! must have at least 110.
//!
//! Only the rows in added and existing data files count. So a writer may combine manifests, and may
//! leave out manifests that have only deleted files or outdated deletes.
//!
//! The `total-records` of a summary are never taken as proof of a loss, but they can excuse a list.
//! Some writers count too many rows in their lists: say 120 for a parent whose total is 100. A
//! later writer that combines the manifests corrects the count, and so seems to lose rows. Its list
//! is accepted if it has exactly the parent's total plus the added rows. Such an append is counted
//! as *unchecked*, and so is an append whose list cannot be read.
//!
//! This file has a second job, which shares the round of reads. In format 3, a new deletion vector
//! repeats the deletes of the vector that it replaces, so a summary may count those deletes twice.
//! For such a snapshot, the deletes are counted from its manifest list.
//!
//! A `Tally` has the rows and manifests of one list. `counts.last` is the stored tally of the
//! table's last append. A *suspect* is a list that a cleanup may have deleted, and whose existence
//! takes a read of its own. `company.tables` is the number of tables in the request.

use std::collections::BTreeMap;

use quorate_avro::lists;

use super::files::Files;
use super::{Appends, Halt};
use crate::format::metadata::summary_extension::Deletes;
use crate::format::metadata::{Commit, SnapshotFacts, Table};
use crate::format::refusal::{Reason, Refusal};
use crate::state::appends::{Appended, Tally, name_of};

/// The maximum number of lists that are read for one table.
const LISTS_MAX: usize = 16;
/// The number of documents that the host reads for a request.
pub const DOCUMENTS_MAX: usize = 256;
/// The maximum size of the lists of all tables in a request, in bytes.
const BYTES_MAX: u64 = 64 << 20;
/// The number of tables in a request above which the documents do not suffice to count deletes.
const COUNTED_TABLES_MAX: usize = DOCUMENTS_MAX / (4 * LISTS_MAX);

/// The findings in the lists of a commit.
#[derive(Default)]
pub(crate) struct CheckedLists {
    /// `None` if the commit has no append, or if the check is off.
    pub appended: Option<Appended>,
    /// The deletes that were counted from manifest lists ([`Deletes::listed`]), by snapshot id.
    pub deletes: BTreeMap<i64, u64>,
}

fn is_append(snapshot: &SnapshotFacts) -> bool {
    snapshot.operation() == "append"
}

/// The lists of one check.
struct Lists<'a> {
    files: Files<'a>,
    bytes_max: u64,
    /// The lists whose rows are counted already.
    known: Vec<Tally>,
}

impl Lists<'_> {
    /// Counts the rows of a list. Returns `None` if it cannot be read, or lacks a count.
    fn tally(&mut self, location: &str) -> Option<Tally> {
        // `name_of` gives a digest of the location.
        let list = name_of(location);
        if let Some(known) = self.known.iter().find(|known| known.list == list) {
            return Some(*known);
        }

        let file = self.files.get(location, self.bytes_max)?;
        let (mut rows, mut manifests) = (Some(0_u64), 0);
        let read = lists::read(&file, &mut self.files.budget, |entry| {
            manifests += 1;
            if entry.is_data() {
                rows = rows.and_then(|rows| rows.checked_add(entry.live_rows()?));
            }
            Ok(())
        });

        if read.is_err() {
            return None;
        }
        let tally = Tally { list, rows: rows?, manifests };
        self.known.push(tally);
        Some(tally)
    }

    /// Counts the entries of the live delete files in a list, if the list tells their number.
    fn deletes(&mut self, location: &str) -> Option<u64> {
        let file = self.files.get(location, self.bytes_max)?;
        let mut rows = Some(0_u64);
        let read = lists::read(&file, &mut self.files.budget, |entry| {
            if !entry.is_data() {
                rows = rows.and_then(|rows| rows.checked_add(entry.live_rows()?));
            }
            Ok(())
        });
        read.ok().and(rows)
    }
}

impl Appends<'_> {
    /// Returns the table's *share*: the number of files that it may read besides its metadata file.
    /// The tables of a request divide the host's limit equally.
    pub(super) fn share(&self) -> usize {
        (DOCUMENTS_MAX / self.company.tables).saturating_sub(1)
    }

    /// Makes room for the lists of some snapshots and of their parents. Each gets an equal share
    /// of the bytes, so that all can be asked for before the size of any is known.
    fn lists(&self, snapshots: usize, suspects: usize) -> Lists<'_> {
        let tables = self.company.tables;
        let count = (self.share() - suspects).min(LISTS_MAX).min(2 * snapshots);
        let bytes = BYTES_MAX / tables as u64;
        let known = self.counts.last.into_iter().collect();
        Lists { files: self.files(count, bytes), bytes_max: bytes / count.max(4) as u64, known }
    }

    /// Returns the lists to read together with the metadata file: the list of each new append, and
    /// the list of its parent if the same commit adds that parent. An older parent is usually the
    /// table's last append, whose rows the state already knows.
    pub(super) fn lists_to_check(&self, commit: &Commit<'_>) -> Vec<String> {
        if !self.is_checking {
            return Vec::new();
        }
        let added = commit.valid_snapshots();
        let mut lists = self.lists(added.len(), self.suspects(commit).len());

        // From the newest snapshot backwards, so that an append is seen before its parent.
        let mut parent = None;
        for (snapshot, list) in added.iter().rev() {
            let is_needed = is_append(snapshot) || parent == Some(snapshot.id);
            if is_needed && let Some(list) = list {
                lists.files.want(list, lists.bytes_max);
            }
            parent = if is_append(snapshot) { snapshot.parent() } else { None };
        }
        lists.files.wanted()
    }

    /// Checks the appends of a commit that turns `old` into `new`, unless the check is off, and
    /// counts its deletes. A list that a clean may have deleted must exist in any case.
    ///
    /// # Errors
    /// Refuses with status 400. Clients then delete their files, and do not repeat the commit.
    pub(crate) fn check_and_count(
        &self,
        commit: &Commit<'_>,
        old: &Table<'_>,
        new: &Table<'_>,
    ) -> Result<CheckedLists, Halt> {
        let added = if self.is_checking { commit.valid_snapshots() } else { Vec::new() };
        let suspects = self.suspects(commit);
        let mut lists = self.lists(added.len(), suspects.len());
        let mut appended = None::<Appended>;

        for (snapshot, list) in added.iter().filter(|(snapshot, _)| is_append(snapshot)) {
            let appended = appended.get_or_insert_default();
            let own = list.as_ref().and_then(|list| lists.tally(list));
            appended.last = own.or(appended.last);

            // The `total-records` in the parent's summary.
            let mut total = None;

            // Ask for the parent's list while the append's own list is still unread, so that both
            // come in one trip. Do so only if a needless read cannot exceed the table's share.
            let is_coming = (added.len() == 1 || self.company.tables == 1)
                && own.is_none()
                && list.as_ref().is_some_and(|list| lists.files.awaits(list));
            let parent_id = if own.is_some() || is_coming { snapshot.parent() } else { None };
            let before = match parent_id {
                None => Some(0),
                Some(id) => {
                    // The commit may also remove the parent.
                    let parent = match new.snapshot(id)? {
                        None => old.snapshot(id)?,
                        found => found,
                    };
                    total = parent.and_then(|parent| parent.facts().ok()?.total_records());
                    parent.and_then(|parent| Some(lists.tally(&parent.list()?)?.rows))
                }
            };

            // Too few rows prove no loss if they equal the parent's total plus the added rows. The
            // parent's list may then have counted too many.
            let rows = own.map(|own| own.rows);
            let claimed = total.and_then(|total| total.checked_add(snapshot.added_records()?));
            match rows.zip(before).map(|(rows, before)| judge(snapshot, rows, before)) {
                Some(Ok(())) => {}
                Some(Err(why)) if rows != claimed => return Err(Halt::Refused(why)),
                _ => appended.unchecked += 1,
            }
        }

        // `may_repeat` finds a snapshot that may replace deletion vectors without saying so.
        let is_counted = new.format_version > 2 && self.company.tables <= COUNTED_TABLES_MAX;
        let doubtful =
            added.iter().rev().filter(|(snapshot, _)| is_counted && Deletes::may_repeat(snapshot));
        let deletes = doubtful
            .filter_map(|(snapshot, list)| Some((snapshot.id, lists.deletes(list.as_ref()?)?)));
        let deletes = deletes.collect();

        // The counts above have only noted their unread files. Ask for all of them at once.
        // `put_off` goes on without them if the host can read them while it writes the commit's
        // files.
        let has_all = self.put_off(lists.files.need_all())?;
        self.put_off(self.need(suspects.iter().filter(|one| !lists.files.awaits(&one.url))))?;

        // A list that is only late must not switch the check off, so the store is asked again. That
        // read has no size limit, so it is left out for tables that never had a readable list, and
        // for the small shares of a large transaction.
        let is_unchecked = appended.as_ref().is_some_and(|it| it.unchecked > 0);
        let has_real_lists = !lists.known.is_empty();
        if has_all && is_unchecked && has_real_lists && self.company.tables <= COUNTED_TABLES_MAX {
            lists.files.settle()?;
        }
        Ok(CheckedLists { appended, deletes })
    }
}

/// Fails if an append's list has fewer `rows` than the table had `before`, plus the added ones.
fn judge(snapshot: &SnapshotFacts, rows: u64, before: u64) -> Result<(), Refusal> {
    let added = snapshot.added_records().unwrap_or(0);
    if rows >= before.saturating_add(added) {
        return Ok(());
    }
    let message = format!(
        "The append would lose rows: the manifest list of snapshot {} has {rows} rows, but the \
         table had {before} and the snapshot claims to add {added}. Nothing was changed. This is \
         a fault of the engine: upgrade it, and write the rows again. The table property \
         commit.check-appends = false switches this check off",
        snapshot.id
    );
    Err(Refusal::new(Reason::Argument, message))
}
