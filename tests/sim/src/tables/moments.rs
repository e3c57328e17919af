//! The earlier states of the tables, and the files that all states need.
//!
//! This model reads no manifest and no undo row. It keeps a copy of the tables after each change,
//! and the writers tell it the files of each snapshot.

use std::collections::{BTreeMap, BTreeSet};

use catalog_iceberg::state::restore::model::{Reach, Step};
use quorate::documents::Location;
use quorate::types::Lsn;

use super::{Dropped, Table, Tables, parse};
use crate::maintenance::RETENTION_MS;
use crate::snapshots::Written;

/// Time for which a dropped table can be recovered, in microseconds.
const RECOVERABLE_US: u64 = 24 * 60 * 60 * 1_000_000;

/// The history of a catalog.
#[derive(Default)]
pub(crate) struct Moments {
    /// True if the catalog has maintenance and history. Otherwise no state is recorded.
    pub is_on: bool,
    /// The time of the log, in microseconds.
    pub time_us: u64,
    /// The number of commands that the catalog has accepted.
    pub commands: u64,
    /// The LSNs of the tags, by name.
    pub tags: BTreeMap<String, u64>,
    /// The files of the writers.
    pub written: Written,
    /// By LSN, the tables after each change.
    pub(super) states: BTreeMap<u64, State>,
}

/// The tables that exist after a change.
pub(super) struct State {
    time_us: u64,
    tables: BTreeMap<String, Head>,
}

/// The UUID of a table, and its current snapshot. No two snapshots have the same files.
type Head = (String, Option<i64>);

impl Tables {
    /// Records the tables after a change at this LSN.
    pub(super) fn record(&mut self, lsn: Lsn) {
        if self.moments.is_on {
            let live = self.tables.iter().filter(|(_, table)| table.dropped.is_none());
            let live =
                live.map(|(uuid, table)| (table.name.clone(), (uuid.clone(), table.current)));
            let state = State { time_us: self.moments.time_us, tables: live.collect() };
            self.moments.states.insert(lsn.0, state);
        }
    }

    /// Returns the LSNs of the last changes, the newest first.
    pub fn last_changes(&self, count: usize) -> Vec<u64> {
        self.moments.states.keys().rev().take(count).copied().collect()
    }

    /// Returns the tables of a moment by name, without those that were erased from it.
    pub fn at(&self, lsn: u64) -> BTreeMap<&str, &Head> {
        let state = self.moments.states.range(..=lsn).next_back();
        let all = state.into_iter().flat_map(|(_, state)| &state.tables);
        let shown = all.filter(|(_, head)| self.tables[&head.0].erased_before <= lsn);
        shown.map(|(name, head)| (name.as_str(), head)).collect()
    }

    /// Returns whether the change at this LSN is within the retention, also for a frontend whose
    /// clock shows `clock_ms`.
    pub fn is_retained(&self, lsn: u64, clock_ms: u64) -> bool {
        let now_us = self.moments.time_us.max(clock_ms * 1000);
        let state = self.moments.states.get(&lsn);
        state.is_some_and(|state| state.time_us + RETENTION_MS * 1000 > now_us)
    }

    /// Gives tables the names and the snapshots of a moment.
    pub(super) fn restore(&mut self, lsn: Lsn, step: Step) -> Result<(), String> {
        let (Some(restore), Some(_)) = (step.first, step.last) else {
            return Err("a restore of a few tables takes several steps".to_owned());
        };
        let moment = restore.at.lsn;
        let then = self.at(moment).into_iter();
        let then: BTreeMap<_, _> = then
            .map(|(name, (uuid, current))| (uuid.clone(), (name.to_owned(), *current)))
            .collect();
        let swaps: Vec<_> = step.rewound.into_iter().filter_map(|one| one.swap).collect();
        let time_us = self.moments.time_us;
        for (uuid, table) in &mut self.tables {
            let wanted = then.get(uuid);
            let (rewinds, moves) = match &restore.reach {
                Reach::Below(_) => (true, true),
                Reach::Table { name, .. } => {
                    let has_it = table.dropped.is_none() && table.name == *name;
                    // If another table had the name, this one gives it up and keeps its content.
                    let owner = then.iter().find(|(_, (earlier, _))| earlier == name);
                    (owner.map_or(has_it, |(owner, _)| owner == uuid), has_it)
                }
            };
            if moment < table.erased_before || !(rewinds || moves) {
                continue;
            }
            let Some((name, current)) = wanted else {
                table.dropped.get_or_insert(Dropped { lsn: lsn.0, time_us, purge: false });
                continue;
            };
            (table.name, table.dropped) = (name.clone(), None);
            if rewinds && table.current != *current {
                if swaps.iter().all(|swap| swap.uuid != *uuid) {
                    return Err(format!("a restore to LSN {moment} leaves out {table:?}"));
                }
                table.current = *current;
            }
        }
        // The retention is short, so a tag keeps the way back for some days.
        let before = lsn.0 - 1;
        self.moments.tags.insert(format!("before_restore_{before}"), before);
        swaps.into_iter().try_for_each(|swap| self.swap(lsn, swap))
    }

