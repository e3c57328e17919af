//! Writes and finds *undo rows*, which keep the value that a key had before a change.
//!
//! If a table is renamed at LSN 20, the undo row for its record and LSN 20 has the old name. A
//! reader of LSN 15 takes the first undo row after 15. `apply` writes through a [`Recorder`], which
//! adds these rows, and [`Past`](super::Past) reads them. The *changed key* is the key of the row
//! that has changed. [`Held::line`] defines the *line* of a record.
//!
//! A *moment* is a point in time. The *journal* of a warehouse says which moments it keeps. One
//! metadata file (*document*) serves all records of a line: those of a table until it is replaced,
//! or one version of a view. `ERASE TABLE` *erases* a table from earlier moments.

use std::collections::BTreeMap;

use quorate_guest::store::prefix_end;
use quorate_guest::{Codec, Deletion, Job, Key, Page, ReadStore, WriteStore};

use super::{ERASED, HELD, Held, JOURNALS, Journal, TAG_ORDER, UNDO, UNDO_ORDER, Undo, prune};
use crate::shared::keys::{Behaviour, Tail, tag};
use crate::shared::model::Stamp;
use crate::state::keys::{DROPPED_PLACES, NAMESPACES, OWNERS};
use crate::state::model::{Namespace, Object};
use crate::state::publication::layer;

/// The number of undo rows that [`of_line`] reads to find one that has a record of the object. A
/// row has no record if the object did not exist before the change, which after its creation
/// happens only when a dropped object is recovered.
const NEIGHBOURS_MAX: u32 = 8;

/// Returns whether the changes of a key are recorded.
pub fn is_recorded(key: &[u8]) -> bool {
    Behaviour::of(key).has_undo
}

/// Returns the key of an undo row. No changed key is the beginning of another one, so the rows are
/// in the order of those keys.
pub fn key(changed: &[u8], lsn: u64) -> Tail {
    Tail([changed, &lsn.to_be_bytes()].concat())
}

/// Returns the changed key and the LSN in the stored key of an undo row.
pub fn split(stored: &[u8]) -> Option<(&[u8], u64)> {
    let (changed, lsn) = stored.get(1..)?.split_last_chunk()?;
    Some((changed, u64::from_be_bytes(*lsn)))
}

/// Returns the id that follows the tag of a changed key.
pub fn id_in(changed: &[u8]) -> u64 {
    u64::decode_key(&mut changed.get(1..).unwrap_or_default()).unwrap_or_default()
}

/// Decodes a value of the state.
pub fn decoded<V: Codec>(bytes: &[u8]) -> V {
    V::unpack(bytes).expect("stored values decode")
}

/// Returns the nearest undo rows of a key with their LSNs, at most `rows`: those after a moment or,
/// with `reverse`, those up to it.
pub(super) fn near(
    store: &dyn ReadStore,
    changed: &[u8],
    (lsn, reverse): (u64, bool),
    rows: u32,
) -> Vec<(u64, Undo)> {
    let all = UNDO.stored_key(&Tail(changed.to_vec()));
    let after = UNDO.stored_key(&key(changed, lsn.saturating_add(1)));
    let page = match reverse {
        true => store.scan(&all, &after, true, rows),
        false => store.scan(&after, &prefix_end(&all), false, rows),
    };
    let rows = page.pairs.iter().filter_map(|(key, value)| Some((split(key)?.1, decoded(value))));
    // An atomic publish writes its undo rows before its LSN is known, so their keys have a stand-in
    // that is higher than any real LSN. The scan therefore finds such a row even for a moment after
    // the publish. `position` gives the real LSN, and the filter then drops that row.
    let rows = rows.map(|(at, undo)| (layer::position(store, at), undo));
    rows.filter(|(at, _)| reverse || *at > lsn).collect()
}

/// Returns the first undo row of a key after a moment.
pub(super) fn after(store: &dyn ReadStore, changed: &[u8], lsn: u64) -> Option<Undo> {
    near(store, changed, (lsn, false), 1).into_iter().next().map(|(_, undo)| undo)
}

/// Returns the LSN of the first change of a key after a moment that is kept.
pub fn first_change(store: &dyn ReadStore, changed: &[u8], lsn: u64) -> Option<u64> {
    near(store, changed, (lsn, false), 1).first().map(|(at, _)| *at)
}

/// Returns the LSN of the nearest undo row with a record of an object, if that record is of `line`.
/// If the search gives up after [`NEIGHBOURS_MAX`] rows, it assumes such a record.
pub(super) fn of_line(
    store: &dyn ReadStore,
    changed: &[u8],
    from: (u64, bool),
    line: u64,
) -> Option<u64> {
    let rows = near(store, changed, from, NEIGHBOURS_MAX);
    match rows.iter().find_map(|(lsn, undo)| Some((*lsn, undo.value.as_ref()?))) {
        Some((lsn, record)) => (Held::line(&decoded(record)) == line).then_some(lsn),
        None => rows.get(NEIGHBOURS_MAX as usize - 1).map(|(lsn, _)| *lsn),
    }
}

/// Returns whether a warehouse has a tag with `from <= LSN < to`.
pub(super) fn has_tag(store: &dyn ReadStore, warehouse: u64, from: u64, to: u64) -> bool {
    let (low, high) = (TAG_ORDER.prefix(&(warehouse, from)), TAG_ORDER.prefix(&(warehouse, to)));
    from < to && !store.scan(&low, &high, false, 1).pairs.is_empty()
}

