//! Raft consensus: the frontends agree on one log.
//!
//! The library openraft implements the protocol. This layer gives it a log
//! ([`Log`](crate::storage::Log)), a state machine ([`Apply`]), a network (gRPC) and settings. It
//! offers the layers above [`Node`] (start, membership, status), [`Proposer`] (runs a command
//! exactly once, from any frontend), [`ReadIndex`] (the LSN that a linearizable read needs) and the
//! committed log feed: a stream of committed entries for observers, which are not members of the
//! Raft group.
//!
//! ```text
//!  propose ─> queue ─> batcher ─(leader)──> openraft ──> log, peers ──> apply thread ──> outcomes
//!                         │ ▲
//!             (follower)  ▼ │
//!                    forward stream ──> the leader's queue
//! ```
//!
//! Invariants:
//! - A frontend handles a message only if the message names this frontend's cluster and generation,
//!   and this frontend as the target.
//! - A transport error never counts as a reply of a peer.
//! - A command is reported as not executed only if no log can contain it.
//! - The leader writes the current time and random bytes into the header of each entry. All
//!   frontends use these when they apply the entry, and no other clock or random source.
//!
//! A voter that lost its data must join again under a new id.

mod apply;
mod clock;
mod config;
mod contact;
mod feed;
mod fence;
mod forward;
mod leadership;
mod lease;
mod network;
mod node;
mod pace;
mod probe;
mod proposer;
mod read_index;
mod receipts;
mod round_trips;
mod route;
mod service;
mod snapshot;
mod stages;
mod state_machine;
mod successors;
mod terms;
mod turns;
mod wire;

#[cfg(test)]
mod tests;

pub use apply::{Apply, ApplyError, LogBarrier};
pub use clock::{AgreedClock, Verdict};
pub use config::{Profile, Timing};
pub use contact::Contact;
pub use feed::{AddressOf, FEEDS_MAX, FeedEnd, HOPS_MAX, LEADER_FEEDS_MAX, Upstream};
pub use fence::LostEntries;
pub use forward::Confirmed;
pub use leadership::{Leader, Leadership};
pub use network::{
    Called, Dial, GrpcChannel, MESSAGE_BYTES_MAX, SecureTcp, Tcp, Transport, server,
};
pub use node::{MemberError, Node, NodeOptions, NodeStatus, StartError};
pub use pace::Pace;
pub use proposer::{Active, ProposeError, Proposer, Stamp};
pub use read_index::{ReadError, ReadIndex};
pub use receipts::Metered;
pub use route::{ROUTE_KEY, RouteCheck};
pub use service::{PeerService, Service};
pub use snapshot::Needs;
pub use snapshot::{IDLE_TIMEOUT, RATE_MAX, TRANSFERS_MAX};
pub use stages::{StageCounts, WriteStages};
pub use state_machine::ExecutionMode;
pub use turns::{Turn, TurnCounts, Turns};

type Raft = openraft::Raft<crate::types::TypeConfig, state_machine::StateMachine>;
