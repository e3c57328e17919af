//! The system tables of maintenance: `quorate.maintenance` with a row for each task,
//! `quorate.maintenance_counts` with a row for each catalog and kind of task, and
//! `quorate.maintenance_status` with one row. This file also has the columns of
//! `quorate.table_health`, whose rows `health.rs` makes. The host reads all of them page by page,
//! through `filtered.rs`.
//!
//! A scan has no clock: its present is the time of the last log entry. So a task that has become
//! due since that entry is still shown as `SCHEDULED`. Workers find such a task by comparing the
//! column `NextMs` with their own clocks.
//!
//! This file also decides in which locations (*folders*) the running cleanup (*clean*) may delete,
//! for the column `Cleaned` of `quorate.warehouse_folders`. That depends on the *switch*: the
//! property that turns maintenance on for a table, a database or a catalog.
//!
//! A *worker* is a caller who may do tasks: one with all privileges on the objects, or with
//! `OPERATE`. A *tally* counts the tasks of one kind in a catalog (*warehouse*). `Work::Merge` is
//! compaction. Settings are *unclear* if a property may be meant to keep files, but is not
//! understood.

use quorate_guest::ColumnType::{Int, Text, Timestamp};
use quorate_guest::{
    ColumnType, Key, ReadStore, Relation, RelationName, RelationPage, Value, store,
};
use quorate_sql::ObjectPrivilege;

use super::health;
use super::statements::check_worker;
use crate::format::names::dotted;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::grants::{Access, Securable};
use crate::shared::keys::tag;
use crate::shared::sql::filter;
use crate::shared::sql::page::Row;
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{DEFINITIONS, DROPPED, Levels, OBJECTS, WAREHOUSES, live_namespace};
use crate::state::maintenance::declines;
use crate::state::maintenance::model::{
    NEVER, QUEUE, SWITCHES, State, TALLIES, TASKS, Tally, Task, Work,
};
use crate::state::maintenance::queue::{self, control};
use crate::state::maintenance::settings::{self, Settings};
use crate::state::model::{Kind, Warehouse};
use crate::state::owners::{Folder, Holder, Owner};

/// The names of the relations with the counts of tasks, and with the health of tables.
pub(super) const COUNTS: &str = "maintenance_counts";
pub(super) const HEALTH: &str = "table_health";
/// The number of tasks or tables that a page visits. A row can have some thousand bytes.
pub(super) const PAGE_ROWS: u32 = 64;
/// The number up to which the due tasks of one kind in a catalog are counted.
const DUE_MAX: usize = 10_000;
/// The beginning of the year 10000, which SQL does not have.
const LAST_SHOWN_US: u64 = 253_402_300_800_000_000;

type MaintenancePageReader = fn(&Access<'_>, Option<&[u8]>) -> RelationPage;
/// The names of columns that follow each other, separated by spaces, and their type.
type ColumnGroups = &'static [(&'static str, ColumnType)];

const RELATIONS: [(&str, ColumnGroups, MaintenancePageReader); 4] = [
    (
        "maintenance",
        &[
            ("Task", Int),
            ("Kind Catalog Database Table State Worker", Text),
            ("Attempts Failures", Int),
            ("DueTime StartTime EndTime", Timestamp),
            ("Files Bytes Snapshots", Int),
            ("Message", Text),
        ],
        tasks,
    ),
    (
        COUNTS,
        &[("Catalog Kind", Text), ("Due Running Failing Done Failed Files Bytes NextMs", Int)],
        counts,
    ),
    ("maintenance_status", &[("Paused", Int)], status),
    (
        HEALTH,
        &[
            ("Catalog Database Table", Text),
            ("Snapshots DataFiles MeanFileBytes DeleteFiles MetadataBytes", Int),
            ("Maintenance Advice", Text),
            ("SampledConflicts MergedAppends UncheckedAppends", Int),
            ("MergeWorker", Text),
            ("TotalRows RowsExact TotalBytes", Int),
        ],
        health::page,
    ),
];

/// Returns the descriptions for the host.
pub fn describe() -> impl Iterator<Item = Relation> {
    RELATIONS.iter().map(|(name, groups, _)| {
        let columns = groups
            .iter()
            .flat_map(|(names, kind)| names.split(' ').map(|name| filter::column(name, *kind)));
        Relation { name: RelationName::new(DATABASE, name), columns: columns.collect() }
    })
}

/// Returns one page of a relation, or `None` if the name is none of these.
pub fn scan(access: &Access<'_>, name: &str, cursor: Option<&[u8]>) -> Option<RelationPage> {
    let (.., page) = RELATIONS.iter().find(|(known, ..)| *known == name)?;
    Some(page(access, cursor))
}

