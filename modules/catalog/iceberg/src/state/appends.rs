//! Counts the appends to each table, and their conflicts.
//!
//! A *conflict* is an append that was refused because another commit came first. The catalog can
//! instead *rebase* such an append onto the new head (`merged` in the code), and advises that for a
//! table with many conflicts. `apply` writes the counts.
//!
//! A *list* is the manifest list of a snapshot, and a `Tally` has counts from such a list.

use quorate_guest::{Table, WriteStore, versioned};

use super::keys::OBJECTS;
pub use crate::format::appends::{Appended, Further, Tally, name_of};
use crate::shared::keys::tag;

const SECOND_US: u64 = 1_000_000;
/// The greatest number of conflicts of one table that are counted in a second. There is a limit
/// because counting a conflict logs a command.
const SAMPLES_MAX: u64 = 10;
/// The pause that ends a series of conflicts, in seconds: a week.
const PAUSE_S: u64 = 7 * 86_400;
/// The number of conflicts in a series from which rebasing is advised.
const MANY: u64 = 10;

/// The counts of tables by id.
pub const COUNTS: Table<u64, Counts> = Table::new(tag::APPENDS);

/// The counts of a table.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counts {
    /// The counted appends that were refused because another commit came first.
    pub conflicts: u64,
    /// The number of these conflicts since the last long pause between two of them.
    pub series: u64,
    /// The second of the last conflict, since 1970, and the number of conflicts in that second.
    pub second: (u64, u64),
    /// The appends that the catalog has rebased onto another snapshot than their clients had
    /// chosen.
    pub merged: u64,
    /// The appends that the check has accepted because it could not read their lists.
    pub unchecked: u64,
    /// The list of the last append that was read or written.
    pub last: Option<Tally>,
}
versioned!(struct Counts { 1 = { conflicts, series, second, merged, unchecked, last } });

impl Counts {
    /// Returns whether a conflict at this time is still within the limit for its second. If
    /// `now_us` is earlier than the last counted conflict, the limit of that conflict's second
    /// applies.
    pub fn has_room(&self, now_us: u64) -> bool {
        now_us / SECOND_US > self.second.0 || self.second.1 < SAMPLES_MAX
    }

    /// Returns whether the table has had many conflicts lately.
    pub fn is_contended(&self, now_us: u64) -> bool {
        self.series >= MANY && !self.has_paused(now_us)
    }

    fn has_paused(&self, now_us: u64) -> bool {
        (now_us / SECOND_US).saturating_sub(self.second.0) > PAUSE_S
    }
}

/// Adds the appends of a commit to the counts of its table.
pub fn committed(store: &mut dyn WriteStore, table: u64, appended: &Appended) {
    let mut counts = COUNTS.get(store, &table).unwrap_or_default();
    counts.merged += appended.merged;
    counts.unchecked += appended.unchecked;
    counts.last = appended.last.or(counts.last);
    COUNTS.put(store, &table, &counts);
}

/// Counts a conflict, unless the table is gone.
pub fn count_conflict(store: &mut dyn WriteStore, table: u64, now_us: u64) {
    if !OBJECTS.contains(store, &table) {
        return;
    }

    let mut counts = COUNTS.get(store, &table).unwrap_or_default();
    counts.conflicts += 1;
    counts.series = if counts.has_paused(now_us) { 1 } else { counts.series + 1 };
    let second = now_us / SECOND_US;
    let (last, count) = counts.second;
    counts.second = if second > last { (second, 1) } else { (last, count + 1) };
    COUNTS.put(store, &table, &counts);
}
