//! Runs the jobs of active modules. See [`crate::state_machine::jobs`].

use bytes::Bytes;
use quorate_wire::errors;
use quorate_wire::fuel::{job_bytes, of_command};

use super::entry::command_run;
use super::host::{Host, outcome};
use super::outbox::lost_since_us;
use crate::contract::offers_lake;
use crate::state_machine::jobs::{self, Job};
use crate::state_machine::place::{Active, Place};
use crate::state_machine::registry::Registry;
use crate::state_machine::work::{CommandCost, WorkKind};
use crate::types::timekeeping::Pause;
use crate::types::{Caller, Feature, JobId, Lsn, Outcome, Range};
use crate::wasm::{Effects, EntryContext, EntryRun, Fault, JobChange, Overlay};

/// The fuel after which a series passes over its further jobs: about ten milliseconds, for which
/// the commands of clients wait. This number changes outcomes, so it belongs to level 10.
const SERIES_FUEL_MAX: u64 = 20_000_000;

/// Jobs of one module that follow each other in an entry. They share an instance, as commands do,
/// but each has its own limits.
#[derive(Default)]
pub struct JobSeries {
    last_run: Option<EntryRun>,
    fuel: u64,
}

impl JobSeries {
    /// Returns whether a job may run now. Otherwise the leader proposes it again.
    fn admits(&mut self, active: &Active, id: &JobId, first: Option<&JobId>) -> bool {
        self.turn_to(active);

        // Jobs that were proposed together can reach the log in another order, after an election.
        !self.is_spent() && first == Some(id)
    }

    /// Begins a new series if the last job was one of another module.
    fn turn_to(&mut self, active: &Active) {
        if !self.last_run.as_ref().is_some_and(|run| run.is_of(&active.module)) {
            *self = Self::default();
        }
    }

    pub fn is_spent(&self) -> bool {
        self.fuel >= SERIES_FUEL_MAX
    }
}

impl Host<'_> {
    /// Runs a job if it still exists and is due. If the job fails, its writes are dropped, and it
    /// is put again with a later due time.
    pub fn run_job(
        &mut self,
        id: &JobId,
        series: Option<&mut JobSeries>,
    ) -> Result<Outcome, Fault> {
        let Some(active) = self.place().active.clone() else { return outcome(Ok(0)) };
        let description = active.module.description();
        let now_us = self.context.time_us;
        if now_us < id.due_us || self.registry.holds.are_jobs_held {
            return outcome(Ok(0));
        }
        let mut alone = JobSeries::default();
        let series = match series {
            Some(series) => {
                if !series.admits(&active, id, self.place().first_job.as_ref()) {
                    return outcome(Ok(0));
                }
                series
            }
            None => &mut alone,
        };
        let Some(job) = jobs::take(self.overlay, &description.name, id)? else {
            return outcome(Ok(0));
        };

        let pause = pause_of(self.registry, &active, &id.key);
        if pause.is_some_and(|pause| pause.has_made_due(id.since, id.due_us)) {
            jobs::park(self.overlay, &description.name, job);
            advance_first(self.registry.place_mut(active.place()), self.overlay, now_us)?;
            return outcome(Ok(1));
        }

        self.run_taken_job(&active, job, series)?;
        outcome(Ok(1))
    }

    /// Runs a job that is not in the state, and puts it there if it fails.
    pub(super) fn run_taken_job(
        &mut self,
        active: &Active,
        job: Job,
        series: &mut JobSeries,
    ) -> Result<(), Fault> {
        let (lsn, now_us) = (self.context.lsn, self.context.time_us);

        // A job that fails keeps its doubt, because it may succeed only after the resumption.
        let doubt = job.lost_since_us.into_iter().chain(self.registry.holds.doubt_of_hold()).min();
        let job = Job { lost_since_us: doubt, ..job };
        let ended =
            self.call_job(active, &job.id.key, &job.payload, doubt, WorkKind::Job, series)?;
        let error = match ended {
            Ok(()) => return Ok(()),
            Err(Outcome::Refused(failure))
                if errors::DELETION_PAUSED.is(&failure)
                    && self.registry.timekeeping.pause.is_some() =>
            {
                jobs::park(self.overlay, active.name(), job);
                return advance_first(
                    self.registry.place_mut(active.place()),
                    self.overlay,
                    now_us,
                );
            }
            Err(Outcome::Refused(failure)) => failure.message,
            Err(Outcome::Rejected(rejection)) => rejection.failure().message,
            Err(Outcome::Applied(_)) => unreachable!("a job that was applied has effects"),
        };

        let job = job.failed(error, lsn, now_us);
        jobs::put(self.overlay, active.name(), &job);
        let place = self.registry.place_mut(active.place());
        if job.failures >= jobs::FAILING_RUNS {
            place.failing_job = Some(job.id);
        }
        advance_first(place, self.overlay, now_us)
    }

    /// Calls the module's function `run-job`, and makes its effects. The inner error is the outcome
    /// of a call that has failed. `kind` names the quota that pays for the call. `doubt` is the
    /// time since which a lost history may have made the same call.
    pub(super) fn call_job(
        &mut self,
        active: &Active,
        key: &[u8],
        payload: &[u8],
        doubt: Option<u64>,
        kind: WorkKind,
        series: &mut JobSeries,
    ) -> Result<Result<(), Outcome>, Fault> {
        let mut limits = self.registry.limits_of(active);
        if self.registry.level.has(Feature::FuelBySize) {
            let requested = active.module.description().limits.fuel;
            limits.fuel = of_command(limits.fuel, requested, job_bytes(key, payload));
        }
        let mut run = command_run(&active.module, active.place(), limits, self.tracer.clone());
        series.turn_to(active);
        if let Some(earlier) = series.last_run.take() {
            run.inherit_instance(earlier);
        }
        let doubt = doubt.into_iter().chain(lost_since_us(key, payload)).min();
        let context = EntryContext {
            caller: Caller::HOST,
            schema: active.schema,
            lost_since_us: doubt,
            ..self.context.clone()
        };
        let fuel = run.fuel_left();
        let ended = run.run_job(self.overlay, context, key, payload)?;

        let bytes = self.overlay.written_bytes() + ended.as_ref().map_or(0, Effects::bytes);
        let (fuel, has_trapped) =
            (fuel - run.fuel_left(), matches!(ended, Err(Outcome::Rejected(_))));
        let work = &self.modules.work;
        if kind == WorkKind::Command {
            let mut cost = CommandCost::default();
            cost.add_call(fuel, has_trapped);
            cost.bytes = bytes + payload.len() as u64;
            work.note_command(active.place(), Caller::HOST.id, self.context.time_us, cost);
        } else {
            work.note(active.name(), kind, fuel, bytes, has_trapped);
        }
        series.fuel = series.fuel.saturating_add(fuel);
        series.last_run = Some(run);

        let effects = match ended {
            Ok(effects) => effects,
            Err(failed) => return Ok(Err(failed)),
        };
        let at = (self.context.lsn, self.context.time_us);
        self.events = effects.events;
        self.registry.rules.change(self.overlay, active.name(), &effects.rules);
        let Some(since_us) = doubt else {
            return change(self.registry, active.place(), self.overlay, effects.jobs, at).map(Ok);
        };

        // A job that puts itself again recurs, and its later runs are new work.
        change(self.registry, active.place(), self.overlay, effects.jobs.clone(), at)?;
        for job_change in effects.jobs {
            if let JobChange::Put { key: next, due_us, .. } = job_change
                && next != key
                && self.registry.holds.may_have_run(since_us, due_us, self.context.time_us)
            {
                jobs::cast_doubt(self.overlay, active.name(), &next, since_us)?;
            }
        }
        Ok(Ok(()))
    }
}

