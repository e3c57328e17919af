//! The table merge: computes the metadata that a table of the main catalog gets when a branch is
//! merged. `prepare/table_merge.rs` of the Iceberg catalog reads the files and calls this code.
//!
//! Three versions of the table are compared: the *lake* (in the main catalog now), the *base* (when
//! the branch began) and the *fork* (on the branch now). `main` in code font is the table's own
//! Iceberg branch. [`MergeDocuments::route`] chooses where `main` goes, and
//! [`MergeDocuments::merged`] then builds the new metadata.
//!
//! A snapshot of the fork keeps its id only together with its parent, its manifest list and its
//! sequence number. So `main` either [follows](MergeRoute::Follows) the fork, like a fast-forward
//! in Git, and any compaction since the base leaves its ancestry; or `main` gets a [`Replay`], one
//! new snapshot with the fork's appends. Writers and expiry can therefore trust the ancestry as
//! they do after any commit or rollback.

use std::collections::{BTreeMap, BTreeSet};

use super::{Change, Restored, Result, Table};
use crate::metadata::append::{MERGED_FROM, mark};
use crate::metadata::error::conflict;
use crate::metadata::holds::is_reserved;
use crate::metadata::json::{Output, find_number};
use crate::metadata::snapshot::MAIN;
use crate::metadata::{Snapshot, SnapshotFacts, SnapshotRef};

mod columns;
mod parts;
mod replay;

pub use columns::ColumnChanges;
pub use parts::kept_guards;
pub use replay::{Added, Replay};

/// The summary keys that name the [`Donor`] of a merged snapshot.
const BRANCH: &str = "quorate.branch";
const INCARNATION: &str = "quorate.branch-life";
/// The summary key of a staged snapshot, and the key by which a cherry-pick names its source.
const STAGED: &str = "wap.id";
const PICKED: &str = "source-snapshot-id";

/// The branch that is merged.
#[derive(Clone, Copy)]
pub struct Donor<'s> {
    pub name: &'s str,
    /// The number of the incarnation that the merge ends.
    pub incarnation: u64,
}

/// The three versions of a table that a merge compares.
#[derive(Clone, Copy)]
pub struct MergeDocuments<'s, 'a> {
    /// The table in the lake now.
    pub lake: &'s Table<'a>,
    /// The table with which the branch began. The only snapshots are the heads.
    pub base: &'s Table<'a>,
    /// The table on the branch now.
    pub fork: &'s Table<'a>,
    /// True if `main` has other rows in the lake than in the base. A compaction changes no rows.
    pub has_lake_written: bool,
    pub branch: Donor<'s>,
    pub now_ms: i64,
}

/// The snapshot at which `main` ends up after a merge.
pub enum MergeRoute {
    /// `main` stays at the snapshot of the lake.
    Stays,
    /// `main` goes to the snapshot of the fork.
    Follows,
    /// `main` advances to this new snapshot.
    Replays(Snapshot<'static>),
}

/// Merges one value: returns it from the side that has changed it. Two different changes conflict.
fn either<T: PartialEq>([lake, base, fork]: [T; 3], what: &str) -> Result<T> {
    match (lake == base, fork == base || fork == lake) {
        (_, true) => Ok(lake),
        (true, _) => Ok(fork),
        _ => conflict(format!("main and the branch have both changed {what}")),
    }
}

impl<'s, 'a> MergeDocuments<'s, 'a> {
    /// Returns the same part of lake, base and fork, in this order.
    fn each<T>(&self, part: impl Fn(&'s Table<'a>) -> T) -> [T; 3] {
        [self.lake, self.base, self.fork].map(part)
    }

    /// Returns the snapshots by which `main` has advanced on the branch, the oldest first. Returns
    /// `None` if the fork's `main` does not descend from the base's, as after a rollback.
    fn line(&self) -> Result<Option<Vec<SnapshotFacts>>> {
        let mut added: BTreeMap<_, _> = self.fork.snapshots.iter().map(|it| (it.id, it)).collect();
        for inherited in &self.base.snapshots {
            added.remove(&inherited.id);
        }

        // Each visited snapshot is removed, so the walk ends even if the parents form a cycle.
        let (mut line, mut at) = (Vec::new(), self.fork.current_snapshot_id);
        while let Some(snapshot) = at.and_then(|id| added.remove(&id)) {
            let facts = snapshot.facts()?;
            at = facts.parent();
            line.push(facts);
        }

        line.reverse();
        Ok((at == self.base.current_snapshot_id).then_some(line))
    }

