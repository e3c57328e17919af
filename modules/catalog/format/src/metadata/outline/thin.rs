//! Reads a document without its cold ranges, and finds out which commits need no more.

use std::ops::Range;

use crc32fast::Hasher;
use serde_core::de::IgnoredAny;

use super::{List, Outline, RECENT_RUN_MAX, RECENT_SNAPSHOTS, Run, mark};
use crate::metadata::commit::Update;
use crate::metadata::json::find_number;
use crate::metadata::snapshot::MAIN;
use crate::metadata::{Commit, Result, Table};

/// The number of snapshots that a commit to a thin table can add, describe and remove. Each is
/// sought in the cold ranges.
const SOUGHT_MAX: usize = 64;
/// The lists whose items go with their snapshots.
const HISTORY: [List; 4] =
    [List::Snapshots, List::Statistics, List::PartitionStatistics, List::SnapshotLog];

/// A document that stays with the host.
pub trait Held {
    /// Returns the number of bytes.
    fn size(&self) -> u64;
    /// Returns some bytes.
    fn slice(&self, range: Range<u64>) -> Vec<u8>;
    /// Returns whether a text occurs in a range.
    fn has(&self, range: Range<u64>, text: &str) -> bool;
}

/// The cold items that a request reads too.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Wanted {
    /// All schemas.
    pub schemas: bool,
    /// The last few hundred snapshots.
    pub recent: bool,
    /// This number of the oldest snapshots, with their statistics and entries of the log.
    pub oldest: u64,
}

/// A document without some ranges.
#[derive(Debug)]
pub struct Thin {
    json: Vec<u8>,
    /// The ranges that it lacks.
    pub runs: Vec<Run>,
}

impl Outline {
    /// Returns the cold items that a commit needs.
    pub fn wanted_by(&self, commit: &Commit<'_>) -> Wanted {
        let mut wanted = Wanted::default();
        for Update { action, fields, .. } in &commit.updates {
            match *action {
                // An equal schema keeps its id.
                "add-schema" => {
                    let is_new = |json| self.fields.is_new(json);
                    wanted.schemas = wanted.schemas || !fields.raw("schema").is_some_and(is_new);
                }
                "remove-snapshots" => {
                    let ids = fields.need::<Vec<i64>>("snapshot-ids").unwrap_or_default();
                    // The snapshot after them becomes the first one.
                    wanted.oldest = wanted.oldest.max(1) + ids.len() as u64;
                }
                _ => {}
            }
        }
        Wanted { oldest: wanted.oldest.min(SOUGHT_MAX as u64 + 1), ..wanted }
    }

    /// Reads the hot and the wanted parts. Returns `None` if the document is another one.
    pub fn thin(&self, held: &dyn Held, wanted: Wanted) -> Option<Thin> {
        let size = held.size();
        let mut end = 0;
        let is_next = |run: &Run| std::mem::replace(&mut end, run.range().end) <= run.start;
        if !self.runs.iter().all(is_next) || end > size {
            return None;
        }
        let mut runs = self.runs.clone();
        runs.retain(|run| !(wanted.schemas && run.list == List::Schemas));
        if wanted.recent {
            let snapshots = runs.iter().filter(|run| run.list == List::Snapshots);
            let count = snapshots.map(|run| run.index + run.count).max().unwrap_or(0);
            runs.retain(|run| {
                let is_recent = run.index + run.count + RECENT_SNAPSHOTS > count;
                !(run.list == List::Snapshots && is_recent && run.count <= RECENT_RUN_MAX)
            });
        }
        for list in HISTORY.into_iter().filter(|_| wanted.oldest > 0) {
            for run in runs.iter_mut().filter(|run| run.list == list && run.index < wanted.oldest) {
                *run = shortened(held, *run, wanted.oldest - run.index)?;
            }
        }
        runs.retain(|run| run.count > 0);

        let (mut json, mut sum, mut from) = (Vec::new(), Hasher::new(), 0);
        for run in runs.iter().map(Some).chain([None]) {
            let to = run.map_or(size, |run| run.start);
            if from < to {
                let hot = held.slice(from..to);
                sum.update(&hot);
                json.extend(hot);
            }
            if let Some(run) = run {
                sum.combine(&run.hasher());
                from = run.range().end;
            }
        }
        self.digest.starts_with(&mark(size, sum.finalize())).then_some(Thin { json, runs })
    }
}

/// Returns a run without its first items.
fn shortened(held: &dyn Held, run: Run, count: u64) -> Option<Run> {
    if count >= run.count {
        return Some(Run { count: 0, ..run });
    }
    // Items differ in length, so the window grows until it has them.
    let mut window = (run.bytes / run.count + 1) * (count + 1);
    let first = loop {
        let mut bytes = held.slice(run.start..run.start + window.min(run.bytes));
        match length_of(&bytes, count) {
            Some(length) => {
                bytes.truncate(length);
                break bytes;
            }
            None if window >= run.bytes => return None,
            None => window *= 4,
        }
    };
    let (length, bytes) = (first.len() as u64, run.bytes - first.len() as u64);
    // A CRC is linear, so the share of the first bytes can be taken out.
    let mut share = Hasher::new_with_initial(crc32fast::hash(&first));
    share.combine(&Hasher::new_with_initial_len(0, bytes));
    Some(Run {
        index: run.index + count,
        count: run.count - count,
        start: run.start + length,
        bytes,
        checksum: run.checksum ^ u64::from(share.finalize()),
        ..run
    })
}

