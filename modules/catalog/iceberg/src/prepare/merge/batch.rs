//! Prepares as many steps of a merge as one request can read and write.
//!
//! `merge.rs` and `EXPLAIN MERGE` call [`Merger::batch`] with the steps of a plan. The tables of a
//! batch share the limits of the request. The batch ends before the table that exceeds a limit, and
//! the caller continues there with another request. Missing files are collected for all steps, so
//! that the host reads them in one round.
//!
//! A step gives *edits*, the ordinary changes that the merge's command runs. A `ChangedObject` has
//! up to three records: `base` from when the branch began, `lake` in the main catalog now, and
//! `fork` on the branch. `review` is set for a merge with `IF VERSION`.

use std::collections::BTreeSet;

use quorate_guest::{ReadStore, parts};

use super::Merger;
use crate::apply::merge::rehearse;
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::appends::{DOCUMENTS_MAX, Halt};
use crate::prepare::restore::batch::SNAPSHOTS_MAX;
use crate::prepare::rows::manifest_reader::READS_MAX;
use crate::prepare::table_merge::{MergedTable, Onto, Renamed, TableMerge, TableMergeStep};
use crate::prepare::{Documents, Scope};
use crate::shared::draft::Draft;
use crate::state::keys::{self, RECENT};
use crate::state::merge::edits;
use crate::state::merge::plan::{ChangedObject, MergeStep, MergeSubject};
use crate::state::model::Kind;
use crate::state::publication::{PortableChange, PublicationEdit};
use crate::state::restore::plan::parts::RestorePass;

/// The size of the lists and manifests that several tables of a batch decode, in bytes.
const MANIFEST_BYTES_MAX: u64 = 32 << 20;

/// The result for one step.
#[derive(Default)]
pub struct PreparedMergeStep {
    pub edits: Vec<PublicationEdit>,
    pub documents: Documents,
    /// The names of the parts of a document that change.
    pub parts: Vec<&'static str>,
    pub renamed: Vec<Renamed>,
    pub warnings: Vec<String>,
}

/// The results for the first steps, or the need to read files.
pub enum MergeBatch {
    /// The host must read these files. The batch will have at most `reached` steps.
    Read { locations: Vec<String>, reached: usize },
    /// The results, in the order of the steps.
    Made(Vec<Result<PreparedMergeStep, Refusal>>),
}

/// The share of a request that the tables of a batch have taken.
#[derive(Default)]
struct BatchUsage {
    tables: usize,
    snapshots: u64,
    /// The estimated number of reads, and the number of writes.
    reads: usize,
    writes: usize,
    /// The size of the lists and manifests that the request has read.
    bytes: u64,
    unread: BTreeSet<String>,
}

impl BatchUsage {
    /// Notes that a step needs these files first.
    fn read(
        &mut self,
        scope: &Scope<'_>,
        wanted: Vec<String>,
    ) -> Result<PreparedMergeStep, Refusal> {
        let reads_max = if self.tables == 1 { READS_MAX } else { DOCUMENTS_MAX };

        fits(scope.documents.len() + self.unread.len() + wanted.len() <= reads_max)?;
        self.unread.extend(wanted);
        Ok(PreparedMergeStep::default())
    }

    /// Returns the result of a step that cannot go on.
    fn halt(&mut self, scope: &Scope<'_>, halt: Halt) -> Result<PreparedMergeStep, Refusal> {
        match halt {
            Halt::Read(wanted) => self.read(scope, wanted),
            Halt::Refused(why) => Err(why),
            Halt::Cold => unreachable!("a merge has whole metadata"),
        }
    }
}