    /// Returns the route, or `None` if both sides have advanced, so that a replay is the first
    /// choice. The second choice is [`MergeRoute::Follows`], unless the lake has written.
    ///
    /// # Errors
    /// Fails if the layout of one side conflicts with the other side.
    pub fn route(&self) -> Result<Option<MergeRoute>> {
        let [lake, base, fork] = self.each(|it| it.current_snapshot_id);
        let compacts = |line: Vec<SnapshotFacts>| line.iter().all(|it| it.operation() == "replace");
        let has_branch_written = !self.line()?.is_some_and(compacts);
        self.check_layout(has_branch_written)?;

        let [counters_now, counters_at_base, _] =
            self.each(|it| (it.last_sequence_number, it.next_row_id, it.format_version));
        Ok(if fork == base || fork == lake {
            Some(MergeRoute::Stays)
        } else if lake == base && counters_now == counters_at_base {
            // The lake has used none of the sequence numbers and row ids of the fork's snapshots.
            Some(MergeRoute::Follows)
        } else if has_branch_written {
            None
        } else {
            // The branch has only compacted, so no row is lost if its snapshots are left out.
            Some(MergeRoute::Stays)
        })
    }

    /// Returns the successor of the lake's document, which is at `location`.
    ///
    /// # Errors
    /// Fails with the reason of a conflict.
    pub fn merged(&self, route: MergeRoute, location: &str) -> Result<Restored<Table<'a>>> {
        let Self { lake, base, fork, .. } = *self;
        let mut new = lake.clone();
        let mut warnings = Vec::new();
        let follows = matches!(route, MergeRoute::Follows);
        assert!(!(follows && self.has_lake_written), "the rows of main stay");

        // Move `main`. The snapshots of the fork's other branches and tags come along on any route.
        let followed_head = if follows { fork.current_snapshot_id } else { None };
        let mut added = self.taken(followed_head)?;
        let is_replay = matches!(route, MergeRoute::Replays(_));
        match route {
            MergeRoute::Follows => new.current_snapshot_id = fork.current_snapshot_id,
            MergeRoute::Replays(snapshot) => {
                new.current_snapshot_id = Some(snapshot.id);
                added.push(snapshot);
            }
            MergeRoute::Stays => {
                let head = fork.current_snapshot_id;
                if head != lake.current_snapshot_id && head != base.current_snapshot_id {
                    warnings.push("the compaction on the branch is left out".to_owned());
                }
            }
        }

        // Merge all other parts. The properties can follow the columns only once `new` has its
        // schema.
        new.refs = self.refs(new.current_snapshot_id)?;
        new.properties = parts::properties(self.each(|it| &it.properties), &mut warnings)?;
        let facts = added.iter().map(Snapshot::facts).collect::<Result<Vec<_>>>()?;
        self.take_layout(&mut new, &facts)?;
        self.follow_columns(&mut new)?;

        // Add the snapshots. Statistics come after them, because only those of present snapshots
        // are taken.
        self.check_row_ids(&new, &facts)?;
        let is_moved = new.current_snapshot_id != lake.current_snapshot_id;
        new.receive(&added, is_moved, (self.branch, self.now_ms))?;
        parts::take_files(fork, &mut new);

        // A new tag on the branch may name an inherited snapshot that the lake has expired since.
        let ids = new.snapshot_ids();
        if let Some((name, _)) = new.refs.iter().find(|(_, it)| !ids.contains(&it.snapshot_id)) {
            return conflict(format!("main no longer has the snapshot of {name}"));
        }

        // Find the privileges that the change needs, the parts that it changes, and the warnings.
        let from = if follows { base.current_snapshot_id } else { lake.current_snapshot_id };
        let needs = lake.needs_to_become(&new, from, &facts);
        let parts = self.changed_parts(&new, is_replay);
        if follows {
            warnings.extend(self.warning_for_readers(&facts));
            warnings.extend(super::restore::later::streams(lake, &new)?);
        }

        // End as a commit does, which gives no document if nothing has changed.
        let mut change = Change::of(new, &[], self.now_ms, i64::MIN);
        change.is_changed = !parts.is_empty();
        change.is_layout_changed = parts::layout(lake) != parts::layout(&change.table);
        change.new_properties.clone_from(&change.table.properties);
        change.new_properties.retain(|name, value| lake.properties.get(name) != Some(value));
        let mut document = change.finish(lake.last_updated_ms, location)?;
        if let Some(new) = &mut document {
            // An expiry that has seen the compaction as an ancestor would delete the base's files.
            if lake.current_snapshot_id.is_some_and(|old| new.ancestry(MAIN).all(|id| id != old)) {
                new.set_guard();
            }
            new.move_guard();
            new.revive_heads();
        }

        Ok(Restored { document, needs, warnings, parts })
    }

