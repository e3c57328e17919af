//! The *ledger* of a table: the facts that its commits leave for later decisions on deletion.
//!
//! `apply` calls [`Ledger::record`] for each commit. Expiries and the [list of holds](super::list)
//! read the ledger. All times are those of the log. A ledger answers three questions:
//!
//! **When was a snapshot last used?** A snapshot is in use while it is a *head*, the newest
//! snapshot of a branch or tag. If it was written in May and replaced in June, its age counts from
//! June. To *stamp* a snapshot is to store that time in [`USED`].
//!
//! **Which streaming writers are active?** Such a writer may commit files long after it has written
//! them. Until then the files look like orphans.
//!
//! **Where may two clusters have parted?** After a take-over of the warehouse, its earlier owner
//! may have continued the table too. A *fork* here is that place in the table's history, and has
//! nothing to do with branches.
//!
//! A *document* is a metadata file. A *history* is the list of a table's snapshots in the state,
//! and `history.0` of a record is its id. A table whose document is replaced gets a new history.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{ReadStore, Table, WriteStore, clock, codec, versioned};

use super::former::Former;
use super::{Observed, WAREHOUSE_HOLDS};
use crate::format::metadata::{Summary, snapshots_of};
use crate::shared::keys::tag;
use crate::shared::times::{Dated, Redating};
use crate::state::history::{self, USED};
use crate::state::keys::SNAPSHOTS;
use crate::state::maintenance::settings::Settings;
use crate::state::model::Object;
use crate::state::moments::{NO_JOURNAL, REFS_TOLD_MAX};

/// The ledgers of tables and views, by id. An object has no row if an earlier release made its last
/// commit.
pub const LEDGERS: Table<u64, Ledger> = Table::new(tag::LEDGERS);

/// The number of stamps that a commit reads or writes. With more, all snapshots count as just used.
const STAMPS_MAX: usize = 256;
/// The most streaming writers that a ledger lists. Beyond that, the writer with the oldest commit
/// is forgotten, and the next writer keeps its uncommitted files.
const WRITERS_MAX: usize = 32;
/// The most compactions that [`StreamingWriter::is_last`] skips on its way back from the current
/// snapshot. If there are more, every writer counts as the last one, and so keeps its files.
const MERGES_MAX: usize = 64;
/// The number of registrations of a table that are remembered after one take-over.
const REGISTERED_MAX: usize = 16;

/// The facts about one table or view.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ledger {
    /// All snapshots count as used up to this time. It stands in for stamps that are missing.
    since_us: u64,
    /// The sorted ids of the heads before the last change of branches and tags, and the time of
    /// that change.
    refs: (Vec<i64>, u64),
    /// The streaming writers, in the order of their last commits.
    pub writers: Vec<StreamingWriter>,
    /// The places at which the histories of two clusters may part, by the LSNs of the take-overs.
    pub forks: BTreeMap<u64, TakeOverBase>,
    /// The facts from before the table was last dropped.
    pub(super) former: Former,
}
versioned!(struct Ledger { 1 = { since_us, refs, writers, forks, former } });

/// A job of Flink, a sink of Kafka Connect or a streaming query of Spark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamingWriter {
    /// The name, from the summaries of its snapshots.
    pub name: String,
    /// Its last snapshot.
    snapshot: i64,
    /// The time of its last commit.
    pub last_us: u64,
    /// The writer may still commit files that it has written from this time on, but no older ones.
    pub pending_us: u64,
    /// The time at which the writer last resumed after a pause. After a pause, a writer may have
    /// the files of several checkpoints to commit.
    resumed_us: u64,
}
codec!(struct StreamingWriter { name, snapshot, last_us, pending_us, resumed_us });

/// The last document of a table that this cluster and the earlier owner of the warehouse share.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TakeOverBase {
    /// The time of the take-over.
    pub time_us: u64,
    /// The location of the shared document.
    pub base: String,
    /// The document with which this cluster has continued it.
    pub first: Option<String>,
    /// The documents that clients have registered since.
    pub registered: Vec<String>,
    /// The documents with commits of this cluster that registrations have replaced.
    pub displaced: Vec<String>,
}
codec!(struct TakeOverBase { time_us, base, first, registered, displaced });

/// A commit to a table or view.
pub struct CommitChange<'a> {
    /// The record before the commit, unless that creates it.
    pub old: Option<&'a Object>,
    /// The record after it. Its history has the new snapshots, and still the removed ones.
    pub new: &'a Object,
    pub summary: &'a Summary,
    pub seen: &'a Observed,
    /// True if a client has registered the new document.
    pub is_registered: bool,
}

impl Ledger {
    /// Reads the ledger of a table or view.
    pub fn of(store: &dyn ReadStore, object: &Object) -> Self {
        let unknown = || Self { since_us: object.changed.time_us, ..Self::default() };
        LEDGERS.get(store, &object.id).unwrap_or_else(unknown)
    }

    /// Reads the ledger, with a fork for each take-over, even if the table has had no commit since.
    pub fn with_forks(store: &dyn ReadStore, warehouse: u64, object: &Object) -> Self {
        let mut ledger = Self::of(store, object);
        ledger.follow_take_overs(store, warehouse, object);
        ledger
    }

