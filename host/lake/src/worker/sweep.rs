//! The task that deletes files: the clean-up of `quorate lake clean`, limited to the folders that
//! the catalog names, and in [parts](crate::parts) if the catalog allows that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, bail};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_wire::Rows;
use tokio::time::sleep;

use super::guard::{Budget, Guarded};
use super::lease::Lease;
use super::{Ending, Outcome, RETRY_PAUSE, Task, Worker};
use crate::clean::{Amount, FAILURES_MAX, Observer, Scope, Summary, Wanted, clean_within};
use crate::parts::index::{Index, NeedsAll, View};
use crate::parts::{NeedsSearch, Part, Parts, Remains};
use crate::rows::Permit;
use crate::statements::{Reading, Statements, is_transient};
use crate::store::PRECISION_US;
use crate::{Catalog, Doubt, HoldList, Inventory, Kept, KeptMoments, Listed, Place, cutoff, rows};

/// Maximum number of attempts to read the inventory from a cluster that does not answer.
const READS_MAX: usize = 5;
/// Maximum number of tables in doubt that a task counts.
const DOUBTS_MAX: usize = 10_000;

struct Sweep<'a> {
    worker: &'a Worker,
    task: &'a Task,
    lease: &'a Lease<'a>,
    warehouse: &'a Place,
    /// The time before which files are old.
    before_us: i64,
    budget: Budget,
    found: Mutex<Found>,
}

#[derive(Default)]
struct Found {
    /// The part that is being cleaned, or `None` if the task reads all tables.
    part: Option<Part>,
    /// The holds of the part at the last look.
    holds: Option<HoldList>,
    /// The garbage of branches, if the task is a scheduled one.
    remains: Remains,
    /// The files that were deleted.
    amount: Amount,
    /// The time after which the tables that the task leaves out need a clean.
    rest_after: Option<Duration>,
    /// The tables in doubt whose names not all who see the task may know.
    hidden: BTreeSet<String>,
    /// The folders of tables and views.
    permits: BTreeMap<Place, Permit>,
    /// The names of the tables, with true for those that all who see the task may know.
    names: BTreeMap<String, bool>,
    /// A folder in which garbage has stayed for lack of a permit, and the number of such files.
    spared: Option<(Place, u64)>,
    /// True if nobody has decided on a take-over of the warehouse by this cluster.
    is_undecided: bool,
    /// The time of the youngest garbage that must wait.
    youngest_us: Option<i64>,
    /// True if another cluster has taken the warehouse over.
    is_taken: bool,
}

impl Found {
    fn permit(&self, file: &Place) -> Option<(&Place, Permit)> {
        let nearest = file.ancestors().find_map(|folder| self.permits.get_key_value(folder));
        nearest.map(|(folder, permit)| (folder, *permit))
    }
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
    let cluster = &worker.parts.cluster;
    let store_us =
        cluster.store_time_us(&warehouse).await.context("cannot ask the store's time")?;
    // The log's time leaps only with a pause, in which no clean begins.
    let logged_ms = task.arguments.get("now_ms").and_then(serde_json::Value::as_i64);
    let logged_us = logged_ms.map_or(i64::MAX, |ms| ms.saturating_mul(1000));
    let clocks_us = [store_us, cluster.wall_clock_us(), logged_us];
    let before_us = cutoff::before_us(clocks_us, Duration::from_millis(age_ms));
    let wanted =
        Wanted { warehouse, before_us, unknown_tables: false, other_files: false, delete: true };
    let (budget, warehouse) = (Budget::new(worker.settings.memory_bytes), &wanted.warehouse);
    let sweep =
        Sweep { worker, task, lease, warehouse, before_us, budget, found: Mutex::default() };
    let store = Guarded { store: &*worker.parts.store, lease, budget: &sweep.budget };
    let summary = sweep.clean_all(&store, &wanted).await;
    let summary = sweep.note_swept(sweep.budget.check().and(summary)).await;
    let found = sweep.found.lock();
    let note = summary.as_ref().map_or(String::new(), |summary| note(summary, &found));
    let (ending, message) = match summary.map(|summary| problem(&summary, &found)) {
        Ok(None) => (Ending::Done, note),
        Err(error) if found.is_taken => (Ending::Skipped, format!("{error:#}")),
        Err(error) if lease.is_lost() => (Ending::Yielded, format!("{error:#}")),
        Ok(Some(problem)) if lease.is_lost() => (Ending::Yielded, problem),
        Err(error) => (Ending::Failed, format!("{error:#}")),
        Ok(Some(problem)) => (Ending::Failed, problem),
    };
    let end_us = found.remains.incarnations.last_end_us().filter(|end_us| *end_us >= before_us);
    let again_after = found.youngest_us.max(end_us).map(|youngest_us| {
        let left_us = youngest_us.saturating_sub(before_us).min(age_us);
        Duration::from_micros(left_us.saturating_add(PRECISION_US).unsigned_abs())
    });
    let again_after = again_after.into_iter().chain(found.rest_after).min();
    Ok(Outcome { ending, message, amount: found.amount, again_after })
}