    /// Returns the snapshots that the merge takes from the fork: those that the branch has added,
    /// and that are still [in use](Table::living). `main` is the fork's head if the lake follows
    /// it.
    fn taken(&self, main: Option<i64>) -> Result<Vec<Snapshot<'a>>> {
        let [present, inherited, _] = self.each(Table::snapshot_ids);
        let mut taken = self.fork.living(main)?;
        taken.retain(|snapshot| !inherited.contains(&snapshot.id));

        let mut known: BTreeSet<_> = inherited.intersection(&present).copied().collect();
        for snapshot in &taken {
            if present.contains(&snapshot.id) {
                return conflict(format!("main has another snapshot with the id {}", snapshot.id));
            }

            // A parent must be taken too, or still be in the lake. Nothing has kept the files of
            // any other parent.
            if let Some(parent) = snapshot.facts()?.parent()
                && !known.contains(&parent)
            {
                return conflict(format!(
                    "the parent {parent} of snapshot {} is gone",
                    snapshot.id
                ));
            }
            known.insert(snapshot.id);
        }
        Ok(taken)
    }

    /// Returns the table's branches and tags after the merge.
    fn refs(&self, main: Option<i64>) -> Result<BTreeMap<String, SnapshotRef>> {
        let mut refs = self.lake.refs.clone();
        let names = self.base.refs.keys().chain(self.fork.refs.keys());
        for name in names.filter(|name| *name != MAIN && !is_reserved(name)) {
            let what = format!("the table's branch or tag {name}");
            match either(self.each(|it| it.refs.get(name)), &what)? {
                Some(found) => refs.insert(name.clone(), found.clone()),
                None => refs.remove(name),
            };
        }

        // The route has decided the snapshot of `main`. Only its retention is left to merge.
        refs.remove(MAIN);
        if let Some(id) = main {
            let at_head = |table: &Table<'_>| {
                let mut found = table.refs.get(MAIN).cloned().unwrap_or(SnapshotRef::branch(id));
                found.snapshot_id = id;
                found
            };
            refs.insert(MAIN.to_owned(), either(self.each(at_head), "the retention of main")?);
        }
        Ok(refs)
    }

    /// Fails if `added` has row ids that the lake has given to rows which a head of `new` keeps.
    fn check_row_ids(&self, new: &Table<'_>, added: &[SnapshotFacts]) -> Result<()> {
        // Both sides have counted on from the base, so both may have given out these ids.
        let shared = self.base.next_row_id..self.lake.next_row_id;
        let uses = |snapshot: &SnapshotFacts| {
            snapshot.operation() != "replace"
                && snapshot.added_rows.is_some_and(|rows| rows > 0)
                && snapshot.first_row_id.is_some_and(|first| shared.contains(&first))
        };
        if !added.iter().any(uses) {
            return Ok(());
        }

        let own = new.refs.iter().filter(|(name, _)| !is_reserved(name));
        for snapshot in self.lake.reached(own.map(|(_, found)| found.snapshot_id)) {
            if uses(&snapshot.facts()?) {
                return conflict("main and the branch have given the same row ids to new rows");
            }
        }
        Ok(())
    }

    /// Returns a warning if following the fork invalidates the position of an incremental reader.
    fn warning_for_readers(&self, added: &[SnapshotFacts]) -> Option<String> {
        let used = 1..=self.lake.last_sequence_number;
        let what = if self.lake.current_snapshot_id != self.base.current_snapshot_id {
            "the merge undoes a compaction in main"
        } else if added.iter().any(|one| used.contains(&one.sequence_number)) {
            "the snapshots have sequence numbers that the main catalog has used outside of the \
             table's ref main"
        } else {
            return None;
        };
        Some(format!("{what}. Incremental readers must go back to where the branch began"))
    }

    /// Names the parts of the table that the merge changes, as `EXPLAIN MERGE` shows them.
    fn changed_parts(&self, new: &Table<'a>, is_replay: bool) -> Vec<&'static str> {
        let (lake, mut parts) = (self.lake, self.lake.parts_for(new));
        if is_replay {
            // A replay moves `main`, so the first part is "rows".
            parts[0] = "appends";
        }

        let has_more = new.snapshots.len() > lake.snapshots.len();
        let further = [
            ("format", lake.format_version != new.format_version),
            ("staged snapshots", has_more && parts.is_empty()),
            ("statistics", !has_more && parts::files(lake) != parts::files(new)),
        ];
        parts.extend(further.into_iter().filter_map(|(name, differs)| differs.then_some(name)));
        parts
    }
}

impl<'a> Table<'a> {
    /// Returns the first metadata in the lake of a table that a branch has created. Location and
    /// properties are still those on the branch.
    ///
    /// # Errors
    /// Fails if a snapshot is invalid.
    pub fn transplanted(&self, branch: Donor<'_>, now_ms: i64) -> Result<Self> {
        let mut new = Self {
            snapshots: Vec::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
            statistics: Vec::new(),
            partition_statistics: Vec::new(),
            ..self.clone()
        };
        new.refs.retain(|name, _| !is_reserved(name));

        new.receive(&self.living(self.current_snapshot_id)?, true, (branch, now_ms))?;
        parts::take_files(self, &mut new);
        Ok(new)
    }

