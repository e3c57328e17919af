//! The facts about a change that only bound rules need. Other tables' commands do not have them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Codec, codec, versioned};

use super::holds::is_reserved;
use super::long_values::LongValues;
use super::snapshot::{MAIN, SnapshotRef};
use super::structure::Structure;
use super::summary::cut;
use super::{Commit, Summary, Table};

/// The number of snapshots that a rule gets: the newest ones.
pub const SNAPSHOTS_MAX: usize = 256;
/// The size of their summaries together, in bytes.
const SUMMARIES_BYTES_MAX: usize = 128 << 10;
/// The number of branches and tags that change, and their size in bytes.
const MOVES_MAX: usize = 1000;
const MOVES_BYTES_MAX: usize = 64 << 10;

/// The facts about a change that neither its summary nor the state has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evidence {
    /// The names of the updates of a commit, each once.
    pub updates: Vec<String>,
    /// The branches and tags that change; `None` if they are unknown or too many.
    pub moves: Option<Vec<Move>>,
    /// The whole summaries of the newest added snapshots, as many as fit.
    pub summaries: BTreeMap<i64, BTreeMap<String, String>>,
    /// The structure before the change, if the state lacks it.
    pub before: Option<Structure>,
}
versioned!(struct Evidence { 1 = { updates, moves, summaries, before } });

/// A branch or tag that changes. With equal snapshots, only its limits for expiry do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    pub name: String,
    pub is_tag: bool,
    pub from: Option<i64>,
    pub to: Option<i64>,
}
codec!(struct Move { name, is_tag, from, to });

impl Move {
    pub fn of_main(from: Option<i64>, to: Option<i64>) -> Self {
        Self { name: MAIN.to_owned(), is_tag: false, from, to }
    }
}

impl Evidence {
    /// Compares two documents of a table. `old` is `None` if the table is new.
    pub fn of_table(old: Option<&Table<'_>>, new: &Table<'_>, summary: &Summary) -> Self {
        let mut bytes = 0;
        let summaries = summary.added.iter().rev().take(SNAPSHOTS_MAX).map_while(|added| {
            let whole = new.snapshot(added.id).ok()??.facts().ok()?.summary;
            let pairs: BTreeMap<_, _> = whole.iter().map(|(key, it)| (cut(key), cut(it))).collect();
            bytes += pairs.pack().len();
            (bytes <= SUMMARIES_BYTES_MAX).then_some((added.id, pairs))
        });
        let moves = moves(old.map_or(&BTreeMap::new(), |old| &old.refs), &new.refs);
        Self { moves, summaries: summaries.collect(), ..Self::default() }
    }

    /// Notes the names of the updates.
    pub fn name_updates(&mut self, commit: &Commit<'_>) {
        let mut seen = BTreeSet::new();
        let names = commit.updates.iter().map(|update| update.action);
        self.updates = names.filter(|name| seen.insert(*name)).map(str::to_owned).collect();
    }
}

/// A tag that becomes a branch, or the reverse, is dropped and created.
fn moves(
    old: &BTreeMap<String, SnapshotRef>,
    new: &BTreeMap<String, SnapshotRef>,
) -> Option<Vec<Move>> {
    let names = old.keys().chain(new.keys());
    let names = names.filter(|name| old.get(*name) != new.get(*name) && !is_reserved(name));
    let mut moves = Vec::new();
    for name in names.collect::<BTreeSet<_>>() {
        for is_tag in [false, true] {
            let [from, to] = [old, new].map(|all| {
                all.get(name).filter(|one| one.is_branch != is_tag).map(|one| one.snapshot_id)
            });
            moves.extend(from.or(to).map(|_| Move { name: name.clone(), is_tag, from, to }));
        }
    }
    (moves.len() <= MOVES_MAX && moves.pack().len() <= MOVES_BYTES_MAX).then_some(moves)
}

impl Summary {
    /// Returns whether the change was prepared while no rule was bound.
    pub fn lacks_evidence(&self) -> bool {
        self.has_facts() && !self.carries::<Evidence>()
    }

    /// Leaves out the large facts for rules, so that they make no command too large. Rules then
    /// lack these members, and the next commit brings the structure again.
    pub fn lighten(&mut self) {
        if self.carries::<Structure>() {
            self.carry(&Structure::default());
        }
        if self.carries::<LongValues>() {
            self.carry(&LongValues::default());
        }
        if let Some(Evidence { updates, moves, .. }) = self.carried() {
            self.carry(&Evidence { updates, moves, ..Evidence::default() });
        }
    }
}
