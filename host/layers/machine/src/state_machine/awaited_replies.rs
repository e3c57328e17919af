//! The long replies to the commands that this frontend waits for.
//!
//! After a change of the leader a command is sent again, and then gets the outcome that `requests`
//! has stored, which lacks a long reply. But the waiting frontend applies the first copy itself, so
//! it takes the reply from there. The record is local, and no outcome depends on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;

use super::Machine;
use super::requests::{REPLY_BYTES_KEPT_MAX, without_reply};
use crate::types::{Lsn, Outcome, RequestId};

/// Has one item for each proposal in flight, whose number is limited. Clones share the record.
#[derive(Clone, Default)]
pub struct AwaitedReplies(Arc<Mutex<BTreeMap<RequestId, Option<Bytes>>>>);

impl AwaitedReplies {
    /// Keeps the reply of a command that has just run, if it is long and awaited here.
    pub fn note(&self, request: RequestId, outcome: &Outcome) {
        if let Outcome::Applied(reply) = outcome
            && reply.len() > REPLY_BYTES_KEPT_MAX
            && let Some(place) = self.0.lock().get_mut(&request)
        {
            *place = Some(reply.clone());
        }
    }
}

/// The wait for the reply to one command.
pub struct AwaitedReply {
    machine: Machine,
    request: Option<RequestId>,
}

impl AwaitedReply {
    /// Creates a wait for no command yet.
    pub fn new(machine: &Machine) -> Self {
        Self { machine: machine.clone(), request: None }
    }

    /// Names the command, before it is sent with this id. Replaces an earlier id.
    pub fn expect(&mut self, request: RequestId) {
        self.take();
        self.machine.shared.modules.awaited_replies.0.lock().insert(request, None);
        self.request = Some(request);
    }

    /// Returns the outcome that the command has had at `lsn`, with its reply if `outcome` lacks
    /// that. The reply stays lost if a snapshot brings the entry, or if the deadline comes first.
    pub async fn completed(mut self, lsn: Lsn, outcome: Outcome, deadline: Instant) -> Outcome {
        if outcome != without_reply(lsn) || self.machine.wait_applied(lsn, deadline).await.is_err()
        {
            return outcome;
        }
        self.take().map_or(outcome, Outcome::Applied)
    }

    fn take(&mut self) -> Option<Bytes> {
        let request = self.request.take()?;
        self.machine.shared.modules.awaited_replies.0.lock().remove(&request)?
    }
}

impl Drop for AwaitedReply {
    fn drop(&mut self) {
        self.take();
    }
}
