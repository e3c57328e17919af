//! Finds the moment that a tag, a time or a position names.
//!
//! A *moment* is a point in time. Clients name it by a tag (`before-load`), a time
//! (`2026-12-01T00:00:00Z`) or a *position*, which the manual calls a catalog version (`1:4711`:
//! the generation of the cluster and an LSN). [`resolve`] turns the text into an LSN while a
//! request is evaluated, and fails unless a tag or the retention keeps that moment.
//!
//! The *journal* of a warehouse has its retention, and its `floor` is the oldest moment that the
//! retention keeps. `UNDO_ORDER` has the time of each recorded change, by LSN. The *generation* is
//! the epoch of the cluster, which a restore or recovery of the cluster raises.

use quorate_guest::store::prefix_end;
use quorate_guest::{Context, Key, ReadStore, clock, requests};

use super::undo::{decoded, has_tag};
use super::{JOURNALS, Journal, RETENTION, TAG_ORDER, TAGS, UNDO_ORDER};
use crate::format::names::is_possible;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{BranchName, meant, position, time};
use crate::shared::calendar::timestamp_text;
use crate::shared::model::Stamp;
use crate::state::keys;
use crate::state::model::Warehouse;
use crate::state::records::branches;

/// A moment that is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moment {
    /// The LSN, and a time at which the catalog had this state.
    pub at: Stamp,
    /// The tag that named it.
    pub tag: Option<String>,
}

/// The source of the time in a context.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Clock {
    /// The clock of the frontend, in `evaluate`. A later time is in the future.
    Frontend,
    /// The last applied entry, in `relation` and `scan`. In an idle cluster a later time may be
    /// long past, so such a time names the newest state.
    Log,
}

/// Returns the moment that a tag, a time or a position names. Only for `evaluate`. The caller must
/// see the warehouse.
///
/// # Errors
/// Fails if the text is none of these, or if the moment is not kept.
pub fn resolve(
    context: &Context,
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    text: &str,
) -> Result<Moment, Refusal> {
    resolve_by(Clock::Frontend, context, store, warehouse, text)
}

/// Returns the moment of `AS OF`, or `None` for the present.
pub(crate) fn as_of(
    context: &Context,
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    text: Option<String>,
) -> Result<Option<Stamp>, Refusal> {
    let text = text.filter(|text| !keys::is_main(store, warehouse.id, text));
    text.map(|text| Ok(resolve(context, store, warehouse, &text)?.at)).transpose()
}

/// Works as [`resolve`], in any read-only call.
pub(super) fn resolve_by(
    clock: Clock,
    context: &Context,
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    text: &str,
) -> Result<Moment, Refusal> {
    let Warehouse { id, name, .. } = warehouse;
    let missing = |why: String| {
        Refusal::new(
            Reason::NoWarehouse,
            format!("Point in time {name}@{text} does not exist: {why}"),
        )
    };

    // Any text that is neither a position nor a time may be a name.
    if position(text).is_none() && time(text).is_none() {
        // Undo what clients do to a name: a blank stands for `+`, and a comma for a dot.
        let text = &meant(text);
        if branches::find(store, *id, text).is_some() {
            return Err(missing(format!(
                "{text} is a branch. SHOW BRANCHES FROM {name} has the catalog version of its \
                 beginning"
            )));
        }
        // A name that is too long cannot be looked up.
        if is_possible(&[], text)
            && let Some(tag) = TAGS.get(store, &(*id, text.clone()))
        {
            return Ok(Moment { at: tag.at, tag: Some(text.clone()) });
        }
        // A name with an id is pinned to one branch, and finds no later one with the same name.
        if BranchName::of(text).id.is_some() {
            let message = format!(
                "The branch {name}@{text} is gone: another run has replaced it, or it was dropped"
            );
            return Err(Refusal::new(Reason::NoWarehouse, message));
        }
        // A text that begins with a digit may as well be a mistyped time.
        if text.starts_with(|c: char| !c.is_ascii_digit()) {
            return Err(missing(format!(
                "there is no such tag or branch. See SHOW TAGS FROM {name}"
            )));
        }
    }

    let now = Stamp::of(context);
    let retained = retained(store, *id);
    let age_us = clock::age_us(store, now.time_us);
    let gone = || {
        missing(match &retained {
            Some(journal) => format!(
                "it is before the retention, which reaches back to {} UTC",
                timestamp_text(journal.earliest_us(age_us))
            ),
            None => format!(
                "the catalog keeps only tagged points in time. Set '{RETENTION}' to keep all \
                 points from now on. To get the earlier rows of a table t, find their snapshot in \
                 `t$snapshots`, and run ALTER TABLE t EXECUTE rollback_to_snapshot(id)"
            ),
        })
    };
    let future = || missing("it is in the future".to_owned());

    if let Some((generation, lsn)) = position(text) {
        let lsn = if generation != requests::generation(store) {
            requests::lsn_of(store, generation, lsn)
                .ok_or_else(|| missing("it is not in the history of this cluster".to_owned()))?
        } else if lsn > now.lsn {
            return Err(future());
        } else {
            lsn
        };
        let time_us = time_of(store, *id, lsn, age_us).ok_or_else(gone)?;
        return Ok(Moment { at: Stamp { lsn, time_us }, tag: None });
    }

    let Some(time_us) = time(text) else {
        let message = format!(
            "Invalid point in time '{text}': write an existing tag, a time such as \
             2026-12-01T00:00:00Z, or a catalog version such as 1:4711"
        );
        return Err(Refusal::new(Reason::Invalid, message));
    };
    if time_us > now.time_us && clock == Clock::Frontend {
        return Err(future());
    }

    let journal = retained.as_ref().filter(|journal| journal.earliest_us(age_us) <= time_us);
    let lsn = lsn_at(store, *id, (journal.ok_or_else(gone)?.floor.lsn, now.lsn), time_us);
    Ok(Moment { at: Stamp { lsn, time_us }, tag: None })
}