/// Returns the length of the first items with their commas, if the bytes have them.
fn length_of(bytes: &[u8], count: u64) -> Option<usize> {
    (0..count).try_fold(0, |at, _| {
        let mut items = serde_json::Deserializer::from_slice(&bytes[at..]).into_iter();
        let _: IgnoredAny = items.next()?.ok()?;
        let end = at + items.byte_offset();
        (bytes.get(end) == Some(&b',')).then_some(end + 1)
    })
}

impl Thin {
    /// Returns the thin table.
    pub fn table(&self) -> Option<Table<'_>> {
        let cold_snapshots = Some(self.of(List::Snapshots).map(|run| run.count).sum());
        Some(Table { cold_snapshots, ..Table::parse(&self.json).ok()? })
    }

    fn of(&self, list: List) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(move |run| run.list == list)
    }

    /// Returns whether a commit that `table`, the thin one, accepts would do the same to the whole
    /// table, and none of its snapshots was added before. Only a refusal for a requirement is
    /// certain: others may come from a cold item that seems to be missing.
    pub fn decides(&self, held: &dyn Held, table: &Table<'_>, commit: &Commit<'_>) -> bool {
        let has = |action| commit.updates.iter().any(|update| update.action == action);
        // The age of a removed branch or tag is that of its snapshot.
        if has("remove-snapshots") && has("remove-snapshot-ref") {
            return false;
        }
        let mut judge = ThinCommitCheck { thin: self, held, table, sought: 0 };
        commit.updates.iter().all(|update| judge.decides(update).unwrap_or(false))
    }
}

impl Table<'_> {
    /// Returns whether the snapshots of all branches, and with `tags` of all tags, are at hand.
    pub fn has_heads(&self, tags: bool) -> bool {
        let refs = self.refs.values().filter(|one| one.is_branch || tags);
        let mut ids = refs.map(|one| one.snapshot_id).chain(self.current_snapshot_id);
        ids.all(|id| self.snapshot(id).is_ok())
    }
}

/// Judges the updates of one commit.
struct ThinCommitCheck<'t> {
    thin: &'t Thin,
    held: &'t dyn Held,
    table: &'t Table<'t>,
    /// The number of snapshots that the updates have named so far.
    sought: usize,
}

impl ThinCommitCheck<'_> {
    fn decides(&mut self, Update { action, fields, .. }: &Update<'_>) -> Result<bool> {
        let table = self.table;
        let id_in = |name| find_number(fields.need_raw(name)?, "snapshot-id");
        let is_hot = |id| table.snapshots.iter().any(|one| one.id == id);
        let (files, parts) = (List::Statistics, List::PartitionStatistics);
        Ok(match *action {
            "add-snapshot" => {
                let id = id_in("snapshot")?;
                !is_hot(id) && self.lacks(&[List::Snapshots], id)
            }
            // The privileges for a new `main` depend on its ancestors.
            "set-snapshot-ref" => {
                let name: String = fields.need("ref-name")?;
                name != MAIN || table.refs.contains_key(MAIN)
            }
            "remove-snapshot-ref" => fields.need::<String>("ref-name")? != MAIN,
            "remove-snapshots" => {
                let ids: Vec<i64> = fields.need("snapshot-ids")?;
                ids.into_iter().all(|id| is_hot(id) && self.lacks(&HISTORY[1..], id))
            }
            "set-statistics" => {
                let id = id_in("statistics")?;
                table.statistics.iter().all(|(known, _)| *known != id) && self.lacks(&[files], id)
            }
            "set-partition-statistics" => {
                let id = id_in("partition-statistics")?;
                table.partition_statistics.iter().all(|(known, _)| *known != id)
                    && self.lacks(&[parts], id)
            }
            "remove-statistics" => self.lacks(&[files], fields.need("snapshot-id")?),
            "remove-partition-statistics" => self.lacks(&[parts], fields.need("snapshot-id")?),
            "assign-uuid" | "upgrade-format-version" | "set-location" => true,
            "add-schema" | "set-current-schema" | "add-spec" | "set-default-spec" => true,
            "add-sort-order" | "set-default-sort-order" | "add-encryption-key" => true,
            "set-properties" | "remove-properties" => true,
            _ => false,
        })
    }

    /// Returns whether no cold item of these lists names a snapshot. JSON has only one way to write
    /// an integer, so it suffices to look for its digits.
    fn lacks(&mut self, lists: &[List], id: i64) -> bool {
        self.sought += 1;
        let is_in = |list: &List| {
            let span = self.thin.of(*list).map(Run::range).reduce(|a, b| a.start..b.end);
            span.is_some_and(|span| self.held.has(span, &id.to_string()))
        };
        self.sought <= SOUGHT_MAX && !lists.iter().any(is_in)
    }
}
