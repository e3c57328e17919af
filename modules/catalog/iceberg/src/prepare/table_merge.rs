//! Prepares the files and the swap with which one table or view of a branch comes into the main
//! catalog (the *lake*). `merge/batch.rs` calls [`Scope::table_merge`] for each object that the
//! branch has written.
//!
//! Three records of the object occur: `fork` on the branch, `now` in the lake, and `then` in the
//! lake when the branch began. `format/src/metadata/change/table_merge.rs` compares their metadata
//! and decides what is a conflict. This file reads the metadata, and passes the result through the
//! last stages of a commit: privileges, checks of rows, and facts for rules.
//!
//! - `new` handles an object that the branch has created.
//! - `replay` writes the files for a rebase of the branch's appends.
//! - `files`, `missing` and `counts` check the files that the table gains.
//! - `review` has the further conflicts of a merge with `IF VERSION`.
//!
//! A *swap* is the part of a command that points an object at a new metadata file. The *base* is
//! the metadata of `then`. The *route* says where the table's Iceberg branch `main` goes: it stays,
//! *follows* the fork to the fork's snapshot, or gets a *replay*, which is the rebase of the
//! branch's appends. In messages for users, "main" means the lake.

use std::collections::BTreeMap;

use quorate_guest::ReadStore;

use super::appends::{Halt, is_merging};
use super::commit::{CommitStop, damaged};
use super::evidence::Cause;
use super::finish::{Finished, Results};
use super::metadata::{Metadata, NextDocument};
use super::rows::RowChange;
use super::source::SourceMetadata;
use super::{Documents, Place, Scope};
use crate::format::folders;
use crate::format::metadata::properties::{MERGE_APPENDS, METADATA_PATH};
use crate::format::metadata::table_merge::{Donor, MergeDocuments, MergeRoute};
use crate::format::metadata::{Earlier, Effects, Error, Restored, Table, View};
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::state::branches::{self, Branch, Branched};
use crate::state::command::Swap;
use crate::state::history::notes::{NOTES, have_same_rows};
use crate::state::holds::former::pinned;
use crate::state::keys::{self, NAMESPACES};
use crate::state::maintenance::settings::Settings;
use crate::state::model::{Kind, Object, Warehouse};
use crate::state::moments::newest;
use crate::state::rules::Switches;
use crate::state::rules::rows::{NOT_NULL, ROWS, STATISTICS};

mod counts;
mod files;
mod missing;
mod new;
mod replay;
mod review;

/// The number of manifests that an estimate assumes for a snapshot, and for a table at most.
const MANIFESTS_PER_SNAPSHOT: u64 = 2;
const MANIFESTS_MAX: u64 = 200;

/// A table or view that a branch has created or changed.
pub struct TableMerge<'r> {
    /// The catalog of the branch.
    pub warehouse: &'r Warehouse,
    pub branch: &'r Branch,
    /// The record on the branch.
    pub fork: &'r Object,
    pub onto: Onto<'r>,
    /// True if the statement allows a replay of appends.
    pub with_appends: bool,
    /// True if the lake must get just what the diff of the branch shows.
    pub is_reviewed: bool,
}

/// The place of a fork in the lake.
#[derive(Clone, Copy)]
pub enum Onto<'r> {
    /// The present record with the id of the fork.
    Existing(&'r Object),
    /// A new table or view with the name of the fork. It inherits the protective properties
    /// (*guards*) of the object that it replaces.
    New { place: &'r Place, replaced: Option<&'r Object> },
}

/// The next step for a [`TableMerge`].
pub enum TableMergeStep {
    /// The host must read these documents.
    Read(Vec<String>),
    /// The reason why no merge is possible.
    Conflict(String),
    Ready(Box<MergedTable>),
}

/// The change of the lake for one table or view.
#[derive(Default)]
pub struct MergedTable {
    /// `None` if the lake has the content already.
    pub swap: Option<Swap>,
    pub documents: Documents,
    /// The names of the parts that change.
    pub parts: Vec<&'static str>,
    pub renamed: Vec<Renamed>,
    pub warnings: Vec<String>,
}

