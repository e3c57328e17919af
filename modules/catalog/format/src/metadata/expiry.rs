//! The snapshots, branches and tags that expire: section "Snapshot Retention Policy" of the table
//! specification.
//!
//! Each rule keeps a snapshot until some time. So one pass finds both what can go now, and when the
//! next one can. Three rules are not in the specification:
//!
//! - The age of a snapshot counts from the time at which it stopped being a head.
//! - A snapshot in no branch stays until it has the maximum age, as in Java's library. It may be
//!   staged, and wait for its audit.
//! - A streaming writer finds its progress by following the parents from the head of its branch. So
//!   its newest snapshot stays, with all later ones.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::versioned;

use super::error::Result;
use super::json::{Output, find_number};
use super::snapshot::{MAIN, Snapshot, SnapshotRef};
use super::streaming::writer;
use super::table::Table;

/// The end of a time that does not end.
pub const FOREVER: i64 = i64::MAX;

/// The limits for branches and tags that have none of their own. Times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// The age up to which snapshots stay.
    pub age_ms: i64,
    /// The number of newest snapshots of a branch that stay.
    pub keep: u32,
    /// The age up to which branches and tags stay, other than `main`.
    pub ref_age_ms: i64,
    /// The time after which a streaming writer counts as ended, if others have written since.
    pub pause_ms: i64,
}

/// The parts of a table that expire at some time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expiry {
    /// The names of the branches and tags.
    pub refs: Vec<String>,
    /// The ids of the snapshots, in the order of the document.
    pub snapshots: Vec<i64>,
    /// The earliest time at which more can expire if the table does not change.
    pub next_ms: Option<i64>,
}

/// The facts about a document of a table by which maintenance decides without reading it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Size {
    /// The size of the document without compression.
    pub bytes: u64,
    /// The number of delete files, if the current snapshot tells it.
    pub delete_files: Option<u64>,
    /// The time of the oldest snapshot. `None` if no policy lets anything expire.
    pub oldest_ms: Option<i64>,
    /// The lowest limit of age that a branch or tag has.
    pub age_ms: Option<i64>,
}
versioned!(struct Size { 1 = { bytes, delete_files, oldest_ms, age_ms } });

/// A snapshot in the graph of parents.
struct SnapshotNode {
    time_ms: i64,
    /// The time from which its age counts. `None` for a head that stays, and if it is not known.
    used_ms: Option<i64>,
    /// The position of the parent, unless that has expired.
    parent: Option<usize>,
    /// The streaming writer that has made it.
    writer: Option<String>,
    /// The last time at which a branch or tag keeps it. `None` if it is in none.
    until_ms: Option<i64>,
}

impl SnapshotNode {
    /// Returns the later of its creation and its last use.
    fn last_ms(&self) -> i64 {
        self.used_ms.map_or(self.time_ms, |used_ms| used_ms.max(self.time_ms))
    }
}

