//! Keeps in a table's metadata what earlier [moments](super) (points in time) need, and rebuilds
//! the table of a moment.
//!
//! Old metadata files (*documents*) may be deleted. So the table of a moment is its newest document
//! with the earlier values of three *parts*: the *heads* (the current snapshot, schema,
//! partitioning and order), the *refs* (branches and tags), and the properties.
//!
//! While a commit is evaluated, [`keep`] puts back the snapshots that it would remove and that a
//! moment needs. When it is applied, [`record_commit`] stores the earlier parts as undo rows.
//! [`table_at`] reads them.
//!
//! An *undo row* has the value before a change. The *journal* of a warehouse says which moments it
//! keeps, and its `floor` is the oldest one in the retention. `ERASED` has the LSN before which
//! `ERASE TABLE` has removed a table from all moments. `HELD` has the last record of a dropped or
//! replaced table. A *hold* here is a snapshot that a document keeps only for moments. A tag among
//! the refs is an Iceberg tag of one table. Any other tag is a *catalog tag*, which names and keeps
//! a moment.

use quorate_guest::{Codec, Key, ReadStore, WriteStore};

use super::past::part;
use super::undo::{self, decoded};
use super::{ERASED, HELD, Held, JOURNALS, Journal, Past, TAG_ORDER, UNDO};
use crate::format::metadata::{Earlier, Heads, Needed, Refs, Table, snapshots_of};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::keys::{Tail, tag};
use crate::shared::model::Stamp;
use crate::state::keys::OBJECTS;
use crate::state::model::{Dropped, Kind, Object};
use crate::state::records::holds::SAVED;

/// The parts of a document that have undo rows. Never change or reuse a number.
pub(crate) const HEADS: u8 = 0;
const REFS: u8 = 1;
const PROPERTIES: u8 = 2;
/// Every this many commits, even a commit that removes nothing looks for holds that can end.
const HOLD_COMMITS: u64 = 64;
/// The number of catalog tags in which [`held_until`] looks for a dropped object, from the object's
/// creation on. The first such tag has the object, unless the object was dropped at that time and
/// recovered later.
const TRIED_TAGS_MAX: usize = 8;
/// The value of [`Earlier::allowed_by`] in a catalog without history. No journal has this version.
pub(crate) const NO_JOURNAL: u64 = 0;
/// The most moved or removed refs that a command lists in a catalog without history.
pub(crate) const REFS_TOLD_MAX: usize = 256;

/// Returns the key under which a part of a table's document has its undo rows.
fn key(table: &Object, part: u8) -> Vec<u8> {
    let mut key = vec![tag::DOCUMENT_PARTS];
    // `history.0` is the id of the table's list of snapshots, which a replaced table begins anew.
    (table.id, table.history.0, part).encode_key(&mut key);
    key
}

/// Returns what the kept moments need of `table`, the present document of `object`. A snapshot that
/// is current now is needed for a retention after `now_us`.
pub fn needed(
    store: &dyn ReadStore,
    (warehouse, object): (u64, &Object),
    table: &Table<'_>,
    now_us: u64,
) -> Needed {
    let mut needed = Needed::default();
    let Some(journal) = JOURNALS.get(store, &warehouse) else { return needed };
    let erased = ERASED.get(store, &(warehouse, object.id)).unwrap_or(0);
    // The LSNs of the tags, in ascending order.
    let tags: Vec<_> = TAG_ORDER.scan_prefix(store, &warehouse).map(|(key, _)| key.1).collect();

    for (part, present) in [(HEADS, table.heads().pack()), (REFS, table.own_refs().pack())] {
        let rows = UNDO.scan_prefix(store, &Tail(key(object, part)));
        let rows = rows.filter_map(|(Tail(key), undo)| {
            Some((u64::from_be_bytes(*key.last_chunk()?), undo.time_us, undo.value?))
        });
        // A value is that of the moments from the change before it up to its own.
        let mut from = erased;
        for (lsn, time_us, value) in rows.chain([(u64::MAX, now_us, present)]) {
            let first_tag = tags.get(tags.partition_point(|tag| *tag < from));
            let is_tagged = first_tag.is_some_and(|tag| *tag < lsn);
            let is_retained = journal.retention_us > 0 && journal.floor.lsn.max(from) < lsn;
            from = from.max(lsn);
            if !is_tagged && !is_retained {
                continue;
            }

            let snapshots: Vec<_> = match part {
                HEADS => {
                    let heads: Heads = decoded(&value);
                    // The ids of the current schema and partition spec.
                    needed.schemas.insert(heads.schema.0);
                    needed.specs.insert(heads.spec.0);
                    heads.current.into_iter().collect()
                }
                _ => snapshots_of(&decoded::<Refs>(&value)).collect(),
            };

            // The latest end counts. `None` means that a tag needs the snapshot, which has no end.
            let until = (!is_tagged).then(|| super::prune::due_us(&journal, time_us));
            for id in snapshots {
                let known = needed.snapshots.entry(id).or_insert(until);
                *known = known.zip(until).map(|(known, until)| known.max(until));
                if is_retained {
                    needed.retained.insert(id);
                }
            }
        }
    }

    // These snapshots share their files with a branch in a backup.
    if SAVED.scan_prefix(store, &warehouse).next().is_some() {
        // An incarnation is a branch up to its merge, and `lsns.1` is the LSN of its end.
        let is_saved = |incarnation| {
            SAVED.get(store, &(warehouse, incarnation)).is_some_and(|saved| erased < saved.lsns.1)
        };
        let merged = table.merged_snapshots().filter(|(_, incarnation)| is_saved(*incarnation));
        needed.snapshots.extend(merged.map(|(id, _)| (id, None)));
    }
    needed
}

