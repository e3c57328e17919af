//! The metadata tables `orders$snapshots`, `orders$history` and `orders$refs`, which each Iceberg
//! table has. Their first columns are those of StarRocks and Spark.
//!
//! `select.rs` finds one by its suffix, and calls its `page` for each page of a `SELECT`. No
//! metadata file (*document*) is read. The rows come from the table's *history* in the state, which
//! numbers the snapshots in the order of their commits. `Object::history` is the id of that history
//! and the number of its snapshots. A *note* has further facts about a snapshot that is no plain
//! append. A *moment* is a point in time.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::ColumnType::{self, Int, Text, Timestamp, UInt};
use quorate_guest::{
    Codec, Failure, Key, ReadStore, RelationColumn, RelationPage, Value, codec, errors,
};

use crate::format::metadata::summary_extension::{REFS_BYTES_MAX, RefList};
use crate::shared::calendar::timestamp_text;
use crate::shared::refusal::invalid;
use crate::shared::sql::table_rows::number;
use crate::state::branches::Branched;
use crate::state::history::notes::{NOTES, TABLE_REFS, noted_from};
use crate::state::keys::{HISTORY, RECENT, SNAPSHOTS};
use crate::state::model::{Commit, Object};
use crate::state::moments::{Past, refs_at};

/// The number of rows in a page of `$snapshots`, and in a page of `$history`, whose rows are
/// shorter.
const PAGE_SNAPSHOTS: u32 = 500;
const PAGE_MOVES: usize = 5000;
/// The number of newest snapshots among which the ancestors of the current one are sought.
const TRACED_MAX: usize = 20_000;
/// The maximum number of snapshots that the cursor of `$snapshots` lists as not being ancestors of
/// the current one. For older snapshots, `is_current_ancestor` is then null.
const ASIDE_MAX: usize = 5000;

/// A relation that each table has.
pub struct MetadataTable {
    suffix: &'static str,
    /// The names of columns that follow each other, separated by spaces, and their type.
    columns: &'static [(&'static str, ColumnType)],
    pub page: fn(&HistoryScan<'_>) -> Result<RelationPage, Failure>,
}

const TABLES: [MetadataTable; 3] = [
    MetadataTable {
        suffix: "$snapshots",
        columns: &[
            ("committed_at", Timestamp),
            ("snapshot_id parent_id", Int),
            ("operation", Text),
            ("added_rows deleted_rows total_rows", Int),
            ("added_files deleted_files total_files total_bytes", Int),
            ("user", Text),
            ("lsn", UInt),
            ("missing_snapshots sequence_number", Int),
            ("refs", Text),
            ("is_current is_current_ancestor rows_exact", Int),
            ("position_deletes equality_deletes ordinal", Int),
        ],
        page: snapshots,
    },
    MetadataTable {
        suffix: "$history",
        columns: &[
            ("made_current_at", Timestamp),
            ("snapshot_id parent_id is_current_ancestor", Int),
            ("lsn", UInt),
        ],
        page: moves,
    },
    MetadataTable {
        suffix: "$refs",
        columns: &[
            ("name type", Text),
            ("snapshot_id max_reference_age_in_ms", Int),
            ("min_snapshots_to_keep max_snapshot_age_in_ms", Int),
        ],
        page: refs,
    },
];

impl MetadataTable {
    /// Returns the metadata table with this name, and the name of its table.
    pub fn named(name: &str) -> Option<(Self, &str)> {
        TABLES
            .into_iter()
            .find_map(|found| name.strip_suffix(found.suffix).map(|table| (found, table)))
    }

    pub fn columns(&self) -> Vec<RelationColumn> {
        let columns = self.columns.iter().flat_map(|(names, kind)| {
            names.split(' ').map(|name| RelationColumn::new(name, *kind))
        });
        columns.collect()
    }
}

