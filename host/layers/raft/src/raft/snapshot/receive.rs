//! Receives snapshots from other frontends.
//!
//! A snapshot is checked before openraft sees it, because openraft stops for good if a snapshot
//! contradicts committed entries. A new transfer cancels the previous one, whose sender has given
//! up even if this frontend has not noticed that yet. The vote of the new sender is checked before,
//! so that a deposed leader cannot cancel the transfer of its successor.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::TryStreamExt;
use futures_util::stream::BoxStream;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::{IDLE_TIMEOUT, blocking, described};
use crate::proto::peer::snapshot_part::Part;
use crate::proto::peer::snapshot_reply::Reply;
use crate::proto::peer::{SnapshotChunk, SnapshotHeld, SnapshotPart, SnapshotReply};
use crate::raft::state_machine::ApplyStatus;
use crate::raft::terms::TermLimit;
use crate::raft::{Raft, wire};
use crate::storage::SnapshotError;
use crate::storage::snapshots::{Incoming, Manifest, Snapshots};
use crate::types::{ClusterId, Generation, LogId, NodeId, Vote};

/// Longest wait until the cancelled transfer has ended.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval of the checks whether the cancelled transfer has ended.
const TAKEOVER_PAUSE: Duration = Duration::from_millis(10);
/// Maximum number of replies that wait to be sent.
const REPLIES_QUEUED_MAX: usize = 2;

/// Receives snapshots, one at a time.
pub(in crate::raft) struct Receiver {
    raft: Raft,
    /// Has the last applied entry. openraft's metrics have the last committed one instead, which
    /// may not be durable.
    applying: ApplyStatus,
    /// True while this frontend wants a snapshot in place of entries that it cannot apply.
    pub wants_to_skip: AtomicBool,
    snapshots: Arc<dyn Snapshots>,
    identity: (ClusterId, Generation),
    /// Cancels the running transfer.
    current: Mutex<CancellationToken>,
    /// Bytes of chunks received since start.
    bytes: AtomicU64,
    /// Bytes held and total bytes of the running transfer.
    progress: Mutex<Option<(u64, u64)>>,
    /// The error of the last transfer that has failed, and the last applied entry at that time.
    failure: Mutex<Option<(TransferFailure, Option<LogId>)>>,
}

/// The end of a transfer that has failed.
#[derive(Clone)]
pub(in crate::raft) struct TransferFailure {
    pub reason: String,
    /// The sender, if its files were damaged.
    pub damaged_sender: Option<NodeId>,
}

/// The messages of a sender.
type Parts = BoxStream<'static, Result<SnapshotPart, Status>>;
type Replies = ReceiverStream<Result<SnapshotReply, Status>>;

impl Receiver {
    pub fn new(
        raft: Raft,
        applying: ApplyStatus,
        snapshots: Arc<dyn Snapshots>,
        identity: (ClusterId, Generation),
    ) -> Self {
        let (current, bytes, progress) = (Mutex::default(), AtomicU64::new(0), Mutex::default());
        let wants_to_skip = AtomicBool::new(false);
        let failure = Mutex::default();
        Self {
            raft,
            applying,
            wants_to_skip,
            snapshots,
            identity,
            current,
            bytes,
            progress,
            failure,
        }
    }

    /// Returns the number of bytes received since start.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Returns the bytes held and the total bytes of the snapshot that is being received.
    pub fn progress(&self) -> Option<(u64, u64)> {
        *self.progress.lock()
    }

    /// Returns why a transfer has failed, unless this frontend has applied anything since.
    pub fn failure(&self) -> Option<TransferFailure> {
        let (failure, applied) = self.failure.lock().clone()?;
        (applied == *self.applying.applied.borrow()).then_some(failure)
    }

    /// Serves a transfer. Cancels the previous one if the new one is accepted.
    pub fn serve(self: &Arc<Self>, sender: NodeId, parts: Parts) -> Replies {
        let (replies, queue) = mpsc::channel(REPLIES_QUEUED_MAX);
        let receiver = Arc::clone(self);
        tokio::spawn(async move {
            let received = receiver.receive(parts, &replies).await;
            let mut reply = received
                .map(|vote| SnapshotReply { reply: Some(Reply::Vote(wire::vote_out(&vote))) });
            if let Err(status) = &mut reply {
                crate::logging::warn!(%sender, %status, "cannot receive a snapshot");
                let mut damaged_sender = None;
                if status.code() == Code::DataLoss {
                    // The paths in the error are those of this frontend, whose disk is good.
                    let reason = format!("frontend {sender} has sent a damaged one");
                    *status = Status::failed_precondition(reason);
                    damaged_sender = Some(sender);
                }

                // A transfer that gives way to a newer one has not failed.
                if status.code() != Code::Aborted {
                    let applied = *receiver.applying.applied.borrow();
                    let reason = status.message().to_owned();
                    let failure = TransferFailure { reason, damaged_sender };
                    *receiver.failure.lock() = Some((failure, applied));
                }
            }
            // If the stream is closed, the sender learns the vote from a later message.
            let _ = replies.send(reply).await;
        });
        ReceiverStream::new(queue)
    }