/// Describes the files that stay by the rule, although no table names them.
fn note(summary: &Summary, found: &Found) -> String {
    let kept = summary.kept.iter().map(|(reason, Amount { files, .. })| {
        let why = match reason {
            Kept::Other => "other programs may own",
            Kept::UnknownTable => "unknown tables may need",
            Kept::Doubt => "dropped tables with missing files may need",
            Kept::Shared => "gc.enabled keeps",
            Kept::Staged => "writers may still commit",
            Kept::Foreign => "are in other warehouses",
            Kept::Link => "are symbolic links or lie behind one",
        };
        format!("{files} unused files that {why}")
    });
    let lost = found.is_undecided.then(|| "the commits from before a take-over".to_owned());
    let all = kept.chain(lost).reduce(|one, other| format!("{one}; {other}"));
    all.map_or(String::new(), |all| format!("Kept: {all}. See quorate.holds"))
}

/// Describes the work that is left undone, if there is any.
fn problem(Summary { doubts, failures, .. }: &Summary, found: &Found) -> Option<String> {
    let failed = failures
        .first()
        .map(|first| format!("{} files could not be deleted, such as: {first}", failures.len()));
    let spared = found.spared.as_ref().map(|(folder, files)| {
        format!(
            "{files} unused files stay in locations that tables share, such as {folder}. Switch \
             maintenance on for the catalog and all these tables, or run `quorate lake clean`"
        )
    });
    let named = doubts.iter().filter(|doubt: &&Doubt| !found.hidden.contains(&doubt.table));
    let example = named.min_by_key(|doubt| !doubt.is_everywhere).map_or_else(
        || hidden_example(doubts),
        |doubt| format!("{}: cannot use {}: {}", doubt.table, doubt.file, doubt.reason),
    );
    let worst = (!doubts.is_empty()).then(|| {
        format!(
            "{} tables are in doubt, and the files that they may need are kept; `quorate lake \
             clean` lists them. {example}",
            doubts.len()
        )
    });
    [worst, spared, failed].into_iter().flatten().reduce(|one, other| format!("{one}; {other}"))
}

/// Describes doubts about tables whose names and paths not all who see the task may know.
fn hidden_example(doubts: &[Doubt]) -> String {
    let worst = doubts.iter().min_by_key(|doubt| !doubt.is_everywhere);
    let file = worst.and_then(|doubt| Place::parse(&doubt.file).ok());
    let bucket = file.iter().filter(|file| !file.is_on_disk()).flat_map(Place::ancestors).last();
    let hint = bucket.map_or(String::new(), |bucket| format!(". It cannot use a file in {bucket}"));
    format!("This task cleans none of them{hint}")
}