impl Merger<'_> {
    /// Prepares as many steps from the start of `steps` as fit into the request, and at least one.
    /// `store` has the results of earlier steps.
    pub fn batch(&self, store: &dyn ReadStore, steps: &[MergeStep]) -> MergeBatch {
        let mut draft = Draft::new(store);
        let mut random = self.scope.random();
        let manifests = self.scope.documents.iter().filter(|one| one.location.ends_with(".avro"));
        let bytes = manifests.filter_map(|one| parts::size(self.scope.store, &one.location)).sum();
        let mut usage = BatchUsage { bytes, ..BatchUsage::default() };
        let mut made = Vec::new();

        for step in steps {
            let plain = || PreparedMergeStep {
                edits: edits::of(step, None),
                ..PreparedMergeStep::default()
            };
            let result = if let Some(why) = &step.conflict {
                Err(Refusal::new(Reason::Conflict, why))
            } else if let MergeSubject::Database(database) = &step.subject {
                let ready = PreparedMergeStep { warnings: database.warnings.clone(), ..plain() };
                // The lake lacks this database, so create it on the draft.
                if database.now.is_none() {
                    // The new tables of later steps need the database's folder and rules. A refusal
                    // is ignored here, because the merge's command runs the creation again, and
                    // fails then.
                    _ = rehearse(self.scope.context, &mut draft, self.warehouse.id, &ready.edits);
                }
                Ok(ready)
            } else if let Some(item) = step.merge_step() {
                // The branch has written the object's metadata, and this step commits it.
                let scope = Scope { store: &draft, ..*self.scope };
                self.table_merge(&scope, (step, item), &mut usage, &mut random)
            } else if step.at.pass == RestorePass::Arrivals
                && let Some(item) = step.item()
            {
                // In the pass `Arrivals`, the object takes its new name in the lake.
                self.arrival(&Scope { store: &draft, ..*self.scope }, (step, item), &mut usage)
            } else {
                Ok(plain())
            };

            // A table that lacks room beside others may fit into the next batch. Only the first
            // table is refused for its size.
            let lacks_room = |why: &Refusal| matches!(why.reason, Reason::TooLarge | Reason::Busy);
            if usage.tables > 1 && result.as_ref().is_err_and(lacks_room) {
                break;
            }
            made.push(result);
        }

        if usage.unread.is_empty() {
            MergeBatch::Made(made)
        } else {
            MergeBatch::Read { locations: Vec::from_iter(usage.unread), reached: made.len() }
        }
    }

    /// Prepares the new name of a table or view. The result is empty while files are unread.
    fn arrival(
        &self,
        scope: &Scope<'_>,
        (step, item): (&MergeStep, &ChangedObject),
        usage: &mut BatchUsage,
    ) -> Result<PreparedMergeStep, Refusal> {
        // In a reviewed merge, the lake must not have changed the definition of a table that the
        // branch renames. The plan has checked that as far as the state tells. The table's metadata
        // file shows the remaining changes.
        if self.review.is_some()
            && let (Some(base), Some(lake)) = (&item.base, &item.lake)
            && lake.object.kind == Kind::Table
            && base.object.metadata != lake.object.metadata
        {
            usage.tables += 1;
            if let Err(halt) = self.scope.check_renamed(self.branch, [&base.object, &lake.object]) {
                return usage.halt(scope, halt);
            }
        }

        // A table that moves to another database must pass that database's checks of rows.
        let to = keys::namespace_id(scope.store, self.warehouse.id, &item.placed().levels);
        let inspected = item.lake.as_ref().zip(to).map(|(at, to)| scope.inspect(&at.object, to));
        let mut edits = edits::of(step, None);
        usage.tables += usize::from(!matches!(inspected, None | Some(Ok(None))));

        match inspected.transpose() {
            Ok(inspected) => {
                if let Some(inspected) = inspected.flatten() {
                    let portable = PortableChange::Inspected(Box::new(inspected.findings));
                    edits.insert(0, PublicationEdit { heading: step.heading(), portable });
                }
                Ok(PreparedMergeStep { edits, ..PreparedMergeStep::default() })
            }
            Err(halt) => usage.halt(scope, halt),
        }
    }

    /// Prepares the document of a table or view. The result is empty while files are unread.
    fn table_merge(
        &self,
        scope: &Scope<'_>,
        (step, item): (&MergeStep, &ChangedObject),
        usage: &mut BatchUsage,
        random: &mut Random,
    ) -> Result<PreparedMergeStep, Refusal> {
        let Self { warehouse, branch, with_appends, .. } = *self;
        let fork = item.fork.as_ref().expect("a written object exists on the branch");
        let place;
        let onto = match &item.lake {
            Some(lake) => Onto::Existing(&lake.object),
            None => {
                place = scope.place(&warehouse.name, &fork.levels)?;
                Onto::New {
                    place: &place,
                    replaced: item.predecessor.as_ref().map(|it| &it.object),
                }
            }
        };
        let is_reviewed = self.review.is_some();
        let table_merge =
            TableMerge { warehouse, branch, fork: &fork.object, onto, with_appends, is_reviewed };

        // Estimate the cost before any file is read. The first table is always tried, so that each
        // batch makes progress. `in_lake` is the number of snapshots in the lake's metadata file.
        let in_lake = RECENT.get(scope.store, &fork.object.id).unwrap_or_default().snapshots;
        usage.tables += 1;
        usage.snapshots += in_lake + item.snapshots;
        usage.reads += table_merge.reads(scope.store);
        let is_light = usage.snapshots <= SNAPSHOTS_MAX && usage.bytes <= MANIFEST_BYTES_MAX;
        fits(usage.tables == 1 || (is_light && usage.reads <= DOCUMENTS_MAX))?;

        match scope.table_merge(&table_merge, random)? {
            TableMergeStep::Conflict(why) => {
                let message = format!("{why}. You can repeat the work on a new branch");
                Err(Refusal::new(Reason::Conflict, message))
            }
            TableMergeStep::Read(wanted) => usage.read(scope, wanted),
            TableMergeStep::Ready(merged_table) => {
                let MergedTable { swap, documents, parts, renamed, warnings } = *merged_table;
                usage.writes += documents.len();
                fits(usage.writes <= DOCUMENTS_MAX)?;
                Ok(PreparedMergeStep {
                    edits: edits::of(step, swap),
                    documents,
                    parts,
                    renamed,
                    warnings,
                })
            }
        }
    }
}

/// Fails with [`Reason::TooLarge`] unless the request has room.
fn fits(has_room: bool) -> Result<(), Refusal> {
    let why = "it has more manifests than one request reads or writes. Rewrite them on the branch";
    if has_room { Ok(()) } else { Err(Refusal::new(Reason::TooLarge, why)) }
}
