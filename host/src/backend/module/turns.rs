//! Waits for the turn that a module has asked for, and proposes a command for several requests.
//!
//! A request first waits in the [queue](super::queue) of this frontend, and then at the leader. All
//! requests that a command serves wait for the same proposal, and each makes its own answer from
//! the outcome. So none of them depends on the client of another one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::time::timeout_at;

use super::documents::Written;
use super::queue::{Place, Waiter, share_with};
use super::stages::PendingCommand;
use super::{Ended, Proposed, Services};
use crate::raft::{ProposeError, Turn};
use crate::session::{Answer, Request, StatementContext};
use crate::state_machine::Active;
use crate::types::{Action, Lsn};
use crate::wasm::Given;

/// Maximum number of commands of one request that are dropped because a companion has left. Then
/// the request goes on alone.
const DEPARTURES_MAX: usize = 3;

/// A command that serves several requests.
pub struct Share {
    /// The proposal. It goes on as long as any of the requests waits.
    proposal: Shared<BoxFuture<'static, Proposed>>,
    payload: Bytes,
    /// The documents for the answers. Only the first request deletes any.
    written: Written,
}

/// Tells whether the work of a request may be in the log.
#[derive(Default)]
pub struct Progress {
    is_proposed: AtomicBool,
    /// The request in its last queue.
    waiter: Mutex<Option<Arc<Waiter<Share>>>>,
}

impl Progress {
    pub fn is_proposed(&self) -> bool {
        self.is_proposed.load(Ordering::Relaxed)
    }

    pub fn set_proposed(&self, is_proposed: bool) {
        self.is_proposed.store(is_proposed, Ordering::Relaxed);
    }

    /// Returns true if no command does the work of the request, and none will once it is dropped.
    pub fn withdraw(&self) -> bool {
        !self.is_proposed() && self.waiter.lock().as_ref().is_none_or(|waiter| waiter.withdraw())
    }
}

/// The key of a turn.
pub struct TurnKey {
    /// The key as the module has named it.
    named: Bytes,
    /// The key in the queues. No module may hold up or serve the requests of another one.
    scoped: Bytes,
}

impl TurnKey {
    pub fn new(active: &Active, named: Bytes) -> Self {
        if !active.is_beside {
            return Self { scoped: named.clone(), named };
        }
        let hash = blake3::hash(&[active.name().as_bytes(), b"/", &named[..]].concat());
        Self { named, scoped: Bytes::copy_from_slice(hash.as_bytes()) }
    }
}

/// The turn of a request. It ends when it is dropped.
pub struct OwnTurn<'a> {
    /// The key as the module has named it.
    key: Bytes,
    at_leader: Turn,
    place: Place<'a, Share>,
    /// The requests that the last evaluation could see.
    offered: Vec<Arc<Waiter<Share>>>,
    is_alone: bool,
    departures: usize,
}

impl OwnTurn<'_> {
    /// Returns the turn and the waiting requests for a new evaluation.
    pub fn offer(&mut self) -> Given {
        self.offered = if self.is_alone { Vec::new() } else { self.place.companions() };
        let waiting = self.offered.iter().map(|waiter| Arc::clone(&waiter.request)).collect();
        Given { documents: Vec::new(), turn: Some(self.key.clone()), waiting }
    }

    /// Returns whether the request is to be evaluated again, alone, because the waiting requests
    /// may have caused its failure. A trap is `INVALID_ARGUMENT` for HTTP requests.
    pub fn goes_alone_after(&mut self, failure: &Failure) -> bool {
        use errors::{INVALID_ARGUMENT, MEMORY_LIMIT, OUT_OF_MEMORY, TOO_LARGE};
        let codes = [INVALID_ARGUMENT, MEMORY_LIMIT, OUT_OF_MEMORY, TOO_LARGE];
        let goes_alone = !self.offered.is_empty() && codes.iter().any(|code| code.is(failure));
        self.is_alone |= goes_alone;
        goes_alone
    }

    /// Ends the turn after its command was applied.
    pub fn end(self, lsn: Lsn) {
        self.at_leader.end(lsn);
    }
}

/// The end of the wait for a turn.
pub enum Waited<'a> {
    /// The request has the turn.
    First(OwnTurn<'a>),
    /// The command of another request has done the work.
    Served(Box<Answer>),
}

