//! The system table `quorate.table_health`: the size of each table, and advice such as "The table
//! needs compaction".
//!
//! `relations.rs` has the columns, and it and `filtered.rs` call this file for the rows. All
//! numbers come from the state, so no metadata file is read. A number that the state lacks is
//! `NULL`.
//!
//! A *warehouse* is a catalog. `Settings` are the properties of maintenance that hold for a table,
//! with those of its databases and its catalog.

use quorate_guest::{ReadStore, RelationPage, Value};

use super::relations::{PAGE_ROWS, int};
use crate::format::metadata::PartitionSpec;
use crate::format::metadata::properties::may_delete_files;
use crate::format::names::dotted;
use crate::front::sql::unwritable;
use crate::prepare::appends::is_merging;
use crate::shared::grants::Access;
use crate::state::appends::COUNTS;
use crate::state::history;
use crate::state::history::rows::TableTotals;
use crate::state::keys::{OBJECTS, RECENT, WAREHOUSES, live_namespace};
use crate::state::maintenance::model::{DECLINED, PLANS, State, TASKS, Task, Work};
use crate::state::maintenance::queue::{FAILING, control};
use crate::state::maintenance::settings::Settings;
use crate::state::maintenance::{declines, due, offers};
use crate::state::model::{Kind, Object};
use crate::state::rules::structures::STRUCTURES;

/// The number of snapshots, and the size of the metadata in bytes, from which commits are slow.
const SNAPSHOTS_MANY: u64 = 1000;
const METADATA_LARGE: u64 = 8 << 20;

/// Returns one page.
pub(super) fn page(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = OBJECTS.page(access.store, cursor, PAGE_ROWS);
    let rows = page.entries.iter().filter_map(|(_, object)| row(access, object));
    RelationPage { rows: rows.collect(), next: page.next }
}

/// Returns the row of a table, if the caller sees it. A view has none.
pub(super) fn row(access: &Access<'_>, object: &Object) -> Option<Vec<Value>> {
    let store = access.store;
    let namespace = live_namespace(store, object.namespace)?;
    if object.kind != Kind::Table || !access.sees(object.securable(namespace.warehouse)) {
        return None;
    }

    let warehouse = WAREHOUSES.get(store, &namespace.warehouse)?;
    let of_database = Settings::of(store, &warehouse, &namespace);
    let settings = of_database.table(store, object.id);

    // The facts about the table's last commit. Earlier releases did not record `size`.
    let recent = RECENT.get(store, &object.id);
    let snapshots = recent.as_ref().map(|recent| recent.snapshots);
    // `history.1` counts the snapshots that were ever added to the table.
    let snapshots = snapshots.or((object.history.1 == 0).then_some(0));
    let size = recent.and_then(|recent| recent.size);
    let (files, bytes, deletes) = match object.current {
        None => (Some(0), None, Some(0)),
        Some(id) => {
            // `history.0` is the id under which the state lists the table's snapshots.
            let current = history::find(store, object.history.0, id).map(|commit| commit.snapshot);
            let current = current.unwrap_or_default();
            (current.total_files, current.total_bytes, size.as_ref().and_then(|s| s.delete_files))
        }
    };
    let mean = bytes.zip(files).and_then(|(bytes, files)| bytes.checked_div(files));
    let metadata = size.map(|size| size.bytes);

    let state = match settings.is_on(store) {
        false => "OFF",
        true if control(store).is_paused => "PAUSED",
        true => "ON",
    };
    let is_long = snapshots.is_some_and(|count| count >= SNAPSHOTS_MANY)
        || metadata.is_some_and(|bytes| bytes >= METADATA_LARGE);
    let counts = COUNTS.get(store, &object.id).unwrap_or_default();
    // `is_merging` says that the catalog already rebases conflicting appends to this table. The
    // advice to turn that on is then left out.
    let is_contended = counts.is_contended(access.time_us()) && !is_merging(&settings);
    let advice = advice(store, &settings, object, (is_long, is_contended));

    let names = [warehouse.name.clone(), dotted(&namespace.levels, None), object.name.clone()];
    // The columns from `Snapshots` to `MetadataBytes`. `Maintenance` and `Advice` follow.
    let numbers = [snapshots, files, mean, deletes, metadata];
    let cells = names.map(Value::from).into_iter();
    let cells = cells.chain(numbers.map(|number| number.map_or(Value::Null, int)));
    let cells = cells.chain([state.into(), Some(advice).filter(|text| !text.is_empty()).into()]);
    // The appends that were refused for a conflict, that were rebased, and that were accepted
    // without a read of their manifest lists.
    let cells = cells.chain([counts.conflicts, counts.merged, counts.unchecked].map(int));
    // The column `MergeWorker` names a worker that offers a compaction engine for the catalog.
    let cells = cells.chain([offers::worker(store, &warehouse).into()]);
    let TableTotals { rows, is_exact, bytes } = TableTotals::of(store, object);
    let totals = [rows, is_exact.map(u64::from), bytes];
    Some(cells.chain(totals.map(|number| number.map_or(Value::Null, int))).collect())
}

