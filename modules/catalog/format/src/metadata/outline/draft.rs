//! Writes a table around the cold ranges of its old document, and finds the next outline.

use std::collections::BTreeSet;
use std::ops::Range;

use crc32fast::Hasher;

use super::{Fields, List, Outline, RECENT_RUN_MAX, RECENT_SNAPSHOTS, Run, digest_of};
use crate::metadata::table::Items;
use crate::metadata::{Result, Table};

/// The number of branches and tags whose snapshots stay hot. Each can divide a run.
const HEADS_MAX: usize = 128;
/// The number of newest snapshots that stay hot.
const NEWEST: usize = 4;
/// The lists, in the order of the document.
const LISTS: [List; 5] = [
    List::Schemas,
    List::Snapshots,
    List::Statistics,
    List::PartitionStatistics,
    List::SnapshotLog,
];

/// A new document.
#[derive(Debug)]
pub struct Draft {
    /// The document without the cold ranges.
    pub text: Vec<u8>,
    items: Items,
    /// The cold ranges of the old document, each with the position of the item that follows it.
    cold: Vec<(usize, Run)>,
}

/// A part of a new document.
#[derive(Debug, Clone, Copy)]
pub enum Piece<'d> {
    /// Bytes of the draft.
    New(&'d [u8]),
    /// A range of the old document.
    Old(Run),
}

impl Draft {
    /// Writes `new`, which a change has made of `old`. Both lack the `runs`. Returns `None` if the
    /// change reaches into them.
    ///
    /// # Errors
    /// As [`Table::to_json`].
    pub fn new(old: &Table<'_>, new: &Table<'_>, runs: &[Run]) -> Result<Option<Self>> {
        let mut cold = Vec::new();
        for runs in runs.chunk_by(|one, next| one.list == next.list) {
            let Some(places) = places(old, new, runs) else { return Ok(None) };
            cold.extend(places.into_iter().zip(runs.iter().copied()));
        }
        assert_eq!(cold.len(), runs.len(), "each cold range has a place");
        let (text, items) = new.written()?;
        Ok(Some(Self { text, items, cold }))
    }

    /// Returns the size of the whole document.
    pub fn bytes(&self) -> u64 {
        self.text.len() as u64 + self.cold.iter().map(|(_, run)| run.bytes).sum::<u64>()
    }

    /// Returns the parts of the whole document.
    pub fn pieces(&self) -> Vec<Piece<'_>> {
        let (mut pieces, mut from) = (Vec::new(), 0);
        for (at, run) in &self.cold {
            let to = self.items[run.list as usize][*at].start;
            assert!(from <= to, "no byte is written twice");
            pieces.extend((from < to).then(|| Piece::New(&self.text[from..to])));
            pieces.push(Piece::Old(*run));
            from = to;
        }
        pieces.push(Piece::New(&self.text[from..]));
        pieces
    }

    /// Returns the outline of the document at `location`. `table` is the one that was written.
    pub fn outline(&self, table: &Table<'_>, location: &str, fields: Fields) -> Outline {
        let heads = heads(table);
        let highest = table.schemas.iter().map(|schema| schema.id).max();
        let is_hot = |list, at: usize| match list {
            List::Schemas => {
                let id = table.schemas[at].id;
                id == table.current_schema_id || Some(id) == highest
            }
            List::Snapshots => {
                at == 0
                    || at + NEWEST >= table.snapshots.len()
                    || heads.contains(&table.snapshots[at].id)
            }
            _ => false,
        };
        let (mut found, mut cold) =
            (Runs { text: &self.text, ..Runs::default() }, self.cold.iter().peekable());
        let mut inserted = 0;
        for (list, items) in LISTS.into_iter().zip(&self.items) {
            // Only snapshots are read by their age.
            let count = if list == List::Snapshots { table.snapshot_count() } else { u64::MAX };
            let mut index = 0;
            for (at, item) in items.iter().enumerate() {
                while let Some((_, run)) = cold.next_if(|(to, run)| run.list == list && *to == at) {
                    let run = Run { index, start: item.start as u64 + inserted, ..*run };
                    found.add(run, item.start..item.start, count);
                    (index, inserted) = (index + run.count, inserted + run.bytes);
                }
                if at + 1 < items.len() && !is_hot(list, at) {
                    let range = item.start..item.end + 1;
                    let (start, bytes) = (item.start as u64 + inserted, range.len() as u64);
                    found.add(
                        Run { list, index, count: 1, start, bytes, checksum: 0 },
                        range,
                        count,
                    );
                }
                index += 1;
            }
        }
        let hot = found.gaps.iter().map(Range::len).sum::<usize>() + self.text.len() - found.end;
        let cold: u64 = found.runs.iter().map(|run| run.bytes).sum();
        assert_eq!(hot as u64 + cold, self.bytes(), "the outline covers the whole document");
        let mut sum = Hasher::new();
        for (gap, run) in found.gaps.into_iter().zip(&found.runs) {
            sum.update(&self.text[gap]);
            sum.combine(&run.hasher());
        }
        sum.update(&self.text[found.end..]);
        let digest = digest_of(location, self.bytes(), sum.finalize());
        Outline { digest, runs: found.runs, fields }
    }
}

