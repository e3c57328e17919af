//! Runs the stages of an atomic publish, a [publication](crate::state::publication), which makes
//! the changes of many commands visible at one LSN.
//!
//! `restore::large` calls these methods for a large restore or merge, in this order:
//!
//! 1. `lock` stops other writers.
//! 2. `try_batch` checks a batch of edits and writes its rows into a *layer* above the state, which
//!    only later batches read.
//! 3. `publish` shows the layer to all readers.
//! 4. `settle` runs a batch again, on the state itself. The last batch ends the lock.
//!
//! `give_up` ends a publication before step 3. Each publication has one job ([`run_job`]), which
//! gives up or settles if the client is gone, and removes the rows afterwards.
//!
//! An *edit* is one ordinary change, such as a commit or a rename. `Lock::visible` is `None` until
//! step 3, and then has the LSN and time of the publish. The lock has a *lease*: if no step comes
//! in that time, the lock has *lapsed* and gives way to the next writer. `MERGES` has the
//! publications that are merges. *Footprints* are the rows that tell an undo which objects were
//! changed.

use quorate_guest::store::{JOB_CHANGES_MAX, prefix_end};
use quorate_guest::{Context, Failure, Job, Key, ReadStore, Reply, WriteStore};

use self::edits::Mode;
use super::Change;
use super::rules::{RuleVerdicts, WARNINGS_MAX};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::changes;
use crate::shared::draft::Draft;
use crate::shared::keys::{FIRST_ID, ID_COUNTER, NEXT_ID, tag};
use crate::shared::model::Stamp;
use crate::state::branches::reverted::ChangeSource;
use crate::state::holds::Observed;
use crate::state::keys::DROPPED_PLACES;
use crate::state::merge::MERGES;
use crate::state::moments::Recorder;
use crate::state::owners::migration;
use crate::state::publication::layer::{self, BYTE_WORK, CALL_WORK, LAYERS, Layered, PENDING_LSN};
use crate::state::publication::lease::{IDLE_US, LEASES, PublicationLease, Sequel};
use crate::state::publication::{
    BATCHES, Lock, PUBLICATIONS, Publication, PublicationBatch, PublicationEdit,
};
use crate::state::restore::footprints::CommandId;
use crate::state::restore::large::Large;
use crate::state::webhooks::parts::{self, WHOLES};

pub(super) mod edits;
pub mod gate;

const MINUTE_US: u64 = 60_000_000;
/// The longest time from the lock to the publish. No table names the new metadata files until then,
/// and engines may delete such files as orphans after a day.
const PREPARED_US_MAX: u64 = 12 * 60 * MINUTE_US;
/// The time after which jobs settle the batches if the statement does not.
const TAKE_UP_US: u64 = MINUTE_US / 60;
/// The time for which the result of a publication is known.
const KEPT_US: u64 = 24 * 60 * MINUTE_US;
/// The maximum number of locks in all catalogs. Each request reads them all.
const LOCKS_MAX: usize = 16;
/// The maximum estimated fuel of a batch with several objects. Fuel is the host's measure of the
/// work of a command. The rest of a command's fuel is left for the rules and the footprints.
const WORK_MAX: usize = 400_000_000;
/// The number of edits that one object takes.
const OBJECT_EDITS_MAX: usize = 2;
/// The maximum size of the events of a batch, and the maximum number of its events and jobs. The
/// rest of the host's limits is left to warnings, and to the beginning and end of the publication.
const EVENT_BYTES_MAX: usize = 500_000;
const NOTICES_MAX: usize = JOB_CHANGES_MAX - 2 * WARNINGS_MAX;
/// The number of batches and of rows of a layer that one job removes.
const REMOVED_BATCHES: u32 = 16;
const REMOVED_ROWS: u32 = 2048;

