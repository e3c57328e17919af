//! `READ TASK` and `NOTE TASK`, the statements of a worker that cleans a catalog in *parts* of some
//! hundred tables. With `READ TASK 7 LEASE 1 OWNERS 12, 13`, the worker reads only the rows that
//! concern a part. With `NOTE TASK`, it stores what it has found. `docs/internals/maintenance.md`
//! lists all forms.
//!
//! The last row of each answer is `END`, or `CUT` if the catalog cannot give all rows.
//!
//! The first column of a row, `Part`, tells what the row is. The statements use these words:
//!
//! - *owner*: a database, table or view in the index of locations (*folders*)
//! - *confined*: a table that is known to name only files in its own locations
//! - *littered*: a table that waits for the next scheduled cleanup (*clean*)
//! - *stray*: an unknown table in the warehouse that may name files outside of its location
//! - *search*: a listing of the whole warehouse, which finds strays. *visit*: a cleanup of all
//!   tables
//!
//! The *lease* names the worker's attempt of the task. A *pin* (*hold*) is a reason to keep files.
//! The *sharing* of a location tells which files a cleanup may delete there.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Evaluation, Failure, ReadStore, Reply, StatementKind, Tokens, Value};

use super::statements::check_worker;
use crate::apply::holds::apply;
use crate::front::holds::relations::for_clean;
use crate::front::inventory;
use crate::shared::draft::Draft;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;
use crate::state::holds::{PinCommand, list};
use crate::state::keys::{OWNERS, WAREHOUSES};
use crate::state::maintenance::model::{Lease, Task};
use crate::state::maintenance::reach::{self, CleanupFinding, IDS_MAX, LITTERED, PARTS, ROUNDS};
use crate::state::maintenance::settings::Settings;
use crate::state::maintenance::{SECOND_US, leases, namesakes};
use crate::state::model::Warehouse;
use crate::state::owners::{self, OVERLAPS_MAX, migration};

const COLUMNS: [&str; 9] =
    ["Part", "Name", "Type", "State", "Location", "Detail", "Id", "Catalog", "Sharing"];
/// The maximum number of owners or folders that one statement may list.
const ITEMS_MAX: usize = 64;
/// Once an answer has this many rows, the remaining owners of the statement are left out.
const ROWS_MAX: usize = 2000;
/// The number of entries in the index of folders at which `NEAR` gives up and answers `CUT`.
const NEAR_MAX: usize = 10_000;
/// A scheduled cleanup visits all tables once in this many cleanup intervals. Cleaning only the
/// littered tables is not enough, because a failed write leaves garbage without any commit.
const VISIT_INTERVALS: u64 = 7;
/// The time for which `PLAN` reports the last search for strays, even if that search is no longer
/// trusted: a week.
const SEARCH_US: u64 = 7 * 24 * 3600 * SECOND_US;

type Row = Vec<Value>;

/// Returns the syntax of each statement, for the module's description of itself to the host.
pub fn forms() -> [StatementKind; 2] {
    [StatementKind::reads("READ TASK .."), StatementKind::writes("NOTE TASK ..")]
}