/// Stores the value that a key had before the running command, unless an earlier command of the
/// same log entry has stored one. Does so even without a retention, so that a restore can keep the
/// moment before its entry.
pub fn record(
    store: &mut dyn WriteStore,
    now: Stamp,
    (warehouse, journal): (u64, &mut Journal),
    changed: &[u8],
    value: Option<Vec<u8>>,
) {
    let own = key(changed, now.lsn);
    if UNDO.contains(store, &own) {
        return;
    }

    UNDO.put(store, &own, &Undo { time_us: now.time_us, value });
    UNDO_ORDER.put(store, &(warehouse, now.lsn, Tail(changed.to_vec())), &now.time_us);
    if !journal.has_job {
        let due_us = prune::due_us(journal, now.time_us);
        prune::plan(store, (warehouse, journal), due_us);
    }
}

/// A store that adds undo rows to the changes of one command or job.
pub struct Recorder<'a> {
    store: &'a mut dyn WriteStore,
    now: Stamp,
    /// True if any warehouse has a journal, once that was read.
    has_journals: Option<bool>,
    /// The warehouses and levels of the namespaces that were read.
    places: BTreeMap<u64, (u64, Vec<String>)>,
}

impl<'a> Recorder<'a> {
    /// Wraps the store of the command or job at `now`.
    pub fn new(store: &'a mut dyn WriteStore, now: Stamp) -> Self {
        Self { store, now, has_journals: None, places: BTreeMap::new() }
    }

    /// Records the value that a key has before it gets the value `new`. The result has no meaning:
    /// it only lets `?` end the function early.
    fn before(&mut self, changed: &[u8], new: Option<&[u8]>) -> Option<()> {
        if changed.first() == Some(&tag::JOURNALS) {
            self.has_journals = None;
        }

        // A cluster without history pays for one read in each command.
        // `TAGS` is the next kind of row, so this range has all journals.
        let any = || !self.store.scan(&[tag::JOURNALS], &[tag::TAGS], false, 1).pairs.is_empty();
        if !is_recorded(changed) || !*self.has_journals.get_or_insert_with(any) {
            return None;
        }

        let old = self.store.get(changed);
        if old.as_deref() == new {
            return None;
        }

        // The journal is that of the row's warehouse, which the old or the new value tells.
        let id = id_in(changed);
        let value = old.as_deref().or(new)?;
        let object = (changed[0] == tag::LAKE_OBJECTS).then(|| decoded::<Object>(value));
        let warehouse = match changed[0] {
            tag::NAMESPACES => decoded::<Namespace>(value).warehouse,
            tag::NAMESPACE_NAMES => id,
            // A new definition needs no undo row: earlier moments lack the object, and so never
            // look up its definition.
            tag::DEFINITIONS if old.is_none() => return None,
            tag::DEFINITIONS => OWNERS.get(self.store, &id)?.warehouse,
            _ => self.place(object.as_ref().map_or(id, |object| object.namespace))?.0,
        };

        let existed = old.is_some();
        // If a dropped object is recovered, its earlier moments can be read from its live document
        // again, so the copy of its record in `HELD` can go.
        if !existed && let Some(object) = &object {
            HELD.delete(self.store, &(id, Held::line(object)));
        }

        let mut journal = JOURNALS.get(self.store, &warehouse).filter(Journal::is_on)?;
        record(self.store, self.now, (warehouse, &mut journal), changed, old);

        // If the object is dropped or leaves its line, only earlier moments need its last document.
        // `HELD` then keeps that document, unless those moments were erased.
        if !existed {
            return None;
        }
        let object = object?;
        let line = Held::line(&object);
        if new.is_some_and(|new| Held::line(&decoded(new)) == line) {
            return None;
        }
        let last = of_line(self.store, changed, (self.now.lsn, true), line)?;
        if ERASED.get(self.store, &(warehouse, id)).is_none_or(|erased| erased < last) {
            let levels = self.place(object.namespace)?.1.clone();
            HELD.put(self.store, &(id, line), &Held { warehouse, levels, object });
        }
        Some(())
    }

    /// Returns the warehouse and the levels of a namespace, which may be dropped.
    fn place(&mut self, id: u64) -> Option<&(u64, Vec<String>)> {
        if !self.places.contains_key(&id) {
            let live = NAMESPACES.get(self.store, &id).map(|one| (one.warehouse, one.levels));
            let dropped =
                || DROPPED_PLACES.get(self.store, &id).map(|it| (it.warehouse, it.levels));
            self.places.insert(id, live.or_else(dropped)?);
        }
        self.places.get(&id)
    }
}

impl ReadStore for Recorder<'_> {
    #[cfg(not(target_family = "wasm"))]
    fn native_clock(&self) -> (Option<u64>, Option<quorate_guest::clock::Reset>) {
        self.store.native_clock()
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_judge(
        &self,
        rule: &str,
        change: &str,
        settings: &[(String, String)],
    ) -> quorate_guest::rules::Verdict {
        self.store.native_judge(rule, change, settings)
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.store.get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        self.store.get_many(keys)
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        self.store.scan(low, high, reverse, max_rows)
    }
}

impl WriteStore for Recorder<'_> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.before(key, Some(value));
        self.store.put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        self.before(key, None);
        self.store.delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        assert!(!is_recorded(low), "recorded keys are deleted one by one");
        self.store.delete_some(low, high, rows_max)
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.store.emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        self.store.put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.store.delete_job(key);
    }
}
