//! The requests and answers of the clients of branches, and the invariants that follow from them.
//! Times are the moments of the context. The number of a mark is the time of its beginning.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::reading::Lake;
use super::{PAIR, Side, renamed_table_of, table_of};

/// A commit that was not refused.
pub(super) struct Mark {
    pub branch: Option<String>,
    /// True if the commit also writes a table that the branch has created for it.
    pub has_table: bool,
    /// The time of the acknowledgement.
    pub acknowledged: Option<u64>,
}

/// A rename or a purge of the table of a mark that was not refused.
pub(super) struct Removal {
    pub branch: Option<String>,
    pub is_rename: bool,
    pub began: u64,
    pub acknowledged: Option<u64>,
    /// The time from which the lake must show the removal.
    pub published: Option<u64>,
}

impl Removal {
    fn precedes(&self, side: Side<'_>, time: u64) -> bool {
        self.branch.as_deref() == side && self.acknowledged.is_some_and(|at| at < time)
    }
}

/// The merges of one branch.
#[derive(Default)]
struct Merges {
    /// The number of those that were not acknowledged, and so may take effect at any time.
    open: u64,
    /// The time of the last acknowledgement.
    last: u64,
}

/// The knowledge of all clients.
#[derive(Default)]
pub(crate) struct Record {
    /// The branches that may exist, and those that surely do.
    pub(super) names: Vec<String>,
    pub(super) open: Vec<String>,
    pub(super) marks: BTreeMap<u64, Mark>,
    /// The marks that the lake must have from now on.
    pub(super) published: BTreeSet<u64>,
    /// The marks in each data file.
    pub(super) files: BTreeMap<String, Vec<u64>>,
    /// The files that must go with their branch unless they are merged.
    pub(super) mortal: BTreeSet<String>,
    /// The removals by their marks.
    pub(super) removals: BTreeMap<u64, Removal>,
    /// `Before` and `Undo` of the last merge of each branch.
    pub(super) undos: BTreeMap<String, (String, String)>,
    /// The time of each acknowledged restore, its table, and the only mark of that table.
    pub(super) restored: Vec<(u64, String, u64)>,
    merges: BTreeMap<String, Merges>,
}

pub(super) fn is_of_branch(file: &str) -> bool {
    file.contains("/quorate.branches/")
}

impl Record {
    /// Records the data file of a new snapshot for a loaded table.
    pub(super) fn write(&mut self, table: &Value, snapshot: i64, marks: Vec<u64>) {
        let folder = table["metadata"]["location"].as_str().expect("a table has a location");
        let file = format!("{folder}/data/{snapshot}.parquet");
        // After a late answer, the first file of a life may come when that life is swept already.
        // A life with a metadata file is not, because such files do not age among the faults.
        let document = table["metadata-location"].as_str().unwrap_or_default();
        // The file that a load writes, with a UUID of version 8, may be late too.
        let is_committed = document.rsplit('-').nth(2).is_some_and(|part| part.starts_with('4'));
        if is_of_branch(folder) && document.starts_with(folder) && is_committed {
            self.mortal.extend([file.clone(), document.to_owned()]);
        }
        self.files.insert(file, marks);
    }

    pub(super) fn acknowledge(&mut self, number: u64, now: u64) {
        let mark = self.marks.get_mut(&number).expect("a commit begins before its answer");
        mark.acknowledged = Some(now);
        self.published.extend(mark.branch.is_none().then_some(number));
    }

    /// Returns the last mark whose table is written, and may be on this side.
    pub(super) fn removable(&self, side: Side<'_>) -> Option<u64> {
        self.marks.iter().rev().find_map(|(number, mark)| {
            let is_own = mark.branch.as_deref() == side && mark.acknowledged.is_some();
            let has_table = mark.has_table && !self.removals.contains_key(number);
            (has_table && (is_own || self.published.contains(number))).then_some(*number)
        })
    }

    pub(super) fn acknowledge_removal(&mut self, number: u64, now: u64) {
        let removal = self.removals.get_mut(&number).expect("a removal begins before its answer");
        removal.acknowledged = Some(now);
        removal.published = removal.branch.is_none().then_some(now);
    }

    /// Returns whether a merge so far may publish a change that begins on a branch at this time.
    pub(super) fn may_be_merged(&self, branch: &str, time: u64) -> bool {
        self.merges.get(branch).is_some_and(|merges| merges.open > 0 || merges.last > time)
    }

    /// Returns the marks that were acknowledged on a branch.
    pub(super) fn acknowledged_on(&self, branch: &str) -> BTreeSet<u64> {
        self.acknowledged_before(branch, u64::MAX).collect()
    }

    fn acknowledged_before(&self, branch: &str, time: u64) -> impl Iterator<Item = u64> {
        let own = self.marks.iter().filter(move |(_, it)| it.branch.as_deref() == Some(branch));
        own.filter(move |(_, it)| it.acknowledged.is_some_and(|at| at < time)).map(|(at, _)| *at)
    }