/// Evaluates one of the two statements. Returns `None` for any other.
///
/// # Errors
/// Fails if the statement is invalid, if the caller is no worker, or if its attempt has ended.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<PinCommand>>, Failure> {
    let tokens = &mut Tokens::new(text);
    let reads = tokens.accept("READ TASK");
    if !reads && !tokens.accept("NOTE TASK") {
        return Ok(None);
    }

    check_worker(&scope.access())?;
    let task = tokens.number()?;
    tokens.expect("LEASE")?;
    let lease = Lease { task, lease: tokens.number()? };
    let mut store = Draft::new(scope.store);

    if !reads {
        let pin_command = if tokens.accept("DECLINED") {
            // This note comes from a compaction, which has left its table as it was.
            PinCommand::Decline { lease }
        } else {
            PinCommand::Note { lease, note: note(tokens)? }
        };
        tokens.end()?;
        let reply = apply(scope.context, &mut store, pin_command.clone())?;
        let changes_nothing = store.is_unchanged();
        return Ok(Some(if changes_nothing {
            Evaluation::Reply(reply)
        } else {
            Evaluation::Command(pin_command)
        }));
    }

    // The answers need a complete index of owners. If a migration is still building that index, the
    // migration is finished here on the draft, which stores nothing.
    migration::finish(&mut store)?;
    let (task, warehouse) = leases::running(&store, lease)?;
    let rows = TaskReader { store: &store, now_us: scope.context.time_us, task, warehouse }
        .read(tokens)?;
    tokens.end()?;

    let last = fact(if rows.is_some() { "END" } else { "CUT" }, 0, "");
    let rows = rows.into_iter().flatten().chain([last]).collect();
    Ok(Some(Evaluation::Reply(Reply::rows(Columns::new(COLUMNS).0, rows))))
}

/// Reads the rest of `NOTE TASK n LEASE k`.
fn note(tokens: &mut Tokens<'_>) -> Result<CleanupFinding, Failure> {
    Ok(if tokens.accept("CONFINED") {
        // The worker lists the tables that it has examined. `12 AT 5` says that table 12 was
        // confined at version 5.
        let id_and_version = |tokens: &mut Tokens<'_>| {
            let id = tokens.number()?;
            // The worker has the version from `READ TASK .. OWNERS`. It changes with each commit,
            // and the note counts only if the table still has this version.
            let version = if tokens.accept("AT") { Some(tokens.number()?) } else { None };
            Ok((id, version))
        };
        CleanupFinding::Confined(items(tokens, IDS_MAX, id_and_version)?)
    } else if tokens.accept("CLEANED") {
        // The listed tables are no longer littered, except for those with `AGAIN`, which need
        // another cleanup.
        CleanupFinding::Cleaned(items(tokens, IDS_MAX, |tokens| {
            Ok((tokens.number()?, tokens.accept("AGAIN")))
        })?)
    } else if tokens.accept("STRAYS") {
        // The listed locations are no longer strays, except for those with `AGAIN`, whose metadata
        // may name files anywhere.
        CleanupFinding::Strays(items(tokens, ITEMS_MAX, |tokens| {
            Ok((tokens.string()?, tokens.accept("AGAIN")))
        })?)
    } else if tokens.accept("SWEPT") {
        // The numbers of ended branches and of erasures whose garbage the worker has deleted.
        CleanupFinding::Swept(
            items(tokens, IDS_MAX, |tokens| Ok((tokens.number()?, ())))?.into_keys().collect(),
        )
    } else if tokens.accept("SEARCHED") {
        CleanupFinding::Searched
    } else {
        tokens.expect("VISITED")?;
        CleanupFinding::Visited
    })
}

/// Reads a list with commas, of at most `max` items. `item` reads one key with its value.
pub(crate) fn items<K: Ord, V>(
    tokens: &mut Tokens<'_>,
    max: usize,
    item: impl Fn(&mut Tokens<'_>) -> Result<(K, V), Failure>,
) -> Result<BTreeMap<K, V>, Failure> {
    let mut list = BTreeMap::new();
    for _ in 0..max {
        let (key, value) = item(tokens)?;
        list.insert(key, value);
        if !tokens.accept(",") {
            return Ok(list);
        }
    }
    Err(invalid(format!("The list has more than {max} items. Send it in several statements")))
}

/// Returns a row in the order of `COLUMNS`: `cells` up to `Detail`, the id, and in `more` the
/// catalog and the sharing.
fn row(cells: [&str; 6], id: u64, more: [&str; 2]) -> Row {
    let id = id.to_string();
    cells.into_iter().chain([&*id]).chain(more).map(Value::from).collect()
}

/// Returns a row that has only `Part`, `Id` and `Detail`.
fn fact(part: &str, id: u64, detail: &str) -> Row {
    row([part, "", "", "", "", detail], id, [""; 2])
}

/// Returns the cells of a relation's row as texts.
fn texts<const N: usize>(row: Row) -> [String; N] {
    let mut cells = row.into_iter();
    std::array::from_fn(|_| match cells.next() {
        Some(Value::Text(text)) => text,
        Some(Value::Int(number)) => number.to_string(),
        _ => String::new(),
    })
}

/// The running task for which a worker reads, and its catalog.
struct TaskReader<'a> {
    store: &'a dyn ReadStore,
    now_us: u64,
    task: Task,
    warehouse: Warehouse,
}

