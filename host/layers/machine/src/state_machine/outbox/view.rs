//! Reads waiting requests, for the sender and for operators. The functions that read storage block.

use std::time::Duration;

use bytes::Bytes;
use quorate_wire::outbound::OutboundRequest;

use crate::state_machine::{MachineView, rows};
use crate::types::{ClaimId, Lsn, ViewError};
use crate::wasm::{ReceiverRows, WaitingRequest};

/// The requests of one module that wait for one receiver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceiverBacklog {
    /// The name of the module, which may be inactive.
    pub module: String,
    /// The name of the receiver.
    pub receiver: String,
    /// The number of requests, including the claimed ones.
    pub requests: u64,
    /// Their size.
    pub bytes: u64,
}

/// The work that waits for the sender at one receiver of one module.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DueRequests {
    /// The ids of the unclaimed requests that are due, the longest due first.
    pub due: Vec<Bytes>,
    /// The due time of the first unclaimed request after them. Expiries do not count.
    pub next_due_us: Option<u64>,
    /// The requests whose claims have expired. The sender finishes them as lost.
    pub expired: Vec<(Bytes, ClaimId)>,
}

/// Saves a search for due requests the deleted rows of all that are finished. A sender keeps one
/// for each module and receiver, and uses it with ever newer views.
#[derive(Debug, Clone, Copy, Default)]
pub struct OutboxCursor {
    /// No unclaimed request is due earlier.
    due_us: u64,
    /// No claim expires earlier.
    expiry_us: u64,
    /// The reset of the clock after which both hold.
    last_reset: Option<Lsn>,
}

impl MachineView {
    /// Returns whether a restore or recovery keeps all requests from leaving.
    pub fn are_outboxes_held(&self) -> bool {
        self.registry().holds.are_outboxes_held()
    }

    /// Returns whether a restore keeps all jobs from running.
    pub fn are_jobs_held(&self) -> bool {
        self.registry().holds.are_jobs_held
    }

    /// Returns the receivers for which requests wait, by module and name.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn receiver_backlogs(&self) -> Result<Vec<ReceiverBacklog>, ViewError> {
        let mut backlogs = Vec::new();
        for module in self.registry().schemas.keys() {
            let Some(outbox) = self.registry().outbox_rows(module) else { continue };
            let prefix = outbox.kind(ReceiverRows::Totals);
            let totals = rows::map::<String, (u64, u64)>(self.store(), &prefix, rows::name)?;
            backlogs.extend(totals.into_iter().map(|(receiver, (requests, bytes))| {
                let receiver = receiver.trim_end_matches('\0').to_owned();
                ReceiverBacklog { module: module.clone(), receiver, requests, bytes }
            }));
        }
        Ok(backlogs)
    }

    /// Returns the age at `now_us` of the oldest request that waits for a receiver. The search
    /// passes deleted rows, so it is for monitoring and not for each request.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn oldest_request_age(
        &self,
        module: &str,
        receiver: &str,
        now_us: u64,
    ) -> Result<Option<Duration>, ViewError> {
        let Some(rows) = self.registry().outbox_rows(module) else { return Ok(None) };
        let state = self.overlay();
        let mut oldest = rows.sorted(&state, (ReceiverRows::Contents, receiver), 0..u64::MAX, 1)?;
        let Some((_, id)) = oldest.pop() else { return Ok(None) };
        let created_us = rows.find(&state, &id)?.map(|request| request.created.time_us);
        Ok(created_us.map(|created_us| Duration::from_micros(now_us.saturating_sub(created_us))))
    }

    /// Returns at most `rows_max` due requests and as many expired claims. Returns none while the
    /// outboxes are held or the module is inactive.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn due_requests(
        &self,
        (module, receiver): (&str, &str),
        cursor: &mut OutboxCursor,
        now_us: u64,
        rows_max: usize,
    ) -> Result<DueRequests, ViewError> {
        let mut found = DueRequests::default();
        let Some(rows) = self.registry().outbox_rows(module) else { return Ok(found) };
        if self.are_outboxes_held() || self.module(Some(module)).is_none() {
            return Ok(found);
        }

        // Only the review after a reset writes times that precede their entry.
        let last_reset = self.timekeeping().last_reset.map(|reset| reset.lsn);
        if cursor.last_reset != last_reset {
            *cursor = OutboxCursor { last_reset, ..OutboxCursor::default() };
        }
        let settled_us = if self.timekeeping().review.is_some() { 0 } else { self.time_us() };
        let earliest_us = |sorted: &[(u64, Bytes)]| {
            sorted.first().map_or(settled_us, |(time_us, _)| settled_us.min(*time_us))
        };

        let (state, rows_read) = (self.overlay(), rows_max.saturating_add(1));
        let times_us = cursor.due_us..u64::MAX;
        let unclaimed = rows.sorted(&state, (ReceiverRows::Due, receiver), times_us, rows_read)?;
        cursor.due_us = earliest_us(&unclaimed);
        for (due_us, id) in unclaimed {
            if due_us > now_us || found.due.len() == rows_max {
                found.next_due_us = Some(due_us);
                break;
            }
            found.due.push(id);
        }

        let times_us = cursor.expiry_us..now_us.max(settled_us);
        let expired =
            rows.sorted(&state, (ReceiverRows::Claimed, receiver), times_us, rows_read)?;
        cursor.expiry_us = earliest_us(&expired);
        for (_, id) in expired.into_iter().take(rows_max) {
            let claim = rows.find(&state, &id)?.and_then(|request| request.claim);
            found.expired.extend(claim.map(|claim| (id, claim)));
        }
        Ok(found)
    }

    /// Returns a request with its content, if it has this claim. Only such a request may be sent,
    /// and only before its time `due`.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn claimed_request(
        &self,
        module: &str,
        id: &[u8],
        claim: ClaimId,
    ) -> Result<Option<(WaitingRequest, OutboundRequest)>, ViewError> {
        let Some(rows) = self.registry().outbox_rows(module) else { return Ok(None) };
        let state = self.overlay();
        match rows.find(&state, id)? {
            Some(request) if request.claim == Some(claim) => {
                Ok(rows.content(&state, &request)?.map(|content| (request, content)))
            }
            _ => Ok(None),
        }
    }

    /// Returns the claims of earlier terms on requests that may be repeated, among the first
    /// `rows_max` in flight. Returns `None` until an entry of `term` is applied, while the outboxes
    /// are held, and while the module is inactive.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn inherited_claims(
        &self,
        (module, receiver): (&str, &str),
        term: u64,
        rows_max: usize,
    ) -> Result<Option<Vec<(Bytes, ClaimId)>>, ViewError> {
        let Some(rows) = self.registry().outbox_rows(module) else { return Ok(None) };
        let is_current = self.log_id().is_some_and(|id| id.leader_id.term == term);
        if !is_current || self.are_outboxes_held() || self.module(Some(module)).is_none() {
            return Ok(None);
        }

        let (state, mut claims) = (self.overlay(), Vec::new());
        let kind = (ReceiverRows::Claimed, receiver);
        for (_, id) in rows.sorted(&state, kind, 0..u64::MAX, rows_max)? {
            if let Some(request) = rows.find(&state, &id)?
                && let Some(claim) = request.claim
                && claim.term != term
                && request.outbox.repeat_hours > 0
            {
                claims.push((id, claim));
            }
        }
        Ok(Some(claims))
    }
}
