//! Turns changes of the catalog into tasks of maintenance.
//!
//! `apply` calls the function that is named after the event: [`committed`], [`dropped`],
//! [`configured`] and so on. That function decides which expiry, compaction (`Merge`) or cleanup
//! (`Clean`) has work from which time on, and *wakes* the task in [`queue`]. No file is read.
//!
//! To *review* a table is to make these decisions for it. Its *load* is the number and size of its
//! files. A *switch* is the property `maintenance`. A table is *littered* if it may have garbage,
//! so that the next cleanup must *visit* it.
//!
//! A *slot* names a task's row in `PLANS`: the warehouse, the table (0 for the whole catalog) and
//! the kind of work. That *plan* remembers the last run: `merged` is the load that the last
//! compaction has left, and `futile` counts the compactions in a row without a gain.

use std::borrow::Cow;

use quorate_guest::{ReadStore, WriteStore};

use super::declines;
use super::jobs::{self, Job};
use super::model::{Load, PLANS, Plan, SWITCHES, Switch, TALLIES, Work};
use super::queue::{self, subject};
use super::reach::{self, ROUNDS};
use super::settings::{self, SWITCH, Settings, doubts};
use crate::format::maintenance::resembled;
use crate::format::metadata::properties::may_delete_files;
use crate::format::metadata::{Size, Summary};
use crate::shared::keys::Tail;
use crate::state::history;
use crate::state::keys::{self, DEFINITIONS, RECENT, WAREHOUSES, live_namespace};
use crate::state::model::{Kind, Namespace, Object, Place, Properties, Warehouse};
use crate::state::records::branches::{BRANCHES, LAYERS};

/// Each compaction without a gain doubles the number of files that the next one waits for, at most
/// this often.
const DOUBLINGS_MAX: u32 = 10;
/// The time from the beginning of a branch for which compactions wait for its merge: six hours.
const BRANCH_WAIT_US: u64 = 6 * 3_600_000_000;
/// The multiple of `maintenance.min-small-files` from which a compaction waits for no branch. If
/// pipelines on branches overlap in time, some branch is always young, and the compaction would
/// otherwise wait forever.
const URGENT_FACTOR: u64 = 20;

/// Updates the switch and the tasks of a table or view after a commit. `properties` are those that
/// it has after the commit.
pub fn committed(
    store: &mut dyn WriteStore,
    Place { warehouse, namespace }: &Place,
    (object, properties): (&Object, &Properties),
    summary: &Summary,
) {
    let key = (warehouse.id, object.id);
    let set = summary.properties.iter().find(|change| change.name == SWITCH);
    // A registered metadata file may have `maintenance = on`, but nobody has checked that its
    // writer may switch maintenance on. So a registration can only keep a switch that is on
    // already.
    if settings::is_registered(summary) {
        if settings::switch(store, key, properties) != Some(true) {
            settings::set_switch(store, key, None);
        }
    } else if let Some(set) = set {
        settings::set_switch(store, key, set.value.as_deref());
    }

    let around = Settings::of(store, warehouse, namespace);
    let settings = around.with(object.id, Cow::Borrowed(properties));
    let is_changed = summary.properties.iter().any(|change| resembled(&change.name).is_some());
    // A changed setting may have switched maintenance off. The review then cancels the tasks.
    if is_changed || settings::is_registered(summary) || settings.is_on(store) {
        review(store, object.changed.time_us, &settings, namespace, object);
    }

    if set.is_some() {
        end_cleaning(store, warehouse.id);
    }
}

/// Reviews a table or view that has come into a database, by a rename or a recovery.
pub fn arrived(store: &mut dyn WriteStore, now_us: u64, id: u64) {
    let Some((namespace, object)) = queue::live(store, id) else { return };
    let Some(warehouse) = WAREHOUSES.get(store, &namespace.warehouse) else { return };
    let properties = DEFINITIONS.get(store, &id).unwrap_or_default().properties;
    arrived_at(store, now_us, &Place { warehouse, namespace }, (&object, &properties));
}

