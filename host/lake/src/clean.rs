//! Deletes the files of a warehouse that no table needs.
//!
//! Such files remain after commits with an unknown outcome, abandoned transactions, dropped tables
//! and expired snapshots. A run reads all tables, lists the warehouse, and then deletes in batches.
//! Before each batch it looks at the catalog again, and reads the tables that have changed. The
//! module `alive` has the rule.

#[cfg(test)]
mod histories;
mod spool;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use anyhow::bail;
use futures_util::{StreamExt, stream};

use crate::alive::{Alive, Sightings};
use crate::copies::Copies;
use crate::metadata::is_document;
use crate::survey::Survey;
use crate::{Catalog, Doubt, Kept, Listed, Place, Progress, Store};
use spool::Spool;

/// Number of files that are deleted before the tables are looked up again.
const BATCH: usize = 1000;
/// Number of files that are deleted at once.
const PARALLEL: usize = 16;
/// Maximum number of looks at the catalog before one batch. Tables change while others are read.
const LOOKS_MAX: usize = 3;
/// Number of failed deletions after which no further one begins.
pub(crate) const FAILURES_MAX: usize = 100;

/// The files to look for.
#[derive(Debug, Clone)]
pub struct Wanted {
    /// The folder of the catalog. The caller has checked that its cluster owns it.
    pub warehouse: Place,
    /// A time in microseconds since 1970 before all running transactions began. Files from then on
    /// are kept.
    pub before_us: i64,
    /// Includes the files of Iceberg tables that the catalog does not know.
    pub unknown_tables: bool,
    /// Includes files that belong to no Iceberg table.
    pub other_files: bool,
    /// Deletes the files. Else they are only reported.
    pub delete: bool,
}

/// A number of files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Amount {
    /// The number.
    pub files: u64,
    /// Their size in bytes.
    pub bytes: u64,
}

impl Amount {
    pub(crate) fn add(&mut self, file: &Listed) {
        self.files += 1;
        self.bytes = self.bytes.saturating_add(file.bytes);
    }
}

/// The result of a clean-up.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Files that were deleted, or would be.
    pub garbage: Amount,
    /// Old files that stay although no table is known to need them.
    pub kept: BTreeMap<Kept, Amount>,
    /// The number of tables that stay although the catalog does not know them.
    pub unknown_tables: usize,
    /// The files and folders that could not be read, one for each table.
    pub doubts: Vec<Doubt>,
    /// The errors of deletions.
    pub failures: Vec<String>,
}

/// The receivers of what happens during a clean-up.
pub struct Observer<'a> {
    /// Gets the progress.
    pub progress: &'a mut (dyn FnMut(Progress) + Send),
    /// Gets each file that was deleted, or would be. An error ends the run.
    pub garbage: &'a mut (dyn FnMut(&Listed) -> anyhow::Result<()> + Send),
}

/// Limits a clean-up to a part of the warehouse.
pub(crate) trait Scope: Sync {
    /// Returns whether garbage at this place may go, as of the last look at the catalog.
    fn allows(&self, _file: &Place) -> bool {
        true
    }

    /// Returns whether garbage must stay although it is allowed, and notes that.
    fn spares(&self, _file: &Place) -> bool {
        false
    }

    /// Runs before other files than metadata documents go. An error ends the run.
    fn check_deletion(&self) -> anyhow::Result<()> {
        Ok(())
    }

    /// Gets the time of each file or snapshot that would probably be deleted if it were older.
    fn postpone(&self, _file: &Place, _time_us: i64) {}

    /// Gets each file or folder that stays for now, although no table names it.
    fn pass_over(&self, _file: &Place) {}

    /// Returns the folders for [`Survey::take`], as of the first look. `None` lists everything.
    fn listed(&self) -> Option<Vec<(Place, bool)>> {
        None
    }
}

/// The whole warehouse.
impl Scope for () {}

