//! Divides the clean of a worker into parts whose cost does not depend on the size of the lake.
//!
//! A part lists the folders of a few tables, and applies the usual [rule](crate::alive) to all that
//! can need a file there:
//!
//! | these | are found by |
//! |---|---|
//! | owners of overlapping folders, with their holds | the catalog's index of folders |
//! | *unconfined* tables, which may name files anywhere | a list that each commit adds to |
//! | unknown tables in these folders | the listing |
//! | *strays*: other unknown tables that name files elsewhere | a list of folders, also listed |
//!
//! [`reach`] keeps the two lists short. [`NeedsAll`] ends a run for which they are not enough.
//!
//! The last parts of a scheduled clean have the folders of the [branches] that have ended.
//!
//! Another catalog can write a stray at any time, and only a *search* of the warehouse finds it. So
//! a task searches before it deletes more than metadata documents, unless an operator has allowed
//! it to trust the last search.

#[cfg(test)]
pub mod fake;
pub mod index;
mod reach;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::TryStreamExt;

use self::index::{Index, NeedsAll, Owners, Plan, View};
use self::reach::Examiner;
use crate::branches::{self, Incarnation, Incarnations};
use crate::{Entry, Place, Store};

/// The number of tables that one part reads if no limit on memory is lower.
pub const TABLES_MAX: usize = 1_000_000;
/// The number of folders of branches in one part, and in one task.
const PART_FOLDERS: usize = 500;
const FOLDERS_MAX: usize = 50_000;
/// The number of times that a look begins again because the catalog has forgotten a table.
const ATTEMPTS_MAX: usize = 8;

const TOO_MANY: &str = "too many tables may name files of the cleaned ones; raise \
    lake_worker_mem_limit, or set lake_worker = false and run `quorate lake worker` on another \
    machine";

/// Returns an item of a note that tells whether a later clean must look at it, too.
fn again(item: impl Display, stays: bool) -> String {
    format!("{item}{}", if stays { " AGAIN" } else { "" })
}

/// The error which tells that a part must begin again after a search.
#[derive(Debug)]
pub struct NeedsSearch;

impl Display for NeedsSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the task must search the warehouse for unknown tables")
    }
}

impl std::error::Error for NeedsSearch {}

/// The parts of one task.
pub struct Parts<'a> {
    index: Index<'a>,
    warehouse: &'a Place,
    examiner: Examiner<'a>,
    plan: Plan,
    /// The lowest id of the tables that are left.
    from: u64,
    /// True once this task has searched the warehouse for strays.
    has_searched: bool,
    /// The folders of branches that are left.
    branches: BTreeSet<Place>,
}

/// The ended incarnations and the erasures whose garbage a task deletes.
#[derive(Default)]
pub struct Remains {
    pub incarnations: Incarnations,
    /// The numbers of those that have no garbage after the task, if it succeeds.
    pub swept: BTreeSet<u64>,
}

impl Remains {
    pub fn new(incarnations: Incarnations, before_us: i64) -> Self {
        Self { swept: incarnations.due(before_us), incarnations }
    }

    /// Notes that a file stays for now.
    pub fn pass_over(&mut self, file: &Place) {
        for number in self.incarnations.causes(file) {
            self.swept.remove(&number);
        }
    }
}

/// Some tables that are cleaned together.
#[derive(Clone)]
pub struct Part {
    warehouse: Place,
    /// The folders of each table, and true if a hold keeps one of its earlier documents.
    tables: BTreeMap<u64, (Vec<Place>, bool)>,
    /// All these folders, each with true if garbage has stayed in it for now.
    folders: BTreeMap<Place, bool>,
    strays: BTreeSet<Place>,
    /// True after the first look, which decides on the folders to list.
    is_settled: bool,
    /// True if this task has searched the warehouse for strays.
    has_searched: bool,
    /// True if the last look has allowed the task to trust an earlier search.
    trusts_search: bool,
}

