//! Jobs of modules: work that a module does later, in separate commands.
//!
//! Each job has two rows: one sorts by due time, the other is found by the job's key. Both belong
//! to the name of the module, as its store does. Another version of the module therefore runs them
//! too, and the jobs of an inactive module wait until it is active again. The leader proposes a
//! command for each job that is due (`cluster::modules::jobs`). The command removes the job and
//! calls the module.
//!
//! During a pause, a job is *parked* if only the leap has made it due, or if it says that it would
//! delete by age: its first row moves aside, with its due time, until a [`review`] brings it back.

use std::time::Duration;

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Reader, Writer};

use super::place::Active;
use super::{MachineView, keys, outbox, rows};
use crate::types::timekeeping::{JobReview, Pause};
use crate::types::{JobId, Lsn, Range, Scan, View, ViewError};
use crate::wasm::{JobChange, OutboxRows, Overlay};

/// Pause before a failed job runs again, in microseconds. It doubles with each failure.
const RETRY_PAUSE_US: u64 = 1_000_000;
/// Longest such pause: one hour.
const RETRY_PAUSE_MAX_US: u64 = 3600 * RETRY_PAUSE_US;

/// The number of failed runs in a row from which monitoring reports a job.
pub const FAILING_RUNS: u32 = 3;

/// Maximum number of jobs in one step of a review.
pub(super) const REVIEW_JOBS_MAX: usize = 1024;
/// The size of those jobs at which a step ends, in bytes.
pub(super) const REVIEW_BYTES: usize = 1 << 20;

/// The number of jobs that are due next, among which an activation looks for failed ones. Like the
/// next limit, it changes outcomes, so it belongs to level 10.
const RETRIED_JOBS_MAX: usize = 1024;
/// The size of those jobs at which the search ends, in bytes.
const RETRIED_BYTES: usize = 1 << 20;

/// A waiting job: work that a module has scheduled for a later time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// The id of the job.
    pub id: JobId,
    /// The data for the module's function `run-job`.
    pub payload: Bytes,
    /// The number of failed runs since the job was put.
    pub failures: u32,
    /// The error of the latest failed run, for people.
    pub error: Option<String>,
    /// The time of a backup, if the history that was lost after it may have run the job.
    pub lost_since_us: Option<u64>,
}

/// A job without doubt has the row that it had before level 10.
impl Codec for Job {
    fn encode(&self, out: &mut Writer) {
        self.id.encode(out);
        self.payload.encode(out);
        self.failures.encode(out);
        self.error.encode(out);
        if let Some(since_us) = self.lost_since_us {
            since_us.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            id: Codec::decode(input)?,
            payload: Codec::decode(input)?,
            failures: Codec::decode(input)?,
            error: Codec::decode(input)?,
            lost_since_us: if input.is_done() { None } else { Some(Codec::decode(input)?) },
        })
    }
}

impl Job {
    /// Returns a job that has never run.
    pub fn new(id: JobId, payload: Bytes) -> Self {
        Self { id, payload, failures: 0, error: None, lost_since_us: None }
    }

    /// Returns the job to put again after a run that failed at `lsn`.
    pub fn failed(self, error: String, lsn: Lsn, now_us: u64) -> Self {
        let due_us = now_us.saturating_add(retry_pause_us(self.failures));
        let id = JobId { due_us, since: lsn, key: self.id.key };
        Self { id, failures: self.failures.saturating_add(1), error: Some(error), ..self }
    }

    /// Works as [`failed`](Self::failed), with the longest pause: the operator needs time to
    /// replace the module.
    pub(super) fn aborted(self, error: String, lsn: Lsn, now_us: u64) -> Self {
        let mut job = self.failed(error, lsn, now_us);
        job.id.due_us = now_us.saturating_add(RETRY_PAUSE_MAX_US);
        job
    }
}