impl Change<'_> {
    /// Takes the lock for a new publication, which owns `tag` from now on. `work` is the caller's
    /// record of its progress.
    pub(super) fn lock(&mut self, lock: Lock, tag: String, work: Vec<u8>) -> Result<(), Refusal> {
        let busy = |why: &str| Err(Refusal::new(Reason::Busy, format!("{why}. Try again soon")));

        // A catalog has at most one lock. Abandoned locks of other catalogs must not use up the
        // limit.
        self.pass_locks(|other, _| other.warehouse == lock.warehouse)?;
        if Lock::all(self.store).len() >= LOCKS_MAX {
            let now_us = self.stamp.time_us;
            self.pass_locks(|other, store| other.has_lapsed(store, now_us))?;
        }
        if Lock::all(self.store).len() >= LOCKS_MAX {
            return busy(&format!("{LOCKS_MAX} catalogs are being changed in steps"));
        }

        // The lock stops commands, but not jobs. So the jobs that could change the result of a
        // batch must have ended: the migration of the folder index, and the drop of a database's
        // content.
        migration::finish(self.store)?;
        if DROPPED_PLACES.iter(self.store).any(|(_, place)| place.warehouse == lock.warehouse) {
            return busy("The tables of a dropped database are still being dropped one by one");
        }

        let caller = self.context.caller.clone();
        let began_us = self.stamp.time_us;
        let user = (caller.id, caller.name, caller.roles);
        // `tried` and `settled` count batches.
        let (tried, settled, warnings, refusal) = Default::default();
        let new = Publication { user, began_us, tag, tried, settled, warnings, refusal, work };
        self.save_publication(lock.number, &new, began_us + IDLE_US);
        Lock::save(self.store, lock.number, Some(lock));
        Ok(())
    }

    /// Tries changes after those of the earlier steps, and stores them with the publication.
    /// Refuses with [`Reason::TooLarge`] if they must be split.
    pub(super) fn try_batch(
        &mut self,
        lock: &Lock,
        mut publication: Publication,
        edits: Vec<PublicationEdit>,
    ) -> Result<(), Refusal> {
        if !edits.is_empty() {
            let batch = self.fill_layer(lock, &publication, edits)?;
            publication
                .warnings
                .extend(batch.warnings.iter().map(|warning| warning.message.clone()));
            publication.warnings.truncate(WARNINGS_MAX);
            BATCHES.put(self.store, &(lock.number, publication.tried), &batch);
            publication.tried += 1;
        }

        // Each step shows that the client is alive: put off the job that gives up, and renew the
        // lease.
        let due_us = (self.stamp.time_us + IDLE_US).min(publication.began_us + PREPARED_US_MAX);
        self.save_publication(lock.number, &publication, due_us);
        let renewed = PublicationLease {
            stepped_us: self.stamp.time_us,
            ..PublicationLease::of(self.store, lock.number)
        };
        LEASES.put(self.store, &lock.number, &renewed);
        Ok(())
    }

    /// Runs edits with all checks on a draft, and moves the draft's rows into the layer.
    fn fill_layer(
        &mut self,
        lock: &Lock,
        publication: &Publication,
        edits: Vec<PublicationEdit>,
    ) -> Result<PublicationBatch, Refusal> {
        // The edits must see the results of the earlier batches, which only the layer has.
        let context = Context { caller: publication.caller(), ..self.context.clone() };
        let layered = Layered::new(self.store, vec![lock.number]);
        let mut draft = Draft::new(&layered);

        // The LSN of the publish is not known yet, so undo rows get a placeholder.
        let pending = Stamp { lsn: PENDING_LSN + lock.number, ..self.stamp };
        let recorder = &mut Recorder::new(&mut draft, pending);
        let mut change = Change::new(&context, recorder, self.seen);
        change.verdicts.get_mut().is_merge = MERGES.contains(change.store, &lock.number);
        // The rules learn to which moment a restore leads.
        change.verdicts.get_mut().judge.moment = self.verdicts.borrow().judge.moment;
        let result = change.edit(lock.warehouse, edits.clone(), Mode::Checked);

        // Pass a rule's refusal on before the error returns, so that the caller can record it.
        let RuleVerdicts { warnings, refused, .. } = change.verdicts.take();
        self.verdicts.get_mut().refused = refused;
        result?;

        let next_id = NEXT_ID.get(&draft, &ID_COUNTER).unwrap_or(FIRST_ID);

        // Settling runs the batch again and must not fail, so the batch has to fit into a command.
        if is_too_large(&layered, &draft, &edits) {
            let message = format!("{}: the change is too large for one step", edits[0].heading);
            return Err(Refusal::new(Reason::TooLarge, message));
        }
        let writes = draft.into_writes();
        for row in writes {
            layer::write(self.store, lock.number, row)?;
        }

        // Reserve the ids that the draft has used, so that settling assigns the same ones.
        Ok(PublicationBatch { edits, first_id: self.swap_next_id(next_id), warnings })
    }

    /// Sets the counter of ids, and returns its old value.
    fn swap_next_id(&mut self, next: u64) -> u64 {
        let old = NEXT_ID.get(self.store, &ID_COUNTER).unwrap_or(FIRST_ID);
        NEXT_ID.put(self.store, &ID_COUNTER, &next);
        old
    }

    /// Makes all tried changes visible. Settles the first batch at once, so that a reader who names
    /// a moment by a clock time finds the LSN of this command. The caller must just have recorded
    /// the event of the whole restore or merge.
    pub(super) fn publish(&mut self, lock: Lock, publication: Publication) -> Result<(), Refusal> {
        // After an outage, the statement may come before the job that gives the publication up.
        if self.stamp.time_us > publication.began_us + PREPARED_US_MAX {
            return Err(given_up("it took more than 12 hours"));
        }

        let lock = Lock { visible: Some(self.stamp), ..lock };
        Lock::save(self.store, lock.number, Some(lock.clone()));
        // Remember the newest event as that of the *whole*. The events of the batches are its
        // *parts*, which a webhook that sends the whole skips.
        parts::publish(self.store, lock.number);
        self.settle_batch(&lock, publication, TAKE_UP_US)
    }

    /// Settles the next batch of a visible publication, if there is one.
    pub(super) fn settle(&mut self, number: u64) -> Result<(), Refusal> {
        match Lock::of(self.store, number).filter(|lock| lock.visible.is_some()) {
            Some(lock) => self.settle_batch(&lock, lock.publication(self.store), TAKE_UP_US),
            None => Ok(()),
        }
    }

    /// Runs the next batch on the state itself, with the LSN and time of the publish. If batches
    /// remain, a job goes on after `pause_us`. The [`gate`] has kept out every command that could
    /// make the batch fail now.
    fn settle_batch(
        &mut self,
        lock: &Lock,
        mut publication: Publication,
        pause_us: u64,
    ) -> Result<(), Refusal> {
        let key = (lock.number, publication.settled);
        if let Some(PublicationBatch { edits, first_id, warnings }) = BATCHES.get(self.store, &key)
        {
            // Readers have seen the layer since the publish. So the batch runs with that LSN and
            // time, and with its reserved ids, also if a job settles it.
            let at @ Stamp { lsn, time_us } = lock.visible.expect("the publication is visible");
            let caller = publication.caller();
            let context = Context { lsn, time_us, caller, ..self.context.clone() };
            let source = &match MERGES.get(self.store, &lock.number) {
                Some(merge) => ChangeSource::Merge { branch: merge.name },
                None => ChangeSource::Restore { moment: Large::of(&publication).restore.at.lsn },
            };
            let next_id = self.swap_next_id(first_id);
            changes::listed_at(self.store, self.stamp, |store| {
                let recorder = &mut Recorder::new(store, at);
                let mut change = Change::new(&context, recorder, self.seen);
                change.verdicts.get_mut().is_merge = matches!(source, ChangeSource::Merge { .. });
                let first = parts::begin(change.store);

                // Release 0.5.0 wrote no footprints. If that release has settled the first batch,
                // write none for the later batches either, or an undo would take back only those.
                let command = CommandId { lsn, number: lock.number };
                if publication.settled == 0 || command.has_footprints(change.store) {
                    change.edit_undoably(
                        lock.warehouse,
                        edits,
                        Mode::Unchecked,
                        command,
                        source,
                    )?;
                } else {
                    change.edit(lock.warehouse, edits, Mode::Unchecked)?;
                }
                let whole = WHOLES.get(change.store, &lock.number);
                parts::end(change.store, first, whole);

                // The rules do not run again, so record the warnings that they gave in the try.
                change.verdicts.get_mut().warnings = warnings;
                Ok::<_, Refusal>(change.warned(Reply::done(), false))
            })?;
            self.swap_next_id(next_id);
            BATCHES.delete(self.store, &key);
            publication.settled += 1;
        }

        if publication.settled == publication.tried {
            return self.unlock(lock, &publication);
        }
        self.save_publication(lock.number, &publication, self.stamp.time_us + pause_us);
        Ok(())
    }

    /// Ends a publication without any change. Fails if it is visible.
    pub(super) fn give_up(&mut self, lock: &Lock, why: Refusal) -> Result<(), Refusal> {
        if lock.visible.is_some() {
            return Err(lock.refusal());
        }
        self.unlock(lock, &Publication { refusal: Some(why), ..lock.publication(self.store) })
    }

    /// Fails if a lock for which `stops` is true is still in force. A lock whose lease has run out
    /// gives way instead: its publication ends without any change, and its user can begin again.
    pub(super) fn pass_locks(
        &mut self,
        stops: impl Fn(&Lock, &dyn ReadStore) -> bool,
    ) -> Result<(), Refusal> {
        for lock in Lock::all(self.store) {
            if !stops(&lock, self.store) {
                continue;
            }
            if !lock.has_lapsed(self.store, self.stamp.time_us) {
                return Err(lock.refusal());
            }

            // `Sequel::Possible` allows the new attempt.
            let lease = PublicationLease {
                sequel: Sequel::Possible,
                ..PublicationLease::of(self.store, lock.number)
            };
            LEASES.put(self.store, &lock.number, &lease);
            let seconds = lease.length_us / 1_000_000;
            let why = format!("it had no step for {seconds} s, and a writer had to go on");
            self.give_up(&lock, given_up(&why))?;
        }
        Ok(())
    }

    /// Ends the lock and drops its tag. The job is due at once, and removes the layer.
    fn unlock(&mut self, lock: &Lock, publication: &Publication) -> Result<(), Refusal> {
        Lock::save(self.store, lock.number, None);
        self.save_publication(lock.number, publication, self.stamp.time_us);
        self.drop_tag(lock.warehouse, publication.tag.clone())
    }

    /// Stores a publication, and sets the time of its job.
    fn save_publication(&mut self, number: u64, publication: &Publication, due_us: u64) {
        PUBLICATIONS.put(self.store, &number, publication);
        plan(self.store, number, due_us, Vec::new());
    }
}

