//! Applies `MERGE BRANCH`, which gives the main catalog all changes of a branch at one LSN.
//!
//! The evaluation (`prepare::merge`) has planned the merge, written the new metadata files, and
//! turned the plan into *edits*: ordinary changes such as commits, renames and drops.
//!
//! - A *small* merge fits into one command, which [`run`] applies.
//! - A *large* merge is an atomic publish (`state::publication`). `restore::large` runs its
//!   commands, and calls `begin_merge` and `publish_merge` here.
//! - [`rehearse`] and [`rehearse_frame`] try a merge on a draft, and store nothing.
//!
//! Each merge ends by *renewing* the branch: the branch begins again at the merged state.
//!
//! *Footprints* are the rows that say which objects a merge has changed, for its undo. A *frozen*
//! branch accepts no change. `generation` is the cluster's epoch, the first part of a catalog
//! version.

use quorate_guest::{Context, ReadStore, Reply, WriteStore};

use super::folders::Claimant;
use super::publication::edits::Mode;
use super::{Change, Event, folder_sharing};
use crate::format::metadata::Effects;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::draft::Draft;
use crate::shared::grants::{self, ALL, Securable};
use crate::shared::keys::{FIRST_ID, ID_COUNTER, NEXT_ID};
use crate::shared::model::Stamp;
use crate::state::branches::reverted::{self, ChangeSource};
use crate::state::branches::{BRANCHES, Branch};
use crate::state::command::{Action, Swap, Target};
use crate::state::holds::Observed;
use crate::state::holds::sharing::Sharing;
use crate::state::keys::{self, OWNERS};
use crate::state::lifecycle;
use crate::state::merge::plan::MergePlan;
use crate::state::merge::{MERGES, Merge, MergedDocument, SmallMerge, check_right};
use crate::state::model::Object;
use crate::state::moments::Recorder;
use crate::state::owners::{Folder, Role};
use crate::state::publication::PublicationEdit;
use crate::state::publication::lease::Covers;
use crate::state::restore;
use crate::state::restore::answer::{After, undo_for_event};
use crate::state::restore::footprints::CommandId;
use crate::state::restore::model::{Reach, Restore};
use crate::state::rules::refusals::Refused;
use crate::state::rules::{bindings, inherited_bindings};

/// Runs a small merge. Also returns the commit rule that has refused the merge.
pub fn run(
    context: &Context,
    store: &mut dyn WriteStore,
    small: SmallMerge,
) -> (Result<Reply, Refusal>, Option<Refused>) {
    let command = CommandId::next(store, context.lsn);
    run_for(context, store, small, Some(command))
}

/// Works as [`run`] on a draft, to learn of a refusal and of the size of the changes. This
/// rehearsal writes no footprints. The limit for the size of the changes leaves room for the
/// footprints that the real merge adds.
pub(crate) fn rehearse_small(
    context: &Context,
    draft: &mut Draft<'_>,
    small: SmallMerge,
) -> (Result<Reply, Refusal>, Option<Refused>) {
    run_for(context, draft, small, None)
}

fn run_for(
    context: &Context,
    store: &mut dyn WriteStore,
    small: SmallMerge,
    command: Option<CommandId>,
) -> (Result<Reply, Refusal>, Option<Refused>) {
    let store = &mut Recorder::new(store, Stamp::of(context));
    let nothing = Observed::default();
    let mut change = Change::new(context, store, &nothing);
    let branch = small.merge.name.clone();

    let reply = change.merge(small, command);
    let refused = change.verdicts.take().refused.map(|refused| refused.of_merge(&branch));
    (reply, refused)
}