/// The table and the page that a scan reads.
pub struct HistoryScan<'a> {
    pub store: &'a dyn ReadStore,
    /// The moment that the store shows, if any.
    pub past: Option<&'a Past<'a>>,
    pub table: &'a Object,
    pub cursor: Option<&'a [u8]>,
    /// On a branch of the catalog: the number of the first snapshot that was committed on the
    /// branch, and the ids of those earlier snapshots that the table has there.
    pub inherited: Option<(u64, BTreeSet<i64>)>,
}

/// A snapshot with its number in the history, and whether it is the current snapshot or one of its
/// ancestors.
struct Traced {
    number: u64,
    commit: Commit,
    is_ancestor: bool,
}

impl<'a> HistoryScan<'a> {
    /// Adapts the scan to a table on a branch. Of the main catalog's snapshots, that table has only
    /// those that were heads of its Iceberg branches and tags when the branch began.
    pub fn on_branch(self, branched: &'a Branched<'a>) -> Self {
        // The *origin* is the table's record in the main catalog when the branch began. A table
        // that was created on the branch has none.
        let Some(origin) = &branched.origin(self.table.id) else { return self };
        let past = Some(&branched.past);
        let then = HistoryScan {
            store: &branched.past,
            past,
            table: origin,
            cursor: None,
            inherited: None,
        };
        let heads = then.refs().unwrap_or_default().with_main(origin.current);
        let heads = heads.into_values().map(|head| head.snapshot).collect();

        // Until the branch writes the table, its refs are those of that point in time.
        let past = if branched.branch.has_written(self.table) { None } else { past };
        Self { past, inherited: Some((origin.history.1, heads)), ..self }
    }

    /// Returns whether a snapshot of the history belongs to the table. That is false only on a
    /// branch of the catalog, for a snapshot of the main catalog that the branch has not inherited.
    fn has(&self, number: u64, commit: &Commit) -> bool {
        match &self.inherited {
            Some((first_own, heads)) if number < *first_own => heads.contains(&commit.snapshot.id),
            _ => true,
        }
    }

    fn cursor<C: Codec>(&self) -> Result<Option<C>, Failure> {
        self.cursor.map(C::unpack).transpose().map_err(|why| invalid(format!("cursor: {why}")))
    }

    /// Returns the table's Iceberg branches and tags, or `None` if only the document has them.
    fn refs(&self) -> Option<RefList> {
        let (history, snapshots) = self.table.history;
        let earlier = self.past.and_then(|past| refs_at(past, self.table)).map(RefList::of_moment);
        // `TABLE_REFS` has the present list, unless the last commit is from an earlier release.
        let list = earlier.or_else(|| Some(TABLE_REFS.get(self.store, &history)?.list));
        list.or((snapshots == 0).then(RefList::default))
    }

    /// Returns the last snapshots, the newest first, and marks the ancestors of the current one.
    fn traced(&self) -> Vec<Traced> {
        let low = HISTORY.prefix(&self.table.history.0);
        let mut all = Vec::new();
        // The keys of `HISTORY` have the history's id and a snapshot's number. So the pair
        // `table.history` is the key just after the table's last snapshot.
        let mut next = Some(HISTORY.stored_key(&self.table.history));
        while let Some(high) = next
            && all.len() < TRACED_MAX
        {
            let page = self.store.scan(&low, &high, true, PAGE_SNAPSHOTS);
            all.extend(page.pairs.iter().map(|(key, value)| Traced {
                number: u64::decode_key(&mut &key[low.len()..]).expect("stored keys decode"),
                commit: Commit::unpack(value).expect("stored values decode"),
                is_ancestor: false,
            }));
            next = page.next;
        }
        all.retain(|entry| self.has(entry.number, &entry.commit));

        // A registered metadata file may list a parent after its child, so parents are found by id.
        let mut unseen: BTreeMap<_, _> =
            all.iter_mut().map(|entry| (entry.commit.snapshot.id, entry)).collect();
        let mut id = self.table.current;
        while let Some(found) = id.and_then(|id| unseen.remove(&id)) {
            found.is_ancestor = true;
            id = found.commit.snapshot.parent_id;
        }
        all
    }
}