/// Returns whether edits must be split. They have run on `draft`, which reads from `store`.
pub(crate) fn is_too_large(
    store: &Layered<'_>,
    draft: &Draft<'_>,
    edits: &[PublicationEdit],
) -> bool {
    // Estimate the fuel from the writes and the reads. *Notices* are events and jobs.
    let work = draft.sizes().map(|bytes| CALL_WORK + bytes * BYTE_WORK);
    let work = work.fold(store.work(), usize::saturating_add);
    let (notices, event_bytes) = draft.notices();

    // The edits of one object cannot be split, however much fuel they take.
    let is_costly = work > WORK_MAX && edits.len() > OBJECT_EDITS_MAX;
    is_costly || notices > NOTICES_MAX || event_bytes > EVENT_BYTES_MAX
}

/// Returns the refusal of a publication that has ended for a reason outside of its changes.
pub(super) fn given_up(why: &str) -> Refusal {
    Refusal::new(Reason::Argument, format!("Given up without any change, because {why}"))
}

/// Sets the time and the payload of a publication's job.
fn plan(store: &mut dyn WriteStore, number: u64, due_us: u64, payload: Vec<u8>) {
    store.put_job(&Job { key: PUBLICATIONS.stored_key(&number), due_us, payload });
}

/// Runs the job of a publication. Returns `None` for any other job.
pub fn run_job(
    context: &Context,
    store: &mut dyn WriteStore,
    key: &[u8],
    payload: &[u8],
) -> Option<Result<(), Failure>> {
    let mut rest = key.strip_prefix(&[tag::PUBLICATIONS])?;
    let number = u64::decode_key(&mut rest).ok()?;
    if !rest.is_empty() {
        return None;
    }
    let publication = PUBLICATIONS.get(store, &number)?;
    let Some(lock) = Lock::of(store, number) else {
        remove(store, number, payload, (context.time_us, publication.began_us + KEPT_US));
        return Some(Ok(()));
    };

    let nothing = Observed::default();
    let mut change = Change::new(context, store, &nothing);
    let result = match lock.visible {
        Some(_) => change.settle_batch(&lock, publication, 0),
        None => change.give_up(&lock, given_up("it had no step for 15 minutes, or took 12 hours")),
    };
    Some(result.map_err(Failure::from))
}

/// Removes some rows of a publication that has ended. Its record stays until `end_us`.
///
/// `from` is the key that the last job has reached. The store passes over deleted keys one by one,
/// so the time of jobs that all begin at the first key would grow with the square of the rows.
fn remove(store: &mut dyn WriteStore, number: u64, from: &[u8], (now_us, end_us): (u64, u64)) {
    let parts =
        [(BATCHES.prefix(&number), REMOVED_BATCHES), (LAYERS.prefix(&number), REMOVED_ROWS)];
    let next = parts.into_iter().find_map(|(prefix, rows)| {
        let (low, high) = (from.max(&prefix), prefix_end(&prefix));
        if low < &high[..] { store.delete_some(low, &high, rows).next } else { None }
    });

    match next {
        Some(next) => plan(store, number, now_us, next),
        None if now_us < end_us => plan(store, number, end_us, prefix_end(&LAYERS.prefix(&number))),
        None => {
            PUBLICATIONS.delete(store, &number);
            LEASES.delete(store, &number);
            MERGES.delete(store, &number);
            WHOLES.delete(store, &number);
        }
    }
}