/// Works as [`arrived`], with rows that the caller has read already.
pub(crate) fn arrived_at(
    store: &mut dyn WriteStore,
    now_us: u64,
    Place { warehouse, namespace }: &Place,
    (object, properties): (&Object, &Properties),
) {
    let around = Settings::of(store, warehouse, namespace);
    let settings = around.with(object.id, Cow::Borrowed(properties));

    let key = (warehouse.id, object.id);
    // `on` counts only with a row in `SWITCHES`, which says that an entitled user has set it.
    if SWITCHES.contains(store, &key) {
        let is_on = settings::switch(store, key, settings.own()) == Some(true);
        settings::set_switch(store, key, is_on.then_some("on"));
    }

    review(store, now_us, &settings, namespace, object);
}

/// Brings the tasks of a table or view in line with its state and settings.
pub fn review(
    store: &mut dyn WriteStore,
    now_us: u64,
    settings: &Settings<'_>,
    namespace: &Namespace,
    object: &Object,
) {
    let warehouse = settings.warehouse.id;
    if !settings.is_on(store) {
        return cancel(store, warehouse, object.id);
    }

    reach::visit(store, warehouse, object.id);
    wake_clean(store, settings.warehouse, now_us);

    // A view has no snapshots and no data files.
    if object.kind != Kind::Table {
        return;
    }
    let size = RECENT.get(store, &object.id).and_then(|recent| recent.size);
    if let Some(due_us) = first_expiry_us(settings, object, size.as_ref()) {
        let table = subject(namespace, object);
        let times = (due_us.max(now_us), settings.interval_us());
        queue::wake(store, (warehouse, Some(&table), Work::Expire), times);
    }

    let load = load_with(store, object, size);
    review_load(store, now_us, settings, (namespace, object), load);
}

/// Returns a time before which nothing of a table expires, or `None` if nothing ever does.
fn first_expiry_us(settings: &Settings<'_>, object: &Object, size: Option<&Size>) -> Option<u64> {
    if !may_delete_files(settings.own()) {
        return None;
    }
    // `size` is missing if an earlier release made the last commit. Only the metadata file then
    // tells what can expire, so an expiry is due at once if the table ever had a snapshot.
    // `history.1` is the number of snapshots that the table has ever had.
    let Some(size) = size else { return (object.history.1 > 0).then_some(0) };

    let policy = settings.policy();
    let age_ms = policy.age_ms.min(policy.ref_age_ms).min(size.age_ms.unwrap_or(i64::MAX));
    // The clock of the writer may be ahead.
    let oldest_ms = size.oldest_ms?.min((object.changed.time_us / 1000).cast_signed());
    // A snapshot expires in the first millisecond after it has reached its age.
    u64::try_from(oldest_ms.saturating_add(age_ms).saturating_add(1).max(0)).ok()?.checked_mul(1000)
}

/// Makes a compaction due if a table needs one.
pub fn review_files(
    store: &mut dyn WriteStore,
    now_us: u64,
    settings: &Settings<'_>,
    namespace: &Namespace,
    object: &Object,
) {
    let load = load(store, object);
    review_load(store, now_us, settings, (namespace, object), load);
}

fn review_load(
    store: &mut dyn WriteStore,
    now_us: u64,
    settings: &Settings<'_>,
    (namespace, object): (&Namespace, &Object),
    load: Load,
) {
    let slot = (settings.warehouse.id, object.id, Work::Merge as u8);
    let mut plan = PLANS.get(store, &slot).unwrap_or_default();

    // Somebody else has removed files. New files must count from the lower numbers on.
    if load.files < plan.merged.files || load.deletes < plan.merged.deletes {
        plan.merged = plan.merged.least(load);
        PLANS.put(store, &slot, &plan);
        declines::forget(store, (settings.warehouse.id, object.id));
    }

    if needs_merge(settings, &plan, load) {
        let table = subject(namespace, object);
        queue::wake(store, (slot.0, Some(&table), Work::Merge), (now_us, settings.interval_us()));
    }
}