    /// Adds a fork for each new take-over, and removes the forks of ended take-overs. `object` is
    /// the table's record after the last commit that the ledger knows.
    fn follow_take_overs(&mut self, store: &dyn ReadStore, warehouse: u64, object: &Object) {
        let take_overs = WAREHOUSE_HOLDS.get(store, &warehouse).unwrap_or_default().take_overs;
        self.forks.retain(|lsn, _| take_overs.iter().any(|one| one.lsn == *lsn));
        for at in take_overs {
            let (time_us, base) = (at.time_us, object.metadata.location.clone());
            self.forks.entry(at.lsn).or_insert(TakeOverBase {
                time_us,
                base,
                ..TakeOverBase::default()
            });
        }
    }

    /// Returns a function that tells when a snapshot last stopped being a head, or else was added.
    pub fn uses(self, store: &dyn ReadStore, history: u64) -> impl Fn(i64) -> u64 + use<> {
        let rows = USED.scan_prefix(store, &history).map(|((_, id), time_us)| (id, time_us));
        let rows: BTreeMap<_, _> = rows.collect();
        move |id| self.used_us(id, rows.get(&id).copied())
    }

    /// Returns the last use of a snapshot: the latest of `since_us`, its stamp, and the time in
    /// `refs`.
    fn used_us(&self, id: i64, stored_us: Option<u64>) -> u64 {
        let (earlier_heads, changed_us) = &self.refs;
        let as_head_us = if earlier_heads.binary_search(&id).is_ok() { *changed_us } else { 0 };
        self.since_us.max(stored_us.unwrap_or(0)).max(as_head_us)
    }

    /// Returns the last use of any of the snapshots that a commit removes, or `None` if the commit
    /// removes none.
    pub fn last_use_us(
        &self,
        store: &dyn ReadStore,
        commit_change: &CommitChange<'_>,
    ) -> Option<u64> {
        let (new, removed) = (commit_change.new, &commit_change.summary.removed);

        // A new history replaces all snapshots, also the current one.
        if commit_change.old?.history.0 != new.history.0 || removed.len() > STAMPS_MAX {
            return Some(new.changed.time_us);
        }
        removed.iter().map(|id| self.used_us(*id, USED.get(store, &(new.history.0, *id)))).max()
    }

    /// Updates the stored ledger with a commit, and returns the new ledger.
    pub fn record(
        store: &mut dyn WriteStore,
        settings: &Settings<'_>,
        commit: &CommitChange<'_>,
    ) -> Self {
        let stored = LEDGERS.get(store, &commit.new.id);
        let mut ledger =
            stored.clone().unwrap_or_else(|| Self::of(store, commit.old.unwrap_or(commit.new)));

        match commit.old.filter(|old| old.history.0 == commit.new.history.0) {
            Some(old) => ledger.leave_heads(store, old, commit),
            // The table is new or has another history, so no earlier use of its snapshots is known.
            None => ledger.since_us = commit.new.changed.time_us,
        }

        ledger.follow_writers(store, settings, commit);
        ledger.follow_take_overs(store, settings.warehouse.id, commit.old.unwrap_or(commit.new));
        ledger.continue_forks(commit);

        assert!(ledger.refs.0.is_sorted(), "a head that the search misses would expire early");
        if stored.as_ref() != Some(&ledger) {
            LEDGERS.put(store, &commit.new.id, &ledger);
        }
        ledger
    }

    /// Stamps the snapshots that are no longer heads after a commit.
    fn leave_heads(&mut self, store: &mut dyn WriteStore, old: &Object, commit: &CommitChange<'_>) {
        let Object { current, history: (history, count), changed, .. } = *commit.new;
        // Without snapshots there is nothing to stamp. The `current` of a view is a version.
        if count == 0 {
            return;
        }

        // `earlier` has values of the table from before the commit, which the command carries.
        let earlier = commit.summary.effects.as_ref().and_then(|effects| effects.earlier.as_ref());
        if let Some(earlier) = earlier
            && let Some(refs) = &earlier.refs
        {
            // `refs` are the heads before this commit. Comparing them with the heads before the
            // previous change shows which snapshots that change has left.
            let heads: BTreeSet<_> = snapshots_of(refs).collect();
            let (mut left, left_us) = std::mem::take(&mut self.refs);
            left.retain(|id| !heads.contains(id) && SNAPSHOTS.contains(store, &(history, *id)));
            self.stamp(store, history, &left, left_us);
            self.refs = (heads.into_iter().collect(), changed.time_us);

            // The command may have cut the list, so any snapshot may have been a head until now.
            // `NO_JOURNAL` marks a commit in a catalog that keeps no points in time.
            if earlier.allowed_by == Some(NO_JOURNAL) && refs.len() >= REFS_TOLD_MAX {
                self.since_us = changed.time_us;
            }
        }

        // The old head of `main` and the new snapshots were in use until now, except for the new
        // head.
        let ids = commit.summary.added.iter().map(|snapshot| snapshot.id).chain(old.current);
        let left: Vec<_> = ids.filter(|id| Some(*id) != current).collect();
        self.stamp(store, history, &left, changed.time_us);
    }