/// Returns the pause after a failure that follows so many others, in microseconds.
pub(super) fn retry_pause_us(earlier_failures: u32) -> u64 {
    RETRY_PAUSE_US.saturating_mul(1 << earlier_failures.min(12)).min(RETRY_PAUSE_MAX_US)
}

/// Applies the job changes that a call of a module requested at `lsn`. `pause_of` returns the pause
/// that holds for the job with a key.
pub fn change(
    overlay: &mut Overlay,
    module: &str,
    changes: Vec<JobChange>,
    lsn: Lsn,
    now_us: u64,
    pause_of: impl Fn(&[u8]) -> Option<Pause>,
) -> Result<(), ViewError> {
    for change in changes {
        match change {
            JobChange::Delete(key) => remove(overlay, module, &key)?,
            JobChange::Put { key, due_us, payload } => {
                remove(overlay, module, &key)?;
                if let Some(pause) = pause_of(&key)
                    && pause.is_by_earlier_time(due_us, now_us)
                {
                    // With an LSN before the leap, a reset of the clock keeps its due time.
                    let id = JobId { due_us, since: Lsn(pause.since.0.saturating_sub(1)), key };
                    park(overlay, module, Job::new(id, payload));
                    continue;
                }

                // A job whose due time has passed runs after the jobs that were due before now.
                let id = JobId { due_us: due_us.max(now_us), since: lsn, key };
                put(overlay, module, &Job::new(id, payload));
            }
        }
    }
    Ok(())
}

/// Makes failed jobs due at once, because a version that becomes active may have mended them. It
/// looks at the jobs in `known`, and at those that are due next. Their failures still count.
pub fn retry_failed(
    overlay: &mut Overlay,
    module: &str,
    known: &[Job],
    lsn: Lsn,
    now_us: u64,
) -> Result<(), ViewError> {
    let later = JobId { due_us: now_us.saturating_add(1), since: Lsn(0), key: Bytes::new() };
    let scan = |range: Range<'_>| overlay.scan(range, RETRIED_JOBS_MAX, RETRIED_BYTES);
    let next = scan_from(module, Some(&later), scan)?;

    // A job that an operator aborts together with this activation keeps its full pause.
    let paused = later.due_us..now_us.saturating_add(RETRY_PAUSE_MAX_US);
    let failed = known.iter().chain(&next).filter(|job| job.failures > 0);
    for waiting in failed.filter(|job| paused.contains(&job.id.due_us)) {
        if let Some(job) = take(overlay, module, &waiting.id)? {
            put(
                overlay,
                module,
                &Job { id: JobId { due_us: now_us, since: lsn, ..job.id }, ..job },
            );
        }
    }
    Ok(())
}

/// Writes a job. No other job may have its key.
pub fn put(overlay: &mut Overlay, module: &str, job: &Job) {
    overlay.put(keys::job_by_key(module, &job.id.key), job.id.pack().into());
    overlay.put(keys::job(module, &job.id), job.pack().into());
}

/// Notes that the history which was lost since a time may have run the job with a key.
pub fn cast_doubt(
    overlay: &mut Overlay,
    module: &str,
    key: &[u8],
    since_us: u64,
) -> Result<(), ViewError> {
    let by_key = keys::job_by_key(module, key);
    let Some(id) = overlay.get(&by_key)? else { return Ok(()) };
    if let Some(job) = take(overlay, module, &rows::unpack(&by_key, &id)?)? {
        put(overlay, module, &Job { lost_since_us: Some(since_us), ..job });
    }
    Ok(())
}

/// Keeps a job that was taken until the next [`review`]. The module can still replace or remove it.
pub fn park(overlay: &mut Overlay, module: &str, job: Job) {
    overlay.put(keys::job_by_key(module, &job.id.key), job.id.pack().into());
    overlay.put(keys::parked_job(module, &job.id), Job { error: None, ..job }.pack().into());
}