impl Load {
    /// Returns the lower of each number.
    pub fn least(self, other: Self) -> Self {
        Self {
            files: self.files.min(other.files),
            bytes: self.bytes.min(other.bytes),
            deletes: self.deletes.min(other.deletes),
        }
    }
}

/// Returns the files of a table, as far as the summary of its current snapshot tells them.
pub fn load(store: &dyn ReadStore, object: &Object) -> Load {
    load_with(store, object, RECENT.get(store, &object.id).and_then(|recent| recent.size))
}

fn load_with(store: &dyn ReadStore, object: &Object, size: Option<Size>) -> Load {
    let current = object.current.and_then(|id| history::find(store, object.history.0, id));
    // DuckDB states no sizes. Its files count as small until a compaction has left them alone.
    let counts = current.and_then(|commit| {
        Some((commit.snapshot.total_files?, commit.snapshot.total_bytes.unwrap_or(0)))
    });
    let (files, bytes) = counts.unwrap_or_default();
    Load { files, bytes, deletes: size.and_then(|size| size.delete_files).unwrap_or(0) }
}

/// Returns whether a table has got enough small files and delete files since its last compaction.
/// The files that this compaction has left do not count: each may be in another partition.
pub fn needs_merge(settings: &Settings<'_>, plan: &Plan, load: Load) -> bool {
    has_small_files(settings, plan, load, 1)
}

/// Returns whether a table has so many new small files and delete files that its compaction waits
/// for no branch.
pub(super) fn is_urgent(settings: &Settings<'_>, plan: &Plan, load: Load) -> bool {
    has_small_files(settings, plan, load, URGENT_FACTOR)
}

/// Estimates the new small files from totals: the files since the last compaction, less the files
/// that their bytes would fill. Compares them with `factor` times the threshold.
fn has_small_files(settings: &Settings<'_>, plan: &Plan, load: Load, factor: u64) -> bool {
    let Load { files, bytes, deletes } = plan.merged;
    let full = load.bytes.saturating_sub(bytes) / settings.small_bytes();
    let small = load.files.saturating_sub(files).saturating_sub(full);
    let wanted = settings.small_files().saturating_mul(1 << plan.futile.min(DOUBLINGS_MAX));
    small.saturating_add(load.deletes.saturating_sub(deletes)) >= wanted.saturating_mul(factor)
}

/// Returns the name of a young branch that has changed a table. Its merge would take a compaction
/// out of main's ancestry, and so stop the incremental readers that have passed the compaction.
pub(super) fn awaited_branch(
    store: &dyn ReadStore,
    now_us: u64,
    warehouse: u64,
    table: u64,
) -> Option<String> {
    // The layer of a branch has the rows that it has changed, under their ordinary keys.
    let key = Tail(keys::OBJECTS.stored_key(&table));
    let branches = BRANCHES.scan_prefix(store, &warehouse).map(|(_, branch)| branch);
    let mut young = branches.filter(|branch| now_us < branch.began.time_us + BRANCH_WAIT_US);
    young
        .find(|branch| LAYERS.contains(store, &(branch.number, key.clone())))
        .map(|branch| branch.name)
}

fn cancel(store: &mut dyn WriteStore, warehouse: u64, table: u64) {
    for work in [Work::Expire, Work::Merge] {
        queue::cancel(store, &(warehouse, table, work as u8));
    }
}

/// Makes a clean due at `due_us`, but no earlier than one interval after the last clean.
pub fn wake_clean(store: &mut dyn WriteStore, warehouse: &Warehouse, due_us: u64) {
    let interval_us = Settings::of_catalog(warehouse).clean_interval_us();
    queue::wake(store, (warehouse.id, None, Work::Clean), (due_us, interval_us));
}

