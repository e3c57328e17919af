//! Applies the commands of a restore or merge that is too large for one command.
//!
//! Such work runs as an atomic publish (a *publication*, see `state::publication`). Its commands
//! come in this order: `Begin` takes the lock, each `Prepare` tries one part of the plan, `Publish`
//! makes all parts visible, and each `Settle` stores one part for good. `apply::publication` has
//! the mechanism; this file adds the privileges, the tags and the progress of a restore or merge.
//!
//! `Cancel` is here too, and also ends a restore that is no publication.
//!
//! `Large` is the stored progress: the *cursor* at which the next part of the plan begins, and a
//! *tally* of counts and warnings. `lock.visible` is `None` until `Publish`. A lock has a *lease*,
//! which each step renews. Once the lease has run out, the next writer ends the lock, and the
//! `Sequel` of the lease says whether a new attempt may follow. `MERGES` has the publications that
//! are merges.

use quorate_guest::{Codec, Context, WriteStore};
use quorate_sql::ObjectPrivilege;

use crate::apply::publication::given_up;
use crate::apply::{Change, Event};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Securable};
use crate::state::holds::Observed;
use crate::state::keys;
use crate::state::merge::{MERGES, noun};
use crate::state::moments::Past;
use crate::state::publication::lease::{Covers, LEASE_US, LEASES, PublicationLease, Sequel};
use crate::state::publication::{Lock, PUBLICATIONS, Publication};
use crate::state::restore::answer::undo_for_event;
use crate::state::restore::covers::UndoLimit;
use crate::state::restore::ending::Ending;
use crate::state::restore::footprints::CommandId;
use crate::state::restore::large::{Large, LargeStep, Stage, own};
use crate::state::restore::model::{RESTORES, Restore};
use crate::state::restore::plan::parts::{Cursor, RestorePass};
use crate::state::restore::{running, unknown};
use crate::state::rules::refusals::Refused;

/// The failure of a step.
pub struct FailedStep {
    pub why: Refusal,
    /// The record of the refusal, if a commit rule has refused the step.
    pub refused: Option<Box<Refused>>,
}

impl From<Refusal> for FailedStep {
    fn from(why: Refusal) -> Self {
        Self { why, refused: None }
    }
}

/// Runs one command of a large restore or merge.
///
/// # Errors
/// Returns the reason if the state does not allow it.
pub fn run(
    context: &Context,
    store: &mut dyn WriteStore,
    LargeStep { number, stage }: LargeStep,
) -> Result<(), FailedStep> {
    let nothing = Observed::default();
    let mut change = Change::new(context, store, &nothing);
    let result = match stage {
        Stage::Begin(restore) => change.begin_large(number, restore, None, LEASE_US),
        // An undo locks only the objects that have changed up to an LSN, or by one command.
        Stage::BeginUndo { restore, until } => {
            let covers = Covers::of(&restore, Some(UndoLimit::Until(until)));
            change.begin_large(number, Some(restore), Some(covers), LEASE_US)
        }
        Stage::BeginUndoCommand { restore, command } => {
            change.begin_large(number, Some(restore), Some(Covers::Command(command)), LEASE_US)
        }
        Stage::BeginMerge { merge, levels } => change.begin_merge(number, &merge, levels, LEASE_US),
        Stage::BeginAgain { after } => change.begin_again(number, after),
        Stage::Prepare { from, to, edits, tally } => {
            let (lock, publication, mut large) = change.large_at(number, from)?;

            // Tell the commit rules to which moment a restore goes back. A merge has no such
            // moment, and the rules judge its changes like those of a client.
            let is_restore = !MERGES.contains(change.store, &number);
            change.verdicts.get_mut().judge.moment = is_restore.then_some(large.restore.at.lsn);
            large.cursor = to;
            large.tally.add(tally);
            change.try_batch(&lock, Publication { work: large.pack(), ..publication }, edits)
        }
        Stage::Publish { generation } => change.publish_large(number, generation),
        Stage::Settle => change.settle(number),
        Stage::Cancel(refusal) => change.cancel_restore(number, refusal),
        // A commit rule has refused a step. Give up, and record the refusal for that rule.
        Stage::Refuse { why, refused } => {
            let refused = match MERGES.get(change.store, &number) {
                Some(merge) => refused.of_merge(&merge.name).shortened(),
                None => refused,
            };
            change.cancel_restore(number, Some(why)).map(|()| refused.apply(context, change.store))
        }
    };
    result.map_err(|why| FailedStep { why, refused: change.verdicts.take().refused.map(Box::new) })
}

