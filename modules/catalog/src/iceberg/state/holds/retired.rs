//! The snapshots that the catalog saw go, by the last documents that have them.
//!
//! Such a document keeps their files until these have been unused for the minimum age. After that
//! it proves that they are dead, where a clean deletes no orphans.

use quorate_guest::{ReadStore, Table, WriteStore, versioned};

use super::ledger::{Ledger, Passage};
use super::sharing::{self, Sharing};
use crate::iceberg::state::keys::OWNERS;
use crate::iceberg::state::maintenance::settings::Settings;
use crate::shared::keys::tag;

/// The documents by the ids of their tables, the oldest first.
pub const RETIRED: Table<u64, Vec<Retired>> = Table::new(tag::RETIRED);
/// The number of documents of a table: three weeks of hourly expiries.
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

/// Takes in a commit. `ledger` has taken it in already.
pub fn record(
    store: &mut dyn WriteStore,
    settings: &Settings<'_>,
    ledger: &Ledger,
    at: &Passage<'_>,
) {
    let Some((old, used_us)) = at.old.zip(ledger.last_use_us(store, at)) else { return };
    let mut all = RETIRED.get(store, &old.id).unwrap_or_default();
    all.push(Retired { document: old.metadata.location.clone(), used_us });
    if !needs_proof(store, old.id, ledger) {
        let before_us = at.new.changed.time_us.saturating_sub(settings.file_age_us());
        all.retain(|one| one.used_us >= before_us);
    }
    save(store, old.id, all);
}

/// Stores the newest documents of a table.
pub(super) fn save(store: &mut dyn WriteStore, id: u64, mut all: Vec<Retired>) {
    all.drain(..all.len().saturating_sub(RETIRED_MAX));
    match all.is_empty() {
        true => RETIRED.delete(store, &id),
        false => RETIRED.put(store, &id, &all),
    }
}

/// Returns whether a table has a folder in which only dead files may go.
fn needs_proof(store: &dyn ReadStore, id: u64, ledger: &Ledger) -> bool {
    let owner = OWNERS.get(store, &id).expect("a commit gives its table folders");
    // Another table with the same path may have it as a shared one, or have a streaming writer.
    let mut folders = sharing::of(store, id, &owner).into_iter();
    !ledger.writers.is_empty()
        || !ledger.forks.is_empty()
        || folders.any(|(one, is)| is == Sharing::Shared || one.is_path())
}