    /// Returns the snapshots that merges have added, each with the incarnation of its [`Donor`].
    pub fn merged_snapshots(&self) -> impl Iterator<Item = (i64, u64)> {
        let marked = self.snapshots.iter().filter(|one| one.json.contains(INCARNATION));
        marked.filter_map(|one| {
            Some((one.id, one.facts().ok()?.summary.get(INCARNATION)?.parse().ok()?))
        })
    }

    fn snapshot_ids(&self) -> BTreeSet<i64> {
        self.snapshots.iter().map(|one| one.id).collect()
    }

    /// Returns some snapshots and their ancestors, in the order of the document.
    fn reached(&self, heads: impl Iterator<Item = i64>) -> Vec<Snapshot<'a>> {
        let mut others: BTreeMap<_, _> = self.snapshots.iter().map(|one| (one.id, one)).collect();
        for mut at in heads.map(Some) {
            while let Some(one) = at.and_then(|id| others.remove(&id)) {
                at = find_number(&one.json, "parent-snapshot-id").ok();
            }
        }
        self.snapshots.iter().filter(|one| !others.contains_key(&one.id)).cloned().collect()
    }

    /// Returns the history of `main`, of the other branches and tags, and of the staged snapshots
    /// that wait to be published. The remaining snapshots were rolled back.
    fn living(&self, main: Option<i64>) -> Result<Vec<Snapshot<'a>>> {
        let mut staged = BTreeSet::new();
        let may_be_staged_or_picked = |snapshot: &&Snapshot<'a>| {
            [STAGED, PICKED].iter().any(|key| snapshot.json.contains(key))
        };
        for snapshot in self.snapshots.iter().filter(may_be_staged_or_picked) {
            let summary = snapshot.facts()?.summary;
            if summary.contains_key(STAGED) {
                staged.insert(snapshot.id);
            }
            // A cherry-pick has published its source.
            if let Some(source) = summary.get(PICKED).and_then(|id| id.parse::<i64>().ok()) {
                staged.remove(&source);
            }
        }
        // A snapshot that has ever been current was published too.
        for (_, id) in &self.snapshot_log {
            staged.remove(id);
        }

        let others = self.refs.iter().filter(|(name, _)| *name != MAIN && !is_reserved(name));
        Ok(self.reached(others.map(|(_, found)| found.snapshot_id).chain(staged).chain(main)))
    }

    /// Adds snapshots with the time of the merge. With their own times, they would appear in the
    /// past of the table for engines that travel by these times, and might expire at once.
    fn receive(
        &mut self,
        added: &[Snapshot<'_>],
        is_moved: bool,
        (branch, now_ms): (Donor<'_>, i64),
    ) -> Result<()> {
        // The snapshot log must stay in order, even if a writer's clock was ahead.
        let logged_ms = self.snapshot_log.last().map_or(i64::MIN, |(time, _)| *time);
        let earliest_ms = logged_ms.saturating_add(1);
        let now_ms = now_ms.max(self.last_updated_ms).max(earliest_ms);

        // The last snapshot gets `now_ms`, and each one before it a millisecond less.
        for (snapshot, followers) in added.iter().zip((0..added.len() as u64).rev()) {
            let SnapshotFacts { mut summary, sequence_number, first_row_id, added_rows, .. } =
                snapshot.facts()?;
            summary.entry(MERGED_FROM.to_owned()).or_insert_with(|| mark(&snapshot.json));
            summary.insert(BRANCH.to_owned(), branch.name.to_owned());
            summary.insert(INCARNATION.to_owned(), branch.incarnation.to_string());

            let time_ms = now_ms.saturating_sub_unsigned(followers).max(earliest_ms);
            let time = |out: &mut Output| out.field("timestamp-ms").number(time_ms);
            self.snapshots.push(snapshot.restated(summary, &["timestamp-ms"], time)?);

            // Later commits must not use the numbers of this snapshot again.
            self.last_sequence_number = self.last_sequence_number.max(sequence_number);
            if let Some((first, rows)) = first_row_id.zip(added_rows)
                && self.format_version > 2
            {
                self.next_row_id = self.next_row_id.max(first.saturating_add(rows));
            }
        }

        // Only the head enters the log, because the others were never current in the lake.
        self.last_updated_ms = now_ms;
        if is_moved && let Some(head) = self.current_snapshot_id {
            self.snapshot_log.push((now_ms, head));
        }
        Ok(())
    }
}