/// Returns the pause for which the host keeps a job, if only the leap has made that job due. A
/// catalog knows which of its jobs delete by age, and needs the others for webhooks and restores.
fn pause_of(registry: &Registry, active: &Active, key: &[u8]) -> Option<Pause> {
    let pause = registry.timekeeping.pause?;
    let is_exempt = !registry.level.has(Feature::JobsWaitAfterLeap)
        || offers_lake(active.module.description())
        || active.module.api().is_some_and(|api| api.ignores_leaps(key));
    (!is_exempt).then_some(pause)
}

/// Applies the job changes that a call of the module in a place requested, at the given LSN and
/// time.
pub fn change(
    registry: &mut Registry,
    place: Option<&str>,
    overlay: &mut Overlay,
    changes: Vec<JobChange>,
    (lsn, now_us): (Lsn, u64),
) -> Result<(), Fault> {
    let Some(active) = &registry.place(place).active else { return Ok(()) };
    let pause_of = |key: &[u8]| pause_of(registry, active, key);
    jobs::change(overlay, active.name(), changes, lsn, now_us, pause_of)?;
    advance_first(registry.place_mut(place), overlay, now_us)
}

/// Updates a place's copy of the job that is due first, after jobs were taken or put at `now_us`.
/// No job is put with an earlier time than that.
pub fn advance_first(place: &mut Place, overlay: &Overlay, now_us: u64) -> Result<(), Fault> {
    let now = JobId { due_us: now_us, since: Lsn(0), key: Bytes::new() };
    let earliest = place.first_job.as_ref().map_or(&now, |first| first.min(&now)).clone();
    find_first(place, overlay, Some(&earliest))
}

/// Updates a place's copy of the job that is due first. No job may precede `earliest`.
pub fn find_first(
    place: &mut Place,
    overlay: &Overlay,
    earliest: Option<&JobId>,
) -> Result<(), Fault> {
    let Some(active) = &place.active else { return Ok(()) };
    let scan = |range: Range<'_>, rows| overlay.scan(range, rows, usize::MAX);
    place.first_job = jobs::first(active.name(), earliest, scan)?;
    Ok(())
}
