//! The part of a summary about delete files, branches and tags, and the moves of `main`.

use std::collections::BTreeMap;

use quorate_guest::{Codec, codec, versioned};

use super::holds::is_reserved;
use super::json::Object;
use super::snapshot::{MAIN, SnapshotFacts, SnapshotRef};
use super::{Refs, Summary, Table};

/// The number of snapshots that a summary extension describes: the newest ones.
pub const DESCRIBED_MAX: usize = 1000;
/// The number of times at which one snapshot became current: the last ones.
pub const TIMES_MAX: usize = 8;
/// The size of the list of a table's branches and tags, in bytes.
pub const REFS_BYTES_MAX: usize = 48 << 10;

/// The further facts about a change of a table. A plain append to `main` has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SummaryExtension {
    /// The counts of the snapshots that may have delete files, the oldest first.
    pub deletes: Vec<(i64, Deletes)>,
    /// The times in milliseconds at which snapshots became current. A new snapshot without an entry
    /// became current once, at its own time.
    pub times: BTreeMap<i64, Vec<i64>>,
    /// The branches and tags, if they have changed or the state lacks them.
    pub refs: Option<RefList>,
}
versioned!(struct SummaryExtension { 1 = { deletes, times, refs } });

/// The entries of delete files, as the summary of a snapshot states them. Deletion vectors count as
/// position deletes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Deletes {
    pub added_positions: u64,
    pub removed_positions: u64,
    pub positions: Option<u64>,
    pub added_equalities: u64,
    pub equalities: Option<u64>,
    /// The entries of all live delete files by the manifest list, if the catalog has read the list.
    pub listed: Option<u64>,
}
codec!(struct Deletes {
    added_positions, removed_positions, positions, added_equalities, equalities, listed,
});

impl Deletes {
    /// The counts of a snapshot without delete files.
    pub const NONE: Self = Self {
        added_positions: 0,
        removed_positions: 0,
        positions: Some(0),
        added_equalities: 0,
        equalities: Some(0),
        listed: None,
    };

    /// Reads the counts in the summary of a snapshot.
    pub fn of(facts: &SnapshotFacts) -> Self {
        let none = facts.count("total-delete-files").filter(|files| *files == 0);
        Self {
            added_positions: facts.count("added-position-deletes").unwrap_or(0),
            removed_positions: facts.count("removed-position-deletes").unwrap_or(0),
            positions: facts.count("total-position-deletes").or(none),
            added_equalities: facts.count("added-equality-deletes").unwrap_or(0),
            equalities: facts.count("total-equality-deletes").or(none),
            listed: None,
        }
    }

    /// Returns whether a snapshot of format 3 may replace deletion vectors without stating so, as
    /// those of DuckDB 1.5 do. The summary then counts the earlier deletes again.
    pub fn may_repeat(facts: &SnapshotFacts) -> bool {
        let Self { added_positions: added, removed_positions, positions, .. } = Self::of(facts);
        added > 0 && removed_positions == 0 && positions != Some(added)
    }
}

/// The branches and tags that clients have made. `main` is listed only if it has limits, and always
/// with the snapshot 0, so that a commit to `main` leaves the list as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefList {
    pub refs: BTreeMap<String, ListedRef>,
    /// True if the list is empty because it would exceed [`REFS_BYTES_MAX`].
    pub is_too_long: bool,
}
codec!(struct RefList { refs, is_too_long });

/// A branch or tag with its limits for expiry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ListedRef {
    pub snapshot: i64,
    pub is_tag: bool,
    pub ref_age_ms: Option<i64>,
    pub keep: Option<i64>,
    pub snapshot_age_ms: Option<i64>,
}
codec!(struct ListedRef { snapshot, is_tag, ref_age_ms, keep, snapshot_age_ms });

impl RefList {
    fn of(refs: &BTreeMap<String, SnapshotRef>) -> Self {
        let listed = refs.iter().filter_map(|(name, found)| {
            let listed = ListedRef {
                snapshot: if name == MAIN { 0 } else { found.snapshot_id },
                is_tag: !found.is_branch,
                ref_age_ms: found.max_ref_age_ms,
                keep: found.min_snapshots_to_keep.map(i64::from),
                snapshot_age_ms: found.max_snapshot_age_ms,
            };
            let is_implied = name == MAIN && listed == ListedRef::default();
            (!is_implied && !is_reserved(name)).then(|| (name.clone(), listed))
        });
        let refs: BTreeMap<_, _> = listed.collect();
        let is_too_long = refs.pack().len() > REFS_BYTES_MAX;
        Self { refs: if is_too_long { BTreeMap::new() } else { refs }, is_too_long }
    }

