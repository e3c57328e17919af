//! Requests that modules send to other services: the rules for their attempts, and the hold after a
//! restore. `docs/internals/outboxes.md` has the design, and `wasm::outbox` the rows.

pub(super) mod deliveries;
mod key_text;
mod monitoring;
mod view;

use bytes::Bytes;
use quorate_wire::codec;
use quorate_wire::outbound::{Answer, REPEAT_HOURS_MAX};

pub use self::monitoring::OutboxBacklog;
pub use self::view::{DueRequests, OutboxCursor, ReceiverBacklog};
use super::registry::Registry;
use super::{jobs, keys, rows};
use crate::types::timekeeping::{Reset, Shift};
use crate::types::{AttemptResult, Lsn, Range, Scan, ViewError};
use crate::wasm::{OutboxRows, Overlay, RequestProgress, Stamp, WaitingRequest};

// These limits change outcomes, so they belong to level 10.

const HOUR_US: u64 = 3600 * 1_000_000;
/// The time for which a request that may leave only once waits for a way to its receiver, in hours.
const UNSENT_HOURS: u32 = 24;
/// The longest time after a resumption in which a job can be one that the lost history has run.
const DOUBTED_JOBS_US_MAX: u64 = REPEAT_HOURS_MAX as u64 * HOUR_US;
/// The maximum length of the error that a request keeps, in bytes.
const ERROR_BYTES_MAX: usize = 512;

/// The work that the cluster keeps back after a restore or recovery.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Holds {
    /// One for each resumption, and one for the present hold. The oldest comes first.
    lost_histories: Vec<LostHistory>,
    pub are_jobs_held: bool,
}
codec!(struct Holds { lost_histories, are_jobs_held });

/// The entries that a restore or recovery may have dropped. They may have sent each request that is
/// made before the resumption.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LostHistory {
    /// The time of the last entry that was kept. `None` if no module had outboxes by then, because
    /// the first one may come years later, and its requests would never leave.
    since_us: Option<u64>,
    resumed: Option<Stamp>,
}
codec!(struct LostHistory { since_us, resumed });

impl Holds {
    pub fn are_outboxes_held(&self) -> bool {
        self.lost_histories.last().is_some_and(|lost| lost.resumed.is_none())
    }

    /// Holds the outboxes. A hold that has not ended keeps its earlier time.
    pub fn hold_outboxes(&mut self, since_us: Option<u64>) {
        match self.lost_histories.last_mut() {
            Some(lost) if lost.resumed.is_none() => {
                lost.since_us = lost.since_us.into_iter().chain(since_us).min();
            }
            _ => self.lost_histories.push(LostHistory { since_us, resumed: None }),
        }
    }

    pub fn resume_outboxes(&mut self, now: Stamp) {
        if let Some(lost) = self.lost_histories.last_mut() {
            lost.resumed.get_or_insert(now);
        }
    }

    /// Returns the doubt that the present hold casts on each job that runs during it.
    pub fn doubt_of_hold(&self) -> Option<u64> {
        self.lost_histories.last().filter(|lost| lost.resumed.is_none())?.since_us
    }

    /// Returns whether the history that was lost since a time may have run a job that is put now.
    /// The restored cluster lags behind that history by at most the time until the resumption.
    pub fn may_have_run(&self, since_us: u64, due_us: u64, now_us: u64) -> bool {
        self.lost_histories.last().is_some_and(|lost| {
            let resumed_us = lost.resumed.map_or(now_us, |resumed| resumed.time_us);
            let lag_us = resumed_us.saturating_sub(since_us).min(DOUBTED_JOBS_US_MAX);
            due_us.max(now_us) <= resumed_us.saturating_add(lag_us)
        })
    }

    /// Shifts the times that a reset of the clock leaves in the future.
    pub fn shift_times(&mut self, reset: Reset) {
        for lost in &mut self.lost_histories {
            lost.since_us = lost.since_us.map(|since_us| reset.past_us(since_us));
            if let Some(resumed) = &mut lost.resumed {
                resumed.time_us = reset.past_us(resumed.time_us);
            }
        }
    }

    /// Returns a request with the doubt that restores have cast on it. A resumption thus need not
    /// write every request.
    pub fn with_doubt(&self, mut request: WaitingRequest) -> WaitingRequest {
        let covers =
            |lost: &&LostHistory| lost.resumed.is_none_or(|at| request.created.lsn <= at.lsn);
        let times_us = self.lost_histories.iter().filter(covers).filter_map(|lost| lost.since_us);
        let lost_since_us = times_us.chain(request.lost_since_us).min();
        if lost_since_us.is_some() {
            (request.lost_since_us, request.progress) = (lost_since_us, RequestProgress::InDoubt);
        }
        request
    }
}

