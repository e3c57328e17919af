//! The interface between the log and the state machine.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};

use crate::types::{BatchReply, Entry, LogId, StoredMembership};

/// Waits until all earlier changes of this frontend's log are durable, also removals of entries.
pub type LogBarrier = Arc<dyn Fn() -> BoxFuture<'static, Result<(), ApplyError>> + Send + Sync>;

/// Applies committed entries in log order, on a thread of its own. Calls may block, unless the
/// state machine runs [inline](super::ExecutionMode::Inline).
///
/// An entry's effects and its log id become visible atomically. They must not become durable before
/// the entry itself is durable on this frontend, or a crash could leave a state that is ahead of
/// its log. If [`apply`](Self::apply) fails, none of its entries has an effect, and the caller may
/// pass all or some of the same entries again.
pub trait Apply: Send + 'static {
    /// Returns the log id of the last applied entry, and the last applied membership.
    fn applied(&self) -> (Option<LogId>, StoredMembership);

    /// Applies one or more entries from the start of `entries`, which are consecutive. Returns one
    /// reply for each entry that was applied; the reply to an entry without commands is empty. The
    /// caller passes the remaining entries in a later call.
    ///
    /// # Errors
    /// Only for a fault of this frontend. A refused command is an outcome, not an error.
    fn apply(&mut self, entries: &[Entry]) -> Result<Vec<BatchReply>, ApplyError>;

    /// Prepares for the next entry. Called after the replies to the last one were sent.
    fn prepare(&mut self) {}

    /// Waits until the entries up to `last` are durable on this frontend. Only called in the mode
    /// [`Inline`](super::ExecutionMode::Inline), before [`apply`](Self::apply): there, `apply`
    /// itself must not block.
    ///
    /// # Errors
    /// If the entries can never become durable.
    fn gate(&self, _last: LogId) -> BoxFuture<'static, Result<(), ApplyError>> {
        ready(Ok(())).boxed()
    }

    /// Returns a function that waits until the log is durable. It is called before a snapshot
    /// replaces the state: openraft may have removed log entries that contradict the snapshot, and
    /// these removals must be durable first.
    fn barrier(&self) -> LogBarrier;

    /// Reads the state again after a snapshot replaced it. Readers see the new state afterwards.
    ///
    /// # Errors
    /// Only for a fault of this frontend.
    fn reload(&mut self) -> Result<(), ApplyError>;
}

/// A fault of this frontend, such as a failed disk, because of which it cannot apply entries. Other
/// frontends may apply the same entries.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot apply committed entries: {message}")]
pub struct ApplyError {
    /// True if a retry can succeed. If not, the frontend must stop.
    pub retryable: bool,
    /// The reason, for the operator.
    pub message: String,
}
