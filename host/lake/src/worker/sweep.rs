//! The task that deletes files: the clean-up of `quorate lake clean`, limited to the folders that
//! the catalog names.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, bail};
use parking_lot::Mutex;
use tokio::time::sleep;

use super::guard::{Budget, Guarded};
use super::lease::Lease;
use super::{Ending, Outcome, RETRY_PAUSE, Task, Worker};
use crate::clean::{Amount, Observer, Scope, Summary, Wanted, clean_within};
use crate::statements::is_transient;
use crate::{Catalog, Doubt, Inventory, Listed, Place, rows};

/// The precision of the times of files in object stores, in microseconds.
const PRECISION_US: i64 = 1_000_000;
/// Maximum number of attempts to read the inventory from a cluster that does not answer.
const READS_MAX: usize = 5;

struct Sweep<'a> {
    worker: &'a Worker,
    task: &'a Task,
    lease: &'a Lease<'a>,
    warehouse: &'a Place,
    budget: Budget,
    found: Mutex<Found>,
}

#[derive(Default)]
struct Found {
    /// The folders of tables and views, with true for those in which files may be deleted.
    cleaned: BTreeMap<Place, bool>,
    /// The part that the tables of each name have in the task.
    concerns: BTreeMap<String, Concern>,
    /// The time of the youngest garbage that must wait.
    youngest_us: Option<i64>,
    /// True if another cluster has taken the warehouse over.
    is_taken: bool,
}

/// The part that a table has in a task. Of tables with one name, the last of this list counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Concern {
    /// It is outside of the warehouse, so its doubts fail the cleans of its own catalog.
    Elsewhere,
    /// It is not cleaned. Those who see the task may have no right to know its name.
    Spared,
    Cleaned,
}

pub async fn run(
    worker: &Worker,
    task: &Task,
    lease: &Lease<'_>,
    warehouse: Place,
) -> anyhow::Result<Outcome> {
    let age_ms = task.arguments.get("min_age_ms").and_then(serde_json::Value::as_u64);
    let age_ms = age_ms.context("the task has no minimum age of files")?;
    let age_us = i64::try_from(age_ms.saturating_mul(1000)).unwrap_or(i64::MAX);
    // The earlier of two clocks, so that one that is ahead makes no file older.
    let cluster = &worker.parts.cluster;
    let store_us =
        cluster.store_time_us(&warehouse).await.context("cannot ask the store's time")?;
    let now_us = store_us.min(cluster.wall_clock_us());
    let before_us = now_us.saturating_sub(age_us);
    let wanted =
        Wanted { warehouse, before_us, unknown_tables: false, other_files: false, delete: true };
    let (budget, warehouse) = (Budget::new(worker.settings.memory_bytes), &wanted.warehouse);
    let sweep = Sweep { worker, task, lease, warehouse, budget, found: Mutex::default() };
    let store = Guarded { store: &*worker.parts.store, lease, budget: &sweep.budget };
    let mut amount = Amount::default();
    let garbage = &mut |file: &Listed| {
        amount.add(file);
        Ok(())
    };
    let observer = Observer { progress: &mut |_| {}, garbage };
    let summary = clean_within(&sweep, &store, &mut &sweep, &wanted, observer).await;
    let summary = sweep.budget.check().and(summary);
    let found = sweep.found.lock();
    let (ending, message) = match summary.map(|summary| problem(&summary, &found)) {
        Ok(None) => (Ending::Done, String::new()),
        Err(error) if found.is_taken => (Ending::Skipped, format!("{error:#}")),
        Err(error) if lease.is_lost() => (Ending::Yielded, format!("{error:#}")),
        Ok(Some(problem)) if lease.is_lost() => (Ending::Yielded, problem),
        Err(error) => (Ending::Failed, format!("{error:#}")),
        Ok(Some(problem)) => (Ending::Failed, problem),
    };
    let again_after = found.youngest_us.map(|youngest_us| {
        let left_us = youngest_us.saturating_sub(before_us).min(age_us);
        Duration::from_micros(left_us.saturating_add(PRECISION_US).unsigned_abs())
    });
    Ok(Outcome { ending, message, amount, again_after })
}

/// Describes the doubts and the failed deletions, if there are any.
fn problem(Summary { doubts, failures, .. }: &Summary, found: &Found) -> Option<String> {
    let failed = failures
        .first()
        .map(|first| format!("{} files could not be deleted, such as: {first}", failures.len()));
    let concern = |doubt: &Doubt| *found.concerns.get(&doubt.table).unwrap_or(&Concern::Cleaned);
    let counts = |doubt: &&Doubt| doubt.is_everywhere || concern(doubt) != Concern::Elsewhere;
    let doubts: Vec<_> = doubts.iter().filter(counts).collect();
    let named = doubts.iter().filter(|doubt| concern(doubt) == Concern::Cleaned);
    let example = named.min_by_key(|doubt| !doubt.is_everywhere).map_or_else(
        || "This task cleans none of them".to_owned(),
        |doubt| format!("{}: cannot use {}: {}", doubt.table, doubt.file, doubt.reason),
    );
    let worst = (!doubts.is_empty()).then(|| {
        format!(
            "{} tables are in doubt, and the files that they may need are kept; `quorate lake \
             clean` lists them. {example}",
            doubts.len()
        )
    });
    [worst, failed].into_iter().flatten().reduce(|one, other| format!("{one}; {other}"))
}

impl Catalog for &Sweep<'_> {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        let (cluster, mut reads) = (&*self.worker.parts.cluster, 1);
        let (inventory, cleaned) = loop {
            match rows::read_for_task(cluster, &self.task.catalog).await {
                Err(error) if is_transient(&error) && reads < READS_MAX => reads += 1,
                read => break read?,
            }
            sleep(RETRY_PAUSE).await;
            self.lease.renew().await?;
        };
        self.budget.count(&inventory)?;
        if let Some(reason) = cluster.other_owner(self.warehouse).await? {
            self.found.lock().is_taken = true;
            bail!(reason);
        }
        // The lease still holds after the query, so the column `Cleaned` was that of this task.
        self.lease.renew().await?;
        let mut concerns = BTreeMap::new();
        for table in &inventory.tables {
            let concern = match cleaned.get(&table.folder) {
                Some(true) => Concern::Cleaned,
                _ if table.folder.is_in(self.warehouse) => Concern::Spared,
                _ => Concern::Elsewhere,
            };
            let known = concerns.entry(table.name.clone()).or_insert(concern);
            *known = concern.max(*known);
        }
        let mut found = self.found.lock();
        (found.cleaned, found.concerns) = (cleaned, concerns);
        Ok(inventory)
    }
}

impl Scope for Sweep<'_> {
    fn allows(&self, file: &Place) -> bool {
        let found = self.found.lock();
        file.ancestors().find_map(|folder| found.cleaned.get(folder)) == Some(&true)
    }

    fn postpone(&self, file: &Listed) {
        let youngest_us = &mut self.found.lock().youngest_us;
        *youngest_us = Some(file.created_us).max(*youngest_us);
    }
}