/// The runs of a new document so far.
#[derive(Default)]
struct Runs<'d> {
    text: &'d [u8],
    runs: Vec<Run>,
    /// The hot text before each run.
    gaps: Vec<Range<usize>>,
    /// The offset in the text after the last run.
    end: usize,
}

impl Runs<'_> {
    /// Adds cold items: a range of the draft, or else a run with its checksum that stands at an
    /// empty range. Their list has `count` items.
    fn add(&mut self, run: Run, text: Range<usize>, count: u64) {
        let is_recent = run.index + run.count + RECENT_SNAPSHOTS > count;
        let takes = |last: &&mut Run| {
            last.range().end == run.start
                && (!is_recent || last.count + run.count <= RECENT_RUN_MAX)
        };
        if let Some(last) = self.runs.last_mut().filter(takes) {
            let mut sum = last.hasher();
            match text.is_empty() {
                true => sum.combine(&run.hasher()),
                false => sum.update(&self.text[text.clone()]),
            }
            last.checksum = sum.finalize().into();
            (last.count, last.bytes) = (last.count + run.count, last.bytes + run.bytes);
        } else {
            let checksum = match text.is_empty() {
                true => run.checksum,
                false => crc32fast::hash(&self.text[text.clone()]).into(),
            };
            self.runs.push(Run { checksum, ..run });
            self.gaps.push(self.end..text.start);
        }
        self.end = text.end;
    }
}

/// Returns the snapshots that stay hot for their branches and tags.
fn heads(table: &Table<'_>) -> BTreeSet<i64> {
    let of = |tags: bool| -> BTreeSet<_> {
        table.refs.values().filter(|one| one.is_branch || tags).map(|one| one.snapshot_id).collect()
    };
    let fitting = [true, false].into_iter().map(of).find(|ids| ids.len() <= HEADS_MAX);
    fitting.into_iter().flatten().chain(table.current_snapshot_id).collect()
}

/// Returns for each run of one list the position of the item of `new` that follows it. A commit
/// removes items and adds others at the end.
fn places(old: &Table<'_>, new: &Table<'_>, runs: &[Run]) -> Option<Vec<usize>> {
    let list = runs.first()?.list;
    let (before, after) = (keys(old, list), keys(new, list));
    // The log loses all entries up to the last one of a removed snapshot.
    let mut next = 0;
    if list == List::SnapshotLog && !after.starts_with(&before) {
        let ids = |table: &Table<'_>| keys(table, List::Snapshots);
        let (had, has) = (ids(old), ids(new));
        let is_removed = |id| had.contains(&(0, id)) && !has.contains(&(0, id));
        next = before.iter().rposition(|(_, id)| is_removed(*id))? + 1;
    }
    let (mut places, mut kept, mut cold) = (Vec::new(), 0, 0);
    for run in runs {
        let hot = usize::try_from(run.index.checked_sub(cold)?).ok()?;
        for key in before.get(next..hot)? {
            kept += usize::from(after.get(kept) == Some(key));
        }
        // The first snapshot and the last item of each list must be hot.
        if kept >= after.len() || kept == 0 && list == List::Snapshots {
            return None;
        }
        places.push(kept);
        (next, cold) = (hot, cold + run.count);
    }
    Some(places)
}

/// Returns what tells the items of a list apart: a time, or zero, and an id.
fn keys(table: &Table<'_>, list: List) -> Vec<(i64, i64)> {
    match list {
        List::Schemas => table.schemas.iter().map(|one| (0, one.id.into())).collect(),
        List::Snapshots => table.snapshots.iter().map(|one| (0, one.id)).collect(),
        List::Statistics => table.statistics.iter().map(|(id, _)| (0, *id)).collect(),
        List::PartitionStatistics => {
            table.partition_statistics.iter().map(|(id, _)| (0, *id)).collect()
        }
        List::SnapshotLog => table.snapshot_log.clone(),
    }
}

impl Table<'_> {
    /// Returns whether each entry of the snapshot log names a snapshot of the table, as an outline
    /// requires. Documents of other catalogs may break this until their next expiry.
    pub fn has_closed_log(&self) -> bool {
        self.is_thin() || {
            let ids: BTreeSet<_> = self.snapshots.iter().map(|one| one.id).collect();
            self.snapshot_log.iter().all(|(_, id)| ids.contains(id))
        }
    }
}
