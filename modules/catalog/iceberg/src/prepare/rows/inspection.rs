//! Finds the data files that `main` gains, and the verdicts on their rows.
//!
//! The new files are in the manifests that the new head has and the old head lacks. That holds for
//! any move of `main`, such as an append or a rollback. A file with failing rows does not yet prove
//! that the change breaks a rule: the rows may be copies of older rows, or the change may delete
//! them again. The removed manifests and the delete manifests tell that, and are read only if they
//! can change the result.
//!
//! `check_rows` makes an [`Inspection`] for a change and runs it with groups of tests. The tests
//! see only the statistics in manifests, and no data file is read. [`Excuses`] are the facts that
//! turn a broken test into an unknown verdict, or show that a file is not new.
//!
//! An `Entry` describes one manifest of a list; its `files` count the added, existing and deleted
//! ones. `name_of` gives a digest of a path. A `Spread` has the statistics of one column, and a
//! `Leaf` is such a column. `Cold` means that a thin table lacks a snapshot that is needed.

use std::collections::{BTreeMap, BTreeSet};

use quorate_avro::lists::Entry;
use quorate_avro::manifests::{EXISTING, File};

use super::manifest_reader::{ManifestReader, file_name};
use crate::format::appends::name_of;
use crate::format::metadata::{Cold, Table};
use crate::format::rows::condition::Test;
use crate::format::rows::statistics::{Spread, Statistics};
use crate::format::rows::{Leaf, Verdict};
use crate::prepare::appends::Halt;
use crate::prepare::stray_deletes::DUCKDB_DELETED_PATH;

/// The greatest number of parents that are followed to learn whether one head descends from
/// another.
const STEPS_MAX: usize = 10_000;
/// The id of the column in which position deletes name their data file, and DuckDB's id for that.
const DELETED_PATH: [i64; 2] = [2_147_483_546, DUCKDB_DELETED_PATH];

/// The operations of some snapshots by id.
type SnapshotOperations = BTreeMap<i64, String>;

/// A move of `main` that may bring rows.
pub struct Inspection {
    /// The manifest list of the new head, and then that of the old head if there is one. `None` if
    /// a head is encrypted or has no list.
    lists: Option<Vec<String>>,
    /// The snapshots after the old head, if the new head descends from the old head.
    steps: Option<SnapshotOperations>,
}

/// The manifests in which two snapshots differ.
struct Difference {
    data: Vec<Entry>,
    deletes: Vec<Entry>,
    /// The manifests of data files that only the old snapshot has.
    gone: Vec<Entry>,
}

/// The facts by which failing rows in a new manifest may be no fault of the change.
#[derive(Default)]
struct Excuses {
    /// The digests of the files that are not new, but have only moved from a removed manifest into
    /// a new one.
    kept: BTreeSet<u64>,
    /// True if a removed manifest was unreadable, so that `kept` may be incomplete.
    is_partial: bool,
    /// The statistics of the removed files, by column.
    removed: BTreeMap<i64, Spread>,
    /// The highest sequence number of the new deletes for a data file, by the file's digest. `None`
    /// stands for any file.
    deletes: BTreeMap<Option<u64>, i64>,
}

/// Returns the snapshots after `from` up to `to`, if `to` descends from `from`.
fn steps(table: &Table<'_>, from: i64, mut to: i64) -> Result<Option<SnapshotOperations>, Cold> {
    let mut steps = SnapshotOperations::new();
    for _ in 0..=STEPS_MAX {
        if to == from {
            return Ok(Some(steps));
        }
        let Some(facts) = table.snapshot(to)?.and_then(|one| one.facts().ok()) else { break };
        let Some(parent) = facts.parent() else { break };
        steps.insert(to, facts.operation().to_owned());
        to = parent;
    }
    Ok(None)
}

fn sized(manifests: &[Entry]) -> impl Iterator<Item = (&String, Option<i64>)> {
    manifests.iter().map(|one| (&one.path, one.bytes))
}

impl Inspection {
    /// Returns the inspection for the files that `main` gains from `old` to `new`. Returns `None`
    /// if no unchecked rows can arrive: `main` stays, is removed, is only compacted, or is rolled
    /// back to a head that the rules have seen. `is_known` tells whether the rules have seen a
    /// snapshot of the snapshot log.
    pub fn of_arrivals(
        old: Option<&Table<'_>>,
        new: &Table<'_>,
        is_known: impl Fn(i64) -> bool,
    ) -> Result<Option<Self>, Cold> {
        let Some(to) = new.current_snapshot_id else { return Ok(None) };
        let mut lists = vec![new.snapshot(to)?.and_then(|it| it.list())];
        let mut between = None;
        if let Some((old, from)) = old.and_then(|old| Some((old, old.current_snapshot_id?))) {
            between = steps(new, from, to)?;
            let brings_nothing = match &between {
                Some(steps) => steps.values().all(|operation| operation == "replace"),
                None => steps(old, to, from)?.is_some() && old.has_logged(to)? && is_known(to),
            };
            if brings_nothing {
                return Ok(None);
            }
            lists.push(old.snapshot(from)?.and_then(|it| it.list()));
        }
        Ok(Some(Self { lists: lists.into_iter().collect(), steps: between }))
    }