    /// Removes a table from all earlier moments, and purges it if it is dropped.
    pub(super) fn erase(&mut self, lsn: Lsn, id: u64, name: &str) -> Result<(), String> {
        // Ids grow with the time of creation, and a command names them in their order.
        let table = self.identify(id, name, |table| Some(u64::MAX - table.created))?;
        (table.erased_before, table.is_purged) = (lsn.0, table.dropped.is_some());
        Ok(())
    }

    /// Returns the moments that must be readable, each with the reason.
    fn kept(&self) -> Vec<(u64, String)> {
        let Moments { time_us, tags, states, .. } = &self.moments;
        let mut kept: Vec<_> = tags.iter().map(|(tag, lsn)| (*lsn, format!("tag {tag}"))).collect();
        // A state lasts until the next change.
        for (lsn, next) in states.keys().rev().skip(1).zip(states.values().rev()) {
            if next.time_us + RETENTION_MS * 1000 <= *time_us {
                break;
            }
            kept.push((*lsn, "the retention".to_owned()));
        }
        kept
    }

    /// Looks among the needed files for one that `is_sought`. Returns it with the reason why it is
    /// needed.
    pub fn find_needed(&self, is_sought: impl Fn(&str) -> bool) -> Option<String> {
        let mut seen = BTreeSet::new();
        let mut find = |table: &Table, snapshots: &[i64]| {
            if is_sought(&table.document) {
                return Some(format!("{}, the newest metadata file", table.document));
            }
            snapshots.iter().filter(|id| seen.insert(**id)).find_map(|id| {
                let file = self.moments.written.files(*id).find(|file| is_sought(file))?;
                Some(format!("{file} of snapshot {id}"))
            })
        };
        let now_us = self.moments.time_us;
        let is_recent = |dropped: Dropped| now_us < dropped.time_us + RECOVERABLE_US;
        for table in self.tables.values() {
            if !table.is_purged
                && table.dropped.is_none_or(is_recent)
                && let Some(file) = find(table, &table.snapshots)
            {
                return Some(format!("{file}, which {table:?} needs"));
            }
        }
        for (lsn, reason) in self.kept() {
            for (name, (uuid, current)) in self.at(lsn) {
                if let Some(file) = find(&self.tables[uuid], current.as_slice()) {
                    return Some(format!(
                        "{file}, which {reason} needs for {name} at LSN {lsn}; at {now_us} us of \
                         the log, that table is {:?}",
                        self.tables[uuid]
                    ));
                }
            }
        }
        None
    }

    /// Checks the warehouse when no moment is kept any more, and maintenance has no work left.
    ///
    /// # Errors
    /// A message if an old snapshot, a file that nothing needs, or a purged table is left.
    pub fn check_garbage(&self) -> Result<(), String> {
        let stored = self.stored.all();
        for table in self.tables.values() {
            let files = table.snapshots.iter().flat_map(|id| self.moments.written.files(*id));
            let mut own = files.map(parse).collect::<Result<BTreeSet<Location>, _>>()?;
            own.extend(self.tree(&table.document)?);
            let folder = parse(&table.folder)?;
            let is_garbage = |file: &&Location| match table.dropped {
                None => file.is_in(&folder) && !own.contains(*file),
                Some(dropped) => (dropped.purge || table.is_purged) && own.contains(*file),
            };
            if table.dropped.is_none() && table.snapshots != table.current.as_slice() {
                return Err(format!("old snapshots of {table:?} do not expire"));
            }
            if let Some(file) = stored.keys().find(is_garbage) {
                return Err(format!("maintenance leaves the garbage {file} of {table:?}"));
            }
        }
        Ok(())
    }
}