impl<'a> Parts<'a> {
    pub async fn begin(
        index: Index<'a>,
        store: &'a dyn Store,
        warehouse: &'a Place,
    ) -> anyhow::Result<Self> {
        let plan = index.plan().await?;
        let view = View::of(plan.rows.clone())?;
        // The commits that the catalog lacks can be anywhere, and can name any file.
        ensure!(!view.holds.is_taken_over(warehouse), NeedsAll);
        let incarnations = view.holds.incarnations(warehouse).unwrap_or_default();
        let examiner = Examiner::new(index, store, &view.inventory.warehouses, incarnations).await;
        examiner.strays(warehouse, &plan.strays).await?;
        let has_searched = plan.covered_us.is_none() || plan.visits_all();
        if has_searched {
            examiner.search(warehouse, None).await?;
        }
        Ok(Self {
            index,
            warehouse,
            examiner,
            plan,
            from: 0,
            has_searched,
            branches: BTreeSet::new(),
        })
    }

    /// Adds parts for the folders in which the ends of branches have left old files.
    pub async fn add_remains(
        &mut self,
        store: &dyn Store,
        before_us: i64,
    ) -> anyhow::Result<Remains> {
        let mut remains = Remains::new(self.examiner.incarnations.clone(), before_us);
        let (due, root) = (remains.swept.clone(), branches::root(self.warehouse)?);
        if due.is_empty() {
            return Ok(remains);
        }
        let (mut entries, listing) = (store.list(&root), || format!("cannot list {root}"));
        while let Some(entry) = entries.try_next().await.with_context(listing)? {
            let Entry::File(file) = entry else { continue };
            let is_due = remains.incarnations.causes(&file.place).iter().any(|it| due.contains(it));
            let Some(incarnation) = Incarnation::of(&file.place).filter(|_| is_due) else {
                continue;
            };
            let is_full =
                self.branches.len() >= FOLDERS_MAX && !self.branches.contains(incarnation.folder);
            if is_full || remains.incarnations.keeps(incarnation, &file, before_us) {
                remains.pass_over(&file.place);
            } else {
                self.branches.insert(Place::parse(incarnation.folder)?);
            }
        }
        Ok(remains)
    }

    /// Searches the warehouse after [`NeedsSearch`]. The part can then be cleaned from its start.
    pub async fn search(&mut self, part: Part) -> anyhow::Result<Part> {
        self.examiner.search(self.warehouse, self.plan.covered_us).await?;
        self.has_searched = true;
        Ok(Part { is_settled: false, has_searched: true, ..part })
    }

    /// Returns the time after which the tables that this task leaves out need a clean.
    pub fn rest_after(&self) -> Option<Duration> {
        self.plan.visit_after.filter(|after| !after.is_zero())
    }

    /// Returns the next part that has a folder to clean. The caller must [`end`](Self::end) it.
    pub async fn next(&mut self) -> anyhow::Result<Option<Part>> {
        while let Some(owners) = self.next_owners().await? {
            let mut part = Part::new(self.warehouse.clone(), self.has_searched);
            part.add(&owners);
            if part.folders.is_empty() {
                self.end(&part, true).await?;
                continue;
            }
            // Each part reads all unconfined tables, so it cleans at least as many.
            let unconfined = self.examiner.tables().await?;
            while part.tables.len() < unconfined
                && let Some(owners) = self.next_owners().await?
            {
                part.add(&owners);
            }
            return Ok(Some(part));
        }
        if !self.branches.is_empty() {
            let mut part = Part::new(self.warehouse.clone(), self.has_searched);
            let count = self.examiner.tables().await?.max(PART_FOLDERS);
            let folders = std::iter::from_fn(|| self.branches.pop_first()).take(count);
            part.folders.extend(folders.map(|folder| (folder, false)));
            return Ok(Some(part));
        }
        if self.plan.visits_all() {
            self.index.note("VISITED").await?;
        }
        Ok(None)
    }

    async fn next_owners(&mut self) -> anyhow::Result<Option<Owners>> {
        let ids = match self.plan.table {
            Some(id) => (std::mem::replace(&mut self.from, u64::MAX) == 0).then(|| [id].into()),
            None if self.plan.visits_all() => self.index.page("ALL", &mut self.from).await?,
            None => self.index.page("LITTERED", &mut self.from).await?,
        };
        let Some(ids) = ids else { return Ok(None) };
        self.index.owners(ids).await.map(Some)
    }

    /// Tells the catalog which tables of a part the next scheduled clean must visit again.
    pub async fn end(&self, part: &Part, has_succeeded: bool) -> anyhow::Result<()> {
        let mut items = Vec::new();
        for (id, (folders, is_held)) in part.tables.iter().filter(|_| self.plan.table.is_none()) {
            let stays = folders.iter().any(|it| !has_succeeded || *is_held || part.folders[it]);
            items.push(again(id, stays));
        }
        self.index.note_list("CLEANED", &items).await
    }
}

