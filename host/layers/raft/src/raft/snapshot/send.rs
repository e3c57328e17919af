//! Sends snapshots to other frontends.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::errors::{NetworkError, ReplicationClosed, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::{Handle, IDLE_TIMEOUT, OVERHEAD, RATE_MIN, TRANSFERS_MAX, blocking};
use crate::proto::peer::snapshot_part::Part;
use crate::proto::peer::snapshot_reply::Reply;
use crate::proto::peer::{SnapshotChunk, SnapshotHeader, SnapshotPart, SnapshotReply};
use crate::raft::network::{self, Remote};
use crate::raft::terms::TermLimit;
use crate::raft::wire;
use crate::storage::Log;
use crate::storage::snapshots::Snapshots;
use crate::types::{LogId, Lsn, TypeConfig, Vote};

/// Maximum number of chunks that are read from disk and not sent yet.
const PARTS_QUEUED_MAX: usize = 2;
/// Estimated time in which a frontend stores and applies a small log entry, in microseconds.
const ENTRY_US: u64 = 100;
/// Estimated number of bytes of log entries that a frontend stores and applies in a microsecond.
const LOG_BYTES_PER_US: u64 = 16;

type Error = StreamingError<TypeConfig>;
type Response = SnapshotResponse<TypeConfig>;

/// The snapshots, the limits and the counter that all outgoing transfers of a frontend share.
pub(in crate::raft) struct Transfer {
    pub snapshots: Arc<dyn Snapshots>,
    /// Estimated time that a snapshot takes besides its bytes.
    overhead: Duration,
    /// Has one permit for each transfer that may still begin.
    turns: Semaphore,
    bytes_per_second: AtomicU64,
    sent: AtomicU64,
}

impl Transfer {
    /// Limits each transfer to `bytes_per_second`, but not below [`RATE_MIN`].
    pub fn new(snapshots: Arc<dyn Snapshots>, bytes_per_second: u64) -> Self {
        let turns = Semaphore::new(TRANSFERS_MAX);
        let bytes_per_second = AtomicU64::new(bytes_per_second);
        Self { snapshots, overhead: OVERHEAD, turns, bytes_per_second, sent: AtomicU64::new(0) }
    }

    /// Replaces the estimate [`OVERHEAD`].
    pub fn with_overhead(self, overhead: Duration) -> Self {
        Self { overhead, ..self }
    }

    /// Returns the newest snapshot if it is faster than the entries of `log` that it replaces, for
    /// a frontend that has the entries up to `position`. The estimate uses sizes, and no clock.
    pub fn faster_than(&self, log: &Log, position: Option<LogId>) -> Option<Handle> {
        let newest = self.snapshots.newest()?;
        let (from, to) = (position.map_or(0, |id| id.index), newest.manifest().last.index);
        let entries = to.checked_sub(from)?;
        let bytes = log.bytes_after(Lsn(from)).saturating_sub(log.bytes_after(Lsn(to)));
        let log_us = entries.saturating_mul(ENTRY_US).saturating_add(bytes / LOG_BYTES_PER_US);
        let snapshot_us = newest.manifest().size().saturating_mul(1_000_000) / self.rate();
        let saved = Duration::from_micros(log_us.saturating_sub(snapshot_us));
        (saved > self.overhead).then_some(newest)
    }

    /// Changes the rate limit, also of running transfers.
    pub fn set_rate(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
    }

    /// Returns the number of snapshots that were sent completely.
    pub fn sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// Returns whether a snapshot is being sent.
    pub fn is_sending(&self) -> bool {
        self.turns.available_permits() < TRANSFERS_MAX
    }

    fn rate(&self) -> u64 {
        self.bytes_per_second.load(Ordering::Relaxed).max(RATE_MIN)
    }
}

/// Sends a snapshot. Returns the receiver's vote. If it is higher than `vote`, the receiver has
/// refused the snapshot. If not, the receiver has applied all entries of the snapshot. Fails at
/// once if [`TRANSFERS_MAX`] snapshots are being sent already.
pub(in crate::raft) async fn send(
    remote: &Remote,
    transfer: &Transfer,
    vote: Vote,
    snapshot: Handle,
    cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
) -> Result<Response, Error> {
    let Ok(_turn) = transfer.turns.try_acquire() else {
        let reason = format!("{TRANSFERS_MAX} snapshots are being sent already");
        return Err(Error::Unreachable(Unreachable::from_string(reason)));
    };
    tokio::select! {
        closed = cancel => Err(Error::Closed(closed)),
        sent = run(remote, transfer, vote, snapshot) => sent,
    }
}

