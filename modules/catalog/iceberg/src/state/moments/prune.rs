//! Removes the undo rows that no moment needs, in steps.
//!
//! An *undo row* has the value of a key before a change, and serves the [moments](super) (points in
//! time) between the previous change and that one. The *floor* of a journal is the oldest moment
//! that the retention keeps. `Journal::swept` is the cursor of the job.
//!
//! A job examines each row once, when it leaves the retention, and again after a tag before it was
//! dropped. A warehouse has a job only while such a row exists, so an idle one has none in the end.
//!
//! The *journal* of a warehouse says which moments it keeps. `UNDO_ORDER` lists its undo rows by
//! LSN. `HELD` keeps the last record, and so the metadata file (*document*), of a dropped or
//! replaced object. A *line* is the series of records that one such document serves. `ERASED` has
//! the LSN before which `ERASE TABLE` has removed a table from all moments.

use quorate_guest::{ReadStore, WriteStore, clock};

use super::resolve::lsn_at;
use super::undo::{self, decoded, has_tag, id_in};
use super::{ERASED, HELD, Held, JOURNALS, Journal, UNDO, UNDO_ORDER};
use crate::shared::keys::{Tail, tag};
use crate::shared::model::Stamp;
use crate::state::maintenance::{due, reach};
use crate::state::model::Object;
use crate::state::records::footprints;
use crate::state::removal::{self, Removal};

/// The number of undo rows that one step examines. Each may add two jobs.
const STEP_ROWS: usize = 256;
/// The bytes of undo rows after which a step ends.
const STEP_BYTES: usize = 4 << 20;
/// The longest time by which a job runs late, so that it finds more rows at once, in microseconds.
const DELAY_US_MAX: u64 = 60_000_000;

/// Returns the time of the job for a change at `time_us`.
pub(super) fn due_us(journal: &Journal, time_us: u64) -> u64 {
    match journal.retention_us {
        0 => time_us + DELAY_US_MAX,
        retention_us => time_us + retention_us + DELAY_US_MAX.min(retention_us / 16),
    }
}

/// Stores a journal, and sets the time of its job.
pub fn plan(store: &mut dyn WriteStore, (warehouse, journal): (u64, &mut Journal), due_us: u64) {
    journal.has_job = true;
    JOURNALS.put(store, &warehouse, journal);
    removal::begin_at(store, due_us, &Removal::Moments { warehouse });
}

/// Gives up the moments that have left the retention.
pub fn raise_floor(store: &dyn ReadStore, (warehouse, journal): (u64, &mut Journal), now: Stamp) {
    let time_us = journal.earliest_us(clock::age_us(store, now.time_us));
    if journal.retention_us > 0 && time_us > journal.floor.time_us {
        let lsn = lsn_at(store, warehouse, (journal.floor.lsn, now.lsn), time_us);
        journal.floor = Stamp { lsn, time_us };
    }
}