    /// Returns a verdict for each group of tests, and the statistics of the `described` columns.
    pub fn run<'l, const N: usize>(
        &self,
        manifest_reader: &mut ManifestReader<'_>,
        groups: &[Vec<Test>; N],
        described: Option<&'l [Leaf]>,
    ) -> Result<([Verdict; N], Statistics<'l>), Halt> {
        let mut report = InspectionReport::new(groups, described.unwrap_or_default());
        if described.is_none() && groups.iter().all(Vec::is_empty) {
            return Ok(report.finish());
        }

        manifest_reader.fetch(self.lists.iter().flatten().map(|list| (list, None)))?;
        let difference = match self.difference(manifest_reader) {
            Ok(difference) => difference,
            Err(why) => {
                report.add_unknown(&why);
                return Ok(report.finish());
            }
        };

        let Difference { data, deletes, gone } = &difference;
        manifest_reader.fetch(sized(data))?;
        self.read(manifest_reader, data, &Excuses::default(), &mut report);

        // Read the delete manifests and the removed manifests only if they can change the result,
        // and then judge again.
        let is_broken = report.verdicts.iter().any(Verdict::is_broken);

        // An engine may have combined (*folded*) old and new files in one manifest. `steps` would
        // tell them apart by their snapshots. Without `steps`, only the removed manifests tell
        // which files are old.
        let has_existing_files = |manifest: &Entry| {
            let [_, existing, _] = manifest.files;
            existing != Some(0)
        };
        let is_folded = self.steps.is_none() && data.iter().any(has_existing_files);
        if (is_broken && !deletes.is_empty()) || ((is_broken || is_folded) && !gone.is_empty()) {
            manifest_reader.fetch(sized(deletes).chain(sized(gone)))?;
            let excuses = Excuses::read(manifest_reader, &difference, groups);
            report = InspectionReport::new(groups, described.unwrap_or_default());
            self.read(manifest_reader, data, &excuses, &mut report);
        }
        Ok(report.finish())
    }

    /// Compares the list of the new head, `lists[0]`, with that of the old head, `lists[1]`.
    fn difference(&self, manifest_reader: &mut ManifestReader<'_>) -> Result<Difference, String> {
        let lists = self.lists.as_ref().ok_or(super::UNLISTED)?;
        let before =
            lists.get(1).map(|list| manifest_reader.names(list)).transpose()?.unwrap_or_default();

        let mut only_old = before.clone();
        let new = manifest_reader.list(&lists[0], |one| {
            let name = name_of(&one.path);
            !only_old.remove(&name) && !before.contains(&name)
        })?;
        let is_gone = |one: &Entry| one.is_data() && only_old.contains(&name_of(&one.path));
        let gone = if only_old.is_empty() {
            Vec::new()
        } else {
            manifest_reader.list(&lists[1], is_gone)?
        };

        let (mut data, deletes): (Vec<_>, _) = new.into_iter().partition(Entry::is_data);
        // If not all manifests can be read, those with added files matter most.
        data.sort_by_key(|manifest| matches!(manifest.files, [Some(0), _, _]));
        Ok(Difference { data, deletes, gone })
    }

    /// Adds the new files in some manifests to a report.
    fn read<const N: usize>(
        &self,
        manifest_reader: &mut ManifestReader<'_>,
        manifests: &[Entry],
        excuses: &Excuses,
        report: &mut InspectionReport<'_, '_, N>,
    ) {
        let tested = report.groups.iter().flatten().map(|test| test.leaf.id);
        let columns = tested.chain(report.statistics.columns.iter().map(|it| it.0.id)).collect();
        for manifest in manifests {
            let read = manifest_reader.files(manifest, &columns, |file| {
                let operation = self.steps.as_ref().and_then(|steps| steps.get(&file.snapshot?));
                let is_older = self.steps.is_some() && operation.is_none();
                if is_older && file.status == Some(EXISTING)
                    || excuses.kept.contains(&name_of(&file.path))
                {
                    return;
                }

                // A snapshot that is no append may have rewritten older rows into this file.
                let may_be_copy = operation.map_or(excuses.is_partial, |it| it != "append");
                report.statistics.add(&file);
                for (tests, verdict) in report.groups.iter().zip(&mut report.verdicts) {
                    for test in tests {
                        excuses.judge(test, &file, may_be_copy, verdict);
                    }
                }
            });
            if let Err(why) = read {
                report.add_unknown(&why);
            }
        }
    }
}