/// Returns a count as a cell.
pub(super) fn int(number: u64) -> Value {
    Value::Int(i64::try_from(number).unwrap_or(i64::MAX))
}

/// Returns whether the caller may see the tasks that cover a whole catalog. That needs `ALTER` on
/// the catalog or a worker's privileges, because the messages of such tasks can name any table.
fn sees_catalog(access: &Access<'_>, warehouse: u64) -> bool {
    check_worker(access).is_ok()
        || access.may(ObjectPrivilege::Alter, Securable::catalog(warehouse))
}

/// Returns whether the caller sees a task.
pub(super) fn sees(access: &Access<'_>, task: &Task) -> bool {
    // The table of the task under its present name, or `None` for a task of a whole catalog.
    match queue::present(access.store, task) {
        Some(table) if check_worker(access).is_err() => {
            access.sees(Securable::object(task.warehouse, table.namespace, Kind::Table, table.id))
        }
        _ => sees_catalog(access, task.warehouse),
    }
}

fn tasks(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = TASKS.page(access.store, cursor, PAGE_ROWS);
    let is_paused = control(access.store).is_paused;
    let rows = page
        .entries
        .into_iter()
        .filter_map(|(number, found)| task(access, is_paused, number, found));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Returns the row of a task, if the caller sees it.
pub(super) fn task(access: &Access<'_>, is_paused: bool, number: u64, task: Task) -> Option<Row> {
    let store = access.store;
    let now_us = access.time_us();
    if !sees(access, &task) {
        return None;
    }

    let state = match task.state {
        State::Done => "DONE",
        State::Failed => "FAILED",
        // `lease_us.1` is the end of the lease. After that, another worker can claim the task.
        State::Running if now_us < task.lease_us.1 => "RUNNING",
        _ if is_paused => "PAUSED",
        State::Waiting if task.failures > 0 => "FAILED",
        State::Waiting if now_us < task.due_us => "SCHEDULED",
        _ => "DUE",
    };

    let table = queue::present(store, &task);
    let (database, table) = table.map(|at| (dotted(&at.levels, None), at.name)).unzip();
    let text = |text: String| Value::from(Some(text).filter(|text| !text.is_empty()));
    let time = |time_us: Option<u64>| Value::from(time_us.map(timestamp_text));
    Some(vec![
        int(number),
        task.work.name().into(),
        WAREHOUSES.get(store, &task.warehouse)?.name.into(),
        database.into(),
        table.into(),
        state.into(),
        text(task.worker),
        // `Attempts`: each attempt gets a lease with the next number.
        int(task.lease),
        int(task.failures),
        time(Some(task.due_us).filter(|due_us| *due_us < LAST_SHOWN_US)),
        time(task.started_us),
        time(task.ended_us),
        int(task.files),
        int(task.bytes),
        int(task.snapshots),
        text(task.message),
    ])
}

/// Returns the only row of `quorate.maintenance_status`. A pause concerns every user's tables.
fn status(access: &Access<'_>, _cursor: Option<&[u8]>) -> RelationPage {
    let is_paused = control(access.store).is_paused;
    RelationPage { rows: vec![vec![int(u64::from(is_paused))]], next: None }
}

fn counts(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = TALLIES.page(access.store, cursor, PAGE_ROWS / 4);
    let rows = page.entries.iter().filter_map(|(key, tally)| count(access, *key, tally));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Returns the row with the counts of one kind of tasks in a catalog, if the caller sees it.
pub(super) fn count(
    access: &Access<'_>,
    (warehouse, work): (u64, u8),
    tally: &Tally,
) -> Option<Row> {
    if !sees_catalog(access, warehouse) {
        return None;
    }

    // The queue is ordered by time, so the due tasks are one range of its keys.
    let [low, high] = [0, access.time_us() + 1].map(|time_us| {
        let mut key = vec![tag::TASK_QUEUE];
        (warehouse, work, time_us).encode_key(&mut key);
        key
    });
    let due = store::range(access.store, &low, &high).take(DUE_MAX).count() as u64;

    let catalog = WAREHOUSES.get(access.store, &warehouse)?.name;
    let names = [catalog.into(), Work::ALL.get(usize::from(work))?.name().into()];
    let mut failing = tally.failing;
    if work == Work::Merge as u8 {
        // Tables whose compactions keep being declined count as failing too.
        failing += declines::count_failing(access.store, warehouse);
    }
    let numbers = [due, tally.running, failing, tally.done, tally.failed, tally.files, tally.bytes];

    let first = QUEUE.keys_prefix(access.store, &(warehouse, work)).next();
    // `NextMs` is the time from which a worker can claim the first task in the queue. A task that
    // waits for a commit has the time `NEVER`, which is shown as `NULL`.
    let next_us = first.and_then(|number| TASKS.get(access.store, &number)?.turn_us());
    let next = next_us.filter(|us| *us != NEVER).map_or(Value::Null, |us| int(us.div_ceil(1000)));
    Some(names.into_iter().chain(numbers.map(int)).chain([next]).collect())
}

/// Returns a function that tells whether the running cleanup of a catalog may delete in a location
/// of an `owner`, which is a database, table or view.
pub fn cleaned<'o>(
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    (id, owner): (u64, &'o Owner),
) -> impl Fn(&Folder) -> bool + use<'o> {
    // `cleaning` is the task number of the running cleanup. That task has a table only if a user
    // has ordered it.
    let running = TALLIES.get(store, &(warehouse.id, Work::Clean as u8));
    let task = running.and_then(|tally| TASKS.get(store, &tally.cleaning?));
    let is_catalog_on = || Settings::of_catalog(warehouse).is_on(store);

    // A cleanup that a user has ordered covers only its table. A scheduled one follows the
    // switches.
    let is_on = task.is_some_and(|task| {
        !control(store).is_paused
            && match task.table {
                Some(table) => table.id == id && owner.holder == Holder::Live,
                None => inner_switch(store, warehouse, id, owner).unwrap_or_else(is_catalog_on),
            }
    });

    // A property such as `write.data.path` can name any location, also one of another table. So the
    // owner's switch covers such a *path* only if the catalog has checked that the owner may have
    // it (`is_checked`), or if it lies in the owner's own locations (`contains`). The cleanup may
    // enter any other path only if the switch of the whole catalog is on too.
    let is_everywhere = is_on && is_catalog_on();
    move |folder| {
        is_everywhere
            || is_on && (!folder.is_path() || folder.is_checked || owner.contains(&folder.url))
    }
}

/// Returns whether the running clean of a catalog may delete in folders that no table owns.
pub(crate) fn cleans_catalog(store: &dyn ReadStore, warehouse: &Warehouse) -> bool {
    let running = TALLIES.get(store, &(warehouse.id, Work::Clean as u8));
    let task = running.and_then(|tally| TASKS.get(store, &tally.cleaning?));
    task.is_some_and(|task| task.table.is_none())
        && !control(store).is_paused
        && Settings::of_catalog(warehouse).is_on(store)
}

/// Returns the switch of an owner, or else that of the nearest database around it. Returns `None`
/// if the switch of the catalog decides.
fn inner_switch(
    store: &dyn ReadStore,
    warehouse: &Warehouse,
    id: u64,
    owner: &Owner,
) -> Option<bool> {
    let key = (warehouse.id, id);
    // This value counts if the owner's database is gone. It is "off", because that database may
    // have had maintenance off.
    let mut of_gone_database = Some(false);
    // `own` is the switch in the properties of the table or view, which its *definition* has. A
    // database or a purged table has no definition.
    let mut own = DEFINITIONS
        .get(store, &id)
        .map(|definition| settings::switch(store, key, &definition.properties));

    let namespace = match &owner.holder {
        Holder::Database => Some(id),
        Holder::Live => OBJECTS.get(store, &id).map(|object| object.namespace),
        // A table whose creation is not committed yet.
        Holder::Staged { namespace, .. } => Some(*namespace),
        // Another catalog may have an unregistered table.
        Holder::Dropped { .. } if UNREGISTERED.contains(store, &id) => return Some(false),
        Holder::Dropped { levels, name } => {
            let dropped = DROPPED.get(store, &(key.0, Levels(levels.clone()), name.clone(), id));
            // When a table is dropped with a purge, `SWITCHES` records the switches that it had
            // then.
            if dropped.as_ref().is_some_and(|dropped| dropped.purge) {
                let switch = SWITCHES.get(store, &key).unwrap_or_default();
                own = own.or(Some(switch.own));
                // `around` is the value of the databases around the table.
                of_gone_database = switch.around;
            }
            dropped.map(|dropped| dropped.object.namespace)
        }
    };

    let namespace = namespace.and_then(|id| live_namespace(store, id));
    let around = namespace.as_ref().map(|namespace| Settings::of(store, warehouse, namespace));
    if around.as_ref().unwrap_or(&Settings::of_catalog(warehouse)).is_unclear() {
        return Some(false);
    }
    own.flatten().or_else(|| around.map_or(of_gone_database, |around| around.inner_switch(store)))
}
