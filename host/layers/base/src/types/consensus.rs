//! The type parameters of openraft, and short names for the resulting types.

use openraft::raft::responder::Responder;
use openraft::{OptionalSend, RaftTypeConfig, impls};
use tokio::time::Instant;

use super::entry::{Batch, BatchReply};
use super::ids::NodeId;

/// The type parameters of openraft. Log ids are ordered by term, then node, then index (openraft's
/// `leader_id_adv`), which is the mode that openraft's own simulation tests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeConfig;

// openraft's macro for this cannot set the type of responders.
impl RaftTypeConfig for TypeConfig {
    type D = Batch;
    type R = BatchReply;
    type NodeId = NodeId;
    type Node = Peer;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<NodeId, Peer>;
    type Payload = EntryPayload;
    type Entry = Entry;
    type AsyncRuntime = impls::TokioRuntime;
    type Responder<T>
        = EntryResponder<T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = impls::BoxedErrorSource;
}

/// Receives the result of a proposed entry. openraft drops it if the result stays unknown.
pub struct EntryResponder<T> {
    committed: Option<Instant>,
    complete: Box<dyn FnOnce(Option<Instant>, T) + Send>,
}

impl<T> EntryResponder<T> {
    /// Creates a responder that calls `complete` with the result, and with the time at which the
    /// entry was committed, if it was. The call runs on the thread that applies entries or on one
    /// of openraft's tasks, so it must not block.
    pub fn new(complete: impl FnOnce(Option<Instant>, T) + Send + 'static) -> Self {
        Self { committed: None, complete: Box::new(complete) }
    }
}

impl<T: OptionalSend + 'static> Responder<TypeConfig, T> for EntryResponder<T> {
    fn on_commit(&mut self, _entry: LogId) {
        self.committed = Some(Instant::now());
    }

    fn on_complete(self, result: T) {
        (self.complete)(self.committed, result);
    }
}

/// The address of a member. Stored in membership entries.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Peer {
    /// The address as `host:edit_log_port`.
    pub address: String,
}
quorate_wire::codec!(struct Peer { address });

/// The term and node id of a leader.
pub type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, NodeId>;
/// Leader and index of a log entry. Identifies the entry permanently.
pub type LogId = openraft::LogId<LeaderId>;
/// A vote, as a candidate requests it and a voter stores it.
pub type Vote = openraft::impls::Vote<LeaderId>;
/// A log entry.
pub type Entry = openraft::Entry<LeaderId, EntryPayload>;
/// The payload of a log entry: nothing, a batch of commands, or a membership.
pub type EntryPayload = openraft::EntryPayload<Batch, Membership>;
/// The voters and learners of the cluster.
pub type Membership = openraft::Membership<NodeId, Peer>;
/// A membership and the id of the log entry that set it.
pub type StoredMembership = openraft::StoredMembership<LeaderId, Membership>;