/// Finds the files that no table needs, and deletes them if this is wanted.
///
/// # Errors
/// If the tables or the files cannot be listed. Files that were deleted until then were garbage.
pub async fn clean(
    store: &dyn Store,
    catalog: &mut impl Catalog,
    wanted: &Wanted,
    observer: Observer<'_>,
) -> anyhow::Result<Summary> {
    clean_within(&(), store, catalog, wanted, observer).await
}

pub(crate) async fn clean_within(
    scope: &dyn Scope,
    store: &dyn Store,
    catalog: &mut impl Catalog,
    wanted: &Wanted,
    observer: Observer<'_>,
) -> anyhow::Result<Summary> {
    let mut alive = Alive::new(store, &wanted.warehouse).await?;
    alive.mark(catalog.look().await?, observer.progress).await?;
    let holds = catalog.holds().await?;
    alive.obey(&holds, wanted.before_us).await;
    for (document, used_us) in holds.owners.values().flat_map(|owner| &owner.retired) {
        if *used_us >= wanted.before_us && scope.allows(document) {
            scope.postpone(document, *used_us);
        }
    }
    let (mut old, mut listed, mut seen) = (Spool::new()?, 0, Sightings::new(&holds));
    let mut copies = Copies::default();
    let see = &mut |file: &Listed| {
        listed += 1;
        (observer.progress)(Progress::Files(listed));
        seen.add(&alive, file);
        copies.add(file);
        if alive.contains(&file.place) {
            return Ok(());
        } else if !scope.allows(&file.place) || alive.is_of_branch(file) {
            scope.pass_over(&file.place);
            return Ok(());
        } else if file.created_us < wanted.before_us {
            return old.push(file);
        }
        scope.pass_over(&file.place);
        // A document is not read yet, so it may turn out to be that of a known table.
        let may_go =
            |kept| kept == Kept::Staged || kept == Kept::Other && is_document(file.place.name());
        if alive.reason_to_keep(file, false).is_none_or(may_go) {
            scope.postpone(&file.place, file.created_us);
        }
        Ok(())
    };
    let within = (&wanted.warehouse, wanted.before_us);
    let folders = scope.listed().unwrap_or_else(|| vec![(wanted.warehouse.clone(), true)]);
    let survey = Survey::take(&alive.reader, within, &folders, &alive.heads, see).await?;
    catch_up(&mut alive, catalog).await?;
    if !copies.is_empty() {
        alive.keep_copies(copies.needed(&catalog.moments().await?));
    }
    let releases = wanted.unknown_tables && !holds.is_taken_over(&wanted.warehouse);
    let unknown_tables = alive.learn(survey, releases).await?;
    alive.attempted_merges().for_each(|folder| scope.pass_over(folder));
    alive.prove(&holds, &seen, wanted.before_us).await?;

    let summary = Summary { unknown_tables, ..Summary::default() };
    let mut sweep = Sweep { alive, scope, wanted, observer, summary };
    let (mut old, mut last) = (old.read()?, Vec::new());
    while sweep.summary.failures.len() < FAILURES_MAX {
        let batch = old.by_ref().take(BATCH).collect::<Result<Vec<_>, _>>()?;
        if batch.is_empty() {
            break;
        }
        if wanted.delete {
            catch_up(&mut sweep.alive, catalog).await?;
        }
        let proofs = sweep.alive.last_documents();
        let (later, now): (Vec<_>, _) =
            batch.into_iter().partition(|file| proofs.contains_key(&file.place));
        last.extend(later);
        sweep.batch(now).await?;
    }
    for batch in last.chunks(BATCH) {
        if !sweep.summary.failures.is_empty() {
            break;
        }
        catch_up(&mut sweep.alive, catalog).await?;
        let proofs = sweep.alive.last_documents();
        let free = batch.iter().filter(|file| proofs.get(&file.place) == Some(&true));
        let free = free.cloned().collect();
        sweep.batch(free).await?;
    }
    let mut doubts: Vec<_> =
        sweep.alive.doubts(wanted.unknown_tables || wanted.other_files).cloned().collect();
    doubts.sort_by(|one, other| {
        one.table.cmp(&other.table).then(other.is_everywhere.cmp(&one.is_everywhere))
    });
    doubts.dedup_by(|later, first| later.table == first.table);
    Ok(Summary { doubts, ..sweep.summary })
}