/// Returns the sentences of the column `Advice`. `is_long` says that the table has many snapshots
/// or large metadata, and `is_contended` that many of its appends conflict. `Work::Merge` is
/// compaction.
fn advice(
    store: &dyn ReadStore,
    settings: &Settings<'_>,
    object: &Object,
    (is_long, is_contended): (bool, bool),
) -> String {
    // A table has one *plan* for each kind of scheduled work. The plan names the open task, and
    // keeps what the last task has found for the next one.
    let plan = |work: Work| {
        PLANS.get(store, &(settings.warehouse.id, object.id, work as u8)).unwrap_or_default()
    };
    let task = |work: Work| -> Option<Task> { TASKS.get(store, &plan(work).task?) };
    let is_on = settings.is_on(store);
    let mut sentences = Vec::new();

    // The message of a failed expiry names the last snapshot of a broken table that can be read.
    // After a commit, that advice may be outdated, and a second rollback would lose rows.
    let is_current = |task: &Task| task.ended_us >= Some(object.changed.time_us);
    let failed = task(Work::Expire).filter(|task| task.failures > 0 && is_current(task));
    let failed = failed.map(|task| format!("The last expiry has failed: {}.", task.message));
    sentences.extend(failed.as_deref());

    // `load` describes the table's present files. `needs_merge` compares them with the files after
    // the last compaction.
    if due::needs_merge(settings, &plan(Work::Merge), due::load(store, object)) {
        let lacks_engine = offers::lacks_engine(store, settings.warehouse);
        sentences.push(match task(Work::Merge) {
            Some(task) if task.state == State::Running => "The table is being compacted.",
            _ if lacks_engine => "The table needs compaction, but no worker has an engine.",
            _ if is_on => "The table needs compaction: it waits for a worker with an engine.",
            _ => "The table needs compaction: switch maintenance on, or run rewrite_data_files.",
        });
        if lacks_engine {
            sentences.push(offers::INSTALL);
        }
    }

    let declined = DECLINED.get(store, &(settings.warehouse.id, object.id, Work::Merge as u8));
    let declined = declined.map(|why| format!("The last compaction has changed nothing: {why}."));
    sentences.extend(declined.as_deref());
    if declines::is_failing(store, (settings.warehouse.id, object.id)) {
        sentences.push("Its files pile up: compact it with another engine.");
    }

    // Some writers cannot write a table whose partition spec has two fields on the same column. The
    // state has a copy of the spec, so no file is read for this warning.
    let spec = STRUCTURES.get(store, &object.id).and_then(|structure| structure.spec);
    let spec = spec.and_then(|json| PartitionSpec::parse(&json).ok());
    let redundant = spec.as_ref().and_then(unwritable::of_redundant_partitions);
    let redundant = redundant.map(|warning| format!("{warning}."));
    sentences.extend(redundant.as_deref());

    if is_long {
        sentences.push(match is_on {
            _ if !may_delete_files(settings.own()) => {
                "Its metadata is large, and no snapshot expires because gc.enabled is false."
            }
            // The last expiry had to keep snapshots for points in time.
            true if plan(Work::Expire).is_held => {
                "Its metadata is large: tags or the history of the catalog keep snapshots."
            }
            true => "Its metadata is large: lower history.expire.max-snapshot-age-ms.",
            false => "Its metadata is large: switch maintenance on, or run expire_snapshots.",
        });
    }

    if [Work::Expire, Work::Merge].into_iter().filter_map(task).any(|task| task.failures >= FAILING)
    {
        sentences.push("A task keeps failing: see quorate.maintenance.");
    }

    if is_contended {
        sentences.push(
            "Many appends conflict: set commit.merge-appends = true, unless writers read the table \
             to decide what they append, as overwrite, upsert, MERGE and DELETE with INSERT do. \
             Rebasing can double their rows.",
        );
    }

    // The warning for the first setting that is in doubt.
    let doubt = settings.doubts().next().map(|(name, doubt)| doubt.warning(name));
    sentences.extend(doubt.as_deref());
    sentences.join(" ")
}
