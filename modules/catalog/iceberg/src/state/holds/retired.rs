//! Remembers the snapshots that commits have removed, so that their files are deleted in time.
//!
//! When a commit removes snapshots, `apply` calls [`record`]. The metadata file from before that
//! commit is the last one that names those snapshots, and is then a *retired document*.
//!
//! A retired document first keeps the files of its snapshots, until they have been unused for
//! `maintenance.min-file-age`: a query may still read them. After that it *proves* that the files
//! are dead. A cleanup needs this proof in folders where it may not delete orphans.
//!
//! A table's `Ledger` knows when its snapshots were last *heads* (the newest of a branch or tag),
//! its streaming writers, and its *forks*: the places at which another cluster may have continued
//! it.

use quorate_guest::{ReadStore, Table, WriteStore, clock, versioned};

use super::ledger::{CommitChange, Ledger};
use super::sharing::{self, Sharing};
use crate::shared::keys::tag;
use crate::state::keys::OWNERS;
use crate::state::maintenance::settings::Settings;

/// The retired documents of each table, the oldest first. The list is split into a long row,
/// [`OLDER`], and a short one, [`NEWER`].
const RETIRED: Table<(u64, u8), Vec<Retired>> = Table::new(tag::RETIRED);
const OLDER: u8 = 0;
const NEWER: u8 = 1;
/// The most documents in the row [`NEWER`]. Most commits rewrite only that short row.
const NEWER_MAX: usize = 16;
/// The number of documents that a table keeps when both rows are written: three weeks of hourly
/// expiries.
const RETIRED_MAX: usize = 512;

/// The document of a table before a commit that has removed snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retired {
    /// The location.
    pub document: String,
    /// The last time at which one of these snapshots was a head.
    pub used_us: u64,
}
versioned!(struct Retired { 1 = { document, used_us } });

/// Retires the previous document if a commit removes snapshots. `ledger` must have recorded the
/// commit already.
pub fn record(
    store: &mut dyn WriteStore,
    settings: &Settings<'_>,
    ledger: &Ledger,
    commit: &CommitChange<'_>,
) {
    let Some((old, used_us)) = commit.old.zip(ledger.last_use_us(store, commit)) else { return };

    // If the cleanup needs the documents as proof, they must stay beyond the minimum age, so none
    // is forgotten by age (0). Otherwise a document may be forgotten after
    // `maintenance.min-file-age`, because the cleanup then finds its files as orphans. Other
    // documents may be forgotten after that age.
    let before_us = if needs_proof(store, old.id, ledger) {
        0
    } else {
        clock::age_us(store, commit.new.changed.time_us).saturating_sub(settings.file_age_us())
    };
    add(store, old.id, Retired { document: old.metadata.location.clone(), used_us }, before_us);
}

/// Adds a document. May forget those that were last used before `before_us`.
fn add(store: &mut dyn WriteStore, id: u64, new: Retired, before_us: u64) {
    let is_needed = |retired: &Retired| retired.used_us >= before_us;
    let mut newer = RETIRED.get(store, &(id, NEWER)).unwrap_or_default();
    newer.push(new);
    if newer.len() <= NEWER_MAX && newer.iter().all(is_needed) {
        return RETIRED.put(store, &(id, NEWER), &newer);
    }

    let older = RETIRED.get(store, &(id, OLDER)).unwrap_or_default();
    save(store, id, older.into_iter().chain(newer).filter(is_needed).collect());
}

/// Returns the documents of a table, the oldest first.
pub(super) fn of(store: &dyn ReadStore, id: u64) -> Vec<Retired> {
    [OLDER, NEWER].into_iter().filter_map(|row| RETIRED.get(store, &(id, row))).flatten().collect()
}

/// Replaces the documents of a table by the newest [`RETIRED_MAX`] of `all`.
pub(super) fn save(store: &mut dyn WriteStore, id: u64, mut all: Vec<Retired>) {
    all.drain(..all.len().saturating_sub(RETIRED_MAX));
    // A long list leaves `NEWER` nearly empty, so that the next commits write only that row.
    let newer = all.split_off(if all.len() <= NEWER_MAX { 0 } else { all.len() - 1 });
    for (row, documents) in [(OLDER, all), (NEWER, newer)] {
        match documents.is_empty() {
            true => RETIRED.delete(store, &(id, row)),
            false => RETIRED.put(store, &(id, row), &documents),
        }
    }
}

/// Returns whether a cleanup may have to spare orphans in some folder of a table, and so needs the
/// retired documents to prove which files are dead.
fn needs_proof(store: &dyn ReadStore, id: u64, ledger: &Ledger) -> bool {
    let owner = OWNERS.get(store, &id).expect("a commit gives its table folders");
    // Every path counts, because another table may use the same path. For that table the path may
    // be `Shared`, or that table may have a streaming writer.
    let mut folders = sharing::of(store, id, &owner).into_iter();
    // A `Shared` folder may have files of other programs. A path is a folder that a property such
    // as `write.data.path` names.
    !ledger.writers.is_empty()
        || !ledger.forks.is_empty()
        || folders.any(|(folder, kind)| kind == Sharing::Shared || folder.is_path())
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;

    #[test]
    fn few_commits_rewrite_the_long_row_and_no_needed_document_is_lost() {
        let (mut store, mut rewritten) = (MemoryStore::default(), 0);
        let retired = |used_us| Retired { document: String::new(), used_us };
        let long = RETIRED.stored_key(&(1, OLDER));
        for used_us in 0..600 {
            let before = store.get(&long);
            add(&mut store, 1, retired(used_us), 0);
            rewritten += usize::from(store.get(&long) != before);
        }
        assert_eq!(rewritten, 600 / NEWER_MAX);
        assert_eq!(of(&store, 1), (81..600).map(retired).collect::<Vec<_>>());
        add(&mut store, 1, retired(600), 599);
        assert_eq!((of(&store, 1), store.get(&long)), (vec![retired(599), retired(600)], None));
    }
}