/// Runs edits on a draft, and returns the warnings of the rules. The draft also gets edits that
/// privileges or rules refuse, so that later edits have verdicts of their own.
///
/// # Errors
/// Fails if the merge would refuse the edits.
pub fn rehearse(
    context: &Context,
    draft: &mut Draft<'_>,
    warehouse: u64,
    edits: &[PublicationEdit],
) -> Result<Vec<String>, Refusal> {
    let mut attempt = |mode| -> Result<Vec<String>, Refusal> {
        // A nested draft keeps the partial writes of a refused attempt out of `draft`.
        let mut own = Draft::new(draft);
        let nothing = Observed::default();
        let mut change = Change::new(context, &mut own, &nothing);
        change.verdicts.get_mut().is_merge = true;
        change.edit(warehouse, edits.to_vec(), mode)?;
        let warnings = change.verdicts.take().warnings;

        for (key, value) in own.into_writes() {
            match value {
                Some(value) => draft.put(&key, &value),
                None => draft.delete(&key),
            }
        }
        Ok(warnings.into_iter().map(|warning| warning.message).collect())
    };

    // `Checked` runs privileges and rules, and `Unchecked` skips them.
    let result = attempt(Mode::Checked);
    if result.is_err() {
        // Later edits may depend on these, and would otherwise fail only for their absence.
        drop(attempt(Mode::Unchecked));
    }
    result
}

/// Checks the needs of a merge besides its edits: room for the tag that allows an undo and, with
/// `is_large`, the privilege to lock.
///
/// # Errors
/// Fails as the merge would.
pub fn rehearse_frame(
    context: &Context,
    store: &dyn ReadStore,
    branch: &Branch,
    is_large: bool,
) -> Result<(), Refusal> {
    let mut draft = Draft::new(store);
    let nothing = Observed::default();
    let mut change = Change::new(context, &mut draft, &nothing);
    change.verdicts.get_mut().is_merge = true;
    // No tag is needed if the catalog's retention keeps the state before the merge long enough.
    if !change.retains_undo(branch.warehouse) {
        change.check_undo_room(branch.warehouse)?;
    }

    let catalog = Securable::catalog(branch.warehouse);
    if !is_large || change.check_locking(catalog).is_ok() {
        return Ok(());
    }

    // The merge locks only the innermost database around its changes, so a privilege on that
    // database is enough.
    let levels =
        MergePlan::whole(store, branch, None).and_then(|plan| plan.reach()).unwrap_or_default();
    let database = keys::namespace_id(store, branch.warehouse, &levels).unwrap_or(ALL);
    let on = Securable::database(branch.warehouse, database);
    change.check_locking(if levels.is_empty() { catalog } else { on })
}