/// The cursor of `$snapshots`. It carries the facts that the first page has found, so that later
/// pages need not trace the ancestors again.
struct Survey {
    /// The number of the first snapshot of the next page.
    next: u64,
    /// The number of snapshots that only the document has. The catalog 1.0.0 did not count them.
    unlisted: Option<u64>,
    /// The number of the oldest snapshot that was traced. From this number on, a snapshot is an
    /// ancestor of the current one unless it is in `aside`.
    traced_from: u64,
    /// The numbers of snapshots that are no ancestors of the current one, in ascending order.
    aside: Vec<u64>,
}
codec!(struct Survey { next, unlisted, traced_from, aside });

impl Survey {
    fn of(scan @ &HistoryScan { store, table, .. }: &HistoryScan<'_>) -> Self {
        let listed = || SNAPSHOTS.scan_prefix(store, &table.history.0).count() as u64;
        // `RECENT` has the number of snapshots in the metadata file.
        let unlisted =
            RECENT.get(store, &table.id).map(|recent| recent.snapshots.saturating_sub(listed()));

        let mut traced_from = 0;
        let mut aside = Vec::new();
        for Traced { number, is_ancestor, .. } in scan.traced() {
            traced_from = number;
            if !is_ancestor {
                aside.push(number);
            }
            if aside.len() == ASIDE_MAX {
                break;
            }
        }
        aside.reverse();
        Self { next: 0, unlisted, traced_from, aside }
    }
}

/// Returns a page of `$snapshots`: the snapshots of all Iceberg branches, in the order of their
/// commits.
fn snapshots(scan: &HistoryScan<'_>) -> Result<RelationPage, Failure> {
    let HistoryScan { store, table, .. } = *scan;
    let survey = scan.cursor()?.unwrap_or_else(|| Survey::of(scan));
    let mut heads = BTreeMap::<i64, Vec<String>>::new();
    for (name, found) in scan.refs().unwrap_or_default().with_main(table.current) {
        heads.entry(found.snapshot).or_default().push(name);
    }

    let (history, end) = table.history;
    let mut page = RelationPage::default();
    let noted_from = if table.format == 1 { 0 } else { noted_from(store, table) };
    let all = HISTORY.scan_from(store, &(history, survey.next), &HISTORY.prefix(&history));
    let all = all.filter(|((_, number), commit)| scan.has(*number, commit));
    // A moment has none of the later snapshots.
    for ((_, ordinal), Commit { snapshot, user, at }) in all.take_while(|(key, _)| key.1 < end) {
        if page.rows.len() == PAGE_SNAPSHOTS as usize {
            page.next = Some(Survey { next: ordinal, ..survey }.pack());
            break;
        }

        let note = NOTES.get(store, &(history, snapshot.id));
        // Earlier releases wrote no notes, and `noted_from` is the number from which notes are
        // complete. From there on, a snapshot without a note is a plain append. For an earlier
        // snapshot without a note, the deletes are unknown.
        let is_known = note.is_some() || ordinal >= noted_from;
        // The note has the snapshot's deletes, which the counts of rows must allow for.
        let deleted = note.unwrap_or_default().deleted;
        let is_ancestor = survey.aside.binary_search(&ordinal).is_err();
        // The cells have the order of the columns of `$snapshots` in `TABLES`.
        page.rows.push(vec![
            time(snapshot.timestamp_ms),
            Value::Int(snapshot.id),
            snapshot.parent_id.into(),
            snapshot.operation.as_str().into(),
            number(snapshot.added_records),
            number(deleted.deleted_rows(&snapshot)),
            number(deleted.total_rows(&snapshot)),
            number(snapshot.added_files),
            number(snapshot.deleted_files),
            number(snapshot.total_files),
            number(snapshot.total_bytes),
            user.into(),
            Value::UInt(at.lsn),
            number(survey.unlisted),
            snapshot.sequence_number.into(),
            heads.get(&snapshot.id).map(|names| serde_json::json!(names).to_string()).into(),
            i64::from(table.current == Some(snapshot.id)).into(),
            (ordinal >= survey.traced_from).then_some(i64::from(is_ancestor)).into(),
            snapshot.total_records.map(|_| i64::from(is_known && deleted.is_exact())).into(),
            number(deleted.stated.positions.filter(|_| is_known)),
            number(deleted.stated.equalities.filter(|_| is_known)),
            number(Some(ordinal)),
        ]);
    }
    Ok(page)
}