impl Registry {
    /// Returns the keys of a module's requests, unless it has no rows or is being purged. The name
    /// may come from a client, and becomes part of keys.
    pub(super) fn outbox_rows(&self, module: &str) -> Option<OutboxRows> {
        let is_purged = self.purge.as_ref().is_some_and(|purge| purge.name == module);
        if is_purged || !self.schemas.contains_key(module) {
            return None;
        }
        Some(OutboxRows::new(&keys::space(module)))
    }
}

impl WaitingRequest {
    /// Returns whether an attempt may begin at a time. A pause after a leap does not count here: if
    /// the leap is real, the receiver has forgotten the idempotency key.
    pub(super) fn may_leave_at(&self, time_us: u64) -> bool {
        let hours = match self.outbox.repeat_hours {
            0 if self.progress > RequestProgress::Unsent => return false,
            0 => UNSENT_HOURS,
            hours => hours,
        };
        let first_us = self.first_attempt.map(|first| first.time_us);
        let began_us = first_us.into_iter().chain(self.lost_since_us).min();
        began_us
            .is_none_or(|began_us| time_us.saturating_sub(began_us) < u64::from(hours) * HOUR_US)
    }

    /// Returns the answer for a request that gets no further attempt.
    pub(super) fn answer_without_status(&self) -> Answer {
        if self.progress == RequestProgress::Unsent { Answer::NotSent } else { Answer::Unknown }
    }

    /// Ends the present attempt. Returns the final answer, or else plans the next attempt.
    pub(super) fn end_attempt(&mut self, result: AttemptResult, now: Stamp) -> Option<Answer> {
        let (progress, mut error, pause_min_us) = match result {
            AttemptResult::Answered { status, mut response, retry_after_us } => {
                let progress = match status {
                    _ if self.outbox.repeat_hours == 0 => None,
                    200..300 => None,
                    408 | 429 => Some(RequestProgress::TurnedAway),
                    500.. => Some(RequestProgress::InDoubt),
                    // A 401 or 409 says nothing about an earlier attempt whose answer was lost.
                    _ if self.progress == RequestProgress::InDoubt => Some(self.progress),
                    _ => None,
                };
                let Some(progress) = progress else {
                    response.truncate();
                    return Some(Answer::Status(status, response));
                };
                (progress, format!("status {status}"), retry_after_us)
            }
            AttemptResult::Unsent(reason) => (RequestProgress::Unsent, reason, 0),
            AttemptResult::Lost(reason) => (RequestProgress::InDoubt, reason, 0),
            AttemptResult::Invalid(_) => return Some(self.answer_without_status()),
        };

        error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
        let pause_us = jobs::retry_pause_us(self.attempts.saturating_sub(1)).max(pause_min_us);
        self.due = Stamp { time_us: now.time_us.saturating_add(pause_us), ..now };
        (self.claim, self.error, self.progress) = (None, Some(error), self.progress.max(progress));
        if self.may_leave_at(self.due.time_us) { None } else { Some(self.answer_without_status()) }
    }
}

/// Shifts the times of the requests from the key `next` on, after a reset of the clock. Returns the
/// key at which the next step begins.
pub(super) fn shift_times(
    overlay: &mut Overlay,
    next: &[u8],
    shift: Shift,
    lsn: Lsn,
) -> Result<Option<Bytes>, ViewError> {
    let range = Range { low: next, high: &keys::end(OutboxRows::REQUESTS), reverse: false };
    let Scan { pairs, done } = overlay.scan(range, jobs::REVIEW_JOBS_MAX, jobs::REVIEW_BYTES)?;

    // The end of a pause takes the review back to the parked jobs, so a request can come again.
    // With this LSN, a time is not shifted twice.
    let shifted = |old: Stamp| {
        let time_us = shift.due_us(old.lsn, old.time_us);
        if time_us == old.time_us { old } else { Stamp { lsn, time_us } }
    };
    for (key, row) in &pairs {
        let module = keys::module_of_job(key).ok_or_else(|| rows::damaged(key, "no module"))?;
        let old: WaitingRequest = rows::unpack(key, row)?;

        // The holds and a key need the LSN of the creation. Once shifted, its time is in the past.
        let mut created = old.created;
        if created.time_us > shift.reset.to_us {
            created.time_us = shifted(created).time_us;
        }
        let new = WaitingRequest {
            created,
            due: shifted(old.due),
            first_attempt: old.first_attempt.map(shifted),
            lost_since_us: old.lost_since_us.map(|since_us| shift.reset.past_us(since_us)),
            ..old.clone()
        };
        OutboxRows::new(&keys::space(module)).replace(overlay, &old, &new);
    }
    Ok(match pairs.last() {
        Some((last, _)) if !done => Some([&last[..], &[0]].concat().into()),
        _ => None,
    })
}