/// Puts back into `new` what moments need of `old`, the present document of `object`. Returns the
/// earlier values for the command. Without these, `apply` refuses the commit in a catalog with
/// history.
///
/// # Errors
/// Fails if `new` changes a tag of the catalog's own, or replaces a needed snapshot.
pub fn keep<'a>(
    store: &dyn ReadStore,
    (warehouse, object): (u64, &Object),
    old: &Table<'a>,
    new: &mut Table<'a>,
) -> Result<Option<Box<Earlier>>, Refusal> {
    // Iceberg tags whose names begin with `quorate-moment-` are reserved for the catalog.
    new.check_reserved(old)?;

    let journal = JOURNALS.get(store, &warehouse).filter(Journal::is_on);
    let removes = removes(journal.as_ref(), object, old, new);
    if removes {
        new.keep(old, &needed(store, (warehouse, object), old, 0))?;
    }
    new.revive_heads();
    new.move_guard();

    // The command carries the journal's version, so that `apply` notices a tag that is created
    // meanwhile and may need what this commit removes.
    let Some(journal) = journal else { return Ok(left_refs(old, new)) };
    let allowed_by = removes.then_some(journal.version);
    Ok(Some(Box::new(Earlier { allowed_by, ..Earlier::of(old, new) })))
}

/// For a catalog that keeps no moments, returns the earlier values of the table's branches and
/// tags, other than `main`, that a commit moves or removes. `apply` needs them because the age of a
/// snapshot counts from the time at which it stopped being the newest of a branch or tag.
fn left_refs(old: &Table<'_>, new: &Table<'_>) -> Option<Box<Earlier>> {
    let head = |table: &Table<'_>, name: &str| table.refs.get(name).map(|one| one.snapshot_id);
    let leaves = |name: &str| name != "main" && head(old, name) != head(new, name);
    if !old.refs.keys().any(|name| leaves(name)) {
        return None;
    }

    let refs = old.own_refs().into_iter().filter(|(name, _)| leaves(name));
    let refs = Some(refs.take(REFS_TOLD_MAX).collect());
    Some(Box::new(Earlier { refs, allowed_by: Some(NO_JOURNAL), ..Earlier::default() }))
}

/// Returns the earlier records that a table or view had at some kept moments, each once. The LSNs
/// must ascend.
pub(crate) fn records_at(
    store: &dyn ReadStore,
    warehouse: u64,
    id: u64,
    lsns: impl Iterator<Item = u64>,
) -> Vec<Object> {
    let (key, mut records) = (OBJECTS.stored_key(&id), Vec::new());
    let mut from = ERASED.get(store, &(warehouse, id)).unwrap_or(0);
    for lsn in lsns {
        // The last record also serves this moment, or the table is erased from it.
        if lsn < from {
            continue;
        }
        let Some((changed, row)) = undo::near(store, &key, (lsn, false), 1).pop() else { break };
        records.extend(row.value.map(|record| decoded::<Object>(&record)));
        from = changed;
    }
    records
}

/// Returns whether [`keep`] looks at the whole history of a table, because the commit may remove
/// something that moments need, or a hold may end.
pub fn may_remove(
    store: &dyn ReadStore,
    (warehouse, object): (u64, &Object),
    old: &Table<'_>,
    new: &Table<'_>,
) -> bool {
    removes(JOURNALS.get(store, &warehouse).filter(Journal::is_on).as_ref(), object, old, new)
}