/// Returns whether the rows of a moment still exist. A command that uses a moment checks this.
pub fn is_kept(store: &dyn ReadStore, warehouse: u64, lsn: u64) -> bool {
    retained(store, warehouse).is_some_and(|journal| journal.floor.lsn <= lsn)
        || has_tag(store, warehouse, lsn, lsn.saturating_add(1))
}

/// Returns whether a change of a warehouse after a kept moment is recorded.
pub(crate) fn has_changed(store: &dyn ReadStore, warehouse: u64, lsn: u64) -> bool {
    change(store, warehouse, lsn, false).is_some()
}

/// Returns the journal of a warehouse that has a retention.
fn retained(store: &dyn ReadStore, warehouse: u64) -> Option<Journal> {
    JOURNALS.get(store, &warehouse).filter(|journal| journal.retention_us > 0)
}

impl Journal {
    /// Returns the earliest time that clients can name.
    pub fn earliest_us(&self, now_us: u64) -> u64 {
        self.floor.time_us.max(now_us.saturating_sub(self.retention_us))
    }
}

/// Returns a time at which a warehouse had the state of an LSN, if clients can name that.
fn time_of(store: &dyn ReadStore, warehouse: u64, lsn: u64, now_us: u64) -> Option<u64> {
    if let Some((_, time_us)) = TAG_ORDER.scan_prefix(store, &(warehouse, lsn)).next() {
        return Some(time_us);
    }

    // A state lasts until the next change. So it is retained as long as that change is.
    let journal = retained(store, warehouse).filter(|journal| journal.floor.lsn <= lsn)?;
    let next = change(store, warehouse, lsn, false);
    let is_retained = |next: Stamp| next.time_us > now_us.saturating_sub(journal.retention_us);
    let last_us = change(store, warehouse, lsn, true).map_or(0, |last| last.time_us);
    next.is_none_or(is_retained).then(|| last_us.max(journal.floor.time_us))
}

/// Returns the first recorded change after an LSN or, with `reverse`, the last one up to it.
fn change(store: &dyn ReadStore, warehouse: u64, lsn: u64, reverse: bool) -> Option<Stamp> {
    let (all, after) = (UNDO_ORDER.prefix(&warehouse), UNDO_ORDER.prefix(&(warehouse, lsn + 1)));
    let mut page = match reverse {
        true => store.scan(&all, &after, true, 1),
        false => store.scan(&after, &prefix_end(&all), false, 1),
    };
    let (key, time) = page.pairs.pop()?;
    let lsn = u64::decode_key(&mut &key[all.len()..]).expect("stored keys decode");
    Some(Stamp { lsn, time_us: decoded(&time) })
}

/// Returns the LSN of the last change up to a time, but none outside of `low` to `high`. The time
/// of the log never goes back, so bisection finds it.
pub fn lsn_at(
    store: &dyn ReadStore,
    warehouse: u64,
    (mut low, mut high): (u64, u64),
    time_us: u64,
) -> u64 {
    while low < high {
        let middle = low + (high - low) / 2;
        match change(store, warehouse, middle, false) {
            Some(next) if next.time_us <= time_us => low = next.lsn.min(high),
            _ => high = middle,
        }
    }
    low
}