/// The old and the new name of a renamed column.
pub struct Renamed {
    pub from: String,
    pub to: String,
}

impl Renamed {
    /// Returns the top-level columns that have the same id in both tables, but another name.
    fn between(old: &Table<'_>, new: &Table<'_>) -> Result<Vec<Self>, MergeInterruption> {
        if old.current_schema_id == new.current_schema_id {
            return Ok(Vec::new());
        }

        let mut names =
            BTreeMap::from_iter(old.schema()?.fields.into_iter().map(|it| (it.id, it.name)));
        let kept = new.schema()?.fields.into_iter();
        let kept = kept.filter_map(|it| Some(Self { from: names.remove(&it.id)?, to: it.name }));
        Ok(kept.filter(|it| it.from != it.to).collect())
    }
}

/// The reason for which a step has no result.
enum MergeInterruption {
    /// The two sides cannot be merged, for this reason.
    Conflict(String),
    /// A stage that is shared with commits needs files, or refuses.
    Stage(CommitStop),
}

impl From<Error> for MergeInterruption {
    fn from(why: Error) -> Self {
        Self::Conflict(why.to_string())
    }
}

impl From<Halt> for MergeInterruption {
    fn from(halt: Halt) -> Self {
        Self::Stage(halt.into())
    }
}

impl From<Refusal> for MergeInterruption {
    fn from(why: Refusal) -> Self {
        Self::Stage(why.into())
    }
}

/// Returns whether the settings of a table in the lake allow a replay of appends onto other rows.
pub(crate) fn allows_replay(store: &dyn ReadStore, warehouse: &Warehouse, table: &Object) -> bool {
    NAMESPACES.get(store, &table.namespace).is_some_and(|namespace| {
        is_merging(&Settings::of(store, warehouse, &namespace).table(store, table.id))
    })
}

impl TableMerge<'_> {
    /// Returns the branch as the summaries of merged snapshots name it.
    fn donor(&self) -> Donor<'_> {
        Donor { name: &self.branch.name, incarnation: self.branch.number }
    }

    /// Estimates the number of documents that the table merge reads. `store` is the lake.
    pub fn reads(&self, store: &dyn ReadStore) -> usize {
        if self.fork.kind == Kind::View {
            // The metadata of lake, base and fork.
            return 3;
        }

        let branched = Branched::new(store, self.branch);
        // `origin` is the lake's record from when the branch began. A new table has none.
        let then = branched.origin(self.fork.id);
        let mut properties = keys::definition(&branched, self.fork).properties;
        let (namespace, present) = match self.onto {
            Onto::Existing(now) => (now.namespace, Some(now)),
            Onto::New { place, replaced } => (place.namespace.id, replaced),
        };
        properties
            .extend(present.into_iter().flat_map(|it| keys::definition(store, it).properties));
        let switches = Switches::of(store, self.warehouse, NAMESPACES.get(store, &namespace));
        let rules = [ROWS, NOT_NULL, STATISTICS];
        let is_checked = rules.iter().any(|rule| rule.value_for(&switches, &properties).is_some());

        // Manifests of both sides are read if a rule checks rows, or if the lake has changed the
        // table, which may take a replay.
        let has_moved =
            then.as_ref().zip(present).is_some_and(|(then, now)| then.metadata != now.metadata);
        // `history.1` counts the snapshots that were ever added to a table.
        let inherited = then.map(|then| then.history.1);
        let snapshots = self.fork.history.1.saturating_sub(inherited.unwrap_or(0));
        if !is_checked && !has_moved {
            if snapshots == 0 {
                return 2;
            }
            // Each side has a document and a list.
            let sides = 1 + usize::from(inherited.is_some());
            return 2 * sides + snapshots.min(MANIFESTS_MAX) as usize;
        }
        // Two documents, the lists of lake, base and fork, and the manifests.
        5 + (snapshots * MANIFESTS_PER_SNAPSHOT).min(MANIFESTS_MAX) as usize
    }
}

