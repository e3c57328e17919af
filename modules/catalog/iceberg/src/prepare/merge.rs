//! Turns the plan of a merge into commands and metadata files, for `front/merge.rs`.
//!
//! A plan is a list of *steps*, one or more for each changed database, table or view. `batch.rs`
//! prepares the *edits* (changes of the catalog) and the files of each step. [`Merger::whole`] puts
//! all edits into one command. If they do not fit, the merge is an atomic publish, and
//! [`Merger::next`] makes one command for each part of the plan.
//!
//! A large merge walks through its plan in *passes* (`RestorePass`). The first, `Survey`, only
//! counts and checks the objects; `End` publishes. `Large` is the stored progress, with the
//! *cursor* of the next part and a *tally* of counts and warnings.

use quorate_guest::requests::generation;
use quorate_guest::{Codec, Evaluation, Then, Writing};

use self::batch::{MergeBatch, PreparedMergeStep};
use super::appends::take_turn;
use super::restore::large::{STEP_OBJECTS_MAX, judged};
use super::{COMMAND_BYTES_MAX, Documents, Scope};
use crate::apply;
use crate::apply::restore::large::FailedStep;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::draft::Draft;
use crate::state::branches::Branch;
use crate::state::merge::plan::{MergePlan, MergeStep};
use crate::state::merge::{Merge, Review, SmallMerge, keys};
use crate::state::model::Warehouse;
use crate::state::publication::PublicationEdit;
use crate::state::publication::layer::Layered;
use crate::state::restore::large::{Large, LargeStep, RestoreTally, Stage, step_size};
use crate::state::restore::plan::parts::RestorePass;
use crate::state::restore::{CHANGED_MAX, answer};

pub mod batch;

/// A merge during one evaluation.
pub struct Merger<'a> {
    pub scope: &'a Scope<'a>,
    pub warehouse: &'a Warehouse,
    pub branch: &'a Branch,
    /// True if the statement says `WITH APPENDS`, which allows a rebase of the branch's appends.
    pub with_appends: bool,
    /// Set if the statement says `IF VERSION`. The main catalog must then get just what the diff of
    /// the branch has shown.
    pub review: Option<Review>,
}