    /// Records that snapshots were in use until `time_us`. A stamp is removed with the row of its
    /// snapshot, so a snapshot without a row gets none. Raising `since_us` instead only keeps files
    /// longer.
    fn stamp(&mut self, store: &mut dyn WriteStore, history: u64, ids: &[i64], time_us: u64) {
        let keys = ids.iter().map(|id| (history, *id));
        if ids.len() > STAMPS_MAX || !keys.clone().all(|key| SNAPSHOTS.contains(store, &key)) {
            self.since_us = self.since_us.max(time_us);
            return;
        }

        for key in keys {
            let time_us = time_us.max(USED.get(store, &key).unwrap_or(0));
            USED.put(store, &key, &time_us);
        }
    }

    /// Updates the streaming writers that have made this commit, and forgets those that have ended.
    fn follow_writers(
        &mut self,
        store: &dyn ReadStore,
        settings: &Settings<'_>,
        commit: &CommitChange<'_>,
    ) {
        let now_us = commit.new.changed.time_us;
        // The evaluation has recognised the writers by the summaries of their snapshots.
        for (snapshot, name) in commit.seen.writers.iter().cloned() {
            let Some(added) = commit.summary.added.iter().find(|new| new.id == snapshot) else {
                continue;
            };

            // A registered snapshot was committed elsewhere, at a time that only its writer tells.
            let made_us = u64::try_from(added.timestamp_ms).unwrap_or(0).saturating_mul(1000);
            let age_us = settings.file_age_us();
            let mut pending_us = now_us.min(made_us).saturating_sub(age_us);
            let mut resumed_us = 0;

            if let Some(place) = self.writers.iter().position(|writer| writer.name == name) {
                let known = self.writers.remove(place);
                let has_paused = known.last_us < pending_us;
                resumed_us = if has_paused { now_us } else { known.resumed_us };
                // Shortly after a pause, the writer may still have files from before the pause to
                // commit.
                if resumed_us > pending_us {
                    let before_pause = known.last_us.saturating_sub(age_us);
                    pending_us =
                        pending_us.min(if has_paused { before_pause } else { known.pending_us });
                }
            }

            let last_us = now_us;
            self.writers.push(StreamingWriter { name, snapshot, last_us, pending_us, resumed_us });

            // The list is full, so the oldest writer is forgotten. The next writer takes over its
            // `pending_us`, so that the uncommitted files of the forgotten writer stay.
            if self.writers.len() > WRITERS_MAX {
                let oldest = self.writers.remove(0);
                self.writers[0].pending_us = self.writers[0].pending_us.min(oldest.pending_us);
            }
        }

        // The last writer of a table stays however long it pauses.
        self.writers.retain(|writer| {
            let end_us = writer.pause_end_us(settings);
            now_us <= end_us
                || clock::age_us(store, now_us) <= end_us
                || writer.is_last(store, commit.new)
        });
    }

    /// Notes in each fork the first document that this cluster writes, and the registered
    /// documents.
    fn continue_forks(&mut self, commit: &CommitChange<'_>) {
        let old = &commit.old.unwrap_or(commit.new).metadata.location;
        let new = &commit.new.metadata.location;
        for fork in self.forks.values_mut() {
            if !commit.is_registered && fork.registered.is_empty() {
                fork.first.get_or_insert_with(|| new.clone());
            } else if commit.is_registered && fork.registered.len() < REGISTERED_MAX {
                fork.registered.push(new.clone());
                // No table names the replaced document any more, so its commits need a hold.
                let has_commits = *old != fork.base && !fork.registered.contains(old);
                if has_commits {
                    fork.displaced.push(old.clone());
                }
            }
        }
    }
}

// For `MEND TIMES`: to redate moves a future time back to now, and to forget makes it 0.
impl Dated for Ledger {
    fn redate(&mut self, to: Redating) {
        let forks = self.forks.values_mut().map(|fork| &mut fork.time_us);
        forks.chain([&mut self.since_us, &mut self.refs.1]).for_each(|time_us| time_us.redate(to));
        for writer in &mut self.writers {
            writer.last_us.redate(to);
            writer.resumed_us.redate(to);
            to.forget(&mut writer.pending_us);
        }
    }
}

impl StreamingWriter {
    /// Returns the time at which the writer counts as ended, unless it [is the
    /// last](Self::is_last).
    pub fn pause_end_us(&self, settings: &Settings<'_>) -> u64 {
        self.last_us.saturating_add(settings.pause_us())
    }

    /// Returns whether this writer is the table's last one: only compactions came after its
    /// snapshot.
    pub fn is_last(&self, store: &dyn ReadStore, table: &Object) -> bool {
        let before_compaction = |id: &i64| {
            let found = history::find(store, table.history.0, *id)?.snapshot;
            if found.operation == "replace" { found.parent_id } else { None }
        };
        let mut chain = std::iter::successors(table.current, before_compaction).enumerate();
        chain.any(|(depth, id)| id == self.snapshot || depth == MERGES_MAX)
    }
}
