//! Detects members whose logs have lost entries that they had acknowledged.
//!
//! Entries are lost when a whole data directory is replaced by an older copy, for example when a
//! virtual machine is restored from a snapshot. The fence file, which records the last durable
//! entry outside of the log database, cannot show the loss, because it is part of the copy. The
//! frontend could then vote for a candidate that lacks committed entries.
//!
//! The other members can detect the loss. A leader knows the last committed entry that each member
//! has made durable. It sends the list of these entries with its heartbeats, and all members store
//! the list, also in their fence files. The list is used in four places:
//!
//! - A frontend that starts asks the others for its own entry. Before that, it neither votes nor
//!   stands for election (`cluster/membership/start_check.rs`).
//! - Candidates and voters exchange their lists with each request for a vote or a pre-vote. A voter
//!   refuses if its own log or that of the candidate ends too early. So no frontend is elected with
//!   a vote that the knowledge of another voter forbids.
//! - A frontend that is already running compares its log with its own entry in each heartbeat.
//! - A leader does not send entries again that a member had acknowledged. Otherwise the log would
//!   be complete again, and the loss would stay undetected.
//!
//! The list contains only committed entries, because a later leader may replace all others.

use openraft::errors::Unreachable;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::sync::watch;

use super::network::Error;
use crate::faults::{Defect, has_defect};
use crate::storage::Log;
use crate::storage::log::Acknowledged;
use crate::types::{LogId, NodeId, TypeConfig};

/// The log of this frontend ends before an entry that it had acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("its log ends with {}, but it had acknowledged the committed entry {known}", show(.last))]
pub struct LostEntries {
    /// The last entry of the log.
    pub last: Option<LogId>,
    /// A committed entry that the log lacks, although this frontend had made it durable.
    pub known: LogId,
}

fn show(last: &Option<LogId>) -> String {
    last.map_or_else(|| "no entry".to_owned(), |last| last.to_string())
}

/// Checks that a log that ends with `last` contains `known`.
fn compare(last: Option<LogId>, known: LogId) -> Result<(), LostEntries> {
    if last >= Some(known) || has_defect(Defect::UncheckedLog) {
        return Ok(());
    }
    Err(LostEntries { last, known })
}

/// The right of this frontend to vote and to stand for election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Admission {
    /// The frontend has not yet asked the others for the last entry that it had acknowledged.
    Pending,
    Admitted,
    Refused(LostEntries),
}

/// Compares logs with the entries that their frontends had acknowledged. Clones share their state.
#[derive(Clone)]
pub(super) struct Fence {
    own: NodeId,
    log: Log,
    admission: watch::Sender<Admission>,
}

impl Fence {
    pub fn new(own: NodeId, log: Log) -> Self {
        Self { own, log, admission: watch::Sender::new(Admission::Pending) }
    }

    /// Returns a receiver for the admission and its changes.
    pub fn watch(&self) -> watch::Receiver<Admission> {
        self.admission.subscribe()
    }

    pub fn is_admitted(&self) -> bool {
        *self.admission.borrow() == Admission::Admitted
    }

    /// Lets this frontend vote and stand for election, unless it has lost entries.
    pub fn admit(&self) {
        self.admission.send_if_modified(|admission| {
            let is_pending = *admission == Admission::Pending;
            if is_pending {
                *admission = Admission::Admitted;
            }
            is_pending
        });
    }

    /// Checks that the log of this frontend reaches `known`, which it had acknowledged.
    ///
    /// # Errors
    /// If it does not. From then on, this frontend neither votes nor stands for election.
    pub fn check(&self, known: LogId) -> Result<(), LostEntries> {
        let checked = compare(self.log.positions().last, known);
        if let Err(lost) = &checked {
            self.admission.send_replace(Admission::Refused(lost.clone()));
        }
        checked
    }

    /// Checks that the log of a candidate, which ends with `last`, reaches the last entry that the
    /// candidate is known to have acknowledged.
    ///
    /// # Errors
    /// If it does not. A request that was delayed fails too, and the candidate repeats it.
    pub fn check_candidate(
        &self,
        candidate: NodeId,
        last: Option<LogId>,
    ) -> Result<(), LostEntries> {
        self.acknowledged(candidate).map_or(Ok(()), |known| compare(last, known))
    }

    /// Returns the last committed entry that each member is known to have made durable.
    pub fn known(&self) -> Acknowledged {
        self.log.acknowledged()
    }

    /// Returns the last committed entry that a member is known to have made durable.
    pub fn acknowledged(&self, member: NodeId) -> Option<LogId> {
        self.log.acknowledged().get(&member).copied()
    }

    /// Forgets frontends that do not belong to the membership any more.
    pub fn keep(&self, is_member: impl Fn(&NodeId) -> bool) {
        self.log.retain_acknowledged(is_member);
    }

    /// Returns the last acknowledged entry of each member. This leader sends the list to `target`
    /// with the heartbeat `request`. First updates the list for this leader and for `target`:
    /// `request.prev_log_id` is the last entry that `target` is known to have.
    pub fn entries_for(
        &self,
        target: NodeId,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Acknowledged {
        let committed = request.leader_commit;
        let known = [(target, request.prev_log_id), (self.own, self.log.durable())];
        let known = known.into_iter().filter_map(|(id, last)| Some((id, last.min(committed)?)));
        self.log.note_acknowledged(known.collect());
        self.known()
    }

    /// Records the last acknowledged entry of each member, as another member has listed them.
    /// Checks that the log of this frontend reaches the entry that is listed for this frontend.
    pub fn hear(&self, known: Acknowledged) {
        if let Some(own) = known.get(&self.own) {
            // The error is published as the admission.
            let _ = self.check(*own);
        }
        self.log.note_acknowledged(known);
    }

    /// Returns the reply of a member to this leader. If the reply shows that the member has lost
    /// acknowledged entries, returns an error, so that openraft does not send them again.
    pub fn check_reply(
        &self,
        member: NodeId,
        reply: AppendResult<TypeConfig>,
    ) -> Result<AppendResult<TypeConfig>, Error> {
        let Err(AppendError::Conflict { log_id: missing, .. }) = &reply else { return Ok(reply) };
        let known = self.acknowledged(member);
        if known < Some(*missing) || has_defect(Defect::UncheckedLog) {
            return Ok(reply);
        }
        let reason = format!(
            "frontend {member} has lost log entries: it lacks {missing}, which it had acknowledged"
        );
        crate::logging::error!("{reason}; drop it, and add it again with an empty data directory");
        Err(Error::Unreachable(Unreachable::from_string(reason)))
    }
}