impl Services {
    /// Waits until the request has the turn of a key, or is served.
    pub(super) async fn wait_for_turn(
        &self,
        context: &StatementContext,
        request: &Request,
        TurnKey { named: key, scoped }: TurnKey,
        progress: &Progress,
    ) -> Result<Waited<'_>, Failure> {
        let (turns, deadline) = (self.cluster.node().turns(), context.deadline);
        let place = self.queues.enter(scoped.clone(), context, request.for_sandbox())?;
        *progress.waiter.lock() = Some(Arc::clone(&place.waiter));
        loop {
            let waited = timeout_at(deadline, place.wait()).await;
            let share = match waited {
                Ok(Some(share)) => share,
                Ok(None) => break,
                Err(_elapsed) if place.waiter.withdraw() => return Err(late()),
                Err(_elapsed) => return Err(ProposeError::OutcomeUnknown.failure()),
            };
            match self.follow(context, request, &share, &share.written).await? {
                Ended::Applied(reply, lsn) => {
                    drop(place);
                    turns.note_served();
                    let answer = self.answer(context, request, reply, lsn, &share.written);
                    return Ok(Waited::Served(Box::new(answer.await?)));
                }
                Ended::Again(..) | Ended::Refused(_) | Ended::OutOfFuel(_) => {
                    place.waiter.clear(&share)
                }
            }
        }
        let at_leader =
            timeout_at(deadline, turns.take(scoped)).await.map_err(|_elapsed| late())?;
        // If this frontend is far behind, the command conflicts, and the request waits then.
        self.cluster.wait_written(at_leader.after, deadline).await;
        let offered = Vec::new();
        Ok(Waited::First(OwnTurn {
            key,
            at_leader,
            place,
            offered,
            is_alone: false,
            departures: 0,
        }))
    }

    /// Proposes a command for a request and for those that it serves. Returns `None` if the request
    /// must be evaluated again: if another one has left, or if they may have caused a refusal.
    pub(super) async fn propose_together(
        &self,
        context: &StatementContext,
        request: &Request,
        turn: &mut OwnTurn<'_>,
        PendingCommand { digest, payload, written, served, room, claims, .. }: &PendingCommand,
    ) -> Result<Option<Ended>, Failure> {
        let companions: Vec<_> =
            served.iter().filter_map(|index| turn.offered.get(*index)).cloned().collect();
        let deadline =
            companions.iter().map(|waiter| waiter.deadline).fold(context.deadline, Ord::max);
        let action = Action::Module { digest: *digest, payload: payload.clone() };
        let command = (action, *room, claims.clone());
        let proposal = super::proposal(&self.cluster, (context, request), command, deadline);
        let proposal = proposal.boxed().shared();
        let share =
            Arc::new(Share { proposal, payload: payload.clone(), written: written.for_answers() });
        if !share_with(&companions, &share) {
            self.discard(written);
            turn.departures += 1;
            turn.is_alone |= turn.departures >= DEPARTURES_MAX;
            return Ok(None);
        }
        let ended = self.follow(context, request, &share, written).await?;
        if !matches!(ended, Ended::Applied(..)) {
            // The companions do this too, but maybe not before the next evaluation.
            companions.iter().for_each(|waiter| waiter.clear(&share));
        }
        if matches!(ended, Ended::Refused(_) | Ended::OutOfFuel(_)) {
            turn.is_alone = true;
            return Ok(None);
        }
        Ok(Some(ended))
    }

    /// Waits for the end of a shared command, until the deadline of this request.
    async fn follow(
        &self,
        context: &StatementContext,
        request: &Request,
        share: &Share,
        written: &Written,
    ) -> Result<Ended, Failure> {
        let proposed = timeout_at(context.deadline, share.proposal.clone()).await;
        let proposed = proposed.unwrap_or(Err(ProposeError::OutcomeUnknown));
        self.conclude(context, request, proposed, &share.payload, written).await
    }
}

fn late() -> Failure {
    let message = "other requests have changed the same object until the time of this one was up; \
                   nothing was changed. Try again later, or raise query_timeout";
    Failure::of(errors::BUSY, message)
}