/// Runs the job of a warehouse.
pub fn run_job(store: &mut dyn WriteStore, now: Stamp, warehouse: u64) {
    let Some(mut journal) = JOURNALS.get(store, &warehouse) else { return };
    raise_floor(store, (warehouse, &mut journal), now);

    let (lsn, key) = journal.swept.clone();
    let rows =
        UNDO_ORDER.scan_from(store, &(warehouse, lsn, Tail(key)), &UNDO_ORDER.prefix(&warehouse));
    let rows: Vec<_> = rows.take(STEP_ROWS + 1).collect();

    let (mut bytes, mut is_littered) = (0, false);
    for (count, ((_, lsn, Tail(key)), time_us)) in rows.into_iter().enumerate() {
        // The job waits at the first row that is within the retention. It also waits at a row of
        // this log entry, because a later command of the entry may keep the moment before it.
        if lsn >= now.lsn || journal.retention_us > 0 && lsn > journal.floor.lsn {
            let due_us = due_us(&journal, time_us.max(journal.floor.time_us));
            return plan(store, (warehouse, &mut journal), due_us.max(now.time_us + 1));
        } else if count == STEP_ROWS || bytes > STEP_BYTES {
            return plan(store, (warehouse, &mut journal), 0);
        }

        let (read, is_released) = examine(store, warehouse, &key, lsn);
        bytes += read;
        if is_released && !is_littered {
            is_littered = true;
            due::clean_soon(store, now.time_us, warehouse);
        }
        // With a zero appended, the key is the next possible one.
        journal.swept = (lsn, [&key[..], &[0]].concat());
    }

    if journal.is_on() {
        journal.has_job = false;
        return JOURNALS.put(store, &warehouse, &journal);
    }

    // No moment is kept any more, so the marks of erasures and then the journal can go.
    let erased: Vec<_> = ERASED.scan_prefix(store, &warehouse).take(STEP_ROWS).collect();
    erased.iter().for_each(|(key, _)| ERASED.delete(store, key));
    if erased.len() == STEP_ROWS {
        plan(store, (warehouse, &mut journal), 0);
    } else {
        JOURNALS.delete(store, &warehouse);
    }
}

/// Removes an undo row outside of the retention, unless a tag needs it. Returns the bytes read,
/// and whether a held document has become garbage.
fn examine(store: &mut dyn WriteStore, warehouse: u64, key: &[u8], lsn: u64) -> (usize, bool) {
    // The previous undo row of the same key: `true` searches backwards.
    let before = undo::near(store, key, (lsn.saturating_sub(1), true), 1).pop();
    // While a moment has a dropped database, a restore needs the guards that it had last.
    // Guards are the properties that say what may be changed or deleted, or where files go.
    let has_last_guards = key[0] == tag::NAMESPACES
        && before.as_ref().is_some_and(|(_, row)| row.value.is_some())
        && store.get(key).is_none()
        && undo::after(store, key, lsn).is_none();

    // The row serves the moments from the previous change up to its own. The moments before an
    // erasure do not have the table, so their tags do not count.
    let (mut from, bytes) =
        before.map_or((0, 0), |(at, row)| (at, row.value.map_or(0, |v| v.len())));
    if matches!(key[0], tag::LAKE_OBJECTS | tag::DEFINITIONS | tag::DOCUMENT_PARTS) {
        from = from.max(ERASED.get(store, &(warehouse, id_in(key))).unwrap_or(0));
    }
    if has_last_guards || has_tag(store, warehouse, from, lsn) {
        return (bytes, false);
    }

    let own = undo::key(key, lsn);
    let record = if key[0] == tag::LAKE_OBJECTS {
        UNDO.get(store, &own).and_then(|row| row.value)
    } else {
        None
    };
    UNDO.delete(store, &own);
    UNDO_ORDER.delete(store, &(warehouse, lsn, Tail(key.to_vec())));

    // Without the undo row, no merge or restore of this entry can be undone for the object.
    if matches!(key[0], tag::LAKE_OBJECTS | tag::NAMESPACES) {
        footprints::remove(store, lsn, id_in(key));
    }

    // A held document can go with the last undo row of its line.
    if let Some(object) = record.map(|record| decoded::<Object>(&record)) {
        let line = Held::line(&object);
        let has_other = |reverse| undo::of_line(store, key, (lsn, reverse), line).is_some();
        if HELD.contains(store, &(object.id, line)) && !has_other(true) && !has_other(false) {
            release(store, &(object.id, line));
            return (bytes, true);
        }
    }
    (bytes, false)
}

/// Forgets a held document, and continues the removals that have waited for that.
pub fn release(store: &mut dyn WriteStore, key: &(u64, u64)) {
    if let Some(Held { warehouse, object, .. }) = HELD.get(store, key) {
        HELD.delete(store, key);
        // The next cleanup must look at its files.
        reach::visit(store, warehouse, object.id);
        removal::resume(store, &object);
    }
}
