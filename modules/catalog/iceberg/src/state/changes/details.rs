//! Finds the details of a change that only a comparison with the state shows.
//!
//! Each applied change becomes an event of `quorate.changes`. [`Details`] has the members that the
//! command does not state, such as `added-columns` or `moved-refs`. A *ref* is an Iceberg branch or
//! tag of one table.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::ReadStore;

use super::NAMES_MAX;
use crate::format::metadata::retained_snapshots::RetainedSnapshots;
use crate::format::metadata::summary_extension::RefList;
use crate::format::metadata::{Column, Extent, Summary, columns};
use crate::state::history::find;
use crate::state::history::notes::TABLE_REFS;
use crate::state::history::rows::{self, NewCounts};
use crate::state::model::{Definition, Object};

/// The members of an event besides those of an [`Event`](super::Event).
#[derive(Default)]
pub struct Details {
    pub counts: NewCounts,
    /// The snapshot that a rollback leaves.
    pub(super) previous: Option<i64>,
    /// The number of rows after a rollback.
    pub(super) rows: Option<u64>,
    /// Lists of names, by member.
    pub(super) names: BTreeMap<&'static str, Vec<String>>,
}

impl Details {
    /// Names the changed properties of a warehouse or namespace.
    pub fn of_properties<'n>(names: impl Iterator<Item = &'n str>) -> Self {
        let mut details = Self::default();
        names.for_each(|name| details.add("changed-properties", name));
        details
    }

    /// Compares a commit with the table or view whose history the commit continues.
    pub fn of_commit(
        store: &dyn ReadStore,
        old: Option<(&Object, &Definition)>,
        summary: &Summary,
    ) -> Self {
        // For each snapshot, the number of rows that its delete files hide.
        let counts = rows::of_commit(store, old.map(|(object, _)| object), summary);
        let mut details = Self { counts, ..Self::default() };
        let Some((object, definition)) = old else { return details };

        // The id under which the table's snapshots are stored, and the number ever added there.
        let (history, snapshots) = object.history;
        if summary.operation == "rollback" {
            details.previous = object.current;
            details.rows = summary.current.map_or(Some(0), |id| {
                let deleted = details.counts.get(&id).copied().unwrap_or_default();
                deleted.total_rows(&find(store, history, id)?.snapshot)
            });
        }

        // The commit has asked to remove these snapshots, but a point in time still needs them.
        for id in summary.carried::<RetainedSnapshots>().unwrap_or_default().ids {
            details.add("held-snapshots", &id.to_string());
        }

        // A long list of columns is not compared, because that would take too much *fuel*, the
        // budget of work for applying a command. Nor is a stored list that was shortened, as
        // `extent` tells: the columns that it lacks would look new.
        if let Some(new) = summary.columns.as_ref().filter(|new| !columns::is_long(new))
            && matches!(definition.extent, Extent::Whole | Extent::Unknown)
        {
            details.compare_columns(&definition.columns, new, &summary.renamed);
        }

        if let Some(new) = summary.summary_extension().refs.filter(|new| !new.is_too_long) {
            let old = TABLE_REFS.get(store, &history).map(|found| found.list);
            // A table without snapshots has no refs. Otherwise a missing row leaves them unknown.
            let old = old.or((snapshots == 0).then(RefList::default));
            if let Some(old) = old.filter(|old| !old.is_too_long) {
                details.compare_refs(old, new);
            }
        }
        details
    }

    fn compare_columns(&mut self, old: &[Column], new: &[Column], renamed: &[(String, String)]) {
        let old: BTreeMap<_, _> = old.iter().map(|column| (&column.name, column)).collect();
        let renamed: BTreeSet<_> = renamed.iter().map(|(_, name)| name).collect();
        renamed.iter().for_each(|name| self.add("renamed-columns", name));
        for column in new.iter().filter(|column| !renamed.contains(&column.name)) {
            match old.get(&column.name) {
                None => self.add("added-columns", &column.name),
                Some(old) if *old != column => self.add("changed-columns", &column.name),
                Some(_) => {}
            }
        }
    }

    fn compare_refs(&mut self, old: RefList, new: RefList) {
        // With `None`, the list leaves out `main`.
        let mut old = old.with_main(None);
        for (name, new) in new.with_main(None) {
            match old.remove(&name) {
                None if new.is_tag => self.add("created-tags", &name),
                None => self.add("created-branches", &name),
                Some(old) if old.snapshot != new.snapshot => self.add("moved-refs", &name),
                Some(_) => {}
            }
        }
        old.keys().for_each(|name| self.add("dropped-refs", name));
    }

    /// Adds a name to a member's list, unless the list is full.
    fn add(&mut self, member: &'static str, name: &str) {
        let names = self.names.entry(member).or_default();
        if names.len() < NAMES_MAX {
            names.push(name.to_owned());
        }
    }
}
