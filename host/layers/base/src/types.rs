//! The basic types of the system: ids, log positions, commands, log entries and outcomes.
//!
//! This is the lowest layer. Every type that is logged, stored or sent has a fixed byte format,
//! which the macros of [`quorate_wire`] define below the type. Formats that may be extended begin
//! with a version byte.

pub mod abort;
mod account;
mod address;
mod backoff;
mod call_batch;
mod caller;
pub mod cancel;
mod claims;
mod command;
mod consensus;
mod entry;
mod escape;
mod event_position;
mod external;
mod frontend;
mod idempotency;
mod ids;
mod job;
mod latency;
mod level;
mod log_position;
mod membership_change;
mod module_command;
mod outbox;
mod outcome;
mod pages;
mod problem;
mod raft_type;
mod read_set;
mod room;
mod time;
pub mod timekeeping;
mod view;
pub mod wording;
mod writes;

pub use account::{
    AccountCommand, AccountName, Granted, GranteeName, Role, RoleNames, Token, User, Verifier,
};
pub use address::{Address, AddressError};
pub use backoff::Backoff;
pub use call_batch::{BatchCommand, BatchResults, BatchedCall, CallBatch, ImportStep};
pub use caller::Caller;
pub use cancel::Cancel;
pub use claims::CallerClaims;
pub use command::{Action, Command, HostCommand, ModuleManifest};
pub use consensus::{
    Entry, EntryPayload, EntryResponder, LeaderId, LogId, Membership, Peer, StoredMembership,
    TypeConfig, Vote,
};
pub use entry::{Batch, BatchHeader, BatchReply, ENTRY_BYTES_MAX, ENTRY_COMMANDS_MAX};
pub use escape::escape_controls;
pub use event_position::EventPosition;
pub use external::{
    ExternalCommand, ExternalUser, Group, Integration, Properties, PublicKey, Published,
};
pub use frontend::{Frontend, FrontendKind, Ports};
pub use idempotency::{CallOrder, IdempotencyKey, KeyedCommand, OrderRole};
pub use ids::{
    ClusterId, ConnectionId, Generation, Lsn, ModuleDigest, NodeId, RequestId, StateDigest,
};
pub use job::JobId;
pub use latency::{LATENCY_BOUNDS_US, Latency, LatencyCounts};
pub use level::{Feature, Level, Levels};
pub use log_position::{LogPosition, LogPositionError};
pub use membership_change::{FRONTENDS_PER_CHANGE_MAX, MembershipChange, MoveSource};
pub use module_command::{
    AckPolicy, ActivationRequest, ActivationTime, BreakToken, BreakingApproval, ModuleCommand,
    PlaceCommand,
};
pub use outbox::{
    AttemptResult, CLAIM_REQUESTS_MAX, ClaimId, OutboxCommand, outbound_idempotency_key,
};
pub use outcome::{Outcome, Rejection};
pub use pages::Pages;
pub use problem::{FrontendProblem, FrontendProblemKind, MAJORITY_CURE};
pub use raft_type::{RaftType, decode_entry, encode_entry};
pub use read_set::{KeyRange, READ_RANGES_MAX, ReadRecorder, ReadSet, Reads, RecordingView};
pub use room::Room;
pub use time::{format_time, wall_clock_us};
pub use view::{Pairs, Range, Scan, View, ViewError};
pub use writes::{Writes, size_of_writes};

/// The stack of a thread that applies the log. It is address space, of which only a deep recursion
/// of a module uses much.
pub const APPLY_THREAD_STACK_BYTES: usize = 48 << 20;