/// The results for the files so far.
struct InspectionReport<'t, 'l, const N: usize> {
    groups: &'t [Vec<Test>; N],
    verdicts: [Verdict; N],
    statistics: Statistics<'l>,
}

impl<'t, 'l, const N: usize> InspectionReport<'t, 'l, N> {
    fn new(groups: &'t [Vec<Test>; N], described: &'l [Leaf]) -> Self {
        let verdicts = [const { Verdict::Holds }; N];
        Self { groups, verdicts, statistics: Statistics::new(described) }
    }

    fn add_unknown(&mut self, why: &str) {
        self.statistics.add_unknown();
        for (tests, verdict) in self.groups.iter().zip(&mut self.verdicts) {
            if !tests.is_empty() {
                verdict.add(Verdict::Unknown(why.to_owned()));
            }
        }
    }

    fn finish(self) -> ([Verdict; N], Statistics<'l>) {
        (self.verdicts, self.statistics)
    }
}

impl Excuses {
    /// Collects the excuses from the removed manifests and the new delete manifests.
    fn read(
        manifest_reader: &mut ManifestReader<'_>,
        difference: &Difference,
        groups: &[Vec<Test>],
    ) -> Self {
        let mut excuses = Self::default();
        let mut live = BTreeSet::new();
        if !difference.gone.is_empty() {
            for manifest in &difference.data {
                // The files of an unreadable manifest count as removed, which only excuses more.
                let _ = manifest_reader
                    .files(manifest, &[].into(), |file| _ = live.insert(name_of(&file.path)));
            }
        }

        // A file of a removed manifest has either moved into a new manifest, or left the table.
        let mut removed = Statistics::new(groups.iter().flatten().map(|test| &test.leaf));
        let columns = removed.columns.iter().map(|(leaf, _)| leaf.id).collect();
        for manifest in &difference.gone {
            let read = manifest_reader.files(manifest, &columns, |file| {
                match live.get(&name_of(&file.path)) {
                    Some(name) => _ = excuses.kept.insert(*name),
                    None => removed.add_older(&file),
                }
            });
            if read.is_err() {
                excuses.is_partial = true;
                removed.add_unknown();
            }
        }
        excuses.removed = removed.columns.iter().map(|(leaf, rows)| (leaf.id, *rows)).collect();

        let mut note = |target: Option<&str>, sequence: Option<i64>| {
            let highest = excuses.deletes.entry(target.map(name_of)).or_default();
            *highest = sequence.unwrap_or(i64::MAX).max(*highest);
        };
        for manifest in &difference.deletes {
            let read = manifest_reader.files(manifest, &DELETED_PATH.into(), |file| {
                // If both bounds of the path are equal, the position deletes concern only that
                // file.
                let only = match file.columns.values().next().map(|paths| &paths.bounds) {
                    Some([Some(first), Some(last)]) if first == last => str::from_utf8(first).ok(),
                    _ => None,
                };
                note(file.target.as_deref().or(only), file.sequence);
            });
            if read.is_err() {
                note(None, manifest.sequence);
            }
        }
        excuses
    }

    /// Returns whether the new deletes may apply to a file: they name the file, or they name no
    /// file and come from a later snapshot. Deletes of the file's own snapshot that name no file do
    /// not count. Each UPDATE writes deletes beside its new rows, so they would excuse every
    /// UPDATE.
    fn may_be_deleted(&self, file: &File) -> bool {
        self.deletes.contains_key(&Some(name_of(&file.path)))
            || self.deletes.get(&None).is_some_and(|later| *later > file.sequence.unwrap_or(0))
    }

    /// Adds the result of a test on a file to a verdict.
    fn judge(&self, test: &Test, file: &File, may_be_copy: bool, verdict: &mut Verdict) {
        let rows = Spread::of(file, &test.leaf);
        // `None` means that the statistics do not tell.
        let passes = test.passes(&rows);

        // Go on only if this file makes the verdict worse.
        if passes == Some(true)
            || verdict.is_broken()
            || passes.is_none() && *verdict != Verdict::Holds
        {
            return;
        }

        let name = file_name(&file.path);
        let breach = format!("rows break {test} in the file {name}");
        let removed = if may_be_copy { self.removed.get(&test.leaf.id) } else { None };
        verdict.add(if passes.is_none() {
            Verdict::Unknown(format!(
                "the file {name} lacks the statistics for {test}. The properties \
                 write.metadata.metrics.* tell engines which to keep"
            ))
        } else if removed.is_some_and(|removed| test.may_stem_from(&rows, removed)) {
            Verdict::Unknown(format!("{breach}, but they may be older rows. Correct those first"))
        } else if self.may_be_deleted(file) {
            Verdict::Unknown(format!("{breach}, but they may be deleted. Compact the file first"))
        } else {
            Verdict::BrokenBy(breach, test.breach(&rows).unwrap_or_default())
        });
    }
}
