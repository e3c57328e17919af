//! Keeps what a commit removes although earlier states of the table need it.
//!
//! Engines load the table again after an expiry, and delete the files of the snapshots that are
//! gone then. So a snapshot that stays keeps its files. But Java's library has a quick way to find
//! those files, which is wrong if a snapshot is not in the unbroken ancestry of `main`. Releases
//! such as 1.4 take that way whenever the table has only one branch or tag. Hence two tags:
//!
//! - A *hold* refers to each kept snapshot outside of that ancestry. Both go in the same commit,
//!   unless the snapshot was only rolled back, or has been a head again.
//! - After that, a *guard* follows `main` for a day, for an expiry that has seen the snapshot.

use std::collections::{BTreeMap, BTreeSet};

use super::error::{Result, ensure};
use super::json::find_number;
use super::snapshot::{MAIN, Snapshot, SnapshotRef};
use super::table::{Numbered, Table};

/// The beginning of the names of holds and guards.
const RESERVED: &str = "quorate-moment-";
/// The beginning of the name of a guard. The time of its end follows, in milliseconds since 1970.
const GUARD: &str = "quorate-moment-guard-";
/// The end of the name of a hold whose snapshot has not expired, or has been a head since.
const ASIDE: &str = "-aside";
/// The time for which a guard stays, in milliseconds.
const GUARD_MS: i64 = 86_400_000;

/// The parts of a table's document that moments need.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Needed {
    /// The snapshots, each with the time in microseconds since 1970 until which the retention needs
    /// it, or with `None` if a tag does.
    pub snapshots: BTreeMap<i64, Option<u64>>,
    /// The snapshots that the retention needs, whether or not a tag does too.
    pub retained: BTreeSet<i64>,
    /// The ids of the schemas.
    pub schemas: BTreeSet<i64>,
    /// The ids of the partition specs.
    pub specs: BTreeSet<i64>,
}

/// Returns whether only the catalog makes branches and tags with this name.
pub fn is_reserved(name: &str) -> bool {
    name.starts_with(RESERVED)
}

fn tag(snapshot: i64) -> SnapshotRef {
    let mut tag = SnapshotRef::branch(snapshot);
    // Otherwise the table's own limit would let engines remove it.
    (tag.is_branch, tag.max_ref_age_ms) = (false, Some(i64::MAX));
    tag
}

impl<'a> Table<'a> {
    /// Returns the names of the holds, with their snapshots. A commit may remove a hold whose
    /// snapshot no moment needs.
    pub fn holds(&self) -> impl Iterator<Item = (&str, i64)> {
        let holds = self.refs.iter().filter(|(name, _)| is_reserved(name));
        let holds = holds.filter(|(name, _)| !name.starts_with(GUARD));
        holds.map(|(name, found)| (name.as_str(), found.snapshot_id))
    }

    /// Returns whether this table may lack a snapshot, schema, partition spec or hold of `old`.
    pub fn lacks_parts_of(&self, old: &Self) -> bool {
        // A commit copies the slices, so this seldom compares texts.
        let is_same = |(old, new): (&Snapshot<'_>, &Snapshot<'_>)| {
            std::ptr::eq(&raw const *old.json, &raw const *new.json) || old == new
        };
        let lacks = |old: &[Numbered<'_>], new: &[Numbered<'_>]| {
            old.len() > new.len() || old.iter().zip(new).any(|(old, new)| old.id != new.id)
        };
        old.snapshots.len() > self.snapshots.len()
            || !old.snapshots.iter().zip(&self.snapshots).all(is_same)
            || lacks(&old.schemas, &self.schemas)
            || lacks(&old.partition_specs, &self.partition_specs)
            || old.holds().any(|(name, _)| !self.refs.contains_key(name))
    }

    /// Fails if a client has set a hold or a guard.
    ///
    /// # Errors
    /// Names the branch or tag.
    pub fn check_reserved(&self, old: &Self) -> Result<()> {
        self.refs.iter().try_for_each(|(name, found)| {
            ensure(!is_reserved(name) || old.refs.get(name) == Some(found), || {
                format!("Cannot set {name}: names that begin with {RESERVED} are reserved")
            })
        })
    }