impl Scope<'_> {
    /// Prepares the merge of a table or view. The store of the scope is the lake.
    ///
    /// # Errors
    /// Fails if a document is gone or damaged, or if the request can read no more.
    pub fn table_merge(
        &self,
        table_merge: &TableMerge<'_>,
        random: &mut Random,
    ) -> Result<TableMergeStep, Refusal> {
        let made = match table_merge.onto {
            Onto::Existing(now) => self.merge_onto_existing(table_merge, now, random),
            Onto::New { place, replaced } => {
                self.transplant(table_merge, (place, replaced), random)
            }
        };

        match made {
            Ok(merged_table) => Ok(TableMergeStep::Ready(Box::new(merged_table))),
            Err(MergeInterruption::Conflict(reason)) => Ok(TableMergeStep::Conflict(reason)),
            Err(MergeInterruption::Stage(CommitStop::Read(locations))) => {
                Ok(TableMergeStep::Read(locations))
            }
            Err(MergeInterruption::Stage(CommitStop::Refused(why))) => Err(why),
            Err(MergeInterruption::Stage(_)) => {
                unreachable!("a merge has whole metadata, and takes no turn")
            }
        }
    }

    /// Stops until the host has read the documents of these records.
    fn need_documents(&self, objects: &[&Object]) -> Result<(), Halt> {
        let mut wanted: Vec<_> = objects.iter().map(|it| it.metadata.location.clone()).collect();
        wanted.retain(|location| self.documents.iter().all(|read| read.location != *location));
        wanted.dedup();
        // One table at a time enters the memory of the module.
        for location in &wanted {
            self.hold(location);
        }
        if wanted.is_empty() { Ok(()) } else { Err(Halt::Read(wanted)) }
    }

    /// Merges a fork into the table or view `now` from which it was made.
    fn merge_onto_existing(
        &self,
        table_merge: &TableMerge<'_>,
        now: &Object,
        random: &mut Random,
    ) -> Result<MergedTable, MergeInterruption> {
        let TableMerge { branch, fork, .. } = *table_merge;
        if !branch.has_written(fork) {
            return Ok(MergedTable::default());
        }

        // A registration begins another history of snapshots, in which the base cannot be found.
        let then = Branched::new(self.store, branch).origin(fork.id);
        let Some(then) = then.filter(|then| then.history.0 == now.history.0) else {
            return Err(MergeInterruption::Conflict(
                "main has registered another metadata file".to_owned(),
            ));
        };
        if now.kind == Kind::View {
            return self.merge_view(table_merge, [now, &newest(self.store, &then)], random);
        }

        // The base has no file of its own. It is derived from the lake's newest metadata.
        self.need_documents(&[now, fork])?;
        let (lake_json, fork_json) = (self.content(now)?, self.content(fork)?);
        let lake = Table::parse(&lake_json).map_err(|why| damaged(now, &why.into()))?;
        let sides = MergeDocuments {
            base: &branches::base(self.store, branch, &then, lake.clone())?,
            lake: &lake,
            fork: &Table::parse(&fork_json).map_err(|why| damaged(fork, &why.into()))?,
            has_lake_written: !have_same_rows(self.store, now.history.0, then.current, now.current),
            branch: table_merge.donor(),
            now_ms: self.now_ms(),
        };
        self.merge_table(table_merge, now, sides, random)
    }

    /// Merges the query and the properties of a view.
    fn merge_view(
        &self,
        table_merge: &TableMerge<'_>,
        [now, then]: [&Object; 2],
        random: &mut Random,
    ) -> Result<MergedTable, MergeInterruption> {
        self.need_documents(&[now, then, table_merge.fork])?;
        let texts = [self.content(now)?, self.content(then)?, self.content(table_merge.fork)?];
        let [lake, base, fork] = texts.each_ref().map(|json| View::parse(json));
        let (lake, mut base) = (lake?, base?);
        let mut warnings = Vec::new();

        // A branch shows a view without `write.metadata.path`. Remove that property from the base
        // too, or its absence would count as a change by the branch.
        base.properties.remove(METADATA_PATH);
        let wanted = lake.merged([&base, &fork?], &mut warnings)?;

        // The lake gets the merged content as it would get that of a restore.
        let Restored { document, needs, parts, .. } = lake.restored(&wanted, self.now_ms())?;
        let merged_table = MergedTable { parts, warnings, ..MergedTable::default() };
        let Some(new) = document else { return Ok(merged_table) };
        let results =
            Results { effects: Effects { needs, ..Effects::default() }, ..Results::default() };
        let sides = [lake, new].map(Metadata::View);
        Ok(merged_table.with(self.successor(table_merge, now, sides, results, random)?))
    }

    /// Merges the three versions of a table, and checks the files and rows that it gains.
    fn merge_table(
        &self,
        table_merge: &TableMerge<'_>,
        now: &Object,
        sides: MergeDocuments<'_, '_>,
        random: &mut Random,
    ) -> Result<MergedTable, MergeInterruption> {
        let (warehouse, lake) = (table_merge.warehouse, sides.lake);
        if table_merge.is_reviewed {
            review::check_columns(sides)?;
        }

        // All forks of a table lie in one parent folder, which the table will own after the merge.
        // The checks must read manifests there already now. So they get a copy of the record that
        // has this folder among its earlier locations (`left`).
        let mut owner = now.clone();
        owner.left.push(folders::parent(&table_merge.fork.location).to_owned());
        let (namespace, object) = (now.namespace, Some(&owner));
        let in_lake =
            RowChange { warehouse, namespace, object, old: None, new: lake, lists: &[], tables: 1 };

        let (route, documents) = self.route(table_merge, (now, &in_lake), sides, random)?;
        let mut old = lake.clone();
        if matches!(route, MergeRoute::Follows) {
            // The lake may have compacted the table since the base. Following the fork brings the
            // replaced files back, but their rows are not new. So the checks compare the result
            // with the base's snapshot, and not with the lake's.
            old.current_snapshot_id = sides.base.current_snapshot_id;
        }

        let Restored { document, needs, warnings, parts } =
            sides.merged(route, &now.metadata.location)?;
        let renamed = Renamed::between(sides.base, sides.fork)?;
        let mut merged_table = MergedTable { swap: None, documents, parts, renamed, warnings };
        let Some(mut new) = document else { return Ok(merged_table) };

        // The files and rows come from the branch, where no rule about rows has checked them.
        let change =
            RowChange { old: Some(&old), new: &new, lists: &merged_table.documents, ..in_lake };
        merged_table.warnings.extend(self.check_files(table_merge, &change)?);
        let findings = self.check_rows(&change)?;

        // The metadata log keeps the files that backups and moments need.
        new.keep_documents(lake, || pinned(self.store, warehouse, now));

        // The new document removes no snapshot. So if a catalog tag is created before the command
        // is applied, all snapshots of that tag are still there. `Earlier` has the values that this
        // change replaces, for time travel.
        let earlier = Some(Box::new(Earlier::of(lake, &new)));
        let effects = Effects { needs, earlier, ..Effects::default() };
        let results = Results { effects, findings, ..Results::default() };
        let sides = [lake.clone(), new].map(Metadata::Table);
        Ok(merged_table.with(self.successor(table_merge, now, sides, results, random)?))
    }

    /// Chooses where `main` goes, and returns the files that the catalog must write for that.
    fn route(
        &self,
        table_merge: &TableMerge<'_>,
        (now, change): (&Object, &RowChange<'_>),
        sides: MergeDocuments<'_, '_>,
        random: &mut Random,
    ) -> Result<(MergeRoute, Documents), MergeInterruption> {
        if let Some(route) = sides.route()? {
            return Ok((route, Vec::new()));
        }

        // Both sides have advanced. The appends may depend on rows that their writer has read. So
        // if the lake's rows have changed, the user must have allowed a rebase.
        let is_allowed = !sides.has_lake_written
            || table_merge.with_appends
            || allows_replay(self.store, table_merge.warehouse, now);
        let replayed = match sides.replay(table_merge.with_appends) {
            Ok(replay) if is_allowed => {
                self.check_fork(table_merge, change, sides)?;
                replay::write(self, (now, change), sides, replay, random)
            }
            Ok(_) => Err(MergeInterruption::Conflict(format!(
                "the appends of the branch may depend on what they have read. If not, merge WITH \
                 APPENDS, or set {MERGE_APPENDS} in main"
            ))),
            Err(why) => Err(why.into()),
        };

        match replayed {
            // The lake has the rows of the base, so following the fork loses no rows.
            Err(MergeInterruption::Conflict(_)) if !sides.has_lake_written => {
                Ok((MergeRoute::Follows, Vec::new()))
            }
            Err(MergeInterruption::Conflict(why)) => Err(MergeInterruption::Conflict(format!(
                "main and the branch have both changed rows, and {why}"
            ))),
            other => other,
        }
    }

    /// Fails unless the files from which a replay copies are whole.
    fn check_fork(
        &self,
        table_merge: &TableMerge<'_>,
        in_lake: &RowChange<'_>,
        sides: MergeDocuments<'_, '_>,
    ) -> Result<(), MergeInterruption> {
        let on_branch = RowChange { old: Some(sides.base), new: sides.fork, ..*in_lake };
        match self.check_whole(table_merge, &on_branch) {
            // If the lake has changed rows, clients expect each failure of the rebase to be a
            // conflict. So a lost file is reported as one too.
            Err(MergeInterruption::Stage(CommitStop::Refused(why)))
                if why.reason == Reason::NoFile && sides.has_lake_written =>
            {
                Err(Refusal::new(Reason::Conflict, why.message).into())
            }
            result => result,
        }
    }

    /// Returns the next document of `now` and its swap, with the facts for rules.
    fn successor(
        &self,
        table_merge: &TableMerge<'_>,
        now: &Object,
        [old, new]: [Metadata<'_>; 2],
        results: Results,
        random: &mut Random,
    ) -> Result<Finished, MergeInterruption> {
        // A large file has an *outline* of its old items, which the next file builds on.
        let outline = self.outlined(now).map(|(outline, _)| outline);
        let source = SourceMetadata { metadata: &old, outline: outline.as_ref(), thin: None };
        let next = self.exchange((table_merge.warehouse, now), &source, &new, random);
        let next = next.map_err(MergeInterruption::Stage)?;
        let results = Results { deletes: self.counted_deletes(table_merge, &next), ..results };
        Ok(self.finish(table_merge.warehouse, [&old, &new], Cause::Restore, next, results))
    }

    /// Returns by snapshot the number of deletes that commits on the branch have counted in
    /// manifest lists.
    fn counted_deletes(
        &self,
        table_merge: &TableMerge<'_>,
        next: &NextDocument,
    ) -> BTreeMap<i64, u64> {
        let branched = Branched::new(self.store, table_merge.branch);
        let history = table_merge.fork.history.0;
        // The branch has stored each such number in its note on the snapshot.
        let snapshots = next.swap.summary.summary_extension().deletes.into_iter();
        let listed = snapshots.filter_map(|(id, _)| {
            let note = NOTES.get(&branched, &(history, id))?;
            Some((id, note.deleted.stated.listed?))
        });
        listed.collect()
    }
}

impl MergedTable {
    /// Adds the swap and its files.
    fn with(mut self, Finished { swap, documents }: Finished) -> Self {
        self.documents.extend(documents);
        Self { swap: Some(swap), ..self }
    }
}