impl Merger<'_> {
    /// Prepares the one command for a whole plan.
    ///
    /// # Errors
    /// Fails if the merge is impossible; with [`Reason::TooLarge`] if the merge needs steps.
    pub fn whole(&self, plan: &MergePlan) -> Result<Evaluation<SmallMerge>, Refusal> {
        let &Scope { context, store, .. } = self.scope;
        let steps = &plan.steps;
        let too_large = || Refusal::new(Reason::TooLarge, "The merge is too large for one command");
        // Each object has one last step, so this counts objects.
        if steps.iter().filter(|step| step.is_last()).count() > self.step_size() {
            return Err(too_large());
        }

        // The *turn* is a table's advisory lock. Without it, commits to a busy table could outdate
        // each attempt of the merge.
        self.take_turn(plan)?;
        let made = match self.batch(store, steps) {
            MergeBatch::Read { reached, .. } if reached < steps.len() => return Err(too_large()),
            MergeBatch::Read { locations, .. } => return Ok(Evaluation::Read(locations)),
            MergeBatch::Made(made) => all_ready(steps, made)?,
        };
        if made.len() < steps.len() {
            return Err(too_large());
        }

        let (edits, RestoreTally { changed, warnings, left_out, .. }) =
            sum(steps, &made, self.warning(plan));
        let merge = Merge::of(self.branch, self.with_appends, self.review);
        // The cluster's epoch, for the catalog versions in the answer.
        let generation = generation(store);
        let plan = plan.digest();
        let warnings = (warnings, left_out);
        let whole = SmallMerge { merge, plan, edits, changed, warnings, generation };

        // Run the command on a draft, to learn of a refusal and of its size before any file is
        // written. Without any layer, this store only counts the work of the reads.
        let counted = Layered::new(store, Vec::new());
        let mut draft = Draft::new(&counted);
        let (reply, refused) = apply::merge::rehearse_small(context, &mut draft, whole.clone());
        if let Err(why) = reply {
            if let Some(refused) = &refused {
                // Have the refusal of the commit rule recorded, although no merge is logged.
                refused.announce(store);
            }
            return Err(why);
        }
        if whole.pack().len().max(draft.largest()) >= COMMAND_BYTES_MAX
            || apply::publication::is_too_large(&counted, &draft, &whole.edits)
        {
            return Err(too_large());
        }

        // The host refuses the command if the warehouse belongs to another cluster.
        let owned = vec![self.warehouse.location.clone()];
        let documents = self.documents(made);
        let then = Then::Command(whole);
        Ok(Evaluation::Write(Writing { claims: Vec::new(), owned, documents, then }))
    }

    /// Prepares the next command of a large merge, whose publication has this `number`. With
    /// `is_alone`, the command has only one object. The caller asks for that after a refusal for
    /// size, because the files of other tables may have taken the room that the first table needs.
    ///
    /// # Errors
    /// Fails if the merge is impossible.
    pub fn next(
        &self,
        number: u64,
        &Large { ref restore, cursor: from, tally: ref told, .. }: &Large,
        is_alone: bool,
    ) -> Result<Evaluation<LargeStep>, FailedStep> {
        let store = self.scope.store;
        // `judged` tries the command on a draft, with the commit rules.
        let attempt = |stage| judged(self.scope, Some(self.warehouse), LargeStep { number, stage });
        let size = match from.pass {
            RestorePass::End => {
                let generation = generation(store);
                return attempt(Stage::Publish { generation }).map(Evaluation::Write);
            }
            RestorePass::Survey => CHANGED_MAX,
            _ if is_alone => 1,
            _ => self.step_size(),
        };

        let mut plan = MergePlan::part(store, self.branch, self.review, from, size);
        plan.check(&self.scope.access(), self.branch)?;

        // The publication was begun for one database, and its changes must stay within that.
        if plan.reach().is_some_and(|levels| !levels.starts_with(restore.reach.levels())) {
            let message = "Cannot merge: main has changed names meanwhile. Try again";
            return Err(Refusal::new(Reason::Conflict, message).into());
        }

        // The layer has the results of the earlier commands, such as new databases.
        let mut made = match self.batch(&Layered::new(store, vec![number]), &plan.steps) {
            MergeBatch::Read { locations, .. } => return Ok(Evaluation::Read(locations)),
            MergeBatch::Made(made) => all_ready(&plan.steps, made)?,
        };

        // Halve the part until its command fits.
        let writing = loop {
            plan.shorten(made.len());
            let may_warn = from.pass == RestorePass::Survey && told.warnings.is_empty();
            let warning = if may_warn { self.warning(&plan) } else { None };
            let (edits, tally) = sum(&plan.steps, &made, warning);
            match attempt(Stage::Prepare { from, to: plan.next, edits, tally }) {
                Err(failed) if failed.why.reason == Reason::TooLarge && made.len() > 1 => {
                    made.truncate(made.len() / 2);
                }
                result => break result?,
            }
        };
        Ok(Evaluation::Write(Writing { documents: self.documents(made), ..writing }))
    }

    fn warning(&self, plan: &MergePlan) -> Option<String> {
        self.open_keys(plan).map(|keys| keys.text)
    }

    /// Returns the warning about storage credentials that engines got for the branch, and that are
    /// still valid after the merge.
    pub fn open_keys(&self, plan: &MergePlan) -> Option<keys::OpenKeys> {
        keys::open((self.scope.context, self.scope.store), (self.warehouse, self.branch), plan)
    }

    /// Returns the number of objects in one command.
    pub fn step_size(&self) -> usize {
        step_size(self.warehouse).unwrap_or(usize::MAX).min(STEP_OBJECTS_MAX)
    }

    /// Takes the turn (the advisory lock) of the merged table that has had the most commits in the
    /// main catalog. A request can have only one turn.
    fn take_turn(&self, plan: &MergePlan) -> Result<(), Refusal> {
        let commits = plan.steps.iter().filter_map(|step| {
            let (base, lake) = step.item().and_then(|it| it.base.as_ref().zip(it.lake.as_ref()))?;
            let count = lake.object.version.saturating_sub(base.object.version);

            // Compare only the powers of two. Otherwise the choice would alternate between tables
            // that are about equally busy.
            Some((count.checked_ilog2()?, &lake.object))
        });
        match commits.max_by_key(|(magnitude, _)| *magnitude) {
            Some((_, busiest)) => take_turn(self.scope, busiest),
            None => Ok(()),
        }
    }

    /// Collects the files that the host must write.
    fn documents(&self, made: Vec<PreparedMergeStep>) -> Documents {
        let mut documents: Documents = made.into_iter().flat_map(|it| it.documents).collect();
        // Pass large files to the host at once, which saves a copy.
        self.scope.hand_over(&mut documents);
        documents
    }
}

/// Returns the prepared steps, or the first refusal with the name of its object.
fn all_ready(
    steps: &[MergeStep],
    made: Vec<Result<PreparedMergeStep, Refusal>>,
) -> Result<Vec<PreparedMergeStep>, Refusal> {
    let all = steps.iter().zip(made);
    all.map(|(step, made)| made.map_err(|why| step.refusal(why.reason, &why.message))).collect()
}

/// Returns the edits of all steps, and their counts and warnings.
fn sum(
    steps: &[MergeStep],
    made: &[PreparedMergeStep],
    warning: Option<String>,
) -> (Vec<PublicationEdit>, RestoreTally) {
    let mut tally = RestoreTally { warnings: Vec::from_iter(warning), ..RestoreTally::default() };
    for (step, ready) in steps.iter().zip(made) {
        let count = if step.at.pass == RestorePass::Survey {
            &mut tally.found
        } else {
            &mut tally.prepared
        };
        *count += u64::from(step.is_last() && step.item().is_some());
        tally.changed += u64::from(step.is_last() && !ready.edits.is_empty());
        tally.warnings.extend(ready.warnings.iter().map(|text| format!("{}: {text}", step.name())));
    }

    tally.left_out = answer::cut(&mut tally.warnings);
    (made.iter().flat_map(|ready| ready.edits.clone()).collect(), tally)
}