async fn run(
    remote: &Remote,
    transfer: &Transfer,
    vote: Vote,
    snapshot: Handle,
) -> Result<Response, Error> {
    let (parts, queue) = mpsc::channel(PARTS_QUEUED_MAX);
    let header =
        SnapshotHeader { vote: Some(wire::vote_out(&vote)), manifest: snapshot.manifest().seal() };
    let first = SnapshotPart { part: Some(Part::Header(header)) };
    parts.try_send(first).expect("the queue is empty");
    let mut client = remote.snapshots.clone();
    let call = client.install_snapshot(remote.request(ReceiverStream::new(queue)));
    let mut replies = within(IDLE_TIMEOUT, call).await?.into_inner();
    let mut held = match next(&mut replies).await? {
        Reply::Held(held) => held.bytes,
        Reply::Vote(voted) => return answered(voted, &vote),
    };
    held.resize(snapshot.manifest().files.len(), 0);
    let mut pace = TransferPace { due: Instant::now() };
    for (number, file) in snapshot.manifest().files.iter().enumerate() {
        let mut offset = held[number];
        while offset < file.size {
            let (source, from) = (Arc::clone(&snapshot), offset);
            let chunk = blocking(&transfer.snapshots, move |_| source.read(number, from)).await;
            // A damaged snapshot does not affect the state, and another snapshot can be taken.
            let chunk = chunk.map_err(|error| {
                crate::logging::error!("cannot send a snapshot: {error}");
                Error::Unreachable(Unreachable::new(&error))
            })?;
            let length = chunk.len() as u64;
            let file = u32::try_from(number).expect("a manifest's files are few");
            let chunk = SnapshotChunk { file, offset, bytes: chunk };
            let part = SnapshotPart { part: Some(Part::Chunk(chunk)) };
            let accepted = timeout(IDLE_TIMEOUT, parts.send(part)).await;
            match accepted {
                Ok(Ok(())) => {}
                // The receiver ended the stream. Its reply holds the reason.
                Ok(Err(_)) => return ending(&mut replies, &vote).await,
                Err(_elapsed) => return Err(stuck()),
            }
            offset += length;
            sleep_until(pace.after(length, transfer.rate())).await;
        }
    }
    drop(parts);
    let ended = ending(&mut replies, &vote).await;
    if ended.is_ok() {
        transfer.sent.fetch_add(1, Ordering::Relaxed);
    }
    ended
}

/// Keeps a transfer within its rate limit.
struct TransferPace {
    due: Instant,
}

impl TransferPace {
    /// Returns the time at which the next chunk may be sent, after a chunk of `bytes` bytes.
    fn after(&mut self, bytes: u64, bytes_per_second: u64) -> Instant {
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(bytes_per_second);
        self.due += Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        self.due
    }
}

async fn ending(replies: &mut Streaming<SnapshotReply>, sent: &Vote) -> Result<Response, Error> {
    match next(replies).await? {
        Reply::Vote(vote) => answered(vote, sent),
        Reply::Held(_) => {
            Err(Error::Network(NetworkError::from_string("the peer sent held bytes twice")))
        }
    }
}

/// Converts the receiver's vote into the response to a transfer under the vote `sent`.
fn answered(vote: crate::proto::peer::Vote, sent: &Vote) -> Result<Response, Error> {
    let vote = wire::vote_in(Some(vote), TermLimit::of(sent))
        .map_err(|error| Error::Unreachable(Unreachable::from_string(error)))?;
    Ok(Response::new(vote))
}

async fn next(replies: &mut Streaming<SnapshotReply>) -> Result<Reply, Error> {
    let reply = within(IDLE_TIMEOUT, replies.message()).await?;
    reply.and_then(|reply| reply.reply).ok_or_else(|| {
        Error::Network(NetworkError::from_string("the peer ended the transfer without a reply"))
    })
}

async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Error> {
    match timeout(limit, call).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(status)) => {
            crate::logging::warn!(%status, "sending a snapshot was interrupted");
            Err(network::failed(&status).into())
        }
        Err(_elapsed) => Err(stuck()),
    }
}

fn stuck() -> Error {
    let reason = format!("a snapshot transfer made no progress for {IDLE_TIMEOUT:?}");
    Error::Network(NetworkError::from_string(reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transfer_is_not_faster_than_it_may_be() {
        let (since, ms) = (Instant::now(), Duration::from_millis);
        let mut pace = TransferPace { due: since };
        for (bytes, milliseconds) in [(0, 0), (1, 1), (499, 500), (2000, 2500)] {
            assert_eq!(pace.after(bytes, 1000), since + ms(milliseconds));
        }
        assert_eq!(pace.after(1000, 500), since + ms(4500), "a change holds from then on");
        let mut slowest = TransferPace { due: since };
        assert_eq!(slowest.after(3, 1), since + Duration::from_secs(3));
    }
}