    /// Takes back from `old` what is needed, and ends the holds that are not.
    ///
    /// # Errors
    /// Fails if the commit removes a needed hold, or gives the id of a needed snapshot to another.
    pub fn keep(&mut self, old: &Self, needed: &Needed) -> Result<()> {
        let is_needed = |id: &i64| needed.snapshots.contains_key(id);
        let mut released = BTreeSet::new();
        for (name, id) in old.holds() {
            ensure(!is_needed(&id) || self.refs.contains_key(name), || {
                format!(
                    "Cannot remove {name}: a tag, a branch, a backup or the retention of the \
                     catalog needs snapshot {id}. See quorate.holds"
                )
            })?;
            if !is_needed(&id) {
                self.refs.remove(name);
                released.insert((id, !name.ends_with(ASIDE)));
            }
        }
        let present: BTreeMap<_, _> = self.snapshots.iter().map(|one| (one.id, one)).collect();
        for one in old.snapshots.iter().filter(|one| is_needed(&one.id)) {
            ensure(present.get(&one.id).is_none_or(|new| *new == one), || {
                format!("Cannot replace snapshot {}: the history of the catalog needs it", one.id)
            })?;
        }
        // Whatever lies between retained snapshots of `main` stays too. That saves a hold for each.
        let line = self.line(old);
        let end = line.iter().rposition(|id| needed.retained.contains(id)).map_or(0, |at| at + 1);
        let wanted = needed.snapshots.keys().chain(&line[..end]);
        let back = wanted.filter(|id| !present.contains_key(id)).copied().collect();
        let back = self.take_back(old, &back);
        self.take_layout(old, needed, &back);

        self.hold(needed, &back, &line.into_iter().collect());
        if !released.is_empty() {
            self.release(
                released.into_iter().filter_map(|(id, goes)| goes.then_some(id)).collect(),
            );
        }
        Ok(())
    }

    /// Gives a hold to the needed snapshots outside of the unbroken ancestry of `main`. `back` are
    /// those that the commit wanted to remove, and `line` is the ancestry without its removals.
    fn hold(&mut self, needed: &Needed, back: &BTreeSet<i64>, line: &BTreeSet<i64>) {
        let unbroken: BTreeSet<_> = self.ancestry(MAIN).collect();
        let mut referred: BTreeSet<_> = self.refs.values().map(|one| one.snapshot_id).collect();
        let branches = self.refs.iter().filter(|(name, one)| one.is_branch && *name != MAIN);
        referred.extend(branches.flat_map(|(name, _)| self.ancestry(name)));
        for id in self.snapshots.iter().map(|one| one.id).filter(|id| !unbroken.contains(id)) {
            let is_needed = needed.snapshots.contains_key(&id);
            if back.contains(&id) || is_needed && line.contains(&id) {
                self.refs.insert(format!("{RESERVED}{id}"), tag(id));
            } else if is_needed && !referred.contains(&id) {
                self.refs.insert(format!("{RESERVED}{id}{ASIDE}"), tag(id));
            }
        }
    }

    /// Returns the ancestry of `main` as it would be if no snapshot of `old` had been removed.
    fn line(&self, old: &Self) -> Vec<i64> {
        let all = old.snapshots.iter().chain(&self.snapshots);
        let all: BTreeMap<_, _> = all.map(|one| (one.id, &*one.json)).collect();
        let parent = |id: &i64| find_number(all.get(id)?, "parent-snapshot-id").ok();
        std::iter::successors(self.current_snapshot_id, parent).take(all.len()).collect()
    }

    /// Puts removed snapshots into their old places, with their statistics and entries of the log.
    /// Returns those of them that `old` has.
    fn take_back(&mut self, old: &Self, wanted: &BTreeSet<i64>) -> BTreeSet<i64> {
        let back = old.snapshots.iter().filter(|one| wanted.contains(&one.id));
        let ids: BTreeSet<_> = back.clone().map(|one| one.id).collect();
        if ids.is_empty() {
            return ids;
        }
        let places: BTreeMap<_, _> = old.snapshots.iter().map(|one| one.id).zip(0..).collect();
        self.snapshots.extend(back.cloned());
        self.snapshots.sort_by_cached_key(|one| places.get(&one.id).copied().unwrap_or(usize::MAX));
        for (new, old) in [
            (&mut self.statistics, &old.statistics),
            (&mut self.partition_statistics, &old.partition_statistics),
        ] {
            new.extend(old.iter().filter(|(id, _)| ids.contains(id)).cloned());
        }
        let is_moved = self.current_snapshot_id != old.current_snapshot_id;
        let last = self.snapshot_log.pop().filter(|_| is_moved);
        self.snapshot_log.clone_from(&old.snapshot_log);
        self.snapshot_log.extend(last.filter(|last| old.snapshot_log.last() != Some(last)));
        self.close_log(&self.snapshots.iter().map(|one| one.id).collect());
        ids
    }