    pub(super) fn begin_merge(&mut self, branch: &str) {
        self.merges.entry(branch.to_owned()).or_default().open += 1;
    }

    /// Records the acknowledgement of a merge.
    pub(super) fn end_merge(&mut self, branch: &str, began: u64, now: u64) {
        let merges = self.merges.get_mut(branch).expect("a merge begins before its answer");
        *merges = Merges { open: merges.open - 1, last: now };
        let due: Vec<_> = self.acknowledged_before(branch, began).collect();
        self.published.extend(due);
        for removal in self.removals.values_mut().filter(|it| it.precedes(Some(branch), began)) {
            removal.published = removal.published.or(Some(now));
        }
    }

    /// Checks the sorted marks of a table of the pair. `due` was known when the read began.
    pub(super) fn check_table(
        &self,
        side: Side<'_>,
        marks: &[u64],
        due: &BTreeSet<u64>,
    ) -> Result<(), String> {
        let lacks = |number: &u64| marks.binary_search(number).is_err();
        if let Some(number) = due.iter().copied().find(lacks) {
            return Err(format!("has lost the mark {number}"));
        } else if let Some(twice) = marks.windows(2).find(|two| two[0] == two[1]) {
            return Err(format!("has the mark {} twice", twice[0]));
        }
        for number in marks {
            let mark = self.marks.get(number);
            let mark = mark.ok_or_else(|| format!("has the refused mark {number}"))?;
            let Some(branch) = mark.branch.as_deref() else { continue };
            if side != Some(branch) && !self.may_be_merged(branch, *number) {
                return Err(format!("has the mark {number} of {branch}, which nobody has merged"));
            } else if let Some(earlier) = self.acknowledged_before(branch, *number).find(lacks) {
                return Err(format!("has the mark {number} of {branch}, but not {earlier}"));
            }
        }
        Ok(())
    }

    /// Checks the marks of all tables of the lake at one position. Returns events for the report.
    pub(super) fn check_lake(
        &mut self,
        lake: &Lake,
        due: &BTreeSet<u64>,
        began: u64,
    ) -> Result<Vec<&'static str>, String> {
        let marks_of = |name: &str| lake.get(name).cloned().unwrap_or_default();
        let (marks, mut events) = (marks_of(PAIR[0]), BTreeSet::new());
        self.check_table(None, &marks, due)?;
        let mut is_whole = marks == marks_of(PAIR[1]);
        for (number, mark) in self.marks.iter().filter(|(_, mark)| mark.branch.is_some()) {
            let is_merged = marks.contains(number);
            let own = (is_merged && mark.has_table).then_some(*number);
            let (table, mut renamed) = (table_of(*number), None);
            match self.removals.get(number).filter(|_| is_merged) {
                Some(removal) if !lake.contains_key(&table) => {
                    events.insert(self.check_removed(&table, removal)?);
                    renamed = own.filter(|_| removal.is_rename);
                }
                Some(removal) if self.is_due(removal, &marks, began) => {
                    return Err(format!("still has {table}, which was renamed or dropped"));
                }
                _ => is_whole &= marks_of(&table) == own.as_slice(),
            }
            is_whole &= marks_of(&renamed_table_of(*number)) == renamed.as_slice();
            events.extend(is_merged.then_some("branches: merged marks read in the lake"));
            events.extend(own.map(|_| "branches: merged new tables read"));
        }
        for (_, table, mark) in self.restored.iter().filter(|(at, ..)| *at < began) {
            if marks_of(table) != [*mark] {
                return Err(format!("has not just the mark {mark} in the restored table {table}"));
            }
            events.insert("branches: restored tables read");
        }
        self.published.extend(marks);
        is_whole.then(|| Vec::from_iter(events)).ok_or_else(|| "has a part of a merge".to_owned())
    }

    /// Checks that the lake may show a removal. Returns an event for the report.
    fn check_removed(&self, table: &str, removal: &Removal) -> Result<&'static str, String> {
        match &removal.branch {
            None => Ok("branches: renames and purges in the lake read"),
            Some(branch) if !self.may_be_merged(branch, removal.began) => {
                Err(format!("has lost {table} by {branch}, which nobody has merged"))
            }
            Some(_) if removal.is_rename => Ok("branches: merged renames read"),
            Some(_) => Ok("branches: merged purges read"),
        }
    }

    /// Returns whether a read of the lake that has found these marks must show a removal.
    fn is_due(&self, removal: &Removal, marks: &[u64], began: u64) -> bool {
        removal.published.is_some_and(|at| at < began)
            || marks.iter().any(|it| removal.precedes(self.marks[it].branch.as_deref(), *it))
    }
}