impl Sweep<'_> {
    fn index(&self) -> Index<'_> {
        Index { client: self, numbers: (self.task.id, self.task.lease) }
    }

    async fn clean_all(&self, store: &Guarded<'_>, wanted: &Wanted) -> anyhow::Result<Summary> {
        let error = match self.clean_parts(store, wanted).await {
            Ok(summary) => return Ok(summary),
            Err(error) => error,
        };
        // The catalog also refuses statements in a pause. The renewal tells that from a failure.
        self.lease.renew().await?;
        error.downcast::<NeedsAll>()?;
        let amount = self.found.lock().amount;
        *self.found.lock() = Found { amount, ..Found::default() };
        self.clean(store, wanted).await
    }

    /// Lets the catalog forget the incarnations of branches whose garbage a clean has deleted.
    async fn note_swept(&self, summary: anyhow::Result<Summary>) -> anyhow::Result<Summary> {
        let summary = summary?;
        if summary.doubts.is_empty() && summary.failures.is_empty() {
            let swept = Vec::from_iter(self.found.lock().remains.swept.iter().map(u64::to_string));
            self.index().note_list("SWEPT", &swept).await?;
        }
        Ok(summary)
    }

    async fn clean_parts(&self, store: &Guarded<'_>, wanted: &Wanted) -> anyhow::Result<Summary> {
        let mut parts = Parts::begin(self.index(), store, self.warehouse).await?;
        if self.task.table.is_none() {
            let remains = parts.add_remains(store, self.before_us).await?;
            self.found.lock().remains = remains;
        }
        let (mut all, mut doubts) = (Summary::default(), BTreeMap::new());
        while all.failures.len() < FAILURES_MAX
            && let Some(part) = parts.next().await?
        {
            self.found.lock().part = Some(part.clone());
            let summary = match self.clean(store, wanted).await {
                Err(error) if error.is::<NeedsSearch>() => {
                    let part = parts.search(part).await?;
                    self.found.lock().part = Some(part);
                    self.clean(store, wanted).await?
                }
                summary => summary?,
            };
            let part = self.found.lock().part.take().expect("a look puts the part back");
            parts.end(&part, summary.doubts.is_empty() && summary.failures.is_empty()).await?;
            for (reason, Amount { files, .. }) in summary.kept {
                all.kept.entry(reason).or_default().files += files;
            }
            let counted = summary.doubts.into_iter().take(DOUBTS_MAX - doubts.len());
            doubts.extend(counted.map(|doubt| (doubt.table.clone(), doubt)));
            self.found.lock().hidden.retain(|table| doubts.contains_key(table));
            all.failures.extend(summary.failures);
        }
        self.found.lock().rest_after = parts.rest_after();
        Ok(Summary { doubts: doubts.into_values().collect(), ..all })
    }

    /// Cleans the present part, or else all tables of the task.
    async fn clean(&self, store: &Guarded<'_>, wanted: &Wanted) -> anyhow::Result<Summary> {
        let garbage = &mut |file: &Listed| {
            self.found.lock().amount.add(file);
            Ok(())
        };
        let observer = Observer { progress: &mut |_| {}, garbage };
        let summary = clean_within(self, store, &mut &*self, wanted, observer).await?;
        let Found { names, hidden, .. } = &mut *self.found.lock();
        let tables = summary.doubts.iter().map(|doubt| &doubt.table);
        hidden.extend(tables.filter(|table| names.get(*table) == Some(&false)).cloned());
        names.clear();
        Ok(summary)
    }

    async fn read(&self) -> anyhow::Result<(Inventory, BTreeMap<Place, Permit>)> {
        let (cluster, part) = (&*self.worker.parts.cluster, self.found.lock().part.clone());
        let Some(mut part) = part else {
            return self.patiently(|| rows::read_for_task(cluster, &self.task.catalog)).await;
        };
        let View { inventory, permits, holds } =
            part.look(self.index(), self.budget.tables_max()).await?;
        let mut found = self.found.lock();
        (found.part, found.holds) = (Some(part), Some(holds));
        Ok((inventory, permits))
    }

    /// Repeats a query while the cluster does not answer.
    async fn patiently<T, F>(&self, query: impl Fn() -> F) -> anyhow::Result<T>
    where
        F: Future<Output = anyhow::Result<T>>,
    {
        for _ in 1..READS_MAX {
            match query().await {
                Err(error) if is_transient(&error) => {}
                read => return read,
            }
            sleep(RETRY_PAUSE).await;
            self.lease.renew().await?;
        }
        query().await
    }
}