    /// Takes back schemas, partition specs and keys. Only its manifests tell which specs a snapshot
    /// needs, and keys may need each other. So all of those stay if any snapshot is `back`.
    fn take_layout(&mut self, old: &Self, needed: &Needed, back: &BTreeSet<i64>) {
        let snapshots = old.snapshots.iter().filter(|one| back.contains(&one.id));
        let mut schemas = needed.schemas.clone();
        schemas.extend(snapshots.filter_map(|one| find_number(&one.json, "schema-id").ok()));
        let take = |new: &mut Vec<Numbered<'a>>, old: &[Numbered<'a>], is: &dyn Fn(i64) -> bool| {
            let present: BTreeSet<_> = new.iter().map(|one| one.id).collect();
            let back = old.iter().filter(|one| !present.contains(&one.id) && is(one.id.into()));
            new.extend(back.cloned());
            if new.len() > present.len() {
                new.sort_by_key(|one| one.id);
            }
        };
        take(&mut self.schemas, &old.schemas, &|id| schemas.contains(&id));
        let is_used = |id| !back.is_empty() || needed.specs.contains(&id);
        take(&mut self.partition_specs, &old.partition_specs, &is_used);
        for key in old.encryption_keys.iter().filter(|_| !back.is_empty()) {
            if self.encryption_keys.iter().all(|(id, _)| *id != key.0) {
                self.encryption_keys.push(key.clone());
            }
        }
    }

    /// Removes the snapshots of ended holds, unless a branch or tag has them, and sets a guard.
    fn release(&mut self, mut ids: BTreeSet<i64>) {
        self.refs.retain(|name, _| !name.starts_with(GUARD));
        for (name, found) in &self.refs {
            ids.remove(&found.snapshot_id);
            if found.is_branch {
                self.ancestry(name).for_each(|id| _ = ids.remove(&id));
            }
        }
        self.snapshots.retain(|one| !ids.contains(&one.id));
        self.statistics.retain(|(id, _)| !ids.contains(id));
        self.partition_statistics.retain(|(id, _)| !ids.contains(id));
        self.close_log(&self.snapshots.iter().map(|one| one.id).collect());
        self.set_guard();
    }

    /// Begins the day of a guard.
    pub(super) fn set_guard(&mut self) {
        self.refs.retain(|name, _| !name.starts_with(GUARD));
        if let Some(current) = self.current_snapshot_id {
            let end_ms = self.last_updated_ms.saturating_add(GUARD_MS);
            self.refs.insert(format!("{GUARD}{end_ms}"), tag(current));
        }
    }

    /// Cancels the expiry of held snapshots that are heads again, so that their age begins anew.
    pub fn revive_heads(&mut self) {
        if self.holds().next().is_none() {
            return;
        }
        let own = self.refs.iter().filter(|(name, _)| !is_reserved(name));
        for id in own.map(|(_, one)| one.snapshot_id).collect::<Vec<_>>() {
            if let Some(hold) = self.refs.remove(&format!("{RESERVED}{id}")) {
                self.refs.insert(format!("{RESERVED}{id}{ASIDE}"), hold);
            }
        }
    }

    /// Lets the guard follow `main`, or removes it if its time is over.
    pub fn move_guard(&mut self) {
        let (now_ms, current) = (self.last_updated_ms, self.current_snapshot_id);
        self.refs.retain(|name, found| {
            let Some(end_ms) = name.strip_prefix(GUARD) else { return true };
            found.snapshot_id = current.unwrap_or_default();
            current.is_some() && end_ms.parse().is_ok_and(|end_ms: i64| now_ms < end_ms)
        });
    }
}