/// Works as [`may_remove`]. A hold may end at every [`HOLD_COMMITS`]th commit, at the first commit
/// after a change of the journal, and whenever the catalog has no history.
fn removes(journal: Option<&Journal>, object: &Object, old: &Table<'_>, new: &Table<'_>) -> bool {
    let may_release = old.holds().next().is_some()
        && (object.version.is_multiple_of(HOLD_COMMITS)
            || journal.is_none_or(|journal| object.changed.lsn <= journal.version));
    may_release || journal.is_some() && new.lacks_parts_of(old)
}

/// Stores the earlier values of a commit to a table as undo rows.
///
/// # Errors
/// Fails if the history was switched on since the evaluation, or if a new tag may need what the
/// commit removes.
pub fn record_commit(
    store: &mut dyn WriteStore,
    now: Stamp,
    (warehouse, object): (u64, &Object),
    earlier: Option<&Earlier>,
) -> Result<(), Refusal> {
    let journal = JOURNALS.get(store, &warehouse).filter(Journal::is_on);
    let Some(mut journal) = journal else { return Ok(()) };
    if object.kind != Kind::Table {
        return Ok(());
    }

    let is_allowed = |one: &&Earlier| one.allowed_by.is_none_or(|seen| seen == journal.version);
    let Some(Earlier { heads, refs, properties, .. }) = earlier.filter(is_allowed) else {
        let message = "the tags or the retention of the catalog have changed meanwhile";
        return Err(Refusal::new(Reason::Conflict, message));
    };

    for (part, value) in [
        (HEADS, Some(heads.pack())),
        (REFS, refs.as_ref().map(Codec::pack)),
        (PROPERTIES, properties.as_ref().map(Codec::pack)),
    ] {
        if value.is_some() {
            undo::record(store, now, (warehouse, &mut journal), &key(object, part), value);
        }
    }
    Ok(())
}

/// Returns the record whose document has the content of `then`, a record of a moment: the newest
/// one of the same history of a table, or that of the view itself. `store` is the present.
pub fn newest(store: &dyn ReadStore, then: &Object) -> Object {
    // The line of a table is the id of its history, and that of a view is its version.
    let line = Held::line(then);
    let live = OBJECTS.get(store, &then.id).filter(|live| Held::line(live) == line);
    let held = || HELD.get(store, &(then.id, line)).map(|held| held.object);
    live.or_else(held).unwrap_or_else(|| then.clone())
}

/// Returns a time up to which moments have a dropped table or view, or `None` if a tag has it.
pub fn held_until(store: &dyn ReadStore, warehouse: u64, dropped: &Dropped) -> Option<u64> {
    let Dropped { object, at, .. } = dropped;
    let Some(journal) = JOURNALS.get(store, &warehouse) else { return Some(0) };
    if HELD.scan_prefix(store, &object.id).next().is_none() {
        return Some(0);
    }

    let erased = ERASED.get(store, &(warehouse, object.id)).unwrap_or(0);
    let first = (warehouse, object.created.lsn.max(erased), String::new());
    let tags = TAG_ORDER.scan_from(store, &first, &TAG_ORDER.prefix(&warehouse));
    let mut tags = tags.map(|((_, lsn, _), _)| lsn).take(TRIED_TAGS_MAX);
    let is_tagged = tags.any(|lsn| OBJECTS.contains(&Past::new(store, warehouse, lsn), &object.id));
    (!is_tagged).then_some(at.time_us + journal.retention_us)
}

/// Returns the branches and tags of a table at a moment, or `None` if they are the same now.
pub(crate) fn refs_at(past: &Past<'_>, then: &Object) -> Option<Refs> {
    part(past, &key(then, REFS))
}

/// Returns a table as it was at a moment. `then` is its record there, and `table` is the document
/// of its [`newest`] record. The result must not be stored, because its counters went back.
///
/// # Errors
/// Fails if the document lacks something of that time.
pub fn table_at<'a>(
    past: &Past<'_>,
    then: &Object,
    table: Table<'a>,
) -> Result<Table<'a>, Refusal> {
    // Each commit records the heads. Without such a row, the document has not changed.
    let Some(heads) = part::<Heads>(past, &key(then, HEADS)) else { return Ok(table) };
    let (refs, values) = (part(past, &key(then, REFS)), part(past, &key(then, PROPERTIES)));
    let mut table = table.rewound(&heads, refs, values).map_err(|why| {
        let message = format!("Table {} cannot be read at this point in time: {why}", then.name);
        Refusal::new(Reason::NoFile, message)
    })?;

    table.format_version = u8::try_from(then.format).unwrap_or(table.format_version);
    if newest(past.present, then).location != then.location {
        table.location = then.metadata.spelling().write(&then.location);
    }
    Ok(table)
}