impl Part {
    fn new(warehouse: Place, has_searched: bool) -> Self {
        let (tables, folders, strays) = Default::default();
        Self {
            warehouse,
            tables,
            folders,
            strays,
            is_settled: false,
            has_searched,
            trusts_search: false,
        }
    }

    fn add(&mut self, owners: &Owners) {
        let Self { warehouse, tables, folders, .. } = self;
        let inside = |folder: Place| match warehouse.is_in(&folder) {
            true => Some(warehouse.clone()),
            false => Some(folder).filter(|folder| folder.is_in(warehouse)),
        };
        for (id, rows) in owners {
            let is_cleaned = rows.iter().any(|row| row.part == "CLEANED" && row.kind != "DATABASE");
            let own = rows.iter().filter(|row| is_cleaned && row.is_folder());
            let own: Vec<_> =
                own.filter_map(|it| inside(Place::parse(&it.location).ok()?)).collect();
            folders.extend(own.iter().map(|folder| (folder.clone(), false)));
            let is_held = rows.iter().any(|row| row.part == "HOLD" && row.kind == "DOCUMENT");
            tables.insert(*id, (own, is_held));
        }
    }

    /// Returns whether a file is in a folder that the part cleans.
    pub fn covers(&self, file: &Place) -> bool {
        file.ancestors().any(|folder| self.folders.contains_key(folder))
    }

    /// Fails with [`NeedsSearch`] if the warehouse may have a stray that the part has not read.
    pub fn check_strays(&self) -> anyhow::Result<()> {
        ensure!(self.has_searched || self.trusts_search, NeedsSearch);
        Ok(())
    }

    /// Notes that a file may go later.
    pub fn postpone(&mut self, file: &Place) {
        for folder in file.ancestors() {
            if let Some(is_postponed) = self.folders.get_mut(folder) {
                *is_postponed = true;
            }
        }
    }

    /// Returns the folders to list, of which none contains another. Those with true have a stray.
    pub fn listed(&self) -> Vec<(Place, bool)> {
        let all: BTreeSet<_> = self.folders.keys().chain(&self.strays).cloned().collect();
        let outer = all.iter().filter(|it| !it.ancestors().skip(1).any(|at| all.contains(at)));
        outer.map(|it| (it.clone(), self.strays.iter().any(|stray| stray.is_in(it)))).collect()
    }

    /// Returns all that can need a file of the part. It sees each commit from before the call.
    ///
    /// The statements see different positions of the log. A table that the catalog forgets between
    /// two of them becomes a stray, or passes its files to a new id. So the strays are read last,
    /// and an id without rows makes the look begin again.
    pub async fn look(&mut self, index: Index<'_>, tables_max: usize) -> anyhow::Result<View> {
        let mut owners = Owners::new();
        for _ in 0..ATTEMPTS_MAX {
            let listed: Vec<_> = self.listed().into_iter().map(|(folder, _)| folder).collect();
            let (mut ids, mut from) = (BTreeSet::new(), 0);
            while let Some(page) = index.page("UNCONFINED", &mut from).await? {
                ids.extend(page);
                ensure!(ids.len() <= tables_max, TOO_MANY);
            }
            ids.extend(index.near(&listed).await?);
            ids.retain(|id| !owners.contains_key(id));
            ensure!(owners.len() + ids.len() <= tables_max, TOO_MANY);
            let found = index.owners(ids).await?;
            let mut is_whole = found.values().all(|rows| rows.iter().any(|row| row.is_folder()));
            owners.extend(found);
            let plan = index.plan().await?;
            self.trusts_search = plan.trusts_search;
            if !self.is_settled {
                ensure!(plan.covered_us.is_some(), NeedsAll);
                let strays = plan.strays.iter().filter_map(|url| Place::parse(url).ok());
                for stray in strays.filter(|stray| stray.is_in(&self.warehouse)) {
                    is_whole &= !self.strays.insert(stray);
                }
            }
            if is_whole {
                let view = View::of(plan.rows.into_iter().chain(owners.into_values().flatten()))?;
                ensure!(!view.holds.is_taken_over(&self.warehouse), NeedsAll);
                self.is_settled = true;
                return Ok(view);
            }
        }
        bail!("the catalog keeps forgetting dropped tables; repeat the task")
    }
}