/// Takes a step of a review at `lsn`. Returns the rest of the review.
pub fn review(
    overlay: &mut Overlay,
    JobReview { next, shift }: JobReview,
    lsn: Lsn,
) -> Result<Option<JobReview>, ViewError> {
    if next[..] >= *OutboxRows::REQUESTS {
        let Some(shift) = shift else { return Ok(None) };
        let next = outbox::shift_times(overlay, &next, shift, lsn)?;
        return Ok(next.map(|next| JobReview { next, shift: Some(shift) }));
    }

    let is_parked = next[..] >= *keys::PARKED_JOBS;
    let high = keys::end(if is_parked { keys::PARKED_JOBS } else { keys::JOBS });
    let range = Range { low: &next, high: &high, reverse: false };
    let Scan { pairs, done } = overlay.scan(range, REVIEW_JOBS_MAX, REVIEW_BYTES)?;
    for (key, row) in &pairs {
        let module = keys::module_of_job(key).ok_or_else(|| rows::damaged(key, "no module"))?;
        let job: Job = rows::unpack(key, row)?;
        let due_us = shift.map_or(job.id.due_us, |it| it.due_us(job.id.since, job.id.due_us));
        if !is_parked && due_us == job.id.due_us {
            continue;
        }
        overlay.delete(key.clone());
        let present = overlay.get(&keys::job_by_key(module, &job.id.key))?;
        if present.is_some_and(|id| id == job.id.pack()) {
            // With this LSN, no later step shifts the job again.
            put(overlay, module, &Job { id: JobId { due_us, since: lsn, ..job.id }, ..job });
        }
    }
    let next = match pairs.last().filter(|_| !done) {
        Some((last, _)) => Some([last, &[0][..]].concat().into()),
        None if !is_parked => Some(Bytes::from_static(keys::PARKED_JOBS)),
        // Earlier levels have no requests, and so take no further step.
        None if shift.is_some() => first_request_key(overlay)?,
        None => None,
    };
    Ok(next.map(|next| JobReview { next, shift }))
}

/// Returns the first key among the waiting requests of all modules.
pub fn first_request_key(overlay: &Overlay) -> Result<Option<Bytes>, ViewError> {
    let low = OutboxRows::REQUESTS;
    let range = Range { low, high: &keys::end(low), reverse: false };
    Ok(overlay.scan(range, 1, usize::MAX)?.pairs.pop().map(|(key, _)| key))
}

/// Removes a job and returns it, if it exists.
pub fn take(overlay: &mut Overlay, module: &str, id: &JobId) -> Result<Option<Job>, ViewError> {
    let key = keys::job(module, id);
    let Some(row) = overlay.get(&key)? else { return Ok(None) };
    let job = rows::unpack(&key, &row)?;

    // Only a parked job can have lost its key to another, so the row of the key needs no reading.
    overlay.delete(key);
    overlay.delete(keys::job_by_key(module, &id.key));
    Ok(Some(job))
}

/// Returns a job, also a parked one, from the row that has its id under its key.
pub fn find(
    state: &Overlay,
    module: &str,
    key: &[u8],
    id: &[u8],
) -> Result<Option<Job>, ViewError> {
    let id = rows::unpack(key, id)?;
    for key in [keys::job(module, &id), keys::parked_job(module, &id)] {
        if let Some(row) = state.get(&key)? {
            return rows::unpack(&key, &row).map(Some);
        }
    }
    Ok(None)
}

/// Removes the job with a key, if there is one.
pub fn remove(overlay: &mut Overlay, module: &str, key: &[u8]) -> Result<(), ViewError> {
    let by_key = keys::job_by_key(module, key);
    let Some(row) = overlay.get(&by_key)? else { return Ok(()) };
    overlay.delete(keys::job(module, &rows::unpack(&by_key, &row)?));
    overlay.delete(by_key);
    Ok(())
}