/// Reads the tables that have changed.
async fn catch_up(alive: &mut Alive<'_>, catalog: &mut impl Catalog) -> anyhow::Result<()> {
    for _ in 0..LOOKS_MAX {
        if alive.mark(catalog.look().await?, &mut |_| {}).await? == 0 {
            break;
        }
    }
    Ok(())
}

/// The part of a run that deletes.
struct Sweep<'a, 'b> {
    alive: Alive<'a>,
    scope: &'a dyn Scope,
    wanted: &'a Wanted,
    observer: Observer<'b>,
    summary: Summary,
}

impl Sweep<'_, '_> {
    async fn batch(&mut self, files: Vec<Listed>) -> anyhow::Result<()> {
        let Self { alive, scope, wanted, observer, summary } = self;
        let (alive, scope, wanted) = (&*alive, *scope, *wanted);
        let may_go = |file: &Listed| !alive.contains(&file.place) && scope.allows(&file.place);
        let files: Vec<_> = files.into_iter().filter(may_go).collect();
        let is_garbage = |file: &&Listed| alive.reason_to_keep(file, wanted.other_files).is_none();
        if files.iter().filter(is_garbage).any(|file| !is_document(file.place.name())) {
            scope.check_deletion()?;
        }
        let removals = files.into_iter().map(|file: Listed| async move {
            let kept = remove(alive, scope, wanted, &file).await;
            (file, kept)
        });
        let mut removals = stream::iter(removals).buffered(PARALLEL);
        while summary.failures.len() < FAILURES_MAX
            && let Some((file, kept)) = removals.next().await
        {
            match kept {
                Ok(Some(reason)) => summary.kept.entry(reason).or_default().add(&file),
                Ok(None) => {
                    summary.garbage.add(&file);
                    (observer.garbage)(&file)?;
                }
                Err(error) => summary.failures.push(format!("{error:#}")),
            }
        }
        Ok(())
    }
}

/// Deletes a file if this is wanted, or returns the reason to keep it.
async fn remove(
    alive: &Alive<'_>,
    scope: &dyn Scope,
    wanted: &Wanted,
    file: &Listed,
) -> anyhow::Result<Option<Kept>> {
    if let Some(reason) = alive.reason_to_keep(file, wanted.other_files) {
        if reason == Kept::Staged && alive.writers_of(file).map(|it| it.ends).min() == Some(true) {
            scope.postpone(&file.place, i64::MAX);
        }
        return Ok(Some(reason));
    }
    if scope.spares(&file.place) {
        return Ok(Some(Kept::Shared));
    }
    if alive.is_linked(&file.place).await? {
        return Ok(Some(Kept::Link));
    }
    check_garbage(alive, wanted, file)?;
    if wanted.delete {
        alive.reader.store.delete(&file.place).await?;
    }
    Ok(None)
}

/// Checks what is true of all garbage, without the filter of names on which the rule relies. Only
/// a defect can fail here. That is an error and no panic, so that other tables are still cleaned.
fn check_garbage(alive: &Alive<'_>, wanted: &Wanted, file: &Listed) -> anyhow::Result<()> {
    let place = &file.place;
    let needs_owner =
        !wanted.other_files && !wanted.unknown_tables && alive.unmerged(place).is_none();
    let fault = if !place.is_in(&wanted.warehouse) {
        "is outside of the warehouse"
    } else if file.created_us >= wanted.before_us {
        "is too young"
    } else if alive.is_root_of_tree(place) {
        "is the metadata file or a manifest list of a table"
    } else if alive.is_of_branch(file) {
        "is kept for a branch"
    } else if needs_owner && alive.owners.table_folder(place).is_none() {
        "is in no location of a table"
    } else {
        return Ok(());
    };
    bail!("{place} {fault}, but was taken for garbage. It is kept; please report this defect")
}
