//! Snapshot transfer between frontends. A leader sends its newest snapshot to a follower that needs
//! entries which the leader has purged from its log. In the same way, the sender of a committed log
//! feed sends its newest snapshot to an observer. Both also do so if the snapshot is faster than
//! the entries that it replaces ([`Transfer::faster_than`]).
//!
//! ```text
//!  sender                              receiver
//!  vote, manifest ───────────────────> vote and manifest acceptable?
//!             <─────────────────────── bytes held of each file
//!  chunks of missing bytes ──────────> checked file by file, durable
//!             <─────────────────────── a confirmation of each chunk
//!  end of stream ────────────────────> complete: installed through openraft
//!             <─────────────────────── its vote
//! ```
//!
//! Limits: at most [`TRANSFERS_MAX`] outgoing transfers and one incoming transfer at a time; a rate
//! of [`RATE_MAX`] if no other is configured; [`IDLE_TIMEOUT`] without progress. The total time is
//! not limited. After an interruption only the missing bytes are sent. The sender
//! [holds] the log after the snapshot.

mod holds;
mod receive;
mod send;
mod window;

use std::sync::Arc;
use std::time::Duration;

pub(super) use holds::Holds;
pub use holds::Needs;
use openraft::storage::SnapshotMeta;
pub(super) use receive::Receiver;
pub(super) use send::{Transfer, send};

use crate::storage::snapshots::{Manifest, Snapshots, StoredSnapshot};
use crate::storage::{DiskError, SnapshotError, StorageErrorKind};
use crate::types::{LeaderId, Membership};

/// Maximum number of snapshots that a frontend sends at the same time. openraft tries further
/// transfers again after a pause.
pub const TRANSFERS_MAX: usize = 2;
/// Default rate limit of each transfer, in bytes per second.
pub const RATE_MAX: u64 = 64 << 20;
/// Lowest rate limit, in bytes per second. With a much lower limit, the pause between two chunks
/// would exceed [`IDLE_TIMEOUT`].
pub const RATE_MIN: u64 = 64 << 10;
/// Estimated time that a snapshot takes besides its bytes: the fsyncs, and opening the database.
pub const OVERHEAD: Duration = Duration::from_secs(1);
/// Longest time without progress in a transfer. It is long because the receiver's disk may have
/// much to write, and because installing a snapshot opens a whole database.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// A snapshot in the form that openraft needs: its metadata, and a [`Handle`].
pub(super) type Snapshot = openraft::Snapshot<LeaderId, Membership, Handle>;
/// A reference to a snapshot. The snapshot's files are kept until the last reference is dropped.
pub(super) type Handle = Arc<dyn StoredSnapshot>;

/// Converts a snapshot into the form that openraft needs.
pub(super) fn described(snapshot: Handle) -> Snapshot {
    let Manifest { last, membership, .. } = snapshot.manifest();
    let (last_log_id, last_membership) = (Some(*last), membership.clone());
    Snapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot }
}

/// Runs a call on a blocking thread if it may wait for a disk.
pub(super) async fn blocking<T: Send + 'static>(
    snapshots: &Arc<dyn Snapshots>,
    call: impl FnOnce(&dyn Snapshots) -> Result<T, SnapshotError> + Send + 'static,
) -> Result<T, SnapshotError> {
    if !snapshots.blocks() {
        return call(&**snapshots);
    }
    let snapshots = Arc::clone(snapshots);
    let called = tokio::task::spawn_blocking(move || call(&*snapshots)).await;
    called.unwrap_or_else(|panic| {
        Err(DiskError::new(StorageErrorKind::Disk, "snapshots", panic.to_string()).into())
    })
}
