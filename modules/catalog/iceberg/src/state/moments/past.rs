//! Reads the state as it was at a [moment](super) (a point in time).
//!
//! [`Past`] wraps the present store. If a row has changed since the moment, it answers with the
//! first *undo row* after the moment, which has the value from before that change. Time travel,
//! restores and branches all read through it. [`changed`] lists what differs from the present.
//!
//! A table is *erased* if `ERASE TABLE` has removed it from the moments before some LSN. The key of
//! an undo row is the changed key, followed by the LSN of the change.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::store::{KEY_BYTES_MAX, prefix_end};
use quorate_guest::{Codec, Page, ReadStore};

use super::undo::{self, decoded, id_in, is_recorded};
use super::{ERASED, UNDO_ORDER};
use crate::shared::keys::tag;
use crate::state::keys::NAMESPACES;
use crate::state::model::{Entry, Namespace};

/// The length to which the ends of a range are cut, so that they fit into the key of an undo row.
const END_BYTES_MAX: usize = KEY_BYTES_MAX - 16;
/// The number of undo rows that one call of [`changed`] reads.
const CHANGED_ROWS: u32 = 512;

/// A store with the names, namespaces, objects and definitions that one warehouse had at a moment,
/// without erased tables. All other rows, such as privileges, are those of the present.
pub struct Past<'a> {
    /// The present state.
    pub present: &'a dyn ReadStore,
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The moment, which must be [kept](super::is_kept).
    pub lsn: u64,
    /// True if the warehouse has any erased table. If not, each row saves a read.
    has_erased: bool,
}

impl<'a> Past<'a> {
    /// Returns the state of a warehouse at a moment.
    pub fn new(present: &'a dyn ReadStore, warehouse: u64, lsn: u64) -> Self {
        let has_erased = ERASED.scan_prefix(present, &warehouse).next().is_some();
        Self { present, warehouse, lsn, has_erased }
    }

    /// Returns whether a table was erased from this moment, whether or not it existed then.
    pub fn is_erased(&self, id: u64) -> bool {
        self.has_erased
            && ERASED.get(self.present, &(self.warehouse, id)).is_some_and(|lsn| self.lsn < lsn)
    }

    /// Returns the record with which a namespace of the moment was dropped.
    pub(crate) fn last_of_dropped(&self, id: u64) -> Option<Namespace> {
        let key = NAMESPACES.stored_key(&id);
        // Search backwards from the highest LSN: the last undo row is that of the drop.
        let (_, last) = undo::near(self.present, &key, (u64::MAX, true), 1).pop()?;
        last.value.map(|record| decoded(&record))
    }

    /// Returns false for a row of an erased table.
    pub(crate) fn is_shown(&self, key: &[u8], value: &[u8]) -> bool {
        match key[0] {
            tag::LAKE_OBJECT_NAMES => !self.is_erased(decoded::<Entry>(value).id),
            tag::LAKE_OBJECTS | tag::DEFINITIONS => !self.is_erased(id_in(key)),
            _ => true,
        }
    }
}

