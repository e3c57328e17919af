//! The parts of a commit that protect a table with many writers. `commit.rs` makes an [`Appends`]
//! for each commit to a table, and calls it in its stages `admit`, `rebase` and `check`.
//!
//! A commit has *lost a race* if another one has moved the branch since its writer loaded the
//! table. A table's *turn* is its advisory lock. A *clean* is a cleanup of unused files, and
//! *merging* here means rebasing, as in the name of the table property.
//!
//! - [`check`] refuses an append whose manifest list provably lacks rows.
//! - [`missing`] refuses a snapshot whose list a clean may have deleted.
//! - [`rebase`] puts appends that lost a race on the head of their branch, several in one commit.
//!   In a table with rebasing, all commits take turns.
//! - [`tentative`] lets the reads of these three share a trip to the store with the write.
//! - [`replace`] refuses a compaction that provably changes the number of rows.
//! - Any other commit that has lost already is refused here, from the state.
//!
//! `state::appends` stores the counts of each table's conflicts and rebased appends.
//! `docs/use/concurrent-writes.md` describes the behaviour.

use quorate_guest::turns;

use self::files::Files;
use super::Scope;
use crate::format::branches::is_within;
use crate::format::metadata::properties::{CHECK_APPENDS, MERGE_APPENDS};
use crate::format::metadata::{Cold, Commit};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::digest::digest;
use crate::state::appends::{COUNTS, Counts};
use crate::state::keys::{NAMESPACES, SNAPSHOTS};
use crate::state::maintenance::settings::Settings;
use crate::state::model::{Object, Warehouse};

mod check;
mod files;
mod missing;
mod queue;
mod rebase;
mod replace;
mod tentative;

pub(crate) use check::CheckedLists;
pub(super) use check::DOCUMENTS_MAX;
pub(super) use files::FILE_BYTES_MAX;
pub(super) use missing::is_plain;
pub use queue::{Company, Waiting};
pub use rebase::Merged;
pub(super) use rebase::list_header;

/// The number of snapshots that a table must have had before its conflicts are counted. The count
/// serves to advise users to switch rebasing on, and writers that collide once at a new table need
/// no such advice.
const COUNTED_FROM: u64 = 5;

/// The reason for which a commit cannot go on.
pub enum Halt {
    /// These documents must be read first.
    Read(Vec<String>),
    /// The whole metadata is needed. A thin table lacks something that the commit needs.
    Cold,
    /// The commit is refused.
    Refused(Refusal),
}

impl From<Cold> for Halt {
    fn from(Cold: Cold) -> Self {
        Self::Cold
    }
}

/// A table that gets a commit, with its settings for appends.
pub struct Appends<'a> {
    scope: &'a Scope<'a>,
    warehouse: &'a Warehouse,
    object: &'a Object,
    /// The other commits of the transaction, or those that wait for the same turn.
    company: &'a Company<'a>,
    /// The table's stored counts of conflicts, and the rows of its last list.
    counts: Counts,
    /// True if appends are checked for lost rows.
    is_checking: bool,
    /// True if appends are rebased.
    is_merging: bool,
    /// True if the table's maintenance is on.
    is_maintained: bool,
}

/// Returns whether appends are rebased.
pub fn is_merging(settings: &Settings<'_>) -> bool {
    settings.is_true(MERGE_APPENDS).unwrap_or(false)
}

/// Takes the turn of a table with rebasing.
///
/// # Errors
/// Fails if the request must wait.
pub fn take_turn(scope: &Scope<'_>, object: &Object) -> Result<(), Refusal> {
    if gets_turn(scope, object) { Ok(()) } else { Err(waits()) }
}

fn gets_turn(scope: &Scope<'_>, object: &Object) -> bool {
    // The name of a turn is normally the table's id. But a table has the same id on a branch of the
    // catalog, whose writers must not delay those of the main catalog. So a table whose folder
    // belongs to a branch (`is_within`) names its turn by a digest of its location.
    match is_within(&object.location) {
        true => turns::take(scope.store, &digest(object.location.as_bytes())),
        false => turns::take(scope.store, &object.id.to_be_bytes()),
    }
}

