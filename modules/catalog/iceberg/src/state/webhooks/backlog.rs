//! Finds the changes that wait for a webhook.
//!
//! The *backlog* begins at the webhook's cursor, and has the changes that its filter wants and its
//! owner may see. A merge or restore is one change (the *whole*) with many [parts](super::parts). A
//! webhook that gets the whole skips the parts.
//!
//! The *generation* is the epoch of the cluster. A *run* is a range of consecutive parts, stored
//! under the number of its last change.

use std::collections::BTreeMap;

use quorate_guest::requests::generation;

use super::filter::is_visible;
use super::parts::PARTS;
use super::{Webhook, next_change};
use crate::shared::changes::{CHANGES_MAX, Change};
use crate::shared::grants::Access;
use crate::shared::keys::{CHANGES, tag};

/// The number of changes that one call examines, and their size in bytes.
const CHANGES_EXAMINED: usize = 1000;
const BYTES_EXAMINED: usize = 512 << 10;

/// The first changes after the cursor of a webhook.
pub struct Backlog {
    /// True if the receiver has not heard that the cluster was restored.
    pub is_restored: bool,
    /// The number of changes after the cursor that are no longer kept.
    pub lost: u64,
    /// The wanted changes that the user sees, with their numbers.
    pub changes: Vec<(u64, Change)>,
    /// The number of the first change that was not examined.
    pub end: u64,
    /// The time of that change, if the change exists.
    pub more_us: Option<u64>,
}

impl Backlog {
    /// Reads the backlog with the privileges of `access`.
    pub fn of(access: &Access<'_>, webhook: &Webhook) -> Self {
        let store = access.store;
        // The catalog keeps only the last `CHANGES_MAX` changes.
        let first = webhook.cursor.max(next_change(store).saturating_sub(CHANGES_MAX));
        let mut backlog = Self {
            is_restored: webhook.generation != generation(store),
            lost: first - webhook.cursor,
            changes: Vec::new(),
            end: first,
            more_us: None,
        };

        // Many changes have the same object or the same whole, so those decisions are remembered.
        let mut runs = PARTS.scan_from(store, &first, &[tag::CHANGE_PARTS]).peekable();
        let mut bytes = 0;
        let mut seen = BTreeMap::new();
        let mut wholes = BTreeMap::new();
        let mut gets = |change: &Change| {
            webhook.subscription.filter.wants(change)
                && *seen
                    .entry((change.on, change.action.clone()))
                    .or_insert_with(|| is_visible(access, change))
        };

        let changes = CHANGES.scan_from(store, &first, &[tag::CHANGES]);
        for (count, (number, change)) in changes.enumerate() {
            if count == CHANGES_EXAMINED || bytes > BYTES_EXAMINED {
                backlog.more_us = Some(change.at.time_us);
                break;
            }
            bytes += change.object.len() + change.details.len();
            backlog.end = number + 1;

            // `runs` moves along with the changes, so its first item is the run that may have this
            // one.
            runs.next_if(|(last, _)| *last < number);
            let gets_whole = |whole: u64| {
                let decide = || CHANGES.get(store, &whole).is_some_and(|change| gets(&change));
                *wholes.entry(whole).or_insert_with(decide)
            };
            let run = runs.peek().filter(|(_, run)| run.first <= number);
            // A run without a whole has parts that no webhook sends.
            let is_covered = run.is_some_and(|(_, run)| run.whole.is_none_or(gets_whole));
            if !is_covered && gets(&change) {
                backlog.changes.push((number, change));
            }
        }
        backlog
    }

    /// Returns whether the receiver must hear that it may have missed changes.
    pub fn has_gap(&self) -> bool {
        self.is_restored || self.lost > 0
    }

    /// Returns the time of the oldest change that waits for a worker.
    pub fn since_us(&self) -> Option<u64> {
        self.changes.first().map(|(_, change)| change.at.time_us).or(self.more_us)
    }
}