impl TaskReader<'_> {
    /// Answers the rest of `READ TASK n LEASE k`. Returns `None` if there are too many rows.
    fn read(&self, tokens: &mut Tokens<'_>) -> Result<Option<Vec<Row>>, Failure> {
        let store = self.store;
        let warehouse = self.warehouse.id;
        let ids = if tokens.accept("PLAN") {
            return Ok(Some(self.plan()));
        } else if tokens.accept("OWNERS") {
            let mut rows = Vec::new();
            for id in items(tokens, ITEMS_MAX, |tokens| Ok((tokens.number()?, ())))?.into_keys() {
                if rows.len() < ROWS_MAX {
                    rows.extend(self.owner(id));
                }
            }
            return Ok(Some(rows));
        } else if tokens.accept("NEAR") {
            self.near(items(tokens, ITEMS_MAX, |tokens| Ok((tokens.string()?, ())))?.into_keys())
        } else if tokens.accept("NAMESAKES") {
            // The tables and views of all catalogs that may have this name.
            namesakes::find(store, &tokens.string()?)
        } else if tokens.accept("UNCONFINED FROM") {
            Some(reach::unconfined(store, tokens.number()?))
        } else if tokens.accept("LITTERED FROM") {
            let from = (warehouse, tokens.number()?);
            let rows = LITTERED.scan_from(store, &from, &LITTERED.prefix(&warehouse));
            Some(rows.map(|((_, id), _)| id).take(IDS_MAX).collect())
        } else {
            tokens.expect("ALL FROM")?;
            Some(list::ids(store, tokens.number()?, IDS_MAX))
        };
        Ok(ids.map(|ids| ids.into_iter().map(|id| fact("ID", id, "")).collect()))
    }

    /// Answers `PLAN`, with which a cleanup begins: all warehouses, the pins and strays of the
    /// task's catalog, the last search, and the tables to clean.
    fn plan(&self) -> Vec<Row> {
        let warehouses = WAREHOUSES.iter(self.store).map(|(id, warehouse)| {
            row(["WAREHOUSE", &warehouse.name, "", "", &warehouse.location, ""], id, [""; 2])
        });
        let mut rows: Vec<_> = warehouses.chain(self.holds(self.warehouse.id)).collect();
        let branches = inventory::folder_of_branches(self.store, &self.warehouse);
        rows.extend(branches.map(|folder| self.folder(self.warehouse.id, folder)));

        // The last search, the last visit and the known strays of the catalog.
        let rounds = ROUNDS.get(self.store, &self.warehouse.id).unwrap_or_default();
        rows.extend(rounds.strays.keys().map(|url| fact("STRAY", 0, url)));

        // Returns how much of a period that began at `time_us` was left when the task started.
        let left_us = |time_us: Option<u64>, period_us: u64| {
            let end_us = time_us.map_or(0, |time_us| time_us.saturating_add(period_us));
            end_us.saturating_sub(self.task.started_us.unwrap_or(self.now_us))
        };
        let settings = Settings::of_catalog(&self.warehouse);
        let is_within = |period_us| left_us(rounds.search.time_us, period_us) > 0;
        // While the last search is younger than the catalog's interval of searches, it is
        // *trusted*: the worker may delete files without a new search.
        let is_trusted = settings.search_interval_us().is_some_and(is_within);
        if is_trusted {
            rows.push(fact("TRUSTED", 0, ""));
        }
        if let Some(time_us) = rounds.search.time_us
            && (is_trusted || is_within(SEARCH_US))
        {
            // The row has the time before which the search has seen all metadata files. A store
            // dates a file by the beginning of its upload, so a file that appeared after the search
            // can look older than the search. Hence the longest time of a write is subtracted.
            let covered_us = time_us.saturating_sub(settings.longest_write_us());
            rows.push(fact("SEARCHED", 0, &covered_us.to_string()));
        }

        let interval_us = settings.clean_interval_us();
        let visit_us = left_us(rounds.visit.time_us, interval_us.saturating_mul(VISIT_INTERVALS));
        // A task for one table gets a row with the id of that table. A task for the catalog gets a
        // row with the milliseconds until the next visit of all tables is due.
        rows.push(match &self.task.table {
            Some(table) => fact("ID", table.id, ""),
            None => fact("VISIT", 0, &visit_us.div_ceil(1000).to_string()),
        });
        rows
    }

    /// Answers `NEAR`: returns the owners of all locations that overlap with one of `urls`, or
    /// `None` if a limit is exceeded.
    fn near(&self, urls: impl Iterator<Item = String>) -> Option<Vec<u64>> {
        let mut ids = BTreeSet::new();
        let mut read = 0;
        for url in urls {
            if url.len() > reach::URL_BYTES_MAX {
                return None;
            }
            // The index has three sections: databases, locations of tables, and their paths.
            for part in PARTS {
                let found = owners::overlapping(self.store, part, &url, "");
                read += found.len();
                if found.len() >= OVERLAPS_MAX || read >= NEAR_MAX {
                    return None;
                }
                ids.extend(found);
            }
        }
        Some(ids.into_iter().collect())
    }

    /// Answers `OWNERS` for one id: its version, and its rows of `quorate.warehouse_tables`,
    /// `warehouse_folders` and `warehouse_holds`.
    fn owner(&self, id: u64) -> Vec<Row> {
        let version =
            reach::version(self.store, id).map_or(String::new(), |number| number.to_string());
        let mut rows = vec![fact("OWNER", id, &version)];
        for table in inventory::tables_of(self.store, id) {
            let [catalog, name, kind, state, url, document] = texts(table);
            rows.push(row(["TABLE", &name, &kind, &state, &url, &document], id, [&catalog, ""]));
        }

        let owner = OWNERS.get(self.store, &id);
        for folder in owner.iter().flat_map(|owner| inventory::folders_of(self.store, id, owner)) {
            rows.push(self.folder(id, folder));
        }

        rows.extend(self.holds(id));
        rows
    }

    /// Converts a row of `warehouse_folders`.
    fn folder(&self, id: u64, folder: Row) -> Row {
        let [catalog, name, kind, state, role, url, _, cleaned, sharing] = texts(folder);
        // `cleaned` says that the running cleanup of the location's catalog may delete there.
        let is_cleaned = cleaned == "1" && catalog == self.warehouse.name;
        let part = if is_cleaned { "CLEANED" } else { "FOLDER" };
        row([part, &name, &kind, &state, &url, &role], id, [&catalog, &sharing])
    }

    /// Converts the rows that `warehouse_holds` has for one id.
    fn holds(&self, id: u64) -> impl Iterator<Item = Row> {
        let holding = list::of(self.store, self.now_us, id).into_iter();
        holding.flat_map(move |holding| for_clean(id, holding)).map(move |hold| {
            let [_, kind, name, url, detail, time_ms] = texts(hold);
            row(["HOLD", &name, &kind, &time_ms, &url, &detail], id, [""; 2])
        })
    }
}
