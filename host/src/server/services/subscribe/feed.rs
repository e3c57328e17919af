//! The task of one subscription: reads changes, filters and sends them, and waits for more.

use std::time::Duration;

use prost::Message;
use quorate_wire::{Failure, errors};
use tokio::sync::mpsc::Sender;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::message::Filter;
use super::{blocking, failed, refused};
use crate::cluster::Outage;
use crate::proto::client::{Change, SubscribeResponse};
use crate::state_machine::{ChangeCursor, EntryChanges, Machine};
use crate::types::Lsn;

/// The maximum time between two messages. Without changes, a message only reports progress.
const HEARTBEAT: Duration = Duration::from_millis(500);
/// The subscription ends if the client accepts no message for this time.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum time to wait for this frontend to apply the entry that the client has already
/// received from another frontend.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
/// The minimum time between two reads, so that a busy cluster sends a few larger messages instead
/// of one per log entry.
const READ_INTERVAL: Duration = Duration::from_millis(5);
/// The maximum number of rows and of bytes that one read of the change feed returns.
const READ_ROWS: usize = 512;
const READ_BYTES: usize = 1 << 20;
/// The size in bytes from which a message is sent. One large change may exceed it.
const MESSAGE_BYTES: usize = 256 << 10;

pub struct Feed {
    machine: Machine,
    outage: Outage,
    applied: watch::Receiver<Lsn>,
    stop: CancellationToken,
    filter: Filter,
    cursor: ChangeCursor,
    messages: Sender<SubscribeResponse>,
    /// Time at which the latest message was sent.
    told: Instant,
}

/// The end of a subscription: the error for the client, or `None` if the client has disconnected.
type End = Option<Failure>;

impl Feed {
    pub fn new(
        (machine, outage): (Machine, Outage),
        stop: CancellationToken,
        filter: Filter,
        cursor: ChangeCursor,
        messages: Sender<SubscribeResponse>,
    ) -> Self {
        let applied = machine.subscribe();
        Self { machine, outage, applied, stop, filter, cursor, messages, told: Instant::now() }
    }

    /// Runs the subscription. Returns the error with which it ended, or `None` if the client has
    /// disconnected.
    pub async fn run(mut self) -> Option<Failure> {
        match self.feed().await {
            Ok(never) => match never {},
            Err(end) => end,
        }
    }

    async fn feed(&mut self) -> Result<std::convert::Infallible, End> {
        self.tell(Vec::new(), self.cursor.complete()).await?;
        self.catch_up().await?;
        let mut next_read = Instant::now();
        loop {
            self.applied.borrow_and_update();
            if self.machine.lsn() < self.cursor.lsn {
                self.wait(None).await?;
                continue;
            }
            if Instant::now() < next_read {
                self.wait(Some(next_read)).await?;
                continue;
            }
            next_read = Instant::now() + READ_INTERVAL;
            let entries = self.read().await?;
            self.send(entries).await?;
        }
    }

    /// Waits until this frontend has applied the entry that the client has already received from
    /// another frontend.
    async fn catch_up(&mut self) -> Result<(), End> {
        let until = Instant::now() + CATCH_UP_TIMEOUT;
        let Some(wanted) = self.cursor.complete() else { return Ok(()) };
        while self.machine.lsn() < wanted {
            if Instant::now() >= until {
                let applied = self.machine.lsn();
                return Err(Some(refused(format!(
                    "this frontend did not apply LSN {wanted} within {CATCH_UP_TIMEOUT:?}, it has \
                     only reached LSN {applied}; use another frontend"
                ))));
            }
            self.applied.borrow_and_update();
            if self.machine.lsn() < wanted {
                self.wait(Some(until)).await?;
            }
        }
        Ok(())
    }

    async fn read(&mut self) -> Result<Vec<EntryChanges>, End> {
        self.machine.usable().map_err(Some)?;
        let (view, mut cursor) = (self.machine.view(), self.cursor);
        let read = blocking(move || {
            let entries = view.changes(&mut cursor, READ_ROWS, READ_BYTES).map_err(failed)?;
            Ok((cursor, entries))
        });
        let (cursor, entries) = read.await.map_err(Some)?;
        self.cursor = cursor;
        Ok(entries)
    }

    /// Sends the changes that match the filter.
    async fn send(&mut self, entries: Vec<EntryChanges>) -> Result<(), End> {
        let (mut changes, mut bytes) = (Vec::new(), 0);
        for entry in entries {
            let (lsn, more) = (entry.lsn, entry.more);
            // While parts of an entry are still missing, only the entries before it are complete.
            let before = lsn.0.checked_sub(1).map(Lsn);
            let wanted: Vec<_> = self.filter.changes(entry).collect();
            for change in wanted {
                if bytes >= MESSAGE_BYTES {
                    self.tell(std::mem::take(&mut changes), before).await?;
                    bytes = 0;
                }
                bytes += change.encoded_len();
                changes.push(change);
            }
            if bytes >= MESSAGE_BYTES {
                let complete = if more { before } else { Some(lsn) };
                self.tell(std::mem::take(&mut changes), complete).await?;
                bytes = 0;
            }
        }
        if !changes.is_empty() || self.told.elapsed() >= HEARTBEAT {
            self.tell(changes, self.cursor.complete()).await?;
        }
        Ok(())
    }

    /// Sends a message. `complete` is the last LSN up to which the client then has all changes.
    /// Ends the subscription if the client accepts no message for [`STALL_TIMEOUT`].
    async fn tell(&mut self, changes: Vec<Change>, complete: Option<Lsn>) -> Result<(), End> {
        let (cluster, generation) = self.machine.view().cluster().unwrap_or_default();
        let response = SubscribeResponse {
            changes,
            complete_lsn: complete.map(|lsn| lsn.0),
            applied_lsn: self.machine.lsn().0,
            cluster_id: cluster.0,
            generation: generation.0,
        };
        self.told = Instant::now();
        let sending = timeout(STALL_TIMEOUT, self.messages.send(response));
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Err(Some(Outage::stopping())),
            sent = sending => match sent {
                Ok(Ok(())) => Ok(()),
                Ok(Err(_)) => Err(None),
                Err(_) => {
                    let message = format!(
                        "the client read no message for {STALL_TIMEOUT:?}; continue after the last \
                         complete LSN"
                    );
                    Err(Some(Failure::of(errors::CLIENT_STALLED, message)))
                }
            },
        }
    }

    /// Waits for a newly applied entry or until a point in time. Sends a progress message if one is
    /// due.
    async fn wait(&mut self, until: Option<Instant>) -> Result<(), End> {
        let heartbeat = self.told + HEARTBEAT;
        let until = until.map_or(heartbeat, |until| until.min(heartbeat));

        // The changes that this frontend has are still sent in an outage, because no other frontend
        // may be left. After them, a client would take heartbeats for a sign that nothing happens.
        let has_sent_all = self.machine.lsn() < self.cursor.lsn;
        tokio::select! {
            biased;
            () = self.stop.cancelled() => return Err(Some(Outage::stopping())),
            failure = self.outage.dismissal(), if has_sent_all => return Err(Some(failure)),
            () = self.messages.closed() => return Err(None),
            () = sleep_until(until) => {}
            changed = self.applied.changed() => {
                if changed.is_err() {
                    return Err(Some(Outage::stopping()));
                }
            }
        }
        if Instant::now() >= heartbeat {
            self.tell(Vec::new(), self.cursor.complete()).await?;
        }
        Ok(())
    }
}