/// Returns the refusal that ends an evaluation which must wait for its turn. The client never sees
/// this refusal: the host drops it, and evaluates the request again later.
pub(super) fn waits() -> Refusal {
    Refusal::new(Reason::Busy, "The commit waits for its turn")
}

impl<'a> Appends<'a> {
    /// Reads the settings and the counts of a table that is not dropped.
    pub fn of(
        scope: &'a Scope<'a>,
        (warehouse, object): (&'a Warehouse, &'a Object),
        company: &'a Company<'a>,
    ) -> Self {
        let store = scope.store;
        let namespace = NAMESPACES.get(store, &object.namespace).expect("a table has a namespace");
        let around = Settings::of(store, warehouse, &namespace);
        let settings = around.table(store, object.id);

        let is_checking = settings.is_true(CHECK_APPENDS).unwrap_or(true);
        let is_merging = is_merging(&settings);
        let is_maintained = settings.is_on(store);
        let counts = COUNTS.get(store, &object.id).unwrap_or_default();
        Self { scope, warehouse, object, company, counts, is_checking, is_merging, is_maintained }
    }

    /// Returns the conflict of a commit that expects another snapshot in the Iceberg branch `main`
    /// than the current one. The state tells that without the metadata file. Returns `None` if the
    /// commit may still be rebased, or if it may be a repetition because the table has had one of
    /// its snapshots. The caller must have checked that the commit's fingerprint is not a recent
    /// one.
    pub fn lost(&self, commit: &Commit<'_>) -> Option<Refusal> {
        let conflict = commit.lost_to(&self.object.uuid, self.object.current)?;
        let may_rebase = self.may_rebase() && commit.as_append().is_some();
        let is_new =
            commit.valid_snapshots().iter().all(|(snapshot, _)| !self.has_had(snapshot.id));
        (is_new && !may_rebase).then(|| conflict.into())
    }

    /// Returns whether the refusal of a commit that has [`lost`](Self::lost) is to be counted.
    pub fn counts_conflict(&self, commit: &Commit<'_>) -> bool {
        !self.is_merging
            && self.company.tables == 1
            && self.object.history.1 >= COUNTED_FROM
            && self.counts.has_room(self.scope.context.time_us)
            && commit.as_append().is_some()
    }

    /// Takes the turn of the table if its appends are rebased. A request can have only one turn, so
    /// this does nothing if a transaction has already asked for the turn of another table.
    /// Returns false if the request must wait.
    pub(super) fn gets_turn(&self) -> bool {
        !self.is_merging
            || self.company.has_turn.replace(true)
            || gets_turn(self.scope, self.object)
    }

    /// Returns the manifest lists that are read together with the metadata.
    pub fn first_reads(&self, commit: &Commit<'_>) -> Vec<String> {
        if self.is_tentative() {
            // The metadata is probably in memory, and the write must not wait for a list.
            return Vec::new();
        }
        self.lists_to_rebase(commit).unwrap_or_else(|| self.lists_to_check(commit))
    }

    /// Returns whether the appends of this request may be rebased. A transaction of several tables
    /// is not rebased, because its writer has probably read some of those tables, and relies on
    /// their being unchanged.
    fn may_rebase(&self) -> bool {
        self.is_merging && self.company.tables == 1
    }

    /// Returns whether the table's history in the state has the snapshot with this id.
    fn has_had(&self, snapshot: i64) -> bool {
        SNAPSHOTS.contains(self.scope.store, &(self.object.history.0, snapshot))
    }

    /// Returns a reader for at most `count` files of the table, with `bytes` bytes together.
    fn files(&self, count: usize, bytes: u64) -> Files<'a> {
        Files::new(self.scope, self.object, count, bytes)
    }
}