    async fn receive(
        &self,
        mut parts: Parts,
        replies: &mpsc::Sender<Result<SnapshotReply, Status>>,
    ) -> Result<Vote, Status> {
        let Some(Part::Header(header)) = next(&mut parts).await? else {
            return Err(Status::invalid_argument("a transfer begins with its header"));
        };
        let vote = wire::vote_in(header.vote, TermLimit::here(&self.raft))
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let manifest = Manifest::unseal(&header.manifest).map_err(|error| {
            Status::invalid_argument(format!("the header is malformed: {error}"))
        })?;
        if let Some(answer) = self.answer(&vote, &manifest)? {
            return Ok(answer);
        }
        let token = CancellationToken::new();
        std::mem::replace(&mut *self.current.lock(), token.clone()).cancel();
        tokio::select! {
            () = token.cancelled() => Err(Status::aborted("a newer transfer took over")),
            installed = self.install(parts, replies, vote, manifest) => installed,
        }
    }

    /// Receives the files of an accepted snapshot, and installs it.
    async fn install(
        &self,
        mut parts: Parts,
        replies: &mpsc::Sender<Result<SnapshotReply, Status>>,
        vote: Vote,
        manifest: Manifest,
    ) -> Result<Vote, Status> {
        crate::logging::info!(
            snapshot = manifest.name(),
            bytes = manifest.size(),
            "receiving a snapshot"
        );
        let mut incoming = self.begin(manifest.clone()).await?;
        let held = incoming.held().iter().sum();
        *self.progress.lock() = Some((held, manifest.size()));
        let _done = Done(&self.progress);
        let held = SnapshotHeld { bytes: incoming.held().to_vec() };
        let reply = SnapshotReply { reply: Some(Reply::Held(held)) };
        let gone = |_| Status::cancelled("the sender is gone");
        replies.send(Ok(reply)).await.map_err(gone)?;
        while let Some(part) = next(&mut parts).await? {
            let Part::Chunk(SnapshotChunk { file, offset, bytes }) = part else {
                return Err(Status::invalid_argument("the transfer has a second header"));
            };
            let known = self.vote();
            if known > vote {
                return Ok(known);
            }
            let confirmation = Some(Reply::Held(SnapshotHeld::default()));
            replies.send(Ok(SnapshotReply { reply: confirmation })).await.map_err(gone)?;
            let length = bytes.len() as u64;
            self.bytes.fetch_add(length, Ordering::Relaxed);
            incoming = self.write(incoming, file, offset, bytes).await?;
            if let Some((held, _)) = &mut *self.progress.lock() {
                *held += length;
            }
        }
        let received = blocking(&self.snapshots, |_| incoming.finish()).await.map_err(refused)?;
        if let Some(answer) = self.answer(&vote, &manifest)? {
            return Ok(answer);
        }
        if self.skips_to(manifest.last) {
            let skipped = self.applying.skip_to(received).await;
            skipped.map_err(|error| Status::unavailable(error.to_string()))?;
        } else {
            self.remove_conflicts(vote, manifest.last).await?;
            let installed = self.raft.install_full_snapshot(vote, described(received)).await;
            let installed = installed.map_err(|error| Status::unavailable(error.to_string()))?;
            if installed.vote != vote {
                return Ok(installed.vote);
            }
        }
        // openraft replies at once if an earlier transfer has begun to install the same snapshot.
        let mut applied = self.applying.applied.clone();
        let is_installed = applied.wait_for(|applied| *applied >= Some(manifest.last));
        if !matches!(timeout(IDLE_TIMEOUT, is_installed).await, Ok(Ok(_))) {
            return Err(Status::unavailable("the snapshot was not installed in time"));
        }
        crate::logging::info!(snapshot = manifest.name(), "installed a snapshot");
        Ok(vote)
    }

    /// Returns whether a snapshot that ends with `last` replaces only the state, and not the log.
    fn skips_to(&self, last: LogId) -> bool {
        self.wants_to_skip.load(Ordering::Relaxed) && *self.applying.committed.borrow() > last.index
    }

