//! Refuses a snapshot whose manifest list a cleanup (*clean*) may have deleted, because the write
//! took so long that the list looked like an orphan. No engine could read the table after such a
//! commit. A list whose existence is checked is a *suspect*.
//!
//! Benchmarks and scripts commit lists that they never write, and those commits must succeed. So
//! the store is asked about a list in only two cases. Either the snapshot is old enough for a
//! clean, or the table's maintenance is on and the catalog has already seen a real list of the
//! table.

use quorate_guest::parts::{self, Reading};

use super::{Appends, Halt};
use crate::format::metadata::Commit;
use crate::format::refusal::{Reason, Refusal};
use crate::state::maintenance::settings::Settings;

/// The maximum number of suspects in a commit to one table. The commit's first lists are taken,
/// because they are the oldest.
const SUSPECTS_MAX: usize = 16;
/// The age below which `quorate lake clean` deletes no file, whatever the settings.
const TOOL_AGE_US: u64 = 24 * 3_600_000_000;
/// The time by which a snapshot may seem older than its table, because clocks differ. A snapshot
/// with an even earlier time is taken to have a made-up time, and does not count as old.
const CLOCK_SKEW_MS: i64 = 3_600_000;

/// A list that must exist.
pub(super) struct Suspect {
    /// The location in normal form, in which `file:/x` and `file:///x` are the same text.
    pub(super) url: String,
    /// True if its snapshot is old enough for a clean.
    is_old: bool,
}

/// Returns whether all engines take a location for the same file as the catalog does. That is not
/// certain for a path with an empty part or an escape, such as `a//b` or `a%20b`.
pub(in crate::prepare) fn is_plain(location: &str) -> bool {
    let path = location.split_once("://").map_or(location, |(_, path)| path);
    !path.contains("//") && !path.contains('%')
}

impl Appends<'_> {
    /// Returns the lists of a commit that must exist. Checking them takes at most half of the reads
    /// that the table has in this request.
    pub(super) fn suspects(&self, commit: &Commit<'_>) -> Vec<Suspect> {
        let ms = |us: u64| (us / 1000).cast_signed();
        // A snapshot counts as old from half of the lowest age at which a clean deletes files. The
        // other half allows for a difference between the clocks of the writer and the store.
        let age_us = Settings::of_catalog(self.warehouse).longest_write_us().min(TOOL_AGE_US) / 2;
        let first_ms = ms(self.object.created.time_us) - CLOCK_SKEW_MS;
        let old = first_ms..=ms(self.scope.context.time_us) - ms(age_us);
        // A writer may also date its snapshot long after it has written the list. `counts.last` is
        // set once the catalog has read or written a real list of the table.
        let is_exposed = self.is_maintained && self.counts.last.is_some();

        // A reader without room, which only tells whether a location is in a folder of the table.
        let files = self.files(0, 0);
        let suspect = |(id, time_ms, location): (i64, i64, String)| {
            let is_old = old.contains(&time_ms);
            // If the table has had this snapshot, the request is a repetition. A rebase may then
            // have replaced the client's list, which a clean may rightly have deleted.
            let is_suspect = (is_old || is_exposed) && is_plain(&location) && !self.has_had(id);
            if !is_suspect {
                return None;
            }
            Some(Suspect { url: files.own(&location)?, is_old })
        };

        // `share` is the number of files that this table may read in the request.
        let count = SUSPECTS_MAX.min(self.share() / 2);
        commit.named_files().into_iter().filter_map(suspect).take(count).collect()
    }

    /// Fails if the list of an old snapshot is missing. This comes before any conflict, after which
    /// the writer would make a new list for data files that are gone too.
    pub(crate) fn check_old_lists(&self, commit: &Commit<'_>) -> Result<(), Halt> {
        self.need(self.suspects(commit).iter().filter(|one| one.is_old))
    }

    /// Fails if the list of an existing snapshot is missing from a folder of the table.
    pub(crate) fn check_list(&self, location: &str) -> Result<(), Halt> {
        if !is_plain(location) {
            return Ok(());
        }
        let url = self.files(0, 0).own(location);
        self.need(url.map(|url| Suspect { url, is_old: true }).iter())
    }

    /// Fails if the store answers that it lacks one of these lists.
    pub(super) fn need<'s>(&self, lists: impl Iterator<Item = &'s Suspect>) -> Result<(), Halt> {
        let read = |url: &str| self.scope.documents.iter().find(|one| one.location == url);
        let exists = |url: &str| read(url).is_some_and(|one| one.content.is_some());

        let mut wanted = Vec::new();
        for Suspect { url, .. } in lists.filter(|one| !exists(&one.url)) {
            // An optional read also gives nothing if the store is merely slow. So ask the host for
            // the URL with the prefix `MISSING`. That pseudo-document exists only if the store has
            // answered that it lacks the list.
            let proof = format!("{}{url}", parts::MISSING);
            if exists(&proof) {
                return Err(Halt::Refused(gone(url)));
            }
            if read(&proof).is_none() && !wanted.contains(&proof) {
                // Only existence matters: the read is optional, and takes no content.
                let how = Reading { is_held: true, optional_bytes_max: Some(0) };
                parts::read_as(self.scope.store, &proof, how);
                wanted.push(proof);
            }
        }

        if wanted.is_empty() {
            return Ok(());
        }
        // Also ask for the table's metadata file, which a frontend that has just started needs to
        // find the warehouse.
        if read(&self.object.metadata.location).is_none() {
            wanted.push(self.scope.to_read(self.object));
        }
        Err(Halt::Read(wanted))
    }
}

fn gone(url: &str) -> Refusal {
    let message = format!(
        "The snapshot would make the table unreadable: its file {url} does not exist. A cleanup \
         may have deleted the files of this write. Nothing was changed. Write the rows again, and \
         keep maintenance.longest-write and maintenance.min-file-age above the time that a write \
         takes"
    );
    Refusal::new(Reason::Argument, message)
}