impl Change<'_> {
    /// Applies a small merge. A rehearsal has no `command`, and leaves no footprints.
    fn merge(&mut self, small: SmallMerge, command: Option<CommandId>) -> Result<Reply, Refusal> {
        let SmallMerge { merge, plan, edits, changed, warnings, generation } = small;

        // Wait for a publication that is visible but not yet stored: the evaluation has planned
        // with its rows, which this command cannot see. The lock of a publication that is not
        // visible yet is checked later, for each edit.
        self.pass_locks(|lock, _| lock.warehouse == merge.warehouse && lock.visible.is_some())?;

        // `Merge::branch` fails if the branch has had a commit since the evaluation. The edits lack
        // that commit, so the renewal would discard it.
        let branch = merge.branch(self.store)?;
        let warehouse = self.warehouse(merge.warehouse)?;
        check_right(&self.access(), &branch)?;
        branch.check_unfrozen(self.store, self.stamp.time_us)?;

        // The edits were made from the main catalog as the evaluation saw it. Another digest means
        // that a merged object has changed there, and the edits could overwrite that change.
        let Some(mut plan) =
            MergePlan::whole(self.store, &branch, merge.review).filter(|it| it.digest() == plan)
        else {
            let message = "Cannot merge: writers in main keep changing tables that the branch has \
                           changed. Nothing was merged; try again";
            return Err(Refusal::new(Reason::Conflict, message));
        };
        plan.check(&self.access(), &branch)?;

        // Keep the state before the merge, so that the user can undo the merge.
        let mut before = None;
        if !edits.is_empty() {
            self.verdicts.get_mut().is_merge = true;
            let tag = self.keep_before(warehouse.id)?;
            match command {
                Some(command) => {
                    let source = &ChangeSource::Merge { branch: merge.name };
                    self.edit_undoably(warehouse.id, edits, Mode::Whole, command, source)?;
                }
                None => self.edit(warehouse.id, edits, Mode::Whole)?,
            }
            before = Some((self.tell_merge(&branch, generation, command)?, tag));
        }

        // Without the renewal, the next merge would bring the same changes again.
        self.renew_branch(&branch, self.stamp);

        // Nobody reads the answer to a rehearsal.
        let Some(CommandId { number, .. }) = command else {
            return Ok(self.warned(Reply::done(), true));
        };
        // The *reach* is the innermost database around all changes; without levels, the whole
        // catalog.
        let reach = Reach::Below(plan.reach().unwrap_or_default());
        let after = After { store: self.store, catalog: &warehouse, command: number };
        let reply = restore::answer::ended((after, &reach), changed, before, warnings);
        Ok(self.warned(reply, true))
    }

    /// Begins a large merge, which freezes the branch. `levels` name a database around all changes.
    pub(super) fn begin_merge(
        &mut self,
        number: u64,
        merge: &Merge,
        levels: Vec<String>,
        lease_us: u64,
    ) -> Result<(), Refusal> {
        let branch @ Branch { warehouse, at, .. } = merge.branch(self.store)?;
        check_right(&self.access(), &branch)?;
        self.verdicts.get_mut().is_merge = true;

        // A large merge uses the record, the lock and the commands of a large restore.
        let reach = Reach::Below(levels);
        let user = self.context.caller.id;
        let restore = Restore { warehouse, reach, at, user, repeats: 0, reviewed: None };
        self.begin_large(
            number,
            Some(restore),
            Some(Covers::Incarnation(branch.number)),
            lease_us,
        )?;
        // This row marks the publication as a merge.
        MERGES.put(self.store, &number, merge);

        // Freeze the branch: each later step plans its part from the branch, which must not change.
        BRANCHES.put(self.store, &branch.key(), &Branch { merging: Some(number), ..branch });
        Ok(())
    }

    /// Renews the branch of a large merge that becomes visible. The branch stays frozen until the
    /// batches are settled. Returns the position before the merge, and its tag.
    pub(super) fn publish_merge(
        &mut self,
        number: u64,
        merge: &Merge,
        generation: u64,
        has_changes: bool,
    ) -> Result<Option<(String, Option<String>)>, Refusal> {
        let branch = merge.branch(self.store)?;
        check_right(&self.access(), &branch)?;
        // The lock lets a restore of other tables pass, also after the last part of the plan.
        reverted::check(self.store, &branch)?;

        let mut before = None;
        if has_changes {
            self.verdicts.get_mut().is_merge = true;
            let tag = self.keep_before(branch.warehouse)?;
            let command = CommandId { lsn: self.stamp.lsn, number };
            before = Some((self.tell_merge(&branch, generation, Some(command))?, tag));
        }

        // The renewal clears `merging`, but the branch must stay frozen until all is settled.
        let renewed = Branch { merging: branch.merging, ..self.renew_branch(&branch, self.stamp) };
        BRANCHES.put(self.store, &renewed.key(), &renewed);
        Ok(before)
    }

    /// Records the event of the merge as a whole. Returns the catalog version before the merge.
    fn tell_merge(
        &mut self,
        branch: &Branch,
        generation: u64,
        command: Option<CommandId>,
    ) -> Result<String, Refusal> {
        let mut warehouse = self.warehouse(branch.warehouse)?;
        let undo = command.map(|command| undo_for_event(&warehouse.name, generation, command));
        warehouse.name = format!("{}@{}", warehouse.name, branch.name);
        let [base, before] =
            [branch.at.lsn, self.stamp.lsn - 1].map(|lsn| format!("{generation}:{lsn}"));
        let restored = Some([&*base, &*before]);
        let undo = undo.as_deref();
        let event = Event { action: "merge branch", restored, undo, ..Event::default() };
        self.tell(Securable::catalog(warehouse.id), &warehouse, &[], None, &event);
        Ok(before)
    }

    /// Commits the merged metadata file of one table or view to the main catalog.
    pub(super) fn commit_merged(
        &mut self,
        warehouse: u64,
        MergedDocument { mut swap, levels, folders, predecessor }: MergedDocument,
        mode: Mode,
    ) -> Result<(), Refusal> {
        // The swap cannot know the id of the database, which an earlier edit may have created.
        if let Target::New { namespace, .. } = &mut swap.target {
            let found = keys::namespace_id(self.store, warehouse, &levels);
            *namespace = found.ok_or_else(|| Refusal::no_namespace(&levels))?;
        }

        // A large merge runs each edit twice, and checks privileges only in the first run; the
        // second is `Unchecked`. Only a small merge (`Whole`) must respect the locks of
        // publications, because a large merge holds the catalog's lock itself.
        if mode != Mode::Unchecked {
            self.check_privileges(&Action::Commit(Box::new(swap.clone())))?;
        }
        if mode == Mode::Whole {
            self.pass_gate(&Action::Commit(Box::new(swap.clone())))?;
        }

        // A table that replaces another one must not shed the grants and rules of that name.
        let object = match predecessor.and_then(|id| bindings::locate(self.store, warehouse, id)) {
            Some(predecessor) => self.commit_successor(swap, predecessor.on)?,
            None => self.commit_for_caller(swap)?,
        };

        // The merged data files stay in the locations of the branch, so the table must own these.
        self.adopt_folders(object, folders)
    }

    /// Creates a table or view with the grants and rule bindings of its predecessor `from`.
    fn commit_successor(&mut self, swap: Swap, from: Securable) -> Result<Object, Refusal> {
        // The bindings must judge the creation too, so they pass to the id before the table exists.
        let id = NEXT_ID.get(self.store, &ID_COUNTER).unwrap_or(FIRST_ID);
        inherited_bindings::pass_on(self.store, from.catalog, from.object, id);
        let object = self.commit(swap)?;
        assert_eq!(object.id, id, "a new object gets the next id");

        inherited_bindings::note_succession(self.store, from.object, id);
        grants::copy(self.store, from, object.securable(from.catalog));
        Ok(object)
    }

    /// Adds folders of a branch to the earlier locations of a table. No check for overlaps is
    /// needed, because no other table can have chosen such a folder.
    fn adopt_folders(&mut self, mut object: Object, mut urls: Vec<String>) -> Result<(), Refusal> {
        let old = OWNERS.get(self.store, &object.id).expect("a commit stores the owner");
        urls.retain(|url| !old.contains(url));
        if urls.is_empty() {
            return Ok(());
        }

        // The owner and the record (`left`) both list the earlier locations, and get these at the
        // front.
        let earlier = |url| Folder { url, role: Role::Earlier, is_checked: true, chosen_us: None };
        let mut owner = old.clone();
        owner.folders.splice(0..0, urls.iter().cloned().map(earlier));
        object.left.splice(0..0, urls.iter().cloned());

        // A merge obeys the same limits on a table's locations as any commit.
        let (place, effects) = (&self.place(object.namespace)?, &Effects::default());
        let Object { id, kind, ref name, ref uuid, .. } = object;
        let who = Claimant { id, kind, place, name, uuid, effects, is_empty: false };
        folder_sharing::fit_keys(&who, &old, &mut owner)?;
        who.check_count(&owner)?;

        lifecycle::adopted(self.store, &object, &owner);
        self.save_sharing(id, &owner, urls.into_iter().map(|url| (url, Sharing::Own)).collect());
        Ok(())
    }
}