    /// If the log has another entry at the index of `last`, removes that entry and all later ones.
    /// An append without entries does this.
    ///
    /// Otherwise openraft would cut the log back to the last commit that this frontend knows,
    /// before the snapshot is durable. A crash would then lose entries that this frontend has
    /// acknowledged, and that a leader has committed.
    async fn remove_conflicts(&self, vote: Vote, last: LogId) -> Result<(), Status> {
        let (prev_log_id, entries) = (Some(last), Vec::new());
        let request = AppendEntriesRequest { vote, prev_log_id, entries, leader_commit: None };
        let appended = self.raft.append_entries(request).await;
        appended.map(drop).map_err(|error| Status::unavailable(error.to_string()))
    }

    fn vote(&self) -> Vote {
        self.raft.metrics().borrow_watched().vote
    }

    /// Returns the vote to reply, if this frontend does not need the snapshot: it has a higher
    /// vote, or has already applied all entries of the snapshot. Fails if no leader of this cluster
    /// can have sent the snapshot, or while an earlier transfer of it is being installed: the
    /// sender takes a reply as proof that this frontend has the entries on its disk.
    fn answer(&self, vote: &Vote, manifest: &Manifest) -> Result<Option<Vote>, Status> {
        if manifest.cluster.is_some_and(|cluster| cluster != self.identity) {
            return Err(Status::failed_precondition("the snapshot belongs to another cluster"));
        }
        if !vote.committed || manifest.last.leader_id > vote.leader_id {
            return Err(Status::failed_precondition(
                "the sender is not the leader, or led before the last entry of the snapshot was \
                 written",
            ));
        }
        let known = self.vote();
        if known > *vote {
            return Ok(Some(known));
        }
        if *self.applying.applied.borrow() >= Some(manifest.last) {
            return Ok(Some(*vote));
        }
        if self.skips_to(manifest.last) {
            return Ok(None);
        }
        match self.raft.metrics().borrow_watched().local_committed {
            // openraft counts the entries as committed when it begins to install the snapshot.
            Some(committed) if committed >= manifest.last => {
                Err(Status::unavailable("the snapshot is being installed"))
            }
            Some(committed) if committed.index >= manifest.last.index => {
                Err(Status::failed_precondition(format!(
                    "the snapshot ends with {}, but {committed} is committed here",
                    manifest.last
                )))
            }
            _ => Ok(None),
        }
    }

    async fn begin(&self, manifest: Manifest) -> Result<Box<dyn Incoming>, Status> {
        let limit = Instant::now() + TAKEOVER_TIMEOUT;
        loop {
            let manifest = manifest.clone();
            match blocking(&self.snapshots, move |snapshots| snapshots.receive(manifest)).await {
                Err(SnapshotError::Busy(_)) if Instant::now() < limit => {
                    sleep(TAKEOVER_PAUSE).await
                }
                begun => return begun.map_err(refused),
            }
        }
    }

    async fn write(
        &self,
        mut incoming: Box<dyn Incoming>,
        file: u32,
        offset: u64,
        bytes: bytes::Bytes,
    ) -> Result<Box<dyn Incoming>, Status> {
        let file = usize::try_from(file).unwrap_or(usize::MAX);
        let write = move |_: &dyn Snapshots| {
            incoming.write(file, offset, &bytes)?;
            Ok(incoming)
        };
        blocking(&self.snapshots, write).await.map_err(refused)
    }
}

/// Clears the progress when a transfer ends, whether it succeeded or not.
struct Done<'a>(&'a Mutex<Option<(u64, u64)>>);

impl Drop for Done<'_> {
    fn drop(&mut self) {
        *self.0.lock() = None;
    }
}

/// Returns the next part, or `None` at the end of the stream.
async fn next(parts: &mut Parts) -> Result<Option<Part>, Status> {
    match timeout(IDLE_TIMEOUT, parts.try_next()).await {
        Ok(Ok(None)) => Ok(None),
        Ok(Ok(Some(SnapshotPart { part: Some(part) }))) => Ok(Some(part)),
        Ok(Ok(Some(_))) => Err(Status::invalid_argument("a part of a transfer is empty")),
        Ok(Err(status)) => Err(status),
        Err(_elapsed) => Err(Status::deadline_exceeded("the transfer makes no progress")),
    }
}

fn refused(error: SnapshotError) -> Status {
    match error {
        SnapshotError::Busy(_) => Status::unavailable(error.to_string()),
        SnapshotError::Damaged { path, reason } => Status::data_loss(format!("{path}: {reason}")),
        _ => Status::failed_precondition(error.to_string()),
    }
}