impl Statements for Sweep<'_> {
    fn run<'a>(&'a self, sql: &'a str, reading: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        Box::pin(self.patiently(move || self.worker.parts.cluster.run(sql, reading)))
    }
}

impl Catalog for &Sweep<'_> {
    async fn holds(&mut self) -> anyhow::Result<HoldList> {
        if let Some(holds) = self.found.lock().holds.take() {
            return Ok(holds);
        }
        let holds = self.patiently(|| rows::holds(&*self.worker.parts.cluster)).await?;
        let mut found = self.found.lock();
        found.is_undecided = holds.is_taken_over(self.warehouse);
        if let Some(incarnations) =
            holds.incarnations(self.warehouse).filter(|_| self.task.table.is_none())
        {
            found.remains = Remains::new(incarnations, self.before_us);
        }
        Ok(holds)
    }

    async fn moments(&mut self) -> anyhow::Result<KeptMoments> {
        self.patiently(|| rows::moments(&*self.worker.parts.cluster, &self.task.catalog)).await
    }

    async fn look(&mut self) -> anyhow::Result<Inventory> {
        let cluster = &*self.worker.parts.cluster;
        let (inventory, permits) = self.read().await?;
        self.budget.count(&inventory)?;
        if let Some(reason) = cluster.other_owner(self.warehouse).await? {
            self.found.lock().is_taken = true;
            bail!(reason);
        }
        // The lease still holds after the query, so the column `Cleaned` was that of this task.
        self.lease.renew().await?;
        let mut names = BTreeMap::new();
        for table in &inventory.tables {
            // Only the administrators of a catalog see its scheduled cleans.
            let is_known = permits.get(&table.folder) == Some(&Permit::Granted)
                || self.task.table.is_none() && table.folder.is_in(self.warehouse);
            *names.entry(table.name.clone()).or_insert(false) |= is_known;
        }
        let mut found = self.found.lock();
        // A table may leave the inventory, while a doubt about it stays.
        found.names.retain(|_, is_known| !*is_known);
        found.names.extend(names);
        found.permits = permits;
        Ok(inventory)
    }
}

impl Scope for Sweep<'_> {
    fn allows(&self, file: &Place) -> bool {
        let found = self.found.lock();
        found.part.as_ref().is_none_or(|part| part.covers(file))
            && found.permit(file).is_some_and(|(_, permit)| permit != Permit::Outside)
    }

    fn spares(&self, file: &Place) -> bool {
        let mut found = self.found.lock();
        let (folder, permit) = found.permit(file).expect("the file is allowed");
        if permit != Permit::Granted {
            let folder = folder.clone();
            found.spared.get_or_insert((folder, 0)).1 += 1;
            found.part.iter_mut().for_each(|part| part.postpone(file));
        }
        permit != Permit::Granted
    }

    fn check_deletion(&self) -> anyhow::Result<()> {
        self.found.lock().part.as_ref().map_or(Ok(()), Part::check_strays)
    }

    fn pass_over(&self, file: &Place) {
        self.found.lock().remains.pass_over(file);
    }

    fn listed(&self) -> Option<Vec<(Place, bool)>> {
        self.found.lock().part.as_ref().map(Part::listed)
    }

    fn postpone(&self, file: &Place, time_us: i64) {
        let Found { part, youngest_us, .. } = &mut *self.found.lock();
        part.iter_mut().for_each(|part| part.postpone(file));
        *youngest_us = Some(time_us).max(*youngest_us);
    }
}

#[cfg(test)]
mod tests {
    use super::{Doubt, Found, Summary, problem};

    #[test]
    fn a_doubt_about_a_hidden_table_names_only_its_bucket() {
        let doubt = Doubt {
            table: "a.s.secret".to_owned(),
            file: "s3://a/secret/1.json".to_owned(),
            reason: "secret".to_owned(),
            is_everywhere: true,
        };
        let found = Found { hidden: [doubt.table.clone()].into(), ..Found::default() };
        let summary = Summary { doubts: vec![doubt], ..Summary::default() };
        let told = problem(&summary, &found).expect("a doubt is a problem");
        assert!(told.ends_with("in s3://a") && !told.contains("secret"), "{told}");
    }
}