/// Returns a page of `$history`: each time that a snapshot became current, the oldest first.
/// Earlier releases did not record these times, so for their commits the ancestors of the current
/// snapshot are listed.
fn moves(scan: &HistoryScan<'_>) -> Result<RelationPage, Failure> {
    let HistoryScan { store, table, .. } = *scan;
    let traced = scan.traced();
    let noted_from = noted_from(store, table);
    let mut moves = Vec::new();
    for entry @ Traced { commit: Commit { snapshot, at, .. }, .. } in traced.iter().rev() {
        let note = NOTES.get(store, &(table.history.0, snapshot.id)).unwrap_or_default();
        // A *staged* snapshot did not become current when it was committed. From the number
        // `noted_from` on, notes are complete.
        let was_current = !note.is_staged && (entry.is_ancestor || entry.number >= noted_from);
        let times = was_current.then_some((at.lsn, snapshot.timestamp_ms)).into_iter();
        // The note has the other times at which the snapshot became current, as by a rollback. A
        // point in time has none of the later ones.
        let times = times.chain(note.times).filter(|(lsn, _)| *lsn <= table.changed.lsn);
        moves.extend(times.map(|at| (at, entry)));
    }
    moves.sort_by_key(|(at, _)| *at);

    let page: u64 = scan.cursor()?.unwrap_or(0);
    let mut pages = moves.chunks(PAGE_MOVES).skip(page as usize);
    let rows = pages.next().unwrap_or_default().iter().map(|&((lsn, time_ms), entry)| {
        let snapshot = &entry.commit.snapshot;
        let is_ancestor = i64::from(entry.is_ancestor).into();
        let (id, parent) = (snapshot.id.into(), snapshot.parent_id.into());
        vec![time(time_ms), id, parent, is_ancestor, Value::UInt(lsn)]
    });
    Ok(RelationPage { rows: rows.collect(), next: pages.next().map(|_| (page + 1).pack()) })
}

/// Returns the only page of `$refs`: the Iceberg branches and tags, by name.
fn refs(scan: &HistoryScan<'_>) -> Result<RelationPage, Failure> {
    let Object { name, current, .. } = scan.table;
    let unlisted = |why: &str| {
        let message = format!("The catalog has no list of the branches and tags of {name}: {why}");
        Failure::of(errors::UNSUPPORTED, message)
    };

    let early = "an earlier release made the last commit. The next commit records the list, for \
                 example one that sets a property";
    let list = scan.refs().ok_or_else(|| unlisted(early))?;
    if list.is_too_long {
        let why = format!("the list has over {REFS_BYTES_MAX} bytes. Read it in a query engine");
        return Err(unlisted(&why));
    }

    let rows = list.with_main(*current).into_iter().map(|(name, found)| {
        let names = [name.into(), if found.is_tag { "TAG" } else { "BRANCH" }.into()];
        let numbers = [Some(found.snapshot), found.ref_age_ms, found.keep, found.snapshot_age_ms];
        names.into_iter().chain(numbers.map(Value::from)).collect()
    });
    Ok(RelationPage { rows: rows.collect(), next: None })
}

fn time(time_ms: i64) -> Value {
    timestamp_text(u64::try_from(time_ms).unwrap_or(0).saturating_mul(1000)).into()
}
