//! Subscriptions to the change feed: the changes of committed log entries as a stream.
//!
//! Each subscription is a task that reads the changes that this frontend recorded when it applied
//! the entries. So a subscriber only gets changes that are committed and durable. A subscription
//! buffers only a few messages. A slow client is served from disk, and a client that stops reading
//! is disconnected.

mod feed;
mod message;

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use feed::Feed;
use futures_util::FutureExt;
use message::Filter;
use quorate_wire::{Failure, errors};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::blocking;
use crate::cluster::{Cluster, Outage};
use crate::incoming::FairSemaphore;
use crate::proto::client::{SubscribeRequest, SubscribeResponse, subscribe_request};
use crate::state_machine::{CHANGE_FEED, ChangeCursor, ChangesError, Machine, MachineView};
use crate::types::{ClusterId, Generation, LogPosition, Lsn};

/// The maximum number of subscriptions on one frontend, and of one user. Further ones are refused.
const SUBSCRIPTIONS_MAX: usize = 80;
const OWN_SUBSCRIPTIONS_MAX: usize = 64;
/// The maximum number of messages buffered for a client. No more changes are read until it accepts
/// one.
const MESSAGES_MAX: usize = 4;

/// Starts the subscriptions of clients to this frontend's change feed, and limits their number.
pub struct Subscriptions {
    machine: Machine,
    outage: Outage,
    free: FairSemaphore,
    stop: CancellationToken,
}

impl Subscriptions {
    pub fn of(cluster: &Cluster, stop: CancellationToken) -> Self {
        Self::new(cluster.machine().clone(), cluster.outage().clone(), stop)
    }

    fn new(machine: Machine, outage: Outage, stop: CancellationToken) -> Self {
        let free = FairSemaphore::new(SUBSCRIPTIONS_MAX, OWN_SUBSCRIPTIONS_MAX);
        Self { machine, outage, free, stop }
    }

    /// Starts a subscription of a user. Returns an error if the request is not valid, if there are
    /// too many subscriptions, or if this frontend cannot serve the requested changes.
    pub async fn begin(&self, request: SubscribeRequest, user: u64) -> Result<Stream, Failure> {
        let filter = Filter::new(&request)?;
        self.machine.usable()?;
        let place = self.free.try_acquire(user).ok_or_else(|| {
            let message = format!(
                "this frontend allows {OWN_SUBSCRIPTIONS_MAX} subscriptions for one user, and \
                 {SUBSCRIPTIONS_MAX} for all; use another frontend"
            );
            Failure::of(errors::BUSY, message)
        })?;
        let view = self.machine.view();
        let cursor = blocking(move || start(&view, &request)).await?;
        let (messages, receiver) = mpsc::channel(MESSAGES_MAX);
        let (ended, end) = oneshot::channel();
        let (source, stop) = ((self.machine.clone(), self.outage.clone()), self.stop.clone());
        let feeding = async move {
            let failure = Feed::new(source, stop, filter, cursor, messages).run().await;
            if let Some(failure) = failure {
                // A send error means that the client has disconnected.
                let _ = ended.send(failure);
            }
            drop(place);
        };
        tokio::spawn(feeding.boxed());
        Ok(Stream { messages: receiver, end: Some(end) })
    }
}

/// Returns a cursor at the first requested entry, or an error if this frontend does not have its
/// changes.
fn start(view: &MachineView, request: &SubscribeRequest) -> Result<ChangeCursor, Failure> {
    if !view.records_changes() {
        return Err(failed(ChangesError::Off));
    }
    let kept = view.first_changes().map_err(|error| failed(error.into()))?;
    let wanted = match request.start {
        None | Some(subscribe_request::Start::FromNow(_)) => Lsn(view.lsn().0 + 1),
        Some(subscribe_request::Start::FromOldest(_)) => kept,
        Some(subscribe_request::Start::AfterLsn(after)) => {
            check_history(view, Lsn(after), request)?;
            Lsn(after.saturating_add(1))
        }
    };
    if wanted < kept {
        return Err(failed(ChangesError::Gone { wanted, first: kept }));
    }
    Ok(ChangeCursor::at(wanted))
}

/// Checks that the client's LSN belongs to the history of this cluster, and that no recovery has
/// cut it off.
fn check_history(
    view: &MachineView,
    after: Lsn,
    request: &SubscribeRequest,
) -> Result<(), Failure> {
    let own = view.cluster().map_or(ClusterId(0), |(cluster, _)| cluster);
    if request.cluster_id != 0 && request.cluster_id != own.0 {
        let message = format!(
            "this frontend belongs to cluster {own}, not to cluster {}",
            request.cluster_id
        );
        return Err(refused(message));
    }
    if request.generation == 0 {
        return Ok(());
    }
    let recoveries = view.recoveries().map_err(|error| failed(error.into()))?;
    let position = LogPosition { generation: Generation(request.generation), lsn: after };
    match recoveries.iter().find(|recovery| recovery.has_removed(&position)) {
        None => Ok(()),
        Some(recovery) => Err(refused(format!(
            "a restore or a recovery began epoch {} of the cluster at LSN {} and discarded entries \
             of epoch {} up to LSN {after}; read the state again and subscribe after its LSN",
            recovery.generation, recovery.lsn, request.generation
        ))),
    }
}

fn refused(message: String) -> Failure {
    Failure::of(errors::OTHER, message)
}

/// Converts a read error to an error that tells the client how to continue.
fn failed(error: ChangesError) -> Failure {
    match error {
        ChangesError::Gone { first, .. } => {
            let after = first.0.saturating_sub(1);
            let message = format!(
                "{error}; read the state again and subscribe after LSN {after} or later, or use \
                 another frontend"
            );
            Failure::of(errors::CHANGES_GONE, message)
        }
        ChangesError::Off => refused(format!(
            "{error}; turn it on with ADMIN SET FRONTEND CONFIG (\"{CHANGE_FEED}\" = \"true\")"
        )),
        ChangesError::View(error) => Failure::of(errors::UNREADABLE_STATE, error.to_string()),
    }
}

/// The messages of a subscription, followed by the error with which it ended. The error has its own
/// channel, so it reaches the client even if the message buffer is full.
pub struct Stream {
    messages: mpsc::Receiver<SubscribeResponse>,
    end: Option<oneshot::Receiver<Failure>>,
}

impl futures_util::Stream for Stream {
    type Item = Result<SubscribeResponse, Failure>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if let Some(message) = ready!(self.messages.poll_recv(cx)) {
            return Poll::Ready(Some(Ok(message)));
        }
        let Some(end) = &mut self.end else { return Poll::Ready(None) };
        let failure = ready!(Pin::new(end).poll(cx));
        self.end = None;
        let aborted = |_| Failure::of(errors::SHUTTING_DOWN, "the subscription was aborted");
        Poll::Ready(Some(Err(failure.unwrap_or_else(aborted))))
    }
}

#[cfg(test)]
mod tests;