/// Returns the id of the module's job that is due first. No job may precede `earliest`.
pub fn first(
    module: &str,
    earliest: Option<&JobId>,
    scan: impl FnOnce(Range<'_>, usize) -> Result<Scan, ViewError>,
) -> Result<Option<JobId>, ViewError> {
    Ok(scan_from(module, earliest, |range| scan(range, 1))?.pop().map(|job| job.id))
}

/// Returns the first jobs of a module, in the order of their due times.
pub fn list(view: &dyn View, module: &str, rows_max: usize) -> Result<Vec<Job>, ViewError> {
    scan_from(module, None, |range| view.scan(range, rows_max, usize::MAX))
}

/// Returns the jobs of a module that `scan` reads. A caller that knows of no job before `earliest`
/// saves the scan the deleted rows of all jobs that have run.
fn scan_from(
    module: &str,
    earliest: Option<&JobId>,
    scan: impl FnOnce(Range<'_>) -> Result<Scan, ViewError>,
) -> Result<Vec<Job>, ViewError> {
    let all = keys::jobs(module);
    let low = earliest.map_or_else(|| all.clone(), |id| keys::job(module, id));
    let page = scan(Range { low: &low, high: &keys::end(&all), reverse: false })?;
    page.pairs.iter().map(|(key, row)| rows::unpack(key, row)).collect()
}

/// Works as [`list`], for the jobs that are parked.
pub fn list_parked(view: &dyn View, module: &str, rows_max: usize) -> Result<Vec<Job>, ViewError> {
    let low = keys::parked_jobs(module);
    let range = Range { low: &low, high: &keys::end(&low), reverse: false };
    let mut parked = Vec::new();
    for (key, row) in &view.scan(range, rows_max, usize::MAX)?.pairs {
        // The row of a job that was replaced or removed stays until the review.
        let job: Job = rows::unpack(key, row)?;
        if view.get(&keys::job_by_key(module, &job.id.key))?.is_some_and(|id| id == job.id.pack()) {
            parked.push(job);
        }
    }
    Ok(parked)
}

/// The state of an active module's jobs, for monitoring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobBacklog {
    /// The name of the module.
    pub module: String,
    /// The time for which the first job has been due, by the time of the log. So a frontend that
    /// lags does not take the jobs for late. Held jobs are not late either.
    pub delay: Duration,
    /// The failed runs in a row of a job that keeps failing, or 0 if none is known.
    pub failures: u32,
}

impl MachineView {
    /// Returns the ids of the first `rows_max` jobs in a place that are due at `now_us`, in their
    /// order. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn due_jobs(
        &self,
        place: Option<&str>,
        now_us: u64,
        rows_max: usize,
    ) -> Result<Vec<JobId>, ViewError> {
        let place = self.place(place);
        let (Some(active), Some(first)) = (&place.active, &place.first_job) else {
            return Ok(Vec::new());
        };

        let scan = |range: Range<'_>| self.store().scan(range, rows_max, usize::MAX);
        let ids = scan_from(active.name(), Some(first), scan)?.into_iter().map(|job| job.id);
        Ok(ids.take_while(|id| id.due_us <= now_us).collect())
    }

    /// Returns the backlog of each active module, the default one first.
    pub fn job_backlogs(&self) -> Vec<JobBacklog> {
        let backlog = |active: &Active| {
            let place = self.place(active.place());
            let due_us = match &place.first_job {
                Some(first) if !self.are_jobs_held() => first.due_us,
                _ => u64::MAX,
            };
            let failing = place.failing_job.as_ref().and_then(|id| {
                rows::find::<Job>(self.store(), &keys::job(active.name(), id)).ok().flatten()
            });
            JobBacklog {
                module: active.name().to_owned(),
                delay: Duration::from_micros(self.time_us().saturating_sub(due_us)),
                failures: failing.map_or(0, |job| job.failures),
            }
        };
        self.active_modules().map(backlog).collect()
    }
}
