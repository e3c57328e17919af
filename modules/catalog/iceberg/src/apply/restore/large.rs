//! The commands of a restore or merge that is a publication, and the cancelling of any restore.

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
use crate::state::restore::ending::Ending;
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

/// Runs a command.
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
        Stage::BeginUndo { restore, until } => {
            let covers = Covers::of(&restore, Some(until));
            change.begin_large(number, Some(restore), Some(covers), LEASE_US)
        }
        Stage::BeginMerge { merge, levels } => change.begin_merge(number, &merge, levels, LEASE_US),
        Stage::BeginAgain { after } => change.begin_again(number, after),
        Stage::Prepare { from, to, edits, tally } => {
            let (lock, publication, mut large) = change.large_at(number, from)?;
            let is_restore = !MERGES.contains(change.store, &number);
            change.verdicts.get_mut().judge.moment = is_restore.then_some(large.restore.at.lsn);
            large.cursor = to;
            large.tally.add(tally);
            change.try_batch(&lock, Publication { work: large.pack(), ..publication }, edits)
        }
        Stage::Publish { generation } => change.publish_large(number, generation),
        Stage::Settle => change.settle(number),
        Stage::Cancel(refusal) => change.cancel_restore(number, refusal),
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

fn gone_on() -> Refusal {
    Refusal::new(Reason::Conflict, "the restore has gone on meanwhile")
}

impl Change<'_> {
    /// Begins a restore. A merge and an undo name the rows that they cover.
    pub(in crate::apply) fn begin_large(
        &mut self,
        number: u64,
        first: Option<Restore>,
        covers: Option<Covers>,
        lease_us: u64,
    ) -> Result<(), Refusal> {
        let restore = match first {
            Some(restore) => self.check_room(number).map(|()| restore)?,
            None => running(self.context, self.store, number)?,
        };
        let (warehouse, levels) = (restore.warehouse, restore.reach.levels().to_vec());
        self.check_kept(warehouse, restore.at)?;
        if !self.retains_undo(warehouse) {
            self.check_undo_room(warehouse)?;
        }
        let past = Past::new(self.store, warehouse, restore.at.lsn);
        let database = keys::namespace_id(self.store, warehouse, &levels)
            .or_else(|| keys::namespace_id(&past, warehouse, &levels));
        let on = match levels.is_empty() {
            true => Securable::catalog(warehouse),
            false => Securable::database(warehouse, database.unwrap_or(ALL)),
        };
        self.check_locking(on)?;
        let ending = Ending::Restore { number };
        self.store.delete_job(&ending.key());
        let tag = match ending.finish(self.store) {
            Some((_, tag)) => tag,
            None => self.put_own_tag(warehouse, &ending, restore.at)?,
        };
        let (cursor, tally, before) = Default::default();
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

    /// Begins the work of a publication again whose lock has given way to a writer.
    fn begin_again(&mut self, number: u64, after: u64) -> Result<(), Refusal> {
        let restore = Large::of(&own(self.context, self.store, after)?).restore;
        let old = PublicationLease::of(self.store, after);
        let lease_us = old.next_length_us(self.stamp.time_us).ok_or_else(gone_on)?;
        match MERGES.get(self.store, &after) {
            Some(merge) => {
                self.begin_merge(number, &merge, restore.reach.levels().into(), lease_us)?
            }
            None => {
                let covers = Some(old.covers).filter(|it| matches!(it, Covers::Undone { .. }));
                self.begin_large(number, Some(restore), covers, lease_us)?;
            }
        }
        LEASES.put(self.store, &after, &PublicationLease { sequel: Sequel::Begun(number), ..old });
        Ok(())
    }

    /// Checks that the caller may stop the writers in a catalog or database.
    pub(in crate::apply) fn check_locking(&self, on: Securable) -> Result<(), Refusal> {
        let message = match self.verdicts.borrow().is_merge {
            _ if self.may_alter(on) => return Ok(()),
            true if self.access().may_branch(on.catalog) => return Ok(()),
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

    fn publish_large(&mut self, number: u64, generation: u64) -> Result<(), Refusal> {
        let end = Cursor { pass: RestorePass::End, after: None };
        let (lock, publication, mut large) = self.large_at(number, end)?;
        if let Some(merge) = MERGES.get(self.store, &number) {
            large.before = self.publish_merge(&merge, generation, publication.tried > 0)?;
        } else if publication.tried > 0 {
            let (warehouse, levels) = (self.warehouse(lock.warehouse)?, &lock.levels);
            let tag = self.keep_before(warehouse.id)?;
            let [moment, before] =
                [large.restore.at.lsn, self.stamp.lsn - 1].map(|lsn| format!("{generation}:{lsn}"));
            let action = if levels.is_empty() { "restore catalog" } else { "restore database" };
            let event = Event { action, restored: Some([&moment, &before]), ..Event::default() };
            self.tell(large.on, &warehouse, levels, None, &event);
            large.before = Some((before, tag));
        }
        self.publish(lock, Publication { work: large.pack(), ..publication })
    }

    fn cancel_restore(&mut self, number: u64, why: Option<Refusal>) -> Result<(), Refusal> {
        let (lock, caller) = (Lock::of(self.store, number), &self.context.caller);
        let publication = PUBLICATIONS.get(self.store, &number);
        let lease = PublicationLease::of(self.store, number);
        let publication =
            publication.filter(|_| lock.is_some() || lease.sequel == Sequel::Possible);
        let restore = match &publication {
            Some(publication) => Some(Large::of(publication).restore),
            None => RESTORES.get(self.store, &number),
        };
        let may_cancel =
            |it: &Restore| it.user == caller.id || self.may_alter(Securable::catalog(it.warehouse));
        restore.filter(may_cancel).ok_or_else(|| unknown(number))?;
        let why = why.unwrap_or_else(|| given_up(&format!("{} has cancelled it", caller.name)));
        let Some(publication) = publication else { return self.forget_restore(number) };
        let Some(lock) = lock else {
            let ended = Publication { refusal: Some(why), ..publication };
            LEASES.put(self.store, &number, &PublicationLease { sequel: Sequel::None, ..lease });
            PUBLICATIONS.put(self.store, &number, &ended);
            return Ok(());
        };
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