impl ReadStore for Past<'_> {
    #[cfg(not(target_family = "wasm"))]
    fn native_clock(&self) -> (Option<u64>, Option<quorate_guest::clock::Reset>) {
        self.present.native_clock()
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        // Only names, namespaces, objects and definitions have undo rows.
        if !is_recorded(key) {
            return self.present.get(key);
        }
        let undo = undo::after(self.present, key, self.lsn);
        let value = undo.map_or_else(|| self.present.get(key), |undo| undo.value);
        value.filter(|value| self.is_shown(key, value))
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    /// Returns a page of the present in which the changed keys have their earlier values. The page
    /// ends after `max_rows` changed keys. Keys that were created since the moment are removed, and
    /// keys that were deleted since are added, so the page may be empty or have up to twice
    /// `max_rows` rows.
    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let Page { pairs, mut next } = self.present.scan(low, high, reverse, max_rows);
        if !is_recorded(low) {
            return Page { pairs, next };
        }

        // Only the range that this page covers is corrected.
        let end = next.clone();
        let (low, high) = match (&end, reverse) {
            (None, _) => (low, high),
            (Some(end), false) => (low, &end[..]),
            (Some(end), true) => (&end[..], high),
        };

        // Each changed key of the range is visited once, however many undo rows it has. That also
        // finds the keys that were deleted since the moment.
        let mut rows: BTreeMap<_, _> = pairs.into_iter().collect();
        // `u8::MAX` moves the end past the undo rows whose keys begin with a cut `high`.
        let (mut from, mut to) = (among_undo(low, &[]), among_undo(high, &[u8::MAX]));
        let mut count = 0;
        while let Some((stored, _)) = self.present.scan(&from, &to, reverse, 1).pairs.pop() {
            let (key, _) = undo::split(&stored).expect("stored keys decode");
            match reverse {
                false => from = prefix_end(&among_undo(key, &[])),
                true => to = among_undo(key, &[]),
            }

            // `among_undo` cuts long ends, so the scan may find keys outside of the range.
            let (is_below, is_above) = (key < low, high <= key);
            let has_passed_range = if reverse { is_below } else { is_above };
            if has_passed_range {
                break;
            }
            if is_below || is_above {
                continue;
            }

            // The page ends before this key. The rows from here on are not corrected yet.
            if count == max_rows {
                rows.retain(|other, _| if reverse { key < &other[..] } else { &other[..] < key });
                next = Some(if reverse { [key, &[0]].concat() } else { key.to_vec() });
                break;
            }

            count += 1;
            match undo::after(self.present, key, self.lsn).map(|undo| undo.value) {
                Some(Some(value)) => _ = rows.insert(key.to_vec(), value),
                // The key did not exist at the moment.
                Some(None) => _ = rows.remove(key),
                None => {}
            }
            if to <= from {
                break;
            }
        }

        let mut pairs: Vec<_> = rows.into_iter().filter(|(k, v)| self.is_shown(k, v)).collect();
        if reverse {
            pairs.reverse();
        }
        Page { pairs, next }
    }

    #[cfg(not(target_family = "wasm"))]
    fn native_history(&self) -> &quorate_guest::testing::History {
        self.present.native_history()
    }
}

/// Returns the place of a key among the undo rows, with `more` after it.
fn among_undo(key: &[u8], more: &[u8]) -> Vec<u8> {
    [&[tag::UNDO], &key[..key.len().min(END_BYTES_MAX)], more].concat()
}

/// A part of what has changed since a moment. Several parts may have the same id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changed {
    /// The ids of the namespaces that were created, changed or dropped.
    pub namespaces: BTreeSet<u64>,
    /// The same for tables and views, without erased ones. The content of a dropped namespace comes
    /// only as jobs drop it.
    pub objects: BTreeSet<u64>,
    /// The cursor after this part. With it, a later call finds what has changed meanwhile.
    pub cursor: Vec<u8>,
    /// True if there is no further part at present.
    pub is_last: bool,
}

/// Returns what has changed since a moment, in the order of the changes.
pub fn changed(past: &Past<'_>, cursor: Option<&[u8]>) -> Changed {
    let first = UNDO_ORDER.prefix(&(past.warehouse, past.lsn + 1));
    let (low, all) = (cursor.unwrap_or(&first), UNDO_ORDER.prefix(&past.warehouse));
    let page = past.present.scan(low, &prefix_end(&all), false, CHANGED_ROWS);
    let cursor = page.pairs.last().map_or(low.to_vec(), |(key, _)| [key, &[0][..]].concat());
    let mut changed = Changed { cursor, is_last: page.next.is_none(), ..Changed::default() };

    for (stored, _) in &page.pairs {
        // The changed key follows the warehouse and the LSN. Its first byte is the kind of row.
        let key = &stored[first.len()..];
        match (key[0], id_in(key)) {
            (tag::NAMESPACES, id) => _ = changed.namespaces.insert(id),
            (tag::LAKE_OBJECTS, id) if !past.is_erased(id) => _ = changed.objects.insert(id),
            _ => {}
        }
    }
    changed
}

/// Returns the value that a part of a document had at a moment, or `None` if it is the same now.
pub(super) fn part<V: Codec>(past: &Past<'_>, key: &[u8]) -> Option<V> {
    undo::after(past.present, key, past.lsn)?.value.map(|bytes| decoded(&bytes))
}
