//! Sends snapshots to other frontends.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::errors::{NetworkError, ReplicationClosed, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use super::window::Window;
use super::{Handle, Holds, IDLE_TIMEOUT, OVERHEAD, RATE_MIN, TRANSFERS_MAX, blocking};
use crate::proto::peer::snapshot_part::Part;
use crate::proto::peer::snapshot_reply::Reply;
use crate::proto::peer::{SnapshotChunk, SnapshotHeader, SnapshotPart, SnapshotReply};
use crate::raft::network::{self, Remote};
use crate::raft::terms::TermLimit;
use crate::raft::wire;
use crate::storage::Log;
use crate::storage::log::DiskSpeed;
use crate::storage::snapshots::Snapshots;
use crate::types::{LogId, Lsn, NodeId, TypeConfig, Vote};

/// Maximum number of chunks that are read from disk and not sent yet.
const PARTS_QUEUED_MAX: usize = 2;
/// The least number of chunks into which the rate limit divides a second.
const BURSTS_PER_SECOND: u64 = 20;
/// Estimated time in which a frontend stores and applies a small log entry, in microseconds.
const ENTRY_US: u64 = 100;
/// Estimated number of bytes of log entries that a frontend stores and applies in a microsecond.
const LOG_BYTES_PER_US: u64 = 16;
/// Estimated number of bytes of the state that commands make in a microsecond, at best.
const STATE_BYTES_PER_US: u64 = 8;

type Error = StreamingError<TypeConfig>;
type Response = SnapshotResponse<TypeConfig>;

/// The snapshots, the limits and the counter that all outgoing transfers of a frontend share.
pub(in crate::raft) struct Transfer {
    pub snapshots: Arc<dyn Snapshots>,
    pub holds: Holds,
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
        Self {
            snapshots,
            holds: Holds::default(),
            overhead: OVERHEAD,
            turns,
            bytes_per_second,
            sent: AtomicU64::new(0),
        }
    }

    /// Replaces the estimate [`OVERHEAD`].
    pub fn with_overhead(self, overhead: Duration) -> Self {
        Self { overhead, ..self }
    }

    /// Returns the newest snapshot if it is faster than the entries of `log` that it replaces, for
    /// a frontend that has the entries up to `position`. The estimate uses sizes, and no clock.
    pub fn faster_than(
        &self,
        log: &Log,
        receiver: NodeId,
        position: Option<LogId>,
    ) -> Option<Handle> {
        let newest = self.snapshots.newest()?;
        let (from, to) = (position.map_or(0, |id| id.index), newest.manifest().last.index);

        // The estimate assumes a fast link. On a slow one, each snapshot would be followed by
        // another. A receiver that has this very snapshot only confirms it.
        if self.holds.catches_up_after(receiver).is_some_and(|after| after != Lsn(to)) {
            return None;
        }

        let entries = to.checked_sub(from)?;
        let bytes = log.bytes_after(Lsn(from)).saturating_sub(log.bytes_after(Lsn(to)));
        let mut log_us = entries.saturating_mul(ENTRY_US).saturating_add(bytes / LOG_BYTES_PER_US);
        // A few small entries can make many rows, and a new frontend would have to make them all.
        if position.is_none() {
            log_us = log_us.max(newest.manifest().size() / STATE_BYTES_PER_US);
        }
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
/// once if the snapshot is known to be damaged, or [`TRANSFERS_MAX`] are being sent already.
pub(in crate::raft) async fn send(
    remote: &Remote,
    transfer: &Transfer,
    vote: Vote,
    snapshot: Handle,
    cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
) -> Result<Response, Error> {
    if snapshot.damage().is_some() {
        let reason = "the sender's snapshot is damaged, and the sender is replacing it";
        return Err(Error::Unreachable(Unreachable::from_string(reason)));
    }
    let Ok(_turn) = transfer.turns.try_acquire() else {
        let reason = format!("{TRANSFERS_MAX} snapshots are being sent already");
        return Err(Error::Unreachable(Unreachable::from_string(reason)));
    };
    let window = Mutex::new(Window::new());
    let sending = Sending { remote, transfer, snapshot, window, confirmed: Notify::new() };
    tokio::select! {
        closed = cancel => Err(Error::Closed(closed)),
        sent = sending.run(vote) => sent,
    }
}

/// One attempt to send a snapshot.
struct Sending<'a> {
    remote: &'a Remote,
    transfer: &'a Transfer,
    snapshot: Handle,
    window: Mutex<Window>,
    confirmed: Notify,
}