/// Returns the refusal for a step that another command has overtaken.
fn gone_on() -> Refusal {
    Refusal::new(Reason::Conflict, "the restore has gone on meanwhile")
}

impl Change<'_> {
    /// Begins a publication for a restore or merge. Without `first`, it continues the small restore
    /// with this number. A merge and an undo pass the rows that their lock `covers`.
    pub(in crate::apply) fn begin_large(
        &mut self,
        number: u64,
        first: Option<Restore>,
        covers: Option<Covers>,
        lease_us: u64,
    ) -> Result<(), Refusal> {
        let restore = match first {
            Some(restore) => {
                self.check_room(number)?;
                restore
            }
            None => running(self.context, self.store, number)?,
        };
        let warehouse = restore.warehouse;
        let levels = restore.reach.levels().to_vec();

        // The undo tag is made only when the work is published. Check its room now, so that the
        // work does not fail at its end.
        self.check_kept(warehouse, restore.at)?;
        if !self.retains_undo(warehouse) {
            self.check_undo_room(warehouse)?;
        }

        // The database may have been dropped since the moment. The privilege is then checked on the
        // id that the database had at the moment. `past` is the state at the moment.
        let past = Past::new(self.store, warehouse, restore.at.lsn);
        let database = keys::namespace_id(self.store, warehouse, &levels)
            .or_else(|| keys::namespace_id(&past, warehouse, &levels));
        let on = match levels.is_empty() {
            true => Securable::catalog(warehouse),
            false => Securable::database(warehouse, database.unwrap_or(ALL)),
        };
        self.check_locking(on)?;

        // If the restore began as a small one, the publication takes over its tag. Delete the job
        // that ends an idle small restore, because that job would drop the tag.
        let ending = Ending::Restore { number };
        self.store.delete_job(&ending.key());
        let tag = match ending.finish(self.store) {
            Some((_, tag)) => tag,
            None => self.put_own_tag(warehouse, &ending, restore.at)?,
        };

        let (cursor, tally, before) = Default::default();
        // By default, the lock stops only writers of rows that have changed since the moment.
        let covers = covers.unwrap_or(Covers::Changed(restore.at.lsn, self.stamp.lsn));
        let large = Large { restore, on, cursor, tally, before };
        let (stepped_us, sequel) = (self.stamp.time_us, Sequel::None);
        LEASES.put(
            self.store,
            &number,
            &PublicationLease { covers, stepped_us, length_us: lease_us, sequel },
        );
        self.lock(Lock { number, warehouse, levels, visible: None }, tag, large.pack())
    }

    /// Begins the publication `after` again under a new number, because its lock has given way to a
    /// writer.
    fn begin_again(&mut self, number: u64, after: u64) -> Result<(), Refusal> {
        let restore = Large::of(&own(self.context, self.store, after)?).restore;
        let old = PublicationLease::of(self.store, after);
        let lease_us = old.next_length_us(self.stamp.time_us).ok_or_else(gone_on)?;

        match MERGES.get(self.store, &after) {
            Some(merge) => {
                self.begin_merge(number, &merge, restore.reach.levels().into(), lease_us)?
            }
            None => {
                // An undo keeps the range that its statement names. A restore gets a new range,
                // which includes the writer's change.
                let covers = old.covers.limit().map(|limit| Covers::of(&restore, Some(limit)));
                self.begin_large(number, Some(restore), covers, lease_us)?;
            }
        }

        // The user knows only the old number, so that number must lead to the new attempt.
        LEASES.put(self.store, &after, &PublicationLease { sequel: Sequel::Begun(number), ..old });
        Ok(())
    }

    /// Checks that the caller may stop the writers in a catalog or database.
    pub(in crate::apply) fn check_locking(&self, on: Securable) -> Result<(), Refusal> {
        let is_merge = self.verdicts.borrow().is_merge;
        if self.may_alter(on) || is_merge && self.access().may_branch(on.catalog) {
            return Ok(());
        }

        let message = match is_merge {
            true => {
                "Access denied; a merge of so many objects stops other writers, so you need ALTER \
                 on the catalog, or on a database with all of them, or CREATE BRANCH. Ask an \
                 administrator, or merge more often"
            }
            false => {
                "Access denied; a restore of so many objects stops other writers, so you need \
                 ALTER on the catalog or the restored database. Ask an administrator, or restore \
                 databases or tables one by one"
            }
        };
        Err(Refusal::new(Reason::Denied, message))
    }

    fn may_alter(&self, on: Securable) -> bool {
        let may = |on| self.access().may(ObjectPrivilege::Alter, on);
        may(on) || may(Securable::catalog(on.catalog))
    }

    /// Returns a restore of the caller whose next part is still the one that the evaluation saw.
    fn large_at(&self, number: u64, at: Cursor) -> Result<(Lock, Publication, Large), Refusal> {
        let publication = own(self.context, self.store, number)?;
        let large = Large::of(&publication);
        match Lock::of(self.store, number) {
            Some(lock) if lock.visible.is_none() && large.cursor == at => {
                Ok((lock, publication, large))
            }
            _ => Err(gone_on()),
        }
    }

    /// Makes a restore or merge visible, once all parts of its plan were tried.
    fn publish_large(&mut self, number: u64, generation: u64) -> Result<(), Refusal> {
        let end = Cursor { pass: RestorePass::End, after: None };
        let (lock, publication, mut large) = self.large_at(number, end)?;

        // Without any batch nothing changes, so there is no undo tag and no event.
        if let Some(merge) = MERGES.get(self.store, &number) {
            large.before = self.publish_merge(number, &merge, generation, publication.tried > 0)?;
        } else if publication.tried > 0 {
            let (warehouse, levels) = (self.warehouse(lock.warehouse)?, &lock.levels);
            let tag = self.keep_before(warehouse.id)?;
            // A catalog version is the cluster's epoch (`generation`) with an LSN.
            let [moment, before] =
                [large.restore.at.lsn, self.stamp.lsn - 1].map(|lsn| format!("{generation}:{lsn}"));
            let action = if levels.is_empty() { "restore catalog" } else { "restore database" };
            let command = CommandId { lsn: self.stamp.lsn, number };
            let undo = undo_for_event(&warehouse.name, generation, command);
            let restored = Some([moment.as_str(), before.as_str()]);
            let event = Event { action, restored, undo: Some(&undo), ..Event::default() };
            self.tell(large.on, &warehouse, levels, None, &event);
            large.before = Some((before, tag));
        }

        self.publish(lock, Publication { work: large.pack(), ..publication })
    }

    /// Gives up a restore or merge of any size that is not visible yet.
    fn cancel_restore(&mut self, number: u64, why: Option<Refusal>) -> Result<(), Refusal> {
        let lock = Lock::of(self.store, number);
        let caller = &self.context.caller;
        let publication = PUBLICATIONS.get(self.store, &number);
        let lease = PublicationLease::of(self.store, number);

        // The record of a publication outlasts its end. Only one that runs, or that could begin
        // again, can be cancelled.
        let is_open = lock.is_some() || lease.sequel == Sequel::Possible;
        let publication = if is_open { publication } else { None };
        let restore = match &publication {
            Some(publication) => Some(Large::of(publication).restore),
            None => RESTORES.get(self.store, &number),
        };

        // A caller without the right gets the same answer as for an unknown number.
        let may_cancel = restore.is_some_and(|restore| {
            restore.user == caller.id || self.may_alter(Securable::catalog(restore.warehouse))
        });
        if !may_cancel {
            return Err(unknown(number));
        }

        let why = why.unwrap_or_else(|| given_up(&format!("{} has cancelled it", caller.name)));
        let Some(publication) = publication else { return self.forget_restore(number) };
        let Some(lock) = lock else {
            // The lock has given way to a writer already. Only forbid a new attempt.
            let ended = Publication { refusal: Some(why), ..publication };
            LEASES.put(self.store, &number, &PublicationLease { sequel: Sequel::None, ..lease });
            PUBLICATIONS.put(self.store, &number, &ended);
            return Ok(());
        };

        // Readers may have seen the changes, so these can no longer be withdrawn.
        if lock.visible.is_some() {
            let message = format!(
                "The {} {number} is visible already. Wait for its end, and undo it: \
                 quorate.restores has the catalog version before it",
                noun(self.store, number)
            );
            return Err(Refusal::new(Reason::Argument, message));
        }
        self.give_up(&lock, why)
    }
}
