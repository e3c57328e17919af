//! The commands of a merge.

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
use crate::state::restore::model::{Reach, Restore};
use crate::state::rules::refusals::Refused;
use crate::state::rules::{bindings, inherited_bindings};

/// Runs a small merge. Also returns the commit rule that has refused the merge.
pub fn run(
    context: &Context,
    store: &mut dyn WriteStore,
    small: SmallMerge,
) -> (Result<Reply, Refusal>, Option<Refused>) {
    let (store, nothing) = (&mut Recorder::new(store, Stamp::of(context)), Observed::default());
    let mut change = Change::new(context, store, &nothing);
    let branch = small.merge.name.clone();
    (change.merge(small), change.verdicts.take().refused.map(|it| it.of_merge(&branch)))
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
        let (mut own, nothing) = (Draft::new(draft), Observed::default());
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
    attempt(Mode::Checked).inspect_err(|_| drop(attempt(Mode::Unchecked)))
}

/// Checks what a merge needs besides its edits: a way back and, with `is_large`, a lock.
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
    if !change.retains_undo(branch.warehouse) {
        change.check_undo_room(branch.warehouse)?;
    }
    let catalog = Securable::catalog(branch.warehouse);
    if !is_large || change.check_locking(catalog).is_ok() {
        return Ok(());
    }
    let levels = MergePlan::whole(store, branch).and_then(|plan| plan.reach()).unwrap_or_default();
    let database = keys::namespace_id(store, branch.warehouse, &levels).unwrap_or(ALL);
    let on = Securable::database(branch.warehouse, database);
    change.check_locking(if levels.is_empty() { catalog } else { on })
}

impl Change<'_> {
    fn merge(&mut self, small: SmallMerge) -> Result<Reply, Refusal> {
        let SmallMerge { merge, plan, edits, changed, warnings, generation } = small;
        // The gate sees each change. A merge was planned with what is visible, and not stored yet.
        self.pass_locks(|lock, _| lock.warehouse == merge.warehouse && lock.visible.is_some())?;
        let (branch, warehouse) = (merge.branch(self.store)?, self.warehouse(merge.warehouse)?);
        check_right(&self.access(), &branch)?;
        branch.check_unfrozen(self.store, self.stamp.time_us)?;
        let Some(mut plan) = MergePlan::whole(self.store, &branch).filter(|it| it.digest() == plan)
        else {
            let message = "Cannot merge: writers in main keep changing tables that the branch has \
                           changed. Nothing was merged; try again";
            return Err(Refusal::new(Reason::Conflict, message));
        };
        plan.check(&self.access(), &branch)?;
        let mut before = None;
        if !edits.is_empty() {
            self.verdicts.get_mut().is_merge = true;
            let tag = self.keep_before(warehouse.id)?;
            self.edit(warehouse.id, edits, Mode::Whole)?;
            before = Some((self.tell_merge(&branch, generation)?, tag));
        }
        self.renew_branch(&branch, self.stamp);
        let reach = Reach::Below(plan.reach().unwrap_or_default());
        let reply =
            restore::answer::ended(((self.store, &warehouse), &reach), changed, before, warnings);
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
        let (reach, user) = (Reach::Below(levels), self.context.caller.id);
        let restore = Restore { warehouse, reach, at, user, repeats: 0 };
        self.begin_large(
            number,
            Some(restore),
            Some(Covers::Incarnation(branch.number)),
            lease_us,
        )?;
        MERGES.put(self.store, &number, merge);
        BRANCHES.put(self.store, &branch.key(), &Branch { merging: Some(number), ..branch });
        Ok(())
    }

    /// Renews the branch of a large merge that becomes visible. The branch stays frozen until the
    /// batches are settled. Returns the position before the merge, and its tag.
    pub(super) fn publish_merge(
        &mut self,
        merge: &Merge,
        generation: u64,
        has_changes: bool,
    ) -> Result<Option<(String, Option<String>)>, Refusal> {
        let (branch, mut before) = (merge.branch(self.store)?, None);
        check_right(&self.access(), &branch)?;
        if has_changes {
            self.verdicts.get_mut().is_merge = true;
            let tag = self.keep_before(branch.warehouse)?;
            before = Some((self.tell_merge(&branch, generation)?, tag));
        }
        let renewed = Branch { merging: branch.merging, ..self.renew_branch(&branch, self.stamp) };
        BRANCHES.put(self.store, &renewed.key(), &renewed);
        Ok(before)
    }

    /// Tells of a merge as a whole. Returns the position before the merge.
    fn tell_merge(&mut self, branch: &Branch, generation: u64) -> Result<String, Refusal> {
        let mut warehouse = self.warehouse(branch.warehouse)?;
        warehouse.name = format!("{}@{}", warehouse.name, branch.name);
        let [base, before] =
            [branch.at.lsn, self.stamp.lsn - 1].map(|it| format!("{generation}:{it}"));
        let restored = Some([&*base, &*before]);
        let event = Event { action: "merge branch", restored, ..Event::default() };
        self.tell(Securable::catalog(warehouse.id), &warehouse, &[], None, &event);
        Ok(before)
    }

    /// Commits a document with the content of a branch.
    pub(super) fn commit_merged(
        &mut self,
        warehouse: u64,
        MergedDocument { mut swap, levels, folders, predecessor }: MergedDocument,
        mode: Mode,
    ) -> Result<(), Refusal> {
        if let Target::New { namespace, .. } = &mut swap.target {
            let found = keys::namespace_id(self.store, warehouse, &levels);
            *namespace = found.ok_or_else(|| Refusal::no_namespace(&levels))?;
        }
        if mode != Mode::Unchecked {
            self.check_privileges(&Action::Commit(Box::new(swap.clone())))?;
        }
        if mode == Mode::Whole {
            self.pass_gate(&Action::Commit(Box::new(swap.clone())))?;
        }
        let object = match predecessor.and_then(|id| bindings::locate(self.store, warehouse, id)) {
            Some(predecessor) => self.commit_successor(swap, predecessor.on)?,
            None => self.commit_for_caller(swap)?,
        };
        self.adopt_folders(object, folders)
    }

    /// Creates a table or view with the grants and bindings of another one. The bindings already
    /// judge the creation.
    fn commit_successor(&mut self, swap: Swap, from: Securable) -> Result<Object, Refusal> {
        let id = NEXT_ID.get(self.store, &ID_COUNTER).unwrap_or(FIRST_ID);
        inherited_bindings::pass_on(self.store, from.catalog, from.object, id);
        let object = self.commit(swap)?;
        assert_eq!(object.id, id, "a new object gets the next id");
        inherited_bindings::note_succession(self.store, from.object, id);
        grants::copy(self.store, from, object.securable(from.catalog));
        Ok(object)
    }

    /// Makes folders of a branch earlier locations of a table. No other table can have chosen them.
    fn adopt_folders(&mut self, mut object: Object, mut urls: Vec<String>) -> Result<(), Refusal> {
        let old = OWNERS.get(self.store, &object.id).expect("a commit stores the owner");
        urls.retain(|url| !old.contains(url));
        if urls.is_empty() {
            return Ok(());
        }
        let earlier = |url| Folder { url, role: Role::Earlier, is_checked: true, chosen_us: None };
        let mut owner = old.clone();
        owner.folders.splice(0..0, urls.iter().cloned().map(earlier));
        object.left.splice(0..0, urls.iter().cloned());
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