impl Sending<'_> {
    async fn run(&self, vote: Vote) -> Result<Response, Error> {
        let (parts, queue) = mpsc::channel(PARTS_QUEUED_MAX);
        let manifest = self.snapshot.manifest().seal();
        let header = SnapshotHeader { vote: Some(wire::vote_out(&vote)), manifest };
        let first = SnapshotPart { part: Some(Part::Header(header)) };
        parts.try_send(first).expect("the queue is empty");
        let mut client = self.remote.snapshots.clone();
        let call = client.install_snapshot(self.remote.upload(ReceiverStream::new(queue)));
        let opened = timeout(IDLE_TIMEOUT, call).await.map_err(|_elapsed| stuck())?;
        let opened = opened.map_err(|status| self.interrupted(&status))?;
        let mut replies = opened.into_inner();
        let progress = Notify::new();
        let held = match self.next(&mut replies, &progress).await? {
            Reply::Held(held) => held.bytes,
            Reply::Vote(voted) => {
                // The receiver may have installed an earlier transfer, whose reply was lost.
                let response = answered(voted, &vote)?;
                self.transfer.holds.note_end(self.remote.node, response.vote == vote);
                return Ok(response);
            }
        };
        self.remote.is_outage_logged.store(false, Ordering::Relaxed);
        progress.notify_one();
        let ended = async {
            loop {
                match self.next(&mut replies, &progress).await? {
                    Reply::Vote(voted) => return Ok::<_, Error>(voted),
                    Reply::Held(_) => self.window.lock().confirm(),
                }
                self.confirmed.notify_one();
            }
        };
        let voted = tokio::select! {
            biased;
            voted = ended => voted?,
            Err(error) = self.send_files(parts, held, &progress) => return Err(error),
        };
        let response = answered(voted, &vote)?;
        let is_installed = response.vote == vote;
        self.transfer.holds.note_end(self.remote.node, is_installed);
        self.transfer.sent.fetch_add(is_installed.into(), Ordering::Relaxed);
        Ok(response)
    }

    async fn send_files(
        &self,
        parts: mpsc::Sender<SnapshotPart>,
        mut held: Vec<u64>,
        progress: &Notify,
    ) -> Result<(), Error> {
        let Self { transfer, snapshot, .. } = self;
        held.resize(snapshot.manifest().files.len(), 0);
        let mut pace = TransferPace { due: Instant::now() };
        for (number, file) in snapshot.manifest().files.iter().enumerate() {
            let mut offset = held[number];
            while offset < file.size {
                let (source, from) = (Arc::clone(snapshot), offset);
                let chunk = blocking(&transfer.snapshots, move |_| source.read(number, from)).await;
                // The snapshot remembers its damage, and `server/snapshots.rs` takes another one.
                let mut chunk = chunk.map_err(|error| {
                    crate::logging::error!("cannot send a snapshot: {error}");
                    transfer.holds.note_end(self.remote.node, false);
                    Error::Unreachable(Unreachable::new(&error))
                })?;
                let file = u32::try_from(number).expect("a manifest's files are few");
                while !chunk.is_empty() {
                    let bytes = self.take(&mut chunk).await;
                    let length = bytes.len() as u64;
                    let part = Some(Part::Chunk(SnapshotChunk { file, offset, bytes }));
                    if parts.send(SnapshotPart { part }).await.is_err() {
                        // The receiver ended the stream. Its reply holds the reason.
                        return Ok(());
                    }
                    progress.notify_one();
                    offset += length;
                    sleep_until(pace.after(length, transfer.rate())).await;
                }
            }
        }
        Ok(())
    }

    /// Waits for room in the window, and takes as many bytes of `read` as may be sent.
    async fn take(&self, read: &mut Bytes) -> Bytes {
        let burst = usize::try_from(self.transfer.rate() / BURSTS_PER_SECOND).unwrap_or(usize::MAX);
        let wanted = read.len().min(burst);
        loop {
            let taken = self.window.lock().take(wanted);
            match taken {
                Some(bytes) => return read.split_to(bytes),
                None => self.confirmed.notified().await,
            }
        }
    }

    /// Waits for a reply, as long as receipts come or chunks leave.
    async fn next(
        &self,
        replies: &mut Streaming<SnapshotReply>,
        progress: &Notify,
    ) -> Result<Reply, Error> {
        // In the end the receiver syncs each file, and sends nothing meanwhile.
        let files = u32::try_from(self.snapshot.manifest().files.len()).unwrap_or(u32::MAX);
        let patience = IDLE_TIMEOUT + files * DiskSpeed::SLOWEST;
        let mut heard = Instant::now();
        loop {
            tokio::select! {
                biased;
                () = progress.notified() => heard = Instant::now(),
                reply = replies.message() => match reply {
                    Ok(Some(SnapshotReply { reply: Some(reply) })) => return Ok(reply),
                    Ok(Some(_receipt)) => {
                        heard = Instant::now();
                        self.remote.flow.note();
                    }
                    Ok(None) => {
                        let reason = "the peer ended the transfer without a reply";
                        return Err(Error::Network(NetworkError::from_string(reason)));
                    }
                    Err(status) => return Err(self.interrupted(&status)),
                },
                () = sleep(IDLE_TIMEOUT / 2) => if heard.elapsed() >= patience {
                    return Err(stuck());
                },
            }
            let last = Lsn(self.snapshot.manifest().last.index);
            self.transfer.holds.note_sending(self.remote.node, last);
        }
    }

    fn interrupted(&self, status: &Status) -> Error {
        let to = self.remote.node;
        if status.code() == Code::FailedPrecondition {
            self.transfer.holds.note_end(to, false);
        }
        if !self.remote.is_outage_logged.swap(true, Ordering::Relaxed) {
            crate::logging::warn!(%to, %status, "sending a snapshot was interrupted");
        }
        network::failed(status).into()
    }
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

/// Converts the receiver's vote into the response to a transfer under the vote `sent`.
fn answered(vote: crate::proto::peer::Vote, sent: &Vote) -> Result<Response, Error> {
    let vote = wire::vote_in(Some(vote), TermLimit::of(sent))
        .map_err(|error| Error::Unreachable(Unreachable::from_string(error)))?;
    Ok(Response::new(vote))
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
