//! Applies the commands about requests and webhooks. See [`crate::state_machine::outbox`].
//!
//! A final answer becomes a job, so all that holds for jobs holds for its handler.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_wire::layout::QUEUED_JOBS;
use quorate_wire::outbound::{Answer, AnswerPayload, OUTBOX_QUEUES, Webhook};
use quorate_wire::{Codec, errors};

use super::host::{Halt, Host, outcome, refuse, refuse_with};
use super::jobs::{JobSeries, advance_first};
use crate::faults::{Repair, lacks};
use crate::state_machine::jobs::{self, Job};
use crate::state_machine::keys;
use crate::state_machine::outbox::deliveries;
use crate::state_machine::place::Active;
use crate::state_machine::work::WorkKind;
use crate::types::{
    AttemptResult, CLAIM_REQUESTS_MAX, ClaimId, Feature, JobId, OutboxCommand, Outcome, Range,
};
use crate::wasm::{Fault, OutboxRows, Stamp, WaitingRequest};

impl Host<'_> {
    /// Runs a command. A handler or a hook continues `series`.
    pub fn run_outbox_command(
        &mut self,
        command: OutboxCommand,
        series: &mut JobSeries,
    ) -> Result<Outcome, Fault> {
        outcome(match command {
            OutboxCommand::Claim { module, requests, claim, lease_us } => {
                self.claim(&module, &requests, claim, lease_us)
            }
            OutboxCommand::Finish { module, request, claim, result } => {
                self.finish(&module, &request, (claim, result), Some(series)).map_err(Halt::Fault)
            }
            OutboxCommand::End { module, request } => self.end_request(&module, &request),
            OutboxCommand::Resume => self.resume_outboxes(),
            OutboxCommand::HoldJobs => Ok(self.set_jobs_held(true)),
            OutboxCommand::ResumeJobs => Ok(self.set_jobs_held(false)),
            OutboxCommand::Deliver { module, receiver, delivery, webhook, .. } => {
                return self.deliver(&module, (&receiver, &delivery), &webhook, series);
            }
        })
    }

    fn claim(
        &mut self,
        module: &str,
        ids: &[Bytes],
        claim: ClaimId,
        lease_us: u64,
    ) -> Result<u64, Halt> {
        let Some(rows) = self.registry.outbox_rows(module) else { return Ok(0) };
        if self.registry.holds.are_outboxes_held() || self.active_named(module).is_none() {
            return Ok(0);
        }

        let (now, mut claimed) = (self.now(), 0);
        for id in ids.iter().take(CLAIM_REQUESTS_MAX) {
            let Some(stored) = rows.find(self.overlay, id)? else { continue };
            if stored.claim.is_some() || stored.due.time_us > now.time_us {
                continue;
            }
            let mut request = self.registry.holds.with_doubt(stored.clone());
            if !request.may_leave_at(now.time_us) {
                let job = self.answer_job(&rows, &stored, request.answer_without_status())?;
                self.keep_job(module, &job)?;
                continue;
            }

            request.claim = Some(claim);
            request.attempts = request.attempts.saturating_add(1);
            request.first_attempt.get_or_insert(now);
            request.due = Stamp { time_us: now.time_us.saturating_add(lease_us), ..now };
            rows.replace(self.overlay, &stored, &request);
            claimed += 1;
        }
        Ok(claimed)
    }

    /// Ends an attempt. Without a series, an operator has aborted the command: the result counts,
    /// but the handler waits as an aborted job does.
    pub(super) fn finish(
        &mut self,
        module: &str,
        id: &[u8],
        (claim, result): (ClaimId, AttemptResult),
        series: Option<&mut JobSeries>,
    ) -> Result<u64, Fault> {
        let Some(rows) = self.registry.outbox_rows(module) else { return Ok(0) };
        let stored = rows.find(self.overlay, id)?.filter(|stored| stored.claim == Some(claim));
        let Some(stored) = stored else { return Ok(0) };

        let (now, mut request) = (self.now(), self.registry.holds.with_doubt(stored.clone()));
        let Some(answer) = request.end_attempt(result, now) else {
            rows.replace(self.overlay, &stored, &request);
            return Ok(1);
        };

        let job = self.answer_job(&rows, &stored, answer)?;
        jobs::remove(self.overlay, module, &job.id.key)?;
        if lacks(Repair::SpentAnswers) {
            self.keep_job(module, &job)?;
        }
        match (self.active_named(module), series) {
            (Some(active), Some(series)) => self.run_taken_job(&active, job, series)?,
            (None, Some(_)) => self.keep_job(module, &job)?,
            (_, None) => {
                let job = job.aborted(super::abort::ABORTED.to_owned(), now.lsn, now.time_us);
                self.keep_job(module, &job)?;
            }
        }
        Ok(1)
    }

    fn end_request(&mut self, module: &str, id: &[u8]) -> Result<u64, Halt> {
        if let Some(rows) = self.registry.outbox_rows(module)
            && let Some(stored) = rows.find(self.overlay, id)?
        {
            let job = self.answer_job(&rows, &stored, Answer::Unknown)?;
            self.keep_job(module, &job)?;
            return Ok(1);
        }
        let message = format!("module '{module}' has no such request; it may have ended already");
        Err(refuse_with(errors::NOT_FOUND, message))
    }

    /// Removes a request, and returns the job that gives an answer to its handler.
    fn answer_job(
        &mut self,
        rows: &OutboxRows,
        stored: &WaitingRequest,
        answer: Answer,
    ) -> Result<Job, Fault> {
        rows.remove(self.overlay, stored)?;

        // A lost history may have got the same status, and sent the same next request. Other
        // answers pass no doubt on, or a handler that tries again would never get a request out.
        let lost_since_us = match answer {
            Answer::Status(..) => self.registry.holds.with_doubt(stored.clone()).lost_since_us,
            Answer::NotSent | Answer::Unknown => None,
        };
        let payload = AnswerPayload { payload: stored.payload.to_vec(), answer, lost_since_us };
        let id = JobId { due_us: self.context.time_us, since: self.context.lsn, key: stored.id() };
        Ok(Job::new(id, payload.pack().into()))
    }

    /// Leaves a job for a later command. Its module may be inactive.
    fn keep_job(&mut self, module: &str, job: &Job) -> Result<(), Fault> {
        jobs::remove(self.overlay, module, &job.id.key)?;
        jobs::put(self.overlay, module, job);
        let Some(active) = self.active_named(module) else { return Ok(()) };
        advance_first(self.registry.place_mut(active.place()), self.overlay, self.context.time_us)
    }

    /// Runs a hook as a job that is never stored. Clients reach only `apply`, so none can call it.
    fn deliver(
        &mut self,
        module: &str,
        (receiver, delivery): (&str, &[u8; 32]),
        webhook: &Webhook,
        series: &mut JobSeries,
    ) -> Result<Outcome, Fault> {
        let active = self.active_named(module);
        let hook = active.as_ref().and_then(|active| active.module.api()?.hook(receiver));
        let (Some(active), Some(hook)) = (&active, hook) else {
            let message = format!("no active module '{module}' has a hook for '{receiver}'");
            return outcome(Err(refuse_with(errors::NOT_FOUND, message)));
        };
        if let Err(refusal) = webhook.check_size() {
            return Ok(Outcome::Refused(refusal));
        }

        let rows = OutboxRows::new(&keys::space(module));
        let key = deliveries::key(&rows, receiver, delivery);
        if self.overlay.get(&key)?.is_some() {
            return outcome(Ok(0));
        }
        let (job_key, payload) = (hook.job_key(), webhook.pack());
        if let Err(failed) =
            self.call_job(active, &job_key, &payload, None, WorkKind::Command, series)?
        {
            return Ok(failed);
        }
        let now_us = self.context.time_us;
        let age_us = self.registry.timekeeping.age_us(now_us);
        deliveries::remember(self.overlay, &rows, key, (now_us, age_us))?;
        outcome(Ok(1))
    }

    /// Holds the outboxes after a restore or recovery, whose last kept entry has this time.
    pub fn hold_outboxes(&mut self, last_us: u64) -> Result<(), Fault> {
        if !self.registry.level.has(Feature::Outboxes) || lacks(Repair::HeldRestores) {
            return Ok(());
        }

        let mut interfaces = self.registry.modules.values().filter_map(|it| it.api.as_ref());
        let may_have_sent = interfaces.any(|api| !api.outboxes.is_empty())
            || jobs::first_request_key(self.overlay)?.is_some();
        let is_doubted = may_have_sent && !lacks(Repair::DoubtedRestores);

        // The age of a backup from the future is unknown, so no request has any of its hours left.
        let since_us = if last_us < self.context.time_us { last_us } else { 0 };
        self.registry.holds.hold_outboxes(is_doubted.then_some(since_us));
        self.put(keys::HOLDS, self.registry.holds.pack());
        Ok(())
    }

    fn resume_outboxes(&mut self) -> Result<u64, Halt> {
        if !self.registry.holds.are_outboxes_held() {
            return Ok(0);
        }

        // The lost history may have activated any installed version.
        let mut senders = BTreeSet::new();
        for installed in self.registry.modules.values() {
            let has_outboxes = installed.api.as_ref().is_some_and(|api| !api.outboxes.is_empty());
            if has_outboxes && installed.retired.is_none() {
                senders.insert(installed.description.name.clone());
            }
        }
        for module in &senders {
            self.check_no_overdue_jobs(module)?;
        }

        let now = self.now();
        self.registry.holds.resume_outboxes(now);
        self.put(keys::HOLDS, self.registry.holds.pack());
        Ok(1)
    }

    /// The lost history may have run an overdue job. After the resumption, the requests of that job
    /// would count as new.
    fn check_no_overdue_jobs(&self, module: &str) -> Result<(), Halt> {
        let scan = |range: Range<'_>, rows| self.overlay.scan(range, rows, usize::MAX);
        let first_job = jobs::first(module, None, scan)?;
        let is_due = first_job.is_some_and(|job| job.due_us <= self.context.time_us);
        let low = keys::parked_jobs(module);
        let parked = Range { low: &low, high: &keys::end(&low), reverse: false };
        let is_parked = !self.overlay.scan(parked, 1, usize::MAX)?.pairs.is_empty();

        let advice = match (is_due, is_parked) {
            (false, false) => return Ok(()),
            _ if self.active_named(module).is_none() => "Activate the module, or retire it",
            _ if self.registry.holds.are_jobs_held => "Run ALTER SYSTEM RESUME JOBS first",
            (_, true) => "They wait after a leap of the time; run ALTER SYSTEM CONFIRM CLOCK first",
            (true, false) => "Try again when they have run; SELECT * FROM quorate.jobs lists them",
        };
        Err(refuse(format!(
            "module '{module}' has overdue jobs, whose requests may have been sent before the \
             restore; nothing was changed. {advice}"
        )))
    }

    fn set_jobs_held(&mut self, are_held: bool) -> u64 {
        if self.registry.holds.are_jobs_held == are_held {
            return 0;
        }
        self.registry.holds.are_jobs_held = are_held;
        self.put(keys::HOLDS, self.registry.holds.pack());
        1
    }

    fn active_named(&self, module: &str) -> Option<Active> {
        self.registry.find_active_named(module).cloned()
    }

    fn now(&self) -> Stamp {
        Stamp { lsn: self.context.lsn, time_us: self.context.time_us }
    }
}

/// Returns the doubt that a job passes on to its requests, if it is that of an answer.
pub(super) fn lost_since_us(key: &[u8], payload: &[u8]) -> Option<u64> {
    if !key.strip_prefix(QUEUED_JOBS)?.starts_with(OUTBOX_QUEUES.as_bytes()) {
        return None;
    }
    AnswerPayload::unpack(payload).ok()?.lost_since_us
}