/// Schedules a clean of all tables: files anywhere in a catalog have become garbage without a
/// commit.
pub fn littered(store: &mut dyn WriteStore, now_us: u64, warehouse: u64) {
    reach::visit_all(store, warehouse);
    clean_soon(store, now_us, warehouse);
}

/// Schedules a clean of a table or view whose files have become garbage without a commit.
pub(crate) fn table_littered(store: &mut dyn WriteStore, now_us: u64, warehouse: u64, id: u64) {
    reach::visit(store, warehouse, id);
    clean_soon(store, now_us, warehouse);
}

/// Makes a clean due for the tables that wait for a visit.
pub(crate) fn clean_soon(store: &mut dyn WriteStore, now_us: u64, warehouse: u64) {
    if settings::is_used(store, warehouse)
        && let Some(warehouse) = WAREHOUSES.get(store, &warehouse)
    {
        wake_clean(store, &warehouse, now_us);
    }
}

/// Cancels the clean of a catalog in which maintenance is off everywhere.
fn end_cleaning(store: &mut dyn WriteStore, warehouse: u64) {
    if !settings::is_used(store, warehouse) {
        queue::cancel(store, &(warehouse, 0, Work::Clean as u8));
    }
}

/// Schedules a clean and new expiries, because the points in time of a catalog need fewer snapshots
/// than before.
pub fn released(store: &mut dyn WriteStore, now_us: u64, warehouse: u64) {
    if settings::is_used(store, warehouse) {
        clean_soon(store, now_us, warehouse);
        jobs::begin(store, 0, Job::Release { warehouse, from: 0 });
    }
}

/// Updates the tasks after a catalog or database has got or lost properties. `place` is its id.
pub fn configured(
    store: &mut dyn WriteStore,
    now_us: u64,
    (warehouse, place): (u64, u64),
    (set, removed): (&Properties, &[String]),
) {
    if !set.keys().chain(removed).any(|name| doubts::matters(name)) {
        return;
    }

    let was_used = settings::is_used(store, warehouse);
    if set.contains_key(SWITCH) || removed.iter().any(|name| name == SWITCH) {
        settings::set_switch(store, (warehouse, place), set.get(SWITCH).map(String::as_str));
    }

    // The place may have many tables, so a job reviews them in steps.
    if was_used || settings::is_used(store, warehouse) {
        littered(store, now_us, warehouse);
        end_cleaning(store, warehouse);
        jobs::begin(store, 0, Job::Review { warehouse, place, from: Default::default() });
    }
}

/// Cancels the tasks of a dropped table or view. With `purge`, stores its switch: the properties
/// will be gone when a clean must decide whether to delete the files.
pub fn dropped(store: &mut dyn WriteStore, warehouse: u64, object: &Object, purge: bool) {
    cancel(store, warehouse, object.id);
    if !purge {
        return;
    }

    let key = (warehouse, object.id);
    let definition = keys::definition(store, object);
    let place = WAREHOUSES.get(store, &warehouse).zip(live_namespace(store, object.namespace));
    let switch = Switch {
        own: settings::switch(store, key, &definition.properties),
        around: place.and_then(|(outer, at)| Settings::of(store, &outer, &at).inner_switch(store)),
    };
    if switch != Switch::default() {
        SWITCHES.put(store, &key, &switch);
    }
}

/// Removes the rows of a warehouse, a namespace or a dropped table that the catalog forgets.
pub fn forgotten(store: &mut dyn WriteStore, warehouse: u64, id: u64) {
    settings::set_switch(store, (warehouse, id), None);
    if id == warehouse {
        // `ROUNDS` has the last passes of cleans, and `TALLIES` the counts of tasks.
        ROUNDS.delete(store, &warehouse);
        queue::cancel(store, &(warehouse, 0, Work::Clean as u8));
        Work::ALL.iter().for_each(|work| TALLIES.delete(store, &(warehouse, *work as u8)));
    }
}