impl Table<'_> {
    /// Returns the facts for maintenance. `bytes` is the size of the document.
    pub fn measure(&self, bytes: usize) -> Size {
        let is_current = |one: &&Snapshot<'_>| Some(one.id) == self.current_snapshot_id;
        let current = self.snapshots.iter().rev().find(is_current);
        let is_bare = current.is_some() && self.snapshots.len() == 1 && self.refs.len() <= 1;
        let ends = self.snapshots.first().into_iter().chain(self.snapshots.last());
        let times = ends.filter_map(|one| find_number(&one.json, "timestamp-ms").ok());
        let ages = self.refs.values().flat_map(|one| [one.max_snapshot_age_ms, one.max_ref_age_ms]);
        Size {
            bytes: bytes as u64,
            delete_files: current.and_then(|one| one.facts().ok()?.count("total-delete-files")),
            oldest_ms: times.min().filter(|_| !is_bare),
            age_ms: ages.flatten().min(),
        }
    }

    /// Returns what expires at `now_ms` if ages count from the creation of snapshots.
    ///
    /// # Errors
    /// Fails if a snapshot is invalid.
    pub fn expiry(&self, policy: &Policy, now_ms: i64) -> Result<Expiry> {
        self.expiry_by_use(policy, now_ms, None)
    }

    /// Returns what expires at `now_ms`. `used_ms` tells when a snapshot stopped being a head.
    pub fn expiry_by_use(
        &self,
        policy: &Policy,
        now_ms: i64,
        used_ms: Option<&dyn Fn(i64) -> i64>,
    ) -> Result<Expiry> {
        let places: BTreeMap<_, _> = self.snapshots.iter().map(|one| one.id).zip(0..).collect();
        let nodes = self.snapshots.iter().map(|snapshot| {
            let parent = find_number(&snapshot.json, "parent-snapshot-id").ok();
            Ok(SnapshotNode {
                time_ms: find_number(&snapshot.json, "timestamp-ms")?,
                used_ms: used_ms.map(|of| of(snapshot.id)),
                parent: parent.and_then(|id| places.get(&id).copied()),
                writer: writer(&snapshot.json)?,
                until_ms: None,
            })
        });
        let mut nodes = nodes.collect::<Result<Vec<_>>>()?;
        let (mut expiry, mut next_ms) = (Expiry::default(), FOREVER);
        // Documents of other catalogs may have a current snapshot without the branch `main`.
        let main = self.current_snapshot_id.map(SnapshotRef::branch);
        let main = main.filter(|main| {
            self.refs.get(MAIN).is_none_or(|known| known.snapshot_id != main.snapshot_id)
        });
        let refs = self.refs.iter().map(|(name, one)| (name.as_str(), one));
        let mut staying = Vec::new();
        for (name, reference) in refs.chain(main.iter().map(|main| (MAIN, main))) {
            let Some(&head) = places.get(&reference.snapshot_id) else { continue };
            let age_ms = reference.max_ref_age_ms.unwrap_or(policy.ref_age_ms);
            let end_ms = if name == MAIN { FOREVER } else { after(nodes[head].time_ms, age_ms) };
            if end_ms < now_ms {
                expiry.refs.push(name.to_owned());
                nodes[head].used_ms = nodes[head].used_ms.map(|_| now_ms);
                continue;
            }
            nodes[head].used_ms = None;
            staying.push((head, reference, end_ms));
        }
        for (head, reference, end_ms) in staying {
            next_ms = next_ms.min(end_ms);
            for (at, until_ms) in self.kept(&nodes, head, reference, policy) {
                nodes[at].until_ms = nodes[at].until_ms.max(Some(until_ms.min(end_ms)));
            }
        }
        for (snapshot, node) in self.snapshots.iter().zip(&nodes) {
            let until_ms = node.until_ms.unwrap_or(after(node.last_ms(), policy.age_ms));
            if until_ms < now_ms {
                expiry.snapshots.push(snapshot.id);
                continue;
            }
            next_ms = next_ms.min(until_ms);
        }
        Ok(Expiry { next_ms: next_ms.checked_add(1), ..expiry })
    }

    /// Returns the positions of the snapshots of a branch or tag, each with the last time at which
    /// that keeps it.
    fn kept(
        &self,
        nodes: &[SnapshotNode],
        head: usize,
        reference: &SnapshotRef,
        policy: &Policy,
    ) -> Vec<(usize, i64)> {
        let age_ms = reference.max_snapshot_age_ms.unwrap_or(policy.age_ms);
        let keep = reference.min_snapshots_to_keep.map_or(policy.keep, i32::unsigned_abs).max(1);
        // Snapshots of other catalogs can name each other in a circle.
        let steps = if reference.is_branch { nodes.len() } else { 1 };
        let chain = std::iter::successors(Some(head), |at| nodes[*at].parent).take(steps);
        let mut until_ms = FOREVER;
        let by_age = chain.zip(0..).map(|(at, depth)| {
            if depth >= keep {
                until_ms = until_ms.min(after(nodes[at].time_ms, age_ms));
            }
            (at, until_ms)
        });
        let mut kept: Vec<_> = by_age.collect();
        let is_merge =
            |at: usize| self.snapshots[at].facts().is_ok_and(|one| one.operation() == "replace");
        let merges = kept.iter().take_while(|(at, _)| is_merge(*at)).count();
        let mut seen = BTreeSet::new();
        let pauses = kept.iter().enumerate().map(|(depth, (at, _))| match &nodes[*at].writer {
            Some(writer) if seen.insert(writer) => match depth <= merges {
                true => FOREVER,
                false => after(nodes[*at].last_ms(), policy.pause_ms),
            },
            _ => i64::MIN,
        });
        let (pauses, mut behind_ms) = (pauses.collect::<Vec<_>>(), i64::MIN);
        // All later snapshots stay as long: engines need an ancestry without gaps.
        for ((at, until_ms), pause_ms) in kept.iter_mut().zip(pauses).rev() {
            let by_use = nodes[*at].used_ms.map_or(i64::MIN, |used_ms| after(used_ms, age_ms));
            behind_ms = behind_ms.max(pause_ms).max(by_use);
            *until_ms = behind_ms.max(*until_ms);
        }
        kept
    }

    /// Removes the documents from the metadata log that were replaced before a time.
    pub fn forget_documents(&mut self, before_ms: i64) {
        let is_old = |json: &str| find_number(json, "timestamp-ms").is_ok_and(|at| at < before_ms);
        let count = self.metadata_log.iter().skip(1).take_while(|next| is_old(next)).count();
        self.metadata_log.drain(..count);
    }
}

impl Expiry {
    /// Returns the request that commits the expiry.
    pub fn request(&self) -> String {
        let mut out = Output::default();
        out.open('{');
        out.field("updates").open('[');
        for name in &self.refs {
            out.open('{');
            out.field("action").string("remove-snapshot-ref");
            out.field("ref-name").string(name);
            out.close('}');
        }
        out.open('{');
        out.field("action").string("remove-snapshots");
        out.field("snapshot-ids").open('[');
        self.snapshots.iter().for_each(|id| out.number(*id));
        out.close(']');
        out.close('}');
        out.close(']');
        out.close('}');
        out.finish()
    }
}

/// Returns the end of an age that begins at a time.
fn after(time_ms: i64, age_ms: i64) -> i64 {
    if age_ms == FOREVER { FOREVER } else { time_ms.saturating_add(age_ms) }
}

crate::shared::times::dated! { Size: oldest_ms; }