    /// Reads the branches and tags of a moment.
    pub fn of_moment(refs: Refs) -> Self {
        let parsed = refs.into_iter().filter_map(|(name, json)| {
            Some((name, SnapshotRef::parse(&Object::parse(&json).ok()?).ok()?))
        });
        Self::of(&parsed.collect())
    }

    /// Returns the branches and tags, with `main` at the current snapshot.
    pub fn with_main(mut self, current: Option<i64>) -> BTreeMap<String, ListedRef> {
        let main = self.refs.remove(MAIN).unwrap_or_default();
        self.refs.extend(current.map(|snapshot| (MAIN.to_owned(), ListedRef { snapshot, ..main })));
        self.refs
    }
}

impl Summary {
    /// Returns the summary extension. Commands of earlier releases have an empty one.
    pub fn summary_extension(&self) -> SummaryExtension {
        self.carried().unwrap_or_default()
    }

    /// Adds the summary extension to the summary of these documents. `is_first` means that the
    /// state has had no summary extension of the table.
    pub fn attach(&mut self, old: Option<&Table<'_>>, new: &Table<'_>, is_first: bool) {
        if new.snapshots.is_empty() && old.is_none_or(|old| old.snapshots.is_empty()) {
            return;
        }
        let refs = RefList::of(&new.refs);
        let is_known = !is_first
            && self.added.len() <= DESCRIBED_MAX
            && old.is_some_and(|old| RefList::of(&old.refs) == refs);
        let added = self.added.iter().rev().take(DESCRIBED_MAX);
        let added: BTreeMap<_, _> = added.map(|one| (one.id, one.timestamp_ms)).collect();
        let mut times = times(old, new, &added);
        // An earlier release may have stored the old and the new head without their counts.
        let head = old.and_then(|old| old.current_snapshot_id).filter(|_| !is_known);
        let described = new.snapshots.iter().filter(|one| {
            new.format_version > 1 && (times.contains_key(&one.id) || head == Some(one.id))
        });
        let deletes = described.filter_map(|one| Some((one.id, Deletes::of(&one.facts().ok()?))));
        let deletes = deletes.filter(|(id, one)| *one != Deletes::NONE || !added.contains_key(id));
        let deletes = deletes.collect();
        times.retain(|id, times| added.get(id).is_none_or(|own| times[..] != [*own]));
        let summary_extension =
            SummaryExtension { deletes, times, refs: (!is_known).then_some(refs) };
        self.set_summary_extension(&summary_extension);
    }

    /// Sets [`Deletes::listed`] of some snapshots in the summary extension.
    pub fn attach_listed(&mut self, listed: &BTreeMap<i64, u64>) {
        if !listed.is_empty() {
            let mut summary_extension = self.summary_extension();
            summary_extension
                .deletes
                .iter_mut()
                .for_each(|(id, one)| one.listed = listed.get(id).copied());
            self.set_summary_extension(&summary_extension);
        }
    }

    fn set_summary_extension(&mut self, summary_extension: &SummaryExtension) {
        if *summary_extension != SummaryExtension::default() {
            self.carry(summary_extension);
        }
    }
}

/// Returns the new entries of the snapshot log for the added snapshots and for a new head.
fn times(
    old: Option<&Table<'_>>,
    new: &Table<'_>,
    added: &BTreeMap<i64, i64>,
) -> BTreeMap<i64, Vec<i64>> {
    let mut times: BTreeMap<_, _> = added.keys().map(|id| (*id, Vec::new())).collect();
    for (time_ms, id) in new.snapshot_log.iter().rev() {
        if let Some(times) = times.get_mut(id).filter(|times| times.len() < TIMES_MAX) {
            times.insert(0, *time_ms);
        }
    }
    let head = old.and_then(|old| old.current_snapshot_id);
    if let Some(id) = new.current_snapshot_id.filter(|id| head != Some(*id)) {
        times.entry(id).or_insert_with(|| vec![new.last_updated_ms]);
    }
    times
}
